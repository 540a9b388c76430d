/*
 * The prefixes that clients track (CLIENT TRACKING with BCAST), and the matching keys that were
 * written in this turn. The invalidations are batched, and sent at the end of the turn.
 */
#ifndef REDIS_CLIENT_STATE_TRACKED_PREFIXES_H
#define REDIS_CLIENT_STATE_TRACKED_PREFIXES_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

struct tracked_prefix {
    struct hash_node node;
    struct list written; /* in tracked_prefixes.written, while `keys` has any */
    struct list clients; /* struct prefix_client */
    struct buf keys;     /* records: the id of the client that wrote the key u64 (0: another one,
                            or not known), and the key, sized */
    uint64_t revision;   /* of the last entry that wrote such a key, */
    uint64_t writer;     /* and its client, as in `keys` */
    uint32_t size;
    uint8_t text[];
};

/* A client that has chosen a prefix. */
struct prefix_client {
    struct list of_prefix;
    struct list of_client; /* in the order of the prefixes */
    struct tracked_prefix *prefix;
    void *owner;
};

struct tracked_prefixes {
    struct hash_table table;
    struct list written; /* struct tracked_prefix */
    struct buf sizes;    /* struct prefix_size: the sizes that prefixes have */
    size_t text_size;    /* bytes of all prefixes */
};

static inline struct slice tracked_prefix_text(const struct tracked_prefix *prefix)
{
    return slice_of(prefix->text, prefix->size);
}

void tracked_prefixes_init(struct tracked_prefixes *prefixes);
void tracked_prefixes_done(struct tracked_prefixes *prefixes);

/* Adds prefixes to `own`, the client's list, skipping those that are already in it. Sorts
 * `texts`. */
void tracked_prefixes_add(struct tracked_prefixes *prefixes, struct list *own, void *owner,
                          struct slice *texts, size_t count);

/* Returns the index of the first text that overlaps another text or a prefix in `own`, or `count`
 * if none does. `own` may be NULL. */
size_t tracked_prefixes_find_overlap(const struct list *own, const struct slice *texts,
                                     size_t count);

/* Removes all prefixes of a client. */
void tracked_prefixes_remove_all(struct tracked_prefixes *prefixes, struct list *own);

/* Iterates over the prefixes that match a key. Set *place to 0 before the first call. Returns NULL
 * after the last match. */
struct tracked_prefix *tracked_prefixes_match(const struct tracked_prefixes *prefixes,
                                              struct slice key, size_t *place);

/* Notes that a key with this prefix was written. */
void tracked_prefix_note(struct tracked_prefixes *prefixes, struct tracked_prefix *prefix,
                         struct slice key, uint64_t writer);

/* A written key, and who wrote it: as in the records above. */
struct written_key {
    struct slice key;
    uint64_t writer;
};

/* Fills `room` with a struct written_key for each distinct written key, sorted by key, and returns
 * their number. If several clients wrote a key, its writer is 0. The keys are valid until the next
 * tracked_prefix_note. */
size_t tracked_prefix_keys(const struct tracked_prefix *prefix, struct buf *room);

#endif
