/*
 * The archiver's thread only adds objects. Everything else happens here, between backups: asking
 * for a base when the chain lacks one or has grown long, and deleting the log that no base needs.
 * The place is only surveyed when a backup is due or the chain has changed.
 */
#include "tools/archive/archive.h"

#include "base/amounts.h"
#include "tools/archive/archiver.h"
#include "tools/archive/catalog.h"
#include "tools/common/clock.h"
#include "tools/common/interrupt.h"

#include <errno.h>

enum { NS_PER_MS = 1000000, NAP_MS = 10, PAUSE_MS_MIN = 1000, PAUSE_MS_MAX = 60 * 1000 };

struct archive {
    struct backup_companion companion;
    struct cli *cli;
    const struct backup_plan *plan;
    struct archiver *archiver;

    uint64_t surveyed_chain; /* 0: a survey is needed */
    uint64_t due_bytes;      /* A base is due when the archiver's progress reaches this. */
    uint64_t pause_ms;       /* doubles while surveys fail, or backups do not become bases */
    uint64_t paused_until_ns;

    struct backup_facts stored; /* this program's newest backup; index 0: there is none */
    uint64_t stored_chain;      /* the archiver's chain at that time */
};

static struct archive *archive_of(struct backup_companion *companion)
{
    return CONTAINER_OF(companion, struct archive, companion);
}

static bool nap(struct cli *cli)
{
    return cli_wait_until(cli, clock_now_ns() + (uint64_t)NAP_MS * NS_PER_MS);
}

/* Waits until the log has reached the backup, or a round that began afterwards has failed. */
static void await_archiver(struct archive *archive, const struct backup_facts *stored)
{
    struct archiver_progress progress;
    archiver_get_progress(archive->archiver, &progress);
    const uint64_t until = progress.rounds + 2;
    while (progress.last_index < stored->index && progress.rounds < until) {
        archiver_hurry(archive->archiver);
        if (!nap(archive->cli)) {
            break;
        }
        archiver_get_progress(archive->archiver, &progress);
    }
    archive->stored = *stored;
    archive->stored_chain = progress.chain;
}

/* Whether the log has not reached the newest backup, for example because the place is full. */
static bool is_stalled(const struct archive *archive, const struct archiver_progress *progress)
{
    return archive->stored.index != 0 && progress->chain == archive->stored_chain &&
           (progress->chain == 0 || progress->last_index < archive->stored.index);
}

/* ---- deleting the log ---- */

/* Deletes the oldest first, so that an interruption leaves no gap. */
static bool delete_objects(const struct archive *archive, struct backup_place *place,
                           const struct archive_chain *chain, size_t count)
{
    for (size_t i = 0; i < count && !cli_is_interrupted(archive->cli); i++) {
        char name[BACKUP_NAME_SIZE];
        if (!backup_place_delete(place, log_object_name(chain->objects[i], name))) {
            return false;
        }
    }
    return true;
}

/*
 * Deletes the objects before the oldest base of each of the cluster's chains. `based` is the
 * present chain, or NULL if that has no base. Earlier chains without a base are deleted entirely.
 * Any other chain may still get one. But if the log is stalled, its next base lies after its end,
 * so only its newest object stays. Otherwise a place full of unusable log would never recover.
 */
static bool trim_log(const struct archive *archive, struct backup_place *place,
                     const struct catalog *catalog, const struct archive_chain *based, bool stalled)
{
    const uint64_t cluster_id =
        based != NULL ? based->tail.cluster_id : archive->stored.origin.cluster_id;
    for (size_t i = 0; i < catalog->chain_count; i++) {
        const struct archive_chain *chain = &catalog->chains[i];
        size_t count = stalled ? chain->count - 1 : 0;
        if (chain->needed_index != UINT64_MAX) {
            count = archive_chain_find(chain, chain->needed_index + 1);
        } else if (based != NULL && chain < based) {
            count = chain->count;
        }
        if (chain->tail.cluster_id == cluster_id && !delete_objects(archive, place, chain, count)) {
            return false;
        }
    }
    return true;
}

/* ---- surveys ---- */

/* Returns how many more bytes of log make the next base due. */
static uint64_t bytes_until_base(const struct archive *archive, const struct archive_base *newest)
{
    const struct archive_chain *chain = newest->chain;
    uint64_t bytes = 0;
    for (size_t i = chain->count; i > 0 && chain->objects[i - 1].first > newest->backup.index;
         i--) {
        bytes += chain->objects[i - 1].size;
    }
    return minus(larger(archive->plan->every_bytes, newest->backup.size), bytes);
}

static bool use_catalog(struct archive *archive, struct backup_place *place,
                        const struct catalog *catalog, const struct archiver_progress *progress)
{
    const struct archive_base *newest = NULL;
    struct history_point start = {0};
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct archive_base *base = &catalog->bases[i];
        if (base->chain->tail.chain == progress->chain) {
            start =
                newest == NULL ? (struct history_point){base->backup.index, base->time_ms} : start;
            newest = base;
        }
    }
    archiver_set_range_start(archive->archiver, progress->chain, start);
    archive->surveyed_chain = progress->chain;
    archive->due_bytes = progress->bytes + (newest == NULL ? 0 : bytes_until_base(archive, newest));
    return archive->plan->keep == 0 ||
           trim_log(archive, place, catalog, newest == NULL ? NULL : newest->chain,
                    is_stalled(archive, progress));
}

