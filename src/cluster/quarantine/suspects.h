/*
 * The requests that have crashed a server, by their fingerprints. All servers refuse them for a
 * while, because clients retry when their connection breaks. Times are those of the wall clock,
 * since the table outlives the process.
 */
#ifndef CLUSTER_QUARANTINE_SUSPECTS_H
#define CLUSTER_QUARANTINE_SUSPECTS_H

#include "cluster/quarantine/fingerprint.h"
#include "wire/peer_frames/quarantine.h"

enum { SUSPECT_MINUTES = 15, SUSPECT_MS = SUSPECT_MINUTES * 60 * 1000 };

struct suspects {
    uint32_t count;
    struct suspect {
        uint64_t fingerprint;
        uint64_t until_ms;
    } at[SUSPECTS_MAX];
};

/* Adds a fingerprint or extends its time. A full table drops the one that expires first. Ignores
 * the fingerprint 0. */
void suspects_add(struct suspects *suspects, uint64_t fingerprint, uint64_t until_ms);
void suspects_remove(struct suspects *suspects, uint64_t fingerprint);
void suspects_expire(struct suspects *suspects, uint64_t now_ms);

bool suspects_have(const struct suspects *suspects, uint64_t fingerprint);
/* Returns the suspect that matches the encoded command, or one in its batch; 0: none. */
uint64_t suspects_match(const struct suspects *suspects, struct slice command);

/* Copies the suspects to a report, and adds those of another server's report. */
void suspects_report(const struct suspects *suspects, uint64_t now_ms,
                     struct quarantine_report *report);
void suspects_learn(struct suspects *suspects, uint64_t now_ms,
                    const struct quarantine_report *report);

#endif
