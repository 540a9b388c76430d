/*
 * Authentication and authorization of native clients. A native command needs the same permissions
 * as the equivalent Redis command, so one set of ACL rules applies to both.
 */
#include "server/logins/login_native.h"
#include "base/mutation.h"
#include "server/connections/front.h"
#include "server/logins/acl_rights.h"
#include "server/logins/login.h"
#include "server/logins/whole_state.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/command_table.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/records/backups.h"
#include "store/slots/records.h"
#include "wire/native_frames/admin.h"
#include "wire/native_frames/frame_reader.h"
#include "wire/native_frames/native.h"

#include <stdio.h>

/* ---- commands ---- */

/* A request as the rules see it, and why it is not allowed. */
struct tried {
    const struct client_connection *connection;
    struct access_request request;
    struct login_refusal *refusal;
    struct command_row missing_row; /* see find_row */
};

/* Notes a refusal for ACL LOG, whose reasons are those of Redis. */
static void note_refusal(const struct client_connection *connection, const char *reason,
                         struct slice name)
{
    struct front *front = connection->front;
    char peer[ADDRESS_SIZE_MAX];
    char client[ADDRESS_SIZE_MAX + 32];
    io_stream_peer(connection->stream, peer);
    const int size = snprintf(client, sizeof client, "addr=%s", peer);
    const struct acl_event event = {
        .reason = reason,
        .context = "toplevel",
        .object = name,
        .username = slice_of_string(connection->account->name),
        .client = slice_of(client, (size_t)size),
    };
    acl_log_add(&front->users->acl_log, &event, io_wall_ms(front->io));
}

/* `reason` is for ACL LOG; `what` stands before the name in the message. */
static bool refuse(const struct tried *tried, const char *reason, const char *what,
                   struct slice name)
{
    audit_refusal(tried->connection, what, name);
    note_refusal(tried->connection, reason, name);
    tried->refusal->status = KV_ERR_FORBIDDEN;
    (void)snprintf(tried->refusal->sentence, sizeof tried->refusal->sentence,
                   "the user %.64s has no permission for the %s '%.*s'",
                   tried->connection->account->name, what, name.size < 64 ? (int)name.size : 64,
                   name.size == 0 ? "" : (const char *)name.data);
    return false;
}

static enum access_result check_request(const struct tried *tried, size_t *ret_place)
{
    return user_check(tried->connection->account->user,
                      &login_accounts(tried->connection)->commands, &tried->request, ret_place);
}

static bool may(const struct tried *tried)
{
    size_t place;
    const enum access_result result = check_request(tried, &place);
    if (result == USER_MAY) {
        return true;
    }
    const char *missing = access_missing(result);
    return refuse(tried, missing, missing,
                  result == USER_LACKS_COMMAND ? slice_of_string(tried->request.row->name)
                                               : tried->request.arguments[place]);
}

static bool knows_prefix(const struct tried *tried, struct slice prefix, unsigned use)
{
    const struct accounts *accounts = login_accounts(tried->connection);
    return user_check_prefix(tried->connection->account->user, &accounts->commands, &tried->request,
                             prefix, use);
}

/* Whether the user may also use all keys with this prefix. */
static bool may_use_prefix(const struct tried *tried, struct slice prefix, unsigned use)
{
    return knows_prefix(tried, prefix, use) || refuse(tried, "key", "keys that begin with", prefix);
}

/* Refuses a client that has no login while etcd's authentication is on. */
static bool has_login(const struct tried *tried, const char *name)
{
    if (!whole_state_needs_login(tried->connection)) {
        return true;
    }
    (void)refuse(tried, "command", "command", slice_of_string(name));
    (void)snprintf(tried->refusal->sentence, sizeof tried->refusal->sentence, "%s",
                   whole_state_login_sentence);
    return false;
}

/* Whether the user may run a command without arguments. */
static bool may_run(struct tried *tried, const struct command_row *row)
{
    const struct slice word = slice_of_string(row->name);
    tried->request = (struct access_request){.row = row, .arguments = &word, .count = 1};
    return may(tried);
}

static bool may_back_up(struct tried *tried)
{
    static const struct command_row sync_row = {.name = "sync"}; /* Only Redis has it. */
    const struct client_connection *connection = tried->connection;
    return may_run(tried, &sync_row) && may_use_prefix(tried, slice_of(NULL, 0), KEY_READ) &&
           (whole_state_is_permitted(login_accounts(connection), connection->account) ||
            refuse(tried, "command", "command", slice_of_string("kv.backup")));
}

