/*
 * Follows RFC 9112. Where the RFC leaves a choice, broken requests are refused and not repaired,
 * except that lines may end without a carriage return, as people type them.
 *
 * The parser is our own because http-parser is unmaintained, llhttp is not in Debian 12, and either
 * would be one more library for every application that embeds a server.
 */
#include "wire/http/http_request.h"

#include "base/base64.h"
#include "base/number.h"
#include "kvapp/err.h"

#include <stddef.h>

/* What the request line and the headers have said so far. */
struct head {
    struct http_request request;
    unsigned minor; /* of the version, HTTP/1.minor */
    bool names_host;
    bool has_absolute_target;
    bool has_size;
    bool is_encoded; /* The body has a Transfer-Encoding, which says where it ends. */
    bool says_close;
    bool says_keep_alive;
    struct http_refusal refusal;
};

static int refuse(struct head *head, int status, const char *sentence)
{
    head->refusal = (struct http_refusal){.status = status, .sentence = sentence};
    return KV_ERR_MALFORMED;
}

/* ---- text ---- */

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static bool is_token_byte(uint8_t byte)
{
    bool is_letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
    return is_letter || is_digit(byte) || byte_is_one_of(byte, "!#$%&'*+-.^_`|~");
}

static bool is_token(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!is_token_byte(text.data[i])) {
            return false;
        }
    }
    return text.size > 0;
}

static struct slice trim(struct slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text = slice_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t')) {
        text.size--;
    }
    return text;
}

/* Takes the text before the first `end` from *rest, or all of it. Returns whether `end` was
 * found. */
static bool take_until(struct slice *rest, char end, struct slice *ret_text)
{
    const uint8_t *found = rest->size == 0 ? NULL : memchr(rest->data, end, rest->size);
    if (found == NULL) {
        *ret_text = *rest;
        *rest = slice_of(NULL, 0);
        return false;
    }
    size_t size = (size_t)(found - rest->data);
    *ret_text = slice_of(rest->data, size);
    *rest = slice_of(found + 1, rest->size - size - 1);
    return true;
}

/* Takes the next line without its end. Returns false if it has not arrived completely. */
static bool take_line(struct slice *rest, struct slice *ret_line)
{
    struct slice line;
    if (!take_until(rest, '\n', &line)) {
        return false;
    }
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    *ret_line = line;
    return true;
}

/* ---- the request line ---- */

static int take_version(struct head *head, struct slice text)
{
    bool is_version = text.size == 8 && memcmp(text.data, "HTTP/", 5) == 0 &&
                      is_digit(text.data[5]) && text.data[6] == '.' && is_digit(text.data[7]);
    if (!is_version) {
        return refuse(head, 400, "a request must begin with a line such as GET /metrics HTTP/1.1");
    }
    if (text.data[5] != '1') {
        return refuse(head, 505, "this server supports only HTTP/1.0 and HTTP/1.1");
    }
    head->minor = (unsigned)text.data[7] - '0';
    return 0;
}

/* "http://host:port/path?query", as clients of a proxy write it */
static bool take_absolute(struct head *head, struct slice target)
{
    static const char *const schemes[] = {"http://", "https://"};
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        size_t size = strlen(schemes[i]);
        if (target.size > size && slice_starts_with_word(target, schemes[i])) {
            struct slice rest = slice_of(target.data + size, target.size - size);
            size_t host_size = 0;
            while (host_size < rest.size && strchr("/?#", rest.data[host_size]) == NULL) {
                host_size++;
            }
            head->request.host = slice_of(rest.data, host_size);
            head->request.path = slice_of(rest.data + host_size, rest.size - host_size);
            return true;
        }
    }
    return false;
}

static int take_target(struct head *head, struct slice target)
{
    for (size_t i = 0; i < target.size; i++) {
        if (target.data[i] <= ' ' || target.data[i] == 0x7f) {
            return refuse(head, 400, "the path contains a control character");
        }
    }
    head->has_absolute_target = take_absolute(head, target);
    struct slice rest = head->has_absolute_target ? head->request.path : target;
    size_t size = 0;
    while (size < rest.size && rest.data[size] != '?' && rest.data[size] != '#') {
        size++;
    }
    head->request.path = size == 0 ? slice_of_string("/") : slice_of(rest.data, size);
    if (size < rest.size && rest.data[size] == '?') {
        head->request.query = slice_of(rest.data + size + 1, rest.size - size - 1);
    }
    return 0;
}

