/*
 * The commands `shard split` and `shard cancel`. The parent's leader drives a split
 * (shards/split/README.md), so the command only begins it, places the new servers, and watches:
 *
 *     plan ─► preview ─► checks ─► confirmation ─► PREPARE, SPLIT ─► placements ─► progress
 *
 * If it finds its split under way, it continues with the placements.
 */
#include "tools/shell/shard_admin/commands_shard.h"

#include "base/memory.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "tools/shell/new_member.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/shard_admin/shard_pins.h"
#include "tools/shell/split_job/job.h"
#include "tools/shell/split_job/progress.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    POLL_NS = 200 * 1000 * 1000,
    LINE_NS = 2000 * 1000 * 1000, /* between the lines of one stage */
    SENTENCE_SIZE = 1400,
};

static enum exit_status fail_at(const struct split_job *job, size_t shard, int status)
{
    char text[SENTENCE_SIZE];
    if (job->count == 1) {
        return cli_show_error(job->cli, status);
    }
    (void)snprintf(text, sizeof text, "shard %zu: %s", shard, kvapp_client_error(job->cli->client));
    return output_error(&job->cli->output, status, text);
}

/* ---- requests ---- */

static int ask_leader(struct split_job *job, size_t shard)
{
    struct shard_report report = {0};
    const int status =
        job->clients[shard] != NULL
            ? 0
            : kvapp_shard_client(job->cli->client, (uint32_t)shard, &job->clients[shard]);
    const int err = status != 0 ? status : client_shard_report(job->clients[shard], true, &report);
    if (err == 0) {
        free(job->reports[shard].directory);
        job->reports[shard] = report;
    }
    return err;
}

static void take_split(struct split_job *job, unsigned parent, unsigned child,
                       const struct shard_row *row)
{
    job->parent = parent;
    job->child = child;
    job->row = *row;
}

/* Asks all leaders. A split that is under way needs only its parent, so it stops there and sets
 * the fields of the split. */
static enum exit_status find_split(struct split_job *job, bool *ret_is_found)
{
    uint32_t count = 0;
    *ret_is_found = false;
    if (scope_is_chosen(job->cli)) {
        return output_usage(&job->cli->output, "Error: a split needs all shards; omit --shard");
    }
    int status = kvapp_shard_count(job->cli->client, &count);
    if (status != 0) {
        return cli_show_error(job->cli, status);
    }
    job->count = count > 1 ? count : 1;
    job->clients[0] = count > 1 ? NULL : job->cli->client;
    size_t failed = SHARDS_MAX;
    for (unsigned shard = 0; shard < job->count; shard++) {
        const struct shard_report *report = &job->reports[shard];
        if (ask_leader(job, shard) != 0) {
            failed = shard;
        } else if (report->phase != SPLIT_NONE) {
            take_split(job, shard, report->child, &report->child_row);
            *ret_is_found = true;
            return EXIT_DONE;
        }
    }
    /* Later requests have replaced the error's text. */
    status = failed == SHARDS_MAX ? 0 : ask_leader(job, failed);
    return status == 0 ? EXIT_DONE : fail_at(job, failed, status);
}

static int send_step(const struct split_job *job, size_t shard, const char *step,
                     const struct shard_directory *directory)
{
    char ticket[24];
    struct buf bytes = {0};
    struct kvapp_reply reply;
    const int digits = snprintf(ticket, sizeof ticket, "%" PRIu64, job->plan.ticket);
    shard_directory_encode(directory, &bytes);
    const struct kvapp_word words[] = {
        {"kv.shard", 8}, {step, strlen(step)}, {ticket, (size_t)digits}, {bytes.data, bytes.size}};
    const int status = kvapp_call(job->clients[shard], words, 4, &reply);
    buf_done(&bytes);
    return status;
}

/* A restored shard still stores a directory, but refuses to report it as its own. */
static enum exit_status check_assembled(const struct split_job *job)
{
    for (size_t shard = 0; shard < job->count; shard++) {
        struct shard_report report = {0};
        const int status = client_shard_report(job->clients[shard], false, &report);
        free(report.directory);
        if (status != 0) {
            return fail_at(job, shard, status);
        }
    }
    return EXIT_DONE;
}

