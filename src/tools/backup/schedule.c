/*
 * The cluster decides which process takes the next backup, so several processes may run for the
 * same place. If the cluster cannot decide, for example because its disks are full, backups must
 * continue: the schedule then follows the newest file in the place.
 *
 * The process runs for months, so each round reads the password, the certificates and the settings
 * of the bucket again.
 */
#include "tools/backup/schedule.h"

#include "base/amounts.h"
#include "base/number.h"
#include "config/program/clock.h"
#include "tools/backup/job.h"
#include "tools/backup/publisher.h"

#include <stdlib.h>

enum {
    NS_PER_MS = 1000000,
    NAP_MS = 100,
    RETRY_MS_MAX = 60 * 1000,
    SPOKEN_WAIT_MS_MIN = 10 * 1000
};

struct schedule {
    struct cli *cli;
    const struct backup_plan *plan;
    struct backup_claim_state claim;
    struct backup_companion *companion;
    bool is_extra; /* The companion has asked for this round. */
    /* If deleting has not helped, as on a file system with snapshots, each retry would delete more.
     * So after that, room is not made again before this time. */
    uint64_t make_room_ns;
    bool has_spoken;    /* The user knows that the program works. */
    bool has_explained; /* The notes about a failure were printed. */
    bool has_backup;    /* The place is known to have one. */
    bool needs_set;
};

bool backup_plan_init_place(const struct backup_plan *plan, struct backup_place *place)
{
    const bool exists = backup_place_init(place, plan->place);
    if (exists && plan->publisher != NULL) {
        backup_place_set_identity(place, plan->publisher->identity);
    }
    return exists;
}

uint64_t backup_plan_retry_ms(const struct backup_plan *plan)
{
    return least(plan->every_ms / 4, RETRY_MS_MAX);
}

/* Returns the time until the next backup is due, by the names of those in the place. */
static uint64_t wait_by_names_ms(struct backup_place *place, uint64_t every_ms)
{
    struct placed_backups list;
    if (!backup_place_list(place, &list)) {
        return 0;
    }
    const time_t now = time(NULL);
    const struct placed_backup *newest = placed_backups_newest(&list, now);
    const uint64_t age_ms = newest == NULL ? every_ms : (uint64_t)(now - newest->time) * 1000;
    free(list.at);
    return every_ms - least(age_ms, every_ms);
}

/* Returns the time until this program should ask again; 0: it takes a backup now. */
static uint64_t wait_ms_for(struct schedule *schedule, struct backup_place *place)
{
    struct cli *cli = schedule->cli;
    uint64_t wait_ms;
    const bool is_told =
        backup_notes_ask_turn(cli, place->identity, schedule->plan->every_ms, &wait_ms);
    wait_ms = is_told ? wait_ms : wait_by_names_ms(place, schedule->plan->every_ms);
    if (!schedule->has_spoken && wait_ms >= SPOKEN_WAIT_MS_MIN && !cli->output.quiet) {
        char text[DURATION_TEXT_SIZE];
        (void)fprintf(cli->remarks,
                      "Note: %s has a recent backup, or one is in progress; the next one is due in "
                      "%s, unless another process takes it\n",
                      place->name, number_describe_duration(wait_ms, text));
    }
    schedule->has_spoken = true;
    return is_told ? wait_ms : least(wait_ms, backup_plan_retry_ms(schedule->plan));
}

/* The notes of shard 0 may describe a backup from before the first split, which no set can list. */
static bool lacks_first_file(struct schedule *schedule, struct backup_place *place)
{
    struct placed_backups list;
    if (schedule->plan->publisher == NULL || schedule->cli->connection->options.shard != 0 ||
        schedule->has_backup || !backup_place_list(place, &list)) {
        return false;
    }
    const struct placed_backup *newest = placed_backups_newest(&list, INT64_MAX);
    schedule->has_backup = newest != NULL && newest->time > schedule->plan->publisher->plain_time;
    free(list.at);
    return !schedule->has_backup;
}

/* Takes a backup if it is time. Returns when the next round begins. */
static uint64_t run_round(struct schedule *schedule, struct backup_place *place)
{
    backup_notes_claim(schedule->cli, place, &schedule->claim);
    const uint64_t wait_ms =
        schedule->is_extra || lacks_first_file(schedule, place) ? 0 : wait_ms_for(schedule, place);
    const uint64_t began_ns = clock_now_ns();
    if (wait_ms > 0 || cli_is_interrupted(schedule->cli)) {
        return began_ns + wait_ms * NS_PER_MS;
    }
    struct backup_job job = {
        .cli = schedule->cli,
        .place = place,
        .keep = schedule->plan->keep,
        .claim = &schedule->claim,
        .every_ms = schedule->plan->every_ms,
        .may_make_room = began_ns >= schedule->make_room_ns,
        .companion = schedule->companion,
        .publisher = schedule->plan->publisher,
        .set_place = schedule->plan->publisher == NULL ? NULL : schedule->plan->publisher->place,
    };
    if (backup_job_run(&job) == EXIT_NO_ANSWER && !schedule->has_explained) {
        schedule->has_explained = true;
        cli_explain_failure(schedule->cli);
    }
    const uint64_t next_ns = began_ns + schedule->plan->every_ms * NS_PER_MS;
    schedule->needs_set = job.needs_set;
    if (job.is_stored) {
        return next_ns;
    }
    schedule->make_room_ns = job.has_made_room ? next_ns : schedule->make_room_ns;
    /* A bucket may ask for a longer pause, but it cannot suspend the backups. */
    const uint64_t asked_ms =
        least(place->s3.retry_after_s, schedule->plan->every_ms / 1000) * 1000;
    const uint64_t pause_ms = larger(asked_ms, backup_plan_retry_ms(schedule->plan));
    return clock_now_ns() + pause_ms * NS_PER_MS;
}

/* Waits for the next round. Returns false if the schedule must end. */
static bool await_round(struct schedule *schedule, uint64_t next_ns)
{
    struct backup_companion *companion = schedule->companion;
    schedule->is_extra = false;
    if (schedule->needs_set) {
        return false;
    }
    while (companion != NULL && clock_now_ns() < next_ns && !cli_is_interrupted(schedule->cli)) {
        if (companion->wants_backup(companion)) {
            schedule->is_extra = true;
            return true;
        }
        if (companion->needs_set) {
            return false;
        }
        const uint64_t nap_ns = (uint64_t)NAP_MS * NS_PER_MS;
        (void)cli_wait_until(schedule->cli, least(next_ns, clock_now_ns() + nap_ns));
    }
    return cli_wait_until(schedule->cli, next_ns);
}

void backup_schedule_run(struct cli *cli, const struct backup_plan *plan,
                         struct backup_companion *companion)
{
    struct schedule schedule = {.cli = cli, .plan = plan, .companion = companion};
    uint64_t next_ns = 0;
    backup_claim_init(&schedule.claim, plan);
    while (await_round(&schedule, next_ns)) {
        struct backup_place place;
        cli_read_login_again(cli);
        if (backup_plan_init_place(plan, &place)) {
            place.s3.interrupted = cli->interrupted;
            next_ns = run_round(&schedule, &place);
            backup_place_done(&place);
        } else {
            (void)output_usage(&cli->output, "Error: %s", place.error);
            (void)fflush(cli->output.out);
            next_ns = clock_now_ns() + backup_plan_retry_ms(plan) * NS_PER_MS;
        }
        if (companion != NULL) {
            companion->on_round(companion, schedule.claim.shared);
        }
    }
    backup_notes_withdraw(cli, &schedule.claim);
    backup_claim_done(&schedule.claim);
}
