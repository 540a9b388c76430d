/*
 * Authentication and authorization of Redis clients: AUTH, HELLO, and the ACL check of each
 * request.
 */
#include "server/logins/login.h"

#include "redis/execute.h"
#include "redis/pubsub/pubsub.h"
#include "server/connections/front.h"
#include "server/logins/whole_state.h"
#include "store/users/key_rules.h"

#include <stdio.h>

/* ---- what is not allowed ---- */

static void note_refusal(struct client_connection *connection, const char *reason,
                         struct slice object, struct slice username)
{
    const struct redis_connection *redis = redis_of(connection);
    struct buf client = {0};
    client_describe(connection, &client);
    const struct acl_event event = {
        .reason = reason,
        .context =
            redis->mode == REDIS_MODE_MULTI || redis->is_executing_local ? "multi" : "toplevel",
        .object = object,
        .username = username,
        .client = buf_slice(&client),
    };
    acl_log_add(&connection->front->users->acl_log, &event, io_wall_ms(connection->front->io));
    buf_done(&client);
}

void login_note_denial(struct client_connection *connection, const char *missing,
                       struct slice object)
{
    note_refusal(connection, missing, object, slice_of_string(connection->account->name));
    audit_refusal(connection, missing, object);
}

/* Finds user and password in an AUTH or HELLO. */
static bool find_credentials(const struct command_row *row, const struct resp_request *request,
                             struct slice *ret_name, struct slice *ret_password)
{
    size_t place = redis_id(row) == REDIS_AUTH ? 1 : 2;
    while (redis_id(row) == REDIS_HELLO && place < request->count &&
           !argument_is(request, place, "auth")) {
        place++;
    }
    place += redis_id(row) == REDIS_HELLO;
    if (place + 2 <= request->count) {
        *ret_name = request->arguments[place];
        *ret_password = request->arguments[place + 1];
        return true;
    }
    *ret_name = slice_of_string(user_default_name);
    *ret_password = request->arguments[request->count - 1];
    return redis_id(row) == REDIS_AUTH;
}

static bool is_login(const struct command_row *row, const struct resp_request *request)
{
    struct slice name;
    struct slice password;
    return (redis_id(row) == REDIS_AUTH || redis_id(row) == REDIS_HELLO) &&
           find_credentials(row, request, &name, &password);
}

/* Whether the command makes the connection listen to others, or publishes. */
static bool is_about_messages(const struct command_row *row)
{
    return (row->flags & ROW_PUBSUB) != 0 || strcmp(row->name, "client|tracking") == 0;
}

/* Whether only the present users can tell if the request is allowed, and this server does not know
 * them yet. Without a leader, it goes by the users that it had before its start. */
static bool must_know_users(const struct client_connection *connection,
                            const struct command_row *row, const struct resp_request *request)
{
    if (is_login(row, request)) {
        return !login_knows_users(connection);
    }
    /* Commands for the store wait later: may_use_batch. */
    const bool is_risky =
        ((row->flags & ROW_ADMIN) != 0 && !redis_needs_store(row)) || is_about_messages(row);
    return is_risky && !login_is_certain(connection) &&
           (view_leader(connection->front->node) != 0 || !login_knows_users(connection));
}

/* Whether the request waits for newer users. Logins and subscriptions also wait for the first
 * leader after a start, so that they miss no new password and no message. */
static bool waits_for_users(const struct client_connection *connection,
                            const struct command_row *row, const struct resp_request *request)
{
    const struct front *front = connection->front;
    if (login_accounts(connection)->is_certain) {
        return false;
    }
    const bool needs_them = must_know_users(connection, row, request) || is_login(row, request) ||
                            is_about_messages(row);
    return view_freshness(front->node).delays_status || (needs_them && login_awaits_users(front));
}

bool login_put_denial(const struct client_connection *connection, const char *prefix,
                      const struct resp_writer *writer)
{
    if (!login_denial_is_final(connection->front)) {
        return WITH_ERROR(false, writer, "%sCLUSTERDOWN %s", prefix,
                          login_why_not_ready(connection->front));
    }
    return WITH_ERROR(false, writer, "%sDENIED " PROTECTED_MODE_DENIAL, prefix);
}

