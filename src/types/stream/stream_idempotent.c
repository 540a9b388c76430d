/*
 * Idempotent producers: the options IDMP and IDMPAUTO of XADD; XCFGSET, which sets how many
 * messages a stream remembers; and XIDMPRECORD, with which Redis restores the remembered messages.
 */
#include "store/large_values/large_elements.h"
#include "store/records/follow.h"
#include "types/stream/stream_commands.h"

#include "base/hash.h"
#include "types/rdb/value.h"

/* ---- the options of XADD ---- */

bool parse_idempotence(struct store *store, struct slice word, struct reader *arguments,
                       struct idempotence *idempotence, bool *ret_is_option)
{
    const bool is_automatic = slice_is_word(word, "idmpauto");
    *ret_is_option = store->is_newest && (is_automatic || slice_is_word(word, "idmp")) &&
                     reader_count_sized(*arguments) >= (is_automatic ? 1u : 2u);
    if (!*ret_is_option) {
        return true;
    }
    if (idempotence->producer.size > 0) {
        return fail(store, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
    }
    idempotence->producer = reader_sized(arguments);
    if (idempotence->producer.size == 0) {
        return fail_with(store, "ERR syntax error, %s requires a non-empty producer ID",
                         is_automatic ? "IDMPAUTO" : "IDMP");
    }
    if (is_automatic) {
        return true;
    }
    idempotence->message = reader_sized(arguments);
    return idempotence->message.size > 0 ||
           fail(store, "ERR syntax error, IDMP requires a non-empty idempotent ID");
}

/* ---- digests ---- */

struct pieces {
    struct string_value string;
    size_t at;
};

static struct slice next_piece(void *context)
{
    struct pieces *pieces = context;
    if (pieces->at == pieces->string.size) {
        return slice_of(NULL, 0);
    }
    const struct slice piece = string_value_piece(&pieces->string, pieces->at, pieces->string.size);
    pieces->at += piece.size;
    return piece;
}

/* Adds the hash of a name and a value to a digest. A sum does not depend on the fields' order. */
static void add_to_digest(struct store *store, struct slice name, struct slice argument,
                          uint8_t digest[MESSAGE_DIGEST_SIZE])
{
    const struct string_value value =
        element_value_string(large_argument_value(store, argument, VALUE_SIZE_MAX));
    note_work(store, (name.size + value.size) / 4);
    for (size_t at = 0; at < MESSAGE_DIGEST_SIZE; at += sizeof(uint64_t)) {
        struct pieces pieces = {.string = value};
        const uint64_t seed = hash_bytes_seeded(name.data, name.size, at);
        put_u64(digest + at, get_u64(digest + at) + hash_pieces(next_piece, &pieces, seed));
    }
}

static struct stream_message message_of(struct store *store, const struct idempotence *idempotence,
                                        struct reader fields)
{
    struct stream_message message = {0};
    add_to_digest(store, slice_of_string("producer"), idempotence->producer, message.producer);
    if (idempotence->message.size > 0) {
        add_to_digest(store, slice_of_string("IDMP"), idempotence->message, message.message);
        return message;
    }
    /* An offset keeps a field named IDMP apart from a message id. */
    message.message[0] = 1;
    while (fields.left > 0) {
        const struct slice name = reader_sized(&fields);
        add_to_digest(store, name, reader_sized(&fields), message.message);
    }
    return message;
}

/* ---- ids ---- */

struct field_pieces {
    struct slice name; /* empty once it has been returned, */
    uint8_t name_size[sizeof(uint64_t)];
    bool has_returned_size;
    struct pieces value;
};

static struct slice next_field_piece(void *context)
{
    struct field_pieces *field = context;
    const struct slice name = field->name;
    if (name.size > 0) {
        field->name.size = 0;
        return name;
    }
    if (!field->has_returned_size) {
        field->has_returned_size = true;
        return slice_of(field->name_size, sizeof field->name_size);
    }
    return next_piece(&field->value);
}

/* Computes the same id for IDMPAUTO as Redis, so that each recognizes the other's messages. */
static void derive_content_id(struct store *store, struct reader fields,
                              uint8_t ret_id[MESSAGE_DIGEST_SIZE])
{
    uint64_t sums[2] = {0};
    uint64_t parities[2] = {0};
    while (fields.left > 0) {
        struct field_pieces field = {.name = reader_sized(&fields)};
        uint64_t halves[2];
        put_u64(field.name_size, field.name.size);
        field.value.string = element_value_string(
            large_argument_value(store, reader_sized(&fields), VALUE_SIZE_MAX));
        note_work(store, (field.name.size + field.value.string.size) / 4);
        hash_pieces_wide(next_field_piece, &field, halves);
        for (size_t i = 0; i < 2; i++) {
            sums[i] += halves[i];
            parities[i] ^= halves[i];
        }
    }
    for (size_t i = 0; i < 2; i++) {
        const uint64_t other = parities[1 - i];
        put_u64(ret_id + i * sizeof(uint64_t), sums[i] ^ (other << 1 | other >> 63));
    }
}

bool message_identify(struct store *store, const struct stream *stream,
                      const struct idempotence *idempotence, struct reader fields,
                      struct added_message *ret_added, struct stream_id *ret_id)
{
    struct stream_message *message = &ret_added->message;
    *message = message_of(store, idempotence, fields);
    const bool is_known = message_find(stream, message, store->map.time_ms, ret_id);
    if (store->random == 0) { /* See call_stores_producer_ids. */
        return is_known;
    }
    message->producer_id = idempotence->producer;
    message->message_id = idempotence->message;
    if (is_known || idempotence->message.size > 0) {
        return is_known;
    }
    derive_content_id(store, fields, ret_added->content_id);
    message->message_id = slice_of(ret_added->content_id, MESSAGE_DIGEST_SIZE);
    /* A message that was copied here is known only by this id. */
    const struct idempotence ids = {message->producer_id, message->message_id};
    const struct stream_message copy = message_of(store, &ids, fields);
    return message_find(stream, &copy, store->map.time_ms, ret_id);
}

static bool is_digest_id(struct slice id)
{
    return id.size == DIGEST_ID_SIZE && slice_has_prefix(id, slice_of_string(DIGEST_ID_PREFIX));
}

struct stream_message message_of_copy(struct store *store, const struct idempotence *idempotence)
{
    struct stream_message message = {0};
    if (is_digest_id(idempotence->producer) && is_digest_id(idempotence->message)) {
        memcpy(message.producer, slice_end(idempotence->producer) - MESSAGE_DIGEST_SIZE,
               MESSAGE_DIGEST_SIZE);
        memcpy(message.message, slice_end(idempotence->message) - MESSAGE_DIGEST_SIZE,
               MESSAGE_DIGEST_SIZE);
        return message;
    }
    message = message_of(store, idempotence, (struct reader){0});
    message.producer_id = idempotence->producer;
    message.message_id = idempotence->message;
    return message;
}

bool xidmprecord_has_digest(struct reader arguments)
{
    (void)reader_sized(&arguments);
    return is_digest_id(reader_sized(&arguments));
}

/* ---- XCFGSET, XIDMPRECORD ---- */

static bool open_existing(struct store *store, struct slice key, struct stream *ret_stream)
{
    return open_stream(store, key, ret_stream) &&
           (ret_stream->exists || fail(store, "ERR no such key"));
}

/* Leaves 0 in what the arguments do not name. */
static bool parse_window(struct store *store, struct reader *arguments,
                         struct message_window *window)
{
    if (arguments->left == 0) {
        return fail(store, "ERR At least one parameter must be specified");
    }
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        const bool is_time = slice_is_word(word, "idmp-duration");
        const char *name = is_time ? "IDMP-DURATION" : "IDMP-MAXSIZE";
        const int max = is_time ? WINDOW_SECONDS_MAX : WINDOW_COUNT_MAX;
        uint32_t *field = is_time ? &window->seconds : &window->count;
        int64_t number = 0;
        if (arguments->left == 0 || (!is_time && !slice_is_word(word, "idmp-maxsize"))) {
            return fail_syntax(store);
        }
        if (*field != 0) {
            return fail_with(store, "ERR %s specified multiple times", name);
        }
        if (!parse_integer(store, reader_sized(arguments), &number)) {
            return false;
        }
        if (number < 1 || number > max) {
            return fail_with(store, "ERR %s must be between 1 and %d %s", name, max,
                             is_time ? "seconds" : "entries");
        }
        *field = (uint32_t)number;
    }
    return true;
}

