/*
 * Handles replies and closed connections: each request is done, is sent again, or fails. Whether a
 * request may be sent again depends on what the server may have done with it:
 *
 *     the server ...                      a read     a write with a session    a write without one
 *     redirects, does not lead, is busy   retry      retry                     retry
 *     lost leadership, stops,             retry      retry (maybe applied)     outcome unknown
 *       closes the connection
 *     does not know the session           -          retry in a new session;   -
 *                                                    if maybe applied before:
 *                                                    outcome unknown
 *     has no space, refuses, denies       final      final; if maybe applied   final
 *       access, lacks the key's slot                 before: outcome unknown
 *
 * A request that is sent again returns to its place in the queue, so requests are sent in the order
 * of their submission.
 */
#include "client/client.h"

#include "wire/native_frames/timeline.h"

static void wake(struct kvapp_client *client)
{
    loop_mark(client->loop, &client->user);
}

/* ---- the end of a request ---- */

void client_finish(struct kvapp_client *client, struct pending_request *pending,
                   const struct kvapp_reply *reply)
{
    request_done_fn done = pending->done;
    void *context = pending->context;
    requests_remove(&client->requests, pending);
    loop_mark(client->loop, &client->user);
    done(context, reply);
}

void client_fail(struct kvapp_client *client, struct pending_request *pending, int status)
{
    bool maybe_applied =
        request_is_write(pending) && (pending->maybe_applied || pending->request_id != 0);
    struct kvapp_reply reply = {.status = status};
    if (maybe_applied) {
        reply = (struct kvapp_reply){
            .status = KV_ERR_OUTCOME_UNKNOWN,
            .session = pending->write.session,
            .sequence = pending->write.sequence,
        };
        session_note_unknown_outcome(&client->session, &pending->write);
    }
    client_finish(client, pending, &reply);
}

static void fail_own(struct kvapp_client *client, int status)
{
    /* Requests that `done` submits are newer and do not fail. */
    uint64_t last = client->requests.last_number;
    for (struct pending_request *oldest = requests_oldest(&client->requests);
         oldest != NULL && oldest->number <= last; oldest = requests_oldest(&client->requests)) {
        client_fail(client, oldest, status);
    }
}

void client_fail_all(struct kvapp_client *client, int status)
{
    fail_own(client, status);
    for (size_t i = 0; client->shards != NULL && i < SHARDS_MAX; i++) {
        if (client->shards->clients[i] != NULL) {
            fail_own(client->shards->clients[i], status);
        }
    }
}

void client_fail_waiting(struct kvapp_client *client, enum route_kind route, int status)
{
    uint64_t last = client->requests.last_number;
    for (struct pending_request *next = requests_next(&client->requests, route);
         next != NULL && next->number <= last; next = requests_next(&client->requests, route)) {
        client_fail(client, next, status);
    }
}

void client_retry_or_fail(struct kvapp_client *client, struct pending_request *pending)
{
    if (request_is_write(pending)) {
        if (client->no_session || pending->admin != NULL) {
            client_fail(client, pending, KV_ERR_OUTCOME_UNKNOWN);
            return;
        }
        pending->maybe_applied = true;
    }
    requests_requeue(&client->requests, pending);
}

/* ---- answers ---- */

void client_apply_decision(struct kvapp_client *client, enum route_kind route,
                           struct route_decision decision)
{
    if (decision.give_up || decision.pause_ms > 0) {
        client_doubt_directory(client);
    }
    if (decision.give_up) {
        endpoint_explain_unreachable(client);
        client_fail_waiting(client, route, KV_ERR_CONNECTION);
    }
    uint64_t pause_us = (uint64_t)decision.pause_ms * 1000;
    client->resume_at_us[route] = pause_us == 0 ? 0 : io_now_us(client->loop->io) + pause_us;
    wake(client);
}

const char client_read_only_remedy[] =
    "a migration is running: write to its source, or finish it with `kvapp migrate --cut-over`";

/* Explains an error with the text of the server, or with the standard sentence if there is none. */
static void explain_reply(struct endpoint *endpoint, int status, struct slice text)
{
    if (status == KV_ERR_READ_ONLY) {
        text = slice_of_string(client_read_only_remedy);
    } else if (text.size == 0) {
        text = slice_of_string(kvapp_err_sentence(status));
    }
    client_explain(endpoint->client, "%s replied: %.*s", endpoint->connection.address,
                   (int)(text.size < 400 ? text.size : 400), (const char *)text.data);
}

