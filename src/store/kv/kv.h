/*
 * The state machine: an ordered map of versioned keys, and the sessions of clients. It is
 * deterministic: the same entries in the same order give the same state, the same replies and the
 * same digest on every server.
 */
#ifndef STORE_KV_KV_H
#define STORE_KV_KV_H

#include "base/limits.h"
#include "store/encoding/command.h"
#include "store/tree/elements_move.h"
#include "store/values/map.h"

struct backup_summary;
struct kv;
struct store;

/* Limits on sessions. Each is at least 1. All replicas must use the same values, since what is
 * evicted changes the state. */
struct kv_options {
    size_t sessions_max; /* number of sessions; one more evicts the least recently used one */
    size_t replies_max;  /* unacknowledged replies of one session, at most SESSION_WINDOW_MAX; one
                            more drops the oldest and raises the session's low-water mark */
    size_t replies_size_max; /* bytes of the replies of all sessions, KV_REPLY_SIZE each; beyond it
                                the least recently used sessions lose their oldest replies */
    uint64_t session_ttl_ms; /* a session that is not used for this long expires. Counted in cluster
                                time, of which one step counts for at most a minute */
};

enum { KV_REPLY_SIZE = 32 };

/* 10,000 sessions, SESSION_WINDOW_MAX replies each, 64 MiB for all replies, one hour. */
extern const struct kv_options kv_options_default;

struct kv *kv_new(const struct kv_options *options);

/* Frees the state machine. Each of its snapshots must have been freed, or kv_snapshot_free_step
 * must have been called for it. Takes NULL. */
void kv_free(struct kv *kv);

/*
 * Does the work of kv_free in steps. Each step frees about `nodes` tree nodes with their items.
 * Returns true when the state machine is gone. After the first step, call only this function.
 */
bool kv_free_step(struct kv *kv, size_t nodes);

/*
 * Drops all keys and sessions; kv_lazy_free_step then frees their memory. Index, time and digest
 * keep their values. Afterwards nothing may be applied or queried. As for kv_free, no snapshot may
 * be in use.
 */
void kv_drop_content(struct kv *kv);

/*
 * Frees memory of deleted data, about `nodes` tree nodes with their items. Returns true when
 * nothing is left to free. Each applied entry frees one node too, so calling this is optional. It
 * may also be called while a call is suspended, since that call may be waiting for the memory.
 */
bool kv_lazy_free_step(struct kv *kv, size_t nodes);

/*
 * Applies the entry `index`, which must follow the last applied one; the first index is 1.
 * `command` is the entry's payload. It is empty for an entry without a command, which only moves
 * the applied index. `time_ms` is the leader's time; cluster time is the largest one so far.
 * Applying cannot fail: an invalid command gets an error as its reply. The reply's data are valid
 * until the next call.
 */
void kv_apply(struct kv *kv, uint64_t index, uint64_t time_ms, struct slice command,
              struct reply *ret_reply);

/*
 * A call of kv_apply or kv_query may pause in the middle (base/pause.h), wherever it counts its
 * work or allocates memory. Then nothing may see or change the state before the call has returned.
 *
 *     kv_keep_figures ──► kv_apply ──pauses──► kv_suspend(true) ──► the functions for figures below
 *                            ▲                                         │ return what was kept
 *                            └──resumes── kv_suspend(false) ◄──────────┘
 */
void kv_keep_figures(struct kv *kv);
/* A cheaper kv_keep_figures, which omits the counts, the memory and the facts about users. */
void kv_keep_position(struct kv *kv);
void kv_suspend(struct kv *kv, bool is_suspended);
bool kv_is_suspended(const struct kv *kv);

/*
 * Prefetches the memory that these encoded commands will touch, so that executing them does not
 * wait for it. Changes nothing and ignores malformed commands. Returns how many commands it has
 * covered, at least one: prefetching for more would push the first ones out of the cache again.
 */
