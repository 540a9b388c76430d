/*
 * Fails requests that have timed out, and closes connections to silent servers.
 *
 * For each endpoint the client watches one thing: the attempt to connect, the login, or the oldest
 * request without a reply. Two timeouts start with it:
 *
 *     timeout / 4    The connection is closed, and its requests go to another server. The leader is
 *                    an exception, unless that request is a read that any server may answer.
 *     timeout / 16   Only for the leader: from now on the client asks the other servers for their
 *                    status. When one of them says that it leads, the client follows it.
 *
 * The leader is an exception because it may be slow for good reasons, such as a slow disk or debug
 * mode, and would only get the same request again. Status requests are cheap, so they start early.
 *
 * After timeout / 4 the client also checks whether the leader's machine has acknowledged the
 * request at all. If it has not, a firewall forgot the connection or the network is broken. The
 * client then closes the connection and sends requests that may be repeated on a new one.
 */
#include "client/client.h"

#include "base/amounts.h"

enum {
    AWAITS_CONNECTION = 1, /* smaller than any request id */
    AWAITS_LOGIN = 2,      /* smaller, too */
    GIVE_UP_PARTS = 4,     /* timeout / this: close the connection to a silent server */
    PROBE_PARTS = 16,      /* timeout / this: ask other servers about a silent leader */
};

STATIC_CHECK((int)AWAITS_LOGIN < (int)IN_FLIGHT_MAX, "no request id is so small");

static uint64_t give_up_after_us(const struct kvapp_client *client)
{
    return client->timeout_us / GIVE_UP_PARTS;
}

static uint64_t probe_after_us(const struct kvapp_client *client)
{
    return client->timeout_us / PROBE_PARTS;
}

/* ---- requests ---- */

/* Sets the deadline of new requests. Only now is io_now_us up to date; see loop.h. */
static void set_deadlines(struct kvapp_client *client, uint64_t now_us)
{
    for (struct list *link = client->requests.all.prev; link != &client->requests.all;
         link = link->prev) {
        struct pending_request *pending = CONTAINER_OF(link, struct pending_request, all_link);
        if (pending->deadline_us != 0) {
            break;
        }
        pending->deadline_us = now_us + client->timeout_us;
    }
}

static void close_silent(struct endpoint *endpoint, const char *reason)
{
    endpoint->closed_by_client = true;
    connection_close(&endpoint->connection, reason);
}

static bool is_cut_off(const struct endpoint *endpoint)
{
    const struct connection *connection = &endpoint->connection;
    return connection->state == CONNECTION_OPEN &&
           io_stream_is_cut_off(connection->io, connection->stream,
                                give_up_after_us(endpoint->client));
}

/* Returns the endpoint of a request that timed out if its connection should be closed: because
 * nothing was received for two timeouts, or because its machine does not acknowledge anything. */
static struct endpoint *silent_endpoint(const struct kvapp_client *client,
                                        const struct pending_request *pending, uint64_t now_us)
{
    struct endpoint *endpoint = pending->sent_to;
    bool silent = endpoint != NULL && endpoint->silent_since_us != 0 &&
                  now_us - endpoint->silent_since_us >= 2 * client->timeout_us;
    return silent || (endpoint != NULL && is_cut_off(endpoint)) ? endpoint : NULL;
}

static void fail_expired(struct kvapp_client *client, uint64_t now_us)
{
    for (struct pending_request *oldest = requests_oldest(&client->requests);
         oldest != NULL && oldest->deadline_us != 0 && oldest->deadline_us <= now_us;
         oldest = requests_oldest(&client->requests)) {
        struct endpoint *endpoint = silent_endpoint(client, oldest, now_us);
        endpoint_explain_timeout(client);
        client_fail(client, oldest, KV_ERR_TIMEOUT);
        if (endpoint != NULL) {
            /* The server may work, but the connection does not. */
            close_silent(endpoint, "stopped replying");
        }
    }
}

/* ---- servers ---- */

static uint64_t awaited_request(const struct endpoint *endpoint)
{
    if (endpoint->connection.state == CONNECTION_CONNECTING) {
        return AWAITS_CONNECTION;
    }
    if (endpoint->connection.state == CONNECTION_OPEN && endpoint->is_logging_in) {
        return AWAITS_LOGIN;
    }
    if (endpoint->connection.state != CONNECTION_OPEN || list_empty(&endpoint->sent)) {
        return 0;
    }
    return CONTAINER_OF(endpoint->sent.next, struct pending_request, queue_link)->request_id;
}

static bool may_repeat(const struct kvapp_client *client, uint64_t request_id)
{
    if (request_id == AWAITS_LOGIN) {
        return true;
    }
    return !client->no_session && requests_find(&client->requests, request_id)->admin == NULL;
}

