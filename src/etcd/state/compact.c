/*
 * A Compact only raises the compacted revision, below which nobody reads. Sweeping then removes the
 * history in steps, in the order of the changes:
 *
 *     a change before the compacted revision   is removed, with the version that it has replaced
 *     a change of the compacted revision       stays for watches, but the replaced version goes
 *
 * Each step is a log entry, so that all servers have the same items and digests at each index.
 */
#include "base/protobuf.h"
#include "etcd/state/execute.h"
#include "etcd/state/import.h"

enum {
    /* A Compact sweeps so many changes itself. Old entries depend on this number. */
    FIRST_SWEEP = 256,
    RESTORED_GAP = 1000 * 1000 * 1000,
};

/* Finds the stored change with this rank; the oldest one has 0. Returns false if there is none. */
static bool change_at(const struct map *map, uint64_t rank, struct item_place *ret_place,
                      struct change *ret_change)
{
    const struct items *changes = map_items(map, ETCD_CHANGES_DATABASE);
    if (rank >= items_count(changes)) {
        return false;
    }
    elements_seek(&changes->elements, rank, &ret_place->at);
    ret_place->is_found = true;
    *ret_change = change_of(items_at(changes, &ret_place->at, &ret_place->item));
    return true;
}

/* Returns false if nothing is left to sweep. */
static bool sweep_one(struct map *map, struct keyspace *keyspace)
{
    struct item_place place;
    struct change change;
    struct key_room room;
    if (!change_at(map, keyspace->swept, &place, &change) ||
        change.revision > keyspace->compacted) {
        return false;
    }
    if (change.kind != CHANGE_CREATES) {
        layout_remove(map, ETCD_HISTORY_DATABASE, history_key(change.key, change.revision, &room));
    }
    if (change.revision == keyspace->compacted) {
        keyspace->swept++;
    } else {
        map_select(map, ETCD_CHANGES_DATABASE);
        map_delete_at(map, &place);
    }
    return true;
}

/* Returns how many changes it has swept. */
static uint64_t sweep(struct map *map, struct keyspace *keyspace, uint64_t count_max)
{
    uint64_t count = 0;
    while (count < count_max && sweep_one(map, keyspace)) {
        count++;
    }
    return count;
}

static void compact(struct map *map, struct keyspace *keyspace, int64_t revision)
{
    keyspace->compacted = revision;
    keyspace->swept = 0;
    (void)sweep(map, keyspace, FIRST_SWEEP);
    keyspace_save(keyspace, map);
}

enum etcd_error etcd_execute_compact(struct writer *writer, struct slice request)
{
    const int64_t revision = (int64_t)protobuf_number(request, 1);
    if (revision <= writer->keyspace.compacted) {
        return ETCD_ERR_COMPACTED;
    }
    if (revision > writer->keyspace.revision) {
        return ETCD_ERR_FUTURE_REVISION;
    }
    compact(&writer->store->map, &writer->keyspace, revision);
    return ETCD_OK;
}

enum etcd_error etcd_execute_sweep(struct writer *writer, struct slice request)
{
    if (sweep(&writer->store->map, &writer->keyspace, protobuf_number(request, 1)) > 0) {
        keyspace_save(&writer->keyspace, &writer->store->map);
    }
    return ETCD_OK;
}

void etcd_continue_restored(struct map *map, int64_t revision)
{
    struct keyspace keyspace = keyspace_of(map);
    const bool is_loading = keyspace_is_loading(&keyspace); /* If so, it stays unreadable. */
    keyspace.revision = revision > keyspace.revision ? revision : keyspace.revision + RESTORED_GAP;
    compact(map, &keyspace, keyspace.revision + is_loading);
    etcd_import_remove_receipt(map);
}

bool etcd_is_swept(const struct map *map, int64_t revision)
{
    const struct keyspace keyspace = keyspace_of(map);
    struct item_place place;
    struct change change;
    return keyspace.compacted >= revision &&
           (!change_at(map, keyspace.swept, &place, &change) || change.revision > revision);
}

int64_t etcd_revision_after_changes(const struct map *map, uint64_t count)
{
    const struct keyspace keyspace = keyspace_of(map);
    struct item_place place;
    struct change change;
    return change_at(map, keyspace.swept + count, &place, &change) ? change.revision
                                                                   : keyspace.revision;
}

int64_t etcd_revision_before(const struct map *map, uint64_t time_ms)
{
    int64_t revision = 0;
    uint64_t low = 0;
    uint64_t high = items_count(map_items(map, ETCD_CHANGES_DATABASE));
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        struct item_place place;
        struct change change;
        if (change_at(map, middle, &place, &change) && change.before_ms <= time_ms) {
            revision = change.revision;
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return revision;
}
