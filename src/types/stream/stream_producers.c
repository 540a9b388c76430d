#include "types/stream/stream_producers.h"

#include "base/amounts.h"
#include "types/rdb/value.h"
#include "types/stream/stream_groups.h"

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
        return (struct message_window){.seconds = WINDOW_DEFAULT, .count = WINDOW_DEFAULT};
    }
    return (struct message_window){get_u32(value.data), get_u32(value.data + 4)};
}

bool message_window_is_set(const struct stream *stream)
{
    const struct message_window window = message_window_of(stream);
    return window.seconds != WINDOW_DEFAULT || window.count != WINDOW_DEFAULT;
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

/* Returns the value of a BY_MESSAGE record, in `room`. */
static struct slice encode_message(const struct stream_message *message, struct stream_id id,
                                   uint8_t *room)
{
    const struct slice producer = message->producer_id;
    const size_t ids_size = producer.size + message->message_id.size;
    stream_id_encode(id, room);
    if (ids_size == 0 || ids_size > MESSAGE_IDS_SIZE_MAX) {
        return slice_of(room, STREAM_ID_SIZE);
    }
    uint8_t *ids = room + STREAM_ID_SIZE + sizeof(uint32_t);
    put_u32(room + STREAM_ID_SIZE, (uint32_t)producer.size);
    memcpy(ids, producer.data, producer.size);
    memcpy(ids + producer.size, message->message_id.data, message->message_id.size);
    return slice_of(room, (size_t)(ids - room) + ids_size);
}

/* Reads the ids in such a value. Returns false if it has none, or is damaged. */
static bool decode_ids(struct slice value, struct copied_message *message)
{
    struct reader reader = reader_of(value);
    (void)reader_bytes(&reader, STREAM_ID_SIZE);
    message->producer_id = reader_sized(&reader);
    message->message_id = slice_of(reader.at, reader.left);
    return !reader.failed && message->producer_id.size > 0 && reader.left > 0 &&
           message->producer_id.size + reader.left <= MESSAGE_IDS_SIZE_MAX;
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
    uint8_t value[STREAM_ID_SIZE + sizeof(uint32_t) + MESSAGE_IDS_SIZE_MAX];
    (void)elements_put(records, slice_of_key(&by_message), encode_message(message, id, value));
    (void)elements_put(records, slice_of_key(&by_producer), slice_of(NULL, 0));
    (void)elements_put(records, slice_of_key(&by_age), slice_of(NULL, 0));
}

/* ---- copies ---- */

static struct slice digest_id(const uint8_t *digest, uint8_t room[DIGEST_ID_SIZE])
{
    const size_t prefix_size = DIGEST_ID_SIZE - MESSAGE_DIGEST_SIZE;
    memcpy(room, DIGEST_ID_PREFIX, prefix_size);
    memcpy(room + prefix_size, digest, MESSAGE_DIGEST_SIZE);
    return slice_of(room, DIGEST_ID_SIZE);
}

void message_walk_begin(struct message_walk *walk, const struct stream *stream, uint64_t now_ms)
{
    uint8_t first[STREAM_ID_SIZE];
    const uint64_t window_ms = (uint64_t)message_window_of(stream).seconds * 1000;
    stream_id_encode((struct stream_id){.ms = minus(now_ms, window_ms)}, first);
    const struct message_key key = key_of(BY_AGE, first, NULL, NULL);
    walk->stream = stream;
    (void)elements_find(&stream->collection.members, slice_of_key(&key), &walk->place);
}

bool message_walk_read(struct message_walk *walk, struct slice key,
                       struct copied_message *ret_message)
{
    const struct message_key prefix = key_of(BY_AGE, NULL, NULL, NULL);
    if (!slice_has_prefix(key, slice_of_key(&prefix))) {
        return false;
    }
    const uint8_t *id = key.data + PREFIX_SIZE;
    const uint8_t *producer = id + PART_SIZE;
    const struct message_key by_message = key_of(BY_MESSAGE, producer, producer + PART_SIZE, NULL);
    struct copied_message message = {.id = stream_id_decode(id)};
    struct slice value;
    if (!elements_get(&walk->stream->collection.members, slice_of_key(&by_message), &value) ||
        !decode_ids(value, &message)) {
        message.producer_id = digest_id(producer, walk->digest_ids[0]);
        message.message_id = digest_id(producer + PART_SIZE, walk->digest_ids[1]);
        message.has_digest_ids = true;
    }
    *ret_message = message;
    return true;
}

bool message_walk_next(struct message_walk *walk, struct copied_message *ret_message)
{
    struct element record;
    return elements_next(&walk->stream->collection.members, &walk->place, &record) &&
           message_walk_read(walk, record.key, ret_message);
}

/* ---- checks ---- */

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
           (record->value.size == shapes[kind].value_size ||
            (kind == BY_MESSAGE && decode_ids(record->value, &(struct copied_message){0})));
}
