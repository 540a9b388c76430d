/* kvapp verify: reads every byte of a data directory, a backup or an archive, and reports what is
 * wrong and what a server would do about it. */
#include "config/options.h"
#include "store/kv/kv.h"
#include "tools/archive/catalog.h"
#include "tools/backup/backup_file.h"
#include "tools/backup/place.h"
#include "tools/backup/set_files.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/history/archive_history.h"
#include "tools/history/history_place.h"
#include "tools/history/log_replay.h"
#include "tools/inspect/inspect.h"

#include <inttypes.h>
#include <sys/stat.h>

/* "3 segments, 1979 batches, entries 1 to 4062, 50331648 bytes" */
static void print_totals(const struct inspection *inspection)
{
    if (inspection->dir.snapshot_count > 0) {
        printf("%zu %s, ", inspection->dir.snapshot_count,
               inspection->dir.snapshot_count == 1 ? "snapshot" : "snapshots");
    }
    printf("%zu %s, %" PRIu64 " batches, ", inspection->segment_count,
           inspection->segment_count == 1 ? "segment" : "segments", inspection->batches);
    if (inspection->first_index == 0 || inspection->last_index < inspection->first_index) {
        printf("no entries");
    } else {
        printf("entries %" PRIu64 " to %" PRIu64, inspection->first_index, inspection->last_index);
    }
    printf(", %" PRIu64 " bytes\n", inspection->bytes_total);
}

static void print_verdict(const struct inspection *inspection)
{
    size_t count = inspection->finding_count;
    for (size_t i = 0; i < count && i < FINDINGS_MAX; i++) {
        printf("%s/", inspection->path);
        finding_print(&inspection->findings[i]);
    }
    if (count > FINDINGS_MAX) {
        printf("... and %zu more\n", count - FINDINGS_MAX);
    }
    const char *notes = (const char *)inspection->notes.data;
    for (size_t at = 0; at < inspection->notes.size; at += strlen(notes + at) + 1) {
        printf("note: %s/%s\n", inspection->path, notes + at);
    }
    if (inspection->server_running) {
        printf("note: %s: a server is running, so writes in progress were not verified\n",
               inspection->path);
    }
    if (count == 0) {
        printf("%s: no problems found: ", inspection->path);
    } else {
        printf("%s: %zu %s found: ", inspection->path, count, count == 1 ? "problem" : "problems");
    }
    print_totals(inspection);
    if (inspection_refusal(inspection) != NULL) {
        printf("If only the log or snapshots are damaged, start the server: once it reaches a "
               "leader, it sets\n"
               "them aside and is repaired. Otherwise, leave it stopped; a majority can continue "
               "without it.\n"
               "Never start it with an empty or older directory: it would vote without the writes "
               "that it has\n"
               "acknowledged.\n");
    }
}

/* ---- --apply ---- */

/* Returns an exit status. Does not return if an entry cannot be applied. */
static int apply_log(const struct inspection *inspection, struct log_replay *replay)
{
    struct history *history = directory_history_new(inspection, DIRECTORY_WHOLE_LOG);
    const bool is_applied = log_replay_whole(replay, history);
    const struct kv *kv = replay->moment.state.kv;
    int exit_status = is_applied ? EXIT_DONE : EXIT_FAILED;
    if (kv != NULL) {
        printf("%s: the entries up to %" PRIu64 " can be applied%s\n", inspection->path,
               kv_applied_index(kv), is_applied ? "" : "; the later ones cannot be read");
    } else {
        exit_status = tool_error("verify", history->base_count == 0 ? EXIT_FAILED : EXIT_USAGE,
                                 "%s", history->error);
    }
    moment_done(&replay->moment);
    history_free(history);
    return exit_status;
}

/* ---- a backup ---- */

