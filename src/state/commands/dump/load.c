#include "state/commands/dump/load.h"

#include "base/number.h"
#include "state/commands/call.h"
#include "state/commands/large/large_elements.h"
#include "state/types/hash/hash_fields.h"
#include "state/types/list/list_commands.h"
#include "state/types/sorted_set/sorted_set.h"
#include "state/types/stream/stream_groups.h"
#include "state/values/usage.h"

#include <math.h>

const char load_busy_error[] = "BUSYKEY Target key name already exists.";

enum load_mode { LOAD_NEW, LOAD_REPLACE, LOAD_MORE };

struct load {
    struct slice key;
    enum load_mode mode;
    enum value_type type;
    bool has_expiries; /* of the fields of a hash */
    uint64_t expires_ms;
    struct reader elements;
};

/* ---- arguments ---- */

static bool parse_load_mode(struct slice word, enum load_mode *ret_mode)
{
    *ret_mode = slice_is_word(word, "new")       ? LOAD_NEW
                : slice_is_word(word, "replace") ? LOAD_REPLACE
                                                 : LOAD_MORE;
    return *ret_mode != LOAD_MORE || slice_is_word(word, "more");
}

static bool parse_value_type(struct slice word, enum value_type *ret_type, bool *ret_has_expiries)
{
    *ret_has_expiries = slice_is_word(word, "expiring-hash");
    if (*ret_has_expiries) {
        *ret_type = TYPE_HASH;
        return true;
    }
    for (enum value_type type = TYPE_STRING; type < VALUE_TYPES; type++) {
        if (slice_is_word(word, value_type_name(type))) {
            *ret_type = type;
            return true;
        }
    }
    return false;
}

static bool parse_expires(struct slice word, uint64_t now_ms, uint64_t *ret_ms)
{
    const bool is_relative = word.size > 0 && word.data[0] == '+';
    const struct slice digits = is_relative ? slice_of(word.data + 1, word.size - 1) : word;
    uint64_t ms;
    if (!number_parse_digits(digits, &ms) || ms > INT64_MAX) {
        return false;
    }
    const uint64_t left_ms = INT64_MAX - now_ms;
    *ret_ms = is_relative ? now_ms + (ms < left_ms ? ms : left_ms) : ms;
    return true;
}

bool load_is_continuation(struct reader arguments)
{
    (void)reader_sized(&arguments);
    return slice_is_word(reader_sized(&arguments), "more");
}

bool load_is_string(struct reader arguments)
{
    (void)reader_sized(&arguments); /* the key */
    (void)reader_sized(&arguments); /* the mode */
    return slice_is_word(reader_sized(&arguments), value_type_name(TYPE_STRING));
}

bool load_may_upload_members(struct reader arguments, uint32_t level)
{
    enum value_type type;
    bool has_expiries;
    (void)reader_sized(&arguments); /* the key */
    (void)reader_sized(&arguments); /* the mode */
    if (!parse_value_type(reader_sized(&arguments), &type, &has_expiries)) {
        return false;
    }
    return type == TYPE_SET || type == TYPE_SORTED_SET ||
           ((type == TYPE_HASH || type == TYPE_STREAM) && level >= LEVEL_LARGE_MEMBERS);
}

/* ---- checking the elements ---- */

bool load_entry_fits(struct slice part, size_t member_max)
{
    struct reader fields = reader_of(part);
    (void)reader_bytes(&fields, 1 + STREAM_ID_SIZE);
    return part.size <= VALUE_SIZE_MAX ||
           (part.size <= STRING_SIZE_MAX && part.data[0] == STREAM_PART_ENTRY &&
            stream_fields_fit(fields, member_max));
}

