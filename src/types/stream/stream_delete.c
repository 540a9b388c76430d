/*
 * The commands that remove entries of a stream: XDEL, XDELEX, XACKDEL, and the trimming of XTRIM
 * and XADD. A group refers to an entry until it has read and acknowledged it. An option decides
 * what happens to an entry that is still referenced (enum references).
 */
#include "types/stream/stream_commands.h"

/* ---- references ---- */

enum references references_of(struct slice word)
{
    return slice_is_word(word, "keepref")  ? REFERENCES_KEEP
           : slice_is_word(word, "delref") ? REFERENCES_DELETE
           : slice_is_word(word, "acked")  ? REFERENCES_PROTECT
                                           : REFERENCES_UNSAID;
}

enum reference { UNREFERENCED, PENDING, UNREAD };

static enum reference find_reference(const struct stream *stream, struct stream_id id)
{
    struct record_range groups = groups_of(stream);
    struct stream_group group;
    struct stream_pending pending;
    struct slice name;
    enum reference found = UNREFERENCED;
    while (next_group(&groups, &name, &group)) {
        if (stream_id_compare(group.last, id) < 0) {
            return UNREAD;
        }
        found = found == PENDING || pending_find(stream, &group, id, &pending) ? PENDING : found;
    }
    return found;
}

/* Acknowledges an entry in all groups. Returns whether it was pending in any. */
static bool acknowledge_in_all(struct stream *stream, struct stream_id id)
{
    struct record_range range = groups_of(stream);
    struct buf groups = {0}; /* Copies, since a write ends the walk. */
    struct stream_group group;
    struct slice name;
    bool was_pending = false;
    while (next_group(&range, &name, &group)) {
        buf_append(&groups, &group, sizeof group);
    }
    for (size_t at = 0; at < groups.size; at += sizeof group) {
        memcpy(&group, groups.data + at, sizeof group);
        was_pending = acknowledge_entry(stream, &group, id) || was_pending;
    }
    buf_done(&groups);
    return was_pending;
}

/* Returns the work of removing an entry, for which all groups are asked. */
static uint64_t work_with_groups(const struct stream *stream)
{
    return WORK_ELEMENT * (1 + groups_of(stream).count);
}

/* ---- trimming ---- */

static bool heeds_groups(const struct stream *stream, const struct trim_options *options)
{
    return options->references > REFERENCES_KEEP && options->trim.by != TRIM_NOTHING &&
           groups_of(stream).count > 0;
}

/* Whether the option asks to remove `count` more entries, the last of which has this id. */
static bool is_surplus(const struct stream_trim *trim, uint64_t length, uint64_t count,
                       struct stream_id id)
{
    return trim->by == TRIM_LENGTH ? length - count >= trim->length
                                   : stream_id_compare(id, trim->id) < 0;
}

/* The entries that a trim removes. */
struct choice {
    struct buf ids;  /* struct stream_id */
    uint64_t count;  /* of the ids */
    uint64_t first;  /* So many of them are the first entries of the stream. */
    uint64_t looked; /* entries that were looked at */
};

/* A rough trim only begins with a block that it could remove completely. */
static struct choice choose(const struct stream *stream, const struct trim_options *options)
{
    const struct stream_trim *trim = &options->trim;
    struct choice choice = {0};
    struct stream_walk walk;
    struct stream_entry entry;
    stream_walk_begin(stream, STREAM_ID_ZERO, false, &walk);
    while (stream_walk_next(&walk, &entry)) {
        const uint64_t count = trim->is_rough ? stream_walk_left(&walk) + 1 : 1;
        const struct stream_id last = trim->is_rough ? stream_walk_last(&walk) : entry.id;
        const enum reference reference = options->references == REFERENCES_PROTECT
                                             ? find_reference(stream, entry.id)
                                             : UNREFERENCED;
        if (reference == UNREAD || !is_surplus(trim, stream->length - choice.count, count, last) ||
            (trim->limit > 0 && choice.count + count > trim->limit)) {
            break;
        }
        if (reference == UNREFERENCED) {
            buf_append(&choice.ids, &entry.id, sizeof entry.id);
            choice.first += choice.count++ == choice.looked;
        }
        choice.looked++;
    }
    return choice;
}

uint64_t trim_work(const struct stream *stream, const struct trim_options *options)
{
    if (!heeds_groups(stream, options)) {
        return stream_trim_blocks(stream, &options->trim) * WORK_ELEMENT;
    }
    struct choice choice = choose(stream, options);
    buf_done(&choice.ids);
    return choice.count * work_with_groups(stream) +
           choice.looked * groups_of(stream).count * WORK_ELEMENT_READ;
}

uint64_t trim_entries(struct store *store, struct stream *stream,
                      const struct trim_options *options)
{
    if (!heeds_groups(stream, options)) {
        return stream_trim(stream, &options->trim, &store->value);
    }
    struct choice choice = choose(stream, options);
    const struct stream_trim first = {.by = TRIM_LENGTH, .length = stream->length - choice.first};
    (void)stream_trim(stream, &first, &store->value);
    for (uint64_t i = 0; i < choice.count; i++) {
        struct stream_id id;
        memcpy(&id, choice.ids.data + i * sizeof id, sizeof id);
        if (i >= choice.first) {
            (void)stream_remove(stream, id, &store->value);
        }
        if (options->references == REFERENCES_DELETE) {
            (void)acknowledge_in_all(stream, id);
        }
    }
    buf_done(&choice.ids);
    return choice.count;
}

