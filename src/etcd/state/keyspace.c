/* Facts and changes. leases.c and compact.c have the other functions of keyspace.h. */
#include "etcd/state/keyspace.h"

#include "base/protobuf.h"
#include "etcd/state/layout.h"

/* A field of a WatchResponse, and those of an Event. */
enum { FIELD_EVENTS = 11, EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 };

int64_t etcd_revision(const struct map *map)
{
    return keyspace_of(map).revision;
}

int64_t etcd_compacted(const struct map *map)
{
    return keyspace_of(map).compacted;
}

struct etcd_sizes etcd_sizes(const struct map *map)
{
    struct etcd_sizes sizes = {
        .keys = items_count(map_items(map, ETCD_KEYS_DATABASE)),
        .changes_bytes = items_memory(map_items(map, ETCD_CHANGES_DATABASE)),
        .history_bytes = items_memory(map_items(map, ETCD_HISTORY_DATABASE)) +
                         items_memory(map_items(map, ETCD_CHANGES_DATABASE)),
    };
    for (unsigned i = ETCD_KEYS_DATABASE; i <= ETCD_FACTS_DATABASE; i++) {
        sizes.bytes += items_memory(map_items(map, i));
    }
    return sizes;
}

/* The first change or Compact stores the facts. Before that, only leases can exist. */
bool etcd_is_used(const struct map *map)
{
    return items_count(map_items(map, ETCD_FACTS_DATABASE)) > 0 ||
           items_count(map_items(map, ETCD_LEASES_DATABASE)) > 0;
}

void etcd_changes_begin(struct etcd_changes *changes, const struct map *map, int64_t revision,
                        uint64_t sub)
{
    changes->map = map;
    changes->compacted = etcd_compacted(map);
    change_seek(map, revision, sub, &changes->place);
}

bool etcd_changes_next(struct etcd_changes *changes, struct etcd_change *ret_change)
{
    struct change change;
    if (!change_next(changes->map, &changes->place, &change)) {
        return false;
    }
    *ret_change = (struct etcd_change){
        .revision = change.revision,
        .sub = change.sub,
        .key = change.key,
        .is_delete = change.kind == CHANGE_DELETES,
    };
    return true;
}

void etcd_change_put_event(const struct etcd_changes *changes, const struct etcd_change *change,
                           bool with_prev_kv, struct buf *out)
{
    struct pair pair = {.key = change->key, .modify = change->revision};
    struct pair previous;
    if (!change->is_delete) {
        (void)pair_find(changes->map, change->key, change->revision, &pair);
    }
    const bool has_previous =
        with_prev_kv && pair.version != 1 && change->revision > changes->compacted &&
        pair_find_older(changes->map, change->key, change->revision - 1, &previous);
    const size_t size =
        protobuf_number_size(EVENT_TYPE, change->is_delete) +
        protobuf_message_size(EVENT_KV, pair_size(&pair)) +
        (has_previous ? protobuf_message_size(EVENT_PREV_KV, pair_size(&previous)) : 0);
    protobuf_put_head(out, FIELD_EVENTS, size);
    protobuf_put_number(out, EVENT_TYPE, change->is_delete);
    pair_put(&pair, EVENT_KV, out);
    if (has_previous) {
        pair_put(&previous, EVENT_PREV_KV, out);
    }
}
