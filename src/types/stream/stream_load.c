/* Loads a stream with KV.LOAD. types/rdb/value.h describes the parts. */
#include "store/large_values/large_elements.h"
#include "types/stream/stream_commands.h"
#include "types/stream/stream_kind.h"

bool stream_part_fits(struct slice part, size_t member_max)
{
    struct reader fields = reader_of(part);
    (void)reader_bytes(&fields, 1 + STREAM_ID_SIZE);
    return part.size <= VALUE_SIZE_MAX ||
           (part.size <= STRING_SIZE_MAX && part.data[0] == STREAM_PART_ENTRY &&
            stream_fields_fit(fields, member_max));
}

bool stream_part_is_valid(size_t, struct slice part)
{
    struct reader reader = reader_of(part);
    const uint8_t kind = reader_u8(&reader);
    const struct stream_id id = stream_id_read(&reader);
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
    case STREAM_PART_WINDOW:
        return !reader.failed && reader.left == 0 && id.ms >= 1 && id.ms <= WINDOW_SECONDS_MAX &&
               id.sequence >= 1 && id.sequence <= WINDOW_COUNT_MAX;
    case STREAM_PART_MESSAGE:
        return reader_sized(&reader).size > 0 && !reader.failed && reader.left > 0;
    default:
        return false;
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
    const struct stream_id last = stream_id_read(reader);
    const struct stream_id deleted = stream_id_read(reader);
    const uint64_t added = reader_u64(reader);
    stream->last = stream_id_compare(last, stream->last) > 0 ? last : stream->last;
    stream->max_deleted = stream_id_compare(deleted, stream->last) <= 0 ? deleted : STREAM_ID_ZERO;
    stream->added = added > stream->length && added <= INT64_MAX ? added : stream->length;
}

static void add_group(struct stream_loading *loading, struct reader *reader)
{
    const struct stream_id last = stream_id_read(reader);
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

static void add_consumer(const struct map *map, struct stream_loading *loading,
                         struct reader *reader)
{
    const uint64_t seen_ms = reader_u64(reader);
    const int64_t active_ms = (int64_t)reader_u64(reader);
    if (loading->group_name.data != NULL) {
        loading->consumer = consumer_load(map, &loading->stream, &loading->group,
                                          slice_of(reader->at, reader->left), seen_ms, active_ms);
        group_put(&loading->stream, loading->group_name, &loading->group);
    }
}

static void add_pending(struct stream_loading *loading, struct reader *reader)
{
    struct stream_pending pending = {.id = stream_id_read(reader)};
    (void)pending_find(&loading->stream, &loading->group, pending.id, &pending);
    pending.delivered_ms = reader_u64(reader);
    pending.deliveries = reader_u64(reader);
    if (loading->consumer.number != 0) {
        pending_put(&loading->stream, &loading->group, &pending, loading->consumer.number);
    }
}

static void add_entry(struct store *store, struct stream *stream, struct reader *reader)
{
    const struct stream_id id = stream_id_read(reader);
    if (stream_id_compare(id, stream->last) > 0) {
        append_entry(store, stream, id, *reader);
    }
}

static void add_window(struct stream *stream, struct reader *reader)
{
    const uint32_t seconds = (uint32_t)reader_u64(reader);
    message_window_put(stream, (struct message_window){seconds, (uint32_t)reader_u64(reader)});
}

static void add_message(struct store *store, struct stream *stream, struct reader *reader)
{
    const struct stream_id id = stream_id_read(reader);
    struct idempotence ids = {.producer = reader_sized(reader)};
    ids.message = slice_of(reader->at, reader->left);
    const struct stream_message message = message_of_copy(store, &ids);
    message_put(stream, &message, id, store->map.time_ms);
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
            add_consumer(&store->map, loading, &reader);
            break;
        case STREAM_PART_WINDOW:
            add_window(&loading->stream, &reader);
            break;
        case STREAM_PART_MESSAGE:
            add_message(store, &loading->stream, &reader);
            break;
        default:
            add_pending(loading, &reader);
        }
    }
}

bool stream_load(struct store *store, struct load *load)
{
    struct stream_loading loading = {0};
    if (load->mode != LOAD_MORE) {
        loading.stream = stream_new(load->key);
        add_stream_parts(store, &loading, &load->elements);
        stream_create(&store->map, &loading.stream, load->expires_ms);
        return true;
    }
    if (!fits_type(store, stream_open(&store->map, load->key, &loading.stream))) {
        return false;
    }
    add_stream_parts(store, &loading, &load->elements);
    stream_close(&store->map, &loading.stream);
    return true;
}
