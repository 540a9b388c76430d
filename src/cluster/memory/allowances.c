/* What requests, replies and connections may take. The functions are declared in account.h. */
#include "cluster/memory/account.h"

#include "cluster/node.h"
#include "store/commands/store.h"

enum {
    TIGHT_SPARE = 512 * 1024 * 1024,
    /* Under pressure, the limit for replies falls from this fraction of what is left to the
     * minimum, so that thousands of small replies fit. */
    PRESSED_ROOM_PARTS = 256,
    PRESSED_ROOM_MIN = 1024,
    OVERHEAD_PARTS = 16,  /* of a cache, set aside for buffers and holes */
    CONNECTION_PARTS = 3, /* of the limit, for the fixed cost of connections */
    HOLD_US = 100 * 1000, /* less than an election timeout */
};

/* ---- replies ---- */

size_t memory_reply_room(struct memory_account *memory)
{
    if (memory_pressure(memory) != PRESSURE_NONE) {
        const uint64_t left = minus(memory->kept / 2, (uint64_t)-memory->spare);
        return left / PRESSED_ROOM_PARTS + PRESSED_ROOM_MIN;
    }
    return larger(minus((uint64_t)memory->spare, memory->allocated) / REPLY_COPIES, REPLY_ROOM_MIN);
}

static void release(struct memory_account *memory, struct buf *buf)
{
    if (buf->capacity > CLIENT_MEMORY_MIN) {
        memory_note_large_request(memory);
        buf_done(buf);
    }
}

void memory_release_reply(struct kvapp_node *node)
{
    struct store *store = kv_store(node_kv(node));
    release(&node->memory, &store->page);
    release(&node->memory, &store->replies);
}

void memory_note_large_reply(struct memory_account *memory, size_t size)
{
    const uint64_t now_us = io_now_us(memory->node->io);
    if (size >= memory->largest_reply || now_us - memory->largest_reply_us >= MEMORY_INTERVAL_US) {
        memory->largest_reply = size;
        memory->largest_reply_us = now_us;
    }
    memory->large_reply_us = now_us;
}

bool memory_holds_writes(struct memory_account *memory)
{
    const uint64_t since_us = io_now_us(memory->node->io) - memory->large_reply_us;
    if (memory->large_reply_us == 0 || since_us >= MEMORY_INTERVAL_US) {
        memory->large_reply_us = 0;
        return false;
    }
    return (memory_pressure(memory) != PRESSURE_NONE && since_us < HOLD_US) ||
           (memory->clients.forwarded > 0 && memory->free < 4 * memory->kept);
}

/* ---- requests ---- */

static size_t within_bounds(const struct memory_account *memory, uint64_t size)
{
    /* Even a server whose memory is full has its reserve. */
    return least(larger(larger(size, 2 * memory->share), REQUEST_ROOM_MIN), STRING_SIZE_MAX);
}

/* The copies of a request need memory of the system, but only its data count toward `maxmemory`.
 * A cache's limit does not depend on how full it is. */
void memory_set_allowances(struct memory_account *memory)
{
    const uint64_t critical = memory_critical_line(memory);
    const uint64_t capacity = memory->available_if_empty;
    uint64_t limit;
    if (memory->is_cache) {
        const uint64_t any_size = capacity / CACHED_REQUEST_PARTS;
        const uint64_t beside = minus(memory->headroom, critical) / REQUEST_COPIES;
        const uint64_t data = capacity - capacity / OVERHEAD_PARTS;
        limit = least(any_size + beside, data / TEMPORARY_PARTS);
    } else {
        const uint64_t freeable = memory->clients.buffers + memory_compactable(memory);
        limit = minus(memory->free + freeable, critical) / REQUEST_COPIES;
        limit = memory->own.kind == PEER_MEMORY_OPTION ? least(limit, capacity) : limit;
    }
    memory->request_limit = within_bounds(memory, limit);
    memory->request_max =
        within_bounds(memory, least(limit, minus(memory->free, critical) / REQUEST_COPIES));
    memory->is_tight = memory->spare < TIGHT_SPARE;
}

/* ---- scripts ---- */

size_t memory_script_limit(struct memory_account *memory, size_t held, size_t wanted)
{
    if (wanted > CLIENT_MEMORY_MIN) {
        memory_note_large_request(memory);
    }
    const uint64_t missing = minus(wanted, held + memory_request_room(memory));
    if (missing > 0) {
        memory_demand_trim(memory, missing + memory->share);
    }
    return held + memory_request_room(memory);
}

/* ---- connections ---- */

bool memory_admits(struct memory_account *memory, size_t cost)
{
    const uint64_t all = memory->clients.connections + cost;
    if (all > CLIENT_MEMORY_MIN &&
        (all > memory->limit / CONNECTION_PARTS || memory_request_room(memory) < cost)) {
        return false;
    }
    memory->clients.connections += cost;
    memory->allocated += cost; /* Most of it is allocated by the kernel, OpenSSL or a thread. */
    return true;
}

/* ---- reads that wait for memory ---- */

uint64_t memory_reply_room_max(const struct memory_account *memory)
{
    const uint64_t free = larger(memory->free + memory->clients.buffers, memory->reclaimable);
    return larger(minus(free, memory->kept) / REPLY_COPIES, REPLY_ROOM_MIN);
}

void memory_demand_reply_room(struct memory_account *memory, size_t room)
{
    /* If replies to other clients are in the way, they will be gone soon. */
    if (memory->is_cache && memory->clients.buffers < room) {
        const uint64_t wanted = least(2 * (uint64_t)room, memory_reply_room_max(memory));
        (void)memory_demand(memory, DEMAND_OF_READ, wanted * REPLY_COPIES + memory->kept / 4);
    }
}
