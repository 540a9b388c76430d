#include "tools/shell/status/overview.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "base/number.h"
#include "tools/shell/status/info.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

enum {
    WAIT_MS = 1000,
    THRASHING_MIN =
        1000, /* evictions and misses; src/console/pages/cluster_health.js has the same rule */
};

enum part { CACHE, ETCD, SEARCH, MEMORY, CLIENTS, MIGRATION, REPLICAS, ARCHIVE, PARTS };

static const struct {
    const char *field; /* of INFO */
    enum part part;
    const char *name; /* in JSON */
} rows[OVERVIEW_NUMBERS] = {
    [OVERVIEW_HITS] = {"keyspace_hits", CACHE, "hits"},
    [OVERVIEW_MISSES] = {"keyspace_misses", CACHE, "misses"},
    [OVERVIEW_WATCHERS] = {"etcd_watchers", ETCD, "watchers"},
    [OVERVIEW_CLIENTS] = {"connected_clients", CLIENTS, "count"},
    [OVERVIEW_BLOCKED] = {"blocked_clients", CLIENTS, "blocked"},
    [OVERVIEW_SLOW] = {"kvapp_slow_requests", CLIENTS, "slow_requests"},
    [OVERVIEW_REPLICAS] = {"migration_replicas", REPLICAS, "count"},
    [OVERVIEW_LIMIT] = {"maxmemory", CACHE, "limit_bytes"},
    [OVERVIEW_EVICTED] = {"evicted_keys", CACHE, "evictions"},
    [OVERVIEW_ETCD_KEYS] = {"etcd_keys", ETCD, "keys"},
    [OVERVIEW_REVISION] = {"etcd_revision", ETCD, "revision"},
    [OVERVIEW_COMPACTED] = {"etcd_compacted_revision", ETCD, "compacted_revision"},
    [OVERVIEW_LEASES] = {"etcd_leases", ETCD, "leases"},
    [OVERVIEW_MEMORY] = {"used_memory", MEMORY, "used_bytes"},
    [OVERVIEW_KEY_MEMORY] = {"used_memory_keys", MEMORY, "keys_bytes"},
    [OVERVIEW_HISTORY_MEMORY] = {"used_memory_etcd_history", MEMORY, "etcd_history_bytes"},
    [OVERVIEW_STREAM_MEMORY] = {"used_memory_change_stream", MEMORY, "change_stream_bytes"},
    [OVERVIEW_INDEX_MEMORY] = {"used_memory_indexes", MEMORY, "indexes_bytes"},
    [OVERVIEW_CLIENT_MEMORY] = {"mem_clients_normal", MEMORY, "clients_bytes"},
    [OVERVIEW_INDEXES] = {"search_number_of_indexes", SEARCH, "indexes"},
    [OVERVIEW_DOCUMENTS] = {"search_documents", SEARCH, "documents"},
    [OVERVIEW_BUILDING] = {"search_building_indexes", SEARCH, "building"},
    [OVERVIEW_INVALID_KEYS] = {"search_invalid_keys", SEARCH, "invalid_keys"},
    [OVERVIEW_LINKS] = {"migration_links", MIGRATION, "links"},
    [OVERVIEW_BROKEN_LINKS] = {"migration_broken_links", MIGRATION, "broken_links"},
    [OVERVIEW_LAG] = {"migration_lag", MIGRATION, "lag"},
    [OVERVIEW_SILENCE_MS] = {"migration_silence_ms", MIGRATION, "silence_ms"},
    [OVERVIEW_REPLICA_LAG] = {"migration_replica_lag", REPLICAS, "lag_bytes"},
    [OVERVIEW_FIRST_REVISION] = {"archive_first_revision", ARCHIVE, "first_revision"},
    [OVERVIEW_FIRST_MS] = {"archive_first_time_ms", ARCHIVE, "first_time_ms"},
    [OVERVIEW_LAST_REVISION] = {"archive_last_revision", ARCHIVE, "last_revision"},
    [OVERVIEW_LAST_MS] = {"archive_last_time_ms", ARCHIVE, "last_time_ms"},
    [OVERVIEW_ARCHIVE_LAG_MS] = {"archive_lag_ms", ARCHIVE, "lag_ms"},
};

