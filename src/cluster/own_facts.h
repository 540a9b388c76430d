/*
 * Keeps the facts of log/facts.h in memory, and saves them when they change:
 *
 *     open FACTS.tmp ─► write and sync ─► rename to FACTS ─► open the directory ─► sync it
 *
 * The revoked keys are all that this server has ever heard of, from its state or from another
 * member. So a witness knows them, and so does a server that has not replayed its log yet.
 */
#ifndef CLUSTER_OWN_FACTS_H
#define CLUSTER_OWN_FACTS_H

#include "io/io.h"

struct kvapp_node;

struct own_facts {
    struct kvapp_node *node;
    uint64_t state_size; /* see struct facts */
    uint64_t state_max;
    uint64_t index_memory;
    uint64_t share_size;
    struct buf revoked;       /* a set of base/key_hash.h */
    uint64_t revoked_version; /* grows with `revoked` */
    bool is_unsaved;

    /* The file operation in progress. */
    void (*next)(struct kvapp_node *node, int64_t result); /* NULL: there is none */
    void (*on_loaded)(struct kvapp_node *node);
    struct io_file_op op;
    struct io_file *file;
    struct buf bytes;
    struct iovec part;
    uint64_t retry_us; /* after a failure; 0: the last attempt has succeeded */
};

/* At startup: reads the file, and then calls `on_loaded`. A damaged file counts as missing. */
void own_facts_load(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node));
/* Call it once a turn. */
void own_facts_step(struct kvapp_node *node);
bool own_facts_are_saved(const struct kvapp_node *node);
void own_facts_done(struct own_facts *facts);

/* Adds keys, of KEY_HASH_SIZE bytes each, to the revoked ones. */
void own_facts_revoke(struct own_facts *facts, struct slice keys);
void own_facts_set_sizes(struct own_facts *facts, uint64_t state_size, uint64_t state_max);
void own_facts_set_index_memory(struct own_facts *facts, uint64_t size);
void own_facts_set_share_size(struct own_facts *facts, uint64_t size);

static inline bool own_facts_are_closed(const struct own_facts *facts)
{
    return facts->next == NULL;
}

#endif
