/*
 * The native protocol (docs/reference/native-protocol.md): a client's frames become requests, and
 * results become frames. A client numbers its requests, and replies may come in any order.
 */
#include "native/native.h"

#include "base/memory.h"
#include "cluster/peers/messages.h"
#include "native/config.h"
#include "native/empty_server.h"
#include "native/renumber.h"
#include "native/shard_check.h"
#include "native/status.h"
#include "server/connections/activity.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/logins/login_native.h"
#include "server/logins/whole_state.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "store/users/key_rules.h"
#include "wire/native_frames/frame_reader.h"
#include "wire/native_frames/native.h"

#include <stdio.h>
#include <stdlib.h>

enum { ERROR_SIZE = 256 };

/* What the protocol stores for a connection. */
struct native_connection {
    struct frame_reader reader;
    uint64_t skipped; /* bytes that are still to come of a frame which was refused before its end */
    bool is_early;    /* It began while the data directory was empty: empty_server.h. */
};

/* ---- results ---- */

static void put_redirect(const struct front *front, uint64_t request_id, struct buf *out)
{
    const uint64_t leader = view_leader(front->node);
    const char *peer_address = view_leader_address(front->node);
    struct leader_redirect redirect = {.request_id = request_id};
    char address[ADDRESS_SIZE_MAX];
    char text[ADDRESS_SIZE_MAX + 128];
    /* A new server follows the parent's leader, which its own clients must not use. */
    if (peer_address != NULL && leader != front->config->id &&
        !peers_is_of_other_shard(front->peers, leader) &&
        address_add_port(peer_address, front->config->client_port_offset, address) == 0) {
        redirect.has_leader = true;
        redirect.leader_id = leader;
        redirect.address = slice_of_string(address);
        (void)snprintf(text, sizeof text,
                       "this server is not the leader; the leader is node %llu at %s",
                       (unsigned long long)leader, address);
    } else {
        (void)snprintf(text, sizeof text, "no leader is known; an election may be in progress");
    }
    redirect.text = slice_of_string(text);
    leader_redirect_encode(&redirect, out);
}

static void put_stale(const struct front *front, uint64_t request_id, const struct result *result,
                      struct buf *out)
{
    const struct stale_response response = {
        .request_id = request_id,
        .age_ms = result->age_ms,
        .applied_index = kv_applied_index(view_keys(front->node)),
        .reply = result->reply,
    };
    stale_response_encode(&response, out);
}

static void put_reply(uint64_t request_id, const struct result *result, struct buf *out)
{
    const char *sentence = result->sentence;
    const struct client_response response = {
        .request_id = request_id,
        .reply = result->reply,
        .error = sentence == NULL ? slice_of(NULL, 0) : slice_of_string(sentence),
    };
    client_response_encode(&response, out);
}

/* Whether the request failed: a missing key and a condition that does not hold are usual results.
 */
static bool is_failure(int status)
{
    return status != 0 && status != KV_ERR_NOT_FOUND && status != KV_ERR_CONDITION;
}

/* Encodes a health response. The first finding with details that the user may see gets them. */
static void put_health(const struct client_connection *connection,
                       const struct admin_response *response, struct buf *out)
{
    struct admin_response shown = *response;
    struct buf sentence = {0};
    for (size_t i = 0; i < shown.health.finding_count; i++) {
        struct admin_finding *finding = &shown.health.findings[i];
        buf_set(&sentence, finding->sentence);
        features_put_finding_details(connection, finding->problem, &sentence);
        if (sentence.size > finding->sentence.size) {
            finding->sentence = buf_slice(&sentence);
            break;
        }
    }
    admin_response_encode(&shown, out);
    buf_done(&sentence);
}

/* Counts a request, unless this server only told the client where the leader is. */
static void count_request(struct front *front, const struct request *request, int status)
{
    if (status != KV_ERR_NOT_LEADER || view_leader(front->node) == 0) {
        native_stats_add(front, request->context, request->started_us, is_failure(status));
    }
}

/* ---- requests that are traced ---- */

