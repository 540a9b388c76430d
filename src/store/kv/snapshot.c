/*
 * Writes the state at one index as chunks: a frozen tree of each database, the frozen sessions, and
 * how far all have been written. state.h describes the format.
 */
#include "base/memory.h"
#include "base/mutation.h"
#include "store/kv/state.h"
#include "store/records/users.h"
#include "store/tree/elements_node.h"
#include "store/values/collection.h"
#include "store/values/string_value.h"

#include <stdlib.h>

enum { FREED_PER_CHUNK = 256 }; /* nodes; a chunk has the items of fewer */

/* A value of etcd is split if its chunk would be larger, as in released versions. */
enum { WHOLE_VALUE_CHUNK_MAX = KV_CHUNK_SIZE_MAX - KEY_SIZE_MAX + SHORT_KEY_SIZE_MAX };

struct kv_snapshot {
    struct items items[STORED_DATABASES]; /* frozen; without a root if there are none */
    struct elements_garbage garbage;
    unsigned database;           /* the one that is being written */
    struct elements_place place; /* the next item */
    uint64_t rank;               /* elements or bytes of this item that have been written */
    uint64_t block_rank;         /* the same for the blocks of a large element at that rank */
    size_t offset;      /* bytes of an oversized element at that rank that have been written */
    bool is_at_members; /* The elements of this stream are written. */
    uint32_t format;    /* See state.h. */
    struct sessions_frozen sessions;
    uint64_t index;
    uint64_t revision;
    uint64_t time_ms;
    uint64_t clock_ms;
    uint32_t notify;
    uint64_t digest;
    uint64_t key_count;
    uint64_t session_count;
    uint64_t keys_left; /* keys that are in no chunk yet */
    uint64_t sessions_left;
    bool has_state; /* the first chunk, with the revision and the counts, was written */
};

/* Points at the first item of the next database that has keys. */
static void seek_database(struct kv_snapshot *snapshot)
{
    while (snapshot->database < STORED_DATABASES &&
           items_count(&snapshot->items[snapshot->database]) == 0) {
        snapshot->database++;
    }
    if (snapshot->database < STORED_DATABASES) {
        items_seek(&snapshot->items[snapshot->database], slice_of(NULL, 0), &snapshot->place);
    }
}

uint32_t snapshot_format(const struct kv *kv)
{
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        const struct database *database = &kv->store.map.databases[i];
        if (database->large_strings > 0 ||
            (i >= BACKUPS_DATABASE && items_count(&database->items) > 0)) {
            return SNAPSHOT_FORMAT_NEWEST;
        }
    }
    bool needs_fifth = map_items_digest(&kv->store.map, LIBRARIES_DATABASE) != 0;
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        needs_fifth = needs_fifth || kv->store.map.databases[i].items.of_fields > 0;
    }
    if (needs_fifth) {
        return SNAPSHOT_FORMAT_FUNCTIONS;
    }
    if (users_digest(&kv->store.map) != 0) {
        return SNAPSHOT_FORMAT_USERS;
    }
    /* Sessions store what calls have returned. */
    bool is_first = kv->sessions.data_size == 0 && kv->store.map.notify == 0;
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        const struct database *database = &kv->store.map.databases[i];
        is_first = is_first && (i == 0 || items_count(&database->items) == 0) &&
                   database->collections == 0;
    }
    return is_first ? SNAPSHOT_FORMAT_FIRST : SNAPSHOT_FORMAT_COLLECTIONS;
}

