/*
 * A Redis transaction that is collected in the client and sent at EXEC, in one of two ways:
 *
 *     transaction_execute    as a native batch in a session, which is retried and applied once
 *     redis_link_transact    as MULTI ... EXEC, for all other transactions; never retried
 *
 * Watched keys are sent with their revisions, so a WATCH survives reconnects and failovers.
 */
#ifndef TOOLS_CONNECTION_TRANSACTION_H
#define TOOLS_CONNECTION_TRANSACTION_H

#include "base/bytes.h"
#include "kvapp/client.h"

struct redis_link;

/* All zero: empty. */
struct transaction {
    struct buf watched;  /* for each key: database u8 │ revision u64 │ key sized */
    struct buf commands; /* for each: database u8 │ count u32 │ count × word sized */
    size_t watched_count;
    size_t count;
    uint8_t database; /* selected at MULTI; a SELECT is queued with its new database */
};

struct watched_revision {
    uint8_t database;
    uint64_t revision; /* 0: the key does not exist */
    struct slice key;
};

struct queued_command {
    uint8_t database;
    const struct slice *words;
    size_t count;
};

static inline void transaction_add(struct transaction *transaction, struct queued_command command)
{
    buf_put_u8(&transaction->commands, command.database);
    buf_put_u32(&transaction->commands, (uint32_t)command.count);
    for (size_t i = 0; i < command.count; i++) {
        buf_put_sized(&transaction->commands, command.words[i]);
    }
    transaction->count++;
}

static inline void transaction_done(struct transaction *transaction)
{
    buf_done(&transaction->watched);
    buf_done(&transaction->commands);
    *transaction = (struct transaction){0};
}

/* These read `watched` and `commands`. The array of words is valid until `scratch` is used again.
 */
struct watched_revision transaction_next_watched(struct reader *reader);
struct queued_command transaction_next_command(struct reader *reader, struct buf *scratch);

/* Reads the key's revision and adds it. Needs the permission for WATCH. Returns 0 or an error. */
int transaction_watch(struct transaction *transaction, struct kvapp_client *client,
                      uint8_t database, struct slice key);

/*
 * Both return 0 with an array of the commands' results, in the form of kvapp_call; or
 *
 *     KV_ERR_CONDITION         a watched key has changed
 *     KV_ERR_RESULT_GONE       applied, but the results were lost
 *     KV_ERR_OUTCOME_UNKNOWN   applied completely or not at all
 *     KV_ERR_COMMAND_UNKNOWN   from transaction_execute: use redis_link_transact instead
 *
 * After any error other than KV_ERR_RESULT_GONE and KV_ERR_OUTCOME_UNKNOWN, nothing was applied.
 */
int transaction_execute(const struct transaction *transaction, struct kvapp_client *client,
                        struct kvapp_reply *ret_reply);
int redis_link_transact(struct redis_link *link, const struct transaction *transaction,
                        struct kvapp_reply *ret_reply);

#endif
