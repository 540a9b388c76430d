/*
 * kvapp rewind: writes a backup of a past moment.
 *
 * The result is an ordinary backup of the old cluster, so restore, verify and export accept it.
 */
#include "tools/subcommands.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/destination.h"
#include "config/program/interrupt.h"
#include "etcd/state/keyspace.h"
#include "log/snapshot_format.h"
#include "store/kv/kv.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_facts.h"
#include "tools/common/terminal.h"
#include "tools/common/time_text.h"
#include "tools/history/history_place.h"
#include "tools/history/log_replay.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>
#include <zstd.h>

struct rewinding {
    struct log_replay replay;
    struct moment_target target;
    const char *output;
    struct destination destination;
    FILE *out; /* for messages; standard output may be the backup */
    char error[HISTORY_ERROR_SIZE];
    bool has_shard; /* The history must be that of `shard`. */
    struct shard_facts shard;
};

/* ---- the backup ---- */

struct backup_writer {
    int file;
    ZSTD_CCtx *compressor;
    struct snapshot_place place;
    struct snapshot_chunk end; /* counts the chunks and their bytes */
    struct buf bytes;
};

static bool flush_bytes(struct backup_writer *writer)
{
    const bool is_written = destination_write(writer->file, buf_slice(&writer->bytes));
    writer->place.offset += writer->bytes.size;
    buf_clear(&writer->bytes);
    return is_written;
}

static bool write_chunk(struct backup_writer *writer, struct slice raw)
{
    snapshot_chunk_compress(writer->compressor, raw, writer->end.sequence++, writer->place,
                            &writer->bytes);
    writer->end.raw_size += raw.size;
    return flush_bytes(writer);
}

static bool write_chunks(struct backup_writer *writer, struct kv *kv)
{
    struct progress progress = progress_of(false);
    struct kv_snapshot *frozen = kv_freeze(kv);
    struct buf chunk = {0};
    bool is_written = true;
    while (is_written && kv_snapshot_next(frozen, &chunk)) {
        if (progress_is_due(&progress)) {
            (void)fprintf(stderr, "%" PRIu64 " MiB written", writer->place.offset >> 20);
        }
        is_written = !interrupt_pending() && write_chunk(writer, buf_slice(&chunk));
        buf_clear(&chunk);
    }
    const int number = errno;
    progress_end(&progress);
    buf_done(&chunk);
    CHECK(kv_snapshot_free_step(frozen, SIZE_MAX));
    errno = number;
    return is_written;
}

static bool write_backup(struct rewinding *rewinding, int file)
{
    const struct moment *moment = &rewinding->replay.moment;
    const struct history_state *state = &moment->state;
    struct snapshot_header header = {
        .cluster_id = moment->range->cluster_id,
        .index = kv_applied_index(state->kv),
        .term = state->term,
        .digest = kv_digest(state->kv),
    };
    struct backup_writer writer = {.file = file, .compressor = ZSTD_createCCtx(), .end.end = true};
    if (writer.compressor == NULL) {
        memory_exhausted("a compression context");
    }
    bool is_written = getentropy(&header.salt, sizeof header.salt) == 0;
    writer.place.salt = header.salt;
    snapshot_header_encode(&header, buf_extend(&writer.bytes, SNAPSHOT_HEADER_SIZE));
    is_written = is_written && flush_bytes(&writer) &&
                 write_chunk(&writer, buf_slice(&state->membership)) &&
                 write_chunks(&writer, state->kv);
    if (is_written) {
        snapshot_chunk_encode(&writer.end, writer.place,
                              buf_extend(&writer.bytes, SNAPSHOT_CHUNK_HEADER_SIZE));
        is_written = flush_bytes(&writer);
    }
    if (!is_written) {
        const char *why = strerror(errno);
        (void)snprintf(rewinding->error, sizeof rewinding->error, "%s: %s", rewinding->output,
                       interrupt_pending() ? "interrupted" : why);
    }
    ZSTD_freeCCtx(writer.compressor);
    buf_done(&writer.bytes);
    return is_written;
}