static int verify_opened(const struct backup_file *file)
{
    char error[1024];
    struct snapshot_header header;
    int err = backup_header(file->path, &header, error, sizeof error);
    if (err == KV_ERR_INVALID || err == KV_ERR_IO) {
        backup_file_name_it(file, error, sizeof error);
        return tool_error("verify", EXIT_USAGE, "%s", error);
    }
    struct shard_facts facts;
    err = err != 0 ? err : shard_facts_of_backup(file->path, &facts, error, sizeof error);
    if (err != 0) {
        backup_file_name_it(file, error, sizeof error);
        printf("%s; do not rely on this backup\n", error);
        return EXIT_FAILED;
    }
    printf("%s: valid backup up to revision %" PRIu64 " of cluster %016" PRIx64, file->name,
           header.index, header.cluster_id);
    if (facts.count > 1) {
        printf(", which is shard %zu of %zu", facts.number, facts.count);
    }
    printf("\n");
    return EXIT_DONE;
}

/* `unlisted` is NULL, or why it is unknown whether the place has an archived log. */
static int verify_backup(const char *word, const char *unlisted)
{
    char error[1024];
    struct backup_file file;
    if (!backup_file_open(&file, word, error, sizeof error)) {
        return tool_error("verify", EXIT_USAGE, "%s", error);
    }
    int exit_status = verify_opened(&file);
    if (unlisted != NULL && strcmp(file.name, word) != 0 && exit_status == EXIT_DONE) {
        (void)fflush(stdout);
        exit_status =
            tool_error("verify", EXIT_USAGE, "only that backup was checked: %s", unlisted);
    }
    backup_file_close(&file);
    return inspect_flush("verify", exit_status);
}

/* ---- an archive ---- */

/* kvapp verify for an archive: reads every backup and every log object. */

/* Replays from a base to the next one, or to the end of its range. */
static bool apply_from(struct log_replay *replay, struct history *history, size_t position)
{
    const struct history_base *base = &history->bases[position];
    const bool has_next = position + 1 < history->base_count && base[1].range == base->range;
    const struct moment_target from = {.kind = MOMENT_REVISION, .value = base->at.index};
    const struct moment_target to = {.kind = has_next ? MOMENT_REVISION : MOMENT_END,
                                     .value = has_next ? base[1].at.index : 0};
    replay->moment.chain = history->ranges[base->range].chain;
    log_replay_begin(replay);
    const bool is_applied =
        moment_load(&replay->moment, history, from) && moment_advance(&replay->moment, to);
    log_replay_end(replay);
    moment_done(&replay->moment);
    return is_applied;
}

/* Returns how many bases have failed. */
static size_t apply_archived_log(struct log_replay *replay, struct history *history)
{
    size_t count = 0;
    for (size_t i = 0; i < history->base_count; i++) {
        if (!apply_from(replay, history, i)) {
            printf("%s\n", history->error);
            count++;
        }
    }
    return count;
}

/* Returns their number. */
static size_t print_problems(struct history *history)
{
    const struct catalog *catalog = archive_history_catalog(history);
    printf("%.*s", SLICE_ARGS(buf_slice(&catalog->problems)));
    const size_t count = history->range_count;
    if (count > 0 &&
        history->ranges[count - 1].chain == catalog->chains[catalog->chain_count - 1].tail.chain) {
        return catalog->problem_count;
    }
    printf("%s: no intact backup precedes the newest part of the log, so that part cannot be "
           "restored\n",
           history->name);
    return catalog->problem_count + 1;
}