static void take_text(const struct kvapp_reply *info, const char *field,
                      char text[OVERVIEW_TEXT_SIZE])
{
    struct buf shown = {0};
    escape_text(info_text(info, field), &shown);
    if (shown.size > 0) {
        (void)snprintf(text, OVERVIEW_TEXT_SIZE, "%.*s", (int)shown.size, (const char *)shown.data);
    }
    buf_done(&shown);
}

uint64_t overview_add(struct overview *overview, struct cli *cli, const char *member)
{
    struct redis_link *link = redis_link_new(cli->client, member, WAIT_MS);
    struct kvapp_reply info;
    uint64_t etcd_keys = 0;
    if (info_ask(link, "clients memory persistence stats etcd migration search", &info)) {
        overview->has_info = true;
        for (size_t i = 0; i < OVERVIEW_NUMBERS; i++) {
            const uint64_t own =
                i == OVERVIEW_CLIENTS ? redis_link_own_connections(link, cli->redis, cli->etcd) : 0;
            const uint64_t number = minus(info_number(&info, rows[i].field), own);
            if (i < OVERVIEW_SUMS) {
                overview->numbers[i] += number;
            } else if (number > overview->numbers[i]) {
                overview->numbers[i] = number;
            }
        }
        take_text(&info, "maxmemory_policy", overview->policy);
        take_text(&info, "migration_keyspace", overview->followed);
        take_text(&info, "migration_source", overview->source);
        take_text(&info, "migration_phase", overview->phase);
        take_text(&info, "archive_place", overview->archive);
        etcd_keys = info_number(&info, "etcd_keys");
    } else if (info.status == KV_ERR_FORBIDDEN) {
        overview->is_forbidden = true;
    }
    redis_link_free(link);
    return etcd_keys;
}

static bool is_used(const struct overview *overview, enum part part)
{
    const uint64_t *numbers = overview->numbers;
    switch (part) {
    case CACHE:
        return overview->policy[0] != '\0' && strcmp(overview->policy, "noeviction") != 0;
    case ETCD:
        /* A restore raises the revision even of an unused keyspace, but leaves no history. */
        return numbers[OVERVIEW_REVISION] > larger(numbers[OVERVIEW_COMPACTED], 1) ||
               numbers[OVERVIEW_ETCD_KEYS] > 0 ||
               numbers[OVERVIEW_LEASES] + numbers[OVERVIEW_WATCHERS] > 0;
    case SEARCH:
        return numbers[OVERVIEW_INDEXES] > 0;
    case MEMORY:
        return numbers[OVERVIEW_KEY_MEMORY] + numbers[OVERVIEW_CLIENT_MEMORY] > 0;
    case CLIENTS:
        return overview->has_info;
    case REPLICAS:
        return numbers[OVERVIEW_REPLICAS] > 0;
    case ARCHIVE:
        return overview->archive[0] != '\0';
    default:
        return numbers[OVERVIEW_LINKS] > 0;
    }
}

/* ---- text ---- */

const char *overview_describe_size(uint64_t bytes, char text[SIZE_TEXT])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t unit = 0;
    double size = (double)bytes;
    for (; size >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++) {
        size /= 1024;
    }
    (void)snprintf(text, SIZE_TEXT, "%.*f %s", unit > 0 && size < 100, size, units[unit]);
    return text;
}

static void print_size(FILE *out, const char *before, uint64_t bytes)
{
    char text[SIZE_TEXT];
    (void)fprintf(out, "%s%s", before, overview_describe_size(bytes, text));
}

static void print_count(FILE *out, const char *before, uint64_t count, const char *noun)
{
    (void)fprintf(out, "%s%" PRIu64 " %s%s", before, count, noun, count == 1 ? "" : "s");
}

static bool is_thrashing(const uint64_t *numbers)
{
    return numbers[OVERVIEW_EVICTED] >= THRASHING_MIN &&
           numbers[OVERVIEW_MISSES] >= THRASHING_MIN &&
           numbers[OVERVIEW_MISSES] > numbers[OVERVIEW_HITS];
}

