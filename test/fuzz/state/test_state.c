/*
 * Runs the state machine's fuzz target from seeds, without a fuzzer.
 *
 *     test_state              the routine test, which also checks what the runs have reached
 *     test_state FIRST LAST   these seeds
 *     test_state SEED         one seed, with all requests and entries printed
 */
#include "state.h"

#include "base/number.h"
#include "etcd/state/calls.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"

#include <inttypes.h>
#include <stdio.h>

enum { ROUTINE_SEEDS = 100, STEPS = 400, RARE_COUNT = 20, NAMES_MAX = 1024 };

struct coverage {
    struct observer observer;
    struct successes {
        const char *name;
        uint64_t count;
    } successes[NAMES_MAX]; /* a hash table; names are compared by their addresses */
};

static struct successes *successes_of(struct coverage *coverage, const char *name)
{
    size_t at = (uintptr_t)name % (NAMES_MAX - 3);
    while (coverage->successes[at].name != NULL && coverage->successes[at].name != name) {
        at = (at + 1) % NAMES_MAX;
    }
    coverage->successes[at].name = name;
    return &coverage->successes[at];
}

static void on_success(struct observer *observer, const char *name)
{
    successes_of(CONTAINER_OF(observer, struct coverage, observer), name)->count++;
}

static bool has_succeeded(struct coverage *coverage, const char *name)
{
    const uint64_t count = successes_of(coverage, name)->count;
    if (count < RARE_COUNT) {
        printf("# %s succeeded %" PRIu64 " times: see src/sim/generated/arguments.c\n", name,
               count);
    }
    return count > 0;
}

static bool every_command_succeeds(struct coverage *coverage)
{
    bool all = true;
    for (size_t file = 0; file < command_rows_count(); file++) {
        for (size_t i = 0; i < command_rows_at(file)->count; i++) {
            all &= has_succeeded(coverage, command_rows_at(file)->rows[i].name);
        }
    }
    for (unsigned operation = 0; operation_row(operation) != NULL; operation++) {
        all &= has_succeeded(coverage, operation_name(operation));
    }
    for (int64_t number = ETCD_CALL_FIRST; number < ETCD_CALL_END; number++) {
        all &= has_succeeded(coverage, internal_call_row(number)->name);
    }
    return all;
}

static bool every_limit_is_reached(const struct observer *observer)
{
#define STATE_EVENT_TEXT(name, text) text,
    static const char *const texts[] = {STATE_EVENTS(STATE_EVENT_TEXT)};
    bool all = true;
    for (size_t i = 0; i < STATE_EVENT_COUNT; i++) {
        printf("# %8" PRIu64 " times %s\n", observer->events[i], texts[i]);
        all &= observer->events[i] > 0;
    }
    return all;
}

/* ---- seeds ---- */

static void run_seed(uint64_t seed, struct observer *observer, bool traces)
{
    uint8_t bytes[STEPS * sizeof(uint64_t)];
    struct prng random;
    prng_init(&random, seed);
    for (size_t i = 0; i < STEPS; i++) {
        put_u64(bytes + i * sizeof(uint64_t), prng_next(&random));
    }
    printf("# seed %" PRIu64 "\n", seed);
    run_steps(slice_of(bytes, sizeof bytes), observer, traces);
}

static bool report(int number, bool is_ok, const char *name)
{
    printf("%s %d - %s\n", is_ok ? "ok" : "not ok", number, name);
    return is_ok;
}

int main(int argc, char **argv)
{
    static struct coverage coverage = {.observer.on_success = on_success};
    uint64_t first = 1;
    uint64_t last = ROUTINE_SEEDS;
    if (argc > 1 && (argc > 3 || !number_parse_digits(slice_of_string(argv[1]), &first) ||
                     !number_parse_digits(slice_of_string(argv[argc - 1]), &last))) {
        (void)fprintf(stderr, "usage: %s [SEED | FIRST LAST]\n", argv[0]);
        return 2;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    printf("1..%d\n", argc > 1 ? 1 : 3);
    for (uint64_t seed = first; seed <= last; seed++) {
        run_seed(seed, &coverage.observer, argc == 2);
    }
    bool is_ok = report(1, true, "generated commands break no invariant of the state machine");
    if (argc == 1) {
        is_ok &= report(2, every_command_succeeds(&coverage), "every command succeeds");
        is_ok &= report(3, every_limit_is_reached(&coverage.observer), "every limit is reached");
    }
    return is_ok ? 0 : 1;
}
