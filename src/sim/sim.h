/*
 * The simulator runs a whole cluster of production servers and clients in one thread and in
 * simulated time. The seed decides which faults happen. Checkers look at every server after each of
 * its turns and at every reply. The same seed and options give the same run, and the same hash, on
 * every machine and with every compiler and build type.
 */
#ifndef SIM_SIM_H
#define SIM_SIM_H

#include "base/trace.h"
#include "sim/world/sim.h"

/* ---- kinds of faults: X(NAME, "name in --faults") ---- */

#define SIMULATION_FAULTS(X)                                                                       \
    X(POWER, "power")           /* machines lose power */                                          \
    X(KILL, "kill")             /* processes are killed */                                         \
    X(STOP, "stop")             /* servers stop cleanly and start again */                         \
    X(PAUSE, "pause")           /* processes hang */                                               \
    X(PARTITION, "partition")   /* servers cannot reach each other */                              \
    X(CUT_OFF, "cut-off")       /* clients cannot reach some servers */                            \
    X(LINK, "link")             /* connections are slow, lossy or corrupt */                       \
    X(RESET, "reset")           /* connections are reset */                                        \
    X(ACCEPT, "accept")         /* connections are not accepted */                                 \
    X(SLOW, "slow-disk")        /* disks are slow */                                               \
    X(STALL, "stall")           /* disks hang */                                                   \
    X(IO_ERROR, "io-error")     /* reads, writes or syncs fail */                                  \
    X(FULL, "full-disk")        /* disks are full */                                               \
    X(ROT, "rot")               /* stored bits flip */                                             \
    X(CLOCK, "clock")           /* clocks run too fast, too slowly or not at all */                \
    X(JUMP, "jump")             /* wall clocks jump */                                             \
    X(CLIENT, "client")         /* clients die */                                                  \
    X(MEMBERSHIP, "membership") /* members are added, promoted, removed, replaced and moved */     \
    X(TRANSFER, "transfer")     /* leadership is transferred */                                    \
    X(WIPE, "wipe")             /* disks are replaced by empty ones */                             \
    X(UPGRADE, "upgrade")       /* servers switch between the last release and this version */     \
    X(UNMOUNT, "unmount")       /* a majority starts without its disks */                          \
    X(MEMORY, "memory")         /* machines run out of memory */                                   \
    X(CRASH, "crash")           /* an entry crashes some or all of the servers that apply it */    \
    X(ROLE, "role")             /* data members become witnesses, and the reverse */               \
    X(COPY, "copy")             /* data directories are copied, and the copies are put back */

enum simulation_fault {
#define SIMULATION_FAULT_ENUM(name, word) FAULT_##name,
    SIMULATION_FAULTS(SIMULATION_FAULT_ENUM)
#undef SIMULATION_FAULT_ENUM
        FAULT_COUNT
};

enum { FAULTS_ALL = (1 << FAULT_COUNT) - 1 };

const char *simulation_fault_word(enum simulation_fault fault);

/* ---- rare branches, which a large set of seeds must reach: X(NAME, "what happened") ---- */

