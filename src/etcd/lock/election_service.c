/* The Election service: a lock whose holder has a value, which others can observe. */
#include "etcd/lock/contest.h"

#include "base/protobuf.h"
#include "server/connections/front.h"

enum { UNSEEN_MAX = 1024 }; /* Beyond so many changes, a slow observer skips some. */

enum { REQUEST_NAME = 1, REQUEST_LEADER = 1, REQUEST_VALUE };
enum { RESPONSE_LEADER = 2, RESPONSE_KV = 2 };
enum { LEADER_NAME = 1, LEADER_KEY, LEADER_REV, LEADER_LEASE };

static void on_elected(struct etcd_call *call, int64_t revision)
{
    const struct contender *contender = call->state;
    struct buf fields = {0};
    const size_t begin = protobuf_begin(&fields, RESPONSE_LEADER);
    protobuf_put_bytes(&fields, LEADER_NAME, buf_slice(&contender->name));
    protobuf_put_bytes(&fields, LEADER_KEY, buf_slice(&contender->key));
    protobuf_put_number(&fields, LEADER_REV, (uint64_t)contender->created);
    protobuf_put_number(&fields, LEADER_LEASE, (uint64_t)contender->lease);
    protobuf_end(&fields, begin);
    etcd_respond(call, revision, buf_slice(&fields));
    buf_done(&fields);
}

static void on_campaign(struct etcd_call *call, struct slice request)
{
    ((struct contender *)call->state)->has_value = true;
    contest_enter(call, request, on_elected);
}

/* ---- what a leader does ---- */

/* Begins a Txn that succeeds while the request's leader has its key. Returns that key, or ends the
 * call and returns none. */
static struct slice if_still_there(struct etcd_call *call, struct slice leader, struct buf *txn)
{
    const struct slice key = protobuf_bytes(leader, LEADER_KEY);
    const int64_t created = (int64_t)protobuf_number(leader, LEADER_REV);
    if (key.size == 0) {
        etcd_call_finish(call, CALL_UNKNOWN, "\"leader\" field must be provided");
    } else {
        contest_if_created(key, created == 0 ? -1 : created, txn);
    }
    return key;
}

static void on_proclaimed(struct etcd_call *call, const struct etcd_reply *txn)
{
    if (!contest_has_succeeded(txn)) {
        etcd_call_finish(call, CALL_UNKNOWN, "election: not leader");
    } else {
        contest_pass_header(call, txn);
    }
}

static void on_proclaim(struct etcd_call *call, struct slice request)
{
    const struct slice leader = protobuf_bytes(request, REQUEST_LEADER);
    struct buf txn = {0};
    const struct slice key = if_still_there(call, leader, &txn);
    if (key.size > 0) {
        contest_then_put(key, protobuf_bytes(request, REQUEST_VALUE),
                         (int64_t)protobuf_number(leader, LEADER_LEASE), &txn);
        contest_submit(call, &txn, ETCD_OK, on_proclaimed);
    }
}

static void on_resign(struct etcd_call *call, struct slice request)
{
    struct buf txn = {0};
    const struct slice key = if_still_there(call, protobuf_bytes(request, REQUEST_LEADER), &txn);
    if (key.size > 0) {
        contest_then_delete(key, &txn);
        contest_submit(call, &txn, ETCD_OK, contest_pass_header);
    }
}

/* ---- what others see ---- */

static void send_leader(struct etcd_call *call, const struct etcd_reply *txn)
{
    struct buf fields = {0};
    protobuf_put_message(&fields, RESPONSE_KV, contest_found(txn));
    etcd_send(call, txn->revision, buf_slice(&fields));
    buf_done(&fields);
}

static void on_leader_read(struct etcd_call *call, const struct etcd_reply *txn)
{
    if (contest_found(txn).size == 0) {
        etcd_call_finish(call, CALL_UNKNOWN, "election: no leader");
    } else {
        send_leader(call, txn);
        etcd_call_finish(call, CALL_OK, NULL);
    }
}

static void on_leader(struct etcd_call *call, struct slice request)
{
    struct buf txn = {0};
    contest_then_get_winner(protobuf_bytes(request, REQUEST_NAME), 0, &txn);
    contest_submit(call, &txn, ETCD_OK, on_leader_read);
}