static struct timeline *begin_timeline(const struct front *front)
{
    struct timeline *timeline = timeline_new(io_now_us(front->io));
    timeline_add(timeline, STEP_RECEIVED, front->config->id, timeline->started_us);
    return timeline;
}

/* `out`: NULL if the client is gone */
static void end_timeline(const struct request *request, struct buf *out)
{
    const struct front *front = front_of(request->caller->node);
    struct timeline *timeline = request->timeline;
    const uint64_t now_us = io_clock_us(front->io);
    request_look_up(request, now_us, timeline);
    timeline_add(timeline, STEP_ANSWERED, front->config->id, now_us);
    const struct timeline_message message = {request->id, buf_slice(&timeline->steps)};
    if (out != NULL) {
        timeline_message_encode(&message, out);
    }
    timeline_free(timeline);
}

/* ---- replies ---- */

static void reply(struct client_connection *connection, const struct request *request,
                  const struct result *result)
{
    static const struct result outdated = {
        .reply.status = KV_ERR_BUSY,
        .sentence = "the user's permissions changed during the request: try again",
    };
    if (request->context == SHARD_CHECK_REPLACED && result->reply.status == 0) {
        result = shard_check_result(connection->front);
    }
    /* A read has waited for all changes that were answered before, also for those of its user. */
    if (request->is_read && !is_failure(result->reply.status) &&
        login_has_old_rights(connection, request)) {
        result = &outdated;
    }
    struct buf *out = connection_reply_begin(connection);
    if (request->timeline != NULL) {
        end_timeline(request, out);
    }
    if (out == NULL) {
        return;
    }
    if (result->admin == NULL) {
        count_request(connection->front, request, result->reply.status);
    }
    if (result->admin != NULL && result->admin->has_health) {
        put_health(connection, result->admin, out);
    } else if (result->admin != NULL) {
        struct admin_response response = *result->admin;
        login_hide_incarnations(connection, &response);
        admin_response_encode(&response, out);
    } else if (result->reply.status == KV_ERR_NOT_LEADER) {
        put_redirect(connection->front, request->id, out);
    } else if (result->reply.status == KV_ERR_WRONG_SHARD && result->reply.data.size == 0) {
        struct shard_refusal refusal = {0};
        route_explain_move(connection->front->shards, &refusal);
        put_reply(request->id, &refusal.result, out);
        buf_done(&refusal.directory);
    } else if (result->is_stale) {
        put_stale(connection->front, request->id, result, out);
    } else {
        put_reply(request->id, result, out);
    }
    connection_reply_end(connection);
}

/* Sends the last reply to a client that broke the protocol. */
static void reject(struct client_connection *connection, int err)
{
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    TRACE(connection->front->trace, TRACE_DEBUG, "client %s: %s", peer, kvapp_err_sentence(err));
    const struct result result = {
        .reply.status = err,
        .sentence = kvapp_err_sentence(err),
    };
    put_reply(0, &result, send_buffer_begin(&connection->out));
    send_buffer_end(&connection->out);
    connection_end(connection);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    const struct result result = {.reply.status = KV_ERR_REFUSED, .sentence = sentence};
    put_reply(0, &result, send_buffer_begin(&connection->out));
    connection_reply_end(connection);
    connection_end(connection);
}

/* ---- requests ---- */

/* Checks the search commands in a request. For a restricted user, `restricted` gets the bytes to
 * submit in place of `bytes`. Returns 0 or a KV_ERR_*. */
static int prepare_search(const struct client_connection *connection, const struct command *command,
                          struct slice bytes, struct buf *restricted, char error[ERROR_SIZE])
{
    struct command_iterator commands = command_iterator_of_encoded(bytes);
    uint32_t traits = 0;
    size_t count = 0;
    for (struct slice one; command_next_encoded(&commands, &one); count++) {
        if (command_is_call(one.data[0])) {
            traits |= call_row(command_call_number(one))->traits;
        }
    }
    if ((traits & READS_INDEX) != 0 && operation_is_write(command->operation)) {
        (void)snprintf(error, ERROR_SIZE,
                       "a batch that writes cannot search: send the search "
                       "separately, or use MULTI on a Redis connection");
        return KV_ERR_INVALID;
    }
    /* A batch of reads may be executed again, which would skip rows of a cursor. */
    if ((traits & READS_CURSOR) != 0 && count > 1) {
        (void)snprintf(error, ERROR_SIZE, "a batch cannot use a cursor: send FT.CURSOR separately");
        return KV_ERR_INVALID;
    }
    const bool fits =
        (traits & USES_USER) == 0 || connection->limits == NULL ||
        key_rules_encode(login_accounts(connection), connection->account, command, restricted);
    return fits ? 0 : KV_ERR_VALUE_TOO_LARGE;
}