/* Writes a regular file, which gets its name when it is complete. */
static bool write_file(struct rewinding *rewinding)
{
    struct unfinished_file unfinished;
    char *error = rewinding->error;
    const size_t size = sizeof rewinding->error;
    interrupt_hold();
    if (!unfinished_file_create(&unfinished, &rewinding->destination, error, size)) {
        return false;
    }
    unfinished.interrupted = interrupt_pending;
    const bool is_finished = write_backup(rewinding, unfinished.file) &&
                             unfinished_file_finish(&unfinished, NULL, error, size);
    unfinished_file_done(&unfinished);
    return is_finished;
}

/* ---- the command ---- */

static void report(const struct rewinding *rewinding)
{
    const struct kv *kv = rewinding->replay.moment.state.kv;
    FILE *out = rewinding->out;
    const uint64_t index = kv_applied_index(kv);
    if (rewinding->target.kind == MOMENT_REVISION && index < rewinding->target.value) {
        (void)fprintf(out,
                      "Revision %" PRIu64 " is in the middle of a script's writes, so the backup "
                      "ends before that script.\n",
                      rewinding->target.value);
    }
    uint64_t keys = 0;
    for (unsigned i = 0; i < DATABASES; i++) {
        keys += kv_database_counts(kv, i).stored;
    }
    (void)fprintf(out, "%s: a backup of revision %" PRIu64 ", %s, with %" PRIu64 " Redis %s",
                  rewinding->output, index, time_text_local(kv_time_ms(kv)).text, keys,
                  keys == 1 ? "key" : "keys");
    if (etcd_is_used(kv_map(kv))) {
        keys = etcd_sizes(kv_map(kv)).keys;
        (void)fprintf(out, " and %" PRIu64 " etcd %s at etcd revision %" PRId64, keys,
                      keys == 1 ? "key" : "keys", etcd_revision(kv_map(kv)));
    }
    const struct shard_facts shard = shard_facts_of(kv_map(kv));
    if (shard.count > 1) {
        (void)fprintf(out, ", of shard %zu of %zu", shard.number, shard.count);
    }
    (void)fputs("\n", out);
}

static void suggest_restore(const struct rewinding *rewinding)
{
    const struct kv *kv = rewinding->replay.moment.state.kv;
    const struct shard_facts shard = shard_facts_of(kv_map(kv));
    const uint64_t index = kv_applied_index(kv);
    FILE *out = rewinding->out;
    if (shard.count > 1 || rewinding->shard.number != 0) {
        const size_t number = rewinding->has_shard ? rewinding->shard.number : shard.number;
        (void)fprintf(out, "\nTo restore it, on each member of shard %zu:\n\n    kvapp restore",
                      number);
        shell_quote_print_path(out, rewinding->output);
        (void)fprintf(out, " --shard %zu --config FILE\n", number);
    } else {
        (void)fputs("\nTo create a new single-node cluster from it:\n\n    kvapp restore", out);
        shell_quote_print_path(out, rewinding->output);
        (void)fprintf(out, " --data-dir rewound-%" PRIu64 "\n", index);
        (void)fputs(
            "\nFor a cluster of several members, restore it on each one, with that member's "
            "--config\ninstead of --data-dir. See `kvapp restore --help`.\n",
            out);
    }
}

/* The end must be that of all stored entries. Leaving some out takes a revision or a time. */
static bool reaches_end(const struct moment *moment, struct history *history)
{
    const struct history_range *range = moment->range;
    if (history->omitted_count > 0) {
        struct buf text = {0};
        history_describe_omitted(history, &text);
        (void)history_fail(history, "%s: %.*s. To do without them, use --to-revision %" PRIu64,
                           history->name, SLICE_ARGS(buf_slice(&text)), range->last.index);
        buf_done(&text);
        return false;
    }
    return moment->chain != 0 ||
           !archive_history_goes_beyond(history, range->cluster_id, range->last) ||
           history_fail(history,
                        "%s: the log continues after revision %" PRIu64
                        ", but no intact backup leads to it. To do without it, use --to-revision "
                        "%" PRIu64,
                        history->name, range->last.index, range->last.index);
}