static int take_request_line(struct head *head, struct slice line)
{
    struct slice method;
    struct slice target;
    bool is_complete = take_until(&line, ' ', &method) && take_until(&line, ' ', &target);
    if (!is_complete || !is_token(method) || target.size == 0) {
        return refuse(head, 400, "a request must begin with a line such as GET /metrics HTTP/1.1");
    }
    if (slice_equal(method, slice_of_string("GET"))) {
        head->request.method = HTTP_GET;
    } else if (slice_equal(method, slice_of_string("HEAD"))) {
        head->request.method = HTTP_HEAD;
    } else if (slice_equal(method, slice_of_string("OPTIONS"))) {
        head->request.method = HTTP_OPTIONS;
    }
    head->request.is_post = slice_equal(method, slice_of_string("POST"));
    /* "OPTIONS *" asks about the whole server, and not about a page. */
    if (head->request.method == HTTP_OPTIONS && slice_equal(target, slice_of_string("*"))) {
        target = slice_of_string("/");
    }
    int err = take_version(head, line);
    return err != 0 ? err : take_target(head, target);
}

/* ---- headers ---- */

static int take_host(struct head *head, struct slice value)
{
    if (head->names_host) {
        return refuse(head, 400, "the request has more than one Host header");
    }
    head->names_host = true;
    if (!head->has_absolute_target) {
        head->request.host = value;
    }
    return 0;
}

static int take_connection(struct head *head, struct slice value)
{
    while (value.size > 0) {
        struct slice option;
        (void)take_until(&value, ',', &option);
        head->says_close = head->says_close || slice_is_word(trim(option), "close");
        head->says_keep_alive = head->says_keep_alive || slice_is_word(trim(option), "keep-alive");
    }
    return 0;
}

static int take_content_length(struct head *head, struct slice value)
{
    uint64_t size = 0;
    if (!number_parse_digits(value, &size) || (head->has_size && size != head->request.body_size)) {
        return refuse(head, 400, "the Content-Length header is invalid");
    }
    head->has_size = true;
    head->request.body_size = size;
    return 0;
}

static int take_transfer_encoding(struct head *head, struct slice value)
{
    head->request.is_chunked = !head->is_encoded && slice_is_word(value, "chunked");
    head->is_encoded = true;
    return 0;
}

static int take_expect(struct head *head, struct slice value)
{
    if (!slice_is_word(value, "100-continue")) {
        return refuse(head, 417, "this server supports only Expect: 100-continue");
    }
    head->request.expects = true;
    return 0;
}

static int take_requested_with(struct head *head, struct slice value)
{
    (void)value;
    head->request.is_by_script = true;
    return 0;
}

static int take_accept(struct head *head, struct slice value)
{
    head->request.accepts_html = slice_has_prefix(value, slice_of_string("text/html"));
    return 0;
}

static int take_origin(struct head *head, struct slice value)
{
    head->request.origin = value;
    head->request.has_origin = true;
    return 0;
}

static int take_has_leader(struct head *head, struct slice value)
{
    head->request.needs_leader = slice_is_word(value, "true");
    return 0;
}

static int take_token_unless_known(struct head *head, struct slice value)
{
    head->request.token = head->request.token.size == 0 ? value : head->request.token;
    return 0;
}

static int take_upgrade(struct head *head, struct slice value)
{
    while (value.size > 0) {
        struct slice protocol;
        (void)take_until(&value, ',', &protocol);
        head->request.websocket.is_wanted =
            head->request.websocket.is_wanted || slice_is_word(trim(protocol), "websocket");
    }
    return 0;
}

static int take_websocket_protocol(struct head *head, struct slice value)
{
    struct slice first;
    if (take_until(&value, ',', &first) && slice_is_word(trim(first), "bearer")) {
        head->request.websocket.bearer = trim(value);
    }
    return 0;
}

static int take_cookie(struct head *head, struct slice value)
{
    while (value.size > 0) {
        struct slice cookie;
        struct slice name;
        (void)take_until(&value, ';', &cookie);
        if (take_until(&cookie, '=', &name) && slice_is_word(trim(name), "token")) {
            head->request.websocket.cookie = trim(cookie);
        }
    }
    return 0;
}

static const struct {
    const char *name;
    int (*take)(struct head *head, struct slice value);
    size_t field; /* without `take`: the slice of the request that gets the value */
} headers[] = {
    {"host", .take = take_host},
    {"connection", .take = take_connection},
    {"content-length", .take = take_content_length},
    {"content-type", .field = offsetof(struct http_request, content_type)},
    {"transfer-encoding", .take = take_transfer_encoding},
    {"expect", .take = take_expect},
    {"authorization", .field = offsetof(struct http_request, authorization)},
    {"x-requested-with", .take = take_requested_with},
    {"accept", .take = take_accept},
    {"origin", .take = take_origin},
    {"kvapp-login", .field = offsetof(struct http_request, browse_login)},
    {"grpc-metadata-hasleader", .take = take_has_leader},
    {"grpc-timeout", .field = offsetof(struct http_request, grpc_timeout)},
    {"grpc-metadata-token", .field = offsetof(struct http_request, token)},
    {"grpc-metadata-authorization", .take = take_token_unless_known},
    {"upgrade", .take = take_upgrade},
    {"sec-websocket-key", .field = offsetof(struct http_request, websocket.key)},
    {"sec-websocket-version", .field = offsetof(struct http_request, websocket.version)},
    {"sec-websocket-protocol", .take = take_websocket_protocol},
    {"cookie", .take = take_cookie},
};

