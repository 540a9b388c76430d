/* What the files of `shard split` share. Functions that return an exit status print their errors.
 */
#ifndef TOOLS_SHELL_SPLIT_JOB_JOB_H
#define TOOLS_SHELL_SPLIT_JOB_JOB_H

#include "store/encoding/shard_split.h"
#include "tools/shell/machines.h"

struct split_job {
    struct cli *cli;
    const struct options *options;

    /* What the user has asked for. Without hosts, the command only watches. */
    size_t host_count;
    struct machine_place hosts[MEMBERS_MAX];
    bool slots[SLOTS];
    struct split_wish wish;
    struct pin_rules added_pins; /* by the options */

    /* The cluster. One without shards counts as one shard, whose report has no directory. */
    size_t count;
    struct kvapp_client *clients[SHARDS_MAX];
    struct shard_report reports[SHARDS_MAX];

    /* The split, once it is planned or found. */
    struct split_plan plan;
    unsigned parent;
    unsigned child;
    struct shard_row row;
    struct machines machines;
    struct placement placements[MEMBERS_MAX]; /* in the order of the row */
    json_t *result;                           /* for --json */
};

static inline bool split_has_flag(const struct split_job *job, enum option_id id)
{
    return options_number(job->options, id) != 0;
}

#define split_refuse(job, ...) output_refuse(&(job)->cli->output, __VA_ARGS__)

/* ---- plan.c ---- */

/* Reads the arguments after `split`, and --slots. */
enum exit_status split_parse(struct split_job *job, const struct slice *words, size_t count);

/* Whether the row has the hosts that the user has named, in their roles. */
bool split_has_hosts(const struct split_job *job, const struct shard_row *row);

/* Chooses the ports, and fills the fields of the split. */
enum exit_status split_make_plan(struct split_job *job);

/* ---- preview.c ---- */

/* Shows the plan, and checks that the cluster and the machines are ready for it. */
enum exit_status split_preview(struct split_job *job);

/* Asks at a terminal, and otherwise requires --yes. */
enum exit_status split_confirm(const struct split_job *job);

/* ---- new_servers.c ---- */

/* Chooses the machines of the new servers, once. */
enum exit_status split_choose_machines(struct split_job *job);

/* Places the new servers that are not running, and prints how to start those that need it. */
enum exit_status split_place_servers(struct split_job *job, const bool is_running[MEMBERS_MAX]);

/* After a cancellation, says what becomes of the new servers. */
enum exit_status split_dismiss_servers(struct split_job *job);

#endif