struct kvapp_reply client_reply_of(const struct reply *from)
{
    return (struct kvapp_reply){
        .status = from->status,
        .revision = from->revision,
        .count = from->count,
        .more = from->more,
        .data = from->data.data,
        .size = from->data.size,
    };
}

static void finish_with(struct endpoint *endpoint, struct pending_request *pending,
                        const struct client_response *response)
{
    const struct reply *from = &response->reply;
    if (from->status != 0) {
        explain_reply(endpoint, from->status, response->error);
    }
    struct kvapp_reply reply = client_reply_of(from);
    if (endpoint_is_target(endpoint, pending->route)) {
        route_request_served(&endpoint->client->routes[pending->route], endpoint->id);
        endpoint_forget_problem(endpoint);
    }
    client_finish(endpoint->client, pending, &reply);
}

/* Handles a write whose session the server does not know or has forgotten. */
static void session_unknown(struct endpoint *endpoint, struct pending_request *pending)
{
    struct kvapp_client *client = endpoint->client;
    session_lost(&client->session, pending->write.session);
    if (pending->maybe_applied) {
        client_explain(client,
                       "%s no longer has session %llu, so it cannot tell whether an earlier "
                       "attempt was applied",
                       endpoint->connection.address, (unsigned long long)pending->write.session);
        session_release(&pending->write);
        client_fail(client, pending, KV_ERR_OUTCOME_UNKNOWN);
        return;
    }
    session_release(&pending->write);
    requests_requeue(&client->requests, pending);
}

/* Handles a reply after which the request may be sent again, and returns true. Returns false if the
 * reply is final. */
static bool retry_later(struct endpoint *endpoint, struct pending_request *pending,
                        const struct client_response *response)
{
    struct kvapp_client *client = endpoint->client;
    struct route *leader = &client->routes[pending->route];
    const enum route_kind route = pending->route;
    bool from_target = endpoint_is_target(endpoint, route);
    switch (response->reply.status) {
    case KV_ERR_BUSY:
        requests_requeue(&client->requests, pending);
        if (from_target) {
            client_apply_decision(client, route, route_server_busy(leader));
        }
        break;
    case KV_ERR_NOT_LEADER:
    case KV_ERR_NO_LEADER:
        requests_requeue(&client->requests, pending);
        if (from_target) {
            client_apply_decision(client, route, route_no_leader(leader));
        }
        break;
    case KV_ERR_OUTCOME_UNKNOWN:
    case KV_ERR_STOPPED:
    case KV_ERR_TIMEOUT:
        if (client->no_session && request_is_write(pending)) {
            return false; /* the server's text explains the error best */
        }
        client_retry_or_fail(client, pending);
        if (from_target) {
            client_apply_decision(client, route, route_no_leader(leader));
        }
        break;
    case KV_ERR_SEQUENCE_STALE:
    case KV_ERR_FULL:
    case KV_ERR_WRONG_SHARD:
    case KV_ERR_REFUSED:
    case KV_ERR_LOGIN:
    case KV_ERR_FORBIDDEN:
        if (!pending->maybe_applied) {
            return false;
        }
        /* These errors need not come from the write's stored reply, so an earlier attempt may have
         * been applied. */
        explain_reply(endpoint, response->reply.status, response->error);
        client_fail(client, pending, KV_ERR_OUTCOME_UNKNOWN);
        return true;
    case KV_ERR_SESSION_UNKNOWN:
        if (pending->write.sequence == 0) {
            return false;
        }
        if (from_target) {
            route_request_served(leader, endpoint->id);
        }
        session_unknown(endpoint, pending);
        return true;
    default:
        return false;
    }
    struct slice text = response->error;
    endpoint_note_problem(
        endpoint, "replied:",
        text.size > 0 ? text : slice_of_string(kvapp_err_sentence(response->reply.status)));
    return true;
}

/* Handles a server that refuses the connection and says why, for example because it requires TLS.
 * It has executed no request from this connection, so another server may get them. */
static void leave(struct endpoint *endpoint, struct slice text)
{
    endpoint->connection.denial = DENIAL_CONNECTION;
    struct connection *connection = &endpoint->connection;
    char reason[sizeof connection->close_reason];
    text_copy(reason, sizeof reason, text);
    while (!list_empty(&endpoint->sent)) {
        requests_requeue(&endpoint->client->requests,
                         CONTAINER_OF(endpoint->sent.next, struct pending_request, queue_link));
    }
    connection->has_received = false;
    connection_close(connection, reason);
}

