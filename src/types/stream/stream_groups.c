#include "types/stream/stream_groups.h"

#include "base/assert.h"
#include "store/values/map.h"

#include <endian.h>

/* ---- keys ---- */

/* The fixed part of a key: a kind, up to two numbers, a time, and an id. */
struct record_key {
    uint8_t bytes[INDEX_KEY_SIZE];
    size_t size;
};

static void add_number(struct record_key *key, uint32_t number)
{
    number = htobe32(number);
    memcpy(key->bytes + key->size, &number, sizeof number);
    key->size += sizeof number;
}

static void add_id(struct record_key *key, struct stream_id id)
{
    stream_id_encode(id, key->bytes + key->size);
    key->size += STREAM_ID_SIZE;
}

static struct record_key key_of(enum record_kind kind)
{
    return (struct record_key){.bytes = {(uint8_t)kind}, .size = 1};
}

static struct record_key key_in_group(enum record_kind kind, const struct stream_group *group)
{
    struct record_key key = key_of(kind);
    add_number(&key, group->number);
    return key;
}

static struct record_key pending_key(const struct stream_group *group, struct stream_id id)
{
    struct record_key key = key_in_group(RECORD_PENDING, group);
    add_id(&key, id);
    return key;
}

static struct record_key owned_key(const struct stream_group *group, uint32_t consumer,
                                   struct stream_id id)
{
    struct record_key key = key_in_group(RECORD_OWNED, group);
    add_number(&key, consumer);
    add_id(&key, id);
    return key;
}

static struct record_key index_prefix(const struct stream_group *group)
{
    struct record_key key = key_in_group(RECORD_OWNED, group);
    add_number(&key, 0);
    return key;
}

static struct record_key index_key(const struct stream_group *group, uint64_t ms,
                                   struct stream_id id)
{
    struct record_key key = index_prefix(group);
    add_number(&key, (uint32_t)(ms >> 32));
    add_number(&key, (uint32_t)ms);
    add_id(&key, id);
    return key;
}

uint32_t record_number(struct slice key, size_t offset)
{
    uint32_t number;
    memcpy(&number, key.data + offset, sizeof number);
    return be32toh(number);
}

static struct slice slice_of_key(const struct record_key *key)
{
    return slice_of(key->bytes, key->size);
}

/* Returns a key that ends with a name. The caller frees it. */
static struct buf named_key(const struct record_key *prefix, struct slice name)
{
    struct buf key = {0};
    buf_append_slice(&key, slice_of_key(prefix));
    buf_append_slice(&key, name);
    return key;
}

/* ---- records ---- */

/* Returns the records whose keys begin with the prefix, from `from` on, which begins with it, too.
 */
static struct record_range range_of(const struct elements *records, const struct record_key *prefix,
                                    const struct record_key *from)
{
    struct record_range range = {.records = records, .prefix_size = prefix->size};
    struct record_key end = *prefix;
    struct elements_place place;
    while (end.bytes[end.size - 1] == UINT8_MAX) { /* A kind is never that large. */
        end.size--;
    }
    end.bytes[end.size - 1]++;
    (void)elements_find(records, slice_of_key(&end), &place);
    const uint64_t end_rank = elements_rank(records, &place);
    (void)elements_find(records, slice_of_key(from), &range.place);
    range.count = end_rank - elements_rank(records, &range.place);
    return range;
}

static void remove_all(struct elements *records, const struct record_key *prefix)
{
    const struct record_range range = range_of(records, prefix, prefix);
    elements_remove_range(records, elements_rank(records, &range.place), range.count);
}

static bool next_record(struct record_range *range, struct element *ret_element)
{
    if (range->count == 0) {
        return false;
    }
    range->count--;
    return elements_next(range->records, &range->place, ret_element);
}

/* ---- groups ---- */

static struct stream_group decode_group(struct slice value)
{
    struct reader reader = reader_of(value);
    struct stream_group group;
    group.number = reader_u32(&reader);
    group.consumer_count = reader_u32(&reader);
    group.last = stream_id_read(&reader);
    group.entries_read = (int64_t)reader_u64(&reader);
    group.has_index = reader.left > 0;
    return group;
}

bool group_find(const struct stream *stream, struct slice name, struct stream_group *ret_group)
{
    const struct record_key prefix = key_of(RECORD_GROUP);
    struct buf key = named_key(&prefix, name);
    struct slice value;
    const bool exists = elements_get(&stream->collection.members, buf_slice(&key), &value);
    buf_done(&key);
    if (exists) {
        *ret_group = decode_group(value);
    }
    return exists;
}

