#include "tools/undo/affected_keys.h"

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
        buf_done(&keys->scratch);
    }
    *keys = (struct affected_keys){0};
}

static struct slice encode(struct key_name key, struct buf *out)
{
    buf_clear(out);
    buf_put_u8(out, (uint8_t)key.database);
    buf_append_slice(out, key.name);
    return buf_slice(out);
}

bool affected_keys_get(struct affected_keys *keys, struct key_name key, struct key_note *ret_note)
{
    struct slice value;
    if (!elements_get(&keys->notes, encode(key, &keys->scratch), &value)) {
        return false;
    }
    memcpy(ret_note, value.data, sizeof *ret_note);
    return true;
}

void affected_keys_put(struct affected_keys *keys, struct key_name key, const struct key_note *note)
{
    (void)elements_put(&keys->notes, encode(key, &keys->scratch), slice_of(note, sizeof *note));
    keys->note_writes++;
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
        keys->note_writes++;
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
    if (!cursor->has_begun || cursor->note_writes != keys->note_writes) {
        if (elements_find(&keys->notes, buf_slice(&cursor->position), &cursor->place) &&
            cursor->has_begun) {
            (void)elements_next(&keys->notes, &cursor->place, &element);
        }
        cursor->has_begun = true;
        cursor->note_writes = keys->note_writes;
    }
    if (!elements_next(&keys->notes, &cursor->place, &element)) {
        return false;
    }
    buf_set(&cursor->position, element.key);
    *ret_key =
        (struct key_name){cursor->position.data[0], slice_after(buf_slice(&cursor->position), 1)};
    memcpy(ret_note, element.value.data, sizeof *ret_note);
    return true;
}

void key_cursor_done(struct key_cursor *cursor)
{
    buf_done(&cursor->position);
}
