/*
 * `kvapp export FILE`: writes all keys of a cluster into an RDB file, by default for the oldest
 * Redis that can hold them. Nothing is written while there is a loss that --skip does not accept.
 *
 * The keys come from a backup, which is a point-in-time snapshot. The state is loaded into memory
 * and compared with its digest before the first byte is written.
 *
 *     cluster ──► backup in a temporary file ──► state ──► RDB file
 *     --backup FILE ─────────────────────────────► ▲
 *
 * With shards, the first state shows which others exist. Their backups are all fetched before
 * writing begins, and then loaded one at a time, first to find the losses and then again, so memory
 * is needed for only one shard. During a split, the child is exported only if the backup of its
 * parent no longer has its slots.
 *
 * Ctrl-C interrupts any step, and leaves an existing file unchanged. SIGINT is blocked only while
 * there is something to clean up. At other times it kills the process immediately, even during a
 * wait for a disk or a pipe.
 */
#include "tools/subcommands.h"

#include "base/address_list.h"
#include "base/fixed_text.h"
#include "config/program/destination.h"
#include "config/program/interrupt.h"
#include "io/io.h"
#include "store/commands/store.h"
#include "store/encoding/shard_directory.h"
#include "store/kv/kv.h"
#include "store/slots/records.h"
#include "store/values/map.h"
#include "store/values/value_kind.h"
#include "tools/backup/backup_file.h"
#include "tools/backup/set_files.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/common/shard_choice.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/common/terminal.h"
#include "tools/import_export/export_file.h"
#include "tools/import_export/report_losses.h"
#include "types/rdb/format.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct export {
    const struct options *options;
    struct destination destination;
    struct cli_connection connection;
    struct kv *kv;
    struct shard_directory *directory; /* NULL unless all shards are exported */
    struct other_shard {
        unsigned number;
        struct spool backup;
    } others[SHARDS_MAX]; /* With shards, the first one is included. */
    size_t other_count;
    struct progress progress;
    struct export_file file;
    struct losses losses;
    uint32_t needs;
    char sentence[SENTENCE_SIZE];
};

/* ---- keys that a split has moved ---- */

/*
 * The files of a set are not from one moment, so that of a parent may still have the keys that a
 * split has moved to a child. Exporting each subdirectory must yield every key only once, and must
 * not revive the keys that the child has deleted.
 */

/* The newest shard knows of all splits. Returns NULL with a message in `error`. */
static struct shard_directory *read_directory(const struct backup_set *set, char *error,
                                              size_t error_size)
{
    struct backup_file file;
    struct shard_facts facts;
    struct shard_directory *directory = NULL;
    if (backup_set_open_file(set, set->manifest.count - 1, &file, error, error_size)) {
        (void)shard_directory_of_backup(file.path, &facts, &directory, error, error_size);
        backup_file_close(&file);
    }
    return directory;
}

/* Leaves the state as it would be just before a sweep. Returns the number of slots that it loses.
 */
static unsigned disown(struct shard_state *shard, const struct shard_directory *directory,
                       size_t known_count)
{
    const struct shard_state before = *shard;
    unsigned count = 0;
    memset(shard->slots, 0, sizeof shard->slots);
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        const bool has_owned = shard_state_owns(&before, slot);
        const bool has_moved = has_owned && directory->owners[slot] >= known_count;
        shard_state_set(shard, slot, has_owned && !has_moved);
        count += has_moved;
    }
    shard->has_foreign_keys |= count > 0;
    return count;
}

static bool hide_in_set(struct map *map, const struct backup_set *set, char *error,
                        size_t error_size)
{
    const struct shard_facts facts = shard_facts_of(map);
    if (set->manifest.origin != facts.origin || set->manifest.count <= facts.count) {
        return true;
    }
    char cause[BACKUP_ERROR_SIZE] = "";
    struct shard_directory *directory = read_directory(set, cause, sizeof cause);
    if (directory == NULL) {
        return EXPLAINED(false, error, error_size,
                         "this backup is older than a split, and the moved slots are unknown: %s. "
                         "To export all its keys, specify the file",
                         cause);
    }
    const unsigned count = disown(&map->shard, directory, facts.count);
    free(directory);
    if (count > 0) {
        (void)fprintf(stderr,
                      "Note: a later split has moved %u slots to other shards of this backup, so "
                      "their keys are left out. To include them, specify the file\n",
                      count);
    }
    return true;
}

