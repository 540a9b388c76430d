/*
 * Checks every invariant that commands rely on in a stream from a snapshot, which may be damaged.
 * Tests also run these checks on streams that commands have built.
 */
#include "types/stream/stream_groups.h"
#include "types/stream/stream_producers.h"

#include <stdlib.h>

enum {
    CONSUMER_VALUE_SIZE = 12,
    ACTIVE_CONSUMER_VALUE_SIZE = 20,
    PENDING_VALUE_SIZE = 20,
    IN_GROUP = 1 + sizeof(uint32_t), /* size of a key up to the group's number */
};

/* ---- entries ---- */

/* Whether each large value of an entry has a record of its own. Adds their number to `*count`. */
static bool count_large_values(const struct stream *stream, struct stream_entry entry,
                               uint64_t *count)
{
    for (uint64_t i = 0; i < entry.field_count; i++) {
        struct slice name;
        struct slice value;
        if (!stream_entry_field(&entry, &name, &value)) {
            if (!stream_entry_large_value(stream, &entry).is_large) {
                return false;
            }
            (*count)++;
        }
    }
    return true;
}

/* Whether all ids rise, and the entries are as many as the facts say. */
static bool are_entries_sound(const struct stream *stream, uint64_t *large_count)
{
    const struct elements *elements = &stream->collection.elements;
    struct elements_place place;
    struct element block;
    struct stream_entry entries[BLOCK_ENTRIES_MAX];
    struct stream_id last = {0};
    uint64_t length = 0;
    elements_seek(elements, 0, &place);
    while (elements_next(elements, &place, &block)) {
        const size_t count = stream_block_read(&block, entries);
        if (count == 0 || stream_id_compare(stream_id_decode(block.key.data), last) <= 0) {
            return false;
        }
        for (size_t i = 0; i < count; i++) {
            if (entries[i].field_count == 0 || stream_id_compare(entries[i].id, last) <= 0 ||
                !count_large_values(stream, entries[i], large_count)) {
                return false;
            }
            last = entries[i].id;
        }
        length += count;
    }
    return length == stream->length && stream_id_compare(last, stream->last) <= 0;
}

/* ---- records ---- */

/* Whether a record belongs to a consumer whose name has this number. */
static bool has_consumer(const struct stream *stream, const struct stream_group *group,
                         uint32_t number)
{
    struct slice name;
    struct stream_consumer consumer;
    return number != 0 && consumer_find_name(stream, group, number, &name) &&
           consumer_find(stream, group, name, &consumer) && consumer.number == number;
}

static bool is_pending_sound(const struct stream *stream, const struct stream_group *group,
                             const struct element *record)
{
    struct stream_pending pending;
    if (record->key.size != IN_GROUP + STREAM_ID_SIZE || record->value.size != PENDING_VALUE_SIZE ||
        !pending_find(stream, group, stream_id_decode(record->key.data + IN_GROUP), &pending)) {
        return false;
    }
    struct record_range owned = pending_of(stream, group, pending.consumer, pending.id);
    struct slice id;
    return has_consumer(stream, group, pending.consumer) && next_key(&owned, &id) &&
           slice_equal(id, slice_of(record->key.data + IN_GROUP, STREAM_ID_SIZE));
}

static bool is_owned_sound(const struct stream *stream, const struct stream_group *group,
                           const struct element *record)
{
    const size_t id_at = IN_GROUP + sizeof(uint32_t);
    struct stream_pending pending;
    return record->key.size == id_at + STREAM_ID_SIZE && record->value.size == 0 &&
           pending_find(stream, group, stream_id_decode(record->key.data + id_at), &pending) &&
           pending.consumer == record_number(record->key, IN_GROUP);
}

static bool is_indexed_sound(const struct stream *stream, const struct stream_group *group,
                             const struct element *record)
{
    const struct slice key = record->key;
    struct stream_pending pending;
    return record_number(key, IN_GROUP) == 0 && record->value.size == 0 &&
           pending_find(stream, group, stream_id_decode(slice_end(key) - STREAM_ID_SIZE),
                        &pending) &&
           record_number(key, IN_GROUP + 4) == pending.delivered_ms >> 32 &&
           record_number(key, IN_GROUP + 8) == (uint32_t)pending.delivered_ms;
}