void execute_xcfgset(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    struct message_window window = {0};
    if (!open_existing(store, reader_sized(arguments), &stream) ||
        !parse_window(store, arguments, &window)) {
        return;
    }
    const struct message_window before = message_window_of(&stream);
    window.seconds = window.seconds == 0 ? before.seconds : window.seconds;
    window.count = window.count == 0 ? before.count : window.count;
    if (window.seconds != before.seconds || window.count != before.count) {
        message_window_put(&stream, window);
        event_rename(&store->map, NULL);
        stream_close(&store->map, &stream);
    }
    reply_put_ok(&store->page);
}

static bool check_record(struct store *store, const struct stream *stream,
                         const struct idempotence *idempotence, struct stream_id id)
{
    struct stream_entry entry;
    if (idempotence->producer.size == 0) {
        return fail(store, "ERR producer ID must be non-empty");
    }
    if (idempotence->message.size == 0) {
        return fail(store, "ERR idempotent ID must be non-empty");
    }
    return stream_find(stream, id, &entry) || fail(store, "ERR No such message in stream");
}

void execute_xidmprecord(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct idempotence idempotence = {.producer = reader_sized(arguments)};
    struct stream stream;
    struct stream_id id;
    struct stream_id known;
    idempotence.message = reader_sized(arguments);
    if (!open_existing(store, key, &stream) || !parse_id(store, reader_sized(arguments), &id) ||
        !check_record(store, &stream, &idempotence, id)) {
        return;
    }
    const struct stream_message message = store->is_newer
                                              ? message_of_copy(store, &idempotence)
                                              : message_of(store, &idempotence, *arguments);
    if (follow_is_source(store) || !message_find(&stream, &message, store->map.time_ms, &known)) {
        message_put(&stream, &message, id, store->map.time_ms);
        event_rename(&store->map, NULL);
        stream_close(&store->map, &stream);
    } else if (stream_id_compare(known, id) != 0) {
        (void)fail(store, "ERR IID already exists for this producer with a different stream ID");
        return;
    }
    reply_put_ok(&store->page);
}
