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
    while (size > sizeof(uint64_t) && get_u64(bytes + size - sizeof(uint64_t)) == 0) {
        size -= sizeof(uint64_t);
    }
    const size_t half = sizeof(uint32_t);
    return slice_of(bytes, size > sizeof(uint64_t) && get_u32(bytes + size - half) == 0 ? size - half : size);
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

bool affected_keys_get(struct affected_keys *keys, struct key_name key, struct key_note *ret_note)
{
    struct element element;
    if (!locate(keys, key) || !elements_at(&keys->notes, &keys->known.place, &element)) {
        return false;
    }
    unpack(element.value, ret_note);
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
    }
}

void affected_keys_collect(struct affected_keys *keys)
{
    (void)map_lazy_free_step(&keys->intended->map, SIZE_MAX);
    (void)map_lazy_free_step(&keys->old->map, SIZE_MAX);
}

/* ---- savepoints ---- */

void affected_keys_save(struct affected_keys *keys)
{
    if (!keys->saved.is_set) {
        keys->saved.is_set = true;
        keys->saved.notes = keys->notes;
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
        forget_places(keys);
        savepoint_rollback(&keys->saved.intended, &keys->intended->map);
        savepoint_rollback(&keys->saved.old, &keys->old->map);
    }
}

/* ---- cursors ---- */

void key_cursor_seek(struct key_cursor *cursor, struct key_name key)
{
    (void)encode(key, &cursor->position);
}

bool key_cursor_next(struct key_cursor *cursor, const struct affected_keys *keys,
                     struct key_name *ret_key, struct key_note *ret_note)
{
    struct element element;
    if (!cursor->has_begun || cursor->note_moves != keys->note_moves) {
        if (elements_find(&keys->notes, buf_slice(&cursor->position), &cursor->place) &&
            cursor->has_begun) {
            (void)elements_next(&keys->notes, &cursor->place, &element);
        }
        cursor->has_begun = true;
        cursor->note_moves = keys->note_moves;
    }
    if (!elements_next(&keys->notes, &cursor->place, &element)) {
        return false;
    }
    buf_set(&cursor->position, element.key);
    *ret_key =
        (struct key_name){cursor->position.data[0], slice_after(buf_slice(&cursor->position), 1)};
    unpack(element.value, ret_note);
    return true;
}

void key_cursor_done(struct key_cursor *cursor)
{
    buf_done(&cursor->position);
}
