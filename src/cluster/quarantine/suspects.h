/*
 * The requests that have crashed a server, by their fingerprints. All servers refuse them for a
 * while, because clients retry when their connection breaks. Times are those of the wall clock,
 * since the table outlives the process.
 */
#ifndef CLUSTER_QUARANTINE_SUSPECTS_H
#define CLUSTER_QUARANTINE_SUSPECTS_H

#include "base/pause.h"
#include "store/encoding/command.h"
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

/* ---- fingerprint.c ---- */

/*
 * A fingerprint identifies a request across retries. It leaves out what a retry may change: the
 * session, random numbers, times, upload ids, and the other commands of a pipeline.
 *
 * None of these functions allocates, so a signal handler may call them.
 */

enum { LABEL_NAME_SIZE = 32, LABEL_KEY_SIZE = 64, LABEL_TEXT_SIZE = 112 };

/* A human-readable name for a request. A zeroed label is empty. */
struct label {
    char name[LABEL_NAME_SIZE];
    char key[LABEL_KEY_SIZE]; /* truncated; unprintable bytes are '?' */
};

/* These never return 0. */
uint64_t fingerprint_command(const struct command *command);
uint64_t fingerprint_words(const struct raw_request *words);

/* A batch with a single command gets the label of that command. */
struct label label_of_command(const struct command *command);
struct label label_of_words(const struct raw_request *words);

/* Writes `hset on key "user:1"`, and returns `ret_text`. */
const char *label_text(const struct label *label, char ret_text[LABEL_TEXT_SIZE]);

#endif
