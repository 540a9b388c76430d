/*
 * The RDB file for a replica, written from a frozen state in short steps on a fiber, as fast as the
 * replica reads. It is framed in one of two ways:
 *
 *     $EOF:mark CR LF │ file │ mark      if the replica has announced "capa eof"
 *     $size CR LF │ file                 otherwise; the file is written twice to learn its size
 */
#ifndef FRONT_REDIS_REPLICATION_FULL_SYNC_H
#define FRONT_REDIS_REPLICATION_FULL_SYNC_H

#include "base/bytes.h"

struct front;
struct full_sync;

/* What a client has asked for with REPLCONF. */
struct copy_options {
    bool takes_eof_mark;
    bool is_rdb_only; /* No stream follows the file. */
    bool omits_keys;
    bool omits_functions;
    bool is_redis_8; /* Redis 8 and Valkey 9 load hash field TTLs, in different formats. */
    bool is_valkey_9;
};

enum copy_result {
    COPY_CONTINUES,
    COPY_COMPLETE,
    COPY_LACKS_MEMORY,
};

/* Freezes the state. view_map must not be NULL. */
struct full_sync *full_sync_new(struct front *front, const struct copy_options *options);

/* Works for about a millisecond, and returns the next bytes, if there are any yet. They are valid
 * until the next call. */
enum copy_result full_sync_next(struct full_sync *copy, struct slice *ret_bytes);

/* Whether nothing has been returned yet, so that newlines may keep the connection alive. */
bool full_sync_is_silent(const struct full_sync *copy);

/* Stops the full sync, and frees part of its memory. Returns true once all is freed. */
bool full_sync_free_step(struct full_sync *copy);

#endif
