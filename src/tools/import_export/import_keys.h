/*
 * Sends the keys of a file to the cluster, pipelined, and counts the results.
 *
 * Each key is sent as a KV.LOAD call (types/dump/load.h), small ones in batches, in the client's
 * session, so it is created exactly once, even across a failover. A value that is too large for one
 * call is assembled under a temporary key and then renamed, so no client sees a partial value. The
 * temporary key is deleted if the value stays incomplete. If the import is killed or the cluster
 * does not reply, that key expires a few seconds after the request timeout.
 */
#ifndef TOOLS_IMPORT_EXPORT_IMPORT_KEYS_H
#define TOOLS_IMPORT_EXPORT_IMPORT_KEYS_H

#include "client/client.h"
#include "store/encoding/losses.h"
#include "tools/import_export/load_window.h"
#include "tools/indexes/index_commands.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"

/* The result of importing a key. */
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

struct hashing;
struct import_slot;
struct importing;

struct import_keys {
    struct kvapp_client *client;
    bool replaces;
    bool is_sorted; /* Keys arrive sorted, so only one batch is collected. */
    /* If not 0, the next key is written only if the existing key has this modify revision, and
     * otherwise counts as IMPORT_EXISTS. */
    uint64_t expected_revision;
    /* If not 0, the key must also have no tombstone after this revision. */
    uint64_t seen_revision;
    uint32_t timeout_ms; /* of each request */
    uint64_t now_ms;
    struct importing *importing; /* the value that is being read; NULL: none */
    struct buf spare;            /* memory for the next value's arguments */
    uint64_t counts[IMPORT_RESULTS];
    uint64_t kinds[RDB_KINDS]; /* how many keys of each type were imported */
    struct losses *losses;     /* gets rounded numbers, and existing keys that differ; or NULL */
    /* Called for each skipped key. `detail` is its size, its type or the cluster's error. With
     * IMPORT_FAILED, the key was collected and never sent. */
    void (*left_out)(struct import_keys *keys, enum import_result result, const struct rdb_key *key,
                     const char *detail);
    /* Called several times per second while waiting for the cluster. */
    void (*waiting)(struct import_keys *keys);

    uint32_t shard_count; /* 0: The cluster has no shards. */

    /* Keys that are not sent yet: import_batches.c. */
    struct load_window window;
    struct load_window retries;
    size_t singles_left; /* to send before the next batch */

    /* Requests in flight. A batch counts once for each key. */
    struct import_slot *free; /* unused slots */
    size_t in_flight;
    size_t bytes_in_flight;
    uint64_t answers;     /* replies received */
    bool answers_missing; /* The cluster may have more keys than `counts` says. */

    uint64_t give_up_ns;    /* when aborting, the deadline for pending replies; 0: none */
    struct buf left_behind; /* the temporary key of a large value, if it could not be deleted, */
    unsigned left_in;       /* and its database */

    char refusal[256]; /* the cluster's last error reply */
    bool has_failed;
    char error[1024];
};

static inline bool import_may_overwrite(const struct import_keys *keys)
{
    return keys->replaces || keys->expected_revision != 0;
}

static inline bool import_has_guard(const struct import_keys *keys)
{
    return keys->expected_revision != 0 || keys->seen_revision != 0;
}

/* Reads the value of a key and begins to create the key. Returns false after an error, either of
 * the input or in keys->error. */
bool import_key(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key);

/* Keeps the temporary key of a large value from expiring. Call it often while input is awaited. */
void import_renew(struct import_keys *keys);

/* Skips a key: counts and reports it, and reads past its value. */
bool import_leave_out(struct import_keys *keys, struct rdb_input *input, const struct rdb_key *key,
                      enum import_result result, const char *detail);

/* Waits for all pending replies. After an error, waits only briefly and returns false. */
bool import_finish(struct import_keys *keys);

/* Calls keys->waiting, and returns whether Ctrl-C was pressed. */
bool import_is_interrupted(struct import_keys *keys);

/* The callback for kvapp_client_interrupt_when; `keys` is the struct import_keys. Returns true a
 * few seconds after Ctrl-C or an error. */
bool import_gives_up(void *keys);

void import_keys_done(struct import_keys *keys);

/* ---- for import_batches.c ---- */

/* Waits until another request may be sent. Returns false after an error. */
bool import_wait_for_room(struct import_keys *keys);

/* Sends one call without waiting for its reply. Returns false after an error. */
bool import_submit(struct import_keys *keys, const struct import_load *load);

struct command import_load_command(struct slice arguments, unsigned database);

/* Appends a guard that skips the next `count` commands unless the conditions hold. */
void import_put_guard(const struct import_load *load, int64_t count, struct buf *commands);

void import_count(struct import_keys *keys, enum import_result result, enum rdb_kind kind);

/* ---- import_batches.c ---- */

/* Collects the call for a batch, or sends it. Returns false after an error. */
bool import_queue(struct import_keys *keys, const struct import_load *load);

/* Sends what has been collected, without waiting for the replies. Returns false after an error. */
bool import_flush(struct import_keys *keys);

/* ---- import_existing.c ---- */

/* Reads the cluster's key without waiting, and adds it to keys->losses if it differs from the
 * file's, whose value `hashing` has summed. import_finish waits for that. */
void import_compare_existing(struct import_keys *keys, const struct rdb_key *key,
                             const struct hashing *hashing);

/* ---- import_requests.c ---- */

/* Sends a command, waits for its reply, and returns the status. */
int import_send(struct import_keys *keys, const struct command *command,
                struct kvapp_reply *ret_reply);

/* Interprets the reply to a call, and records an error. */
enum import_result import_result_of(struct import_keys *keys, const struct kvapp_reply *reply);

/* Sends a call whose arguments are sized words, and waits for its reply, whose data is valid until
 * the next call. After IMPORT_REFUSED, keys->refusal says why. */
enum import_result import_call(struct import_keys *keys, const char *name, struct slice arguments,
                               struct kvapp_reply *ret_reply);

/* Records the first error, and returns false. */
bool import_fail(struct import_keys *keys, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same for the status of a request. */
bool import_fail_request(struct import_keys *keys, int status);

/* ---- shards ---- */

/* What an import does differently with shards. The client library routes the keys themselves. */

/* Appends the name of the temporary key for a large value. It begins like `key`, for the
 * user's key patterns, and has its slot even without shards, because a split may come before the
 * rename. Returns false if the import has failed. */
bool import_name_unfinished(struct import_keys *keys, struct slice key, struct buf *out);

/* Calls `step` with keys->client set to each shard's client, or just once for a cluster without
 * shards or for the option --shard. Stops at the first refusal or failure, and returns it. The
 * result is IMPORT_EXISTS only if it was that for every shard. */
enum import_result import_in_each_shard(struct import_keys *keys,
                                        enum import_result (*step)(struct import_keys *keys,
                                                                   const void *context),
                                        const void *context);

/* ---- import_definitions.c ---- */

/* Loads a library, as library_load has returned it, into every shard. An existing library is
 * replaced only with keys->replaces. Otherwise it is added to keys->losses if it differs. After
 * IMPORT_REFUSED, keys->refusal says why. */
enum import_result import_function(struct import_keys *keys, struct slice library);

/* The same for one command of the file's list of indexes. */
enum import_result import_index(struct import_keys *keys, const struct index_command *command);

#endif
