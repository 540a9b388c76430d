#include "etcd/keep_alive.h"

#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/rights.h"
#include "etcd/services.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum { REQUEST_ID = 1 };
enum { RESPONSE_ID = 2, RESPONSE_TTL };

/* It is freed when it has neither a client that waits nor an attempt in the node. */
struct keep_alive {
    struct list link; /* in keep_alives.waiting while its client waits */
    struct etcd_call *call;
    uint64_t lease;
    uint64_t tag;
    uint64_t due_ms; /* of the next request for a renewal */
    bool was_asked;
    /* The attempt to log it: */
    struct etcd_attempt attempt;
    bool is_submitted;
    uint64_t submitted_ms;
    uint64_t submitted_term;
};

static struct keep_alives *keep_alives_of(const struct front *front)
{
    return &etcd_services_of(front)->keep_alives;
}

static void stop_waiting(struct keep_alive *keep_alive)
{
    list_remove(&keep_alive->link);
    keep_alive->attempt.is_unwanted = true;
    if (!keep_alive->is_submitted) {
        etcd_call_unref(keep_alive->call);
        free(keep_alive);
    }
}

static void finish_if_answered(struct etcd_call *call)
{
    const struct keep_alive_stream *stream = call->state;
    if (stream->has_last && stream->unanswered == 0) {
        etcd_call_finish(call, CALL_OK, NULL);
    }
}

static void respond(struct keep_alive *keep_alive, int64_t revision, uint64_t ttl)
{
    struct etcd_call *call = keep_alive->call;
    struct buf fields = {0};
    protobuf_put_number(&fields, RESPONSE_ID, keep_alive->lease);
    protobuf_put_number(&fields, RESPONSE_TTL, ttl);
    etcd_send(call, revision, buf_slice(&fields));
    buf_done(&fields);
    ((struct keep_alive_stream *)call->state)->unanswered--;
    finish_if_answered(call);
    stop_waiting(keep_alive);
}

static bool is_recent(const struct front *front, uint64_t asked_ms)
{
    return front_now_ms(front) - asked_ms < outage_hiccup_ms(front);
}

/* ---- through the log ---- */

/* A leader that applies a keepalive late renews the lease again. But after a failover or a pause,
 * the reply may be from a leader that was deposed long ago. */
static bool is_trustworthy(const struct keep_alive *keep_alive)
{
    const struct front *front = keep_alive->call->front;
    return is_recent(front, keep_alive->submitted_ms) ||
           (keep_alive->submitted_term == view_of(front->node).term &&
            outage_is_led_since(&front->etcd->duties.outage, front, keep_alive->submitted_ms));
}

static void on_attempt_end(struct etcd_attempt *attempt, const struct etcd_reply *reply)
{
    struct keep_alive *keep_alive = CONTAINER_OF(attempt, struct keep_alive, attempt);
    keep_alive->is_submitted = false;
    if (reply == NULL) {
        stop_waiting(keep_alive);
        return;
    }
    const uint64_t ttl = protobuf_number(reply->fields, RESPONSE_TTL);
    if (ttl == 0 || is_trustworthy(keep_alive)) {
        respond(keep_alive, reply->revision, ttl);
    }
}

/* The keepalive may be gone afterwards. */
static void submit(struct keep_alive *keep_alive, const struct etcd_client *client)
{
    const struct front *front = keep_alive->call->front;
    struct buf request = {0};
    protobuf_put_number(&request, REQUEST_ID, keep_alive->lease);
    keep_alive->is_submitted = true;
    keep_alive->submitted_ms = front_now_ms(front);
    keep_alive->submitted_term = view_of(front->node).term;
    etcd_submit_attempt(keep_alive->call, client, ETCD_CALL_LEASE_KEEP_ALIVE, buf_slice(&request),
                        &keep_alive->attempt);
    buf_done(&request);
}

/* ---- ahead of the log ---- */

