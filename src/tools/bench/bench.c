/*
 * The subcommand `kvapp bench`: a closed loop. Every client keeps `pipeline` requests in flight and
 * sends the next one when it gets a reply.
 *
 *     fill (get, mixed) ──► warm up ──► status ──► measured run ──► status ──► report
 *
 *     run_phase: submit ──► kvapp_client_run ──► on_reply: check, count, submit the next
 *
 * To keep the measurement accurate, bench allocates no memory while requests are in flight, and
 * reads the clock once for all replies of one kvapp_client_run.
 *
 * Every reply is checked. A value must belong to its key. A revision must not be older than the
 * newest revision that was known when the request was sent: an older one means a stale read (which
 * the user may have asked for) or a lost write.
 */
#include "tools/bench/bench.h"

#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/common/cli.h"
#include "tools/common/unnamed_cluster.h"
#include "tools/connection/shard_discovery.h"
#include "tools/shell/status/status.h"

#include "base/fixed_text.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/prng.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- the report ---- */

/* Returns `amount` divided by the duration of the run. */
static double per_second(const struct bench_result *result, uint64_t amount)
{
    return result->nanoseconds == 0 ? 0 : (double)amount * 1e9 / (double)result->nanoseconds;
}

static double entries_per_sync(const struct bench_result *result)
{
    return result->log_syncs == 0 ? 0 : (double)result->log_entries / (double)result->log_syncs;
}

static void workload_name(const struct bench_plan *plan, char ret_name[16])
{
    const char *name = bench_operations;
    for (unsigned i = 0; i < plan->operation; i++) {
        name = strchr(name, '|') + 1;
    }
    (void)snprintf(ret_name, 16, "%.*s", (int)strcspn(name, "|"), name);
}

static void print_text(FILE *out, const struct bench_plan *plan, const struct bench_result *result)
{
    const struct histogram *latencies = result->latencies;
    char name[16];
    workload_name(plan, name);
    (void)fprintf(out,
                  "%s: %" PRIu64 " requests, %" PRIu64 " clients, %" PRIu64
                  " in flight each, values of %" PRIu64 " bytes, "
                  "%" PRIu64 " keys\n",
                  name, plan->requests, plan->clients, plan->pipeline, plan->value_size,
                  plan->key_space);
    (void)fprintf(out, "  speed    %.0f ops/s in %.3f s\n", per_second(result, latencies->count),
                  (double)result->nanoseconds / 1e9);
    (void)fprintf(out, "  latency  mean %.3f ms, p50 %.3f, p99 %.3f, p99.9 %.3f, max %.3f\n",
                  histogram_mean(latencies) / 1e6,
                  (double)histogram_percentile(latencies, 500) / 1e6,
                  (double)histogram_percentile(latencies, 990) / 1e6,
                  (double)histogram_percentile(latencies, 999) / 1e6, (double)latencies->max / 1e6);
    if (result->has_log && result->shards > 0) {
        (void)fprintf(out, "  leaders  of %u shards: %.0f fsyncs/s, %.1f log entries per fsync\n",
                      result->shards, per_second(result, result->log_syncs),
                      entries_per_sync(result));
    } else if (result->has_log) {
        (void)fprintf(out, "  leader   %" PRIu64 ": %.0f fsyncs/s, %.1f log entries per fsync\n",
                      result->leader, per_second(result, result->log_syncs),
                      entries_per_sync(result));
    } else {
        (void)fprintf(out, "  leader   changed or unknown; no fsync statistics\n");
    }
    uint64_t errors = result->failed + result->wrong;
    (void)fprintf(out, "  errors   %" PRIu64, errors);
    if (result->failed > 0) {
        (void)fprintf(out, "; %" PRIu64 " failed, first: %s", result->failed,
                      kvapp_err_sentence(result->failure));
    }
    if (result->wrong > 0) {
        (void)fprintf(out, "; %" PRIu64 " wrong, first: %s", result->wrong, result->complaint);
    }
    (void)fputc('\n', out);
}

static void set_real(json_t *object, const char *name, double number)
{
    output_set(object, name, json_real(number));
}

static void set_latencies(json_t *object, const struct histogram *latencies)
{
    set_real(object, "mean_us", histogram_mean(latencies) / 1e3);
    set_real(object, "p50_us", (double)histogram_percentile(latencies, 500) / 1e3);
    set_real(object, "p99_us", (double)histogram_percentile(latencies, 990) / 1e3);
    set_real(object, "p999_us", (double)histogram_percentile(latencies, 999) / 1e3);
    set_real(object, "max_us", (double)latencies->max / 1e3);
}

