/*
 * Sends the keys of a file to the cluster, many at a time, and counts what becomes of them.
 *
 * A key becomes a call of KV.LOAD (state/commands/dump/load.h), with the session of the client: so
 * it is created once, even if the leader changes. A value that is larger than one call is first put
 * together under another key, which then gets the right name. So nobody reads a part of it. The
 * other key is deleted if the value stays incomplete. If the import is killed, or the cluster does
 * not answer, that key expires a few seconds after the timeout of a request.
 */
#ifndef TOOLS_TRANSFER_IMPORT_KEYS_H
#define TOOLS_TRANSFER_IMPORT_KEYS_H

#include "client/client.h"
#include "state/commands/dump/load.h"
#include "state/rdb/file.h"

/* What became of a key. */
enum import_result {
    IMPORT_DONE,
    IMPORT_EXPIRED,
    IMPORT_EXISTS,
    IMPORT_VALUE_TOO_LARGE,
    IMPORT_KEY_TOO_LARGE,
    IMPORT_MODULE,
    IMPORT_FOREIGN,
    IMPORT_REFUSED,
    IMPORT_DATABASE,
    IMPORT_NO_ELEMENTS,
    IMPORT_RESULTS,
    IMPORT_FAILED = IMPORT_RESULTS, /* is not counted: keys->error says why */
};

struct import_slot;
struct importing;

struct import_keys {
    struct kvapp_client *client;
    bool replaces;
    uint64_t expected_revision; /* if not 0, the next key replaces one with this modify revision,
                                   and otherwise counts as IMPORT_EXISTS */
    uint32_t timeout_ms;        /* of each request */
    uint64_t now_ms;
    struct importing *importing; /* the value that is being read; NULL: none */
    uint64_t counts[IMPORT_RESULTS];
    uint64_t kinds[RDB_KINDS]; /* how many keys of each type were imported */
    /* Tells that a key was left out. `detail` is its size, its type or the cluster's error. */
    void (*left_out)(struct import_keys *keys, enum import_result result, const struct rdb_key *key,
                     const char *detail);
    /* Is called several times a second while the cluster has not answered. */
    void (*waiting)(struct import_keys *keys);

    /* Requests in flight. */
    struct import_slot *free; /* those that wait for a key */
    size_t in_flight;
    size_t bytes_in_flight;
    uint64_t answers;     /* how many requests were answered */
    bool answers_missing; /* The cluster may have more keys than `counts` says. */

    uint64_t give_up_ns;    /* The import ends early, and waits for answers until then; 0: not. */
    struct buf left_behind; /* the other key of a large value, if it could not be deleted, */
    unsigned left_in;       /* and its database */

    char refusal[256]; /* the error that the cluster has answered last */
    bool has_failed;
    char error[1024];
};

/* Reads the value of a key and begins to create the key. Returns false after an error, either of
 * the input or in keys->error. */
bool import_key(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key);

/* Keeps the temporary key of a large value from expiring. Call it often while input is awaited. */
void import_renew(struct import_keys *keys);

/* Reads the value of a key that is left out. */
bool import_leave_out(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key,
                      enum import_result result, const char *detail);

/* Loads a library of functions, unless it exists and must stay. After IMPORT_REFUSED,
 * keys->refusal says why. */
enum import_result import_function(struct import_keys *keys, struct slice library);

/* Waits until all keys are there. Returns false after an error: then it waits only for answers that
 * come soon. */
bool import_finish(struct import_keys *keys);

/* Shows that the import waits, and returns whether Ctrl-C was pressed. */
bool import_is_interrupted(struct import_keys *keys);

/* Whether a call should stop waiting, some seconds after Ctrl-C or an error. For
 * kvapp_client_interrupt_when, with the import_keys. */
bool import_gives_up(void *keys);

/* Returns the milliseconds since 1970. */
uint64_t import_wall_ms(void);

/* Notes an error, unless there was one before, and returns false. */
bool import_fail(struct import_keys *keys, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void import_keys_done(struct import_keys *keys);

#endif
