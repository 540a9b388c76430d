#include "tools/shell/data_commands/multi.h"

#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/output_result.h"
#include "tools/shell/shard_admin/scope.h"

#include "base/number.h"
#include "store/commands/call.h"

#include <ctype.h>
#include <stdio.h>

static void begin(struct cli *cli)
{
    cli->multi.is_open = true;
    cli->multi.keyspace = cli->keyspace;
    cli->multi.line = cli->output.line;
    cli->multi.transaction.database = (uint8_t)cli->keyspace;
}

static void end(struct cli *cli)
{
    transaction_done(&cli->multi.transaction);
    buf_done(&cli->multi.lines);
    cli->multi = (struct cli_multi){0};
}

void multi_abort(struct cli *cli)
{
    if (!cli->multi.is_open) {
        begin(cli);
    }
    cli->multi.is_aborted = true;
}

enum exit_status multi_done(struct cli *cli)
{
    enum exit_status exit_status = EXIT_DONE;
    if (cli->multi.is_open) {
        cli->output.line = cli->multi.line;
        exit_status = output_usage(&cli->output, "Error: MULTI without EXEC; the transaction was "
                                                 "discarded, and nothing in it was applied");
        cli->output.line = 0;
    }
    end(cli);
    return exit_status;
}

static enum exit_status refuse_outside_shell(struct cli *cli, const struct cli_call *call)
{
    char text[REDIS_CLI_TEXT_SIZE];
    return output_usage(&cli->output,
                        "Error: %s does not work as a single command; put the transaction in a "
                        "file for --file, or use the shell or a Redis client: %s",
                        call->command->name, notes_redis_cli(cli->client, text));
}

enum exit_status multi_run_multi(struct cli *cli, const struct cli_call *call)
{
    if (cli->output.program != NULL) {
        return refuse_outside_shell(cli, call);
    }
    if (cli->multi.is_open) {
        return output_usage(&cli->output, "Error: MULTI cannot be nested; end the open "
                                          "transaction with EXEC or DISCARD first");
    }
    begin(cli);
    return output_status(&cli->output, "OK");
}

enum exit_status multi_run_discard(struct cli *cli, const struct cli_call *call)
{
    if (cli->output.program != NULL) {
        return refuse_outside_shell(cli, call);
    }
    if (!cli->multi.is_open) {
        return output_usage(&cli->output, "Error: DISCARD without MULTI");
    }
    cli->keyspace = cli->multi.keyspace;
    end(cli);
    return output_status(&cli->output, "OK");
}

/* ---- WATCH ---- */

enum exit_status multi_run_watch(struct cli *cli, const struct cli_call *call)
{
    for (size_t i = 0; i < call->count; i++) {
        const int status = transaction_watch(&cli->multi.transaction, cli->client,
                                             (uint8_t)cli->keyspace, call->arguments[i]);
        if (status != 0) {
            return cli_show_error(cli, status);
        }
    }
    return output_status(&cli->output, "OK");
}

enum exit_status multi_run_unwatch(struct cli *cli, const struct cli_call *call)
{
    if (cli->output.program != NULL) {
        return refuse_outside_shell(cli, call);
    }
    end(cli);
    return output_status(&cli->output, "OK");
}

/* ---- the queue ---- */

static enum exit_status add(struct cli *cli, const struct slice *words, size_t count)
{
    if (!cli->multi.is_aborted) {
        transaction_add(&cli->multi.transaction,
                        (struct queued_command){(uint8_t)cli->keyspace, words, count});
        buf_put_u64(&cli->multi.lines, cli->output.line);
    }
    return output_status(&cli->output, "QUEUED");
}

static enum exit_status add_select(struct cli *cli, struct slice name)
{
    if (!keyspace_select(cli, name)) {
        return EXIT_USAGE;
    }
    if (cli->keyspace == KEYSPACE_ETCD) {
        return output_usage(&cli->output, "Error: a transaction cannot use the etcd keyspace");
    }
    char number[KEYSPACE_NAME_SIZE];
    const struct slice words[] = {slice_of_string("select"),
                                  slice_of_string(keyspace_name(cli->keyspace, number))};
    return add(cli, words, 2);
}

/* `expire KEY 60s` means the same in and outside a transaction. */
static enum exit_status add_expire_with_unit(struct cli *cli, const struct slice *words)
{
    uint64_t ms = 0;
    if (!cli_parse_number(cli, OPTION_MS, "the time", words[2], &ms)) {
        return EXIT_USAGE;
    }
    char number[INTEGER_TEXT_SIZE_MAX];
    (void)snprintf(number, sizeof number, "%llu", (unsigned long long)ms);
    const struct slice redis[] = {slice_of_string(ms == 0 ? "persist" : "pexpire"), words[1],
                                  slice_of_string(number)};
    return add(cli, redis, ms == 0 ? 2 : 3);
}