static enum exit_status send_plan(const struct split_job *job)
{
    const int pins_status = pins_add(job->clients[0], &job->added_pins);
    if (pins_status != 0) {
        return fail_at(job, 0, pins_status);
    }
    for (size_t shard = 0; shard < job->count && job->reports[0].directory != NULL; shard++) {
        const int status = send_step(job, shard, "prepare", &job->plan.before);
        if (status != 0) {
            return fail_at(job, shard, status);
        }
    }
    int status = job->reports[0].directory == NULL ? shards_choose_direct_port(job->clients[0]) : 0;
    if (status != 0) {
        return fail_at(job, 0, status);
    }
    status = send_step(job, job->parent, "split", &job->plan.after);
    const enum exit_status exit_status =
        status == 0 ? EXIT_DONE : fail_at(job, job->parent, status);
    if (status == KV_ERR_OUTCOME_UNKNOWN) {
        (void)fputs("The split may have begun; the same command begins or continues it\n", stderr);
    }
    return exit_status;
}

/* ---- watching ---- */

enum outcome { OUTCOME_OPEN, OUTCOME_COMPLETE, OUTCOME_CANCELLED };

static bool has_child(const struct split_job *job)
{
    const struct shard_directory *directory = job->reports[job->parent].directory;
    return directory != NULL && directory->count > job->child &&
           (directory->rows[job->child].identity == job->row.identity ||
            directory->rows[job->child].epoch > 1);
}

/* Asks the parent, and then the child. Appends what an open split is doing to `text`. */
static enum outcome look(struct split_job *job, struct split_progress *progress, struct buf *text,
                         int *ret_status)
{
    const unsigned sides[] = {job->parent, job->child};
    *progress = (struct split_progress){0};
    for (size_t i = 0; i < 2; i++) {
        struct shard_report *report = &job->reports[sides[i]];
        *ret_status = ask_leader(job, sides[i]);
        if (*ret_status != 0) {
            buf_print(text, "waiting for shard %u: %s", sides[i],
                      kvapp_client_error(job->cli->client));
            return OUTCOME_OPEN;
        }
        if (report->child_row.identity != job->row.identity) {
            report->phase = SPLIT_NONE; /* Another split may have begun since. */
        }
        if (report->phase == SPLIT_NONE && !has_child(job)) {
            return OUTCOME_CANCELLED;
        }
        split_progress_ask(job->clients[sides[i]], report, progress);
        if (progress->stage != STAGE_NONE) {
            split_progress_describe(progress, text);
            return OUTCOME_OPEN;
        }
    }
    return OUTCOME_COMPLETE;
}

/* The last line of the progress. */
struct shown_line {
    struct buf text;
    enum split_stage stage;
    uint64_t time_ns;
};

static void show_line(struct cli *cli, enum split_stage stage, const struct buf *text,
                      struct shown_line *last)
{
    const bool is_due = stage != last->stage || clock_now_ns() >= last->time_ns + LINE_NS;
    if (is_due && !cli->output.json && !slice_equal(buf_slice(text), buf_slice(&last->text))) {
        (void)fprintf(cli->output.out, "%.*s\n", SLICE_ARGS(buf_slice(text)));
        (void)fflush(cli->output.out);
        buf_clear(&last->text);
        buf_append_slice(&last->text, buf_slice(text));
        last->stage = stage;
        last->time_ns = clock_now_ns();
    }
}

static enum exit_status show_result(struct split_job *job, const char *state)
{
    output_set(job->result, "state", json_string(state));
    output_set_number(job->result, "shard", job->parent);
    output_set_number(job->result, "new_shard", job->child);
    if (job->cli->output.json) {
        output_json(&job->cli->output, json_incref(job->result));
    }
    return EXIT_DONE;
}