#define REACHED_BRANCHES(X)                                                                        \
    X(SPLIT_VOTE, "a term without a winner")                                                       \
    X(PRE_VOTE_YIELDED, "a pre-candidate that yields to a candidate")                              \
    X(DEPOSED, "a leader deposed by a higher term")                                                \
    X(QUORUM_LOST, "a leader that steps down without a majority")                                  \
    X(DISK_LOST, "a leader that steps down because its disk stalls")                               \
    X(SILENT, "a silent member asked to reconnect")                                                \
    X(TRUNCATED, "a follower's log truncated")                                                     \
    X(OLD_TERM_COMMITTED, "entries of an older term committed by a newer one")                     \
    X(RESTORED, "a state restored from a snapshot")                                                \
    X(INSTALLED, "a snapshot installed over a shorter log")                                        \
    X(TORN_TAIL, "a torn tail removed at startup")                                                 \
    X(SET_ASIDE, "a damaged log set aside")                                                        \
    X(REPAIRED, "a lost log repaired")                                                             \
    X(DISK_FAILED, "a server stopped by a disk failure")                                           \
    X(DISK_FULL, "a server that keeps running with a full disk")                                   \
    X(LOG_DISCARDED, "a log discarded to make room for a snapshot")                                \
    X(PUT_REFUSED, "a write refused for lack of space")                                            \
    X(NO_MEMORY, "an entry that waited for memory, and was applied")                               \
    X(EVICTED, "keys that a full cache evicted")                                                   \
    X(EVICTION_AWAITED, "a write that waited for evictions")                                       \
    X(LONG_COMMAND, "a command that took more than a turn")                                        \
    X(VOID, "an entry that crashes servers, voided automatically")                                 \
    X(VOID_FORCED, "such an entry voided by an operator, for lack of proof")                       \
    X(HOLD_RELEASED, "such an entry held by the leader, and released again")                       \
    X(HELD_SNAPSHOT, "such an entry skipped by a snapshot from the leader")                        \
    X(READ_FROM_DISK, "entries applied from the disk")                                             \
    X(FED_FROM_DISK, "a follower replicated to from disk")                                         \
    X(WINDOW_FULL, "a window of appends filled")                                                   \
    X(SEGMENT_CHANGED, "a log of more than one segment")                                           \
    X(THREAD_OVERTAKEN, "a network thread overtaken by another one")                               \
    X(CLIENT_PAUSED, "a client held back by its server")                                           \
    X(DUPLICATE, "a retried write answered from its session")                                      \
    X(STALE, "a retried write older than what its session keeps")                                  \
    X(OUTCOME_UNKNOWN, "a write whose outcome stays unknown")                                      \
    X(TIMEOUT, "a request that timed out")                                                         \
    X(CONDITION, "a condition that was not met")                                                   \
    X(NO_LEADER, "a cluster without a leader for a second")                                        \
    X(TWO_LEADERS, "two simultaneous leaders of different terms")                                  \
    X(LEADER_PAUSED, "a paused leader that wakes up replaced")                                     \
    X(ALL_DOWN, "all servers down at the same time")                                               \
    X(LEASE, "a leader with a lease")                                                              \
    X(OLD_ANSWER, "a stale read that returned old data")                                           \
    X(JOINT_LEFT, "a joint membership entered and left")                                           \
    X(LEADER_REMOVED, "a leader removed")                                                          \
    X(PROMOTED, "a learner promoted")                                                              \
    X(MOVED, "a member moved to another address")                                                  \
    X(CHANGE_INTERRUPTED, "a membership change interrupted by an election")                        \
    X(REMOVED_ENDED, "a removed server that stopped")                                              \
    X(WIPED_REFUSED, "a server refused because its disk was wiped")                                \
    X(COPY_STARTED, "a server that started from a copy of its running directory")                  \
    X(COPY_CONFIRMED, "such a server whose leader a majority confirmed")                           \
    X(COPY_MOVED, "a directory that was moved after a clean stop")                                 \
    X(BEGINS_NOTHING, "an empty server that does not create a new cluster")                        \
    X(FOUNDING_ACCIDENT, "a disk accident during the founding")                                    \
    X(FOUNDED_AGAIN, "a second cluster, after an accident has hit all disks")                      \
    X(TRANSFERRED, "a leadership transfer")                                                        \
    X(TRANSFER_FAILED, "a leadership transfer that timed out")                                     \
    X(CHANGE_ANSWERED, "an operator told that a change is done")                                   \
    X(LOG_WITHHELD, "a leader that retains its log for a member that is catching up")              \
    X(LOG_GIVEN_UP, "a leader that stops retaining a log that is too large")                       \
    X(UPGRADED, "an operator told that an upgrade is finished")                                    \
    X(SNAPSHOT_IN_CHANGE, "a log that begins within a joint membership")                           \
    X(JOINED_BY_SNAPSHOT, "a server that joined by a snapshot")                                    \
    X(LEADER_JUMPED, "a leader whose wall clock jumps")                                            \
    X(TIME_JUDGED, "a cluster time backed by a majority's clocks")                                 \
    X(EXPIRED, "a key that expired")                                                               \
    X(PURGED, "an entry that only advances the time")                                              \
    X(EXPIRED_READ, "a key not found because it had expired")                                      \
    X(FIELD_EXPIRED, "a hash field that expired")                                                  \
    X(FORWARDED, "a Redis client served by a follower")                                            \
    X(CLUSTERDOWN, "a Redis client told that there is no leader")                                  \
    X(LINK_LOST, "a forwarded write whose outcome stays unknown")                                  \
    X(EXECUTED, "a Redis transaction that was executed")                                           \
    X(WATCH_CONFLICT, "a Redis transaction aborted by a watched key")                              \
    X(SERIES, "entries that were applied as one")                                                  \
    X(UPLOADED, "a value that was written in parts")                                               \
    X(JOINED_PARTS, "a transaction that was logged in parts")                                      \
    X(STOPPED_BY_LIMIT, "a transaction that hit a limit and had no effect (tiny limits only)")     \
    X(PARTS_DROPPED, "parts that were removed because their client disconnected")                  \
    X(PARTS_EXPIRED, "parts that were removed after a minute")                                     \
    X(PARTS_IN_SNAPSHOT, "a snapshot with parts of an unfinished write")                           \
    X(LARGE_ELEMENT, "a large element that passed through a list, a hash and a stream")            \
    X(DOCUMENT, "a transaction on a JSON document and a Bloom filter")                             \
    X(SEARCH, "a search whose hits matched a full scan")                                           \
    X(SEARCH_ON_FORK, "such a search in a transaction or a script")                                \
    X(SAVED_INDEX, "a search in an index that was loaded from its file")                           \
    X(HYBRID_SEARCH, "a hybrid search with results")                                               \
    X(INDEXED_ROLLBACK, "writes to indexed keys that were rolled back")                            \
    X(SCRIPT, "a Redis script that was run")                                                       \
    X(FUNCTION, "a Redis function that was run")                                                   \
    X(MESSAGE, "a message published and received")                                                 \
    X(LARGE_MESSAGE, "a large message received at another server")                                 \
    X(MIXED, "a script between other commands in a pipeline")                                      \
    X(SCRIPT_MESSAGE, "a script's message received at a follower")                                 \
    X(COPY, "a client-side cache invalidated by a follower")                                       \
    X(RIGHTS, "a write that a follower refused after its permission was revoked")                  \
    X(REPLAYED_ALONE, "a restarted server that replayed its log without a leader")                 \
    X(REPLAY_AWAITED, "a restarted server that needs a leader to know what it had applied")        \
    X(STALE_ALONE, "a stale read at a restarted server without a leader")                          \
    X(LOGIN_KEPT, "a changed password that a restarted server still knows")                        \
    X(CHANGE_STREAM, "the change stream checked, and read at a follower")                          \
    X(ETCD_TXN, "an etcd Txn that writes")                                                         \
    X(ETCD_OLD_REVISION, "an etcd Range at an old revision")                                       \
    X(ETCD_COMPACTED, "an etcd read refused because its revision was compacted")                   \
    X(ETCD_RESUMED, "an etcd watch that resumed at another server")                                \
    X(ETCD_PROGRESS, "an etcd watch that got a progress notification")                             \
    X(ETCD_WATCH_COMPACTED, "an etcd watch canceled because its revision was compacted")           \
    X(ETCD_LEASE_KEYS, "an etcd lease that ended with several keys")                               \
    X(ETCD_EARLY_RENEWAL, "an etcd keepalive acknowledged before it was committed")                \
    X(ETCD_LEASE_INHERITED, "an etcd lease ended by a later leader")                               \
    X(ETCD_AUTH_ALONE,                                                                             \
      "an etcd client without a token refused by a restarted server without a leader")             \
    X(ETCD_LOCK, "an etcd lock acquired with a token")                                             \
    X(ETCD_LOCK_KEPT, "an etcd lock held while a server restarted")                                \
    X(FOLLOWED_ONCE, "a repeated migration transaction that was refused")                          \
    X(REPLICA_RESUMED, "a Redis replica that resumed at another, restarted server")                \
    X(ARCHIVE_NOTED, "an archiver's position logged, so that servers retain the log")              \
    X(ARCHIVE_GAP, "an archive that began a new chain after a gap")                                \
    X(REWOUND, "a rewound state with the cluster's digest")                                        \
    X(REWOUND_RANGE, "a range of an archive rewound through every index")                          \
    X(REWOUND_VOID, "such a range with a voided entry")                                            \
    X(REWOUND_UPLOAD, "such a range with a large request, logged in parts")                        \
    X(REWOUND_SERIES, "such a range with a series")                                                \
    X(REWOUND_DOCUMENT, "such a range with a JSON document and a Bloom filter")                    \
    X(REWOUND_ROUNDED, "a rewind into a series that was rounded down")                             \
    X(WAITED, "a client that waited for an element and got it")                                    \
    X(WAITED_AGAIN, "such a client whose wait spanned a failover")                                 \
    X(WAITED_IN_VAIN, "a client whose wait timed out")                                             \
    X(WAIT_REFUSED, "a client that cannot wait because memory is full")                            \
    X(WAIT_WRONG_TARGET, "a client that waits to move an element to a hash")                       \
    X(WAIT_STOPPED, "a server stopped while its clients wait")                                     \
    X(WAIT_HUNG, "a server that hangs while its clients wait")                                     \
    X(PROMPT, "a pipeline served promptly by a cluster without faults")                            \
    X(PROMPT_MINORITY, "a pipeline served promptly while a minority has faults")                   \
    X(WITNESS_HANDED_OVER, "a witness that handed over leadership")                                \
    X(WITNESS_COPY, "a snapshot that a witness copied")                                            \
    X(WITNESS_SENT, "a snapshot that a witness sent")                                              \
    X(WITNESS_REFUSED, "a Redis client refused by a witness")                                      \
    X(TO_WITNESS, "a data member restarted as a witness")                                          \
    X(FROM_WITNESS, "a witness restarted as a data member")                                        \
    X(SHARD_MOVED, "a Redis client redirected to another shard")                                   \
    X(SHARD_FOREIGN, "a script stopped at the key of another shard")                               \
    X(SHARD_LEARNED, "a client that learned the shards from a refusal")                            \
    X(SHARD_USERS, "a change of users that all shards acknowledged")                               \
    X(SHARD_USERS_UNKNOWN, "such a change that a shard did not confirm in time")                   \
    X(SHARD_PAGES, "users that a shard copied in several pages")                                   \
    X(SHARD_MESSAGE, "a message received at another shard")                                        \
    X(SHARD_REPLANNED, "an interrupted assembly of the shards that was planned again")             \
    X(SHARD_EMPTIED, "a shard that lost all its disks")                                            \
    X(SHARD_REPLACED, "a running shard replaced by other servers")                                 \
    X(SHARD_OUTAGE, "shards that served while another one was down")                               \
    X(SHARD_SEARCH, "a search of all shards")                                                      \
    X(SHARD_FORWARDED, "a plain client's request that another shard executed")                     \
    X(SHARD_PINNED, "a transaction on keys that are pinned to shard 0")                            \
    X(SHARD_SCAN, "a scan of all shards")                                                          \
    X(SHARD_POP, "an element that a plain client popped from any shard")                           \
    X(SHARD_INVALIDATED, "a cached key of any shard that was invalidated")                         \
    X(SHARD_FAILOVER, "a shard's leader that crashed during a plain client's write")               \
    X(SPLIT, "a completed split")                                                                  \
    X(SPLIT_ABORTED, "a split whose freeze was aborted")                                           \
    X(SPLIT_CANCELLED, "a split that the operator cancelled")                                      \
    X(SPLIT_FAILOVER, "a split that a later leader committed")                                     \
    X(SPLIT_SNAPSHOT, "a split whose new server loaded a snapshot")                                \
    X(SPLIT_STRAGGLER, "a split whose new server lacked the last entries")                         \
    X(SPLIT_LOSS, "a split whose new server was destroyed")                                        \
    X(SPLIT_SCAN, "a scan that a split overtook")                                                  \
    X(SPLIT_IN_FLIGHT, "a request that a split overtook")                                          \
    X(MIGRATE_SKIPPED, "kvapp migrate resumed at shards with different positions")                 \
    X(MIGRATE_INHERITED, "kvapp migrate's links inherited by a split's child")                     \
    X(MIGRATE_BRANCHED, "kvapp migrate followed a split in the source's stream")                   \
    X(MIGRATE_BRANCHED_FOR_COPY, "kvapp migrate found a split of the source before a full sync")   \
    X(MIGRATE_SWEPT, "kvapp migrate replaced one link's keys among those of others")               \
    X(MIGRATE_FLUSHED, "kvapp migrate passed a flush on to only some shards")                      \
    X(MIGRATE_READ_ONLY, "an application's write refused while kvapp migrate follows")             \
    X(MIGRATE_ABANDONED, "kvapp migrate abandoned a cut-over")                                     \
    X(MIGRATE_RESUMED, "kvapp migrate finished a cut-over that had opened only some shards")       \
    X(MIGRATE_CUT_OVER, "kvapp migrate completed a cut-over")

