/*
 * The client's end of a tunnel. It outlives the links that carry it:
 *
 *     closed ── something to send, and the carrier is ready ──► open
 *        ▲────────────────── the link is lost ───────────────────┘
 *
 * Each opening makes a new guest, so the preface then restores the scripts and the mirrors. A round
 * that was under way is sent again, byte for byte, and resume.c keeps it from being applied twice.
 */
#include "shards/proxy/internal.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "redis/blocking_batch.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SCRIPTS_MAX = 1024, IDLE_CAPACITY = 16 * 1024 };

static struct carrier *carrier_of(const struct tunnel *tunnel)
{
    return &tunnel->relay->proxy->carriers[tunnel->shard];
}

static struct front *front_of_tunnel(const struct tunnel *tunnel)
{
    return tunnel->relay->connection->front;
}

/* ---- opening and closing ---- */

static void forget_guest(struct tunnel *tunnel)
{
    if (tunnel->id != 0) {
        hash_table_remove(&tunnel->relay->proxy->tunnels, &tunnel->node);
    }
    tunnel->id = 0;
    tunnel->needs_sync |= tunnel->sync_count > 0;
    tunnel->sync_count = 0;
    tunnel->scanner = (struct resp_scanner){0};
    tunnel->ungranted = tunnel->sent_size = tunnel->shared_size = 0;
    tunnel->replies.size = tunnel->finished_size;
    tunnel->is_discarded = false;
    buf_done(&tunnel->push);
    buf_done(&tunnel->preface);
}

static void send_close(const struct tunnel *tunnel)
{
    if (tunnel->id != 0) {
        proxy_send(carrier_of(tunnel)->link,
                   &(struct tunnel_message){.tunnel = tunnel->id, .kind = TUNNEL_CLOSE});
    }
}

void tunnel_free(struct tunnel *tunnel)
{
    send_close(tunnel);
    forget_guest(tunnel);
    tunnel->relay->tunnels[tunnel->shard] = NULL;
    list_remove(&tunnel->of_carrier);
    list_remove(&tunnel->waiting);
    buf_done(&tunnel->scripts);
    buf_done(&tunnel->requests);
    buf_done(&tunnel->replies);
    buf_done(&tunnel->sizes);
    free(tunnel->user);
    free(tunnel);
}

size_t tunnel_memory(const struct tunnel *tunnel)
{
    return sizeof *tunnel + tunnel->scripts.capacity + tunnel->preface.capacity +
           tunnel->requests.capacity + tunnel->replies.capacity + tunnel->sizes.capacity +
           tunnel->push.capacity;
}

struct tunnel *tunnel_to(struct relay *relay, unsigned shard)
{
    struct tunnel *tunnel = relay->tunnels[shard];
    if (tunnel == NULL) {
        tunnel = relay->tunnels[shard] = memory_new(1, sizeof *tunnel);
        tunnel->relay = relay;
        tunnel->shard = shard;
        list_init(&tunnel->waiting);
        list_push_new(&carrier_of(tunnel)->tunnels, &tunnel->of_carrier);
    } else if (tunnel->id != 0 && !tunnel_is_busy(tunnel) &&
               strcmp(tunnel->user, relay->connection->user) != 0) {
        send_close(tunnel);
        tunnel_lost(tunnel);
    }
    return tunnel;
}

static void open_guest(struct tunnel *tunnel)
{
    const struct client_connection *connection = tunnel->relay->connection;
    const struct client_address address = connection_peer(connection);
    const bool is_inquiry = tunnel->relay->is_inquiry;
    const struct slice name =
        is_inquiry ? slice_of_string("console") : buf_slice(&redis_of(connection)->name);
    tunnel->id = prng_next(&connection->front->chance) | 1;
    tunnel->credit = TUNNEL_REQUEST_WINDOW;
    free(tunnel->user);
    tunnel->user = memory_copy_string(connection->user);
    hash_table_insert(&tunnel->relay->proxy->tunnels, &tunnel->node, tunnel->id);
    proxy_send(carrier_of(tunnel)->link,
               &(struct tunnel_message){.tunnel = tunnel->id,
                                        .kind = TUNNEL_OPEN,
                                        .user = slice_of_string(tunnel->user),
                                        .address = slice_of_string(address.text),
                                        .bytes = name});
    buf_clear(&tunnel->preface);
    if (!is_inquiry) {
        mirrors_restore(tunnel);
    }
}

