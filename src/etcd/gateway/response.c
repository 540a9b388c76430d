#include "etcd/gateway/response.h"

#include "base/json.h"
#include "etcd/call.h"
#include "wire/http/http_request.h"

enum { CHUNK_SIZE = 64 * 1024 }; /* of the text of a large message */

static const int http_statuses[CALL_STATUSES] = {
    [CALL_OK] = 200,
    [CALL_CANCELED] = 408,
    [CALL_UNKNOWN] = 500,
    [CALL_INVALID_ARGUMENT] = 400,
    [CALL_DEADLINE_EXCEEDED] = 504,
    [CALL_NOT_FOUND] = 404,
    [CALL_ALREADY_EXISTS] = 409,
    [CALL_PERMISSION_DENIED] = 403,
    [CALL_RESOURCE_EXHAUSTED] = 429,
    [CALL_FAILED_PRECONDITION] = 400,
    [CALL_ABORTED] = 409,
    [CALL_OUT_OF_RANGE] = 400,
    [CALL_UNIMPLEMENTED] = 501,
    [CALL_INTERNAL] = 500,
    [CALL_UNAVAILABLE] = 503,
    [CALL_DATA_LOSS] = 500,
    [CALL_UNAUTHENTICATED] = 401,
};

void response_done(struct response *response)
{
    buf_done(&response->part);
    buf_done(&response->json);
}

static void send_whole(const struct response *response, int status)
{
    response->carrier->send_whole(response->context, status, JSON_CONTENT_TYPE,
                                  buf_slice(&response->json));
}

static void send_chunk(struct response *response, bool ends_message)
{
    response->has_chunks = true;
    response->carrier->send_chunk(response->context, buf_slice(&response->json), ends_message);
    buf_reset(&response->json, 8 * CHUNK_SIZE);
}

/* ---- errors ---- */

/* Replaces `json`. An error has the fields of etcd 3.5 and those of 3.6, for clients of both. */
static void write_error(struct response *response, int status, unsigned code, const char *text)
{
    struct buf *json = &response->json;
    buf_clear(json);
    buf_print(json, "%s", response->is_stream ? "{\"error\":{" : "{");
    if (response->is_stream) {
        json_put_number(json, "grpc_code", code);
        json_put_number(json, "http_code", (uint64_t)status);
        json_put_text(json, "http_status", http_reason(status));
    } else {
        json_put_text(json, "error", text);
    }
    json_put_number(json, "code", code);
    json_put_text(json, "message", text);
    buf_print(json, "%s", response->is_stream ? "}}\n" : "}\n");
}

void response_error(struct response *response, int status, unsigned code, const char *text)
{
    write_error(response, status, code, text);
    send_whole(response, status);
}

/* ---- messages ---- */

static void end_message(struct response *response)
{
    json_object_end(&response->object, &response->json);
    if (response->is_stream) {
        buf_append(&response->json, "}\n", 2);
        send_chunk(response, true);
        buf_shrink(&response->json, 0);
        buf_shrink(&response->part, 0);
    }
}

void response_begin_message(struct response *response, size_t size)
{
    if (response->is_stream) {
        buf_append_slice(&response->json, slice_of_string("{\"result\":"));
    }
    json_object_begin(&response->object, response->fields, &response->json);
    response->message_left = size;
    if (size == 0) {
        end_message(response);
    }
}

void response_put(struct response *response, struct slice piece)
{
    struct buf *part = &response->part;
    CHECK(piece.size <= response->message_left);
    response->message_left -= piece.size;
    if (part->size == 0) {
        const size_t used = json_object_put(&response->object, piece, &response->json);
        buf_append(part, piece.data + used, piece.size - used);
    } else {
        buf_append_slice(part, piece);
        buf_consume(part, json_object_put(&response->object, buf_slice(part), &response->json));
    }
    if (response->message_left == 0) {
        end_message(response);
    } else if (!response->is_stream && response->json.size >= CHUNK_SIZE) {
        send_chunk(response, false);
    }
}

void response_finish(struct response *response, unsigned code, const char *text)
{
    if (!response->has_chunks && code == CALL_OK) {
        send_whole(response, 200);
    } else if (!response->has_chunks) {
        response_error(response, http_statuses[code], code, text);
    } else if (code != CALL_OK && !response->is_stream) {
        response->carrier->end_chunks(response->context, false); /* It is within a message. */
    } else {
        if (code != CALL_OK) {
            write_error(response, http_statuses[code], code, text);
        }
        if (response->json.size > 0) {
            send_chunk(response, true);
        }
        response->carrier->end_chunks(response->context, true);
    }
}
