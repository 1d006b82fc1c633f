/* The results, codes and buffers of each function. */
#include "support.h"

#ifdef _WIN32
#define setenv(name, value, replaces) _putenv_s(name, value)
#define unsetenv(name) _putenv_s(name, "")
#define create(path) _wfopen(L##path, L"wb")
#else
#include <sys/stat.h>
#include <unistd.h>
#define create(path) fopen(path, "wb")
#endif

static void every_way_to_prove_gives_a_valid_proof(void) {
    CHECK(proved(groth16_prover(BYTES(zkey), BYTES(wtns), OUT)));
    CHECK(proved(groth16_prover_zkey_file(BN "circuit.zkey", BYTES(wtns), OUT)));
    File copy = read_file(BN "circuit.zkey"), wasm = read_file(BN "own.wasm");
    void *provers[4];
    CHECK(groth16_prover_create(&provers[0], BYTES(copy), ERROR) == 0);
    CHECK(groth16_prover_create_zkey_file(&provers[1], BN "circuit.zkey", ERROR) == 0);
    CHECK(zkpnet_prover_create(&provers[2], BYTES(wasm), BYTES(copy), ERROR) == 0);
    CHECK(zkpnet_prover_create_files(&provers[3], BN "own.wasm", BN "circuit.zkey", ERROR) == 0);
    memset(copy.data, 0, copy.size);
    memset(wasm.data, 0, wasm.size);
    for (int i = 0; i < 4; i++) {
        CHECK(proved(groth16_prover_prove(provers[i], BYTES(wtns), OUT)));
        if (i < 2) FAILS(zkpnet_prover_prove_json(provers[i], BYTES(input), OUT), 1, ".wasm");
        else CHECK(proved(zkpnet_prover_prove_json(provers[i], BYTES(input), OUT)));
        groth16_prover_destroy(provers[i]);
    }
}

static void short_buffers_stay_empty_and_the_returned_sizes_suffice(void) {
    zkpnet_size of_proof, of_bytes, of_file;
    groth16_proof_size(&of_proof);
    CHECK(groth16_public_size_for_zkey_buf(BYTES(zkey), &of_bytes, ERROR) == 0);
    CHECK(groth16_public_size_for_zkey_file(BN "circuit.zkey", &of_file, ERROR) == 0);
    CHECK(of_proof == 1120 && of_proof == ZKPNET_PROOF_SIZE && of_bytes == 250 && of_file == 250);
    CHECK(proved(groth16_prover(BYTES(zkey), BYTES(wtns), OUT_WITH(of_proof, of_file))));
    zkpnet_size length = signals_size, sizes[][2] = {{0, 0}, {650, 250}, {810, length}};
    for (int i = 0; i < 3; i++) {
        FAILS(groth16_prover(BYTES(zkey), BYTES(wtns), OUT_WITH(sizes[i][0], sizes[i][1])), 2, "too short");
        CHECK(proof_size == 1120 && signals_size == 250 && !proof[0] && !signals[0]);
    }
    CHECK(proved(groth16_prover(BYTES(zkey), BYTES(wtns), OUT_WITH(810, length + 1))));
}

static void a_proof_on_bls12_381_needs_more_room(void) {
    File own = read_file(BLS "circuit.wtns");
    FAILS(groth16_prover_zkey_file(BLS "circuit.zkey", BYTES(own), OUT_WITH(810, 250)), 2, "too short");
    CHECK(proof_size == ZKPNET_PROOF_SIZE);
    CHECK(groth16_prover_zkey_file(BLS "circuit.zkey", BYTES(own), OUT) == 0);
    CHECK(groth16_verify(proof, signals, read_file(BLS "verification_key.json").data, ERROR) == 0);
    FAILS(groth16_prover(BYTES(zkey), BYTES(own), OUT), 1, "the witness is for bls12-381");
}

