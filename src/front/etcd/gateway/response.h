/*
 * The response to one request of the gateway.
 *
 *     a small message, an error, a page   one piece, with Content-Length
 *     a large message                     chunks, written as its fields come
 *     a stream                            a chunk for each message: {"result":...} and a line feed
 */
#ifndef FRONT_ETCD_GATEWAY_RESPONSE_H
#define FRONT_ETCD_GATEWAY_RESPONSE_H

#include "front/etcd/gateway/json.h"

struct client_connection;

/* The caller sets the first group of fields, and the others begin as zeros. */
struct response {
    struct client_connection *connection;
    const struct schema_field *fields; /* of its messages */
    bool is_stream;
    /* The connection is closed after this response. response.c sets it, too, if only closing can
     * tell the client that the body has ended or failed. */
    bool is_last;
    bool lacks_chunks; /* The client speaks HTTP/1.0. */
    bool lacks_body;   /* The request is HEAD. */

    bool has_head;       /* The status line and the headers are written. */
    size_t message_left; /* bytes of the present message that have not come yet */
    struct buf part;     /* of a field of that message */
    struct json_object object;
    struct buf json; /* text that is not in the connection's buffer yet */
};

void response_done(struct response *response);

/* Lets a client send its body: "100 Continue". */
void response_continue(const struct response *response);
/* These two write a whole response. `code` is a status of gRPC. */
void response_page(struct response *response, int status, const char *type, struct slice body);
void response_error(struct response *response, int status, unsigned code, const char *text);

/* These do what the functions of `struct transport` say. */
void response_begin_message(struct response *response, size_t size);
void response_put(struct response *response, struct slice piece);
void response_finish(struct response *response, unsigned code, const char *text);

#endif
