/* Argument parsers and reply writers that several stream commands share. */
#include "store/executor/drain.h"
#include "store/large_values/large_elements.h"
#include "store/records/follow.h"
#include "types/stream/stream_commands.h"

#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"

#include <errno.h>
#include <stdlib.h>

enum {
    ID_TEXT_SIZE_MAX = 127,
    LIMIT_DEFAULT = 100 * BLOCK_ENTRIES_MAX, /* entries that a rough trim removes at most */
};

/* ---- ids ---- */

/* Parses one of an id's numbers as strtoull does, but rejects negative ones. */
static bool parse_part(const char *text, uint64_t *ret_number)
{
    int64_t number = 0;
    if (number_parse(slice_of_string(text), &number)) {
        *ret_number = (uint64_t)number;
        return number >= 0;
    }
    char *end = NULL;
    errno = 0;
    *ret_number = strtoull(text, &end, 10);
    return errno == 0 && end != text && *end == '\0';
}

/* `ret_has_sequence` is NULL where a "*" is not allowed. */
static bool parse_text(struct slice text, uint64_t missing, struct stream_id *ret_id,
                       bool *ret_has_sequence)
{
    pause_point(PAUSE_COMPARE);
    char room[ID_TEXT_SIZE_MAX + 1];
    struct stream_id id = {.sequence = missing};
    if (text.size == 0 || text.size > ID_TEXT_SIZE_MAX) {
        return false;
    }
    memcpy(room, text.data, text.size);
    room[text.size] = '\0';
    char *dash = strchr(room, '-');
    if (dash != NULL) {
        *dash = '\0';
        if (ret_has_sequence != NULL && strcmp(dash + 1, "*") == 0) {
            *ret_has_sequence = false;
            id.sequence = 0;
        } else if (!parse_part(dash + 1, &id.sequence)) {
            return false;
        }
    }
    if (!parse_part(room, &id.ms)) {
        return false;
    }
    *ret_id = id;
    return true;
}

bool parse_id_text(struct slice text, struct stream_id *ret_id)
{
    return parse_text(text, 0, ret_id, NULL);
}

static bool fail_id(struct store *store)
{
    return fail(store, "ERR Invalid stream ID specified as stream command argument");
}

bool parse_id(struct store *store, struct slice argument, struct stream_id *ret_id)
{
    return parse_text(argument, 0, ret_id, NULL) || fail_id(store);
}

bool parse_new_id(struct store *store, struct slice argument, struct stream_id *ret_id,
                  bool *ret_has_sequence)
{
    *ret_has_sequence = true;
    return parse_text(argument, 0, ret_id, ret_has_sequence) || fail_id(store);
}

bool check_ids(struct store *store, struct reader arguments)
{
    struct stream_id id;
    while (arguments.left > 0) {
        if (!parse_id(store, reader_sized(&arguments), &id)) {
            return false;
        }
    }
    return true;
}

struct stream_id next_checked_id(struct reader *ids)
{
    struct stream_id id = {0};
    (void)parse_id_text(reader_sized(ids), &id);
    return id;
}

/* Parses "-" or "+". */
static bool parse_end_sign(struct slice text, struct stream_id *ret_id)
{
    const char sign = text.size == 1 ? (char)text.data[0] : '\0';
    *ret_id = sign == '+' ? STREAM_ID_MAX : STREAM_ID_ZERO;
    return sign == '+' || sign == '-';
}

bool parse_any_id(struct store *store, struct slice argument, struct stream_id *ret_id)
{
    return parse_end_sign(argument, ret_id) || parse_id(store, argument, ret_id);
}

/* Parses an end of a range. Sets `*ret_is_exclusive` if it begins with a parenthesis. */
static bool parse_range_id(struct store *store, struct slice argument, uint64_t missing,
                           struct stream_id *ret_id, bool *ret_is_exclusive)
{
    *ret_is_exclusive = argument.size > 1 && argument.data[0] == '(';
    if (*ret_is_exclusive) {
        argument = slice_after(argument, 1);
    } else if (parse_end_sign(argument, ret_id)) {
        return true;
    }
    return parse_text(argument, missing, ret_id, NULL) || fail_id(store);
}

bool parse_range_start(struct store *store, struct slice argument, struct stream_id *ret_id)
{
    bool is_exclusive = false;
    return parse_range_id(store, argument, 0, ret_id, &is_exclusive) &&
           (!is_exclusive || stream_id_next(ret_id) ||
            fail(store, "ERR invalid start ID for the interval"));
}

