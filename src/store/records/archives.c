/*
 * The item has, for each archive, the hash of its `place` (u64) and its note
 * (store/encoding/archive_note.c).
 *
 * A second item has, for each damaged archive, the hash of its `place` and a sized text.
 */
#include "store/records/archives.h"

#include "base/amounts.h"
#include "base/codec.h"
#include "base/fixed_text.h"
#include "base/hash.h"
#include "store/commands/arguments.h"
#include "store/records/backups.h"

static struct slice item_key(void)
{
    return slice_of_string("archives");
}

static struct slice damage_key(void)
{
    return slice_of_string("damage");
}

void archives_load(const struct map *map, struct archives *ret_archives)
{
    struct item room;
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, item_key(), &room);
    *ret_archives = (struct archives){0};
    if (item == NULL) {
        return;
    }
    struct codec codec = codec_decoder(item->value);
    while (codec.in.left > 0 && !codec.in.failed && ret_archives->count < ARCHIVES_MAX) {
        const size_t at = ret_archives->count++;
        codec_u64(&codec, &ret_archives->places[at]);
        archive_note_fields(&codec, &ret_archives->notes[at]);
    }
}

/* Returns archives->count if the place has no note. */
static size_t index_of(const struct archives *archives, uint64_t place)
{
    size_t at = 0;
    while (at < archives->count && archives->places[at] != place) {
        at++;
    }
    return at;
}

const struct archive_note *archives_find(const struct archives *archives, struct slice place)
{
    const size_t at = place.size == 0 ? 0 : index_of(archives, hash_bytes(place.data, place.size));
    return at < archives->count ? &archives->notes[at] : NULL;
}

void archives_forget(struct map *map)
{
    backups_delete_item(map, item_key());
    backups_delete_item(map, damage_key());
}

/* ---- KV.BACKUP DAMAGE ---- */

/* Reads the next damage of a place that still has a note. Returns false at the end. */
static bool next_damage(struct reader *list, const struct archives *archives, uint64_t *ret_place,
                        struct slice *ret_text)
{
    while (list->left > 0 && !list->failed) {
        *ret_place = reader_u64(list);
        *ret_text = reader_sized(list);
        if (index_of(archives, *ret_place) < archives->count) {
            return true;
        }
    }
    return false;
}

static struct reader read_damage(const struct map *map, struct item *room)
{
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, damage_key(), room);
    return reader_of(item == NULL ? slice_of(NULL, 0) : item->value);
}

struct slice archives_find_damage(const struct map *map, struct item *room)
{
    struct archives archives;
    archives_load(map, &archives);
    struct reader list = read_damage(map, room);
    uint64_t place;
    struct slice text;
    return next_damage(&list, &archives, &place, &text) ? text : slice_of(NULL, 0);
}

void archives_execute_damage(struct store *store, struct reader *arguments)
{
    const struct slice name = reader_sized(arguments);
    const uint64_t own = hash_bytes(name.data, name.size);
    char printable[ARCHIVE_DAMAGE_SIZE];
    text_copy_printable(printable, sizeof printable, reader_sized(arguments));
    struct archives archives;
    archives_load(&store->map, &archives);
    struct item room;
    struct reader list = read_damage(&store->map, &room);
    struct slice text;
    buf_clear(&store->value);
    for (uint64_t place; next_damage(&list, &archives, &place, &text);) {
        if (place != own) {
            buf_put_u64(&store->value, place);
            buf_put_sized(&store->value, text);
        }
    }
    if (printable[0] != '\0' && index_of(&archives, own) < archives.count) {
        buf_put_u64(&store->value, own);
        buf_put_sized(&store->value, slice_of_string(printable));
    }
    backups_store_item(store, damage_key());
    reply_put_ok(&store->page);
}

/* ---- KV.BACKUP ARCHIVE ---- */

static bool parse_note(struct store *store, struct reader *arguments, struct archive_note *note)
{
    uint64_t *const numbers[] = {&note->every_ms,   &note->position,   &note->first_index,
                                 &note->first_ms,   &note->last_index, &note->last_ms,
                                 &note->complete_ms};
    int64_t number;
    if (!parse_integer(store, reader_sized(arguments), &number)) {
        return false;
    }
    note->chain = (uint64_t)number;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (!parse_integer_from(store, reader_sized(arguments), 0, "ERR value is out of range",
                                &number)) {
            return false;
        }
        *numbers[i] = (uint64_t)number;
    }
    if (note->place[0] == '\0' || note->chain == 0 || note->every_ms == 0 ||
        note->every_ms > BACKUP_TIME_MS_MAX) {
        return fail(store, "ERR an archive needs a place, a chain and an interval");
    }
    /* The revision is never below the index, and every copy of the map has it. */
    if (note->position >= store->map.revision) {
        return fail(store, "ERR the position is after the end of this cluster's log");
    }
    if (note->first_index > note->last_index || note->last_index > note->position ||
        note->first_ms > note->last_ms || note->last_ms > store->map.time_ms) {
        return fail(store, "ERR the restorable range is not within the archived log");
    }
    /* The clock of the server that named the mark may be slightly ahead. */
    note->complete_ms = least(note->complete_ms, store->map.time_ms);
    return true;
}

static void store_notes(struct store *store, struct archives *archives)
{
    buf_clear(&store->value);
    struct codec codec = codec_encoder(&store->value);
    for (size_t i = 0; i < archives->count; i++) {
        codec_u64(&codec, &archives->places[i]);
        archive_note_fields(&codec, &archives->notes[i]);
    }
    backups_store_item(store, item_key());
}

void archives_inherit(struct store *store, struct archives *of_parent, uint64_t index)
{
    for (size_t i = 0; i < of_parent->count; i++) {
        struct archive_note *note = &of_parent->notes[i];
        note->position = index;
        note->first_index = note->first_ms = note->last_index = note->last_ms = 0;
    }
    store_notes(store, of_parent);
}

/* Puts the note into the slot `at`, and moves it to its rank. */
static void save(struct store *store, struct archives *archives, size_t at, uint64_t place,
                 const struct archive_note *note)
{
    for (; at + 1 < archives->count; at++) {
        archives->notes[at] = archives->notes[at + 1];
        archives->places[at] = archives->places[at + 1];
    }
    for (; at > 0 && archives->notes[at - 1].complete_ms <= note->complete_ms; at--) {
        archives->notes[at] = archives->notes[at - 1];
        archives->places[at] = archives->places[at - 1];
    }
    archives->notes[at] = *note;
    archives->places[at] = place;
    store_notes(store, archives);
}

void archives_execute_note(struct store *store, struct reader *arguments)
{
    const struct slice name = reader_sized(arguments);
    struct archive_note note = {0};
    text_copy_printable(note.place, sizeof note.place, name);
    if (!parse_note(store, arguments, &note)) {
        return;
    }
    struct archives archives;
    archives_load(&store->map, &archives);
    const uint64_t place = hash_bytes(name.data, name.size);
    const size_t at = index_of(&archives, place);
    if (at == archives.count) {
        archives.count = least(archives.count + 1, ARCHIVES_MAX);
        save(store, &archives, archives.count - 1, place, &note);
    } else if (archives.notes[at].chain != note.chain ||
               archives.notes[at].position <= note.position) {
        save(store, &archives, at, place, &note);
    }
    reply_put_ok(&store->page);
}
