#include "cluster/tls.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "io/address.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CHECK_US = 2 * 1000 * 1000,
    RETRY_US = 10 * 1000 * 1000, /* when to read refused files again: they may have become valid */
    MINUTE_S = 60,
    HOUR_S = 60 * MINUTE_S,
    DAY_S = 24 * HOUR_S,
};

static bool has_members(const struct node_tls *own)
{
    return own->core->raft == NULL
               ? own->shared->config->members.count > 1 || own->shared->config->join[0] != '\0'
               : raft_membership(own->core->raft)->membership.count > 1;
}

/* Collects the members to which this server is connected. Returns NULL for a server alone. */
static struct io_tls_members *
find_members(const struct node_tls *own, struct io_tls_members *members, uint64_t ids[MEMBERS_MAX])
{
    *members = (struct io_tls_members){0};
    if (!has_members(own)) {
        return NULL;
    }
    const struct raft_membership *all =
        own->core->raft == NULL ? NULL : &raft_membership(own->core->raft)->membership;
    for (size_t i = 0; all != NULL && i < all->count; i++) {
        struct peer_view peer;
        if (all->members[i].id != own->shared->config->id &&
            shared_find_peer(own->shared, all->members[i].id, &peer) && peer.stream != NULL) {
            ids[members->count] = all->members[i].id;
            members->streams[members->count++] = peer.stream;
        }
    }
    return members;
}

/* If new authorities would lock out a member, connects to all of them again: their certificates may
 * be newer than the connections. */
static void ask_again(struct node_tls *own, const struct io_tls_members *members,
                      const uint64_t ids[MEMBERS_MAX])
{
    for (size_t i = 0; i < members->count && members->refused < members->count; i++) {
        own->shared->callbacks->reconnect(own->shared->peers, ids[i]);
    }
}

/* ---- trust ---- */

static bool is_revoked(const struct node_tls *own, struct key_hash key)
{
    return key_set_has(buf_slice(&own->facts->revoked), key_hash_slice(&key));
}

const char *node_tls_distrust(const struct node_tls *own, const struct io_stream *stream)
{
    const struct io_tls_identity *identity = io_tls_peer_identity(stream);
    if (identity == NULL) {
        return NULL;
    }
    if (is_revoked(own, identity->key)) {
        return "the certificate has been revoked";
    }
    if (own->tls != NULL && own->authorities == NULL) {
        return "the server that verifies it has no --tls-ca, and does not trust the system's CAs";
    }
    return own->tls == NULL || io_tls_still_trusts(own->tls, stream)
               ? NULL
               : "the CA of the certificate is no longer trusted";
}

/* ---- the end of the certificate ---- */

static uint64_t seconds_until(const struct node_tls *own, uint64_t end_ms)
{
    const uint64_t now_ms = io_wall_ms(own->shared->io);
    return end_ms < now_ms ? 0 : (end_ms - now_ms) / 1000;
}

uint64_t node_tls_seconds_left(const struct node_tls *own)
{
    const uint64_t end_ms = own->tls == NULL ? UINT64_MAX : io_tls_expires_ms(own->tls);
    return end_ms == UINT64_MAX ? UINT64_MAX : seconds_until(own, end_ms);
}

/* Returns false if no certificate is due for renewal. */
static bool explain_end(const struct node_tls *own, char *text, size_t size)
{
    static const struct unit {
        uint64_t seconds;
        const char *name;
    } units[] = {{DAY_S, "days"}, {HOUR_S, "hours"}, {MINUTE_S, "minutes"}, {1, "seconds"}};
    uint64_t end_ms;
    const char *authority;
    if (own->tls == NULL || !io_tls_is_old(own->tls, &end_ms, &authority)) {
        return false;
    }
    const uint64_t left_s = seconds_until(own, end_ms);
    const struct unit *unit = units;
    while (unit->seconds > 1 && left_s < 2 * unit->seconds) {
        unit++;
    }
    const bool is_authority = authority[0] != '\0';
    (void)snprintf(text, size, "%s%s%sthe certificate in %s expires in %" PRIu64 " %s: %s",
                   is_authority ? "the CA (" : "", authority, is_authority ? ") of " : "",
                   own->certificate, left_s / unit->seconds, unit->name,
                   is_authority ? "create a new CA, configure all servers and clients to trust "
                                  "both, and then replace the certificates"
                                : "renew it before then, with `kvapp cert --renew` or your own CA");
    return true;
}

