#include "redis/server_stats.h"

#include "base/amounts.h"
#include "redis/connection.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"

enum { SAMPLE_US = 100 * 1000 };

/* ---- rates ---- */

void server_stats_step(struct front *front)
{
    struct server_stats *stats = &front->redis->stats;
    const uint64_t now_us = io_now_us(front->io);
    const uint64_t passed_us = now_us - stats->sampled_us;
    /* An idle server has few turns, so one may stand for several samples. */
    const uint64_t samples = passed_us / SAMPLE_US;
    if (samples == 0) {
        return;
    }
    const struct command_counts commands = front_count_commands(front);
    const uint64_t counters[RATE_COUNT] = {
        [RATE_REQUESTS] = front->redis->request_count,
        [RATE_RECEIVED] = front->clients->counts.received_bytes,
        [RATE_SENT] = front->clients->counts.sent_bytes,
        [RATE_COMMANDS] = commands.reads + commands.writes,
        [RATE_CPU] = front->busy_us == NULL ? 0 : front->busy_us(),
    };
    for (size_t i = 0; i < RATE_COUNT; i++) {
        const uint64_t rate = minus(counters[i], stats->sampled[i]) * 1000000 / passed_us;
        for (size_t n = 0; n < samples && n < RATE_SAMPLES; n++) {
            stats->rates[i][(stats->next_rate + n) % RATE_SAMPLES] = rate;
        }
        stats->sampled[i] = counters[i];
    }
    stats->sampled_us = now_us;
    stats->next_rate = (stats->next_rate + samples) % RATE_SAMPLES;
}

uint64_t server_stats_rate(const struct front *front, enum server_rate rate)
{
    const struct server_stats *stats = &front->redis->stats;
    uint64_t sum = 0;
    for (size_t i = 0; i < RATE_SAMPLES; i++) {
        sum += stats->rates[rate][i];
    }
    return sum / RATE_SAMPLES;
}

/* ---- errors ---- */

void server_stats_add_errors(struct server_stats *stats, struct slice error, uint64_t count)
{
    char kind[ERROR_KIND_SIZE_MAX];
    size_t size = 0;
    for (size_t i = 0; i < error.size && error.data[i] > ' ' && size < sizeof kind - 1; i++) {
        kind[size++] = (char)error.data[i];
    }
    kind[size] = '\0';
    size_t at = 0;
    while (at < stats->error_kinds && strcmp(stats->errors[at].kind, kind) != 0) {
        at++;
    }
    if (at == ERROR_KINDS_MAX) {
        at = ERROR_KINDS_MAX - 1; /* Scripts can make up any number of kinds. */
    } else if (at == stats->error_kinds) {
        stats->error_kinds++;
        memcpy(stats->errors[at].kind, kind, sizeof kind);
    }
    stats->errors[at].count += count;
    stats->error_count += count;
}

/* ---- since the last reset ---- */

static struct histogram *copy_of(const struct histogram *histogram)
{
    if (histogram == NULL) {
        return NULL;
    }
    struct histogram *copy = histogram_new(histogram->step_bits);
    histogram_merge(copy, histogram);
    return copy;
}

static struct histogram *difference(const struct histogram *now, const struct histogram *earlier)
{
    if (command_stats_count(now) == command_stats_count(earlier)) {
        return NULL;
    }
    struct histogram *result = copy_of(now);
    if (earlier != NULL) {
        histogram_subtract(result, earlier);
    }
    return result;
}

/* Adds a histogram to one that belongs to the caller. Either may be NULL. */
static struct histogram *sum(struct histogram *histogram, const struct histogram *other)
{
    if (histogram == NULL || other == NULL) {
        return histogram == NULL ? copy_of(other) : histogram;
    }
    histogram_merge(histogram, other);
    return histogram;
}

struct command_stats server_stats_command(const struct front *front, const struct command_row *row)
{
    const struct redis_server *server = front->redis;
    const struct command_stats *now = command_stats_of(&server->command_stats, row);
    const struct command_stats *earlier = command_stats_of(&server->stats.commands_at_reset, row);
    const struct command_stats *scripts = command_stats_of(&server->stats.scripts, row);
    return (struct command_stats){
        .executed = sum(difference(now->executed, earlier->executed), scripts->executed),
        .failed = sum(difference(now->failed, earlier->failed), scripts->failed),
        .rejected = sum(difference(now->rejected, earlier->rejected), scripts->rejected),
    };
}

void server_stats_reset(struct front *front)
{
    struct redis_server *server = front->redis;
    struct server_stats *stats = &server->stats;
    statistics_reset(front);
    stats->error_count = 0;
    stats->error_kinds = 0;
    memset(stats->errors, 0, sizeof stats->errors);
    memset(stats->rates, 0, sizeof stats->rates);
    command_stats_clear(&stats->commands_at_reset);
    command_stats_clear(&stats->scripts);
    for (size_t i = 0; i <= server->command_stats.row_count; i++) {
        const struct command_stats *from = &server->command_stats.stats[i];
        stats->commands_at_reset.stats[i] = (struct command_stats){
            .executed = copy_of(from->executed),
            .failed = copy_of(from->failed),
            .rejected = copy_of(from->rejected),
        };
    }
}

static void init(struct front *front)
{
    command_stats_init(&front->redis->command_stats, redis_index_of(front));
    command_stats_init(&front->redis->stats.commands_at_reset, redis_index_of(front));
    command_stats_init(&front->redis->stats.scripts, redis_index_of(front));
}

static void done(struct front *front)
{
    command_stats_done(&front->redis->command_stats);
    command_stats_done(&front->redis->stats.commands_at_reset);
    command_stats_done(&front->redis->stats.scripts);
}

const struct redis_hooks stats_hooks = {.init = init, .step = server_stats_step, .done = done};
