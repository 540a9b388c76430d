/*
 * The console's way in through the client port, for `kvapp console`:
 *
 *     client: KV.CONSOLE\r\n        server: +OK\r\n, or -ERR and a reason
 *
 * After +OK, the connection belongs to the HTTP port. A browser cannot send this preface, and an
 * HTTP proxy does not forward it. So the sender reaches the client port itself, and its certificate
 * or its header Authorization counts as it would there.
 */
#include "console/site.h"

#include "base/memory.h"
#include "server/connections/front.h"
#include "server/connections/protocol_choice.h"

#include <stdlib.h>

#define PREFACE "KV.CONSOLE\r\n"

static void refuse(struct client_connection *connection, const char *sentence)
{
    buf_print(send_buffer_begin(&connection->out), "-ERR %s\r\n", sentence);
    connection_reply_end(connection);
    connection_end(connection);
}

static void turn_away(struct client_connection *connection, struct slice, const char *sentence)
{
    refuse(connection, sentence);
}

static int take(struct client_connection *connection, struct slice bytes)
{
    struct port *http = connection->front->http;
    size_t *received = connection->state;
    *received += bytes.size;
    if (*received < strlen(PREFACE)) {
        return 0;
    }
    if (*received > strlen(PREFACE)) {
        refuse(connection, "wait for the reply to KV.CONSOLE before you send a request");
    } else if (http == NULL || http->listeners.count == 0) {
        refuse(connection, "the console is disabled on this server, because it has no HTTP port: "
                           "set --http-port to a free port");
    } else {
        buf_print(send_buffer_begin(&connection->out), "+OK\r\n");
        connection_reply_end(connection);
        connection->is_tunnel = true;
        protocol_hand_over(connection, http, http->protocols[0]);
    }
    return 0;
}

static void open_state(struct client_connection *connection)
{
    connection->state = memory_new(1, sizeof(size_t));
}

static void close_state(struct client_connection *connection)
{
    free(connection->state);
}

static size_t partial_size(const struct client_connection *)
{
    return 0;
}

const struct protocol tunnel_protocol = {
    .name = "http",
    .preface = PREFACE,
    .has_probes = true, /* The console must work when the server accepts no more clients. */
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .turn_away = turn_away,
    .partial_size = partial_size,
};
