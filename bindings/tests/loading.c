/* A host that loads the library at run time, and tries to unload it. The argument is its path. */
#include <zkpnet.h>

static void *library;
#define FOUND(name) ((__typeof__(name) *)(void *)dlsym(library, #name))
#define groth16_verify FOUND(groth16_verify)

#ifdef _WIN32
#include <windows.h>
#undef ERROR
#undef OUT
#define dlopen(path, mode) LoadLibraryA(path)
#define dlsym GetProcAddress
#define dlclose !FreeLibrary
#else
#include <dlfcn.h>
#endif

#include "support.h"

int main(int argc, char **argv) {
    void *prover, *trapping;
    read_fixtures();
    /* Only a compiled generator traps through the system. */
    putenv("ZKPNET_WITNESS__REWRITE=false");
    CHECK(argc == 2 && (library = dlopen(argv[1], RTLD_NOW)));
    __typeof__(zkpnet_prover_prove_json) *prove = FOUND(zkpnet_prover_prove_json);
    CHECK(FOUND(zkpnet_prover_create_files)(&prover, BN "own.wasm", BN "circuit.zkey", ERROR) == 0);
    CHECK(FOUND(zkpnet_prover_create_files)(&trapping, "traps.wasm", BN "circuit.zkey", ERROR) == 0);
    CHECK(proved(prove(prover, BYTES(input), OUT)));

    CHECK(dlclose(library) == 0);
    FAILS(prove(trapping, "{\"x\":0}", 7, OUT), 1, "divides by zero");
    FAILS(prove(trapping, "{\"x\":1}", 7, OUT), 1, "out of bounds");
    FAILS(prove(trapping, "{\"x\":65536}", 11, OUT), 1, "unreachable");
    CHECK(prove(prover, BYTES(input), OUT) == 0);
}
