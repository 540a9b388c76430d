/*
 * The subcommand `kvapp restore`: makes a data directory from a backup.
 *
 * The state comes from the file, and the cluster is new. An enrolled machine gets its members from
 * layout.h, and any other server from its options.
 */
#include "tools/subcommands.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "cluster/config.h"
#include "config/config_file.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"
#include "store/kv/kv.h"
#include "tools/backup/set_files.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/history/later_log.h"
#include "tools/restore/restore_access.h"
#include "tools/restore/restoring.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static bool is_here(const struct restoring *restoring)
{
    return restoring->shard->own.id != 0;
}

/* Whether the user has named this file or manifest, rather than the place that has it. */
static bool is_named(const char *word, const char *path)
{
    const char *slash = strrchr(word, '/');
    const char *name = slash == NULL ? word : slash + 1;
    slash = strrchr(path, '/');
    return strcmp(name, slash == NULL ? path : slash + 1) == 0;
}

static void print_next_steps(const struct restoring *all, const char *word,
                             const struct backup_set *set)
{
    const struct layout *layout = all->layout;
    const struct restoring *end = all + layout->count;
    bool has_others = false;
    bool has_own = false;
    for (const struct restoring *one = all; one < end; one++) {
        has_others = has_others || one->shard->members.count > is_here(one);
        has_own = has_own || is_here(one);
    }
    if (set != NULL) {
        printf("The manifest: %s\n", set->path);
    }
    if (!has_own) {
        printf("The machine %s has no member in the restored cluster, so it gets no data. Once "
               "kvapp runs here, the cluster can assign members to it.\n",
               layout->machine->name);
    }
    if (has_others) {
        printf("Restore the same backup on the other servers, with the same list of members, and "
               "then start them all.\n"
               "If you have restored this file with these members before, first delete those data "
               "directories on all servers, because they have the same cluster id.\n");
    }
    for (const struct restoring *one = all; one < end; one++) {
        if ((one->shard->members.count == 1 && is_here(one)) || one->asked_revision != 0) {
            continue;
        }
        if (layout->has_shards) {
            printf("Shard %u", one->shard->number);
        }
        printf("%s cannot start without server %" PRIu64 " at %s, which is its first leader.\n",
               layout->has_shards ? "" : "The cluster", restoring_first_member(one)->id,
               restoring_first_member(one)->address);
    }
    if (layout->has_shards && !layout_assembles(layout)) {
        printf("A restored shard serves no keys yet. When the servers of all shards are running, "
               "run `kvapp client shard assemble`.\n");
    }
    for (const struct restoring *one = all; one < end; one++) {
        if (is_here(one) && is_named(word, set != NULL ? set->path : all->file.name)) {
            later_log_report(one->file.name, one->shard->header.cluster_id,
                             set == NULL ? NULL : set->place);
        }
    }
}

/* ---- the steps ---- */

/* Reads the backup's header, and for a machine also what the layout depends on. */
static int read_backup(struct restoring *restoring)
{
    struct layout *layout = restoring->layout;
    struct layout_shard *shard = restoring->shard;
    const char *path = restoring->file.path;
    if (backup_header(path, &shard->header, layout->error, sizeof layout->error) != 0 ||
        (layout->machine != NULL && !layout_read(layout, shard, path))) {
        return restoring_refuse(restoring, layout->error, sizeof layout->error);
    }
    if (restoring->asked_revision != 0 && restoring->asked_revision <= shard->header.index) {
        return tool_error("restore", EXIT_FAILED,
                          "%s: contains revisions up to %" PRIu64
                          "; --new-revision must be above every revision that a client has seen",
                          restoring->file.name, shard->header.index);
    }
    if (shard->records != NULL) {
        const size_t known =
            larger(shard_facts_of(kv_map(shard->records)).count, shard->number + 1);
        layout->shard_count = larger(layout->shard_count, known);
    }
    return EXIT_DONE;
}

