/*
 * Keeps a replica from missing the writes to keys that a split has moved. It is disconnected when
 * the slots move, and refused from then on. It may return long after its stream has ended, so each
 * replication id has the number of its slots.
 *
 * A standby site is exempt, because it follows the new shard, too: store/records/source.h.
 */
#include "redis/replicas/replica.h"

#include "server/route.h"
#include "store/values/links.h"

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
    source_id_mark(id, count_slots(view_map(front->node)));
}

bool replication_id_has_moved_slots(const struct front *front, const char *id)
{
    if (id[0] == '\0') {
        return false;
    }
    unsigned first_count = 0;
    if (!source_id_count_slots(id, &first_count)) {
        /* Version 0.8 has begun this stream, unless the id is foreign. */
        return front->shards->slot_losses > 0 &&
               strcmp(id, front->redis->replication->stream.source.id) == 0;
    }
    const unsigned count = count_slots(view_map(front->node));
    return count != 0 && first_count > count;
}

static const char *find_problem(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    const struct map *map = view_map(front->node);
    const bool joins = replica->state == REPLICA_JOINING;
    if (map == NULL || !map->shard.is_set || replica->options.is_rdb_only ||
        replica->follows_splits) {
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

void replication_note_replica(const struct replica *replica)
{
    const struct front *front = replica->connection->front;
    if (!replica->follows_splits && !replica->options.is_rdb_only) {
        front->redis->replication->plain_replica_ms = view_time_ms(front->node);
    }
}

/* While any server has a replica, it logs a checkpoint of the stream every second. Those of a
 * standby site look the same, so then each server can only speak for itself. */
bool replication_prevents_split(const struct front *front, uint64_t since_ms)
{
    const struct replication *replication = front->redis->replication;
    const struct map *map = kv_map(view_keys(front->node));
    const bool has_standby = links_have_history_id(map);
    for (struct list *at = replication->replicas.next; at != &replication->replicas;
         at = at->next) {
        const struct replica *replica = REPLICA_OF(at);
        if (!replica->options.is_rdb_only && !(has_standby && replica->follows_splits)) {
            return true;
        }
    }
    if (!has_standby) {
        return source_of(map).written_ms > since_ms;
    }
    const uint64_t ttl_ms = 1000 * kept_number(&front->redis->kept, "repl-backlog-ttl");
    return replication->plain_replica_ms > since_ms &&
           (ttl_ms == 0 || view_time_ms(front->node) < replication->plain_replica_ms + ttl_ms);
}
