/*
 * The messages that producers have recently added to a stream with XADD IDMP, so that a retry adds
 * nothing. Producers and messages are identified by 128-bit digests. The records are among the
 * stream's `members`. Their keys begin with RECORD_FACTS, because large values must come last.
 *
 *     WINDOW                                ─► seconds u32 │ messages u32, unless the default
 *     BY_MESSAGE   producer │ message       ─► id [│ producer id, sized │ idempotent id]
 *     BY_PRODUCER  producer │ id │ message  ─► nothing: finds the oldest message of a producer
 *     BY_AGE       id │ producer │ message  ─► nothing: finds expired messages
 *
 * A message's age is that of its entry's id. Adding a message removes a few expired ones.
 *
 * Digests give keys a fixed size, whatever ids clients send. Copies need the ids themselves, so
 * short ones are stored too, from LEVEL_PRODUCER_IDS on. Otherwise a copy gets a *digest id*:
 * DIGEST_ID_PREFIX and the digest, which only kvapp understands.
 */
#ifndef TYPES_STREAM_STREAM_PRODUCERS_H
#define TYPES_STREAM_STREAM_PRODUCERS_H

#include "types/stream/stream.h"

#define DIGEST_ID_PREFIX                                                                           \
    "\xff"                                                                                         \
    "kvapp-digest:"

enum {
    MESSAGE_DIGEST_SIZE = 16,
    DIGEST_ID_SIZE = sizeof DIGEST_ID_PREFIX - 1 + MESSAGE_DIGEST_SIZE,
    MESSAGE_IDS_SIZE_MAX = LIMIT(1024, 128), /* of both ids together */
};

struct stream_message {
    uint8_t producer[MESSAGE_DIGEST_SIZE];
    uint8_t message[MESSAGE_DIGEST_SIZE];
    struct slice producer_id; /* Both are borrowed, and empty unless they are to be stored. */
    struct slice message_id;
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

/* Iterates over the messages that have not expired, oldest first. */
struct message_walk {
    const struct stream *stream;
    struct elements_place place;
    uint8_t digest_ids[2][DIGEST_ID_SIZE];
};

/* A message as a copy gets it. The ids are valid until the walk continues. */
struct copied_message {
    struct stream_id id;
    struct slice producer_id;
    struct slice message_id;
    bool has_digest_ids;
};

void message_walk_begin(struct message_walk *walk, const struct stream *stream, uint64_t now_ms);
bool message_walk_next(struct message_walk *walk, struct copied_message *ret_message);

/* Reads the message of a record's key instead. Returns false unless that is a BY_AGE record, so
 * that all records of a stream yield each message once, oldest first. */
bool message_walk_read(struct message_walk *walk, struct slice key,
                       struct copied_message *ret_message);

/* Whether XCFGSET has changed the window. */
bool message_window_is_set(const struct stream *stream);

/* For stream_check.c: whether such a record has the right key and value sizes for its kind. */
bool message_record_is_sound(const struct element *record);

#endif
