#include "state/types/stream/stream_producers.h"

#include "state/types/stream/stream_groups.h"

enum message_record { WINDOW, BY_MESSAGE, BY_PRODUCER, BY_AGE, MESSAGE_RECORDS };

enum {
    PREFIX_SIZE = 2,
    PART_SIZE = MESSAGE_DIGEST_SIZE,
    WINDOW_SIZE = 8,
    EXPIRED_PER_PUT = 4,
};

STATIC_CHECK((int)PART_SIZE == (int)STREAM_ID_SIZE, "all parts of a key have the same size");

/* ---- keys ---- */

struct message_key {
    uint8_t bytes[PREFIX_SIZE + 3 * PART_SIZE];
    size_t size;
};

/* The parts from the first NULL on are left out. */
static struct message_key key_of(enum message_record kind, const uint8_t *first,
                                 const uint8_t *second, const uint8_t *third)
{
    const uint8_t *const parts[] = {first, second, third};
    struct message_key key = {.bytes = {RECORD_FACTS, (uint8_t)kind}, .size = PREFIX_SIZE};
    for (size_t i = 0; i < 3 && parts[i] != NULL; i++) {
        memcpy(key.bytes + key.size, parts[i], PART_SIZE);
        key.size += PART_SIZE;
    }
    return key;
}

static struct slice slice_of_key(const struct message_key *key)
{
    return slice_of(key->bytes, key->size);
}

static const uint8_t *part_of(const struct message_key *key, size_t index)
{
    return key->bytes + PREFIX_SIZE + index * PART_SIZE;
}

static uint64_t rank_of(const struct elements *records, struct message_key key)
{
    struct elements_place place;
    (void)elements_find(records, slice_of_key(&key), &place);
    return elements_rank(records, &place);
}

/* Copies the first key with this prefix. Keys of that kind must have all three parts. */
static bool find_first(const struct elements *records, struct message_key prefix,
                       struct message_key *ret_key)
{
    struct elements_place place;
    struct element record;
    (void)elements_find(records, slice_of_key(&prefix), &place);
    if (!elements_next(records, &place, &record) ||
        !slice_has_prefix(record.key, slice_of_key(&prefix))) {
        return false;
    }
    ret_key->size = sizeof ret_key->bytes;
    memcpy(ret_key->bytes, record.key.data, ret_key->size);
    return true;
}

/* ---- the window ---- */

struct message_window message_window_of(const struct stream *stream)
{
    const struct message_key key = key_of(WINDOW, NULL, NULL, NULL);
    struct slice value;
    if (!elements_get(&stream->collection.members, slice_of_key(&key), &value)) {
        return (struct message_window){.seconds = 100, .count = 100};
    }
    return (struct message_window){get_u32(value.data), get_u32(value.data + 4)};
}

void message_window_put(struct stream *stream, struct message_window window)
{
    struct elements *records = &stream->collection.members;
    const struct message_key key = key_of(WINDOW, NULL, NULL, NULL);
    const uint64_t first = rank_of(records, key_of(BY_MESSAGE, NULL, NULL, NULL));
    const uint64_t end = rank_of(records, key_of(MESSAGE_RECORDS, NULL, NULL, NULL));
    uint8_t value[WINDOW_SIZE];
    elements_remove_range(records, first, end - first);
    put_u32(value, window.seconds);
    put_u32(value + 4, window.count);
    (void)elements_put(records, slice_of_key(&key), slice_of(value, sizeof value));
}

static bool is_expired(struct message_window window, const uint8_t *id, uint64_t now_ms)
{
    const uint64_t added_ms = stream_id_decode(id).ms;
    return now_ms > added_ms && now_ms - added_ms > (uint64_t)window.seconds * 1000;
}

/* ---- messages ---- */

