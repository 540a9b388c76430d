/* What the core must know about the keyspace. store/kv/etcd_databases.h has the contracts. */
#include "etcd/state/auth.h"
#include "etcd/state/calls.h"
#include "etcd/state/import.h"
#include "etcd/state/layout.h"
#include "store/kv/memory_scan.h"

enum { CHANGE_SIZE = 12 }; /* bytes of a change in its leaf, besides the key */

static bool item_is_sound(unsigned database, struct slice key, struct slice value,
                          const struct item_facts *facts)
{
    const uint64_t revision_max = INT64_MAX / 2;
    if (database == ETCD_FACTS_DATABASE &&
        (value.size != FACTS_SIZE || get_u64(value.data) > revision_max)) {
        return false;
    }
    return (database != ETCD_KEYS_DATABASE || layout_key_fits(key)) &&
           value.size <= ETCD_LARGE_REQUEST_SIZE_MAX + LEASE_SIZE_MAX && facts->create >= 1 &&
           facts->create <= facts->modify && facts->modify <= revision_max && facts->version >= 1 &&
           facts->version - 1 <= facts->modify - facts->create && facts->expires_ms == 0;
}

static bool reply_is_cut_off(const struct reply *reply)
{
    return etcd_reply_decode(reply->data).error == ETCD_ERR_RESPONSE_TOO_LARGE;
}

static uint64_t history_bytes(const struct map *map)
{
    return etcd_is_used(map) ? etcd_sizes(map).history_bytes : 0;
}

static struct slice history_position(struct slice key, struct key_room *room)
{
    return history_key(key, 0, room);
}

/* Until it is compacted, the write of a version also has a record in the log of changes. */
static void measure(const struct item *item, struct slice name, int64_t compacted,
                    struct key_memory *key)
{
    const bool has_change = (int64_t)item->facts.modify >= compacted;
    key->history_bytes = has_change ? elements_weight(1, CHANGE_SIZE + name.size) : 0;
    key->value_size = pair_of(name, item).value.size;
}

const struct etcd_databases etcd_databases = {
    .item_is_sound = item_is_sound,
    .restore_root = auth_restore_root,
    .skip_revisions = etcd_continue_restored,
    .kept_size = etcd_call_kept_size,
    .reply_is_cut_off = reply_is_cut_off,
    .history_bytes = history_bytes,
    .compacted = etcd_compacted,
    .history_position = history_position,
    .history_key = history_key_read,
    .measure = measure,
    .import_would_undo = etcd_import_would_undo,
    .end_import = etcd_import_end,
    .hold_leases = etcd_import_hold_leases,
    .release_lease = etcd_import_release_lease,
    .release_leases = etcd_import_release_leases,
};