bool node_tls_explain(const struct node_tls *own, char *text, size_t size)
{
    const unsigned flaws = own->tls == NULL ? 0 : io_tls_flaws(own->tls, text, size);
    if ((flaws & IO_TLS_NOT_NOW) != 0 || (flaws != 0 && has_members(own))) {
        return true;
    }
    if (own->tls != NULL && own->facts->revoked.size > 0 &&
        is_revoked(own, io_tls_own_key(own->tls))) {
        (void)snprintf(text, size,
                       "the certificate in %s has been revoked: install one with a new key",
                       own->certificate);
        return true;
    }
    if (own->refused[0] != '\0') {
        (void)snprintf(text, size, "%s; the server keeps using its current certificate",
                       own->refused);
        return true;
    }
    return explain_end(own, text, size);
}

/* Warns once a day of what makes others refuse this server, now or soon. */
static void warn(struct node_tls *own)
{
    const uint64_t now_ms = io_wall_ms(own->shared->io);
    char text[NODE_TLS_TEXT_SIZE];
    if (now_ms >= own->next_warning_ms && node_tls_explain(own, text, sizeof text)) {
        own->next_warning_ms = now_ms + (uint64_t)DAY_S * 1000;
        TRACE(own->shared->trace, TRACE_WARN, "%s", text);
    }
}

/* ---- changed files ---- */

static void read_again(struct node_tls *own, bool is_retry)
{
    char reason[sizeof own->refused];
    struct io_tls_members members;
    uint64_t ids[MEMBERS_MAX];
    own->retry_us = io_now_us(own->shared->io) + RETRY_US;
    own->awaits_members = false;
    own->version++; /* Even a refused reload may take over new CAs. */
    if (io_tls_reload(own->tls, find_members(own, &members, ids), reason, sizeof reason) != 0) {
        memcpy(own->refused, reason, sizeof reason);
        own->awaits_members = members.lack_authority;
        own->retry_us = members.lack_authority ? UINT64_MAX : own->retry_us;
        if (!is_retry) {
            /* A member that is asked again may have a new certificate. Then the next attempt
             * succeeds, and there is nothing to warn of. */
            const bool may_pass = members.refused < members.count;
            ask_again(own, &members, ids);
            own->retry_us = may_pass ? 0 : own->retry_us;
            own->next_warning_ms =
                may_pass ? io_wall_ms(own->shared->io) + (RETRY_US + CHECK_US) / 1000 : 0;
            warn(own);
        }
        return;
    }
    own->refused[0] = '\0';
    TRACE(own->shared->trace, TRACE_INFO, "TLS: reloaded the certificate in %s", own->certificate);
    own->next_warning_ms = 0;
    warn(own);
}

static void on_check_due(struct io_timer *timer)
{
    struct node_tls *own = CONTAINER_OF(timer, struct node_tls, check);
    struct kvapp_node *node = own->node;
    if (io_tls_has_changed(own->tls)) {
        read_again(own, false);
    } else if (own->refused[0] != '\0' && io_now_us(node->io) >= own->retry_us) {
        read_again(own, true);
    }
    warn(own);
    io_timer_set(node->io, timer, io_now_us(node->io) + CHECK_US);
}

void node_tls_reload(struct node_tls *own)
{
    if (own->tls != NULL) {
        read_again(own, false);
    }
}

/* ---- options ---- */

static bool is_same(const char *one, const char *other)
{
    return one == NULL || other == NULL ? one == other : strcmp(one, other) == 0;
}

static void set_text(char **text, const char *value)
{
    char *copy = value == NULL ? NULL : memory_copy_string(value);
    free(*text);
    *text = copy;
}

static void use_files(struct node_tls *own, const struct kvapp_node_options *options,
                      struct io_tls *tls)
{
    io_tls_free(own->tls);
    own->tls = tls;
    set_text(&own->certificate, options->tls_certificate);
    set_text(&own->key, options->tls_key);
    set_text(&own->authorities, options->tls_authorities);
    own->refused[0] = '\0';
    own->awaits_members = false;
    own->next_warning_ms = 0;
    own->check.on_done = on_check_due;
    if (tls == NULL) {
        io_timer_cancel(own->shared->io, &own->check);
    } else {
        io_timer_set(own->shared->io, &own->check, io_now_us(own->shared->io) + CHECK_US);
        warn(own);
    }
}

