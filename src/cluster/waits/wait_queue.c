#include "cluster/waits/wait_queue.h"

#include "cluster/node.h"
#include "cluster/waits/queued_wait.h"
#include "cluster/waits/waits.h"

/* ---- messages ---- */

/* A message may arrive late, after its server has told another leader. */
void wait_queue_add(struct kvapp_node *node, uint64_t from, const struct wait_message *message)
{
    struct wait_queue *queue = &node->waits->queue;
    if (queue->term == 0 || message->term != queue->term) {
        return; /* The server tells the next leader. */
    }
    struct queued_wait *known = queued_wait_find(queue, message->id);
    if (known == NULL) {
        (void)queued_wait_new(node, from, message);
    } else {
        queued_wait_reset(queue, known); /* The answer to an offer may be lost. */
    }
    node->shared.more_work = true;
}

void wait_queue_give_up(struct kvapp_node *node, uint64_t id)
{
    struct queued_wait *wait = queued_wait_find(&node->waits->queue, id);
    if (wait != NULL) {
        queued_wait_remove(&node->waits->queue, wait);
    }
}

void wait_queue_lost(struct kvapp_node *node, uint64_t from)
{
    struct wait_queue *queue = &node->waits->queue;
    struct peer_view peer;
    struct list *next;
    const bool is_connected = shared_find_peer(&node->shared, from, &peer) && peer.is_connected;
    for (struct list *at = queue->order.next; at != &queue->order; at = next) {
        struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, order);
        next = at->next;
        if (wait->from == from && is_connected) {
            queued_wait_reset(queue, wait); /* Its offer may be lost. */
        } else if (wait->from == from) {
            queued_wait_remove(queue, wait);
        }
    }
}

/* ---- the turn ---- */

/* The state machine is another one: this server has started, or loaded a snapshot. */
static void take_state(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits->queue;
    queue->kv = node_kv(node);
    queue->notes_written = false;
    for (struct list *at = queue->order.next; at != &queue->order; at = at->next) {
        queued_wait_mark(queue, CONTAINER_OF(at, struct queued_wait, order), NO_CAUSE);
    }
}

static void close_queue(struct wait_queue *queue)
{
    queue->term = 0;
    queue->has_begun = false;
    while (!list_empty(&queue->order)) {
        queued_wait_remove(queue, CONTAINER_OF(queue->order.next, struct queued_wait, order));
    }
}

void wait_queue_update(struct kvapp_node *node)
{
    struct wait_queue *queue = &node->waits->queue;
    const uint64_t term =
        raft_role(node->core.raft) == RAFT_LEADER ? raft_term(node->core.raft) : 0;
    if (queue->term != term) {
        close_queue(queue);
        held_replies_step(queue);
        queue->term = term;
        queue->opaque_index = 0;
        queue->first_index = raft_last_index(node->core.raft);
    }
    if (queue->kv != node_kv(node)) {
        take_state(node);
    }
    queue->has_begun |= term != 0 && kv_applied_index(node_kv(node)) >= queue->first_index;
}

void wait_queue_stop(struct wait_queue *queue)
{
    close_queue(queue);
    held_replies_step(queue);
}

void wait_queue_init(struct wait_queue *queue, struct kvapp_node *node)
{
    queue->node = node;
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
}
