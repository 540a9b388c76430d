/*
 * `kvapp import FILE`: writes the keys of an RDB file into a running cluster.
 *
 *     file ──► rdb_read_file ──► on_key ──► import_key ──► the cluster
 *                                  └──────► import_leave_out: expired, too large, of a module ...
 */
#include "tools/subcommands.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "io/io.h"
#include "log/snapshot_format.h"
#include "scripts/state/functions.h"
#include "scripts/state/library.h"
#include "tools/common/cli.h"
#include "tools/common/exit_status.h"
#include "tools/common/terminal.h"
#include "tools/common/unnamed_cluster.h"
#include "tools/import_export/import_keys.h"
#include "tools/import_export/import_lz4.h"
#include "tools/import_export/report_losses.h"
#include "types/dump/index_record.h"
#include "types/rdb/module.h"
#include "types/rdb/value.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PIECE_SIZE = 1024 * 1024,
    PACKED_SIZE_MAX = 512 * 1024 * 1024, /* the largest string that Redis allows */
    TIMEOUT_MS = 60 * 1000,              /* of each request, unless the user says something else */
    INPUT_WAIT_MS = 100, /* how often to look after the cluster while a pipe is silent */
    SILENCE_S = 3,       /* after this time without an answer, the user is told */
};

struct import {
    struct import_keys keys;
    struct rdb_input input;
    struct rdb_visitor visitor;
    const char *name; /* of the file, for messages */
    int file;
    uint64_t file_size; /* 0: not known */
    uint8_t *piece;
    bool is_lz4;
    struct lz4_file lz4;
    struct losses losses;
    bool lacks_module; /* The loss of a module's type is not accepted. */
    bool is_quiet;
    struct progress progress;
    uint64_t answers;     /* of the cluster, when this was last looked at, */
    uint64_t answered_ns; /* and since when there are so many */
    bool tells_silence;
    struct buf index_list;  /* is applied after the keys, so that no query sees only some */
    uint64_t library_count; /* of those that were imported */
    uint64_t index_count;
    struct lua_interpreter interpreter;
    int read_error; /* errno, or 0 */
};

/* ---- the file ---- */

static void show_progress(struct import *import)
{
    if (!progress_is_due(&import->progress)) {
        return;
    }
    (void)fprintf(stderr, "%" PRIu64 " keys", import->keys.counts[IMPORT_DONE]);
    if (import->file_size > 0) {
        (void)fprintf(stderr, ", %" PRIu64 "%% of the file",
                      rdb_position(&import->input) * 100 / import->file_size);
    }
}

/* Shows the progress. Tells the user when the cluster has stopped answering. */
static void on_waiting(struct import_keys *keys)
{
    struct import *import = CONTAINER_OF(keys, struct import, keys);
    const uint64_t now_ns = clock_now_ns();
    if (keys->answers != import->answers || keys->in_flight == 0 || import->answered_ns == 0) {
        import->answers = keys->answers;
        import->answered_ns = now_ns;
        import->tells_silence = !import->is_quiet;
    } else if (import->tells_silence && now_ns - import->answered_ns >= SILENCE_S * 1000000000ULL) {
        import->tells_silence = false;
        progress_end(&import->progress);
        (void)fprintf(stderr, "Waiting for the cluster, which has not responded for %d seconds\n",
                      SILENCE_S);
    }
    show_progress(import);
}

static struct slice read_piece(struct rdb_input *input)
{
    struct import *import = CONTAINER_OF(input, struct import, input);
    struct import_keys *keys = &import->keys;
    struct pollfd file = {.fd = import->file, .events = POLLIN};
    ssize_t size = -1;
    import_renew(keys);
    bool is_interrupted = interrupt_pending();
    while (!is_interrupted && poll(&file, 1, INPUT_WAIT_MS) == 0) {
        (void)import_flush(keys);
        import_renew(keys);
        (void)kvapp_client_run(keys->client, 0);
        is_interrupted = import_is_interrupted(keys);
    }
    if (is_interrupted) {
        (void)import_fail(keys, "interrupted");
        return slice_of(import->piece, 0);
    }
    do {
        size = read(import->file, import->piece, PIECE_SIZE);
    } while (size < 0 && errno == EINTR && !interrupt_pending());
    if (size < 0) {
        import->read_error = errno;
    }
    return slice_of(import->piece, size < 0 ? 0 : (size_t)size);
}