bool parse_range_end(struct store *store, struct slice argument, struct stream_id *ret_id)
{
    bool is_exclusive = false;
    return parse_range_id(store, argument, UINT64_MAX, ret_id, &is_exclusive) &&
           (!is_exclusive || stream_id_previous(ret_id) ||
            fail(store, "ERR invalid end ID for the interval"));
}

/* ---- trimming ---- */

/* Reads "[= | ~] threshold". The sign is the threshold itself if nothing follows it. */
static bool parse_threshold(struct store *store, struct reader *arguments, enum stream_trim_by by,
                            struct stream_trim *trim)
{
    int64_t length = 0;
    if (trim->by != TRIM_NOTHING) {
        return fail(store, "ERR syntax error, MAXLEN and MINID options at the same time are not "
                           "compatible");
    }
    struct slice threshold = reader_sized(arguments);
    const bool has_sign = arguments->left > 0 && threshold.size == 1 &&
                          (threshold.data[0] == '~' || threshold.data[0] == '=');
    trim->is_rough = has_sign && threshold.data[0] == '~';
    threshold = has_sign ? reader_sized(arguments) : threshold;
    trim->by = by;
    if (by == TRIM_ID) {
        return parse_id(store, threshold, &trim->id);
    }
    if (!parse_integer_from(store, threshold, 0, "ERR The MAXLEN argument must be >= 0.",
                            &length)) {
        return false;
    }
    trim->length = (uint64_t)length;
    return true;
}

bool parse_trim_option(struct store *store, struct slice word, struct reader *arguments,
                       struct trim_options *options, bool *ret_is_option)
{
    int64_t limit = 0;
    const bool has_value = arguments->left > 0;
    *ret_is_option = true;
    if (has_value && slice_is_word(word, "maxlen")) {
        return parse_threshold(store, arguments, TRIM_LENGTH, &options->trim);
    }
    if (has_value && slice_is_word(word, "minid")) {
        return parse_threshold(store, arguments, TRIM_ID, &options->trim);
    }
    if (has_value && slice_is_word(word, "limit")) {
        options->has_limit = true;
        const bool is_valid = parse_integer_from(store, reader_sized(arguments), 0,
                                                 "ERR The LIMIT argument must be >= 0.", &limit);
        options->trim.limit = (uint64_t)limit;
        return is_valid;
    }
    *ret_is_option = store->is_newer && options->references == REFERENCES_UNSAID &&
                     references_of(word) != REFERENCES_UNSAID;
    options->references = *ret_is_option ? references_of(word) : options->references;
    return true;
}

bool check_trim_options(struct store *store, struct trim_options *options)
{
    struct stream_trim *trim = &options->trim;
    if (follow_is_source(store) && !trim->is_rough) {
        trim->limit = 0; /* Redis replicates ~ as an exact threshold, but keeps the LIMIT. */
        return true;
    }
    if (trim->limit > 0 && trim->by == TRIM_NOTHING) {
        return fail(store, "ERR syntax error, LIMIT cannot be used without specifying a trimming "
                           "strategy");
    }
    if (options->has_limit && !trim->is_rough) {
        return fail(store, "ERR syntax error, LIMIT cannot be used without the special ~ option");
    }
    if (!options->has_limit && trim->is_rough) {
        trim->limit = LIMIT_DEFAULT;
    }
    return true;
}

/* ---- which requests need newer calls ---- */

/* The producer is the first word that is no other option. */
bool xadd_has_producer(struct reader arguments)
{
    bool is_value = true; /* The first one is the key. */
    while (arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if (is_value) {
            is_value = slice_is_word(word, "~") || slice_is_word(word, "=");
        } else if (slice_is_word(word, "maxlen") || slice_is_word(word, "minid") ||
                   slice_is_word(word, "limit")) {
            is_value = true;
        } else if (!slice_is_word(word, "nomkstream") && references_of(word) == REFERENCES_UNSAID) {
            return slice_is_word(word, "idmp") || slice_is_word(word, "idmpauto");
        }
    }
    return false;
}

/* ---- groups ---- */

bool read_stream(struct store *store, struct slice key, struct stream *ret_stream)
{
    return fits_type(store, stream_read(&store->map, key, ret_stream));
}

bool open_stream(struct store *store, struct slice key, struct stream *ret_stream)
{
    return fits_type(store, stream_open(&store->map, key, ret_stream));
}

bool require_group(struct store *store, const struct stream *stream, struct slice key,
                   struct slice name, struct stream_group *ret_group)
{
    return (stream->exists && group_find(stream, name, ret_group)) ||
           fail_with(store, "NOGROUP No such key '%.*s' or consumer group '%.*s'", SLICE_ARGS(key),
                     SLICE_ARGS(name));
}

