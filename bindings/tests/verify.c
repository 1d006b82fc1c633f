/* Verifies the files of a key, its signals and a proof, for claims.mjs. */
#include "support.h"

int main(int count, char **paths) {
    CHECK(count == 4);
    int code = groth16_verify(read_file(paths[3]).data, read_file(paths[2]).data, read_file(paths[1]).data, ERROR);
    printf("%d %s", code, error);
}
