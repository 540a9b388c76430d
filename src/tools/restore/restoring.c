#include "tools/restore/restoring.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "store/commands/store.h"
#include "store/kv/kv.h"
#include "store/records/machines.h"
#include "store/records/trust.h"
#include "tools/common/exit_status.h"
#include "tools/common/storage_blocking.h"
#include "tools/data_reader/inspection.h"
#include "tools/history/later_log.h"
#include "tools/restore/new_revisions.h"
#include "tools/restore/restore_access.h"
#include "tools/restore/restore_shard.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

int restoring_refuse(const struct restoring *restoring, char *sentence, size_t size)
{
    char ignored[1024];
    backup_file_name_it(&restoring->file, sentence, size);
    backup_file_advise(&restoring->file, RESTORE_SET_ADVICE, sentence, size);
    (void)tool_error("restore", EXIT_FAILED, "%s", sentence);
    if (backup_verify(restoring->file.path, ignored, sizeof ignored) == KV_ERR_DAMAGED) {
        later_log_suggest_fallback(restoring->file.name);
    }
    return EXIT_FAILED;
}

/* Each server announces itself whether it is a witness. */
static struct raft_membership new_members(const struct restoring *restoring)
{
    struct raft_membership members = restoring->shard->members;
    for (size_t i = 0; i < members.count; i++) {
        members.members[i].witness = false;
    }
    return members;
}

const struct raft_member *restoring_first_member(const struct restoring *restoring)
{
    const struct raft_member *member = restoring->shard->members.members;
    while (!member->voter) {
        member++;
    }
    return member;
}

/* Returns the same id for the same file, members and options, and never 0 or the old cluster's id.
 * A single member that has nobody to agree with is an exception: the low half of its id differs in
 * each restore. */
static uint64_t new_cluster_id(const struct restoring *restoring)
{
    const struct snapshot_header *header = &restoring->shard->header;
    uint64_t id = hash_bytes_seeded(restoring->membership.data, restoring->membership.size,
                                    header->salt ^ header->cluster_id);
    /* This also keeps out members that were restored by a version that numbers differently. */
    uint8_t asked[sizeof(uint64_t)];
    put_u64(asked, restoring->asked_revision);
    id = hash_bytes_seeded(asked, sizeof asked, id);
    if (restoring->asked_revision != 0) { /* No snapshot will make the members' users equal. */
        id += restore_users_digest(restoring->withdrawn);
    }
    if (restoring->shard->members.count == 1 && !layout_assembles(restoring->layout)) {
        id ^= (uint32_t)restoring->revision;
    }
    while (id == 0 || id == header->cluster_id) {
        id++;
    }
    return id;
}

void restoring_name_cluster(struct restoring *restoring)
{
    const struct raft_membership members = new_members(restoring);
    membership_encode(&members, &restoring->membership);
    restoring->revision = restoring->asked_revision;
    if (restoring->revision == 0 &&
        restoring->shard->own.id == restoring_first_member(restoring)->id) {
        restoring->revision = new_revisions_choose(restoring->shard->header.index, "restore");
    }
    restoring->shard->cluster_id = new_cluster_id(restoring);
}

/* ---- the new files ---- */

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

