/*
 * Waits between servers: a client waits for an element of a list, sorted set or stream (BLPOP), and
 * the leader must know of it. docs/reference/peer-protocol.md has the layouts.
 */
#ifndef WIRE_PEER_FRAMES_WAITS_H
#define WIRE_PEER_FRAMES_WAITS_H

#include "wire/native_frames/frame.h"

/* Tells the leader that a client of this server waits. Servers always set `takes_offers`, and never
 * `applied` or the other flags, which only remain in the layout. */
struct wait_message {
    uint64_t id;   /* chosen by the sender, and unique in the cluster */
    uint64_t term; /* the term of the leader; a leader of a later term drops the message */
    uint64_t applied;
    uint64_t waited_ms; /* how long the client has waited */
    bool is_again;
    bool is_over;
    bool takes_offers;
    struct slice command; /* as it will be logged */
};

enum wait_end_reason {
    WAIT_GIVEN_UP = 0,   /* to the leader: the client does not wait any more */
    WAIT_ENDED = 1,      /* from a leader of 0.8 that did not know the wait; it is ignored */
    WAIT_TELL_AGAIN = 2, /* never sent */
    WAIT_END_REASONS,
};

struct wait_end_message {
    uint64_t id;
    uint64_t applied; /* 0 */
    enum wait_end_reason reason;
};

enum wait_offer_reason {
    OFFER_ELEMENT = 0,     /* The key has an element for the client. */
    OFFER_LOST_STREAM = 1, /* XREADGROUP: the key has no stream any more. */
    OFFER_LOST_GROUP = 2,  /* XREADGROUP: its stream has no such group any more. */
    WAIT_OFFER_REASONS,
};

/* The leader tells the server of a waiting client what has happened to a key. */
struct wait_offer {
    uint64_t id;
    uint32_t key; /* its index among the keys for which the client waits */
    enum wait_offer_reason reason;
};

/* These follow the rules of native.h. */
void wait_offer_encode(const struct wait_offer *offer, struct buf *out);
int wait_offer_decode(struct slice payload, struct wait_offer *ret_offer);
void wait_message_encode(const struct wait_message *message, struct buf *out);
int wait_message_decode(struct slice payload, struct wait_message *ret_message);
void wait_end_message_encode(const struct wait_end_message *message, struct buf *out);
int wait_end_message_decode(struct slice payload, struct wait_end_message *ret_message);

#endif
