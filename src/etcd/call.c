/*
 * The life cycle of a call, which connects a transport to a service.
 *
 *     call_open ─► open ⇄ cramped ─► over ──last reference──► ended ──calls_step──► freed
 *
 * A service is called only when a client's message arrives, and from calls_step.
 */
#include "etcd/call.h"

#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/state/errors.h"
#include "etcd/submit.h"
#include "etcd/transport.h"
#include "server/connections/front.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CALLS_SIZE_MAX = 256 * 1024 * 1024, /* bytes of all calls, without their messages */
    CALL_COST = 1024,                   /* about what a call and its stream take */
    REPLAY_WAIT_MS = 3000, /* how long a call waits for the replay of a restarted server */
    MESSAGE_OVERHEAD = 512 * 1024,
    /* A few bytes from the network can become many, so a turn decompresses only this much. */
    INFLATED_PER_TURN = 1024 * 1024,
};

struct open_call {
    struct etcd_call call;
    const struct transport *transport;
    void *stream;
    struct list link;    /* in calls->open or calls->ended */
    struct list cramped; /* in calls->cramped */
    struct io_timer deadline;
    struct method_stats *stats;
    uint64_t started_us;
    size_t memory; /* etcd_call_count_memory */
    bool is_compressed;
    bool has_message;
    bool service_waits; /* for on_room */
    bool stream_waits;  /* for resume */
    /* the state of the method, then the token */
    alignas(max_align_t) uint8_t bytes[];
};

static struct open_call *open_call_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct open_call, call);
}

static struct calls *calls_of(const struct front *front)
{
    return &front->etcd->calls;
}

static void fail(struct etcd_call *call, enum etcd_error error)
{
    etcd_call_finish(call, etcd_error_code(error), etcd_error_text(error));
}

/* Go's client logs in before it resumes a watch. It ends the watch if that fails with any text from
 * etcd's table of errors, but retries after an Unavailable with another text. */
static void finish_stream(const struct transport *transport, void *stream,
                          const struct etcd_method *method, unsigned code, const char *text)
{
    char longer[256];
    if (method->is_login && code == CALL_UNAVAILABLE &&
        strcmp(text, etcd_error_text(ETCD_ERR_NO_LEADER)) != 0) {
        (void)snprintf(longer, sizeof longer, "%s; retry the login", text);
        text = longer;
    }
    transport->finish(stream, code, text);
}

size_t call_message_size_max(const struct front *front)
{
    return (size_t)front->options->etcd_max_request_bytes + MESSAGE_OVERHEAD;
}

/* ---- life ---- */

static void on_deadline(struct io_timer *timer)
{
    etcd_call_finish(&CONTAINER_OF(timer, struct open_call, deadline)->call, CALL_DEADLINE_EXCEEDED,
                     "context deadline exceeded");
}

static enum etcd_error refusal(const struct front *front, const struct call_head *head)
{
    if (!view_is_serving(front->node)) {
        return ETCD_ERR_STOPPED;
    }
    if (head->needs_leader && view_leader(front->node) == 0) {
        return ETCD_ERR_NO_LEADER;
    }
    const uint64_t most = memory_share(front->memory, CALLS_SIZE_MAX) / CALL_COST;
    return calls_of(front)->count < most ? ETCD_OK : ETCD_ERR_TOO_MANY_REQUESTS;
}

static struct slice without_scheme(struct slice token)
{
    const struct slice scheme = slice_of_string("Bearer ");
    return slice_has_prefix(token, scheme) ? slice_after(token, scheme.size) : token;
}

struct etcd_call *call_open(struct client_connection *connection, const struct call_head *head,
                            const struct transport *transport, void *stream)
{
    struct front *front = connection->front;
    const struct shards *shards = front->shards;
    if (shards->number != 0 || shards->obstacle != NULL) {
        finish_stream(transport, stream, head->method, CALL_UNAVAILABLE,
                      shards->number != 0 ? "etcd's keys are in shard 0: connect to its members"
                                          : shards->obstacle);
        return NULL;
    }
    const enum etcd_error error = refusal(front, head);
    if (error != ETCD_OK) {
        finish_stream(transport, stream, head->method, etcd_error_code(error),
                      etcd_error_text(error));
        return NULL;
    }
    const struct slice token = without_scheme(head->token);
    const size_t state_size = head->method->state_size;
    struct open_call *open = memory_new(1, sizeof *open + state_size + token.size);
    slice_copy(open->bytes + state_size, token);
    open->call = (struct etcd_call){
        .method = head->method,
        .front = front,
        .connection = connection,
        .state = open->bytes,
        .token = slice_of(open->bytes + state_size, token.size),
        .is_remote = connection->is_remote,
        .needs_leader = head->needs_leader,
        .is_json = head->is_json,
    };
    open->is_compressed = head->is_compressed;
    open->transport = transport;
    open->stream = stream;
    open->stats = call_stats_begin(&front->etcd->stats, head->method);
    open->started_us = io_now_us(front->io);
    list_init(&open->cramped);
    list_push_new(&calls_of(front)->open, &open->link);
    calls_of(front)->count++;
    io_timer_init(&open->deadline, on_deadline);
    if (head->timeout_us != 0) {
        io_timer_set(front->io, &open->deadline, open->started_us + head->timeout_us);
    }
    return &open->call;
}

