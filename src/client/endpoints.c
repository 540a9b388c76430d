/*
 * The servers that a client knows: the members of its list and up to LEARNED_MAX others that a
 * redirect or a list of members named. New ones replace the oldest of these.
 */
#include "client/client.h"

#include <stdio.h>

static struct endpoint *find(struct kvapp_client *client, const char *address)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (strcmp(client->endpoints[i].connection.address, address) == 0) {
            return &client->endpoints[i];
        }
    }
    return NULL;
}

/* Finds an endpoint by its IP address: the list may say "localhost" where a redirect says
 * "127.0.0.1". */
static struct endpoint *find_by_peer(struct kvapp_client *client, const struct io_address *address)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        const struct io_address *known = &client->endpoints[i].connection.peer;
        if (slice_equal(slice_of(known->bytes, known->size),
                        slice_of(address->bytes, address->size))) {
            return &client->endpoints[i];
        }
    }
    return NULL;
}

/* Adds a place for an endpoint. The routes try learned servers, too, because all servers of the
 * list may be gone. */
static struct endpoint *add_place(struct kvapp_client *client)
{
    client->endpoint_count++;
    route_set_endpoint_count(&client->routes[ROUTE_LEADER], client->endpoint_count);
    route_set_endpoint_count(&client->routes[ROUTE_ANY], client->endpoint_count);
    return &client->endpoints[client->endpoint_count - 1];
}

/* Returns a place for a learned server. When all places are taken, replaces the next one without a
 * connection, since the server that sent the redirect is still needed. If all are connected, closes
 * one connection and returns NULL; its place is free later. */
static struct endpoint *learned_place(struct kvapp_client *client)
{
    if (client->endpoint_count < client->members.count + LEARNED_MAX) {
        return add_place(client);
    }
    struct endpoint *learned = &client->endpoints[client->members.count];
    for (size_t i = 0; i < LEARNED_MAX; i++) {
        struct endpoint *endpoint = &learned[client->learned_next];
        client->learned_next = (client->learned_next + 1) % LEARNED_MAX;
        if (endpoint->connection.state == CONNECTION_IDLE) {
            connection_done(&endpoint->connection);
            return endpoint;
        }
    }
    connection_close(&learned[client->learned_next].connection, "replaced by another server");
    client->learned_next = (client->learned_next + 1) % LEARNED_MAX;
    return NULL;
}

struct endpoint *endpoint_at(struct kvapp_client *client, const char *address, uint64_t id)
{
    struct endpoint *endpoint = find(client, address);
    struct io_address number;
    if (endpoint == NULL && io_address_parse(address, &number) == 0) {
        endpoint = find_by_peer(client, &number);
    }
    if (endpoint != NULL) {
        return endpoint;
    }
    endpoint = learned_place(client);
    if (endpoint != NULL) {
        endpoint_init(endpoint, client, address, id);
    }
    return endpoint;
}

void endpoints_add_members(struct kvapp_client *client, const struct raft_membership *membership)
{
    for (size_t i = 0; i < membership->count; i++) {
        char address[ADDRESS_SIZE_MAX];
        const struct raft_member *member = &membership->members[i];
        /* The new servers of a split will have this cluster's id, but another log. */
        if (member->child == 0 &&
            address_add_port(member->address, client->port_offset, address) == 0) {
            struct endpoint *endpoint = endpoint_at(client, address, member->id);
            if (endpoint != NULL) {
                endpoint->id = member->id;
            }
        }
    }
}

/* ---- what to tell the user ---- */

void endpoint_note_problem(struct endpoint *endpoint, const char *what, struct slice text)
{
    size_t size = text.size < 120 ? text.size : 120;
    (void)snprintf(endpoint->client->last_problem, sizeof endpoint->client->last_problem,
                   "%s %s%s%.*s", endpoint->connection.address, what, size > 0 ? " " : "",
                   (int)size, size > 0 ? (const char *)text.data : "");
    endpoint->client->named_leader = NULL;
}

void endpoint_forget_problem(struct endpoint *endpoint)
{
    endpoint->client->last_problem[0] = '\0';
    endpoint->client->named_leader = NULL;
}

static const char *reason_of(const struct endpoint *endpoint)
{
    const char *reason = endpoint->status_refusal != 0
                             ? kvapp_err_sentence(endpoint->status_refusal)
                             : endpoint->connection.close_reason;
    return reason[0] != '\0' ? reason : endpoint->is_witness ? "a witness" : "no reply";
}

