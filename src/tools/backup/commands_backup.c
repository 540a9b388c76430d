#include "tools/backup/commands_backup.h"

#include "tools/backup/job.h"
#include "tools/backup/schedule.h"
#include "tools/common/interrupt.h"

#include <stdlib.h>
#include <unistd.h>

static bool is_in_shell(const struct cli *cli)
{
    return cli->output.out == cli->output.complaints;
}

/* A folder or a bucket. What is wrong with it at the start ends the command, also with --every. */
static enum exit_status run_in_place(struct cli *cli, const char *word, uint64_t every_ms,
                                     uint64_t keep)
{
    struct backup_place place;
    if (!backup_place_init(&place, word)) {
        return output_usage(&cli->output, "Error: %s", place.error);
    }
    if (every_ms != 0) {
        backup_place_done(&place);
        if (!is_in_shell(cli)) {
            /* The first process of a container would not even die of SIGTERM. */
            interrupt_hold_all();
        }
        backup_schedule_run(cli, word, every_ms, keep);
        return EXIT_DONE;
    }
    struct backup_job job = {.cli = cli, .place = &place, .keep = keep, .may_make_room = true};
    place.s3.interrupted = cli->interrupted;
    const enum exit_status exit_status = backup_job_run(&job);
    backup_place_done(&place);
    return exit_status;
}

/* A file, a pipe or a device. */
static enum exit_status run_to_file(struct cli *cli, const char *name, bool force)
{
    const struct destination_options options = {.force = force, .interrupted = cli->interrupted};
    char sentence[BACKUP_ERROR_SIZE];
    struct destination destination;
    if (!destination_find(&destination, name, &options, sentence, sizeof sentence)) {
        return output_usage(&cli->output, "Error: %s", sentence);
    }
    enum exit_status exit_status;
    if (destination.stream == STDOUT_FILENO && is_in_shell(cli)) {
        exit_status =
            output_usage(&cli->output, "Error: the shell prints its replies to standard output; "
                                       "name a file for the backup");
    } else {
        /* If the backup itself goes to standard output, the reply must go elsewhere. */
        FILE *out = cli->output.out;
        cli->output.out = destination.stream == STDOUT_FILENO ? cli->output.complaints : out;
        struct backup_job job = {.cli = cli, .destination = &destination, .name = name};
        exit_status = backup_job_run(&job);
        cli->output.out = out;
    }
    destination_done(&destination);
    return exit_status;
}

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call)
{
    const uint64_t every_ms = options_number(call->options, OPTION_EVERY);
    const uint64_t keep = options_number(call->options, OPTION_KEEP);
    /* The shell of `kvapp client` passes on a ~ as the user has typed it. */
    char *name = option_path((const char *)call->arguments[0].data);
    const enum exit_status exit_status =
        every_ms != 0 || keep != 0 || s3_is_url(name)
            ? run_in_place(cli, name, every_ms, keep)
            : run_to_file(cli, name, options_number(call->options, OPTION_FORCE) != 0);
    free(name);
    return exit_status;
}
