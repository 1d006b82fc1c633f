/* zkpnet's Groth16 verifier, under the names that rapidsnark's callers use. MIT or Apache-2.0. */
#ifndef ZKPNET_VERIFIER_H
#define ZKPNET_VERIFIER_H

#define VERIFIER_VALID_PROOF 0
#define VERIFIER_INVALID_PROOF 1
#define VERIFIER_ERROR 2

#ifdef __cplusplus
extern "C" {
#endif

/* Checks the contents of proof.json, public.json and verification_key.json, each ending in NUL.
 * The proof can have 4 MiB, and each of the others 64 MiB.
 *
 * A signal or a coordinate at or above its modulus gives VERIFIER_INVALID_PROOF. VERIFIER_ERROR
 * stands for malformed JSON, a wrong count of signals or an unusable key. Unless the proof is valid,
 * `error` gets the reason, as in prover.h. */
int groth16_verify(
    const char *proof, const char *public_signals, const char *verification_key,
    char *error, unsigned long error_size);

#ifdef __cplusplus
}
#endif

#endif
