/*
 * Keeps servers from being killed for using too much memory. That would happen again at each put
 * and after each restart, so the leader rejects puts in time.
 *
 *     every server, once a second   free memory ──► how large the state may become there
 *                                                   ──► to the leader
 *     the leader, at each put       rejects it if its state is larger than the smallest of these
 *
 * A server that may fill or empty its memory within a second reads it more often.
 *
 * All servers have the same state. So between two reports the size of the leader's state tells how
 * much memory the others have used. The state may grow until only the reserve is left of a limit.
 * The reserve is for this server's buffers, snapshots and a restart, so it is a tenth of its
 * smallest limit: a small container needs little of a large machine that others fill. Containers
 * below 320 MiB keep more, since requests do not shrink with them (client_memory.h). A state
 * smaller than a tenth of the free memory may always grow. --memory-max may be used up completely,
 * because the machine has more.
 *
 * Deleted keys make room for new ones, but the C library keeps most of that memory for this
 * process. So memory that the state has freed since it was largest, and that the process still has,
 * counts as free.
 *
 * A cache (eviction.h) replaces its keys all the time, so its snapshots hold much that the state
 * has freed. There, all memory of trees counts as the state's, and members tell what they hold.
 *
 * All moments are microseconds of a monotonic clock. The functions that take `now_us` or `state`
 * use no other part of the node.
 */
#ifndef NODE_MEMORY_MEMORY_LIMIT_H
#define NODE_MEMORY_MEMORY_LIMIT_H

#include "base/limits.h"
#include "io/io.h"
#include "kvapp/raft.h"
#include "node/memory/memory_usage.h"
#include "wire/peer.h"

struct client_memory;
struct core;
struct map;
struct request;
struct send_buffer;
struct kvapp_node;
struct shared;
struct small_disk;
struct snapshot;
struct snapshot_load;
struct state_machine;

enum {
    MEMORY_OVERHEAD = 32 * 1024 * 1024 /* bytes that a server needs beside state and clients */
};

/* The newest memory report of one member. */
struct memory_report {
    uint64_t id; /* 0: this place is free */
    uint64_t heard_us;
    struct peer_memory memory;
    bool is_counted;  /* It is new, and of a member. */
    uint64_t held;    /* see struct memory_limit */
    uint64_t held_us; /* when the member told that */
};

struct memory_limit {
    const struct shared *shared;
    const struct core *core;
    const struct state_machine *machine;
    const struct snapshot_load *load;
    const struct snapshot *snapshot;
    const struct client_memory *clients;
    const struct small_disk *small_disk;
    struct memory_usage usage; /* at the last reading */
    struct peer_memory own;    /* this server's memory at the last reading, without its disk */
    uint64_t max_read;         /* memory_limit_max at the last reading */
    uint64_t maxmemory;        /* the cluster-wide setting at the last reading */
    uint64_t read_us;          /* when to read the free memory next */
    uint64_t state_read;       /* the size of the state at the last reading */
    uint64_t state_peak;       /* the size of the state when it was largest */
    uint64_t used_then;        /* the memory that the process used when state_peak was set */
    uint64_t pause;      /* how many readings to wait before unused memory is returned again */
    uint64_t state_kept; /* the largest size of the state since unused memory was returned */
    uint64_t share;      /* see memory_limit_share */
    bool is_exhausted;   /* A limit of the system is nearly reached: memory_limit_is_exhausted. */
    uint64_t available;  /* bytes of free memory on this server, UINT64_MAX: no limit */
    uint64_t system_available;   /* the same without regard to memory_limit_max */
    uint64_t available_if_empty; /* `available` if the process gave back what is `freeable` */
    uint64_t used_idle;          /* the least that the process has used beside its state */
    uint64_t exhausted_weight;   /* of the state when memory became exhausted, or 0 */
    struct memory_report reports[MEMBERS_MAX];
    struct memory_report nearest; /* the report with the smallest limit for the state */
    uint64_t refused_us;          /* leader: when the last put was rejected, 0: puts are accepted */
    uint64_t trees;               /* bytes of all trees of this server: tree/tree_memory.h */

    /* Of a cache; otherwise 0: */
    bool is_cache;
    bool makes_room;       /* leader: Puts wait for evictions, and are not rejected. */
    uint64_t freeable;     /* bytes of keys that may be evicted, and of buffers */
    uint64_t upload_us;    /* when a reading last found an upload or large buffers */
    uint64_t state_min;    /* the size of the state that memory_limit_max always allows now */
    uint64_t beside_state; /* bytes of trees that the state does not have */
    uint64_t held;         /* the same, while a snapshot or a lazy free is going to return them */
    uint64_t room;         /* how large the state may be beside what members hold */
};

/* Sets everything but the other parts of the node. */
void memory_limit_init(struct memory_limit *limit);

