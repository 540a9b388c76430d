/*
 * A server's memory account. It reads the kernel's statistics, and tells other modules how much
 * they may allocate. README.md explains the whole design.
 *
 *     free memory   0 ─── critical ───┬─── short ───┬─── enough ───┬─── the data may grow ───►
 *                                 3/4 kept         kept         reserve
 *
 * Sizes are in bytes, and UINT64_MAX means that there is no limit.
 */
#ifndef CLUSTER_MEMORY_ACCOUNT_H
#define CLUSTER_MEMORY_ACCOUNT_H

#include "base/amounts.h"
#include "base/slabs.h"
#include "cluster/interface/view.h"
#include "cluster/memory/reports.h"
#include "io/io.h"

struct kvapp_node;

enum {
    MEMORY_OVERHEAD = 32 * 1024 * 1024,  /* what a server needs beside its data and clients */
    CLIENT_MEMORY_MIN = 2 * 1024 * 1024, /* Clients may always hold this much. */
    REQUEST_ROOM_MIN = 2 * 1024 * 1024,  /* A request of this size always has room. */
    MEMORY_INTERVAL_US = 1000 * 1000,    /* the longest time between two readings */
    RESERVE_PARTS = 10,                  /* of the smallest limit */
    /* A reply has copies in the state machine's page, the batch reply and the send buffer. */
    REPLY_COPIES = 3,
    /* A large request is in its batch as text and as commands, in the state as an upload, in the
     * command that joins the upload, and finally in its keys. */
    REQUEST_COPIES = 5,
    TEMPORARY_PARTS = 3, /* All temporary memory together may displace this part of a cache. */
    /* One request may take this part of a cache, so that its copies stay within that share. */
    CACHED_REQUEST_PARTS = 16,
    REPLY_ROOM_MIN = 1280 * 1024, /* Without memory pressure, every single value fits. */
    LARGE_REPLY_SIZE = 32 * 1024, /* see memory_note_large_reply */
};

enum memory_pressure {
    PRESSURE_NONE,
    PRESSURE_SHORT,    /* Only small requests and replies proceed. */
    PRESSURE_CRITICAL, /* The server reads from no client. */
};

/* Who waits for memory. Requests of one kind wait in line, or renew their demand in each turn. */
enum demand_owner {
    DEMAND_OF_REQUEST,
    DEMAND_OF_READ,
    DEMAND_OF_SCRIPT, /* for its next attempt */
    DEMAND_OF_LUA,    /* of a running script, for which only a trim can help */
    DEMAND_OWNERS,
};

struct demand {
    uint64_t free;     /* the free memory for which the owner waits; 0: it does not wait */
    uint64_t until_us; /* when that expires, unless the owner asks again */
};

struct client_totals {
    uint64_t buffers;     /* requests and replies, also in the kernel */
    uint64_t forwarded;   /* the part of them that other servers have yet to read */
    uint64_t connections; /* the fixed cost of the connections */
    uint64_t sockets_max; /* what the kernel may charge for them without the server noticing */
};

/* The largest size of the state, and what the process used then. */
struct state_peak {
    uint64_t state;
    uint64_t used;
};

struct memory_account {
    struct kvapp_node *node;
    uint64_t allocated; /* by the main thread since the last reading; frees do not count */
    uint64_t trees;     /* all trees of this server: store/tree/tree_memory.h */
    struct slabs slabs; /* of those trees */

    /* The last reading: */
    struct io_memory system;
    struct client_totals clients;
    uint64_t limit; /* the smallest limit of the system */
    uint64_t free;  /* memory left under the system's limits; safe to add to */
    uint64_t holes; /* in the slabs */
    uint64_t kept;  /* the part of `free` that clients must not use */
    int64_t spare;  /* what clients may still allocate; negative: they hold too much */
    enum memory_pressure pressure;
    uint64_t pressed_us; /* when the pressure began */
    uint64_t step;       /* The next reading is due when `allocated` reaches this, */
    uint64_t read_us;    /* or at this time. */

