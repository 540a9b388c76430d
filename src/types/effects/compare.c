#include "types/effects/compare.h"

#include "store/tree/item_record.h"
#include "store/values/map.h"
#include "types/dump/dump.h"
#include "types/dump/index_record.h"
#include "types/dump/needs.h"
#include "types/dump/synonym_tree.h"
#include "types/transfer.h"

/* ---- whole values ---- */

void emit_expiry(struct emitter *out, struct emitter_key key, const struct item *item)
{
    if (item->facts.expires_ms == 0) {
        emitter_key_command(out, "PERSIST", key);
    } else {
        emitter_key_command(out, "PEXPIREAT", key);
        emitter_number(out, (int64_t)item->facts.expires_ms);
    }
}

/* Only RESTORE can create every stream, such as one with pending entries that were deleted. */
static void emit_restore(struct emitter *out, struct emitter_key key, const struct item *item)
{
    if (!emitter_fits(out, dump_weight(item))) {
        return;
    }
    struct buf payload = {0};
    dump_payload(item, 0, &payload);
    out->state.needs |= needs_of_item(item, 0);
    emitter_key_command(out, "RESTORE", key);
    emitter_number(out, 0);
    emitter_bytes(out, buf_slice(&payload));
    buf_done(&payload);
}

/* Emits nothing and returns false if the whole value must be sent instead. */
static bool try_to_compare(struct emitter *out, struct emitter_key key, const struct item *before,
                           const struct item *after)
{
    const struct value_transfer *transfer = value_transfer(after->type);
    const struct emitter_state mark = emitter_mark(out);
    const bool is_expressed =
        transfer->emit_diff != NULL && transfer->emit_diff(out, key, before, after);
    if (!is_expressed) {
        emitter_rewind(out, &mark);
    } else if (value_kind(after->type)->module != NULL) {
        out->state.needs |= type_bit(after->type & ITEM_TYPE);
    }
    emitter_end_command(out);
    return is_expressed;
}

void emit_value(struct emitter *out, struct emitter_key key, const struct item *item)
{
    if (!try_to_compare(out, key, NULL, item)) {
        emit_restore(out, key, item);
    }
    if (item->facts.expires_ms != 0 && !item_is_string(item)) { /* SET includes the expiry. */
        emit_expiry(out, key, item);
    }
}

/* ---- keys ---- */

static bool compare_values(struct emitter *out, struct emitter_key key, const struct item *before,
                           const struct item *after)
{
    return (before->type & ITEM_TYPE) == (after->type & ITEM_TYPE) &&
           before->facts.create == after->facts.create && try_to_compare(out, key, before, after);
}

/* `before` is NULL if the key is new. */
static void compare_key(struct emitter *out, uint8_t database, const struct item *before,
                        const struct item *after)
{
    const struct emitter_key key = {database, after->key};
    if (before != NULL && compare_values(out, key, before, after)) {
        if (before->facts.expires_ms != after->facts.expires_ms) {
            emit_expiry(out, key, after);
        }
        return;
    }
    if (before != NULL && !item_is_string(after)) {
        emitter_key_command(out, "DEL", key);
    }
    emit_value(out, key, after);
}

static const struct item *item_of(const struct elements_diff_side *side, struct item *room)
{
    if (!side->has_element) {
        return NULL;
    }
    record_read(&side->element, room);
    return room;
}

static bool is_omitted(const struct replicated_database *database, struct slice key)
{
    return database->omitted.size > 0 && slice_equal(key, database->omitted);
}

