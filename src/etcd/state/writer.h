/*
 * Changes keys within one revision, together with their history and the keys of leases. No key may
 * change twice in it. The history has all that an undo needs, so a failing Txn needs no copy.
 *
 *     writer_begin ──► writer_put, writer_delete ... ──► writer_commit or writer_undo ──► again
 *
 * Checking a Txn before it writes would take a second pass, and could not know the response's size.
 */
#ifndef ETCD_STATE_WRITER_H
#define ETCD_STATE_WRITER_H

#include "etcd/state/layout.h"
#include "store/commands/store.h"

struct writer {
    struct store *store;
    struct keyspace keyspace; /* with the changes so far */
    int64_t before;           /* the revision before these changes */
    uint64_t changes;
    uint64_t put_size;  /* bytes of the keys and values that were put */
    uint64_t unlinked;  /* weight that deletions have removed from the keys of leases */
    bool is_of_level_7; /* The call is logged, and not extended (calls.h). */
    uint64_t work;      /* that the compares and Ranges of a Txn have taken */
};

struct writer writer_begin(struct store *store);

/* The lease exists, or is 0. `value` may point into the map, but `key` must not. */
void writer_put(struct writer *writer, struct slice key, struct slice value, int64_t lease);

/* The same with the revisions and the version of an imported pair. */
void writer_put_pair(struct writer *writer, const struct pair *pair);

/* Stores a pair of an earlier revision in a keyspace without history. It cannot be undone. */
void writer_load(struct writer *writer, const struct pair *pair);

/* Does nothing if the key is absent. `key` must not point into the map. */
void writer_delete(struct writer *writer, struct slice key);

/* Whether the state is larger than the entry's memory budget allows. */
bool writer_exceeds_budget(const struct writer *writer);

/* A deletion adds to the history, so a large one may not fit. A small one always works. */
bool writer_deletes_too_much(const struct writer *writer);

/* Without changes, these two do nothing. */
void writer_commit(struct writer *writer);
void writer_undo(struct writer *writer);

#endif