/* As a program for rapidsnark 0.1.0 does, this asks for the sizes of its buffers. */
static void the_functions_for_any_protocol_prove(const char *path, File witness, File verification_key) {
    File bytes = read_file(path);
    zkpnet_size room[4];
    CHECK(rapidsnark_proof_size_for_zkey_buf(BYTES(bytes), &room[0], ERROR) == 0);
    CHECK(rapidsnark_public_size_for_zkey_buf(BYTES(bytes), &room[1], ERROR) == 0);
    CHECK(rapidsnark_proof_size_for_zkey_file(path, &room[2], ERROR) == 0);
    CHECK(rapidsnark_public_size_for_zkey_file(path, &room[3], ERROR) == 0);
    CHECK(room[0] == 1120 && room[1] == 250 && room[2] == 1120 && room[3] == 250);
    void *provers[2];
    CHECK(rapidsnark_prover_create(&provers[0], BYTES(bytes), ERROR) == 0);
    CHECK(rapidsnark_prover_create_zkey_file(&provers[1], path, ERROR) == 0);
    for (int i = 0; i < 4; i++) {
        proof[0] = signals[0] = 0;
        if (i < 2) CHECK(rapidsnark_prover_prove(provers[i], BYTES(witness), OUT_WITH(room[0], room[1])) == 0);
        if (i == 2) CHECK(rapidsnark_prove(BYTES(bytes), BYTES(witness), OUT_WITH(room[0], room[1])) == 0);
        if (i == 3) CHECK(rapidsnark_prove_zkey_file(path, BYTES(witness), OUT_WITH(room[0], room[1])) == 0);
        CHECK(proof_size == strlen(proof) && signals_size == strlen(signals));
        CHECK(groth16_verify(proof, signals, verification_key.data, ERROR) == VERIFIER_VALID_PROOF);
    }
    FAILS(rapidsnark_prover_prove(provers[0], BYTES(witness), OUT_WITH(0, 0)), 2, "too short");
    FAILS(rapidsnark_proof_size_for_zkey_buf(BYTES(witness), &room[0], ERROR), 1, "zkey");
    FAILS(rapidsnark_proof_size_for_zkey_file(path, NULL, ERROR), 1, "`proof_size` is NULL");
    for (int i = 0; i < 2; i++) rapidsnark_prover_destroy(provers[i]);
}

static void a_wrong_witness_or_input_gives_no_proof(void) {
    File bad = read_file(BN "bad.wtns"), shorter = read_file(BN "circuit.wtns");
    File too_young = read_file(BN "bad_input.json");
    void *prover;
    proof[0] = 0;
    CHECK(zkpnet_prover_create_files(&prover, BN "own.wasm", BN "circuit.zkey", ERROR) == 0);
    FAILS(groth16_prover_prove(prover, BYTES(bad), OUT), 1, "does not satisfy");
    FAILS(groth16_prover_prove(prover, wtns.data, 100, OUT), 1, "the witness");
    /* The number of values, and the size of their section. */
    *(unsigned *)(shorter.data + 60) -= 1;
    *(unsigned *)(shorter.data + 68) -= 32;
    FAILS(groth16_prover_prove(prover, shorter.data, shorter.size - 32, OUT), 3, "407 values, and the key needs 408");
    FAILS(zkpnet_prover_prove_json(prover, BYTES(too_young), OUT), 1, "assertion failed");
    FAILS(zkpnet_prover_prove_json(prover, "{", 1, OUT), 1, "JSON");
    CHECK(!proof[0]);
    groth16_prover_destroy(prover);
}

static void wrong_arguments_are_named(void) {
    void *prover = &prover;
    FAILS(groth16_prover_create_zkey_file(&prover, "absent.zkey", ERROR), 1, "absent.zkey");
    CHECK(prover == NULL);
    groth16_prover_destroy(prover);
    groth16_proof_size(NULL);
    FAILS(groth16_prover_create_zkey_file(&prover, "bad", ERROR), 1, "not a regular file");
#ifdef _WIN32
    FAILS(groth16_prover_create_zkey_file(&prover, "NUL", ERROR), 1, "not a regular file");
    FAILS(groth16_prover_create_zkey_file(&prover, "\xfc.zkey", ERROR), 1, "`zkey_path` is not UTF-8");
#else
    CHECK(mkfifo("pipe", 0600) == 0);
    FAILS(groth16_prover_create_zkey_file(&prover, "pipe", ERROR), 1, "not a regular file");
    CHECK(unlink("pipe") == 0);
#endif
    FAILS(groth16_prover_create_zkey_file(&prover, "bad/truncated.zkey", ERROR), 1, "cut short");
    FAILS(zkpnet_prover_create_files(&prover, BLS "own.wasm", BN "circuit.zkey", ERROR), 1, "wasm: is for bls12-381");
    FAILS(groth16_prover_create(NULL, BYTES(zkey), ERROR), 1, "`prover` is NULL");
    FAILS(groth16_prover_prove(NULL, BYTES(wtns), OUT), 1, "`prover` is NULL");
    FAILS(groth16_prover(zkey.data, -1, BYTES(wtns), OUT), 1, "negative");
    FAILS(groth16_prover(BYTES(zkey), NULL, 0, OUT), 1, "`wtns` is NULL");
    FAILS(groth16_prover(BYTES(zkey), BYTES(wtns), proof, NULL, signals, &signals_size, ERROR), 1, "`proof_size` is NULL");

    char cut[] = "xxxxxx";
    CHECK(groth16_prover_create(&prover, NULL, 0, NULL, 100) == 1);
    CHECK(groth16_prover_create(&prover, NULL, 0, cut, 0) == 1 && strcmp(cut, "xxxxxx") == 0);
    CHECK(groth16_prover_create(&prover, NULL, 0, cut, 4) == 1 && memcmp(cut, "the\0xx", 6) == 0);
}

