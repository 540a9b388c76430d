/*
 * Reads on followers (Ongaro's thesis, 6.4). The follower asks its leader for the read index. The
 * leader replies with its commit index when a quorum has confirmed that it leads. The follower's
 * term is one such confirmation (raft/read_index.c), so three voters need no heartbeat round. The
 * follower serves the reads once it has applied that entry.
 *
 *     follower   reads of a turn ──request: tag, term──►  leader  ──round, if needed──► a majority
 *                applied? ──► answers  ◄──response: tag, index──
 *
 * A request covers all reads up to its tag, all of which arrived before it was sent. So any
 * response is valid for them, however late it arrives and whichever leader sends it, and resending
 * a request with the same tag is harmless. For the same reason, a tag must never be reused, even
 * after a restart: an old response would confirm newer reads.
 *
 * The leader stores each request (a "question" in the code) as a record: the follower's id u64, its
 * tag u64, its term u64.
 */
#include "base/mutation.h"
#include "cluster/copied_directory.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"

/* bytes of one turn's questions; followers repeat dropped ones */
enum { QUESTIONS_SIZE_MAX = 96 * 1024 };

enum { QUESTION_SIZE = 24, QUESTION_TERM_OFFSET = 16 };

int read_index_take_request(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct read_index_request request;
    const int err = read_index_request_decode(payload, &request);
    struct buf *questions = &node->reads->asked[READ_REMOTE];
    if (err == 0 && questions->size < QUESTIONS_SIZE_MAX) {
        buf_put_u64(questions, from);
        buf_put_u64(questions, request.tag);
        buf_put_u64(questions, request.term);
    }
    return err;
}

/* Moves the questions that a quorum has confirmed to `confirmed`. `tag` is that of their batch. */
static void move_confirmed(const struct raft *raft, struct buf *questions, uint64_t tag,
                           struct buf *confirmed)
{
    size_t kept = 0;
    for (size_t at = 0; at < questions->size; at += QUESTION_SIZE) {
        const uint8_t *question = questions->data + at;
        const uint64_t term = get_u64(question + QUESTION_TERM_OFFSET);
        if (raft_follower_read_index(raft, get_u64(question), term, tag) != 0) {
            buf_append(confirmed, question, QUESTION_SIZE);
        } else {
            memmove(questions->data + kept, question, QUESTION_SIZE);
            kept += QUESTION_SIZE;
        }
    }
    questions->size = kept;
}

void read_index_take_confirmed(struct kvapp_node *node, struct buf *confirmed)
{
    for (struct list *at = node->reads->waiting.next; at != &node->reads->waiting; at = at->next) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->kind == READ_REMOTE && batch->index == 0) {
            move_confirmed(node->core.raft, &batch->bytes, batch->tag, confirmed);
        }
    }
    move_confirmed(node->core.raft, &node->reads->asked[READ_REMOTE], 0, confirmed);
}

/* Gives the read index to all batches up to the tag. */
static void release(struct kvapp_node *node, uint64_t tag, uint64_t index)
{
    for (struct list *at = node->reads->waiting.next; at != &node->reads->waiting; at = at->next) {
        struct read_batch *batch = CONTAINER_OF(at, struct read_batch, link);
        if (batch->tag > tag) {
            break;
        }
        if (batch->kind == READ_LINEARIZABLE && batch->index == 0) {
            batch->index = index;
            batch->confirmed_us = io_now_us(node->io);
        }
    }
}

int read_index_take_response(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct reads *reads = node->reads;
    struct read_index_response response;
    const int err = read_index_response_decode(payload, &response);
    if (err != 0 || response.tag < reads->first_tag || response.tag >= reads->next_tag) {
        return err; /* Such a tag is from a question of an earlier process of this server. */
    }
    if (response.index != 0) {
        release(node, response.tag, response.index);
        copied_directory_note_read(node, from);
    } else if (response.tag == reads->sent_tag) { /* The asked server does not lead. */
        reads->retry_ms = shared_now_ms(&node->shared) + node->config.timing.heartbeat_ms;
    }
    return 0;
}

void read_index_ask(struct kvapp_node *node, uint64_t tag)
{
    struct reads *reads = node->reads;
    uint64_t now_ms = shared_now_ms(&node->shared);
    bool asked = reads->sent_tag == tag && reads->sent_to == node->core.leader;
    if (node->core.leader == 0 || (asked && now_ms < reads->retry_ms)) {
        return;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out == NULL) {
        return;
    }
    const struct read_index_request request = {.tag = tag, .term = raft_read_term(node->core.raft)};
    read_index_request_encode(&request, send_buffer_begin(out));
    send_buffer_end(out);
    reads->sent_tag = tag;
    reads->sent_to = node->core.leader;
    reads->retry_ms = now_ms + node->config.timing.election_min_ms;
}

void read_index_answer(struct kvapp_node *node, const struct buf *questions, uint64_t index)
{
    struct reader reader = reader_of(buf_slice(questions));
    while (reader.left > 0) {
        uint64_t from = reader_u64(&reader);
        const struct read_index_response response = {.tag = reader_u64(&reader), .index = index};
        (void)reader_u64(&reader); /* the term */
        CHECK(!reader.failed);
        struct send_buffer *out = shared_send_buffer(&node->shared, from);
        if (out != NULL) {
            read_index_response_encode(&response, send_buffer_begin(out));
            send_buffer_end(out);
        }
    }
}

void reads_announce_commit(struct kvapp_node *node, uint64_t index)
{
    if (node->core.role == RAFT_LEADER && index > node->reads->announced_index &&
        !MUTATION(wait_for_heartbeat)) {
        node->reads->urgent_index = index;
        node->shared.more_work = true;
    }
}

void reads_send_commit(struct kvapp_node *node)
{
    if (node->reads->urgent_index > node->reads->announced_index) {
        node->reads->announced_index = node->core.commit_index;
        /* inputs_time ran before in this turn, so the core still leads. */
        CHECK(step_event(node, (struct raft_event){.type = RAFT_HEARTBEAT_ASKED}) == 0);
    }
}
