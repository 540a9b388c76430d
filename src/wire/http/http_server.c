#include "wire/http/http_server.h"

#include "kvapp/err.h"

#include <stddef.h>
#include <time.h>

/* ---- requests ---- */

int http_server_peek(struct http_server *server, struct http_request *ret_request,
                     struct http_refusal *ret_refusal)
{
    if (server->body.state != HTTP_BODY_ENDED || http_server_is_closing(server)) {
        return KV_ERR_INCOMPLETE;
    }
    const int err = http_request_decode(buf_slice(&server->unread), ret_request, &server->head_size,
                                        ret_refusal);
    if (err == 0) {
        server->is_last = !ret_request->is_persistent;
        server->lacks_chunks = ret_request->is_version_1_0;
        server->lacks_body = ret_request->method == HTTP_HEAD;
    } else if (err == KV_ERR_MALFORMED) {
        server->lacks_body = false;
        http_server_abandon(server);
    }
    return err;
}

void http_server_accept(struct http_server *server, const struct http_request *request)
{
    server->body = http_body_of(request);
    buf_consume(&server->unread, server->head_size);
    server->head_size = 0;
}

void http_server_read_body(struct http_server *server, struct buf *out)
{
    buf_consume(&server->unread, http_body_take(&server->body, buf_slice(&server->unread), out));
    if (server->body.state == HTTP_BODY_MALFORMED) {
        http_server_abandon(server);
    }
}

void http_server_abandon(struct http_server *server)
{
    buf_clear(&server->unread);
    server->head_size = 0;
    server->body.state = HTTP_BODY_MALFORMED;
    server->is_last = true;
}

bool http_server_is_closing(const struct http_server *server)
{
    return server->is_last && server->head_size == 0;
}

/* ---- responses ---- */

void http_put_status(int status, const char *reason, struct buf *out)
{
    buf_print(out, "HTTP/1.1 %d %s\r\n", status, reason != NULL ? reason : http_reason(status));
}

void http_put_console_status(int status, struct buf *out)
{
    http_put_status(status == 401 ? 403 : status, NULL, out);
    buf_print(out, "Kvapp-Status: %d\r\n", status);
}

/* The names of days and months do not depend on the locale of the program. */
void http_put_date(uint64_t wall_ms, struct buf *out)
{
    static const char days[] = "SunMonTueWedThuFriSat";
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm time;
    if (gmtime_r(&seconds, &time) != NULL) {
        buf_print(out, "Date: %.3s, %02d %.3s %d %02d:%02d:%02d GMT\r\n",
                  days + (ptrdiff_t)3 * time.tm_wday, time.tm_mday,
                  months + (ptrdiff_t)3 * time.tm_mon, time.tm_year + 1900, time.tm_hour,
                  time.tm_min, time.tm_sec);
    }
}

static void end_headers(const struct http_server *server, struct buf *out)
{
    buf_print(out, "Connection: %s\r\n\r\n", server->is_last ? "close" : "keep-alive");
}

void http_put_body(const struct http_server *server, const char *type, struct slice body,
                   struct buf *out)
{
    buf_print(out, "Content-Type: %s\r\nContent-Length: %zu\r\n", type, body.size);
    end_headers(server, out);
    if (!server->lacks_body) {
        buf_append_slice(out, body);
    }
}

void http_put_last_body(const char *type, struct slice body, struct buf *out)
{
    http_put_body(&(const struct http_server){.is_last = true}, type, body, out);
}

void http_begin_chunks(struct http_server *server, const char *type, struct buf *out)
{
    server->is_last = server->is_last || server->lacks_chunks;
    buf_print(out, "Content-Type: %s\r\n%s", type,
              server->lacks_chunks ? "" : "Transfer-Encoding: chunked\r\n");
    end_headers(server, out);
}

void http_put_chunk(const struct http_server *server, struct slice bytes, struct buf *out)
{
    if (server->lacks_chunks) {
        buf_append_slice(out, bytes);
    } else {
        buf_print(out, "%zx\r\n", bytes.size);
        buf_append_slice(out, bytes);
        buf_append(out, "\r\n", 2);
    }
}

/* ---- ports ---- */

/* The "bad ports" of https://fetch.spec.whatwg.org/#port-blocking */
static const uint16_t refused[] = {
    1,    7,    9,    11,   13,   15,   17,   19,   20,   21,   22,   23,    25,   37,
    42,   43,   53,   69,   77,   79,   87,   95,   101,  102,  103,  104,   109,  110,
    111,  113,  115,  117,  119,  123,  135,  137,  139,  143,  161,  179,   389,  427,
    465,  512,  513,  514,  515,  526,  530,  531,  532,  540,  548,  554,   556,  563,
    587,  601,  636,  989,  990,  993,  995,  1719, 1720, 1723, 2049, 3659,  4045, 4190,
    5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697, 10080,
};

bool browsers_refuse_port(uint32_t port)
{
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        if (refused[i] == port) {
            return true;
        }
    }
    return false;
}
