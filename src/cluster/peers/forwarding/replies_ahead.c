#include "cluster/peers/forwarding/replies_ahead.h"

#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "wire/peer_frames/forward.h"

#include <stdlib.h>

static struct reply_ahead *begin(struct kvapp_node *node, const struct forwarded *forwarded,
                                 const struct ahead_chunk *first)
{
    struct reply_ahead *ahead = memory_new(1, sizeof *ahead);
    loans_init_for(&ahead->loans, state_machine_loans(&node->machine));
    ahead->loans.server = forwarded->to;
    /* A reply may be copied into the client's send buffer, whereas loans are streamed. */
    const uint64_t needed = first->loan == 0 ? 2 * first->size : first->size;
    if (first->size > REPLY_ROOM_MIN &&
        minus(needed, forwarded->parts.size) > memory_request_room(&node->memory)) {
        ahead->status = KV_ERR_FULL;
    }
    return ahead;
}

/* Returns 0, or the reason why the chunk was ignored. */
static int keep(struct kvapp_node *node, struct forwarded *forwarded,
                const struct ahead_chunk *chunk)
{
    if (forwarded->ahead == NULL) {
        forwarded->ahead = begin(node, forwarded, chunk);
    }
    struct reply_ahead *ahead = forwarded->ahead;
    if (ahead->status == 0 && chunk->offset != ahead->size) {
        ahead->status = KV_ERR_NOT_FOUND;
    }
    if (ahead->status != 0) {
        return ahead->status;
    }
    if (chunk->loan == 0 && chunk->offset <= forwarded->parts.size) {
        forward_parts_put(&forwarded->parts, chunk->offset, chunk->bytes);
    } else if (!loans_append(&ahead->loans, chunk->loan, chunk->bytes)) {
        ahead->status = KV_ERR_INVALID;
    }
    ahead->size += chunk->bytes.size;
    ahead->is_complete = ahead->status == 0 && ahead->size == chunk->size;
    return ahead->status;
}

bool replies_ahead_take_logged(struct kvapp_node *node, struct slice bytes)
{
    struct ahead_chunk chunk;
    struct forwarded *forwarded =
        ahead_chunk_decode(bytes, &chunk) == 0 ? forward_find(node, chunk.tag) : NULL;
    if (forwarded == NULL || !forwarded->client.is_script) {
        return false;
    }
    (void)keep(node, forwarded, &chunk);
    return true;
}

int replies_ahead_take(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command)
{
    struct ahead_chunk chunk;
    const int err = ahead_chunk_decode(command, &chunk);
    if (err != 0) {
        return err;
    }
    struct forwarded *forwarded = forward_find(node, chunk.tag);
    const bool is_expected =
        forwarded != NULL && forwarded->to == from && forwarded->client.is_script;
    const struct result result = {.reply.status = is_expected ? keep(node, forwarded, &chunk)
                                                              : KV_ERR_NOT_FOUND};
    forward_respond(&node->peers->forwards.caller, &(struct request){.id = tag, .context = from},
                    &result);
    return 0;
}

const struct result *replies_ahead_check_room(struct kvapp_node *node,
                                              const struct forwarded *forwarded,
                                              const struct reply *part)
{
    static const struct result without_effect = {
        .reply.status = KV_ERR_FULL,
        .sentence = "this server has no memory for the reply, and the request had no effect: read "
                    "less at a time, send it to the leader, or add memory",
        .is_out_of_memory = true,
    };
    static const struct result with_effect = {
        .reply.status = KV_ERR_OUTCOME_UNKNOWN,
        .sentence = "the script's changes have taken effect, but this server has run out of memory "
                    "for the reply",
    };
    const bool was_checked = forwarded->ahead != NULL && forwarded->ahead->status == 0;
    if (was_checked || forwarded->parts.size <= REPLY_ROOM_MIN ||
        !(forwarded->client.is_read || forwarded->client.is_script)) {
        return NULL;
    }
    /* The client's send buffer gets a copy, and both buffers grow by a quarter at a time. A reply
     * that cannot be repeated gets no such margin, and the leader has checked that it fits. */
    const size_t size = forwarded->parts.size + REPLY_SIZE_MAX; /* with the next part */
    const uint64_t room = memory_request_room(&node->memory);
    if (forwarded->client.is_script && part->count > 0) {
        return forwarded->parts.size > room ? &with_effect : NULL;
    }
    return size + size / 2 > room ? &without_effect : NULL;
}

void replies_ahead_end(struct kvapp_node *node, struct reply_ahead *ahead, bool has_succeeded)
{
    if (has_succeeded && ahead->is_complete) {
        for (struct loan loan = {0}; loans_next(&ahead->loans, &loan);) {
            forward_end_loan(node, &loan);
        }
        loans_hand_over(&ahead->loans);
    }
    loans_done(&ahead->loans);
    free(ahead);
}
