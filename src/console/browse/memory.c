/*
 * The memory usage of the keys under a prefix: store/kv/memory_scan.h.
 *
 * Each response covers the next RECORDS_MAX records that the user may read, and the page merges the
 * responses. So no scan outlives its request or serves two users, and even the place where a
 * response ends does not depend on hidden keys.
 *
 * The shards are scanned one after another, with the cursor "shard_count.shard.position". After a
 * split, the new shard would count some keys again, so such a cursor is refused.
 */
#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"
#include "console/browse/gather.h"
#include "redis/state/resp/resp_client.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/kv/memory_scan.h"
#include "store/values/value_kind.h"

enum { RECORDS_MAX = 50 * 1000 };

/* A key counts if the user may read its value, like the size in a listing. */
static enum scan_verdict filter(void *context, struct slice key, unsigned type,
                                struct slice *ret_bound)
{
    const struct query *query = context;
    const struct viewer *viewer = &query->viewer;
    if (!viewer_may_read(viewer, key)) {
        return viewer_next_readable(viewer, key, ret_bound) ? SCAN_SKIP : SCAN_STOP;
    }
    if (!viewer->is_etcd && query->map->shard.has_foreign_keys &&
        map_is_foreign(query->map, &query->map->databases[viewer->database], key)) {
        return SCAN_SKIP;
    }
    return viewer->is_etcd || viewer_may_run(viewer, value_kind(type)->read_command, key)
               ? SCAN_COUNT
               : SCAN_SKIP;
}

static struct memory_scan *begin(struct query *query, uint64_t count)
{
    struct viewer *viewer = &query->viewer;
    const struct slice prefix = query_text(query, PARAMETER_PREFIX);
    struct memory_scan *scan = memory_scan_new(viewer->is_etcd ? KEYSPACE_ETCD : viewer->database,
                                               prefix, query_text(query, PARAMETER_FROM));
    const bool counts_all = viewer->is_etcd ? viewer_may_read_all(viewer, prefix)
                                            : viewer->connection->account->is_unlimited;
    scan->filter = counts_all && !query->map->shard.has_foreign_keys ? NULL : filter;
    scan->context = query;
    scan->counted_max = larger(1, least(count, RECORDS_MAX));
    return scan;
}

static void put_sums(struct buf *out, const struct key_group *group)
{
    json_put_number(out, "keys", group->keys);
    json_put_number(out, "bytes", group->bytes);
    json_begin_object(out, "types");
    for (unsigned type = 0; type < BREAKDOWN_TYPES; type++) {
        if (group->type_bytes[type] > 0) {
            json_put_number(out, breakdown_type_name(type), group->type_bytes[type]);
        }
    }
    buf_put_u8(out, '}');
}

static void put_groups(struct buf *out, const struct breakdown *breakdown)
{
    json_begin_array(out, "groups");
    for (size_t level = 0; level < BREAKDOWN_LEVELS; level++) {
        const struct key_group *groups[LEVEL_GROUPS_MAX];
        const size_t count = breakdown_groups(breakdown, level, groups);
        for (size_t i = 0; i < count; i++) {
            json_next_object(out);
            reply_put_escaped(out, groups[i]->is_key ? "key" : "prefix",
                              buf_slice(&groups[i]->name));
            json_put_number(out, "level", level);
            put_sums(out, groups[i]);
            buf_put_u8(out, '}');
        }
    }
    buf_put_u8(out, ']');
}

static void put_progress(struct query *query, const struct memory_scan *scan)
{
    const struct slice prefix = query_text(query, PARAMETER_PREFIX);
    struct buf end = {0};
    buf_append_slice(&end, prefix);
    (void)prefix_to_end(&end);
    json_put_number(&query->out, "scanned", scan->visited);
    json_put_number(&query->out, "total",
                    memory_scan_count(query->map, scan->keyspace, prefix, buf_slice(&end)));
    buf_done(&end);
}

enum route_step route_memory(struct query *query)
{
    if (query->memory_scan == NULL) {
        uint64_t count;
        if (!reply_needs(query, "scan", slice_of(NULL, 0)) ||
            !reply_needs_number(query, PARAMETER_COUNT, RECORDS_MAX, &count)) {
            return ROUTE_DONE;
        }
        query->memory_scan = begin(query, count);
    }
    if (!memory_scan_step(query->memory_scan, query->map)) {
        return ROUTE_AGAIN;
    }
    const struct memory_scan *scan = query->memory_scan;
    put_sums(&query->out, &scan->breakdown.total);
    put_groups(&query->out, &scan->breakdown);
    if (viewer_may_read_all(&query->viewer, buf_slice(&scan->prefix))) {
        put_progress(query, scan);
    }
    if (scan->next.size > 0) {
        reply_put_escaped(&query->out, "next", buf_slice(&scan->next));
    }
    return ROUTE_DONE;
}

/* ---- shards ---- */

/* Returns false if the cursor is from before a split. */
static bool parse_cursor(const struct query *query, uint64_t *ret_shard, struct slice *ret_position)
{
    uint64_t count = 0;
    *ret_shard = 0;
    *ret_position = query_text(query, PARAMETER_FROM);
    return ret_position->size == 0 ||
           (number_parse_digits(text_split(ret_position, '.'), &count) &&
            number_parse_digits(text_split(ret_position, '.'), ret_shard) &&
            count == query->gathering.shard_count && *ret_shard < count);
}

/* The other shards only contribute their `total`. */
static void adjust(struct query *query, unsigned shard, struct slice parameters[PARAMETERS],
                   struct buf *)
{
    uint64_t scanned_shard;
    if (!parse_cursor(query, &scanned_shard, &parameters[PARAMETER_FROM])) {
        reply_fail(query, 410, "a split has moved keys during the scan: start it again");
    } else if (shard != scanned_shard) {
        parameters[PARAMETER_FROM] = slice_of(NULL, 0);
        parameters[PARAMETER_COUNT] = slice_of_string("1");
    }
}

static void merge(struct query *query, const struct responses *responses)
{
    uint64_t shard;
    struct slice position;
    CHECK(parse_cursor(query, &shard, &position) && shard < responses->count);
    const struct slice response = responses->at[shard];
    response_copy(response, "next total", &query->out);
    responses_put_sum(responses, "total", &query->out);
    json_put_bool(&query->out, "has_shards", true);
    const uint64_t next_shard = shard + (response_member(response, "next").size == 0);
    if (next_shard < responses->count) {
        struct buf next = {0};
        buf_print(&next, "%zu.%u.", responses->count, (unsigned)next_shard);
        (void)response_bytes(response, "next", &next);
        reply_put_escaped(&query->out, "next", buf_slice(&next));
        buf_done(&next);
    }
}

const struct spread spread_of_memory = {.adjust = adjust, .merge = merge};