/* Opens the backup, and checks that it is the right shard's. Returns an exit status. */
static int open_backup(struct restoring *restoring, const char *word, const struct backup_set *set)
{
    char error[SERVER_MISTAKE_SIZE];
    const struct shard_facts wanted = {.count = restoring->listed_count,
                                       .number = restoring->shard->number};
    if (set != NULL && (wanted.number >= set->manifest.count ||
                        (wanted.count != 0 && wanted.count < set->manifest.count))) {
        return tool_error("restore", EXIT_FAILED,
                          "%s has %zu shards, and a new cluster must have the same number. For a "
                          "shard that a later split has created, specify its parent's file",
                          set->path, set->manifest.count);
    }
    restoring->is_of_set = set != NULL;
    restoring->has_file =
        set != NULL
            ? backup_set_open_file(set, wanted.number, &restoring->file, error, sizeof error)
            : backup_file_open(&restoring->file, word, error, sizeof error);
    if (!restoring->has_file) {
        backup_file_advise(&restoring->file, RESTORE_SET_ADVICE, error, sizeof error);
        return tool_error("restore", EXIT_FAILED, "%s", error);
    }
    if (set != NULL || !restoring->layout->has_shards) {
        return EXIT_DONE;
    }
    struct shard_facts found;
    return shard_facts_of_backup(restoring->file.path, &found, error, sizeof error) == 0 &&
                   (found.count == 0 ||
                    shard_facts_check_source(found, wanted, restoring->file.name, error,
                                             sizeof error))
               ? EXIT_DONE
               : restoring_refuse(restoring, error, sizeof error);
}

static void close_backup(struct restoring *restoring)
{
    if (restoring->has_file) {
        backup_file_close(&restoring->file);
    }
    restoring->has_file = false;
}

/* A running agent would overwrite the new state. The data of a shard that the backup lacks here
 * would keep the machine from ever running it. */
static int check_machine(const struct layout *layout)
{
    if (layout->source != LAYOUT_OF_SHARD && machine_is_running(layout->machine)) {
        return tool_error("restore", EXIT_FAILED,
                          "kvapp is running with %s, so nothing was changed. Stop it first",
                          layout->machine->file->path);
    }
    for (unsigned shard = 0; shard < SHARDS_MAX && layout->is_whole; shard++) {
        char path[PATH_MAX];
        if (layout->shards[shard].own.id == 0 && machine_has_data(layout->machine, shard)) {
            machine_data_dir(layout->machine, shard, path);
            return tool_error("restore", EXIT_FAILED,
                              "%s has the data of a server, so nothing was changed. Stop kvapp, "
                              "and move the data of all shards away",
                              path);
        }
    }
    return EXIT_DONE;
}

/* Reads the backup, and decides on the new cluster. Returns an exit status. */
static int plan(struct restoring *all, const char *word, const struct backup_set *set)
{
    struct layout *layout = all->layout;
    for (struct restoring *one = all; one < all + layout->count; one++) {
        if (open_backup(one, word, set) != EXIT_DONE || read_backup(one) != EXIT_DONE) {
            return EXIT_FAILED;
        }
        if (layout_assembles(layout) &&
            one->file.spooled) { /* The disk may lack room for all shards. */
            close_backup(one);
        }
    }
    if (set == NULL && !is_named(word, all->file.name) &&
        !later_log_check(all->file.name, all->shard->header.cluster_id, layout->options)) {
        return EXIT_FAILED;
    }
    if (layout->machine != NULL && !layout->has_shards && layout->shard_count > 1) {
        const size_t number = shard_facts_of(kv_map(all->shard->records)).number;
        return tool_error("restore", EXIT_FAILED,
                          "%s holds only shard %zu of %zu; restore it with --shard %zu",
                          all->file.name, number, layout->shard_count, number);
    }
    if (layout->machine != NULL && !layout_choose(layout)) {
        return tool_error("restore", EXIT_FAILED, "%s", layout->error);
    }
    for (size_t i = 0; i < layout->count; i++) {
        restoring_name_cluster(&all[i]);
    }
    if (layout_assembles(layout) && !layout_assemble(layout)) {
        return tool_error("restore", EXIT_FAILED, "%s", layout->error);
    }
    return layout->machine != NULL ? check_machine(layout) : EXIT_DONE;
}

/* No directory looks complete before the machine's state is saved, so an interrupted restore can be
 * repeated. */
static int restore(struct restoring *all, const char *word, const struct backup_set *set)
{
    struct layout *layout = all->layout;
    struct restoring *own[SHARDS_MAX];
    size_t count = 0;
    int exit_status = EXIT_DONE;
    for (struct restoring *one = all; one < all + layout->count && exit_status == EXIT_DONE;
         one++) {
        if (is_here(one)) {
            one->is_first = count == 0;
            own[count++] = one;
            exit_status = restoring_prepare(one);
        }
    }
    for (size_t i = 0; i < count && exit_status == EXIT_DONE; i++) {
        exit_status = own[i]->has_file ? EXIT_DONE : open_backup(own[i], word, set);
        exit_status = exit_status != EXIT_DONE || own[i]->is_unfinished ? exit_status
                                                                        : restoring_make(own[i]);
    }
    if (exit_status == EXIT_DONE && layout->machine != NULL) {
        if (!layout_save(layout)) {
            return tool_error("restore", EXIT_FAILED, "%s", layout->error);
        }
        layout_add_options(layout);
    }
    for (size_t i = 0; i < count && exit_status == EXIT_DONE; i++) {
        exit_status = restoring_install(own[i]);
    }
    return exit_status;
}

