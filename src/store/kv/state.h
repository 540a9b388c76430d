/* The struct that holds the whole state, and the format of snapshots. */
#ifndef STORE_KV_STATE_H
#define STORE_KV_STATE_H

#include "base/limits.h"
#include "store/commands/store.h"
#include "store/kv/kv.h"
#include "store/records/backups.h"
#include "store/sessions/session.h"

/* Expired keys that one entry removes, which takes about 30 µs. An entry other than a batch creates
 * fewer keys than that. PURGE removes expired keys that accumulate. */
enum { EXPIRED_PER_ENTRY = 16 };

/* The values that can be read while a call is suspended. */
struct kv_figures {
    uint64_t applied;
    uint64_t revision;
    uint64_t time_ms;
    uint64_t digest;
    uint64_t next_expiry_ms;
    uint64_t memory;
    uint64_t weight;
    uint64_t sessions;
    unsigned database_count;
    struct kv_key_counts databases[STORED_DATABASES];
    uint32_t notify;
    bool needs_no_password;
    bool knows_users; /* `needs_no_password` is that of the users with this digest. */
    uint64_t users_digest;
};

/* The entries that kv_adopt has applied, and kv_report_adopted has yet to report. */
struct adopted_entries {
    uint64_t count;
    struct buf outputs; /* fork_result.c has the format */
    struct reader rest; /* of `outputs` */
};

struct kv {
    struct store store; /* the keys, and what commands need */
    struct sessions sessions;
    struct buf series;     /* batches that wait for the end of their series, each with its size */
    uint64_t series_index; /* the entry of the last of them */
    uint64_t total_work;   /* of all entries and queries */
    uint64_t applied_work; /* what the last entry has spent of its work budget */
    bool has_new_changes;  /* The last entry has added to the change stream. */
    uint64_t forked_index; /* of a fork: the last entry that the store had applied */
    bool is_suspended;     /* A call has paused in the middle: kv_suspend. */
    struct adopted_entries adopted;
    struct kv_figures figures;
    struct backup_summary backups; /* like `figures`, but saved only when it changes */
    uint64_t backups_digest;
    /* The latest run of backup notes: the index before the run, and its last index. */
    uint64_t before_notes;
    uint64_t last_note;
};

/* Returns the digest of the state, given those of all databases and sessions. */
uint64_t kv_state_digest(const struct kv *kv, uint64_t databases, uint64_t sessions);

/*
 * A snapshot consists of pieces. kv_snapshot_next writes one piece in each chunk.
 *
 *     kind u8 │ zero u8 ×3 │ count u32 │ count records of that kind
 *
 *     STATE       format u32 │ notify u32 │ revision u64 │ time_ms u64 │ sessions' clock_ms u64
 *                 │ keys u64 │ sessions u64
 *     ITEMS       key size u16 │ database u8 │ type u8 │ value size u32 │ create u64
 *                 │ modify u64 │ version u64 │ expires_ms u64, 0: never │ key │ value
 *                 The type is one of enum value_type. The value of a collection is a run of its
 *                 elements (elements.h). A large one becomes several records with the same facts,
 *                 one after the other. Those with the `members` of a stream come last; their type
 *                 has RECORD_HAS_MEMBERS. A string in blocks is written as a large collection is,
 *                 with TYPE_LARGE_STRING. From feature level 8 on, a value of etcd may be too large
 *                 for a chunk. It becomes several records, of which all but the last one have
 *                 RECORD_CONTINUES. A large element, also from level 8 on, becomes records with
 *                 RECORD_HAS_BLOCKS, which have the blocks of its string, and then one that has
 *                 only the element, with an empty last part. Older versions refuse that type.
 *                 From level 9 on, a key may be empty, and the key size LONG_KEY_MARK means that
 *                 the real size (u32) precedes the key. The run of one element that is too large
 *                 for a chunk is split with RECORD_CONTINUES.
 *     SESSIONS    see session_snapshot.c
 *
 * The pieces are one STATE, then the items in the order of their databases and keys, then the
 * sessions. No piece is empty.
 *
 * Format 6 has strings in blocks, and backups, settings and etcd's keyspace, in hidden databases
 * after those of clients. Format 5 has libraries of functions, in such a database, and fields of
 * hashes that expire. Format 4 has users, in such a database. Format 3 has none of these. Format 2
 * has only the first database, only strings, and no data of stored replies. A state is written in
 * the oldest format that has everything in it, so that older versions can restore its backups.
 * Format 1, which had no expiries, is not supported any more.
 */
enum {
    PIECE_STATE = 1,
    PIECE_ITEMS = 2,
    PIECE_SESSIONS = 3,
    PIECE_HEADER_SIZE = 8,
    ITEM_HEADER_SIZE = 40,
    LONG_KEY_MARK = UINT16_MAX,
    RECORD_HAS_BLOCKS = 0x20,  /* in the type of an item's record */
    RECORD_HAS_MEMBERS = 0x40, /* the same */
    RECORD_CONTINUES = 0x80,   /* added to the type */
    SNAPSHOT_FORMAT_FIRST = 2, /* only what the first release had */
    SNAPSHOT_FORMAT_COLLECTIONS = 3,
    SNAPSHOT_FORMAT_USERS = 4,
    SNAPSHOT_FORMAT_FUNCTIONS = 5, /* also fields that expire */
    SNAPSHOT_FORMAT_NEWEST = 6,    /* what the cluster remembers of backups */
};

/* Returns the format in which a snapshot of the state is written. */
uint32_t snapshot_format(const struct kv *kv);

STATIC_CHECK((int)KV_CHUNK_SIZE_MAX >=
                 (int)PIECE_HEADER_SIZE + ITEM_HEADER_SIZE + KEY_SIZE_MAX + VALUE_SIZE_MAX,
             "the largest string fits a chunk");
STATIC_CHECK((int)KV_CHUNK_SIZE_MAX >=
                 (int)PIECE_HEADER_SIZE + ITEM_HEADER_SIZE + KEY_SIZE_MAX + COMMAND_SIZE_MAX,
             "the largest element that is not split fits a chunk");

STATIC_CHECK((int)KV_CHUNK_SIZE_MAX >= (int)PIECE_HEADER_SIZE + ITEM_HEADER_SIZE + KEY_SIZE_MAX +
                                           ETCD_REQUEST_SIZE_MAX + 16,
             "the largest value of etcd's keyspace fits a chunk, with its lease");

/* ---- kv.c: the steps of an entry that forks also take ---- */

/* Removes expired keys and fields. */
void entry_purge(struct store *store, uint64_t count_max);

/* Appends to the change stream, and completes the effects for replicas. */
void entry_end(struct kv *kv);

/* ---- multi_entry.c ---- */

void join_execute(struct store *store, const struct command *join, struct reply *reply);

/* Executes or keeps a BATCH that is part of a series. */
void series_execute(struct kv *kv, const struct command *batch, struct reply *reply);

/* Discards the buffered batches, unless the current entry has added to them. */
void series_end(struct kv *kv);

#endif
