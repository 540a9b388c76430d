/* The command `acl`: shows and changes the users of the cluster. */
#include "tools/shell/handlers.h"

#include "tools/shell/data_commands/commands_types.h"
#include "tools/shell/output_result.h"

#include "base/memory.h"
#include "store/users/user.h"
#include "tools/common/cli.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- lockouts ---- */

/*
 * Predicts whether a command removes the last administrator. The server cannot warn about that,
 * because the replies of ACL SETUSER and ACL DELUSER must match Redis, and afterwards this client
 * may be locked out. The client therefore reads the users first, and applies the change to a local
 * copy.
 */

struct change {
    const struct slice *names; /* of the users that it changes */
    size_t name_count;
    struct buf rules;    /* each sized. A deletion has the same effect as `reset`. */
    bool by_certificate; /* This client has a certificate, so the servers probably accept them. */
    struct access_commands commands;
};

static bool changes_user(const struct change *change, struct slice name)
{
    bool is_named = false;
    for (size_t i = 0; i < change->name_count && !is_named; i++) {
        is_named = slice_equal(change->names[i], name);
    }
    return is_named;
}

static bool is_admin(const struct change *change, struct user *user)
{
    user_compile(user, &change->commands);
    const enum admin_kind kind = administrator_kind(user, &change->commands);
    return kind == ADMIN_KIND_PASSWORD ||
           (kind == ADMIN_KIND_CERTIFICATE && change->by_certificate);
}

/* `users` is the reply to KV.USERS. */
static bool removes_last_admin(const struct change *change, const struct kvapp_reply *users)
{
    size_t cursor = 0;
    struct kvapp_value name;
    struct kvapp_value text;
    bool has_admin = false;
    bool keeps_admin = false;
    (void)kvapp_reply_value(users, &cursor, &name); /* the map */
    while (!keeps_admin && kvapp_reply_value(users, &cursor, &name) &&
           kvapp_reply_value(users, &cursor, &text)) {
        struct user *user = user_from_text(slice_of(text.bytes, text.size));
        has_admin |= is_admin(change, user);
        struct reader rules = reader_of(buf_slice(&change->rules));
        while (rules.left > 0 && changes_user(change, slice_of(name.bytes, name.size))) {
            (void)user_apply(user, reader_sized(&rules), NULL); /* An error fails the command. */
        }
        keeps_admin = is_admin(change, user);
        user_free(user);
    }
    return has_admin && !keeps_admin;
}

/* Returns false if the call changes no user. */
static bool read_change(const struct cli_call *call, struct change *change)
{
    size_t open;
    change->names = call->arguments + 1;
    if (slice_is_word(call->arguments[0], "deluser")) {
        change->name_count = call->count - 1;
        buf_put_sized(&change->rules, slice_of_string("reset"));
        return true;
    }
    change->name_count = 1;
    return slice_is_word(call->arguments[0], "setuser") && call->count > 2 &&
           user_prepare_rules(call->arguments + 2, call->count - 2, &change->rules, &open);
}

/* Whether this ACL command would leave the cluster without an administrator, when it has one now.
 * Returns false if this client cannot read the users. */
static bool lockout_follows(struct cli *cli, const struct cli_call *call)
{
    const struct kvapp_word words[] = {KVAPP_WORD("kv.users")};
    struct kvapp_reply users;
    struct change *change = memory_new(1, sizeof *change);
    change->by_certificate = cli->connection != NULL && cli->connection->options.tls_cert != NULL;
    /* An administrator who changes other users remains one. So a file that creates thousands of
     * users does not read them all each time. With a certificate, the own name may be unknown. */
    const bool is_risky = read_change(call, change) &&
                          (change->by_certificate ||
                           changes_user(change, slice_of_string(kvapp_client_user(cli->client))));
    bool follows = false;
    if (is_risky && kvapp_call(cli->client, words, 1, &users) == 0) {
        access_commands_add_redis(&change->commands);
        follows = removes_last_admin(change, &users);
    }
    buf_done(&change->rules);
    free(change);
    return follows;
}

/* ---- the command ---- */

static void print_user(struct output *output, struct slice name, struct slice rules)
{
    if (output->json) {
        json_t *object = json_pack("{s:b}", "ok", 1);
        output_set_bytes(output, object, "user", name);
        output_set_bytes(output, object, "rules", rules);
        output_json(output, object);
        return;
    }
    (void)fputs("user ", output->out);
    output_bytes(output, name);
    (void)fputc(' ', output->out);
    output_bytes(output, rules);
    (void)fputc('\n', output->out);
}

