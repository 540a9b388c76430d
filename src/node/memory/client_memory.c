#include "node/memory/client_memory.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "commands/store.h"
#include "node/node.h"
#include "redis/resp_decode.h"

enum {
    MIB = 1024 * 1024,
    KEPT_MAX = 32 * MIB,
    STEP_MIN = 512 * 1024,
    REPLY_BUFFER_KEPT = 2 * MIB,
    TIGHT_SPARE = 512 * MIB,
    /* Under pressure, the limit for replies falls from this fraction of what is left to the
     * minimum, so that thousands of small replies fit. */
    PRESSED_ROOM_PARTS = 256,
    PRESSED_ROOM_MIN = 1024,
    CONNECTION_PARTS = 3, /* of the limit, for the fixed cost of connections */
    INTERVAL_US = 1000 * 1000,
    PRESSED_INTERVAL_US = 2 * 1000,
    /* Smaller processes have nothing to return, and larger ones would stall for too long. */
    TRIMMED_MIN = 16 * MIB,
    TRIMMED_MAX = 1024 * MIB,
    UNDONE_US = 2 * INTERVAL_US,
    TRIM_PAUSE_FACTOR = 10,          /* times the duration of memory_trim */
    FORWARDED_HOLD_US = 1000 * 1000, /* while a follower has not read its responses */
    NEEDED_US = 1000 * 1000,
    HOLD_US = 100 * 1000, /* less than an election timeout */
};

/* More than any machine has, and safe to add to. */
static const uint64_t UNLIMITED = UINT64_C(1) << 60;

void client_memory_init(struct client_memory *memory, struct kvapp_node *node)
{
    *memory = (struct client_memory){.node = node};
    client_memory_judge(memory, &(const struct io_memory){0}, (struct client_totals){0});
}

static uint64_t critical_line(const struct client_memory *memory)
{
    return memory->kept / 4 * 3;
}

void client_memory_judge(struct client_memory *memory, const struct io_memory *system,
                         struct client_totals totals)
{
    memory->totals = totals;
    memory->limit = io_memory_smallest(system);
    memory->available = UNLIMITED;
    for (size_t i = 0; i < system->limit_count; i++) {
        memory->available = least(memory->available, system->limits[i].available);
    }
    memory->kept = least(memory_limit_reserve(memory->limit) / 2, KEPT_MAX);
    const int64_t spare = (int64_t)memory->available - (int64_t)(memory->kept + totals.buffers / 2);
    const int64_t guaranteed = CLIENT_MEMORY_MIN - (int64_t)totals.buffers;
    memory->spare = spare > guaranteed ? spare : guaranteed;
    if (memory->spare >= 0) {
        memory->pressure = PRESSURE_NONE;
    } else if (memory->available < critical_line(memory) ||
               (uint64_t)-memory->spare > memory->kept) {
        memory->pressure = PRESSURE_CRITICAL;
    } else {
        memory->pressure = PRESSURE_SHORT;
    }
    memory->allocated = 0;
    memory->step = memory->spare / 2 > STEP_MIN ? (uint64_t)memory->spare / 2 : STEP_MIN;
}

void client_memory_read(struct client_memory *memory)
{
    struct kvapp_node *node = memory->node;
    const bool was_pressed = memory->pressure != PRESSURE_NONE;
    const struct client_totals totals = node->shared.callbacks->measure_clients(node);
    struct io_memory system;
    io_memory(node->io, &system);
    client_memory_judge(memory, &system, totals);
    const uint64_t now_us = io_clock_us(node->io);
    const bool reads_wait = !starved_reads_none(&node->reads.starved);
    if (!reads_wait && now_us >= node->reads.starved.retry_us) {
        memory->wanted = 0;
    }
    if (memory->needed != 0 && now_us >= memory->needed_until_us) {
        client_memory_end_wait(memory);
    }
    /* Freed buffers and evicted keys stay with the C library, where the kernel counts them. */
    const bool lacks = memory->available < memory->kept + memory->kept / 2 || reads_wait ||
                       memory->pressure != PRESSURE_NONE || now_us < memory->trim_until_us;
    const bool is_urgent = memory->available < memory->kept;
    const uint64_t pause_us = memory->trim_took_us * (is_urgent ? 1 : TRIM_PAUSE_FACTOR);
    if (lacks && now_us >= memory->trimmed_us + pause_us && system.used >= TRIMMED_MIN &&
        system.used <= TRIMMED_MAX) {
        memory_trim();
        io_memory(node->io, &system);
        client_memory_judge(memory, &system, totals);
        memory->trimmed_us = io_clock_us(node->io);
        memory->trim_took_us = memory->trimmed_us - now_us;
        if (now_us < memory->trim_until_us) {
            node->memory.read_us = 0; /* Report the freed memory to the leader. */
        }
    }
    const bool is_pressed = memory->pressure != PRESSURE_NONE;
    memory->waits_for_snapshot = node->memory.held > CLIENT_MEMORY_MIN &&
                                 memory->available < memory->kept + memory->kept / 4;
    const bool is_watched = is_pressed || reads_wait || memory->needed != 0 ||
                            memory->waits_for_snapshot || totals.forwarded > 0;
    memory->read_us = now_us + (is_watched ? PRESSED_INTERVAL_US : INTERVAL_US);
    if (is_pressed && !was_pressed) {
        memory->pressed_us = now_us;
        node->memory.read_us = 0; /* A cache starts to evict immediately. */
    }
    node->shared.more_work = node->shared.more_work || is_pressed != was_pressed;
}

