/* Unusual hosts. Each test is a child that was forked before the first call. */
#include "support.h"

#include <fcntl.h>
#include <fenv.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static void in_child(void (*test)(void)) {
    int status;
    pid_t child = fork();
    if (child == 0) {
        test();
        _exit(0);
    }
    CHECK(waitpid(child, &status, 0) == child && status == 0);
}

static void *load(const char *wasm) {
    void *prover;
    CHECK(zkpnet_prover_create_files(&prover, wasm, BN "circuit.zkey", ERROR) == 0);
    return prover;
}

static void *shared;

static void *prove_twice(void *unused) {
    CHECK(proved(groth16_prover(BYTES(zkey), BYTES(wtns), OUT)));
    if (shared) CHECK(proved(zkpnet_prover_prove_json(shared, BYTES(input), OUT)));
    return unused;
}

static void beside_threads(int count, void (*meanwhile)(void)) {
    pthread_t threads[count];
    pthread_attr_t small;
    CHECK(pthread_attr_init(&small) == 0 && pthread_attr_setstacksize(&small, PTHREAD_STACK_MIN + 16384) == 0);
    for (int i = 0; i < count; i++) CHECK(pthread_create(&threads[i], &small, prove_twice, NULL) == 0);
    if (meanwhile) meanwhile();
    for (int i = 0; i < count; i++) CHECK(pthread_join(threads[i], NULL) == 0);
}

static void many_threads_with_small_stacks_make_the_first_call_and_share_a_prover(void) {
    beside_threads(16, NULL);
    shared = load(BN "own.wasm");
    beside_threads(16, NULL);
}

/* Inexact results raise SIGFPE here, so a silent retreat to the portable code cannot pass. */
static void the_rounding_mode_and_exceptions_stay_with_the_caller(void) {
    CHECK(fesetround(FE_UPWARD) == 0);
#ifdef __GLIBC__
    feenableexcept(FE_ALL_EXCEPT);
#endif
    shared = load(BN "own.wasm");
    prove_twice(NULL);
    CHECK(fegetround() == FE_UPWARD);
}

static void a_generator_can_trap_while_the_caller_blocks_all_signals(void) {
    sigset_t all;
    CHECK(sigfillset(&all) == 0 && sigprocmask(SIG_BLOCK, &all, NULL) == 0);
    void *prover = load("traps.wasm");
    FAILS(zkpnet_prover_prove_json(prover, "{\"x\":0}", 7, OUT), 1, "divides by zero");
    FAILS(zkpnet_prover_prove_json(prover, "{\"x\":1}", 7, OUT), 1, "out of bounds");
    FAILS(zkpnet_prover_prove_json(prover, "{\"x\":65536}", 11, OUT), 1, "unreachable");
}

static void our_threads_take_no_signal_of_the_host(void) {
    sigset_t only;
    int received;
    prove_twice(NULL);
    CHECK(sigemptyset(&only) == 0 && sigaddset(&only, SIGTERM) == 0 && sigprocmask(SIG_BLOCK, &only, NULL) == 0);
    CHECK(kill(getpid(), SIGTERM) == 0 && sigwait(&only, &received) == 0 && received == SIGTERM);
}

static void is_refused(void) {
    FAILS(groth16_prover_prove(shared, BYTES(wtns), OUT), 1, "fork()");
    FAILS(groth16_prover(BYTES(zkey), BYTES(wtns), OUT), 1, "fork()");
    FAILS(groth16_verify("{}", "[]", key.data, ERROR), 2, "fork()");
    groth16_prover_destroy(shared);
}

static void fork_often(void) {
    for (int i = 0; i < 20; i++) in_child(is_refused);
}

static void a_fork_during_proofs_gets_errors_and_the_parent_goes_on(void) {
    shared = load(BN "own.wasm");
    beside_threads(4, fork_often);
}

static void a_wrong_setting_is_named_and_can_be_corrected(void) {
    setenv("ZKPNET_KEY_CACHE_MIB", "2GiB", 1);
    FAILS(groth16_prover(BYTES(zkey), BYTES(wtns), OUT), 1, "ZKPNET_KEY_CACHE_MIB");
    setenv("ZKPNET_KEY_CACHE_MIB", "0", 1);
    prove_twice(NULL);
}

static void a_lack_of_address_space_is_an_error(void) {
    struct rlimit usual, tight;
    unsigned long pages;
    prove_twice(NULL);
    CHECK(fscanf(fopen("/proc/self/statm", "r"), "%lu", &pages) == 1 && getrlimit(RLIMIT_AS, &usual) == 0);
    tight = (struct rlimit){pages * getpagesize() + (16 << 20), usual.rlim_max};
    CHECK(setrlimit(RLIMIT_AS, &tight) == 0);
    FAILS(groth16_prover(BYTES(zkey), BYTES(wtns), OUT), 1, "out of memory");
    CHECK(setrlimit(RLIMIT_AS, &usual) == 0);
    prove_twice(NULL);
}

/* Counts in writable memory. A thread that ends can unmap some, so this reads through /proc. */
static int copies_of(const volatile char *text, ssize_t length) {
    char line[1024], access[5], piece[8192];
    unsigned long begin, end;
    int count = 0, memory = open("/proc/self/mem", O_RDONLY);
    FILE *maps = fopen("/proc/self/maps", "r");
    while (fgets(line, sizeof line, maps)) {
        if (sscanf(line, "%lx-%lx %4s", &begin, &end, access) != 3 || access[1] != 'w') continue;
        for (; begin < end; begin += 4096) {
            ssize_t size = pread(memory, piece, 4096 + length - 1, begin), same;
            for (ssize_t at = 0; at + length <= size; at++) {
                for (same = 0; same < length && piece[at + same] == text[same];) same++;
                count += same == length;
            }
            explicit_bzero(piece, sizeof piece);
        }
    }
    return fclose(maps) == 0 && close(memory) == 0 ? count : -1;
}

static void a_private_input_stays_only_in_the_buffer_of_the_caller(void) {
    static char json[] = "{\"birth\": [2004, 2, 29], \"today\": 20261217, \"years\": 18, \"salt\": \"271828182845904523536\"}";
    static char number[] = "\x10\x11\x12\x46\x17\xb4\x5f\xbc\x0e";
    const char *salt = json + sizeof json - 24;
    void *prover = load(BN "own.wasm");
    CHECK(copies_of(salt, 21) == 1 && copies_of(number, 9) == 1);
    CHECK(zkpnet_prover_prove_json(prover, json, sizeof json - 1, OUT) == 0);
    /* The pool's threads wipe their stacks just after the call. */
    for (int i = 0; i < 300 && copies_of(number, 9) > 1; i++) usleep(100000);
    CHECK(copies_of(salt, 21) == 1 && copies_of(number, 9) == 1);
}

int main(void) {
    read_fixtures();
    /* This call does not count. */
    CHECK(groth16_public_size_for_zkey_buf(BYTES(zkey), &signals_size, ERROR) == 0);
    in_child(many_threads_with_small_stacks_make_the_first_call_and_share_a_prover);
    in_child(the_rounding_mode_and_exceptions_stay_with_the_caller);
    in_child(a_generator_can_trap_while_the_caller_blocks_all_signals);
    in_child(our_threads_take_no_signal_of_the_host);
    in_child(a_fork_during_proofs_gets_errors_and_the_parent_goes_on);
    in_child(a_wrong_setting_is_named_and_can_be_corrected);
    in_child(a_lack_of_address_space_is_an_error);
    in_child(a_private_input_stays_only_in_the_buffer_of_the_caller);
}