bool acknowledge_entry(struct stream *stream, const struct stream_group *group, struct stream_id id)
{
    struct stream_pending pending;
    const bool is_pending = pending_find(stream, group, id, &pending);
    if (is_pending) {
        pending_remove(stream, group, &pending);
    }
    return is_pending;
}

/* ---- replies ---- */

/* The parts of an id may exceed what number_write_before takes. */
static char *write_digits_before(char *end, uint64_t number)
{
    *--end = (char)('0' + number % 10);
    return number < 10 ? end : number_write_before(end, (int64_t)(number / 10));
}

void put_id(struct store *store, struct stream_id id)
{
    char text[2 * 20 + 2];
    char *const end = text + sizeof text;
    char *from = write_digits_before(end, id.sequence);
    *--from = '-';
    from = write_digits_before(from, id.ms);
    reply_put_bytes(&store->page, slice_of(from, (size_t)(end - from)));
}

static void put_id_and_fields(struct store *store, const struct stream *stream,
                              const struct stream_entry *entry)
{
    struct stream_entry rest = *entry;
    put_id(store, entry->id);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2 * entry->field_count);
    for (uint64_t i = 0; i < entry->field_count; i++) {
        struct slice name;
        struct slice value;
        const bool is_small = stream_entry_field(&rest, &name, &value);
        pause_point(name.size / PAUSE_COPIED_BYTES);
        reply_put_bytes(&store->page, name);
        if (is_small) {
            pause_point(value.size / PAUSE_COPIED_BYTES);
            reply_put_bytes(&store->page, value);
        } else {
            put_element_value(store, stream_entry_large_value(stream, &rest));
        }
    }
}

void put_entry_reply(struct store *store, const struct stream *stream,
                     const struct stream_entry *entry)
{
    put_entry_with(store, stream, entry, 0);
}

void put_entry_with(struct store *store, const struct stream *stream,
                    const struct stream_entry *entry, size_t more)
{
    note_new_work(store, WORK_ELEMENT + entry->field_count * 2 * WORK_ELEMENT_READ);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2 + more);
    outline_open(store);
    put_id_and_fields(store, stream, entry);
    outline_close(store, stream->collection.key, slice_of(&entry->id, sizeof entry->id));
}

static void put_outlined_entry(struct store *store, struct slice key, struct slice name)
{
    struct stream stream;
    struct stream_id id;
    struct stream_entry entry;
    memcpy(&id, name.data, sizeof id);
    CHECK(read_stream(store, key, &stream) && stream_find(&stream, id, &entry));
    put_id_and_fields(store, &stream, &entry);
}

void outline_entries(struct store *store)
{
    outline_begin(store, put_outlined_entry);
}

uint64_t put_entries(struct store *store, const struct stream *stream, struct stream_id from,
                     struct stream_id to, uint64_t count, bool is_backward)
{
    struct stream_walk walk;
    struct stream_entry entry;
    uint64_t put = 0;
    const size_t at = reply_open(store, VALUE_ARRAY);
    stream_walk_begin(stream, is_backward ? to : from, is_backward, &walk);
    while ((count == 0 || put < count) && !reply_is_too_large(store) &&
           stream_walk_next(&walk, &entry) && stream_id_compare(entry.id, from) >= 0 &&
           stream_id_compare(entry.id, to) <= 0) {
        put_entry_reply(store, stream, &entry);
        put++;
    }
    reply_close(store, at, put);
    return put;
}

void append_entry(struct store *store, struct stream *stream, struct stream_id id,
                  struct reader fields)
{
    const size_t count = reader_count_sized(fields) / 2;
    if (store->held == NULL && fields.left <= VALUE_SIZE_MAX) {
        stream_append(stream, id, fields, count, &store->value);
        return;
    }
    const size_t inline_max =
        fields.left > ENTRY_INLINE_MAX ? ENTRY_VALUE_INLINE_MAX : VALUE_SIZE_MAX;
    struct element_value *values = memory_new(count, sizeof *values);
    struct reader rest = fields;
    bool has_large = false;
    for (size_t i = 0; i < count; i++) {
        (void)reader_sized(&rest);
        values[i] = large_argument_value(store, reader_sized(&rest), inline_max);
        has_large = has_large || values[i].is_large;
    }
    if (has_large) {
        stream_append_large(stream, id, fields, values, count, &store->value);
    } else {
        stream_append(stream, id, fields, count, &store->value);
    }
    free(values);
}
