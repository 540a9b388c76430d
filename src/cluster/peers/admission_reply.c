/*
 * Replies to a server whose data directory is empty (admission.c). Only a leader admits it, and
 * only if it has --replace-lost. The leader decides in replace_lost.c, and replies once the new
 * member is committed, so no id is given to two servers.
 */
#include "cluster/peers/peers.h"

#include "base/mutation.h"
#include "cluster/founding.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/peers/replace_lost.h"
#include "wire/peer_frames/membership.h"
#include "wire/peer_frames/peer.h"

#include <inttypes.h>
#include <stdio.h>

/* An empty server asks again within this time, even if it first waits for another server. */
enum { EMPTY_US = 2 * ADMISSION_REPLY_US };

static void respond(struct inbound *inbound, enum admission_state state, uint64_t id,
                    const char *text)
{
    const struct kvapp_node *node = inbound->node;
    const struct admission_response response = {
        .state = state,
        .cluster_id = node->cluster_id != 0 ? node->cluster_id : node->config.list_hash,
        .id = id,
        .text = slice_of_string(text),
    };
    admission_response_encode(&response, send_buffer_begin(&inbound->out));
    send_buffer_end(&inbound->out);
    send_buffer_flush(&inbound->out);
}

/* Whether this server proves that its cluster has never had a leader. */
static bool has_never_voted(const struct kvapp_node *node)
{
    return (founding_is_prepared(node) && raft_term(node->core.raft) == 0) || MUTATION(begin_anew);
}

bool admission_is_empty(const struct outbound *outbound)
{
    return outbound->empty_us != 0 &&
           io_now_us(outbound->node->io) - outbound->empty_us <= EMPTY_US;
}

/* Notes that the server at this address has no data. Returns its member, or NULL. */
static const struct raft_member *note_empty(struct kvapp_node *node, const char *address)
{
    const struct raft_membership *present = newest_members(node);
    const struct raft_member *found = NULL;
    for (size_t i = 0; i < present->count; i++) {
        struct outbound *outbound = peers_outbound(node->peers, present->members[i].id);
        if (outbound != NULL && strcmp(present->members[i].address, address) == 0) {
            outbound->empty_us = larger(io_now_us(node->io), 1);
            found = &present->members[i];
        }
    }
    return found;
}

/* Returns why this empty server takes part in no founding, or "". */
static const char *explain_empty(const struct kvapp_node *node)
{
    return node->peers->admission.caller[0] != '\0' ? "but a member of a cluster has called it"
           : founding_may_prepare(node)             ? ""
                                                    : "and waits for `kvapp client found`";
}

/* Tells the server what its operator has to do. */
static void explain_refusal(struct kvapp_node *node, const struct raft_member *member,
                            bool only_asks, char ret_text[REFUSAL_TEXT_SIZE])
{
    if (health_explain_empty_members(node, ret_text, REFUSAL_TEXT_SIZE)) {
        if (node->peers->admission.warned_term != raft_term(node->core.raft) + 1) {
            node->peers->admission.warned_term = raft_term(node->core.raft) + 1;
            TRACE(&node->trace, TRACE_WARN, "%s", ret_text);
        }
    } else if (node->core.leader == 0) {
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE, "but currently no leader");
    } else if (only_asks && member != NULL && member->incarnation == 0) {
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE,
                       "start this new member with --join instead of --cluster");
    } else if (only_asks && member != NULL) {
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE,
                       "if the disk of node %" PRIu64 " is lost, run `kvapp client member replace "
                       "%" PRIu64 " HOST`",
                       member->id, member->id);
    } else if (only_asks) {
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE,
                       "to add this server to its cluster, run `kvapp client member add HOST`");
    }
}

static void respond_as_member(struct inbound *inbound, const struct admission_request *request,
                              const char *address)
{
    struct kvapp_node *node = inbound->node;
    struct admission *admission = &node->peers->admission;
    const struct raft_member *member = note_empty(node, address);
    if (request->only_asks) {
        other_cluster_note_founder(node);
    } else if (view_is_leader(node) && admission->inbound == NULL) {
        admission->inbound = inbound;
        admission->id = 0;
        memcpy(admission->address, address, sizeof admission->address);
        node->shared.more_work = true;
        return;
    }
    char text[REFUSAL_TEXT_SIZE] = "";
    explain_refusal(node, member, request->only_asks, text);
    respond(inbound, ADMISSION_REFUSED, 0, text);
}