static void wait_for_carrier(struct tunnel *tunnel)
{
    if (list_empty(&tunnel->waiting)) {
        list_push(&carrier_of(tunnel)->waiting, &tunnel->waiting);
        node_wake(front_of_tunnel(tunnel)->node);
    }
}

void tunnel_lost(struct tunnel *tunnel)
{
    struct relay *relay = tunnel->relay;
    if (tunnel->id == 0) {
        return;
    }
    forget_guest(tunnel);
    relay->must_close |= tunnel->is_streamed;
    tunnel->is_streamed = false;
    tunnel->owes_flush = tunnel->is_mirror;
    if (tunnel->has_copies || tunnel->is_mirror) {
        mirrors_flush_cache(relay);
    }
    tunnel->has_copies &= tunnel_is_busy(tunnel);
    relay_mark_due(relay);
    if (!tunnel_is_busy(tunnel)) {
        buf_clear(&tunnel->scripts);
    } else if (tunnel->was_sent) {
        tunnel->skipped_count = tunnel->round.reply_count = tunnel->reply_count;
        tunnel->round.is_resumed = tunnel->may_write && !MUTATION(resend_round);
        if (!relay->is_inquiry && batch_of(relay)->is_blocking) {
            tunnel->round.after_index =
                larger(tunnel->round.after_index, carrier_of(tunnel)->settled_index);
        }
    }
    if (tunnel_is_busy(tunnel) || tunnel->is_mirror) {
        wait_for_carrier(tunnel);
    }
}

/* ---- sending ---- */

struct buf *tunnel_add(struct tunnel *tunnel, uint32_t context, bool may_write)
{
    if (!tunnel_is_busy(tunnel)) {
        tunnel->round = (struct tunnel_round){.id = prng_next(&front_of_tunnel(tunnel)->chance),
                                              .context = context};
        tunnel->expected_count = tunnel->reply_count = tunnel->skipped_count = 0;
        tunnel->may_write = tunnel->was_sent = false;
        if (tunnel->scripts.size > SCRIPTS_MAX * SCRIPT_NAME_SIZE) {
            tunnel->scripts.size = tunnel->shared_size = 0;
        }
    } else if (context != tunnel->context) {
        guest_order_put(&tunnel->requests, GUEST_CONTEXT, context, 0);
    }
    tunnel->context = context;
    tunnel->has_copies |= (context & CONTEXT_TRACKED) != 0;
    tunnel->may_write |= may_write;
    tunnel->expected_count++;
    return &tunnel->requests;
}

static void share_scripts(struct tunnel *tunnel)
{
    const struct front *front = front_of_tunnel(tunnel);
    for (; tunnel->shared_size < tunnel->scripts.size; tunnel->shared_size += SCRIPT_NAME_SIZE) {
        const struct slice digest =
            slice_of(tunnel->scripts.data + tunnel->shared_size, SCRIPT_NAME_SIZE);
        const struct slice text = front->redis->scripting->find(front, digest);
        if (text.data != NULL) {
            guest_order_put(&tunnel->preface, GUEST_SCRIPT, 0, 1);
            request_add(&tunnel->preface, text);
        }
    }
}

static void send_bytes(struct tunnel *tunnel, uint32_t kind, struct slice bytes)
{
    const bool is_empty = tunnel->replies.size == 0 && tunnel->relay->pushes.size == 0;
    const struct tunnel_message message = {.tunnel = tunnel->id,
                                           .kind = kind,
                                           .grant = is_empty ? (uint32_t)tunnel->ungranted : 0,
                                           .round = tunnel->round,
                                           .bytes = bytes};
    tunnel->ungranted -= message.grant;
    tunnel->credit -= bytes.size;
    proxy_send(carrier_of(tunnel)->link, &message);
}

static void send_requests(struct tunnel *tunnel)
{
    const bool begins = tunnel->sent_size == 0;
    const struct slice bytes =
        slice_of(tunnel->requests.data + tunnel->sent_size,
                 least(tunnel->requests.size - tunnel->sent_size, tunnel->credit));
    if (begins) {
        tunnel->round.waited_ms = front_now_ms(front_of_tunnel(tunnel)) - tunnel->relay->started_ms;
    }
    if (!tunnel->was_sent) {
        tunnel->round.after_index = carrier_of(tunnel)->link->status.commit_index;
        tunnel->identity = carrier_of(tunnel)->link->identity;
    }
    tunnel->was_sent = true;
    tunnel->sent_size += bytes.size;
    send_bytes(tunnel, begins ? TUNNEL_ROUND : TUNNEL_DATA, bytes);
}

