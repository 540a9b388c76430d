#include "etcd/state/writer.h"

#include "base/limits.h"
#include "base/pause.h"
#include "base/protobuf.h"

enum { SMALL_DELETION_MAX = LIMIT(1000, 4) }; /* keys; old entries depend on this number */

struct writer writer_begin(struct store *store)
{
    const struct keyspace keyspace = keyspace_of(&store->map);
    return (struct writer){.store = store, .keyspace = keyspace, .before = keyspace.revision};
}

/* `item` may be NULL. */
static int64_t lease_of(const struct item *item)
{
    return item == NULL ? 0 : pair_of(item->key, item).lease;
}

static void move_to_lease(struct map *map, struct slice key, int64_t from, int64_t to)
{
    struct key_room room;
    if (from != to && from != 0) {
        layout_remove(map, ETCD_LEASES_DATABASE, lease_key(LEASE_KEYS, (uint64_t)from, key, &room));
    }
    if (from != to && to != 0) {
        layout_put(map, ETCD_LEASES_DATABASE, lease_key(LEASE_KEYS, (uint64_t)to, key, &room),
                   slice_of(NULL, 0), 1);
    }
}

/* Stores a version under a key of another database. A large value is not copied. */
static void copy_version(struct map *map, const struct item *version, unsigned database,
                         struct slice key)
{
    struct item copy = *version;
    struct item_place place;
    copy.key = key;
    pause_point(copy.value.size / PAUSE_COPIED_BYTES);
    (void)layout_locate(map, database, key, &place);
    map_put_with_facts(map, &place, &copy);
}

/* Puts the newest version into the history. Its place in KEYS stays valid. */
static void retire(struct writer *writer, const struct item *newest)
{
    struct map *map = &writer->store->map;
    struct key_room room;
    copy_version(map, newest, ETCD_HISTORY_DATABASE,
                 history_key(newest->key, writer->before + 1, &room));
    map_select(map, ETCD_KEYS_DATABASE);
}

static void add_change(struct writer *writer, enum change_kind kind, struct slice key)
{
    writer->keyspace.revision = writer->before + 1;
    const struct change change = {
        .revision = writer->keyspace.revision, .sub = writer->changes++, .kind = kind, .key = key};
    change_store(&writer->store->map, &change, &writer->store->value);
}

/* Stores the newest version of a key. If its version is 0, its facts follow from the previous one.
 * Returns whether the key existed. */
static bool store_pair(struct writer *writer, const struct pair *pair, bool keeps_history)
{
    struct map *map = &writer->store->map;
    struct buf *stored = &writer->store->value;
    buf_clear(stored);
    protobuf_put_varint(stored, (uint64_t)pair->lease);
    buf_append_slice(stored, pair->value);
    pause_point(pair->value.size / PAUSE_COPIED_BYTES);
    writer->put_size += pair->key.size + pair->value.size;

    struct item item = {.key = pair->key,
                        .value = buf_slice(stored),
                        .facts = {.create = (uint64_t)pair->create,
                                  .modify = (uint64_t)pair->modify,
                                  .version = (uint64_t)pair->version}};
    struct item_place place;
    const struct item *old = layout_locate(map, ETCD_KEYS_DATABASE, pair->key, &place);
    const int64_t old_lease = lease_of(old);
    if (pair->version == 0) {
        item.facts.create = old == NULL ? item.facts.modify : old->facts.create;
        item.facts.version = old == NULL ? 1 : old->facts.version + 1;
    }
    if (old != NULL && keeps_history) {
        retire(writer, old);
    }
    map_put_with_facts(map, &place, &item);
    move_to_lease(map, pair->key, old_lease, pair->lease);
    return old != NULL;
}

void writer_put_pair(struct writer *writer, const struct pair *pair)
{
    const bool replaces = store_pair(writer, pair, true);
    add_change(writer, replaces ? CHANGE_REPLACES : CHANGE_CREATES, pair->key);
}

void writer_put(struct writer *writer, struct slice key, struct slice value, int64_t lease)
{
    const struct pair pair = {
        .key = key, .value = value, .modify = writer->before + 1, .lease = lease};
    writer_put_pair(writer, &pair);
}

void writer_load(struct writer *writer, const struct pair *pair)
{
    (void)store_pair(writer, pair, false);
}

void writer_delete(struct writer *writer, struct slice key)
{
    struct map *map = &writer->store->map;
    struct item_place place;
    const struct item *old = layout_locate(map, ETCD_KEYS_DATABASE, key, &place);
    if (old == NULL) {
        return;
    }
    const int64_t old_lease = lease_of(old);
    retire(writer, old);
    map_delete_at(map, &place);
    move_to_lease(map, key, old_lease, 0);
    if (old_lease != 0) {
        writer->unlinked += LEASE_PREFIX_SIZE + item_weight(&(struct item){.key = key});
    }
    add_change(writer, CHANGE_DELETES, key);
}

bool writer_exceeds_budget(const struct writer *writer)
{
    const struct store *store = writer->store;
    /* Removing the keys of a lease leaves holes in the heap that the history may not fit into. */
    const uint64_t kept = store->budget.work_max != 0 ? writer->unlinked : 0;
    return store->budget.weight_max != 0 &&
           map_weight(&store->map) + kept > store->budget.weight_max;
}

bool writer_deletes_too_much(const struct writer *writer)
{
    return writer->changes > SMALL_DELETION_MAX && writer_exceeds_budget(writer);
}

void writer_commit(struct writer *writer)
{
    if (writer->changes > 0) {
        keyspace_save(&writer->keyspace, &writer->store->map);
    }
    writer->before = writer->keyspace.revision;
    writer->changes = 0;
}

/* Gives a key the version back that it had before the revision. */
static void restore(struct map *map, struct slice key, int64_t revision)
{
    struct item room;
    struct key_room key_room;
    struct item_place place;
    const int64_t lease = lease_of(items_get(map_items(map, ETCD_KEYS_DATABASE), key, &room));
    const struct item *old =
        layout_locate(map, ETCD_HISTORY_DATABASE, history_key(key, revision, &key_room), &place);
    move_to_lease(map, key, lease, lease_of(old));
    if (old == NULL) {
        layout_remove(map, ETCD_KEYS_DATABASE, key);
        return;
    }
    copy_version(map, old, ETCD_KEYS_DATABASE, key);
    map_select(map, ETCD_HISTORY_DATABASE);
    map_delete_at(map, &place);
}

void writer_undo(struct writer *writer)
{
    struct map *map = &writer->store->map;
    const int64_t revision = writer->before + 1;
    for (; writer->changes > 0; writer->changes--) {
        uint8_t change_room[CHANGE_KEY_SIZE_MAX];
        struct key_room room;
        struct item_place place;
        const struct slice change = change_key(revision, writer->changes - 1, change_room);
        CHECK(layout_locate(map, ETCD_CHANGES_DATABASE, change, &place) != NULL);
        const struct slice key = layout_copy_key(change_of(&place.item).key, &room);
        map_delete_at(map, &place);
        restore(map, key, revision);
    }
    writer->keyspace.revision = writer->before;
}
