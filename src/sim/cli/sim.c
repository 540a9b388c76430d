#include "sim/cli/sim.h"

#include "base/number.h"
#include "config/program/clock.h"

#include <inttypes.h>
#include <malloc.h>
#include <time.h>
#include <unistd.h>

enum {
    SECONDS_DEFAULT = 10,
    ACCIDENTS_DURATION_S = 20,
    SHARDED_DURATION_S = 10,
    JOBS_MAX = 64,
    FREED_KEPT = 64 * 1024 * 1024,
};

static int refuse(const char *sentence)
{
    (void)fprintf(stderr, "kvapp sim: %s\n", sentence);
    return SIM_USAGE;
}

/* Parses "A..B". */
static bool parse_seeds(struct slice text, struct sim_plan *plan)
{
    const uint8_t *dots = memmem(text.data, text.size, "..", 2);
    const size_t size = dots == NULL ? text.size : (size_t)(dots - text.data);
    return dots != NULL && number_parse_digits(slice_of(text.data, size), &plan->first) &&
           number_parse_digits(slice_of(dots + 2, text.size - size - 2), &plan->last) &&
           plan->first <= plan->last && plan->last <= UINT64_MAX / 2;
}

static bool find_fault(struct slice word, uint32_t *faults)
{
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        if (slice_equal(word, slice_of_string(simulation_fault_word((enum simulation_fault)i)))) {
            *faults |= 1u << i;
            return true;
        }
    }
    return false;
}

/* Parses "all", "none", or a list of faults with commas. */
static bool parse_faults(struct slice text, uint32_t *ret_faults)
{
    if (slice_equal(text, slice_of_string("all"))) {
        *ret_faults = FAULTS_ALL;
        return true;
    }
    *ret_faults = 0;
    if (slice_equal(text, slice_of_string("none"))) {
        return true;
    }
    while (text.size > 0) {
        const uint8_t *comma = memchr(text.data, ',', text.size);
        size_t size = comma == NULL ? text.size : (size_t)(comma - text.data);
        if (!find_fault(slice_of(text.data, size), ret_faults)) {
            return false;
        }
        size_t used = comma == NULL ? size : size + 1;
        text = slice_after(text, used);
    }
    return true;
}

static const char *choose_shards(const struct options *options, struct sim_plan *plan)
{
    struct simulation_options *chosen = &plan->options;
    chosen->shards = (uint32_t)options_number(options, OPTION_SHARDS);
    chosen->splits = (uint32_t)options_number(options, OPTION_SPLITS);
    if (!options_given(options, OPTION_DURATION)) {
        chosen->duration_s = SHARDED_DURATION_S;
    }
    if (chosen->shards + chosen->splits > SIMULATED_SHARDS_MAX || chosen->servers > 3) {
        return "the simulator runs 2 to 4 shards, counting those from --splits, each with --nodes "
               "1 or 3";
    }
    if (chosen->beyond || chosen->has_pressure || chosen->crash_point != 0 || plan->crash_points ||
        options_number(options, OPTION_WATCH) != 0) {
        return "--beyond, --pressure, crash points and --watch do not work with --shards or "
               "--splits";
    }
    return NULL;
}

static const char *choose_accidents(const struct options *options, struct sim_plan *plan)
{
    struct simulation_options *chosen = &plan->options;
    chosen->has_accidents = true;
    if (!options_given(options, OPTION_DURATION)) {
        chosen->duration_s = ACCIDENTS_DURATION_S;
    }
    const bool has_other_mode = chosen->shards != 0 || chosen->splits != 0 || chosen->beyond ||
                                chosen->has_pressure || chosen->crash_point != 0 ||
                                plan->crash_points || options_number(options, OPTION_WATCH) != 0;
    return has_other_mode || options_given(options, OPTION_FAULTS)
               ? "--accidents has its own faults, and works only with --nodes and --witnesses"
               : NULL;
}

