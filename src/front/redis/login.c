#include "front/redis/login.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "commands/admin/users.h"
#include "front/front.h"
#include "front/native/native.h"
#include "io/tls.h"
#include "node/node.h"
#include "peers/forward.h"

#include <stdlib.h>

enum {
    DISCOVERY_MS = 1000,  /* how long clients wait until a new server knows the users */
    LAG_HEARTBEATS = 100, /* A server lags if no read has confirmed its state for so long. */
};

/* A login that was checked against users which may have been out of date. */
struct unconfirmed_login {
    uint64_t time_ms;
    bool is_deferred; /* It was not checked at all: login_defer. */
    char hash[PASSWORD_HASH_SIZE + 1];
    size_t name_size;
    uint8_t name[];
};

struct accounts *login_accounts(const struct client_connection *connection)
{
    return &connection->node->front->redis->accounts;
}

/* ---- the user of a connection ---- */

bool login_is_missing(const struct client_connection *connection)
{
    return !connection->has_logged_in && !user_is_open(connection->account->user);
}

bool login_knows_users(const struct client_connection *connection)
{
    return login_accounts(connection)->is_known;
}

bool login_is_certain(const struct client_connection *connection)
{
    return login_knows_users(connection) &&
           (connection->has_logged_in || login_accounts(connection)->is_certain);
}

const char login_unlearned_sentence[] =
    "this server has not learned the cluster's users since it started";

bool login_discovery_is_late(const struct kvapp_node *node)
{
    const uint64_t since_ms = node->front->redis->discovery.since_ms;
    return since_ms != 0 && shared_now_ms(&node->shared) - since_ms > DISCOVERY_MS;
}

bool login_awaits_users(const struct kvapp_node *node)
{
    return replay_is_awaited(&node->replay) ||
           (node->core.leader != 0 && !login_discovery_is_late(node));
}

static void forget_unconfirmed(struct client_connection *connection)
{
    free(connection->unconfirmed);
    connection->unconfirmed = NULL;
}

static void set_account(struct client_connection *connection, struct account *account)
{
    struct account *before = connection->account;
    connection->account = account_ref(account);
    connection->user = account->name;
    account_unref(before);
    const bool is_unlimited =
        account->is_unlimited && !login_is_missing(connection) && login_is_certain(connection);
    connection->limits = is_unlimited ? NULL : account;
    connection->must_log_in = login_is_missing(connection);
}

/* Returns the user that the client's certificate names, or NULL. */
static struct account *find_certified(const struct client_connection *connection)
{
    const char *name = io_tls_peer(connection->stream);
    struct account *account =
        name[0] == '\0' ? NULL : accounts_find(login_accounts(connection), slice_of_string(name));
    return account != NULL && (account->user->flags & USER_ON) != 0 ? account : NULL;
}

void login_reset(struct client_connection *connection)
{
    struct account *certified = find_certified(connection);
    forget_unconfirmed(connection);
    connection->has_logged_in = certified != NULL;
    set_account(connection,
                certified != NULL ? certified : accounts_default(login_accounts(connection)));
}

void login_close(struct client_connection *connection)
{
    forget_unconfirmed(connection);
    account_unref(connection->account);
    connection->account = NULL;
    connection->user = NULL;
}

static void log_in_as(struct client_connection *connection, struct account *account)
{
    /* Nobody has checked a password of `default` while it has none. */
    connection->has_logged_in =
        account != accounts_default(login_accounts(connection)) || !user_is_open(account->user);
    set_account(connection, account);
}

/* ---- changed users ---- */

/* Checks an unconfirmed login against the users as they are now. Returns false if it is wrong. */
static bool check_login_again(struct client_connection *connection)
{
    struct unconfirmed_login *login = connection->unconfirmed;
    const struct slice name = slice_of(login->name, login->name_size);
    struct account *account = accounts_find(login_accounts(connection), name);
    const bool is_right = account != NULL && user_accepts_hash(account->user, login->hash);
    if (!login->is_deferred) {
        /* As in Redis, a password that changes after the login does not end the connection. */
        return is_right || MUTATION(keep_old_login) ||
               login->time_ms < connection->node->front->redis->discovery.confirmed_ms;
    }
    login->is_deferred = !login_knows_users(connection);
    if (is_right) {
        log_in_as(connection, account);
    } else {
        connection->has_logged_in = false;
        set_account(connection, accounts_default(login_accounts(connection)));
    }
    if (!login->is_deferred && is_right) {
        login_record(connection, name, true);
    } else if (!login->is_deferred) {
        login_note_wrong(connection, name);
    }
    return is_right || login->is_deferred;
}

