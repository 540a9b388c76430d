#include "etcd/lock/contest.h"

#include "base/mutation.h"
#include "base/protobuf.h"
#include "etcd/state/messages.h"
#include "server/connections/front.h"

#include <inttypes.h>

enum { DEFAULT_TTL = 60 };

static const char session_expired[] = "mutex: session is expired";

enum { ENTER_NAME = 1, ENTER_LEASE, ENTER_VALUE };
enum { GRANT_TTL = 1, GRANTED_ID };
enum { TXN_SUCCEEDED = 2, TXN_RESPONSES };
enum {
    COMPARE_RESULT = 1,
    COMPARE_TARGET,
    COMPARE_KEY,
    COMPARE_CREATE_REVISION = 5,
    COMPARE_RANGE_END = 64
};
enum { TXN_OP_RANGE = 1, TXN_OP_PUT, TXN_OP_DELETE, TXN_OP_TXN };
enum { PUT_KEY = 1, PUT_VALUE, PUT_LEASE };
enum {
    RANGE_KEY = 1,
    RANGE_END,
    RANGE_LIMIT,
    RANGE_REVISION,
    RANGE_SORT_ORDER,
    RANGE_SORT_TARGET,
    RANGE_MAX_CREATE_REVISION = 13,
    RANGE_KVS = 2,
};

/* ---- transactions ---- */

static void put_compare(struct span span, unsigned result, int64_t created, struct buf *txn)
{
    const size_t begin = protobuf_begin(txn, TXN_COMPARE);
    protobuf_put_number(txn, COMPARE_RESULT, result);
    protobuf_put_number(txn, COMPARE_TARGET, OF_CREATE);
    protobuf_put_bytes(txn, COMPARE_KEY, span.key);
    protobuf_put_number(txn, COMPARE_CREATE_REVISION, (uint64_t)created);
    protobuf_put_bytes(txn, COMPARE_RANGE_END, span.range_end);
    protobuf_end(txn, begin);
}

void contest_if_created(struct slice key, int64_t revision, struct buf *txn)
{
    put_compare((struct span){.key = key}, COMPARE_EQUAL, revision, txn);
}

/* Frees `request`. */
static void put_operation(uint32_t branch, uint32_t kind, struct buf *request, struct buf *txn)
{
    protobuf_put_head(txn, branch, protobuf_message_size(kind, request->size));
    protobuf_put_message(txn, kind, buf_slice(request));
    buf_done(request);
}

void contest_then_put(struct slice key, struct slice value, int64_t lease, struct buf *txn)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, PUT_KEY, key);
    protobuf_put_bytes(&request, PUT_VALUE, value);
    protobuf_put_number(&request, PUT_LEASE, (uint64_t)lease);
    put_operation(TXN_SUCCESS, TXN_OP_PUT, &request, txn);
}

static void use_key(uint32_t branch, uint32_t kind, struct slice key, struct buf *txn)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, RANGE_KEY, key);
    put_operation(branch, kind, &request, txn);
}

void contest_then_delete(struct slice key, struct buf *txn)
{
    use_key(TXN_SUCCESS, TXN_OP_DELETE, key, txn);
}

void contest_set_range(struct slice name, struct buf *room, struct indexed_range *range)
{
    buf_append_slice(room, name);
    buf_put_u8(room, '/');
    buf_append_slice(room, name);
    buf_put_u8(room, '/' + 1);
    range->key = slice_of(room->data, name.size + 1);
    range->end = slice_of(room->data + name.size + 1, name.size + 1);
}

/* Reads the first contender in an order of their age. `field` narrows the choice. */
static void then_get_first(struct slice name, unsigned order, uint32_t field, int64_t revision,
                           struct buf *txn)
{
    struct buf room = {0};
    struct buf request = {0};
    struct indexed_range range;
    contest_set_range(name, &room, &range);
    protobuf_put_bytes(&request, RANGE_KEY, range.key);
    protobuf_put_bytes(&request, RANGE_END, range.end);
    protobuf_put_number(&request, RANGE_LIMIT, 1);
    protobuf_put_number(&request, RANGE_SORT_ORDER, order);
    protobuf_put_number(&request, RANGE_SORT_TARGET, BY_CREATE);
    protobuf_put_number(&request, field, (uint64_t)revision);
    put_operation(TXN_SUCCESS, TXN_OP_RANGE, &request, txn);
    buf_done(&room);
}

