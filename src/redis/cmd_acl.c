/*
 * ACL: shows the users (accounts.h). ACL SETUSER and DELUSER are writes of the store
 * (store/records/users.c); the rules are prepared here before they are logged. ACL LOG is
 * local to this server.
 */
#include "server/connections/front.h"
#include "server/logins/login.h"

#include "base/amounts.h"
#include "base/number.h"
#include "redis/execute.h"

enum {
    PASSWORD_BITS_DEFAULT = 256,
    PASSWORD_BITS_MAX = 4096,
    LOG_COUNT_DEFAULT = 10,
};

static void put_text(const struct resp_writer *writer, struct buf *text)
{
    resp_bulk(writer, buf_slice(text));
    buf_clear(text);
}

/* ---- users ---- */

static void cmd_acl_list(const struct handler_call *call)
{
    const struct accounts *accounts = login_present_accounts(call->front);
    struct buf text = {0};
    resp_array(call->writer, accounts->count);
    for (size_t i = 0; i < accounts->count; i++) {
        buf_print(&text, "user %s ", accounts->all[i]->name);
        user_put_rules(accounts->all[i]->user, &accounts->commands, &text);
        put_text(call->writer, &text);
    }
    buf_done(&text);
}

static void cmd_acl_users(const struct handler_call *call)
{
    const struct accounts *accounts = login_present_accounts(call->front);
    resp_array(call->writer, accounts->count);
    for (size_t i = 0; i < accounts->count; i++) {
        resp_bulk_string(call->writer, accounts->all[i]->name);
    }
}

static void cmd_acl_whoami(const struct handler_call *call)
{
    resp_bulk_string(call->writer, call->connection->account->name);
}

/* Appends three pairs that describe a selector. */
static void put_selector(const struct selector *selector, const struct access_commands *commands,
                         const struct resp_writer *writer)
{
    struct buf text = {0};
    resp_bulk_string(writer, "commands");
    selector_put_commands(selector, commands, &text);
    put_text(writer, &text);
    resp_bulk_string(writer, "keys");
    buf_print(&text, selector->has_all_keys ? "~*" : "");
    selector_put_keys(selector, &text);
    put_text(writer, &text);
    resp_bulk_string(writer, "channels");
    buf_print(&text, selector->has_all_channels ? "&*" : "");
    selector_put_channels(selector, &text);
    put_text(writer, &text);
    buf_done(&text);
}

static void put_flags(const struct user *user, const struct resp_writer *writer)
{
    size_t count = 0;
    for (size_t i = 0; i < USER_FLAG_NAMES; i++) {
        count += user_flag_name(user, i) != NULL;
    }
    resp_set(writer, count);
    for (size_t i = 0; i < USER_FLAG_NAMES; i++) {
        if (user_flag_name(user, i) != NULL) {
            resp_bulk_string(writer, user_flag_name(user, i));
        }
    }
}

static void cmd_acl_getuser(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    const struct accounts *accounts = login_present_accounts(call->front);
    const struct account *account = accounts_find(accounts, call->request->arguments[2]);
    if (account == NULL) {
        resp_null(writer);
        return;
    }
    const struct user *user = account->user;
    resp_map(writer, 6);
    resp_bulk_string(writer, "flags");
    put_flags(user, writer);
    resp_bulk_string(writer, "passwords");
    resp_array(writer, user->passwords.size / PASSWORD_HASH_SIZE);
    for (size_t at = 0; at < user->passwords.size; at += PASSWORD_HASH_SIZE) {
        resp_bulk(writer, slice_of(user->passwords.data + at, PASSWORD_HASH_SIZE));
    }
    put_selector(&user->selectors[0], &accounts->commands, writer);
    resp_bulk_string(writer, "selectors");
    resp_array(writer, user->selector_count - 1);
    for (size_t i = 1; i < user->selector_count; i++) {
        resp_map(writer, 3);
        put_selector(&user->selectors[i], &accounts->commands, writer);
    }
}

/* ---- ACL DRYRUN ---- */

/* Finds the command that the request asks about, or appends an error. */
static const struct command_row *find_tried(const struct handler_call *call,
                                            const struct resp_request *tried)
{
    const struct command_row *row = redis_find(redis_index_of(call->front), tried);
    if (row == NULL) {
        return WITH_ERROR(NULL, call->writer, "ERR Command '%.*s' not found",
                          SLICE_ARGS(tried->arguments[0]));
    }
    if (!command_row_fits_arity(row, tried->count)) {
        return WITH_ERROR(NULL, call->writer, "ERR wrong number of arguments for '%s' command",
                          row->name);
    }
    return row;
}

