/*
 * The operator who pins a prefix while the clients run. No client uses the prefix until then, so
 * the operator need not look for its keys.
 */
#include "sim/shards/run.h"

#include <inttypes.h>

enum { TIMEOUT_US = 6 * SECOND_US, ATTEMPT_PERCENT = 10 };

struct pinner {
    struct tcp_link link;
    int64_t generation; /* of the change to commit; 0: none has begun */
    uint64_t losses;    /* of the run, when it began */
};

static void on_next(struct tcp_link *link)
{
    struct pinner *pinner = CONTAINER_OF(link, struct pinner, link);
    struct sharded *run = sharded_of(link->simulation);
    if (run->has_pins || run->simulation.quiet || !plain_link_prepare(link)) {
        return;
    }
    if (pinner->generation != 0) {
        tcp_link_ask_line(link, TIMEOUT_US, "KV.PIN COMMIT %" PRId64, pinner->generation);
    } else if (run->renewed == NO_SHARD && sharded_chance(run, ATTEMPT_PERCENT)) {
        pinner->losses = run->losses;
        tcp_link_ask_line(link, TIMEOUT_US, "KV.PIN PIN " PINNED_PREFIX);
    } else {
        tcp_link_pause(link);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct pinner *pinner = CONTAINER_OF(link, struct pinner, link);
    struct sharded *run = sharded_of(link->simulation);
    struct redis_reply reply;
    size_t size = 0;
    if (redis_reply_next_whole(bytes, &reply, &size) != 0) {
        return 0;
    }
    SIMULATION_TRACE(&run->simulation, "operator", "KV.PIN at %s returns %c%" PRId64 " %.*s",
                     link->moved, reply.kind, reply.number, SLICE_ARGS(reply.text));
    /* A shard that is given up may take the change with it. */
    const bool is_stored = reply.kind == ':' && pinner->losses == run->losses;
    pinner->generation = is_stored ? reply.number : 0;
    run->has_pins = is_stored && reply.number == 0;
    tcp_link_end_round(link);
    tcp_link_pause(link);
    return size;
}

void pinner_new(struct sharded *run)
{
    if (sharded_chance(run, 50)) {
        struct pinner *pinner = arena_new(&run->simulation.arena, 1, sizeof *pinner);
        sharded_add_link(run, &pinner->link, 11, 0, on_next, on_received, plain_link_lost);
    }
}
