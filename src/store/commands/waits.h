/*
 * Queries that a server makes on behalf of clients that wait for an element of a list, sorted set
 * or stream (cluster/waits/waits.h). The feature that has the blocking commands supplies them:
 * features_waits.
 */
#ifndef STORE_COMMANDS_WAITS_H
#define STORE_COMMANDS_WAITS_H

#include "store/feature.h"

/* What a waiting XREAD or XREADGROUP finds at one of its streams. */
enum group_state {
    GROUP_HAS_NOTHING,
    GROUP_HAS_ENTRIES,
    GROUP_LOST_STREAM, /* The stream was deleted, or something else is at its key. */
    GROUP_LOST,        /* The stream has no such group any more. */
};

/* The arguments that decide what a waiting XREADGROUP finds at a stream. */
struct group_reader {
    uint8_t database;
    struct slice group; /* borrowed from the command */
    bool claims;
    uint64_t min_idle_ms;
};

/* `now_ms` is the cluster time. */
struct wait_queries {
    /* Returns how many elements a write will add to its key, judging only by its name and
     * arguments, and sets *ret_type. The write may still fail. Returns 0 if it is not a plain push,
     * ZADD or XADD. */
    uint64_t (*added_elements)(const struct command *command, unsigned *ret_type);

    /* Returns the most elements that a blocking command takes from a list or sorted set: its COUNT,
     * or 1. Never more than UINT32_MAX, so that sums cannot overflow. */
    uint64_t (*taken_elements)(const struct command *command);

    /* Re-encodes an XREAD, replacing each "$" with the stream's current last id. Does the same for
     * "+" if the stream is empty. */
    void (*fix_stream_ids)(struct store *store, struct slice command, struct buf *ret_command);

    /* Whether this XREADGROUP would now return something: entries or an error. */
    bool (*can_read_group)(struct store *store, struct slice command, uint64_t now_ms);

    /* Returns the place of the first stream at which a waiting XREAD or XREADGROUP finds something,
     * or the number of its streams. An XREAD only finds entries. */
    size_t (*find_stream)(struct store *store, struct slice command, uint64_t now_ms,
                          enum group_state *ret_state);

    /* Needs no store, so it also works while a long command has paused. */
    struct group_reader (*group_reader)(struct slice command);

    /* With CLAIM, the reader may find something without any write. Then *ret_pause_ms says when to
     * look again; otherwise it is 0. */
    enum group_state (*group_state)(struct store *store, const struct group_reader *reader,
                                    struct slice key, uint64_t now_ms, uint64_t *ret_pause_ms);
};

#endif