struct observation {
    struct etcd_call *call;
    struct buf range_bytes;
    struct indexed_range range;
    struct buf unseen; /* the revisions at which to read the leader, u64 each; 0: the newest one */
    int64_t known;     /* Changes up to this revision are seen, or among the unseen ones. */
    bool is_asking;
    int64_t sent[2]; /* the revisions of the last pair that was sent: creation and change */
};

static void on_observed(struct etcd_call *call, const struct etcd_reply *txn);

static void observe_next(struct etcd_call *call)
{
    struct observation *observer = call->state;
    if (observer->is_asking || observer->unseen.size == 0 || call->is_over ||
        !etcd_call_has_room(call)) {
        return;
    }
    struct buf txn = {0};
    contest_then_get_winner(slice_of(observer->range.key.data, observer->range.key.size - 1),
                            (int64_t)get_u64(observer->unseen.data), &txn);
    buf_consume(&observer->unseen, sizeof(uint64_t));
    observer->is_asking = true;
    contest_submit(call, &txn, ETCD_ERR_COMPACTED, on_observed);
}

static void on_observed(struct etcd_call *call, const struct etcd_reply *txn)
{
    struct observation *observer = call->state;
    observer->is_asking = false;
    if (txn->error == ETCD_ERR_COMPACTED) {
        buf_clear(&observer->unseen);
        buf_put_u64(&observer->unseen, 0);
    }
    if (observer->range.group == NULL) {
        observer->known = txn->revision;
        etcd_watches_add(&etcd_services_of(call->front)->watches, view_map(call->front->node),
                         &observer->range);
    }
    /* Leaders follow each other by their age, so a pair that is not newer was sent or skipped. */
    const int64_t created = (int64_t)protobuf_number(contest_found(txn), PAIR_CREATE_REVISION);
    const int64_t changed = (int64_t)protobuf_number(contest_found(txn), PAIR_MOD_REVISION);
    if (created > observer->sent[0] ||
        (created == observer->sent[0] && changed > observer->sent[1])) {
        observer->sent[0] = created;
        observer->sent[1] = changed;
        send_leader(call, txn);
    }
    observe_next(call);
}

static void on_change(struct indexed_range *range, int64_t, int64_t last)
{
    struct observation *observer = CONTAINER_OF(range, struct observation, range);
    if (last <= observer->known) {
        return;
    }
    observer->known = last;
    if (observer->unseen.size == UNSEEN_MAX * sizeof(uint64_t)) {
        buf_clear(&observer->unseen);
    }
    buf_put_u64(&observer->unseen, (uint64_t)last);
    observe_next(observer->call);
}

static void on_observe(struct etcd_call *call, struct slice request)
{
    struct observation *observer = call->state;
    const struct slice name = protobuf_bytes(request, REQUEST_NAME);
    observer->call = call;
    contest_set_range(name, &observer->range_bytes, &observer->range);
    observer->range.on_change = on_change;
    buf_put_u64(&observer->unseen, 0);
    observe_next(call);
}

static void free_observer(struct etcd_call *call)
{
    struct observation *observer = call->state;
    range_index_remove(&etcd_services_of(call->front)->watches.index, &observer->range);
    buf_done(&observer->range_bytes);
    buf_done(&observer->unseen);
}

static const struct etcd_method methods[] = {
    {.path = "/v3electionpb.Election/Campaign",
     .state_size = sizeof(struct contender),
     .is_lasting = true,
     .on_message = on_campaign,
     .on_free = contest_leave},
    {.path = "/v3electionpb.Election/Proclaim", .on_message = on_proclaim},
    {.path = "/v3electionpb.Election/Resign", .on_message = on_resign},
    {.path = "/v3electionpb.Election/Leader", .on_message = on_leader},
    {.path = "/v3electionpb.Election/Observe",
     .returns_stream = true,
     .state_size = sizeof(struct observation),
     .is_lasting = true,
     .on_message = on_observe,
     .on_room = observe_next,
     .on_free = free_observer},
};

const struct etcd_service etcd_election_service = {methods, sizeof methods / sizeof methods[0]};
