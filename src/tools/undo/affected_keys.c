#include "tools/undo/affected_keys.h"

#include "base/compare.h"
#include "store/commands/store.h"

void affected_keys_init(struct affected_keys *keys)
{
    *keys = (struct affected_keys){
        .owners = {kv_new(&kv_options_default), kv_new(&kv_options_default)},
        .notes = {.is_sorted = true, .has_values = true},
        .list_values = {.is_sorted = true, .has_values = true},
    };
    keys->intended = kv_store(keys->owners[0]);
    keys->old = kv_store(keys->owners[1]);
}

void affected_keys_done(struct affected_keys *keys)
{
    if (keys->intended != NULL) {
        affected_keys_release(keys);
        elements_drop(keys->notes.root, &keys->intended->map.garbage);
        elements_release(keys->list_values.root);
        kv_free(keys->owners[0]);
        kv_free(keys->owners[1]);
        buf_done(&keys->known.key);
    }
    *keys = (struct affected_keys){0};
}

/* ---- notes ---- */

static struct slice encode(struct key_name key, struct buf *out)
{
    buf_clear(out);
    buf_put_u8(out, (uint8_t)key.database);
    buf_append_slice(out, key.name);
    return buf_slice(out);
}

static struct key_name decode(struct slice bytes)
{
    return (struct key_name){bytes.data[0], slice_after(bytes, 1)};
}

static bool is_encoding_of(struct slice bytes, struct key_name key)
{
    return bytes.size == 1 + key.name.size && bytes.data[0] == key.database &&
           compare_bytes(bytes.data + 1, key.name.data, key.name.size) == 0;
}

/* Returns the bytes to store, which are in `note`. Mostly `last` equals `first`, so it is stored as
 * a difference. */
static struct slice pack(struct key_note *note)
{
    const uint8_t *bytes = (const uint8_t *)note;
    size_t size = sizeof *note;
    note->last -= note->first;
    while (size > sizeof(uint32_t) && get_u32(bytes + size - sizeof(uint32_t)) == 0) {
        size -= sizeof(uint32_t);
    }
    return slice_of(bytes, size);
}

static void unpack(struct slice bytes, struct key_note *ret_note)
{
    static const struct key_note empty;
    *ret_note = empty;
    memcpy(ret_note, bytes.data, bytes.size);
    ret_note->last += ret_note->first;
}

/* Moves keys->known to the key, and returns whether it has a note. */
static bool locate(struct affected_keys *keys, struct key_name key)
{
    auto known = &keys->known;
    if (known->is_valid && is_encoding_of(buf_slice(&known->key), key)) {
        return known->is_found;
    }
    struct element element;
    const struct slice encoded = encode(key, &known->key);
    const bool is_next = known->is_valid && elements_next(&keys->notes, &known->place, &element) &&
                         elements_at(&keys->notes, &known->place, &element) &&
                         is_encoding_of(element.key, key);
    known->is_valid = true;
    known->is_found = is_next || elements_find(&keys->notes, encoded, &known->place);
    return known->is_found;
}

static void forget_places(struct affected_keys *keys)
{
    keys->known.is_valid = false;
    keys->note_moves++;
}

static bool has_implied_notes(const struct affected_keys *keys, unsigned database)
{
    return database < DATABASES && keys->flushes[database] != 0;
}

static struct key_note implied_note(const struct affected_keys *keys, unsigned database)
{
    const uint64_t index = keys->flushes[database];
    return (struct key_note){.state = KEY_OPEN, .had_value = true, .first = index, .last = index};
}

bool affected_keys_are_empty(const struct affected_keys *keys)
{
    return elements_count(&keys->notes) == 0 && map_count(&keys->intended->map) == 0;
}

bool affected_keys_get(struct affected_keys *keys, struct key_name key, struct key_note *ret_note)
{
    struct element element;
    struct item room;
    if (locate(keys, key)) {
        CHECK(elements_at(&keys->notes, &keys->known.place, &element));
        unpack(element.value, ret_note);
        return true;
    }
    if (!has_implied_notes(keys, key.database) ||
        map_find_stored(&keys->intended->map, key.database, key.name, &room) == NULL) {
        return false;
    }
    *ret_note = implied_note(keys, key.database);
    return true;
}

/* Most writes keep the size of the note, and then all places stay valid. */
static void overwrite(struct affected_keys *keys, struct slice bytes)
{
    struct elements_place *place = &keys->known.place;
    const struct elements_node *leaf = place->nodes[place->leaf];
    struct element element;
    elements_own(&keys->notes, place);
    keys->note_moves += leaf != place->nodes[place->leaf];
    CHECK(elements_at(&keys->notes, place, &element));
    if (element.value.size == bytes.size) {
        memcpy((uint8_t *)(uintptr_t)element.value.data, bytes.data, bytes.size);
    } else {
        elements_set_value(&keys->notes, place, bytes);
        forget_places(keys);
    }
}

void affected_keys_put(struct affected_keys *keys, struct key_name key, const struct key_note *note)
{
    struct key_note packed = *note;
    const struct slice bytes = pack(&packed);
    if (locate(keys, key)) {
        overwrite(keys, bytes);
    } else {
        elements_insert(&keys->notes, &keys->known.place,
                        &(struct element){.key = buf_slice(&keys->known.key), .value = bytes});
        forget_places(keys);
    }
    if (!key_note_is_open(note)) {
        key_value_remove(&keys->intended->map, key);
        key_value_remove(&keys->old->map, key);
        keys->value_moves++;
    }
}

