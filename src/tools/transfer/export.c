/*
 * `kvapp export FILE`: writes all keys of a cluster into an RDB file, by default for Redis 7.0.
 *
 * The keys come from a backup, which is a point-in-time snapshot. The state is loaded into memory
 * and compared with its digest before the first byte is written.
 *
 *     cluster ──► backup in a temporary file ──► state ──► RDB file
 *     --backup FILE ─────────────────────────────► ▲
 *
 * Ctrl-C interrupts any step, and leaves an existing file unchanged. SIGINT is blocked only while
 * there is something to clean up. At other times it kills the process immediately, even during a
 * wait for a disk or a pipe.
 */
#include "tools/transfer/transfer.h"

#include "io/io.h"
#include "program/destination.h"
#include "program/interrupt.h"
#include "state/etcd/keyspace.h"
#include "state/machine/kv.h"
#include "state/rdb/format.h"
#include "state/search/definitions/catalog.h"
#include "state/values/value_kind.h"
#include "tools/backup/backup_file.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/common/progress.h"
#include "tools/common/storage_blocking.h"
#include "tools/transfer/export_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct export
{
    const struct options *options;
    struct destination destination;
    struct kv *kv;
    struct progress progress;
    char sentence[SENTENCE_SIZE];
};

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

static bool is_interrupted(void *context)
{
    (void)context;
    return interrupt_pending();
}

/* Fetches a backup into the file, which has no name. Returns the exit status. */
static int fetch(struct export *export, int file)
{
    struct cli_connection connection;
    struct kvapp_client *client;
    if (!cli_connection_init(&connection, export->options)) {
        return tool_error("export", EXIT_USAGE, "%s", connection.reason);
    }
    if (kvapp_client_new(&connection.options, &client) != 0) {
        return tool_error("export", EXIT_NO_ANSWER, "%s", connection.reason);
    }
    kvapp_client_interrupt_when(client, is_interrupted, NULL);
    struct fetching fetching = {
        .backup = {.begin = begin_backup, .piece = write_piece},
        .file = file,
        .progress = &export->progress,
    };
    const int status = kvapp_backup(client, &fetching.backup);
    progress_end(&export->progress);
    int exit_status = EXIT_DONE;
    if (status != 0) {
        const char *reason =
            fetching.error != 0 ? strerror(fetching.error) : kvapp_client_error(client);
        exit_status = tool_error("export", EXIT_NO_ANSWER, "%s: %s", kvapp_err_sentence(status),
                                 interrupt_pending() ? "interrupted" : reason);
    }
    kvapp_client_free(client);
    return exit_status;
}

