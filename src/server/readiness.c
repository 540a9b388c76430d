#include "server/readiness.h"

#include "base/escape.h"
#include "base/fixed_text.h"
#include "cluster/founding.h"
#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/state_machine/replay.h"
#include "io/address.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/protected_mode.h"
#include "server/route.h"
#include "server/server.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PATIENCE_ELECTIONS = 4, /* A shorter wait is part of every start, and is not logged. */
    UNHEALTHY_CHECK_MS = 100,
    DEFAULT_CLIENT_PORT_OFFSET = 1000,
};

const char *readiness_obstacle(const struct kvapp_node *node)
{
    return level_is_below_floor(node) ? level_floor_sentence : protected_mode_obstacle(node);
}

static enum readiness_state find_state(struct kvapp_node *node)
{
    if (node_member(&node->core, node->config.id) == NULL) {
        return READINESS_NO_MEMBER;
    }
    if (level_is_below_floor(node)) {
        return READINESS_BELOW_FLOOR;
    }
    if (kvapp_node_leader(node) == 0) {
        return founding_is_prepared(node) ? READINESS_FOUNDING : READINESS_NO_LEADER;
    }
    if (node->config.is_witness) {
        return node_is_caught_up(node) ? READINESS_READY : READINESS_CATCHING_UP;
    }
    if (!login_has_current_users(node) || !replay_is_done(node->replay) ||
        node->level.used < level_of(newest_members(node))) {
        return READINESS_CATCHING_UP;
    }
    if (founding_is_unfinished(node)) {
        return READINESS_FOUNDING;
    }
    if (protected_mode_obstacle(node) != NULL) {
        return READINESS_PROTECTED;
    }
    if (node->front->shards->obstacle != NULL) {
        return READINESS_NO_SHARD;
    }
    struct health health;
    view_health(node, HEALTH_PUBLIC, &health);
    return health.takes_clients ? READINESS_READY : READINESS_UNHEALTHY;
}

static void log_wait(struct kvapp_node *node, enum readiness_state state)
{
    static const char *const reasons[] = {
        [READINESS_NO_MEMBER] = "waiting to be added to the cluster",
        [READINESS_NO_LEADER] =
            "waiting for a majority of the servers to connect and elect a leader",
        [READINESS_FOUNDING] = "a new cluster needs every server: start those that are missing",
        [READINESS_CATCHING_UP] = "catching up with the leader",
        [READINESS_UNHEALTHY] = "run `kvapp client health` for the cause",
    };
    if (state == READINESS_BELOW_FLOOR || state == READINESS_PROTECTED) {
        TRACE(&node->trace, TRACE_WARN, "not ready: %s", readiness_obstacle(node));
        return;
    }
    TRACE(&node->trace, TRACE_INFO, "not ready yet: %s",
          state == READINESS_NO_SHARD ? node->front->shards->obstacle : reasons[state]);
}

/* ---- how to connect ---- */

/* Replaces a wildcard host, to which clients cannot connect, with loopback. */
static struct client_address connectable(const char *address)
{
    static const char *const hosts[][2] = {
        {"0.0.0.0:", "127.0.0.1:"}, {"[::]:", "[::1]:"}, {"*:", "localhost:"}};
    const char *host = "";
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        if (strncmp(address, hosts[i][0], strlen(hosts[i][0])) == 0) {
            address += strlen(hosts[i][0]);
            host = hosts[i][1];
        }
    }
    struct client_address result = {0};
    struct buf text = {0};
    buf_print(&text, "%s%s", host, address);
    text_copy(result.text, sizeof result.text, buf_slice(&text));
    buf_done(&text);
    return result;
}

static void put_option(const char *option, const char *value, struct buf *out)
{
    buf_print(out, " %s ", option);
    escape_shell_word(value, out);
}

/* The options with which a client program gets in. */
struct client_options {
    const char *tls;
    const char *ca;
    const char *certificate;
    const char *password; /* prompts for the password of the default user */
    const char *user;
};