static struct slice read_lz4(struct rdb_input *input)
{
    return lz4_file_read(&CONTAINER_OF(input, struct import, input)->lz4, input);
}

/* Opens the file that the user names. Returns an exit status. */
static int open_file(struct import *import, const char *word)
{
    const bool is_input = strcmp(word, "-") == 0;
    struct stat about;
    import->name = is_input ? "standard input" : word;
    import->file = is_input ? STDIN_FILENO : open(word, O_RDONLY | O_CLOEXEC);
    if (import->file < 0 || fstat(import->file, &about) != 0) {
        const int number = errno;
        char owner[512] = "";
        io_explain_refusal(-number, word, word, owner, sizeof owner);
        return tool_error("import", EXIT_USAGE, "%s: %s%s", import->name, strerror(number), owner);
    }
    if (S_ISDIR(about.st_mode)) {
        return tool_error("import", EXIT_USAGE,
                          "%s: is a directory; specify the RDB file in it, usually dump.rdb", word);
    }
    if (isatty(import->file) == 1) {
        return tool_error("import", EXIT_USAGE,
                          "%s: is a terminal; specify a file, or read from a pipe", import->name);
    }
    import->file_size = S_ISREG(about.st_mode) ? (uint64_t)about.st_size : 0;
    return EXIT_DONE;
}

/* ---- what the file has ---- */

static void print_key(const struct rdb_key *key)
{
    struct buf name = {0};
    const struct slice begin = slice_of(key->name.data, least(key->name.size, 200));
    escape_text(begin, &name);
    (void)fprintf(stderr, "\"%.*s\"%s", SLICE_ARGS(name), begin.size < key->name.size ? "..." : "");
    if (key->database != 0) {
        (void)fprintf(stderr, " in database %u", key->database);
    }
    buf_done(&name);
}

/* The reasons for the loss of a key, which take the detail of left_out. */
static const char *const reasons[IMPORT_RESULTS] = {
    [IMPORT_VALUE_TOO_LARGE] = "has an element of %s bytes; split it at the source",
    [IMPORT_KEY_TOO_LARGE] = "has a name of %s bytes; rename it at the source",
    [IMPORT_REFUSED] = "was refused: %s",
    [IMPORT_DATABASE] = "is beyond the 16 databases; MOVE it at the source",
    [IMPORT_NO_ELEMENTS] = "has no elements",
};

/* Types are counted by on_key. */
static void on_left_out(struct import_keys *keys, enum import_result result,
                        const struct rdb_key *key, const char *detail)
{
    char reason[LOSS_REASON_SIZE];
    if (result != IMPORT_FAILED && reasons[result] != NULL) {
        (void)snprintf(reason, sizeof reason, reasons[result], detail);
        (void)losses_add(keys->losses, LOSS_KEY, key->name, "in database %u, it %s", key->database,
                         reason);
    }
}

static void lose_type(struct import *import, struct rdb_input *input, const struct rdb_key *key)
{
    char name[MODULE_NAME_SIZE];
    char text[MODULE_TEXT_SIZE];
    if (key->kind == RDB_KIND_MODULE) {
        const struct slice type = rdb_opened_module_name(input, name);
        import->lacks_module |= !losses_add(&import->losses, LOSS_TYPE, type,
                                            "kvapp does not support the module type %s",
                                            rdb_describe_module_type(type, text));
        return;
    }
    (void)snprintf(text, sizeof text, "rdb-%u", key->type);
    (void)losses_add(
        &import->losses, LOSS_TYPE, slice_of_string(text),
        "kvapp does not support %s, such as \"%.*s\"; copy its elements into a hash or "
        "a plain set at the source",
        rdb_foreign_of(input, key->type)->name, (int)least(key->name.size, 100),
        (const char *)key->name.data);
}