    /* The last report (capacity.c): */
    struct peer_memory own;      /* without regard to the disk */
    struct memory_usage usage;   /* of the state */
    uint64_t max;                /* memory_configured_max */
    uint64_t measured_max;       /* `own.state_max` as the reading gives it */
    uint64_t lasting_max;        /* what that would be without temporary memory */
    uint64_t usual_max;          /* the same for the keys alone, as in a report to the leader */
    uint64_t lasting_overhead;   /* what the process uses beside its state and temporary memory */
    uint64_t fitting_state;      /* the last size of the state that fitted beside that memory */
    uint64_t reclaimable;        /* see memory_room_max */
    uint64_t cluster_max;        /* the setting `maxmemory` */
    uint64_t share;              /* see memory_share */
    uint64_t available_if_empty; /* `own.available` after giving back what is `freeable` */
    uint64_t overhead;           /* what counts toward `max` beside the state */
    uint64_t used_idle;          /* the least that the process has used beside its state */
    uint64_t busy_overhead;      /* what buffers, such as those of a catch-up, add to that now */
    uint64_t state;              /* the state's size, including `beside_state` */
    struct state_peak peak;
    struct state_peak ulimit_peaks[IO_MEMORY_LIMITS_MAX];
    uint64_t requests_hold; /* the temporary memory whose size is known */
    bool has_large_request; /* Any growth of the overhead is temporary memory, too. */
    bool is_exhausted;      /* So little is left that not even scripts with allow-oom may grow. */
    uint64_t exhausted_weight; /* of the state when any member became exhausted; 0: none is */
    uint64_t report_us;        /* when the next report is due */
    struct memory_reports members;
    uint64_t absent_share; /* leader: the share of a missing member, if that limits the state */

    /* Allowances, derived from the reading and the report: */
    /* The largest request or transaction that this server may buffer whole. In a cache, the limit
     * does not depend on how full the cache is, so the request must call memory_demand. */
    size_t request_limit;
    size_t request_max; /* the same for bytes that cannot wait for evictions, as in a script */
    bool is_tight;      /* So little is spare that connections should not read ahead. */

    uint64_t indexes; /* see memory_count_indexes */
    uint64_t provisional_indexes;
    uint64_t reserved_indexes;
    uint64_t beside_state; /* trees that only frozen roots keep alive */
    uint64_t held;         /* the same, if a snapshot or a lazy free is going to release them */

    /* Of a cache; otherwise 0: */
    bool is_cache;
    bool makes_room;    /* leader: Writes wait for evictions instead of being refused. */
    uint64_t freeable;  /* evictable keys and buffers */
    uint64_t exempt;    /* victims_exempt_memory */
    uint64_t state_min; /* the size of the state that `max` always allows */
    uint64_t headroom;  /* what the system has beyond `max` */

    /* Reactions to pressure: */
    struct demand demands[DEMAND_OWNERS];
    uint64_t demand;           /* the largest of them */
    uint64_t promised;         /* what accepted large requests will still allocate */
    uint64_t large_until_us;   /* a second after the last large request or script */
    uint64_t freed;            /* bytes that large requests have freed since the last trim */
    uint64_t trimmed_us;       /* when the heap was last trimmed, */
    uint64_t trim_took_us;     /* how long that took, */
    uint64_t trimmed_state;    /* the size of the state at that time, */
    uint64_t unused_min;       /* and the least unused memory since then */
    uint64_t pinned_holes;     /* holes that the last compaction could not free */
    bool needs_compaction;     /* Compaction is urgent: server/defragment.h. */
    bool has_large_fork;       /* The running scripts hold much memory until they end. */
    uint64_t wanted;           /* the bytes for which the running entry waits; see ceiling.h */
    uint64_t large_reply_us;   /* see memory_note_large_reply; 0: that was long ago */
    uint64_t largest_reply;    /* the size of the largest recent one, */
    uint64_t largest_reply_us; /* and its time */
    uint64_t refused_us;       /* leader: when it last refused a write; 0: writes are accepted */
};

/* ---- account.c: readings and pressure ---- */

void memory_init(struct memory_account *memory, struct kvapp_node *node);
void memory_done(struct memory_account *memory);

/* Makes the account count this thread's allocations, and hold its trees. NULL: no account does. */
void memory_account_use(struct memory_account *memory);

/* Call it once a turn. */
void memory_step(struct kvapp_node *node);