/* Deletes a key that has become the change stream, and sends a key that no longer is. */
static void compare_omitted(struct emitter *out, uint8_t database,
                            const struct replicated_database *before,
                            const struct replicated_database *after)
{
    struct item room;
    if (after->omitted.size > 0 && items_get(before->items, after->omitted, &room) != NULL) {
        emitter_key_command(out, "DEL", (struct emitter_key){database, after->omitted});
    }
    const struct emitter_key key = {database, before->omitted};
    const struct item *item = key.name.size > 0 ? items_get(after->items, key.name, &room) : NULL;
    if (item == NULL) {
        return;
    }
    /* A standby site may have its own change stream under this name, which rejects XADD. */
    emitter_key_command(out, "DEL", key);
    if ((item->type & ITEM_TYPE) != TYPE_STREAM) {
        emit_value(out, key, item);
        return;
    }
    emit_restore(out, key, item);
    if (item->facts.expires_ms != 0) {
        emit_expiry(out, key, item);
    }
}

static void compare_keys(struct emitter *out, uint8_t database,
                         const struct replicated_database *before,
                         const struct replicated_database *after)
{
    struct elements_diff diff;
    struct item rooms[2];
    elements_diff_begin(&diff, &before->items->elements, &after->items->elements);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        const struct slice key =
            diff.after.has_element ? diff.after.element.key : diff.before.element.key;
        if (is_omitted(before, key) || is_omitted(after, key) ||
            (after->owner != NULL && !shard_state_owns_key(after->owner, key))) {
            continue;
        }
        const struct item *old = item_of(&diff.before, &rooms[0]);
        const struct item *new = item_of(&diff.after, &rooms[1]);
        if (new != NULL) {
            compare_key(out, database, old, new);
        } else {
            emitter_key_command(out, "DEL", (struct emitter_key){database, key});
        }
    }
}

/* ---- function libraries ---- */

/* Returns the next library of `libraries` that `others` lacks, or has with another text. */
static const struct item *next_library(const struct items *libraries, const struct items *others,
                                       struct elements_place *place, struct item *room)
{
    for (const struct item *library; (library = items_next(libraries, place, room)) != NULL;) {
        struct item other_room;
        const struct item *other = items_get(others, library->key, &other_room);
        if (other == NULL || !slice_equal(other->value, library->value)) {
            return library;
        }
    }
    return NULL;
}

/* Deletes first, because a function may have moved to another library. */
static void compare_libraries(struct emitter *out, const struct items *before,
                              const struct items *after)
{
    struct elements_place place;
    struct item room;
    items_seek(before, slice_of(NULL, 0), &place);
    while (next_library(before, after, &place, &room) != NULL) {
        emitter_command(out, "FUNCTION");
        emitter_word(out, "DELETE");
        emitter_bytes(out, room.key);
    }
    items_seek(after, slice_of(NULL, 0), &place);
    while (next_library(after, before, &place, &room) != NULL) {
        struct reader record = reader_of(room.value);
        const struct slice text = reader_sized(&record);
        emitter_command(out, "FUNCTION");
        emitter_word(out, "LOAD");
        emitter_bytes(out, text);
        out->state.needs |= needs_of_library(text);
    }
}

/* ---- search indexes ---- */

/* Each added group takes a command, but a whole list would lose its revisions. */
enum { ADDED_SIZE_MAX = 1024 };

/* Appends the entries of a synonym list that are new or changed. Returns false if the whole list
 * must be sent instead. */
static bool list_added_synonyms(struct slice before, struct slice after, struct buf *added)
{
    struct reader old = reader_of(before);
    bool has_revisions = false;
    for (struct reader new = reader_of(after); new.left > 0 && !new.failed;) {
        const struct slice name = reader_sized(&new);
        const uint64_t revision = reader_u64(&new);
        struct reader rest = old;
        const bool is_known = slice_equal(reader_sized(&rest), name);
        if (!is_known || reader_u64(&rest) != revision) {
            buf_put_sized(added, name);
            buf_put_u64(added, revision);
        }
        old = is_known ? rest : old;
        has_revisions = has_revisions || revision != 0;
    }
    return old.left == 0 && (has_revisions || added->size <= ADDED_SIZE_MAX);
}