static void survey(struct archive *archive, const struct archiver_progress *progress)
{
    struct backup_place place;
    bool is_done = backup_place_init(&place, archive->plan->place);
    archive->surveyed_chain = 0;
    if (is_done) {
        struct catalog catalog;
        place.s3.interrupted = archive->cli->interrupted;
        is_done = catalog_init(&catalog, &place) && catalog_find_bases(&catalog, &place) &&
                  !cli_is_interrupted(archive->cli) &&
                  use_catalog(archive, &place, &catalog, progress);
        catalog_done(&catalog);
        backup_place_done(&place);
    }
    if (!is_done && !cli_is_interrupted(archive->cli)) {
        (void)output_error(&archive->cli->output, KV_ERR_IO, place.error);
        (void)fflush(archive->cli->output.out);
    }
}

/* ---- the companion of the schedule ---- */

static bool wants_backup(struct backup_companion *companion)
{
    struct archive *archive = archive_of(companion);
    struct archiver_progress progress;
    archiver_get_progress(archive->archiver, &progress);
    /* Another backup would not become a base before the log has reached the previous one. */
    if (progress.chain == 0 || is_stalled(archive, &progress) ||
        clock_now_ns() < archive->paused_until_ns ||
        (progress.chain == archive->surveyed_chain && progress.bytes < archive->due_bytes)) {
        return false;
    }
    survey(archive, &progress);
    const bool has_failed = archive->surveyed_chain == 0;
    if (!has_failed && progress.bytes < archive->due_bytes) {
        archive->pause_ms = 0;
        return false;
    }
    archive->pause_ms = least(larger(2 * archive->pause_ms, PAUSE_MS_MIN), PAUSE_MS_MAX);
    archive->paused_until_ns = clock_now_ns() + archive->pause_ms * NS_PER_MS;
    return !has_failed;
}

/* Extra backups must not shorten the time that --keep covers, and the old bases may only go once
 * the log has reached the new one. */
static uint64_t count_to_keep(struct backup_companion *companion, struct backup_place *place,
                              const struct backup_facts *stored)
{
    struct archive *archive = archive_of(companion);
    const struct backup_plan *plan = archive->plan;
    await_archiver(archive, stored);
    if (plan->keep == 0) {
        return 0;
    }
    struct catalog catalog;
    const bool is_read = catalog_init(&catalog, place) && catalog_find_bases(&catalog, place);
    const uint64_t now_ms = (uint64_t)time(NULL) * 1000;
    uint64_t recent = 0;
    bool is_base = false;
    /* Rotation counts all backups of the cluster, whether or not they are bases. */
    for (size_t i = 0; i < catalog.backups.count; i++) {
        const uint64_t time_ms = (uint64_t)catalog.backups.at[i].time * 1000;
        recent += catalog.cluster_ids[i] == stored->origin.cluster_id && time_ms <= now_ms &&
                  (now_ms - time_ms) / plan->every_ms < plan->keep - 1;
    }
    for (size_t i = 0; i < catalog.base_count; i++) {
        const struct archive_base *base = &catalog.bases[i];
        is_base = is_base || (base->chain->tail.cluster_id == stored->origin.cluster_id &&
                              base->backup.index == stored->index);
    }
    catalog_done(&catalog);
    archive->paused_until_ns = is_base ? 0 : archive->paused_until_ns;
    return is_read ? larger(plan->keep, recent) + (is_base ? 0 : 1) : 0;
}

/* This program or another may have taken a backup, and deleted old ones. */
static void on_round(struct backup_companion *companion)
{
    struct archive *archive = archive_of(companion);
    struct archiver_progress progress;
    archiver_get_progress(archive->archiver, &progress);
    if ((progress.chain != 0 || is_stalled(archive, &progress)) &&
        !cli_is_interrupted(archive->cli)) {
        survey(archive, &progress);
    }
    if (archive->surveyed_chain != 0 && progress.bytes < archive->due_bytes) {
        archive->pause_ms = 0;
    }
}

int archive_run(struct cli *cli, const struct backup_plan *plan)
{
    struct archive archive = {
        .companion = {wants_backup, count_to_keep, on_round},
        .cli = cli,
        .plan = plan,
        .archiver = archiver_new(cli, plan),
    };
    if (archive.archiver == NULL) {
        return (int)output_usage(&cli->output, "Error: cannot start the archiver thread: %s",
                                 strerror(errno));
    }
    /* A backup from before the start of the chain would not be a base. */
    struct archiver_progress progress = {0};
    while (progress.rounds == 0 && nap(cli)) {
        archiver_get_progress(archive.archiver, &progress);
    }
    backup_schedule_run(cli, plan, &archive.companion);
    archiver_free(archive.archiver);
    return EXIT_DONE;
}
