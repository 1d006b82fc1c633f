/* zkpnet's Groth16 prover, under the names that rapidsnark's callers use. MIT or Apache-2.0.
 *
 * Any thread can call any function, and threads can share a prover. No buffer is used after its
 * call has returned, and none may change before that. On Windows, paths are UTF-8.
 *
 * A failed call writes its reason to `error`, cut to `error_size` bytes with the final NUL.
 * `error` may be NULL. Any other NULL argument gives PROVER_ERROR. */
#ifndef ZKPNET_PROVER_H
#define ZKPNET_PROVER_H

#define PROVER_OK 0
#define PROVER_ERROR 1
#define PROVER_ERROR_SHORT_BUFFER 2
#define PROVER_INVALID_WITNESS_LENGTH 3

/* Code for rapidsnark 0.0.6 and older needs -DZKPNET_LONG_SIZES=1. So does go-rapidsnark, which is
 * recognised by a file of its own. Both types have 64 bits, except on Windows. */
#if !defined(ZKPNET_LONG_SIZES) && defined(__has_include)
#if __has_include("select_rapidsnark.h")
#define ZKPNET_LONG_SIZES 1
#endif
#endif
#if defined(ZKPNET_LONG_SIZES) && ZKPNET_LONG_SIZES
#ifdef _WIN32
#error "zkpnet's sizes have 64 bits: on Windows, use unsigned long long and -DZKPNET_LONG_SIZES=0"
#endif
#define zkpnet_size unsigned long
#else
#define zkpnet_size unsigned long long
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* Enough room for any proof on either curve. */
void groth16_proof_size(zkpnet_size *proof_size);

/* Enough room for any public signals of this key. */
int groth16_public_size_for_zkey_buf(
    const void *zkey, zkpnet_size zkey_size, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);
int groth16_public_size_for_zkey_file(
    const char *zkey_path, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

/* Loads a key. After a failure, `*prover` is NULL. */
int groth16_prover_create(
    void **prover, const void *zkey, zkpnet_size zkey_size,
    char *error, zkpnet_size error_size);
int groth16_prover_create_zkey_file(
    void **prover, const char *zkey_path,
    char *error, zkpnet_size error_size);

/* Frees a prover that no call is using. Its key may stay in the cache. NULL is ignored. */
void groth16_prover_destroy(void *prover);

/* Proves the content of a .wtns file, and verifies the proof. A wrong witness gives PROVER_ERROR.
 *
 * Before each call, set both sizes to those of the buffers. With PROVER_OK, the buffers have JSON
 * and a NUL, and the sizes are the lengths without it. No failure changes these buffers. With
 * PROVER_ERROR_SHORT_BUFFER, the sizes are enough for any proof with this key. */
int groth16_prover_prove(
    void *prover, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

/* The same without a prover. Each call hashes the whole key, to find it in the cache. */
int groth16_prover(
    const void *zkey, zkpnet_size zkey_size, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);
int groth16_prover_zkey_file(
    const char *zkey_path, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

/* In rapidsnark, all functions below also take keys for PLONK and FFLONK. Here those give
 * PROVER_ERROR. */

/* Enough room for any proof with this key. */
int rapidsnark_proof_size_for_zkey_buf(
    const void *zkey, zkpnet_size zkey_size, zkpnet_size *proof_size,
    char *error, zkpnet_size error_size);
int rapidsnark_proof_size_for_zkey_file(
    const char *zkey_path, zkpnet_size *proof_size,
    char *error, zkpnet_size error_size);

/* The same as the functions whose names begin with groth16_. Their provers can be mixed. */
int rapidsnark_public_size_for_zkey_buf(
    const void *zkey, zkpnet_size zkey_size, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);
int rapidsnark_public_size_for_zkey_file(
    const char *zkey_path, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);
int rapidsnark_prover_create(
    void **prover, const void *zkey, zkpnet_size zkey_size,
    char *error, zkpnet_size error_size);
int rapidsnark_prover_create_zkey_file(
    void **prover, const char *zkey_path,
    char *error, zkpnet_size error_size);
void rapidsnark_prover_destroy(void *prover);
int rapidsnark_prover_prove(
    void *prover, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

/* The same as groth16_prover and groth16_prover_zkey_file. */
int rapidsnark_prove(
    const void *zkey, zkpnet_size zkey_size, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);
int rapidsnark_prove_zkey_file(
    const char *zkey_path, const void *wtns, zkpnet_size wtns_size,
    char *proof, zkpnet_size *proof_size, char *public_signals, zkpnet_size *public_size,
    char *error, zkpnet_size error_size);

#ifdef __cplusplus
}
#endif

#endif