/* Whether a connection with limits may make the request. If not, appends the error. */
static bool is_allowed(struct client_connection *connection, const struct command_row *row,
                       const struct resp_request *request, const struct resp_writer *writer)
{
    if (must_know_users(connection, row, request)) {
        resp_error(writer, "CLUSTERDOWN %s", login_why_not_ready(connection->front));
        /* Libraries subscribe again after a lost connection, but not after an error. */
        redis_of(connection)->is_ending |= is_about_messages(row);
        return false;
    }
    const char *abort =
        redis_id(row) == REDIS_EXEC ? "EXECABORT Transaction discarded because of: " : "";
    if (login_is_denied(connection) && (row->flags & ROW_NO_AUTH) == 0) {
        return login_put_denial(connection, abort, writer);
    }
    if (login_is_missing(connection) && (row->flags & ROW_NO_AUTH) == 0) {
        return WITH_ERROR(false, writer, "%sNOAUTH Authentication required.", abort);
    }
    size_t place;
    const struct account *account = connection->account;
    const enum access_result result =
        accounts_check(login_accounts(connection), account, row, request, &place);
    if (result == USER_MAY) {
        return true;
    }
    const char *missing = access_missing(result);
    const struct slice object =
        result == USER_LACKS_COMMAND ? slice_of_string(row->name) : request->arguments[place];
    if (view_is_redis_8(connection->front->node)) {
        char prefix[64];
        (void)snprintf(prefix, sizeof prefix, "%sNOPERM", abort);
        account_put_denial(account, row, result, prefix, writer);
    } else if (result == USER_LACKS_COMMAND) {
        resp_error(writer, "%sNOPERM this user has no permissions to run the '%s' command", abort,
                   row->name);
    } else {
        resp_error(writer,
                   "%sNOPERM this user has no permissions to access one of the %ss used as "
                   "arguments",
                   abort, missing);
    }
    login_note_denial(connection, missing, object);
    return false;
}

/* Whether the command only describes the server or the connection, or ends something. */
static bool is_diagnostic(const struct command_row *row)
{
    static const char *const names[] = {
        "acl|whoami",    "auth",           "client|getname", "client|id",    "client|info",
        "client|reply",  "client|setinfo", "client|setname", "discard",      "echo",
        "function|kill", "hello",          "kv.guest",       "info",         "multi",
        "ping",          "punsubscribe",   "quit",           "replconf",     "reset",
        "role",          "script|kill",    "select",         "sunsubscribe", "time",
        "unsubscribe",   "unwatch",        "wait",           "waitaof"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(row->name, names[i]) == 0) {
            return true;
        }
    }
    const struct slice name = slice_of_string(row->name);
    return slice_has_prefix(name, slice_of_string("command")) ||
           slice_has_prefix(name, slice_of_string("sentinel|")) ||
           (strcmp(row->group, "cluster") == 0 && !redis_needs_store(row));
}

/* Whether only this server's rules decide on the command. */
static bool is_decided_here(const struct front *front, const struct command_row *row)
{
    return redis_needs_store(row) ? rules_are_of_older_shard(front) : !is_diagnostic(row);
}

/* Whether the request must not run while the rules are not current. An administrator may log in, in
 * order to diagnose the server. That login is checked again later. */
static bool needs_current_rules(const struct handler_call *call)
{
    struct slice name;
    struct slice password;
    if (is_login(call->row, call->request)) {
        (void)find_credentials(call->row, call->request, &name, &password);
        const struct account *account = accounts_find(login_accounts(call->connection), name);
        return account == NULL || account->admin_kind == ADMIN_KIND_NONE;
    }
    if (redis_id(call->row) != REDIS_EXEC) {
        return is_decided_here(call->front, call->row);
    }
    const struct pipeline_batch *queued = &call->redis->transaction.queued;
    for (size_t i = 0; i < pipeline_batch_count(queued); i++) {
        if (is_decided_here(call->front, pipeline_batch_requests(queued)[i].form.row)) {
            return true;
        }
    }
    return false;
}

static enum redis_taken refuse_old_rules(const struct handler_call *call)
{
    call->redis->is_ending |= is_about_messages(call->row); /* as in is_allowed */
    return WITH_ERROR(
        REDIS_REJECTED, call->writer, "%sCLUSTERDOWN %s",
        redis_id(call->row) == REDIS_EXEC ? "EXECABORT Transaction discarded because of: " : "",
        old_rules_sentence);
}