static bool may_call(struct tried *tried, const struct command *command)
{
    const struct command_row *row = call_row(command->number);
    struct buf words = {0};
    struct slice word = slice_of_string(row->name);
    struct reader arguments = reader_of(command->arguments);
    buf_append(&words, &word, sizeof word);
    while (arguments.left > 0) {
        word = reader_sized(&arguments);
        buf_append(&words, &word, sizeof word);
    }
    const struct resp_request request = {.arguments = (const struct slice *)words.data,
                                         .count = words.size / sizeof word};
    tried->request = (struct access_request){
        .row = row,
        .arguments = request.arguments,
        .count = request.count,
        .keys = redis_key_places(row, &request),
    };
    const bool is_allowed =
        may(tried) && (!whole_state_is_exposed_by(tried->connection->front, row, request.arguments,
                                                  request.count) ||
                       has_login(tried, row->name));
    buf_done(&words);
    return is_allowed;
}

/* A server without Redis lacks some rows. The rules still know their names. */
static const struct command_row *find_row(struct tried *tried, const char *name)
{
    const struct command_row *row =
        redis_find_name(tried->connection->front->users->index, slice_of_string(name));
    if (row != NULL) {
        return row;
    }
    (void)snprintf(tried->missing_row.name, sizeof tried->missing_row.name, "%s", name);
    return &tried->missing_row;
}

/* `command` has passed command_check, and is not a batch. */
static bool may_execute(struct tried *tried, const struct command *command)
{
    if (command_is_call(command->operation) && command->number == SHARDS_NUMBER) {
        return true; /* Any request for another shard's key returns the directory too. */
    }
    if (command_is_call(command->operation)) {
        return backups_is_number(command->number) ? may_back_up(tried) : may_call(tried, command);
    }
    const char *name = operation_redis_name(command);
    if (name == NULL) {
        return true; /* Sessions need no permission. */
    }
    struct slice words[3] = {{0}}; /* An operation has at most a key and a target. */
    struct command_keys named;
    size_t keys = 0;
    command_keys_begin_without_position(&named, command);
    while (keys < 2 && command_keys_next(&named, &words[1 + keys])) {
        keys++;
    }
    tried->request = (struct access_request){
        .row = find_row(tried, name),
        .arguments = words,
        .count = 1 + keys,
        .keys = {.ranges = {{.first = 1, .step = 1, .count = keys}}},
    };
    const unsigned use = operation_is_write(command->operation)            ? KEY_WRITE
                         : operation_has(command->operation, READS_VALUES) ? KEY_READ
                                                                           : 0;
    const bool uses_range = use != 0 && operation_has(command->operation, IS_RANGE);
    return may(tried) && (!uses_range || may_use_prefix(tried, command->prefix, use));
}

static bool may_execute_all(struct tried *tried, struct slice bytes)
{
    struct command command;
    if (command_decode(bytes, &command) != 0 || command_check(&command) != 0) {
        return true; /* The command will be refused. */
    }
    struct command_iterator commands = command_iterator_of(&command);
    for (struct command one; command_next(&commands, &one);) {
        if (!may_execute(tried, &one)) {
            return false;
        }
    }
    return true;
}

bool login_accepts_rules(struct client_connection *connection, const struct command *command,
                         char *ret_error, size_t error_size)
{
    char text[ACL_ERROR_SIZE];
    struct reader arguments = reader_of(command->arguments);
    (void)reader_sized(&arguments); /* the word SETUSER */
    const struct slice name = reader_sized(&arguments);
    const bool is_right =
        acl_check_rules(connection, name, slice_of(arguments.at, arguments.left), text);
    if (!is_right) {
        (void)snprintf(ret_error, error_size, "%s", text);
    }
    return is_right;
}

/* ---- requests of operators ---- */

static bool may_administer(struct tried *tried, const struct admin_request *admin)
{
    bool gives_state = false; /* to another address */
    for (size_t i = 0; admin->verb == ADMIN_CHANGE && i < admin->edit_count; i++) {
        const enum edit_operation operation = admin->edits[i].operation;
        gives_state = gives_state || (operation != EDIT_PROMOTE && operation != EDIT_REMOVE);
    }
    return admin->verb == ADMIN_LIST || admin->verb == ADMIN_HEALTH ||
           (may_run(tried, find_row(tried, "config|set")) &&
            (!gives_state || has_login(tried, "config|set")));
}

