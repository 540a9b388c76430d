/*
 * The RDB file for a replica, written from a frozen state in short steps on a fiber, as fast as the
 * replica reads. A first pass finds out whether the replica would lose anything. The file is framed
 * in one of two ways:
 *
 *     $EOF:mark CR LF │ file │ mark      if the replica has announced "capa eof"
 *     $size CR LF │ file                 otherwise; the file is written twice to learn its size
 */
#ifndef REDIS_REPLICAS_FULL_SYNC_H
#define REDIS_REPLICAS_FULL_SYNC_H

#include "store/encoding/losses.h"
#include "types/dump/needs.h"

struct front;
struct full_sync;

/* What a client has asked for with REPLCONF. */
struct copy_options {
    bool takes_eof_mark;
    bool is_rdb_only; /* No stream follows the file. */
    bool omits_keys;
    bool omits_functions;
    uint32_t abilities; /* that it has announced: needs.h */
    bool is_valkey_9;   /* It has its own format for field TTLs. */
};

enum copy_result {
    COPY_CONTINUES,
    COPY_ACCEPTED, /* Returned once, before the first bytes: nothing would be lost. */
    COPY_REFUSED,
    COPY_COMPLETE,
    COPY_LACKS_MEMORY,
};

/* Freezes the state. view_map must not be NULL. `declaration` is the text of the replica's record.
 */
struct full_sync *full_sync_new(struct front *front, const struct copy_options *options,
                                struct slice declaration);

/* Works for about a millisecond, and returns the next bytes, if there are any yet. They are valid
 * until the next call. */
enum copy_result full_sync_next(struct full_sync *copy, struct slice *ret_bytes);

/* These two explain COPY_REFUSED. */
const struct loss *full_sync_first_loss(const struct full_sync *copy);
uint32_t full_sync_unmet_needs(const struct full_sync *copy);

/* Whether nothing has been returned yet, so that newlines may keep the connection alive. */
bool full_sync_is_silent(const struct full_sync *copy);

/* Stops the full sync, and frees part of its memory. Returns true once all is freed. */
bool full_sync_free_step(struct full_sync *copy);

#endif