static const char *fill_plan(const struct options *options, struct sim_plan *plan)
{
    *plan = (struct sim_plan){
        .options = {.servers = (uint32_t)options_number(options, OPTION_NODES),
                    .duration_s = (uint32_t)options_number(options, OPTION_DURATION),
                    .beyond = options_number(options, OPTION_BEYOND) != 0,
                    .has_pressure = options_number(options, OPTION_PRESSURE) != 0,
                    .has_witnesses = options_number(options, OPTION_WITNESSES) != 0,
                    .has_migration = options_number(options, OPTION_MIGRATION) != 0,
                    .crash_point = options_number(options, OPTION_CRASH_POINT)},
        .crash_points = options_number(options, OPTION_CRASH_POINTS) != 0,
        .last = UINT64_MAX / 2,
        .seconds = options_number(options, OPTION_FOR),
    };
    if (plan->options.servers % 2 == 0 && plan->options.servers != 0) {
        return "--nodes must be 1, 3 or 5";
    }
    if (plan->options.has_witnesses && plan->options.servers == 1) {
        return "--witnesses needs 3 or 5 servers";
    }
    if (!parse_faults(options->values[OPTION_FAULTS].text, &plan->options.faults)) {
        return "--faults must be all, none, or a list of faults; see kvapp sim --help";
    }
    if (plan->crash_points && !options_given(options, OPTION_SEED)) {
        return "--crash-points needs one seed; choose it with --seed";
    }
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    processors = processors < 1 ? 1 : processors > JOBS_MAX ? JOBS_MAX : processors;
    bool jobs_given = options_given(options, OPTION_JOBS);
    plan->jobs = jobs_given ? (unsigned)options_number(options, OPTION_JOBS) : (unsigned)processors;
    if (options_given(options, OPTION_SEED)) {
        plan->first = options_number(options, OPTION_SEED);
        plan->last = plan->first;
        return NULL;
    }
    if (options_given(options, OPTION_SEEDS)) {
        bool valid = parse_seeds(options->values[OPTION_SEEDS].text, plan);
        return valid ? NULL : "--seeds must be two numbers, such as 1..100";
    }
    /* Start at a new seed that depends on the time, but is not too long to type. */
    plan->first = clock_wall_ms() % 1000000000 * 1000;
    plan->seconds = plan->seconds == 0 ? SECONDS_DEFAULT : plan->seconds;
    return NULL;
}

static void print_trace(void *context, enum trace_level, const char *line)
{
    (void)fprintf(context, "%s\n", line);
}

/* Runs one seed in this process, so that a debugger can be used. */
static int run_one(struct sim_plan *plan)
{
    struct simulation_result result;
    plan->options.seed = plan->first;
    simulation_run(&plan->options, &result);
    if (result.failed) {
        sim_print_failure(&plan->options, &result);
        return SIM_BROKEN;
    }
    printf("seed %" PRIu64 " passed: %u servers, %.3f s, %" PRIu64 " steps, %" PRIu64
           " operations, %" PRIu64 " answered, %" PRIu64 " commits, %" PRIu64 " elections, %" PRIu64
           " crashes, hash %016" PRIx64 "\n"
           "faults ",
           plan->first, result.servers, (double)result.time_us / 1e6, result.step,
           result.operations, result.answered, result.commits, result.elections, result.crashes,
           result.hash);
    sim_print_faults(result.faults);
    printf("\n");
    return SIM_WELL;
}

/* Runs the seed without a crash point to count its crash points. All runs are the same up to their
 * crash point. */
static void find_crash_points(struct sim_plan *plan)
{
    struct simulation_result result;
    plan->options.seed = plan->first;
    sim_run_apart(&plan->options, &result);
    plan->first = 1;
    plan->last = result.crash_points;
}

/* ---- shrinking ---- */

