/*
 * The files of a split's new servers. Each gets a section in its machine's file.
 *
 * A server from before the first split keeps its file without sections. Converting that file would
 * move its data directory, and need a restart for the split and another for a cancellation. So a
 * new server on its machine gets a second file.
 */
#include "tools/shell/split_job/job.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "tools/setup/host_list.h"
#include "tools/setup/instructions.h"
#include "tools/setup/running_options.h"
#include "tools/shell/new_member.h"
#include "tools/shell/shard_admin/machine_room.h"
#include "tools/shell/start_advice.h"

#include <inttypes.h>
#include <stdlib.h>

/* The machines whose service starts, and those whose service reloads. */
struct machine_steps {
    struct instructions start;
    struct instructions reload;
};

enum exit_status split_files_open(struct split_job *job)
{
    char path[CLUSTER_PATH_SIZE];
    job->has_files = cluster_directory_find(cli_config_path(job->cli), path);
    if (job->has_files && (cluster_directory_init(&job->files, path, 0, NULL) != 0 ||
                           cluster_directory_open(&job->files) != 0)) {
        return output_refusal(&job->cli->output, "file", "%s",
                              cluster_directory_error(&job->files));
    }
    job->files.has_shard = true;
    return EXIT_DONE;
}

/* ---- options ---- */

/* The parent's members report their own directories, which may end in /shard-N. */
static void rename_data_dir(const struct split_job *job, struct option_set *options)
{
    const char *inherited = options->at[OPTION_DATA_DIR];
    if (inherited == NULL) {
        return;
    }
    char suffix[24];
    struct buf path = {0};
    (void)snprintf(suffix, sizeof suffix, "/shard-%u", job->parent);
    const char *last = strrchr(inherited, '/');
    const size_t size = strcmp(last, suffix) == 0 ? (size_t)(last - inherited) : strlen(inherited);
    buf_print(&path, "%.*s/shard-%u", (int)size, inherited, job->child);
    buf_put_u8(&path, 0);
    option_set_put(options, OPTION_DATA_DIR, (const char *)path.data);
    buf_done(&path);
}

static bool leads_first(const struct shard_row *row, const struct shard_member *member)
{
    const struct shard_member *first = row->members;
    while (first->is_witness) {
        first++;
    }
    return member == first;
}

/* A new server gets the options of the parent's members. As with `kvapp init`, the first data
 * member is the preferred leader. */
static int choose_options(const struct split_job *job, const struct shard_member *member,
                          struct new_member *new)
{
    struct kvapp_client *parent = job->clients[job->parent];
    struct option_set *options = &new->options;
    char number[8];
    new->member.id = member->id;
    memcpy(new->member.address, member->address, ADDRESS_SIZE_MAX);
    int status = kvapp_members(parent, &new->peers);
    status = status != 0 ? status
                         : running_options_inherit(parent, job->row.client_port_offset, &new->peers,
                                                   member->address, options, &new->notes);
    if (status != 0) {
        return status;
    }
    (void)snprintf(number, sizeof number, "%u", job->child);
    option_set_put(options, OPTION_SHARD, number);
    option_set_put_member(options, &new->member);
    option_set_put(options, OPTION_JOIN,
                   host_list_find_peer(&new->peers, new->peers.answered)->address);
    option_set_put(options, OPTION_WITNESS, member->is_witness ? "yes" : NULL);
    option_set_put(options, OPTION_PRIORITY,
                   job->row.member_count > 1 && leads_first(&job->row, member) ? "2" : NULL);
    option_set_put(options, OPTION_ETCD_PORT, NULL);
    rename_data_dir(job, options);
    return 0;
}

/* ---- sections ---- */

static bool find_section(struct split_job *job, const struct shard_member *member,
                         struct machine_section *ret_section)
{
    struct machine_place place = {.has_port = true};
    memcpy(place.address, member->address, ADDRESS_SIZE_MAX);
    job->files.shard = job->child;
    return job->has_files && machine_files_find(&job->files, &place, ret_section);
}