static bool on_key(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key)
{
    struct import *import = CONTAINER_OF(visitor, struct import, visitor);
    struct import_keys *keys = &import->keys;
    const uint64_t name_size = input->skipped > 0 ? input->skipped : key->name.size;
    show_progress(import);
    const enum import_result result = key->expires_ms != 0 && key->expires_ms <= keys->now_ms
                                          ? IMPORT_EXPIRED
                                      : key->kind == RDB_KIND_MODULE  ? IMPORT_MODULE
                                      : key->kind == RDB_KIND_FOREIGN ? IMPORT_FOREIGN
                                      : name_size > KEY_SIZE_MAX      ? IMPORT_KEY_TOO_LARGE
                                      : key->database >= DATABASES    ? IMPORT_DATABASE
                                                                      : IMPORT_DONE;
    if (result == IMPORT_DONE) {
        return import_key(keys, input, key);
    }
    if (result == IMPORT_MODULE || result == IMPORT_FOREIGN) {
        lose_type(import, input, key);
    }
    char size[24];
    (void)snprintf(size, sizeof size, "%" PRIu64, name_size);
    return import_leave_out(keys, input, key, result, size);
}

/* Checks a library and sends it. After IMPORT_REFUSED, keys.refusal says why. */
static enum import_result load_library(struct import *import, struct slice text)
{
    struct import_keys *keys = &import->keys;
    struct buf library = {0};
    struct buf error = {0};
    const struct resp_writer writer = {.out = &error, .version = 2};
    enum import_result result = IMPORT_REFUSED;
    if (import->input.skipped > 0) {
        (void)snprintf(keys->refusal, sizeof keys->refusal,
                       "ERR a library can have at most %d bytes", LIBRARY_TEXT_MAX);
    } else if (library_load(&import->interpreter, text, &library, &writer)) {
        result = import_function(keys, buf_slice(&library));
    } else { /* The error stands between a dash and the end of a line. */
        (void)snprintf(keys->refusal, sizeof keys->refusal, "%.*s", (int)error.size - 3,
                       (const char *)error.data + 1);
    }
    buf_done(&library);
    buf_done(&error);
    return result;
}

/* Finds the name in the first line, even if the rest is wrong. */
static struct slice library_name_in(struct slice text)
{
    struct slice line = text_split(&text, '\n');
    (void)text_split(&line, '=');
    return line.size == 0 ? slice_of_string("unnamed") : text_split(&line, ' ');
}

static bool on_function(struct rdb_visitor *visitor, struct slice text)
{
    struct import *import = CONTAINER_OF(visitor, struct import, visitor);
    const enum import_result result = load_library(import, text);
    import->library_count += result == IMPORT_DONE;
    if (result == IMPORT_REFUSED) {
        (void)losses_add(&import->losses, LOSS_LIBRARY, library_name_in(text), "it was refused: %s",
                         import->keys.refusal);
    }
    return result != IMPORT_FAILED;
}

static void lose_unreadable_indexes(struct import *import)
{
    (void)losses_add(&import->losses, LOSS_INDEX, slice_of_string("unreadable"),
                     "the file has search indexes in an unknown encoding; create them with "
                     "FT.CREATE");
}

static void on_search_data(struct rdb_visitor *visitor, unsigned version, struct slice fields)
{
    struct import *import = CONTAINER_OF(visitor, struct import, visitor);
    if (!index_list_add_rdb(&import->index_list, version, fields, &import->losses)) {
        lose_unreadable_indexes(import);
    }
}

static void create_indexes(struct import *import)
{
    struct slice rest = buf_slice(&import->index_list);
    for (struct index_command command; index_list_next(&rest, &command);) {
        const enum import_result result = import_index(&import->keys, &command);
        if (result == IMPORT_FAILED) {
            return;
        }
        /* Imported synonyms count as a part of their index. */
        import->index_count += result == IMPORT_DONE && !index_command_is_synonyms(&command);
        if (result == IMPORT_REFUSED) {
            (void)losses_add(&import->losses, LOSS_INDEX, command.name, "the %s was refused: %s",
                             index_command_noun(&command), import->keys.refusal);
        }
    }
}

/* An append-only file may begin with an RDB file, or consist of one and of later writes. */
static void on_fact(struct rdb_visitor *visitor, struct slice name, struct slice value)
{
    struct import *import = CONTAINER_OF(visitor, struct import, visitor);
    if (slice_is_word(name, INDEX_RECORD_NAME)) {
        if (index_list_add_record(&import->index_list, value, false)) {
            index_record_find_loss(value, &import->losses);
        } else {
            lose_unreadable_indexes(import);
        }
    }
    if (slice_is_one_of(name, "aof-base aof-preamble") && slice_is_word(value, "1")) {
        (void)losses_add(&import->losses, LOSS_KEY, slice_of_string("later-writes"),
                         "this is only the base of an append-only file, so later writes are not "
                         "imported; use BGSAVE to write a complete RDB file");
    }
}