static void print_json(struct output *output, const struct bench_plan *plan,
                       const struct bench_result *result)
{
    char name[16];
    workload_name(plan, name);
    json_t *object = json_object();
    output_set(object, "operation", json_string(name));
    output_set_number(object, "clients", plan->clients);
    output_set_number(object, "requests", plan->requests);
    output_set_number(object, "pipeline", plan->pipeline);
    output_set_number(object, "key_space", plan->key_space);
    output_set_number(object, "value_size", plan->value_size);
    output_set_number(object, "seed", plan->seed);
    set_real(object, "seconds", (double)result->nanoseconds / 1e9);
    set_real(object, "ops_per_second", per_second(result, result->latencies->count));
    set_latencies(object, result->latencies);
    output_set_number(object, "errors", result->failed + result->wrong);
    output_set_number(object, "failed", result->failed);
    output_set_number(object, "wrong", result->wrong);
    if (result->failed > 0) {
        output_set(object, "failure", json_string(kvapp_err_sentence(result->failure)));
    }
    if (result->wrong > 0) {
        output_set(object, "complaint", json_string(result->complaint));
    }
    if (result->shards > 0) {
        output_set_number(object, "shards", result->shards);
    } else if (result->has_log) {
        output_set_number(object, "leader", result->leader);
    }
    if (result->has_log) {
        set_real(object, "log_writes_per_second", per_second(result, result->log_writes));
        set_real(object, "log_syncs_per_second", per_second(result, result->log_syncs));
        set_real(object, "log_entries_per_second", per_second(result, result->log_entries));
        set_real(object, "log_entries_per_sync", entries_per_sync(result));
    }
    output_json(output, object);
}

static void bench_report(struct output *output, const struct bench_plan *plan,
                         const struct bench_result *result)
{
    if (output->json) {
        print_json(output, plan, result);
    } else {
        print_text(output->out, plan, result);
    }
}

/* ---- the run ---- */

const char bench_operations[] = "put|get|mixed";

enum {
    RUN_WAIT_MS = 100,
    STATUS_WAIT_MS = 1000,
    PROGRESS_NS = 500 * 1000 * 1000,
    VALUES_SIZE_MAX_MIB = 4096, /* limit for the values of all requests in flight together */
};

struct bench;

/* One request in flight. The slot is used again for the next request. */
struct slot {
    struct kvapp_request request;
    struct bench *bench;
    struct kvapp_client *client;
    uint64_t key_number;
    uint64_t started_ns;
    uint64_t revision_known; /* the key's newest known revision when the request was sent */
    char key[BENCH_KEY_SIZE];
    uint8_t *value;
};

/* One phase of the benchmark: filling the keys, warming up, or the measured run. */
struct phase {
    const char *name;
    enum bench_operation operation;
    bool in_order;
    bool measured;
    uint64_t total;
    uint64_t sent;
    uint64_t answered;
    uint64_t failed_in_a_row;
};

struct bench {
    struct bench_plan plan;
    struct cli_connection connection;
    struct bench_result result;
    struct phase phase;
    struct kvapp_client **clients;
    struct slot *slots;
    size_t slot_count;
    uint8_t *values;
    uint64_t *revisions; /* for each key number, the newest revision in any reply */
    uint64_t write_number;
    struct prng prng;
    uint64_t now_ns; /* the arrival time of the current replies; 0: clock not read yet */
    bool shows_progress;
    bool reads_may_be_old; /* the user asked for stale reads */
};

/* ---- requests and replies ---- */

static void submit_next(struct bench *bench, struct slot *slot)
{
    struct phase *phase = &bench->phase;
    slot->key_number =
        phase->in_order ? phase->sent : prng_between(&bench->prng, 0, bench->plan.key_space - 1);
    bool is_put = phase->operation == BENCH_PUT ||
                  (phase->operation == BENCH_MIXED && prng_chance(&bench->prng, 1, 2));
    bench_key_fill(slot->key, slot->key_number);
    slot->request.kind = is_put ? KVAPP_PUT : KVAPP_GET;
    slot->request.value_size = is_put ? bench->plan.value_size : 0;
    if (is_put) {
        bench->write_number++;
        bench_value_fill(slot->value, slot->request.value_size, slot->key_number,
                         bench->write_number);
    }
    slot->revision_known = bench->revisions[slot->key_number];
    slot->started_ns = bench->now_ns;
    phase->sent++;
    kvapp_submit(slot->client, &slot->request);
}

