/*
 * Sends the requests that wait: connects to the servers that the routes chose, opens a session
 * before the first write, and puts all requests of a turn into one send for each connection.
 */
#include "client/client.h"
#include "store/commands/check.h"
#include "store/encoding/command_row.h"

enum { IDLE_US_MAX = 60 * 1000 * 1000 };

static bool needs_session(const struct kvapp_client *client, const struct pending_request *pending)
{
    return !client->no_session && pending->admin == NULL && request_is_write(pending) &&
           pending->write.sequence == 0;
}

/*
 * Restarts the timeouts of writes that waited for the session. In a slow cluster, such as in demo
 * mode, opening the session and writing would otherwise share one timeout. The writes move to the
 * end of `all`, where client_check_timeouts sets the new deadlines: the list stays sorted by
 * deadline.
 */
static void restart_timeouts(struct kvapp_client *client)
{
    struct list *all = &client->requests.all;
    struct list waited;
    list_init(&waited);
    struct list *next = NULL;
    for (struct list *link = all->next; link != all; link = next) {
        next = link->next;
        struct pending_request *pending = CONTAINER_OF(link, struct pending_request, all_link);
        if (needs_session(client, pending) && !pending->waited_for_session) {
            /* Only once, in case the server forgets every session. */
            pending->waited_for_session = true;
            pending->deadline_us = 0;
            list_remove(link);
            list_push(&waited, link);
        }
    }
    for (struct list *link = list_pop(&waited); link != NULL; link = list_pop(&waited)) {
        list_push(all, link);
    }
}

static void session_done(void *context, const struct kvapp_reply *reply)
{
    struct kvapp_client *client = context;
    client->opening = NULL;
    if (reply->status == 0) {
        session_opened(&client->session, reply->revision);
        restart_timeouts(client);
        return;
    }
    session_lost(&client->session, 0);
    if (reply->status == KV_ERR_TIMEOUT || reply->status == KV_ERR_CONNECTION ||
        reply->status == KV_ERR_STOPPED) {
        return; /* the writes that need the session fail in the same way at their own deadlines */
    }
    /* The server refuses to open a session. Writes that need one are not sent without it. */
    uint64_t last = client->requests.last_number;
    for (struct pending_request *next = requests_next(&client->requests, ROUTE_LEADER);
         next != NULL && next->number <= last && needs_session(client, next);
         next = requests_next(&client->requests, ROUTE_LEADER)) {
        client_fail(client, next, reply->status);
    }
}

/* Returns the next request of the route, or the request for a session if it needs one. Only valid
 * after may_send_requests. */
static struct pending_request *next_to_send(struct kvapp_client *client, enum route_kind route)
{
    struct pending_request *next = requests_next(&client->requests, route);
    CHECK(next != NULL);
    if (!needs_session(client, next) || client->session.state == SESSION_OPEN) {
        return next;
    }
    if (client->session.state == SESSION_NONE) {
        client_open_session(client, session_done);
    }
    CHECK(client->opening->request_id == 0);
    return client->opening;
}

static void put_command(struct kvapp_client *client, struct pending_request *pending,
                        struct buf *out)
{
    struct command command = pending->command;
    if (needs_session(client, pending)) {
        session_assign(&client->session, &pending->write);
    }
    if (pending->write.sequence != 0) {
        command.session = pending->write.session;
        command.sequence = pending->write.sequence;
        command.acknowledged = pending->write.session == client->session.id
                                   ? session_acknowledged(&client->session)
                                   : 0;
    }

    if (client->on_step == NULL && pending->reads == KVAPP_READS_DEFAULT &&
        client->addressed == 0) {
        client_request_encode(pending->request_id, &command, out);
        return;
    }
    const struct read_request request = {
        .request_id = pending->request_id, .reads = pending->reads, .addressed = client->addressed};
    addressed_request_encode(client->on_step != NULL ? FRAME_TRACE_REQUEST : FRAME_READ_REQUEST,
                             &request, &command, out);
}

static void send_one(struct endpoint *endpoint, struct pending_request *pending)
{
    struct buf *out = &endpoint->connection.out;
    requests_mark_sent(&endpoint->client->requests, pending, endpoint, &endpoint->sent);
    if (pending->admin != NULL) {
        struct admin_request request = *pending->admin;
        request.request_id = pending->request_id;
        admin_request_encode(&request, out);
    } else if (pending->config != NULL) {
        struct config_request request = *pending->config;
        request.request_id = pending->request_id;
        config_request_encode(&request, out);
    } else if (pending->log != NULL) {
        struct log_request request = *pending->log;
        request.request_id = pending->request_id;
        log_request_encode(&request, out);
    } else if (pending->asks_activity) {
        activity_request_encode(pending->request_id, out);
    } else if (pending->backup != NULL) {
        pending->backup->request.request_id = pending->request_id;
        backup_request_encode(&pending->backup->request, out);
    } else {
        put_command(endpoint->client, pending, out);
    }
}

