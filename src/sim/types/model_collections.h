/*
 * A model of hashes, sets, sorted sets and lists, written from the description of Redis's commands
 * and stored in plain arrays. It implements only the commands that the simulated clients send
 * (collection_requests.c). It omits key expiry, which these clients do not use.
 */
#ifndef SIM_TYPES_MODEL_COLLECTIONS_H
#define SIM_TYPES_MODEL_COLLECTIONS_H

#include "store/encoding/command.h"

struct model_collection;

struct model_collections {
    struct model_collection *all;
    size_t count;
    size_t capacity;
    struct buf reply;        /* of the newest command */
    uint64_t time_ms;        /* cluster time */
    uint64_t expired_fields; /* fields of hashes that were found to have expired */
};

void model_collections_done(struct model_collections *collections);

/* Executes a call and returns its value (store/encoding/reply_value.h), which is valid until the
 * next one. Returns false for an unknown command. */
bool model_collections_call(struct model_collections *collections, const struct command *command,
                            struct slice *ret_value);

#endif