int restoring_prepare(struct restoring *restoring)
{
    if (restoring->layout->machine != NULL) {
        machine_data_dir(restoring->layout->machine, restoring->shard->number,
                         restoring->directory);
    }
    if (data_dir_replace_init(&restoring->replace, restoring->directory, "restore", false) != 0) {
        return tool_error("restore", EXIT_USAGE, "%s", restoring->replace.sentence);
    }
    return check_directory(restoring, &restoring->is_unfinished);
}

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
    struct raft_membership members = new_members(restoring);
    members.level = before.level;
    const struct shard_restore shard = {
        .name = restoring->file.name,
        .cluster_id = restoring->shard->header.cluster_id,
        .members = &members,
        .directory = restoring->layout->directory,
        .number = restoring->shard->number,
        .has_shard = restoring->layout->has_shards,
        .is_of_set = restoring->is_of_set,
    };
    if (!restore_shard_records(&shard, kv, store->sentence, sizeof store->sentence)) {
        return KV_ERR_INVALID;
    }
    if (layout_has_other_machines(restoring->layout)) {
        machines_forget(&kv_store(kv)->map);
    }
    restore_users_apply(restoring->withdrawn, kv, restoring->is_first);
    if (restoring->revision != 0) {
        new_revisions_apply(kv, restoring->revision, members.level);
    } else {
        for (size_t i = 0; i < members.count; i++) {
            members.members[i].voter =
                members.members[i].id == restoring_first_member(restoring)->id;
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
        err = blocking_storage_begin_with(store, kv, restoring->shard->header.term,
                                          buf_slice(&members));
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

int restoring_make(struct restoring *restoring)
{
    struct blocking_storage store;
    struct blocking_snapshot reading;
    const struct identity identity = {
        .cluster_id = restoring->shard->cluster_id,
        .node_id = restoring->shard->own.id,
    };
    int err = blocking_storage_open(&store, restoring->replace.making, &identity,
                                    buf_slice(&restoring->membership));
    if (err == 0) {
        blocking_snapshot_init(&reading, store.io, restoring->file.path,
                               restoring->shard->header.cluster_id);
        err = fill(restoring, &store, &reading);
        snapshot_walk_done(&reading.walk);
    } else {
        name_data_directory(&restoring->replace, store.sentence);
    }
    int closing = blocking_storage_close(&store);
    err = err != 0 ? err : closing;
    if (err != 0) {
        return restoring_refuse(restoring, store.sentence, sizeof store.sentence);
    }
    if (data_dir_replace_made(&restoring->replace) != 0) {
        return tool_error("restore", EXIT_FAILED, "%s", restoring->replace.sentence);
    }
    return EXIT_DONE;
}

/* Prints the members. The user may have forgotten --cluster, or the list may come from the
 * environment. */
static void print_members(const struct raft_membership *members)
{
    printf("Its members:");
    for (size_t i = 0; i < members->count; i++) {
        printf("%c%" PRIu64 "=%s", i == 0 ? ' ' : ',', members->members[i].id,
               members->members[i].address);
    }
    (void)putchar('\n');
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
    if (identity.cluster_id >> 32 != restoring->shard->cluster_id >> 32 ||
        identity.node_id != restoring->shard->own.id) {
        return tool_error("restore", EXIT_FAILED,
                          "%s: completed an interrupted restore that used a different file, member "
                          "list or server; empty the directory and run restore again",
                          restoring->directory);
    }
    printf("%s: ", restoring->directory);
    if (restoring->layout->has_shards) {
        printf("shard %u, ", restoring->shard->number);
    }
    printf("server %" PRIu64 " of the new cluster %016" PRIx64
           ", with everything up to revision %" PRIu64 "\n",
           identity.node_id, identity.cluster_id, restoring->shard->header.index);
    if (restoring->file.chosen != NULL) {
        /* A newer backup may arrive before the next member is restored. */
        printf("Its file: %s\n", restoring->file.chosen);
    }
    print_members(&restoring->shard->members);
    return EXIT_DONE;
}

/* The shards of a machine share its file, so only the first one adds protections to it. */
int restoring_install(struct restoring *restoring)
{
    const struct layout *layout = restoring->layout;
    const struct config_file *file = layout->options->file;
    const struct slice protections = buf_slice(&restoring->protections);
    const struct slice revoked =
        layout->machine != NULL ? buf_slice(&layout->machine->revoked) : slice_of(NULL, 0);
    if (restoring->is_first) {
        restore_protections(file, protections,
                            layout->machine != NULL && layout->source != LAYOUT_OF_FILE);
    }
    return restore_revocations(file, protections, revoked, restoring->directory,
                               restoring->is_first) == EXIT_DONE
               ? finish(restoring)
               : EXIT_FAILED;
}