static int take_header(struct head *head, struct slice line)
{
    struct slice name;
    if (!take_until(&line, ':', &name) || !is_token(name)) {
        return refuse(head, 400, "a header is not of the form \"Name: value\"");
    }
    struct slice value = trim(line);
    for (size_t i = 0; i < value.size; i++) {
        if ((value.data[i] < ' ' && value.data[i] != '\t') || value.data[i] == 0x7f) {
            return refuse(head, 400, "a header contains a control character");
        }
    }
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        if (!slice_is_word(name, headers[i].name)) {
            continue;
        }
        if (headers[i].take != NULL) {
            return headers[i].take(head, value);
        }
        memcpy((uint8_t *)&head->request + headers[i].field, &value, sizeof value);
    }
    return 0;
}

/* ---- the whole ---- */

static int finish(struct head *head)
{
    if (head->minor >= 1 && !head->names_host) {
        return refuse(head, 400, "an HTTP/1.1 request needs a Host header, such as localhost");
    }
    if (head->is_encoded) {
        head->request.body_size = UINT64_MAX;
    }
    head->request.is_version_1_0 = head->minor == 0;
    head->request.is_persistent = !head->says_close && (head->minor >= 1 || head->says_keep_alive);
    return 0;
}

/* Returns KV_ERR_INCOMPLETE if the last line of the head is not among the bytes. */
static int take_lines(struct head *head, struct slice *rest)
{
    struct slice line;
    /* Some clients send an empty line after a body. */
    while (rest->size > 0 && (rest->data[0] == '\r' || rest->data[0] == '\n')) {
        *rest = slice_of(rest->data + 1, rest->size - 1);
    }
    if (rest->size > 0 && !is_token_byte(rest->data[0])) {
        /* It may never send the end of a line: a TLS client, or one of kvapp's own protocols. */
        return refuse(head, 400, "this port serves plain HTTP, not HTTPS");
    }
    if (!take_line(rest, &line)) {
        return KV_ERR_INCOMPLETE;
    }
    int err = take_request_line(head, line);
    while (err == 0) {
        if (!take_line(rest, &line)) {
            return KV_ERR_INCOMPLETE;
        }
        if (line.size == 0) {
            return finish(head);
        }
        err = take_header(head, line);
    }
    return err;
}

/* The request line of the key browser does not count, up to the size of an escaped key. In
 * `kvapp console`, its path may begin with a member. */
static size_t head_size_max(struct slice bytes)
{
    if (!slice_has_prefix(bytes, slice_of_string("GET /browse/")) &&
        !slice_has_prefix(bytes, slice_of_string("GET /node/"))) {
        return HTTP_HEAD_SIZE_MAX;
    }
    const size_t size = bytes.size < HTTP_KEY_SIZE_MAX ? bytes.size : HTTP_KEY_SIZE_MAX;
    const uint8_t *end = memchr(bytes.data, '\n', size);
    return HTTP_HEAD_SIZE_MAX + (end == NULL ? size : (size_t)(end - bytes.data));
}

int http_request_decode(struct slice bytes, struct http_request *ret_request, size_t *ret_size,
                        struct http_refusal *ret_refusal)
{
    struct head head = {.request.method = HTTP_OTHER};
    const size_t size_max = head_size_max(bytes);
    bool is_cut = bytes.size > size_max;
    struct slice rest = slice_of(bytes.data, is_cut ? size_max : bytes.size);
    const size_t size = rest.size;
    int err = take_lines(&head, &rest);
    if (err == KV_ERR_INCOMPLETE && is_cut) {
        err = refuse(&head, 431, "the request line and headers exceed 16 KiB");
    }
    if (err == KV_ERR_MALFORMED) {
        *ret_refusal = head.refusal;
    }
    if (err == 0) {
        *ret_request = head.request;
        *ret_size = size - rest.size;
    }
    return err;
}

bool http_request_login(const struct http_request *request, struct buf *out, struct slice *ret_user,
                        struct slice *ret_password)
{
    struct slice rest = request->authorization;
    struct slice scheme;
    buf_clear(out);
    if (!take_until(&rest, ' ', &scheme) || !slice_is_word(scheme, "basic") ||
        !base64_decode(trim(rest), out)) {
        return false;
    }
    *ret_password = buf_slice(out);
    return take_until(ret_password, ':', ret_user);
}

