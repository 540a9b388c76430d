/*
 * The ids of sessions. A client can outlive its cluster, and still send its id to a new cluster at
 * the same address. If that cluster had given the id to another client, it would take the writes
 * of one for retries of the other. So the leader draws each id, and logs it as the `number` of
 * OPEN_SESSION. Below LEVEL_SESSION_IDS, the entry has no number, and its revision is the id.
 *
 * An id has 52 random bits, and lies between 2^52 and 2^53. That is above the revisions, even after
 * a restore. Larger ids would be rounded by programs that read the shell's JSON into doubles.
 */
#ifndef STORE_ENCODING_SESSION_ID_H
#define STORE_ENCODING_SESSION_ID_H

#include "store/encoding/command.h"

enum { SESSION_ID_RANDOM_BITS = 52 };

static inline bool session_id_is_random(uint64_t id)
{
    return id >> SESSION_ID_RANDOM_BITS == 1;
}

static inline bool command_opens_session(struct slice encoded)
{
    return encoded.size > 0 && encoded.data[0] == OPERATION_OPEN_SESSION;
}

/* Returns the command for the log, with an id made from these random bits. */
static inline struct command command_open_session(uint64_t random)
{
    const uint64_t first = UINT64_C(1) << SESSION_ID_RANDOM_BITS;
    return (struct command){.operation = OPERATION_OPEN_SESSION,
                            .number = (int64_t)(first + random % first)};
}

#endif
