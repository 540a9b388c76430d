/*
 * The memory budget of a server's clients. memory_limit.h keeps a reserve free of keys; this file
 * keeps requests and replies from using it up, so that the kernel never kills the server.
 *
 *     free memory   0 ─── critical ───┬─── short ───┬─── enough ───┬────────────►
 *                                 3/4 kept         kept         reserve
 *
 *     enough     a reply may use a third of the spare memory; larger reads wait (starved_reads.h)
 *     short      only small requests and replies proceed, and stalled clients are disconnected
 *     critical   no client is read, and the largest ones are disconnected (front/client_buffers.h)
 *
 * The budget does not track individual buffers, so no code can forget to report one. It counts all
 * bytes that the main thread allocates, and asks the kernel again when they reach half of the spare
 * memory. Each such reading also adds up the buffers of all clients. Half of that sum counts as
 * used once more, because buffers grow by doubling and the kernel does not see untouched pages.
 * This also caps what clients can take from a full cache: about twice the reserve. Beyond that, the
 * cache evicts keys for one large reply (`wanted`) or one large request (`needed`).
 *
 * Clients may always hold CLIENT_MEMORY_MIN, so a server still answers when other programs have
 * taken all memory. Only the system's limits count here: exceeding `maxmemory` kills nothing.
 */
#ifndef NODE_MEMORY_CLIENT_MEMORY_H
#define NODE_MEMORY_CLIENT_MEMORY_H

#include "io/io.h"
#include "node/memory/memory_usage.h"

struct kvapp_node;

enum {
    CLIENT_MEMORY_MIN = 2 * 1024 * 1024,
    /* A reply is in the state machine's page, in the reply to its batch, and in the send buffer. */
    REPLY_COPIES = 3,
    /* A request that is held as a whole may have one such part of the free memory. */
    REQUEST_PARTS = 8,
    REPLY_ROOM_MIN = 1280 * 1024, /* without memory pressure, every single value fits */
    LARGE_REPLY_SIZE = 32 * 1024, /* see client_memory_note_reply */
};

enum memory_pressure {
    PRESSURE_NONE,
    PRESSURE_SHORT,
    PRESSURE_CRITICAL,
};

/* Bytes that the clients of a server hold. */
struct client_totals {
    uint64_t buffers;     /* requests and replies */
    uint64_t forwarded;   /* the part of them that other servers have yet to read */
    uint64_t connections; /* the fixed cost of their connections */
};

struct client_memory {
    struct kvapp_node *node;
    uint64_t allocated;      /* bytes that the main thread has allocated since the last reading */
    uint64_t step;           /* the value of `allocated` at which the next reading is due */
    uint64_t read_us;        /* when it is due at the latest */
    uint64_t trimmed_us;     /* when memory_trim last returned, */
    uint64_t trim_took_us;   /* and how long it took */
    uint64_t trim_until_us;  /* see client_memory_note_undone */
    uint64_t large_reply_us; /* client_memory_note_reply; 0: that was long ago */
    bool waits_for_snapshot; /* see client_memory_delays_apply */
    uint64_t wanted; /* bytes that a cache should free beyond the reserve, for a waiting read */
    uint64_t needed; /* the client_memory_request_room for which a request waits; 0: none does */
    uint64_t needed_until_us; /* a second after a large request last asked; then `needed` lapses */

    /* At the last reading: */
    struct client_totals totals;
    uint64_t limit;     /* the smallest limit of the system; UINT64_MAX: none */
    uint64_t available; /* free memory */
    uint64_t kept;      /* the part of it that clients must leave */
    int64_t spare;      /* bytes that clients may still allocate; negative: they hold too much */
    enum memory_pressure pressure;
    uint64_t pressed_us; /* when the pressure began */
};

void client_memory_init(struct client_memory *memory, struct kvapp_node *node);

/* Computes `spare` and `pressure` from a reading. Uses no other part of the node. */
void client_memory_judge(struct client_memory *memory, const struct io_memory *system,
                         struct client_totals totals);

/* Takes a reading now. */
void client_memory_read(struct client_memory *memory);

/* Call it once a turn. */
void client_memory_step(struct kvapp_node *node);

/* Call it when a request was rolled back for exceeding its memory budget. For two seconds, readings
 * then trim the heap (up to 1 GiB), so that the freed memory no longer counts as used. */
void client_memory_note_undone(struct client_memory *memory);

static inline enum memory_pressure client_memory_pressure(struct client_memory *memory)
{
    if (__builtin_expect(memory->allocated >= memory->step, 0)) {
        client_memory_read(memory);
    }
    return memory->pressure;
}

/* Returns what the server's memory is used for now. */
struct memory_usage client_memory_usage(const struct kvapp_node *node);

/* Returns how many bytes the reply to a read may have now. */
size_t client_memory_reply_room(struct client_memory *memory);

/* Whether memory is short, or a read waits for it. */
bool client_memory_is_needed(const struct kvapp_node *node);

/* Frees the state machine's buffers if the last reply has left them large. */
void client_memory_release_reply(struct kvapp_node *node);

/* Returns how many bytes one request may allocate before memory is critical. */
uint64_t client_memory_request_room(struct client_memory *memory);

/* Returns the bytes that a request or transaction may have which this server holds as a whole. For
 * a cache it does not matter how full it is, so the request must call client_memory_make_room. */
size_t client_memory_request_limit(const struct kvapp_node *node);

/* The same for bytes that cannot wait for evictions, such as the changes of a script. */
size_t client_memory_request_max(const struct kvapp_node *node);

/* Returns true if a request may allocate so many more bytes. Otherwise this cache evicts keys for
 * it. Ask again soon, and finally call client_memory_end_wait. */
bool client_memory_make_room(struct client_memory *memory, uint64_t needed);
void client_memory_end_wait(struct client_memory *memory);

/* Returns the bytes that a waiting request lacks while `available` bytes are free. */
uint64_t client_memory_shortfall(const struct client_memory *memory, uint64_t available);

/* Whether so little memory is spare that connections should not read ahead (io_receive). */
bool client_memory_is_tight(const struct client_memory *memory);

/* Whether a new connection of this fixed cost fits. If so, it is counted. */
bool client_memory_admits(struct client_memory *memory, size_t cost);

/* Notes that a write has got a reply above LARGE_REPLY_SIZE. */
void client_memory_note_reply(struct client_memory *memory);

/*
 * The size of a write's reply is only known once the write is applied, and then it cannot wait. So
 * under memory pressure, the next writes wait a moment after each large reply, while clients read
 * or are disconnected. Returns whether they wait now.
 */
bool client_memory_holds_writes(struct client_memory *memory);

/*
 * Whether committed entries must wait: for the reason above, or because a cache's snapshot keeps
 * evicted keys in memory. The leader slows down new writes for that, but a follower that catches up
 * has old ones to apply.
 */
static inline bool client_memory_delays_apply(struct client_memory *memory)
{
    return memory->waits_for_snapshot ||
           (memory->large_reply_us != 0 && client_memory_holds_writes(memory));
}

#endif
