#include "client/links/link.h"

enum {
    TURN_MS = 50,              /* between checks for Ctrl-C */
    GREETING_US = 1000 * 1000, /* for a server to reply, if there is another one to try */
};

static void on_opened(struct connection *connection)
{
    const struct link *link = CONTAINER_OF(connection, struct link, connection);
    list_push(&link->client->loop->connections, &connection->link);
}

static void on_bytes(struct connection *connection, struct slice bytes)
{
    buf_append_slice(&CONTAINER_OF(connection, struct link, connection)->in, bytes);
}

/* link_wait looks at the state after each turn. */
static void on_other_event(struct connection *connection)
{
    (void)connection;
}

static const struct connection_events events = {
    .on_opened = on_opened,
    .on_bytes = on_bytes,
    .on_sent = on_other_event,
    .on_closed = on_other_event,
    .on_idle = on_other_event,
};

void link_init(struct link *link, struct kvapp_client *client)
{
    *link = (struct link){.client = client, .timeout_us = client->timeout_us};
}

void link_close(struct link *link)
{
    connection_close(&link->connection, "the client has closed the connection");
    while (link->connection.state != CONNECTION_IDLE) {
        CHECK(loop_turn(link->client->loop, TURN_MS) == 0);
    }
    connection_done(&link->connection);
    buf_done(&link->in);
    buf_done(&link->out);
}

static int fail(struct link *link, int status, const char *reason)
{
    client_explain(link->client, "%s: %s", link->connection.address, reason);
    link_close(link);
    return status;
}

int link_wait(struct link *link, link_take_fn take)
{
    const struct kvapp_client *client = link->client;
    struct connection *connection = &link->connection;
    const uint64_t start_us = io_now_us(client->loop->io);
    int status;
    while ((status = take(link)) == KV_ERR_INCOMPLETE) {
        const uint64_t active_us =
            connection->received_us > start_us ? connection->received_us : start_us;
        if (connection->state == CONNECTION_IDLE || connection->state == CONNECTION_CLOSING) {
            return fail(link, KV_ERR_CONNECTION, connection->close_reason);
        }
        if (client->interrupted != NULL && client->interrupted(client->interrupted_context)) {
            return fail(link, KV_ERR_STOPPED, "interrupted");
        }
        if (io_now_us(client->loop->io) > active_us + link->timeout_us) {
            return fail(link, KV_ERR_TIMEOUT, "no reply in time");
        }
        if (connection->state == CONNECTION_OPEN && !connection->is_sending) {
            const struct buf empty = connection->out;
            connection->out = link->out;
            link->out = empty;
            connection_send(connection);
        }
        if (loop_turn(client->loop, TURN_MS) != 0) {
            return fail(link, KV_ERR_IO, "the event loop has failed");
        }
    }
    return status == 0 ? 0 : fail(link, status, "sent an invalid reply");
}

static int try_server(struct link *link, const char *address, bool is_last,
                      int (*greet)(struct link *link))
{
    const uint64_t timeout_us = link->timeout_us;
    link_close(link);
    connection_init(&link->connection, link->client->loop->io, address, &events);
    connection_open(&link->connection, link->client->access->tls);
    link->timeout_us = is_last || timeout_us < GREETING_US ? timeout_us : GREETING_US;
    const int status = greet(link);
    link->timeout_us = timeout_us;
    if (status != 0) {
        link_close(link);
    }
    return status;
}

int link_open(struct link *link, int (*greet)(struct link *link))
{
    struct kvapp_client *client = link->client;
    client_process_received(client); /* The server may have closed an idle connection. */
    if (link->connection.state == CONNECTION_OPEN) {
        return 0;
    }
    if (link->server[0] != '\0') {
        return try_server(link, link->server, true, greet);
    }
    const size_t count = client->endpoint_count;
    const size_t first = client->routes[ROUTE_LEADER].target;
    int status = KV_ERR_CONNECTION;
    /* The first server gets a second attempt with the whole timeout, since it may only be slow. */
    for (size_t i = count == 1;
         i <= count && (status == KV_ERR_CONNECTION || status == KV_ERR_TIMEOUT); i++) {
        status = try_server(link, client->endpoints[(first + i) % count].connection.address,
                            i == count, greet);
    }
    return status;
}