/* If `word` is a subdirectory of a set that has more shards than its loaded state knows of, hides
 * the keys of those shards, and prints a note. Returns false with a message in `error`. */
static bool export_hide_moved_keys(struct map *map, const char *word, char *error,
                                   size_t error_size)
{
    uint64_t shard = 0;
    char *place = backup_set_parse_shard_place(word, &shard);
    struct backup_set set;
    const enum set_result result = place == NULL || !map->shard.is_set
                                       ? SET_NONE
                                       : backup_set_open(&set, place, error, error_size);
    free(place);
    if (result != SET_FOUND) {
        return result == SET_NONE;
    }
    const bool is_done = hide_in_set(map, &set, error, error_size);
    backup_set_close(&set);
    return is_done;
}

/* ---- the state ---- */

struct loading {
    struct blocking_snapshot reading;
    void (*on_ready)(struct snapshot_walk *walk); /* that of `reading` */
    struct progress *progress;
};

/* Shows the progress before each part of the file. */
static void on_ready(struct snapshot_walk *walk)
{
    struct loading *loading = CONTAINER_OF(walk, struct loading, reading.walk);
    if (walk->size > 0 && progress_is_due(loading->progress)) {
        (void)fprintf(stderr, "%" PRIu64 "%% of the backup loaded",
                      walk->offset * 100 / walk->size);
    }
    loading->on_ready(walk);
}

/* Loads the state of a backup. Returns false with a sentence. */
static bool load(struct export *export, const char *path)
{
    struct io *io = NULL;
    struct loading loading = {.progress = &export->progress};
    struct blocking_snapshot *reading = &loading.reading;
    struct blocking_storage store = {.path = path};
    if (io_new(IO_BACKEND_PORTABLE, export->sentence, SENTENCE_SIZE, &io) != 0) {
        return false;
    }
    blocking_snapshot_init(reading, io, path, 0);
    loading.on_ready = reading->walk.on_ready;
    reading->walk.on_ready = on_ready;
    const bool is_loaded = blocking_storage_load(&store, reading, &export->kv) == 0;
    progress_end(&export->progress);
    if (!is_loaded) {
        (void)snprintf(export->sentence, SENTENCE_SIZE, "%s", store.sentence);
    }
    snapshot_walk_done(&reading->walk);
    io_free(io);
    return is_loaded;
}

/* Replaces the state by that of the next shard. Returns false with a sentence. */
static bool load_other(struct export *export, const struct other_shard *other)
{
    kv_free(export->kv);
    export->kv = NULL;
    if (!load(export, other->backup.path)) {
        return false;
    }
    const struct map *map = kv_map(export->kv);
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const bool is_right = directory != NULL && map->shard.number == other->number &&
                          shard_directory_is_related(directory, export->directory);
    free(directory);
    return is_right || EXPLAINED(false, export->sentence, SENTENCE_SIZE,
                                 "the servers of shard %u have the data of another shard or "
                                 "cluster; check --cluster, or wait for the end of its split",
                                 other->number);
}

/* A backup that the cluster sends. */
struct fetching {
    struct kvapp_backup backup;
    int file;
    int error; /* errno, or 0 */
    uint64_t received;
    struct progress *progress;
};

static bool begin_backup(struct kvapp_backup *backup)
{
    struct fetching *fetching = CONTAINER_OF(backup, struct fetching, backup);
    const bool is_empty =
        ftruncate(fetching->file, 0) == 0 && lseek(fetching->file, 0, SEEK_SET) == 0;
    fetching->error = is_empty ? 0 : errno;
    fetching->received = 0;
    return is_empty;
}

static bool write_piece(struct kvapp_backup *backup, const void *bytes, size_t size)
{
    struct fetching *fetching = CONTAINER_OF(backup, struct fetching, backup);
    const bool is_written = destination_write(fetching->file, slice_of(bytes, size));
    fetching->error = is_written ? 0 : errno;
    fetching->received += size;
    if (progress_is_due(fetching->progress)) {
        (void)fprintf(stderr, "%" PRIu64 " of %" PRIu64 " MiB received", fetching->received >> 20,
                      backup->size >> 20);
    }
    return is_written;
}

static bool is_interrupted(void *)
{
    return interrupt_pending();
}

/* Fetches a backup into the file, which has no name. `other` is NULL for the cluster that the
 * options name. Returns the exit status. */
