/*
 * This server's copy of the replication stream: the effects of all entries since KV.SOURCE START
 * (store/records/source.h). Every server has the same bytes, so a replica can resume at any
 * one.
 *
 *     OFF ── START, TAKEOVER ──► IN_STEP ── a checkpoint has another offset ──► DIVERGED
 *                                  ▲  │ a snapshot is loaded, or effects exceed their limit
 *                     a checkpoint │  ▼
 *                                UNANCHORED
 *
 * A mark is an entry of KV.SOURCE with the offset after it. A server with replicas logs its newest
 * mark as a checkpoint each second, and the others compare it with their own.
 *
 * The state machine does not compute offsets, because the stream's bytes may change between
 * versions, and digests must not. Each server limits an entry's effects by its own memory, since a
 * fixed limit would force a full sync after every large SET. A server never skips a write under
 * known offsets, so a rollback cannot miss one.
 */
#ifndef REDIS_REPLICAS_STREAM_H
#define REDIS_REPLICAS_STREAM_H

#include "cluster/requests/request.h"
#include "redis/replicas/backlog.h"
#include "store/records/source.h"

struct front;

enum stream_state {
    STREAM_OFF,
    STREAM_IN_STEP,
    STREAM_UNANCHORED, /* The backlog has the right bytes, but their offsets are unknown. */
    STREAM_DIVERGED,   /* Only a stream with a new id can serve replicas here. */
};

enum { STREAM_MARKS = 16, STREAM_NEEDS = 32 };

struct stream_mark {
    uint64_t index;
    uint64_t offset;
};

struct replication_stream {
    enum stream_state state;
    uint64_t generation; /* changes when earlier offsets become invalid */
    struct source source;
    uint64_t source_digest;
    uint64_t index; /* of the last entry that was observed */
    struct backlog backlog;
    uint64_t needed_offset; /* Replicas have yet to get the bytes from here on; UINT64_MAX: none */
    struct stream_mark marks[STREAM_MARKS]; /* the newest first */
    /* For each bit of dump/needs.h, the offset after the last write with that need, or 0. */
    uint64_t need_ends[STREAM_NEEDS];

    struct caller caller; /* for CHECKPOINT and STOP */
    bool is_submitting;
    uint64_t submit_ms; /* when the next of these is due */
};

void replication_stream_init(struct front *front);
void replication_stream_done(struct front *front);

/* Logs checkpoints, and ends a stream that nobody uses. Call it once a turn. */
void replication_stream_step(struct front *front);

/* Whether a checkpoint will soon tell this server its offset. */
bool replication_stream_awaits_checkpoint(struct front *front);

/* Whether a replica that has a stream up to this offset can get the rest from the backlog. */
bool replication_stream_continues(const struct front *front, const char *id, uint64_t offset);

/* Returns what a replica needs to execute the stream from this offset on. */
uint32_t replication_stream_needs(const struct front *front, uint64_t offset);

/* backlog_size returns the bytes that the backlog retains for replicas that may reconnect.
 * backlog_size_max returns its limit for connected replicas, not counting one large write. */
uint64_t backlog_size(const struct front *front);
uint64_t backlog_size_max(const struct front *front);

/* Writes a random replication id. */
void replication_id_choose(struct front *front, char ret_id[SOURCE_ID_SIZE + 1]);

/* Submits KV.SOURCE with these arguments, which end with NULL. */
void source_submit(struct request request, const char *const words[]);

#endif