static bool find_id(const struct elements *records, const struct stream_message *message,
                    uint8_t ret_id[STREAM_ID_SIZE])
{
    const struct message_key key = key_of(BY_MESSAGE, message->producer, message->message, NULL);
    struct slice value;
    if (!elements_get(records, slice_of_key(&key), &value)) {
        return false;
    }
    memcpy(ret_id, value.data, STREAM_ID_SIZE);
    return true;
}

bool message_find(const struct stream *stream, const struct stream_message *message,
                  uint64_t now_ms, struct stream_id *ret_id)
{
    uint8_t id[STREAM_ID_SIZE];
    if (!find_id(&stream->collection.members, message, id) ||
        is_expired(message_window_of(stream), id, now_ms)) {
        return false;
    }
    *ret_id = stream_id_decode(id);
    return true;
}

static void forget(struct elements *records, const uint8_t *producer, const uint8_t *message,
                   const uint8_t *id)
{
    const struct message_key keys[] = {key_of(BY_MESSAGE, producer, message, NULL),
                                       key_of(BY_PRODUCER, producer, id, message),
                                       key_of(BY_AGE, id, producer, message)};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        (void)elements_delete(records, slice_of_key(&keys[i]));
    }
}

/* Makes room for one more message of the producer. */
static void forget_oldest(struct stream *stream, const uint8_t *producer, uint64_t now_ms)
{
    struct elements *records = &stream->collection.members;
    const struct message_window window = message_window_of(stream);
    struct message_key oldest;
    for (size_t i = 0;
         i < EXPIRED_PER_PUT && find_first(records, key_of(BY_AGE, NULL, NULL, NULL), &oldest) &&
         is_expired(window, part_of(&oldest, 0), now_ms);
         i++) {
        forget(records, part_of(&oldest, 1), part_of(&oldest, 2), part_of(&oldest, 0));
    }
    uint8_t last[PART_SIZE];
    memset(last, UINT8_MAX, sizeof last);
    const struct message_key own = key_of(BY_PRODUCER, producer, NULL, NULL);
    const uint64_t count =
        rank_of(records, key_of(BY_PRODUCER, producer, last, last)) - rank_of(records, own);
    if (count >= window.count && find_first(records, own, &oldest)) {
        forget(records, producer, part_of(&oldest, 2), part_of(&oldest, 1));
    }
}

void message_put(struct stream *stream, const struct stream_message *message, struct stream_id id,
                 uint64_t now_ms)
{
    struct elements *records = &stream->collection.members;
    const uint8_t *producer = message->producer;
    uint8_t bytes[STREAM_ID_SIZE];
    if (find_id(records, message, bytes)) {
        forget(records, producer, message->message, bytes);
    }
    forget_oldest(stream, producer, now_ms);
    stream_id_encode(id, bytes);
    const struct message_key by_message = key_of(BY_MESSAGE, producer, message->message, NULL);
    const struct message_key by_producer = key_of(BY_PRODUCER, producer, bytes, message->message);
    const struct message_key by_age = key_of(BY_AGE, bytes, producer, message->message);
    (void)elements_put(records, slice_of_key(&by_message), slice_of(bytes, sizeof bytes));
    (void)elements_put(records, slice_of_key(&by_producer), slice_of(NULL, 0));
    (void)elements_put(records, slice_of_key(&by_age), slice_of(NULL, 0));
}

bool message_record_is_sound(const struct element *record)
{
    static const struct {
        size_t parts;
        size_t value_size;
    } shapes[MESSAGE_RECORDS] = {
        [WINDOW] = {0, WINDOW_SIZE},
        [BY_MESSAGE] = {2, STREAM_ID_SIZE},
        [BY_PRODUCER] = {3, 0},
        [BY_AGE] = {3, 0},
    };
    const size_t kind = record->key.size < PREFIX_SIZE ? MESSAGE_RECORDS : record->key.data[1];
    return kind < MESSAGE_RECORDS &&
           record->key.size == PREFIX_SIZE + shapes[kind].parts * PART_SIZE &&
           record->value.size == shapes[kind].value_size;
}
