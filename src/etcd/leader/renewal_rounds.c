/*
 * Replicates the set of renewals in memory. While leases exist, the leader begins a round with each
 * heartbeat, and sooner if requests wait. Each round has the whole set, so a lost message needs no
 * repair.
 *
 *     a new leader   asks ─► a quorum replies with its versions ─► adopts the newest one
 *     then           sends a version ─► a quorum replies ─► responds to the requests up to it
 *
 * A server ignores a set from any term but its own, so a deposed leader reaches no quorum.
 *
 * A witness keeps its copy like any follower, and counts for both quorums. As leader it neither
 * renews nor ends a lease, so its successor gathers as if that term had not existed.
 */
#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/peers/messages.h"
#include "etcd/etcd_front.h"
#include "etcd/keep_alive.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

enum {
    ROUND_MS_MIN = 20,
    LISTED_MAX = LIMIT(32 * 1024, 2), /* leases in a message */
    WAITING_SIZE_MAX = 1024 * 1024,   /* of the requests, and of the answers; senders ask again */
};

static struct renewals *renewals_of(const struct front *front)
{
    return &front->etcd->duties.renewals;
}

static bool leads(const struct front *front)
{
    return view_is_leader(front->node) && renewals_of(front)->term == view_of(front->node).term;
}

static void send_set(const struct front *front, uint64_t to, const struct renewal_set *set)
{
    struct send_buffer *out = peers_send_buffer(front->peers, to);
    if (out != NULL) {
        renewal_set_encode(set, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

static void send_to_all(const struct front *front, const struct members *members,
                        const struct renewal_set *set)
{
    for (size_t i = 0; i < members->count; i++) {
        if (members->at[i].id != front->config->id) {
            send_set(front, members->at[i].id, set);
        }
    }
}

static struct renewal_set message_of(const struct renewal_copy *copy, uint64_t term)
{
    return (struct renewal_set){.term = term,
                                .version_term = copy->term,
                                .version_round = copy->round,
                                .has_all = copy->has_all,
                                .leases = buf_slice(&copy->leases)};
}

static void keep_if_newer(struct renewal_copy *copy, const struct renewal_set *set)
{
    if (set->version_term > copy->term ||
        (set->version_term == copy->term && set->version_round > copy->round)) {
        buf_done(&copy->leases);
        *copy = (struct renewal_copy){
            .term = set->version_term, .round = set->version_round, .has_all = set->has_all};
        buf_append_slice(&copy->leases, set->leases);
    }
}

/* ---- replies ---- */

static void note_reply(struct front *front, struct renewal_reply reply)
{
    struct renewal_reply *replies = renewals_of(front)->replies;
    struct renewal_reply *place = replies;
    /* If all places are taken, the one that lags the most is that of a former member. */
    for (size_t i = 1; i < MEMBERS_MAX && place->id != reply.id; i++) {
        const bool is_better =
            place->id != 0 && (replies[i].id == 0 || replies[i].round < place->round);
        place = replies[i].id == reply.id || is_better ? &replies[i] : place;
    }
    if (place->id != reply.id || place->round <= reply.round) {
        *place = reply;
    }
}

/* Whether a quorum has replied to this round or a later one. */
static bool has_quorum(const struct front *front, uint64_t round, bool needs_version)
{
    const struct renewal_reply *replies = renewals_of(front)->replies;
    uint64_t ids[MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (replies[i].round >= round && (replies[i].has_version || !needs_version)) {
            ids[count++] = replies[i].id;
        }
    }
    return view_is_quorum(front->node, ids, count);
}

/* ---- a new leader ---- */

void renewals_begin_term(struct front *front)
{
    struct renewals *renewals = renewals_of(front);
    const struct renewal_copy copy = renewals->copy;
    const struct group_view view = view_of(front->node);
    renewals->copy = (struct renewal_copy){0};
    renewals_done(renewals);
    *renewals = (struct renewals){
        .copy = copy, .term = view.term, .first_index = view.last_index, .is_gathering = true};
    note_reply(front,
               (struct renewal_reply){.id = front->config->id, .has_version = copy.term != 0});
}

static void adopt(struct front *front, bool has_all)
{
    struct renewals *renewals = renewals_of(front);
    renewals->is_gathering = false;
    renewals->round_ms = 0;
    if (MUTATION(failover_forgets_renewals)) {
        return;
    }
    if (has_all || MUTATION(failover_restarts_leases)) {
        lease_expiry_restart(front);
    }
    for (size_t at = 0; at < renewals->copy.leases.size; at += 8) {
        renewals_add(front, get_u64(renewals->copy.leases.data + at));
    }
}

static void gather(struct front *front)
{
    struct renewals *renewals = renewals_of(front);
    const struct members members = view_members(front->node);
    const uint64_t now_ms = front_now_ms(front);
    if (renewals->gathering_ms == 0) {
        renewals->gathering_ms = now_ms;
    }
    if (has_quorum(front, 0, true)) {
        adopt(front, renewals->copy.has_all);
    } else if (front->etcd->duties.outage.is_unhandled ||
               (has_quorum(front, 0, false) &&
                now_ms >= renewals->gathering_ms + front->config->timing.election_max_ms)) {
        adopt(front, true);
    } else if (now_ms >= renewals->round_ms + ROUND_MS_MIN) {
        renewals->round_ms = now_ms;
        send_to_all(front, &members, &(struct renewal_set){.term = renewals->term});
    }
}

/* ---- rounds ---- */

static void make_version(struct front *front, uint64_t round)
{
    struct renewals *renewals = renewals_of(front);
    struct renewal_copy *copy = &renewals->copy;
    renewals_tidy(front);
    const struct renewal *records = (const void *)renewals->set.data;
    const size_t count = renewals->set.size / sizeof *records;
    buf_done(&copy->leases);
    *copy = (struct renewal_copy){
        .term = renewals->term,
        .round = round,
        .has_all = front->etcd->duties.outage.is_unhandled || count > LISTED_MAX,
    };
    for (size_t i = 0; i < count && !copy->has_all; i++) {
        buf_put_u64(&copy->leases, records[i].lease);
    }
}

static void begin_round(struct front *front, const struct map *map)
{
    struct renewals *renewals = renewals_of(front);
    const struct members members = view_members(front->node);
    const uint64_t round = renewals->copy.round + 1;
    if (map != NULL && view_of(front->node).commit_index >= renewals->first_index &&
        (kv_followed(view_keys(front->node)) & FOLLOWED_ETCD) == 0 &&
        renewals->answers.size < WAITING_SIZE_MAX) {
        renewal_check_requests(front, map, round);
    }
    buf_done(&renewals->requests);
    make_version(front, round);
    const struct renewal_set set = message_of(&renewals->copy, renewals->term);
    send_to_all(front, &members, &set);
    note_reply(front, (struct renewal_reply){.id = front->config->id, .round = round});
    renewals->round_ms = front_now_ms(front);
}

static void respond(struct front *front, const struct renewal_answer *answer)
{
    if (answer->to == front->config->id) {
        keep_alives_take_response(front, &answer->response);
        return;
    }
    struct send_buffer *out = peers_send_buffer(front->peers, answer->to);
    if (out != NULL) {
        renew_response_encode(&answer->response, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

static void respond_to_confirmed(struct front *front)
{
    struct buf *buf = &renewals_of(front)->answers;
    struct renewal_answer *answers = (void *)buf->data;
    const size_t count = buf->size / sizeof *answers;
    size_t done = 0;
    for (uint64_t confirmed = 0; done < count; done++) {
        if (answers[done].round > confirmed && !has_quorum(front, answers[done].round, false)) {
            break;
        }
        confirmed = answers[done].round;
        respond(front, &answers[done]);
    }
    if (done == count) {
        buf_done(buf);
    } else if (done > 0) {
        buf->size -= done * sizeof *answers;
        memmove(answers, answers + done, buf->size);
    }
}

void renewals_step(struct front *front, const struct map *map)
{
    struct renewals *renewals = renewals_of(front);
    if (map != NULL && etcd_leases_first_end_ms(map) == UINT64_MAX) {
        /* No lease has survived the earlier terms, so there is nothing to adopt. */
        renewals->is_gathering &= kv_applied_index(view_keys(front->node)) < renewals->first_index;
        return;
    }
    if (renewals->is_gathering && map != NULL) {
        gather(front);
    }
    const uint64_t heartbeat_ms = front->config->timing.heartbeat_ms;
    const uint64_t pause_ms =
        renewals->requests.size > 0 ? least(ROUND_MS_MIN, heartbeat_ms) : heartbeat_ms;
    if (!renewals->is_gathering && front_now_ms(front) >= renewals->round_ms + pause_ms) {
        begin_round(front, map);
    }
    respond_to_confirmed(front);
}

/* ---- messages ---- */

static void take_request(struct front *front, uint64_t from, const struct renew_request *request)
{
    struct renewals *renewals = renewals_of(front);
    if (leads(front) && renewals->requests.size < WAITING_SIZE_MAX) {
        renewal_check_enqueue(renewals, from, request);
    }
}

void renewals_ask(struct front *front, const struct renew_request *request)
{
    if (view_is_leader(front->node)) {
        take_request(front, front->config->id, request);
        return;
    }
    struct send_buffer *out = peers_send_buffer(front->peers, view_leader(front->node));
    if (out != NULL) {
        renew_request_encode(request, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

static void take_reply(struct front *front, uint64_t from, const struct renewal_set *set)
{
    struct renewals *renewals = renewals_of(front);
    if (renewals->is_gathering) {
        keep_if_newer(&renewals->copy, set);
        note_reply(front,
                   (struct renewal_reply){.id = from, .has_version = set->version_term != 0});
    } else if (set->version_term == renewals->term) {
        note_reply(front, (struct renewal_reply){.id = from, .round = set->version_round});
    }
}

static void take_version(struct front *front, uint64_t from, const struct renewal_set *set)
{
    struct renewal_copy *copy = &renewals_of(front)->copy;
    keep_if_newer(copy, set);
    struct renewal_set reply = message_of(copy, set->term);
    reply.is_reply = true;
    if (set->version_term != 0) {
        reply.leases = slice_of(NULL, 0);
        /* If the whole cluster had an outage, the set says so until the leader has handled it. */
        front->etcd->duties.outage.is_unhandled = false;
    }
    send_set(front, from, &reply);
}

static void take_set(struct front *front, uint64_t from, const struct renewal_set *set)
{
    if (set->term != view_of(front->node).term) {
        return;
    }
    if (set->is_reply && leads(front)) {
        take_reply(front, from, set);
    } else if (!set->is_reply && !view_is_leader(front->node)) {
        take_version(front, from, set);
    }
}

int renewals_take_frame(struct front *front, uint64_t from, const struct frame *frame)
{
    int err = 0;
    if (frame->type == FRAME_RENEW_REQUEST) {
        struct renew_request request;
        err = renew_request_decode(frame->payload, &request);
        if (err == 0) {
            take_request(front, from, &request);
        }
    } else if (frame->type == FRAME_RENEW_RESPONSE) {
        struct renew_response response;
        err = renew_response_decode(frame->payload, &response);
        if (err == 0) {
            keep_alives_take_response(front, &response);
        }
    } else {
        struct renewal_set set;
        err = renewal_set_decode(frame->payload, &set);
        if (err == 0) {
            take_set(front, from, &set);
        }
    }
    return err;
}
