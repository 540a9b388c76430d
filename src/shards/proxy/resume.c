/*
 * Applies a round once, although it is sent again after its link was lost.
 *
 * Each write batch of a guest is logged with a tag, which says which round it belongs to and which
 * of its requests it has. All members keep the replies (cluster/interface/receipts.h). The guest of
 * a resumed round makes the same batches again, and takes their replies from these receipts:
 *
 *     the batch has the next receipt            ─► its reply
 *     no receipt is left                        ─► it never ran, and runs now
 *     others are left, or some may be forgotten ─► UNKNOWN, or TRYAGAIN for a read
 *
 * The receipts are complete once the link is *fenced*: the other server's earlier links are closed,
 * their guests' requests have ended, and a later entry is applied. An earlier leader cannot add
 * any, because a write with such a tag is never forwarded.
 */
#include "shards/proxy/internal.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "cluster/interface/receipts.h"
#include "store/encoding/reply_value.h"

/* ---- the fence ---- */

static void on_fence(struct caller *caller, const struct request *request,
                     const struct result *result)
{
    struct link *link = links_find(shard_server_of(caller->node), request->id);
    if (link != NULL) {
        link->fence = result->reply.status == 0 ? FENCE_APPLIED : FENCE_FAILED;
        node_wake(caller->node);
    }
}

void resume_init(struct proxy *proxy)
{
    caller_init(&proxy->fence_caller, proxy->server->host.node, on_fence);
    proxy->fence_caller.needs_no_login = proxy->fence_caller.has_many_clients = true;
}

static void send_fence(struct proxy *proxy, struct link *link)
{
    LIST_EACH (const struct guest, guest, &proxy->closing_guests, at) {
        if (guest->process == link->process) {
            return;
        }
    }
    const struct slice command = command_encoded_purge();
    const struct request request = {.caller = &proxy->fence_caller,
                                    .id = link->number,
                                    .started_us = io_now_us(proxy->server->host.io),
                                    .size = (uint32_t)command.size};
    link->fence = FENCE_SENT;
    request_accept(&request);
    submit_here(&request, command);
    node_wake(proxy->server->host.node);
}

static uint64_t series_of(const struct guest *guest)
{
    return TAG_RECEIPT | (guest->round.id & TAG_SERIES);
}

bool resume_begin(struct guest *guest)
{
    struct link *link = guest->link;
    if (link->fence == FENCE_NONE) {
        send_fence(guest->proxy, link);
    }
    if (link->fence == FENCE_NONE || link->fence == FENCE_SENT ||
        !receipts_prepare(link->server->host.node, guest->round.after_index)) {
        return false;
    }
    for (int blocks = 0; blocks <= 1; blocks++) {
        const bool has_all =
            receipts_find(link->server->host.node, series_of(guest) | (blocks ? TAG_BLOCKING : 0),
                          guest->round.after_index, &guest->receipts);
        guest->lacks_receipts[blocks] = !has_all || link->fence == FENCE_FAILED;
    }
    guest->awaits_fence = false;
    return true;
}

bool guest_may_replay(const struct redis_connection *redis)
{
    const struct guest *guest = redis->guest;
    const struct command_row *row = redis->request.form.row;
    const bool may_block = row != NULL && (row->flags & ROW_BLOCKING) != 0;
    return guest->replayed_size < guest->receipts.size || guest->lacks_receipts[may_block];
}

/* ---- a batch ---- */

/* Returns the number of the round's requests before the first one that the batch's command has. */
static uint64_t count_earlier(const struct redis_connection *redis)
{
    const struct redis_request *requests = pipeline_batch_requests(&redis->batch);
    uint64_t later_count = 0;
    for (size_t i = redis->batch.answered; i < pipeline_batch_count(&redis->batch);
         i += 1 + requests[i].queued_count) {
        later_count += (later_count > 0 || requests[i].form.count > 0) && !requests[i].is_silent;
    }
    return redis->request_count - redis->guest->control_count - redis->guest->first_request -
           later_count;
}