void tunnel_send(struct tunnel *tunnel)
{
    const struct carrier *carrier = carrier_of(tunnel);
    if (!carrier->is_ready || send_buffer_size(&carrier->link->out) > LINK_BACKLOG_MAX) {
        wait_for_carrier(tunnel);
        return;
    }
    /* A shard that was restored or founded again has another log, and none of the receipts. */
    if (tunnel_is_busy(tunnel) && tunnel->round.is_resumed &&
        tunnel->identity != carrier->link->identity) {
        tunnel_fail(tunnel, "CLUSTERDOWN the shard was replaced");
    }
    if (tunnel->id == 0) {
        open_guest(tunnel);
    }
    /* A preface must not come between two parts of a request. */
    const bool is_within_round = tunnel->sent_size > 0 && tunnel->sent_size < tunnel->requests.size;
    share_scripts(tunnel);
    if (tunnel->preface.size > 0 && tunnel->credit > 0 && !is_within_round) {
        const size_t size = least(tunnel->preface.size, tunnel->credit);
        send_bytes(tunnel, TUNNEL_DATA, slice_of(tunnel->preface.data, size));
        buf_consume(&tunnel->preface, size);
        buf_shrink(&tunnel->preface, 0);
    }
    /* A guest that gets the whole round at once divides it into the same batches each time. */
    const size_t rest_size = tunnel->requests.size - tunnel->sent_size;
    if (rest_size > 0 && (is_within_round || tunnel->preface.size == 0) &&
        tunnel->credit >= least(rest_size, TUNNEL_REQUEST_WINDOW / 2)) {
        send_requests(tunnel);
    }
}

/* ---- receiving ---- */

static void end_reply(struct tunnel *tunnel)
{
    if (tunnel->is_discarded) {
        buf_print(&tunnel->replies, "-%s this server has no memory left for the reply\r\n",
                  tunnel->may_write ? "UNKNOWN the request was executed, but" : "OOM");
    }
    const size_t size = tunnel->replies.size - tunnel->finished_size;
    buf_append(&tunnel->sizes, &size, sizeof size);
    tunnel->finished_size = tunnel->replies.size;
    tunnel->is_discarded = tunnel->is_streamed = false;
    tunnel->watch_revision = tunnel_watch_revision(tunnel->id);
    tunnel->relay->has_replies = true;
    if (++tunnel->reply_count == tunnel->expected_count) {
        redis_clear_buffer(&tunnel->requests);
        tunnel->sent_size = 0;
    }
}

/* A blocking command is alone in its round. */
void tunnel_take_ids(struct tunnel *tunnel, struct slice ids)
{
    struct pipeline_batch *batch = batch_of(tunnel->relay);
    if (tunnel_is_busy(tunnel) && batch->is_blocking) {
        buf_set(&tunnel->requests, blocking_batch_set_ids(batch, ids));
        tunnel->sent_size = tunnel->requests.size;
    }
}

static int take_bytes(struct tunnel *tunnel, struct slice bytes)
{
    while (bytes.size > 0) {
        if (resp_scanner_is_idle(&tunnel->scanner)) {
            tunnel->is_in_push = bytes.data[0] == '>';
        }
        if (tunnel->is_in_push ? tunnel->relay->is_inquiry : !tunnel_is_busy(tunnel)) {
            return KV_ERR_MALFORMED;
        }
        const struct slice part = slice_of(bytes.data, resp_scan(&tunnel->scanner, bytes));
        const bool has_ended = resp_scanner_is_idle(&tunnel->scanner);
        bytes = slice_after(bytes, part.size);
        if (tunnel->is_in_push) {
            buf_append_slice(&tunnel->push, part);
        } else if (tunnel->skipped_count == 0 && !tunnel->is_discarded) {
            buf_append_slice(&tunnel->replies, part);
        }
        if (has_ended && tunnel->is_in_push) {
            mirrors_take_push(tunnel);
        } else if (has_ended && tunnel->skipped_count > 0) {
            tunnel->skipped_count--;
        } else if (has_ended) {
            end_reply(tunnel);
        }
    }
    return 0;
}