void http_put_unescaped(struct slice text, char plus, struct buf *out)
{
    for (size_t i = 0; i < text.size; i++) {
        const int high =
            text.data[i] == '%' && i + 2 < text.size ? number_hex_digit(text.data[i + 1]) : -1;
        const int low = high >= 0 ? number_hex_digit(text.data[i + 2]) : -1;
        if (low >= 0) {
            buf_put_u8(out, (uint8_t)(high * 16 + low));
            i += 2;
        } else {
            buf_put_u8(out, text.data[i] == '+' ? (uint8_t)plus : text.data[i]);
        }
    }
}

bool http_query_find(struct slice query, const char *name, struct buf *out)
{
    while (query.size > 0) {
        struct slice value;
        struct slice found;
        (void)take_until(&query, '&', &value);
        if (take_until(&value, '=', &found) && slice_equal(found, slice_of_string(name))) {
            http_put_unescaped(value, ' ', out);
            return true;
        }
    }
    return false;
}

const char *http_reason(int status)
{
    static const struct {
        int status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {307, "Temporary Redirect"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {415, "Unsupported Media Type"},
        {417, "Expectation Failed"},
        {421, "Misdirected Request"},
        {426, "Upgrade Required"},
        {428, "Precondition Required"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (reasons[i].status == status) {
            return reasons[i].reason;
        }
    }
    return "Error";
}

bool http_is_from_console(const struct http_request *request)
{
    struct buf id = {0};
    const bool has_id = http_query_find(request->browse_login, "session", &id);
    buf_done(&id);
    return has_id;
}

/* ---- the body ---- */

enum { LINE_SIZE_MAX = 4096, SIZE_DIGITS_MAX = 15 };

struct http_body http_body_of(const struct http_request *request)
{
    if (request->body_size == UINT64_MAX) {
        return (struct http_body){
            .state = request->is_chunked ? HTTP_BODY_CHUNK_SIZE : HTTP_BODY_MALFORMED,
            .is_chunked = true,
        };
    }
    return (struct http_body){.state = request->body_size > 0 ? HTTP_BODY_BYTES : HTTP_BODY_ENDED,
                              .left = request->body_size};
}

/* Hexadecimal digits, and perhaps extensions, which are ignored. */
static enum http_body_state take_size(struct http_body *body, struct slice line)
{
    size_t at = 0;
    for (; at < line.size && at < SIZE_DIGITS_MAX && number_hex_digit(line.data[at]) >= 0; at++) {
        body->left = body->left << 4 | (uint64_t)number_hex_digit(line.data[at]);
    }
    if (at == 0 || (at < line.size && line.data[at] != ';' && line.data[at] != ' ')) {
        return HTTP_BODY_MALFORMED;
    }
    return body->left > 0 ? HTTP_BODY_BYTES : HTTP_BODY_TRAILERS;
}

static enum http_body_state take_chunk_line(struct http_body *body, struct slice line)
{
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    if (body->state == HTTP_BODY_CHUNK_SIZE) {
        return take_size(body, line);
    }
    if (body->state == HTTP_BODY_CHUNK_END) {
        return line.size == 0 ? HTTP_BODY_CHUNK_SIZE : HTTP_BODY_MALFORMED;
    }
    return line.size == 0 ? HTTP_BODY_ENDED : HTTP_BODY_TRAILERS;
}

size_t http_body_take(struct http_body *body, struct slice bytes, struct buf *out)
{
    size_t at = 0;
    while (at < bytes.size && body->state != HTTP_BODY_ENDED &&
           body->state != HTTP_BODY_MALFORMED) {
        const uint8_t *next = bytes.data + at;
        const size_t there = bytes.size - at;
        if (body->state == HTTP_BODY_BYTES) {
            const size_t size = body->left < there ? (size_t)body->left : there;
            if (out != NULL) {
                buf_append(out, next, size);
            }
            at += size;
            body->left -= size;
            if (body->left == 0) {
                body->state = body->is_chunked ? HTTP_BODY_CHUNK_END : HTTP_BODY_ENDED;
            }
            continue;
        }
        const uint8_t *end = memchr(next, '\n', there < LINE_SIZE_MAX ? there : LINE_SIZE_MAX);
        if (end == NULL) {
            body->state = there < LINE_SIZE_MAX ? body->state : HTTP_BODY_MALFORMED;
            break;
        }
        body->state = take_chunk_line(body, slice_of(next, (size_t)(end - next)));
        at += (size_t)(end - next) + 1;
    }
    return at;
}