/* Adds a Redis command whose name is also that of one of the shell's own commands. */
static enum exit_status add_namesake(struct cli *cli, const struct command_row *row,
                                     const struct slice *words, size_t count)
{
    const bool is_expire = strcmp(row->name, "expire") == 0;
    if (!command_row_fits_arity(row, count)) {
        return output_usage(&cli->output,
                            "Error: wrong number of arguments; in a transaction, the syntax is "
                            "that of Redis: %s %s",
                            row->name, row->syntax);
    }
    if (is_expire && count == 3 && words[2].size > 0 && isalpha(words[2].data[words[2].size - 1])) {
        return add_expire_with_unit(cli, words);
    }
    if (islower(words[0].data[0]) && is_expire) {
        notes_warn(cli, "in a transaction, expire counts seconds and 0 deletes the key, as in "
                        "Redis");
    } else if (islower(words[0].data[0]) && strcmp(row->name, "ttl") == 0) {
        notes_warn(cli, "in a transaction, ttl counts seconds, as in Redis");
    }
    return add(cli, words, count);
}

enum exit_status multi_queue(struct cli *cli, const struct cli_command *command,
                             const struct slice *words, size_t count)
{
    const struct slice name = slice_of_string(command->name);
    const struct command_row *namesake = command->group == NULL ? command_row_named(name) : NULL;
    const bool is_select = slice_is_word(name, "select");
    if ((command->group == NULL && namesake == NULL && !is_select) || slice_is_word(name, "auth") ||
        slice_is_word(name, "client")) {
        return output_usage(&cli->output, "Error: %s is not allowed in a transaction%s",
                            command->name,
                            slice_is_word(name, "put")      ? "; use set"
                            : slice_is_word(name, "delete") ? "; use del"
                                                            : "");
    }
    if (namesake == NULL &&
        (count - 1 < command->arguments_min || count - 1 > command->arguments_max)) {
        return cli_show_usage(cli, command);
    }
    const struct cli_call call = {.command = command, .arguments = words + 1, .count = count - 1};
    enum exit_status exit_status = scope_admit_queued(cli, &call);
    exit_status = exit_status != EXIT_DONE ? exit_status : cli_admit(cli, &call);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (is_select) {
        return add_select(cli, words[1]);
    }
    return namesake != NULL ? add_namesake(cli, namesake, words, count) : add(cli, words, count);
}

/* ---- EXEC ---- */

/* Sets *ret_is_applied if the transaction is known to have been applied. */
static enum exit_status execute(struct cli *cli, bool *ret_is_applied)
{
    const struct transaction *transaction = &cli->multi.transaction;
    struct kvapp_reply reply;
    if (transaction_execute(transaction, cli->client, &reply) == KV_ERR_COMMAND_UNKNOWN) {
        (void)redis_link_transact(redis_link_for_keys(keyspace_redis_link(cli)), transaction,
                                  &reply);
    }
    *ret_is_applied = reply.status == 0 || reply.status == KV_ERR_RESULT_GONE;
    switch (reply.status) {
    case 0:
        return output_transaction(&cli->output, &reply, buf_slice(&cli->multi.lines));
    case KV_ERR_RESULT_GONE:
        notes_warn(cli, "the transaction was applied, but the results of its commands were lost "
                        "with the connection");
        return output_status(&cli->output, "OK");
    case KV_ERR_CONDITION:
        return output_refusal(&cli->output, "condition",
                              "the transaction was not applied, because a watched key has changed");
    default:
        output_failure(&cli->output, slice_of(NULL, 0), &reply, kvapp_client_error(cli->client));
        if (!cli->output.json) {
            (void)fputs(reply.status == KV_ERR_OUTCOME_UNKNOWN
                            ? "The transaction was applied either completely or not at all\n"
                            : "The transaction was not applied\n",
                        cli->output.complaints);
        }
        return output_exit_status(reply.status);
    }
}

enum exit_status multi_run_exec(struct cli *cli, const struct cli_call *call)
{
    if (cli->output.program != NULL) {
        return refuse_outside_shell(cli, call);
    }
    if (!cli->multi.is_open) {
        return output_usage(&cli->output, "Error: EXEC without MULTI");
    }
    bool is_applied = false;
    const enum exit_status exit_status =
        cli->multi.is_aborted || cli->multi.has_failed_watch
            ? output_usage(&cli->output,
                           "Error: EXECABORT the transaction was discarded because %s; nothing in "
                           "it was applied",
                           cli->multi.is_aborted ? "of previous errors"
                                                 : "a WATCH before it did not take effect")
            : execute(cli, &is_applied);
    /* The commands that follow expect the database that the transaction selects. */
    if (!is_applied && cli->keyspace != cli->multi.keyspace) {
        cli->keyspace = KEYSPACE_NONE;
    }
    end(cli);
    return exit_status;
}