/* Prints the problems and the restorable ranges. Returns an exit status. */
static int verify_archive(const char *word, const struct options *options)
{
    char error[HISTORY_ERROR_SIZE];
    struct log_replay replay;
    if (options_given(options, OPTION_SKIP)) {
        return tool_error("verify", EXIT_USAGE, "--skip needs a data directory");
    }
    CHECK(log_replay_init(&replay, word, options, error, sizeof error));
    struct history *history = archive_history_open(word, ARCHIVE_CHECK_ALL, error, sizeof error);
    if (history == NULL) {
        return tool_error("verify", EXIT_USAGE, "%s", error);
    }
    const bool applies = options_number(options, OPTION_APPLY) != 0;
    size_t count = applies ? apply_archived_log(&replay, history) : 0;
    count += print_problems(history);
    if (count == 0) {
        printf("%s: no problems found: ", word);
    } else {
        printf("%s: %zu %s found: ", word, count, count == 1 ? "problem" : "problems");
    }
    const struct catalog *catalog = archive_history_catalog(history);
    printf("%zu %s, %zu log %s%s\n", catalog->backup_count,
           catalog->backup_count == 1 ? "backup" : "backups", catalog->object_count,
           catalog->object_count == 1 ? "object" : "objects",
           applies && count == 0 ? ", and all entries can be applied" : "");
    inspect_print_ranges(history, false);
    history_free(history);
    return inspect_flush("verify", count == 0 ? EXIT_DONE : EXIT_FAILED);
}

/* ---- several shards ---- */

/* kvapp verify for the backups, archives or data directories of several shards. */

static int worse(int one, int other)
{
    return one > other ? one : other;
}

static int verify_set(const struct backup_set *set)
{
    const size_t count = set->manifest.count;
    size_t problems = 0;
    for (size_t i = 0; i < count; i++) {
        const struct manifest_file *listed = &set->manifest.files[i];
        char error[HISTORY_ERROR_SIZE];
        struct backup_file file;
        if (backup_set_open_file(set, i, &file, error, sizeof error)) {
            printf("%s: valid backup up to revision %" PRIu64 " of cluster %016" PRIx64
                   ", which is shard %zu of %zu\n",
                   file.name, listed->backup.index, listed->cluster_id, i, count);
            backup_file_close(&file);
        } else {
            printf("%s\n", error);
            problems++;
        }
        (void)fflush(stdout);
    }
    if (problems == 0) {
        printf("%s: valid backup of all %zu shards\n", set->path, count);
        return EXIT_DONE;
    }
    printf("%s: %zu of %zu shards cannot be restored; do not rely on this backup\n", set->path,
           problems, count);
    return EXIT_FAILED;
}

/* Checks the archived logs beside a set. --apply fails for a shard that has none. */
static int verify_archives(const struct shard_places *places, const struct options *options)
{
    int exit_status = EXIT_DONE;
    for (size_t i = 0; i < places->count; i++) {
        char error[HISTORY_ERROR_SIZE];
        const enum archive_log log = archive_history_find_log(places->at[i], error, sizeof error);
        if (log != ARCHIVE_LOG_NONE || options_number(options, OPTION_APPLY) != 0) {
            printf("\n");
            (void)fflush(stdout);
            exit_status = worse(exit_status, verify_place(places->at[i], options));
        }
    }
    /* The shards' histories may begin with this log, from before the first split. */
    char ignored[HISTORY_ERROR_SIZE];
    if (archive_history_find_log(places->set.place, ignored, sizeof ignored) == ARCHIVE_LOG_FOUND) {
        printf("\n");
        (void)fflush(stdout);
        exit_status = worse(exit_status, verify_place(places->set.place, options));
    }
    return exit_status;
}

/* A machine need not have every shard, so only a manifest proves that none is missing. */
static int verify_subdirectories(const struct shard_places *places, const char *word,
                                 const struct options *options)
{
    bool has_backups = false;
    for (size_t i = 0; i < places->count; i++) {
        has_backups = has_backups || archive_history_is_at(places->at[i]);
    }
    int exit_status = EXIT_DONE;
    for (size_t i = 0; i < places->count; i++) {
        struct stat about;
        if (has_backups && !archive_history_is_at(places->at[i])) {
            printf("the backup of shard %zu is missing: %s has none\n", i, places->at[i]);
        } else if (stat(places->at[i], &about) == 0) {
            exit_status = worse(exit_status, verify_place(places->at[i], options));
        }
        (void)fflush(stdout);
    }
    if (has_backups) {
        printf("%s has no manifest, so no backup of all shards was completed there\n", word);
    }
    return worse(exit_status, has_backups ? EXIT_FAILED : EXIT_DONE);
}

