#include "front/redis/pubsub/script_messages.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "node/node.h"
#include "peers/forward.h"

#include <stdlib.h>

enum {
    WAIT_MS = 500, /* After this time, a Publication is left to the log, and others go on. */
    KEPT_SIZE = 16 * 1024, /* bytes that the empty buffer of Publications may keep */
};

/* A Publication that waits. Its channel and its text follow. */
struct waiting_message {
    enum message_source source;
    uint64_t sender;
    uint64_t received_ms;
    struct publication publication; /* Only the sizes of its slices are valid. */
};

static struct script_messages *messages_of(const struct kvapp_node *node)
{
    return &node->front->redis->pubsub.scripts;
}

/* Reads the next message that a script has published. Returns false at the end. */
static bool next_message(struct reader *messages, struct publication *publication)
{
    publication->kind = reader_u32(messages) == CHANNEL_SHARD ? CHANNEL_SHARD : CHANNEL_PLAIN;
    publication->channel = reader_sized(messages);
    publication->message = reader_sized(messages);
    return !messages->failed;
}

/* ---- messages that are not logged ---- */

/* A script whose entry is not applied yet. */
struct publishing_script {
    struct request request;
    struct buf messages;
};

static void on_script_done(struct caller *caller, const struct request *request,
                           const struct result *result)
{
    struct publishing_script *script = (struct publishing_script *)(uintptr_t)request->id;
    struct reader reader = reader_of(buf_slice(&script->messages));
    struct publication publication = {0};
    while (result->reply.status == 0 && next_message(&reader, &publication)) {
        pubsub_queue(caller->node, FROM_SCRIPT, 0, &publication);
    }
    script->request.term = request->term;
    script->request.caller->on_done(script->request.caller, &script->request, result);
    buf_done(&script->messages);
    free(script);
}

struct slice script_messages_stage(struct kvapp_node *node, struct buf *messages,
                                   struct request *request)
{
    const bool are_logged = node->level.used >= LEVEL_MESSAGES && !MUTATION(unlogged_messages) &&
                            messages->size <= LOGGED_MESSAGES_SIZE_MAX;
    if (messages->size > 0 && !are_logged) {
        struct publishing_script *script = memory_new(1, sizeof *script);
        *script = (struct publishing_script){.request = *request, .messages = *messages};
        *messages = (struct buf){0};
        request->caller = &messages_of(node)->caller;
        request->id = (uintptr_t)script;
    }
    return buf_slice(messages);
}

/* ---- each logged message once, and in order ---- */

/* Returns whether a logged message is newer than all before it, and makes it the newest. */
static bool take_if_new(struct script_messages *messages, const struct publication *publication)
{
    const struct message_id newest = messages->newest;
    if (publication->index < newest.index ||
        (publication->index == newest.index && publication->number <= newest.number)) {
        return false;
    }
    messages->newest = (struct message_id){publication->index, publication->number};
    return true;
}

/* Whether the next entries of the log will be applied here soon. */
static bool follows_log(const struct kvapp_node *node)
{
    return !node->disk_full.has_ignored_entries && !peers_receive_snapshot(node) &&
           node->load.kv == NULL && !quarantine_is_held(&node->quarantine) &&
           !state_machine_lacks_memory(&node->machine) && !MUTATION(messages_overtake);
}

/* Queues a Publication, or returns false if it has to wait. The log has brought its messages up to
 * the entry `logged_index`. */
static bool pass_on(struct kvapp_node *node, const struct waiting_message *message,
                    uint64_t logged_index)
{
    const struct publication *publication = &message->publication;
    const bool is_left_to_log = publication->index > logged_index && follows_log(node);
    if (is_left_to_log && shared_now_ms(&node->shared) < message->received_ms + WAIT_MS) {
        return false;
    }
    const bool is_new =
        publication->index == 0 || (!is_left_to_log && take_if_new(messages_of(node), publication));
    messages_of(node)->early_count += is_new && publication->index > logged_index;
    pubsub_queue(node, is_new ? message->source : FROM_NOWHERE, message->sender, publication);
    return true;
}

static void pass_on_waiting(struct kvapp_node *node, uint64_t logged_index)
{
    struct script_messages *messages = messages_of(node);
    while (messages->waiting_at < messages->waiting.size) {
        struct waiting_message message;
        struct publication *publication = &message.publication;
        const uint8_t *record = messages->waiting.data + messages->waiting_at;
        memcpy(&message, record, sizeof message);
        publication->channel.data = record + sizeof message;
        publication->message.data = publication->channel.data + publication->channel.size;
        if (!pass_on(node, &message, logged_index)) {
            break;
        }
        messages->waiting_at +=
            sizeof message + publication->channel.size + publication->message.size;
    }
    if (messages->waiting_at > 0 && messages->waiting_at >= messages->waiting.size / 2) {
        buf_consume(&messages->waiting, messages->waiting_at);
        buf_shrink(&messages->waiting, KEPT_SIZE);
        messages->waiting_at = 0;
    }
}

/* The sender gets no progress for what waits, so it limits the size of `waiting`. */
void script_messages_receive(struct kvapp_node *node, enum message_source source, uint64_t sender,
                             const struct publication *publication)
{
    struct buf *waiting = &messages_of(node)->waiting;
    const struct waiting_message message = {source, sender, shared_now_ms(&node->shared),
                                            *publication};
    if (waiting->size > 0 || !pass_on(node, &message, kv_applied_index(node->machine.kv))) {
        buf_append(waiting, &message, sizeof message);
        buf_append_slice(waiting, publication->channel);
        buf_append_slice(waiting, publication->message);
    }
}

void script_messages_step(struct kvapp_node *node)
{
    pass_on_waiting(node, kv_applied_index(node->machine.kv));
}

void script_messages_applied(struct kvapp_node *node, const struct entry *entry)
{
    const bool is_own = node->core.role == RAFT_LEADER && entry->term == raft_term(node->core.raft);
    struct reader reader = reader_of(entry_messages(entry->kind, entry->payload));
    struct publication publication = {.index = entry->index};
    held_replies_release_scripts(&node->waits.queue);
    forward_release_scripts(node);
    pass_on_waiting(node, entry->index - 1);
    const bool has_audience = node->front->redis->pubsub.subscriptions.table.count > 0 &&
                              !replay_is_old(&node->replay, entry);
    for (; next_message(&reader, &publication); publication.number++) {
        const bool is_new = take_if_new(messages_of(node), &publication);
        if (is_own) {
            pubsub_queue(node, FROM_SCRIPT, 0, &publication);
        } else if (is_new && has_audience) {
            pubsub_queue(node, FROM_LOG, 0, &publication);
        }
    }
}

void script_messages_init(struct kvapp_node *node)
{
    caller_init(&messages_of(node)->caller, node, on_script_done);
    messages_of(node)->caller.has_many_clients = true;
}

void script_messages_done(struct kvapp_node *node)
{
    caller_done(&messages_of(node)->caller);
    buf_done(&messages_of(node)->waiting);
}
