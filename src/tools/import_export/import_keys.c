#include "tools/import_export/import_keys.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "store/commands/call.h"
#include "tools/import_export/fingerprint.h"
#include "types/json/equality.h"
#include "types/rdb/module.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    IN_FLIGHT_KEYS_MAX = 2000,
    IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024,
    KEPT_SIZE_MAX = 64 * 1024, /* bytes that the buffer of an idle slot may keep */
    WAIT_MS = 100,
};

/* How long to wait for the last answers after an error or Ctrl-C. */
static const uint64_t LAST_ANSWERS_NS = 1000 * 1000 * 1000;

/* How long to wait for a part of a large value then, and again for its removal. That is enough for
 * an election. */
static const uint64_t GRACE_NS = 3ULL * 1000 * 1000 * 1000;

/* The temporary key of a large value expires unless it is renewed: it outlasts one request that
 * takes its whole timeout, and a margin. */
enum { UNFINISHED_MARGIN_MS = 5000 };
enum { UPLOADED_BYTES_PER_MS = 1024 }; /* at least; the key is not renewed during an upload */
static const uint64_t RENEW_NS = 1000ULL * 1000 * 1000;

/* A request in flight. */
struct import_slot {
    struct import_slot *next;
    struct import_keys *keys;
    struct buf arguments;
    struct buf guarded; /* a batch of a guard and the call; empty: the call is sent alone */
    struct rdb_key key; /* Its name is in `arguments`. */
};

/* A value that is being read. */
struct importing {
    struct load_arguments load;
    struct rdb_sink json_sink; /* checks a document's text before `load` gets it */
    struct import_keys *keys;
    const struct rdb_input *input;
    const struct rdb_key *key;
    struct buf unfinished;  /* the other key of a large value; empty: one call is enough so far */
    bool has_parts;         /* The cluster may have that key. */
    uint64_t renewed_ns;    /* when its expiry was set */
    struct hashing hashing; /* of a key that exists */
    enum import_result result; /* With any other than IMPORT_DONE, the rest is only read. */
};

/* ---- answers ---- */

