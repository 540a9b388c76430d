#include "front/redis/pubsub/script_messages.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "node/node.h"
#include "peers/forward.h"

#include <stdlib.h>

enum {
    RECEIVED_MAX = 64 * 1024, /* messages that a server remembers while it lags behind */
    KEPT_SIZE = 16 * 1024,    /* bytes that the empty list of them may keep */
};

struct message_id {
    uint64_t index;
    uint64_t number;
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

/* ---- each logged message once ---- */

static struct message_id oldest_received(const struct script_messages *messages)
{
    struct message_id id = {.index = UINT64_MAX};
    if (messages->received_at < messages->received.size) {
        memcpy(&id, messages->received.data + messages->received_at, sizeof id);
    }
    return id;
}

static void forget_oldest(struct script_messages *messages)
{
    messages->received_at += sizeof(struct message_id);
    if (messages->received_at >= messages->received.size / 2) {
        buf_consume(&messages->received, messages->received_at);
        buf_shrink(&messages->received, KEPT_SIZE);
        messages->received_at = 0;
    }
}

bool script_messages_receive(struct kvapp_node *node, const struct publication *publication)
{
    struct script_messages *messages = messages_of(node);
    const struct message_id id = {publication->index, publication->number};
    if (id.index <= kv_applied_index(node->machine.kv)) {
        return id.index == 0;
    }
    if (messages->received.size - messages->received_at == RECEIVED_MAX * sizeof id) {
        messages->forgotten_index = oldest_received(messages).index;
        forget_oldest(messages);
    }
    /* A message of a deposed leader may come after those of the next one. */
    size_t at = messages->received.size;
    struct message_id before;
    (void)buf_extend(&messages->received, sizeof id);
    for (; at > messages->received_at; at -= sizeof id) {
        memcpy(&before, messages->received.data + at - sizeof id, sizeof id);
        if (before.index <= id.index) {
            break;
        }
        memcpy(messages->received.data + at, &before, sizeof id);
    }
    memcpy(messages->received.data + at, &id, sizeof id);
    return true;
}

/* Whether the leader has sent this message of the entry that is applied. */
static bool was_received(struct script_messages *messages, const struct publication *publication)
{
    struct message_id id = oldest_received(messages);
    while (id.index < publication->index ||
           (id.index == publication->index && id.number < publication->number)) {
        forget_oldest(messages);
        id = oldest_received(messages);
    }
    return publication->index <= messages->forgotten_index ||
           (id.index == publication->index && id.number == publication->number);
}

void script_messages_applied(struct kvapp_node *node, const struct entry *entry)
{
    const bool is_own = node->core.role == RAFT_LEADER && entry->term == raft_term(node->core.raft);
    struct reader reader = reader_of(entry_messages(entry->kind, entry->payload));
    struct publication publication = {.index = entry->index};
    held_replies_release_scripts(&node->waits.queue);
    forward_release_scripts(node);
    for (; next_message(&reader, &publication); publication.number++) {
        if (is_own) {
            pubsub_queue(node, FROM_SCRIPT, 0, &publication);
        } else if (!was_received(messages_of(node), &publication) &&
                   node->front->redis->pubsub.subscriptions.table.count > 0) {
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
    buf_done(&messages_of(node)->received);
}
