/*
 * Decides which members a restored cluster has, and which of them an enrolled machine runs. Each
 * machine decides alone, so the result depends only on the backup and on what all of them are told.
 *
 *     the first of these that applies                 the members are
 *     --onto                                          placed anew on those hosts
 *     --shard, and the machine has a member of it     those that the shard has now
 *     the backup has this machine's key               those in the backup
 *     the file has `restore-onto`                     placed anew on those hosts
 *     the file lists the members of another cluster   those in the file
 *     otherwise                                       those in the backup
 */
#ifndef TOOLS_RESTORE_LAYOUT_H
#define TOOLS_RESTORE_LAYOUT_H

#include "kvapp/raft.h"
#include "log/snapshot_format.h"
#include "tools/machine/machine.h"

struct kv;
struct shard_directory;

/* One Raft cluster of a restore. */
struct layout_shard {
    unsigned number;
    /* In the backup: */
    struct snapshot_header header;
    struct raft_membership old_members;
    struct kv *records; /* tools/common/shard_facts.h */
    /* In the new cluster: */
    struct raft_membership members;
    struct placement own; /* id 0: this machine has no member */
    uint64_t cluster_id;
};

enum layout_source { LAYOUT_OF_BACKUP, LAYOUT_ONTO, LAYOUT_OF_SHARD, LAYOUT_OF_FILE };

struct layout {
    const struct options *options;
    struct machine *machine; /* NULL: the options name the members */
    bool has_shards;
    bool is_whole;      /* Otherwise --shard has chosen the only element of `shards`. */
    size_t shard_count; /* of the backup's cluster, as far as that is known */
    size_t count;
    struct layout_shard shards[SHARDS_MAX];
    enum layout_source source;
    struct buf description;            /* in the first of the files */
    struct shard_directory *directory; /* of the new cluster; NULL: `shard assemble` makes it */
    char error[1024];
};

/* The functions that return false leave a message in `error`. */

/* Verifies a backup file, and reads its old members and its records. */
bool layout_read(struct layout *layout, struct layout_shard *shard, const char *path);

/* Sets the source, and the new members of all shards. */
bool layout_choose(struct layout *layout);

/* Makes the directory, once all shards have their cluster ids. */
bool layout_assemble(struct layout *layout);

/* Makes the machine run its new members, and ask only the new cluster. */
bool layout_save(struct layout *layout);

/* Gives a file of `kvapp init --restore` the options of the backup's machines that it lacks. */
void layout_add_options(const struct layout *layout);

/* Whether the restore writes the directory of the new cluster. */
static inline bool layout_assembles(const struct layout *layout)
{
    return layout->machine != NULL && layout->has_shards && layout->is_whole;
}

/* Whether the backup describes other machines than those of the new cluster. */
static inline bool layout_has_other_machines(const struct layout *layout)
{
    return layout->machine != NULL &&
           (layout->source == LAYOUT_OF_FILE ||
            (layout->source == LAYOUT_ONTO &&
             (layout->is_whole || !options_given(layout->options, OPTION_ONTO))));
}

void layout_done(struct layout *layout);

#endif
