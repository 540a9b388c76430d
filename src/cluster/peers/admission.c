/*
 * A server that has --cluster, and an empty data directory. It neither votes nor serves. It asks
 * the other servers in turn, until one of these happens:
 *
 *     all others are empty, and it is the first   ─► it draws a cluster id, and makes its directory
 *     the first has an id, and nobody has voted   ─► it makes its directory with that id
 *     the leader admits it (--replace-lost)       ─► it makes one that joins, with a new node id
 *
 * It also listens for a moment before it founds, because members that are not in its list may call
 * it. Until then it logs what it waits for. The first two are step 1 of cluster/founding.h. A
 * server that loses its data later finds at least one that has voted, unless all have lost their
 * data.
 *
 * A server with --replace-lost that waits for a founding may belong to a shard that a split will
 * create. It does not know which shard will be split, but that shard's members connect to their new
 * servers. So it also asks the servers of other shards that have connected to it, whose leader
 * tells it its id. The id in their hello is not used, because the hello may be meant for a server
 * that had this IP address before.
 */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "base/mutation.h"
#include "cluster/founding.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "wire/peer_frames/membership.h"
#include "wire/peer_frames/peer.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    /* The pause between two rounds of questions grows with the time that this server has waited. */
    PAUSE_US_MIN = 10 * 1000,
    PAUSE_US_MAX = 250 * 1000,
    WAITED_PER_PAUSE = 8,
    CALL_US = 300 * 1000, /* A running member calls in this time, which exceeds any back-off. */
    FRESH_US = 5 * 1000 * 1000,    /* how long an answer counts */
    PATIENCE_US = 2 * 1000 * 1000, /* before the log and clients are told what it waits for */
    REPEAT_US = 5 * 1000 * 1000,   /* The log leaves out lines that repeat. */
};

static bool may_join_split(const struct kvapp_node *node)
{
    return node->config.replace_lost && node->config.founds_manually && own_shard_option(node) > 0;
}

/* ---- the answers ---- */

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
    const struct admission_answer *answer = &node->peers->admission.answers[place];
    return place < node->config.members.count && answer->state == ADMISSION_EMPTY &&
           answer->cluster_id != node->config.list_hash;
}

/* Returns the place of the server with the lowest id, which draws the cluster id. */
static size_t first_place(const struct kvapp_node *node)
{
    const struct address_list *members = &node->config.members;
    size_t first = 0;
    for (size_t i = 1; i < members->count; i++) {
        first = members->at[i].id < members->at[first].id ? i : first;
    }
    return first;
}

/* Returns the id that the first server has drawn, or 0. Only that server proves that the id has
 * never had a leader: any other one may have voted with a second directory while its disk was away.
 */
static uint64_t drawn_id(const struct kvapp_node *node)
{
    const struct admission_answer *first = &node->peers->admission.answers[first_place(node)];
    return first->state == ADMISSION_NEW ? first->cluster_id : 0;
}

static bool has_other_id(const struct kvapp_node *node, size_t place)
{
    const struct admission_answer *answer = &node->peers->admission.answers[place];
    return answer->state == ADMISSION_NEW && answer->cluster_id != drawn_id(node);
}

/* Whether every other server is ready to found the same cluster. */
static bool all_are_new(const struct kvapp_node *node)
{
    for (size_t i = 0; i < node->config.members.count; i++) {
        const struct admission_answer *answer = &node->peers->admission.answers[i];
        if (is_self(node, i) || (MUTATION(found_by_majority) && !is_fresh(node, answer) && i > 1)) {
            continue;
        }
        const bool is_new = answer->state == ADMISSION_NEW && !has_other_id(node, i);
        const bool is_empty =
            answer->state == ADMISSION_EMPTY && answer->text[0] == '\0' && !has_other_list(node, i);
        if (!is_fresh(node, answer) || !(is_new || is_empty)) {
            return false;
        }
    }
    return true;
}

/* ---- what it waits for ---- */

static void put_answer(const struct kvapp_node *node, size_t place, struct buf *out)
{
    const struct admission_answer *answer = &node->peers->admission.answers[place];
    const char *state = "has no data either";
    if (!is_fresh(node, answer)) {
        state = "does not respond";
    } else if (answer->state == ADMISSION_REFUSED) {
        state = "has data";
    } else if (has_other_list(node, place)) {
        state = "has a different --cluster list";
    } else if (has_other_id(node, place)) {
        state = "has the directory of an abandoned founding: empty it";
    }
    buf_print(out, "%s %s%s%s%s", address_at(node, place), state,
              answer->text[0] == '\0' ? "" : " (", answer->text,
              answer->text[0] == '\0' ? "" : ")");
}

static bool knows_of_data(const struct kvapp_node *node)
{
    for (size_t i = 0; i < node->config.members.count; i++) {
        const struct admission_answer *answer = &node->peers->admission.answers[i];
        if (is_fresh(node, answer) && answer->state == ADMISSION_REFUSED) {
            return true;
        }
    }
    return node->peers->admission.caller[0] != '\0';
}

