/*
 * Pipelines of blocking commands, such as a worker's BLPOP repeated a thousand times.
 *
 * A blocking command normally goes to the store alone, since it may wait for long. While the
 * client's commands keep finding elements, identical ones share a batch instead, in which none of
 * them waits. If one command finds nothing, neither do the later ones. These have taken no element,
 * so they count as not executed, and are sent again one by one.
 *
 * A batch has at most half as many commands as have found elements in a row. This bounds the wasted
 * work.
 */
#ifndef REDIS_BLOCKING_BATCH_H
#define REDIS_BLOCKING_BATCH_H

#include "redis/connection.h"

/* Whether the translated request waits if it finds nothing. XREAD without BLOCK does not. */
static inline bool redis_request_blocks(const struct redis_request *request)
{
    return (request->form.row->flags & ROW_BLOCKING) != 0 && request->form.number != WAITS_NOT;
}

/* Whether the request at the beginning of `bytes` may join the connection's blocking batch. */
bool blocking_batch_takes(const struct redis_connection *redis, struct slice bytes);

/* Whether the unanswered requests of that batch may go to the store together. */
bool blocking_batch_is_shared(const struct redis_connection *redis);

/* Takes the store's reply to that batch. Returns how many of its first commands found elements. */
uint64_t blocking_batch_count_found(struct redis_connection *redis, const struct reply *reply);

/* Writes the ids of waits_fixed_ids into the text of the blocked XREAD. If another server continues
 * the wait, "$" would otherwise skip the entries that were added meanwhile. Returns the new text.
 */
struct slice blocking_batch_set_ids(struct pipeline_batch *batch, struct slice ids);

#endif