static enum redis_taken check(struct handler_call *call)
{
    static const struct redis_wait one_turn = {.is_over = redis_wait_is_due,
                                               .end = redis_mark_ready};
    struct client_connection *connection = call->connection;
    const bool lacks_rules = !rules_are_current(call->front) && needs_current_rules(call);
    const struct pubsub_client *subscriber = call->redis->pubsub;
    /* A reply, even to PING, must not overtake the messages that wait for the rules. */
    if ((lacks_rules && !rules_are_overdue(call->front)) ||
        (subscriber != NULL && subscriber->awaits_rules) ||
        (connection->limits != NULL && waits_for_users(connection, call->row, call->request))) {
        return redis_delay(connection, &one_turn, front_now_ms(call->front) + 1);
    }
    if (connection->limits != NULL &&
        !is_allowed(connection, call->row, call->request, call->writer)) {
        return REDIS_REJECTED;
    }
    if (lacks_rules) {
        return refuse_old_rules(call);
    }
    if (whole_state_needs_login(connection) &&
        whole_state_is_exposed_by(call->front, call->row, call->request->arguments,
                                  call->request->count)) {
        login_note_denial(connection, "command", slice_of_string(call->row->name));
        return WITH_ERROR(REDIS_REJECTED, call->writer, "NOPERM %s", whole_state_login_sentence);
    }
    return REDIS_NOT_HANDLED;
}

/* ---- rights that change while a request is on its way ---- */

/* Whether the request's call carries key rules that may allow more than the user's current ones. */
static bool has_old_key_rules(const struct client_connection *connection,
                              const struct reply_form *form, const struct resp_request *request)
{
    if ((form->row->traits & USES_USER) == 0) {
        return false;
    }
    const int64_t digest =
        key_rules_digest(login_accounts(connection), connection->account, form->row, request);
    return digest != 0 && digest != form->number;
}

/* Checks a request of the batch again, with those that were queued for it. Appends the error. */
static void check_again(struct client_connection *connection, const struct redis_request *request,
                        struct buf *error)
{
    const struct resp_writer writer = {.out = error, .version = 2};
    const struct account *account = connection->account;
    struct resp_decoder decoder = {0};
    if (accounts_find(login_accounts(connection), slice_of_string(account->name)) != account) {
        resp_error(&writer, "NOAUTH Authentication required."); /* The connection is ending. */
    }
    for (size_t i = 0; i <= request->queued_count && error->size == 0; i++) {
        if (connection->limits != NULL) {
            const struct resp_request arguments =
                pipeline_batch_arguments(&redis_of(connection)->batch, &request[i], &decoder);
            if (is_allowed(connection, redis_find(redis_index_of(connection->front), &arguments),
                           &arguments, &writer) &&
                has_old_key_rules(connection, &request[i].form, &arguments)) {
                resp_error(&writer, "TRYAGAIN the user's permissions changed during the request");
            }
        }
    }
    resp_decoder_done(&decoder);
}

/* Answers the requests for the store that the user may not make any more. Returns their number. */
static size_t reject_forbidden(struct client_connection *connection)
{
    struct pipeline_batch *batch = &redis_of(connection)->batch;
    struct redis_request *requests = pipeline_batch_requests(batch);
    size_t count = 0;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch);
         i += 1 + requests[i].queued_count) {
        struct buf error = {0};
        struct buf aborted = {0};
        if (requests[i].form.count > 0) {
            check_again(connection, &requests[i], &error);
        }
        if (error.size > 0) {
            transaction_put_aborted(buf_slice(&error),
                                    &(struct resp_writer){.out = &aborted, .version = 2});
            const bool needs_prefix = requests[i].kind == REPLY_EXEC && error.data[1] != 'E';
            redis_of(connection)->transaction.has_failed_watch |= requests[i].kind == REPLY_WATCH;
            pipeline_batch_answer(batch, i, buf_slice(needs_prefix ? &aborted : &error));
            requests[i].is_rejected = true;
            count++;
        }
        buf_done(&error);
        buf_done(&aborted);
    }
    pipeline_batch_tidy(batch);
    return count;
}

/* The store executes only what the present users allow. A read has waited for them, so it is
 * checked again before its reply. cluster/propose/user_changes.h has the rest. */
static bool may_use_batch(struct client_connection *connection)
{
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    login_update(front);
    const bool is_certain = connection->limits == NULL || login_is_certain(connection);
    redis->sent.obstacle =
        is_certain || view_leader(front->node) == 0 ? NULL : login_why_not_ready(front);
    if (!is_certain || (view_is_leader(front->node) &&
                        (redis->batch.traits & (TRAIT_WRITES | TRAIT_ON_FORK)) != 0 &&
                        !user_changes_are_known(front->node, login_accounts(connection)->digest))) {
        redis_wait_for_leader(connection);
        return false;
    }
    const bool has_old_rights = redis->batch.has_old_rights;
    redis->batch.has_old_rights = false;
    return !has_old_rights || reject_forbidden(connection) == 0;
}

