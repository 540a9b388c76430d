/*
 * Requests of HTTP/1.0 and 1.1: the request line and the headers that matter to this server's
 * ports. It has no sockets and no state, so tests and the fuzzer give it bytes directly.
 */
#ifndef WIRE_HTTP_HTTP_REQUEST_H
#define WIRE_HTTP_HTTP_REQUEST_H

#include "base/bytes.h"
#include "base/limits.h"

enum { HTTP_HEAD_SIZE_MAX = 16 * 1024 };       /* bytes of a request without its body */
enum { HTTP_KEY_SIZE_MAX = 3 * KEY_SIZE_MAX }; /* what the key browser may add to that */

enum http_method { HTTP_GET, HTTP_HEAD, HTTP_OPTIONS, HTTP_OTHER };

/* The slices are borrowed from the bytes of the request. */
struct http_request {
    enum http_method method;
    struct slice path;          /* without the query */
    struct slice query;         /* after the "?" */
    struct slice host;          /* "host" or "host:port"; empty: the client does not name one */
    struct slice authorization; /* the header's value; empty: there is none */
    struct slice browse_login;  /* the value of Kvapp-Login, which has the form of a query */
    struct slice content_type;
    bool is_persistent; /* The client may send another request on this connection. */
    bool expects;       /* Before it sends the body, the client waits for a reply. */
    bool is_by_script;  /* X-Requested-With: sent by a web page's script */
    bool accepts_html;  /* Accept begins with text/html, as when a browser navigates. */
    bool is_post;       /* `method` is then HTTP_OTHER */
    bool is_version_1_0;
    bool has_origin; /* A browser sends the request for a web page. */
    struct slice origin;
    /* bytes that follow the headers; UINT64_MAX: not known, because of a Transfer-Encoding */
    uint64_t body_size;
    bool is_chunked; /* The Transfer-Encoding is "chunked": see struct http_body. */
    /* Metadata for etcd's gateway. */
    bool needs_leader;
    struct slice grpc_timeout;
    struct slice token; /* of Grpc-Metadata-Token, or else of Grpc-Metadata-Authorization */
    struct {
        bool is_wanted; /* Upgrade: websocket */
        struct slice key;
        struct slice version;
        struct slice bearer; /* the token in "Sec-WebSocket-Protocol: Bearer, TOKEN" */
        struct slice cookie; /* the one named `token` */
    } websocket;
};

/* Why a request is refused. */
struct http_refusal {
    int status;
    const char *sentence;
};

/* Returns false. */
static inline bool http_refuse(int status, const char *sentence, struct http_refusal *ret_refusal)
{
    *ret_refusal = (struct http_refusal){.status = status, .sentence = sentence};
    return false;
}

/*
 * Decodes the first request. Returns 0 and the size of the request without its body, or
 * KV_ERR_INCOMPLETE. Returns KV_ERR_MALFORMED and the refusal if the request breaks the protocol;
 * then nothing is known about the bytes that follow.
 */
int http_request_decode(struct slice bytes, struct http_request *ret_request, size_t *ret_size,
                        struct http_refusal *ret_refusal);

/* Appends the value of a parameter in a query such as "a=1&b=%20". Returns false if the query has
 * no such parameter. A "%" without two hexadecimal digits stands for itself. */
bool http_query_find(struct slice query, const char *name, struct buf *out);

/* Appends percent-encoded text as it was before, with `plus` in place of each "+". */
void http_put_unescaped(struct slice text, char plus, struct buf *out);

/* Returns the reason phrase for a status, such as "Not Found". */
const char *http_reason(int status);

/* Decodes the Basic credentials of a request (RFC 7617). The results point into *out. Returns false
 * if there are none. */
bool http_request_login(const struct http_request *request, struct buf *out, struct slice *ret_user,
                        struct slice *ret_password);

/* Whether the request comes from the console, which sends `session` even before a login. */
bool http_is_from_console(const struct http_request *request);

/* ---- the body ---- */

/* The body of an HTTP/1.1 request, of known size or in chunks, as it arrives. */

enum http_body_state {
    HTTP_BODY_ENDED,
    HTTP_BODY_BYTES,     /* of the whole body, or of a chunk */
    HTTP_BODY_CHUNK_END, /* the empty line after the bytes of a chunk */
    HTTP_BODY_CHUNK_SIZE,
    HTTP_BODY_TRAILERS,
    HTTP_BODY_MALFORMED,
};

struct http_body {
    enum http_body_state state;
    bool is_chunked;
    uint64_t left; /* in HTTP_BODY_BYTES */
};

struct http_body http_body_of(const struct http_request *request);

/* Decodes `bytes` and appends the content to `out`, unless that is NULL. Returns the number of
 * bytes consumed, which excludes an incomplete line and anything after the body. */
size_t http_body_take(struct http_body *body, struct slice bytes, struct buf *out);

#endif
