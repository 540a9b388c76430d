/*
 * The prefixes whose keys clients keep copies of (CLIENT TRACKING with BCAST), and the keys that
 * were written in this turn. Each client is told of them at its end, together.
 */
#ifndef FRONT_REDIS_CLIENTS_TRACKED_PREFIXES_H
#define FRONT_REDIS_CLIENTS_TRACKED_PREFIXES_H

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

/* Adds prefixes to those of a client, whose list is `own`. Skips those that it already has. Sorts
 * `texts`. */
void tracked_prefixes_add(struct tracked_prefixes *prefixes, struct list *own, void *owner,
                          struct slice *texts, size_t count);

/* Returns the index of the first text that overlaps another text or a prefix in `own`, or `count`
 * if none does. `own` may be NULL. */
size_t tracked_prefixes_find_overlap(const struct list *own, const struct slice *texts,
                                     size_t count);

/* Removes all prefixes of a client. */
void tracked_prefixes_remove_all(struct tracked_prefixes *prefixes, struct list *own);

/* Returns the prefixes with which a key begins, one after the other, from *place on, which is at
 * first 0. NULL: there is no other one. */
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

/* Returns the keys in the order of their bytes, each once, in `room`. If several clients have
 * written one, its writer is 0. Returns their number. The keys are valid until the next note. */
size_t tracked_prefix_keys(const struct tracked_prefix *prefix, struct buf *room);

#endif