void import_count(struct import_keys *keys, enum import_result result, enum rdb_kind kind)
{
    if (result != IMPORT_FAILED) {
        keys->counts[result]++;
        keys->kinds[kind] += result == IMPORT_DONE;
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct import_slot *slot = context;
    struct import_keys *keys = slot->keys;
    const bool is_judged =
        slot->guarded.size > 0 && (reply->status == 0 || reply->status == KV_ERR_CONDITION);
    const enum import_result result = !is_judged           ? import_result_of(keys, reply)
                                      : reply->status != 0 ? IMPORT_EXISTS
                                      : reply->count == 2  ? IMPORT_DONE
                                                           : IMPORT_REFUSED;
    import_count(keys, result, slot->key.kind);
    if (result == IMPORT_EXISTS && keys->losses != NULL) {
        struct hashing hashing = {.kind = slot->key.kind, .now_ms = clock_wall_ms()};
        fingerprint_add_load(&hashing, buf_slice(&slot->arguments));
        import_compare_existing(keys, &slot->key, &hashing);
    } else if (result == IMPORT_EXISTS || result == IMPORT_REFUSED) {
        keys->left_out(keys, result, &slot->key, keys->refusal);
    }
    keys->answers++;
    keys->in_flight--;
    keys->bytes_in_flight -= slot->arguments.size;
    buf_clear(&slot->arguments);
    buf_shrink(&slot->arguments, KEPT_SIZE_MAX);
    buf_clear(&slot->guarded);
    buf_shrink(&slot->guarded, KEPT_SIZE_MAX);
    slot->next = keys->free;
    keys->free = slot;
}

/* ---- requests ---- */

bool import_is_interrupted(struct import_keys *keys)
{
    keys->waiting(keys);
    return interrupt_pending();
}

/* A part that is given up at once could still arrive after its key was deleted. */
bool import_gives_up(void *context)
{
    struct import_keys *keys = context;
    if (!import_is_interrupted(keys) && !keys->has_failed) {
        return false;
    }
    keys->give_up_ns = keys->give_up_ns == 0 ? clock_now_ns() + GRACE_NS : keys->give_up_ns;
    return clock_now_ns() >= keys->give_up_ns;
}

/* Runs the client until at most so many requests and bytes are in flight, or one has failed. */
static bool wait_for(struct import_keys *keys, size_t count_max, size_t bytes_max)
{
    while (!keys->has_failed &&
           (keys->in_flight > count_max || keys->bytes_in_flight > bytes_max)) {
        (void)kvapp_client_run(keys->client, WAIT_MS);
        if (import_is_interrupted(keys)) {
            return import_fail(keys, "interrupted");
        }
    }
    return !keys->has_failed;
}

struct command import_load_command(struct slice arguments, unsigned database)
{
    struct command load = command_call(call_row(LOAD_NUMBER), (uint8_t)database, arguments);
    load.number = call_number(call_row(LOAD_NUMBER), reader_of(arguments), 0);
    return load;
}

void import_put_guard(const struct import_load *load, int64_t count, struct buf *commands)
{
    struct command guard = command_guard(load->key.name, load->expected_revision, count);
    guard.database = (uint8_t)load->key.database;
    guard.last = (int64_t)load->seen_revision;
    command_encode_into_batch(&guard, commands);
}

static struct import_load load_of(const struct importing *importing)
{
    return (struct import_load){.key = *importing->key,
                                .arguments = buf_slice(&importing->load.arguments),
                                .expected_revision = importing->keys->expected_revision,
                                .seen_revision = importing->keys->seen_revision};
}

bool import_wait_for_room(struct import_keys *keys)
{
    return wait_for(keys, IN_FLIGHT_KEYS_MAX - 1, IN_FLIGHT_BYTES_MAX);
}

bool import_submit(struct import_keys *keys, const struct import_load *load)
{
    if (!import_wait_for_room(keys)) {
        return false;
    }
    struct import_slot *slot = keys->free;
    if (slot == NULL) {
        slot = memory_new(1, sizeof *slot);
        slot->keys = keys;
    } else {
        keys->free = slot->next;
    }
    buf_append_slice(&slot->arguments, load->arguments);
    slot->key = load->key;
    slot->key.name.data = slot->arguments.data + sizeof(uint32_t);
    struct command call = import_load_command(buf_slice(&slot->arguments), load->key.database);
    if (import_has_conditions(load)) {
        import_put_guard(load, 1, &slot->guarded);
        command_encode_into_batch(&call, &slot->guarded);
        call = command_batch(buf_slice(&slot->guarded), true);
    }
    keys->in_flight++;
    keys->bytes_in_flight += slot->arguments.size;
    (void)client_submit_read(keys->client, &call, KVAPP_READS_DEFAULT, on_reply, slot);
    return true;
}

/* ---- large values ---- */

static int64_t unfinished_ms(const struct import_keys *keys)
{
    return (int64_t)keys->timeout_ms + UNFINISHED_MARGIN_MS;
}

/* Chooses the other key, unless the right one exists and must stay. */
static bool begin_large(struct importing *importing)
{
    struct import_keys *keys = importing->keys;
    const struct rdb_key *key = importing->key;
    const struct command stat = command_read_key((uint8_t)key->database, key->name, false);
    struct kvapp_reply reply;
    if (!import_name_unfinished(keys, key->name, &importing->unfinished)) {
        return false;
    }
    if (import_may_overwrite(keys)) {
        return true;
    }
    const int status = import_send(keys, &stat, &reply);
    importing->result = status == 0 ? IMPORT_EXISTS : IMPORT_DONE;
    return status == 0 || status == KV_ERR_NOT_FOUND || import_fail_request(keys, status);
}

/* Replaces the first words of a call by those for the other key. */
static void rename_first_part(struct importing *importing)
{
    struct buf renamed = {0};
    struct reader reader = reader_of(buf_slice(&importing->load.arguments));
    (void)reader_sized(&reader);
    (void)reader_sized(&reader);
    const struct slice type = reader_sized(&reader);
    (void)reader_sized(&reader);
    buf_put_sized(&renamed, buf_slice(&importing->unfinished));
    buf_put_sized(&renamed, slice_of_string("REPLACE"));
    buf_put_sized(&renamed, type);
    char expiry[1 + INTEGER_TEXT_SIZE_MAX];
    (void)snprintf(expiry, sizeof expiry, "+%" PRId64, unfinished_ms(importing->keys));
    buf_put_sized(&renamed, slice_of_string(expiry));
    buf_append(&renamed, reader.at, reader.left);
    buf_done(&importing->load.arguments);
    importing->load.arguments = renamed;
    importing->load.words.key = buf_slice(&importing->unfinished);
}

/* Returns a command for the other key. */
static struct command about_unfinished(const struct importing *importing, enum operation operation)
{
    return (struct command){.operation = operation,
                            .database = (uint8_t)importing->key->database,
                            .key = buf_slice(&importing->unfinished)};
}

/* A failure is ignored: the next part fails, too, if the cluster is still away or the key is gone.
 */
static void renew(struct importing *importing, int64_t extra_ms)
{
    struct command expire = about_unfinished(importing, OPERATION_EXPIRE);
    struct kvapp_reply reply;
    expire.expiry = (struct expiry){EXPIRY_AFTER, unfinished_ms(importing->keys) + extra_ms};
    importing->renewed_ns = clock_now_ns();
    (void)import_send(importing->keys, &expire, &reply);
}

void import_renew(struct import_keys *keys)
{
    struct importing *importing = keys->importing;
    if (importing != NULL && importing->has_parts &&
        clock_now_ns() - importing->renewed_ns >= RENEW_NS) {
        renew(importing, 0);
    }
}

/* Sends the present call, waits for its reply, and sets importing->result. */
static void send_call(struct importing *importing)
{
    const struct command load =
        import_load_command(buf_slice(&importing->load.arguments), importing->key->database);
    struct kvapp_reply reply;
    (void)import_send(importing->keys, &load, &reply);
    importing->result = import_result_of(importing->keys, &reply);
}

/* Sends the elements so far of a large value. */
static bool send_part(struct load_arguments *load)
{
    struct importing *importing = CONTAINER_OF(load, struct importing, load);
    struct import_keys *keys = importing->keys;
    if (importing->unfinished.size == 0) {
        if (!begin_large(importing)) {
            return false;
        }
        rename_first_part(importing);
        importing->renewed_ns = clock_now_ns();
    }
    if (importing->result == IMPORT_EXISTS) {
        fingerprint_add_load(&importing->hashing, buf_slice(&load->arguments));
    }
    if (importing->result != IMPORT_DONE || importing->input->skipped > 0) {
        return true;
    }
    if (importing->has_parts && load->arguments.size > COMMAND_SIZE_MAX) {
        renew(importing, (int64_t)(load->arguments.size / UPLOADED_BYTES_PER_MS));
    }
    importing->has_parts = true;
    send_call(importing);
    if (!keys->has_failed) {
        import_renew(keys);
    }
    return !keys->has_failed;
}

/* Gives the value its right key and expiry. Sets importing->result if somebody has created the key
 * meanwhile. */
static bool end_large(struct importing *importing)
{
    struct import_keys *keys = importing->keys;
    const struct rdb_key *key = importing->key;
    struct command rename = about_unfinished(importing, OPERATION_RENAME);
    rename.target = key->name;
    rename.options = import_may_overwrite(keys) ? 0 : OPTION_ABSENT;
    struct command expire = about_unfinished(importing, OPERATION_EXPIRE);
    expire.expiry =
        (struct expiry){key->expires_ms == 0 ? EXPIRY_NEVER : EXPIRY_AT, (int64_t)key->expires_ms};
    struct buf commands = {0};
    struct kvapp_reply reply;
    const bool is_guarded = import_has_guard(keys);
    if (is_guarded) {
        const struct import_load load = load_of(importing);
        import_put_guard(&load, 2, &commands);
    }
    command_encode_into_batch(&expire, &commands);
    command_encode_into_batch(&rename, &commands);
    const struct command both = command_batch(buf_slice(&commands), true);
    const int status = import_send(keys, &both, &reply);
    buf_done(&commands);
    if (status != 0 && status != KV_ERR_CONDITION) {
        return import_fail_request(keys, status);
    }
    importing->has_parts = status != 0 || reply.count != (is_guarded ? 3 : 2);
    if (importing->has_parts) {
        const bool has_expired = key->expires_ms != 0 && key->expires_ms <= clock_wall_ms();
        importing->result = has_expired ? IMPORT_EXPIRED : IMPORT_EXISTS;
    }
    return true;
}

/* Deletes the parts of a value that stays incomplete, also after Ctrl-C or an error. */
static void discard_parts(struct importing *importing)
{
    struct import_keys *keys = importing->keys;
    const struct command remove = about_unfinished(importing, OPERATION_DELETE);
    struct kvapp_reply reply;
    keys->give_up_ns = 0;
    const int status = client_call(keys->client, &remove, NULL, &reply);
    if (status != 0 && status != KV_ERR_NOT_FOUND) {
        buf_append_slice(&keys->left_behind, remove.key);
        keys->left_in = remove.database;
        (void)import_fail_request(keys, status);
    }
}

/* Stores a string that the client library sends in parts. A guard needs the other key. */
static bool put_large_string(struct importing *importing, struct slice value)
{
    struct import_keys *keys = importing->keys;
    const struct rdb_key *key = importing->key;
    struct command put = {
        .operation = OPERATION_PUT,
        .database = (uint8_t)key->database,
        .key = key->name,
        .value = value,
        .options = import_may_overwrite(keys) ? 0 : OPTION_ABSENT,
        .expiry = {key->expires_ms == 0 ? EXPIRY_NEVER : EXPIRY_AT, (int64_t)key->expires_ms},
    };
    if (import_has_guard(keys)) {
        if (!import_name_unfinished(keys, key->name, &importing->unfinished)) {
            return false;
        }
        put.key = buf_slice(&importing->unfinished);
        put.expiry = (struct expiry){EXPIRY_AFTER, unfinished_ms(keys)};
        importing->has_parts = true;
    }
    struct kvapp_reply reply;
    const int status = import_send(keys, &put, &reply);
    importing->result = status == KV_ERR_CONDITION ? IMPORT_EXISTS : IMPORT_DONE;
    return status == 0 ? !import_has_guard(keys) || end_large(importing)
                       : status == KV_ERR_CONDITION || import_fail_request(keys, status);
}

/* Returns the value of a string that was read, and nothing for another type. */
static struct slice string_of(const struct load_arguments *load)
{
    struct slice last = {0};
    for (struct reader reader = reader_of(buf_slice(&load->arguments));
         load->kind == RDB_KIND_STRING && reader.left > 0;) {
        last = reader_sized(&reader);
    }
    return last;
}

/* ---- all ---- */

static bool take_nothing(struct rdb_sink *, const struct slice *, size_t)
{
    return true;
}

bool import_leave_out(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key,
                      enum import_result result, const char *detail)
{
    struct rdb_sink nothing = {.take = take_nothing};
    keys->counts[result]++;
    keys->left_out(keys, result, key, detail);
    return key->kind >= RDB_KIND_KNOWN_MODULE ? rdb_skip_module_value(input)
                                              : rdb_read_value(input, key->type, &nothing);
}

/* Sends what is left of a value that was read completely. */
static bool end_value(struct importing *importing)
{
    struct import_keys *keys = importing->keys;
    struct load_arguments *load = &importing->load;
    const uint64_t too_large = load->too_large > 0 ? load->too_large : importing->input->skipped;
    char size[24];
    if (too_large > 0) {
        (void)snprintf(size, sizeof size, "%" PRIu64, too_large);
        importing->result = IMPORT_VALUE_TOO_LARGE;
    } else if (load->count == 0) {
        /* Of a hash with expiring fields, all have expired. */
        importing->result =
            load->kind == RDB_KIND_HASH_EXPIRING ? IMPORT_EXPIRED : IMPORT_NO_ELEMENTS;
    } else if (string_of(load).size > VALUE_SIZE_MAX) {
        if (!put_large_string(importing, string_of(load))) {
            return false;
        }
    } else if (importing->unfinished.size == 0 && load->arguments.size <= VALUE_SIZE_MAX) {
        const struct import_load small = load_of(importing);
        return import_queue(keys, &small);
    } else if (importing->unfinished.size == 0 && !import_has_guard(keys)) {
        send_call(importing); /* It may need an upload. */
        if (keys->has_failed) {
            return false;
        }
    } else if (!send_part(load) || (importing->result == IMPORT_DONE && !end_large(importing))) {
        return false;
    }
    import_count(keys, importing->result, load->kind);
    if (importing->result == IMPORT_EXISTS && keys->losses != NULL) {
        if (importing->unfinished.size == 0) {
            fingerprint_add_load(&importing->hashing, buf_slice(&load->arguments));
        }
        import_compare_existing(keys, importing->key, &importing->hashing);
    } else if (importing->result != IMPORT_DONE) {
        keys->left_out(keys, importing->result, importing->key,
                       too_large > 0 ? size : keys->refusal);
    }
    return true;
}

static bool take_json(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct importing *importing = CONTAINER_OF(sink, struct importing, json_sink);
    if (document_loses_digits(strings[0])) {
        (void)losses_add(importing->keys->losses, LOSS_DIGITS, importing->key->name,
                         "kvapp rounds numbers with more than 17 significant digits");
    }
    return importing->load.sink.take(&importing->load.sink, strings, count);
}

bool import_key(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key)
{
    char expiry[INTEGER_TEXT_SIZE_MAX];
    char *begin = number_write_before(expiry + sizeof expiry, (int64_t)key->expires_ms);
    struct importing importing = {
        .load = {.words = {.key = key->name,
                           .mode = slice_of_string(import_may_overwrite(keys) ? "REPLACE" : "NEW"),
                           .expiry = slice_of(begin, (size_t)(expiry + sizeof expiry - begin))},
                 .kind = key->kind,
                 .now_ms = keys->now_ms,
                 .part = send_part},
        .json_sink.take = take_json,
        .keys = keys,
        .input = input,
        .key = key,
        .hashing = {.kind = key->kind, .now_ms = clock_wall_ms()},
    };
    buf_move(&importing.load.arguments, &keys->spare);
    load_arguments_begin(&importing.load);
    const bool may_be_large = key->kind == RDB_KIND_STRING || load_has_large_elements(key->kind);
    input->string_max = may_be_large ? STRING_SIZE_MAX : MEMBER_SIZE_MAX;
    keys->importing = &importing;
    const bool is_json = key->kind == RDB_KIND_JSON && keys->losses != NULL;
    const bool is_read =
        rdb_read_value(input, key->type, is_json ? &importing.json_sink : &importing.load.sink);
    keys->importing = NULL;
    input->string_max = VALUE_SIZE_MAX;
    const bool goes_on = is_read && end_value(&importing);
    if (importing.has_parts) {
        discard_parts(&importing);
    }
    buf_move(&keys->spare, &importing.load.arguments);
    buf_reset(&keys->spare, KEPT_SIZE_MAX);
    load_arguments_done(&importing.load);
    buf_done(&importing.unfinished);
    return goes_on && keys->left_behind.size == 0;
}

bool import_finish(struct import_keys *keys)
{
    while (import_flush(keys) && wait_for(keys, 0, 0)) {
        if (keys->retries.count == 0) {
            return true;
        }
    }
    const uint64_t until_ns = clock_now_ns() + LAST_ANSWERS_NS;
    while (keys->in_flight > 0 && clock_now_ns() < until_ns) {
        (void)kvapp_client_run(keys->client, WAIT_MS);
    }
    (void)import_flush(keys); /* reports the keys of failed batches */
    keys->answers_missing = keys->answers_missing || keys->in_flight > 0;
    return false;
}

void import_keys_done(struct import_keys *keys)
{
    buf_done(&keys->left_behind);
    buf_done(&keys->spare);
    load_window_done(&keys->window);
    load_window_done(&keys->retries);
    while (keys->free != NULL) {
        struct import_slot *slot = keys->free;
        keys->free = slot->next;
        buf_done(&slot->arguments);
        buf_done(&slot->guarded);
        free(slot);
    }
}