static void wait_for_next_request(struct keep_alive *keep_alive)
{
    const struct front *front = keep_alive->call->front;
    keep_alive->due_ms = front_now_ms(front) + RENEWAL_DELAY_MS;
    list_move_node(&keep_alives_of(front)->waiting, &keep_alive->link);
}

static void ask(struct keep_alive *keep_alive)
{
    struct etcd_call *call = keep_alive->call;
    struct etcd_client client;
    if (call->is_over || etcd_fail(call, etcd_client_of(call, &client))) {
        stop_waiting(keep_alive);
        return;
    }
    struct buf argument = {0};
    etcd_client_put(&client, &argument);
    struct reader reader = reader_of(buf_slice(&argument));
    const struct renew_request request = {.tag = keep_alive->tag,
                                          .asked_ms = front_now_ms(call->front),
                                          .lease = keep_alive->lease,
                                          .caller = reader_sized(&reader)};
    renewals_ask(call->front, &request);
    buf_done(&argument);
    wait_for_next_request(keep_alive);
    const bool needs_log = keep_alive->was_asked && !keep_alive->is_submitted;
    keep_alive->was_asked = true;
    if (needs_log) {
        submit(keep_alive, &client);
    }
}

void keep_alives_take_response(struct front *front, const struct renew_response *response)
{
    struct list *waiting = &keep_alives_of(front)->waiting;
    if (!is_recent(front, response->asked_ms)) {
        return;
    }
    LIST_EACH (struct keep_alive, keep_alive, waiting, link) {
        if (keep_alive->tag == response->tag) {
            respond(keep_alive, (int64_t)response->revision, response->ttl);
            return;
        }
    }
}

void keep_alives_step(struct front *front)
{
    struct list *waiting = &keep_alives_of(front)->waiting;
    for (struct list *at = waiting->next; at != waiting;) {
        struct keep_alive *keep_alive = CONTAINER_OF(at, struct keep_alive, link);
        if (keep_alive->due_ms > front_now_ms(front)) {
            return;
        }
        at = at->next;
        ask(keep_alive);
    }
}

void keep_alives_stop(struct front *front)
{
    LIST_DRAIN (struct keep_alive, keep_alive, &keep_alives_of(front)->waiting, link) {
        (void)etcd_fail(keep_alive->call, ETCD_ERR_STOPPED);
        stop_waiting(keep_alive);
    }
}

/* ---- the method ---- */

void keep_alive_on_message(struct etcd_call *call, struct slice request)
{
    struct front *front = call->front;
    struct keep_alives *keep_alives = keep_alives_of(front);
    struct etcd_summary summary;
    struct etcd_client client;
    if (etcd_fail(call, etcd_request_check(ETCD_LEASE_KEEP_ALIVE, request, &summary)) ||
        etcd_fail(call, etcd_client_of(call, &client))) {
        return;
    }
    if (keep_alives->next_tag == 0) {
        keep_alives->next_tag = io_random(front->io) / 2 + 1; /* Unlike an earlier process's. */
    }
    struct keep_alive *keep_alive = memory_new(1, sizeof *keep_alive);
    *keep_alive = (struct keep_alive){.call = call,
                                      .lease = protobuf_number(request, REQUEST_ID),
                                      .tag = keep_alives->next_tag++,
                                      .attempt.on_end = on_attempt_end};
    list_init(&keep_alive->link);
    etcd_call_ref(call);
    ((struct keep_alive_stream *)call->state)->unanswered++;
    call->connection->renews_leases = true;
    wait_for_next_request(keep_alive);
    /* In a long stall, keepalives would fill the node's queue. So a busy node only gets those that
     * the leader does not renew. */
    if (!node_is_busy(front->node)) {
        submit(keep_alive, &client);
    }
}

void keep_alive_on_last_message(struct etcd_call *call)
{
    ((struct keep_alive_stream *)call->state)->has_last = true;
    finish_if_answered(call);
}