struct kv_snapshot *kv_freeze(struct kv *kv)
{
    CHECK(!kv->is_suspended);
    struct kv_snapshot *snapshot = memory_new(1, sizeof *snapshot);
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        snapshot->items[i] = kv->store.map.databases[i].items;
        elements_share(snapshot->items[i].elements.root);
    }
    snapshot->format = snapshot_format(kv);
    seek_database(snapshot);
    sessions_freeze(&kv->sessions, &snapshot->sessions);
    snapshot->index = kv->store.index;
    snapshot->revision = kv->store.map.revision;
    snapshot->time_ms = kv->store.map.time_ms;
    snapshot->clock_ms = kv->sessions.clock_ms;
    snapshot->notify = kv->store.map.notify;
    snapshot->digest = kv_digest(kv);
    snapshot->key_count = map_count(&kv->store.map);
    snapshot->session_count = kv->sessions.count;
    if (MUTATION(sessions_out_of_snapshot)) {
        snapshot->digest = kv_state_digest(kv, map_digest(&kv->store.map), 0);
        snapshot->session_count = 0;
    }
    snapshot->keys_left = snapshot->key_count;
    snapshot->sessions_left = snapshot->session_count;
    return snapshot;
}

uint64_t kv_snapshot_index(const struct kv_snapshot *snapshot)
{
    return snapshot->index;
}

uint64_t kv_snapshot_digest(const struct kv_snapshot *snapshot)
{
    return snapshot->digest;
}

/* ---- chunks ---- */

/* Begins a piece and returns its place in the buffer. */
static size_t piece_begin(struct buf *chunk, uint8_t kind)
{
    size_t at = chunk->size;
    buf_put_u8(chunk, kind);
    buf_put_u8(chunk, 0);
    buf_put_u16(chunk, 0);
    buf_put_u32(chunk, 0); /* piece_end sets the count */
    return at;
}

static void piece_end(struct buf *chunk, size_t at, uint32_t count)
{
    CHECK(count > 0);
    CHECK(chunk->size - at <= KV_CHUNK_SIZE_MAX);
    put_u32(chunk->data + at + 4, count);
}

/* Whether a record of this size fits the piece at `at`, which has `count` records. A first record
 * always fits. */
static bool piece_takes(const struct buf *chunk, size_t at, uint32_t count, size_t size)
{
    return count == 0 || chunk->size - at + size <= KV_CHUNK_SIZE;
}

static void put_state(const struct kv_snapshot *snapshot, struct buf *chunk)
{
    size_t at = piece_begin(chunk, PIECE_STATE);
    buf_put_u32(chunk, snapshot->format);
    buf_put_u32(chunk, snapshot->notify);
    buf_put_u64(chunk, snapshot->revision);
    buf_put_u64(chunk, snapshot->time_ms);
    buf_put_u64(chunk, snapshot->clock_ms);
    buf_put_u64(chunk, snapshot->key_count);
    buf_put_u64(chunk, snapshot->session_count);
    piece_end(chunk, at, 1);
}

static bool has_long_key(const struct item *item)
{
    return item->key.size > SHORT_KEY_SIZE_MAX;
}

static void put_item(const struct item *item, unsigned database, unsigned type, size_t value_size,
                     struct buf *chunk)
{
    buf_put_u16(chunk, has_long_key(item) ? LONG_KEY_MARK : (uint16_t)item->key.size);
    buf_put_u8(chunk, (uint8_t)database);
    buf_put_u8(chunk, (uint8_t)type);
    buf_put_u32(chunk, (uint32_t)value_size);
    buf_put_u64(chunk, item->facts.create);
    buf_put_u64(chunk, item->facts.modify);
    buf_put_u64(chunk, item->facts.version);
    buf_put_u64(chunk, item->facts.expires_ms);
    if (has_long_key(item)) {
        buf_put_u32(chunk, (uint32_t)item->key.size);
    }
    buf_append_slice(chunk, item->key);
}

/* Whether the element is split over several records. */
static bool is_oversized(const struct element *element)
{
    return element->key.size + element->value.size > COMMAND_SIZE_MAX;
}

/* Appends elements from `*rank` on, until the chunk has `end` bytes or the next element is large or
 * oversized. */
static void put_run(const struct elements *elements, uint64_t *rank, size_t end, struct buf *chunk)
{
    const size_t begin = chunk->size;
    struct elements_place place;
    struct element element;
    elements_seek(elements, *rank, &place);
    while (elements_next(elements, &place, &element) && !element.is_large &&
           !is_oversized(&element)) {
        const size_t size = element_size(&element, elements->has_values);
        if (chunk->size > begin && chunk->size + size > end) {
            break;
        }
        if (!MUTATION(element_out_of_snapshot) || *rank > 0) {
            run_append(chunk, &element, elements->has_values);
        }
        (*rank)++;
    }
}

