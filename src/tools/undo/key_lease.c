#include "tools/undo/key_lease.h"

#include "base/protobuf.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/versions.h"

void key_lease_note(struct key_note *note, const struct item *item, const struct map *before,
                    const struct map *after)
{
    const int64_t id = etcd_version_of(item).lease;
    struct etcd_lease lease;
    const bool has_lease = id != 0 && etcd_lease_find(before, id, &lease);
    note->lease_ttl = has_lease ? lease.ttl : 0;
    note->is_revoked = has_lease && after->database_count > 0 &&
                       (!etcd_lease_find(after, id, &lease) || etcd_lease_is_ending(&lease));
}

void key_lease_adopt(struct key_note *note, struct key_name key, struct map *map,
                     const struct map *after)
{
    struct item rooms[2];
    const struct item *intended = key_value_find(map, key, map->time_ms, &rooms[0]);
    const struct item *present = key_value_find(after, key, map->time_ms, &rooms[1]);
    if (intended == NULL || present == NULL) {
        return;
    }
    struct buf value = {0};
    protobuf_put_varint(&value, (uint64_t)etcd_version_of(present).lease);
    buf_append_slice(&value, etcd_version_of(intended).value);
    const struct item item = {.value = buf_slice(&value), .facts = intended->facts};
    key_value_store(map, key, &item, 0);
    buf_done(&value);
    key_lease_note(note, present, after, after);
}
