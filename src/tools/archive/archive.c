/*
 * The archiver's thread only adds log objects. This file does the rest, in a survey of the place
 * between backups: it looks for damage, reports the restorable range to the cluster, requests a
 * base backup when the chain has none or has grown long, and deletes log objects that no base
 * needs.
 */
#include "tools/archive/archive.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "client/log.h"
#include "config/program/clock.h"
#include "store/records/archives.h"
#include "tools/archive/archiver.h"
#include "tools/archive/catalog.h"
#include "tools/backup/job.h"
#include "tools/backup/publisher.h"

#include <errno.h>
#include <stdlib.h>

enum {
    NS_PER_MS = 1000000,
    NAP_MS = 10,
    PAUSE_MS_MIN = 1000,
    PAUSE_MS_MAX = 60 * 1000,
    SURVEY_INTERVALS = 6, /* of --log-every between two surveys, within these limits: */
    SURVEY_MS_MIN = 2000,
    SURVEY_MS_MAX = 60 * 1000,
    /* A lifecycle rule may damage old files all the time, which must not cause a backup each time.
     */
    DAMAGE_BACKUP_MS = 15 * 60 * 1000,
};

struct scrub {
    uint64_t position; /* of the next file, modulo their number; any value will do */
    int64_t credit;    /* read budget in bytes; later steps pay off a large backup */
};

struct archive {
    struct backup_companion companion;
    struct cli *cli;
    const struct backup_plan *plan;
    struct archiver *archiver;

    struct catalog catalog;
    struct catalog plain_catalog; /* shard 0: of the archive from before the first split */
    struct scrub scrub;
    uint64_t surveyed_chain; /* 0: a survey is needed */
    uint64_t survey_ns;      /* when the next one is due anyway */
    uint64_t due_bytes;      /* A base is due when the archiver's progress reaches this. */
    uint64_t pause_ms;       /* doubles while surveys fail, or backups do not become bases */
    uint64_t paused_until_ns;

    uint64_t based_chain;      /* the last chain whose end was restorable */
    size_t problem_count;      /* in the last survey */
    bool has_new_damage;       /* since this program's newest backup */
    uint64_t damage_backup_ns; /* Until then, damage causes a backup only if the chain needs one. */
    char damage[ARCHIVE_DAMAGE_SIZE];
    uint64_t tell_ns; /* when the cluster is told the damage again */

    struct backup_facts stored; /* this program's newest backup; index 0: there is none */
    uint64_t stored_chain;      /* the archiver's chain at that time */
    bool has_rotated;           /* in this round */
    uint64_t kept_count;        /* of the retention that the jobs share; 0: not known yet */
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
        if (!backup_place_delete(place, log_object_name(chain->objects[i].id, name))) {
            return false;
        }
    }
    return true;
}

/* The first objects of a shard's chain may continue the log from before a split, whose bases are in
 * another place (tools/history/joined_history.c). They stay for as long as those bases would. */
