/*
 * The encoding of a log entry, which is the same in memory, on the disk and between peers.
 *
 *      0        8        16       24       32     36    37       40
 *      ├────────┼────────┼────────┼────────┼──────┼─────┼────────┼─────────────┐
 *      │checksum│ index  │ term   │time_ms │ size │kind │ zero   │ payload ... │
 *      └────────┴────────┴────────┴────────┴──────┴─────┴────────┴─────────────┘
 *
 * Little-endian. The checksum is XXH3-64 over everything after it. The leader computes it once;
 * every follower, recovery, and every read from the disk check it.
 */
#ifndef LOG_ENTRY_H
#define LOG_ENTRY_H

#include "base/bytes.h"
#include "base/limits.h"

enum {
    ENTRY_HEADER_SIZE = 40,
    /* Offsets of fields, for code that reads entries that were checked before. */
    ENTRY_INDEX_OFFSET = 8,
    ENTRY_TERM_OFFSET = 16,
    ENTRY_TIME_OFFSET = 24,
    ENTRY_SIZE_OFFSET = 32,
    ENTRY_KIND_OFFSET = 36,
};

enum entry_kind {
    ENTRY_NOOP = 0,       /* the first entry of a new leader; no payload */
    ENTRY_COMMAND = 1,    /* payload: a command of store/encoding/command.h */
    ENTRY_MEMBERSHIP = 2, /* payload: a membership of wire/peer_frames/membership.h */
    ENTRY_FORWARDED = 3,  /* payload: a struct forwarded_command */
    /* payload: the messages that a script has published (size u32, bytes), then as ENTRY_FORWARDED.
     * The tag is 0 if the script's client is connected to the leader. */
    ENTRY_PUBLISHING = 4,
    ENTRY_DECISION = 5, /* payload: a decision of wire/peer_frames/quarantine.h */
    /* payload: the inner kind u8 │ an origin of store/encoding/origin.h (size u16, bytes) │ the
     * payload of that kind, which is ENTRY_COMMAND, ENTRY_FORWARDED or ENTRY_PUBLISHING. */
    ENTRY_WITH_ORIGIN = 6,
    ENTRY_KINDS,
};

enum { ENTRY_ORIGIN_OFFSET = 3 }; /* in the payload */

/* Returns the kind of an entry that was decoded before, as if it had no origin. */
static inline enum entry_kind entry_inner_kind(enum entry_kind kind, struct slice payload)
{
    return kind == ENTRY_WITH_ORIGIN ? (enum entry_kind)payload.data[0] : kind;
}

/* Whether the payload of this inner kind contains a struct forwarded_command. */
static inline bool entry_is_forwarded(enum entry_kind kind)
{
    return kind == ENTRY_FORWARDED || kind == ENTRY_PUBLISHING;
}

/*
 * A command that another server has forwarded to the leader. That server recognizes it in its own
 * log, and can reply to its client even if the leader dies:
 *
 *     tag u64 │ answer (size u32, bytes) │ command
 */
struct forwarded_command {
    uint64_t tag;         /* of the request: wire/peer_frames/forward.h */
    struct slice answer;  /* the reply of a script, which only the leader runs; empty: the command's
                             own reply applies, or the reply exceeds ANSWER_SIZE_MAX. With tag 0, a
                             chunk of a larger reply: scripts/runner/script_logging.c */
    struct slice command; /* one of store/encoding/command.h */
};

enum {
    ENTRY_PAYLOAD_MAX = ENTRY_ORIGIN_OFFSET + ORIGIN_SIZE_MAX + 4 + LOGGED_MESSAGES_SIZE_MAX + 8 +
                        4 + ANSWER_SIZE_MAX + COMMAND_SIZE_MAX,
};

struct entry {
    uint64_t index;
    uint64_t term;
    uint64_t time_ms; /* cluster time when the leader made the entry, in milliseconds since 1970 */
    enum entry_kind kind;
    struct slice payload; /* at most ENTRY_PAYLOAD_MAX */
};

static inline size_t entry_encoded_size(size_t payload_size)
{
    return ENTRY_HEADER_SIZE + payload_size;
}

/* Returns the size of the encoding at `at`, which entry_decode has checked before. */
static inline size_t entry_size_at(const uint8_t *at)
{
    return ENTRY_HEADER_SIZE + get_u32(at + ENTRY_SIZE_OFFSET);
}

/* Writes the entry's encoding to `at`, which has room for entry_encoded_size(payload.size). The
 * payload may already be at its destination. */
void entry_encode(const struct entry *entry, uint8_t *at);

/*
 * Decodes the first entry in `bytes`, and borrows its payload from there. Returns 0 with the size
 * of the encoding, KV_ERR_INCOMPLETE, KV_ERR_MALFORMED (an impossible size, kind or reserved byte)
 * or KV_ERR_CHECKSUM.
 */
int entry_decode(struct slice bytes, struct entry *ret_entry, size_t *ret_size);

void forwarded_command_encode(const struct forwarded_command *forwarded, struct buf *out);
/* Returns 0 or KV_ERR_MALFORMED. */
int forwarded_command_decode(struct slice payload, struct forwarded_command *ret_forwarded);

/* These return a part of an entry that was decoded before; empty: it has no such part. */
struct slice entry_command(enum entry_kind kind, struct slice payload);
struct slice entry_origin(enum entry_kind kind, struct slice payload);
struct slice entry_messages(enum entry_kind kind, struct slice payload);
struct slice entry_forwarded(enum entry_kind kind, struct slice payload); /* still encoded */

#endif