bool load_elements_fit(struct reader arguments, size_t member_max)
{
    enum value_type type;
    bool has_expiries;
    (void)reader_sized(&arguments); /* the key */
    (void)reader_sized(&arguments); /* the mode */
    if (!parse_value_type(reader_sized(&arguments), &type, &has_expiries)) {
        return false;
    }
    (void)reader_sized(&arguments); /* the expiry */
    for (size_t i = 0; arguments.left > 0; i++) {
        const struct slice string = reader_sized(&arguments);
        const bool may_be_large =
            type == TYPE_LIST || (type == TYPE_HASH && i % (has_expiries ? 3 : 2) == 1);
        if (type == TYPE_STREAM ? !load_entry_fits(string, member_max)
                                : string.size > (may_be_large ? STRING_SIZE_MAX : member_max)) {
            return false;
        }
    }
    return true;
}

static double score_of(struct slice bytes)
{
    const uint64_t bits = get_u64(bytes.data);
    double score;
    memcpy(&score, &bits, sizeof score);
    return score == 0 ? 0 : score; /* There is no -0. */
}

static struct stream_id read_id(struct reader *reader)
{
    const uint64_t ms = reader_u64(reader);
    return (struct stream_id){ms, reader_u64(reader)};
}

static bool is_stream_part_sound(struct slice part)
{
    struct reader reader = reader_of(part);
    const uint8_t kind = reader_u8(&reader);
    const struct stream_id id = read_id(&reader);
    switch (kind) {
    case STREAM_PART_ENTRY: {
        const size_t strings = reader_count_sized(reader);
        return !reader.failed && !stream_id_is_zero(id) && strings > 0 && strings % 2 == 0;
    }
    case STREAM_PART_FACTS:
        return !reader.failed && reader.left == STREAM_ID_SIZE + sizeof(uint64_t);
    case STREAM_PART_GROUP:
        return !reader.failed && reader.left >= sizeof(uint64_t);
    case STREAM_PART_CONSUMER:
        return !reader.failed;
    case STREAM_PART_PENDING:
        return !reader.failed && reader.left == 2 * sizeof(uint64_t);
    default:
        return false;
    }
}

static bool are_elements_sound(const struct load *load)
{
    const bool has_pairs = load->type == TYPE_HASH || load->type == TYPE_SORTED_SET;
    const size_t width = load->has_expiries ? 3 : has_pairs ? 2 : 1;
    struct reader reader = load->elements;
    size_t count = 0;
    for (; reader.left > 0; count++) {
        const struct slice string = reader_sized(&reader);
        const bool is_score = load->type == TYPE_SORTED_SET && count % 2 == 1;
        const bool is_expiry = load->has_expiries && count % 3 == 2;
        if ((load->type == TYPE_STREAM && !is_stream_part_sound(string)) ||
            (is_score && (string.size != SCORE_SIZE || isnan(score_of(string)))) ||
            (is_expiry && (string.size != sizeof(uint64_t) || get_u64(string.data) > INT64_MAX))) {
            return false;
        }
    }
    return count > 0 && count % width == 0 && (load->type != TYPE_STRING || count == 1);
}

static bool parse(struct store *store, struct reader *arguments, struct load *ret_load)
{
    struct load load = {.key = reader_sized(arguments)};
    if (!parse_load_mode(reader_sized(arguments), &load.mode) ||
        !parse_value_type(reader_sized(arguments), &load.type, &load.has_expiries) ||
        !parse_expires(reader_sized(arguments), store->map.time_ms, &load.expires_ms)) {
        return fail_syntax(store);
    }
    load.elements = *arguments;
    if (!are_elements_sound(&load) || (load.mode == LOAD_MORE && load.type == TYPE_STRING)) {
        return fail(store, "ERR the elements are not those of such a value");
    }
    *ret_load = load;
    return true;
}

/* ---- adding the elements ---- */

/* Sets fields, but not those that have expired. */
static void add_expiring_fields(struct store *store, struct collection *hash, struct reader *reader)
{
    while (reader->left > 0) {
        const struct slice field = reader_sized(reader);
        const struct slice value = reader_sized(reader);
        const uint64_t expires_ms = get_u64(reader_sized(reader).data);
        if (expires_ms == 0 || expires_ms > map_expiry_time(&store->map)) {
            (void)hash_put(hash, field, field_argument(store, field, value), expires_ms);
        }
    }
}

