#include "console/proxy/relay.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "kvapp/err.h"

#include <stdlib.h>

enum {
    CONNECTIONS_MAX = 128,
    IDLE_US = 60 * 1000 * 1000, /* shorter than the 90 s after which servers close a tunnel */
    ATTEMPTS_MAX = UPSTREAMS_MAX + 1,
};

enum relay_phase {
    RELAY_READING,    /* the head of the next request */
    RELAY_CONNECTING, /* Nothing has been sent to the member. */
    RELAY_WAITING,    /* Nothing has been sent to the browser. */
    RELAY_RESPONDING,
    RELAY_CLOSING, /* The rest of the response is sent, and the rest of the request discarded. */
    RELAY_CLOSED,
};

struct relay {
    struct list link;
    struct routes *routes;
    struct wire *browser;
    struct tunnel tunnel; /* stays open between GET requests */
    enum relay_phase phase;

    /* The current request. */
    struct http_server framing;
    struct forward forward;
    bool is_post;
    bool reuses_tunnel;
    uint64_t body_left; /* bytes that are still to be taken from the browser */
    unsigned attempts;
};

/* ---- the end of a request ---- */

static void finish(struct relay *relay)
{
    relay->phase = relay->framing.is_last ? RELAY_CLOSING : RELAY_READING;
    if (relay->phase == RELAY_CLOSING) {
        tunnel_close(&relay->tunnel);
    }
}

static void refuse(struct relay *relay, int status, struct slice sentence)
{
    tunnel_close(&relay->tunnel);
    routes_put_refusal(&relay->framing, status, sentence, wire_output(relay->browser));
    finish(relay);
}

/* Consumes what has arrived of the request's body, and appends it to `out` unless that is NULL. */
static void take_body(struct relay *relay, struct buf *out)
{
    struct buf *in = &relay->browser->in;
    const size_t size = (size_t)least(in->size, relay->body_left);
    if (out != NULL) {
        buf_append(out, in->data, size);
    }
    buf_consume(in, size);
    relay->body_left -= size;
}

/* Closing a socket with unread bytes resets it, and the browser would lose the response. */
static void step_closing(struct relay *relay)
{
    take_body(relay, NULL);
    buf_clear(&relay->browser->in);
    if ((relay->body_left == 0 && wire_is_drained(relay->browser)) ||
        wire_idle_us(relay->browser) >= IDLE_US) {
        relay->phase = RELAY_CLOSED;
    }
}

/* ---- the request ---- */

static void step_reading(struct relay *relay)
{
    struct wire *browser = relay->browser;
    struct http_request request;
    struct http_refusal refusal;
    size_t size = 0;
    const int err = wire_has_room(browser)
                        ? http_request_decode(buf_slice(&browser->in), &request, &size, &refusal)
                        : KV_ERR_INCOMPLETE;
    if (err == KV_ERR_INCOMPLETE) {
        relay->phase = wire_idle_us(browser) >= IDLE_US ? RELAY_CLOSED : RELAY_READING;
        return;
    }
    if (err != 0) {
        relay->framing = (struct http_server){.is_last = true};
        refuse(relay, refusal.status, slice_of_string(refusal.sentence));
        return;
    }
    relay->framing = (struct http_server){
        .is_last = !request.is_persistent || request.is_post || request.body_size > 0,
        .lacks_body = request.method == HTTP_HEAD,
    };
    relay->is_post = request.is_post;
    relay->body_left = request.body_size == UINT64_MAX ? 0 : request.body_size;
    relay->attempts = 0;
    if (routes_take(relay->routes, &request, wire_peer(browser), &relay->framing,
                    wire_output(browser), &relay->forward)) {
        if (relay->is_post) {
            tunnel_close(&relay->tunnel);
        }
        relay->reuses_tunnel = relay->tunnel.state == TUNNEL_OPEN;
        relay->phase = RELAY_CONNECTING;
    } else {
        finish(relay);
    }
    buf_consume(&browser->in, size);
}

static const struct upstream *choose(struct relay *relay)
{
    return routes_choose(relay->routes, &relay->forward);
}

/* Whether the request should now go to another server than that of its tunnel. */
static bool has_moved(struct relay *relay)
{
    const struct upstream *chosen = choose(relay);
    return chosen == NULL || strcmp(chosen->address, relay->tunnel.wire->address) != 0;
}

/* A reused tunnel proves nothing about its server, which may have restarted since. */
static void retry_after_failure(struct relay *relay, const char *error)
{
    if (!relay->reuses_tunnel) {
        upstreams_report_failure(relay->forward.upstreams, relay->tunnel.wire->address, error);
    }
    tunnel_close(&relay->tunnel);
    relay->phase = RELAY_CONNECTING;
}

static void open_tunnel(struct relay *relay)
{
    const struct upstream *chosen = choose(relay);
    struct upstreams *upstreams = relay->forward.upstreams;
    if (chosen == NULL && upstreams_are_pending(upstreams, relay->forward.member)) {
        return;
    }
    if (chosen == NULL) {
        struct buf sentence = {0};
        upstreams_explain(upstreams, relay->forward.member, &sentence);
        refuse(relay, 503, buf_slice(&sentence));
        buf_done(&sentence);
    } else if (relay->attempts == ATTEMPTS_MAX) {
        refuse(relay, 503, slice_of_string("the members keep failing; try again"));
    } else {
        relay->attempts++;
        relay->reuses_tunnel = false;
        tunnel_open(&relay->tunnel, upstreams->wires, chosen->address, upstreams->tls);
    }
}

