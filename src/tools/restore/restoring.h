/*
 * Makes the data directory of one member of a restored cluster.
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
 * contacting other shards, until it is assembled (src/shards/README.md). Enrolled machines that
 * restore all shards know the whole new cluster, so they store the assembled directory right away.
 */
#ifndef TOOLS_RESTORE_RESTORING_H
#define TOOLS_RESTORE_RESTORING_H

#include "tools/backup/backup_file.h"
#include "tools/recovery/data_dir_replace.h"
#include "tools/restore/layout.h"
#include "tools/setup/withdrawn_file.h"

#define RESTORE_SET_ADVICE "Restore needs --shard, or a machine's --config, for a sharded backup"

/* The restore of one Raft cluster. Without a member on this machine, its backup is only read. */
struct restoring {
    struct layout *layout;
    struct layout_shard *shard;
    bool has_file;
    bool is_of_set;
    struct backup_file file;
    char directory[PATH_MAX];
    size_t listed_count;    /* the shards in --cluster; 0: unknown */
    struct buf protections; /* that the backup records */
    const struct withdrawn_file *withdrawn;
    bool is_first; /* of the shards of a machine */
    struct buf membership;
    uint64_t asked_revision; /* --new-revision; 0: not given */
    uint64_t revision;       /* at which this member continues; 0: the first member will tell it */
    struct data_dir_replace replace;
    bool is_unfinished; /* The directory has the files of an interrupted restore. */
};

/* Chooses the new revisions and the new cluster id, once the members are known. */
void restoring_name_cluster(struct restoring *restoring);

const struct raft_member *restoring_first_member(const struct restoring *restoring);

/* The steps check the directory, write the new files, and move them into place. Each returns an
 * exit status. */
int restoring_prepare(struct restoring *restoring);
int restoring_make(struct restoring *restoring);
int restoring_install(struct restoring *restoring);

/* Reports an error in the backup. Returns EXIT_FAILED. */
int restoring_refuse(const struct restoring *restoring, char *sentence, size_t size);

#endif