/* Call it after memory_configured_max may have changed. The next request gets the new limits. */
void memory_update_limit(struct kvapp_node *node);

/* Takes a reading now. */
void memory_read(struct memory_account *memory);

/* Returns free memory to the kernel. May be slow. */
void memory_trim_now(struct memory_account *memory);

/* A large request or script has freed `size` bytes. The next one must find them available. */
void memory_note_freed(struct memory_account *memory, uint64_t size);

/* Call it while a request, script or search holds much temporary memory. `maxmemory` ignores that
 * memory, and under other limits it takes at most its share from the data. */
void memory_note_large_request(struct memory_account *memory);

/* Computes the pressure from `system` and `clients`. Uses no other part of the node. */
void memory_judge_pressure(struct memory_account *memory);

/* Makes the next turn take a reading and report it, because much memory was taken or freed. */
static inline void memory_refresh(struct memory_account *memory)
{
    memory->report_us = 0;
}

static inline enum memory_pressure memory_pressure(struct memory_account *memory)
{
    if (__builtin_expect(memory->allocated >= memory->step, 0)) {
        memory_read(memory);
    }
    return memory->pressure;
}

/* Below this amount of free memory, the pressure is critical. */
static inline uint64_t memory_critical_line(const struct memory_account *memory)
{
    return memory->kept / 4 * 3;
}

/* Below this amount of free memory, entries wait for whatever can release some: ceiling.h. */
static inline uint64_t memory_high_line(const struct memory_account *memory)
{
    return memory->kept + memory->kept / 2;
}

/* The running entry waits for `size` bytes; 0: it has stopped waiting. */
static inline void memory_want(struct memory_account *memory, size_t size)
{
    memory->wanted = size;
    memory->read_us = size != 0 ? 0 : memory->read_us;
}

/* Makes the next turn take a reading. */
static inline void memory_read_soon(struct memory_account *memory)
{
    memory->read_us = 0;
}

/* Whether memory is short, or a read or an entry waits for it. */
bool memory_is_needed(const struct kvapp_node *node);

/* Whether forks keep old tree nodes alive while free memory is below the critical line. May take a
 * reading. memory_is_needed misses this case: there is no pressure while client buffers are small,
 * and deletes overdraw instead of waiting for memory. */
bool memory_must_drop_forks(struct memory_account *memory);

/* Returns how much one request may allocate before memory is critical. */
uint64_t memory_request_room(struct memory_account *memory);

/* Returns the most that waiting can make of that room: when all other requests have ended, and a
 * cache has evicted the share of temporary memory. Uses the last report. */
uint64_t memory_room_max(const struct memory_account *memory);

/* Returns whether a request may allocate `needed` more bytes. If not, a cache evicts keys for it,
 * within that share: ask again soon, and finally call memory_end_wait. */
bool memory_demand(struct memory_account *memory, enum demand_owner owner, uint64_t needed);
void memory_end_wait(struct memory_account *memory, enum demand_owner owner);

/* For a request that cannot wait: takes a reading, which may trim the heap for `missing` bytes. */
void memory_demand_trim(struct memory_account *memory, uint64_t missing);

/* Returns the `maxmemory` of the cluster, or else this server's --memory-max; 0: neither is set. */
uint64_t memory_configured_max(const struct memory_account *memory);

/* Returns what the memory is used for. The first function omits the clients, which are costly to
 * measure. While a command is suspended, the state's figures are those of the last report. */
struct memory_usage memory_usage_of_state(const struct memory_account *memory);
struct memory_usage memory_usage_now(const struct kvapp_node *node);

/* ---- capacity.c: what the data may take ---- */

/* Returns the reserve for a server whose smallest system limit is `size`. */
uint64_t memory_reserve_of(uint64_t size);

/* Returns the size below which temporary memory must not push a cache of this capacity. */
static inline uint64_t memory_protected_size(uint64_t capacity, uint64_t exempt)
{
    return capacity - minus(capacity, exempt) / TEMPORARY_PARTS;
}

/* Measures the state, and takes a reading and reports it if that is due. Call it once a turn. */
void memory_report_if_due(struct memory_account *memory);

/* Whether a second has passed since the last report, or the state has changed by a share. */
bool memory_report_is_due(const struct memory_account *memory, uint64_t now_us, uint64_t state);

