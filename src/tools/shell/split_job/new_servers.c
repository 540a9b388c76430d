/* Gets the new servers of a split running: through the description of the machines, or else with
 * advice for the operator. */
#include "tools/shell/split_job/job.h"

#include "base/memory.h"
#include "tools/setup/running_options.h"
#include "tools/shell/new_member.h"
#include "tools/shell/start_advice.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- choosing ---- */

static bool leads_first(const struct shard_row *row, const struct shard_member *member)
{
    const struct shard_member *first = row->members;
    while (first->is_witness) {
        first++;
    }
    return member == first;
}

static bool parent_replaces_lost(const struct split_job *job)
{
    struct kvapp_client *parent = job->clients[job->parent];
    struct kvapp_peers peers;
    struct option_set options = {0};
    const bool replaces =
        kvapp_members(parent, &peers) == 0 &&
        running_options_read(parent, host_list_find_peer(&peers, peers.answered)->address,
                             &options) == 0 &&
        options.at[OPTION_REPLACE_LOST] != NULL;
    option_set_done(&options);
    return replaces;
}

/* As with `kvapp init`, the first data member is the preferred leader. */
enum exit_status split_choose_machines(struct split_job *job)
{
    struct machines *machines = &job->machines;
    if (job->placements[0].id != 0) {
        return EXIT_DONE;
    }
    enum exit_status exit_status =
        machines->cli != NULL ? EXIT_DONE
                              : machines_open(machines, job->cli, job->clients[job->parent]);
    struct kvapp_peers chosen = {0};
    for (size_t i = 0; i < job->row.member_count && exit_status == EXIT_DONE; i++) {
        const struct shard_member *member = &job->row.members[i];
        struct placement *placement = &job->placements[i];
        *placement = (struct placement){
            .shard = job->child,
            .id = member->id,
            .is_witness = member->is_witness,
            .priority = job->row.member_count > 1 && leads_first(&job->row, member) ? 2 : 1,
        };
        memcpy(placement->address, member->address, ADDRESS_SIZE_MAX);
        if (machines->is_described) {
            exit_status = machines_choose(machines, &chosen, 0, placement);
            memcpy(chosen.at[chosen.count++].address, placement->machine, ADDRESS_SIZE_MAX);
        }
    }
    return exit_status;
}

/* ---- starting ---- */

static void print_command(const struct split_job *job, const struct placement *placement,
                          struct new_member *new)
{
    struct option_set *options = &new->options;
    char number[8];
    (void)snprintf(number, sizeof number, "%u", job->child);
    new->member.id = placement->id;
    memcpy(new->member.address, placement->address, ADDRESS_SIZE_MAX);
    option_set_put(options, OPTION_SHARD, number);
    option_set_put_member(options, &new->member);
    option_set_put(options, OPTION_JOIN,
                   host_list_find_peer(&new->peers, new->peers.answered)->address);
    option_set_put(options, OPTION_WITNESS, placement->is_witness ? "yes" : NULL);
    option_set_put(options, OPTION_PRIORITY, placement->priority == 2 ? "2" : NULL);
    option_set_put(options, OPTION_ETCD_PORT, NULL);
    option_set_put(options, OPTION_DATA_DIR, NULL);
    start_advice_print(job->cli, new, false);
}

/* A new server gets the options of the parent's members. */
static enum exit_status place_server(struct split_job *job, const struct placement *placement)
{
    struct cli *cli = job->cli;
    struct machines *machines = &job->machines;
    struct new_member *new = memory_new(1, sizeof *new);
    const size_t file_count = machines->files.servers.count;
    int status = kvapp_members(machines->client, &new->peers);
    status = status != 0 ? status
                         : running_options_inherit(machines->client, job->row.client_port_offset,
                                                   &new->peers, placement->address, &new->options,
                                                   &new->notes);
    enum exit_status exit_status = EXIT_DONE;
    if (status != 0) {
        exit_status = cli_show_error(cli, status);
        (void)fputs("The split has begun; run the command again for the new servers' options\n",
                    stderr);
    } else if (machines->is_described) {
        exit_status = machines_place(machines, placement, &new->options, false);
    } else if (!cli->output.json) {
        print_command(job, placement, new);
    }
    if (machines->files.servers.count > file_count) {
        char path[CLUSTER_FILE_SIZE];
        (void)cluster_directory_server_path(&machines->directory,
                                            machines->files.servers.at[file_count].id, path);
        output_add(json_object_get(job->result, "files"),
                   json_pack("{s:I, s:o}", "id", (json_int_t)placement->id, "file",
                             output_json_text(path)));
    }
    (void)fflush(cli->output.out);
    output_write(stderr, buf_slice(&new->notes));
    new_member_done(new);
    free(new);
    return exit_status;
}

/* The new servers may be running already, although the progress does not show them yet. */
static void print_await_advice(const struct split_job *job)
{
    (void)fprintf(
        job->cli->output.out,
        "The new servers join automatically if they run with --shard %u --replace-lost "
        "--founding manual,\nand are in their own --cluster list. In Kubernetes, the chart's "
        "value `splits` starts them.\n",
        job->child);
}

enum exit_status split_place_servers(struct split_job *job, const bool is_running[MEMBERS_MAX])
{
    const struct machines *machines = &job->machines;
    const bool is_text = !job->cli->output.json;
    enum exit_status exit_status = split_choose_machines(job);
    output_set(job->result, "files", json_array());
    if (exit_status == EXIT_DONE && !machines->is_described && is_text &&
        parent_replaces_lost(job)) {
        print_await_advice(job);
        return EXIT_DONE;
    }
    for (size_t i = 0; i < job->row.member_count && exit_status == EXIT_DONE; i++) {
        exit_status = is_running[i] ? EXIT_DONE : place_server(job, &job->placements[i]);
    }
    if (exit_status == EXIT_DONE && is_text && machines->files.servers.count > 0) {
        instructions_print_start(&machines->files);
    }
    return exit_status;
}

/* ---- after a cancellation ---- */

enum exit_status split_dismiss_servers(struct split_job *job)
{
    struct output *output = &job->cli->output;
    json_t *servers = json_array();
    output_set(job->result, "servers", servers);
    const enum exit_status exit_status =
        machines_open(&job->machines, job->cli, job->clients[job->parent]);
    if (exit_status == EXIT_DONE && !output->json) {
        (void)fputs(job->machines.is_described
                        ? "Their machines stop these servers, and delete their data:\n\n"
                        : "Stop these servers, and delete their data directories:\n\n",
                    output->out);
    }
    for (size_t i = 0; i < job->row.member_count && exit_status == EXIT_DONE; i++) {
        const struct shard_member *member = &job->row.members[i];
        output_add(servers, json_pack("{s:I, s:o}", "id", (json_int_t)member->id, "address",
                                      output_json_text(member->address)));
        if (!output->json) {
            (void)fprintf(output->out, "    node %" PRIu64 " at %s\n", member->id, member->address);
        }
    }
    return exit_status;
}
