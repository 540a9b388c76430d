/*
 * INFO. A request names sections, or a group of them: `default` is the same as no argument, and
 * `all` and `everything` add the per-command statistics.
 */
#include "base/amounts.h"
#include "base/prng.h"
#include "redis/execute.h"
#include "redis/info.h"
#include "redis/members.h"
#include "redis/replicas/replication.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"

#include <inttypes.h>

static bool is_requested(const struct statistics_section *section,
                         const struct resp_request *request)
{
    for (size_t i = 1; i < request->count; i++) {
        if (argument_is(request, i, section->name) || argument_is(request, i, "all") ||
            argument_is(request, i, "everything") ||
            (argument_is(request, i, "default") && !section->is_extra)) {
            return true;
        }
    }
    return request->count == 1 && !section->is_extra;
}

static void cmd_info(const struct handler_call *call)
{
    call->front->redis->info_client = call->connection;
    info_write(call->front, call->request, call->writer);
    call->front->redis->info_client = NULL;
}

void info_write(struct front *front, const struct resp_request *request,
                const struct resp_writer *writer)
{
    struct buf text = {0};
    server_stats_step(front);
    for (enum section i = 0; i < SECTION_COUNT; i++) {
        const struct statistics_section *section = &statistics_sections[i];
        if (is_requested(section, request)) {
            buf_print(&text, "%s# %s\r\n", text.size == 0 ? "" : "\r\n", section->title);
            statistics_write_info(front, i, &text);
        }
    }
    put_text_and_free(writer, &text);
}

/* ---- replication ---- */

/* Appends a member as a replica. `lag` is how many seconds ago it last sent something. */
static void put_replica(const struct front *front, size_t number,
                        const struct member_address *member, struct buf *out)
{
    const struct peer_view peer = view_of_member(front->node, member->id).peer;
    const char *state = "online";
    if (!view_of_member(front->node, member->id).takes_part) {
        state = "offline";
    } else if (peer.snapshot_index != 0) {
        state = "send_bulk";
    }
    buf_print(out, "slave%zu:ip=%s,port=%u,state=%s", number, member->host, member->port, state);
    /* A new leader does not know yet how much a member has stored. */
    const uint64_t match = view_of_member(front->node, member->id).match_index;
    if (match != 0) {
        buf_print(out, ",offset=%" PRIu64, replication_offset_of(front, match));
    }
    if (peer.heard_us != 0) {
        buf_print(out, ",lag=%" PRIu64, (io_now_us(front->io) - peer.heard_us) / 1000000);
    }
    buf_print(out, "\r\n");
}

/* Lists disconnected members last, because clients may try as many replicas as are connected. */
static void put_replicas(struct front *front, struct buf *out)
{
    struct member_address members[MEMBERS_MAX];
    const size_t count = members_list(front, front->config->id, members);
    size_t connected = 0;
    for (size_t i = 0; i < count; i++) {
        connected += view_of_member(front->node, members[i].id).takes_part;
    }
    buf_print(out, "connected_slaves:%zu\r\n", connected + replication_count(front));
    size_t number = 0;
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < count; i++) {
            if (view_of_member(front->node, members[i].id).takes_part == (round == 0)) {
                put_replica(front, number++, &members[i], out);
            }
        }
        if (round == 0) {
            number = replication_put_replicas(front, number, out);
        }
    }
}

static void put_leader(struct front *front, struct buf *out)
{
    struct member_address leader = {0};
    const bool is_known = members_find_leader(front, &leader);
    const struct peer_view peer = view_of_member(front->node, leader.id).peer;
    buf_print(out, "master_host:%s\r\nmaster_port:%u\r\nmaster_link_status:%s\r\n", leader.host,
              leader.port, is_known ? "up" : "down");
    if (peer.heard_us != 0) {
        buf_print(out, "master_last_io_seconds_ago:%" PRIu64 "\r\n",
                  (io_now_us(front->io) - peer.heard_us) / 1000000);
    }
    buf_print(out, "master_sync_in_progress:%d\r\n", view_of(front->node).receives_snapshot);
    if (!is_known) {
        buf_print(out, "master_link_down_since_seconds:%" PRIu64 "\r\n",
                  (front_now_ms(front) - view_of(front->node).leaderless_ms) / 1000);
    }
    buf_print(out,
              "slave_repl_offset:%" PRIu64 "\r\nslave_priority:%" PRIu32
              "\r\nslave_read_only:%d\r\nconnected_slaves:%zu\r\n",
              replication_offset_of(front, view_of(front->node).last_index),
              front->options->priority, front->options->redis_writes != KVAPP_REDIS_FORWARD,
              replication_count(front));
    (void)replication_put_replicas(front, 0, out);
}

void info_replication(struct front *front, struct buf *out)
{
    const bool is_master = members_is_master(front);
    buf_print(out, "role:%s\r\n", is_master ? "master" : "slave");
    if (is_master) {
        put_replicas(front, out);
    } else {
        put_leader(front, out);
    }
    replication_put_stream(front, out);
    replication_put_modules(front, out);
}