size_t kv_prefetch(const struct kv *kv, const struct slice commands[], size_t count);

/*
 * Executes a read on the present state. The reply's data are valid until the next call. If they
 * would exceed reply_size_max, which is at most LOCAL_REPLY_SIZE_MAX, the status is
 * KV_ERR_REPLY_TOO_LARGE.
 */
void kv_query(struct kv *kv, const struct command *command, size_t reply_size_max,
              struct reply *ret_reply);
/* The same. If `may_lend`, the reply has loans in place of large strings, from the store's `loans`
 * (store/large_values/loans.h). */
void kv_query_lending(struct kv *kv, const struct command *command, size_t reply_size_max,
                      bool may_lend, struct reply *ret_reply);
/* Call it directly before a query: a large reply is continued instead of failing. See
 * store/executor/continuation.h. */
void kv_stream_reply(struct kv *kv);

/* Call it directly before a query that may lend, if a connection of this server gets the reply. Up
 * to `size` bytes of long strings are then lent instead of copied. */
void kv_share_values(struct kv *kv, size_t size);

/* Call it directly before a query: limits the memory that it uses beside its reply (scratch_fits).
 */
void kv_limit_scratch(struct kv *kv, size_t size);

/* Limits the estimated CPU time of the next query; 0: no limit. */
void kv_limit_time(struct kv *kv, uint32_t limit_ms);

/* Returns the work of all entries and queries so far. */
uint64_t kv_total_work(const struct kv *kv);

/* Returns the CPU time that the work of the present call may have taken so far, even on a slow
 * machine. A watchdog adds this to its limit. It may be called in a signal handler. */
uint64_t kv_explained_ms(const struct kv *kv);
/* While a query is paused: allows its reply to grow by at most `size` more bytes. Beyond that, the
 * query fails with KV_ERR_REPLY_TOO_LARGE. */
void kv_limit_reply(struct kv *kv, size_t size);

/* While a call is suspended, this is the last entry before the call. */
uint64_t kv_applied_index(const struct kv *kv);

/* The revision of that entry, which keys and replies carry. It equals the index, until the
 * promotion of a standby site makes it skip the first site's revisions
 * (store/records/follow.h). */
uint64_t kv_revision(const struct kv *kv);

static inline uint64_t kv_skipped_revisions(const struct kv *kv)
{
    return kv_revision(kv) - kv_applied_index(kv);
}

/* Advances the applied index as if `count` empty entries had been applied at the current cluster
 * time. The revision equals the index again, and must not decrease. The change stream gets a
 * `reset`, because consumers may have seen writes that were lost. */
void kv_skip_entries(struct kv *kv, uint64_t count);

/* Whether the next entry may continue the last one (multi_entry.c). No snapshot can be taken now.
 */
bool kv_is_in_series(const struct kv *kv);

/* Returns the work that the last entry caused beyond reading its own bytes: see work_budget.h. */
uint64_t kv_applied_work(const struct kv *kv);

/* Returns the counters of the last entry or query. They are for statistics only, and are not part
 * of the state or its digest. */
const struct map_counts *kv_last_counts(const struct kv *kv);

/*
 * Returns the id of the wait that the last applied entry served, or 0. A wait is a request that
 * blocks on a list, sorted set or stream (cluster/waits/waits.h); the call that serves it carries
 * its id.
 */
uint64_t kv_served_wait(const struct kv *kv);

/* Switches a consumer of the journal on or off (store/values/journal.h). */
void kv_journal_switch(struct kv *kv, enum journal_section section, bool is_on);

/* Removes the records of a section, and returns them. They are valid until the next entry. */
struct slice kv_journal_take(struct kv *kv, enum journal_section section);

/* Returns the keys, for reading until the next entry; NULL while a call is suspended. */
const struct map *kv_map(const struct kv *kv);
/* The same during a suspended call. The caller must know that its part of the map is consistent. */
const struct map *kv_map_unchecked(const struct kv *kv);