void endpoint_explain_unreachable(struct kvapp_client *client)
{
    static const char *const summaries[] = {[DENIAL_NONE] = "no server could be reached",
                                            [DENIAL_CONNECTION] = "cannot connect",
                                            [DENIAL_LOGIN] = "cannot log in"};
    char text[sizeof client->error];
    size_t size = 0;
    enum connection_denial furthest = DENIAL_NONE;
    text[0] = '\0';
    for (size_t i = 0; i < client->endpoint_count && size < sizeof text; i++) {
        const struct endpoint *endpoint = &client->endpoints[i];
        const char *reason = reason_of(endpoint);
        const enum connection_denial denial =
            endpoint->status_refusal == KV_ERR_LOGIN ? DENIAL_LOGIN : endpoint->connection.denial;
        furthest = denial > furthest ? denial : furthest;
        /* Neighbours in the list with the same reason share the text. */
        const bool is_shared =
            i + 1 < client->endpoint_count && strcmp(reason, reason_of(endpoint + 1)) == 0;
        int more = snprintf(text + size, sizeof text - size, "%s%s%s%s%s", i == 0 ? "" : ", ",
                            endpoint->connection.address, is_shared ? "" : " (",
                            is_shared ? "" : reason, is_shared ? "" : ")");
        size += more > 0 ? (size_t)more : 0;
    }
    const char *user = furthest == DENIAL_LOGIN ? client->access->user : "";
    client_explain(client, "%s%s%s: %s", summaries[furthest], user[0] == '\0' ? "" : " as ", user,
                   text);
}

static bool is_any_connected(const struct kvapp_client *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (client->endpoints[i].connection.state == CONNECTION_OPEN) {
            return true;
        }
    }
    return false;
}

/* Returns why the client has no connection to the leader that a server has named last, or NULL. If
 * no server is connected, the redirect may be outdated. A connection attempt that has only just
 * begun says less than the failure before it. */
static const char *why_leader_is_out_of_reach(const struct kvapp_client *client)
{
    if (client->named_leader == NULL || client->named_leader->connection.state == CONNECTION_OPEN ||
        !is_any_connected(client)) {
        return NULL;
    }
    const struct connection *connection = &client->named_leader->connection;
    if (connection->close_reason[0] != '\0') {
        return connection->close_reason;
    }
    return connection->state == CONNECTION_CONNECTING ? connection_wait_reason(connection) : NULL;
}

void endpoint_explain_timeout(struct kvapp_client *client)
{
    const struct endpoint *target = client_leader_endpoint(client);
    const struct connection *connection = &target->connection;
    unsigned long long timeout_ms = client->timeout_us / 1000;
    const char *out_of_reach = why_leader_is_out_of_reach(client);
    /* The last attempt may have begun only just now, after many that failed for this cause. */
    const char *earlier = client->last_problem;
    const char *intro = earlier[0] != '\0' ? "; before that, " : "";
    if (connection->state == CONNECTION_OPEN && !list_empty(&target->sent)) {
        client_explain(client, "timed out after %llu ms: %s is connected but does not reply%s%s",
                       timeout_ms, connection->address, intro, earlier);
    } else if (connection->state == CONNECTION_OPEN && target->is_logging_in) {
        client_explain(client, "timed out after %llu ms: %s does not reply to the login%s%s",
                       timeout_ms, connection->address, intro, earlier);
    } else if (out_of_reach != NULL) {
        client_explain(client, "timed out after %llu ms: %s, which this client cannot reach: %s",
                       timeout_ms, client->last_problem, out_of_reach);
    } else if (connection->state == CONNECTION_CONNECTING) {
        client_explain(client, "timed out after %llu ms while connecting to %s: %s%s%s", timeout_ms,
                       connection->address, connection_wait_reason(connection), intro, earlier);
    } else if (client->last_problem[0] != '\0') {
        client_explain(client, "timed out after %llu ms: %s", timeout_ms, client->last_problem);
    } else if (connection->state == CONNECTION_OPEN) {
        client_explain(client, "timed out after %llu ms: %s was busy with earlier requests",
                       timeout_ms, connection->address);
    } else {
        client_explain(client, "timed out after %llu ms: the last server tried was %s (%s)",
                       timeout_ms, connection->address,
                       connection->close_reason[0] != '\0' ? connection->close_reason
                                                           : "not yet connected");
    }
}