static void complain(struct bench_result *result, const struct slot *slot, const char *what)
{
    if (result->wrong++ == 0) {
        (void)snprintf(result->complaint, sizeof result->complaint, "%.*s: %s", BENCH_KEY_SIZE,
                       slot->key, what);
    }
}

static void check_reply(struct bench *bench, struct slot *slot, const struct kvapp_reply *reply)
{
    bool is_get = slot->request.kind == KVAPP_GET;
    bool may_be_old = is_get && bench->reads_may_be_old;
    if (reply->status == KV_ERR_NOT_FOUND && may_be_old) {
        return;
    }
    if (reply->status == KV_ERR_NOT_FOUND) {
        complain(&bench->result, slot, "a key that was written does not exist");
    } else if (is_get && reply->size != bench->plan.value_size) {
        complain(&bench->result, slot, "a value has a different size than was written");
    } else if (is_get && !bench_value_fits(reply->data, reply->size, slot->key_number)) {
        complain(&bench->result, slot,
                 "a read returned a value that was never written to this key");
    } else if (is_get && reply->revision < slot->revision_known && !may_be_old) {
        complain(&bench->result, slot, "a read returned an older value than an earlier reply");
    } else if (!is_get && reply->revision <= slot->revision_known) {
        complain(&bench->result, slot, "a write got an older revision than an earlier reply");
    } else if (reply->revision > bench->revisions[slot->key_number]) {
        bench->revisions[slot->key_number] = reply->revision;
    }
}

static void on_reply(struct kvapp_request *request, const struct kvapp_reply *reply)
{
    struct slot *slot = request->context;
    struct bench *bench = slot->bench;
    struct phase *phase = &bench->phase;
    if (bench->now_ns == 0) {
        bench->now_ns = clock_now_ns();
    }
    phase->answered++;
    if (reply->status == 0 || reply->status == KV_ERR_NOT_FOUND) {
        phase->failed_in_a_row = 0;
        check_reply(bench, slot, reply);
        if (phase->measured) {
            histogram_add(bench->result.latencies, bench->now_ns - slot->started_ns);
        }
    } else {
        bench->result.failure = bench->result.failed == 0 ? reply->status : bench->result.failure;
        bench->result.failed++;
        phase->failed_in_a_row++;
    }
    if (phase->sent < phase->total && phase->failed_in_a_row < bench->slot_count) {
        submit_next(bench, slot);
    }
}

/* ---- phases ---- */

static void show_progress(const struct bench *bench, uint64_t elapsed_ns)
{
    const struct phase *phase = &bench->phase;
    (void)fprintf(stderr, "\r%s: %" PRIu64 " of %" PRIu64 ", %.0f/s   ", phase->name,
                  phase->answered, phase->total,
                  (double)phase->answered * 1e9 / (double)elapsed_ns);
    (void)fflush(stderr);
}

/*
 * Runs a phase until all requests have a reply. If as many requests in a row fail as can be in
 * flight, the cluster is unavailable, and the phase ends early. Returns 0, the first failure, or
 * KV_ERR_STOPPED after Ctrl-C.
 */
static int run_phase(struct bench *bench, struct phase phase)
{
    bench->phase = phase;
    bench->now_ns = clock_now_ns();
    uint64_t start_ns = bench->now_ns;
    uint64_t shown_ns = start_ns;
    for (size_t i = 0; i < bench->slot_count && bench->phase.sent < phase.total; i++) {
        submit_next(bench, &bench->slots[i]);
    }
    while (bench->phase.answered < bench->phase.sent) {
        bench->now_ns = 0;
        int err = kvapp_client_run(bench->clients[0], RUN_WAIT_MS);
        if (err != 0) {
            return err;
        }
        if (interrupt_pending()) {
            bench->phase.total = 0; /* Send no further requests. */
            break;
        }
        if (bench->shows_progress) {
            uint64_t now_ns = clock_now_ns();
            if (now_ns - shown_ns >= PROGRESS_NS) {
                shown_ns = now_ns;
                show_progress(bench, now_ns - start_ns);
            }
        }
    }
    if (bench->shows_progress) {
        (void)fputs("\r\033[K", stderr);
    }
    bench->result.nanoseconds = clock_now_ns() - start_ns;
    if (interrupt_pending()) {
        return KV_ERR_STOPPED;
    }
    return bench->result.failed > 0 ? bench->result.failure : 0;
}

