/*
 * Sends the replies of a continuation (store/executor/continuation.h). They are rendered
 * by a task, which pauses whenever the client has enough to read or the turn has done enough work.
 * The connection executes no further request until the stream has ended.
 *
 *     reply_stream_new ──► for each request: reply_stream_add ──► reply_stream_start
 */
#ifndef REDIS_LARGE_REQUESTS_REPLY_STREAM_H
#define REDIS_LARGE_REQUESTS_REPLY_STREAM_H

#include "redis/state/translate.h"

struct client_connection;
struct continuation;
struct reply_stream;

/* Takes ownership of the continuation. */
struct reply_stream *reply_stream_new(struct client_connection *connection,
                                      struct continuation *continuation);

/* Defers the reply to a request, which belongs at the writer's current position. If the form has no
 * row, the replies to its commands are skipped. */
void reply_stream_add(struct reply_stream *stream, const struct reply_form *form,
                      struct slice notes, const struct resp_writer *writer);

/* Call it before send_buffer_end. The stream frees itself. With `is_silent` it sends nothing. */
void reply_stream_start(struct reply_stream *stream, bool is_silent);

/* Returns the size of the stream's buffers. `stream` may be NULL. */
size_t reply_stream_memory(const struct reply_stream *stream);

#endif