/* Returns the store, for the queries of store/commands/waits.h. No call may be suspended. */
struct store *kv_store(struct kv *kv);

/* Returns the keyspace events of the last entry: records of database u8, event and key, both sized.
 * Valid until the next entry. Only the classes in kv_notify are recorded. */
struct slice kv_last_events(const struct kv *kv);

/* Whether the last entry has added to the change stream (store/values/changes.h). */
bool kv_has_new_changes(const struct kv *kv);

/* Returns the last entry's revision. While the entries of an adopted fork are being reported
 * (fork_result.h), it lags behind kv_revision. */
uint64_t kv_reported_revision(const struct kv *kv);

/* Returns which events are noted: bits of enum event_class (store/values/events.h). */
uint32_t kv_notify(const struct kv *kv);

/* Returns a setting of the cluster. May be called while a call is suspended. */
const struct setting *kv_setting(const struct kv *kv, enum setting_id id);

/* Returns the policy in effect, which is POLICY_NOEVICTION while the cluster follows a Redis. */
enum eviction_policy kv_policy(const struct kv *kv);

/* Returns the keyspaces that follow a source: bits of enum followed_keyspace. */
unsigned kv_followed(const struct kv *kv);

/* Sets whether entries are translated into commands for replicas. Only a build with
 * features_effects can turn that on. */
void kv_note_effects(struct kv *kv, bool notes);

/* Gives the state machine a table in which it notes writes (store/values/usage.h), or NULL. */
void kv_use_table(struct kv *kv, struct usage *usage);

/* Returns the cluster time, the largest time of an entry so far. Expiries are compared with it. */
uint64_t kv_time_ms(const struct kv *kv);

/*
 * Returns the earliest expiry of a stored key, which may have been reached already; UINT64_MAX if
 * no key expires. Every entry removes a few expired keys, and PURGE many. The leader must propose a
 * PURGE when a key expires and nothing else is written.
 */
uint64_t kv_next_expiry(const struct kv *kv);

/* Returns the number of stored keys, including expired ones that are not removed yet. */
uint64_t kv_key_count(const struct kv *kv);

struct kv_key_counts {
    uint64_t stored;
    uint64_t expiring;  /* those of them that have an expiry */
    uint64_t of_fields; /* hashes with fields that expire */
    uint64_t of_later_types[LATER_TYPES];
};
/* As kv_key_count, for one database. */
struct kv_key_counts kv_database_counts(const struct kv *kv, unsigned database);
/* As kv_key_count, for one type from LATER_TYPE_FIRST on. */
uint64_t kv_later_type_count(const struct kv *kv, enum value_type type);
/* Returns the number of stored keys that have an expiry. */
uint64_t kv_expiring_count(const struct kv *kv);
uint64_t kv_session_count(const struct kv *kv);

/* Whether clients are served without a login: the user `default` is on and has no password. */
bool kv_needs_no_password(const struct kv *kv);

/* Returns what the cluster remembers of its backups: store/records/backups.h. */
void kv_backups(const struct kv *kv, struct backup_summary *ret_summary);

/* Returns the index of the last applied entry that is not a backup note, or a later index. A
 * snapshot at this index contains all client writes. */
uint64_t kv_index_before_notes(const struct kv *kv);

/*
 * Returns a 64-bit digest of the whole state: keys with values, revisions and expiries, sessions
 * with their replies, and the cluster time. It is updated with each change, so this call is cheap.
 * Replicas that applied the same index have the same digest, whatever the shape of their trees.
 */
uint64_t kv_digest(const struct kv *kv);

/* Computes the digest again from all stored data. The result equals kv_digest. Takes O(n). */
uint64_t kv_digest_recompute(const struct kv *kv);

/* Asserts all invariants of the trees and the sessions, and the digest. Takes O(n); for tests. */
void kv_check(const struct kv *kv);