static void add_elements(struct store *store, struct collection *collection, struct reader *reader)
{
    struct elements *elements = &collection->elements;
    while (reader->left > 0) {
        const struct slice first = reader_sized(reader);
        double before;
        struct elements_place place;
        if (collection->type == TYPE_SORTED_SET) {
            const double score = score_of(reader_sized(reader));
            if (sorted_set_score(collection, first, &before)) {
                sorted_set_change(collection, first, before, score);
            } else {
                sorted_set_add(collection, first, score);
            }
        } else if (collection->type == TYPE_LIST) {
            push_at(collection, RIGHT, element_argument(store, first));
        } else if (collection->type == TYPE_HASH) {
            (void)hash_put(collection, first, field_argument(store, first, reader_sized(reader)),
                           0);
        } else if (!elements_find(elements, first, &place)) {
            elements_insert(elements, &place, &(const struct element){.key = first});
        }
    }
}

static void add_all(struct store *store, struct collection *collection, struct load *load)
{
    if (load->has_expiries) {
        add_expiring_fields(store, collection, &load->elements);
    } else {
        add_elements(store, collection, &load->elements);
    }
}

/* What the next parts of a stream belong to. */
struct stream_loading {
    struct stream stream;
    struct slice group_name; /* without data: there was no group yet */
    struct stream_group group;
    struct stream_consumer consumer; /* number 0: there was none yet */
};

static void add_facts(struct stream *stream, struct reader *reader)
{
    const struct stream_id last = read_id(reader);
    const struct stream_id deleted = read_id(reader);
    const uint64_t added = reader_u64(reader);
    stream->last = stream_id_compare(last, stream->last) > 0 ? last : stream->last;
    stream->max_deleted = stream_id_compare(deleted, stream->last) <= 0 ? deleted : STREAM_ID_ZERO;
    stream->added = added > stream->length && added <= INT64_MAX ? added : stream->length;
}

static void add_group(struct stream_loading *loading, struct reader *reader)
{
    const struct stream_id last = read_id(reader);
    const int64_t entries_read = (int64_t)reader_u64(reader);
    loading->group_name = slice_of(reader->at, reader->left);
    if (!group_find(&loading->stream, loading->group_name, &loading->group)) {
        loading->group = (struct stream_group){.number = ++loading->stream.group_count};
    }
    loading->group.last = last;
    loading->group.entries_read = entries_read < 0 ? ENTRIES_READ_UNKNOWN : entries_read;
    loading->consumer.number = 0;
    group_put(&loading->stream, loading->group_name, &loading->group);
}

static void add_consumer(struct stream_loading *loading, struct reader *reader)
{
    const uint64_t seen_ms = reader_u64(reader);
    (void)reader_u64(reader); /* when it was active */
    if (loading->group_name.data != NULL) {
        loading->consumer = consumer_see(&loading->stream, &loading->group,
                                         slice_of(reader->at, reader->left), seen_ms);
        group_put(&loading->stream, loading->group_name, &loading->group);
    }
}

static void add_pending(struct stream_loading *loading, struct reader *reader)
{
    struct stream_pending pending = {.id = read_id(reader)};
    (void)pending_find(&loading->stream, &loading->group, pending.id, &pending);
    pending.delivered_ms = reader_u64(reader);
    pending.deliveries = reader_u64(reader);
    if (loading->consumer.number != 0) {
        pending_put(&loading->stream, &loading->group, &pending, loading->consumer.number);
    }
}

static void add_entry(struct store *store, struct stream *stream, struct reader *reader)
{
    const struct stream_id id = read_id(reader);
    if (stream_id_compare(id, stream->last) > 0) {
        append_entry(store, stream, id, *reader);
    }
}

