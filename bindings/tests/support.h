/* What the tests in C share. They run in a copy of tests/fixtures/circom. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zkpnet.h>

#define BN "bn128/age_check/"
#define BLS "bls12381/age_check/"

typedef struct {
    char *data;
    zkpnet_size size;
} File;

/* The results of this thread's last call. */
static _Thread_local char proof[ZKPNET_PROOF_SIZE], signals[300], error[256];
static _Thread_local zkpnet_size proof_size, signals_size;

#define ERROR error, sizeof error
#define OUT_WITH(for_proof, for_signals) \
    proof, (proof_size = (for_proof), &proof_size), signals, (signals_size = (for_signals), &signals_size), ERROR
#define OUT OUT_WITH(sizeof proof, sizeof signals)
#define BYTES(file) (file).data, (file).size

#define CHECK(condition)                                                                     \
    do {                                                                                     \
        if (!(condition)) {                                                                  \
            fprintf(stderr, "%s:%d: %s; error: %s\n", __FILE__, __LINE__, #condition, error); \
            exit(1);                                                                         \
        }                                                                                    \
    } while (0)
#define FAILS(call, code, words) CHECK((error[0] = 0, call) == (code) && strstr(error, words))

/* The content ends in a NUL. The list keeps it reachable for valgrind. */
static File read_file(const char *path) {
    static char *volatile kept[64];
    static int count;
    FILE *stream = fopen(path, "rb");
    CHECK(stream && count < 64 && fseek(stream, 0, SEEK_END) == 0);
    File file = {.size = ftell(stream)};
    kept[count] = calloc(file.size + 1, 1);
    file.data = kept[count++];
    rewind(stream);
    CHECK(fread(file.data, 1, file.size, stream) == file.size && fclose(stream) == 0);
    return file;
}

static File zkey, wtns, input, key, public_json;

static void read_fixtures(void) {
    zkey = read_file(BN "circuit.zkey");
    wtns = read_file(BN "circuit.wtns");
    input = read_file(BN "input.json");
    key = read_file(BN "verification_key.json");
    public_json = read_file(BN "public.json");
}

/* Whether the call has made a new proof that holds with snarkjs' key and signals. */
static int proved(int code) {
    int holds = code == PROVER_OK && proof_size == strlen(proof) && signals_size == strlen(signals) &&
                groth16_verify(proof, signals, key.data, ERROR) == VERIFIER_VALID_PROOF &&
                groth16_verify(proof, public_json.data, key.data, ERROR) == VERIFIER_VALID_PROOF;
    proof[0] = signals[0] = 0;
    return holds;
}
