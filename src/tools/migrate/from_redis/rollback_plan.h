/*
 * Decides what a rollback does with each user at one primary of the source. Changes nothing.
 *
 * The source receives the changes made in the cluster since the cut-over, found by comparing with
 * the baseline (user_records.h). Unchanged users are left as they are at the source, so the
 * source's `default` user is preserved even if the cluster never enabled its own. Without a
 * baseline, every user that differs is copied, but no user that may belong to the source is deleted
 * or disabled.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_ROLLBACK_PLAN_H
#define TOOLS_MIGRATE_FROM_REDIS_ROLLBACK_PLAN_H

#include "tools/migrate/from_redis/source.h"
#include "tools/migrate/from_redis/user_records.h"

struct cluster_users {
    struct user_table listed; /* by ACL LIST; empty if the cluster refuses that */
    struct user_table given;  /* by KV.USERS, whose rules name only the commands that were typed */
    struct user_table digests;
    struct user_records baseline;
};

/* Errors are in target->channel.error. Call cluster_users_done even after a failure. */
bool cluster_users_read(struct cluster_users *users, struct target *target);
void cluster_users_done(struct cluster_users *users);

enum user_action {
    ACTION_KEEP,   /* The source's user stays as it is. */
    ACTION_RECORD, /* The source has the cluster's change already, but the baseline does not. */
    ACTION_CREATE,
    ACTION_UPDATE,
    ACTION_DELETE,
};

struct user_step {
    const char *name;
    enum user_action action;
    struct buf rules; /* to create or update it with */
    struct buf note;  /* a remaining difference; printed after "the user NAME" */
    bool is_loss;
};

struct rollback_plan {
    struct user_table names;
    struct user_step *steps; /* one for each name */
};

/* Prints the reason on failure. Call rollback_plan_done even after a failure. */
bool rollback_plan_make(struct rollback_plan *plan, const struct cluster_users *users,
                        struct source *source, struct shard *shard);
void rollback_plan_done(struct rollback_plan *plan);

/* ---- rollback_users.c ---- */

enum rollback_users_mode {
    USERS_CHECK,       /* Changes nothing. */
    USERS_ALL_OR_NONE, /* Changes nothing if there is a loss that nobody has accepted. */
    USERS_BEST_EFFORT,
    USERS_REPORT_ONLY, /* The source accepts writes already, so its users may be the newer ones. */
};

/* Adds the users that cannot be copied to source->unstored. Prints any other failure. */
bool rollback_users(struct source *source, enum rollback_users_mode mode);

#endif