/* ---- servers that are not enrolled ---- */

/* The options of a server that has joined do not name the other members. Without a list, that
 * server would become a cluster of its own. */
static bool lacks_members(const struct options *options, char *error, size_t error_size)
{
    const struct config_file *file = options->file;
    const char *variable = getenv(option_table[OPTION_JOIN].environment);
    const bool is_in_file = file != NULL && file->settings[OPTION_JOIN].line != 0;
    const bool joins = is_in_file || (variable != NULL && variable[0] != '\0');
    if (!joins || options_given(options, OPTION_CLUSTER)) {
        return false;
    }
    (void)snprintf(error, error_size,
                   "%.200s has `join` and no `cluster`, so the members of the new cluster are "
                   "unknown. Restore every server with the same --cluster, which lists all "
                   "of them. Or restore only the others, and add this one afterwards, with an "
                   "empty directory: `kvapp client member add`",
                   is_in_file ? file->path : "the environment");
    return true;
}

static int read_options(struct restoring *restoring, const struct options *options)
{
    char error[SERVER_MISTAKE_SIZE];
    if (lacks_members(options, error, sizeof error)) {
        return tool_error("restore", EXIT_USAGE, "%s", error);
    }
    struct kvapp_node_options node;
    struct node_config config;
    kvapp_node_options_init(&node);
    if (server_options_fill_member(options, &node, error, sizeof error) != 0 ||
        node_config_init(&node, &config, error, sizeof error) != 0) {
        static const bool about_members[OPTION_COUNT] = {
            [OPTION_NODE_ID] = true, [OPTION_BIND] = true, [OPTION_CLUSTER] = true};
        server_check_name_variables(options, about_members, error, sizeof error);
        return tool_error("restore", EXIT_USAGE, "%s", error);
    }
    const char *cluster = options_string(options, OPTION_CLUSTER);
    const size_t listed = cluster == NULL ? 1 : address_list_count_shards(cluster);
    restoring->listed_count = listed == 1 ? 0 : listed;
    restoring->shard->number = (unsigned)options_number(options, OPTION_SHARD);
    restoring->shard->own.id = config.id;
    membership_of_list(&config.members, &restoring->shard->members);
    (void)snprintf(restoring->directory, sizeof restoring->directory, "%s",
                   options_string(options, OPTION_DATA_DIR));
    return EXIT_DONE;
}

/* Restores each section of the file, or else one server. */
static int read_servers(struct restoring *all)
{
    struct layout *layout = all->layout;
    const struct options *options = layout->options;
    if (!layout->is_whole || !config_file_has_sections(options->file)) {
        return read_options(&all[layout->count++], options);
    }
    int exit_status = EXIT_DONE;
    for (unsigned shard = config_file_next_shard(options->file, 0);
         shard < SHARDS_MAX && exit_status == EXIT_DONE;
         shard = config_file_next_shard(options->file, shard + 1)) {
        struct options own;
        options_of_shard(options, shard, &own);
        exit_status = read_options(&all[layout->count++], &own);
        options_done(&own);
    }
    layout->has_shards = true;
    return exit_status;
}

/* A file that has only some shards must not restore them from an incomplete set. */
static int check_other_shards(const struct backup_set *set)
{
    char error[SERVER_MISTAKE_SIZE];
    for (size_t i = 0; i < set->manifest.count; i++) {
        if (!backup_set_check_header(set, i, error, sizeof error)) {
            return tool_error("restore", EXIT_FAILED, "%s", error);
        }
    }
    return EXIT_DONE;
}

/* ---- the subcommand ---- */

