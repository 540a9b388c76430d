/*
 * Applies commands to the cluster exactly once, in pipelined transactions:
 *
 *     MULTI │ KV.FOLLOW AT link epoch previous next │ [KV.FOLLOW NOTE] │ commands │ EXEC
 *
 * A transaction is kept until its reply arrives. After a failover, the link's position tells which
 * ones were applied, and the rest are sent again. So a transaction must either change the
 * position, or be idempotent.
 *
 * With shards, the applier has a *lane* to each. It divides the commands by their keys, and every
 * shard gets its part of each transaction, even an empty one. Each shard stores its own position,
 * and a transaction counts as committed when all have it.
 */
#ifndef TOOLS_MIGRATE_APPLIER_H
#define TOOLS_MIGRATE_APPLIER_H

#include "tools/migrate/migrate.h"

#include <stdatomic.h>

/* Why following has ended. If links end for different reasons, the last one in this list takes
 * precedence. */
enum link_end {
    LINK_RUNS,
    LINK_INTERRUPTED, /* by Ctrl-C, or because another link has ended */
    LINK_NEW_LAYOUT,  /* Either side was split, so all links must start again. */
    LINK_REMOVED,     /* by a cut-over */
    LINK_TAKEN_OVER,  /* by another kvapp migrate */
    LINK_FAILED,      /* The reason was printed. */
};

enum {
    APPLIER_WINDOW = 16,
    APPLIER_WORK_MAX = 256, /* The commands of a transaction share one limit on work. */
    APPLIER_COSTLY_WORK = APPLIER_WORK_MAX / 16,
};

/* A link as one shard has it. */
struct link_part {
    uint64_t epoch; /* 0: The shard has no such link. */
    char position[LINK_TEXT_SIZE];
};

struct lane {
    struct target *target;
    const uint64_t *epoch;
    bool is_removed;    /* A cut-over has reached this shard, but not yet all others. */
    bool was_misrouted; /* The shard has refused a key of the first transaction as foreign. */
    char committed[LINK_TEXT_SIZE];

    /* Its part of the transaction that is being sent. */
    struct buf commands;
    size_t count;

    /* Transactions in flight, in a ring. */
    struct flight {
        struct buf request;
        size_t count; /* of commands, with MULTI and EXEC */
        char position[LINK_TEXT_SIZE];
    } flights[APPLIER_WINDOW];
    size_t first;
    size_t flight_count;
    size_t flight_size; /* bytes of all requests */
    size_t reply_count; /* replies received for the first transaction */
    uint64_t progress_us;
};

struct applier {
    struct target *target; /* of the first lane */
    const struct source_link *link;
    const atomic_bool *stops; /* NULL: only Ctrl-C interrupts */
    bool gives_up;            /* An outage of the cluster ends the link after the timeout. */
    bool must_finish;         /* Ctrl-C and `stops` wait, because keys are being replaced. */
    /* If set, gets the submitted transactions instead of the cluster. */
    bool (*divert)(struct applier *applier, const char *position);
    enum link_end end;
    char committed[LINK_TEXT_SIZE]; /* the position */
    char changed[LINK_TEXT_SIZE];   /* No transaction after this position has had commands. */
    const char *phase;              /* for the next note; NULL: no notes */
    uint64_t lag;
    const struct layout *layout; /* NULL: The only lane gets all commands. */
    unsigned skipped;            /* the shards that have the next transaction already */
    unsigned flushed;            /* the shards that a flush of database 0 concerns */

    /* The transaction that is being built. */
    struct buf commands;
    size_t count;
    size_t select_count;
    size_t work; /* The caller adds the share of each command that may take long. */
    uint64_t database;

    struct lane *lanes;
    size_t lane_count;
    /* The positions of the transactions that some lane has in flight, in a ring. */
    char positions[APPLIER_WINDOW][LINK_TEXT_SIZE];
    size_t first;
    size_t flight_count;
    struct buf words;
    uint64_t noted_us;
    const char *noted_phase; /* "": none */
    uint32_t timeout_ms;
};

void applier_init(struct applier *applier, struct target *target, const struct source_link *link);
/* With a lane for each shard whose part has an epoch. The link's position is the lowest one. */
void applier_init_shards(struct applier *applier, struct migration *migration,
                         const struct source_link *link, const struct link_part *parts);
void applier_done(struct applier *applier);

/* For an applier with one lane and nothing in flight, whose link was loaded again. */
void applier_reload(struct applier *applier);

/* Whether the key's shard will get the next transaction. */
bool applier_wants(const struct applier *applier, uint64_t database, struct slice key);

static inline struct lane *applier_lanes_end(const struct applier *applier)
{
    return applier->lanes + applier->lane_count;
}

static inline bool applier_is_in(const struct applier *applier, const char *phase)
{
    return applier->phase != NULL && strcmp(applier->phase, phase) == 0;
}

/* Whether Ctrl-C or `stops` asks the link to end. */
bool applier_is_stopping(const struct applier *applier);

/* Sets `must_finish`. While it is set, Ctrl-C does not end a wait for the cluster either. */
void applier_set_must_finish(struct applier *applier, bool must_finish);

/* Both add a command, which the caller appends to the returned buffer. Use applier_add_in for
 * commands on Redis keys. */
struct buf *applier_add(struct applier *applier);
struct buf *applier_add_in(struct applier *applier, uint64_t database);

/* Drops the commands that have not been submitted. */
void applier_discard(struct applier *applier);

/* Whether the transaction should be submitted before more commands are added. */
bool applier_is_full(const struct applier *applier);

/* The functions below return false once `end` is set. */

/* Sends the transaction. Waits while the window is full. */
bool applier_submit(struct applier *applier, const char *position);
/* Handles the replies that have arrived, and sends a note if one is due. */
bool applier_poll(struct applier *applier);
/* Runs the io for a short time. */
bool applier_sleep(struct applier *applier, uint32_t ms);
/* Waits until all submitted transactions are committed. */
bool applier_drain(struct applier *applier);

/* Sends KV.FOLLOW `action` with the link's name and epoch, and two more words, to a drained lane.
 * The request must be safe to repeat. The reply has the type 0 if the shard has removed the link.
 */
bool applier_call(struct applier *applier, struct lane *lane, const char *action,
                  const struct slice words[static 2], struct response *ret_reply);

/* Both set `end` and return false. */
bool applier_end(struct applier *applier, enum link_end end);
bool applier_fail(struct applier *applier, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