static bool still_fails(const struct simulation_options *options, struct simulation_result *result)
{
    struct simulation_result tried;
    sim_run_apart(options, &tried);
    if (tried.failed) {
        *result = tried;
    }
    return tried.failed;
}

static void drop_faults(struct simulation_options *options, struct simulation_result *result)
{
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        struct simulation_options fewer = *options;
        fewer.faults &= ~(1u << i);
        if (fewer.faults != options->faults && still_fails(&fewer, result)) {
            *options = fewer;
        }
    }
}

/*
 * If the failure happens while there are faults, a shorter duration gives the same run up to it.
 * But what happens after the faults depends on the duration, so this searches for the shortest one
 * that fails.
 */
static void shorten(struct simulation_options *options, struct simulation_result *result)
{
    uint32_t failing = options->duration_s;
    uint32_t passing = 0;
    while (passing + 1 < failing) {
        struct simulation_options shorter = *options;
        shorter.duration_s = (passing + failing) / 2;
        if (still_fails(&shorter, result)) {
            failing = shorter.duration_s;
        } else {
            passing = shorter.duration_s;
        }
    }
    options->duration_s = failing;
}

/* Finds the fewest faults and the shortest duration with which the run still fails. */
static void shrink(struct simulation_options *options, struct simulation_result *result)
{
    if (result->faults != 0) {
        options->faults &= result->faults; /* Kinds that the seed did not choose have no effect. */
    }
    drop_faults(options, result);
    shorten(options, result);
    drop_faults(options, result);
}

/* ---- the subcommand ---- */

int sim_main(const struct options *options, sim_watch_fn *watch)
{
    struct sim_plan plan;
    const char *wrong = fill_plan(options, &plan);
    if (wrong == NULL &&
        (options_given(options, OPTION_SHARDS) || options_given(options, OPTION_SPLITS))) {
        wrong = choose_shards(options, &plan);
    } else if (wrong == NULL && plan.options.has_migration) {
        wrong = "--migration needs --shards or --splits";
    }
    if (wrong == NULL && options_number(options, OPTION_ACCIDENTS) != 0) {
        wrong = choose_accidents(options, &plan);
    }
    if (wrong != NULL) {
        return refuse(wrong);
    }
    if (options_number(options, OPTION_WATCH) != 0) {
        return plan.options.has_pressure ? refuse("--watch cannot show a run with --pressure")
                                         : watch(options, &plan);
    }
    if (options_given(options, OPTION_SCENE) || options_given(options, OPTION_PORT)) {
        return refuse("--scene and --port require --watch, which shows a cluster on a web page");
    }
    /* Each seed would otherwise get its memory from the system again, page by page. */
    (void)mallopt(M_MMAP_THRESHOLD, FREED_KEPT / 2);
    (void)mallopt(M_TRIM_THRESHOLD, 4 * FREED_KEPT);
    const struct trace trace = {.sink = print_trace, .context = stdout, .level = TRACE_DEBUG};
    bool alone = plan.first == plan.last && !plan.crash_points;
    if (options_number(options, OPTION_TRACE) != 0) {
        if (!alone) {
            return refuse("--trace needs one seed; choose it with --seed");
        }
        plan.options.trace = &trace;
    }
    bool shrinks = options_number(options, OPTION_SHRINK) != 0;
    if (alone && !shrinks) {
        return run_one(&plan);
    }
    plan.options.trace = NULL;
    if (plan.crash_points) {
        find_crash_points(&plan);
    }
    struct sim_totals totals;
    struct simulation_options failing;
    struct simulation_result failure;
    bool well = sim_run_all(&plan, &totals, &failing, &failure);
    sim_print_totals(&totals);
    if (well) {
        return SIM_WELL;
    }
    sim_print_failure(&failing, &failure);
    if (shrinks) {
        (void)fflush(stdout);
        shrink(&failing, &failure);
        printf("\nshrunk:\n");
        sim_print_failure(&failing, &failure);
    }
    return SIM_BROKEN;
}