static void end_if_unused(struct open_call *open)
{
    if (open->call.is_over && open->call.references == 0) {
        list_push(&calls_of(open->call.front)->ended, &open->link);
    }
}

static void set_over(struct open_call *open, unsigned code)
{
    struct io *io = open->call.front->io;
    call_stats_end(open->stats, code, io_clock_us(io) - open->started_us);
    io_timer_cancel(io, &open->deadline);
    if (open->memory > 0) {
        open->call.connection->call_memory -= open->memory;
    }
    list_remove(&open->link);
    list_remove(&open->cramped);
    open->call.is_over = true;
    end_if_unused(open);
}

void etcd_call_finish(struct etcd_call *call, unsigned code, const char *text)
{
    struct open_call *open = open_call_of(call);
    CHECK(code < CALL_STATUSES);
    if (!call->is_over) {
        set_over(open, code);
        finish_stream(open->transport, open->stream, call->method, code, text == NULL ? "" : text);
    }
}

void call_cancel(struct etcd_call *call)
{
    set_over(open_call_of(call), CALL_CANCELED);
}

bool etcd_call_count_memory(struct etcd_call *call, size_t size)
{
    struct open_call *open = open_call_of(call);
    if (call->is_over) {
        return false;
    }
    const bool grows = size > open->memory && size > SMALL_CLIENT_SIZE;
    call->connection->call_memory += size - open->memory;
    open->memory = size;
    if (grows && memory_pressure(call->front->memory) != PRESSURE_NONE) {
        fail(call, ETCD_ERR_TOO_MANY_REQUESTS);
    }
    return !call->is_over;
}

void etcd_call_ref(struct etcd_call *call)
{
    if (call->is_over) {
        list_remove(&open_call_of(call)->link);
    }
    call->references++;
}

void etcd_call_unref(struct etcd_call *call)
{
    CHECK(call->references > 0);
    call->references--;
    end_if_unused(open_call_of(call));
}

/* ---- messages to the client ---- */

void etcd_call_send(struct etcd_call *call, struct slice message)
{
    etcd_call_send_begin(call, message.size);
    etcd_call_send_more(call, message);
}

void etcd_call_send_begin(struct etcd_call *call, size_t size)
{
    if (size > INT32_MAX) {
        etcd_call_finish(
            call, CALL_RESOURCE_EXHAUSTED,
            "the response exceeds gRPC's maximum of 2 GiB: set a limit in the request");
    }
    if (!call->is_over) {
        call->front->etcd->stats.sent_bytes += size;
        open_call_of(call)->transport->send_begin(open_call_of(call)->stream, size);
    }
}

void etcd_call_send_more(struct etcd_call *call, struct slice piece)
{
    if (!call->is_over && piece.size > 0) {
        open_call_of(call)->transport->send_more(open_call_of(call)->stream, piece);
    }
}

static bool is_too_early(const struct etcd_call *call)
{
    return !view_freshness(call->front->node).is_replayed && !call->method->works_before_replay;
}

static bool waits_for_replay(const struct open_call *open)
{
    const struct front *front = open->call.front;
    return is_too_early(&open->call) && !(open->call.needs_leader && etcd_lacks_leader(front)) &&
           (open->call.method->is_lasting ||
            io_now_us(front->io) < open->started_us + 1000 * REPLAY_WAIT_MS);
}

/* Under memory pressure, services send nothing, since their messages may be large. The client's own
 * messages are still taken, so that leases stay alive. */
static bool is_free(struct open_call *open, bool is_for_service)
{
    struct front *front = open->call.front;
    if (waits_for_replay(open) ||
        (is_for_service && memory_pressure(front->memory) != PRESSURE_NONE)) {
        calls_of(front)->has_more_room = true; /* Each turn asks again. */
        return false;
    }
    if (!is_for_service && open->is_compressed) {
        const bool is_turn_used = calls_of(front)->inflated_size > INFLATED_PER_TURN;
        if (is_turn_used) {
            node_wake(front->node);
        }
        if (is_turn_used || node_is_busy(front->node)) {
            calls_of(front)->has_more_room = true;
            return false;
        }
    }
    return open->transport->has_room(open->stream);
}