static int fetch(struct export *export, const struct other_shard *other, int file)
{
    struct kvapp_client_options options = export->connection.options;
    struct kvapp_client *client;
    char members[SHARD_LIST_SIZE];
    char place[16] = "";
    if (other != NULL) {
        (void)snprintf(place, sizeof place, "shard %u: ", other->number);
        shard_choice_pin(&options, export->directory, other->number, members);
    }
    if (kvapp_client_new(&options, &client) != 0) {
        return tool_error("export", EXIT_NO_ANSWER, "%s%s", place, export->connection.reason);
    }
    kvapp_client_interrupt_when(client, is_interrupted, NULL);
    struct fetching fetching = {
        .backup = {.begin = begin_backup, .piece = write_piece},
        .file = file,
        .progress = &export->progress,
    };
    const bool is_child = other != NULL && export->directory->rows[other->number].has_parent;
    int status = is_child ? shard_await_own_state(client, &options) : 0;
    status = status != 0 ? status : kvapp_backup(client, &fetching.backup);
    progress_end(&export->progress);
    int exit_status = EXIT_DONE;
    if (status != 0) {
        const char *reason =
            fetching.error != 0 ? strerror(fetching.error) : kvapp_client_error(client);
        exit_status =
            tool_error("export", EXIT_NO_ANSWER, "%s%s: %s", place, kvapp_err_sentence(status),
                       interrupt_pending() ? "interrupted" : reason);
    }
    kvapp_client_free(client);
    return exit_status;
}