/* `word` is the user's argument. Returns the exit status. */
static int verify_shards(const struct shard_places *places, const char *word,
                         const struct options *options)
{
    if (options_given(options, OPTION_SKIP)) {
        return tool_error("verify", EXIT_USAGE, "--skip needs the data directory of one shard");
    }
    if (!places->has_set) {
        return inspect_flush("verify", verify_subdirectories(places, word, options));
    }
    int exit_status = verify_set(&places->set);
    if (strcmp(word, places->set.path) != 0 || options_number(options, OPTION_APPLY) != 0) {
        exit_status = worse(exit_status, verify_archives(places, options));
    }
    return inspect_flush("verify", exit_status);
}

/* ---- a data directory ---- */

static int verify_directory(const char *path, const struct options *options)
{
    char error[OPTIONS_ERROR_SIZE];
    struct inspection inspection;
    struct log_replay replay;
    if (!log_replay_init(&replay, path, options, error, sizeof error) ||
        inspection_open(&inspection, path, error, sizeof error) != 0) {
        return tool_error("verify", EXIT_USAGE, "%s", error);
    }
    inspection_read_with_progress(&inspection);
    const int applied =
        options_number(options, OPTION_APPLY) != 0 ? apply_log(&inspection, &replay) : EXIT_DONE;
    print_verdict(&inspection);
    return worse(applied, inspection_finish(&inspection, "verify"));
}

/* Whether the directory has backups and no files of a server. */
static bool is_backup_directory(const char *path)
{
    char error[OPTIONS_ERROR_SIZE];
    struct backup_file newest;
    if (!backup_file_open(&newest, path, error, sizeof error)) {
        return false;
    }
    backup_file_close(&newest);
    return !inspection_is_possible(path);
}

/* Whether the word names a directory or an S3 prefix that may have an archived log. */
static bool may_be_archive(const char *word)
{
    struct stat about;
    if (s3_is_url(word)) {
        struct placed_backup named;
        return !backup_place_read_name(strrchr(word, '/') + 1, &named);
    }
    return stat(word, &about) == 0 && S_ISDIR(about.st_mode) && !inspection_is_possible(word);
}

int verify_place(const char *word, const struct options *options)
{
    struct stat about;
    const bool is_data_directory =
        stat(word, &about) == 0 && S_ISDIR(about.st_mode) && !is_backup_directory(word);
    char error[HISTORY_ERROR_SIZE];
    const enum archive_log log = may_be_archive(word)
                                     ? archive_history_find_log(word, error, sizeof error)
                                     : ARCHIVE_LOG_NONE;
    if (log == ARCHIVE_LOG_FOUND) {
        return verify_archive(word, options);
    }
    if (!is_data_directory && options_number(options, OPTION_APPLY) != 0) {
        return tool_error(
            "verify", EXIT_USAGE,
            "--apply needs a data directory or an archive: a backup has no log entries to apply");
    }
    if (is_data_directory) {
        return verify_directory(word, options);
    }
    return verify_backup(word, log == ARCHIVE_LOG_UNKNOWN ? error : NULL);
}

int verify_main(const struct options *options)
{
    if (options->argument_count != 1) {
        return tool_error(
            "verify", EXIT_USAGE,
            "specify one data directory or backup: kvapp verify DIR, or kvapp verify FILE");
    }
    if (options_given(options, OPTION_SKIP) && options_number(options, OPTION_APPLY) == 0) {
        return tool_error("verify", EXIT_USAGE, "--skip needs --apply");
    }
    const char *word = (const char *)options->arguments[0].data;
    char error[HISTORY_ERROR_SIZE];
    struct shard_places places;
    int exit_status;
    if (!shard_places_find(&places, word, error, sizeof error)) {
        exit_status = tool_error("verify", EXIT_FAILED, "%s", error);
    } else {
        exit_status =
            places.count == 0 ? verify_place(word, options) : verify_shards(&places, word, options);
    }
    shard_places_done(&places);
    return exit_status;
}