void client_memory_step(struct kvapp_node *node)
{
    struct client_memory *memory = &node->clients;
    if (memory->allocated >= memory->step || io_now_us(memory->node->io) >= memory->read_us) {
        client_memory_read(memory);
    }
}

void client_memory_note_undone(struct client_memory *memory)
{
    memory->trim_until_us = io_clock_us(memory->node->io) + UNDONE_US;
    memory->read_us = 0;
}

struct memory_usage client_memory_usage(const struct kvapp_node *node)
{
    const struct client_totals totals = node->shared.callbacks->measure_clients(node);
    struct memory_usage usage = node->memory.usage;
    memory_usage_measure(&usage, node->machine.kv);
    usage.bytes[MEMORY_CLIENTS] = totals.buffers + totals.connections;
    return usage;
}

size_t client_memory_reply_room(struct client_memory *memory)
{
    if (client_memory_pressure(memory) != PRESSURE_NONE) {
        const uint64_t left = minus(memory->kept / 2, (uint64_t)-memory->spare);
        return left / PRESSED_ROOM_PARTS + PRESSED_ROOM_MIN;
    }
    const uint64_t room = minus((uint64_t)memory->spare, memory->allocated) / REPLY_COPIES;
    return room > REPLY_ROOM_MIN ? room : REPLY_ROOM_MIN;
}

static void release(struct buf *buf)
{
    if (buf->capacity > REPLY_BUFFER_KEPT) {
        buf_done(buf);
    }
}

void client_memory_release_reply(struct kvapp_node *node)
{
    struct store *store = kv_store(node->machine.kv);
    release(&store->page);
    release(&store->replies);
}

uint64_t client_memory_request_room(struct client_memory *memory)
{
    (void)client_memory_pressure(memory);
    return minus(memory->available, critical_line(memory) + memory->allocated);
}

bool client_memory_is_tight(const struct client_memory *memory)
{
    return memory->spare < TIGHT_SPARE;
}

bool client_memory_admits(struct client_memory *memory, size_t cost)
{
    const uint64_t all = memory->totals.connections + cost;
    if (all > CLIENT_MEMORY_MIN &&
        (all > memory->limit / CONNECTION_PARTS || client_memory_request_room(memory) < cost)) {
        return false;
    }
    memory->totals.connections += cost;
    memory->allocated += cost; /* Most of it is allocated by the kernel, OpenSSL or a thread. */
    return true;
}

void client_memory_note_reply(struct client_memory *memory)
{
    memory->large_reply_us = io_now_us(memory->node->io);
}

bool client_memory_holds_writes(struct client_memory *memory)
{
    const uint64_t since_us = io_now_us(memory->node->io) - memory->large_reply_us;
    if (memory->large_reply_us == 0 || since_us >= FORWARDED_HOLD_US) {
        memory->large_reply_us = 0;
        return false;
    }
    const bool is_pressed = client_memory_pressure(memory) != PRESSURE_NONE;
    return (is_pressed && since_us < HOLD_US) ||
           (memory->totals.forwarded > 0 && memory->available < 4 * memory->kept);
}

/* Returns the limit on requests while so many bytes are free. */
static size_t request_max_of(const struct kvapp_node *node, uint64_t available)
{
    /* Even a server whose memory is full has its reserve. */
    const uint64_t reserve = 2 * memory_limit_share(&node->memory, STRING_SIZE_MAX / 2);
    const uint64_t of_free = available / REQUEST_PARTS;
    const uint64_t size = of_free > reserve ? of_free : reserve;
    const uint64_t at_least_usual = size > RESP_REQUEST_SIZE_MAX ? size : RESP_REQUEST_SIZE_MAX;
    return at_least_usual < STRING_SIZE_MAX ? at_least_usual : STRING_SIZE_MAX;
}

size_t client_memory_request_limit(const struct kvapp_node *node)
{
    return request_max_of(node, node->memory.available_if_empty);
}

size_t client_memory_request_max(const struct kvapp_node *node)
{
    return request_max_of(node,
                          least(node->memory.available_if_empty, node->memory.system_available));
}

bool client_memory_make_room(struct client_memory *memory, uint64_t needed)
{
    struct kvapp_node *node = memory->node;
    memory->needed_until_us = io_now_us(node->io) + NEEDED_US;
    if (!node->memory.is_cache || needed <= client_memory_request_room(memory)) {
        return true;
    }
    if (needed > memory->needed) {
        memory->needed = needed;
        memory->read_us = 0;
        node->memory.read_us = 0;
        node->shared.more_work = true;
    }
    return false;
}

void client_memory_end_wait(struct client_memory *memory)
{
    memory->needed = 0; /* Other requests that wait set it again. */
    memory->node->memory.read_us = 0;
}

uint64_t client_memory_shortfall(const struct client_memory *memory, uint64_t available)
{
    return memory->needed == 0 ? 0 : minus(memory->needed + critical_line(memory), available);
}

bool client_memory_is_needed(const struct kvapp_node *node)
{
    return node->clients.pressure != PRESSURE_NONE || !starved_reads_none(&node->reads.starved);
}