/* Returns the memory of keys, values and expiries in bytes, with an estimate of the allocator's
 * overhead. Deleted data that await their lazy free are not included. */
uint64_t kv_memory(const struct kv *kv);

/* Returns map_weight: an estimate of kv_memory that is equal on all servers. */
uint64_t kv_weight(const struct kv *kv);

/*
 * A fork is a state machine that begins with the databases of another one, and may be changed
 * without changing that one. It copies only the nodes on the path of its writes, and has no
 * sessions. The store must not change while the fork is in use. Redis's scripts run on a fork:
 *
 *     kv_fork ──► kv_fork_begin ──► kv_fork_execute ... ──► kv_fork_effects ──► the log
 *                       ▲                                          │
 *                       └───────────── the next entry ◄────────────┘
 */

/* Takes constant time. The caller frees the fork with kv_free. */
struct kv *kv_fork(const struct kv *kv);

/* Gives a new fork a memory budget for all of its entries, and from LEVEL_WORK on a work limit for
 * each kv_fork_execute. */
void kv_fork_limit(struct kv *fork, const struct entry_budget *budget);

/* Whether the changes so far fit the budget without its scratch memory. If not, the fork has a
 * refusal, and they must not be logged. */
bool kv_fork_check_growth(struct kv *fork);

/* Gives the fork a refusal, because it needs `size` bytes that the server does not have. The
 * command that is running ends as usual, and later writes are not executed. */
void kv_fork_refuse_memory(struct kv *fork, uint64_t size);

/* Frees large reply buffers. The last reply of kv_fork_execute becomes invalid. */
void kv_fork_release_reply(struct kv *fork);

/* Returns the reply to the first command since kv_fork_begin that has exceeded a limit that Redis
 * does not have, or NULL. The fork must then be discarded with the effects of that request. */
const struct reply *kv_fork_refusal(const struct kv *fork);

/* Begins the next entry at `time_ms`, and discards the effects recorded so far. */
void kv_fork_begin(struct kv *fork, uint64_t time_ms);

/*
 * Executes reads, writes and guards, encoded as in a batch, and returns the reply to a batch. Its
 * data are valid until the next call. kv_applied_work returns the work. `is_for_script`: a script
 * calls the commands; false for the other commands of a transaction with scripts.
 */
void kv_fork_execute(struct kv *fork, struct slice commands, bool is_for_script,
                     struct reply *ret_reply);

/*
 * Returns the writes since kv_fork_begin that have changed something: the commands of one or more
 * batches, each with its size (u32) in front; nothing if there are none. Applied to the store in
 * this order, they make it equal to the fork.
 */
struct slice kv_fork_effects(const struct kv *fork);

/* Whether the fork's current entry is not its first and has written to the change stream, as
 * XREADGROUP does. A fork may not have appended its changes to that stream, so the store could get
 * a different result. */
bool kv_fork_lacks_changes(const struct kv *fork);

/* Returns the budget with which these writes must be logged; zeros: none. */
struct entry_budget kv_fork_effects_budget(const struct kv *fork);

/* The size limit of a reply that is built on a fork, however much memory is free. */
enum { FORK_REPLY_SIZE_MAX = LIMIT(1024 * 1024 * 1024, 32 * 1024) };

/* Sets the size limit for the replies of the following calls of kv_fork_execute. Writes get at
 * least REPLY_SIZE_MAX, and below LEVEL_WORK no more. */
void kv_fork_limit_replies(struct kv *fork, size_t size);

/* Returns the number of these writes. */
uint64_t kv_fork_effects_count(const struct kv *fork);

/*
 * Discards all but the first `count` effects. The fork still contains their changes, so it must not
 * be used any more.
 */
void kv_fork_keep_effects(struct kv *fork, uint64_t count);

/*
 * A snapshot is the state after one index as a sequence of chunks (see state.h for their format).
 * The state machine continues meanwhile. Chunks have no checksums; storage adds them.
 */
