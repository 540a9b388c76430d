#include "tools/shell/confirmation.h"

#include "store/commands/call.h"
#include "tools/common/question.h"
#include "tools/common/unnamed_cluster.h"

/* The first matching row counts. For other commands, the flags in the command table decide. */
static const struct {
    const char *commands;
    const char *subcommands; /* NULL: any arguments */
    enum harm harm;
} harms[] = {
    {"flushall flushdb swapdb delete-range ft.drop ft.dropindex", NULL, HARM_DESTROYS},
    {"eval evalsha fcall debug shutdown", NULL, HARM_DESTROYS},
    {"function", "flush delete restore", HARM_DESTROYS},
    {"quarantine", "void", HARM_DESTROYS},
    {"put put-if delete delete-if cancel user revoke leader failover", NULL, HARM_CHANGES},
    {"publish spublish found", NULL, HARM_CHANGES},
    {"acl", "setuser deluser", HARM_CHANGES},
    {"client", "kill pause unblock", HARM_CHANGES},
    {"config ft.config", "set save", HARM_CHANGES},
    {"function script", "load flush kill", HARM_CHANGES},
    {"member", "add promote remove replace move", HARM_CHANGES},
    {"shard", "assemble move split cancel", HARM_CHANGES},
    {"upgrade", "finish", HARM_CHANGES},
};

static enum harm harm_of(const struct cli_call *call)
{
    const struct slice name = slice_of_string(call->command->name);
    const struct slice first = call->count > 0 ? call->arguments[0] : slice_of_string("");
    if (call->options != NULL && options_number(call->options, OPTION_DRY_RUN) != 0) {
        return HARM_NONE;
    }
    for (size_t i = 0; i < sizeof harms / sizeof harms[0]; i++) {
        if (slice_is_one_of(name, harms[i].commands) &&
            (harms[i].subcommands == NULL || slice_is_one_of(first, harms[i].subcommands))) {
            return harms[i].harm;
        }
    }
    const struct command_row *row = command_row_of(name, first);
    row = row != NULL ? row : command_row_named(name);
    return row != NULL && (row->flags & ROW_WRITES) != 0 ? HARM_CHANGES : HARM_NONE;
}

static enum exit_status ask_about_flush(struct cli *cli, bool is_all)
{
    char databases[32] = "all databases";
    if (!is_all) {
        (void)snprintf(databases, sizeof databases, "database %u", cli->keyspace);
    }
    char shard[32] = "";
    if (cli->connection->options.has_shard) {
        (void)snprintf(shard, sizeof shard, "shard %u of ", cli->connection->options.shard);
    }
    return question_ask("Delete every key in %s of %sthe cluster %s?", databases, shard,
                        cli->connection->options.cluster)
               ? EXIT_DONE
               : output_refusal(&cli->output, "cancelled", "not confirmed, so nothing was deleted");
}

enum exit_status confirmation_get(struct cli *cli, const struct cli_call *call)
{
    const char *name = call->command->name;
    const enum harm harm = cli->connection == NULL ? HARM_NONE : harm_of(call);
    if (harm == HARM_NONE) {
        return EXIT_DONE;
    }
    const struct options *given = cli->connection->given;
    const bool is_at_risk = !cli->is_cluster_confirmed && unnamed_cluster_is_at_risk(given, harm);
    /* A command line that names its cluster may be part of a script, which must not stop to ask. */
    if (slice_is_one_of(slice_of_string(name), "flushall flushdb") && question_is_possible() &&
        (is_at_risk || cli->output.program == NULL)) {
        (void)fflush(cli->output.out);
        return ask_about_flush(cli, strcmp(name, "flushall") == 0);
    }
    if (!is_at_risk) {
        return EXIT_DONE;
    }
    char error[OPTIONS_ERROR_SIZE];
    (void)fflush(cli->output.out);
    cli->is_cluster_confirmed = unnamed_cluster_confirm(given, harm, name, error, sizeof error);
    if (cli->is_cluster_confirmed) {
        return EXIT_DONE;
    }
    cli->quit = !question_is_possible();
    return output_refusal(&cli->output, "cancelled", "%s", error);
}
