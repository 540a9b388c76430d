/* Appends the noted changes to the change stream. store/feature.h has the contracts. */
#include "store/values/changes.h"
#include "store/values/map.h"
#include "types/stream/stream.h"

enum { NO_DATABASE = -1 };

/* ---- appending ---- */

static struct buf *notes_of(struct map *map)
{
    return &map->journal.sections[JOURNAL_CHANGES];
}

/* Ids must rise, even if a client has added one that is above the revision. */
static void append_notes(struct stream *stream, struct slice notes, uint64_t revision,
                         struct buf *scratch)
{
    for (struct reader reader = reader_of(notes); reader.left > 0;) {
        const struct reader fields = reader_of(reader_sized(&reader));
        struct stream_id id = stream->last;
        if (id.ms < revision) {
            id = (struct stream_id){revision, 0};
        } else if (!stream_id_next(&id)) {
            return;
        }
        stream_append(stream, id, fields, reader_count_sized(fields) / 2, scratch);
    }
}

static void append_to(struct map *map, struct stream *stream)
{
    struct change_notes *changes = &map->changes;
    if (changes->needs_reset || !stream->exists) {
        struct buf reset = {0};
        change_encode(&reset, &(struct change_note){.database = NO_DATABASE, .event = "reset"});
        append_notes(stream, buf_slice(&reset), map->revision, &changes->scratch);
        buf_done(&reset);
    }
    const struct slice notes = buf_slice(notes_of(map));
    if (notes.size > changes->appended) {
        append_notes(stream, slice_after(notes, changes->appended), map->revision,
                     &changes->scratch);
    }
    const struct stream_trim trim = {
        .by = TRIM_LENGTH, .length = (uint64_t)map->settings[SETTING_CHANGES_STREAM_LENGTH].number};
    (void)stream_trim(stream, &trim, &changes->scratch);
    const uint32_t notify = map->notify;
    map->notify = 0; /* Subscribers do not hear of this write. */
    stream_close(map, stream);
    map->notify = notify;
}

/* Keeps the notes, because a rollback to a savepoint needs them again. */
static bool append_new(struct map *map)
{
    struct change_notes *changes = &map->changes;
    if (notes_of(map)->size == changes->appended && !changes->needs_reset) {
        return false;
    }
    struct stream stream;
    map_select(map, 0);
    const bool is_stream = stream_open(map, changes_name(map), &stream);
    if (is_stream) {
        append_to(map, &stream);
    }
    changes->needs_reset = false;
    changes->appended = notes_of(map)->size;
    return is_stream;
}

bool changes_append(struct map *map)
{
    enum { KEPT_SIZE = 64 * 1024 };
    struct change_notes *changes = &map->changes;
    if (notes_of(map)->size == 0 && !changes->needs_reset) {
        return false;
    }
    const bool has_appended = append_new(map);
    changes->appended = 0;
    buf_reset(notes_of(map), KEPT_SIZE);
    return has_appended;
}

/* ---- the name ---- */

static const char *refuse_name(struct map *map, struct slice name)
{
    struct item room;
    map_select(map, 0);
    const struct item *item = name.size == 0 ? NULL : map_find(map, name, &room);
    if (item == NULL) {
        return NULL;
    }
    if ((item->type & ITEM_TYPE) != TYPE_STREAM) {
        return "the key has another type of value than a stream: delete it, or choose another name";
    }
    const struct collection collection = collection_of_item(item, map->time_ms);
    return stream_of(&collection).last.ms > map->revision
               ? "the stream has ids above the cluster's revision: delete it, or choose another "
                 "name"
               : NULL;
}

static void will_rename(struct map *map, struct slice name)
{
    map->changes.is_adoptable = false;
    if (!slice_equal(name, changes_name(map)) && !map->changes.is_fork) {
        if (map_has_change_stream(map)) {
            change_encode(notes_of(map),
                          &(struct change_note){.database = NO_DATABASE, .event = "stop"});
        }
        (void)append_new(map);
        map->changes.needs_reset = name.size > 0;
    }
}

const struct change_stream_hooks change_stream_hooks = {.refuse_name = refuse_name,
                                                        .will_rename = will_rename};