struct kv_snapshot;

enum {
    /* usual size of a chunk in bytes; a chunk with a single large item may have more */
    KV_CHUNK_SIZE = LIMIT(64 * 1024, 1024),
    KV_CHUNK_SIZE_MAX = KEY_SIZE_MAX + ETCD_REQUEST_SIZE_MAX + 64,
};

/* Freezes the present state in constant time. Only one snapshot may be in use; earlier ones may
 * still be in the course of being freed. */
struct kv_snapshot *kv_freeze(struct kv *kv);

/* These return the applied index and the digest of the frozen state. */
uint64_t kv_snapshot_index(const struct kv_snapshot *snapshot);
uint64_t kv_snapshot_digest(const struct kv_snapshot *snapshot);

/* Appends the next chunk. Returns false if there was none left; the first call always adds one. */
bool kv_snapshot_next(struct kv_snapshot *snapshot, struct buf *chunk);

/*
 * Frees about `nodes` tree nodes of the snapshot with their items; SIZE_MAX frees everything.
 * Returns true when the snapshot is gone. The first call ends the snapshot, even if chunks are
 * left: from then on call only this function. Another snapshot may be taken, and the state machine
 * may be freed.
 */
bool kv_snapshot_free_step(struct kv_snapshot *snapshot, size_t nodes);

/* Makes a state machine from the chunks of a snapshot. After an error only kv_load_free is
 * allowed. */
struct kv_load;

struct kv_load *kv_load_begin(const struct kv_options *options);

/* Adds one or more whole chunks, in their order. Returns 0, KV_ERR_DAMAGED, or KV_ERR_VERSION if a
 * later version wrote the snapshot. */
int kv_load_chunk(struct kv_load *load, struct slice chunk);

/*
 * Returns 0 and the state machine if all chunks were added and the loaded state has this index and
 * digest. Then `load` is gone, and the next entry to apply is index + 1. Otherwise returns
 * KV_ERR_DAMAGED.
 */
int kv_load_end(struct kv_load *load, uint64_t index, uint64_t digest, struct kv **ret_kv);

/* Returns kv_memory of what was loaded so far. */
uint64_t kv_load_memory(const struct kv_load *load);

/* Aborts loading. Accepts NULL. */
void kv_load_free(struct kv_load *load);

/* ---- what the node must know of etcd's keyspace ---- */

/* As etcd_call_kept_size, for any encoded write. */
uint64_t kv_kept_size(const struct map *map, struct slice write);
uint64_t kv_history_bytes(const struct map *map);
uint64_t kv_etcd_users_digest(const struct map *map);
/* Whether the reply to an internal call, with status 0, says that the response was too large. */
bool kv_internal_reply_is_cut_off(const struct reply *reply);

/* Returns the cluster time of a snapshot, given its first chunk; 0 if that is malformed. */
uint64_t snapshot_time_ms(struct slice first_chunk);

/* ---- rearranging the state in memory ---- */

/* Walks that rearrange the state in memory. Entries may be applied between their steps. */

/* Where kv_pack_step resumes. A zeroed struct starts at the first key. */
struct kv_pack_cursor {
    unsigned database;
    uint64_t rank;
};

/* Repacks the next keys to save memory (elements_pack). Returns true after the last key. The only
 * visible effect is on kv_memory. */
bool kv_pack_step(struct kv *kv, struct kv_pack_cursor *cursor);

/* The same for kv_move_step. */
struct kv_move_cursor {
    unsigned database;
    struct move_cursor items;
};

/* Moves the next keys out of the slabs that are being emptied. Returns true after the last key. */
bool kv_move_step(struct kv *kv, struct kv_move_cursor *cursor);

/* Frees the cursor's memory, and puts it at the beginning. */
void kv_move_cursor_reset(struct kv_move_cursor *cursor);

#endif