/* Adds the parts of a stream. Those that cannot belong to it are left out. */
static void add_stream_parts(struct store *store, struct stream_loading *loading,
                             struct reader *parts)
{
    while (parts->left > 0) {
        struct reader reader = reader_of(reader_sized(parts));
        switch (reader_u8(&reader)) {
        case STREAM_PART_ENTRY:
            add_entry(store, &loading->stream, &reader);
            break;
        case STREAM_PART_FACTS:
            add_facts(&loading->stream, &reader);
            break;
        case STREAM_PART_GROUP:
            add_group(loading, &reader);
            break;
        case STREAM_PART_CONSUMER:
            add_consumer(loading, &reader);
            break;
        default:
            add_pending(loading, &reader);
        }
    }
}

/* ---- the call ---- */

/* Creates the key, which does not exist. */
static void create(struct store *store, struct load *load)
{
    struct map *map = &store->map;
    struct item_place place;
    if (load->type == TYPE_STRING) {
        (void)map_locate(map, load->key, &place);
        store_string(store, &place, load->key, reader_sized(&load->elements), load->expires_ms);
        return;
    }
    if (load->type == TYPE_STREAM) {
        struct stream_loading loading = {.stream = stream_new(load->key)};
        add_stream_parts(store, &loading, &load->elements);
        stream_create(map, &loading.stream, load->expires_ms);
    } else {
        struct collection collection = collection_new(load->type);
        collection.key = load->key;
        add_all(store, &collection, load);
        collection_create(map, &collection, load->expires_ms);
    }
}

/* Adds elements to the value of the key. Its expiry stays. */
static bool extend(struct store *store, struct load *load)
{
    struct item room;
    if (map_find(&store->map, load->key, &room) == NULL) {
        return fail(store, "ERR no such key");
    }
    event_begin(&store->map, "restore", "del", EVENT_GENERIC);
    event_silence(&store->map);
    if (load->type == TYPE_STREAM) {
        struct stream_loading loading = {0};
        if (!fits_type(store, stream_open(&store->map, load->key, &loading.stream))) {
            return false;
        }
        add_stream_parts(store, &loading, &load->elements);
        stream_close(&store->map, &loading.stream);
        return true;
    }
    struct collection collection;
    if (!open_collection(store, load->key, load->type, &collection)) {
        return false;
    }
    add_all(store, &collection, load);
    collection_close(&store->map, &collection);
    return true;
}

/* See load_use. */
static void restore_use(const struct store *store, struct slice key)
{
    const struct map *map = &store->map;
    const int64_t use = (int64_t)store->random;
    if (map->notes_usage) {
        usage_restore(map->usage, map_selected(map), key, use > 0 ? use - 1 : -1,
                      use < 0 ? -1 - use : -1);
    }
}

void execute_load(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct map *map = &store->map;
    struct load load;
    struct item room;
    (void)reply;
    /* Small elements take longer than this, and large ones less. */
    note_new_work(store, 16 * (uint64_t)arguments->left);
    if (!parse(store, arguments, &load)) {
        return;
    }
    if (load.mode == LOAD_MORE) {
        if (extend(store, &load)) {
            restore_use(store, load.key);
            reply_put_ok(&store->page);
        }
        return;
    }
    const struct item *item = map_find(map, load.key, &room);
    if (item != NULL && load.mode == LOAD_NEW) {
        (void)fail(store, load_busy_error);
        return;
    }
    const bool is_past = load.expires_ms != 0 && load.expires_ms <= map_expiry_time(map);
    if (item != NULL) {
        event_begin(map, NULL, is_past ? "del" : NULL, EVENT_GENERIC);
        map_delete(map, item);
    }
    event_begin(map, "restore", "del", EVENT_GENERIC);
    if (!is_past) {
        create(store, &load);
        restore_use(store, load.key);
    }
    reply_put_ok(&store->page);
}