/* Closes the connection to an unreachable leader. Connections that were idle meanwhile may be
 * broken for the same reason, so they are closed, too. */
static void close_unreachable(struct endpoint *endpoint)
{
    struct kvapp_client *client = endpoint->client;
    uint64_t since_us = endpoint->awaited_since_us;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *other = &client->endpoints[i];
        if (other != endpoint && other->connection.state == CONNECTION_OPEN &&
            list_empty(&other->sent) && other->connection.received_us < since_us) {
            close_silent(other, "idle since another connection was lost");
        }
    }
    close_silent(endpoint, "is no longer reachable");
}

/* Asks the other servers for their status, to find the leader. */
static void probe(struct kvapp_client *client, uint64_t now_us)
{
    if (now_us < client->next_probe_us) {
        return;
    }
    client->next_probe_us = now_us + probe_after_us(client);
    client_doubt_directory(client);
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (&client->endpoints[i] != client_leader_endpoint(client)) {
            client->endpoints[i].status_wanted = true;
        }
    }
}

/* Whether only the leader can answer what the endpoint is asked. */
static bool awaits_leader(const struct endpoint *endpoint, uint64_t id)
{
    struct kvapp_client *client = endpoint->client;
    if (id == AWAITS_CONNECTION || endpoint != client_leader_endpoint(client)) {
        return false;
    }
    return id == AWAITS_LOGIN ? requests_next(&client->requests, ROUTE_LEADER) != NULL
                              : requests_find(&client->requests, id)->route == ROUTE_LEADER;
}

/* Checks how long the endpoint has been silent. Returns the time of the next check, or UINT64_MAX
 * if none is needed. */
static uint64_t check_endpoint(struct endpoint *endpoint, uint64_t now_us)
{
    struct kvapp_client *client = endpoint->client;
    uint64_t id = awaited_request(endpoint);
    if (id != endpoint->awaited_id) {
        endpoint->awaited_id = id;
        endpoint->awaited_since_us = now_us;
    }
    if (id == 0) {
        return UINT64_MAX;
    }
    if (id != AWAITS_CONNECTION && endpoint->silent_since_us == 0) {
        endpoint->silent_since_us = now_us;
    }
    bool is_leader = awaits_leader(endpoint, id);
    uint64_t until_us = endpoint->awaited_since_us +
                        (is_leader ? probe_after_us(client) : give_up_after_us(client));
    if (now_us < until_us) {
        return until_us;
    }
    bool is_late = now_us - endpoint->awaited_since_us >= give_up_after_us(client);
    if (is_leader && is_late && may_repeat(client, id) && is_cut_off(endpoint)) {
        close_unreachable(endpoint);
        return UINT64_MAX;
    }
    if (is_leader) {
        probe(client, now_us);
        return client->next_probe_us;
    }
    close_silent(endpoint, id == AWAITS_CONNECTION ? connection_wait_reason(&endpoint->connection)
                           : id == AWAITS_LOGIN    ? "does not reply to the login"
                                                   : "stopped replying");
    return UINT64_MAX;
}

bool client_leader_is_silent(struct kvapp_client *client)
{
    const struct endpoint *target = client_leader_endpoint(client);
    return awaited_request(target) != 0 && awaited_request(target) == target->awaited_id &&
           io_now_us(client->loop->io) - target->awaited_since_us >= probe_after_us(client);
}

/* ---- the check ---- */

void client_check_timeouts(struct loop_user *user)
{
    struct kvapp_client *client = CONTAINER_OF(user, struct kvapp_client, user);
    uint64_t now_us = io_now_us(client->loop->io);
    set_deadlines(client, now_us);
    fail_expired(client, now_us);
    /* After the last reply, the client may have nothing to send, and so no later turn. */
    if (client->has_stranded_write) {
        client_move_parked(client);
    }
    uint64_t next_us = UINT64_MAX;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        next_us = least(next_us, check_endpoint(&client->endpoints[i], now_us));
    }
    const struct pending_request *oldest = requests_oldest(&client->requests);
    if (oldest != NULL && oldest->deadline_us != 0) {
        next_us = least(next_us, oldest->deadline_us);
    }
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        if (client->resume_at_us[route] > now_us &&
            requests_next(&client->requests, route) != NULL) {
            next_us = least(next_us, client->resume_at_us[route]);
        }
    }
    if (next_us == UINT64_MAX) {
        io_timer_cancel(client->loop->io, &client->timer);
        client->timer_us = UINT64_MAX;
    } else if (next_us < client->timer_us || client->timer_us <= now_us) {
        /* If the timer is set to an earlier time, it stays: it only causes another check. */
        io_timer_set(client->loop->io, &client->timer, next_us);
        client->timer_us = next_us;
    }
    if (client_can_send(client)) {
        loop_mark(client->loop, &client->user);
    }
}
