/*
 * Admission of a server whose data directory is empty (--replace-lost). It asks the other servers
 * in --cluster in turn, until one of these happens:
 *
 *     all others are new, too     ─► it makes its directory, with its id in the list
 *     the leader admits it        ─► it makes one that joins, with the new id that it was given
 *     neither                     ─► it keeps asking, and logs what an operator must do
 *
 * A new cluster is never founded while a server still has the old data. Its first leader needs the
 * vote of every server (raft_config.first_leader_needs_all), so each of them then has a term on its
 * disk. A server that loses its data later finds at least one that is not new, unless all have lost
 * their data. Shard 0 then also asks the shards in --added-shards, one after another, because
 * without its data and without --shard, it cannot know that it has been split.
 *
 * With --await-split, the server never founds a cluster. It does not know which shard will be
 * split, but that shard's members connect to their new servers. So it also asks the servers of
 * other shards that have connected to it, whose leader tells it its id. The id in their hello is
 * not used, because the hello may be meant for a server that had this IP address before.
 *
 * The second half of this file handles these requests. The leader decides in replace_lost.c, and
 * replies only once the new member is committed, so no id is given to two servers.
 */
#include "peers/peers.h"

#include "node/node.h"
#include "peers/replace_lost.h"
#include "protocol/peer/admission.h"
#include "protocol/peer/membership.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PAUSE_US = 50 * 1000,          /* between two questions */
    ANSWER_US = 8 * 1000 * 1000,   /* The leader answers when a majority has stored the change. */
    FRESH_US = 5 * 1000 * 1000,    /* how long an answer counts */
    PATIENCE_US = 3 * 1000 * 1000, /* before the log says what this server waits for */
    REPEAT_US = 5 * 1000 * 1000,   /* The log leaves out lines that repeat. */
};

/* ---- the server that asks ---- */

static bool is_fresh(const struct kvapp_node *node, const struct admission_answer *answer)
{
    return answer->heard_us != 0 && io_now_us(node->io) - answer->heard_us <= FRESH_US;
}

static size_t count_servers(const struct kvapp_node *node)
{
    return node->config.members.count + node->peers->admission.foreign.count;
}

static const char *address_at(const struct kvapp_node *node, size_t place)
{
    const struct address_list *members = &node->config.members;
    return place < members->count
               ? members->at[place].address
               : node->peers->admission.foreign.at[place - members->count].address;
}

static bool is_self(const struct kvapp_node *node, size_t place)
{
    const struct address_list *members = &node->config.members;
    return place < members->count && members->at[place].id == node->config.id;
}

static bool has_other_list(const struct kvapp_node *node, size_t place)
{
    return place < node->config.members.count &&
           node->peers->admission.answers[place].cluster_id != node->config.cluster_id;
}

/* Whether every other server has no data either, and all members would begin the same cluster. */
static bool all_are_new(const struct kvapp_node *node)
{
    for (size_t i = 0; i < count_servers(node); i++) {
        const struct admission_answer *answer = &node->peers->admission.answers[i];
        const bool is_new = answer->state == ADMISSION_EMPTY || answer->state == ADMISSION_NEW;
        if (!is_self(node, i) && (!is_fresh(node, answer) || !is_new || has_other_list(node, i))) {
            return false;
        }
    }
    return true;
}

/* Directs the next questions at the shard with this position in --added-shards. */
static void ask_added_shard(struct kvapp_node *node, size_t position)
{
    struct admission *admission = &node->peers->admission;
    char error[ADDRESS_SENTENCE_SIZE];
    CHECK(address_list_parse_shard(node->options.added_shards, position, &admission->foreign, error,
                                   sizeof error) == 0);
    admission->added_shard = position;
    for (size_t i = node->config.members.count; i < count_servers(node); i++) {
        admission->answers[i] = (struct admission_answer){0};
    }
}

/* Ends the questions, and makes the data directory. */
static void finish(struct kvapp_node *node, uint64_t cluster_id)
{
    node->cluster_id = cluster_id;
    node->peers->admission.is_asking = false;
    node->lacks_data = false;
    outbound_give_up(&node->peers->join, NULL);
    node->peers->on_joined(node);
}

