/* Types of newer versions of Redis and Valkey that kvapp does not have. They are only skipped. */
#ifndef TYPES_RDB_FOREIGN_H
#define TYPES_RDB_FOREIGN_H

#include "types/rdb/input.h"

struct rdb_foreign {
    uint8_t type;
    bool is_valkey;
    const char *name; /* for users: "a Redis array" */
    void (*skip)(struct rdb_input *input);
};

/* Returns NULL if the type is not one of these. */
const struct rdb_foreign *rdb_foreign_of(const struct rdb_input *input, uint8_t type);

/* Returns the name of a type whose number is known but whose layout is not; otherwise NULL. */
const char *rdb_unreadable_name(const struct rdb_input *input, uint8_t type);

#endif