/* Ends the wait of a client that may not make its request any more, such as BLPOP. */
static void check_waiting(struct client_connection *connection)
{
    struct buf error = {0};
    if (connection->caller.wait != 0) {
        redis_of(connection)->batch.has_old_rights = false;
        check_again(connection, pipeline_batch_requests(&redis_of(connection)->batch), &error);
    }
    if (error.size > 0) {
        /* Without "-" and the end of the line. */
        waits_forbid(&connection->caller, slice_of(error.data + 1, error.size - 3));
    }
    buf_done(&error);
}

void login_redis_renew(struct client_connection *connection, bool has_new_rules, bool is_gone)
{
    struct redis_connection *redis = redis_of(connection);
    redis->batch.has_old_rights = !pipeline_batch_is_empty(&redis->batch);
    if (is_gone || (has_new_rules && !hooks_may_listen(redis, connection->account))) {
        redis->is_ending = true;
        connection_end(connection);
    } else if (has_new_rules) {
        redis->transaction.has_new_rules = redis->mode == REDIS_MODE_MULTI;
        check_waiting(connection);
    }
}

static bool needs_checks(const struct redis_connection *redis)
{
    const struct client_connection *connection = redis->connection;
    return connection->limits != NULL || rules_are_of_older_shard(connection->front) ||
           whole_state_needs_login(connection);
}

const struct redis_hooks rights_hooks = {
    .step = login_update,
    .opened = login_reset,
    .reset = login_reset,
    .closed = login_close,
    .watches = needs_checks,
    .before = check,
    .may_use_batch = may_use_batch,
};

/* ---- logging in ---- */

bool login_with(struct client_connection *connection, const struct resp_request *request,
                struct slice name, struct slice password, const struct resp_writer *writer)
{
    if (login_try(connection, name, password)) {
        return !login_is_denied(connection) || login_put_denial(connection, "", writer);
    }
    login_note_wrong(connection, name);
    note_refusal(connection, "auth", request->arguments[0], name);
    return WITH_ERROR(false, writer,
                      "WRONGPASS invalid username-password pair or user is disabled.");
}

static void end_delay(struct client_connection *connection)
{
    redis_of(connection)->is_delay_over = true;
    redis_mark_ready(connection);
}

/* Adds a request that is executed when this server has every change that was answered before. */
static enum redis_taken take_after_read(struct redis_connection *redis)
{
    if (redis->batch.command_count > 0) {
        return REDIS_NEXT_BATCH; /* Its writes are executed by the leader. */
    }
    struct buf *commands = pipeline_batch_out(&redis->batch);
    const size_t before = commands->size;
    command_encode_into_batch(&command_barrier, commands);
    redis->request.kind = REPLY_LOCAL;
    redis->request.form.count = 1;
    redis->request.commands_size = (uint32_t)(commands->size - before);
    redis->batch.is_complete = true;
    return REDIS_TAKEN;
}

/* Takes the requests that need the present users, and those that log in. */
static enum redis_taken take(struct handler_call *call)
{
    static const struct redis_wait after_guesses = {.is_over = redis_wait_is_due, .end = end_delay};
    struct slice name;
    struct slice password;
    switch (redis_id(call->row)) {
    case REDIS_ACL_DRYRUN:
    case REDIS_ACL_GETUSER:
    case REDIS_ACL_LIST:
    case REDIS_ACL_USERS:
    case REDIS_FUNCTION_STATS:
        return take_after_read(call->redis);
    case REDIS_AUTH:
    case REDIS_HELLO:
    case REDIS_RESET:
        break;
    default:
        return REDIS_NOT_HANDLED;
    }
    if (call->redis->batch.command_count > 0) {
        /* The batch may be checked again, so it must have one user. The replies within its
         * transactions have the connection's version of the protocol. */
        return REDIS_NEXT_BATCH;
    }
    if (redis_id(call->row) == REDIS_RESET ||
        !find_credentials(call->row, call->request, &name, &password)) {
        return REDIS_NOT_HANDLED;
    }
    const uint64_t delay_ms = call->redis->is_delay_over ? 0 : login_delay_ms(call->connection);
    if (delay_ms > 0) {
        return redis_delay(call->connection, &after_guesses, front_now_ms(call->front) + delay_ms);
    }
    call->redis->is_delay_over = false;
    /* Perhaps this server has not heard of the user yet, or of a new password. */
    const bool follows = !view_is_leader(call->front->node) && view_leader(call->front->node) != 0;
    return follows || !accounts_accept(login_accounts(call->connection), name, password)
               ? take_after_read(call->redis)
               : REDIS_NOT_HANDLED;
}

const struct redis_hooks login_hooks = {.before = take};