static int restore_from(struct restoring *all, const char *word, const struct backup_set *set)
{
    struct layout *layout = all->layout;
    if (layout->machine != NULL) {
        layout->has_shards |= set != NULL;
        layout->shard_count = set != NULL ? set->manifest.count : 1;
        layout->count = layout->is_whole ? layout->shard_count : 1;
        for (unsigned i = 0; i < layout->count; i++) {
            layout->shards[i].number = i + (unsigned)options_number(layout->options, OPTION_SHARD);
        }
    }
    if (set != NULL && !is_named(word, set->path) && !later_log_check_set(set, layout->options)) {
        return EXIT_FAILED;
    }
    int exit_status = plan(all, word, set);
    if (exit_status == EXIT_DONE && set != NULL && layout->is_whole && layout->machine == NULL) {
        exit_status = check_other_shards(set);
    }
    exit_status = exit_status != EXIT_DONE ? exit_status : restore(all, word, set);
    if (exit_status == EXIT_DONE) {
        print_next_steps(all, word, set);
    }
    return exit_status;
}

static int open_and_restore(struct restoring *all, const char *word)
{
    const struct layout *layout = all->layout;
    const bool needs_set = layout->has_shards && layout->is_whole;
    char error[SERVER_MISTAKE_SIZE] = "";
    struct backup_set set = {0};
    enum set_result result = layout->has_shards || layout->machine != NULL
                                 ? backup_set_open(&set, word, error, sizeof error)
                                 : SET_NONE;
    if (result == SET_FAILED && !layout->has_shards && set.is_outdated) {
        result = SET_NONE; /* The newest backup has no shards. */
    }
    if (result == SET_FAILED || (result == SET_NONE && needs_set && error[0] != '\0')) {
        return tool_error("restore", EXIT_FAILED, "%s", error);
    }
    if (result == SET_NONE && needs_set) {
        return tool_error("restore", EXIT_FAILED,
                          "found no manifest in %s; specify the directory that `kvapp client "
                          "backup` has written for all shards, or one shard's file with --shard",
                          word);
    }
    const int exit_status = restore_from(all, word, result == SET_FOUND ? &set : NULL);
    if (result == SET_FOUND) {
        backup_set_close(&set);
    }
    return exit_status;
}

static int restore_layout(struct layout *layout)
{
    const struct options *options = layout->options;
    struct restoring *all = memory_new(SHARDS_MAX, sizeof *all);
    struct withdrawn_file withdrawn;
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        all[i].layout = layout;
        all[i].shard = &layout->shards[i];
        all[i].withdrawn = &withdrawn;
        all[i].asked_revision = options_number(options, OPTION_NEW_REVISION);
    }
    int exit_status = restore_users_read(options->file, &withdrawn)
                          ? EXIT_DONE
                          : tool_error("restore", EXIT_FAILED, "%s", withdrawn.error);
    if (exit_status == EXIT_DONE && layout->machine == NULL) {
        exit_status = read_servers(all);
    }
    if (exit_status == EXIT_DONE) {
        exit_status = open_and_restore(all, (const char *)options->arguments[0].data);
    }
    for (size_t i = 0; i < layout->count; i++) {
        buf_done(&all[i].membership);
        buf_done(&all[i].protections);
        close_backup(&all[i]);
    }
    withdrawn_file_done(&withdrawn);
    free(all);
    return exit_status;
}

/* Returns NULL unless `kvapp server` would follow the machine's saved state. */
static struct machine *load_enrolled(const struct options *options)
{
    struct machine *machine = machine_load(options);
    if (machine != NULL && machine->is_enrolled) {
        return machine;
    }
    machine_free(machine);
    return NULL;
}

int restore_main(const struct options *options)
{
    for (const struct option_text *at = options->texts.warnings; at != NULL; at = at->next) {
        (void)fprintf(stderr, "kvapp restore: %s\n", at->text);
    }
    const bool has_hosts = options_given(options, OPTION_ONTO);
    if (has_hosts ? options->argument_count < 2 : options->argument_count != 1) {
        return tool_error("restore", EXIT_USAGE,
                          "specify one backup: kvapp restore FILE [--onto HOST...]");
    }
    struct options of_machine = *options; /* Here, --witness concerns a host of --onto. */
    of_machine.values[OPTION_WITNESS] = (struct option_value){0};
    struct layout *layout = memory_new(1, sizeof *layout);
    layout->options = options;
    layout->machine = load_enrolled(&of_machine);
    layout->has_shards = options_given(options, OPTION_SHARD);
    layout->is_whole = !layout->has_shards;
    const int exit_status =
        has_hosts && layout->machine == NULL
            ? tool_error("restore", EXIT_USAGE,
                         "--onto needs a machine's file as --config; `kvapp init --restore "
                         "HOST...` writes them. Otherwise, list the members with --cluster")
            : restore_layout(layout);
    machine_free(layout->machine);
    layout_done(layout);
    free(layout);
    return exit_status;
}
