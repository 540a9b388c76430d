/*
 * Decides what a rollback does with each user at one primary of the source. Changes nothing.
 *
 * The source gets what has changed in the cluster since the cut-over, which the baseline tells
 * (user_records.h). A user that is unchanged stays as the source has it, so the source's `default`
 * user survives a cluster that never enabled its own. Without a baseline, the source gets every
 * user that differs, but nothing that may be its own is deleted or disabled.
 */
#ifndef TOOLS_MIGRATE_REDIS_ROLLBACK_PLAN_H
#define TOOLS_MIGRATE_REDIS_ROLLBACK_PLAN_H

#include "tools/migrate/redis/source.h"
#include "tools/migrate/redis/user_records.h"

struct cluster_users {
    struct user_table listed; /* by ACL LIST; empty if the cluster refuses that */
    struct user_table given;  /* by KV.USERS, whose rules name no commands that nobody has typed */
    struct user_table digests;
    struct user_records baseline;
};

/* Leaves errors in the target. Call cluster_users_done after a failure, too. */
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
    struct buf note;  /* a difference that remains; continues "the user NAME" */
    bool needs_force;
};

struct rollback_plan {
    struct user_table names;
    struct user_step *steps; /* one for each name */
};

/* Prints why it fails. Call rollback_plan_done after a failure, too. */
bool rollback_plan_make(struct rollback_plan *plan, const struct cluster_users *users,
                        struct source *source, struct shard *shard);
void rollback_plan_done(struct rollback_plan *plan);

#endif
