/*
 * The messages of a tunnel, which carries one Redis client's requests to another shard, and the
 * replies back: src/shards/proxy/README.md. docs/reference/peer-protocol.md has the layout.
 */
#ifndef WIRE_PEER_FRAMES_TUNNEL_H
#define WIRE_PEER_FRAMES_TUNNEL_H

#include "wire/native_frames/frame.h"

/* The bytes that each side may send before the other has granted more. */
enum {
    TUNNEL_REQUEST_WINDOW = LIMIT(1024 * 1024, 8192),
    TUNNEL_REPLY_WINDOW = LIMIT(256 * 1024, 1024)
};

enum tunnel_kind {
    TUNNEL_OPEN,  /* `bytes` is the client's name. */
    TUNNEL_ROUND, /* like TUNNEL_DATA, with the first bytes of a round */
    TUNNEL_DATA,
    TUNNEL_UNBLOCK, /* CLIENT UNBLOCK; `bytes` is the error, or empty */
    TUNNEL_CLOSE,   /* From the owner, `bytes` is an error if it has executed nothing. */
    TUNNEL_KINDS,
};

/* The state of the client's connection, as far as it affects a request. */
enum {
    CONTEXT_DATABASE = 0xff, /* a mask */
    CONTEXT_RESP3 = 1 << 8,
    CONTEXT_NO_TOUCH = 1 << 9,
    CONTEXT_TRACKED = 1 << 10, /* The client caches what the request reads, */
    CONTEXT_OPT_IN = 1 << 11,  /* with these options of CLIENT TRACKING. */
    CONTEXT_NO_LOOP = 1 << 12,
    CONTEXT_CONSOLE = 1 << 13, /* The audit log records all writes of the web console. */
};

/* Requests that are sent together. The next round begins after all their replies. */
struct tunnel_round {
    uint64_t id; /* random */
    uint32_t context;
    uint64_t waited_ms; /* how long a blocking command has waited elsewhere */
    /* The round may write, and was sent before, on a link that is lost. Then: */
    bool is_resumed;
    uint64_t after_index; /* Its entries, if any, come after this one, */
    uint32_t reply_count; /* and the sender has so many of its replies. */
};

struct tunnel_message {
    uint64_t tunnel;      /* random */
    uint32_t kind;        /* enum tunnel_kind */
    uint32_t grant;       /* bytes that the receiver may send in addition */
    struct slice user;    /* TUNNEL_OPEN: who the client is, */
    struct slice address; /* and where */
    struct tunnel_round round;
    struct slice bytes;
};

/* A leader asks another member for the receipts of a round, and that member replies. */
struct receipts_message {
    uint64_t tunnel;
    uint64_t round;
    uint64_t after_index; /* The request covers the entries after this one, */
    uint64_t last_index;  /* up to this one. */
    bool is_reply;
    /* Only in a reply: */
    bool lacks_writes;
    bool lacks_blocking;
    struct slice receipts; /* as receipts_find appends them */
};

/* These follow the rules of native.h. */
void receipts_message_encode(const struct receipts_message *message, struct buf *out);
int receipts_message_decode(struct slice payload, struct receipts_message *ret_message);
void tunnel_message_encode(const struct tunnel_message *message, struct buf *out);
int tunnel_message_decode(struct slice payload, struct tunnel_message *ret_message);

#endif
