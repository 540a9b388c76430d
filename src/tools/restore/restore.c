/*
 * The subcommand `kvapp restore`: makes a data directory from a backup.
 *
 * Makes a data directory from a backup. The state comes from the file, the members come from the
 * command line, and the cluster is new.
 *
 * The new cluster id is computed from the file and the list of members. So all members that are
 * restored from the same file with the same list belong to one cluster, and no server of the old
 * cluster does. Terms continue after those of the backup.
 *
 * The new revisions come from the clock (new_revisions.h), but members are restored at different
 * times. So only the first member, which has the lowest id, reads its clock. The other members get
 * an earlier state of the same Raft history, in which they cannot be elected:
 *
 *     the others          the backup's index   the first member votes, the others are learners
 *     the first member    the new revision     all members vote
 *
 * The others vote for the first member, and then receive its snapshot. With --new-revision, all
 * members get the later state.
 *
 * A shard is restored like any cluster. Its new cluster id keeps it from serving, and from
 * contacting other shards, until it is assembled (src/shards/README.md).
 */
#include "tools/subcommands.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "base/memory.h"
#include "cluster/config.h"
#include "config/config_file.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"
#include "store/kv/kv.h"
#include "store/records/trust.h"
#include "tools/backup/set_files.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/data_reader/inspection.h"
#include "tools/history/later_log.h"
#include "tools/recovery/data_dir_replace.h"
#include "tools/restore/new_revisions.h"
#include "tools/restore/restore_access.h"
#include "tools/restore/restore_shard.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* The restore of one data directory. */
struct restoring {
    const struct options *options;
    const struct options *typed; /* the same, without the section of a shard */
    bool has_file;
    bool is_of_set;
    struct backup_file file;
    const char *directory;
    const struct config_file *config_file; /* NULL: none */
    struct buf protections;                /* that the backup records */
    struct withdrawn_file withdrawn;
    bool is_first; /* of the shards of a machine */
    struct node_config config;
    struct buf membership;
    struct snapshot_header header; /* the header of the backup */
    uint64_t asked_revision;       /* --new-revision; 0: not given */
    uint64_t revision; /* at which this member continues; 0: the first member will tell it */
    uint64_t cluster_id;
    struct data_dir_replace replace;
    bool is_unfinished; /* The directory has the files of an interrupted restore. */
};

static const char set_advice[] =
    "Restore needs --shard, or a machine's --config, for a sharded backup";

/* Whether the user has named this file or manifest, rather than the place that has it. */
static bool is_named(const char *word, const char *path)
{
    const char *slash = strrchr(word, '/');
    const char *name = slash == NULL ? word : slash + 1;
    slash = strrchr(path, '/');
    return strcmp(name, slash == NULL ? path : slash + 1) == 0;
}

/* Reports an error in the backup. */
static int refuse_backup(const struct restoring *restoring, char *sentence, size_t size)
{
    char ignored[1024];
    backup_file_name_it(&restoring->file, sentence, size);
    backup_file_advise(&restoring->file, set_advice, sentence, size);
    (void)tool_error("restore", EXIT_FAILED, "%s", sentence);
    if (backup_verify(restoring->file.path, ignored, sizeof ignored) == KV_ERR_DAMAGED) {
        later_log_suggest_fallback(restoring->file.name);
    }
    return EXIT_FAILED;
}

static void encode_members(struct restoring *restoring)
{
    struct raft_membership membership;
    membership_of_list(&restoring->config.members, &membership);
    membership_encode(&membership, &restoring->membership);
}

static uint64_t first_member(const struct restoring *restoring)
{
    struct raft_membership membership;
    membership_of_list(&restoring->config.members, &membership);
    return membership.members[0].id;
}

/* Returns the same id for the same file, members and options, and never 0 or the old cluster's id.
 * A single member has nobody to agree with, so the low half of its id differs in each restore. */
