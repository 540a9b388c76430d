/*
 * What a server asks about keys on behalf of clients that wait for an element of a list, sorted set
 * or stream (node/waits/waits.h).
 */
#ifndef COMMANDS_WAITS_H
#define COMMANDS_WAITS_H

#include "base/bytes.h"

struct store;

/* Returns how many elements the key has. Returns 0 if its value has another type than `type` (enum
 * value_type), and sets *ret_is_other then. */
uint64_t wait_element_count(struct store *store, uint8_t database, struct slice key, unsigned type,
                            bool *ret_is_other);

bool wait_has_type(struct store *store, uint8_t database, struct slice key, unsigned type);

/* Encodes the XREAD with the present last id of the stream in place of each "$", and of the "+" of
 * an empty stream. */
void wait_fix_stream_ids(struct store *store, struct slice command, struct buf *ret_command);

/* In the following functions, `now_ms` is the cluster time. */

/* Whether this XREADGROUP would now return something: entries or an error. Returns a hash of its
 * group, since one consumer gets all new entries of a group. */
bool wait_can_read_group(struct store *store, struct slice command, uint64_t now_ms,
                         uint64_t *ret_group);

/* What a waiting XREADGROUP finds at one of its streams. */
enum group_state {
    GROUP_HAS_NOTHING,
    GROUP_HAS_ENTRIES,
    GROUP_LOST_STREAM, /* The stream was deleted, or something else is at its key. */
    GROUP_LOST,        /* The stream has no such group any more. */
};

enum group_state wait_group_state(struct store *store, struct slice command, struct slice key,
                                  uint64_t now_ms);

/* With CLAIM, an XREADGROUP may find something without any write. Returns in how many milliseconds
 * it should look again; 0: it has no CLAIM. */
uint64_t wait_claim_pause_ms(struct store *store, struct slice command, uint64_t now_ms);

#endif
