/* Proofs from inputs in JSON. The rules of prover.h apply. MIT or Apache-2.0. */
#ifndef ZKPNET_H
#define ZKPNET_H

#include "prover.h"
#include "verifier.h"

/* Enough room for any proof on either curve. */
#define ZKPNET_PROOF_SIZE 1120

#ifdef __cplusplus
extern "C" {
#endif

/* Loads a key with circom's witness generator. Free the result with groth16_prover_destroy. */
int zkpnet_prover_create(
    void **prover, const void *wasm, zkpnet_size wasm_size, const void *zkey, zkpnet_size zkey_size,
    char *error, zkpnet_size error_size);
int zkpnet_prover_create_files(
    void **prover, const char *wasm_path, const char *zkey_path,
    char *error, zkpnet_size error_size);

/* As groth16_prover_prove, for the content of input.json. `json_size` counts no NUL. */
int zkpnet_prover_prove_json(
    void *prover, const char *json, zkpnet_size json_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

#ifdef __cplusplus
}
#endif

#endif