/* Appends the next part of the large or oversized element at the snapshot's rank: first its blocks,
 * then the element itself without its handle. Returns the mark for the record's type. */
static uint8_t put_element_part(struct kv_snapshot *snapshot, const struct elements *elements,
                                size_t end, struct buf *chunk)
{
    const bool has_values = elements->has_values;
    struct elements_place place;
    struct element element;
    elements_seek(elements, snapshot->rank, &place);
    CHECK(elements_at(elements, &place, &element));
    size_t left = element_size(&element, has_values) - snapshot->offset;
    if (element.is_large) {
        const struct string_value string = element_value_string((struct element_value){
            .bytes = has_values ? element.value : element.key, .is_large = true});
        if (snapshot->block_rank < string.blocks.count) {
            put_run(&string.blocks, &snapshot->block_rank, end, chunk);
            return RECORD_HAS_BLOCKS;
        }
        left -= element_last_size(&element, has_values);
    }
    const size_t size = is_oversized(&element) && left > KV_CHUNK_SIZE ? KV_CHUNK_SIZE : left;
    buf_append(chunk, element_start(&element) + snapshot->offset, size);
    if (size < left) {
        snapshot->offset += size;
        return RECORD_CONTINUES;
    }
    if (element.is_large) {
        const struct element empty = {.expires_ms = element.expires_ms};
        (void)element_write_last(buf_extend(chunk, element_last_size(&empty, has_values)), &empty,
                                 has_values);
    }
    snapshot->offset = 0;
    snapshot->block_rank = 0;
    snapshot->rank++;
    return 0;
}

/* Writes the next elements of a large collection as one record, up to the usual size of a chunk.
 * Returns whether these were the last ones. */
static bool put_elements(struct kv_snapshot *snapshot, const struct item *item, struct buf *chunk)
{
    const struct collection collection = collection_of_item(item, 0);
    const bool has_members = collection_stores_members(&collection);
    /* A stream may have no elements. */
    snapshot->is_at_members =
        snapshot->is_at_members || (has_members && elements_count(&collection.elements) == 0);
    const struct elements *elements =
        snapshot->is_at_members ? &collection.members : &collection.elements;
    const size_t record = chunk->size;
    const unsigned mark = snapshot->is_at_members ? RECORD_HAS_MEMBERS : 0;
    const unsigned type = item->type == TYPE_LARGE_STRING ? item->type : collection.type;
    put_item(item, snapshot->database, type | mark, 0, chunk);
    const size_t value = chunk->size;
    /* Every record repeats the key, so a long key must not crowd out the elements. */
    const size_t end = KV_CHUNK_SIZE + (has_long_key(item) ? 4 * item->key.size : 0);
    put_run(elements, &snapshot->rank, end, chunk);
    if (chunk->size == value && snapshot->rank < elements->count) {
        const uint8_t part_mark = put_element_part(snapshot, elements, end, chunk);
        chunk->data[record + 3] |= part_mark;
    }
    put_u32(chunk->data + record + 4, (uint32_t)(chunk->size - value));
    if (snapshot->rank < elements->count) {
        return false;
    }
    snapshot->rank = 0;
    snapshot->is_at_members = has_members && !snapshot->is_at_members;
    return !snapshot->is_at_members;
}

/* Writes the next bytes of a value that fits no chunk. Returns whether these were the last ones. */
static bool put_value_part(struct kv_snapshot *snapshot, const struct item *item, struct buf *chunk)
{
    const size_t left = item->value.size - snapshot->rank;
    const size_t size = left < KV_CHUNK_SIZE ? left : KV_CHUNK_SIZE;
    put_item(item, snapshot->database, item->type | (size < left ? RECORD_CONTINUES : 0), size,
             chunk);
    buf_append(chunk, item->value.data + snapshot->rank, size);
    snapshot->rank = size < left ? snapshot->rank + size : 0;
    return size == left;
}