/* A restored cluster follows its predecessor. Clusters that share a place overlap instead. */
static bool has_one_end(const struct history *history)
{
    const struct history_range *newest = &history->ranges[history->range_count - 1];
    for (const struct history_range *range = history->ranges; range < newest; range++) {
        if (range->cluster_id != newest->cluster_id &&
            range->last.time_ms > newest->first.time_ms) {
            return false;
        }
    }
    return true;
}

static bool load_moment(struct rewinding *rewinding, struct history *history)
{
    struct moment *moment = &rewinding->replay.moment;
    if (rewinding->target.kind == MOMENT_END && moment->chain == 0 && !has_one_end(history)) {
        return history_fail(history,
                            "%s: several clusters have archived their log there at the same "
                            "time; choose one with --chain",
                            history->name);
    }
    log_replay_begin(&rewinding->replay);
    const bool is_loaded = moment_load(moment, history, rewinding->target);
    log_replay_end(&rewinding->replay);
    if (is_loaded && history->ranges[history->range_count - 1].last.index == 0) {
        return history_fail(history, "%s: no entry is known to be committed", history->name);
    }
    /* A server that has joined learns the members, and the feature level, from its log. */
    if (is_loaded &&
        (moment->state.membership.size == 0 || kv_applied_index(moment->state.kv) == 0)) {
        return history_fail(history, "%s: the cluster had no data yet at that moment",
                            history->name);
    }
    return is_loaded && (rewinding->target.kind != MOMENT_END || reaches_end(moment, history));
}

static bool is_right_shard(const struct rewinding *rewinding, struct history *history)
{
    const struct shard_facts found = shard_facts_of(kv_map(rewinding->replay.moment.state.kv));
    /* The moment may be before the first split, and then the state has the keys of all shards. */
    return !rewinding->has_shard || (found.count == 0 && rewinding->shard.origin == 0) ||
           shard_facts_check_source(found, rewinding->shard, history->name, history->error,
                                    sizeof history->error);
}

static int run(struct rewinding *rewinding, const char *place)
{
    struct history *history = history_open(place, rewinding->error, sizeof rewinding->error);
    if (history == NULL) {
        return tool_error("rewind", EXIT_USAGE, "%s", rewinding->error);
    }
    const int stream = rewinding->destination.stream;
    int exit_status = EXIT_DONE;
    if (!load_moment(rewinding, history) || !is_right_shard(rewinding, history)) {
        exit_status = history_report(history, "rewind");
    } else if (stream >= 0 ? write_backup(rewinding, stream) : write_file(rewinding)) {
        report(rewinding);
        if (stream < 0) {
            suggest_restore(rewinding);
        }
    } else {
        exit_status = tool_error("rewind", EXIT_FAILED, "%s", rewinding->error);
    }
    moment_done(&rewinding->replay.moment);
    history_free(history);
    return exit_status;
}

static int rewind_one(struct rewinding *rewinding, const char *place, const struct options *options)
{
    char *error = rewinding->error;
    const size_t size = sizeof rewinding->error;
    const struct destination_options how = {.force = options_number(options, OPTION_FORCE) != 0};
    if (!log_replay_init(&rewinding->replay, place, options, error, size) ||
        !destination_find(&rewinding->destination, rewinding->output, &how, error, size)) {
        return tool_error("rewind", EXIT_USAGE, "%s", error);
    }
    rewinding->out = rewinding->destination.stream == STDOUT_FILENO ? stderr : stdout;
    rewinding->has_shard = options_given(options, OPTION_SHARD);
    rewinding->shard.number = options_number(options, OPTION_SHARD);
    const bool is_valid =
        history_option_chain(options, "rewind", &rewinding->replay.moment.chain) &&
        history_option_target(options, "rewind", rewinding->out, &rewinding->target);
    const int exit_status = is_valid ? run(rewinding, place) : EXIT_USAGE;
    destination_done(&rewinding->destination);
    return exit_status;
}