static void print_cache(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    const uint64_t reads = numbers[OVERVIEW_HITS] + numbers[OVERVIEW_MISSES];
    (void)fprintf(out, "Cache:     %s", overview->policy);
    if (numbers[OVERVIEW_LIMIT] > 0) {
        print_size(out, ", limit ", numbers[OVERVIEW_LIMIT]);
    }
    if (reads > 0) {
        (void)fprintf(out, ", hit rate %.1f %%",
                      100 * (double)numbers[OVERVIEW_HITS] / (double)reads);
    }
    print_count(out, ", ", numbers[OVERVIEW_EVICTED], "eviction");
    if (is_thrashing(numbers)) {
        (void)fprintf(out, "; most reads miss, so consider %s",
                      numbers[OVERVIEW_LIMIT] > 0 ? "raising maxmemory" : "adding memory");
    }
}

static void print_etcd(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    print_count(out, "etcd:      ", numbers[OVERVIEW_ETCD_KEYS], "key");
    (void)fprintf(out, ", history of revisions %" PRIu64 " to %" PRIu64,
                  numbers[OVERVIEW_COMPACTED] == 0 ? 1 : numbers[OVERVIEW_COMPACTED],
                  numbers[OVERVIEW_REVISION]);
    print_count(out, ", ", numbers[OVERVIEW_LEASES], "lease");
    print_count(out, ", ", numbers[OVERVIEW_WATCHERS], "watcher");
}

static void print_search(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    (void)fprintf(out, "Search:    %" PRIu64 " %s", numbers[OVERVIEW_INDEXES],
                  numbers[OVERVIEW_INDEXES] == 1 ? "index" : "indexes");
    if (numbers[OVERVIEW_BUILDING] > 0) {
        (void)fprintf(out, " (%" PRIu64 " building)", numbers[OVERVIEW_BUILDING]);
    }
    print_count(out, ", ", numbers[OVERVIEW_DOCUMENTS], "document");
    if (numbers[OVERVIEW_INVALID_KEYS] > 0) {
        print_count(out, ", ", numbers[OVERVIEW_INVALID_KEYS], "invalid key");
    }
}

static void print_memory(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    print_size(out, "Memory:    ", numbers[OVERVIEW_MEMORY]);
    print_size(out, " per server; keys ", numbers[OVERVIEW_KEY_MEMORY]);
    if (numbers[OVERVIEW_HISTORY_MEMORY] > 0) {
        print_size(out, ", etcd history ", numbers[OVERVIEW_HISTORY_MEMORY]);
    }
    if (numbers[OVERVIEW_STREAM_MEMORY] > 0) {
        print_size(out, ", change stream ", numbers[OVERVIEW_STREAM_MEMORY]);
    }
    if (numbers[OVERVIEW_INDEX_MEMORY] > 0) {
        print_size(out, ", indexes ", numbers[OVERVIEW_INDEX_MEMORY]);
    }
    print_size(out, ", clients ", numbers[OVERVIEW_CLIENT_MEMORY]);
}

static void print_clients(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    print_count(out, "Clients:   ", numbers[OVERVIEW_CLIENTS], "connection");
    (void)fprintf(out, ", %" PRIu64 " blocked", numbers[OVERVIEW_BLOCKED]);
    print_count(out, ", ", numbers[OVERVIEW_SLOW], "slow request");
}

static void print_replicas(FILE *out, const struct overview *overview)
{
    print_count(out, "Replicas:  ", overview->numbers[OVERVIEW_REPLICAS], "Redis replica");
    print_size(out, ", lag ", overview->numbers[OVERVIEW_REPLICA_LAG]);
}

static void print_migration(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    char silence[DURATION_TEXT_SIZE];
    (void)fprintf(out, "Migration: from %s", overview->source);
    if (numbers[OVERVIEW_LINKS] > 1) {
        print_count(out, " and ", numbers[OVERVIEW_LINKS] - 1, "other source");
    }
    (void)fprintf(out, ", %s",
                  numbers[OVERVIEW_BROKEN_LINKS] > 0 ? "broken"
                  : overview->phase[0] == '\0'       ? "starting"
                                                     : overview->phase);
    if (strcmp(overview->followed, "etcd") == 0) {
        print_count(out, ", lag ", numbers[OVERVIEW_LAG], "revision");
    } else {
        print_size(out, ", lag ", numbers[OVERVIEW_LAG]);
    }
    (void)fprintf(out, ", reported %s ago",
                  number_describe_duration(numbers[OVERVIEW_SILENCE_MS], silence));
}

