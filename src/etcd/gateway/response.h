/*
 * The JSON of the response to one request of the gateway. A carrier delivers it.
 *
 *     a small message, an error, a page   whole
 *     a large message                     chunks, written as its fields come
 *     a stream                            a chunk for each message: {"result":...} and a line feed
 */
#ifndef ETCD_GATEWAY_RESPONSE_H
#define ETCD_GATEWAY_RESPONSE_H

#include "etcd/gateway/json.h"

#define JSON_CONTENT_TYPE "application/json"

/* HTTP/1.1, HTTP/2 or a WebSocket. */
struct carrier {
    /* Sends a whole response. `type` is a literal. */
    void (*send_whole)(void *context, int status, const char *type, struct slice body);
    /* Sends a non-empty chunk of JSON as part of a response with status 200. */
    void (*send_chunk)(void *context, struct slice json, bool ends_message);
    /* Ends a chunked response. If it is incomplete, the client must be able to detect that. */
    void (*end_chunks)(void *context, bool is_complete);
    /* These do what the functions of `struct transport` say. */
    bool (*has_room)(const void *context);
    void (*resume)(void *context);
    /* Returns why a message of this size cannot be sent, or NULL. May be NULL. */
    const char *(*refuses)(const void *context, size_t size);
};

/* The caller sets the first group of fields, and the others must be zero. */
struct response {
    const struct carrier *carrier;
    void *context;
    const struct schema_field *fields; /* of its messages */
    bool is_stream;

    bool has_chunks;
    size_t message_left; /* bytes of the current message that have not arrived yet */
    struct buf part;     /* of a field of that message */
    struct json_object object;
    struct buf json; /* text that has not been passed to the carrier yet */
};

void response_done(struct response *response);

/* Sends a whole response. `code` is a status of gRPC. */
void response_error(struct response *response, int status, unsigned code, const char *text);

/* These do what the functions of `struct transport` say. */
void response_begin_message(struct response *response, size_t size);
void response_put(struct response *response, struct slice piece);
void response_finish(struct response *response, unsigned code, const char *text);

#endif
