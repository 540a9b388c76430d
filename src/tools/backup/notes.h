/*
 * How backup processes report to the cluster and coordinate through it: KV.BACKUP in
 * docs/reference/native-admin.md.
 *
 * Only the process that takes a backup knows when the file is verified and stored. The cluster
 * decides which process takes the next backup, because not every directory or bucket supports
 * locks. A backup never depends on a note: two concurrent backups only waste work.
 */
#ifndef TOOLS_BACKUP_NOTES_H
#define TOOLS_BACKUP_NOTES_H

#include "tools/backup/schedule.h"

/* Asks how many milliseconds this process must wait before it takes the next backup for the place;
 * 0: none. Returns false if the cluster cannot decide. */
bool backup_notes_ask_turn(struct cli *cli, const char *place, uint64_t every_ms,
                           uint64_t *ret_wait_ms);

/* Reports a successful backup that started at `began_ns` (clock_now_ns). `place` is "" for a single
 * file. If the report fails, the backup is still valid, so only a note is printed. */
void backup_notes_done(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns);

/* Reports damage to the archive in the place, for `health` to show; "" clears the report. Returns
 * whether the cluster has recorded it. */
bool backup_notes_damage(struct cli *cli, const char *place, const char *text);

/* ---- retention of jobs that share a place ---- */

struct backup_claim_state {
    uint64_t every_ms; /* 0: a one-off job */
    struct backup_retention own;
    /* The combined retention of all jobs, from the cluster's last reply. Equals `own` if the
     * cluster cannot record claims. Until the first reply, all backups are kept. */
    struct backup_retention shared;
    bool has_reply;
    char *place; /* the place for which the cluster has recorded the claim, or NULL */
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