static enum exit_status show_completion(struct split_job *job)
{
    struct cli *cli = job->cli;
    const struct shard_directory *directory = job->reports[job->parent].directory;
    new_member_list_all_shards(cli);
    if (!cli->output.json) {
        (void)fprintf(cli->output.out, "OK, shard %u serves %u slots that shard %u had\n",
                      job->child, shard_directory_count_slots(directory, job->child), job->parent);
    }
    return show_result(job, "complete");
}

/* Failovers and outages only delay it. */
static enum exit_status watch(struct split_job *job)
{
    struct cli *cli = job->cli;
    struct split_progress *progress = memory_new(1, sizeof *progress);
    struct shown_line last = {0};
    struct buf text = {0};
    enum outcome outcome = OUTCOME_OPEN;
    int status = 0;
    do {
        buf_clear(&text);
        outcome = look(job, progress, &text, &status);
        if (outcome != OUTCOME_OPEN || status == KV_ERR_LOGIN || cli_is_interrupted(cli)) {
            break;
        }
        show_line(cli, progress->stage, &text, &last);
    } while (cli_wait_until(cli, clock_now_ns() + POLL_NS));
    buf_done(&text);
    buf_done(&last.text);
    free(progress);
    if (outcome != OUTCOME_OPEN) {
        return outcome == OUTCOME_COMPLETE ? show_completion(job)
                                           : split_refuse(job, "the split was cancelled");
    }
    const enum exit_status exit_status =
        cli_show_error(cli, status == KV_ERR_LOGIN ? status : KV_ERR_STOPPED);
    (void)fprintf(stderr, "The split continues; '%sshard split' shows its progress\n",
                  output_program(&cli->output));
    return exit_status;
}

/* For a split that has begun. */
static enum exit_status attend(struct split_job *job)
{
    struct output *output = &job->cli->output;
    struct split_progress *progress = memory_new(1, sizeof *progress);
    const struct shard_report *report = &job->reports[job->parent];
    enum exit_status exit_status = EXIT_DONE;
    /* Until the new servers run, the split stays in this phase. */
    if (report->phase == SPLIT_COPYING) {
        split_progress_ask(job->clients[job->parent], report, progress);
        exit_status = split_place_servers(job, progress->is_reachable);
    }
    free(progress);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    const bool waits = !split_has_flag(job, OPTION_NO_WAIT);
    if (!output->json) {
        (void)fprintf(output->out,
                      "\nThe split of shard %u continues without this command. '%sshard split' "
                      "shows its progress,\nand '%sshard cancel' ends it until the slots move.\n%s",
                      job->parent, output_program(output), output_program(output),
                      waits ? "\n" : "");
    }
    return waits ? watch(job) : show_result(job, "begun");
}

/* ---- the commands ---- */

static enum exit_status begin(struct split_job *job)
{
    enum exit_status exit_status = check_assembled(job);
    exit_status = exit_status != EXIT_DONE ? exit_status : split_make_plan(job);
    exit_status = exit_status != EXIT_DONE ? exit_status : split_preview(job);
    exit_status = exit_status != EXIT_DONE ? exit_status : split_choose_machines(job);
    if (exit_status == EXIT_DONE && split_has_flag(job, OPTION_DRY_RUN)) {
        return show_result(job, "planned");
    }
    exit_status = exit_status != EXIT_DONE ? exit_status : split_confirm(job);
    exit_status = exit_status != EXIT_DONE ? exit_status : send_plan(job);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    struct shard_report *report = &job->reports[job->parent];
    report->phase = SPLIT_COPYING;
    report->child = job->child;
    report->child_row = job->row;
    return attend(job);
}

/* A repeated command must not split again. Returns whether it means the last split, whose slots
 * have moved already, and sets the fields of that split. */
static bool means_last_split(struct split_job *job)
{
    const unsigned last = (unsigned)job->count - 1;
    const struct shard_directory *directory = job->reports[last].directory;
    if (directory == NULL || last >= directory->count || !directory->rows[last].has_parent) {
        return false;
    }
    const struct shard_row *row = &directory->rows[last];
    take_split(job, row->parent, last, row);
    return job->host_count == 0 || (row->parent == job->wish.parent && split_has_hosts(job, row));
}

