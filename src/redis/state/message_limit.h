/* The size limit of PUBLISH and SPUBLISH, for clients and for scripts. */
#ifndef REDIS_STATE_MESSAGE_LIMIT_H
#define REDIS_STATE_MESSAGE_LIMIT_H

#include "redis/state/handlers.h"
#include "redis/state/resp/resp_write.h"

enum {
    PUBLISHED_TEXT_MAX = LIMIT(64 * 1024 * 1024, 32 * 1024), /* bytes of a message */
    /* bytes of a message with its channel. Released servers accept no more from a peer. */
    PUBLISHED_SIZE_MAX = PUBLISHED_TEXT_MAX + 4096,
};

static inline bool redis_publishes(const struct command_row *row)
{
    return redis_id(row) == REDIS_PUBLISH || redis_id(row) == REDIS_SPUBLISH;
}

/* Returns whether a message is within the limits. If not, appends an error. */
static inline bool message_limit_check(size_t channel_size, size_t text_size,
                                       const struct resp_writer *writer)
{
    if (text_size > PUBLISHED_TEXT_MAX) {
        resp_error(writer,
                   "ERR a message can have at most %d bytes: store the data in a key, and publish "
                   "the name of the key",
                   PUBLISHED_TEXT_MAX);
    } else if (channel_size + text_size > PUBLISHED_SIZE_MAX) {
        resp_error(writer,
                   "ERR a message with its channel can have at most %d bytes: use a shorter "
                   "channel name",
                   PUBLISHED_SIZE_MAX);
    } else {
        return true;
    }
    return false;
}

#endif