static void submit(struct client_connection *connection, const struct request *request,
                   const struct command *command, struct slice bytes)
{
    struct front *front = connection->front;
    audit_expect_write(connection, request, AUDIT_WHOLE, bytes);
    if (key_uses_are_noted(front->node)) {
        key_uses_note_command(&connection->caller, bytes);
    }
    if (front->activity != NULL) {
        activity_note(connection, slice_of(NULL, 0), bytes);
    }
    if ((front->shards->is_sharded || front->shards->checks_slots) &&
        route_submit(connection, request, command, bytes)) {
        return;
    }
    if (request->is_traced && submit_has_route(request)) {
        submit_anywhere(*request, bytes); /* Any server shows the way of a request. */
    } else {
        submit_here(request, bytes);
    }
}

static void take_command(struct client_connection *connection, const struct read_request *taken,
                         enum frame_type type)
{
    struct request request = {
        .caller = &connection->caller,
        .id = taken->request_id,
        .started_us = io_now_us(connection->front->io),
        .reads = taken->reads,
    };
    if (type == FRAME_TRACE_REQUEST) {
        request.timeline = begin_timeline(connection->front);
        request.is_traced = true;
    }
    struct command command;
    int err = command_decode(taken->command, &command);
    request.context = err == 0 ? command.operation : UINT64_MAX;
    if (err == 0) {
        err = command_check(&command);
    }
    request.is_read = err == 0 && !operation_is_write(command.operation);
    request.user = request.is_read ? 0 : login_user(connection);
    if (err == 0 && type == FRAME_READ_REQUEST && !request.is_read && taken->addressed == 0) {
        err = KV_ERR_INVALID;
    }
    const bool is_sharded = connection->front->shards->is_sharded;
    if (err == 0 && !is_sharded && taken->addressed != 0) {
        shard_check_replace(connection, &request);
        return;
    }
    char error[ERROR_SIZE] = "";
    if (err == 0 && command_has(&command, ROW_HAS_RULES) &&
        !login_accepts_rules(connection, &command, error, sizeof error)) {
        err = KV_ERR_INVALID;
    }
    struct buf rewritten = {0};
    if (err == 0 && (connection->limits != NULL || operation_is_batch(command.operation))) {
        err = prepare_search(connection, &command, taken->command, &rewritten, error);
    }
    if (err == 0 && rewritten.size == 0) {
        renumber_calls(&command, view_level(connection->front->node), &rewritten);
    }
    const struct slice bytes = rewritten.size > 0 ? buf_slice(&rewritten) : taken->command;
    request.size = (uint32_t)bytes.size;
    connection_accept(connection, &request);
    if (err != 0) {
        request_fail(&request, err, error[0] == '\0' ? NULL : error);
    } else if (!is_sharded || shard_check_admits(&request, &command, taken->addressed)) {
        submit(connection, &request, &command, bytes);
    }
    if (rewritten.size > 0) {
        buf_done(&rewritten);
    }
}

static int take_request(struct client_connection *connection, struct slice payload)
{
    struct client_request request;
    int err = client_request_decode(payload, &request);
    if (err == 0) {
        const struct read_request plain = {
            .request_id = request.request_id,
            .reads = KVAPP_READS_DEFAULT,
            .command = request.command,
        };
        take_command(connection, &plain, FRAME_CLIENT_REQUEST);
    }
    return err;
}

static int take_read(struct client_connection *connection, const struct frame *frame)
{
    struct read_request request;
    int err = read_request_decode(frame->payload, &request);
    if (err == 0) {
        take_command(connection, &request, (enum frame_type)frame->type);
    }
    return err;
}

