/*
 * Receives the large message of a PUBLISH or SPUBLISH directly into its shared copy, because
 * copying 64 MiB in one turn would delay heartbeats. As in redis/large_requests/large_value.c, the
 * request is then decoded with a short stand-in. Its record refers to the message by `form.number`.
 *
 * A message that must be refused is read and discarded, and its request gets the error.
 */
#ifndef REDIS_PUBSUB_LARGE_PUBLISH_H
#define REDIS_PUBSUB_LARGE_PUBLISH_H

#include "redis/connection.h"

/* Whether the large argument that the decoder has found after those of `request` is a message. */
bool large_publish_is_next(const struct client_connection *connection,
                           const struct resp_request *request);

/* Begins to receive that message. The arguments and the result are those of large_value_begin. */
size_t large_publish_begin(struct client_connection *connection, const struct resp_request *request,
                           struct slice bytes);

/* Checks the size of any PUBLISH or SPUBLISH, and links its record to its large message. Returns
 * false if it has appended an error. */
bool large_publish_check(struct client_connection *connection, const struct resp_request *request,
                         const struct resp_writer *writer);

/* Replaces the stand-in, if the request that is being executed has one. */
void large_publish_resolve(struct redis_connection *redis, struct pubsub_message *message);

/* These return the size of the message that is being received, and of all large messages that the
 * connection holds. */
size_t large_publish_partial_size(const struct redis_connection *redis);
size_t large_publish_memory(const struct redis_connection *redis);

/* Hooks of publish/subscribe. */
void large_publish_taken(struct redis_connection *redis);
void large_publish_answered(const struct redis_answered *answered);
void large_publish_free(struct redis_connection *redis);

#endif
