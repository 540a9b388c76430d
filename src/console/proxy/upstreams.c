#include "console/proxy/upstreams.h"

#include "base/fixed_text.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>
#include <jansson.h>

enum {
    PROBE_PERIOD_US = 500 * 1000,
    /* With the period, this stays well below the 4 s for which the cluster page waits. */
    SILENT_US = 1500 * 1000,
    /* After an election, the probes see the members become ready at different times. */
    SETTLE_US = 3 * PROBE_PERIOD_US,
    ELECTION_US = 5 * 1000 * 1000, /* Without a leader for longer, another shard is preferred. */
    BODY_SIZE_MAX = 64 * 1024,
};

static uint64_t now_us(const struct upstreams *upstreams)
{
    return io_now_us(upstreams->wires->io);
}

static bool is_probed(const struct upstream *server)
{
    return server->address[0] != '\0' && !server->is_witness;
}

/* ---- the list ---- */

static struct upstream *find(struct upstreams *upstreams, const char *address)
{
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        if (strcmp(upstreams->servers[i].address, address) == 0) {
            return &upstreams->servers[i];
        }
    }
    return NULL;
}

static struct upstream *find_or_add(struct upstreams *upstreams, const char *address)
{
    struct upstream *server = find(upstreams, address);
    if (server == NULL) {
        server = find(upstreams, "");
        CHECK(server != NULL);
        text_copy(server->address, sizeof server->address, slice_of_string(address));
    }
    return server;
}

static void set_down(const struct upstreams *upstreams, struct upstream *server, const char *error)
{
    text_copy(server->error, sizeof server->error, slice_of_string(error));
    tunnel_close(&server->probe);
    buf_done(&server->body);
    server->health = UPSTREAM_DOWN;
    server->is_asking = false;
    server->asked_us = now_us(upstreams);
}

static void forget(const struct upstreams *upstreams, struct upstream *server)
{
    set_down(upstreams, server, "");
    *server = (struct upstream){0};
}

void upstreams_configure(struct upstreams *upstreams, const char *address)
{
    find_or_add(upstreams, address)->is_configured = true;
}

void upstreams_set(struct upstreams *upstreams, const struct listed_upstream *list, size_t count)
{
    CHECK(count <= MEMBERS_MAX);
    for (struct upstream *server = upstreams->servers; server < upstreams->servers + UPSTREAMS_MAX;
         server++) {
        server->is_listed = false;
        for (size_t i = 0; i < count; i++) {
            server->is_listed |= strcmp(list[i].address, server->address) == 0;
        }
        if (!server->is_listed && !server->is_configured) {
            forget(upstreams, server);
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct upstream *server = find_or_add(upstreams, list[i].address);
        server->is_listed = true;
        /* The probe knows better: a forwarded port may lead to another member. */
        if (server->health != UPSTREAM_DOWN) {
            continue;
        }
        if (list[i].is_witness) {
            set_down(upstreams, server, "it is a witness, which has no data");
        }
        server->id = list[i].id;
        server->is_witness = list[i].is_witness;
    }
}

void upstreams_done(struct upstreams *upstreams)
{
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        forget(upstreams, &upstreams->servers[i]);
    }
}

void upstreams_report_failure(struct upstreams *upstreams, const char *address, const char *error)
{
    struct upstream *server = find(upstreams, address);
    if (server != NULL) {
        set_down(upstreams, server, error);
    }
}

bool upstreams_is_lost(struct upstreams *upstreams, const char *address)
{
    const struct upstream *server = find(upstreams, address);
    return server == NULL || now_us(upstreams) - server->heard_us >= upstreams->timeout_us;
}

/* ---- probes ---- */

/* Takes the response to /session. A member's address may lead to an unrelated server from this
 * machine, as 127.0.0.1 does. Returns NULL, or why the server must not be used. */
static const char *take_identity(struct upstreams *upstreams, struct upstream *server)
{
    json_t *session = json_loadb((const char *)server->body.data, server->body.size, 0, NULL);
    const uint64_t id = (uint64_t)json_integer_value(json_object_get(session, "id"));
    const char *cluster = json_string_value(json_object_get(session, "cluster"));
    const json_t *shard = json_object_get(session, "shard");
    const char *error = NULL;
    if (id == 0 || cluster == NULL || cluster[strspn(cluster, "0")] == '\0') {
        error = "the server has not joined a cluster yet";
    } else if (upstreams->cluster[0] != '\0' && strcmp(cluster, upstreams->cluster) != 0) {
        error = "the server belongs to another cluster; to use that one, restart kvapp console";
    } else if (upstreams->is_shard && ((shard == NULL && upstreams->cluster[0] == '\0') ||
                                       json_integer_value(shard) != upstreams->shard)) {
        /* After a cancelled first split, the same cluster is no longer a shard. */
        error = "the server does not belong to this shard";
    } else {
        upstreams->is_shard = shard != NULL;
        upstreams->shard = (unsigned)json_integer_value(shard);
        text_copy(upstreams->cluster, sizeof upstreams->cluster, slice_of_string(cluster));
        server->id = id;
    }
    json_decref(session);
    return error;
}

static void ask(const struct upstreams *upstreams, struct upstream *server, const char *path)
{
    buf_print(tunnel_begin_request(&server->probe),
              "GET %s HTTP/1.1\r\nHost: localhost\r\nX-Requested-With: kvapp\r\n\r\n", path);
    buf_clear(&server->body);
    server->is_asking = true;
    server->asked_us = now_us(upstreams);
}