/* The tag depends on all that determines the form of the store's reply. */
static uint64_t tag_of(const struct redis_connection *redis, const struct request *request,
                       uint64_t earlier_count)
{
    const struct batch_command *command = &redis->sent.command;
    const uint64_t form[] = {earlier_count, command->count, command->is_list, command->is_shared};
    return series_of(redis->guest) | (hash_bytes_seeded(form, sizeof form, 0) & TAG_PLACE) |
           (request->is_script ? TAG_SCRIPT : 0) | (redis->batch.is_blocking ? TAG_BLOCKING : 0);
}

static const struct result *fail(struct guest *guest, int status, const char *sentence)
{
    guest->result = (struct result){.reply.status = status, .sentence = sentence};
    return &guest->result;
}

/* Finds the next receipt with the tag, and puts its reply into guest->result. The attempts of a
 * blocking command that have found nothing do not count. */
static bool replay(struct guest *guest, uint64_t tag)
{
    struct reader receipts =
        reader_of(slice_after(buf_slice(&guest->receipts), guest->replayed_size));
    while (receipts.left > 0) {
        const bool is_same = reader_u64(&receipts) == tag;
        const struct slice reply = reader_sized(&receipts);
        if (!is_same) {
            continue;
        }
        guest->replayed_size = guest->receipts.size - receipts.left;
        guest->result = (struct result){0};
        if (reply_decode(reply, &guest->result.reply) != 0) {
            (void)fail(guest, KV_ERR_OUTCOME_UNKNOWN,
                       "the request has reached the log, but its reply was lost with the leader");
            return true;
        }
        const struct reply *found = &guest->result.reply;
        if ((tag & TAG_BLOCKING) == 0 ||
            (found->status == 0 && !reply_is_null(found) && !reply_is_error(found))) {
            return true;
        }
    }
    return false;
}

/* Returns NULL if the batch may run. */
static const struct result *resume(struct guest *guest, const struct request *request, uint64_t tag,
                                   uint64_t earlier_count)
{
    if (!request->is_read && guest->replayed_size < guest->receipts.size && replay(guest, tag)) {
        return &guest->result;
    }
    const bool is_doubtful = guest->replayed_size < guest->receipts.size ||
                             guest->lacks_receipts[(tag & TAG_BLOCKING) != 0];
    if (is_doubtful && !request->is_read) {
        return fail(guest, KV_ERR_OUTCOME_UNKNOWN, NULL);
    }
    /* A read would see later writes. A write that has failed, as the client knows, must stay so. */
    if (is_doubtful || (!request->is_read && earlier_count < guest->round.reply_count)) {
        return fail(guest, KV_ERR_TIMEOUT,
                    "the shard's leader was lost, and the request had no effect");
    }
    return NULL;
}

const struct result *resume_prepare(struct client_connection *connection, struct request *request,
                                    uint64_t *timeout_ms)
{
    struct redis_connection *redis = redis_of(connection);
    struct guest *guest = redis->guest;
    if (guest->link == NULL || !guests_may_serve(guest->link)) {
        return fail(guest, KV_ERR_CONNECTION, NULL);
    }
    if (redis->batch.is_blocking && *timeout_ms > 0) {
        *timeout_ms = larger(minus(*timeout_ms, guest->round.waited_ms), 1);
    }
    if (redis->batch.is_blocking && request->is_read) {
        guest_expect_ids(guest);
    }
    if (request->is_read && !guest->round.is_resumed) {
        return NULL;
    }
    const uint64_t earlier_count = count_earlier(redis);
    const uint64_t tag = tag_of(redis, request, earlier_count);
    request->tag = request->is_read ? 0 : tag;
    return guest->round.is_resumed ? resume(guest, request, tag, earlier_count) : NULL;
}
