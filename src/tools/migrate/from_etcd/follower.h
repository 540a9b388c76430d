/*
 * Replicates an etcd into the cluster's etcd keyspace: first a copy at one revision, then the
 * events of a watch. Each transaction contains only whole revisions, and advances the link's
 * position:
 *
 *     "CLUSTER REVISION"         the cluster has all of etcd up to this revision
 *     "CLUSTER REVISION COUNT"   an incomplete copy, after COUNT transactions
 *
 * CLUSTER is etcd's cluster id, in hexadecimal.
 */
#ifndef TOOLS_MIGRATE_FROM_ETCD_FOLLOWER_H
#define TOOLS_MIGRATE_FROM_ETCD_FOLLOWER_H

#include "tools/migrate/follow.h"
#include "tools/migrate/from_etcd/source.h"
#include "tools/migrate/hand_over.h"

#define TAKEN_OVER_TEXT "a cut-over or another kvapp migrate has taken over"

/* Why a function has returned false, unless the applier's link has ended. */
enum setback {
    SETBACK_AT_SOURCE, /* see source.failure */
    SETBACK_TEMPORARY, /* This and the following values: see `problem`. */
    SETBACK_FINAL,
    SETBACK_PRINTED, /* final, and already printed */
};

struct etcd_follower {
    struct link_follower base;
    struct migration *migration;
    struct etcd_source source;
    struct source_link link;
    char nothing_copied[LINK_TEXT_SIZE];
    enum setback setback;
    char problem[768];

    int64_t revision;    /* the newest revision passed to the applier */
    int64_t compacted;   /* etcd has no history before this revision. */
    uint64_t copy_count; /* transactions of all copies, for their positions */
    struct buf events;   /* the events of revision + 1 that have arrived so far */
    struct buf leases;   /* the last LEASES message; etcd_cut_over frees it */
    uint64_t probed_us;  /* when etcd's revision was last read for the lag */
    uint64_t moved_us;   /* when the watch last delivered an event or was up to date */
    uint64_t shown_us;
};

/* Connects to etcd, and discards the previous connection. */
bool etcd_follower_connect(struct etcd_follower *follower);
void etcd_follower_done(struct etcd_follower *follower);

/* Sets the setback and the problem. Returns false. */
bool etcd_follower_fail(struct etcd_follower *follower, enum setback setback, const char *format,
                        ...) __attribute__((format(printf, 3, 4)));

/* The same with the error of the connection to the cluster. */
bool etcd_follower_lose_target(struct etcd_follower *follower);

/* Prints the last setback, unless it was already printed. Returns false. */
bool etcd_follower_report(struct etcd_follower *follower);

bool etcd_follower_read_keyspace(struct etcd_follower *follower,
                                 struct target_keyspace *ret_keyspace);

/* Loads the link, if there is one, and checks that this etcd may be copied into the cluster. */
bool etcd_follower_check_target(struct etcd_follower *follower);

/* Creates the link, or takes it over. */
bool etcd_follower_start(struct etcd_follower *follower);

/* Copies etcd unless the position is still in its history, and starts the watch. Does not retry. */
bool etcd_follower_resume(struct etcd_follower *follower);

/* Follows until the cluster has etcd's current revision. */
bool etcd_follower_catch_up(struct etcd_follower *follower);

/* Waits until another kvapp migrate process has copied etcd's current revision. */
bool etcd_follower_await(struct etcd_follower *follower);

/* Adds KV.ETCDIMPORT at the current revision to the next transaction. */
void etcd_follower_queue(struct etcd_follower *follower, const char *action, struct slice message);

/* Checks that a USERS message would not lock everyone out of the cluster. */
bool etcd_follower_check_users(struct etcd_follower *follower, struct slice message);

/* Adds etcd's roles and users to the next transaction, and updates their losses. */
bool etcd_follower_queue_users(struct etcd_follower *follower);

/* Warns about each user and role that may differ, since a rollback cannot copy them. */
void etcd_follower_report_users(struct etcd_follower *follower, bool is_cluster_up);

/* Submits the queued transaction, and waits until it is committed. */
bool etcd_follower_commit(struct etcd_follower *follower);

/* Updates and prints the losses of users, and fails if one is not accepted. */
bool etcd_follower_review_users(struct etcd_follower *follower);

/* ---- compare.c ---- */

/* Reports the size of etcd's data, and any problems that would prevent a migration. */
bool etcd_check(struct etcd_follower *follower);

/* Compares all keys at the newest revision that both sides have. */
bool etcd_verify(struct etcd_follower *follower);

/* ---- the cluster's keys ---- */

/* Lists the keys of the cluster's copy of etcd, in order. No transaction may be in flight. */

/* Set the first field, and zero the rest. */
struct copy_scan {
    int64_t revision; /* 0: the newest one, even of an incomplete copy */
    bool has_begun;
    struct buf page;
    struct response rest; /* of the page */
    struct slice cursor;  /* in the page */
    struct slice key;     /* the current one; empty at the end */
    int64_t digest;
};

/* Moves to the first or next key. Returns false after a setback. */
bool copy_scan_next(struct copy_scan *scan, struct etcd_follower *follower);
void copy_scan_done(struct copy_scan *scan);

/* Compares the key of etcd's KeyValue with the current one. The end of a scan sorts last. */
int copy_scan_order(const struct copy_scan *scan, struct slice key_value);

/* ---- cut_over.c ---- */

/* Warns that the cut-over is one-way. Called by --check, and before a cut-over changes anything. */
void etcd_say_one_way(void);

/* The source must be connected. */
bool etcd_cut_over(struct etcd_follower *follower);

/* --roll-back --force: clears the alarms of all cut-overs, and makes the cluster refuse writes. */
bool etcd_roll_back(struct etcd_follower *follower);

/* ---- etcd.c ---- */

/* Returns false after it has printed why. */
bool migrate_etcd(struct migration *migration);

/* Connects to the source, and runs a step such as etcd_follow, which also ends when *stops is set.
 * `stops` may be NULL. Returns false after it has printed why. */
bool etcd_run(struct migration *migration, bool (*step)(struct etcd_follower *follower),
              const atomic_bool *stops);

/* Follows until a cut-over, and retries after transient errors. */
bool etcd_follow(struct etcd_follower *follower);

/* ---- history.c ---- */

/* Before the cluster resumes at follower->revision, which etcd has not compacted. */
bool etcd_history_check_resume(struct etcd_follower *follower);

/* Before a new copy replaces the one of follower->revision. */
bool etcd_history_check_copy(struct etcd_follower *follower);

/* Stores the record, once the copy is known to match etcd. */
bool etcd_history_remember(struct etcd_follower *follower);

/* ---- leases.c ---- */

/* Tells a running follower whether a cut-over needs it to stay after it has lost its link. */
bool etcd_leases_announce_cut_over(struct etcd_follower *follower, bool is_running);

/* Waits for the end of an announced cut-over. */
bool etcd_leases_await_cut_over(struct etcd_follower *follower);

/* Whether the cluster holds leases. */
bool etcd_leases_are_held(struct etcd_follower *follower, bool *ret_are_held);

/* Returns when none is held any more. The source need not be connected. */
bool etcd_leases_release(struct etcd_follower *follower, bool *ret_were_held);

#endif
