/*
 * Uploads the large value of a string, or a large element, while it arrives:
 *
 *     SET key $67108864 ...bytes... EX 60      as it is received
 *     SET key $89 stand-in EX 60               as it is decoded afterwards
 *
 * The stand-in has the first bytes of the value, and says how many more there are. So SLOWLOG and
 * MONITOR need not know of uploads. The translation gets a reference to the upload in its place.
 *
 * If the request must be refused, or a part fails, the rest of the value is read and discarded. The
 * request then gets its error like any other, and the connection remains usable.
 */
#include "redis/large_requests/large.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "redis/execute.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/large_values/large_elements.h"

#include <stdlib.h>

enum { SHOWN_SIZE = 64 }; /* bytes of the value in its stand-in */

/* ---- receiving the value ---- */

static bool can_go_on(struct client_connection *connection);
static void go_on(struct client_connection *connection);

static void wait_for_bytes(struct client_connection *connection)
{
    static const struct redis_wait wait = {
        .is_over = can_go_on, .end = go_on, .is_uploading = true};
    redis_wait(connection, &wait, 0);
    if (can_go_on(connection)) {
        node_wake(connection->front->node);
    }
}

static bool can_go_on(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return (redis->received.size > 0 || connection->ended) &&
           !node_is_busy(connection->front->node);
}

/* Puts the request's beginning back in front of the received bytes, to be decoded anew. */
static void end_value(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct redis_uploads *uploads = redis->uploads;
    buf_append_slice(&uploads->head, buf_slice(&redis->received));
    buf_move(&redis->received, &uploads->head);
    redis_mark_ready(connection);
    node_wake(connection->front->node);
}

static void on_part(struct client_connection *connection, const struct result *result)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    if (result->reply.status != 0) {
        char text[OUT_OF_MEMORY_SIZE];
        redis_error_of(result->reply.status, result_sentence(result, text),
                       &(struct resp_writer){.out = &uploads->error, .version = 2});
        uploads_drop(connection);
    }
    if (uploads->sent_size == uploads->newest.size) {
        end_value(connection);
    } else {
        wait_for_bytes(connection);
    }
}

/* Sends what has arrived of the value. So the slower the store is, the larger are the parts. */
static void go_on(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct redis_uploads *uploads = redis->uploads;
    const size_t at = uploads->sent_size;
    const bool is_discarded = uploads->error.size > 0;
    size_t size = least(redis->received.size, uploads->newest.size - at);
    if (size == 0) {
        connection_abort(connection); /* The client has left in the middle. */
        return;
    }
    if (at < SHOWN_SIZE) {
        memcpy(uploads->head.data + uploads->stand_in_at + at, redis->received.data,
               least(size, SHOWN_SIZE - at));
    }
    if (is_discarded) {
        uploads->sent_size += size;
    } else {
        size = least(size, upload_part_size(connection));
        upload_take_part(connection, slice_of(redis->received.data, size));
    }
    /* Consume first: on_part may run immediately, and decode what is left as commands. */
    buf_consume(&redis->received, size);
    if (is_discarded) {
        on_part(connection, &(const struct result){0});
    } else {
        upload_send(connection, on_part);
    }
}

/* ---- beginning a value ---- */

static bool is_value(const struct command_row *row, size_t place)
{
    return row != NULL && row->value_at != 0 &&
           (place == row->value_at || (row->keys.step == 2 && place % 2 == 0));
}

/* Whether the argument after those of `before` is a large element. Only a write can refer to an
 * upload. */
static bool is_element(const struct command_row *row, const struct resp_request *before,
                       const struct resp_decoder *decoder)
{
    if (row == NULL || (row->flags & ROW_WRITES) == 0 || decoder->argument_size <= VALUE_SIZE_MAX) {
        return false;
    }
    struct element_places places = element_places_begin(row, decoder->expected);
    for (size_t i = 1; i < before->count; i++) {
        (void)element_places_next(&places, before->arguments[i]);
    }
    return element_places_next(&places, slice_of(NULL, 0));
}

/* Appends an error if the request will be refused whatever follows, so that nothing is logged for
 * it. Its last argument stands for the value. The usual checks come later, and give their own
 * errors. */