/* Adds the children that a split has created before the backup of their parent was taken. */
static int find_children(struct export *export, const struct other_shard *other, bool *is_wanted)
{
    struct shard_facts facts;
    struct shard_directory *own = NULL;
    if (shard_directory_of_backup(other->backup.path, &facts, &own, export->sentence,
                                  SENTENCE_SIZE) != 0) {
        return tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    if (own != NULL && shard_directory_is_related(own, export->directory)) {
        shard_directory_extend(export->directory, own);
        for (size_t i = 0; i < own->count; i++) {
            is_wanted[i] |= own->rows[i].has_parent && own->rows[i].parent == other->number;
        }
    }
    free(own);
    return EXIT_DONE;
}

static int fetch_other_shards(struct export *export)
{
    const struct map *map = kv_map(export->kv);
    int exit_status = EXIT_DONE;
    export->directory = shard_directory_decode(shard_stored_directory(map));
    CHECK(export->directory != NULL); /* Loading has validated it. */
    bool is_wanted[SHARDS_MAX] = {0};
    for (size_t i = 0; i < export->directory->count; i++) {
        is_wanted[i] = i != map->shard.number;
    }
    interrupt_hold();
    for (unsigned i = 0; i < export->directory->count && exit_status == EXIT_DONE; i++) {
        struct other_shard *other = &export->others[export->other_count];
        if (!is_wanted[i]) {
            continue;
        }
        if (!spool_open(&other->backup, export->sentence, SENTENCE_SIZE)) {
            exit_status = tool_error("export", EXIT_FAILED, "%s", export->sentence);
            break;
        }
        other->number = i;
        export->other_count++;
        exit_status = fetch(export, other, other->backup.file);
        if (exit_status == EXIT_DONE) {
            exit_status = find_children(export, other, is_wanted);
        }
    }
    interrupt_release();
    return exit_status;
}

static int load_from_cluster(struct export *export)
{
    struct spool spool;
    if (!cli_connection_init(&export->connection, export->options)) {
        return tool_error("export", EXIT_USAGE, "%s", export->connection.reason);
    }
    interrupt_hold();
    const bool is_open = spool_open(&spool, export->sentence, SENTENCE_SIZE);
    int exit_status = is_open ? fetch(export, NULL, spool.file)
                              : tool_error("export", EXIT_FAILED, "%s", export->sentence);
    interrupt_release();
    if (exit_status == EXIT_DONE && !load(export, spool.path)) {
        exit_status = tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    const struct kvapp_client_options *options = &export->connection.options;
    if (exit_status == EXIT_DONE && !options->has_shard &&
        shard_facts_of(kv_map(export->kv)).count > 1) {
        export->others[export->other_count++] =
            (struct other_shard){kv_map(export->kv)->shard.number, spool};
        return fetch_other_shards(export);
    }
    if (is_open) {
        spool_close(&spool);
    }
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    const struct shard_state *shard = &kv_map(export->kv)->shard;
    const bool is_expected = options->has_shard ? shard->is_set && shard->number == options->shard
                                                : address_list_count_shards(options->cluster) == 1;
    return is_expected ? EXIT_DONE
                       : tool_error("export", EXIT_FAILED,
                                    "the servers do not have the data of shard %" PRIu32
                                    "; check --cluster, and that the shards are assembled",
                                    options->shard);
}

static const char set_advice[] =
    "To export a sharded backup, give --backup each subdirectory shard-N in turn, "
    "or restore it and export from the cluster";

/* The loader takes a manifest for a damaged backup. */
static void explain_manifest(struct export *export, const char *path)
{
    struct snapshot_header header;
    char sentence[SENTENCE_SIZE];
    if (backup_header(path, &header, sentence, sizeof sentence) != 0 &&
        strstr(sentence, BACKUP_IS_MANIFEST) != NULL) {
        memcpy(export->sentence, sentence, sizeof sentence);
    }
}

static int load_from_file(struct export *export, const char *word)
{
    struct backup_file file;
    char *path = option_path(word);
    int exit_status = EXIT_DONE;
    if (!backup_file_open(&file, path, export->sentence, SENTENCE_SIZE)) {
        backup_file_advise(&file, set_advice, export->sentence, SENTENCE_SIZE);
        exit_status = tool_error("export", EXIT_USAGE, "%s", export->sentence);
    } else {
        if (!load(export, file.path)) {
            explain_manifest(export, file.path);
            backup_file_name_it(&file, export->sentence, SENTENCE_SIZE);
            backup_file_advise(&file, set_advice, export->sentence, SENTENCE_SIZE);
            exit_status = tool_error("export", EXIT_USAGE, "%s", export->sentence);
        } else if (!export_hide_moved_keys(&kv_store(export->kv)->map, path, export->sentence,
                                           SENTENCE_SIZE)) {
            exit_status = tool_error("export", EXIT_USAGE, "%s", export->sentence);
        } else if (shard_facts_of(kv_map(export->kv)).count > 1) {
            (void)fprintf(
                stderr,
                "Warning: this is a backup of shard %u, so the file gets only that shard's keys\n",
                kv_map(export->kv)->shard.number);
        }
        backup_file_close(&file);
    }
    free(path);
    return exit_status;
}

/* ---- the RDB file ---- */

static bool goes_on(void *context, const struct export_counts *counts)
{
    struct export *export = context;
    if (counts->keys_max > 0 && progress_is_due(&export->progress)) {
        (void)fprintf(stderr, "%" PRIu64 " of %" PRIu64 " keys written", counts->keys,
                      counts->keys_max);
    }
    return !interrupt_pending();
}

/* Sets the abilities of the file's reader, and the version unless the data determines that. */
static void choose_target(struct export_file *file, uint64_t choice)
{
    enum { REDIS_7_0, REDIS_7_4, VALKEY_9_0, REDIS_8_6, VALKEY_8_0, KVAPP, AUTOMATIC };
    const uint32_t redis = module_types();
    const uint32_t valkey = type_bit(TYPE_JSON) | NEED_SERVER_ALIAS;
    const struct {
        uint32_t abilities;
        unsigned version;
    } targets[] = {
        [REDIS_7_0] = {redis, RDB_VERSION_USUAL},
        [REDIS_7_4] = {redis | NEED_FIELD_TTLS, RDB_VERSION_FIELDS},
        [REDIS_8_6] = {redis | NEED_FIELD_TTLS | NEED_PRODUCERS, RDB_VERSION_PRODUCERS},
        [VALKEY_8_0] = {valkey, RDB_VERSION_USUAL},
        [VALKEY_9_0] = {valkey | NEED_FIELD_TTLS, RDB_VERSION_VALKEY},
        [KVAPP] = {NEEDS_ALL, 0},
        [AUTOMATIC] = {redis | NEED_FIELD_TTLS | NEED_PRODUCERS, 0},
    };
    file->abilities = targets[choice].abilities;
    file->version = targets[choice].version;
}

/* Finds the losses and the file's version. Returns false with a sentence. */
static bool survey(struct export *export)
{
    struct export_file *file = &export->file;
    *file = (struct export_file){
        .goes_on = goes_on, .context = export, .has_shards = export->directory != NULL};
    choose_target(file, options_number(export->options, OPTION_TARGET));
    export->needs = export_file_survey(file, export->kv, &export->losses);
    for (size_t i = 1; i < export->other_count; i++) {
        if (!load_other(export, &export->others[i])) {
            return false;
        }
        export->needs |= export_file_survey(file, export->kv, &export->losses);
    }
    file->version = file->version != 0 ? file->version : needs_rdb_version(export->needs);
    return true;
}

static bool add_state(struct export *export, const char *name, bool is_last)
{
    const bool is_written = export_file_add(&export->file, export->kv, is_last);
    const int number = errno;
    progress_end(&export->progress);
    return is_written || EXPLAINED(false, export->sentence, SENTENCE_SIZE, "%s: %s", name,
                                   interrupt_pending() ? "interrupted" : strerror(number));
}

static bool write_keys(struct export *export, int descriptor, const char *name)
{
    export->file.file = descriptor;
    bool is_written = export->other_count > 0 || add_state(export, name, true);
    for (size_t i = 0; i < export->other_count && is_written; i++) {
        is_written = load_other(export, &export->others[i]) &&
                     add_state(export, name, i + 1 == export->other_count);
    }
    return is_written;
}

/* Writes a regular file, which gets its name when it is complete. */
static bool write_file(struct export *export)
{
    struct unfinished_file unfinished;
    char *error = export->sentence;
    if (!unfinished_file_create(&unfinished, &export->destination, error, SENTENCE_SIZE)) {
        return false;
    }
    unfinished.interrupted = interrupt_pending;
    const bool is_finished = write_keys(export, unfinished.file, unfinished.path) &&
                             unfinished_file_finish(&unfinished, NULL, error, SENTENCE_SIZE);
    unfinished_file_done(&unfinished);
    return is_finished;
}

static void report(const struct export *export)
{
    const struct export_file *file = &export->file;
    const uint32_t modules = export->needs & file->abilities & module_types();
    char names[MODULE_NAMES_SIZE];
    /* Standard output may be the file. */
    FILE *out = export->destination.stream == STDOUT_FILENO ? stderr : stdout;
    (void)fprintf(out, "Exported: %" PRIu64 " keys, %" PRIu64 " bytes\n", file->counts.keys,
                  file->counts.bytes);
    if (file->version == RDB_VERSION_FIELDS || file->version == RDB_VERSION_PRODUCERS) {
        (void)fprintf(out, "  The file needs Redis %s or later\n",
                      file->version == RDB_VERSION_FIELDS ? "7.4" : "8.6");
    }
    if (modules != 0) {
        (void)fprintf(out, "  Redis needs these modules to load the file: %s\n",
                      module_names_text(modules, names));
    }
}

static int run(struct export *export)
{
    const char *backup = options_string(export->options, OPTION_BACKUP);
    const int exit_status =
        backup == NULL ? load_from_cluster(export) : load_from_file(export, backup);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    if (!survey(export)) {
        return tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    if (!transfer_report_losses(&export->losses)) {
        return tool_error("export", EXIT_FAILED, "nothing was written, because data would be lost");
    }
    const int stream = export->destination.stream;
    if (stream < 0) {
        interrupt_hold(); /* until export_main ends */
    }
    if (!(stream < 0 ? write_file(export) : write_keys(export, stream, "the output"))) {
        return tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    if (options_number(export->options, OPTION_QUIET) == 0) {
        report(export);
    }
    return EXIT_DONE;
}

static void export_done(struct export *export)
{
    kv_free(export->kv);
    for (size_t i = 0; i < export->other_count; i++) {
        spool_close(&export->others[i].backup);
    }
    free(export->directory);
    export_file_done(&export->file);
    losses_done(&export->losses);
    destination_done(&export->destination);
}

int export_main(const struct options *options)
{
    struct export export = {
        .options = options,
        .losses = {.accepted = options_string(options, OPTION_SKIP)},
        .progress = progress_of(options_number(options, OPTION_QUIET) != 0),
    };
    if (options->argument_count != 1) {
        return tool_error("export", EXIT_USAGE,
                          "specify the RDB file to write, or - for standard output");
    }
    char *name = option_path((const char *)options->arguments[0].data);
    const struct destination_options how = {
        .force = options_number(options, OPTION_FORCE) != 0,
    };
    int exit_status;
    if (destination_find(&export.destination, name, &how, export.sentence, SENTENCE_SIZE)) {
        exit_status = run(&export);
        export_done(&export);
    } else {
        exit_status = tool_error("export", EXIT_USAGE, "%s", export.sentence);
    }
    free(name);
    interrupt_release();
    return exit_status;
}