/* Without room, notes in `waits` who has asked. */
static bool has_room(struct open_call *open, bool *waits)
{
    if (is_free(open, waits == &open->service_waits)) {
        return true;
    }
    *waits = true;
    if (list_empty(&open->cramped)) {
        list_push(&calls_of(open->call.front)->cramped, &open->cramped);
    }
    return false;
}

bool etcd_call_has_room(struct etcd_call *call)
{
    struct open_call *open = open_call_of(call);
    return !call->is_over && has_room(open, &open->service_waits);
}

/* ---- messages from the client ---- */

/* A client that renews leases must be heard while the writes of others wait for a script. */
bool calls_must_pause(const struct client_connection *connection)
{
    const struct kvapp_node *node = connection->front->node;
    return connection->renews_leases ? node_is_overloaded(node) : node_is_busy(node);
}

bool call_takes_message(struct etcd_call *call)
{
    struct open_call *open = open_call_of(call);
    return has_room(open, &open->stream_waits);
}

void call_take_message(struct etcd_call *call, struct slice message)
{
    struct open_call *open = open_call_of(call);
    if (open->has_message && !call->method->takes_stream) {
        return; /* The first one may have had its effect, so an error would mislead. */
    }
    open->has_message = true;
    call->front->etcd->stats.received_bytes += message.size;
    if (is_too_early(call)) {
        fail(call, call->needs_leader ? ETCD_ERR_NO_LEADER : ETCD_ERR_TIMEOUT);
    } else if (protobuf_is_message(message)) {
        call->method->on_message(call, message);
    } else {
        fail(call, ETCD_ERR_MALFORMED);
    }
}

void call_take_end(struct etcd_call *call)
{
    if (!call->method->takes_stream && !open_call_of(call)->has_message) {
        etcd_call_finish(call, CALL_INTERNAL, "the call has no request message");
    } else if (call->method->on_last_message != NULL) {
        call->method->on_last_message(call);
    }
}

/* ---- all calls ---- */

void calls_init(struct calls *calls)
{
    list_init(&calls->open);
    list_init(&calls->cramped);
    list_init(&calls->ended);
}

void calls_note_room(struct front *front)
{
    if (!list_empty(&calls_of(front)->cramped)) {
        calls_of(front)->has_more_room = true;
        node_wake(front->node);
    }
}

static void resume(struct open_call *open)
{
    const bool service_waits = open->service_waits;
    const bool stream_waits = open->stream_waits;
    open->service_waits = false;
    open->stream_waits = false;
    /* The client's messages go first, or a busy watch would keep its own cancellation waiting. */
    if (stream_waits) {
        open->transport->resume(open->stream);
    }
    if (service_waits && !open->call.is_over && open->call.method->on_room != NULL) {
        open->call.method->on_room(&open->call);
    }
}

static void resume_all(struct calls *calls)
{
    struct list turn;
    struct list still;
    list_init(&turn);
    list_init(&still);
    list_move(&turn, &calls->cramped);
    for (struct list *at = list_pop(&turn); at != NULL; at = list_pop(&turn)) {
        struct open_call *open = CONTAINER_OF(at, struct open_call, cramped);
        if (is_free(open, !open->stream_waits)) {
            resume(open);
        } else {
            list_push(&still, at);
        }
    }
    /* The calls that had no turn get the next room first. */
    list_move(&still, &calls->cramped);
    list_move(&calls->cramped, &still);
}

void calls_step(struct calls *calls)
{
    calls->inflated_size = 0;
    if (calls->has_more_room) {
        calls->has_more_room = false;
        resume_all(calls);
    }
    for (struct list *at = calls->ended.next; at != &calls->ended;) {
        struct open_call *open = CONTAINER_OF(at, struct open_call, link);
        if (open->call.method->on_free != NULL) {
            open->call.method->on_free(&open->call);
        }
        at = at->next; /* only now, since on_free may end further calls */
        list_remove(&open->link);
        calls->count--;
        free(open);
    }
}

void calls_end(struct calls *calls, enum call_group group, enum etcd_error error)
{
    for (struct list *at = calls->open.next; at != &calls->open;) {
        struct etcd_call *call = &CONTAINER_OF(at, struct open_call, link)->call;
        at = at->next;
        const struct etcd_method *method = call->method;
        if ((group == CALLS_STREAMS && method->returns_stream) ||
            (group == CALLS_LASTING && method->is_lasting && open_call_of(call)->has_message) ||
            (group == CALLS_NEEDING_LEADER && call->needs_leader &&
             (method->returns_stream || method->is_lasting))) {
            fail(call, error);
        }
    }
}
