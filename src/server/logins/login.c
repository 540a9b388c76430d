#include "server/logins/login.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/peers/messages.h"
#include "io/tls.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/logins/current_rules.h"
#include "store/commands/call.h"
#include "store/commands/command_table.h"
#include "store/records/users.h"

#include <stdio.h>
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
    return &connection->front->users->accounts;
}

/* ---- the user of a connection ---- */

bool login_denies(const struct front *front, bool is_remote, const struct account *account)
{
    return is_remote && front->options->protected_mode && user_is_open(account->user);
}

bool login_is_denied(const struct client_connection *connection)
{
    return !connection->has_logged_in &&
           login_denies(connection->front, connection->is_remote, connection->account);
}

bool login_denial_is_final(const struct front *front)
{
    return front->users->accounts.is_certain && !front->users->is_upgrade_refused;
}

bool login_may_diagnose(const struct client_connection *connection)
{
    return login_is_denied(connection) && !login_accounts(connection)->is_certain;
}

bool login_is_missing(const struct client_connection *connection)
{
    /* A witness's empty state has an open `default` user, whatever the cluster's users are. */
    return connection->front->config->is_witness || login_is_denied(connection) ||
           (!connection->has_logged_in && !user_is_open(connection->account->user));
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

bool login_has_current_users(const struct kvapp_node *node)
{
    return front_of(node)->users->accounts.is_certain;
}

const char *login_why_not_ready(const struct front *front)
{
    if (view_leader(front->node) != 0) {
        return "this server has not caught up with the leader yet: use another server, or see "
               "`kvapp client health`";
    }
    if (view_of(front->node).is_recovered &&
        view_of_member(front->node, front->config->id).address == NULL) {
        return "this server has not joined the cluster yet: add it with `kvapp client member add`";
    }
    return "this server has no leader yet: it is waiting for a majority of the servers to start "
           "and connect";
}

bool login_discovery_is_late(const struct front *front)
{
    const uint64_t since_ms = front->users->discovery.since_ms;
    return since_ms != 0 && front_now_ms(front) - since_ms > DISCOVERY_MS;
}

bool login_awaits_users(const struct front *front)
{
    return view_lag(front->node).is_replay_awaited ||
           (view_leader(front->node) != 0 && !login_discovery_is_late(front));
}

static void forget_unconfirmed(struct client_connection *connection)
{
    free(connection->unconfirmed);
    connection->unconfirmed = NULL;
}

static void set_account(struct client_connection *connection, struct account *account)
{
    struct account *before = connection->account;
    if (before == NULL) {
        list_init(&connection->account_link);
    }
    list_remove(&connection->account_link);
    list_push(&account->connections, &connection->account_link);
    connection->account = account_ref(account);
    connection->user = account->name;
    account_unref(before);
    if (connection->port->is_http && connection->has_logged_in) {
        client_note_user(connection, slice_of_string(account->name));
    }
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
    if (connection->account != NULL) {
        list_remove(&connection->account_link);
    }
    account_unref(connection->account);
    connection->account = NULL;
    connection->user = NULL;
}

uint64_t login_user(const struct client_connection *connection)
{
    return connection->user == NULL
               ? 0
               : submit_user(connection->front->node, slice_of_string(connection->user));
}

static bool may_log_in_as(const struct client_connection *connection, const struct account *account)
{
    return !login_denies(connection->front, connection->is_remote, account) ||
           account == find_certified(connection);
}

void login_as(struct client_connection *connection, struct account *account)
{
    /* Nobody has checked a password of `default` while it has none. */
    const bool is_anonymous =
        account == accounts_default(login_accounts(connection)) && user_is_open(account->user);
    connection->has_logged_in = !is_anonymous && may_log_in_as(connection, account);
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
               login->time_ms < connection->front->users->discovery.confirmed_ms;
    }
    login->is_deferred = !login_knows_users(connection);
    if (is_right) {
        login_as(connection, account);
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
static void renew(struct client_connection *connection, bool were_known)
{
    if (connection->account == NULL || connection->stream == NULL || connection->closing) {
        return;
    }
    const bool is_reset = !were_known && connection->unconfirmed == NULL;
    if (is_reset) {
        login_reset(connection); /* Only known users can tell whether a certificate names one. */
    }
    const bool is_wrong = connection->unconfirmed != NULL && !check_login_again(connection);
    const struct account *before = connection->account;
    struct account *now = accounts_find(login_accounts(connection), slice_of_string(before->name));
    const bool has_changed = now != before;
    /* `default` cannot be deleted, but is stored only from its first change on. */
    const bool is_gone =
        is_wrong || now == NULL || (now->create != before->create && before->create != 0);
    if (has_changed) {
        connection->user_changed_us = io_now_us(connection->front->io);
    }
    if (is_gone) {
        connection_end(connection);
    } else {
        set_account(connection, now);
    }
    if (connection->protocol->user_changed != NULL &&
        (is_gone || is_reset || has_changed || !connection->has_logged_in)) {
        connection->protocol->user_changed(connection, is_reset || has_changed, is_gone);
    }
}

static void renew_all(struct front *front, bool were_known)
{
    const struct list *clients = &front->clients->connections;
    for (const struct list *at = clients->next; at != clients; at = at->next) {
        renew(CONTAINER_OF(at, struct client_connection, link), were_known);
    }
}

/* Protected mode was turned on or off. Ends the connections that it denies now. */
static void renew_protection(struct front *front)
{
    const struct list *clients = &front->clients->connections;
    for (const struct list *at = clients->next; at != clients; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection->account == NULL || connection->stream == NULL || connection->closing) {
            continue;
        }
        const bool is_denied = !may_log_in_as(connection, connection->account);
        connection->has_logged_in &= !is_denied;
        set_account(connection, connection->account);
        if (is_denied) {
            connection_end(connection);
        }
        if (is_denied && connection->protocol->user_changed != NULL) {
            connection->protocol->user_changed(connection, false, true);
        }
    }
}

static void renew_outdated(struct accounts *accounts)
{
    while (!list_empty(&accounts->outdated)) {
        renew(CONTAINER_OF(list_pop(&accounts->outdated), struct client_connection, account_link),
              true);
    }
}

void login_close_deleted(struct front *front)
{
    struct buf *deleted = &front->users->accounts.deleted;
    for (struct client_connection *connection = NULL;
         deleted->size > 0 &&
         (connection = client_index_next(&front->client_index, NULL, connection)) != NULL;) {
        struct reader names = reader_of(buf_slice(deleted));
        while (names.left > 0 && client_has_noted_users(connection) &&
               connection_is_open(connection)) {
            if (client_has_user(connection, reader_sized(&names))) {
                connection_abort(connection);
            }
        }
    }
    buf_done(deleted);
}

void login_disconnect(struct front *front, struct slice name)
{
    for (struct client_connection *connection = NULL;
         (connection = client_index_next(&front->client_index, NULL, connection)) != NULL;) {
        if (!client_has_user(connection, name)) {
            continue;
        }
        /* It may wait for the reply to this very command. */
        if (connection->account != NULL && connection->protocol->user_changed != NULL &&
            slice_equal(slice_of_string(connection->account->name), name)) {
            connection_end(connection);
            connection->protocol->user_changed(connection, false, true);
        } else {
            connection_abort(connection);
        }
    }
}

/* ---- the present users ---- */

/*
 * A server that has just started knows no users, or old ones, until it has caught up. It must not
 * let clients in by those. So it sends a linearizable read as soon as it knows a leader. The answer
 * means that its state has every change from before its start.
 *
 * If the server is far behind, because it receives a snapshot or its disk is full, that takes long.
 * So it also asks the leader for all users. If they equal those in the state here, clients can use
 * the server at once. That ends when a log entry changes the users in the state here. If they
 * differ, a new member refuses the clients that the leader would refuse.
 */
static void on_discovered(struct caller *caller, const struct request *request,
                          const struct result *result)
{
    struct user_discovery *discovery = &front_of(caller->node)->users->discovery;
    (void)request;
    discovery->is_asking = false;
    discovery->is_done = discovery->is_done || result->reply.status == 0;
    node_wake(caller->node);
}

static void on_leader_users(struct caller *caller, const struct request *request,
                            const struct result *result)
{
    struct front *front = front_of(caller->node);
    struct user_discovery *discovery = &front->users->discovery;
    (void)request;
    if (result->reply.status != 0 || view_map(front->node) == NULL) {
        return;
    }
    discovery->has_same_users = leader_users_match(front, result);
    discovery->same_digest = users_digest(kv_map(view_keys(front->node)));
    if (!discovery->has_same_users) {
        accounts_use_leader_users(&front->users->accounts, result->reply.data);
    }
    node_wake(front->node);
}

static void discover(struct front *front)
{
    struct user_discovery *discovery = &front->users->discovery;
    const uint64_t now_ms = front_now_ms(front);
    if (view_leader(front->node) == 0 || !view_is_serving(front->node) ||
        front->users->accounts.is_waiting) {
        return;
    }
    if (!discovery->is_asking) {
        discovery->is_asking = true;
        discovery->since_ms = discovery->since_ms == 0 ? now_ms : discovery->since_ms;
        submit_barrier(&discovery->caller, 0, false);
    }
    const bool is_new_member = front->config->join[0] != '\0' && front->users->accounts.digest == 0;
    if ((is_new_member || login_discovery_is_late(front)) && now_ms >= discovery->leader_ms &&
        !view_is_leader(front->node) && leader_users_ask(front, &discovery->leader_caller)) {
        discovery->leader_ms = now_ms + DISCOVERY_MS;
    }
}

void login_init(struct front *front)
{
    struct users *users = memory_new(1, sizeof *users);
    front->users = users;
    users->index = memory_new(1, sizeof *users->index);
    features_index_commands(users->index);
    users->was_protected = front->options->protected_mode;
    accounts_init(&users->accounts, users->index);
    caller_init(&users->discovery.caller, front->node, on_discovered);
    users->discovery.caller.is_maintenance = true;
    caller_init(&users->discovery.leader_caller, front->node, on_leader_users);
    certificates_init(front);
    current_rules_init(front);
}

void login_done(struct front *front)
{
    caller_done(&front->users->discovery.caller);
    caller_done(&front->users->discovery.leader_caller);
    certificates_done(front);
    current_rules_done(front);
    accounts_done(&front->users->accounts);
    acl_log_clear(&front->users->acl_log);
    free(front->users->index);
    free(front->users);
}

void login_update(struct front *front)
{
    if (kv_is_suspended(view_keys(front->node))) {
        current_rules_update(front);
        return; /* The users that are known are those before the present entry. */
    }
    struct users *users = front->users;
    const bool was_certain = users->accounts.is_certain;
    const bool was_known = users->accounts.is_known;
    if (!users->discovery.is_done) {
        discover(front);
    }
    const struct user_discovery *discovery = &users->discovery;
    const struct map *map = kv_map(view_keys(front->node));
    users->accounts.is_certain =
        discovery->is_done ||
        (discovery->has_same_users && discovery->same_digest == users_digest(map));
    users->accounts.is_known =
        users->accounts.is_certain || view_freshness(front->node).is_replayed;
    const bool has_changed = accounts_update(&users->accounts, map);
    /* Until the users are certain, a deferred login may be waiting for any of them. */
    if ((has_changed && !was_certain) || was_certain != users->accounts.is_certain ||
        was_known != users->accounts.is_known) {
        renew_all(front, was_known);
    } else if (has_changed) {
        renew_outdated(&users->accounts);
    }
    if (users->was_protected != front->options->protected_mode) {
        users->was_protected = front->options->protected_mode;
        renew_protection(front);
    }
    if (map != NULL) {
        users->has_etcd_auth = features_check_own_users(map);
    }
    current_rules_update(front);
    if (view_freshness(front->node).fresh_ms != UINT64_MAX && rules_are_current(front)) {
        users->discovery.confirmed_ms = view_freshness(front->node).fresh_ms;
    }
}

const struct accounts *login_present_accounts(struct front *front)
{
    login_update(front);
    return &front->users->accounts;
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
static bool may_have_old_users(const struct front *front)
{
    const uint64_t fresh_ms = view_freshness(front->node).fresh_ms;
    return view_leader(front->node) == 0 || fresh_ms == UINT64_MAX || !rules_are_current(front) ||
           front_now_ms(front) >
               fresh_ms + LAG_HEARTBEATS * (uint64_t)front->config->timing.heartbeat_ms;
}

static void keep_unconfirmed(struct client_connection *connection, struct slice name,
                             struct slice password)
{
    struct unconfirmed_login *login = memory_new(1, sizeof *login + name.size);
    login->time_ms = front_now_ms(connection->front);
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
    struct front *front = connection->front;
    keep_unconfirmed(connection, name, password);
    connection->unconfirmed->is_deferred = true;
    (void)check_login_again(connection);
    if (login_is_missing(connection) && !login_is_denied(connection)) {
        /* A status request tells whether the password was right, so guessing must be slow. */
        char peer[ADDRESS_SIZE_MAX];
        io_stream_peer(connection->stream, peer);
        (void)guesses_add(&front->users->guesses, peer, front_now_ms(front));
    }
}

bool login_try(struct client_connection *connection, struct slice name, struct slice password)
{
    const struct accounts *accounts = login_present_accounts(connection->front);
    if (!accounts_accept(accounts, name, password)) {
        return false;
    }
    struct account *account = accounts_find(accounts, name);
    /* At the HTTP port each request is a login: Prometheus sends one all the time. */
    if (!connection->port->is_http) {
        login_record(connection, name, may_log_in_as(connection, account));
    }
    forget_unconfirmed(connection);
    login_as(connection, account);
    if (connection->has_logged_in && may_have_old_users(connection->front)) {
        keep_unconfirmed(connection, name, password);
    }
    return true;
}

void login_note_wrong(struct client_connection *connection, struct slice name)
{
    struct front *front = connection->front;
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    const unsigned count = guesses_add(&front->users->guesses, peer, front_now_ms(front));
    TRACE(front->trace, TRACE_WARN,
          "a client at %s sent a wrong user name or password; recent failures from this address: "
          "%u%s",
          peer, count, login_delay_ms(connection) > 0 ? "; its logins are now delayed" : "");
    login_record(connection, name, false);
}

uint64_t login_delay_ms(const struct client_connection *connection)
{
    const struct front *front = connection->front;
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    return guesses_delay_ms(&front->users->guesses, peer, front_now_ms(front));
}

/* ---- rules ---- */

bool acl_check_rules(const struct client_connection *connection, struct slice name,
                     struct slice rules, char ret_text[ACL_ERROR_SIZE])
{
    if (rules.size > USER_RULES_SIZE_MAX) { /* Each rule is compared with all before it. */
        (void)snprintf(ret_text, ACL_ERROR_SIZE, "The user has too many rules");
        return false;
    }
    const struct accounts *accounts = login_present_accounts(connection->front);
    const struct account *account = accounts_find(accounts, name);
    struct user *user = account == NULL ? user_new() : user_copy(account->user);
    enum access_error first = ACCESS_OK;
    struct slice wrong = {0};
    bool is_certain = false;
    struct reader reader = reader_of(rules);
    while (reader.left > 0 && !is_certain) {
        const struct slice rule = reader_sized(&reader);
        const enum access_error error = user_apply(user, rule, &accounts->commands);
        is_certain = error != ACCESS_OK && error < ACCESS_HAS_ALL_KEYS;
        if (error != ACCESS_OK && first == ACCESS_OK) {
            first = error;
            wrong = rule;
        }
    }
    user_free(user);
    if (is_certain) {
        (void)snprintf(ret_text, ACL_ERROR_SIZE, "Error in ACL SETUSER modifier '%.*s': %s",
                       (int)wrong.size, (const char *)wrong.data, access_error_text(first));
    }
    return !is_certain;
}