static int on_response(struct endpoint *endpoint, struct slice payload)
{
    struct client_response response;
    int err = client_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    if (response.request_id == 0 && response.reply.status == KV_ERR_REFUSED) {
        leave(endpoint, response.error);
        return 0;
    }
    if (endpoint->is_logging_in) {
        return login_received(endpoint, &response);
    }
    struct kvapp_client *client = endpoint->client;
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending == NULL && response.request_id == endpoint->status_id) {
        endpoint->status_refusal = response.reply.status;
        status_unreachable(endpoint);
    }
    if (pending == NULL || pending->sent_to != endpoint) {
        return 0; /* the request has timed out */
    }
    bool has_moved = false;
    if (response.reply.status == KV_ERR_WRONG_SHARD) {
        has_moved = client_follow_shard(client, pending, &response.reply);
        response.reply.data = slice_of(NULL, 0);
    }
    if (!has_moved && !retry_later(endpoint, pending, &response)) {
        if (response.reply.status == KV_ERR_STOPPED || response.reply.status == KV_ERR_TIMEOUT) {
            response.reply.status = KV_ERR_OUTCOME_UNKNOWN;
        }
        finish_with(endpoint, pending, &response);
    }
    if (response.reply.status == KV_ERR_LOGIN) {
        login_was_missing(endpoint);
    }
    wake(client);
    return 0;
}

static int on_stale_response(struct endpoint *endpoint, struct slice payload)
{
    struct stale_response response;
    int err = stale_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    struct kvapp_client *client = endpoint->client;
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending == NULL || pending->sent_to != endpoint) {
        return 0; /* the request has timed out */
    }
    if (response.reply.status != 0) {
        explain_reply(endpoint, response.reply.status, slice_of(NULL, 0));
    }
    struct kvapp_reply reply = client_reply_of(&response.reply);
    reply.age_ms = response.age_ms;
    reply.applied_index = response.applied_index;
    if (endpoint_is_target(endpoint, pending->route)) {
        route_request_served(&client->routes[pending->route], endpoint->id);
    }
    client_finish(client, pending, &reply);
    return 0;
}

static struct route_decision follow_redirect(struct endpoint *endpoint, enum route_kind route,
                                             const struct leader_redirect *redirect)
{
    struct kvapp_client *client = endpoint->client;
    char address[ADDRESS_SIZE_MAX];
    text_copy(address, sizeof address, redirect->address);
    struct endpoint *leader = endpoint_at(client, address, redirect->leader_id);
    /* Only a witness redirects a ROUTE_ANY read. Try the next endpoint: endpoint_at has added the
     * leader, in case the application listed only the witness. */
    if (leader == NULL || route == ROUTE_ANY) {
        return route_no_leader(&client->routes[route]);
    }
    leader->id = redirect->leader_id;
    client->named_leader = leader;
    size_t target = (size_t)(leader - client->endpoints);
    return route_redirected(&client->routes[ROUTE_LEADER], target, redirect->leader_id);
}

static int on_redirect(struct endpoint *endpoint, struct slice payload)
{
    struct leader_redirect redirect;
    int err = leader_redirect_decode(payload, &redirect);
    if (err != 0) {
        return err;
    }
    struct kvapp_client *client = endpoint->client;
    struct pending_request *pending = requests_find(&client->requests, redirect.request_id);
    const enum route_kind route = pending == NULL ? ROUTE_LEADER : pending->route;
    if (pending != NULL && pending->sent_to == endpoint) {
        requests_requeue(&client->requests, pending); /* the server did not execute the request */
    }
    wake(client);
    if (!endpoint_is_target(endpoint, route)) {
        return 0;
    }
    if (redirect.has_leader) {
        endpoint_note_problem(endpoint, "redirects to the leader at", redirect.address);
    } else if (redirect.text.size > 0) {
        endpoint_note_problem(endpoint, "replied:", redirect.text);
    } else {
        endpoint_note_problem(endpoint, "reports that there is no leader", slice_of(NULL, 0));
    }
    client_apply_decision(client, route,
                          redirect.has_leader ? follow_redirect(endpoint, route, &redirect)
                                              : route_no_leader(&client->routes[route]));
    return 0;
}

/* Passes on the steps that the server reports for a traced request. */
static int trace_received(struct endpoint *endpoint, struct slice payload)
{
    struct kvapp_client *client = endpoint->client;
    struct timeline_message message;
    const int err = timeline_message_decode(payload, &message);
    if (err != 0) {
        return err;
    }
    const struct pending_request *pending = requests_find(&client->requests, message.request_id);
    const bool is_of_session = pending == client->opening || client->stopping;
    if (client->on_step == NULL || pending == NULL || pending->sent_to != endpoint ||
        is_of_session) {
        return 0;
    }
    struct reader steps = reader_of(message.steps);
    struct step step;
    while (step_next(&steps, &step)) {
        char text[STEP_TEXT_SIZE];
        step_text(&step, text);
        const struct kvapp_step shown = {.text = text, .after_us = step.after_us};
        client->on_step(client->step_context, &shown);
    }
    return 0;
}