/* Tells a new server of a split its id, unless it has lost a data directory with that id. Only the
 * leader does, because a follower may be replaying the membership of an earlier split. */
static void respond_to_other_shard(struct inbound *inbound, const char *address)
{
    const struct kvapp_node *node = inbound->node;
    const struct raft_membership *logged = logged_members(node);
    const struct raft_member *member = NULL;
    for (size_t i = 0; i < logged->count && view_is_leader(node); i++) {
        if (logged->members[i].child != 0 && strcmp(logged->members[i].address, address) == 0) {
            member = &logged->members[i];
        }
    }
    char text[REFUSAL_TEXT_SIZE];
    if (member == NULL) {
        (void)snprintf(text, sizeof text, "of shard %" PRIu32, own_shard_option(node));
    } else if (member->child != inbound->shard) {
        (void)snprintf(text, sizeof text,
                       "its split creates shard %u, not shard %" PRIu32
                       ": run `kvapp client shard cancel`, and name the servers of shard %u",
                       member->child, inbound->shard, member->child);
    } else if (member->incarnation != 0) {
        (void)snprintf(text, sizeof text,
                       "node %" PRIu64 " has lost its data directory during the split: unless the "
                       "slots have moved, run `kvapp client shard cancel`, and split again",
                       member->id);
    } else {
        respond(inbound, ADMISSION_ADMITTED, member->id, "");
        return;
    }
    respond(inbound, ADMISSION_REFUSED, 0, text);
}

int admission_receive(struct inbound *inbound, const struct frame *frame)
{
    struct kvapp_node *node = inbound->node;
    struct admission *admission = &node->peers->admission;
    struct admission_request request;
    char address[ADDRESS_SIZE_MAX];
    int err = frame->type == FRAME_ADMISSION_REQUEST
                  ? admission_request_decode(frame->payload, &request)
                  : KV_ERR_MALFORMED;
    if (err == 0) {
        err = membership_address_decode(request.address, address);
    }
    if (err != 0) {
        return err;
    }
    if (node->core.raft == NULL && !admission->is_asking) {
        return FRAME_READER_RETRY; /* This server is opening its data directory. */
    }
    if (!inbound_is_at(inbound, address)) {
        respond(inbound, node->core.raft == NULL ? ADMISSION_EMPTY : ADMISSION_REFUSED, 0,
                "the certificate is not valid for that address");
    } else if (node->core.raft == NULL) {
        respond(inbound, ADMISSION_EMPTY, 0, explain_empty(node));
    } else if (inbound->shard != own_shard_option(node)) {
        respond_to_other_shard(inbound, address);
    } else if (!has_never_voted(node)) {
        respond_as_member(inbound, &request, address);
    } else if (request.list_hash == membership_hash(newest_members(node))) {
        respond(inbound, ADMISSION_NEW, 0, "");
    } else {
        respond(inbound, ADMISSION_REFUSED, 0, "for a different --cluster list");
    }
    return 0;
}

void admission_lost(struct kvapp_node *node, const struct inbound *inbound)
{
    if (node->peers->admission.inbound == inbound) {
        node->peers->admission.inbound = NULL;
    }
}

static void answer(struct admission *admission, enum admission_state state, const char *text)
{
    struct inbound *inbound = admission->inbound;
    admission->inbound = NULL;
    respond(inbound, state, state == ADMISSION_ADMITTED ? admission->id : 0, text);
}

void admission_step(struct kvapp_node *node)
{
    struct admission *admission = &node->peers->admission;
    if (admission->inbound == NULL) {
        return;
    }
    if (node->core.role != RAFT_LEADER ||
        (admission->id != 0 && raft_term(node->core.raft) != admission->term)) {
        answer(admission, ADMISSION_REFUSED, "");
        return;
    }
    if (admission->id == 0) {
        char sentence[PLAN_SENTENCE_SIZE] = "";
        if (replace_lost_propose(node, admission->address, &admission->id, sentence) != 0) {
            answer(admission, ADMISSION_REFUSED, sentence);
            return;
        }
        admission->index = raft_membership(node->core.raft)->index;
        admission->term = raft_term(node->core.raft);
    }
    if (node->core.commit_index >= admission->index) {
        answer(admission, ADMISSION_ADMITTED, "");
    }
}