static uint64_t new_cluster_id(const struct restoring *restoring)
{
    const struct snapshot_header *header = &restoring->header;
    uint64_t id = hash_bytes_seeded(restoring->membership.data, restoring->membership.size,
                                    header->salt ^ header->cluster_id);
    /* This also keeps out members that were restored by a version that numbers differently. */
    uint8_t asked[sizeof(uint64_t)];
    put_u64(asked, restoring->asked_revision);
    id = hash_bytes_seeded(asked, sizeof asked, id);
    if (restoring->asked_revision != 0) { /* No snapshot will make the members' users equal. */
        id += restore_users_digest(&restoring->withdrawn);
    }
    if (restoring->config.members.count == 1) {
        id ^= (uint32_t)restoring->revision;
    }
    while (id == 0 || id == header->cluster_id) {
        id++;
    }
    return id;
}

/* ---- the new files ---- */

/* Gives the state its new revisions, if this member knows them, and encodes the members of that
 * state. The feature level stays that of the backup, unless a shard needs more. Explains a
 * failure in `store`. */
static int renew_state(const struct restoring *restoring, struct blocking_storage *store,
                       struct kv *kv, struct slice old_members, struct buf *out)
{
    struct raft_membership before;
    const int err = membership_decode(old_members, &before);
    if (err != 0) {
        return EXPLAINED(err, store->sentence, sizeof store->sentence,
                         "%s: its list of members cannot be read: %s", restoring->file.name,
                         kvapp_err_sentence(err));
    }
    struct raft_membership members;
    membership_of_list(&restoring->config.members, &members);
    members.level = before.level;
    const struct shard_restore shard = {
        .name = restoring->file.name,
        .cluster_id = restoring->header.cluster_id,
        .members = &members,
        .has_shard = options_given(restoring->options, OPTION_SHARD),
        .is_of_set = restoring->is_of_set,
    };
    if (!restore_shard_records(&shard, kv, store->sentence, sizeof store->sentence)) {
        return KV_ERR_INVALID;
    }
    restore_users_apply(&restoring->withdrawn, kv, restoring->is_first);
    if (restoring->revision != 0) {
        new_revisions_apply(kv, restoring->revision, members.level);
    } else {
        for (size_t i = 1; i < members.count; i++) {
            members.members[i].voter = false;
        }
    }
    membership_encode(&members, out);
    return 0;
}

static int fill(struct restoring *restoring, struct blocking_storage *store,
                struct blocking_snapshot *reading)
{
    struct kv *kv = NULL;
    struct buf members = {0};
    int err = blocking_storage_load(store, reading, &kv);
    if (err == 0) {
        buf_append_slice(&restoring->protections, trust_protections(kv_map(kv)));
        err = renew_state(restoring, store, kv, buf_slice(&reading->walk.membership), &members);
    }
    if (err == 0) {
        err = blocking_storage_begin_with(store, kv, restoring->header.term, buf_slice(&members));
    }
    buf_done(&members);
    kv_free(kv);
    return err;
}

/* A remedy must apply to the data directory, not to the temporary directory in it. */
static void name_data_directory(const struct data_dir_replace *replace, char *sentence)
{
    for (char *at = sentence; (at = strstr(at, replace->making)) != NULL;) {
        const char *rest = at + strlen(replace->making);
        at += strlen(replace->path);
        memmove(at, rest, strlen(rest) + 1);
    }
}

/* Returns an exit status. */
static int make(struct restoring *restoring)
{
    struct blocking_storage store;
    struct blocking_snapshot reading;
    const struct identity identity = {
        .cluster_id = restoring->cluster_id,
        .node_id = restoring->config.id,
    };
    int err = blocking_storage_open(&store, restoring->replace.making, &identity,
                                    buf_slice(&restoring->membership));
    if (err == 0) {
        blocking_snapshot_init(&reading, store.io, restoring->file.path,
                               restoring->header.cluster_id);
        err = fill(restoring, &store, &reading);
        snapshot_walk_done(&reading.walk);
    } else {
        name_data_directory(&restoring->replace, store.sentence);
    }
    int closing = blocking_storage_close(&store);
    err = err != 0 ? err : closing;
    if (err != 0) {
        return refuse_backup(restoring, store.sentence, sizeof store.sentence);
    }
    if (data_dir_replace_made(&restoring->replace) != 0) {
        return tool_error("restore", EXIT_FAILED, "%s", restoring->replace.sentence);
    }
    return EXIT_DONE;
}