static void put_access(const struct kvapp_node *node, const struct client_options *names,
                       struct buf *out)
{
    const struct node_tls *tls = node->tls;
    const struct user *user = accounts_default(&node->front->users->accounts)->user;
    if (tls->mode == KVAPP_TLS_REQUIRE) {
        buf_print(out, "%s", names->tls);
        if (tls->authorities != NULL) {
            /* A file that also contains the server's key must not go to clients. */
            const bool has_key = tls->key == NULL && tls->certificate != NULL &&
                                 strcmp(tls->authorities, tls->certificate) == 0;
            put_option(names->ca, has_key ? "ca.pem" : tls->authorities, out);
        }
        if (node->options.tls_clients == KVAPP_TLS_CLIENTS_REQUIRED) {
            buf_print(out, "%s", names->certificate);
        }
    }
    if (!user_is_open(user)) {
        buf_print(out, "%s", (user->flags & USER_ON) != 0 ? names->password : names->user);
    }
}

static void log_commands(struct kvapp_node *node)
{
    const struct client_options of_kvapp = {node->tls->authorities == NULL ? " --tls" : "",
                                            "--tls-ca", " --tls-cert FILE --tls-key FILE",
                                            " --user default", " --user NAME"};
    static const struct client_options of_redis = {" --tls", "--cacert", " --cert FILE --key FILE",
                                                   " --askpass", " --user NAME --askpass"};
    struct buf line = {0};
    buf_print(&line, "connect with: kvapp client");
    put_option("--cluster", connectable(node->config.address).text, &line);
    if (node->config.client_port_offset != DEFAULT_CLIENT_PORT_OFFSET) {
        buf_print(&line, " --client-port-offset %" PRIu32, node->config.client_port_offset);
    }
    put_access(node, &of_kvapp, &line);
    TRACE(&node->trace, TRACE_INFO, "%.*s", (int)line.size, (const char *)line.data);

    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    if (address_split(connectable(node->config.client_address).text, host, port)) {
        buf_clear(&line);
        buf_print(&line, "or with: redis-cli%s -h %s -p %s",
                  node->front->shards->is_sharded ? " -c" : "", host, port);
        put_access(node, &of_redis, &line);
        TRACE(&node->trace, TRACE_INFO, "%.*s", (int)line.size, (const char *)line.data);
    }
    buf_done(&line);
}

static void log_ready(struct kvapp_node *node)
{
    if (node->config.is_witness) {
        TRACE(&node->trace, TRACE_INFO,
              "ready as a witness: clients and the web console use the data members");
        return;
    }
    TRACE(&node->trace, TRACE_INFO, "ready to accept Redis%s and native clients at %s",
          node->front->etcd != NULL ? ", etcd" : "", node->config.client_address);
    log_commands(node);
    if (node->front->site != NULL && node->front->http_address[0] != '\0' &&
        !node->server->lacks_browser_port) {
        TRACE(&node->trace, TRACE_INFO, "web console: http%s://%s/",
              node->tls->mode == KVAPP_TLS_REQUIRE ? "s" : "",
              connectable(node->front->http_address).text);
    }
}

void readiness_step(struct kvapp_node *node)
{
    struct readiness *readiness = &node->server->readiness;
    /* Nobody can connect to a simulated server, which does not own its I/O. */
    if (readiness->logged == READINESS_READY || !node->server->owns_io) {
        return;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms < readiness->check_ms || node->shared.state != NODE_SERVING) {
        return;
    }
    const enum readiness_state state = find_state(node);
    readiness->since_ms = state == readiness->state ? readiness->since_ms : now_ms;
    readiness->state = state;
    readiness->check_ms = state == READINESS_UNHEALTHY ? now_ms + UNHEALTHY_CHECK_MS : 0;
    const uint64_t patience_ms = PATIENCE_ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    if (state == READINESS_READY) {
        log_ready(node);
        readiness->logged = state;
    } else if (state != readiness->logged && now_ms - readiness->since_ms >= patience_ms) {
        log_wait(node, state);
        readiness->logged = state;
    }
}
