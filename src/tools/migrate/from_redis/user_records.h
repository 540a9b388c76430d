/*
 * What a migration remembers about users, so that either direction can tell which side has changed
 * one. Each user has a record (store/records/follow.h):
 *
 *     "user:" NAME    digest in the cluster │ " " │ digest at the source │ [" own" or " separate"]
 *
 * While the cluster follows, the link holds a record for each user that the migration has copied.
 * The cut-over removes the link, so it stores a *baseline*: records of all users, which belong to
 * no link. A rollback compares the users with the baseline and updates it. The next link takes over
 * the records of the copied users, and removes the baseline.
 *
 * Errors are in target->channel.error.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_USER_RECORDS_H
#define TOOLS_MIGRATE_FROM_REDIS_USER_RECORDS_H

#include "tools/migrate/from_redis/acl.h"
#include "tools/migrate/migrate.h"
#include "tools/migrate/target.h"

#define BASELINE ""       /* instead of the name of a link */
#define BEING_CREATED "?" /* instead of the digest in the cluster, until the copy is complete */

enum { DIGEST_SIZE = 24 };

enum user_origin {
    ORIGIN_UNKNOWN,  /* It has no record. */
    ORIGIN_COPIED,   /* One side's user is a copy of the other's. */
    ORIGIN_OWN,      /* The cluster had it before the migration. */
    ORIGIN_SEPARATE, /* The same, and the source had a user of that name with another login. */
};

struct user_record {
    enum user_origin origin;
    char in_cluster[DIGEST_SIZE];
    char at_source[DIGEST_SIZE]; /* empty: unknown */
};

struct user_records {
    struct target *target;
    const char *link;
    struct user_table table;
    bool is_complete;                   /* A cut-over has stored this baseline. */
    char rolled_back[ADDRESS_SIZE_MAX]; /* the source of a later rollback; empty: none */
};

/* Call user_records_done after a failure, too. */
bool user_records_read(struct user_records *records, struct target *target, const char *link);
void user_records_done(struct user_records *records);

/* Returns the record as it was read. */
struct user_record user_records_find(const struct user_records *records, const char *name);

/* Stores a record in the cluster, or removes it if its origin is unknown. */
bool user_records_write(const struct user_records *records, const char *name,
                        const struct user_record *record);

/* Both digests are empty if the user does not exist. `ret_user` gets the reply to ACL GETUSER. */
bool user_digest_in_cluster(struct target *target, const char *name, char ret_digest[DIGEST_SIZE],
                            struct response *ret_user);
void user_digest_of(const struct slice *rules, char ret_digest[DIGEST_SIZE]);

/* Whether the channel logs in as this user. */
bool user_is_login(const struct channel *channel, const char *name);

/* For a cut-over: replaces the baseline. `link` has the records of the copied users. */
bool baseline_store(struct target *target, const char *link, const struct user_table *at_source);

/* For a rollback: notes that the source is responsible for the copied users again. */
bool baseline_note_rollback(struct migration *migration);

/* For a new link: removes the baseline. After a rollback, the link gets the copied users. */
bool baseline_hand_to_link(struct migration *migration, const char *link);

/* ---- user_rules.c ---- */

/* A rule about a command or category that kvapp lacks has no effect there, so it is left out. */
struct adapted_rules {
    struct buf kept;
    struct buf denials;  /* such rules that only deny, outside of selectors; each after a space */
    struct buf dropped;  /* the other such rules, likewise */
    struct buf refusals; /* why the cluster refuses even the kept rules, each reason after "; " */
};

/* Fills a zeroed struct, which the caller must free. Leaves errors in the target's channel. */
bool user_rules_adapt(struct target *target, const char *name, struct slice rules,
                      struct adapted_rules *adapted);
void adapted_rules_done(struct adapted_rules *adapted);

#endif
