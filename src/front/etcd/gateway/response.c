#include "front/etcd/gateway/response.h"

#include "base/json.h"
#include "front/connections.h"
#include "front/etcd/status.h"
#include "front/http/http_request.h"

enum { CHUNK_SIZE = 64 * 1024 }; /* of the text of a large message */

static const char json_type[] = "application/json";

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

/* ---- HTTP ---- */

/* The connection is open: its call is cancelled when it closes. */
static struct buf *out_of(const struct response *response)
{
    return send_buffer_begin(&response->connection->out);
}

/* Writes all headers but the one that tells where the body ends. */
static void put_head(struct response *response, int status, const char *type, struct buf *out)
{
    response->has_head = true;
    buf_print(out,
              "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nX-Content-Type-Options: nosniff\r\n"
              "Connection: %s\r\n",
              status, http_reason(status), type, response->is_last ? "close" : "keep-alive");
}

void response_continue(const struct response *response)
{
    buf_print(out_of(response), "HTTP/1.1 100 Continue\r\n\r\n");
    connection_reply_end(response->connection);
}

void response_page(struct response *response, int status, const char *type, struct slice body)
{
    struct buf *out = out_of(response);
    put_head(response, status, type, out);
    buf_print(out, "Content-Length: %zu\r\n\r\n", body.size);
    if (!response->lacks_body) {
        buf_append_slice(out, body);
    }
    connection_reply_end(response->connection);
}

/* Sends `json` as one chunk. An empty one ends the body. */
static void send_chunk(struct response *response)
{
    struct buf *out = out_of(response);
    if (!response->has_head) {
        response->is_last = response->is_last || response->lacks_chunks;
        put_head(response, 200, json_type, out);
        buf_print(out, "%s\r\n", response->lacks_chunks ? "" : "Transfer-Encoding: chunked\r\n");
    }
    if (response->lacks_chunks) {
        buf_append_slice(out, buf_slice(&response->json));
    } else {
        buf_print(out, "%zx\r\n", response->json.size);
        buf_append_slice(out, buf_slice(&response->json));
        buf_append(out, "\r\n", 2);
    }
    connection_reply_end(response->connection);
    buf_clear(&response->json);
    buf_shrink(&response->json, 8 * CHUNK_SIZE);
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
    response_page(response, status, json_type, buf_slice(&response->json));
}

/* ---- messages ---- */

static void end_message(struct response *response)
{
    json_object_end(&response->object, &response->json);
    if (response->is_stream) {
        buf_append(&response->json, "}\n", 2);
        send_chunk(response);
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
        send_chunk(response);
    }
}

void response_finish(struct response *response, unsigned code, const char *text)
{
    if (!response->has_head && code == CALL_OK) {
        response_page(response, 200, json_type, buf_slice(&response->json));
    } else if (!response->has_head) {
        response_error(response, http_statuses[code], code, text);
    } else if (code != CALL_OK && !response->is_stream) {
        /* Within a message, only a body without its end tells the client of the failure. */
        response->is_last = true;
        connection_mark_dirty(response->connection);
    } else {
        if (code != CALL_OK) {
            write_error(response, http_statuses[code], code, text);
        }
        if (response->json.size > 0) {
            send_chunk(response);
        }
        send_chunk(response);
    }
}
