/* Verifies for claims.mjs. A line has ZKPNET_ALLOW_TEST_KEY, a key, signals and a proof, between tabs. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <verifier.h>

int main(void) {
    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, stdin) > 0; fflush(stdout)) {
        setenv("ZKPNET_ALLOW_TEST_KEY", strtok(line, "\t"), 1);
        char *key = strtok(NULL, "\t"), *signals = strtok(NULL, "\t"), error[512] = "";
        printf("%d %s\n", groth16_verify(strtok(NULL, "\t"), signals, key, error, sizeof error), error);
    }
}