/* RFC 3339 with milliseconds, so that `kvapp rewind --to-time` accepts both ends of a range. */
static void print_time(FILE *out, const char *before, uint64_t ms)
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    char text[48] = "?";
    if (gmtime_r(&seconds, &parts) != NULL) {
        (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
    }
    (void)fprintf(out, "%s%s.%03uZ", before, text, (unsigned)(ms % 1000));
}

static void print_archive(FILE *out, const struct overview *overview)
{
    const uint64_t *numbers = overview->numbers;
    (void)fprintf(out, "Archive:   %s", overview->archive);
    if (numbers[OVERVIEW_LAST_REVISION] == 0) {
        (void)fputs(", no base backup yet", out);
        return;
    }
    print_time(out, ", restorable from ", numbers[OVERVIEW_FIRST_MS]);
    print_time(out, " to ", numbers[OVERVIEW_LAST_MS]);
    (void)fprintf(out, " (revisions %" PRIu64 " to %" PRIu64 ")", numbers[OVERVIEW_FIRST_REVISION],
                  numbers[OVERVIEW_LAST_REVISION]);
}

void overview_print_archive(FILE *out, const struct overview *overview)
{
    if (is_used(overview, ARCHIVE)) {
        print_archive(out, overview);
        (void)fputc('\n', out);
    }
}

typedef void part_printer(FILE *out, const struct overview *overview);
static part_printer *const printers[PARTS] = {print_cache,    print_etcd,    print_search,
                                              print_memory,   print_clients, print_migration,
                                              print_replicas, print_archive};

size_t overview_print(FILE *out, const struct overview *overview, bool always)
{
    const bool has_feature = is_used(overview, CACHE) || is_used(overview, ETCD) ||
                             is_used(overview, MIGRATION) || is_used(overview, REPLICAS) ||
                             is_used(overview, ARCHIVE) || is_used(overview, SEARCH) ||
                             overview->numbers[OVERVIEW_STREAM_MEMORY] > 0;
    size_t lines = 0;
    for (enum part part = CACHE; part < PARTS && (always || has_feature); part++) {
        if (is_used(overview, part)) {
            printers[part](out, overview);
            (void)fputc('\n', out);
            lines++;
        }
    }
    return lines;
}

void overview_print_troubles(FILE *out, const struct overview *overview)
{
    const bool is_troubled[PARTS] = {
        [CACHE] = is_thrashing(overview->numbers),
        [SEARCH] = overview->numbers[OVERVIEW_INVALID_KEYS] > 0,
        [MIGRATION] = overview->numbers[OVERVIEW_BROKEN_LINKS] > 0,
    };
    for (enum part part = CACHE; part < PARTS; part++) {
        if (is_troubled[part] && is_used(overview, part)) {
            printers[part](out, overview);
            (void)fputc('\n', out);
        }
    }
}

/* ---- JSON ---- */

void overview_set_json(json_t *object, const struct overview *overview)
{
    static const char *const names[PARTS] = {"cache",       "etcd",      "search",   "memory",
                                             "connections", "migration", "replicas", "archive"};
    json_t *parts[PARTS] = {
        [CACHE] = json_pack("{s:o}", "policy", output_json_text(overview->policy)),
        [ETCD] = json_object(),
        [SEARCH] = json_object(),
        [MEMORY] = json_object(),
        [CLIENTS] = json_object(),
        [REPLICAS] = json_object(),
        [ARCHIVE] = json_pack("{s:o}", "place", output_json_text(overview->archive)),
        [MIGRATION] = json_pack("{s:o, s:o, s:o}", "keyspace", output_json_text(overview->followed),
                                "source", output_json_text(overview->source), "phase",
                                output_json_text(overview->phase)),
    };
    for (size_t i = 0; i < OVERVIEW_NUMBERS; i++) {
        output_set_number(parts[rows[i].part], rows[i].name, overview->numbers[i]);
    }
    for (enum part part = CACHE; part < PARTS; part++) {
        output_set(object, names[part],
                   is_used(overview, part) ? json_incref(parts[part]) : json_null());
        json_decref(parts[part]);
    }
}

json_t *overview_archive_json(const struct overview *overview)
{
    json_t *all = json_object();
    overview_set_json(all, overview);
    json_t *archive = json_incref(json_object_get(all, "archive"));
    json_decref(all);
    return archive;
}
