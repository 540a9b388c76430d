#include "tools/bench/bench.h"

#include <inttypes.h>
#include <stdio.h>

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

void bench_report(struct output *output, const struct bench_plan *plan,
                  const struct bench_result *result)
{
    if (output->json) {
        print_json(output, plan, result);
    } else {
        print_text(output->out, plan, result);
    }
}