/* Returns the reserve of a server whose smallest limit of the system has this size. */
uint64_t memory_limit_reserve(uint64_t size);

/* Returns whether to read the free memory: a second after the last reading, or when the size of the
 * state has changed a lot since then. */
bool memory_limit_is_due(const struct memory_limit *limit, uint64_t now_us, uint64_t state);

/*
 * Finds the limit that leaves this server's state the least room to grow. `state` is the size of
 * the state, `memory_max` is --memory-max (0: not set). Returns false if there is no limit;
 * otherwise *ret_report is the report for the leader.
 */
bool memory_limit_judge(struct memory_limit *limit, const struct io_memory *memory,
                        uint64_t memory_max, uint64_t state, struct peer_memory *ret_report);

/* Returns the bytes that the state has freed and the process still has, for new keys. `used` are
 * the bytes that the process uses, and `state` those of the state. */
uint64_t memory_limit_reusable(const struct memory_limit *limit, uint64_t used, uint64_t state);

/* Notes the report of a member, or of this server. */
void memory_limit_hear(struct memory_limit *limit, uint64_t now_us, uint64_t id,
                       const struct peer_memory *memory);

/* Notes what a member of a cache holds. That counts for a second. */
void memory_limit_hear_held(struct memory_limit *limit, uint64_t now_us, uint64_t id,
                            uint64_t held);

/* Sets `nearest` from the reports of members that are not older than ten seconds. */
void memory_limit_compare(struct memory_limit *limit, uint64_t now_us,
                          const struct raft_membership *membership);

/* Returns how many bytes the buffers of one kind may take: `most`, or fewer on a server with little
 * memory. */
static inline uint64_t memory_limit_share(const struct memory_limit *limit, uint64_t most)
{
    return limit->share < most ? limit->share : most;
}

/* ---- of a node ---- */

/* Returns the `maxmemory` of the cluster, or else this server's --memory-max; 0: neither is set. */
uint64_t memory_limit_max(const struct memory_limit *limit);

/* Call it once a turn. */
void memory_limit_step(struct kvapp_node *node);

/* Call it before a message to a member is encoded: a report precedes some replies to the leader.
 * `disk` is the state of this server's disk, which the report contains. *told_us is the time of the
 * reading that the member was last told. */
void memory_limit_tell(struct memory_limit *limit, const struct raft_message *message,
                       enum peer_disk disk, uint64_t *told_us, struct send_buffer *out);

/* Handles a peer's memory report. Returns 0 or KV_ERR_MALFORMED. */
int memory_limit_received(struct memory_limit *limit, uint64_t from, struct slice payload);

/* Leader: whether the state has reached the size that the member with the least memory can hold,
 * and no eviction is going to change that. */
bool memory_limit_is_reached(const struct memory_limit *limit);

enum memory_left {
    MEMORY_ENOUGH, /* also in a full cache that has keys to evict */
    MEMORY_LOW,    /* The state has reached nine tenths of the size at which puts are rejected. */
    MEMORY_FULL,   /* Puts are rejected, or were in the last seconds. */
};

/* Returns how much room the state has. If it is not enough, also returns the member with the least
 * memory, and writes a sentence with its limit, what fills it, and the remedy. A server that does
 * not lead knows only its own memory. */
enum memory_left memory_limit_look(const struct memory_limit *limit, uint64_t *ret_member,
                                   char *text, size_t size);

/* Whether the cluster is a cache, and has keys that its policy may evict. */
bool memory_limit_can_evict(const struct memory_limit *limit);

/* Whether so little is left that not even those scripts may use it that ask for it (allow-oom). A
 * server could otherwise be killed. --memory-max is no such limit. */
bool memory_limit_is_exhausted(const struct memory_limit *limit);

/* Leader: whether a write that needs space may go on although memory_limit_is_reached. That holds
 * for the entries of a large delete (OPTION_MAY_FREE), whose parts may use some of the reserve. */
bool memory_limit_spares(const struct memory_limit *limit, struct slice write);

/* Leader: returns the bytes by which the state may still grow. */
uint64_t memory_limit_left(const struct memory_limit *limit);

/* Leader: returns the least free memory of any member, without regard to `maxmemory`. A member that
 * reports only that limit is assumed to have as much as this server. */
uint64_t memory_limit_system_left(const struct memory_limit *limit);

/* Leader: rejects a write whose result is too large for the memory that is left, and returns true.
 * `growth` is the size of the result; UINT64_MAX: it cannot be known now. */
bool memory_limit_rejects_growth(const struct memory_limit *limit, const struct request *request,
                                 uint64_t growth);

/* Rejects one write for its size, with a sentence that begins with `what`. */
void memory_limit_refuse_size(const struct memory_limit *limit, const struct request *request,
                              const char *what, uint64_t bytes);

/* Rejects a put because memory_limit_is_reached. */
void memory_limit_refuse(struct memory_limit *limit, const struct request *request);

#endif