bool affected_keys_open_database(struct affected_keys *keys, const struct map *before,
                                 unsigned database, uint64_t index)
{
    struct map *intended = &keys->intended->map;
    if (index == 0 || elements_count(&keys->notes) > 0 ||
        items_count(map_items(intended, database)) > 0) {
        return false;
    }
    key_value_share_database(intended, database, before);
    keys->flushes[database] = index;
    return true;
}

void affected_keys_collect(struct affected_keys *keys)
{
    keys->value_moves++;
    (void)map_lazy_free_step(&keys->intended->map, SIZE_MAX);
    (void)map_lazy_free_step(&keys->old->map, SIZE_MAX);
}

/* ---- savepoints ---- */

void affected_keys_save(struct affected_keys *keys)
{
    if (!keys->saved.is_set) {
        keys->saved.is_set = true;
        keys->saved.notes = keys->notes;
        memcpy(keys->saved.flushes, keys->flushes, sizeof keys->flushes);
        elements_share(keys->notes.root);
        savepoint_begin(&keys->saved.intended, &keys->intended->map);
        savepoint_begin(&keys->saved.old, &keys->old->map);
    }
}

void affected_keys_release(struct affected_keys *keys)
{
    if (keys->saved.is_set) {
        keys->saved.is_set = false;
        elements_drop(keys->saved.notes.root, &keys->intended->map.garbage);
        savepoint_release(&keys->saved.intended, &keys->intended->map);
        savepoint_release(&keys->saved.old, &keys->old->map);
    }
}

void affected_keys_roll_back(struct affected_keys *keys)
{
    if (keys->saved.is_set) {
        keys->saved.is_set = false;
        elements_drop(keys->notes.root, &keys->intended->map.garbage);
        keys->notes = keys->saved.notes;
        memcpy(keys->flushes, keys->saved.flushes, sizeof keys->flushes);
        forget_places(keys);
        keys->value_moves++;
        savepoint_rollback(&keys->saved.intended, &keys->intended->map);
        savepoint_rollback(&keys->saved.old, &keys->old->map);
    }
}

/* ---- cursors ---- */

void key_cursor_seek(struct key_cursor *cursor, struct key_name key)
{
    (void)encode(key, &cursor->position);
}

/* A cursor that has begun continues after its position. */
static void seek(const struct key_cursor *cursor, const struct elements *elements, struct slice key,
                 struct elements_place *ret_place)
{
    struct element element;
    if (elements_find(elements, key, ret_place) && cursor->has_begun) {
        (void)elements_next(elements, ret_place, &element);
    }
}

static const struct elements *values_of(const struct affected_keys *keys, unsigned database)
{
    return &map_items(&keys->intended->map, database)->elements;
}

static void restore_places(struct key_cursor *cursor, const struct affected_keys *keys)
{
    const struct slice position = buf_slice(&cursor->position);
    if (!cursor->has_begun || cursor->note_moves != keys->note_moves) {
        seek(cursor, &keys->notes, position, &cursor->note_place);
    }
    if (!cursor->has_begun || cursor->value_moves != keys->value_moves) {
        const struct key_name key = position.size > 0 ? decode(position) : (struct key_name){0};
        cursor->database = key.database;
        seek(cursor, values_of(keys, key.database), key.name, &cursor->value_place);
    }
    cursor->has_begun = true;
    cursor->note_moves = keys->note_moves;
    cursor->value_moves = keys->value_moves;
}

/* Returns the next key that may have an implied note. */
static bool peek_value(struct key_cursor *cursor, const struct affected_keys *keys,
                       struct key_name *ret_key)
{
    while (cursor->database < DATABASES) {
        struct element element;
        if (has_implied_notes(keys, cursor->database) &&
            elements_at(values_of(keys, cursor->database), &cursor->value_place, &element)) {
            *ret_key = (struct key_name){cursor->database, element.key};
            return true;
        }
        elements_seek(values_of(keys, ++cursor->database), 0, &cursor->value_place);
    }
    return false;
}

static int compare_keys(struct key_name a, struct key_name b)
{
    return a.database != b.database ? (a.database < b.database ? -1 : 1)
                                    : slice_compare_inline(a.name, b.name);
}

bool key_cursor_next(struct key_cursor *cursor, const struct affected_keys *keys,
                     struct key_name *ret_key, struct key_note *ret_note)
{
    struct element note;
    struct key_name key = {0};
    restore_places(cursor, keys);
    const bool has_note = elements_at(&keys->notes, &cursor->note_place, &note);
    const bool has_value = peek_value(cursor, keys, &key);
    if (!has_note && !has_value) {
        return false;
    }
    const int order = !has_value ? -1 : !has_note ? 1 : compare_keys(decode(note.key), key);
    if (order <= 0) {
        key = decode(note.key);
        unpack(note.value, ret_note);
        (void)elements_next(&keys->notes, &cursor->note_place, &note);
    } else {
        *ret_note = implied_note(keys, key.database);
    }
    if (order >= 0) {
        struct element value;
        (void)elements_next(values_of(keys, key.database), &cursor->value_place, &value);
    }
    *ret_key = decode(encode(key, &cursor->position));
    return true;
}

void key_cursor_done(struct key_cursor *cursor)
{
    buf_done(&cursor->position);
}