/* Gives a connection the present rules of its user. */
static void renew(struct client_connection *connection)
{
    const bool is_wrong = connection->unconfirmed != NULL && !check_login_again(connection);
    struct redis_connection *redis =
        connection->protocol == &redis_protocol ? redis_of(connection) : NULL;
    struct account *before = connection->account;
    struct account *now = accounts_find(login_accounts(connection), slice_of_string(before->name));
    /* `default` cannot be deleted, but is stored only from its first change on. */
    const bool is_deleted = now == NULL || (now->create != before->create && before->create != 0);
    if (redis != NULL && (now != before || !connection->has_logged_in)) {
        redis->batch.has_old_rights = !pipeline_batch_is_empty(&redis->batch);
    }
    if (now != before) {
        connection->user_changed_us = io_now_us(connection->node->io);
    }
    if (is_wrong ||
        (now != before && (is_deleted || (redis != NULL && !features_may_listen(redis, now))))) {
        if (redis != NULL) {
            redis->is_ending = true;
        }
        connection_end(connection);
        return;
    }
    set_account(connection, now);
    if (now != before && redis != NULL) {
        redis->transaction.has_new_rules = redis->mode == REDIS_MODE_MULTI;
        login_check_waiting(connection);
    }
}

/* Only known users can tell whether a certificate names one of them. */
static void begin_again(struct client_connection *connection)
{
    login_reset(connection);
    if (connection->protocol == &redis_protocol) {
        struct redis_connection *redis = redis_of(connection);
        redis->batch.has_old_rights = !pipeline_batch_is_empty(&redis->batch);
        redis->transaction.has_new_rules = redis->mode == REDIS_MODE_MULTI;
    }
}

static void renew_all(struct kvapp_node *node, bool were_known)
{
    const struct list *clients = &node->front->connections;
    for (const struct list *at = clients->next; at != clients; at = at->next) {
        struct client_connection *client = CONTAINER_OF(at, struct client_connection, link);
        if (client->account == NULL || client->stream == NULL || client->closing) {
            continue;
        }
        if (!were_known && client->unconfirmed == NULL) {
            begin_again(client);
        }
        renew(client);
    }
}

bool login_forward(const struct request *request, struct slice command)
{
    return forward_send_checked(request, command,
                                &request->caller->node->front->redis->accounts.digest);
}

/* ---- the present users ---- */

/*
 * A server that has just started knows no users, or old ones, until it has caught up. It must not
 * let clients in by those. So it sends a linearizable read as soon as it knows a leader. The answer
 * means that its state has every change from before its start.
 *
 * If the server is far behind, because it receives a snapshot or its disk is full, that takes long.
 * So it also asks the leader for all users. If they equal those in the state here, clients can use
 * the server at once. That ends when a log entry changes the users in the state here.
 */
static const struct command all_users = {.operation = OPERATION_READ_CALL, .number = USERS_NUMBER};

static void on_discovered(struct caller *caller, const struct request *request,
                          const struct result *result)
{
    struct user_discovery *discovery = &caller->node->front->redis->discovery;
    (void)request;
    discovery->is_asking = false;
    discovery->is_done = discovery->is_done || result->reply.status == 0;
    caller->node->shared.more_work = true;
}

static void on_leader_users(struct caller *caller, const struct request *request,
                            const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct user_discovery *discovery = &node->front->redis->discovery;
    struct reply own;
    (void)request;
    if (result->reply.status != 0 || kv_is_suspended(node->machine.kv) ||
        node->load.has_dropped_state) {
        return;
    }
    kv_query(node->machine.kv, &all_users, REPLY_SIZE_MAX, &own);
    discovery->has_same_users = own.status == 0 && slice_equal(own.data, result->reply.data);
    discovery->same_digest = users_digest(kv_map(node->machine.kv));
    node->shared.more_work = true;
}

/* Returns false if the leader cannot be asked now. */
static bool ask_leader(struct kvapp_node *node)
{
    struct buf command = {0};
    command_encode(&all_users, &command);
    const struct request request = {
        .caller = &node->front->redis->discovery.leader_caller,
        .started_us = io_now_us(node->io),
        .size = (uint32_t)command.size,
        .is_read = true,
    };
    request_accept(&request);
    const bool is_sent = forward_send(&request, buf_slice(&command));
    if (!is_sent) {
        request_release(&request);
    }
    buf_done(&command);
    return is_sent;
}

static void discover(struct kvapp_node *node)
{
    struct user_discovery *discovery = &node->front->redis->discovery;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->core.leader == 0 || node->shared.state != NODE_SERVING ||
        node->front->redis->accounts.is_waiting) {
        return;
    }
    if (!discovery->is_asking) {
        discovery->is_asking = true;
        discovery->since_ms = discovery->since_ms == 0 ? now_ms : discovery->since_ms;
        reads_ask_present(&discovery->caller, 0, false);
    }
    if (login_discovery_is_late(node) && now_ms >= discovery->leader_ms &&
        raft_role(node->core.raft) != RAFT_LEADER && ask_leader(node)) {
        discovery->leader_ms = now_ms + DISCOVERY_MS;
    }
}