static void put_items(struct kv_snapshot *snapshot, struct buf *chunk)
{
    size_t at = piece_begin(chunk, PIECE_ITEMS);
    uint32_t count = 0;
    while (snapshot->keys_left > 0) {
        struct item room;
        const struct item *item =
            items_at(&snapshot->items[snapshot->database], &snapshot->place, &room);
        if (item == NULL) {
            snapshot->database++;
            seek_database(snapshot);
            item = items_at(&snapshot->items[snapshot->database], &snapshot->place, &room);
        }
        CHECK(item != NULL);
        /* The elements of a large collection begin with a chunk. */
        const bool is_large = item_has_trees(item);
        size_t size = ITEM_HEADER_SIZE + (has_long_key(item) ? sizeof(uint32_t) : 0) +
                      item->key.size + item->value.size;
        if (!piece_takes(chunk, at, count, is_large ? KV_CHUNK_SIZE : size)) {
            break;
        }
        count++;
        if (!is_large && PIECE_HEADER_SIZE + size > WHOLE_VALUE_CHUNK_MAX) {
            if (!put_value_part(snapshot, item, chunk)) {
                break;
            }
        } else if (!is_large) {
            put_item(item, snapshot->database, item->type, item->value.size, chunk);
            buf_append_slice(chunk, item->value);
        } else if (!put_elements(snapshot, item, chunk)) {
            break;
        }
        (void)items_next(&snapshot->items[snapshot->database], &snapshot->place, &room);
        snapshot->keys_left--;
    }
    piece_end(chunk, at, count);
}

/* Frees what is written and has been changed or deleted since. A cache replaces many keys while
 * its snapshot is written, and would need memory for the old and the new ones. */
static void free_written(struct kv_snapshot *snapshot)
{
    size_t nodes = FREED_PER_CHUNK;
    for (unsigned i = 0; i < snapshot->database; i++) {
        elements_drop(snapshot->items[i].elements.root, &snapshot->garbage);
        snapshot->items[i].elements.root = NULL;
    }
    elements_drop_before(&snapshot->place, &snapshot->garbage);
    (void)elements_free_step(&snapshot->garbage, &nodes);
}

static void put_sessions(struct kv_snapshot *snapshot, struct buf *chunk)
{
    size_t at = piece_begin(chunk, PIECE_SESSIONS);
    uint32_t count = 0;
    while (snapshot->sessions_left > 0) {
        size_t size = sessions_frozen_size(&snapshot->sessions);
        CHECK(size > 0);
        if (!piece_takes(chunk, at, count, size)) {
            break;
        }
        sessions_frozen_take(&snapshot->sessions, chunk);
        snapshot->sessions_left--;
        count++;
    }
    piece_end(chunk, at, count);
}

bool kv_snapshot_next(struct kv_snapshot *snapshot, struct buf *chunk)
{
    CHECK(snapshot->sessions.sessions != NULL);
    if (!snapshot->has_state) {
        put_state(snapshot, chunk);
        snapshot->has_state = true;
    } else if (snapshot->keys_left > 0) {
        put_items(snapshot, chunk);
        free_written(snapshot);
    } else if (snapshot->sessions_left > 0) {
        put_sessions(snapshot, chunk);
    } else {
        return false;
    }
    return true;
}

/* ---- freeing ---- */

bool kv_snapshot_free_step(struct kv_snapshot *snapshot, size_t nodes)
{
    if (!sessions_frozen_free_step(&snapshot->sessions, &nodes)) {
        return false;
    }
    for (size_t i = 0; i < STORED_DATABASES; i++) {
        elements_drop(snapshot->items[i].elements.root, &snapshot->garbage);
        snapshot->items[i].elements.root = NULL;
    }
    if (!elements_free_step(&snapshot->garbage, &nodes)) {
        return false;
    }
    free(snapshot);
    return true;
}