static void step_connecting(struct relay *relay)
{
    struct upstreams *upstreams = relay->forward.upstreams;
    struct tunnel *tunnel = &relay->tunnel;
    char error[TUNNEL_ERROR_SIZE];
    if (tunnel->state != TUNNEL_CLOSED) {
        if (has_moved(relay)) {
            tunnel_close(tunnel);
        } else if (!tunnel_poll(tunnel, error)) {
            retry_after_failure(relay, error);
        } else if (tunnel->state == TUNNEL_OPEN) {
            buf_append_slice(tunnel_begin_request(tunnel), buf_slice(&relay->forward.head));
            relay->phase = RELAY_WAITING;
        } else if (wire_idle_us(tunnel->wire) >= upstreams->timeout_us) {
            retry_after_failure(relay, "the server is not responding");
        }
    }
    if (tunnel->state == TUNNEL_CLOSED) {
        open_tunnel(relay);
    }
}

/* ---- the response ---- */

static bool is_member_lost(const struct relay *relay)
{
    struct upstreams *upstreams = relay->forward.upstreams;
    const struct wire *wire = relay->tunnel.wire;
    return wire_idle_us(wire) >= upstreams->timeout_us &&
           upstreams_is_lost(upstreams, wire->address);
}

static void send_body(struct relay *relay)
{
    if (wire_has_room(relay->tunnel.wire)) {
        take_body(relay, wire_output(relay->tunnel.wire));
    }
}

static void step_waiting(struct relay *relay)
{
    const struct wire *wire = relay->tunnel.wire;
    send_body(relay);
    if (wire->in.size > 0) {
        relay->phase = RELAY_RESPONDING;
    } else if (relay->is_post) {
        if (wire_has_ended(wire) || is_member_lost(relay)) {
            routes_put_unknown_outcome(&relay->framing, wire_output(relay->browser));
            finish(relay);
        }
    } else if (wire_has_ended(wire)) {
        retry_after_failure(relay, wire->error);
    } else if (has_moved(relay)) {
        relay->phase = RELAY_CONNECTING;
    }
}

/* The bytes pass unchanged. The browser detects a truncated response by its Content-Length, or by
 * the missing final reply. */
static void step_responding(struct relay *relay)
{
    struct tunnel *tunnel = &relay->tunnel;
    struct wire *wire = tunnel->wire;
    send_body(relay);
    if (!wire_has_room(relay->browser)) {
        return;
    }
    if (relay->is_post) {
        buf_append_slice(wire_output(relay->browser), buf_slice(&wire->in));
        buf_clear(&wire->in);
    } else {
        tunnel_read_response(tunnel, wire_output(relay->browser), NULL);
    }
    if (tunnel->response.state == RESPONSE_COMPLETE) {
        finish(relay);
    } else if (tunnel->response.state == RESPONSE_MALFORMED || wire_has_ended(wire) ||
               is_member_lost(relay)) {
        relay->framing.is_last = true;
        finish(relay);
    }
}

/* ---- connections ---- */

typedef void (*step_fn)(struct relay *relay);

static const step_fn steps[] = {
    [RELAY_READING] = step_reading, [RELAY_CONNECTING] = step_connecting,
    [RELAY_WAITING] = step_waiting, [RELAY_RESPONDING] = step_responding,
    [RELAY_CLOSING] = step_closing,
};

static void step(struct relay *relay)
{
    if (wire_has_ended(relay->browser) || relay->browser->has_send_failed) {
        relay->phase = RELAY_CLOSED;
    }
    while (relay->phase != RELAY_CLOSED) {
        const enum relay_phase before = relay->phase;
        steps[before](relay);
        if (relay->phase == before) {
            break;
        }
    }
}

static void close_relay(struct relays *relays, struct relay *relay)
{
    relays->count--;
    list_remove(&relay->link);
    wire_close(relay->browser);
    tunnel_close(&relay->tunnel);
    buf_done(&relay->forward.head);
    free(relay);
}

void relays_step(struct relays *relays)
{
    for (struct list *at = relays->all.next; at != &relays->all;) {
        struct relay *relay = CONTAINER_OF(at, struct relay, link);
        at = at->next;
        step(relay);
        if (relay->phase == RELAY_CLOSED) {
            close_relay(relays, relay);
            continue;
        }
        wire_update(relay->browser);
        if (relay->tunnel.wire != NULL) {
            wire_update(relay->tunnel.wire);
        }
    }
}

/* Closes the oldest connection that has no request at a member, so that connections without a
 * session cannot lock out the administrator. */
static void make_room(struct relays *relays)
{
    for (struct list *at = relays->all.next; at != &relays->all; at = at->next) {
        struct relay *relay = CONTAINER_OF(at, struct relay, link);
        if (relay->phase == RELAY_READING ||
            (relay->phase == RELAY_CLOSING && relay->attempts == 0)) {
            close_relay(relays, relay);
            return;
        }
    }
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t)
{
    struct relays *relays = CONTAINER_OF(accept, struct relays, accept);
    struct wires *wires = relays->routes->upstreams->wires;
    if (stream == NULL) {
        return;
    }
    if (relays->count == CONNECTIONS_MAX) {
        make_room(relays);
    }
    if (relays->count == CONNECTIONS_MAX) {
        io_stream_close(wires->io, stream, NULL);
        return;
    }
    struct relay *relay = memory_new(1, sizeof *relay);
    relay->routes = relays->routes;
    relay->browser = wire_accept(wires, stream);
    list_init(&relay->link);
    list_push(&relays->all, &relay->link);
    relays->count++;
}

void relays_init(struct relays *relays, struct routes *routes)
{
    *relays = (struct relays){.routes = routes, .accept.on_done = on_accepted};
    list_init(&relays->all);
}

void relays_done(struct relays *relays)
{
    for (struct list *at = list_pop(&relays->all); at != NULL; at = list_pop(&relays->all)) {
        close_relay(relays, CONTAINER_OF(at, struct relay, link));
    }
}