/* ---- all shards ---- */

/* Writes the loaded state into the set, and adds it to the manifest. The state of a cluster that
 * had no shards yet becomes an ordinary backup in the place itself. */
static bool write_shard(struct rewinding *rewinding, struct backup_place *place,
                        struct manifest *manifest)
{
    const struct moment *moment = &rewinding->replay.moment;
    const struct kv *kv = moment->state.kv;
    struct manifest_file *file = &manifest->files[rewinding->shard.number];
    *file = (struct manifest_file){
        .backup = {.time = (time_t)(kv_time_ms(kv) / 1000), .index = kv_applied_index(kv)},
        .cluster_id = moment->range->cluster_id};
    backup_place_write_name(file->backup.name, file->backup.time, file->backup.index);
    const struct shard_facts facts = shard_facts_of(kv_map(kv));
    manifest->origin = facts.origin;
    manifest->count = larger(manifest->count, facts.count);
    if (manifest->count > 1 && !backup_set_prepare(place, manifest->count)) {
        return EXPLAINED(false, rewinding->error, sizeof rewinding->error, "%s", place->error);
    }
    const struct backup_set set = {.place = place->name, .manifest = *manifest};
    char *path = manifest->count > 1 ? backup_set_file_path(&set, rewinding->shard.number)
                                     : backup_place_path(place, file->backup.name);
    const struct destination_options how = {.force = true}; /* It is from an interrupted run. */
    struct stat about;
    rewinding->output = path;
    bool is_written = destination_find(&rewinding->destination, path, &how, rewinding->error,
                                       sizeof rewinding->error);
    if (is_written) {
        is_written = write_file(rewinding);
        destination_done(&rewinding->destination);
        interrupt_release();
    }
    if (is_written) {
        file->backup.size = stat(path, &about) == 0 ? (uint64_t)about.st_size : 0;
        report(rewinding);
        if (manifest->count == 1) {
            printf("The cluster had no shards at that moment.\n");
            suggest_restore(rewinding);
        }
        (void)fflush(stdout);
    }
    rewinding->output = NULL;
    free(path);
    return is_written;
}

/* Only one shard's state is in memory at a time. */
static int rewind_shard(struct rewinding *rewinding, const struct shard_places *places,
                        struct backup_place *place, struct manifest *manifest,
                        const struct options *options)
{
    char *error = rewinding->error;
    const size_t size = sizeof rewinding->error;
    struct history *history = shard_places_open(places, rewinding->shard.number, error, size);
    if (history == NULL) {
        return tool_error("rewind", EXIT_USAGE, "%s", error);
    }
    CHECK(log_replay_init(&rewinding->replay, history->name, options, error, size));
    int exit_status = EXIT_DONE;
    if (!load_moment(rewinding, history) || !is_right_shard(rewinding, history)) {
        exit_status = history_report(history, "rewind");
    } else if (!write_shard(rewinding, place, manifest)) {
        exit_status = tool_error("rewind", EXIT_FAILED, "%s", error);
    }
    moment_done(&rewinding->replay.moment);
    history_free(history);
    return exit_status;
}

