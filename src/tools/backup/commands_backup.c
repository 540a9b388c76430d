/* The command `backup`: resolves the destination, and takes one backup or runs a schedule. */
#include "tools/shell/handlers.h"

#include "base/amounts.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/backup/job.h"
#include "tools/backup/schedule.h"
#include "tools/backup/set.h"

#include <stdlib.h>
#include <unistd.h>

enum { LOG_EVERY_MS_MIN = 100, LOG_RETRY_MS = 1000, NS_PER_MS = 1000000 };

static bool is_in_shell(const struct cli *cli)
{
    return cli->output.out == cli->output.complaints;
}

/* backup_find_shards for a schedule, which survives an outage. Returns false after Ctrl-C. */
static bool await_shards(struct cli *cli, const struct backup_plan *plan,
                         const struct shard_directory **ret_directory)
{
    const uint64_t retry_ms = backup_plan_retry_ms(plan);
    const uint64_t pause_ms = plan->log_every_ms == 0 ? retry_ms : least(retry_ms, LOG_RETRY_MS);
    uint64_t silent_until_ns = 0;
    for (int err; (err = backup_find_shards(cli, ret_directory)) != 0;) {
        if (clock_now_ns() >= silent_until_ns && !cli_is_interrupted(cli)) {
            (void)backup_show_failure(cli, err, kvapp_client_error(cli->client));
            if (silent_until_ns == 0) {
                cli_explain_failure(cli);
            }
            silent_until_ns = clock_now_ns() + retry_ms * NS_PER_MS;
        }
        if (!cli_wait_until(cli, clock_now_ns() + pause_ms * NS_PER_MS)) {
            return false;
        }
        cli_read_login_again(cli);
    }
    return true;
}

static enum exit_status run_schedule(struct cli *cli, const struct backup_plan *plan)
{
    const struct shard_directory *directory;
    if (!is_in_shell(cli)) {
        /* The first process of a container would not even die of SIGTERM. */
        interrupt_hold_all();
    }
    /* Without shards, the schedule ends after Ctrl-C or the cluster's first split. */
    for (bool has_run = false; await_shards(cli, plan, &directory); has_run = true) {
        if (directory != NULL && has_run) {
            (void)fprintf(cli->remarks,
                          "Note: the cluster has been split, so backups continue in %s/shard-N\n",
                          plan->place);
        }
        if (directory != NULL) {
            return backup_all_shards(cli, plan, directory);
        }
        /* A lagging server may not know of the split yet. */
        if (has_run && !cli_wait_until(cli, clock_now_ns() + (uint64_t)LOG_RETRY_MS * NS_PER_MS)) {
            break;
        }
        if (plan->log_every_ms == 0) {
            backup_schedule_run(cli, plan, NULL);
        } else if (cli->backups->archive(cli, plan) != EXIT_DONE) {
            return EXIT_USAGE;
        }
        if (cli_is_interrupted(cli)) {
            break;
        }
    }
    return EXIT_DONE;
}

/* What would be the file of a cluster without shards is the directory of a set. */
static enum exit_status run_to_directory(struct cli *cli, const struct backup_plan *plan,
                                         const struct shard_directory *directory)
{
    char error[BACKUP_ERROR_SIZE];
    return s3_is_url(plan->place) || backup_set_make_directory(plan->place, error, sizeof error)
               ? backup_all_shards(cli, plan, directory)
               : output_usage(&cli->output, "Error: %s", error);
}

/* Takes a set after a job has found that one file is not enough. */
static enum exit_status run_as_set(struct cli *cli, const struct backup_plan *plan)
{
    const struct shard_directory *directory;
    const int err = backup_find_shards(cli, &directory);
    if (err != 0) {
        return backup_show_failure(cli, err, kvapp_client_error(cli->client));
    }
    return directory != NULL
               ? run_to_directory(cli, plan, directory)
               : backup_show_failure(cli, KV_ERR_BUSY,
                                     "the cluster was split during the backup: try again");
}