/* ---- commands and errors ---- */

/* Appends one line for each command that was sent, by the function `put`. */
static void put_commands(const struct front *front, struct buf *out,
                         void (*put)(const struct front *front, const char *name,
                                     const struct command_stats *stats, struct buf *out))
{
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(redis_index_of(front), i)) != NULL; i++) {
        struct command_stats stats = server_stats_command(front, row);
        if (stats.executed != NULL || stats.rejected != NULL) {
            put(front, row->name, &stats, out);
        }
        command_stats_free(&stats);
    }
}

static void put_calls(const struct front *, const char *name, const struct command_stats *stats,
                      struct buf *out)
{
    const uint64_t calls = command_stats_count(stats->executed);
    const uint64_t us = calls == 0 ? 0 : stats->executed->sum;
    buf_print(out,
              "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
              ",usec_per_call=%.2f,rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
              name, calls, us, calls == 0 ? 0 : (double)us / (double)calls,
              command_stats_count(stats->rejected), command_stats_count(stats->failed));
}

void info_commandstats(struct front *front, struct buf *out)
{
    put_commands(front, out, put_calls);
}

static void put_percentiles(const struct front *front, const char *name,
                            const struct command_stats *stats, struct buf *out)
{
    const struct kept_parameters *kept = &front->redis->kept;
    if (stats->executed == NULL || !kept->tracks_latency || kept->percentile_count == 0) {
        return;
    }
    buf_print(out, "latency_percentiles_usec_%s:", name);
    for (size_t i = 0; i < kept->percentile_count; i++) {
        buf_print(out, "%sp%g=%" PRIu64 ".000", i == 0 ? "" : ",", kept->percentiles[i] / 10.0,
                  histogram_percentile(stats->executed, kept->percentiles[i]));
    }
    buf_print(out, "\r\n");
}

void info_latencystats(struct front *front, struct buf *out)
{
    put_commands(front, out, put_percentiles);
}

void info_errorstats(struct front *front, struct buf *out)
{
    const struct server_stats *stats = &front->redis->stats;
    for (size_t i = 0; i < stats->error_kinds; i++) {
        buf_print(out, "errorstat_%s:count=%" PRIu64 "\r\n", stats->errors[i].kind,
                  stats->errors[i].count);
    }
}

/* ---- keyspace ---- */

/* Estimates the mean time to live of the keys that have one from a sample, as Redis does. The
 * result is exact for a few keys. */
static uint64_t average_ttl_ms(const struct items *items, uint64_t now_ms)
{
    enum { SAMPLE_SIZE = 128, PROBES_MAX = 2048 };
    const uint64_t candidates = items->expiring + items->of_fields;
    const uint64_t for_sample = 1 + candidates / SAMPLE_SIZE;
    const uint64_t for_probes = candidates > PROBES_MAX ? items_count(items) / PROBES_MAX : 1;
    const uint64_t stride = larger(for_sample, for_probes);
    struct prng chance;
    prng_init(&chance, candidates);
    double sum_ms = 0;
    uint64_t count = 0;
    for (uint64_t rank = 0; items->expiring > 0 && rank < items_count(items);
         rank += prng_between(&chance, 1, 2 * stride - 1)) {
        struct elements_place place;
        struct item room;
        elements_seek(&items->elements, rank, &place);
        if (!elements_skip_to_expiring(&items->elements, &place)) {
            break;
        }
        rank = elements_rank(&items->elements, &place);
        const uint64_t expires_ms = items_at(items, &place, &room)->facts.expires_ms;
        if (expires_ms > now_ms) {
            sum_ms += (double)(expires_ms - now_ms);
            count++;
        }
    }
    const double average_ms = count == 0 ? 0 : sum_ms / (double)count;
    return average_ms < (double)INT64_MAX ? (uint64_t)average_ms : INT64_MAX;
}

void info_keyspace(struct front *front, struct buf *out)
{
    const struct map *map = kv_map(view_keys(front->node));
    uint64_t *averages_ms = front->redis->average_ttl_ms;
    for (unsigned i = 0; i < DATABASES; i++) {
        const struct kv_key_counts counts = kv_database_counts(view_keys(front->node), i);
        if (counts.stored == 0) {
            continue;
        }
        if (map != NULL) {
            averages_ms[i] = average_ttl_ms(&map->databases[i].items, view_time_ms(front->node));
        }
        buf_print(out,
                  "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=%" PRIu64 ",subexpiry=%" PRIu64
                  "\r\n",
                  i, counts.stored, counts.expiring, averages_ms[i], counts.of_fields);
    }
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "info",
     .arity = -1,
     .flags = ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "server",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Reports server status and metrics, by section",
     .syntax = "[section...]",
     .categories = "dangerous",
     .redis = HANDLER(.execute = cmd_info, .id = REDIS_INFO)},
};

const struct command_rows redis_info_rows = COMMAND_ROWS(rows);