static int take_admin(struct client_connection *connection, struct slice payload)
{
    struct admin_request decoded;
    int err = admin_request_decode(payload, &decoded);
    if (err == 0) {
        const struct request request = {
            .caller = &connection->caller,
            .id = decoded.request_id,
        };
        decoded.may_see_protections =
            decoded.verb == ADMIN_HEALTH && login_may_run_info(connection);
        decoded.is_anonymous = login_is_denied(connection);
        connection_accept(connection, &request);
        audit_expect_admin(connection, &request, &decoded);
        submit_admin(&request, &decoded, false);
    }
    return err;
}

static int take_login(struct client_connection *connection, struct slice payload)
{
    struct login_request login;
    const char *user;
    int err = login_request_decode(payload, &login);
    if (err != 0) {
        return err;
    }
    if (!login_native(connection, login.user, login.password, &user)) {
        return FRAME_READER_RETRY;
    }
    struct result result = {.reply.status = KV_ERR_LOGIN};
    if (user != NULL) {
        result.reply = (struct reply){.data = slice_of_string(user)};
    }
    put_reply(login.request_id, &result, send_buffer_begin(&connection->out));
    connection_reply_end(connection);
    return 0;
}

static int take_activity(struct client_connection *connection, struct slice payload)
{
    uint64_t request_id = 0;
    int err = activity_request_decode(payload, &request_id);
    if (err == 0) {
        struct buf entries = {0};
        struct activity_response response = activity_look(connection, 0, &entries);
        activity_refresh_sizes(connection);
        response.request_id = request_id;
        response.entries = buf_slice(&entries);
        activity_response_encode(&response, send_buffer_begin(&connection->out));
        connection_reply_end(connection);
        buf_done(&entries);
    }
    return err;
}

/* Answers a frame that the user may not send. */
static void put_refusal(struct client_connection *connection, const struct login_refusal *refusal)
{
    const struct result result = {.reply.status = refusal->status, .sentence = refusal->sentence};
    struct buf *out = send_buffer_begin(&connection->out);
    if (refusal->status == KV_ERR_NOT_LEADER) {
        put_redirect(connection->front, refusal->request_id, out);
    } else {
        put_reply(refusal->request_id, &result, out);
    }
    connection_reply_end(connection);
}

static int take_frame(void *context, const struct frame *frame)
{
    struct client_connection *connection = context;
    if (frame->type == FRAME_FOUND_REQUEST) {
        return empty_server_take_found(connection, frame->payload);
    }
    if (connection_is_full(connection) || !view_is_serving(connection->front->node)) {
        return FRAME_READER_RETRY;
    }
    if (connection->limits != NULL || !rules_are_current(connection->front) ||
        whole_state_needs_login(connection)) {
        struct login_refusal refusal;
        const int err = login_check_frame(connection, frame, &refusal);
        if (err == FRAME_READER_RETRY) {
            return err;
        }
        if (err != 0) {
            put_refusal(connection, &refusal);
            return 0;
        }
    }
    switch (frame->type) {
    case FRAME_CLIENT_REQUEST:
        return take_request(connection, frame->payload);
    case FRAME_READ_REQUEST:
    case FRAME_TRACE_REQUEST:
        return take_read(connection, frame);
    case FRAME_STATUS_REQUEST:
        return status_request_take(connection, frame->payload);
    case FRAME_ADMIN_REQUEST:
        return take_admin(connection, frame->payload);
    case FRAME_LOGIN_REQUEST:
        return take_login(connection, frame->payload);
    case FRAME_BACKUP_REQUEST:
        return backup_take(connection, frame->payload);
    case FRAME_LOG_REQUEST:
        return log_slots_take(connection, frame->payload);
    case FRAME_CONFIG_REQUEST:
        return config_take(connection, frame->payload);
    case FRAME_ACTIVITY_REQUEST:
        return take_activity(connection, frame->payload);
    default:
        return KV_ERR_MALFORMED;
    }
}

/* ---- the protocol ---- */