static enum exit_status run_once(struct cli *cli, const struct backup_plan *plan,
                                 struct backup_place *place)
{
    const struct shard_directory *directory;
    const int err = backup_find_shards(cli, &directory);
    if (err != 0) {
        return backup_show_failure(cli, err, kvapp_client_error(cli->client));
    }
    if (directory != NULL) {
        return backup_all_shards(cli, plan, directory);
    }
    struct backup_claim_state claim;
    backup_claim_init(&claim, plan);
    struct backup_job job = {
        .cli = cli, .place = place, .keep = plan->keep, .claim = &claim, .may_make_room = true};
    place->s3.interrupted = cli->interrupted;
    const enum exit_status exit_status = backup_job_run(&job);
    backup_claim_done(&claim);
    return job.needs_set ? run_as_set(cli, plan) : exit_status;
}

/* A folder or a bucket. What is wrong with it at the start ends the command, also with --every. */
static enum exit_status run_in_place(struct cli *cli, const struct backup_plan *plan)
{
    struct backup_place place;
    if (!backup_place_init(&place, plan->place)) {
        return output_usage(&cli->output, "Error: %s", place.error);
    }
    if (plan->every_ms != 0) {
        backup_place_done(&place);
        return run_schedule(cli, plan);
    }
    const enum exit_status exit_status = run_once(cli, plan, &place);
    backup_place_done(&place);
    return exit_status;
}

/* A file, a pipe or a device. */
static enum exit_status run_to_file(struct cli *cli, const struct backup_plan *plan, bool force)
{
    const char *name = plan->place;
    struct backup_job job = {.cli = cli, .name = name};
    struct stat about;
    if (stat(name, &about) == 0 && S_ISDIR(about.st_mode)) {
        const struct shard_directory *directory;
        const int err = backup_find_shards(cli, &directory);
        if (err != 0 || directory != NULL) {
            return err == 0 ? run_to_directory(cli, plan, directory)
                            : backup_show_failure(cli, err, kvapp_client_error(cli->client));
        }
    }
    const struct destination_options options = {.force = force, .interrupted = cli->interrupted};
    char sentence[BACKUP_ERROR_SIZE];
    struct destination destination;
    if (!destination_find(&destination, name, &options, sentence, sizeof sentence)) {
        return output_usage(&cli->output, "Error: %s", sentence);
    }
    enum exit_status exit_status;
    if (destination.stream == STDOUT_FILENO && is_in_shell(cli)) {
        exit_status = output_usage(&cli->output, "Error: the shell prints its replies to standard "
                                                 "output; specify a file for the backup");
    } else {
        /* If the backup itself goes to standard output, the reply must go elsewhere. */
        FILE *out = cli->output.out;
        cli->output.out = destination.stream == STDOUT_FILENO ? cli->output.complaints : out;
        job.destination = &destination;
        exit_status = backup_job_run(&job);
        cli->output.out = out;
    }
    destination_done(&destination);
    return job.needs_set ? run_as_set(cli, plan) : exit_status;
}

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call)
{
    const uint64_t log_every_ms = options_number(call->options, OPTION_LOG_EVERY);
    if (log_every_ms != 0 && options_number(call->options, OPTION_EVERY) == 0) {
        return output_usage(&cli->output, "Error: --log-every needs scheduled backups to apply "
                                          "the log to; add --every 1h");
    }
    if (log_every_ms != 0 && log_every_ms < LOG_EVERY_MS_MIN) {
        return output_usage(&cli->output, "Error: --log-every must be at least 100ms; a number "
                                          "without a unit is in milliseconds, so write 10s");
    }
    if (log_every_ms == 0 && options_given(call->options, OPTION_EVERY_BYTES)) {
        return output_usage(&cli->output, "Error: --every-bytes needs --log-every");
    }
    /* The shell of `kvapp client` passes on a ~ as the user has typed it. */
    char *name = option_path((const char *)call->arguments[0].data);
    const struct backup_plan plan = {
        .place = name,
        .every_ms = options_number(call->options, OPTION_EVERY),
        .keep = options_number(call->options, OPTION_KEEP),
        .log_every_ms = log_every_ms,
        .every_bytes = options_number(call->options, OPTION_EVERY_BYTES),
    };
    const enum exit_status exit_status =
        plan.every_ms != 0 || plan.keep != 0 || s3_is_url(name)
            ? run_in_place(cli, &plan)
            : run_to_file(cli, &plan, options_number(call->options, OPTION_FORCE) != 0);
    free(name);
    return exit_status;
}