/* Whether a record of a group is sound. `group` has only its number. */
static bool is_record_sound(const struct stream *stream, const struct stream_group *group,
                            const struct element *record)
{
    struct slice name;
    struct stream_consumer consumer;
    switch (record->key.data[0]) {
    case RECORD_CONSUMER:
        name = slice_of(record->key.data + IN_GROUP, record->key.size - IN_GROUP);
        return (record->value.size == CONSUMER_VALUE_SIZE ||
                record->value.size == ACTIVE_CONSUMER_VALUE_SIZE) &&
               consumer_find(stream, group, name, &consumer) &&
               has_consumer(stream, group, consumer.number);
    case RECORD_NAME:
        return record->key.size == IN_GROUP + sizeof(uint32_t) &&
               has_consumer(stream, group, record_number(record->key, IN_GROUP));
    case RECORD_PENDING:
        return is_pending_sound(stream, group, record);
    case RECORD_OWNED:
        return (record_is_of_index(record->key) ? is_indexed_sound : is_owned_sound)(stream, group,
                                                                                     record);
    default:
        return false;
    }
}

/* ---- groups ---- */

static int compare_numbers(const void *a, const void *b)
{
    const uint32_t left = *(const uint32_t *)a;
    const uint32_t right = *(const uint32_t *)b;
    return (left > right) - (left < right);
}

/* Collects the numbers of all groups in order. Returns false if a group is damaged. */
static bool read_groups(const struct stream *stream, struct buf *numbers)
{
    struct record_range range = groups_of(stream);
    struct slice name;
    struct stream_group group;
    while (next_group(&range, &name, &group)) {
        struct record_range consumers = consumers_of(stream, &group);
        struct stream_consumer consumer;
        while (next_consumer(&consumers, &name, &consumer)) {
            if (consumer.number > group.consumer_count) {
                return false;
            }
        }
        if (group.number == 0 || group.number > stream->group_count ||
            (!group.has_index && pending_by_time(stream, &group, 0).count > 0)) {
            return false;
        }
        buf_append(numbers, &group.number, sizeof group.number);
    }
    const size_t count = numbers->size / sizeof(uint32_t);
    if (count > 0) {
        qsort(numbers->data, count, sizeof(uint32_t), compare_numbers);
    }
    for (size_t i = 1; i < count; i++) {
        if (memcmp(numbers->data + i * 4, numbers->data + i * 4 - 4, 4) == 0) {
            return false;
        }
    }
    return true;
}

static bool are_records_sound(const struct stream *stream, const struct buf *numbers,
                              uint64_t large_count)
{
    const struct elements *records = &stream->collection.members;
    struct elements_place place;
    struct element record;
    elements_seek(records, 1, &place); /* behind the facts */
    while (elements_next(records, &place, &record)) {
        if (record.is_large) {
            large_count--;
            continue;
        }
        if (record.key.data[0] == RECORD_FACTS) {
            if (!message_record_is_sound(&record)) {
                return false;
            }
            continue;
        }
        if (record.key.data[0] == RECORD_GROUP) {
            if (record.value.size != GROUP_VALUE_SIZE &&
                record.value.size != GROUP_VALUE_SIZE + 1) {
                return false;
            }
            continue;
        }
        if (record.key.size < IN_GROUP) {
            return false;
        }
        const struct stream_group group = {.number = record_number(record.key, 1)};
        if (numbers->size == 0 ||
            bsearch(&group.number, numbers->data, numbers->size / sizeof(uint32_t),
                    sizeof(uint32_t), compare_numbers) == NULL ||
            !is_record_sound(stream, &group, &record)) {
            return false;
        }
    }
    return large_count == 0;
}

bool stream_is_sound(const struct collection *collection)
{
    struct stream stream = {.collection = *collection};
    struct elements_place place;
    struct element facts;
    uint64_t large_count = 0;
    elements_seek(&collection->members, 0, &place);
    if (!elements_next(&collection->members, &place, &facts) || facts.key.size != 1 ||
        facts.is_large || facts.key.data[0] != RECORD_FACTS ||
        !stream_facts_read(facts.value, &stream) || !are_entries_sound(&stream, &large_count)) {
        return false;
    }
    struct buf numbers = {0};
    const bool is_sound =
        read_groups(&stream, &numbers) && are_records_sound(&stream, &numbers, large_count);
    buf_done(&numbers);
    return is_sound;
}