static const char *awaited_event(const struct kvapp_node *node)
{
    if (knows_of_data(node)) {
        return node->config.replace_lost
                   ? "It waits until the leader lets it replace the member that had its address"
                   : "It will not create a new cluster, because another server has data. If its "
                     "disk is not mounted, stop it, mount the disk and restart it";
    }
    if (founding_may_prepare(node)) {
        return "It waits for every other server, because a new cluster needs all of them";
    }
    return may_join_split(node)
               ? "If its disk is not mounted, stop it and mount the disk. Otherwise it waits until "
                 "`kvapp client shard split` names it, or until its shard is restored or founded"
               : "If its disk is not mounted, stop it and mount the disk. For a new cluster, run "
                 "`kvapp client found`";
}

static void describe(struct kvapp_node *node)
{
    struct buf text = {0};
    const char *separator = ": ";
    buf_print(&text, "node %" PRIu64 " has an empty data directory. %s", node->config.id,
              awaited_event(node));
    for (size_t i = 0; i < count_servers(node); i++) {
        if (!is_self(node, i)) {
            buf_print(&text, "%s", separator);
            put_answer(node, i, &text);
            separator = "; ";
        }
    }
    const char *caller = node->peers->admission.caller;
    if (caller[0] != '\0') {
        buf_print(&text,
                  "%s%s has called this server as a member of its cluster (if that is gone, "
                  "restart this server)",
                  separator, caller);
    }
    text_copy(node->founding->waiting, sizeof node->founding->waiting, buf_slice(&text));
    buf_done(&text);
}

/* A server that needs a permission must accept clients at once, because they bring it. */
static void report(struct kvapp_node *node)
{
    struct admission *admission = &node->peers->admission;
    const uint64_t now_us = io_now_us(node->io);
    const bool is_due = now_us >= admission->report_us;
    if (is_due || node->config.founds_manually || node->founding->waiting[0] != '\0') {
        describe(node);
    }
    if (is_due) {
        admission->report_us = now_us + REPEAT_US;
        TRACE(&node->trace, TRACE_WARN, "%s: %s", node->config.data_dir, node->founding->waiting);
    }
}

/* ---- asking ---- */

void admission_finish(struct kvapp_node *node, uint64_t cluster_id)
{
    node->cluster_id = cluster_id;
    node->peers->admission.is_asking = false;
    io_timer_cancel(node->io, &node->peers->admission.wake);
    outbound_give_up(&node->peers->join, NULL);
    node->peers->on_joined(node);
}

/* Returns false if this server has to wait. */
static bool try_founding(struct kvapp_node *node)
{
    const struct admission *admission = &node->peers->admission;
    uint64_t id = drawn_id(node);
    if (!founding_may_prepare(node) || admission->caller[0] != '\0' ||
        io_now_us(node->io) < admission->found_us || !all_are_new(node) ||
        (id == 0 && !is_self(node, first_place(node)))) {
        return false;
    }
    while (id == 0) {
        id = MUTATION(same_cluster_id) ? node->config.list_hash : io_random(node->io);
    }
    TRACE(&node->trace, TRACE_INFO, "no server has data: founding the new cluster %016" PRIx64, id);
    admission_finish(node, id);
    return true;
}

/* Chooses the server that is asked next. One that awaits a split alone asks itself, until
 * another one connects. */
static void choose(struct kvapp_node *node)
{
    const size_t count = count_servers(node);
    struct admission *admission = &node->peers->admission;
    struct outbound *join = &node->peers->join;
    CHECK(count > 0);
    join->backoff_us = 0;
    if (join->has_failed_tls && node->tls->mode == KVAPP_TLS_ALLOW && !admission->is_plain) {
        admission->is_plain = true; /* The same server again, without TLS. */
        return;
    }
    admission->is_plain = false;
    join->has_failed_tls = false;
    const size_t before = admission->asked;
    do {
        admission->asked = (admission->asked + 1) % count;
    } while (count > 1 && is_self(node, admission->asked));
    if (admission->asked <= before) {
        const uint64_t waited_us = io_now_us(node->io) - admission->since_us;
        join->backoff_us = least(PAUSE_US_MIN + waited_us / WAITED_PER_PAUSE, PAUSE_US_MAX);
    }
    memcpy(join->member_address, address_at(node, admission->asked), sizeof join->member_address);
}

static void on_wake(struct io_timer *timer)
{
    (void)timer; /* The next turn calls admission_wait_step. */
}

void admission_start(struct kvapp_node *node, void (*on_joined)(struct kvapp_node *node))
{
    struct admission *admission = &node->peers->admission;
    node->peers->on_joined = on_joined;
    outbound_init(&node->peers->join, node, 0, node->config.address, PEER_JOIN);
    io_timer_init(&admission->wake, on_wake);
    TRACE(&node->trace, TRACE_INFO,
          "the data directory %s is empty: asking the other servers whether they have data",
          node->config.data_dir);
    admission->is_asking = true;
    admission->since_us = io_now_us(node->io);
    admission->found_us = admission->since_us + CALL_US;
    admission->report_us = admission->since_us + PATIENCE_US;
    if (count_servers(node) > 1 || may_join_split(node)) {
        choose(node);
        outbound_connect(&node->peers->join);
    }
    inbound_resume(node); /* Others may have called while the directory was opened. */
    node->shared.more_work = true;
}