void login_init(struct kvapp_node *node)
{
    accounts_init(&node->front->redis->accounts, redis_index_of(node));
    node->front->logins = &native_logins;
    node->front->etcd_logins = &etcd_logins;
    caller_init(&node->front->redis->discovery.caller, node, on_discovered);
    caller_init(&node->front->redis->discovery.leader_caller, node, on_leader_users);
}

void login_done(struct kvapp_node *node)
{
    caller_done(&node->front->redis->discovery.caller);
    caller_done(&node->front->redis->discovery.leader_caller);
    accounts_done(&node->front->redis->accounts);
    acl_log_clear(&node->front->redis->acl_log);
}

void login_update(struct kvapp_node *node)
{
    if (kv_is_suspended(node->machine.kv)) {
        return; /* The users that are known are those before the present entry. */
    }
    struct redis_server *server = node->front->redis;
    const bool was_certain = server->accounts.is_certain;
    const bool was_known = server->accounts.is_known;
    if (!server->discovery.is_done) {
        discover(node);
    }
    const struct user_discovery *discovery = &server->discovery;
    const bool has_changed = accounts_update(&server->accounts, kv_map(node->machine.kv));
    server->accounts.is_certain =
        discovery->is_done ||
        (discovery->has_same_users && discovery->same_digest == server->accounts.digest);
    server->accounts.is_known = server->accounts.is_certain || replay_is_done(&node->replay);
    if (has_changed || was_certain != server->accounts.is_certain ||
        was_known != server->accounts.is_known) {
        renew_all(node, was_known);
    }
    if (node->reads.fresh_ms != UINT64_MAX) {
        server->discovery.confirmed_ms = node->reads.fresh_ms;
    }
}

/* ---- passwords ---- */

void login_record(const struct client_connection *connection, struct slice name, bool is_right)
{
    struct buf *record = audit_begin(connection, "login");
    audit_text(record, "name", name);
    if (!is_right) {
        audit_text(record, "error", slice_of_string(kvapp_err_sentence(KV_ERR_LOGIN)));
    }
    audit_end(connection, record);
}

/* Whether a password may have changed without this server's knowledge. */
static bool may_have_old_users(const struct kvapp_node *node)
{
    const uint64_t fresh_ms = node->reads.fresh_ms;
    return node->core.leader == 0 || fresh_ms == UINT64_MAX ||
           shared_now_ms(&node->shared) >
               fresh_ms + LAG_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
}

static void keep_unconfirmed(struct client_connection *connection, struct slice name,
                             struct slice password)
{
    struct unconfirmed_login *login = memory_new(1, sizeof *login + name.size);
    login->time_ms = shared_now_ms(&connection->node->shared);
    password_hash(password, login->hash);
    login->name_size = name.size;
    if (name.size > 0) {
        memcpy(login->name, name.data, name.size);
    }
    forget_unconfirmed(connection);
    connection->unconfirmed = login;
}

void login_defer(struct client_connection *connection, struct slice name, struct slice password)
{
    struct kvapp_node *node = connection->node;
    keep_unconfirmed(connection, name, password);
    connection->unconfirmed->is_deferred = true;
    (void)check_login_again(connection);
    if (login_is_missing(connection)) {
        /* A status request tells whether the password was right, so guessing must be slow. */
        char peer[ADDRESS_SIZE_MAX];
        io_stream_peer(connection->stream, peer);
        (void)guesses_add(&node->front->redis->guesses, peer, shared_now_ms(&node->shared));
    }
}

bool login_try(struct client_connection *connection, struct slice name, struct slice password)
{
    const struct accounts *accounts = login_accounts(connection);
    login_update(connection->node);
    if (!accounts_accept(accounts, name, password)) {
        return false;
    }
    /* At the HTTP port each request is a login: Prometheus sends one all the time. */
    if (!connection->front->is_http) {
        login_record(connection, name, true);
    }
    forget_unconfirmed(connection);
    log_in_as(connection, accounts_find(accounts, name));
    if (connection->has_logged_in && may_have_old_users(connection->node)) {
        keep_unconfirmed(connection, name, password);
    }
    return true;
}

void login_note_wrong(struct client_connection *connection, struct slice name)
{
    struct kvapp_node *node = connection->node;
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    const unsigned count =
        guesses_add(&node->front->redis->guesses, peer, shared_now_ms(&node->shared));
    TRACE(&node->trace, TRACE_WARN,
          "a client at %s sent a wrong user name or password; this address has sent %u lately%s",
          peer, count, login_delay_ms(connection) > 0 ? ", so all logins from there are slow" : "");
    login_record(connection, name, false);
}

uint64_t login_delay_ms(const struct client_connection *connection)
{
    const struct kvapp_node *node = connection->node;
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    return guesses_delay_ms(&node->front->redis->guesses, peer, shared_now_ms(&node->shared));
}