static void check_beginning(struct client_connection *connection, const struct command_row *row,
                            const struct resp_request *request, const struct resp_writer *writer)
{
    const struct translation_context context = {.now_ms =
                                                    kv_time_ms(view_keys(connection->front->node))};
    struct buf unused = {0};
    struct reply_form form;
    size_t place;
    if (connection->limits != NULL && !login_is_certain(connection)) {
        redis_error_of(KV_ERR_NO_LEADER, login_why_not_ready(connection->front), writer);
    } else if (connection->limits != NULL &&
               (login_is_missing(connection) ||
                accounts_check(login_accounts(connection), connection->account, row, request,
                               &place) != USER_MAY)) {
        resp_error(
            writer,
            "NOPERM this user did not have the required permissions when the request started");
    } else if (!command_row_fits_arity(row, redis_of(connection)->decoder.expected)) {
        resp_error(writer, "ERR wrong number of arguments for '%s' command", row->name);
    } else if (redis_of(connection)->uploads->count >= UPLOADS_MAX) { /* A JOIN may need one. */
        resp_error(writer,
                   "ERR a request or transaction can have at most %d values larger than 1 MiB",
                   UPLOADS_MAX - 1);
    } else if (!redis_redirect_write(connection, row, request, writer) && row->value_at != 0) {
        (void)redis_translate(row, request, &context, writer, &unused, &unused, &form);
    }
    buf_done(&unused);
}

static void check_with_value(struct client_connection *connection, const struct command_row *row,
                             const struct resp_request *before, struct buf *error)
{
    struct slice *arguments = memory_new(before->count + 1, sizeof *arguments);
    memcpy(arguments, before->arguments, before->count * sizeof *arguments);
    const struct resp_request request = {.arguments = arguments, .count = before->count + 1};
    check_beginning(connection, row, &request, &(struct resp_writer){.out = error, .version = 2});
    free(arguments);
}

/* Appends the stand-in without its CR LF, which follows the value. Its first bytes come later. */
static void put_stand_in(struct redis_uploads *uploads)
{
    struct buf more = {0};
    buf_print(&more, "... (%u more bytes)", uploads->newest.size - SHOWN_SIZE);
    buf_print(&uploads->head, "$%zu\r\n", SHOWN_SIZE + more.size);
    uploads->stand_in_at = uploads->head.size;
    (void)buf_extend(&uploads->head, SHOWN_SIZE);
    buf_append_slice(&uploads->head, buf_slice(&more));
    buf_done(&more);
}

size_t large_value_begin(struct client_connection *connection, const struct resp_request *request,
                         struct slice bytes)
{
    static const struct redis_wait one_turn = {.is_over = redis_wait_is_due,
                                               .end = redis_mark_ready};
    struct resp_decoder *decoder = &redis_of(connection)->decoder;
    const struct command_row *row =
        request->count == 0 ? NULL : redis_find(redis_index_of(connection->front), request);
    if (!is_value(row, request->count) && !is_element(row, request, decoder)) {
        decoder->keeps_large = true;
        return 0;
    }
    if (connection->limits != NULL && !login_is_certain(connection) &&
        !login_discovery_is_late(connection->front)) {
        redis_wait(connection, &one_turn, 0);
        return 0;
    }
    struct redis_uploads *uploads = upload_begin(connection, decoder->argument_size);
    if (uploads->error.size == 0) {
        check_with_value(connection, row, request, &uploads->error);
    }
    buf_put_u32(&uploads->places, (uint32_t)request->count);
    upload_encode(&uploads->newest, &uploads->references);
    buf_append(&uploads->head, bytes.data, decoder->from);
    put_stand_in(uploads);
    wait_for_bytes(connection);
    node_wake(connection->front->node);
    return resp_decoder_leave(decoder);
}

/* ---- the whole request ---- */

enum redis_taken large_value_check(struct handler_call *call)
{
    const struct redis_uploads *uploads = call->redis->uploads;
    if (uploads == NULL || uploads->error.size == 0) {
        return REDIS_NOT_HANDLED;
    }
    buf_append_slice(call->writer->out, buf_slice(&uploads->error));
    return REDIS_REJECTED;
}

struct slice large_value_refer(struct redis_uploads *uploads, struct resp_request *request)
{
    if (uploads->places.size == 0) {
        return slice_of(NULL, 0);
    }
    buf_clear(&uploads->arguments);
    buf_append(&uploads->arguments, request->arguments, request->count * sizeof(struct slice));
    struct slice *arguments = (void *)uploads->arguments.data;
    struct reader references = reader_of(buf_slice(&uploads->references));
    for (struct reader places = reader_of(buf_slice(&uploads->places)); places.left > 0;) {
        arguments[reader_u32(&places)] = reader_bytes(&references, UPLOAD_REFERENCE_SIZE);
    }
    request->arguments = arguments;
    return buf_slice(&uploads->references);
}

void large_value_taken(const struct handler_call *call)
{
    struct redis_uploads *uploads = call->redis->uploads;
    if (uploads != NULL) {
        buf_clear(&uploads->places);
        buf_clear(&uploads->references);
        buf_clear(&uploads->error);
    }
}