/* The states tell which shards existed at that moment, so the manifest grows with them. */
static int write_set(struct rewinding *rewinding, const struct shard_places *places,
                     struct backup_place *place, const struct options *options)
{
    struct manifest *manifest = &(struct manifest){.count = 1};
    int exit_status = EXIT_DONE;
    rewinding->has_shard = true;
    for (size_t i = 0; i < manifest->count && exit_status == EXIT_DONE; i++) {
        rewinding->shard = (struct shard_facts){
            .count = places->has_set ? 0 : places->count, .number = i, .origin = manifest->origin};
        exit_status = rewind_shard(rewinding, places, place, manifest, options);
        /* The archive of a parent may end before the split, and that of its child after it. */
        if (rewinding->target.kind == MOMENT_END && manifest->count > 1) {
            manifest->count = larger(manifest->count, places->set.manifest.count);
        }
    }
    if (exit_status != EXIT_DONE || manifest->count == 1) {
        return exit_status;
    }
    char name[BACKUP_NAME_SIZE];
    if (!backup_set_write(place, manifest, name)) {
        return tool_error("rewind", EXIT_FAILED, "%s", place->error);
    }
    printf("%s/%s: a backup of all %zu shards\n\nTo restore it, on each machine:\n\n"
           "    kvapp restore",
           place->name, name, manifest->count);
    shell_quote_print_path(stdout, place->name);
    printf(" --config FILE\n");
    return EXIT_DONE;
}

/* Restore takes the newest set in a directory, which need not be the one that was written last. */
static bool open_output(struct rewinding *rewinding, struct backup_place *place)
{
    char *error = rewinding->error;
    const size_t size = sizeof rewinding->error;
    const char *output = rewinding->output;
    struct backup_set set;
    if (s3_is_url(output)) {
        return EXPLAINED(false, error, size, "--output must be a local directory");
    }
    const enum set_result result = backup_set_open(&set, output, error, size);
    if (result == SET_FOUND) {
        backup_set_close(&set);
    }
    if (result == SET_FOUND || archive_history_is_at(output)) {
        return EXPLAINED(false, error, size, "%s already has a backup; specify a new directory",
                         output);
    }
    if (result != SET_NONE || !backup_set_make_directory(output, error, size)) {
        return false;
    }
    return backup_place_init(place, output) || EXPLAINED(false, error, size, "%s", place->error);
}

static int rewind_all(struct rewinding *rewinding, const struct shard_places *places,
                      const struct options *options)
{
    char *error = rewinding->error;
    const size_t size = sizeof rewinding->error;
    rewinding->out = stdout;
    if (!shard_places_check_options(options, error, size)) {
        return tool_error("rewind", EXIT_USAGE, "%s", error);
    }
    if (!history_option_target(options, "rewind", stdout, &rewinding->target)) {
        return EXIT_USAGE;
    }
    struct backup_place place;
    if (!open_output(rewinding, &place)) {
        return tool_error("rewind", EXIT_USAGE, "%s", error);
    }
    const int exit_status = write_set(rewinding, places, &place, options);
    backup_place_done(&place);
    return exit_status;
}

int rewind_main(const struct options *options)
{
    struct rewinding rewinding = {.output = options_string(options, OPTION_OUTPUT)};
    char *error = rewinding.error;
    const size_t size = sizeof rewinding.error;
    if (options->argument_count != 1 || rewinding.output == NULL) {
        return tool_error("rewind", EXIT_USAGE,
                          "specify one data directory or archive, a point in time and an output "
                          "file: kvapp rewind PLACE --to-time '10m ago' --output FILE");
    }
    const char *word = (const char *)options->arguments[0].data;
    struct shard_places places;
    const char *place = shard_places_find(&places, word, error, size)
                            ? shard_places_choose(&places, word, options, error, size)
                            : NULL;
    int exit_status;
    if (place == NULL) {
        exit_status = tool_error("rewind", EXIT_USAGE, "%s", error);
    } else if (places.count == 0 || options_given(options, OPTION_SHARD)) {
        exit_status = rewind_one(&rewinding, place, options);
    } else {
        exit_status = rewind_all(&rewinding, &places, options);
    }
    shard_places_done(&places);
    interrupt_release();
    return exit_status;
}