void contest_then_get_winner(struct slice name, int64_t revision, struct buf *txn)
{
    then_get_first(name, ORDER_ASCEND, RANGE_REVISION, revision, txn);
}

void contest_submit(struct etcd_call *call, struct buf *txn, enum etcd_error expected,
                    etcd_on_reply *on_reply)
{
    etcd_submit_request(call, ETCD_TXN, buf_slice(txn), expected, on_reply);
    buf_done(txn);
}

void contest_pass_header(struct etcd_call *call, const struct etcd_reply *txn)
{
    etcd_respond(call, txn->revision, slice_of(NULL, 0));
}

bool contest_has_succeeded(const struct etcd_reply *txn)
{
    return protobuf_number(txn->fields, TXN_SUCCEEDED) != 0;
}

struct slice contest_found(const struct etcd_reply *txn)
{
    const struct slice last = protobuf_bytes(txn->fields, TXN_RESPONSES);
    return protobuf_bytes(protobuf_bytes(last, TXN_OP_RANGE), RANGE_KVS);
}

/* ---- a contender: lease ──► key ──► find the predecessor ⇄ wait until it changes ──► won ---- */

static void put_key(struct etcd_call *call);

static void on_predecessor(struct etcd_call *call, const struct etcd_reply *txn)
{
    struct contender *contender = call->state;
    struct etcd_watches *watches = &etcd_services_of(call->front)->watches;
    const struct slice key = protobuf_bytes(contest_found(txn), PAIR_KEY);
    range_index_remove(&watches->index, &contender->awaited);
    contender->is_asking = false;
    contender->withdraws = key.size > 0;
    if (!contest_has_succeeded(txn) && contender->is_repeated) {
        put_key(call); /* The earlier call may have been cancelled, and withdrawn the key. */
    } else if (!contest_has_succeeded(txn)) {
        etcd_call_finish(call, CALL_UNKNOWN, session_expired);
    } else if (key.size == 0 || MUTATION(lock_without_waiting)) {
        contender->on_won(call, txn->revision);
    } else {
        buf_set(&contender->predecessor, key);
        contender->awaited.key = buf_slice(&contender->predecessor);
        etcd_watches_add(watches, view_map(call->front->node), &contender->awaited);
    }
}

static void find_predecessor(struct contender *contender)
{
    struct buf txn = {0};
    contender->is_asking = true;
    contest_if_created(buf_slice(&contender->key), contender->created, &txn);
    then_get_first(buf_slice(&contender->name), ORDER_DESCEND, RANGE_MAX_CREATE_REVISION,
                   contender->created - 1, &txn);
    contest_submit(contender->call, &txn, ETCD_OK, on_predecessor);
}

/* If the contender is asking already, its read is yet to be executed, and will see this change. */
static void on_change(struct indexed_range *range, int64_t, int64_t)
{
    struct contender *contender = CONTAINER_OF(range, struct contender, awaited);
    if (!contender->is_asking && !contender->call->is_over) {
        find_predecessor(contender);
    }
}

static void on_value_replaced(struct etcd_call *call, const struct etcd_reply *)
{
    find_predecessor(call->state);
}

/* A Campaign that is repeated with another value proclaims that value. */
static void replace_value(struct etcd_call *call)
{
    const struct contender *contender = call->state;
    struct buf txn = {0};
    contest_if_created(buf_slice(&contender->key), contender->created, &txn);
    contest_then_put(buf_slice(&contender->key), buf_slice(&contender->value), contender->lease,
                     &txn);
    contest_submit(call, &txn, ETCD_OK, on_value_replaced);
}

