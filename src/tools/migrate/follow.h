/*
 * The first half of a migration, for every kind of source. hand_over.h has the second half.
 *
 *     connecting ─► copying ─► following
 *       ▲  │ resumes │           ▲  │
 *       │  └─────────┼───────────┘  │
 *       └────────────┴──────────────┘ a lost connection; see retry_pause_ms
 *
 * A source only provides the steps. The safety checks and phase reports are part of the transitions
 * in follow.c, so that no source can omit them.
 */
#ifndef TOOLS_MIGRATE_FOLLOW_H
#define TOOLS_MIGRATE_FOLLOW_H

#include "tools/common/spool.h"
#include "tools/migrate/applier.h"

struct link_follower;

enum source_offer {
    OFFER_NOTHING, /* The source is unreachable, or the link has ended. */
    OFFER_CHANGES, /* It can resume at the committed position. */
    OFFER_COPY,
    OFFER_LOST_COPY, /* It may have begun a copy before the connection was lost. */
};

struct follow_steps {
    /* Connects, and checks the preconditions again. Nothing is in flight. */
    enum source_offer (*connect)(struct link_follower *follower);
    /* Checks that the source has not gone back in time, before a new copy replaces the cluster's
     * keys. If it may have, ends the link with follow_refuse_rewind. */
    bool (*check_history)(struct link_follower *follower);
    /* Submits all data with partial positions, and counts the keys. The transactions may be staged
     * in a file, so the applier's committed position may not advance. */
    bool (*copy)(struct link_follower *follower, char ret_position[LINK_TEXT_SIZE]);
    /* Submits changes until the connection is lost or the link ends. */
    void (*stream)(struct link_follower *follower);
    /* Returns why the last step ended, or NULL if the step has already printed the reason. */
    const char *(*problem)(struct link_follower *follower);
    /* Deletes the link's keys in the shards that it may not flush. It may be NULL. */
    bool (*sweep)(struct link_follower *follower);
};

/* A source embeds this struct, initializes the applier, and sets the fields up to `may_replace`. */
struct link_follower {
    struct applier applier;
    const struct follow_steps *steps;
    const char *name;           /* for messages */
    const char *nothing_copied; /* a partial position */
    bool is_secondary;          /* Another link brings the functions and indexes. */
    bool may_replace;           /* The cluster has no keys that must be kept. */

    uint64_t key_count; /* set by the steps */

    struct spool staged;
};

/* Whether an existing link can continue. If not, prints why. */
bool follow_check_link(const struct source_link *link);

/* Connects, and copies if necessary. Returns whether the source's changes can be applied now. */
bool follow_begin(struct link_follower *follower);

/* Follows, and reconnects, until the link ends. */
enum link_end follow_run(struct link_follower *follower);

/* Ends the link, and prints the evidence and the operator's choices. Returns false. */
bool follow_refuse_rewind(struct link_follower *follower, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns the backoff before the next attempt; `last_ms` is the previous backoff, if any. A copy
 * costs the source a fork or a scan, so the pauses between copies become much longer than those
 * between connections. */
uint32_t retry_pause_ms(uint32_t last_ms, uint64_t followed_us, bool has_copied);

#endif