static void the_verifier_tells_false_from_malformed(void) {
    const char *of_snarkjs = read_file(BN "proof.json").data;
    CHECK(groth16_verify(of_snarkjs, public_json.data, key.data, NULL, 0) == 0);
    FAILS(groth16_verify(of_snarkjs, "[\"1\", \"2\", \"3\"]", key.data, ERROR), 1, "does not hold");
    const char *modulus = "[\"1\", \"2\", \"21888242871839275222246405745257275088548364400416034343698204186575808495617\"]";
    FAILS(groth16_verify(of_snarkjs, modulus, key.data, ERROR), 1, "not below the modulus");
    FAILS(groth16_verify(of_snarkjs, "[1, 2, 3]", key.data, ERROR), 2, "decimal digits");
    FAILS(groth16_verify(of_snarkjs, "[\"1\", \"2\"]", key.data, ERROR), 2, "public");
    FAILS(groth16_verify("{}", public_json.data, key.data, ERROR), 2, "pi_a");
    FAILS(groth16_verify(of_snarkjs, public_json.data, "{}", ERROR), 2, "verification key");
    FAILS(groth16_verify(of_snarkjs, NULL, key.data, ERROR), 2, "NULL");
}

static void overwrite(FILE *stream, File with) {
    CHECK(stream && fwrite(with.data, 1, with.size, stream) == with.size && fclose(stream) == 0);
}

static void a_replaced_key_is_noticed_and_a_test_key_needs_the_variable(void) {
    overwrite(create("own.zkey"), zkey);
    CHECK(proved(groth16_prover_zkey_file("own.zkey", BYTES(wtns), OUT)));
    overwrite(create("own.zkey"), read_file("bad/no_contribution_bn128.zkey"));
    setenv("ZKPNET_ALLOW_TEST_KEY", "1", 1);
    CHECK(groth16_prover_zkey_file("own.zkey", BYTES(wtns), OUT) == 0);
    CHECK(groth16_verify(proof, signals, key.data, ERROR) == VERIFIER_INVALID_PROOF);
    unsetenv("ZKPNET_ALLOW_TEST_KEY");
    FAILS(groth16_prover_zkey_file("own.zkey", BYTES(wtns), OUT), 1, "ZKPNET_ALLOW_TEST_KEY=1");
}

static void a_path_is_utf8(void) {
    overwrite(create("ü ключ.zkey"), zkey);
    CHECK(proved(groth16_prover_zkey_file("ü ключ.zkey", BYTES(wtns), OUT)));
}

int main(void) {
    read_fixtures();
    every_way_to_prove_gives_a_valid_proof();
    short_buffers_stay_empty_and_the_returned_sizes_suffice();
    a_proof_on_bls12_381_needs_more_room();
    the_functions_for_any_protocol_prove(BN "circuit.zkey", wtns, key);
    the_functions_for_any_protocol_prove(BLS "circuit.zkey", read_file(BLS "circuit.wtns"), read_file(BLS "verification_key.json"));
    a_wrong_witness_or_input_gives_no_proof();
    wrong_arguments_are_named();
    the_verifier_tells_false_from_malformed();
    a_replaced_key_is_noticed_and_a_test_key_needs_the_variable();
    a_path_is_utf8();
}