static bool begins_with(uint8_t byte)
{
    return byte == FRAME_MAGIC;
}

static void open_state(struct client_connection *connection)
{
    struct native_connection *native = memory_new(1, sizeof *native);
    native->is_early = view_waiting(connection->front->node) != NULL;
    connection->state = native;
    login_reset(connection);
}

static void close_state(struct client_connection *connection)
{
    struct native_connection *native = connection->state;
    login_close(connection);
    frame_reader_done(&native->reader);
    free(native);
}

/* Refuses an incomplete frame of a client that has to log in, and forgets it, so that a stranger
 * cannot fill the memory. Returns 0 or a negative KV_ERR_*. */
static int refuse_large_frame(struct client_connection *connection)
{
    struct native_connection *native = connection->state;
    struct reader reader = reader_of(buf_slice(&native->reader.unread));
    struct login_refusal refusal;
    (void)reader_u16(&reader); /* the header: wire/native_frames/frame.h */
    struct frame frame = {.type = reader_u8(&reader)};
    (void)reader_u8(&reader);
    const uint64_t size = FRAME_HEADER_SIZE + (uint64_t)reader_u32(&reader);
    (void)reader_bytes(&reader, FRAME_HEADER_SIZE - 8);
    frame.payload = reader_bytes(&reader, reader.left);
    const int err = login_check_frame(connection, &frame, &refusal);
    if (err == FRAME_READER_RETRY) {
        return 0;
    }
    if (err == 0) {
        return KV_ERR_MALFORMED; /* No name and password are so long. */
    }
    put_refusal(connection, &refusal);
    native->skipped = size - native->reader.unread.size;
    frame_reader_done(&native->reader);
    return 0;
}

static int take(struct client_connection *connection, struct slice bytes)
{
    struct native_connection *native = connection->state;
    if (native->is_early) {
        return empty_server_take(connection, &native->reader, bytes);
    }
    const size_t skipped = native->skipped < bytes.size ? (size_t)native->skipped : bytes.size;
    native->skipped -= skipped;
    bytes = slice_after(bytes, skipped);
    int result = frame_reader_push(&native->reader, bytes, take_frame, connection);
    if (result == 0 && connection->must_log_in && native->reader.unread.size > STRANGER_FRAME_MAX) {
        result = refuse_large_frame(connection);
    }
    if (result < 0) {
        reject(connection, result);
        return FRAME_READER_PAUSE;
    }
    /* New requests are dropped, so their client must not wait for the end of the shutdown. */
    if (!view_is_serving(connection->front->node) && native->reader.unread.size > 0) {
        connection_end(connection);
    }
    return result;
}

/* After wrong passwords a login waits, and the requests behind it. */
static bool takes_more(const struct client_connection *connection)
{
    return front_now_ms(connection->front) >= connection->login_due_ms;
}

static size_t partial_size(const struct client_connection *connection)
{
    return ((const struct native_connection *)connection->state)->reader.unread.size;
}

static size_t memory(const struct client_connection *connection)
{
    return ((const struct native_connection *)connection->state)->reader.unread.capacity;
}

static void shrink(struct client_connection *connection)
{
    buf_shrink(&((struct native_connection *)connection->state)->reader.unread, 0);
}

static void lost(struct client_connection *connection)
{
    backup_lost(connection);
    log_slots_lost(connection);
}

static const struct protocol native_protocol = {
    .name = "native",
    .begins_with = begins_with,
    .has_gate = true, /* login_check_frame redirects its requests. */
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .reply = reply,
    .lost = lost,
    .takes_more = takes_more,
    .partial_size = partial_size,
    .memory = memory,
    .shrink = shrink,
    .write_metrics = native_stats_write,
    .put_commands = native_stats_put,
    .count_commands = native_stats_count,
};

void native_init(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    front->native = memory_new(1, sizeof *front->native);
    backups_init(front);
    log_slots_init(front);
    port_add_protocol(front->clients, &native_protocol);
}

void native_done(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    backups_done(front);
    log_slots_done(front);
    native_stats_done(&front->native->stats);
    free(front->native);
}
