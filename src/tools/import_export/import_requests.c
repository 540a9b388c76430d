/* The requests of an import that wait for their reply, the errors that end it, and the requests
 * that go to every shard. */
#include "tools/import_export/import_keys.h"

#include "base/amounts.h"
#include "base/slots.h"
#include "client/shards.h"
#include "config/program/interrupt.h"
#include "store/commands/call.h"
#include "tools/connection/shard_discovery.h"

#include <stdio.h>

bool import_fail(struct import_keys *keys, const char *format, ...)
{
    va_list arguments;
    if (!keys->has_failed) {
        va_start(arguments, format);
        /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
        (void)vsnprintf(keys->error, sizeof keys->error, format, arguments);
        va_end(arguments);
    }
    keys->has_failed = true;
    return false;
}

bool import_fail_request(struct import_keys *keys, int status)
{
    keys->answers_missing =
        keys->answers_missing || status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_RESULT_GONE;
    if (interrupt_pending()) {
        return import_fail(keys, "interrupted");
    }
    const char *detail = kvapp_client_error(keys->client);
    return import_fail(keys, "%s%s%s", kvapp_err_sentence(status), detail[0] == '\0' ? "" : ": ",
                       detail);
}

enum import_result import_result_of(struct import_keys *keys, const struct kvapp_reply *reply)
{
    struct reader reader = reader_of(slice_of(reply->data, reply->size));
    struct reply_value value;
    if (reply->status != 0) {
        (void)import_fail_request(keys, reply->status);
    } else if (!reply_value_next(&reader, &value)) {
        (void)import_fail(keys, "the server sent an invalid reply");
    } else if (value.kind != VALUE_ERROR) {
        return IMPORT_DONE;
    } else if (slice_equal(value.bytes, slice_of_string(load_busy_error))) {
        return IMPORT_EXISTS;
    } else {
        (void)snprintf(keys->refusal, sizeof keys->refusal, "%.*s", SLICE_ARGS(value.bytes));
        return IMPORT_REFUSED;
    }
    return IMPORT_FAILED;
}

int import_send(struct import_keys *keys, const struct command *command,
                struct kvapp_reply *ret_reply)
{
    if (interrupt_pending()) {
        *ret_reply = (struct kvapp_reply){.status = KV_ERR_STOPPED};
        (void)import_fail(keys, "interrupted");
        return KV_ERR_STOPPED;
    }
    keys->in_flight++;
    const int status = client_call(keys->client, command, NULL, ret_reply);
    keys->in_flight--;
    keys->answers++;
    return status;
}

enum import_result import_call(struct import_keys *keys, const char *name, struct slice arguments,
                               struct kvapp_reply *ret_reply)
{
    const struct command_row *row = command_row_named(slice_of_string(name));
    struct command command = command_call(row, 0, arguments);
    command.number = call_number(row, reader_of(arguments), 0);
    (void)import_send(keys, &command, ret_reply);
    return import_result_of(keys, ret_reply);
}

/* ---- shards ---- */

static const char unfinished_suffix[] = ":kvapp-import";

/* Asks only when it matters, and again while there are no shards, since a split may add some. */
static bool count_shards(struct import_keys *keys)
{
    const struct shard_directory *directory = NULL;
    if (keys->shard_count > 0) {
        return true;
    }
    keys->in_flight++;
    const int status = client_shard_directory(keys->client, &directory);
    keys->in_flight--;
    keys->answers++;
    keys->shard_count = directory == NULL ? 0 : (uint32_t)directory->count;
    return status == 0 || import_fail_request(keys, status);
}

/* Changes the first byte of the suffix until the name has the placement of `key`. A rule may be
 * longer than the key, as "rq:" is for "rq". */
static void choose_separator(const struct pins *pins, struct slice key, struct buf *name)
{
    uint8_t *separator = name->data + name->size - (sizeof unfinished_suffix - 1);
    for (unsigned tries = 0;
         tries < UINT8_MAX && (*separator == '{' || *separator == '}' ||
                               pins_pin(pins, buf_slice(name)) != pins_pin(pins, key));
         tries++) {
        (*separator)++;
    }
}

bool import_name_unfinished(struct import_keys *keys, struct slice key, struct buf *out)
{
    /* The client learns of shards and their pins only when it asks, or is redirected. */
    if (!count_shards(keys)) {
        return false;
    }
    enum { NUMBER_SIZE = sizeof "-000000" - 1, NUMBERS = 1000 * 1000 };
    const unsigned slot = key_slot(key);
    const size_t room = SHORT_KEY_SIZE_MAX - (sizeof unfinished_suffix - 1) - NUMBER_SIZE;
    buf_append(out, key.data, least(key.size, room));
    buf_append_slice(out, slice_of_string(unfinished_suffix));
    const struct shard_directory *directory = shard_known_directory(keys->client);
    if (directory != NULL) {
        choose_separator(&directory->pins, key, out);
    }
    const size_t size = out->size;
    /* The CRC is linear, so these numbers reach every slot after any prefix without a hash tag. */
    for (unsigned number = 0; key_slot(buf_slice(out)) != slot; number++) {
        CHECK(number < NUMBERS);
        out->size = size;
        buf_print(out, "-%06u", number);
    }
    return true;
}

/* A child that was split off before the step has not inherited its effect. Only the leader of the
 * parent is sure to know of that child. */
static bool count_children(struct import_keys *keys, struct kvapp_client *whole)
{
    struct shard_report report = {0};
    keys->in_flight++;
    const int status = client_shard_report(keys->client, true, &report);
    keys->in_flight--;
    keys->answers++;
    if (report.directory != NULL) {
        keys->shard_count = (uint32_t)larger(keys->shard_count, report.directory->count);
        client_learn_shards(whole, report.directory, report.number);
    }
    return status == 0 || import_fail_request(keys, status);
}

enum import_result import_in_each_shard(struct import_keys *keys,
                                        enum import_result (*step)(struct import_keys *keys,
                                                                   const void *context),
                                        const void *context)
{
    struct kvapp_client *whole = keys->client;
    if (!count_shards(keys)) {
        return IMPORT_FAILED;
    }
    if (whole->addressed != 0) {
        return step(keys, context);
    }
    enum import_result all = IMPORT_EXISTS;
    uint32_t first = 0;
    if (keys->shard_count == 0) {
        all = step(keys, context);
        first = 1;
        if (all != IMPORT_FAILED && !count_shards(keys)) {
            return IMPORT_FAILED;
        }
    }
    for (uint32_t i = first; i < keys->shard_count && (all == IMPORT_EXISTS || all == IMPORT_DONE);
         i++) {
        const int status = kvapp_shard_client(whole, i, &keys->client);
        if (status != 0) {
            (void)import_fail_request(keys, status);
            return IMPORT_FAILED;
        }
        enum import_result result = step(keys, context);
        if (result != IMPORT_FAILED && !count_children(keys, whole)) {
            result = IMPORT_FAILED;
        }
        keys->client = whole;
        all = result == IMPORT_EXISTS ? all : result;
    }
    return all;
}