static void take_response(struct upstreams *upstreams, struct upstream *server)
{
    const bool is_ok = server->probe.response.status == 200;
    server->is_asking = false;
    server->heard_us = now_us(upstreams);
    if (!server->is_identified) {
        const char *error =
            is_ok ? take_identity(upstreams, server) : "the server refuses /session";
        if (error != NULL) {
            set_down(upstreams, server, error);
        } else {
            server->is_identified = true;
        }
        return;
    }
    if (is_ok && server->health != UPSTREAM_READY) {
        server->ready_us = now_us(upstreams);
    }
    upstreams->served_us = is_ok ? now_us(upstreams) : upstreams->served_us;
    server->health = is_ok ? UPSTREAM_READY : UPSTREAM_LEADERLESS;
}

static void read_probe(struct upstreams *upstreams, struct upstream *server)
{
    char error[TUNNEL_ERROR_SIZE];
    struct tunnel *probe = &server->probe;
    if (!tunnel_poll(probe, error)) {
        set_down(upstreams, server, error);
        return;
    }
    if (server->is_asking) {
        tunnel_read_response(probe, NULL, &server->body);
    }
    const uint64_t waited_us = now_us(upstreams) - server->asked_us;
    const bool is_waiting = server->is_asking || probe->state == TUNNEL_OPENING;
    if (probe->response.state == RESPONSE_MALFORMED || server->body.size > BODY_SIZE_MAX) {
        set_down(upstreams, server, "the response is invalid");
    } else if (server->is_asking && probe->response.state == RESPONSE_COMPLETE) {
        take_response(upstreams, server);
    } else if (is_waiting && waited_us >= upstreams->timeout_us) {
        set_down(upstreams, server, "the server is not responding");
    } else if (is_waiting && waited_us >= SILENT_US && server->health > UPSTREAM_SILENT) {
        server->health = UPSTREAM_SILENT;
    }
}

static void step_probe(struct upstreams *upstreams, struct upstream *server)
{
    struct tunnel *probe = &server->probe;
    if (probe->state != TUNNEL_CLOSED) {
        read_probe(upstreams, server);
    }
    const bool is_due = now_us(upstreams) - server->asked_us >= PROBE_PERIOD_US;
    if (probe->state == TUNNEL_CLOSED && (is_due || server->error[0] == '\0')) {
        tunnel_open(probe, upstreams->wires, server->address, upstreams->tls);
        server->is_identified = false;
        server->asked_us = now_us(upstreams);
    } else if (probe->state == TUNNEL_OPEN && !server->is_asking &&
               (is_due || server->health == UPSTREAM_DOWN)) {
        ask(upstreams, server, server->is_identified ? "/health/ready?routing" : "/session");
    }
    if (probe->wire != NULL) {
        wire_update(probe->wire);
    }
}

void upstreams_step(struct upstreams *upstreams)
{
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        if (is_probed(&upstreams->servers[i])) {
            step_probe(upstreams, &upstreams->servers[i]);
        }
    }
}

/* ---- the choice ---- */

static bool replaces(const struct upstreams *upstreams, const struct upstream *other,
                     const struct upstream *chosen)
{
    const enum upstream_health health = chosen == NULL ? UPSTREAM_DOWN : chosen->health;
    return other->health > health &&
           (health != UPSTREAM_LEADERLESS || now_us(upstreams) - other->ready_us >= SETTLE_US);
}

const struct upstream *upstreams_choose(struct upstreams *upstreams, uint64_t id)
{
    struct upstream *chosen = id == 0 ? upstreams->current : NULL;
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        struct upstream *server = &upstreams->servers[i];
        if ((id == 0 || server->id == id) && replaces(upstreams, server, chosen)) {
            chosen = server;
        }
    }
    if (id == 0) {
        upstreams->current = chosen;
    }
    return chosen == NULL || chosen->health == UPSTREAM_DOWN ? NULL : chosen;
}

enum upstream_health upstreams_health(struct upstreams *upstreams)
{
    const struct upstream *best = upstreams_choose(upstreams, 0);
    if (best == NULL) {
        return UPSTREAM_DOWN;
    }
    const bool is_electing = best->health == UPSTREAM_LEADERLESS && upstreams->served_us != 0 &&
                             now_us(upstreams) - upstreams->served_us < ELECTION_US;
    return is_electing ? UPSTREAM_READY : best->health;
}

bool upstreams_are_pending(const struct upstreams *upstreams, uint64_t id)
{
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        const struct upstream *server = &upstreams->servers[i];
        if (is_probed(server) && (id == 0 || server->id == id) && server->health == UPSTREAM_DOWN &&
            server->error[0] == '\0') {
            return true;
        }
    }
    return false;
}

void upstreams_explain(const struct upstreams *upstreams, uint64_t id, struct buf *out)
{
    struct buf causes = {0};
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        const struct upstream *server = &upstreams->servers[i];
        if (server->address[0] != '\0' && (id == 0 || server->id == id)) {
            buf_print(&causes, "%s%s: %s", causes.size == 0 ? "" : ". ", server->address,
                      server->error[0] == '\0' ? "it has not responded yet" : server->error);
        }
    }
    if (id == 0 && upstreams->is_shard) {
        buf_print(out, "no member of any shard is available (shard %u: %.*s)", upstreams->shard,
                  SHOWN(causes));
    } else if (id == 0) {
        buf_print(out, "no member is available (%.*s)", SHOWN(causes));
    } else if (causes.size == 0) {
        buf_print(out, "the cluster has no node %" PRIu64, id);
    } else {
        buf_print(out, "node %" PRIu64 " is not available (%.*s)", id, SHOWN(causes));
    }
    buf_done(&causes);
}
