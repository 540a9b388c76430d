/*
 * kvapp inspect for a set, or for the data directories of a machine. With --json:
 *
 *     {"manifest":"PATH","shards":[{"shard":0,"file":"PATH","inspection":{...}}, ...]}
 *
 * Without a manifest, "manifest" and "file" are absent. So is "inspection" if it has failed, or if
 * the shard has no archived log.
 */
#include "tools/inspect/inspect.h"

#include "tools/common/terminal.h"
#include "tools/data_reader/write_search.h"
#include "tools/history/history_place.h"
#include "tools/shell/output.h"

#include <inttypes.h>
#include <stdlib.h>

static void print_json_path(const char *name, const char *path)
{
    json_t *text = output_json_text(path);
    printf("\"%s\":", name);
    CHECK(json_dumpf(text, stdout, JSON_ENCODE_ANY) == 0 || ferror(stdout));
    printf(",");
    json_decref(text);
}

static void print_set(const struct backup_set *set)
{
    printf("Backup of %zu shards in %s\n", set->manifest.count, set->path);
    printf("  %5s  %16s  %12s  %s\n", "SHARD", "REVISION", "SIZE", "FILE");
    for (size_t i = 0; i < set->manifest.count; i++) {
        const struct placed_backup *backup = &set->manifest.files[i].backup;
        printf("  %5zu  %16" PRIu64 "  %12" PRIu64 "  shard-%zu/%s\n", i, backup->index,
               backup->size, i, backup->name);
    }
}

/* Whether there is more to show than the manifest has. A search fails without a log. */
static bool has_history(const struct shard_places *places, size_t shard,
                        const struct options *options)
{
    char ignored[HISTORY_ERROR_SIZE];
    return !places->has_set || inspect_is_search(options) ||
           archive_history_find_log(places->at[shard], ignored, sizeof ignored) != ARCHIVE_LOG_NONE;
}

/* With --shard in the options, the suggested commands have it too. */
static int inspect_shard(const struct shard_places *places, size_t shard,
                         const struct options *options)
{
    struct options own = *options;
    own.values[OPTION_SHARD] =
        (struct option_value){.source = OPTION_FROM_COMMAND_LINE, .number = shard};
    (void)fflush(stdout);
    return inspect_place(places->at[shard], &own);
}

/* An inspection that fails may print nothing, so JSON needs a check beforehand. */
static bool can_inspect(const struct shard_places *places, size_t shard)
{
    char error[HISTORY_ERROR_SIZE];
    if (inspection_is_possible(places->at[shard])) {
        return true;
    }
    struct history *history = shard_places_open(places, shard, error, sizeof error);
    const bool is_open = history != NULL;
    history_free(history);
    if (!is_open) {
        (void)tool_error("inspect", EXIT_USAGE, "%s", error);
    }
    return is_open;
}

static int print_shard_json(const struct shard_places *places, size_t shard,
                            const struct options *options)
{
    int exit_status = EXIT_USAGE;
    printf("{");
    if (places->has_set) {
        char *path = backup_set_file_path(&places->set, shard);
        print_json_path("file", path);
        free(path);
    }
    printf("\"shard\":%zu", shard);
    if (!has_history(places, shard, options)) {
        exit_status = EXIT_DONE;
    } else if (can_inspect(places, shard)) {
        printf(",\"inspection\":");
        exit_status = inspect_shard(places, shard, options);
    }
    printf("}");
    return exit_status;
}

static void suggest_undo(const struct options *options)
{
    static const enum option_id repeated[] = {OPTION_COMMAND, OPTION_SINCE, OPTION_UNTIL};
    printf("\nTo preview an undo of all matching writes in all shards:\n\n    kvapp undo");
    shell_quote_print_path(stdout, (const char *)options->arguments[0].data);
    for (size_t i = 0; i < sizeof repeated / sizeof repeated[0]; i++) {
        if (options_given(options, repeated[i])) {
            shell_quote_print_option(stdout, option_table[repeated[i]].name,
                                     options_string(options, repeated[i]));
        }
    }
    write_search_print(options, stdout);
    printf("\n");
}

int inspect_shards(const struct shard_places *places, const struct options *options)
{
    const bool is_json = options_number(options, OPTION_JSON) != 0;
    if (is_json) {
        printf("{");
        if (places->has_set) {
            print_json_path("manifest", places->set.path);
        }
        printf("\"shards\":[");
    } else if (places->has_set) {
        print_set(&places->set);
    }
    int worst = EXIT_DONE;
    size_t shown = 0;
    for (size_t i = 0; i < places->count; i++) {
        struct stat about;
        if (!places->has_set && stat(places->at[i], &about) != 0) {
            continue; /* This machine has no member of that shard. */
        }
        if (!is_json && !has_history(places, i, options)) {
            continue;
        }
        if (is_json) {
            printf("%s", shown > 0 ? "," : "");
        } else {
            printf("%sShard %zu\n", shown > 0 || places->has_set ? "\n" : "", i);
        }
        shown++;
        const int exit_status =
            is_json ? print_shard_json(places, i, options) : inspect_shard(places, i, options);
        worst = exit_status > worst ? exit_status : worst;
    }
    if (is_json) {
        printf("]}\n");
    } else if (worst == EXIT_DONE && options_given(options, OPTION_COMMAND)) {
        suggest_undo(options);
    }
    return inspect_flush("inspect", worst);
}