void execute_xtrim(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct trim_options options = {0};
    struct stream stream;
    while (arguments->left > 0) {
        bool is_option = false;
        if (!parse_trim_option(store, reader_sized(arguments), arguments, &options, &is_option)) {
            return;
        }
        if (!is_option) {
            (void)fail_syntax(store);
            return;
        }
    }
    if (!check_trim_options(store, &options) || !open_stream(store, key, &stream) ||
        !spend_work(store, trim_work(&stream, &options), reply)) {
        return;
    }
    const uint64_t count = trim_entries(store, &stream, &options);
    if (count > 0) {
        stream_close(&store->map, &stream);
    }
    reply_put_integer(&store->page, (int64_t)count);
}

/* ---- single entries ---- */

static bool delete_entry(struct store *store, struct stream *stream, struct stream_id id)
{
    const bool is_deleted = stream_remove(stream, id, &store->value);
    if (is_deleted && stream_id_compare(id, stream->max_deleted) > 0) {
        stream->max_deleted = id;
    }
    return is_deleted;
}

void execute_xdel(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    int64_t count = 0;
    if (!open_stream(store, reader_sized(arguments), &stream) ||
        (stream.exists && !check_ids(store, *arguments))) {
        return;
    }
    while (stream.exists && arguments->left > 0) {
        note_new_work(store, WORK_ELEMENT);
        count += delete_entry(store, &stream, next_checked_id(arguments));
    }
    if (count > 0) {
        stream_close(&store->map, &stream);
    }
    reply_put_integer(&store->page, count);
}

/* An XDELEX or XACKDEL. */
struct deletion {
    struct stream stream;
    const struct stream_group *group; /* of XACKDEL */
    enum references references;
    struct reader ids;
    size_t count;
    bool has_changed;
    bool has_deleted;
};

/* Reads the count and so many ids. */
static bool parse_ids(struct store *store, struct reader *arguments, struct deletion *deletion)
{
    int64_t count = 0;
    if (!parse_count(store, reader_sized(arguments), 1,
                     "ERR Number of IDs must be a positive integer", &count)) {
        return false;
    }
    deletion->count = (size_t)count;
    deletion->ids = take_arguments(arguments, deletion->count);
    return reader_count_sized(deletion->ids) == deletion->count ||
           fail(store, "ERR The `numids` parameter must match the number of arguments");
}

static bool parse_deletion(struct store *store, struct reader *arguments, struct deletion *deletion)
{
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (slice_is_word(word, "ids") && arguments->left > 0) {
            if (!parse_ids(store, arguments, deletion)) {
                return false;
            }
        } else if (deletion->references == REFERENCES_UNSAID &&
                   references_of(word) != REFERENCES_UNSAID) {
            deletion->references = references_of(word);
        } else {
            return fail_syntax(store);
        }
    }
    return true; /* The arity leaves no way without IDS. */
}

enum { NOT_FOUND = -1, DELETED = 1, STILL_REFERENCED = 2 };

/* Returns what the client hears of one id. */
static int delete_one(struct store *store, struct deletion *deletion, struct stream_id id)
{
    struct stream *stream = &deletion->stream;
    if (deletion->group != NULL) {
        if (!acknowledge_entry(stream, deletion->group, id)) {
            return NOT_FOUND;
        }
        deletion->has_changed = true;
    }
    if (deletion->references == REFERENCES_PROTECT && find_reference(stream, id) != UNREFERENCED) {
        return STILL_REFERENCED;
    }
    if (deletion->references == REFERENCES_DELETE && acknowledge_in_all(stream, id)) {
        deletion->has_changed = true;
    }
    const bool is_deleted = delete_entry(store, stream, id);
    deletion->has_deleted = deletion->has_deleted || is_deleted;
    return is_deleted || deletion->group != NULL ? DELETED : NOT_FOUND;
}

/* XDELEX, and XACKDEL, which names a group after the key. */
void execute_xdelex(struct store *store, struct reader *arguments, struct reply *reply)
{
    const bool has_group = store->row->variant == DELETE_IN_GROUP;
    struct stream_group group = {0};
    struct deletion deletion = {.group = has_group ? &group : NULL};
    struct stream *stream = &deletion.stream;
    if (!open_stream(store, reader_sized(arguments), stream)) {
        return;
    }
    const struct slice name = has_group ? reader_sized(arguments) : slice_of(NULL, 0);
    const bool exists = stream->exists && (!has_group || group_find(stream, name, &group));
    if (!parse_deletion(store, arguments, &deletion) ||
        (exists && !check_ids(store, deletion.ids)) ||
        !integers_fit(store, deletion.count, reply) ||
        (exists && deletion.references > REFERENCES_KEEP &&
         !spend_work(store, deletion.count * work_with_groups(stream), reply))) {
        return;
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, deletion.count);
    for (size_t i = 0; i < deletion.count; i++) {
        reply_put_integer(&store->page,
                          exists ? delete_one(store, &deletion, next_checked_id(&deletion.ids))
                                 : NOT_FOUND);
    }
    if (deletion.has_changed || deletion.has_deleted) {
        event_rename(&store->map, deletion.has_deleted ? "xdel" : NULL);
        stream_close(&store->map, stream);
    }
}