static void cmd_acl_dryrun(const struct handler_call *call)
{
    const struct accounts *accounts = login_present_accounts(call->front);
    const struct slice name = call->request->arguments[2];
    const struct account *account = accounts_find(accounts, name);
    if (account == NULL) {
        resp_error(call->writer, "ERR User '%.*s' not found", SLICE_ARGS(name));
        return;
    }
    const struct resp_request tried = {.arguments = call->request->arguments + 3,
                                       .count = call->request->count - 3};
    const struct command_row *row = find_tried(call, &tried);
    if (row == NULL) {
        return;
    }
    size_t place;
    const enum access_result result = accounts_check(accounts, account, row, &tried, &place);
    if (result == USER_MAY) {
        resp_status(call->writer, "OK");
        return;
    }
    struct buf text = {0};
    if (call->writer->is_redis_8) {
        buf_print(&text, "User %s", account->name);
    } else {
        buf_print(&text, "This user");
    }
    if (result == USER_LACKS_COMMAND) {
        buf_print(&text, " has no permissions to run the '%s' command", row->name);
    } else {
        buf_print(&text, " has no permissions to access the '");
        buf_append_slice(&text, tried.arguments[place]);
        buf_print(&text, "' %s", access_missing(result));
    }
    put_text(call->writer, &text);
    buf_done(&text);
}

/* ---- ACL CAT, GENPASS, LOG ---- */

static void put_categories(const struct resp_writer *writer)
{
    size_t count = 0;
    while (access_category_name(count) != NULL) {
        count++;
    }
    resp_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        resp_bulk_string(writer, access_category_name(i));
    }
}

static bool is_listed(const struct access_commands *commands, size_t command, int category)
{
    return (commands->all[command].categories >> category & 1) != 0 &&
           commands->all[command].is_in_kvapp;
}

static void cmd_acl_cat(const struct handler_call *call)
{
    const struct access_commands *commands = &call->front->users->accounts.commands;
    if (call->request->count == 2) {
        put_categories(call->writer);
        return;
    }
    if (call->request->count > 3) {
        refuse_subcommand(call->request, "ACL", call->writer);
        return;
    }
    const struct slice name = call->request->arguments[2];
    const int category = access_category_named(name);
    if (category == ACCESS_NONE) {
        resp_error(call->writer, "ERR Unknown category '%.*s'",
                   name.size > 128 ? 128 : (int)name.size, (const char *)name.data);
        return;
    }
    size_t count = 0;
    for (size_t i = 0; i < commands->count; i++) {
        count += is_listed(commands, i, category);
    }
    resp_array(call->writer, count);
    for (size_t i = 0; i < commands->count; i++) {
        if (is_listed(commands, i, category)) {
            resp_bulk_string(call->writer, commands->all[i].name);
        }
    }
}

static void cmd_acl_genpass(const struct handler_call *call)
{
    int64_t bits = PASSWORD_BITS_DEFAULT;
    if (call->request->count > 3) {
        refuse_subcommand(call->request, "ACL", call->writer);
    } else if (call->request->count == 3 && !number_parse(call->request->arguments[2], &bits)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
    } else if (bits <= 0 || bits > PASSWORD_BITS_MAX) {
        resp_error(call->writer,
                   "ERR ACL GENPASS argument must be the number of bits for the output password, a "
                   "positive number up to %d",
                   PASSWORD_BITS_MAX);
    } else {
        struct buf digits = {0};
        for (int64_t left = (bits + 3) / 4; left > 0; left--) {
            buf_put_u8(&digits, (uint8_t)"0123456789abcdef"[io_random(call->front->io) % 16]);
        }
        put_text(call->writer, &digits);
        buf_done(&digits);
    }
}

/* Appends at most `count` entries, the newest first. */
static void put_log(const struct acl_log *log, size_t count, uint64_t now_ms,
                    const struct resp_writer *writer)
{
    count = count < log->count ? count : log->count;
    resp_array(writer, count);
    const struct acl_entry *entry = log->newest;
    for (size_t i = 0; i < count; i++, entry = entry->older) {
        resp_map(writer, writer->is_redis_8 ? 10 : 7);
        resp_field_integer(writer, "count", (int64_t)entry->count);
        resp_field_string(writer, "reason", entry->reason);
        resp_field_string(writer, "context", entry->context);
        resp_field(writer, "object", buf_slice(&entry->object));
        resp_field(writer, "username", buf_slice(&entry->username));
        resp_bulk_string(writer, "age-seconds");
        resp_double(writer, (double)(larger(now_ms, entry->time_ms) - entry->time_ms) / 1000);
        resp_field(writer, "client-info", buf_slice(&entry->client));
        if (writer->is_redis_8) {
            resp_field_integer(writer, "entry-id", (int64_t)entry->id);
            resp_field_integer(writer, "timestamp-created", (int64_t)entry->created_ms);
            resp_field_integer(writer, "timestamp-last-updated", (int64_t)entry->time_ms);
        }
    }
}