/* Gets the counters of a shard's leader. Returns false if there is no leader. */
static bool get_leader(struct bench *bench, uint32_t shard, struct kvapp_member *ret_leader)
{
    struct kvapp_client *client = bench->clients[0];
    struct kvapp_member members[MEMBERS_MAX] = {0};
    size_t count = 0;
    if ((bench->result.shards > 0 && kvapp_shard_client(client, shard, &client) != 0) ||
        kvapp_status(client, STATUS_WAIT_MS, members, &count) != 0) {
        return false;
    }
    uint64_t leader = status_leader(members, count);
    for (size_t i = 0; i < count; i++) {
        if (leader != 0 && members[i].reachable && members[i].id == leader) {
            *ret_leader = members[i];
            return true;
        }
    }
    return false;
}

/* Runs the phases before the measured run. If one fails, there is nothing to measure. */
static int prepare(struct bench *bench, bool talks)
{
    const struct bench_plan *plan = &bench->plan;
    if (plan->operation != BENCH_PUT) {
        struct phase fill = {
            .name = "fill", .operation = BENCH_PUT, .in_order = true, .total = plan->key_space};
        if (talks) {
            (void)printf("writing %" PRIu64 " keys first (not measured)\n", plan->key_space);
            (void)fflush(stdout);
        }
        int err = run_phase(bench, fill);
        if (err != 0) {
            return err;
        }
    }
    struct phase warm_up = {
        .name = "warm-up", .operation = plan->operation, .total = 2 * bench->slot_count};
    return run_phase(bench, warm_up);
}

static int measure(struct bench *bench)
{
    struct bench_result *result = &bench->result;
    struct kvapp_member before[SHARDS_MAX] = {0};
    if (shard_discover(bench->clients[0]).presence == SHARDS_PRESENT) {
        (void)kvapp_shard_count(bench->clients[0], &result->shards);
    }
    const uint32_t leaders = result->shards == 0 ? 1 : result->shards;
    bool known = true;
    for (uint32_t i = 0; known && i < leaders; i++) {
        known = get_leader(bench, i, &before[i]);
    }
    struct phase run = {.name = "run",
                        .operation = bench->plan.operation,
                        .measured = true,
                        .total = bench->plan.requests};
    int err = run_phase(bench, run);
    for (uint32_t i = 0; known && i < leaders; i++) {
        struct kvapp_member after = {0};
        known = get_leader(bench, i, &after) && before[i].id == after.id &&
                before[i].term == after.term && before[i].uptime_ms <= after.uptime_ms;
        result->leader = after.id;
        result->log_writes += after.log_writes - before[i].log_writes;
        result->log_syncs += after.log_syncs - before[i].log_syncs;
        result->log_entries += after.log_entries - before[i].log_entries;
    }
    result->has_log = known;
    return err;
}

/* ---- the subcommand ---- */

static int make_clients(struct bench *bench, const struct options *options)
{
    if (!cli_connection_init(&bench->connection, options)) {
        return KV_ERR_INVALID;
    }
    if (bench->connection.options.has_shard) {
        return EXPLAINED(KV_ERR_INVALID, bench->connection.reason, sizeof bench->connection.reason,
                         "bench spreads its keys over all shards: omit --shard");
    }
    struct kvapp_client_options client_options = bench->connection.options;
    bench->clients = memory_new(bench->plan.clients, sizeof(struct kvapp_client *));
    for (uint64_t i = 0; i < bench->plan.clients; i++) {
        client_options.share_loop_with = bench->clients[0];
        client_options.nearest = (uint32_t)i; /* spreads the clients over all servers */
        int err = kvapp_client_new(&client_options, &bench->clients[i]);
        if (err != 0) {
            return err;
        }
        /* The other clients use the TLS files and the login of the first one. */
        client_options.tls = false;
        client_options.tls_ca = client_options.tls_cert = client_options.tls_key = NULL;
        client_options.user = client_options.password = NULL;
    }
    return 0;
}

/* Assigns the slots to the clients in turn, so that even a few requests keep all clients busy. */
static void make_slots(struct bench *bench)
{
    const struct bench_plan *plan = &bench->plan;
    bench->slot_count = plan->clients * plan->pipeline;
    bench->slots = memory_new(bench->slot_count, sizeof *bench->slots);
    bench->values = memory_new(bench->slot_count * plan->value_size + 1, 1);
    bench->revisions = memory_new(plan->key_space, sizeof *bench->revisions);
    for (size_t i = 0; i < bench->slot_count; i++) {
        struct slot *slot = &bench->slots[i];
        slot->bench = bench;
        slot->client = bench->clients[i % plan->clients];
        slot->value = bench->values + i * plan->value_size;
        slot->request = (struct kvapp_request){.key = slot->key,
                                               .key_size = BENCH_KEY_SIZE,
                                               .value = slot->value,
                                               .done = on_reply,
                                               .context = slot};
    }
}