void group_put(struct stream *stream, struct slice name, const struct stream_group *group)
{
    const struct record_key prefix = key_of(RECORD_GROUP);
    struct buf key = named_key(&prefix, name);
    uint8_t value[GROUP_VALUE_SIZE + 1];
    put_u32(value, group->number);
    put_u32(value + 4, group->consumer_count);
    put_u64(value + 8, group->last.ms);
    put_u64(value + 16, group->last.sequence);
    put_u64(value + 24, (uint64_t)group->entries_read);
    value[GROUP_VALUE_SIZE] = 1;
    (void)elements_put(&stream->collection.members, buf_slice(&key),
                       slice_of(value, group->has_index ? sizeof value : GROUP_VALUE_SIZE));
    buf_done(&key);
}

void group_remove(struct stream *stream, struct slice name, const struct stream_group *group)
{
    const struct record_key group_prefix = key_of(RECORD_GROUP);
    struct buf key = named_key(&group_prefix, name);
    (void)elements_delete(&stream->collection.members, buf_slice(&key));
    buf_done(&key);
    for (enum record_kind kind = RECORD_CONSUMER; kind <= RECORD_OWNED; kind++) {
        const struct record_key prefix = key_in_group(kind, group);
        remove_all(&stream->collection.members, &prefix);
    }
}

/* ---- how far a group is ---- */

/* Whether XDEL may have removed an entry from this id on, which is not before all others. */
static bool has_gap(const struct stream *stream, struct stream_id from)
{
    return stream->length > 0 && !stream_id_is_zero(stream->max_deleted) &&
           stream_id_compare(from, stream->max_deleted) <= 0 &&
           stream_id_compare(stream_first(stream), stream->max_deleted) <= 0;
}

/* Returns how many entries were added up to this one, or ENTRIES_READ_UNKNOWN. Entries only count
 * from the first one on if none of them was deleted. */
static int64_t stream_count_up_to(const struct stream *stream, struct stream_id id)
{
    const int order = stream_id_compare(id, stream->last);
    if (stream->added == 0) {
        return 0;
    }
    if (order == 0 || (order < 0 && stream->length == 0)) {
        return (int64_t)stream->added;
    }
    const struct stream_id first = stream_first(stream);
    const bool is_whole =
        stream_id_is_zero(stream->max_deleted) || stream_id_compare(stream->max_deleted, first) < 0;
    const int order_first = stream_id_compare(id, first);
    if (order > 0 || !is_whole || order_first > 0) {
        return ENTRIES_READ_UNKNOWN;
    }
    return (int64_t)(stream->added - stream->length + (order_first == 0));
}

void group_advance(const struct stream *stream, struct stream_group *group, struct stream_id id)
{
    if (group->entries_read != ENTRIES_READ_UNKNOWN && !has_gap(stream, id)) {
        group->entries_read = (int64_t)((uint64_t)group->entries_read + 1); /* It may wrap. */
    } else if (stream->added > 0) {
        group->entries_read = stream_count_up_to(stream, id);
    }
    group->last = id;
}

void group_skip_removed(const struct stream *stream, struct stream_group *group)
{
    if (has_gap(stream, group->last) || stream->added > INT64_MAX) {
        group->entries_read = ENTRIES_READ_UNKNOWN;
    } else if (stream->length == 0 || stream_id_compare(group->last, stream_first(stream)) < 0) {
        group->entries_read = (int64_t)(stream->added - stream->length);
    }
}

bool group_lag(const struct stream *stream, const struct stream_group *group, int64_t *ret_lag)
{
    const bool is_known =
        group->entries_read != ENTRIES_READ_UNKNOWN && !has_gap(stream, group->last);
    const int64_t read = is_known ? group->entries_read : stream_count_up_to(stream, group->last);
    *ret_lag = stream->added == 0 ? 0 : (int64_t)(stream->added - (uint64_t)read);
    return stream->added == 0 || read != ENTRIES_READ_UNKNOWN;
}

/* ---- consumers ---- */

static struct stream_consumer decode_consumer(struct slice value)
{
    struct reader reader = reader_of(value);
    const uint32_t number = reader_u32(&reader);
    const uint64_t seen_ms = reader_u64(&reader);
    const uint64_t active_ms = reader.left > 0 ? reader_u64(&reader) : seen_ms;
    return (struct stream_consumer){
        .number = number, .seen_ms = seen_ms, .active_ms = (int64_t)active_ms};
}

bool consumer_find(const struct stream *stream, const struct stream_group *group, struct slice name,
                   struct stream_consumer *ret_consumer)
{
    const struct record_key prefix = key_in_group(RECORD_CONSUMER, group);
    struct buf key = named_key(&prefix, name);
    struct slice value;
    const bool exists = elements_get(&stream->collection.members, buf_slice(&key), &value);
    buf_done(&key);
    if (exists) {
        *ret_consumer = decode_consumer(value);
    }
    return exists;
}