static int load_from_cluster(struct export *export)
{
    struct spool spool;
    interrupt_hold();
    const bool is_open = spool_open(&spool, export->sentence, SENTENCE_SIZE);
    int exit_status = is_open ? fetch(export, spool.file)
                              : tool_error("export", EXIT_FAILED, "%s", export->sentence);
    interrupt_release();
    if (exit_status == EXIT_DONE && !load(export, spool.path)) {
        exit_status = tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    if (is_open) {
        spool_close(&spool);
    }
    return exit_status;
}

static int load_from_file(struct export *export, const char *word)
{
    struct backup_file file;
    char *path = option_path(word);
    int exit_status = EXIT_DONE;
    if (!backup_file_open(&file, path, export->sentence, SENTENCE_SIZE)) {
        exit_status = tool_error("export", EXIT_USAGE, "%s", export->sentence);
    } else {
        if (!load(export, file.path)) {
            backup_file_name_it(&file, export->sentence, SENTENCE_SIZE);
            exit_status = tool_error("export", EXIT_USAGE, "%s", export->sentence);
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

static bool write_keys(struct export *export, int file, const char *name,
                       struct export_counts *ret_counts)
{
    /* in the order of the choices of --target */
    static const unsigned versions[] = {RDB_VERSION_USUAL, RDB_VERSION_FIELDS, RDB_VERSION_VALKEY};
    const unsigned version = versions[options_number(export->options, OPTION_TARGET)];
    const bool is_written = export_write(export->kv, version, file, goes_on, export, ret_counts);
    const int number = errno;
    progress_end(&export->progress);
    if (!is_written) {
        (void)snprintf(export->sentence, SENTENCE_SIZE, "%s: %s", name,
                       interrupt_pending() ? "interrupted" : strerror(number));
    }
    return is_written;
}

/* Writes a regular file, which gets its name when it is complete. */
static bool write_file(struct export *export, struct export_counts *ret_counts)
{
    struct unfinished_file unfinished;
    char *error = export->sentence;
    if (!unfinished_file_create(&unfinished, &export->destination, error, SENTENCE_SIZE)) {
        return false;
    }
    unfinished.interrupted = interrupt_pending;
    const bool is_finished = write_keys(export, unfinished.file, unfinished.path, ret_counts) &&
                             unfinished_file_finish(&unfinished, NULL, error, SENTENCE_SIZE);
    unfinished_file_done(&unfinished);
    return is_finished;
}

static void report_losses(FILE *out, const char *prefix, const struct export_counts *counts,
                          uint64_t etcd_keys)
{
    if (counts->expiring_hashes > 0) {
        (void)fprintf(out,
                      "%s%" PRIu64 " hashes lose their field TTLs, which Redis 7.0 does not "
                      "support; --target redis-7.4 or valkey-9.0 keeps them\n",
                      prefix, counts->expiring_hashes);
    }
    if (etcd_keys > 0) {
        (void)fprintf(out,
                      "%s%" PRIu64 " etcd keys are left out, because an RDB file cannot contain "
                      "them; use a backup or `etcdctl make-mirror` to copy them\n",
                      prefix, etcd_keys);
    }
}

static void report(const struct export *export, const struct export_counts *counts,
                   uint64_t etcd_keys, const uint64_t type_keys[VALUE_TYPES], bool has_indexes)
{
    /* Standard output may be the file. */
    FILE *out = export->destination.stream == STDOUT_FILENO ? stderr : stdout;
    if (options_number(export->options, OPTION_QUIET) != 0) {
        report_losses(stderr, "Warning: ", counts, etcd_keys);
        return;
    }
    (void)fprintf(out, "Exported: %" PRIu64 " keys, %" PRIu64 " bytes\n", counts->keys,
                  counts->bytes);
    report_losses(out, "  ", counts, etcd_keys);
    for (unsigned type = LATER_TYPE_FIRST; type < VALUE_TYPES; type++) {
        if (type_keys[type] > 0 && value_kinds[type]->module != NULL) {
            (void)fprintf(out,
                          "  %" PRIu64 " keys have the type %s, so Redis needs the module %s to "
                          "load the file\n",
                          type_keys[type], value_type_name(type), value_kinds[type]->module_name);
        }
    }
    if (has_indexes) {
        (void)fputs("  The search indexes are included for kvapp import; Redis ignores them\n",
                    out);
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
    struct export_counts counts = {0};
    const int stream = export->destination.stream;
    bool is_written;
    if (stream < 0) {
        interrupt_hold(); /* until export_main ends */
        is_written = write_file(export, &counts);
    } else {
        is_written = write_keys(export, stream, "the output", &counts);
    }
    const uint64_t etcd_keys = etcd_sizes(kv_map(export->kv)).keys;
    const bool has_indexes = catalog_next(kv_map(export->kv), &(struct catalog_entry){0});
    uint64_t type_keys[VALUE_TYPES] = {0};
    for (unsigned type = LATER_TYPE_FIRST; type < VALUE_TYPES; type++) {
        type_keys[type] = kv_later_type_count(export->kv, type);
    }
    kv_free(export->kv);
    if (!is_written) {
        return tool_error("export", EXIT_FAILED, "%s", export->sentence);
    }
    report(export, &counts, etcd_keys, type_keys, has_indexes);
    return EXIT_DONE;
}

int export_main(const struct options *options)
{
    struct export export = {
        .options = options,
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
        destination_done(&export.destination);
    } else {
        exit_status = tool_error("export", EXIT_USAGE, "%s", export.sentence);
    }
    free(name);
    interrupt_release();
    return exit_status;
}