static void on_module_data(struct rdb_visitor *visitor, const char *module)
{
    const struct import *import = CONTAINER_OF(visitor, struct import, visitor);
    char text[MODULE_TEXT_SIZE];
    if (!import->is_quiet) {
        (void)fprintf(stderr, "Note: settings of the module %s are left out\n",
                      rdb_describe_module_type(slice_of_string(module), text));
    }
}

/* ---- the report ---- */

static void report(const struct import *import)
{
    const struct import_keys *keys = &import->keys;
    (void)printf("Imported: %s%" PRIu64 " keys\n", keys->answers_missing ? "at least " : "",
                 keys->counts[IMPORT_DONE]);
    for (enum rdb_kind kind = 0; kind < RDB_KINDS; kind++) {
        if (keys->kinds[kind] > 0) {
            (void)printf("  %" PRIu64 " %s%s\n", keys->kinds[kind], rdb_kind_name(kind),
                         kind == RDB_KIND_HASH_EXPIRING ? " with field TTLs" : "");
        }
    }
    if (import->library_count > 0) {
        (void)printf("  %" PRIu64 " function libraries\n", import->library_count);
    }
    if (import->index_count > 0) {
        (void)printf("  %" PRIu64 " search indexes and aliases\n", import->index_count);
    }
    if (keys->counts[IMPORT_EXISTS] > 0) {
        (void)printf("Already in the cluster: %" PRIu64 " keys\n", keys->counts[IMPORT_EXISTS]);
    }
    if (keys->counts[IMPORT_EXPIRED] > 0) {
        (void)printf("Expired: %" PRIu64 " keys\n", keys->counts[IMPORT_EXPIRED]);
    }
    (void)fflush(stdout);
    if (keys->left_behind.size > 0) {
        (void)fputs("Note: a partial value may remain in the key ", stderr);
        print_key(
            &(struct rdb_key){.name = buf_slice(&keys->left_behind), .database = keys->left_in});
        (void)fputs(". It expires soon, unless the next import replaces it\n", stderr);
    }
}

/* What to do after an import that has ended early. */
static const char *advice(const struct import_keys *keys)
{
    if (keys->counts[IMPORT_DONE] == 0 && !keys->answers_missing) {
        return "";
    }
    return keys->replaces
               ? "; run it again with --replace to import everything"
               : "; run it again to import the rest; it skips the keys that already exist";
}

/* Says why the file cannot be read. The same file would fail again, and damage may have changed
 * values that were imported before it was noticed. */
static int refuse_file(const struct import *import)
{
    const struct rdb_input *input = &import->input;
    if (import->read_error != 0) {
        return tool_error("import", EXIT_USAGE, "%s: %s%s", import->name,
                          strerror(import->read_error), advice(&import->keys));
    }
    if (input->cure != NULL) {
        return tool_error("import", EXIT_USAGE, "%s: %s; %s", import->name, input->error,
                          input->cure);
    }
    return tool_error(
        "import", EXIT_USAGE,
        "%s: %s; copy the file again, or write a new one at the source, and import that%s",
        import->name, input->error, import->keys.counts[IMPORT_DONE] > 0 ? " with --replace" : "");
}

/* Returns the exit status, after a message about what went wrong. */
static int judge(const struct import *import, bool is_read)
{
    const struct import_keys *keys = &import->keys;
    const bool is_accepted = transfer_report_losses(&import->losses);
    if (keys->has_failed) {
        return tool_error("import", EXIT_NO_ANSWER, "%s%s", keys->error, advice(keys));
    }
    if (!is_read) {
        return refuse_file(import);
    }
    return is_accepted ? EXIT_DONE : import->lacks_module ? EXIT_NO_ANSWER : EXIT_FAILED;
}

/* ---- all ---- */

/* Recognises compressed files and backups by their first bytes, and returns what to do with them.
 * NULL: it is neither. */
static const char *explain_other_format(struct slice begin)
{
    if (slice_has_prefix(begin, slice_of_string("\x1f\x8b"))) {
        return "is compressed with gzip; decompress it: gunzip -c FILE.gz | kvapp import -";
    }
    if (slice_has_prefix(begin, slice_of_string("\x28\xb5\x2f\xfd"))) {
        return "is compressed with zstd; decompress it: zstd -dc FILE.zst | kvapp import -";
    }
    if (slice_has_prefix(begin, slice_of_string("VCS"))) {
        return "uses an unsupported Valkey compression format; write a plain file with CONFIG SET "
               "rdbcompression yes, then BGSAVE";
    }
    if (snapshot_header_is_one(begin)) {
        return "is a kvapp backup; to import its keys: kvapp export --backup FILE - | kvapp import "
               "-; to create a new cluster from it, use kvapp restore";
    }
    return NULL;
}

