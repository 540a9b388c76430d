/*
 * What programs that take backups tell the cluster, and ask it: KV.BACKUP in docs/PROTOCOL.md.
 *
 * Only the program that takes a backup knows that the file is verified and stored. The cluster also
 * says whose turn it is, because a lock in a directory or bucket would not work everywhere. A
 * backup never depends on a note: two concurrent backups only waste work. Notes do not raise the
 * feature level, or a backup during an upgrade would prevent a rollback.
 */
#ifndef TOOLS_BACKUP_NOTES_H
#define TOOLS_BACKUP_NOTES_H

#include "tools/backup/schedule.h"

/* Asks in how many milliseconds this program may take the next backup for the place; 0: now.
 * Returns false if the cluster cannot tell. */
bool backup_notes_ask_turn(struct cli *cli, const char *place, uint64_t every_ms,
                           uint64_t *ret_wait_ms);

/* Tells that a backup which began at this time of clock_now_ns is good. `place` is "" for a single
 * file. The backup stays good if this fails, so the user only gets a remark then. */
void backup_notes_done(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns);

/* Tells health what is wrong with the archive in the place; "": nothing. Returns whether the
 * cluster has recorded it. */
bool backup_notes_damage(struct cli *cli, const char *place, const char *text);

/* ---- what the jobs of a place keep ---- */

struct backup_claim_state {
    uint64_t every_ms; /* 0: a one-off job */
    struct backup_retention own;
    /* What all jobs keep together, as the cluster has last said. A cluster that cannot record
     * claims leaves `own`. Until it has replied, everything stays. */
    struct backup_retention shared;
    bool has_reply;
    char *place; /* for which the cluster has the claim, or NULL */
};

void backup_claim_init(struct backup_claim_state *claim, const struct backup_plan *plan);
void backup_claim_done(struct backup_claim_state *claim);

/* Renews the claim, and updates claim->shared. */
void backup_notes_claim(struct cli *cli, const struct backup_place *place,
                        struct backup_claim_state *claim);

/* Withdraws the claim, so that a restart with a lower --keep takes effect immediately. Works after
 * Ctrl-C, and waits only briefly. */
void backup_notes_withdraw(const struct cli *cli, const struct backup_claim_state *claim);

#endif
