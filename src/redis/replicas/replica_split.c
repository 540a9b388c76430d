/*
 * Keeps a split from deleting the moved keys on a replica. The replica is disconnected when the
 * slots move, and refused from then on, so it keeps its data.
 *
 * A replica may return long after its stream has ended. So each replication id ends with a mark and
 * the number of slots that the stream had. A shard's slots only ever shrink.
 *
 *     28 random digits │ MARK │ 4 digits: the number of slots; 0: unknown
 */
#include "redis/replicas/replica.h"

#include "server/route.h"

#include <stdio.h>
#include <stdlib.h>

#define MARK "6b766170"

enum { COUNT_AT = SOURCE_ID_SIZE - 4, MARK_AT = COUNT_AT - (sizeof MARK - 1) };
enum { REFUSAL_SHOWN_MS = 10 * 1000 }; /* Redis tries again every second. */

/* Returns 0 if it is unknown, as while a shard is not ready. */
static unsigned count_slots(const struct map *map)
{
    if (map == NULL || !map->shard.is_set) {
        return map == NULL ? 0 : SLOTS;
    }
    unsigned count = 0;
    for (size_t i = 0; i < SLOTS / 8; i += sizeof(uint64_t)) {
        count += (unsigned)__builtin_popcountll(get_u64(map->shard.slots + i));
    }
    return count;
}

void replication_id_mark(const struct front *front, char id[SOURCE_ID_SIZE + 1])
{
    (void)snprintf(id + MARK_AT, SOURCE_ID_SIZE + 1 - MARK_AT, MARK "%04x",
                   (uint16_t)count_slots(view_map(front->node)));
}

bool replication_id_has_moved_slots(const struct front *front, const char *id)
{
    if (id[0] == '\0') {
        return false;
    }
    if (memcmp(id + MARK_AT, MARK, sizeof MARK - 1) != 0) {
        /* Version 0.8 has begun this stream, unless the id is foreign. */
        return front->shards->slot_losses > 0 &&
               strcmp(id, front->redis->replication->stream.source.id) == 0;
    }
    const unsigned count = count_slots(view_map(front->node));
    return count != 0 && strtoul(id + COUNT_AT, NULL, 16) > count;
}

static const char *find_problem(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct map *map = view_map(front->node);
    const bool joins = replica->state == REPLICA_JOINING;
    if (map == NULL || !map->shard.is_set || replica->options.is_rdb_only) {
        return NULL;
    }
    if (replication_id_has_moved_slots(
            front, joins ? replica->handshake.id : front->redis->replication->stream.source.id)) {
        return "a split has moved some of its keys to another shard, so it gets no more writes. To "
               "replicate only this shard, send it REPLICAOF NO ONE first";
    }
    const bool is_splitting = map->shard.phase == SPLIT_COPYING || map->shard.phase == SPLIT_FROZEN;
    return joins && is_splitting ? "this shard is being split" : NULL;
}

const char *replica_split_problem(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const char *problem = find_problem(replica);
    if (problem != NULL) {
        front->redis->replication->split_refusal = problem;
        front->redis->replication->split_refusal_ms = front_now_ms(front);
    }
    return problem;
}

const char *replication_split_refusal(const struct front *front)
{
    const struct replication *replication = front->redis->replication;
    return front_now_ms(front) < replication->split_refusal_ms + REFUSAL_SHOWN_MS
               ? replication->split_refusal
               : NULL;
}
