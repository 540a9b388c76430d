/*
 * The part of the activity report that breaks down memory usage: the largest keys, prefixes and
 * types. A request starts a pass over all keyspaces, and gets the results of the last pass, or what
 * the first pass has found so far.
 *
 * All users share the passes. Results are kept for each keyspace, so that a response reveals
 * nothing about the keyspaces that its user may not access, except which are in use. INFO reveals
 * that too.
 */
#ifndef SERVER_CONNECTIONS_SIZE_REPORT_H
#define SERVER_CONNECTIONS_SIZE_REPORT_H

#include "io/io.h"
#include "server/connections/scan_pace.h"
#include "store/kv/memory_scan.h"
#include "wire/native_frames/activity.h"

struct size_report {
    struct front *front;
    struct io_timer timer; /* for the next step, because the turn's own timer is too coarse */
    struct {
        bool is_known;
        uint64_t visited;
        struct buf entries; /* encoded */
    } results[KEYSPACES];
    struct memory_scan *scan; /* NULL between passes */
    uint64_t due_us;          /* of the next step, or the earliest start of the next pass */
    struct scan_pace pace;
};

/* `report` must be zeroed. */
void size_report_init(struct size_report *report, struct front *front);
void size_report_done(struct size_report *report);

/* Adds the entries and key counts of these keyspaces (bits) to a response. Starts a pass if one is
 * due. */
void size_report_put(struct size_report *report, uint32_t keyspaces,
                     struct activity_response *response, struct buf *entries);

/* Discards all results, and starts a new pass that sees the writes acknowledged so far. */
void size_report_restart(struct size_report *report);

/* Call it in each turn. */
void size_report_step(struct size_report *report);

#endif