static void put_index_record(struct slice key, struct slice before, struct slice after,
                             struct buf *record)
{
    struct buf added = {0};
    CHECK(key.size > 0);
    if (key.data[0] != INDEX_RECORD_SYNONYMS) {
        index_record_put(record, key, before.size, after);
    } else if (list_added_synonyms(before, after, &added)) {
        index_record_put(record, key, before.size, buf_slice(&added));
    } else {
        index_record_put(record, key, 0, after);
    }
    buf_done(&added);
}

/* Appends nothing if the item has only changed its form. */
static void put_index_change(struct slice key, const struct item *old, const struct item *new,
                             struct buf *record)
{
    struct buf rooms[2] = {{0}};
    if (synonym_tree_list_added(old, new, ADDED_SIZE_MAX, &rooms[0])) {
        if (rooms[0].size > 0) {
            index_record_put(record, key, index_item_size(old), buf_slice(&rooms[0]));
        }
    } else {
        buf_clear(&rooms[0]);
        const struct slice before = index_item_value(old, &rooms[0]);
        const struct slice after = index_item_value(new, &rooms[1]);
        if (!slice_equal(before, after)) {
            put_index_record(key, before, after, record);
        }
    }
    buf_done(&rooms[0]);
    buf_done(&rooms[1]);
}

static void compare_indexes(struct emitter *out, const struct items *before,
                            const struct items *after)
{
    struct elements_diff diff;
    struct buf record = {0};
    elements_diff_begin(&diff, &before->elements, &after->elements);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        struct item old = {0};
        struct item new = {0};
        (void)item_of(&diff.before, &old);
        (void)item_of(&diff.after, &new);
        buf_set(&record, slice_of_string(INDEX_RECORD_NAME));
        put_index_change(diff.after.has_element ? new.key : old.key, &old, &new, &record);
        if (record.size > strlen(INDEX_RECORD_NAME)) {
            emitter_command(out, "PING");
            emitter_bytes(out, buf_slice(&record));
        }
    }
    buf_done(&record);
}

void compare_database(struct emitter *out, unsigned number,
                      const struct replicated_database *before,
                      const struct replicated_database *after)
{
    if (!slice_equal(before->omitted, after->omitted)) {
        compare_omitted(out, (uint8_t)number, before, after);
    }
    if (before->items->elements.root == after->items->elements.root) {
        return;
    }
    if (number < DATABASES) {
        compare_keys(out, (uint8_t)number, before, after);
    } else if (number == LIBRARIES_DATABASE) {
        compare_libraries(out, before->items, after->items);
    } else if (number == INDEXES_DATABASE) {
        compare_indexes(out, before->items, after->items);
    }
}

/* ---- for the types ---- */

bool element_values_equal(struct element_value a, struct element_value b)
{
    if (a.is_large == b.is_large && slice_equal(a.bytes, b.bytes)) {
        return true;
    }
    return (a.is_large || b.is_large) && element_value_size(a) == element_value_size(b) &&
           element_value_compare(a, b, false) == 0;
}

struct collection compared_collection(const struct item *item, enum value_type type)
{
    return item == NULL ? collection_new(type) : collection_of_item(item, 0);
}

bool compare_members(struct emitter *out, struct emitter_key key, const struct item *before,
                     const struct item *after)
{
    const struct collection new = collection_of_item(after, 0);
    const struct collection old = compared_collection(before, new.type);
    struct elements_diff diff;
    const struct value_transfer *transfer = value_transfer(after->type);
    bool has_removals = false;
    elements_diff_begin(&diff, &old.elements, &new.elements);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        if (diff.after.has_element) {
            transfer->emit_added(out, key, &diff);
        } else {
            has_removals = true;
        }
    }
    elements_diff_begin(&diff, &old.elements, &new.elements);
    while (has_removals && !out->state.is_lost && elements_diff_next(&diff)) {
        if (!diff.after.has_element) {
            transfer->emit_removed(out, key, &new, &diff.before.element);
        }
    }
    return true;
}