enum reached_branch {
#define REACHED_ENUM(name, words) REACHED_##name,
    REACHED_BRANCHES(REACHED_ENUM)
#undef REACHED_ENUM
        REACHED_COUNT
};

const char *reached_words(enum reached_branch branch);

/* ---- a run ---- */

enum { SIMULATED_SHARDS_MAX = 4 };

struct simulation;

/* An observer that follows a run and may change it between turns (src/sim/viewer). */
struct simulation_watcher {
    /* Called after each turn of a process. */
    void (*on_turn)(struct simulation_watcher *watcher, struct simulation *simulation);
};

struct simulation_options {
    uint64_t seed;
    uint32_t servers;     /* 1, 3 or 5; 0: the seed decides */
    uint32_t shards;      /* 2 to SIMULATED_SHARDS_MAX (src/sim/shards); 0: no shards */
    uint32_t splits;      /* each adds a shard; without `shards`, the first one makes two */
    uint32_t duration_s;  /* simulated seconds with faults; recovery takes additional time */
    uint32_t faults;      /* kinds that the seed may choose: a set of 1 << enum simulation_fault */
    bool beyond;          /* damage any number of disks; then the cluster need not recover */
    bool has_pressure;    /* force a pressure run (redis/pressure/pressure.h) for any seed */
    bool has_witnesses;   /* some servers are witnesses (faults/roles.c) */
    bool has_accidents;   /* any disks are wiped or hidden (accidents.c) */
    bool has_migration;   /* the shards follow a source (shards/migration) */
    uint64_t crash_point; /* add a power loss at this crash point; 0: none */
    /* Disables random requests and faults. The watcher triggers them instead. */
    bool calm;
    struct simulation_watcher *watcher; /* NULL: nobody watches */
    const struct trace *trace;          /* prints everything that happens; may be NULL */
};

/* Contains no pointers, so that one process can send it to another. */
struct simulation_result {
    bool failed;
    char property[32];     /* the violated property */
    char sentence[600];    /* what happened */
    uint64_t step;         /* the number of turns of all processes */
    uint64_t crash_points; /* the number of crash points: one for each server and event */
    uint64_t time_us;      /* simulated time */
    uint64_t hash;         /* a hash of everything that happened */
    uint32_t faults;       /* the kinds of faults that the seed chose */
    uint32_t servers;
    uint32_t first_voters;
    bool has_witness; /* A server ran as one. */
    bool has_pressure;
    bool is_near_ceiling; /* A server came within 10% of its memory ceiling. */
    uint64_t injected[SIM_FAULT_COUNT];
    uint64_t reached[REACHED_COUNT];
    uint64_t elections;
    uint64_t crashes;
    uint64_t commits;
    uint64_t operations; /* requests of clients */
    uint64_t answered;   /* requests whose outcome is known */
    uint64_t undecided;  /* keys for which linearizable_history.c gave up */
};

void simulation_run(const struct simulation_options *options, struct simulation_result *ret_result);

#endif
