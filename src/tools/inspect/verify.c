/* kvapp verify: reads every byte of a data directory, a backup or an archive, and reports what is
 * wrong and what a server would do about it. */
#include "store/kv/kv.h"
#include "tools/backup/backup_file.h"
#include "tools/backup/place.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/history/archive_history.h"
#include "tools/history/directory_history.h"
#include "tools/history/log_replay.h"
#include "tools/inspect/inspect.h"
#include "tools/inspect/verify_archive.h"
#include "tools/inspect/verify_shards.h"

#include <inttypes.h>
#include <stdio.h>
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
    return fflush(stdout) == 0 ? exit_status
                               : tool_error("verify", EXIT_USAGE, "cannot write the output");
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
    const int verified = inspection_finish(&inspection, "verify");
    return applied > verified ? applied : verified;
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
    struct inspection inspection;
    if (inspection_open(&inspection, path, error, sizeof error) != 0) {
        return true;
    }
    inspection_done(&inspection);
    return false;
}

/* Whether the word names a directory or an S3 prefix that may have an archived log. */
static bool may_be_archive(const char *word)
{
    struct stat about;
    if (s3_is_url(word)) {
        struct placed_backup named;
        return !backup_place_read_name(strrchr(word, '/') + 1, &named);
    }
    char error[OPTIONS_ERROR_SIZE];
    struct inspection inspection;
    if (stat(word, &about) != 0 || !S_ISDIR(about.st_mode)) {
        return false;
    }
    if (inspection_open(&inspection, word, error, sizeof error) != 0) {
        return true;
    }
    inspection_done(&inspection);
    return false;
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