static bool may_send_requests(const struct kvapp_client *client, enum route_kind route)
{
    const struct pending_request *next = requests_next(&client->requests, route);
    if (next == NULL || !requests_has_slot(&client->requests)) {
        return false;
    }
    bool waits = false;
    if (needs_session(client, next)) {
        enum session_state state = client->session.state;
        waits = (state == SESSION_OPENING && client->opening->request_id != 0) ||
                (state == SESSION_OPEN && !session_has_room(&client->session));
    }
    return !waits && io_now_us(client->loop->io) >= client->resume_at_us[route];
}

static bool has_request_for(const struct endpoint *endpoint, enum route_kind route)
{
    return endpoint_is_target(endpoint, route) && may_send_requests(endpoint->client, route);
}

/* Returns true if there is something to send to the endpoint. */
static bool is_wanted(const struct endpoint *endpoint)
{
    return endpoint->status_wanted || has_request_for(endpoint, ROUTE_LEADER) ||
           has_request_for(endpoint, ROUTE_ANY);
}

static bool is_ready(const struct endpoint *endpoint)
{
    const struct connection *connection = &endpoint->connection;
    return connection->state == CONNECTION_IDLE ||
           (connection->state == CONNECTION_OPEN && !connection->is_sending &&
            !endpoint->is_logging_in);
}

bool client_can_send(struct kvapp_client *client)
{
    if (!list_empty(&client->rejected)) {
        return true;
    }
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (is_wanted(&client->endpoints[i]) && is_ready(&client->endpoints[i])) {
            return true;
        }
    }
    return false;
}

/*
 * After a long idle time a connection may be broken without a notice, because a firewall forgot it
 * or the machine slept. A write that must not be sent twice would then be lost, while a new
 * connection costs little. Does not apply to a client that only closes its session.
 */
static bool is_idle_for_long(const struct endpoint *endpoint)
{
    const struct connection *connection = &endpoint->connection;
    return list_empty(&endpoint->sent) && !endpoint->client->stopping &&
           io_clock_us(connection->io) - connection->received_us > IDLE_US_MAX;
}

static void send_requests(struct endpoint *endpoint)
{
    struct kvapp_client *client = endpoint->client;
    struct connection *connection = &endpoint->connection;
    if (endpoint->status_wanted) {
        status_ask(endpoint);
    }
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        while (has_request_for(endpoint, route) && connection->out.size < OUT_SIZE_MAX) {
            send_one(endpoint, next_to_send(client, route));
        }
    }
    connection_send(connection);
}

/* A server closes the connection if a command exceeds COMMAND_SIZE_MAX. */
static bool fits_request(const struct command *command)
{
    if (command->arguments.size + command->commands.size <= VALUE_SIZE_MAX) {
        return true;
    }
    struct buf bytes = {0};
    command_encode(command, &bytes);
    const bool fits = bytes.size <= COMMAND_SIZE_MAX;
    buf_done(&bytes);
    return fits;
}

int client_check_request(const struct kvapp_client *client, const struct pending_request *pending)
{
    if (client->stopping) {
        return KV_ERR_STOPPED;
    }
    if ((size_t)pending->reads >= KVAPP_READS_COUNT) {
        return KV_ERR_INVALID; /* A server would close the connection, and all other requests on it
                                  would fail. */
    }
    const int err = command_check(&pending->command);
    return err == 0 && !fits_request(&pending->command) ? KV_ERR_VALUE_TOO_LARGE : err;
}

/* Fails invalid requests. They are never queued, so they fail at once even if no server can be
 * reached. */
static void finish_rejected(struct kvapp_client *client)
{
    uint64_t last = client->requests.last_number;
    while (!list_empty(&client->rejected)) {
        struct pending_request *pending =
            CONTAINER_OF(client->rejected.next, struct pending_request, queue_link);
        if (pending->number > last) {
            break;
        }
        int err = client_check_request(client, pending);
        CHECK(err != 0);
        client_explain(client, "the %s was not sent: %s",
                       operation_name(pending->command.operation), kvapp_err_sentence(err));
        client_fail(client, pending, err);
    }
}

void client_send(struct loop_user *user)
{
    struct kvapp_client *client = CONTAINER_OF(user, struct kvapp_client, user);
    finish_rejected(client);
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = &client->endpoints[i];
        if (!is_wanted(endpoint) || !is_ready(endpoint)) {
            continue;
        }
        if (endpoint->connection.state == CONNECTION_OPEN && is_idle_for_long(endpoint)) {
            endpoint_reconnect(endpoint, "the connection was idle");
        } else if (endpoint->connection.state == CONNECTION_OPEN) {
            send_requests(endpoint);
        } else {
            endpoint->closed_by_client = false;
            endpoint->status_refusal = 0;
            connection_open(&endpoint->connection, client->access->tls);
        }
    }
}
