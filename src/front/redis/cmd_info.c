/*
 * INFO. A request names sections, or a group of them: `default` as without an argument, and `all`
 * and `everything` with the statistics of each command. Fields have Redis's names where they mean
 * the same. A field that would not be true is left out.
 */
#include "base/amounts.h"
#include "front/front.h"
#include "front/redis/execute.h"
#include "front/redis/info.h"
#include "front/redis/replication/replication.h"
#include "node/interface/migration.h"
#include "node/memory/refusal.h"

#include <inttypes.h>

struct section {
    const char *name;
    const char *title;
    void (*append)(struct front *front, struct buf *out);
    bool is_extra; /* not in `default` */
};

/* kvapp has no modules, but clients look for the section. */
static void info_modules(struct front *front, struct buf *out)
{
    (void)front;
    (void)out;
}

static void info_etcd(struct front *front, struct buf *out)
{
    if (front->clients->grpc != NULL) {
        front->clients->grpc->write_info(front, out);
    }
}

/* With several links, the texts are those of the link in the worst condition. */
static void info_migration(struct front *front, struct buf *out)
{
    struct migration migration;
    buf_print(out, "migration_replicas:%zu\r\nmigration_replica_lag:%" PRIu64 "\r\n",
              replication_count(front), replication_lag(front));
    buf_print(out, "migration_feature_level:%" PRIu32 "\r\nmigration_free_memory:%" PRIu64 "\r\n",
              view_level(front->node), least(memory_growth_left(front->memory), INT64_MAX));
    buf_print(out, "migration_revision:%" PRIu64 "\r\n", kv_revision(view_keys(front->node)));
    if (!view_migration(front->node, &migration)) {
        return;
    }
    buf_print(out, "migration_links:%" PRIu64 "\r\n", migration.links);
    if (migration.links > 0) {
        buf_print(out,
                  "migration_broken_links:%" PRIu64 "\r\nmigration_lag:%" PRIu64
                  "\r\nmigration_silence_ms:%" PRIu64
                  "\r\nmigration_keyspace:%s\r\nmigration_source:%s\r\nmigration_phase:%s\r\n",
                  migration.broken, migration.lag, migration.silent_ms,
                  migration.worst.keyspace == FOLLOWED_ETCD ? "etcd" : "redis",
                  migration.worst.source, migration.worst.phase);
    }
}

static const struct section sections[] = {
    {"server", "Server", info_server, false},
    {"clients", "Clients", info_clients, false},
    {"memory", "Memory", info_memory, false},
    {"persistence", "Persistence", info_persistence, false},
    {"stats", "Stats", info_stats, false},
    {"replication", "Replication", info_replication, false},
    {"raft", "Raft", info_raft, false},
    {"kvapp", "Kvapp", info_kvapp, false},
    {"etcd", "Etcd", info_etcd, true},
    {"migration", "Migration", info_migration, true},
    {"cpu", "CPU", info_cpu, false},
    {"modules", "Modules", info_modules, false},
    {"commandstats", "Commandstats", info_commandstats, true},
    {"errorstats", "Errorstats", info_errorstats, false},
    {"latencystats", "Latencystats", info_latencystats, true},
    {"cluster", "Cluster", info_cluster, false},
    {"keyspace", "Keyspace", info_keyspace, false},
};

static bool is_requested(const struct section *section, const struct resp_request *request)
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

static void cmd_info(struct client_connection *connection, const struct resp_request *request,
                     const struct resp_writer *writer)
{
    info_write(connection->front, request, writer);
}

void info_write(struct front *front, const struct resp_request *request,
                const struct resp_writer *writer)
{
    struct buf text = {0};
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (is_requested(&sections[i], request)) {
            buf_print(&text, "%s# %s\r\n", text.size == 0 ? "" : "\r\n", sections[i].title);
            sections[i].append(front, &text);
        }
    }
    resp_verbatim(writer, buf_slice(&text));
    buf_done(&text);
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
