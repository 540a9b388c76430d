/* Messages between servers about waits: see waits.h. */
#include "base/mutation.h"
#include "cluster/node.h"
#include "cluster/waits/own_wait.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/commands/check.h"

/* Returns the server that has the queue: the leader, or this one. */
static uint64_t queue_server(const struct kvapp_node *node)
{
    return node->waits->queue.term != 0 ? node->config.id : node->core.leader;
}

/* Returns false if the leader cannot be reached now. */
static bool tell_end(struct kvapp_node *node, uint64_t id)
{
    const struct wait_end_message message = {.id = id, .reason = WAIT_GIVEN_UP};
    if (queue_server(node) == node->config.id) {
        wait_queue_give_up(node, id);
        return true;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        wait_end_message_encode(&message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    return out != NULL;
}

/* Returns false if the leader cannot be reached now. */
static bool tell(struct kvapp_node *node, struct own_wait *wait)
{
    const struct wait_message message = {
        .id = wait->id,
        .term = raft_term(node->core.raft),
        .waited_ms = shared_now_ms(&node->shared) - wait->since_ms,
        .takes_offers = true,
        .command = buf_slice(&wait->command),
    };
    if (queue_server(node) == node->config.id) {
        wait->is_queued = true;
        wait_queue_add(node, node->config.id, &message);
        return true;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        wait->is_queued = true;
        wait_message_encode(&message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    return out != NULL;
}

/* A new leader knows nothing of this server's waits. */
static void tell_all_again(struct waits *waits)
{
    for (struct list *at = waits->all.next; at != &waits->all; at = at->next) {
        struct own_wait *wait = CONTAINER_OF(at, struct own_wait, all);
        if (MUTATION(forget_waits) && wait->is_queued) {
            continue;
        }
        wait->is_queued = false;
        if (wait->state == WAIT_QUEUED && list_empty(&wait->link)) {
            list_push(&waits->untold, &wait->link);
        }
    }
}

void waits_lost(struct kvapp_node *node, uint64_t id)
{
    if (id == node->waits->told) {
        node->waits->must_tell_again = true;
        node->shared.more_work = true;
    }
    wait_queue_lost(node, id);
}

void waits_offered(struct kvapp_node *node, const struct wait_offer *offer)
{
    struct own_wait *wait = own_wait_find(node->waits, offer->id);
    if (wait == NULL) {
        buf_put_u64(&node->waits->forgotten, offer->id);
    } else if (wait->state != WAIT_QUEUED || wait->is_ended) {
        return; /* The leader will hear of it. */
    } else if (offer->reason != OFFER_ELEMENT) {
        own_wait_end(node, wait,
                     slice_of_string(offer->reason == OFFER_LOST_STREAM ? wait_lost_stream_text
                                                                        : wait_lost_group_text));
    } else if (offer->key < own_wait_keys(wait)) {
        request_note(&wait->request, STEP_OFFERED, node->core.leader);
        wait->key = offer->key;
        wait->state = WAIT_UNSENT;
        /* The rights of the client may have changed before the element came. */
        wait->awaited_revision = node->core.commit_index + kv_skipped_revisions(node_kv(node));
        own_wait_move(&node->waits->unsent, wait);
    }
    node->shared.more_work = true;
}

static int take_wait(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct wait_message wait;
    struct command command;
    const int err = wait_message_decode(payload, &wait);
    if (err != 0) {
        return err;
    }
    if (command_decode(wait.command, &command) != 0 || command_check(&command) != 0 ||
        (uint64_t)command.last != wait.id || !command_has(&command, ROW_WRITES | ROW_BLOCKING)) {
        return KV_ERR_MALFORMED;
    }
    wait_queue_add(node, from, &wait);
    return 0;
}

int waits_received(struct kvapp_node *node, uint64_t from, const struct frame *frame)
{
    struct wait_end_message end;
    struct wait_offer offer;
    int err = 0;
    wait_queue_update(node); /* This server may have become the leader in this turn. */
    switch (frame->type) {
    case FRAME_WAIT:
        return take_wait(node, from, frame->payload);
    case FRAME_WAIT_OFFER:
        err = wait_offer_decode(frame->payload, &offer);
        if (err == 0 && from == node->core.leader) {
            waits_offered(node, &offer);
        }
        return err;
    default:
        err = wait_end_message_decode(frame->payload, &end);
        if (err == 0 && end.reason == WAIT_GIVEN_UP) {
            wait_queue_give_up(node, end.id);
        }
        return err;
    }
}

void waits_tell_forgotten(struct kvapp_node *node)
{
    struct buf *forgotten = &node->waits->forgotten;
    size_t told = 0;
    while (told < forgotten->size && tell_end(node, get_u64(forgotten->data + told))) {
        told += sizeof(uint64_t);
    }
    buf_consume(forgotten, told);
}

void waits_tell_untold(struct kvapp_node *node)
{
    struct waits *waits = node->waits;
    const uint64_t term = raft_term(node->core.raft);
    const uint64_t server = queue_server(node);
    if (server != 0 && (server != waits->told || term != waits->told_term)) {
        waits->told = server;
        waits->told_term = term;
        waits->must_tell_again = true;
        buf_clear(&waits->forgotten); /* A new leader does not know of these. */
    }
    if (waits->must_tell_again) {
        waits->must_tell_again = false;
        tell_all_again(waits);
    }
    while (server != 0 && !list_empty(&waits->untold)) {
        struct own_wait *wait = CONTAINER_OF(waits->untold.next, struct own_wait, link);
        list_remove(&wait->link);
        if (!tell(node, wait)) {
            list_push(&waits->untold, &wait->link);
            break;
        }
    }
}
