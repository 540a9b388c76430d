/*
 * A protocol of the client port with one request, which is also its preface:
 *
 *     GET /browse/ticket HTTP/1.1
 *
 * It is not served over HTTP/2, because a proxy that forwards gRPC would forward this path too.
 * Over TLS, browsers choose HTTP/2 at the client port, so they get a ticket only in plaintext. With
 * --tls require, that is the only plaintext request that the port serves, and only on loopback.
 */
#include "console/browse/ticket.h"

#include "base/memory.h"
#include "base/secret.h"
#include "io/address.h"
#include "server/connections/front.h"
#include "server/http_port/http_host.h"
#include "wire/http/http_server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

bool ticket_is_sufficient(const struct front *front)
{
    return front->tls->mode != KVAPP_TLS_REQUIRE || front->tls->clients != IO_TLS_CLIENTS_REQUIRED;
}

bool ticket_origin(const struct front *front, char ret_origin[TICKET_ORIGIN_SIZE_MAX])
{
    const char *address = front->config->client_listen;
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    if (front->options->http_browse != KVAPP_BROWSE_AUTO || !ticket_is_sufficient(front) ||
        !address_split(address, host, port)) {
        return false;
    }
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0) {
        (void)snprintf(ret_origin, TICKET_ORIGIN_SIZE_MAX, "http://127.0.0.1:%s", port);
    } else {
        (void)snprintf(ret_origin, TICKET_ORIGIN_SIZE_MAX, "http://%s", address);
    }
    return true;
}

bool ticket_is_valid(const struct front *front, struct slice ticket)
{
    return secret_equal(ticket, slice_of_string(front->browse_ticket));
}

/* ---- the request ---- */

/* Whether this is the origin of the server's own page, opened on loopback. Other sites cannot claim
 * it, not even by DNS rebinding. */
static bool is_own_origin(const struct front *front, struct slice origin)
{
    const char *own_port = strrchr(front->http_address, ':');
    const struct slice host = http_host_of_origin(origin);
    if (own_port == NULL || host.size == 0) {
        return false;
    }
    const bool has_tls = slice_has_prefix(origin, slice_of_string("https:"));
    const bool is_default = strcmp(own_port, has_tls ? ":443" : ":80") == 0;
    return http_host_is_loopback(host) &&
           slice_equal(http_host_port(host), slice_of_string(is_default ? "" : own_port));
}

/* Sends the only response of the connection. A page at `reader`, if not empty, may read it. */
static void respond(struct client_connection *connection, int status, struct slice reader,
                    const char *line)
{
    struct buf *out = connection_reply_begin(connection);
    if (out == NULL) {
        return;
    }
    struct buf body = {0};
    buf_print(&body, "%s\n", line);
    http_put_status(status, NULL, out);
    if (reader.size > 0) {
        buf_print(out, "Access-Control-Allow-Origin: %.*s\r\n", SLICE_ARGS(reader));
    }
    buf_print(out, "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
    http_put_last_body("text/plain", buf_slice(&body), out);
    buf_done(&body);
    connection_reply_end(connection);
    connection_end(connection);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    respond(connection, 403, slice_of(NULL, 0), sentence);
}

/* Without client certificates, TLS keeps nobody out, so a plaintext connection proves as much. */
static bool takes_plaintext(const struct client_connection *connection)
{
    return ticket_is_sufficient(connection->front) &&
           address_is_loopback(connection_peer(connection).text);
}

static int take(struct client_connection *connection, struct slice bytes)
{
    const struct front *front = connection->front;
    struct http_server *server = connection->state;
    struct http_request request;
    struct http_refusal refusal;
    buf_append_slice(&server->unread, bytes);
    const int err = http_server_peek(server, &request, &refusal);
    if (err == KV_ERR_INCOMPLETE) {
        return 0;
    }
    if (err != 0) {
        respond(connection, refusal.status, slice_of(NULL, 0), refusal.sentence);
    } else if (front->options->http_browse != KVAPP_BROWSE_AUTO) {
        refuse(connection, "tickets exist only with --http-browse auto");
    } else if (!is_own_origin(front, request.origin)) {
        refuse(connection, "the Origin header must name this server's HTTP port on loopback");
    } else {
        if (connection->spare != NULL) {
            spare_note_probe(connection);
        }
        respond(connection, 200, request.origin, front->browse_ticket);
    }
    buf_done(&server->unread);
    return 0;
}

/* ---- the protocol ---- */

static void open_state(struct client_connection *connection)
{
    connection->state = memory_new(1, sizeof(struct http_server));
}

static void close_state(struct client_connection *connection)
{
    struct http_server *server = connection->state;
    buf_done(&server->unread);
    free(server);
}

static size_t partial_size(const struct client_connection *connection)
{
    const struct http_server *server = connection->state;
    return server->unread.size;
}

static const struct protocol ticket_protocol = {
    .name = "http",
    .preface = "GET /browse/ticket HTTP/1.1",
    .has_probes = true, /* The page must work when the server accepts no more clients. */
    .takes_plaintext = takes_plaintext,
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .partial_size = partial_size,
};

void ticket_offer(struct front *front)
{
    (void)snprintf(front->browse_ticket, sizeof front->browse_ticket, "%016" PRIx64 "%016" PRIx64,
                   io_random(front->io), io_random(front->io));
    front->clients->ticket = &ticket_protocol;
}
