/* What requests, replies and connections may take. The functions are declared in account.h. */
#include "node/memory/account.h"

#include "node/node.h"
#include "protocol/resp/resp_decode.h"
#include "state/commands/store.h"

enum {
    TIGHT_SPARE = 512 * 1024 * 1024,
    /* Under pressure, the limit for replies falls from this fraction of what is left to the
     * minimum, so that thousands of small replies fit. */
    PRESSED_ROOM_PARTS = 256,
    PRESSED_ROOM_MIN = 1024,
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

static void release(struct buf *buf)
{
    if (buf->capacity > CLIENT_MEMORY_MIN) {
        buf_done(buf);
    }
}

void memory_release_reply(struct kvapp_node *node)
{
    struct store *store = kv_store(node->machine.kv);
    release(&store->page);
    release(&store->replies);
}

void memory_note_large_reply(struct memory_account *memory)
{
    memory->large_reply_us = io_now_us(memory->node->io);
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

static size_t request_max_of(const struct memory_account *memory, uint64_t available)
{
    /* Even a server whose memory is full has its reserve. */
    const uint64_t size = larger(available / REQUEST_PARTS, 2 * memory->share);
    return least(larger(size, RESP_REQUEST_SIZE_MAX), STRING_SIZE_MAX);
}

void memory_set_allowances(struct memory_account *memory)
{
    memory->request_limit = request_max_of(memory, memory->available_if_empty);
    memory->request_max = request_max_of(memory, least(memory->available_if_empty, memory->free));
    memory->is_tight = memory->spare < TIGHT_SPARE;
}

/* ---- scripts ---- */

/* A ulimit also counts the free blocks of the heap, so draining makes no room under it. Those
 * blocks serve other clients, and a script may use most of what is left. */
uint64_t memory_script_room(struct memory_account *memory)
{
    const uint64_t room = memory_request_room(memory);
    return memory->own.kind == PEER_MEMORY_PROCESS
               ? larger(room, minus(memory->free, memory->allocated) / 4 * 3)
               : room;
}

bool memory_script_may_take(struct memory_account *memory, uint64_t size)
{
    if (size <= memory_script_room(memory)) {
        return true;
    }
    memory_read(memory); /* Much of `allocated` may have been freed since the last reading. */
    return size <= memory_script_room(memory);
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