/* Returns 0, or KV_ERR_INVALID with a sentence for the user. */
static int check_mode(const struct node_tls *own, const struct kvapp_node_options *options,
                      char *error, size_t error_size)
{
    const bool wants_tls = options->tls_key != NULL || options->tls_authorities != NULL ||
                           options->tls_clients != KVAPP_TLS_CLIENTS_IGNORED;
    /* While a server runs, its options may be set one after the other. */
    if (own->shared->state == NODE_STARTING && options->tls_certificate == NULL && wants_tls) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "TLS options are set, but there is no certificate, so all connections "
                         "would be unencrypted");
    }
    if (options->tls != KVAPP_TLS_REQUIRE) {
        return 0;
    }
    if (options->tls_certificate == NULL) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "TLS needs a certificate: set --tls-cert, --tls-key and --tls-ca");
    }
    if (own->shared->state == NODE_SERVING && own->mode == KVAPP_TLS_OFF) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "clients and servers without TLS would be locked out: set tls to allow "
                         "first, and to require once all of them use TLS");
    }
    return 0;
}

/* Reads the files. While the server runs, they may only replace valid ones if they are valid, too.
 * A start goes on with a certificate that others refuse, and warns. */
static int read_files(struct node_tls *own, const struct io_tls_options *files, char *error,
                      size_t error_size, struct io_tls **ret_tls)
{
    struct io_tls *tls = NULL;
    struct io_tls_members members;
    uint64_t ids[MEMBERS_MAX] = {0};
    int err = io_tls_new(own->shared->io, files, error, error_size, &tls);
    if (err == 0 && own->tls != NULL) {
        err = io_tls_check_next(own->tls, tls, find_members(own, &members, ids), error, error_size);
        ask_again(own, &members, ids);
    } else if (err == 0 && own->shared->state == NODE_SERVING) {
        err = (io_tls_flaws(tls, error, error_size) & IO_TLS_NOT_NOW) != 0 ? KV_ERR_INVALID : 0;
    }
    if (err != 0) {
        io_tls_free(tls);
        return KV_ERR_INVALID;
    }
    *ret_tls = tls;
    return 0;
}

int node_tls_change(struct node_tls *own, const struct kvapp_node_options *options, char *error,
                    size_t error_size)
{
    static const enum io_tls_clients clients[] = {
        [KVAPP_TLS_CLIENTS_IGNORED] = IO_TLS_CLIENTS_IGNORED,
        [KVAPP_TLS_CLIENTS_OPTIONAL] = IO_TLS_CLIENTS_OPTIONAL,
        [KVAPP_TLS_CLIENTS_REQUIRED] = IO_TLS_CLIENTS_REQUIRED,
    };
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    const bool has_host = address_split(own->shared->config->address, host, port);
    CHECK(has_host);
    const struct io_tls_options files = {.certificate = options->tls_certificate,
                                         .key = options->tls_key,
                                         .authorities = options->tls_authorities,
                                         .host = host};
    const bool is_on = options->tls != KVAPP_TLS_OFF && files.certificate != NULL;
    struct io_tls *tls = NULL;
    int err = check_mode(own, options, error, error_size);
    if (err != 0) {
        return err;
    }
    const bool has_same_files = is_same(own->certificate, files.certificate) &&
                                is_same(own->key, files.key) &&
                                is_same(own->authorities, files.authorities);
    if (is_on && (own->tls == NULL || !has_same_files) &&
        read_files(own, &files, error, error_size, &tls) != 0) {
        return KV_ERR_INVALID;
    }
    if (tls != NULL || (!is_on && own->tls != NULL)) {
        use_files(own, options, tls);
    }
    if (own->shared->state == NODE_STARTING && files.certificate != NULL && !is_on) {
        TRACE(own->shared->trace, TRACE_WARN,
              "all connections are unencrypted: a certificate is configured, but TLS is off");
    }
    own->mode = is_on ? options->tls : KVAPP_TLS_OFF;
    own->clients = clients[options->tls_clients];
    own->version++;
    return 0;
}

void node_tls_done(struct node_tls *own)
{
    if (own->tls != NULL) {
        io_timer_cancel(own->shared->io, &own->check);
    }
    io_tls_free(own->tls);
    set_text(&own->certificate, NULL);
    set_text(&own->key, NULL);
    set_text(&own->authorities, NULL);
}