/* Prints the members. The user may have forgotten --cluster, or the list may come from the
 * environment. */
static void print_members(const struct address_list *members)
{
    struct buf list = {0};
    address_list_write(members, &list);
    printf("Its members: %s\n", (const char *)list.data);
    buf_done(&list);
}

static int finish(struct restoring *restoring)
{
    if (data_dir_replace_finish(&restoring->replace) != 0) {
        return tool_error("restore", EXIT_FAILED, "%s", restoring->replace.sentence);
    }
    char error[1024];
    struct inspection inspection;
    if (inspection_open(&inspection, restoring->directory, error, sizeof error) != 0) {
        return tool_error("restore", EXIT_FAILED, "%s", error);
    }
    const struct identity identity = inspection.dir.identity;
    inspection_done(&inspection);
    if (identity.cluster_id >> 32 != restoring->cluster_id >> 32 ||
        identity.node_id != restoring->config.id) {
        return tool_error("restore", EXIT_FAILED,
                          "%s: completed an interrupted restore that used a different file, member "
                          "list or server; empty the directory and run restore again",
                          restoring->directory);
    }
    printf("%s: ", restoring->directory);
    if (options_given(restoring->options, OPTION_SHARD)) {
        printf("shard %" PRIu64 ", ", options_number(restoring->options, OPTION_SHARD));
    }
    printf("server %" PRIu64 " of the new cluster %016" PRIx64
           ", with everything up to revision %" PRIu64 "\n",
           identity.node_id, identity.cluster_id, restoring->header.index);
    if (restoring->file.chosen != NULL) {
        /* A newer backup may arrive before the next member is restored. */
        printf("Its file: %s\n", restoring->file.chosen);
    }
    print_members(&restoring->config.members);
    return EXIT_DONE;
}

static void print_next_steps(const struct restoring *all, size_t count, const char *word,
                             const struct backup_set *set)
{
    const bool has_shard = options_given(all->options, OPTION_SHARD);
    bool has_others = false;
    for (size_t i = 0; i < count; i++) {
        has_others = has_others || all[i].config.members.count > 1;
    }
    if (set != NULL) {
        printf("The manifest: %s\n", set->path);
    }
    if (has_others) {
        printf("Restore the same backup on the other servers, with the same list of members, and "
               "then start them all.\n"
               "If you have restored this file with these members before, first delete those data "
               "directories on all servers, because they have the same cluster id.\n");
    }
    for (const struct restoring *one = all; one < all + count; one++) {
        if (one->config.members.count == 1 || one->asked_revision != 0) {
            continue;
        }
        if (has_shard) {
            printf("Shard %" PRIu64, options_number(one->options, OPTION_SHARD));
        }
        printf("%s cannot start without server %" PRIu64 ", which is its first leader.\n",
               has_shard ? "" : "The cluster", first_member(one));
    }
    if (has_shard) {
        printf("A restored shard serves no keys yet. When the servers of all shards are running, "
               "run `kvapp client shard assemble`.\n");
    }
    for (size_t i = 0; i < count && is_named(word, set != NULL ? set->path : all->file.name); i++) {
        later_log_report(all[i].file.name, all[i].header.cluster_id,
                         set == NULL ? NULL : set->place);
    }
}

/* ---- the steps ---- */

/* Checks that the directory is unused or contains an interrupted restore. Returns an exit
 * status. */
static int check_directory(struct restoring *restoring, bool *ret_unfinished)
{
    struct stat about;
    *ret_unfinished = false;
    if (stat(restoring->directory, &about) != 0) {
        return EXIT_DONE; /* It does not exist yet. Other errors will show when it is created. */
    }
    struct data_dir_replace *replace = &restoring->replace;
    int err = data_dir_replace_is_unfinished(replace, ret_unfinished);
    if (err == 0 && !*ret_unfinished) {
        err = data_dir_replace_begin(replace);
    }
    return err == 0 ? EXIT_DONE : tool_error("restore", EXIT_FAILED, "%s", replace->sentence);
}