static bool may_send(struct tried *tried, const struct frame *frame)
{
    struct client_request request;
    struct read_request read;
    struct admin_request admin;
    struct config_request config;
    switch (frame->type) {
    case FRAME_CLIENT_REQUEST:
        return client_request_decode(frame->payload, &request) != 0 ||
               may_execute_all(tried, request.command);
    case FRAME_READ_REQUEST:
    case FRAME_TRACE_REQUEST:
        return read_request_decode(frame->payload, &read) != 0 ||
               may_execute_all(tried, read.command);
    case FRAME_ADMIN_REQUEST:
        return admin_request_decode(frame->payload, &admin) != 0 || may_administer(tried, &admin);
    case FRAME_CONFIG_REQUEST:
        return config_request_decode(frame->payload, &config) != 0 ||
               may_run(tried,
                       find_row(tried, config.verb == CONFIG_LIST || config.verb == CONFIG_LIST_ALL
                                           ? "config|get"
                                           : "config|set"));
    case FRAME_BACKUP_REQUEST:
    case FRAME_LOG_REQUEST:
        return may_back_up(tried) && has_login(tried, "kv.backup");
    case FRAME_ACTIVITY_REQUEST:
        return may_run(tried, find_row(tried, "info")) &&
               may_use_prefix(tried, slice_of(NULL, 0), KEY_READ);
    default:
        return true;
    }
}

/* Whether a client may send the frame even to a server that does not know the present users yet. A
 * held server cannot learn them before the entry is voided, so it goes by those before the entry.
 */
static bool is_harmless(const struct front *front, const struct frame *frame)
{
    struct admin_request admin;
    return frame->type == FRAME_STATUS_REQUEST ||
           (frame->type == FRAME_ADMIN_REQUEST &&
            admin_request_decode(frame->payload, &admin) == 0 &&
            (admin.verb == ADMIN_LIST || admin.verb == ADMIN_HEALTH ||
             (admin.verb == ADMIN_VOID && view_of(front->node).is_held)));
}

static bool is_allowed_diagnosis(const struct client_connection *connection,
                                 const struct frame *frame)
{
    struct admin_request admin;
    return login_may_diagnose(connection) &&
           (frame->type == FRAME_STATUS_REQUEST ||
            (frame->type == FRAME_ADMIN_REQUEST &&
             admin_request_decode(frame->payload, &admin) == 0 &&
             (admin.verb == ADMIN_LIST || admin.verb == ADMIN_HEALTH)));
}

/* A witness cannot check permissions, so it only reports its own status and health. */
static bool is_for_witness(const struct frame *frame)
{
    struct admin_request admin;
    return frame->type == FRAME_STATUS_REQUEST ||
           (frame->type == FRAME_ADMIN_REQUEST &&
            admin_request_decode(frame->payload, &admin) == 0 && admin.verb == ADMIN_HEALTH) ||
           ((frame->type == FRAME_READ_REQUEST || frame->type == FRAME_CLIENT_REQUEST) &&
            MUTATION(witness_serves_reads));
}

static bool needs_newer_users(const struct client_connection *connection, const struct frame *frame)
{
    const struct front *front = connection->front;
    if (!login_knows_users(connection)) {
        /* A login that the old users refuse may be right. */
        return !is_harmless(front, frame) ||
               (connection->unconfirmed != NULL && login_is_missing(connection) &&
                !is_allowed_diagnosis(connection, frame));
    }
    return !login_is_certain(connection) && view_leader(front->node) != 0 &&
           !is_harmless(front, frame);
}

/* Whether only this server's rules decide on a command. */
static bool is_decided_here(const struct front *front, struct slice bytes, enum kvapp_reads reads)
{
    struct command command;
    if (command_decode(bytes, &command) != 0 ||
        (command_is_call(command.operation) && command.number == SHARDS_NUMBER)) {
        return false;
    }
    reads = reads == KVAPP_READS_DEFAULT ? front->options->reads : reads;
    return rules_are_of_older_shard(front) ||
           (operation_is_write(command.operation) ? view_is_leader(front->node)
                                                  : reads == KVAPP_READS_STALE);
}

static bool needs_current_rules(const struct front *front, const struct frame *frame)
{
    struct client_request request;
    struct read_request read;
    struct config_request config;
    switch (frame->type) {
    case FRAME_CLIENT_REQUEST:
        return client_request_decode(frame->payload, &request) == 0 &&
               is_decided_here(front, request.command, KVAPP_READS_DEFAULT);
    case FRAME_READ_REQUEST:
    case FRAME_TRACE_REQUEST:
        return read_request_decode(frame->payload, &read) == 0 &&
               is_decided_here(front, read.command, read.reads);
    case FRAME_CONFIG_REQUEST: /* The options may explain why there is no quorum. */
        return config_request_decode(frame->payload, &config) == 0 && config.verb != CONFIG_LIST &&
               config.verb != CONFIG_LIST_ALL;
    case FRAME_BACKUP_REQUEST: /* It begins with a linearizable read. */
        return rules_are_of_older_shard(front);
    default:
        return !is_harmless(front, frame);
    }
}