static enum exit_status run(struct split_job *job)
{
    struct output *output = &job->cli->output;
    bool is_found = false;
    const enum exit_status exit_status = find_split(job, &is_found);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (is_found) {
        const bool is_meant = job->host_count == 0 ||
                              (job->wish.parent == job->parent && split_has_hosts(job, &job->row) &&
                               !split_has_flag(job, OPTION_DRY_RUN));
        return is_meant ? attend(job)
                        : split_refuse(job,
                                       "shard %u is being split, and only one split can run at a "
                                       "time: watch it with '%sshard split', or end it with "
                                       "'%sshard cancel'",
                                       job->parent, output_program(output), output_program(output));
    }
    if (!means_last_split(job)) {
        return job->host_count > 0
                   ? begin(job)
                   : split_refuse(job,
                                  "no shard is being split. To begin, name a shard and the new "
                                  "servers, as in `shard split 0 db4 db5 --witness db6`");
    }
    if (job->host_count > 0) {
        (void)fprintf(stderr,
                      "Note: shard %u was split onto these hosts already. To split it again, add "
                      "free ports to the hosts\n",
                      job->parent);
    }
    const bool only_looks =
        split_has_flag(job, OPTION_DRY_RUN) || split_has_flag(job, OPTION_NO_WAIT);
    return only_looks ? show_result(job, "moved") : watch(job);
}

static enum exit_status cancel(struct split_job *job)
{
    static const struct kvapp_word words[] = {{"kv.shard", 8}, {"cancel", 6}};
    struct output *output = &job->cli->output;
    struct kvapp_reply reply;
    bool is_found = false;
    enum exit_status exit_status = find_split(job, &is_found);
    if (exit_status != EXIT_DONE || !is_found) {
        return exit_status != EXIT_DONE ? exit_status
                                        : split_refuse(job, "no shard is being split");
    }
    int status = kvapp_call(job->clients[job->parent], words, 2, &reply);
    if (status != 0) {
        return fail_at(job, job->parent, status);
    }
    /* CANCEL also succeeds if the split has just ended. */
    struct shard_report report = {0};
    status = client_shard_report(job->clients[job->parent], true, &report);
    const bool has_ended = report.directory != NULL && report.directory->count > job->child;
    free(report.directory);
    if (status != 0 || has_ended) {
        return status != 0 ? fail_at(job, job->parent, status)
                           : split_refuse(job, "the slots have already moved to the new shard");
    }
    if (!output->json) {
        (void)fprintf(output->out, "The split is cancelled, and %s.\n",
                      job->count == 1 ? "the cluster has no shards again"
                                      : "the shard keeps all its slots");
    }
    exit_status = split_dismiss_servers(job);
    return exit_status != EXIT_DONE ? exit_status : show_result(job, "cancelled");
}

static struct split_job *job_new(struct cli *cli, const struct cli_call *call)
{
    struct split_job *job = memory_new(1, sizeof *job);
    job->cli = cli;
    job->options = call->options;
    job->result = json_pack("{s:b}", "ok", true);
    return job;
}

static void job_free(struct split_job *job)
{
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        free(job->reports[shard].directory);
    }
    machines_done(&job->machines);
    json_decref(job->result);
    free(job);
}

enum exit_status split_run(struct cli *cli, const struct cli_call *call)
{
    struct split_job *job = job_new(cli, call);
    enum exit_status exit_status = split_parse(job, call->arguments + 1, call->count - 1);
    exit_status = exit_status != EXIT_DONE ? exit_status : run(job);
    job_free(job);
    return exit_status;
}

enum exit_status split_cancel(struct cli *cli, const struct cli_call *call)
{
    struct split_job *job = job_new(cli, call);
    const enum exit_status exit_status = cancel(job);
    job_free(job);
    return exit_status;
}
