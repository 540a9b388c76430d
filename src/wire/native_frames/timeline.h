/*
 * The trace of one request: its steps, timed by the clock of the server that the client asked.
 *
 *     write      received ─► proposed ─► stored, acknowledged ─► committed ─► applied
 *     read       received ─► confirmed
 *     follower   received ─► forwarded ─► proposed ... applied, if it is traced ─► leader answered
 *     BLPOP      received ─► found nothing ─► offered ─► proposed ...
 *
 * The server sends it before the reply to a TraceRequest, which is encoded as a ReadRequest:
 *
 *     Timeline   request_id u64 │ count u32 │ steps: (kind u32 │ server u64 │ after_us u64) × count
 */
#ifndef WIRE_NATIVE_FRAMES_TIMELINE_H
#define WIRE_NATIVE_FRAMES_TIMELINE_H

#include "wire/native_frames/frame.h"

/* These values are part of the wire format. */
enum step_kind {
    STEP_RECEIVED,
    STEP_FORWARDED,       /* to the leader */
    STEP_LEADER_ANSWERED, /* The leader's reply has reached the forwarding server. */
    STEP_FOUND_NOTHING,   /* The client waits for an element. */
    STEP_OFFERED,         /* There is an element for the client. */
    STEP_PROPOSED,        /* as a log entry */
    STEP_STORED,          /* on the disk of the server that was asked */
    STEP_ACKNOWLEDGED,    /* The entry is on the disk of another server. */
    STEP_COMMITTED,
    STEP_APPLIED,
    STEP_HELD,       /* The reply is held until blocked clients have taken the elements. */
    STEP_CONFIRMED,  /* A quorum has confirmed which state is the newest. */
    STEP_LEASE,      /* The leader's lease has confirmed the read. */
    STEP_READ_INDEX, /* The leader has sent the read index to a follower. */
    STEP_ANSWERED,
    STEP_KINDS,
};

struct step {
    enum step_kind kind;
    uint64_t server;   /* the server that performed the step */
    uint64_t after_us; /* since the request was received */
};

enum {
    STEP_SIZE = 4 + 8 + 8,
    STEPS_MAX = 64, /* of a request; later ones are not noted */
    STEP_TEXT_SIZE = 96,
};

/* A zeroed struct is empty. */
struct timeline {
    uint64_t started_us;     /* when the request was received */
    struct buf steps;        /* as in a message */
    uint64_t waited_us;      /* in waits that have ended */
    uint64_t waits_since_us; /* when the present wait began; 0: the client does not wait */
};

/* For a timeline on the heap. timeline_free takes NULL, too. */
struct timeline *timeline_new(uint64_t started_us);
void timeline_free(struct timeline *timeline);

/* Resets the timeline for a new request. */
void timeline_begin(struct timeline *timeline, uint64_t started_us);

/* Returns how long the client has waited for elements or replicas so far. A wait for an element
 * begins with STEP_FOUND_NOTHING, and the next step ends it. */
uint64_t timeline_waited_us(const struct timeline *timeline, uint64_t now_us);

/* `at_us` is a time of the same clock as started_us. */
void timeline_add(struct timeline *timeline, enum step_kind kind, uint64_t server, uint64_t at_us);

/* Adds the steps of another server, to which the request was sent at the last step and whose reply
 * has just arrived. Their times are relative to the request's arrival at that server. The network
 * delay is assumed to be the same in both directions. */
void timeline_add_remote(struct timeline *timeline, struct slice steps, uint64_t now_us);

/* Whether the bytes are at most STEPS_MAX whole steps of known kinds. */
bool steps_are_valid(struct slice steps);

/* Decodes the next step. Returns false at the end. */
bool step_next(struct reader *steps, struct step *ret_step);

/* Says what happened, such as "acknowledged by server 2". */
void step_text(const struct step *step, char ret_text[STEP_TEXT_SIZE]);

/* A timeline as it was received. */
struct timeline_message {
    uint64_t request_id;
    struct slice steps; /* for step_next */
};

/* These follow the rules of native.h. */
void timeline_message_encode(const struct timeline_message *message, struct buf *out);
int timeline_message_decode(struct slice payload, struct timeline_message *ret_message);

#endif