void admission_stop(struct kvapp_node *node)
{
    if (node->peers->admission.is_asking) {
        io_timer_cancel(node->io, &node->peers->admission.wake);
    }
}

void admission_wait_step(struct kvapp_node *node)
{
    struct admission *admission = &node->peers->admission;
    if (!admission->is_asking || try_founding(node)) {
        return;
    }
    if (node->founding->is_asked && !admission->was_permitted) {
        admission->was_permitted = true; /* A client waits, so ask more often again. */
        admission->since_us = io_now_us(node->io);
        if (node->peers->join.state == OUTBOUND_DOWN && count_servers(node) > 1) {
            outbound_set_timeout(&node->peers->join, PAUSE_US_MIN);
        }
    }
    report(node);
    const bool is_early = io_now_us(node->io) < admission->found_us;
    io_timer_set(node->io, &admission->wake, is_early ? admission->found_us : admission->report_us);
}

/* A listed server is asked again, so it may still turn out to be empty. */
static void note_caller(struct kvapp_node *node, const char address[ADDRESS_SIZE_MAX])
{
    struct admission *admission = &node->peers->admission;
    const struct address_list *members = &node->config.members;
    for (size_t i = 0; i < members->count; i++) {
        if (strcmp(members->at[i].address, address) == 0) {
            struct admission_answer *answer = &admission->answers[i];
            if (answer->state != ADMISSION_REFUSED || !is_fresh(node, answer)) {
                *answer = (struct admission_answer){.state = ADMISSION_REFUSED,
                                                    .heard_us = larger(io_now_us(node->io), 1)};
            }
            return;
        }
    }
    memcpy(admission->caller, address, ADDRESS_SIZE_MAX);
}

void admission_greeted(struct inbound *inbound, const struct peer_hello *hello)
{
    struct kvapp_node *node = inbound->node;
    struct admission *admission = &node->peers->admission;
    struct address_list *callers = &admission->foreign;
    char address[ADDRESS_SIZE_MAX];
    if (!admission->is_asking || hello->purpose != PEER_MESSAGES ||
        (node->tls->mode == KVAPP_TLS_REQUIRE && !io_tls_is_on(inbound->stream)) ||
        membership_address_decode(hello->address, address) != 0 ||
        !inbound_is_at(inbound, address)) {
        return;
    }
    if (hello->shard == own_shard_option(node)) {
        if (hello->last_index > 0) {
            note_caller(node, address);
        }
        return;
    }
    if (!may_join_split(node) || address_list_find_address(callers, address) != NULL) {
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
        choose(node);
    }
}

static void note_answer(struct kvapp_node *node, const struct admission_response *response)
{
    struct admission *admission = &node->peers->admission;
    struct admission_answer *answer = &admission->answers[admission->asked];
    answer->heard_us = larger(io_now_us(node->io), 1);
    answer->state = response->state;
    answer->cluster_id = response->cluster_id;
    text_copy(answer->text, sizeof answer->text, response->text);
    outbound_close(&node->peers->join, NULL);
}

void admission_welcomed(struct kvapp_node *node, const struct peer_welcome *welcome)
{
    struct outbound *join = &node->peers->join;
    const bool only_asks = !node->config.replace_lost;
    if (only_asks && welcome->protocol < LEVEL_FOUNDING) {
        /* Its leader would take any question for a request to replace a member. */
        const struct admission_response response = {
            .state = welcome->cluster_id == 0 ? ADMISSION_EMPTY : ADMISSION_REFUSED,
            .cluster_id = node->config.list_hash,
            .text = slice_of_string("and runs an older version of kvapp"),
        };
        note_answer(node, &response);
        return;
    }
    const struct admission_request request = {
        .list_hash = node->config.list_hash,
        .address = slice_of_string(node->config.address),
        .only_asks = only_asks,
    };
    admission_request_encode(&request, send_buffer_begin(&join->out));
    send_buffer_end(&join->out);
    outbound_set_timeout(join, ADMISSION_REPLY_US);
}

int admission_answered(struct kvapp_node *node, struct slice payload)
{
    struct admission *admission = &node->peers->admission;
    struct admission_response response;
    int err = admission_response_decode(payload, &response);
    if (err != 0 || !admission->is_asking) {
        return err;
    }
    if (response.state != ADMISSION_ADMITTED) {
        note_answer(node, &response);
        return 0;
    }
    const bool is_split = admission->asked >= node->config.members.count;
    TRACE(&node->trace, is_split ? TRACE_INFO : TRACE_WARN,
          "the data directory is empty. This server joins cluster %016" PRIx64 " as node %" PRIu64
          ", copies the data from the others, and %s",
          response.cluster_id, response.id,
          is_split ? "serves when the split ends" : "replaces the member that had its address");
    node->config.id = response.id;
    memcpy(node->config.join, node->peers->join.address, sizeof node->config.join);
    admission_finish(node, response.cluster_id);
    return 0;
}
