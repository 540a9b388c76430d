/*
 * The messages that producers have recently added to a stream with XADD IDMP, so that a retry adds
 * nothing. Producers and messages are identified by 128-bit digests. The records are among the
 * stream's `members`. Their keys begin with RECORD_FACTS, because large values must come last.
 *
 *     WINDOW                                ─► seconds u32 │ messages u32, unless the default
 *     BY_MESSAGE   producer │ message       ─► id
 *     BY_PRODUCER  producer │ id │ message  ─► nothing: finds the oldest message of a producer
 *     BY_AGE       id │ producer │ message  ─► nothing: finds expired messages
 *
 * A message's age is that of its entry's id. Adding a message removes a few expired ones.
 *
 * Digests give records a fixed size, whatever ids clients send. The cost is that exports cannot
 * contain these records.
 */
#ifndef STATE_TYPES_STREAM_STREAM_PRODUCERS_H
#define STATE_TYPES_STREAM_STREAM_PRODUCERS_H

#include "state/types/stream/stream.h"

enum { MESSAGE_DIGEST_SIZE = 16 };

struct stream_message {
    uint8_t producer[MESSAGE_DIGEST_SIZE];
    uint8_t message[MESSAGE_DIGEST_SIZE];
};

/* How long a stream remembers messages, and how many per producer. */
struct message_window {
    uint32_t seconds;
    uint32_t count;
};

struct message_window message_window_of(const struct stream *stream);

/* Also forgets all messages, as Redis does. */
void message_window_put(struct stream *stream, struct message_window window);

/* Finds the id that was assigned to a message, unless the message has expired. */
bool message_find(const struct stream *stream, const struct stream_message *message,
                  uint64_t now_ms, struct stream_id *ret_id);

void message_put(struct stream *stream, const struct stream_message *message, struct stream_id id,
                 uint64_t now_ms);

/* For stream_check.c: whether such a record has the right key and value sizes for its kind. */
bool message_record_is_sound(const struct element *record);

#endif
