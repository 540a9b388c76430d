#include "etcd/auth/token_expiry.h"

#include "base/hash.h"
#include "base/memory.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"

enum { SETS = 2048, WAYS = 8 };

/* The hash of a token selects a set, in which it replaces the least recently used one. */
struct token_uses {
    struct token_slot {
        uint64_t hash;
        uint64_t expires_ms; /* on the monotonic clock */
    } sets[SETS][WAYS];
};

/* A follower counts the cluster time from its newest entry. After a restart in an idle cluster,
 * that time lags by the age of the entry, which must neither shorten nor extend a token's life. */
uint64_t token_time_ms(struct front *front)
{
    const uint64_t cluster_ms = view_time_ms(front->node);
    const uint64_t wall_ms = io_wall_ms(front->io);
    return cluster_ms > wall_ms ? cluster_ms : wall_ms;
}

static struct token_slot *slot_for(struct etcd_front *etcd, uint64_t hash)
{
    if (etcd->token_uses == NULL) {
        etcd->token_uses = memory_new(1, sizeof *etcd->token_uses);
    }
    struct token_slot *set = etcd->token_uses->sets[hash % SETS];
    struct token_slot *oldest = set;
    for (struct token_slot *slot = set; slot < set + WAYS; slot++) {
        if (slot->hash == hash) {
            return slot;
        }
        oldest = slot->expires_ms < oldest->expires_ms ? slot : oldest;
    }
    return oldest;
}

bool token_use(struct front *front, struct slice token, uint64_t issued_ms)
{
    const uint64_t ttl_ms = front->options->etcd_token_ttl_ms;
    if (ttl_ms == 0) {
        return true;
    }
    const uint64_t now_ms = front_now_ms(front);
    const uint64_t hash = hash_bytes(token.data, token.size);
    struct token_slot *slot = slot_for(front->etcd, hash);
    const bool is_new = token_time_ms(front) < issued_ms + ttl_ms;
    const bool is_fresh = is_new || (slot->hash == hash && now_ms < slot->expires_ms);
    if (is_fresh) {
        *slot = (struct token_slot){.hash = hash, .expires_ms = now_ms + ttl_ms};
    }
    return is_fresh;
}