/* ---- events of a connection ---- */

static struct endpoint *endpoint_of(struct connection *connection)
{
    return CONTAINER_OF(connection, struct endpoint, connection);
}

static int on_message(struct endpoint *endpoint, const struct frame *frame)
{
    switch (frame->type) {
    case FRAME_CLIENT_RESPONSE:
        return on_response(endpoint, frame->payload);
    case FRAME_STALE_RESPONSE:
        return on_stale_response(endpoint, frame->payload);
    case FRAME_LEADER_REDIRECT:
        return on_redirect(endpoint, frame->payload);
    case FRAME_STATUS_RESPONSE:
        return status_received(endpoint, frame->payload);
    case FRAME_ADMIN_RESPONSE:
        return admin_received(endpoint, frame->payload);
    case FRAME_BACKUP_RESPONSE:
        return backup_received(endpoint, frame->payload);
    case FRAME_LOG_RESPONSE:
        return log_received(endpoint, frame->payload);
    case FRAME_CONFIG_RESPONSE:
        return config_received(endpoint, frame->payload);
    case FRAME_TIMELINE:
        return trace_received(endpoint, frame->payload);
    case FRAME_ACTIVITY_RESPONSE:
        return activity_received(endpoint, frame->payload);
    default:
        return KV_ERR_MALFORMED;
    }
}

static int on_frame(struct connection *connection, const struct frame *frame)
{
    struct endpoint *endpoint = endpoint_of(connection);
    endpoint->silent_since_us = 0;
    int err = on_message(endpoint, frame);
    if (err == 0 && connection->state == CONNECTION_OPEN) {
        route_reply_received(&endpoint->client->routes[ROUTE_LEADER]);
        route_reply_received(&endpoint->client->routes[ROUTE_ANY]);
    }
    return err;
}

static void on_ready(struct connection *connection)
{
    wake(endpoint_of(connection)->client);
}

static void on_opened(struct connection *connection)
{
    list_push(&endpoint_of(connection)->client->loop->connections, &connection->link);
    login_begin(endpoint_of(connection));
    on_ready(connection);
}

static void on_closed(struct connection *connection)
{
    struct endpoint *endpoint = endpoint_of(connection);
    struct kvapp_client *client = endpoint->client;
    endpoint->is_logging_in = false;
    if (endpoint->reconnects) {
        endpoint->reconnects = false;
        endpoint->status_id = 0;
        wake(client);
        return;
    }
    status_unreachable(endpoint);
    while (!list_empty(&endpoint->sent)) {
        struct pending_request *pending =
            CONTAINER_OF(endpoint->sent.next, struct pending_request, queue_link);
        if (client->no_session || pending->admin != NULL) {
            client_explain(client, "%s received the request but did not reply: %s",
                           connection->address, connection->close_reason);
        }
        client_retry_or_fail(client, pending);
    }
    endpoint->awaited_id = 0;
    endpoint->silent_since_us = 0;
    wake(client);
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        if (endpoint_is_target(endpoint, route) && !client->stopping) {
            /* A refusal only counts if a request waited for this connection. */
            bool refused = !connection->has_received && !endpoint->closed_by_client &&
                           requests_next(&client->requests, route) != NULL;
            client_apply_decision(client, route,
                                  route_connection_failed(&client->routes[route], refused));
        }
    }
}

void endpoint_reconnect(struct endpoint *endpoint, const char *reason)
{
    if (endpoint->connection.state == CONNECTION_OPEN && list_empty(&endpoint->sent)) {
        endpoint->reconnects = true;
        connection_close(&endpoint->connection, reason);
    }
}

void endpoint_init(struct endpoint *endpoint, struct kvapp_client *client, const char *address,
                   uint64_t id)
{
    static const struct connection_events events = {
        .on_opened = on_opened,
        .on_frame = on_frame,
        .on_sent = on_ready,
        .on_closed = on_closed,
        .on_idle = on_ready,
    };
    *endpoint = (struct endpoint){.client = client, .id = id};
    connection_init(&endpoint->connection, client->loop->io, address, &events);
    list_init(&endpoint->sent);
}
