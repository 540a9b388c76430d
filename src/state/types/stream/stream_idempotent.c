/*
 * Idempotent producers: the options IDMP and IDMPAUTO of XADD; XCFGSET, which sets how many
 * messages a stream remembers; and XIDMPRECORD, with which Redis restores the remembered messages.
 */
#include "state/commands/admin/follow.h"
#include "state/commands/large/large_elements.h"
#include "state/types/stream/stream_commands.h"

#include "base/hash.h"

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

struct stream_message message_of(struct store *store, const struct idempotence *idempotence,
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
        const int max = is_time ? 86400 : 10000;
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

void execute_xcfgset(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct stream stream;
    struct message_window window = {0};
    (void)reply;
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

void execute_xidmprecord(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct idempotence idempotence = {.producer = reader_sized(arguments)};
    struct stream stream;
    struct stream_id id;
    struct stream_id known;
    (void)reply;
    idempotence.message = reader_sized(arguments);
    if (!open_existing(store, key, &stream) || !parse_id(store, reader_sized(arguments), &id) ||
        !check_record(store, &stream, &idempotence, id)) {
        return;
    }
    const struct stream_message message = message_of(store, &idempotence, *arguments);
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