/* Reads the backup's header, which determines the new revisions and the new cluster id. */
static int read_header(struct restoring *restoring, char *error, size_t error_size)
{
    const int err = backup_header(restoring->file.path, &restoring->header, error, error_size);
    if (err != 0) {
        return err;
    }
    const uint64_t index = restoring->header.index;
    restoring->revision = restoring->asked_revision;
    if (restoring->revision != 0 && restoring->revision <= index) {
        (void)snprintf(error, error_size,
                       "%s: contains revisions up to %" PRIu64
                       "; --new-revision must be above every "
                       "revision that a client has seen",
                       restoring->file.path, index);
        return KV_ERR_INVALID;
    }
    if (restoring->revision == 0 && restoring->config.id == first_member(restoring)) {
        restoring->revision = new_revisions_choose(index, "restore");
    }
    restoring->cluster_id = new_cluster_id(restoring);
    return 0;
}

/* Opens the backup, and checks that it is the right shard's. Returns an exit status. */
static int open_backup(struct restoring *restoring, const char *word, const struct backup_set *set)
{
    char error[SERVER_MISTAKE_SIZE];
    const struct options *options = restoring->options;
    const char *cluster = options_string(options, OPTION_CLUSTER);
    const size_t listed = cluster == NULL ? 1 : address_list_count_shards(cluster);
    const struct shard_facts wanted = {.count = listed == 1 ? 0 : listed,
                                       .number = options_number(options, OPTION_SHARD)};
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
        backup_file_advise(&restoring->file, set_advice, error, sizeof error);
        return tool_error("restore", EXIT_FAILED, "%s", error);
    }
    if (set != NULL || !options_given(options, OPTION_SHARD)) {
        return EXIT_DONE;
    }
    struct shard_facts found;
    return shard_facts_of_backup(restoring->file.path, &found, error, sizeof error) == 0 &&
                   (found.count == 0 ||
                    shard_facts_check_source(found, wanted, restoring->file.name, error,
                                             sizeof error))
               ? EXIT_DONE
               : refuse_backup(restoring, error, sizeof error);
}