/* Whether a member of shard 0 on this host has a file without sections. */
static bool has_first_file(struct split_job *job, const char *address)
{
    const struct shard_directory *shards = job->reports[job->parent].directory;
    const struct shard_row *row = &(shards != NULL ? shards : &job->plan.before)->rows[0];
    struct machine_place host = {0};
    memcpy(host.address, address, ADDRESS_SIZE_MAX);
    return machine_find_plain_file(&job->files, row, &host) != 0;
}

static struct machine_steps *steps_new(const struct split_job *job)
{
    struct machine_steps *steps = memory_new(1, sizeof *steps);
    steps->start.out = steps->reload.out = job->cli->output.out;
    steps->start.directory = steps->reload.directory = &job->files;
    steps->start.has_shards = steps->reload.has_shards = true;
    steps->start.data_dir = CONFIG_AUTO_DATA_DIR;
    return steps;
}

/* Returns whether the machine also runs a server with a file without sections. */
static bool add_machine(struct split_job *job, const struct machine_section *section,
                        struct machine_steps *steps)
{
    struct instructions *instructions = section->is_last ? &steps->start : &steps->reload;
    struct listed_member machine = {.id = section->number};
    memcpy(machine.address, section->address, ADDRESS_SIZE_MAX);
    server_list_add(&instructions->servers, &machine);
    const bool has_two_files = has_first_file(job, section->address);
    instructions->share_machines |=
        has_two_files ||
        instructions_find_shared_machine(instructions->servers.at, instructions->servers.count);
    if (section->data_dir[0] != '\0') {
        instructions->data_dir = "";
    }
    return has_two_files;
}

static enum exit_status write_section(struct split_job *job, const struct shard_member *member,
                                      struct new_member *new, struct machine_steps *steps)
{
    struct output *output = &job->cli->output;
    char *lists = new_member_read_lists(job->cli);
    struct machine_change change = {.options = &new->options, .lists = lists, .notes = &new->notes};
    for (size_t i = 0; i < job->row.member_count; i++) {
        if (&job->row.members[i] != member) {
            memcpy(change.staying.at[change.staying.count++].address, job->row.members[i].address,
                   ADDRESS_SIZE_MAX);
        }
    }
    uint64_t number = 0;
    bool is_new = false;
    job->files.shard = job->child;
    const int err = machine_files_put(&job->files, &change, &number, &is_new);
    free(lists);
    struct machine_section section;
    if (err != 0 || !find_section(job, member, &section)) {
        return split_refuse(job, "%s. The split has begun; fix this, and run the command again",
                            cluster_directory_error(&job->files));
    }
    char path[CLUSTER_FILE_SIZE];
    (void)cluster_directory_server_path(&job->files, number, path);
    output_add(
        json_object_get(job->result, "files"),
        json_pack("{s:I, s:o}", "id", (json_int_t)member->id, "file", output_json_text(path)));
    if (!output->json) {
        (void)fprintf(output->out, "%s %s for node %" PRIu64 " of shard %u at %s.\n",
                      is_new ? "Created" : "Updated", path, member->id, job->child,
                      member->address);
    }
    if (add_machine(job, &section, steps) && section.is_last) {
        buf_print(&new->notes, MACHINE_SECOND_SERVICE_NOTE);
    }
    return EXIT_DONE;
}