static void begin_cluster(struct kvapp_node *node)
{
    TRACE(
        &node->trace, TRACE_INFO,
        "no server in --cluster has data: a new cluster is created once all of them are connected");
    finish(node, node->config.cluster_id);
}

static void put_answer(const struct kvapp_node *node, size_t place, struct buf *out)
{
    const struct admission_answer *answer = &node->peers->admission.answers[place];
    const char *address = address_at(node, place);
    const char *state = "has no data either";
    if (!is_fresh(node, answer)) {
        state = "does not respond";
    } else if (answer->state == ADMISSION_REFUSED) {
        state = "has data";
    } else if (has_other_list(node, place)) {
        state = "has a different --cluster list";
    }
    buf_print(out, "%s%s %s%s%s%s", out->size == 0 ? "" : "; ", address, state,
              answer->text[0] == '\0' ? "" : " (", answer->text,
              answer->text[0] == '\0' ? "" : ")");
}

/* Whether only the servers in --added-shards report data. */
static bool is_lost_shard(const struct kvapp_node *node)
{
    size_t place = 0;
    while (place < count_servers(node) &&
           node->peers->admission.answers[place].state != ADMISSION_REFUSED) {
        place++;
    }
    return node->config.added_shard_count > 0 && place >= node->config.members.count &&
           place < count_servers(node);
}

/* Says what this server waits for, when that lasts. */
static void report(struct kvapp_node *node)
{
    struct admission *admission = &node->peers->admission;
    const uint64_t now_us = io_now_us(node->io);
    if (now_us < admission->report_us) {
        return;
    }
    admission->report_us = now_us + REPEAT_US;
    struct buf text = {0};
    for (size_t i = 0; i < count_servers(node); i++) {
        if (!is_self(node, i)) {
            put_answer(node, i, &text);
        }
    }
    TRACE(&node->trace, TRACE_WARN,
          "the data directory %s is empty. This server is waiting until %s, or until the leader "
          "lets it replace the member that had its address%s%.*s",
          node->config.data_dir,
          node->options.await_split ? "`kvapp client shard split` names it"
                                    : "all others report that they have no data",
          text.size == 0 ? "" : ": ", (int)text.size,
          text.size == 0 ? "" : (const char *)text.data);
    buf_done(&text);
    if (is_lost_shard(node)) {
        TRACE(&node->trace, TRACE_WARN,
              "this cluster has been split. If shard 0 has lost all its data, restore it. Without "
              "a backup, start its servers with --shard 0 (in the chart, add 0 to lostShards), "
              "and run `kvapp client shard assemble --force`");
    }
    if (admission->added_shard > 0) {
        ask_added_shard(node, 0); /* An earlier shard may be restored while this server waits. */
    }
}

/* Chooses the server that is asked next. A server that awaits a split alone asks itself, which
 * keeps the loop running until another one connects. */
static void choose(struct kvapp_node *node)
{
    const size_t count = count_servers(node);
    struct admission *admission = &node->peers->admission;
    struct outbound *join = &node->peers->join;
    CHECK(count > 0);
    join->backoff_us = PAUSE_US;
    if (join->has_failed_tls && node->tls.mode == KVAPP_TLS_ALLOW && !admission->is_plain) {
        admission->is_plain = true; /* The same server again, without TLS. */
        return;
    }
    admission->is_plain = false;
    join->has_failed_tls = false;
    do {
        admission->asked = (admission->asked + 1) % count;
    } while (count > 1 && is_self(node, admission->asked));
    memcpy(join->member_address, address_at(node, admission->asked), sizeof join->member_address);
}

