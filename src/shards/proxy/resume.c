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
 *
 * A leader that has loaded a snapshot, as after a restart, asks the other members for the receipts
 * of the entries that it has skipped.
 */
#include "shards/proxy/internal.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "cluster/interface/receipts.h"
#include "store/encoding/reply_value.h"

enum { SENT_RECEIPTS_SIZE_MAX = 512 * 1024 };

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

/* ---- finding the receipts ---- */

static uint64_t series_of(uint64_t round)
{
    return TAG_RECEIPT | (round & TAG_SERIES);
}

/* Adds this server's receipts after an entry to those of the guest, which can then run. */
static void add_own_receipts(struct guest *guest, uint64_t after_index)
{
    const struct link *link = guest->link;
    for (int blocks = 0; blocks <= 1; blocks++) {
        const bool has_all = receipts_find(link->server->host.node,
                                           series_of(guest->round.id) | (blocks ? TAG_BLOCKING : 0),
                                           after_index, UINT64_MAX, &guest->receipts);
        guest->lacks_receipts[blocks] |= !has_all || link->fence == FENCE_FAILED;
    }
    guest->awaits_fence = false;
}

static void send_to_member(struct front *front, uint64_t id, const struct receipts_message *message)
{
    struct send_buffer *out = peers_send_buffer(front->peers, id);
    if (out != NULL) {
        receipts_message_encode(message, send_buffer_begin(out));
        send_buffer_end(out);
        node_wake(front->node);
    }
}

/* Asks once per heartbeat, since a member may still have to apply the entries. Returns false if no
 * reply can be expected any longer. */
static bool ask_members(struct guest *guest)
{
    const struct shard_server *server = guest->proxy->server;
    struct front *front = guest->connection->front;
    const uint64_t now_ms = shard_now_ms(server);
    if (guest->deadline_ms == 0) {
        guest->deadline_ms = now_ms + shard_silence_ms(server);
    } else if (now_ms < guest->asked_ms + shard_heartbeat_ms(server)) {
        return true;
    }
    const struct members members = view_members(front->node);
    const struct receipts_message request = {.tunnel = guest->node.hash,
                                             .round = guest->round.id,
                                             .after_index = guest->round.after_index,
                                             .last_index = receipts_skipped_index(front->node)};
    bool has_asked = false;
    guest->asked_ms = now_ms;
    for (const struct member_view *member = members.at; member < members.at + members.count;
         member++) {
        if (member->id != front->config->id && !member->is_witness &&
            member->peer.protocol >= LEVEL_TUNNELS) {
            send_to_member(front, member->id, &request);
            has_asked = true;
        }
    }
    return has_asked && now_ms < guest->deadline_ms;
}

bool resume_begin(struct guest *guest)
{
    struct link *link = guest->link;
    if (link->fence == FENCE_NONE) {
        send_fence(guest->proxy, link);
    }
    if (link->fence == FENCE_NONE || link->fence == FENCE_SENT ||
        (guest->round.after_index < receipts_skipped_index(link->server->host.node) &&
         ask_members(guest))) {
        return false;
    }
    add_own_receipts(guest, guest->round.after_index);
    return true;
}

/* A member that cannot help stays silent. A witness applies no commands, so it never can. */
static void reply_with_receipts(struct front *front, uint64_t to, struct receipts_message message)
{
    const struct kvapp_node *node = front->node;
    if (front->config->is_witness || view_map(node) == NULL ||
        kv_applied_index(view_keys(node)) < message.last_index ||
        receipts_skipped_index(node) > message.after_index) {
        return;
    }
    const uint64_t series = series_of(message.round);
    struct buf receipts = {0};
    message.is_reply = true;
    message.lacks_writes =
        !receipts_find(node, series, message.after_index, message.last_index, &receipts);
    message.lacks_blocking = !receipts_find(node, series | TAG_BLOCKING, message.after_index,
                                            message.last_index, &receipts);
    message.receipts = buf_slice(&receipts);
    if (receipts.size <= SENT_RECEIPTS_SIZE_MAX) {
        send_to_member(front, to, &message);
    }
    buf_done(&receipts);
}

int proxy_take_receipts(struct front *front, uint64_t from, struct slice payload)
{
    struct receipts_message message;
    if (receipts_message_decode(payload, &message) != 0) {
        return KV_ERR_MALFORMED;
    }
    if (!message.is_reply) {
        reply_with_receipts(front, from, message);
        return 0;
    }
    struct hash_node *node = hash_table_find(&proxy_of(front)->guests, message.tunnel);
    struct guest *guest = node == NULL ? NULL : CONTAINER_OF(node, struct guest, node);
    if (guest != NULL && guest->awaits_fence && guest->deadline_ms != 0 &&
        guest->round.id == message.round && guest->round.after_index == message.after_index) {
        buf_set(&guest->receipts, message.receipts);
        guest->lacks_receipts[false] = message.lacks_writes;
        guest->lacks_receipts[true] = message.lacks_blocking;
        add_own_receipts(guest, message.last_index);
        node_wake(front->node);
    }
    return 0;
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
    return series_of(redis->guest->round.id) |
           (hash_bytes_seeded(form, sizeof form, 0) & TAG_PLACE) |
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
                       "the request was executed, but its large reply was lost with the leader");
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
    if (!request->is_read && !connection->front->shards->has_direct_port &&
        view_level(connection->front->node) < LEVEL_TUNNELS) {
        return fail(guest, KV_ERR_REFUSED,
                    "this key is in another shard: to write it from here, run `kvapp client "
                    "upgrade finish`");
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
