/*
 * The directory of a sharded cluster: which shards exist, their members, and their slots. Every
 * shard replicates a copy, and servers and clients exchange whole directories, so that slots never
 * have gaps. docs/reference/disk-formats.md has the encoding.
 *
 * An assembly or a split creates a row. After that, only the shard itself changes it. Slots move
 * only to the new shard of a split, and splits happen one at a time. So two copies are merged by
 * taking the newer version of each row, and the slots of the shards that one of them lacks.
 */
#ifndef STORE_ENCODING_SHARD_DIRECTORY_H
#define STORE_ENCODING_SHARD_DIRECTORY_H

#include "base/limits.h"
#include "base/pins.h"

struct shard_member {
    uint64_t id;
    bool is_witness;
    char address[ADDRESS_SIZE_MAX]; /* its peer address */
};

struct shard_row {
    uint64_t epoch;      /* 1 at first. It rises when a restored or new cluster takes the row. */
    uint64_t identity;   /* random, and new with each epoch */
    uint64_t revision;   /* counts the shard's own changes of the row */
    uint64_t cluster_id; /* A restored or recovered copy of the shard has another one. */
    uint64_t users_min;  /* The shard serves once it has this version of the users. */
    bool has_parent;     /* A split has created the shard, */
    uint32_t parent;     /* from the slots of this one. */
    uint32_t client_port_offset;
    size_t member_count;
    struct shard_member members[MEMBERS_MAX]; /* sorted by id */
};

/* It has more than 50 KB, so it belongs on the heap. */
struct shard_directory {
    uint64_t origin; /* names the cluster, its backups, and all clusters restored from them */
    uint64_t id;     /* random, and new when all shards are restored together */
    size_t count;
    struct shard_row rows[SHARDS_MAX];
    uint8_t owners[SLOTS + 1]; /* the shard of each slot, including SLOT_OF_FIRST_SHARD */
    /* Only a client's copy has them. They are shared items, so servers find them in the state. */
    struct pins pins;
};

void shard_directory_encode(const struct shard_directory *directory, struct buf *out);

/* Returns NULL if the bytes are malformed. The caller frees the result. */
struct shard_directory *shard_directory_decode(struct slice bytes);

/* The same for the data of a refusal, in which the pins may follow. */
struct shard_directory *shard_directory_decode_with_pins(struct slice bytes);

/* Whether both describe the same cluster, so that they can be merged. */
bool shard_directory_is_related(const struct shard_directory *a, const struct shard_directory *b);

/* Takes what is newer in a related directory. Returns whether there was any such thing. */
bool shard_directory_merge(struct shard_directory *directory, const struct shard_directory *other);

/* Takes only the shards that `other` has in addition, with their slots. */
void shard_directory_extend(struct shard_directory *directory, const struct shard_directory *other);

/* Whether `ancestor` has owned the slots of `shard` before one or more splits. */
bool shard_directory_descends(const struct shard_directory *directory, unsigned shard,
                              unsigned ancestor);

/* Whether a split or a change of the pins may have given keys of the shard `from` to `to`. */
bool shard_directory_may_have_moved(const struct shard_directory *directory,
                                    const struct pins *pins, unsigned from, unsigned to);

/* Whether the shard `owner` of `data` has all slots that `directory` gives to `shard`. */
bool shard_directory_covers(const struct shard_directory *data, unsigned owner,
                            const struct shard_directory *directory, unsigned shard);

unsigned shard_directory_count_slots(const struct shard_directory *directory, unsigned shard);

/* Consecutive slots with one owner. */
struct slot_range {
    unsigned first;
    unsigned end; /* after the last slot */
    unsigned shard;
};

/* Moves to the next range. Start with a zeroed struct. Returns false after the last one. */
bool shard_directory_next_range(const struct shard_directory *directory, struct slot_range *range);

/* Returns NULL if the shard has no such member. */
const struct shard_member *shard_row_member(const struct shard_row *row, uint64_t id);

/* Appends the members as --cluster takes them, with the witnesses last, and a NUL. */
void shard_row_put_cluster(const struct shard_row *row, struct buf *out);

#endif
