/*
 * Follows a replay after a moment, and remembers the last write to each selected key of that
 * moment. Deleting a key that is already missing counts as a write, because the application does
 * not want that key. Expiry does not count. Memory use is 16 bytes per key of the moment.
 */
#ifndef TOOLS_UNDO_LATER_WRITES_H
#define TOOLS_UNDO_LATER_WRITES_H

#include "state/machine/kv.h"
#include "tools/inspect/logged_writes.h"

/* The keys that the user has asked for. */
struct key_selection {
    unsigned first_database; /* ETCD_KEYS_DATABASE for etcd's keyspace */
    unsigned end_database;   /* excluded */
    struct slice prefix;     /* of all selected keys; borrowed */
    struct glob *pattern;    /* NULL: the prefix decides */
};

static inline bool key_selection_is_etcd(const struct key_selection *selection)
{
    return selection->first_database == ETCD_KEYS_DATABASE;
}

/* Goes through the selected keys of a map. Set the first two fields, and zero the rest. */
struct key_walk {
    const struct key_selection *selection;
    const struct map *map;
    unsigned database;
    uint64_t rank; /* of the last item in its database */
    bool has_begun;
    struct elements_place place;
    struct item room;
};

/* Returns NULL after the last key. */
const struct item *key_walk_next(struct key_walk *walk);

struct key_write {
    uint64_t index;      /* 0: there was none */
    uint64_t expires_ms; /* of the key or its first field afterwards; 0: the key was missing */
};

/* An entry that has changed selected keys. */
struct notable_write {
    uint64_t index; /* 0: there was none */
    uint64_t time_ms;
    uint64_t deleted; /* selected keys; UINT64_MAX: a whole database */
    char text[160];   /* its first command, or the first one that deletes */
};

struct later_writes {
    const struct key_selection *selection;
    struct kv *past;   /* a fork, which stays at the moment */
    struct kv *kv;     /* the state that is being replayed; borrowed */
    uint64_t from;     /* Earlier entries are not notable. */
    uint64_t earliest; /* the first entry that has changed selected keys, even before `from` */
    struct notable_write first;
    struct notable_write largest; /* the first one that has deleted the most keys */

    struct key_write *keys[STORED_DATABASES]; /* by rank in `past`; NULL: none was written */
    uint64_t flushes[DATABASES];              /* the last entry that has replaced the database */
    uint32_t used_databases;                  /* a bit for each one with selected keys */
    int64_t etcd_revision;
    uint64_t digests[DATABASES]; /* before the entry */
    struct logged_writes logged;
    struct buf deletes; /* of the entry or series: database u8, key, range end */
    uint32_t flushed;   /* a bit for each database that it has flushed */
    bool is_expiry;     /* The server has logged it to expire keys or leases. */
    struct notable_write entry;

    /* While undo writes: */
    uint64_t mistake_end;    /* the mistake's last entry; 0: do not collect `revived` */
    struct buf own_sessions; /* u64 each */
    bool is_own;             /* Undo has sent the entry. */
    struct buf revived;      /* for revived_key_next; the caller clears it */
};

/* etcd has no sessions, so undo marks each Txn with the condition that a key does not have this
 * modify revision. */
#define OWN_TXN_MARK UINT64_C(0x7fffffff756e646f)

/* A key that undo has restored although the application had written it after the mistake. */
struct revived_key {
    unsigned database;
    struct slice name;
    uint64_t revision; /* of undo's write */
};

/* Returns false after the last key. */
bool revived_key_next(struct reader *keys, struct revived_key *ret_key);

/* Declares that the writes of this session are undo's own. Ignores 0 and repetitions. */
void later_writes_own_session(struct later_writes *later, uint64_t session);

/* `kv` has the state of the moment. It and `selection` must outlive `later`. */
void later_writes_init(struct later_writes *later, struct kv *kv,
                       const struct key_selection *selection, uint64_t from);
/* Takes a zeroed struct, too. */
void later_writes_done(struct later_writes *later);

/* Call it after each entry was applied to `kv`. */
void later_writes_add(struct later_writes *later, const struct entry *entry, bool is_void);

/* Returns the last write to the walk's key, or 0. A flush of a missing key counts only if the key
 * was still there at entry `from`, so that a key that was deleted earlier stays deleted. */
uint64_t later_writes_last(const struct later_writes *later, const struct key_walk *walk,
                           uint64_t from);

#endif
