/* The messages between shards and those of machines' agents, for messages.c and message_text.c. */
#ifndef TEST_WIRE_SHARD_MESSAGES_H
#define TEST_WIRE_SHARD_MESSAGES_H

#include "messages.h"

static inline bool message_is_of_shards(enum message_kind kind)
{
    return (kind >= MESSAGE_SHARD_HELLO && kind <= MESSAGE_SHARD_RELAY_RESULT) ||
           kind == MESSAGE_SHARD_QUERY || kind == MESSAGE_SHARD_QUERY_RESULT ||
           kind == MESSAGE_ASSIGNMENT_REQUEST || kind == MESSAGE_ASSIGNMENT_RESPONSE ||
           kind == MESSAGE_TUNNEL || kind == MESSAGE_RECEIPTS || kind == MESSAGE_CONTACTS;
}

/* As the functions of messages.h. `message` has its kind. */
void shard_message_random(struct prng *prng, struct buf *arena, struct message *message);
void shard_message_encode(const struct message *message, struct buf *out);
int shard_message_decode(struct slice payload, struct message *message);
void shard_message_text(const struct message *message, struct buf *out);

#endif