/* The leader checks the permissions itself, and the client may know no other server. */
static bool may_redirect(const struct front *front, const struct frame *frame)
{
    return frame->type == FRAME_CLIENT_REQUEST && view_leader(front->node) != front->config->id &&
           view_leader_address(front->node) != NULL;
}

static void retry_soon(struct client_connection *connection)
{
    connection->login_due_ms = front_now_ms(connection->front) + 1;
}

int login_check_frame(struct client_connection *connection, const struct frame *frame,
                      struct login_refusal *ret_refusal)
{
    struct front *front = connection->front;
    struct reader payload = reader_of(frame->payload);
    struct tried tried = {.connection = connection, .refusal = ret_refusal};
    if (frame->type == FRAME_LOGIN_REQUEST) {
        return 0;
    }
    *ret_refusal = (struct login_refusal){.request_id = reader_u64(&payload)}; /* It comes first. */
    if (front->config->is_witness) {
        ret_refusal->status = is_for_witness(frame) ? 0 : KV_ERR_NOT_LEADER;
        return ret_refusal->status;
    }
    connection->login_due_ms = 0;
    const bool is_uncertain = needs_newer_users(connection, frame);
    const bool lacks_rules = !is_uncertain && !rules_are_current(front) &&
                             !login_is_missing(connection) && needs_current_rules(front, frame);
    if (view_freshness(front->node).delays_status || (is_uncertain && login_awaits_users(front)) ||
        (lacks_rules && view_leader(front->node) != 0 && !rules_are_overdue(front))) {
        retry_soon(connection);
        return FRAME_READER_RETRY;
    }
    if ((is_uncertain || lacks_rules) && may_redirect(front, frame)) {
        ret_refusal->status = KV_ERR_NOT_LEADER;
    } else if (is_uncertain || lacks_rules) {
        ret_refusal->status = KV_ERR_NO_LEADER; /* The client asks another server. */
        (void)snprintf(ret_refusal->sentence, sizeof ret_refusal->sentence, "%s",
                       is_uncertain ? login_why_not_ready(front) : old_rules_sentence);
    } else if (is_allowed_diagnosis(connection, frame)) {
        ret_refusal->status = 0;
    } else if (login_is_denied(connection)) {
        const bool is_final = login_denial_is_final(front);
        ret_refusal->status = is_final ? KV_ERR_LOGIN : KV_ERR_NO_LEADER;
        (void)snprintf(ret_refusal->sentence, sizeof ret_refusal->sentence, "%s",
                       is_final ? PROTECTED_MODE_DENIAL : login_why_not_ready(front));
    } else if (login_is_missing(connection)) {
        const char *certified = io_tls_peer(connection->stream);
        ret_refusal->status = KV_ERR_LOGIN;
        (void)snprintf(ret_refusal->sentence, sizeof ret_refusal->sentence, "%s%.64s",
                       certified[0] == '\0'
                           ? "this cluster requires a password"
                           : "the certificate is that of a user who may not log in, or does not "
                             "exist: ",
                       certified);
    } else {
        (void)may_send(&tried, frame);
    }
    return ret_refusal->status;
}

bool login_may_run_info(const struct client_connection *connection)
{
    const struct slice info = slice_of_string("info");
    struct tried tried = {.connection = connection, .request = {.arguments = &info, .count = 1}};
    size_t place;
    tried.request.row = find_row(&tried, "info");
    return !connection->front->config->is_witness && check_request(&tried, &place) == USER_MAY;
}

void login_hide_incarnations(const struct client_connection *connection,
                             struct admin_response *response)
{
    const struct accounts *accounts = login_accounts(connection);
    if (connection->limits == NULL ||
        (!login_is_missing(connection) &&
         acl_rights_of_account(accounts, connection->account).may_back_up)) {
        return;
    }
    for (size_t i = 0; i < response->membership.count; i++) {
        struct raft_member *member = &response->membership.members[i];
        member->incarnation = member->incarnation != 0;
    }
}

bool login_has_old_rights(struct client_connection *connection, const struct request *request)
{
    login_update(connection->front);
    return connection->user_changed_us != 0 && connection->user_changed_us >= request->started_us;
}

/* ---- logging in ---- */

/* Takes a login while the users are not known. An error would make the client give up, without
 * asking for the status or trying another server. So the reply is an empty name. */
