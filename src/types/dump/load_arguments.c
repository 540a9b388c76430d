#include "types/dump/load.h"

#include "base/limits.h"
#include "base/prefault.h"
#include "types/dump/dump.h"

enum {
    GROUP_SIZE_MAX = LIMIT(32 * 1024, 256)
}; /* of the names of groups and consumers, which may come again */

/* The key counts toward LOAD_PART_SIZE, but an import may replace it with a temporary one. */
STATIC_CHECK((int)COMMAND_SIZE_MAX > (int)LOAD_PART_SIZE + 2 * SHORT_KEY_SIZE_MAX,
             "a call fits a log entry");
STATIC_CHECK((int)COMMAND_SIZE_MAX > (int)VALUE_SIZE_MAX + 2 * GROUP_SIZE_MAX + 2 * KEY_SIZE_MAX,
             "and so does a call with a single element");

static struct slice word_of(enum rdb_kind kind)
{
    return slice_of_string(kind == RDB_KIND_HASH_EXPIRING ? "expiring-hash" : rdb_kind_name(kind));
}

/* Returns NULL for a type that kvapp lacks. */
static const struct load_form *form_of(enum rdb_kind kind)
{
    enum value_type type;
    return load_form_named(word_of(kind), &type);
}

static void put_words(struct load_arguments *load, struct slice mode)
{
    buf_clear(&load->arguments);
    buf_put_sized(&load->arguments, load->words.key);
    buf_put_sized(&load->arguments, mode);
    buf_put_sized(&load->arguments, word_of(load->kind));
    buf_put_sized(&load->arguments, load->words.expiry);
    load->part_count = 0;
}

/* Ends a call, and begins the next one. What follows in a stream may belong to the newest consumer,
 * so that one comes again. */
static bool begin_part(struct load_arguments *load)
{
    if (!load->part(load)) {
        return false;
    }
    put_words(load, slice_of_string("MORE"));
    if (load->group.size > 0) {
        buf_put_sized(&load->arguments, buf_slice(&load->group));
    }
    if (load->consumer.size > 0) {
        buf_put_sized(&load->arguments, buf_slice(&load->consumer));
    }
    return true;
}

static void note_part(struct load_arguments *load, struct slice part)
{
    if (part.data[0] == STREAM_PART_GROUP) {
        buf_set(&load->group, part);
        buf_clear(&load->consumer);
    } else if (part.data[0] == STREAM_PART_CONSUMER) {
        buf_set(&load->consumer, part);
    } else if (part.data[0] != STREAM_PART_PENDING) {
        buf_clear(&load->group);
        buf_clear(&load->consumer);
    }
}

bool load_has_large_elements(enum rdb_kind kind)
{
    const struct load_form *form = form_of(kind);
    return form != NULL && form->large != 0;
}

/* Whether a call can have the element that consists of these strings. */
static bool fits_call(const struct load_arguments *load, const struct slice *strings, size_t count)
{
    if (load->kind == RDB_KIND_STRING) {
        return strings[0].size <= STRING_SIZE_MAX;
    }
    if (load->kind == RDB_KIND_STREAM && strings[0].data[0] != STREAM_PART_ENTRY) {
        return strings[0].size <= GROUP_SIZE_MAX;
    }
    for (size_t i = 0; i < count; i++) {
        if (!load_string_fits(load->form, i, strings[i], MEMBER_SIZE_MAX)) {
            return false;
        }
    }
    return true;
}

/* Returns the size of an element with that of each string, and notes if it is too large. */
static size_t measure(struct load_arguments *load, const struct slice *strings, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += sizeof(uint32_t) + strings[i].size;
    }
    if (!fits_call(load, strings, count)) {
        load->too_large = size > load->too_large ? size : load->too_large;
    }
    return size;
}

static bool take(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct load_arguments *load = CONTAINER_OF(sink, struct load_arguments, sink);
    const size_t size = measure(load, strings, count);
    pause_point(DUMP_ELEMENT_WORK + size);
    if (load->strict != NULL && (load->too_large > 0 || load->strict->skipped > 0)) {
        return false;
    }
    const bool has_expiry = load->kind == RDB_KIND_HASH_EXPIRING && get_u64(strings[2].data) != 0;
    if (load->too_large > 0 || (has_expiry && get_u64(strings[2].data) <= load->now_ms)) {
        return true; /* It is only read. */
    }
    if (load->part_count > 0 &&
        (load->form->is_single || load->arguments.size + size > LOAD_PART_SIZE) &&
        !begin_part(load)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        buf_prefault(&load->arguments, strings[i].size);
        buf_put_sized(&load->arguments, strings[i]);
    }
    if (load->kind == RDB_KIND_STREAM) {
        note_part(load, strings[0]);
    }
    load->count++;
    load->part_count++;
    return true;
}

void load_arguments_begin(struct load_arguments *load)
{
    load->sink.take = take;
    load->form = form_of(load->kind);
    load->count = 0;
    load->too_large = 0;
    buf_clear(&load->group);
    buf_clear(&load->consumer);
    put_words(load, load->words.mode);
}

void load_arguments_done(struct load_arguments *load)
{
    buf_done(&load->arguments);
    buf_done(&load->group);
    buf_done(&load->consumer);
}