/* Makes all checks that need no new file. Returns an exit status. */
static int prepare(struct restoring *restoring, const char *word, const struct backup_set *set)
{
    char error[1024];
    if (open_backup(restoring, word, set) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    if (!restore_users_read(restoring->config_file, &restoring->withdrawn)) {
        return tool_error("restore", EXIT_FAILED, "%s", restoring->withdrawn.error);
    }
    encode_members(restoring);
    if (read_header(restoring, error, sizeof error) != 0) {
        return refuse_backup(restoring, error, sizeof error);
    }
    if (set == NULL && !is_named(word, restoring->file.name) &&
        !later_log_check(restoring->file.name, restoring->header.cluster_id, restoring->typed)) {
        return EXIT_FAILED;
    }
    if (data_dir_replace_init(&restoring->replace, restoring->directory, "restore", false) != 0) {
        return tool_error("restore", EXIT_USAGE, "%s", restoring->replace.sentence);
    }
    return check_directory(restoring, &restoring->is_unfinished);
}

/* The shards of a machine share its file, so only the first one adds protections to it. */
static int restore(struct restoring *restoring, bool is_first)
{
    restoring->is_first = is_first;
    if (!restoring->is_unfinished && make(restoring) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    const struct slice protections = buf_slice(&restoring->protections);
    if (is_first) {
        restore_protections(restoring->config_file, protections);
    }
    if (restore_revocations(restoring->config_file, protections, restoring->directory, is_first) !=
            EXIT_DONE ||
        finish(restoring) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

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
    kvapp_node_options_init(&node);
    restoring->options = options;
    restoring->directory = options_string(options, OPTION_DATA_DIR);
    restoring->config_file = options->file;
    restoring->asked_revision = options_number(options, OPTION_NEW_REVISION);
    if (server_options_fill_member(options, &node, error, sizeof error) != 0 ||
        node_config_init(&node, &restoring->config, error, sizeof error) != 0) {
        static const bool about_members[OPTION_COUNT] = {
            [OPTION_NODE_ID] = true, [OPTION_BIND] = true, [OPTION_CLUSTER] = true};
        server_check_name_variables(options, about_members, error, sizeof error);
        return tool_error("restore", EXIT_USAGE, "%s", error);
    }
    return EXIT_DONE;
}

/* A machine that has only some shards must not restore them from an incomplete set. */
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

static int restore_from(struct restoring *all, size_t count, const char *word, bool is_machine)
{
    char error[SERVER_MISTAKE_SIZE] = "";
    struct backup_set opened;
    const enum set_result result = options_given(all->options, OPTION_SHARD)
                                       ? backup_set_open(&opened, word, error, sizeof error)
                                       : SET_NONE;
    const struct backup_set *set = result == SET_FOUND ? &opened : NULL;
    if (result == SET_FAILED || (result == SET_NONE && is_machine && error[0] != '\0')) {
        return tool_error("restore", EXIT_FAILED, "%s", error);
    }
    if (set == NULL && is_machine) {
        return tool_error("restore", EXIT_FAILED,
                          "found no manifest in %s; specify the directory that `kvapp client "
                          "backup` has written for all shards, or one shard's file with --shard",
                          word);
    }
    int exit_status =
        set == NULL || is_named(word, set->path) || later_log_check_set(set, all->typed)
            ? EXIT_DONE
            : EXIT_FAILED;
    for (size_t i = 0; i < count && exit_status == EXIT_DONE; i++) {
        exit_status = prepare(&all[i], word, set);
    }
    if (exit_status == EXIT_DONE && is_machine) {
        exit_status = check_other_shards(set);
    }
    for (size_t i = 0; i < count && exit_status == EXIT_DONE; i++) {
        exit_status = restore(&all[i], i == 0);
    }
    if (exit_status == EXIT_DONE) {
        print_next_steps(all, count, word, set);
    }
    if (set != NULL) {
        backup_set_close(&opened);
    }
    return exit_status;
}

/* Restores a data directory for each element of `servers`. */
static int restore_servers(const struct options *typed, const struct options *servers, size_t count)
{
    const bool is_machine = servers != typed;
    struct restoring *all = memory_new(count, sizeof *all);
    int exit_status = EXIT_DONE;
    for (size_t i = 0; i < count && exit_status == EXIT_DONE; i++) {
        all[i].typed = typed;
        exit_status = read_options(&all[i], &servers[i]);
    }
    if (exit_status == EXIT_DONE) {
        exit_status =
            restore_from(all, count, (const char *)servers->arguments[0].data, is_machine);
    }
    for (size_t i = 0; i < count; i++) {
        buf_done(&all[i].membership);
        buf_done(&all[i].protections);
        withdrawn_file_done(&all[i].withdrawn);
        if (all[i].has_file) {
            backup_file_close(&all[i].file);
        }
    }
    free(all);
    return exit_status;
}

int restore_main(const struct options *options)
{
    for (const struct option_text *at = options->texts.warnings; at != NULL; at = at->next) {
        (void)fprintf(stderr, "kvapp restore: %s\n", at->text);
    }
    if (options->argument_count != 1) {
        return tool_error("restore", EXIT_USAGE, "specify one backup: kvapp restore FILE");
    }
    const struct config_file *file = options->file;
    if (!config_file_has_sections(file) || options_given(options, OPTION_SHARD)) {
        return restore_servers(options, options, 1);
    }
    struct options *servers = memory_new(SHARDS_MAX, sizeof *servers);
    size_t count = 0;
    for (unsigned shard = config_file_next_shard(file, 0); shard < SHARDS_MAX;
         shard = config_file_next_shard(file, shard + 1)) {
        options_of_shard(options, shard, &servers[count++]);
    }
    const int exit_status = restore_servers(options, servers, count);
    for (size_t i = 0; i < count; i++) {
        options_done(&servers[i]);
    }
    free(servers);
    return exit_status;
}