/* Prints the user with this name, or all if there is none. Returns whether it has printed any. */
static bool print_users(struct cli *cli, const struct kvapp_reply *reply, const struct slice *only)
{
    size_t cursor = 0;
    struct kvapp_value all;
    struct kvapp_value name;
    struct kvapp_value rules;
    bool any = false;
    (void)kvapp_reply_value(reply, &cursor, &all);
    while (kvapp_reply_value(reply, &cursor, &name) && kvapp_reply_value(reply, &cursor, &rules)) {
        if (only == NULL || slice_equal(slice_of(name.bytes, name.size), *only)) {
            print_user(&cli->output, slice_of(name.bytes, name.size),
                       slice_of(rules.bytes, rules.size));
            any = true;
        }
    }
    return any;
}

/* Gets an array with the name and the rules of each user, or prints an error. */
static enum exit_status get_users(struct cli *cli, struct kvapp_reply *ret_reply)
{
    const struct kvapp_word words[] = {KVAPP_WORD("kv.users")};
    ret_reply->status = kvapp_call(cli->client, words, 1, ret_reply);
    return ret_reply->status == 0 ? EXIT_DONE
                                  : cli_show_failure(cli, "server", slice_of(NULL, 0), ret_reply);
}

enum exit_status commands_users_find(struct cli *cli, struct slice user, bool *ret_exists)
{
    struct kvapp_reply reply = {0};
    const enum exit_status exit_status = get_users(cli, &reply);
    struct kvapp_value value;
    *ret_exists = false;
    for (size_t cursor = 0, i = 0;
         exit_status == EXIT_DONE && kvapp_reply_value(&reply, &cursor, &value); i++) {
        *ret_exists |= i % 2 == 1 && slice_equal(slice_of(value.bytes, value.size), user);
    }
    return exit_status;
}

/* `only` is the name of a user, or NULL for all. */
static enum exit_status show_users(struct cli *cli, const struct slice *only)
{
    struct kvapp_reply reply = {0};
    const enum exit_status exit_status = get_users(cli, &reply);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (cli->output.json && only == NULL) {
        return output_result(&cli->output, &reply, NULL);
    }
    if (!print_users(cli, &reply, only)) {
        (void)fprintf(cli->output.complaints,
                      "There is no such user; '%sacl list' shows all users\n",
                      output_program(&cli->output));
        return EXIT_NOT;
    }
    output_age(&cli->output, &reply);
    return EXIT_DONE;
}

/* The servers tell the name when they answer the first request. */
static enum exit_status show_own_name(struct cli *cli)
{
    struct kvapp_peers peers;
    const struct kvapp_reply reply = {.status = kvapp_members(cli->client, &peers)};
    if (reply.status != 0) {
        return cli_show_failure(cli, "server", slice_of(NULL, 0), &reply);
    }
    const char *name = kvapp_client_user(cli->client);
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:o}", "ok", 1, "user", output_json_text(name)));
    } else {
        output_bytes(&cli->output, slice_of_string(name));
        (void)fputc('\n', cli->output.out);
    }
    return EXIT_DONE;
}

static enum exit_status change_users(struct cli *cli, const struct cli_call *call)
{
    const bool locks_out = lockout_follows(cli, call);
    const enum exit_status exit_status = commands_types_run_subcommand(cli, call);
    if (locks_out && exit_status == EXIT_DONE) {
        (void)fflush(cli->output.out);
        (void)fprintf(cli->remarks, "Warning: %s\n", no_admin_sentence);
    }
    return exit_status;
}

enum exit_status commands_users_run(struct cli *cli, const struct cli_call *call)
{
    const struct slice subcommand = call->arguments[0];
    if (call->count == 1 && slice_is_word(subcommand, "list")) {
        return show_users(cli, NULL);
    }
    if (call->count == 2 && slice_is_word(subcommand, "getuser")) {
        return show_users(cli, &call->arguments[1]);
    }
    if (call->count == 1 && slice_is_word(subcommand, "whoami")) {
        return show_own_name(cli);
    }
    static const char *const without_rows[] = {"cat", "dryrun", "genpass", "load",
                                               "log", "save",   "users"};
    for (size_t i = 0; i < sizeof without_rows / sizeof without_rows[0]; i++) {
        if (slice_is_word(subcommand, without_rows[i])) {
            return commands_types_run(cli, call);
        }
    }
    return change_users(cli, call);
}