static struct record_key name_key(const struct stream_group *group, uint32_t number)
{
    struct record_key key = key_in_group(RECORD_NAME, group);
    add_number(&key, number);
    return key;
}

static struct stream_consumer find_or_number(struct stream *stream, struct stream_group *group,
                                             struct slice name)
{
    struct stream_consumer consumer = {.active_ms = NEVER_ACTIVE};
    if (!consumer_find(stream, group, name, &consumer)) {
        consumer.number = ++group->consumer_count;
        const struct record_key key = name_key(group, consumer.number);
        (void)elements_put(&stream->collection.members, slice_of_key(&key), name);
    }
    return consumer;
}

static void consumer_put(const struct map *map, struct stream *stream,
                         const struct stream_group *group, struct slice name,
                         const struct stream_consumer *consumer)
{
    const struct record_key prefix = key_in_group(RECORD_CONSUMER, group);
    struct buf key = named_key(&prefix, name);
    uint8_t value[20];
    put_u32(value, consumer->number);
    put_u64(value + 4, consumer->seen_ms);
    put_u64(value + 12, (uint64_t)consumer->active_ms);
    const bool has_active =
        map_is_redis_8(map) && (uint64_t)consumer->active_ms != consumer->seen_ms;
    (void)elements_put(&stream->collection.members, buf_slice(&key),
                       slice_of(value, has_active ? sizeof value : 12));
    buf_done(&key);
}

struct stream_consumer consumer_see(const struct map *map, struct stream *stream,
                                    struct stream_group *group, struct slice name, bool is_active)
{
    struct stream_consumer consumer = find_or_number(stream, group, name);
    consumer.seen_ms = map->time_ms;
    consumer.active_ms = is_active ? (int64_t)map->time_ms : consumer.active_ms;
    consumer_put(map, stream, group, name, &consumer);
    return consumer;
}

struct stream_consumer consumer_load(const struct map *map, struct stream *stream,
                                     struct stream_group *group, struct slice name,
                                     uint64_t seen_ms, int64_t active_ms)
{
    struct stream_consumer consumer = find_or_number(stream, group, name);
    consumer.seen_ms = seen_ms;
    consumer.active_ms = active_ms;
    consumer_put(map, stream, group, name, &consumer);
    return consumer;
}

void consumer_remove(struct stream *stream, const struct stream_group *group, struct slice name,
                     const struct stream_consumer *consumer)
{
    struct elements *records = &stream->collection.members;
    for (;;) {
        struct record_range range = pending_of(stream, group, consumer->number, STREAM_ID_ZERO);
        struct stream_pending pending;
        if (!next_pending(stream, group, &range, &pending)) {
            break;
        }
        pending_remove(stream, group, &pending);
    }
    const struct record_key prefix = key_in_group(RECORD_CONSUMER, group);
    struct buf key = named_key(&prefix, name);
    (void)elements_delete(records, buf_slice(&key));
    buf_done(&key);
    const struct record_key number = name_key(group, consumer->number);
    (void)elements_delete(records, slice_of_key(&number));
}

bool consumer_find_name(const struct stream *stream, const struct stream_group *group,
                        uint32_t number, struct slice *ret_name)
{
    const struct record_key key = name_key(group, number);
    return elements_get(&stream->collection.members, slice_of_key(&key), ret_name);
}

struct slice consumer_name(const struct stream *stream, const struct stream_group *group,
                           uint32_t number)
{
    struct slice name;
    CHECK(consumer_find_name(stream, group, number, &name));
    return name;
}

/* ---- pending entries ---- */

static struct stream_pending decode_pending(struct stream_id id, struct slice value)
{
    struct reader reader = reader_of(value);
    struct stream_pending pending = {.id = id};
    pending.consumer = reader_u32(&reader);
    pending.delivered_ms = reader_u64(&reader);
    pending.deliveries = reader_u64(&reader);
    return pending;
}

bool pending_find(const struct stream *stream, const struct stream_group *group,
                  struct stream_id id, struct stream_pending *ret_pending)
{
    const struct record_key key = pending_key(group, id);
    struct slice value;
    if (!elements_get(&stream->collection.members, slice_of_key(&key), &value)) {
        return false;
    }
    *ret_pending = decode_pending(id, value);
    return true;
}

void pending_index(struct stream *stream, const struct stream_group *group,
                   const struct stream_pending *pending)
{
    const struct record_key key = index_key(group, pending->delivered_ms, pending->id);
    (void)elements_put(&stream->collection.members, slice_of_key(&key), slice_of(NULL, 0));
}