static int import_all(struct import *import, struct slice begin)
{
    import->keys.now_ms = clock_wall_ms();
    import->visitor = (struct rdb_visitor){.key = on_key,
                                           .function = on_function,
                                           .fact = on_fact,
                                           .module_data = on_module_data,
                                           .search_data = on_search_data};
    rdb_input_begin(&import->input, import->is_lz4 ? slice_of(begin.data, 0) : begin,
                    import->is_lz4 ? read_lz4 : read_piece);
    import->input.string_max = VALUE_SIZE_MAX;
    import->input.packed_max = PACKED_SIZE_MAX;
    const bool is_read = rdb_read_file(&import->input, &import->visitor) &&
                         (!import->is_lz4 || lz4_file_finish(&import->lz4, &import->input));
    const bool is_finished = import_finish(&import->keys);
    progress_end(&import->progress);
    if (is_read && is_finished) {
        create_indexes(import);
        progress_end(&import->progress);
    }
    buf_done(&import->index_list);
    report(import);
    lua_interpreter_done(&import->interpreter);
    return judge(import, is_read);
}

static int run(struct import *import)
{
    import->piece = memory_new(1, PIECE_SIZE);
    const struct slice begin = read_piece(&import->input);
    import->is_lz4 = lz4_file_init(&import->lz4, begin, read_piece);
    import->file_size = import->is_lz4 ? 0 : import->file_size; /* Positions are decompressed. */
    const char *explanation = import->is_lz4 ? NULL : explain_other_format(begin);
    const int exit_status =
        explanation == NULL ? import_all(import, begin)
                            : tool_error("import", EXIT_USAGE, "%s %s", import->name, explanation);
    lz4_file_done(&import->lz4);
    free(import->piece);
    return exit_status;
}

int import_main(const struct options *options)
{
    if (options->argument_count != 1) {
        return tool_error("import", EXIT_USAGE, "specify one RDB file, or - for standard input");
    }
    struct import import = {
        .keys = {.replaces = options_number(options, OPTION_REPLACE_KEYS) != 0,
                 .losses = &import.losses,
                 .left_out = on_left_out,
                 .waiting = on_waiting},
        .is_quiet = options_number(options, OPTION_QUIET) != 0,
    };
    char error[OPTIONS_ERROR_SIZE];
    if (!unnamed_cluster_confirm(options, import.keys.replaces ? HARM_DESTROYS : HARM_CHANGES,
                                 "import", error, sizeof error)) {
        return tool_error("import", EXIT_NOT, "%s", error);
    }
    struct cli_connection connection;
    if (!cli_connection_init(&connection, options)) {
        return tool_error("import", EXIT_USAGE, "%s", connection.reason);
    }
    const char *skipped = options_string(options, OPTION_SKIP);
    char *accepted =
        memory_format("%s,%s", skipped == NULL ? "" : skipped,
                      options_number(options, OPTION_SKIP_MODULES) != 0 ? "type:*" : "");
    import.losses.accepted = accepted;
    char *path = option_path((const char *)options->arguments[0].data);
    int exit_status = open_file(&import, path);
    if (exit_status == EXIT_DONE) {
        import.progress = progress_of(import.is_quiet);
        if (!options_given(options, OPTION_TIMEOUT)) {
            connection.options.timeout_ms = TIMEOUT_MS;
        }
        import.keys.timeout_ms = connection.options.timeout_ms;
        if (kvapp_client_new(&connection.options, &import.keys.client) == 0) {
            interrupt_hold_all();
            kvapp_client_interrupt_when(import.keys.client, import_gives_up, &import.keys);
            exit_status = run(&import);
            kvapp_client_free(import.keys.client);
        } else {
            exit_status = tool_error("import", EXIT_NO_ANSWER, "%s", connection.reason);
        }
        import_keys_done(&import.keys);
    }
    losses_done(&import.losses);
    free(accepted);
    free(path);
    interrupt_release();
    return exit_status;
}
