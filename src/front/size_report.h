/*
 * The part of the activity report that says what fills the memory: the largest keys, prefixes and
 * types. A request starts a pass over all keyspaces, and gets the results of the last pass, or what
 * the first pass has found so far.
 *
 * All users share the passes. Results are kept for each keyspace, so that nothing in a response
 * depends on the keyspaces that its user may not enter.
 */
#ifndef FRONT_SIZE_REPORT_H
#define FRONT_SIZE_REPORT_H

#include "protocol/native/activity.h"
#include "state/machine/memory_scan.h"

struct front;

/* A zeroed struct is idle, and has no results. */
struct size_report {
    struct {
        bool is_known;
        uint64_t visited;
        struct buf entries; /* encoded */
    } results[KEYSPACES];
    struct memory_scan *scan; /* NULL between passes */
    uint64_t due_us;          /* of the next step, or the earliest start of the next pass */
    uint64_t client_bytes;    /* that the client port had received at the last step */
};

void size_report_done(struct size_report *report);

/* Adds the entries and key counts of these keyspaces (bits) to a response. Starts a pass if one is
 * due. */
void size_report_put(struct size_report *report, struct front *front, uint32_t keyspaces,
                     struct activity_response *response, struct buf *entries);

void size_report_step(struct size_report *report, struct front *front);
/* Returns when the next step is due, or UINT64_MAX. */
uint64_t size_report_next_us(const struct size_report *report);

#endif