void admission_start(struct kvapp_node *node, void (*on_joined)(struct kvapp_node *node))
{
    struct admission *admission = &node->peers->admission;
    node->peers->on_joined = on_joined;
    outbound_init(&node->peers->join, node, 0, node->config.address, PEER_JOIN);
    if (node->config.added_shard_count > 0) {
        ask_added_shard(node, 0);
    }
    if (count_servers(node) == 1 && !node->options.await_split) {
        begin_cluster(node);
        return;
    }
    TRACE(&node->trace, TRACE_INFO,
          "the data directory %s is empty: asking the other servers whether they have data",
          node->config.data_dir);
    admission->is_asking = true;
    node->lacks_data = true;
    admission->report_us = io_now_us(node->io) + PATIENCE_US;
    choose(node);
    outbound_connect(&node->peers->join);
    inbound_resume(node); /* Others may have asked while the directory was opened. */
}

void admission_greeted(struct inbound *inbound, const struct peer_hello *hello)
{
    struct kvapp_node *node = inbound->node;
    struct admission *admission = &node->peers->admission;
    struct address_list *callers = &admission->foreign;
    char address[ADDRESS_SIZE_MAX];
    if (!node->options.await_split || !admission->is_asking || hello->purpose != PEER_MESSAGES ||
        hello->shard == own_shard_option(node) ||
        (node->tls.mode == KVAPP_TLS_REQUIRE && !io_tls_is_on(inbound->stream)) ||
        membership_address_decode(hello->address, address) != 0 ||
        !inbound_is_at(inbound, address) || address_list_find_address(callers, address) != NULL) {
        return;
    }
    const size_t place = admission->next_caller;
    admission->next_caller = (place + 1) % MEMBERS_MAX;
    callers->count += callers->count == place;
    memcpy(callers->at[place].address, address, sizeof address);
    admission->answers[node->config.members.count + place] = (struct admission_answer){0};
}

bool admission_failed(struct kvapp_node *node, const char *reason)
{
    struct admission *admission = &node->peers->admission;
    if (!admission->is_asking) {
        return false;
    }
    struct admission_answer *answer = &admission->answers[admission->asked];
    answer->heard_us = 0;
    (void)snprintf(answer->text, sizeof answer->text, "%s", reason);
    return true;
}

void admission_next(struct kvapp_node *node)
{
    if (node->peers->admission.is_asking) {
        report(node);
        choose(node);
    }
}

void admission_welcomed(struct kvapp_node *node, const struct peer_welcome *welcome)
{
    struct outbound *join = &node->peers->join;
    if (welcome->protocol < LEVEL_ADMISSION) {
        outbound_close(join, "runs an older version of kvapp, which cannot admit a server: upgrade "
                             "it first");
        return;
    }
    const struct admission_request request = {
        .cluster_id = node->config.cluster_id,
        .address = slice_of_string(node->config.address),
    };
    admission_request_encode(&request, send_buffer_begin(&join->out));
    send_buffer_end(&join->out);
    outbound_set_timeout(join, ANSWER_US);
}

int admission_answered(struct kvapp_node *node, struct slice payload)
{
    struct admission *admission = &node->peers->admission;
    struct admission_response response;
    int err = admission_response_decode(payload, &response);
    if (err != 0 || !admission->is_asking) {
        return err;
    }
    if (response.state == ADMISSION_ADMITTED) {
        const bool is_split = admission->asked >= node->config.members.count;
        TRACE(&node->trace, is_split ? TRACE_INFO : TRACE_WARN,
              "the data directory is empty. This server joins cluster %016" PRIx64
              " as node %" PRIu64 ", copies the data from the others, and %s",
              response.cluster_id, response.id,
              is_split ? "serves when the split ends" : "replaces the member that had its address");
        node->config.id = response.id;
        memcpy(node->config.join, node->peers->join.address, sizeof node->config.join);
        finish(node, response.cluster_id);
        return 0;
    }
    struct admission_answer *answer = &admission->answers[admission->asked];
    answer->heard_us = io_now_us(node->io);
    answer->state = response.state;
    answer->cluster_id = response.cluster_id;
    (void)snprintf(answer->text, sizeof answer->text, "%.*s", (int)response.text.size,
                   (const char *)response.text.data);
    if (node->options.await_split || !all_are_new(node)) {
        outbound_close(&node->peers->join, NULL);
    } else if (admission->added_shard + 1 < node->config.added_shard_count) {
        ask_added_shard(node, admission->added_shard + 1);
        admission->report_us = io_now_us(node->io) + PATIENCE_US;
        outbound_close(&node->peers->join, NULL);
    } else {
        begin_cluster(node);
    }
    return 0;
}

