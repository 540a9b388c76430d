/* The Lock service. */
#include "etcd/lock/contest.h"

#include "base/protobuf.h"

enum { UNLOCK_KEY = 1, LOCKED_KEY };

static void on_locked(struct etcd_call *call, int64_t revision)
{
    const struct contender *contender = call->state;
    struct buf fields = {0};
    protobuf_put_bytes(&fields, LOCKED_KEY, buf_slice(&contender->key));
    etcd_respond(call, revision, buf_slice(&fields));
    buf_done(&fields);
}

static void on_lock(struct etcd_call *call, struct slice request)
{
    contest_enter(call, request, on_locked);
}

static void on_unlock(struct etcd_call *call, struct slice request)
{
    struct buf txn = {0};
    contest_then_delete(protobuf_bytes(request, UNLOCK_KEY), &txn);
    contest_submit(call, &txn, ETCD_OK, contest_pass_header);
}

static const struct etcd_method methods[] = {
    {.path = "/v3lockpb.Lock/Lock",
     .state_size = sizeof(struct contender),
     .is_lasting = true,
     .on_message = on_lock,
     .on_free = contest_leave},
    {.path = "/v3lockpb.Lock/Unlock", .on_message = on_unlock},
};

const struct etcd_service etcd_lock_service = {methods, sizeof methods / sizeof methods[0]};
