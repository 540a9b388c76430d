/* Keys of etcd's keyspace, with their versions (newest first) and leases. */
#include "base/amounts.h"
#include "base/json.h"
#include "console/browse/query.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/versions.h"

enum { VERSIONS_MAX = 20 }; /* on a page */

static void put_version(struct query *query, const struct etcd_version *version)
{
    struct buf *out = &query->out;
    struct etcd_lease lease;
    json_put_number(out, "size", version->value.size);
    json_put_number(out, "revision", (uint64_t)version->modify);
    json_put_number(out, "created", (uint64_t)version->create);
    json_put_number(out, "version", (uint64_t)version->version);
    if (version->until != 0) {
        json_put_number(out, "until", (uint64_t)version->until);
    }
    if (version->lease != 0) {
        json_put_hash(out, "lease", (uint64_t)version->lease);
    }
    if (version->lease != 0 && version->until == 0 &&
        etcd_lease_find(query->map, version->lease, &lease)) {
        const uint64_t granted_ms = (uint64_t)lease.ttl * 1000;
        json_put_number(out, "granted_ms", granted_ms);
        /* Like LeaseTimeToLive, this never reports more than was granted. */
        reply_put_expiry(query, least(lease.end_ms, query->now_ms + granted_ms));
    }
}

void etcd_keys_put_facts(struct query *query, const struct item *item)
{
    const struct etcd_version version = etcd_version_of(item);
    put_version(query, &version);
}

void etcd_keys_put_entry(struct query *query, struct slice key)
{
    struct etcd_version version;
    if (etcd_version_find(query->map, key, INT64_MAX, &version)) {
        json_next_object(&query->out);
        reply_put_escaped(&query->out, "key", key);
        put_version(query, &version);
        buf_put_u8(&query->out, '}');
    }
}

static void put_history(struct query *query, struct slice key, struct etcd_version version)
{
    struct buf *out = &query->out;
    bool has_more = true;
    json_begin_array(out, "versions");
    for (size_t count = 0; has_more && count < VERSIONS_MAX; count++) {
        json_next_object(out);
        put_version(query, &version);
        reply_put_preview(out, "value", string_value_of_bytes(version.value));
        buf_put_u8(out, '}');
        has_more = etcd_version_find(query->map, key, version.modify - 1, &version);
    }
    buf_put_u8(out, ']');
    if (has_more) {
        reply_put_next(out, (uint64_t)version.modify);
    }
    if (etcd_compacted(query->map) > 0) {
        json_put_number(out, "compacted", (uint64_t)etcd_compacted(query->map));
    }
}

enum route_step route_etcd_value(struct query *query)
{
    const struct slice key = query_text(query, PARAMETER_KEY);
    const bool is_page = query_text(query, PARAMETER_ITEM).size == 0;
    struct etcd_version version;
    uint64_t revision;
    if (!reply_needs(query, "kv.etcd", key) ||
        !reply_needs_number(query, is_page ? PARAMETER_FROM : PARAMETER_ITEM, INT64_MAX,
                            &revision)) {
        return ROUTE_DONE;
    }
    if (key.size == 0 || !etcd_version_find(query->map, key, (int64_t)revision, &version)) {
        return reply_fail(query, 404, "this key or version does not exist, or was compacted");
    }
    if (is_page) {
        put_history(query, key, version);
    } else {
        put_version(query, &version);
        reply_put_range(query, string_value_of_bytes(version.value));
    }
    return ROUTE_DONE;
}
