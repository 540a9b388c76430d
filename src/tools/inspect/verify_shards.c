#include "tools/inspect/verify_shards.h"

#include "tools/backup/set_files.h"
#include "tools/history/archive_history.h"
#include "tools/inspect/inspect.h"

#include <inttypes.h>
#include <stdio.h>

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

int verify_shards(const struct shard_places *places, const char *word,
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