void pending_unindex(struct stream *stream, const struct stream_group *group,
                     const struct stream_pending *pending)
{
    const struct record_key key = index_key(group, pending->delivered_ms, pending->id);
    (void)elements_delete(&stream->collection.members, slice_of_key(&key));
}

void pending_put(struct stream *stream, const struct stream_group *group,
                 const struct stream_pending *pending, uint32_t consumer)
{
    struct elements *records = &stream->collection.members;
    if (group->has_index) {
        struct stream_pending old;
        if (pending->consumer != 0 && pending_find(stream, group, pending->id, &old)) {
            pending_unindex(stream, group, &old);
        }
        pending_index(stream, group, pending);
    }
    if (pending->consumer != consumer) {
        const struct record_key before = owned_key(group, pending->consumer, pending->id);
        const struct record_key after = owned_key(group, consumer, pending->id);
        if (pending->consumer != 0) {
            CHECK(elements_delete(records, slice_of_key(&before)));
        }
        (void)elements_put(records, slice_of_key(&after), slice_of(NULL, 0));
    }
    const struct record_key key = pending_key(group, pending->id);
    uint8_t value[20];
    put_u32(value, consumer);
    put_u64(value + 4, pending->delivered_ms);
    put_u64(value + 12, pending->deliveries);
    (void)elements_put(records, slice_of_key(&key), slice_of(value, sizeof value));
}

void pending_remove(struct stream *stream, const struct stream_group *group,
                    const struct stream_pending *pending)
{
    const struct record_key key = pending_key(group, pending->id);
    const struct record_key owned = owned_key(group, pending->consumer, pending->id);
    CHECK(elements_delete(&stream->collection.members, slice_of_key(&key)));
    CHECK(elements_delete(&stream->collection.members, slice_of_key(&owned)));
    if (group->has_index) {
        pending_unindex(stream, group, pending);
    }
}

/* ---- walking ---- */

struct record_range groups_of(const struct stream *stream)
{
    const struct record_key prefix = key_of(RECORD_GROUP);
    return range_of(&stream->collection.members, &prefix, &prefix);
}

struct record_range consumers_of(const struct stream *stream, const struct stream_group *group)
{
    const struct record_key prefix = key_in_group(RECORD_CONSUMER, group);
    return range_of(&stream->collection.members, &prefix, &prefix);
}

struct record_range pending_of(const struct stream *stream, const struct stream_group *group,
                               uint32_t consumer, struct stream_id from)
{
    struct record_key prefix = key_in_group(consumer == 0 ? RECORD_PENDING : RECORD_OWNED, group);
    if (consumer != 0) {
        add_number(&prefix, consumer);
    }
    struct record_key first = prefix;
    add_id(&first, from);
    return range_of(&stream->collection.members, &prefix, &first);
}

struct record_range pending_by_time(const struct stream *stream, const struct stream_group *group,
                                    uint64_t from_ms)
{
    const struct record_key prefix = index_prefix(group);
    const struct record_key first = index_key(group, from_ms, STREAM_ID_ZERO);
    return range_of(&stream->collection.members, &prefix, &first);
}

/* Returns what is behind the prefix of the range. */
static struct slice rest_of_key(const struct record_range *range, const struct element *element)
{
    return slice_of(element->key.data + range->prefix_size, element->key.size - range->prefix_size);
}

bool next_key(struct record_range *range, struct slice *ret_rest)
{
    struct element element;
    const bool exists = next_record(range, &element);
    if (exists) {
        *ret_rest = rest_of_key(range, &element);
    }
    return exists;
}

bool next_group(struct record_range *range, struct slice *ret_name, struct stream_group *ret_group)
{
    struct element element;
    if (!next_record(range, &element)) {
        return false;
    }
    *ret_name = rest_of_key(range, &element);
    *ret_group = decode_group(element.value);
    return true;
}

bool next_consumer(struct record_range *range, struct slice *ret_name,
                   struct stream_consumer *ret_consumer)
{
    struct element element;
    if (!next_record(range, &element)) {
        return false;
    }
    *ret_name = rest_of_key(range, &element);
    *ret_consumer = decode_consumer(element.value);
    return true;
}

bool next_pending(const struct stream *stream, const struct stream_group *group,
                  struct record_range *range, struct stream_pending *ret_pending)
{
    struct element element;
    if (!next_record(range, &element)) {
        return false;
    }
    const struct stream_id id = stream_id_decode(slice_end(element.key) - STREAM_ID_SIZE);
    if (element.value.size == 0) {
        CHECK(pending_find(stream, group, id, ret_pending));
    } else {
        *ret_pending = decode_pending(id, element.value);
    }
    return true;
}