/* ---- the server that is asked ---- */

static void respond(struct inbound *inbound, enum admission_state state, uint64_t id,
                    const char *text)
{
    const struct kvapp_node *node = inbound->node;
    const struct admission_response response = {
        .state = state,
        .cluster_id = node->cluster_id != 0 ? node->cluster_id : node->config.cluster_id,
        .id = id,
        .text = slice_of_string(text),
    };
    admission_response_encode(&response, send_buffer_begin(&inbound->out));
    send_buffer_end(&inbound->out);
    send_buffer_flush(&inbound->out);
}

/* Whether this server has the directory of a cluster that never had a leader. */
static bool is_new(const struct kvapp_node *node)
{
    return raft_last_index(node->core.raft) == 0 && raft_term(node->core.raft) == 0 &&
           !raft_is_repairing(node->core.raft) && node_member(&node->core, node->config.id) != NULL;
}

/* Notes that the member with this address has lost its data. Returns how many voters have. */
static size_t count_lost(struct kvapp_node *node, const char *address)
{
    const struct raft_membership *present = newest_members(node);
    struct admission *admission = &node->peers->admission;
    const uint64_t now_us = io_now_us(node->io);
    size_t count = 0;
    for (size_t i = 0; i < present->count; i++) {
        if (strcmp(present->members[i].address, address) == 0) {
            admission->lost_us[i] = now_us;
        }
        count += present->members[i].voter && admission->lost_us[i] != 0 &&
                 now_us - admission->lost_us[i] <= 2 * (uint64_t)ANSWER_US;
    }
    return count;
}

/* Says why nobody admits the server. If most have lost their data, a person must decide. */
static void explain_no_leader(struct kvapp_node *node, const char *address,
                              char ret_text[REFUSAL_TEXT_SIZE])
{
    const struct raft_membership *present = newest_members(node);
    size_t voters = 0;
    for (size_t i = 0; i < present->count; i++) {
        voters += present->members[i].voter;
    }
    const size_t lost = count_lost(node, address);
    if (voters == 0 || voters - lost > voters / 2) {
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE, "but currently no leader");
        return;
    }
    (void)snprintf(ret_text, REFUSAL_TEXT_SIZE,
                   "%zu of %zu servers have empty data directories, so there is no leader. If "
                   "their disks are not mounted, mount them and restart these servers. If the data "
                   "is lost, rebuild the cluster from the remaining directory with `kvapp "
                   "recover`, or from a backup with `kvapp restore`",
                   lost, voters);
    if (node->peers->admission.warned_term != raft_term(node->core.raft) + 1) {
        node->peers->admission.warned_term = raft_term(node->core.raft) + 1;
        TRACE(&node->trace, TRACE_WARN, "%s", ret_text);
    }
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
    char text[REFUSAL_TEXT_SIZE] = "";
    if (!inbound_is_at(inbound, address)) {
        respond(inbound, ADMISSION_REFUSED, 0, "the certificate is not valid for that address");
    } else if (node->core.raft == NULL) {
        respond(inbound, ADMISSION_EMPTY, 0, "");
    } else if (inbound->shard != own_shard_option(node)) {
        respond_to_other_shard(inbound, address);
    } else if (is_new(node)) {
        respond(inbound, ADMISSION_NEW, 0, "");
    } else if (view_is_leader(node) && admission->inbound == NULL) {
        admission->inbound = inbound;
        admission->id = 0;
        memcpy(admission->address, address, sizeof address);
        node->shared.more_work = true;
    } else {
        if (node->core.leader == 0) {
            explain_no_leader(node, address, text);
        }
        respond(inbound, ADMISSION_REFUSED, 0, text);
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