static bool log_in_early(struct client_connection *connection, struct slice user,
                         struct slice password, const char **ret_name)
{
    const struct front *front = connection->front;
    const uint64_t delay_ms = login_delay_ms(connection);
    if (view_freshness(front->node).delays_status ||
        (view_leader(front->node) != 0 && !login_discovery_is_late(front))) {
        retry_soon(connection);
        return false;
    }
    if (delay_ms > 0 && connection->login_due_ms == 0) {
        connection->login_due_ms = front_now_ms(front) + delay_ms;
        return false;
    }
    connection->login_due_ms = 0;
    if (user.size > 0) {
        login_defer(connection, user, password);
    }
    *ret_name = "";
    return true;
}

/* See struct native_logins. After earlier wrong passwords, checks the password only when the delay
 * is over. Otherwise checks it at once, and a wrong one again after LOGIN_SECOND_LOOK_MS. */
bool login_native(struct client_connection *connection, struct slice user, struct slice password,
                  const char **ret_name)
{
    const uint64_t now_ms = front_now_ms(connection->front);
    const bool is_delay_over = connection->login_due_ms != 0 && now_ms >= connection->login_due_ms;
    const bool only_asks = user.size == 0;
    if (connection->front->config->is_witness) {
        /* The empty name grants nothing. Native clients cannot follow a redirect of a login. */
        *ret_name = connection->port->is_http ? NULL : "";
        return true;
    }
    if (!login_knows_users(connection) && !connection->port->is_http) {
        return log_in_early(connection, user, password, ret_name);
    }
    if (only_asks) {
        connection->login_due_ms = 0;
        /* A denied client hears the reason in the reply to its next request. */
        *ret_name = login_is_denied(connection)    ? ""
                    : login_is_missing(connection) ? NULL
                                                   : connection->account->name;
        return true;
    }
    const uint64_t delay_ms = is_delay_over ? 0 : login_delay_ms(connection);
    if (delay_ms == 0 && login_try(connection, user, password)) {
        connection->login_due_ms = 0;
        *ret_name = login_is_denied(connection) ? "" : connection->account->name;
        return true;
    }
    if (!is_delay_over) {
        connection->login_due_ms = now_ms + (delay_ms == 0 ? LOGIN_SECOND_LOOK_MS : delay_ms);
        return false;
    }
    connection->login_due_ms = 0;
    login_note_wrong(connection, user);
    *ret_name = NULL;
    return true;
}

/* ---- the HTTP port ---- */

/* Each request is that of a new client, since a proxy may send those of several users on one
 * connection. */
int login_may_watch(struct client_connection *connection, struct account *account,
                    struct slice user, struct slice password, bool keys)
{
    const struct slice info = slice_of_string("info");
    const struct slice all_keys = {0};
    struct login_refusal refusal;
    struct tried tried = {
        .connection = connection,
        .request = {.arguments = &info, .count = 1},
        .refusal = &refusal,
    };
    tried.request.row = find_row(&tried, "info");
    const char *name;
    size_t place;
    /* Without a state, the page itself says that the server is loading. */
    const bool is_early =
        keys && view_keys(connection->front->node) != NULL && !login_knows_users(connection);
    if (view_freshness(connection->front->node).delays_status ||
        (is_early && login_awaits_users(connection->front))) {
        retry_soon(connection);
        return FRAME_READER_RETRY;
    }
    if (is_early || (keys && !rules_are_current(connection->front))) {
        return KV_ERR_NO_LEADER;
    }
    login_reset(connection);
    if (!keys && login_may_diagnose(connection) && check_request(&tried, &place) == USER_MAY) {
        return 0;
    }
    /* `kvapp console --user` may have the administrator's certificate. */
    const bool names_user = connection->is_tunnel && user.size > 0;
    if (!names_user && !login_is_missing(connection) && check_request(&tried, &place) == USER_MAY &&
        (!keys || knows_prefix(&tried, all_keys, KEY_READ))) {
        return 0;
    }
    if (account != NULL) {
        login_as(connection, account);
    } else if (user.size == 0) {
        return connection->has_logged_in ? KV_ERR_FORBIDDEN : KV_ERR_LOGIN;
    } else if (!login_native(connection, user, password, &name)) {
        return FRAME_READER_RETRY;
    } else if (name == NULL) {
        return KV_ERR_LOGIN;
    }
    if (login_is_denied(connection)) {
        return KV_ERR_LOGIN;
    }
    const bool is_allowed = may(&tried) && (!keys || may_use_prefix(&tried, all_keys, KEY_READ));
    return is_allowed ? 0 : KV_ERR_FORBIDDEN;
}