static void cmd_acl_log(const struct handler_call *call)
{
    struct acl_log *log = &call->front->users->acl_log;
    int64_t count = LOG_COUNT_DEFAULT;
    if (call->request->count > 3) {
        refuse_subcommand(call->request, "ACL", call->writer);
    } else if (argument_is(call->request, 2, "reset")) {
        acl_log_clear(log);
        resp_status(call->writer, "OK");
    } else if (call->request->count == 3 && !number_parse(call->request->arguments[2], &count)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
    } else {
        put_log(log, count < 0 ? 0 : (size_t)count, io_wall_ms(call->front->io), call->writer);
    }
}

/* ---- ACL SETUSER ---- */

bool acl_prepare(struct client_connection *connection, struct resp_request *request,
                 const struct resp_writer *writer)
{
    struct redis_server *server = connection->front->redis;
    const struct slice name = request->arguments[2];
    if (access_has_blanks(name)) {
        return WITH_ERROR(false, writer, "ERR Usernames can't contain spaces or null characters");
    }
    size_t open;
    buf_clear(&server->prepared);
    if (!user_prepare_rules(request->arguments + 3, request->count - 3, &server->prepared, &open)) {
        const struct slice rule = request->arguments[3 + open];
        return WITH_ERROR(false, writer,
                          "ERR Unmatched parenthesis in acl selector starting at '%.*s'.",
                          SLICE_ARGS(rule));
    }
    const struct slice rules = buf_slice(&server->prepared);
    char error[ACL_ERROR_SIZE];
    if (!acl_check_rules(connection, name, rules, error)) {
        redis_of(connection)->request.form.flags |=
            rules.size > USER_RULES_SIZE_MAX ? FORM_EXCEEDS_LIMIT : 0;
        return WITH_ERROR(false, writer, "ERR %s", error);
    }
    /* Who sets the first password of `default` need not log in again. */
    connection->has_logged_in = true;
    *request = redis_prepared_request(connection->front, request->arguments, 3, rules);
    return true;
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"
#define LIKE_ACL_LOAD                                                                              \
    .arity = 2, .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN, .complexity = "O(1)",            \
    .redis = HANDLER(.execute = cmd_ok)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("acl|cat"),
     .arity = -2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(N), N commands",
     .summary = "Lists the categories of commands, or the commands in one",
     .syntax = "[categoryname:string]",
     .redis = HANDLER(.execute = cmd_acl_cat)},
    {.name = WITH_DEFAULTS("acl|dryrun"),
     .arity = -4,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN,
     .since = "7.0.0",
     .complexity = "O(N), N rules",
     .summary = "Checks whether a user may execute a command, without executing it",
     .syntax = "username command:string [arg...]",
     .redis = HANDLER(.execute = cmd_acl_dryrun, .id = REDIS_ACL_DRYRUN)},
    {.name = WITH_DEFAULTS("acl|genpass"),
     .arity = -2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Generates a random password",
     .syntax = "[bits:integer]",
     .redis = HANDLER(.execute = cmd_acl_genpass)},
    {.name = WITH_DEFAULTS("acl|getuser"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN,
     .since = "6.0.0",
     .complexity = "O(N), N rules",
     .summary = "Returns the rules of a user",
     .syntax = "username",
     .redis = HANDLER(.execute = cmd_acl_getuser, .id = REDIS_ACL_GETUSER)},
    {.name = WITH_DEFAULTS("acl|list"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN,
     .since = "6.0.0",
     .complexity = "O(N), N users",
     .summary = "Returns all users with their rules",
     .redis = HANDLER(.execute = cmd_acl_list, .id = REDIS_ACL_LIST)},
    /* A user is stored on a quorum when ACL SETUSER replies: there is nothing to load or save. */
    {.name = WITH_DEFAULTS("acl|load"),
     .since = "6.0.0",
     .summary = "Does nothing: changes to users are persisted immediately",
     LIKE_ACL_LOAD},
    {.name = WITH_DEFAULTS("acl|log"),
     .arity = -2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN,
     .since = "6.0.0",
     .complexity = "O(N), N entries",
     .summary = "Returns the requests that ACLs denied on this server",
     .syntax = "[count:integer | RESET]",
     .redis = HANDLER(.execute = cmd_acl_log)},
    {.name = WITH_DEFAULTS("acl|save"),
     .since = "6.0.0",
     .summary = "Does nothing: changes to users are persisted immediately",
     LIKE_ACL_LOAD},
    {.name = WITH_DEFAULTS("acl|users"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME | ROW_ADMIN,
     .since = "6.0.0",
     .complexity = "O(N), N users",
     .summary = "Returns the names of all users",
     .redis = HANDLER(.execute = cmd_acl_users, .id = REDIS_ACL_USERS)},
    {.name = WITH_DEFAULTS("acl|whoami"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Returns the user of the connection",
     .redis = HANDLER(.execute = cmd_acl_whoami)},
};

const struct command_rows redis_acl_rows = COMMAND_ROWS(rows);