/* Call it after a member's report has changed. */
void memory_compare_members(struct memory_account *memory);

/* The part of a report that uses no other part of the node: sets `own` to the limit that
 * leaves the state the least room. */
void memory_judge_capacity(struct memory_account *memory, const struct io_memory *system,
                           uint64_t state);

/* Returns the size of the log's cache. The default would take too much of a small limit. */
uint64_t memory_log_cache_size(const struct memory_account *memory);

/* A scan may exceed the capacity by this many shares of memory (memory_share), so that the indexes
 * of a full store still fit after a restart. */
enum { SCAN_SHARES = 4 };

/* Sets the size of all search indexes, of those that are being scanned or freed, and the size that
 * they will have after their rebuild, or 0. */
void memory_count_indexes(struct memory_account *memory, uint64_t total, uint64_t provisional,
                          uint64_t reserved);

/* Whether the values that only frozen roots keep alive take memory that keys or requests need. */
bool memory_needs_frozen_roots(struct memory_account *memory);

/* Leader: whether another member reports that it is rebuilding its search indexes. */
bool memory_member_is_rebuilding(const struct memory_account *memory, uint64_t id);

/* The bytes by which indexes may grow, which are negative if they are too large. */
struct index_room {
    int64_t update;
    int64_t scan;  /* A scan must leave room for keys. */
    bool may_grow; /* A snapshot or an eviction is going to free memory. */
};

struct index_room memory_index_room(struct memory_account *memory);

/* Whether the cluster is a cache, and has keys that its policy may evict. */
bool memory_can_evict(const struct memory_account *memory);

/* ---- member_sizes.c: members that may be too small ---- */

/* Returns the largest state that this server's memory holds once the server is idle. The second
 * function estimates that before there is a state. */
uint64_t memory_capacity(const struct memory_account *memory);
uint64_t memory_capacity_at_start(const struct kvapp_node *node);

/* Whether a capacity is about that of the voters, which hold `indexes` beside their `voters_max`.
 */
bool memory_is_like_voters(uint64_t capacity, uint64_t indexes, uint64_t voters_max);

/* Whether a member with this capacity cannot hold the keys and their indexes. One that is like the
 * voters always can, even if they are full. */
bool memory_is_too_small(uint64_t capacity, uint64_t keys, uint64_t indexes, uint64_t voters_max);

/* Returns this server's share of a machine with several data members, or else 0. */
uint64_t memory_share_of_machine(const struct memory_account *memory);

/* A store cannot shrink for a member that returns. So while a voter or its successor is missing,
 * the leader adds the smallest share of a voter to the limits for its own capacity. Every data
 * member remembers that share in FACTS. */
void memory_add_absent_share(struct memory_account *memory, struct io_memory *system);

/* ---- holes.c: freed memory that the process still has ---- */

/* Returns the memory that the state has freed and that the process, whose usage is `used`, can
 * reuse for new keys. memory_track_holes does the same for any measure of `used`, and updates
 * `peak`. */
uint64_t memory_reusable(const struct memory_account *memory, uint64_t used, uint64_t state);
uint64_t memory_track_holes(const struct memory_account *memory, struct state_peak *peak,
                            uint64_t used, uint64_t state);

/* Returns the most that trimming the heap can gain. */
uint64_t memory_unused(const struct memory_account *memory);
bool memory_should_trim(struct memory_account *memory, uint64_t now_us);

/* Returns what a compaction is expected to free. */
static inline uint64_t memory_compactable(const struct memory_account *memory)
{
    return minus(memory->holes, memory->pinned_holes);
}

/* Decides whether compaction is needed. Call it after a reading. */
void memory_judge_holes(struct memory_account *memory);

/* Returns how much freed memory the next trim may return to the kernel, or 0 if no trim is due
 * soon. Valid only while a large request waits for memory. */
uint64_t memory_trimmable(const struct memory_account *memory);

/* Returns the most that the end of a snapshot, and a compaction that is due, will free. */
uint64_t memory_soon_free(const struct memory_account *memory);

/* ---- allowances.c: what clients may take ---- */

/* Returns how much the buffers of one kind may take: `most`, or less on a small server. */
static inline uint64_t memory_share(const struct memory_account *memory, uint64_t most)
{
    return least(memory->share, most);
}

