#include "cluster/waits/wait_queue.h"

#include "cluster/node.h"
#include "cluster/waits/queued_wait.h"

/* ---- messages ---- */

/* A message that waits in wait_queue.unsent. */
struct unsent_end {
    uint64_t to;
    struct wait_end_message message;
};

/* Returns false if the server cannot get messages now. */
static bool send_end(struct kvapp_node *node, const struct unsent_end *end)
{
    struct send_buffer *out = shared_send_buffer(&node->shared, end->to);
    if (out != NULL) {
        wait_end_message_encode(&end->message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    return out != NULL;
}

void wait_queue_tell_end(struct kvapp_node *node, uint64_t to, uint64_t id,
                         enum wait_end_reason reason)
{
    const uint64_t applied = reason == WAIT_TELL_AGAIN ? node->waits.queue.served.from : 0;
    const struct unsent_end end = {.to = to,
                                   .message = {.id = id, .applied = applied, .reason = reason}};
    if (!send_end(node, &end)) {
        buf_append(&node->waits.queue.unsent, &end, sizeof end);
    }
}

/* Tries again to send the messages, and drops those to the server `lost`. */
static void send_unsent(struct kvapp_node *node, uint64_t lost)
{
    struct buf *unsent = &node->waits.queue.unsent;
    size_t kept = 0;
    for (size_t at = 0; at < unsent->size; at += sizeof(struct unsent_end)) {
        struct unsent_end end;
        memcpy(&end, unsent->data + at, sizeof end);
        if (end.to != lost && !send_end(node, &end)) {
            memcpy(unsent->data + kept, &end, sizeof end);
            kept += sizeof end;
        }
    }
    unsent->size = kept;
}

/* Ends a wait whose client has given up, unless a log entry may still serve it, or has served it.
 */
static void end_wait(struct kvapp_node *node, uint64_t from, uint64_t id, uint64_t applied)
{
    struct wait_queue *queue = &node->waits.queue;
    struct queued_wait *wait = queued_wait_find(queue, id);
    if (wait != NULL && wait->takes_offers) {
        queued_wait_remove(queue, wait);
    } else if (wait != NULL && (wait->is_served || !queue->has_begun)) {
        wait->has_given_up = true;
    } else if (queue->has_begun && (wait != NULL || applied >= queue->served.from) &&
               !served_waits_has(&queue->served, id, applied)) {
        if (wait != NULL) {
            queued_wait_remove(queue, wait);
        }
        wait_queue_tell_end(node, from, id, WAIT_ENDED);
    }
}

/* Adds the wait. If it is already known, its server has sent it again, and the answer to an offer
 * may be lost. */
static void add_taker(struct kvapp_node *node, uint64_t from, const struct wait_message *message,
                      struct queued_wait *known)
{
    if (known == NULL) {
        (void)queued_wait_new(node, from, message);
    } else {
        const uint64_t cause = known->cause;
        queued_wait_end(known);
        queued_wait_mark(&node->waits.queue, known, cause);
    }
    node->shared.more_work = true;
}

/*
 * A message may arrive late: after its server told another leader, and even after that leader
 * confirmed that the wait has ended. So the command is not logged if the message is of an earlier
 * term, or if the client's time was up when it was sent.
 */
void wait_queue_add(struct kvapp_node *node, uint64_t from, const struct wait_message *message)
{
    struct wait_queue *queue = &node->waits.queue;
    struct queued_wait *known = queued_wait_find(queue, message->id);
    if (queue->term == 0 || message->term != queue->term ||
        (queue->is_local && from != node->config.id)) {
        return; /* The server tells the next leader. */
    }
    if (message->takes_offers) {
        add_taker(node, from, message, known);
        return;
    }
    if (known != NULL) {
        known->has_given_up = false;
        known->is_lost = false;
    } else if (message->is_again && message->applied < queue->served.from) {
        wait_queue_tell_end(node, from, message->id, WAIT_TELL_AGAIN);
        return;
    } else if (message->is_again &&
               served_waits_has(&queue->served, message->id, message->applied)) {
        return;
    } else {
        (void)queued_wait_new(node, from, message);
        node->shared.more_work = true;
    }
    if (message->is_over) {
        end_wait(node, from, message->id, message->applied);
    }
}

void wait_queue_give_up(struct kvapp_node *node, uint64_t from,
                        const struct wait_end_message *message)
{
    const struct queued_wait *wait = queued_wait_find(&node->waits.queue, message->id);
    if (wait == NULL || !wait->takes_offers) {
        /* A wait of a millisecond may end before the leader has served it. */
        wait_queue_serve(node);
    }
    end_wait(node, from, message->id, message->applied);
}

void wait_queue_lost(struct kvapp_node *node, uint64_t from)
{
    struct wait_queue *queue = &node->waits.queue;
    struct peer_view peer;
    struct list *next;
    const bool is_connected = shared_find_peer(&node->shared, from, &peer) && peer.is_connected;
    if (!is_connected) {
        send_unsent(node, from);
    }
    for (struct list *at = queue->order.next; at != &queue->order; at = next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        next = at->next;
        if (wait->from != from || (is_connected && !wait->takes_offers)) {
            continue;
        }
        if (is_connected) {
            const uint64_t cause = wait->cause;
            queued_wait_end(wait); /* Its offer may be lost. */
            queued_wait_mark(queue, wait, cause);
        } else if (wait->is_served && !wait->takes_offers) {
            wait->is_lost = true;
        } else {
            queued_wait_remove(queue, wait);
        }
    }
}

/* ---- the turn ---- */

static void open_queue(struct kvapp_node *node, bool is_local)
{
    node->waits.queue.term = raft_term(node->core.raft);
    node->waits.queue.is_local = is_local;
    node->waits.queue.has_begun = false;
    node->waits.queue.opaque_index = 0;
    node->waits.queue.first_index = is_local ? 0 : raft_last_index(node->core.raft);
}

/* All entries of earlier leaders are applied, so a wait that is still here was not served. */
static void begin(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits.queue;
    struct list *next;
    queue->has_begun = true;
    for (struct list *at = queue->order.next; at != &queue->order; at = next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        const uint64_t from = wait->from;
        const uint64_t id = wait->id;
        next = at->next;
        if (wait->has_given_up) {
            queued_wait_remove(queue, wait);
            wait_queue_tell_end(node, from, id, WAIT_ENDED);
        }
    }
}

/* The state machine is another one: this server has begun, or loaded a snapshot. Entries that it
 * did not apply may have served waits of earlier versions' servers. */
static void take_state(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits.queue;
    queue->kv = node_kv(node);
    queue->notes_written = false;
    served_waits_reset(&queue->served, kv_applied_index(node_kv(node)));
    struct list *next;
    for (struct list *at = queue->order.next; at != &queue->order; at = next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        const uint64_t from = wait->from;
        const uint64_t id = wait->id;
        next = at->next;
        if (wait->takes_offers) {
            queued_wait_mark(queue, wait, NO_CAUSE);
        } else {
            queued_wait_remove(queue, wait);
            wait_queue_tell_end(node, from, id, WAIT_TELL_AGAIN);
        }
    }
}

static void close_queue(struct wait_queue *queue)
{
    queue->term = 0;
    queue->is_local = false;
    queue->has_begun = false;
    buf_clear(&queue->unsent); /* The servers tell the next leader of all their waits. */
    while (!list_empty(&queue->order)) {
        queued_wait_remove(queue, CONTAINER_OF(queue->order.next, struct queued_wait, order));
    }
}

/* Whether the leader has an earlier version and cannot offer anything. */
static bool is_on_its_own(const struct kvapp_node *node)
{
    struct peer_view leader;
    return node->core.leader != 0 && node->core.leader != node->config.id &&
           node->waits.own.count > 0 &&
           shared_find_peer(&node->shared, node->core.leader, &leader) && leader.is_reached &&
           leader.protocol < LEVEL_OFFERS;
}

void wait_queue_update(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits.queue;
    const bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    const bool is_local = !leads && is_on_its_own(node);
    const uint64_t term = leads || is_local ? raft_term(node->core.raft) : 0;
    if (queue->term != term || queue->is_local != is_local) {
        close_queue(queue);
        held_replies_step(queue);
        if (term != 0) {
            open_queue(node, is_local);
        }
    }
    if (queue->kv != node_kv(node)) {
        take_state(node);
    }
    if (term != 0 && !queue->has_begun && kv_applied_index(node_kv(node)) >= queue->first_index) {
        begin(node);
    }
}

void wait_queue_flush(struct kvapp_node *node)
{
    send_unsent(node, 0);
}

void wait_queue_stop(struct wait_queue *queue)
{
    close_queue(queue);
    held_replies_step(queue);
}

void wait_queue_init(struct wait_queue *queue, struct kvapp_node *node)
{
    caller_init(&queue->caller, node, wait_queue_on_served);
    queue->caller.has_many_clients = true;
    list_init(&queue->order);
    list_init(&queue->ready);
    list_init(&queue->offered);
    list_init(&queue->logged);
    list_init(&queue->held.all);
}

void wait_queue_done(struct wait_queue *queue)
{
    close_queue(queue);
    hash_table_done(&queue->waits);
    hash_table_done(&queue->keys);
    buf_done(&queue->unsent);
    served_waits_done(&queue->served);
    caller_done(&queue->caller);
}
