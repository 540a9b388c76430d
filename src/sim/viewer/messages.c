/*
 * Each direction of a connection has its own reader, since a message may be sent in several chunks.
 * Client connections have readers too. Redis protocol traffic does not consist of frames and is
 * ignored.
 */
#include "sim/viewer/report.h"

#include "base/memory.h"
#include "sim/cluster.h"
#include "store/encoding/command_row.h"
#include "wire/native_frames/frame_reader.h"
#include "wire/native_frames/native.h"
#include "wire/peer_frames/peer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { READERS = 512, KEY_SHOWN = 16 };

struct direction {
    uint64_t connection;
    int side;
    struct frame_reader reader;
};

struct messages {
    struct sim_observer observer;
    message_fn on_message;
    void *context;
    struct direction directions[READERS]; /* a new one replaces an old one */
    const struct cluster *cluster;
    const struct sim_sent *sent; /* the present bytes */
};

/* ---- names ---- */

static void name_append(const struct raft_message *message, struct message_seen *seen)
{
    const struct raft_append_request *request = &message->append_request;
    const uint64_t first = request->prev_index + 1;
    seen->group = "append";
    if (request->entry_count == 0) {
        (void)snprintf(seen->name, sizeof seen->name, "heartbeat");
    } else if (request->entry_count == 1) {
        (void)snprintf(seen->name, sizeof seen->name, "entry %" PRIu64, first);
    } else {
        (void)snprintf(seen->name, sizeof seen->name, "entries %" PRIu64 " to %" PRIu64, first,
                       request->prev_index + request->entry_count);
    }
}

static void name_message(const struct raft_message *message, struct message_seen *seen)
{
    const char *name = "?";
    seen->group = "vote";
    switch (message->type) {
    case RAFT_VOTE_REQUEST:
        name = message->vote_request.pre ? "would you vote for me?" : "vote for me";
        break;
    case RAFT_VOTE_RESPONSE:
        name = !message->vote_response.granted ? "no"
               : message->vote_response.pre    ? "I would"
                                               : "my vote";
        break;
    case RAFT_APPEND_REQUEST:
        name_append(message, seen);
        return;
    case RAFT_APPEND_RESPONSE:
        seen->group = "answer";
        if (message->append_response.success) {
            (void)snprintf(seen->name, sizeof seen->name, "stored up to %" PRIu64,
                           message->append_response.match_index);
            return;
        }
        name = "log mismatch";
        break;
    case RAFT_TIMEOUT_NOW:
        name = "take over";
        break;
    case RAFT_SNAPSHOT_REQUEST:
        seen->group = "snapshot";
        name = "snapshot";
        break;
    }
    (void)snprintf(seen->name, sizeof seen->name, "%s", name);
}

static void name_command(const struct command *command, struct message_seen *seen)
{
    const struct slice key = command->key;
    (void)snprintf(seen->name, sizeof seen->name, "%s%s%.*s", operation_name(command->operation),
                   key.size > 0 ? " " : "", (int)(key.size < KEY_SHOWN ? key.size : KEY_SHOWN),
                   key.size > 0 ? (const char *)key.data : "");
}

static void name_status(int status, struct message_seen *seen)
{
    const char *name = status == KV_ERR_OUTCOME_UNKNOWN ? "outcome unknown"
                       : status == KV_ERR_NO_LEADER     ? "no leader"
                                                        : kvapp_err_name(status);
    (void)snprintf(seen->name, sizeof seen->name, "%s", name);
}

/* ---- frames ---- */

/* Returns false if the frame is no message of Raft. */
static bool see_peer_frame(const struct frame *frame, struct message_seen *seen)
{
    struct raft_message message;
    struct snapshot_offer offer;
    struct slice entries;
    if (frame->type == FRAME_SNAPSHOT_OFFER && snapshot_offer_decode(frame->payload, &offer) == 0) {
        message = (struct raft_message){
            .type = RAFT_SNAPSHOT_REQUEST, .from = offer.from, .to = offer.to, .term = offer.term};
    } else if (frame->type == FRAME_SNAPSHOT_OFFER ||
               peer_message_decode(frame, &message, &entries) != 0) {
        return false;
    }
    seen->from = message.from;
    seen->to = message.to;
    seen->term = message.term;
    name_message(&message, seen);
    return true;
}

/* Returns false if the frame is neither a client's command nor the answer to one. */
static bool see_client_frame(const struct frame *frame, struct message_seen *seen)
{
    struct client_request request;
    struct client_response response;
    struct leader_redirect redirect;
    struct command command;
    seen->group = "client";
    if (frame->type == FRAME_CLIENT_REQUEST &&
        client_request_decode(frame->payload, &request) == 0 &&
        command_decode(request.command, &command) == 0) {
        name_command(&command, seen);
    } else if (frame->type == FRAME_CLIENT_RESPONSE &&
               client_response_decode(frame->payload, &response) == 0) {
        name_status(response.reply.status, seen);
    } else if (frame->type == FRAME_LEADER_REDIRECT &&
               leader_redirect_decode(frame->payload, &redirect) == 0) {
        (void)snprintf(seen->name, sizeof seen->name, "ask server %" PRIu64, redirect.leader_id);
        if (!redirect.has_leader) {
            name_status(KV_ERR_NO_LEADER, seen);
        }
    } else {
        return false;
    }
    return true;
}

/* Returns the id of the server on this machine, or 0. */
static uint64_t id_at(const struct cluster *cluster, const struct sim_host *host)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->servers[i].host == host) {
            return i + 1;
        }
    }
    return 0;
}

static int on_frame(void *context, const struct frame *frame)
{
    const struct messages *messages = context;
    struct message_seen seen = {
        .from = id_at(messages->cluster, messages->sent->from),
        .to = id_at(messages->cluster, messages->sent->to),
        .arrival_us = messages->sent->arrival_us,
    };
    const bool is_of_client = seen.from == 0 || seen.to == 0;
    if (is_of_client ? see_client_frame(frame, &seen) : see_peer_frame(frame, &seen)) {
        messages->on_message(messages->context, &seen);
    }
    return 0;
}

static struct direction *direction_of(struct messages *messages, uint64_t connection, int side)
{
    struct direction *direction = &messages->directions[(connection * 2 + (size_t)side) % READERS];
    if (direction->connection != connection || direction->side != side) {
        frame_reader_done(&direction->reader);
        direction->connection = connection;
        direction->side = side;
    }
    return direction;
}

static void on_sent(struct sim_observer *observer, const struct sim_sent *sent)
{
    struct messages *messages = CONTAINER_OF(observer, struct messages, observer);
    struct direction *direction = direction_of(messages, sent->connection, sent->side);
    messages->sent = sent;
    if (frame_reader_push(&direction->reader, sent->bytes, on_frame, messages) != 0) {
        frame_reader_done(&direction->reader);
    }
}

struct messages *messages_new(message_fn on_message, void *context)
{
    struct messages *messages = memory_new(1, sizeof *messages);
    messages->observer.on_sent = on_sent;
    messages->on_message = on_message;
    messages->context = context;
    return messages;
}

void messages_free(struct messages *messages)
{
    for (size_t i = 0; i < READERS; i++) {
        frame_reader_done(&messages->directions[i].reader);
    }
    free(messages);
}

void messages_observe(struct messages *messages, struct simulation *simulation)
{
    messages->cluster = simulation->cluster;
    sim_world_observe(simulation->world, &messages->observer);
}
