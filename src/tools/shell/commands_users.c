#include "tools/shell/commands_users.h"

#include "tools/shell/data_commands/commands_types.h"
#include "tools/shell/lockout.h"
#include "tools/shell/output_result.h"

#include "store/users/administrator.h"

#include <stdio.h>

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
