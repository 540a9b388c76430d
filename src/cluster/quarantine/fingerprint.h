/*
 * A fingerprint identifies a request across retries. It leaves out what a retry may change: the
 * session, random numbers, times, upload ids, and the other commands of a pipeline.
 *
 * None of these functions allocates, so a signal handler may call them.
 */
#ifndef CLUSTER_QUARANTINE_FINGERPRINT_H
#define CLUSTER_QUARANTINE_FINGERPRINT_H

#include "base/pause.h"
#include "store/encoding/command.h"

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
