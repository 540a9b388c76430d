#include "tools/shell/flush_prompt.h"

#include "program/interrupt.h"
#include "tools/common/cluster_note.h"

#include <unistd.h>

enum { ANSWER_SIZE = 4096 }; /* fits a terminal's longest line, so no rest is read as a command */

/* A command line that names its cluster may be part of a script, which must not stop to ask. */
static bool should_ask(const struct cli *cli)
{
    const bool is_shell = cli->output.program == NULL;
    return cli->connection != NULL && isatty(STDIN_FILENO) && isatty(STDERR_FILENO) &&
           (is_shell || cluster_is_implicit(cli->connection->given));
}

enum exit_status flush_prompt_confirm(struct cli *cli, const struct cli_command *command)
{
    const bool is_all = strcmp(command->name, "flushall") == 0;
    if ((!is_all && strcmp(command->name, "flushdb") != 0) || !should_ask(cli)) {
        return EXIT_DONE;
    }
    char databases[32] = "all databases";
    if (!is_all) {
        (void)snprintf(databases, sizeof databases, "database %u", cli->keyspace);
    }
    char shard[32] = "";
    if (cli->connection->options.has_shard) {
        (void)snprintf(shard, sizeof shard, "shard %u of ", cli->connection->options.shard);
    }
    (void)fflush(cli->output.out);
    (void)fprintf(stderr, "Delete every key in %s of %sthe cluster %s? [y/N] ", databases, shard,
                  cli->connection->options.cluster);
    char text[ANSWER_SIZE];
    if (!interrupt_read_line(STDIN_FILENO, text, sizeof text)) {
        (void)fputc('\n', stderr);
    }
    const struct slice answer = slice_of_string(text);
    return slice_is_word(answer, "y") || slice_is_word(answer, "yes")
               ? EXIT_DONE
               : output_refusal(&cli->output, "cancelled", "not confirmed, so nothing was deleted");
}