static enum exit_status prepare_server(struct split_job *job, const struct shard_member *member,
                                       struct machine_steps *steps)
{
    struct cli *cli = job->cli;
    struct new_member *new = memory_new(1, sizeof *new);
    const int status = choose_options(job, member, new);
    enum exit_status exit_status = EXIT_DONE;
    if (status != 0) {
        exit_status = cli_show_error(cli, status);
        (void)fputs("The split has begun; run the command again for the new servers' options\n",
                    stderr);
    } else if (job->has_files) {
        exit_status = write_section(job, member, new, steps);
    } else if (!cli->output.json) {
        start_advice_print(cli, new, false);
    }
    (void)fflush(cli->output.out);
    output_write(stderr, buf_slice(&new->notes));
    new_member_done(new);
    free(new);
    return exit_status;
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

/* The new servers may be running already, although the progress does not show them yet. */
static void print_await_advice(const struct split_job *job)
{
    (void)fprintf(job->cli->output.out,
                  "The new servers join automatically if they run with --shard %u --replace-lost "
                  "--await-split,\nand are in their own --cluster list. In Kubernetes, the chart's "
                  "value `splits` starts them.\n",
                  job->child);
}

enum exit_status split_files_write(struct split_job *job, const bool is_running[MEMBERS_MAX])
{
    output_set(job->result, "files", json_array());
    if (!job->has_files && !job->cli->output.json && parent_replaces_lost(job)) {
        print_await_advice(job);
        return EXIT_DONE;
    }
    struct machine_steps *steps = steps_new(job);
    enum exit_status exit_status = EXIT_DONE;
    for (size_t i = 0; i < job->row.member_count && exit_status == EXIT_DONE; i++) {
        exit_status = is_running[i] ? EXIT_DONE : prepare_server(job, &job->row.members[i], steps);
    }
    if (exit_status == EXIT_DONE && !job->cli->output.json) {
        if (steps->start.servers.count > 0) {
            instructions_print_start(&steps->start);
        }
        if (steps->reload.servers.count > 0) {
            instructions_print_reload(&steps->reload);
            (void)fputs("\nA machine divides its memory among its shards when kvapp starts, so "
                        "restart those that\nyou reload after the split, one at a time.\n",
                        job->cli->output.out);
        }
    }
    free(steps);
    return exit_status;
}

/* ---- after a cancellation ---- */

static void print_wipe(const struct split_job *job, const struct shard_member *member,
                       const struct machine_section *section)
{
    FILE *out = job->cli->output.out;
    (void)fprintf(out, "    node %" PRIu64 " at %s", member->id, member->address);
    if (section->data_dir[0] != '\0') {
        (void)fprintf(out, ", with %s", section->data_dir);
    } else if (section->number != 0) {
        (void)fprintf(out, ", with shard-%u in the machine's data directory", job->child);
    }
    (void)fputc('\n', out);
}

/* A reload does not stop a server whose section is gone. */
static void print_deletions(const struct split_job *job, const struct instructions *reload)
{
    (void)fprintf(reload->out,
                  "\nOn a machine with other shards, stop only the process kvapp-shard-%u.\n",
                  job->child);
    for (size_t i = 0; i < reload->servers.count; i++) {
        char path[CLUSTER_FILE_SIZE];
        (void)cluster_directory_server_path(&job->files, reload->servers.at[i].id, path);
        (void)fprintf(reload->out, "Deleted [shard %u] from %s.\n", job->child, path);
    }
    instructions_print_reload(reload);
}

enum exit_status split_files_remove(struct split_job *job)
{
    struct output *output = &job->cli->output;
    struct machine_steps *steps = steps_new(job);
    json_t *servers = json_array();
    int err = 0;
    output_set(job->result, "servers", servers);
    if (!output->json) {
        (void)fputs("Stop these servers, and delete their data directories:\n\n", output->out);
    }
    for (size_t i = 0; i < job->row.member_count; i++) {
        const struct shard_member *member = &job->row.members[i];
        struct machine_section section = {0};
        if (find_section(job, member, &section) && err == 0) {
            err = machine_files_remove(&job->files, &section);
            (void)add_machine(job, &section, steps);
        }
        output_add(servers, json_pack("{s:I, s:o}", "id", (json_int_t)member->id, "address",
                                      output_json_text(member->address)));
        if (!output->json) {
            print_wipe(job, member, &section);
        }
    }
    if (err == 0 && !output->json && steps->reload.servers.count > 0) {
        print_deletions(job, &steps->reload);
    }
    free(steps);
    return err == 0 ? EXIT_DONE
                    : split_refuse(job, "%s. The split is cancelled; delete [shard %u] yourself",
                                   cluster_directory_error(&job->files), job->child);
}
