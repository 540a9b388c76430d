/*
 * The leader's reply to a forwarded write may have loans in place of large strings or elements
 * (store/large_values/loans.h). They would be lost with the leader while the client reads. So the
 * follower waits until it has applied the entry, uses its own reply, and ends the leader's loans.
 *
 * A continued reply (store/executor/continuation.h) is always the follower's own. The
 * strings of a script's loans are in the log: replies_ahead.h.
 */
#include "cluster/peers/forwarding/forward.h"

#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "cluster/reads/reads.h"
#include "store/encoding/reply_value.h"
#include "wire/peer_frames/forward.h"

/* Releases a loan by asking for the bytes after its last one. The request has the tag 0, so this
 * server ignores the response. */
void forward_end_loan(struct kvapp_node *node, const struct loan *loan)
{
    struct send_buffer *out = peers_send_buffer(node->peers, loan->server);
    if (out == NULL) {
        return; /* The loan expires. */
    }
    const struct loan_question question = {
        .number = loan->number, .last = loan->number, .offset = loan->size};
    struct buf bytes = {0};
    loan_question_encode(&question, &bytes);
    const struct forward_request request = {.command = buf_slice(&bytes)};
    forward_request_encode(&request, send_buffer_begin(out));
    send_buffer_end(out);
    buf_done(&bytes);
}

static void end_loans_of_one(struct kvapp_node *node, const struct reply *reply)
{
    struct loan loan;
    if (reply->is_loan && loan_decode(reply->data, &loan)) {
        forward_end_loan(node, &loan);
    }
    struct reader values = reader_of(reply->data);
    struct reply_value value;
    while (reply->has_loans && values.left > 0 && reply_value_next(&values, &value)) {
        if (value.kind == VALUE_LOAN && loan_decode(value.bytes, &loan)) {
            forward_end_loan(node, &loan);
        }
    }
}

static void end_loans(struct kvapp_node *node, const struct reply *of_leader,
                      const struct reply *own)
{
    if (of_leader->is_continued) {
        return; /* The leader has ended them itself. */
    }
    if (slice_equal(of_leader->data, own->data)) {
        return; /* A client's value only looks like a list of replies. */
    }
    if (of_leader->is_loan || of_leader->has_loans) {
        end_loans_of_one(node, of_leader);
        return;
    }
    struct reply one;
    for (struct reader replies = reader_of(of_leader->data);
         replies.left > 0 && reply_decode(reader_sized(&replies), &one) == 0;) {
        end_loans_of_one(node, &one);
    }
}

static struct reply kept_reply(const struct forwarded *forwarded)
{
    struct reply reply;
    CHECK(reply_decode(buf_slice(&forwarded->reply), &reply) == 0);
    return reply;
}

bool forward_prefers_own_reply(struct kvapp_node *node, struct forwarded *forwarded,
                               const struct reply *of_leader)
{
    if (!of_leader->is_continued &&
        (forwarded->client.is_script || !reply_may_have_loans(of_leader) ||
         forwarded->client.is_behind)) {
        return false;
    }
    if (forwarded->is_applied) {
        const struct reply own = kept_reply(forwarded);
        end_loans(node, of_leader, &own);
        return true;
    }
    forwarded->is_applied = true;
    forwarded->has_loans = true;
    forwarded->held_revision = UINT64_MAX; /* Not every reply names its entry. */
    reply_encode(of_leader, &forwarded->reply);
    return true;
}

void forward_take_own_reply(struct kvapp_node *node, struct forwarded *forwarded,
                            const struct reply *own)
{
    if (forwarded->has_loans) {
        const struct reply of_leader = kept_reply(forwarded);
        end_loans(node, &of_leader, own);
        buf_clear(&forwarded->reply);
        reply_encode(own, &forwarded->reply);
    }
}

bool forward_expects_loans(struct kvapp_node *node, const struct forwarded *forwarded,
                           const struct reply *of_leader)
{
    const struct reply_ahead *ahead = forwarded->ahead;
    return forwarded->client.is_script && of_leader->status == 0 && of_leader->count > 0 &&
           !forwarded->is_applied && forwarded->skips == node->core.skip_count &&
           (ahead == NULL || (ahead->status == 0 && !ahead->is_complete)) &&
           replies_have_loans(reader_of(of_leader->data)) && !reads_need_leader(node);
}
