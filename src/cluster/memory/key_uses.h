/*
 * Maintains this server's key usage table (store/values/usage.h) while the cluster is a cache. Any
 * server may become the leader, so each one tracks usage across the whole cluster:
 *
 *     writes                      from the log
 *     reads of its own clients    from the fronts
 *     reads at other servers      KeyUses, ten times a second: a sample, if there are very many
 *     all that happened before    the whole tables of the others, when its own one is new
 *
 * KeyUses also says how much memory the sender's snapshot holds: memory/account.h.
 */
#ifndef CLUSTER_MEMORY_KEY_USES_H
#define CLUSTER_MEMORY_KEY_USES_H

#include "base/limits.h"
#include "store/values/usage.h"

struct caller;
struct kvapp_node;

struct key_uses {
    struct usage usage;
    uint64_t table; /* a random number for the present table; 0: there is none */
    uint64_t sent_us;
    uint64_t sent_held;
    struct key_uses_peer {
        uint64_t id;
        uint64_t table;
        size_t place; /* next entries to send for the peer's new table; SIZE_MAX: all sent */
    } peers[MEMBERS_MAX];
};

/* Call it once a turn, after entries were applied. */
void key_uses_step(struct kvapp_node *node);
void key_uses_done(struct key_uses *uses);

/* Brings the table's time and settings up to date. */
const struct usage *key_uses_now(struct kvapp_node *node);

/* Call it when a request ends. A follower may receive a read before it has applied the write that
 * created the key, so it remembers missing keys. After a successful read, this counts the ones that
 * exist now. After a write it discards them, because the write itself may have created them. */
void key_uses_note_missed(struct caller *caller, bool was_read);

/* Handles a peer's KeyUses message. Returns 0 or KV_ERR_MALFORMED. */
int key_uses_received(struct kvapp_node *node, uint64_t from, struct slice payload);

#endif