/* Frees the clients before the slots, because a client ends the requests that are in flight. The
 * first client owns the event loop that all clients share, so it is freed last. */
static void bench_done(struct bench *bench)
{
    bench->phase.total = 0;
    for (uint64_t i = bench->plan.clients; i > 0 && bench->clients != NULL; i--) {
        kvapp_client_free(bench->clients[i - 1]);
    }
    free(bench->clients);
    free(bench->slots);
    free(bench->values);
    free(bench->revisions);
    free(bench->result.latencies);
}

/* Returns an exit status. */
static int plan_from_options(const struct options *options, struct bench_plan *ret_plan)
{
    uint64_t operation;
    char sentence[OPTIONS_ERROR_SIZE];
    static const struct option choice = {.type = OPTION_ENUM, .choices = bench_operations};
    if (options->argument_count != 1) {
        return tool_error("bench", EXIT_USAGE, "specify what to measure: put, get or mixed");
    }
    if (option_check(&choice, "the operation", options->arguments[0], &operation, sentence,
                     sizeof sentence) != 0) {
        return tool_error("bench", EXIT_USAGE, "%s", sentence);
    }
    struct bench_plan plan = {
        .operation = (enum bench_operation)operation,
        .clients = options_number(options, OPTION_CLIENTS),
        .requests = options_number(options, OPTION_REQUESTS),
        .key_space = options_number(options, OPTION_KEY_SPACE),
        .value_size = options_number(options, OPTION_VALUE_SIZE),
        .pipeline = options_number(options, OPTION_PIPELINE),
        .seed = options_number(options, OPTION_SEED),
    };
    uint64_t values_mib = (plan.clients * plan.pipeline * plan.value_size) >> 20;
    if (values_mib > VALUES_SIZE_MAX_MIB) {
        return tool_error("bench", EXIT_USAGE,
                          "--clients times --pipeline times --value-size is %" PRIu64
                          " MiB in flight; the limit is %d MiB",
                          values_mib, VALUES_SIZE_MAX_MIB);
    }
    *ret_plan = plan;
    return EXIT_DONE;
}

static enum exit_status run_bench(struct bench *bench, const struct options *options,
                                  struct output *output)
{
    bool talks = !output->json;
    bench->shows_progress = talks && isatty(STDERR_FILENO);
    int err = make_clients(bench, options);
    if (err == 0) {
        make_slots(bench);
        err = prepare(bench, talks);
    }
    if (interrupt_pending()) {
        (void)fputs("Interrupted before anything was measured\n", stderr);
        return EXIT_NO_ANSWER;
    }
    if (err != 0) {
        const char *detail =
            bench->slots == NULL ? bench->connection.reason : kvapp_client_error(bench->clients[0]);
        (void)output_error(output, err, detail);
        return EXIT_NO_ANSWER;
    }
    if (measure(bench) == KV_ERR_STOPPED) {
        (void)fputs("Interrupted; results so far:\n", stderr);
        bench->plan.requests = bench->phase.answered;
    }
    bench_report(output, &bench->plan, &bench->result);
    const struct bench_result *result = &bench->result;
    return result->failed + result->wrong > 0 ? EXIT_NOT : EXIT_DONE;
}

int cli_bench_main(const struct options *options)
{
    struct bench_plan plan = {0};
    if (plan_from_options(options, &plan) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    char error[OPTIONS_ERROR_SIZE];
    if (!unnamed_cluster_confirm(options, HARM_DESTROYS, "bench", error, sizeof error)) {
        return tool_error("bench", EXIT_NOT, "%s", error);
    }
    struct output output = {
        .out = stdout, .complaints = stderr, .json = options_number(options, OPTION_JSON) != 0};
    struct bench *bench = memory_new(1, sizeof *bench);
    bench->plan = plan;
    bench->result.latencies = histogram_new(HISTOGRAM_FINE);
    bench->reads_may_be_old = options_number(options, OPTION_READS) == KVAPP_READS_STALE;
    prng_init(&bench->prng, plan.seed);
    interrupt_hold();
    enum exit_status exit_status = run_bench(bench, options, &output);
    bench_done(bench);
    free(bench);
    output_done(&output);
    (void)fflush(stdout);
    interrupt_release(); /* After Ctrl-C, the process dies of SIGINT here. */
    return (int)exit_status;
}