/* Returns how large the reply to a read may be now. */
size_t memory_reply_room(struct memory_account *memory);

/* Returns the most room for a reply that waiting can bring. */
uint64_t memory_reply_room_max(const struct memory_account *memory);

/* Asks a cache for twice the room that was too little for a reply. */
void memory_demand_reply_room(struct memory_account *memory, size_t room);

/* Frees the state machine's buffers if the last reply has left them large. */
void memory_release_reply(struct kvapp_node *node);

/* Computes the allowances in the struct. Call it after a reading or a report. */
void memory_set_allowances(struct memory_account *memory);

/* The limit of Lua (scripts/state/lua/lua_interpreter.h): returns how much a script that holds
 * `held` bytes may hold now. Takes a reading before it returns less than `wanted`. */
size_t memory_script_limit(struct memory_account *memory, size_t held, size_t wanted);

/* Whether a new connection of this fixed cost fits. If so, it is counted. */
bool memory_admits(struct memory_account *memory, size_t cost);

/* The size of a write's reply is only known once the write is applied, when it is too late to delay
 * it. So under pressure, the next writes wait a moment after each reply above LARGE_REPLY_SIZE. */
void memory_note_large_reply(struct memory_account *memory, size_t size);
bool memory_holds_writes(struct memory_account *memory);

/* ---- figures of the last reading and report ---- */

static inline bool memory_is_cache(const struct memory_account *memory)
{
    return memory->is_cache;
}

/* Unlike memory_pressure, it never takes a new reading. */
static inline bool memory_was_pressed(const struct memory_account *memory)
{
    return memory->pressure != PRESSURE_NONE;
}

static inline uint64_t memory_pressed_since_us(const struct memory_account *memory)
{
    return memory->pressed_us;
}

static inline bool memory_is_far_from_pressure(const struct memory_account *memory)
{
    return memory->free >= 2 * memory->kept;
}

static inline bool memory_has_holes(const struct memory_account *memory)
{
    return memory->holes > 0;
}

/* A quick test for the request path: memory_holds_writes can be true only if this is. */
static inline bool memory_had_large_reply(const struct memory_account *memory)
{
    return memory->large_reply_us != 0;
}

static inline uint64_t memory_wanted(const struct memory_account *memory)
{
    return memory->wanted;
}

static inline bool memory_awaits_end_of_snapshot(const struct memory_account *memory)
{
    return memory->wanted != 0 || memory->needs_compaction;
}

/* Returns how far an entry that only deletes may go beyond the ceiling. */
static inline uint64_t memory_overdraft_max(const struct memory_account *memory)
{
    return memory->kept / 8;
}

static inline uint64_t memory_of_clients(const struct memory_account *memory)
{
    return memory->clients.buffers;
}

static inline uint64_t memory_of_indexes(const struct memory_account *memory)
{
    return memory->indexes;
}

/* The same, or their expected size while they are rebuilt. */
static inline uint64_t memory_of_whole_indexes(const struct memory_account *memory)
{
    return larger(memory->indexes, memory->reserved_indexes);
}

/* Whether the state is about to reach the ceiling, and nothing is going to release memory. */
static inline bool memory_is_overfull(const struct memory_account *memory)
{
    return memory->free < memory_high_line(memory) &&
           memory->free + memory_soon_free(memory) + memory->clients.buffers <
               memory_high_line(memory);
}

/* Returns the size to which the state can grow before its entries may have to wait. */
static inline uint64_t memory_state_ceiling(const struct memory_account *memory)
{
    return memory->state + minus(memory->free, memory->kept / 2);
}

/* Whether a state of this size would leave clearly more memory free than the present one. */
static inline bool memory_would_be_relieved(const struct memory_account *memory, uint64_t state)
{
    return state + memory->kept / 2 < memory->state;
}

static inline const struct peer_memory *memory_own_report(const struct memory_account *memory)
{
    return &memory->own;
}

static inline const struct memory_reports *memory_reports(const struct memory_account *memory)
{
    return &memory->members;
}

static inline void memory_forget_member(struct memory_account *memory, uint64_t id)
{
    memory_reports_forget(&memory->members, id);
}

#endif