static bool may_continue_split(const struct archive *archive, const struct archive_chain *chain)
{
    const uint64_t age_ms = minus(chain->tail.complete_ms, chain->tail.began_ms);
    return archive->plan->publisher != NULL &&
           age_ms / archive->plan->every_ms < larger(archive->kept_count, archive->plan->keep);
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
        size_t count = stalled ? archive_chain_find(chain, chain->tail.last.index) : 0;
        if (based != NULL && chain == based && !stalled && may_continue_split(archive, chain)) {
            count = 0;
        } else if (chain->needed_index != UINT64_MAX) {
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

/* The place of the set has the log from before the first split. Nothing extends it anymore, so a
 * chain without a base there is useless. */
static bool trim_plain_log(struct archive *archive, struct backup_place *place, uint64_t cluster_id)
{
    struct catalog *catalog = &archive->plain_catalog;
    bool is_done = catalog_refresh(catalog, place);
    for (size_t i = 0; is_done && i < catalog->chain_count; i++) {
        const struct archive_chain *chain = &catalog->chains[i];
        const size_t count = chain->needed_index == UINT64_MAX
                                 ? chain->count
                                 : archive_chain_find(chain, chain->needed_index + 1);
        is_done =
            chain->tail.cluster_id != cluster_id || delete_objects(archive, place, chain, count);
    }
    return is_done;
}

/* Does nothing unless this is the archiver of shard 0, and its chain has a base. */
static void trim_before_first_split(struct archive *archive)
{
    struct cli *cli = archive->cli;
    const struct set_publisher *publisher = archive->plan->publisher;
    const struct archive_chain *own = catalog_find_chain(&archive->catalog, archive->based_chain);
    if (publisher == NULL || cli->connection->options.shard != 0 || archive->plan->keep == 0 ||
        own == NULL) {
        return;
    }
    struct backup_place place;
    bool is_done = backup_place_init(&place, publisher->place);
    if (is_done) {
        place.s3.interrupted = cli->interrupted;
        is_done = trim_plain_log(archive, &place, own->tail.cluster_id);
        backup_place_done(&place);
    }
    if (!is_done && !cli_is_interrupted(cli)) {
        (void)backup_show_failure(cli, KV_ERR_IO, place.error);
    }
}

/* ---- damage ---- */

static void describe_damage(const struct archive *archive, bool lacks_base,
                            char text[ARCHIVE_DAMAGE_SIZE])
{
    const struct catalog *catalog = &archive->catalog;
    text[0] = '\0';
    if (catalog->problem_count > 0) {
        const char *first = (const char *)catalog->problems.data;
        const char *end = memchr(first, '\n', catalog->problems.size);
        (void)snprintf(text, ARCHIVE_DAMAGE_SIZE, "%.*s%s", (int)(end - first), first,
                       catalog->problem_count > 1 ? ", among other files" : "");
    } else if (lacks_base) {
        (void)snprintf(text, ARCHIVE_DAMAGE_SIZE,
                       "%.200s has lost the files that restore the newest revisions",
                       archive->plan->place);
    }
}

/* The text is repeated while it applies, because another archiver may not have found it yet. */
static void report_damage(struct archive *archive, const struct backup_place *place,
                          bool lacks_base)
{
    struct cli *cli = archive->cli;
    char text[ARCHIVE_DAMAGE_SIZE];
    describe_damage(archive, lacks_base, text);
    if (strcmp(text, archive->damage) != 0) {
        (void)fprintf(cli->remarks, "%s%s\n",
                      text[0] == '\0' ? "Note: the archive has no known damage anymore"
                                      : "Warning: the archive is damaged: ",
                      text);
        memcpy(archive->damage, text, sizeof text);
        archive->tell_ns = 0;
    }
    if (clock_now_ns() >= archive->tell_ns) {
        cli_read_login_again(cli);
        const bool is_final = backup_notes_damage(cli, place->identity, text) && text[0] == '\0';
        archive->tell_ns =
            is_final ? UINT64_MAX : clock_now_ns() + (uint64_t)ARCHIVE_NOTE_MS * NS_PER_MS;
    }
    archive->has_new_damage |= archive->catalog.problem_count > archive->problem_count;
    archive->problem_count = archive->catalog.problem_count;
}

/* ---- scrubbing ---- */

/*
 * Scrubbing: the archiver's background check for damage, at a bounded cost. Each step reads all
 * headers that have not been read yet, which detects missing objects. It then reads a few whole
 * files, round-robin, which detects corruption.
 */

enum {
    DIRECTORY_STEP_BYTES = 16 * 1024 * 1024,
    BUCKET_STEP_BYTES = 4 * 1024 * 1024, /* Downloads may cost money. */
    STEP_FILES_MAX = 32,
    HEADERS_NS_MAX = 2 * 1000 * 1000 * 1000, /* After a restart, all headers are unknown. */
};

static bool read_headers(struct catalog *catalog, struct backup_place *place)
{
    const uint64_t until_ns = clock_now_ns() + HEADERS_NS_MAX;
    for (size_t i = catalog->object_count; i > 0 && clock_now_ns() < until_ns; i--) {
        struct catalog_object *object = &catalog->objects[i - 1];
        struct archive_header header;
        if (object->has_header || object->problem != NULL) {
            continue;
        }
        const enum object_result result = check_header(object, place, &header);
        if (result == OBJECT_FAILED || (result == OBJECT_DONE && header.size != object->id.size &&
                                        !check_object(object, place))) {
            return false;
        }
    }
    return true;
}

static bool read_changed_backups(struct catalog *catalog, struct backup_place *place)
{
    for (size_t i = 0; i < catalog->backup_count; i++) {
        struct catalog_backup *backup = &catalog->backups[i];
        if (backup->has_changed && backup->has_facts && !check_backup(backup, place, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

static bool read_next_file(struct scrub *scrub, struct catalog *catalog, struct backup_place *place)
{
    const size_t count = catalog->backup_count + catalog->object_count;
    CHECK(count > 0);
    const size_t at = scrub->position % count;
    scrub->position = at + 1;
    if (at >= catalog->backup_count) {
        struct catalog_object *object = &catalog->objects[at - catalog->backup_count];
        scrub->credit -= (int64_t)object->id.size;
        return check_object(object, place);
    }
    struct catalog_backup *backup = &catalog->backups[at];
    if (!backup->has_facts || !ranges_cover_backup(catalog, backup)) {
        return true;
    }
    scrub->credit -= (int64_t)backup->file.size;
    return check_backup(backup, place, NULL, NULL);
}

/* Returns false with place->error if the place cannot be accessed. Call catalog_confirm
 * afterwards. */
static bool scrub_next(struct scrub *scrub, struct catalog *catalog, struct backup_place *place)
{
    const int64_t step = place->is_bucket ? BUCKET_STEP_BYTES : DIRECTORY_STEP_BYTES;
    const size_t count = least(catalog->backup_count + catalog->object_count, STEP_FILES_MAX);
    bool is_read = read_headers(catalog, place) && read_changed_backups(catalog, place);
    scrub->credit = step + (scrub->credit < 0 ? scrub->credit : 0);
    for (size_t i = 0; i < count && scrub->credit > 0 && is_read; i++) {
        is_read = read_next_file(scrub, catalog, place);
    }
    return is_read;
}

/* ---- surveys ---- */

/* Returns the range that reaches the archiver's newest object, or NULL. */
static const struct history_range *find_present_range(const struct catalog *catalog,
                                                      const struct archiver_progress *progress)
{
    for (size_t i = 0; i < catalog->range_count; i++) {
        const struct history_range *range = &catalog->ranges[i];
        if (range->chain == progress->chain && range->last.index >= progress->last_index &&
            !range->ends_at_gap) {
            return range;
        }
    }
    return NULL;
}

/* Returns NULL if the chain has no intact backup up to that revision. */
static const struct catalog_backup *find_newest_backup(const struct catalog *catalog,
                                                       uint64_t chain, uint64_t until_index)
{
    for (size_t i = catalog->backup_count; i > 0 && chain != 0; i--) {
        const struct catalog_backup *backup = &catalog->backups[i - 1];
        if (backup->chain == chain && backup->problem == NULL &&
            backup->file.index <= until_index) {
            return backup;
        }
    }
    return NULL;
}

/* Returns how many more bytes of log make the next base due. */
static uint64_t bytes_until_base(const struct archive *archive, const struct history_range *range)
{
    const struct archive_chain *chain = catalog_find_chain(&archive->catalog, range->chain);
    const struct placed_backup *newest =
        &find_newest_backup(&archive->catalog, range->chain, range->last.index)->file;
    uint64_t bytes = 0;
    for (size_t i = chain->count; i > 0 && chain->objects[i - 1].id.first > newest->index; i--) {
        bytes += chain->objects[i - 1].id.size;
    }
    return minus(larger(archive->plan->every_bytes, newest->size), bytes);
}

static bool use_catalog(struct archive *archive, struct backup_place *place,
                        const struct archiver_progress *progress)
{
    const struct catalog *catalog = &archive->catalog;
    const struct history_range *range = find_present_range(catalog, progress);
    const struct archive_chain *chain =
        range == NULL ? NULL : catalog_find_chain(catalog, range->chain);
    struct history_point start = {0};
    if (range != NULL) {
        start = range->first;
        archive->based_chain = range->chain;
    }
    archiver_set_range_start(archive->archiver, progress->chain, start);
    archive->surveyed_chain = progress->chain;
    if (progress->chain != 0) {
        report_damage(archive, place, range == NULL && archive->based_chain == progress->chain);
    }
    const bool needs_base =
        chain == NULL || (archive->has_new_damage && clock_now_ns() >= archive->damage_backup_ns);
    archive->due_bytes = progress->bytes + (needs_base ? 0 : bytes_until_base(archive, range));
    const bool is_based = chain != NULL && chain->needed_index != UINT64_MAX;
    return archive->plan->keep == 0 || trim_log(archive, place, catalog, is_based ? chain : NULL,
                                                is_stalled(archive, progress));
}

/* `progress` must be older than the listing, or its newest object would seem to be missing. */
static bool refresh(struct archive *archive, struct backup_place *place,
                    const struct archiver_progress *progress)
{
    archive->catalog.own_chain = progress->chain;
    return catalog_refresh(&archive->catalog, place) && !cli_is_interrupted(archive->cli);
}

/* Backups that the log has not reached, and damaged ones, must not displace the intact bases. */
static uint64_t count_spares(const struct catalog *catalog, const struct backup_facts *newest)
{
    uint64_t damaged = 0;
    bool is_base = false;
    for (size_t i = 0; i < catalog->backup_count; i++) {
        const struct catalog_backup *backup = &catalog->backups[i];
        const struct archive_chain *chain = catalog_find_chain(catalog, backup->chain);
        if (backup->has_facts && backup->facts.origin.cluster_id == newest->origin.cluster_id) {
            damaged += backup->problem != NULL;
            is_base |= backup->file.index == newest->index && chain != NULL &&
                       newest->index <= chain->tail.last.index;
        }
    }
    return damaged + (is_base ? 0 : 1);
}

/* Other jobs leave the bases to the archiver, and may take all the backups that are due. */
static bool rotate(struct archive *archive, struct backup_place *place,
                   const struct archiver_progress *progress, struct backup_retention retention)
{
    const struct catalog_backup *newest =
        find_newest_backup(&archive->catalog, progress->chain, UINT64_MAX);
    if (newest == NULL) {
        return true;
    }
    const struct set_publisher *publisher = archive->plan->publisher;
    const struct backup_rotation rotation = {
        .place = place,
        .functions = archive->cli->backups,
        .origin = newest->facts.origin,
        .span_ms = retention.span_ms,
        .spare_count = count_spares(&archive->catalog, &newest->facts),
        .set_place = publisher == NULL ? NULL : publisher->place,
        .shard = publisher == NULL ? 0 : archive->cli->connection->options.shard,
    };
    const int deleted = backup_rotation_trim(&rotation, newest->file.name, retention.count);
    return deleted == 0 || (deleted > 0 && refresh(archive, place, progress));
}

/* Old backups are deleted, too, unless `retention` is NULL. */
static void survey(struct archive *archive, const struct archiver_progress *progress,
                   const struct backup_retention *retention)
{
    struct backup_place place;
    const uint64_t began_ns = clock_now_ns();
    const bool scrubs = began_ns >= archive->survey_ns;
    bool is_done = backup_plan_init_place(archive->plan, &place);
    archive->surveyed_chain = 0;
    if (is_done) {
        place.s3.interrupted = archive->cli->interrupted;
        is_done = refresh(archive, &place, progress) &&
                  (retention == NULL || rotate(archive, &place, progress, *retention)) &&
                  (!scrubs || (scrub_next(&archive->scrub, &archive->catalog, &place) &&
                               catalog_confirm(&archive->catalog, &place))) &&
                  use_catalog(archive, &place, progress);
        backup_place_done(&place);
    }
    if (!is_done && !cli_is_interrupted(archive->cli)) {
        (void)output_error(&archive->cli->output, KV_ERR_IO, place.error);
        (void)fflush(archive->cli->output.out);
    }
    if (scrubs) { /* Surveys of a very large archive take at most a quarter of the time. */
        const uint64_t now_ns = clock_now_ns();
        const uint64_t pause_ms = least(
            larger(SURVEY_INTERVALS * archive->plan->log_every_ms, SURVEY_MS_MIN), SURVEY_MS_MAX);
        archive->survey_ns = now_ns + larger(pause_ms * NS_PER_MS, 3 * (now_ns - began_ns));
    }
}

/* ---- the companion of the schedule ---- */

static bool wants_backup(struct backup_companion *companion)
{
    struct archive *archive = archive_of(companion);
    struct archiver_progress progress;
    archiver_get_progress(archive->archiver, &progress);
    companion->needs_set = progress.needs_set;
    /* Another backup would not become a base before the log has reached the previous one. */
    if (progress.needs_set || progress.chain == 0 || is_stalled(archive, &progress) ||
        clock_now_ns() < archive->paused_until_ns ||
        (progress.chain == archive->surveyed_chain && progress.bytes < archive->due_bytes &&
         clock_now_ns() < archive->survey_ns)) {
        return false;
    }
    survey(archive, &progress, NULL);
    const bool has_failed = archive->surveyed_chain == 0;
    if (!has_failed && progress.bytes < archive->due_bytes) {
        archive->pause_ms = 0;
        return false;
    }
    archive->pause_ms = least(larger(2 * archive->pause_ms, PAUSE_MS_MIN), PAUSE_MS_MAX);
    archive->paused_until_ns = clock_now_ns() + archive->pause_ms * NS_PER_MS;
    return !has_failed;
}

/* The old bases may only go once the log has reached the new one. */
static bool on_stored(struct backup_companion *companion, struct backup_place *place,
                      const struct backup_facts *stored, uint64_t *ret_spare_count)
{
    struct archive *archive = archive_of(companion);
    await_archiver(archive, stored);
    if (archive->has_new_damage) {
        archive->damage_backup_ns = clock_now_ns() + (uint64_t)DAMAGE_BACKUP_MS * NS_PER_MS;
    }
    archive->has_new_damage = false;
    archive->has_rotated = true;
    if (archive->plan->keep == 0 || !catalog_refresh(&archive->catalog, place)) {
        return false;
    }
    *ret_spare_count = count_spares(&archive->catalog, stored);
    return true;
}

/* This program or another may have taken a backup, and deleted old ones. */
static void on_round(struct backup_companion *companion, struct backup_retention retention)
{
    struct archive *archive = archive_of(companion);
    struct archiver_progress progress;
    archiver_get_progress(archive->archiver, &progress);
    archive->kept_count = retention.count;
    if ((progress.chain != 0 || is_stalled(archive, &progress)) &&
        !cli_is_interrupted(archive->cli)) {
        survey(archive, &progress,
               archive->has_rotated || archive->plan->keep == 0 ? NULL : &retention);
        trim_before_first_split(archive);
    }
    archive->has_rotated = false;
    if (archive->surveyed_chain != 0 && progress.bytes < archive->due_bytes) {
        archive->pause_ms = archive->paused_until_ns = 0;
    }
}

int archive_run(struct cli *cli, const struct backup_plan *plan)
{
    struct archive archive = {
        .companion = {.wants_backup = wants_backup, .on_stored = on_stored, .on_round = on_round},
        .cli = cli,
        .plan = plan,
        .archiver = archiver_new(cli, plan),
        .scrub.position = clock_now_ns(), /* Restarts must not keep it at the oldest files. */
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
    catalog_done(&archive.catalog);
    catalog_done(&archive.plain_catalog);
    return EXIT_DONE;
}

/* ---- for other backup jobs ---- */

bool archive_find_position(struct cli *cli, struct backup_place *place, uint64_t *ret_index)
{
    struct log_objects list;
    if (!log_objects_list(place, &list)) {
        return false;
    }
    struct log_fetch fetch = {.place = place->identity};
    int err = list.count == 0 ? 0 : client_log_mark(cli->client, &fetch);
    bool is_archived = fetch.note.chain != 0;
    if (err == 0 && list.count > 0 && !is_archived) {
        fetch.place = NULL; /* The archiver may have mounted the directory at another path. */
        err = client_log_mark(cli->client, &fetch);
        for (size_t i = 0; i < list.count; i++) {
            is_archived |= list.at[i].chain == fetch.note.chain;
        }
    }
    free(list.at);
    *ret_index = is_archived ? fetch.note.position : 0;
    return err == 0 ||
           EXPLAINED(false, place->error, sizeof place->error,
                     "%.200s has an archived log, and the cluster has not said whether it is in "
                     "use, so no old backup was deleted: %.400s",
                     place->name, kvapp_client_error(cli->client));
}
