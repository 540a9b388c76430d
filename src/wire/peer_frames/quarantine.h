/*
 * The log entries and the peer message of the quarantine (cluster/quarantine/README.md). The byte
 * formats are in quarantine.c.
 */
#ifndef WIRE_PEER_FRAMES_QUARANTINE_H
#define WIRE_PEER_FRAMES_QUARANTINE_H

#include "wire/native_frames/frame.h"

enum { DECISION_RANGES_MAX = 32, SUSPECTS_MAX = 32 };

enum decision_kind {
    DECISION_HOLD = 0,    /* No server applies the entry until one of the other two is committed. */
    DECISION_VOID = 1,    /* The commands in the ranges are never executed. */
    DECISION_RELEASE = 2, /* The entry is applied after all. */
    DECISION_KINDS,
};

struct index_range {
    uint64_t first;
    uint64_t last; /* inclusive */
};

/* The payload of an ENTRY_DECISION. It concerns the entry ranges[0].first. */
struct decision {
    enum decision_kind kind;
    size_t range_count;                             /* at least 1 */
    struct index_range ranges[DECISION_RANGES_MAX]; /* ascending and disjoint */
};

void decision_encode(const struct decision *decision, struct buf *out);
/* `index` is that of the decision's own entry, which all ranges must precede. Returns 0 or
 * KV_ERR_MALFORMED. */
int decision_decode(struct slice payload, uint64_t index, struct decision *ret_decision);

/* Returns "hold", "void" or "release". */
const char *decision_name(enum decision_kind kind);

/* Why a server's finished_index may be lower than the newest entry that a client has seen. */
enum doubt {
    DOUBT_OWN = 1 << 0,     /* Its crash record was lost, for example by a reboot. */
    DOUBT_REMOVED = 1 << 1, /* A server that was just removed may have applied more. */
    DOUBTS_ALL = DOUBT_OWN | DOUBT_REMOVED,
};

/* What a server tells all others while an entry is held or a request is refused. */
struct quarantine_report {
    uint64_t held_index;     /* the entry that it cannot apply; 0: none */
    uint64_t applied_index;  /* of its present state */
    uint64_t finished_index; /* the highest entry that any of its processes has applied */
    uint64_t hold_index;     /* a HOLD that is durable in its log and committed, and which it obeys;
                                0: none, or it is still in the middle of the held entry */
    uint32_t doubts;         /* bits of enum doubt */
    bool wants_snapshot;     /* A snapshot that covers held_index would help. */
    size_t suspect_count;
    struct reported_suspect {
        uint64_t fingerprint;
        uint32_t left_ms; /* for how long the request is still refused; 0 (level 9): cleared */
    } suspects[SUSPECTS_MAX];
};

enum { QUARANTINE_REPORT_SIZE_MAX = FRAME_HEADER_SIZE + 44 + 12 * SUSPECTS_MAX };

void quarantine_report_encode(const struct quarantine_report *report, struct buf *out);
int quarantine_report_decode(struct slice payload, struct quarantine_report *ret_report);

#endif
