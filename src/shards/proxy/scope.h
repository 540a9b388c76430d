/* Where a request runs if the client port serves all shards, and how the replies are combined. */
#ifndef SHARDS_PROXY_SCOPE_H
#define SHARDS_PROXY_SCOPE_H

#include "redis/state/handlers.h"
#include "server/route.h"

/* The values between SCOPE_UNKNOWN and SCOPE_ANY are those of scope_of_slot. */
enum {
    SCOPE_UNKNOWN,
    SCOPE_ANY = SLOT_OF_FIRST_SHARD + 2, /* Every shard gives the same reply. */
    SCOPE_KEYS,                          /* It is divided by its keys. */
    SCOPE_ALL,
    SCOPE_CURSOR,     /* the shard that the cursor of a SCAN names */
    SCOPE_CROSS_SLOT, /* It cannot run, since it would not be atomic, */
    SCOPE_LOCAL_KEY,  /* or since each shard has its own key with that name. */
};

enum merge {
    MERGE_NONE,
    MERGE_SUM,
    MERGE_OK,
    MERGE_VALUES, /* an array with one element for each key */
    MERGE_ARRAYS,
    MERGE_RANDOM,
    MERGE_KILL,
    MERGE_SCAN,
};

/* Databases 1 to 15 belong to shard 0. */
static inline unsigned slot_of_key(const struct shards *shards, uint8_t database, struct slice key)
{
    return database != 0 ? SLOT_OF_FIRST_SHARD : pins_slot(&shards->pins, key);
}

static inline unsigned scope_of_slot(unsigned slot)
{
    return slot + 1;
}

static inline bool scope_is_slot(unsigned scope)
{
    return scope > SCOPE_UNKNOWN && scope < SCOPE_ANY;
}

/* Takes a slot's scope, or SCOPE_ANY. */
static inline unsigned scope_shard(const struct shards *shards, unsigned scope)
{
    return scope == SCOPE_ANY ? shards->number : shards->directory->owners[scope - 1];
}

unsigned scope_of(const struct shards *shards, const struct command_row *row,
                  const struct resp_request *request, uint8_t database);

enum merge scope_merge(const struct command_row *row);

/* Whether the request has keys, and all of them have a loose prefix. */
bool scope_is_loose(const struct shards *shards, const struct command_row *row,
                    const struct resp_request *request);

/* Appends the error if the scope is one in which no request can run, and returns whether it is. */
bool scope_refuses(unsigned scope, const struct resp_writer *writer);

#endif