static void on_entered(struct etcd_call *call, const struct etcd_reply *txn)
{
    struct contender *contender = call->state;
    if (txn->error == ETCD_ERR_LEASE_NOT_FOUND) {
        etcd_call_finish(call, CALL_UNKNOWN, session_expired);
        return;
    }
    const struct slice pair = contest_found(txn);
    contender->created = (int64_t)protobuf_number(pair, PAIR_CREATE_REVISION);
    contender->is_repeated = !contest_has_succeeded(txn);
    contender->withdraws = !contender->is_repeated;
    if (contender->has_value &&
        !slice_equal(protobuf_bytes(pair, PAIR_VALUE), buf_slice(&contender->value))) {
        replace_value(call);
    } else {
        find_predecessor(contender);
    }
}

/* A client that repeats its call finds its key, so it keeps its place and makes no revision. */
static void put_key(struct etcd_call *call)
{
    struct contender *contender = call->state;
    struct buf txn = {0};
    buf_set(&contender->key, buf_slice(&contender->name));
    buf_print(&contender->key, "/%" PRIx64, (uint64_t)contender->lease);
    const struct slice key = buf_slice(&contender->key);
    contest_if_created(key, 0, &txn);
    contest_then_put(key, buf_slice(&contender->value), contender->lease, &txn);
    use_key(TXN_SUCCESS, TXN_OP_RANGE, key, &txn);
    use_key(TXN_FAILURE, TXN_OP_RANGE, key, &txn);
    contest_submit(call, &txn, contender->is_repeated ? ETCD_ERR_LEASE_NOT_FOUND : ETCD_OK,
                   on_entered);
}

static void on_granted(struct etcd_call *call, const struct etcd_reply *grant)
{
    ((struct contender *)call->state)->lease = (int64_t)protobuf_number(grant->fields, GRANTED_ID);
    put_key(call);
}

void contest_enter(struct etcd_call *call, struct slice request,
                   void (*on_won)(struct etcd_call *call, int64_t revision))
{
    struct contender *contender = call->state;
    contender->call = call;
    contender->on_won = on_won;
    contender->awaited.on_change = on_change;
    contender->lease = (int64_t)protobuf_number(request, ENTER_LEASE);
    buf_append_slice(&contender->name, protobuf_bytes(request, ENTER_NAME));
    buf_append_slice(&contender->value, protobuf_bytes(request, ENTER_VALUE));
    if (contender->lease != 0) {
        put_key(call);
        return;
    }
    struct buf grant = {0};
    protobuf_put_number(&grant, GRANT_TTL, DEFAULT_TTL);
    etcd_submit_request(call, ETCD_LEASE_GRANT, buf_slice(&grant), ETCD_OK, on_granted);
    buf_done(&grant);
}

/* Deletes the key unless it is the oldest one. In that case a repeated call, perhaps at another
 * server, may have told the client that it has won. */
static void withdraw(const struct contender *contender, struct front *front)
{
    struct buf txn = {0};
    struct buf nested = {0};
    struct buf room = {0};
    struct indexed_range range;
    contest_set_range(buf_slice(&contender->name), &room, &range);
    put_compare((struct span){range.key, range.end}, COMPARE_GREATER, contender->created - 1, &txn);
    contest_if_created(buf_slice(&contender->key), contender->created, &nested);
    contest_then_delete(buf_slice(&contender->key), &nested);
    put_operation(TXN_FAILURE, TXN_OP_TXN, &nested, &txn);
    etcd_submit_cleanup(front, buf_slice(&txn));
    buf_done(&txn);
    buf_done(&room);
}

void contest_leave(struct etcd_call *call)
{
    struct contender *contender = call->state;
    if (contender->withdraws) {
        withdraw(contender, call->front);
    }
    range_index_remove(&etcd_services_of(call->front)->watches.index, &contender->awaited);
    buf_done(&contender->name);
    buf_done(&contender->key);
    buf_done(&contender->value);
    buf_done(&contender->predecessor);
}