void tunnel_fail(struct tunnel *tunnel, const char *cause)
{
    const bool may_have_effect = tunnel->was_sent && tunnel->may_write;
    send_close(tunnel);
    tunnel_lost(tunnel);
    while (tunnel_is_busy(tunnel)) {
        if (may_have_effect) {
            buf_print(&tunnel->replies,
                      "-UNKNOWN the leader of shard %u was lost, outcome unknown: "
                      "the write may or may not have taken effect\r\n",
                      tunnel->shard);
        } else {
            buf_print(&tunnel->replies, "-%s\r\n", cause);
        }
        end_reply(tunnel);
    }
    if (!tunnel->is_mirror) {
        list_remove(&tunnel->waiting);
    }
    relay_mark_due(tunnel->relay);
}

/* If the owner closes a guest without an error, as CLIENT KILL does, the client is closed too. */
static void take_close(struct tunnel *tunnel, struct slice error)
{
    if (error.size == 0 || tunnel->is_mirror) {
        forget_guest(tunnel);
        tunnel->relay->must_close = true;
        return;
    }
    char *cause = memory_new(1, error.size + 1);
    slice_copy(cause, error);
    tunnel->was_sent = tunnel->round.is_resumed;
    tunnel_fail(tunnel, cause);
    free(cause);
}

int tunnel_receive(struct tunnel *tunnel, const struct tunnel_message *message)
{
    relay_mark_due(tunnel->relay);
    if (message->kind == TUNNEL_CLOSE) {
        take_close(tunnel, message->bytes);
        return 0;
    }
    tunnel->credit += message->grant;
    tunnel->ungranted += message->bytes.size;
    const int err = take_bytes(tunnel, message->bytes);
    if (tunnel->preface.size > 0 || tunnel->sent_size < tunnel->requests.size) {
        tunnel_send(tunnel);
    }
    if (!tunnel_is_busy(tunnel) || tunnel->is_in_push) {
        tunnel_tidy(tunnel, false);
    }
    return err;
}

/* ---- taking replies ---- */

struct slice tunnel_take_reply(struct tunnel *tunnel)
{
    const size_t size = ((const size_t *)tunnel->sizes.data)[tunnel->taken_count++];
    tunnel->taken_size += size;
    return slice_of(tunnel->replies.data + tunnel->taken_size - size, size);
}

struct slice tunnel_take_beginning(struct tunnel *tunnel)
{
    const size_t size = tunnel->replies.size - tunnel->taken_size;
    const struct slice bytes =
        slice_of(size == 0 ? NULL : tunnel->replies.data + tunnel->taken_size, size);
    tunnel->taken_size = tunnel->finished_size = tunnel->replies.size;
    tunnel->is_streamed = tunnel->relay->has_replies = true;
    return bytes;
}

bool tunnel_is_moved(const struct tunnel *tunnel, struct slice reply)
{
    if (!slice_has_prefix(reply, slice_of_string("-MOVED "))) {
        return false;
    }
    char text[32];
    (void)snprintf(text, sizeof text, "-" GUEST_MOVED "\r\n", tunnel->round.id);
    return slice_equal_string(reply, text);
}

void tunnel_tidy(struct tunnel *tunnel, bool needs_more)
{
    if (tunnel->taken_size > 0 && tunnel->taken_size >= tunnel->replies.size / 2) {
        buf_consume(&tunnel->replies, tunnel->taken_size);
        buf_consume(&tunnel->sizes, tunnel->taken_count * sizeof(size_t));
        tunnel->finished_size -= tunnel->taken_size;
        tunnel->taken_size = tunnel->taken_count = 0;
        if (!tunnel_is_busy(tunnel)) {
            buf_shrink(&tunnel->replies, IDLE_CAPACITY);
            buf_shrink(&tunnel->sizes, IDLE_CAPACITY);
        }
    }
    const size_t kept_size = tunnel->replies.size - tunnel->taken_size + tunnel->relay->pushes.size;
    if (tunnel->id != 0 && tunnel->ungranted >= TUNNEL_REPLY_WINDOW / 2 &&
        (needs_more || kept_size < TUNNEL_REPLY_WINDOW / 2)) {
        proxy_send(carrier_of(tunnel)->link,
                   &(struct tunnel_message){.tunnel = tunnel->id,
                                            .kind = TUNNEL_DATA,
                                            .grant = (uint32_t)tunnel->ungranted});
        tunnel->ungranted = 0;
    }
}
