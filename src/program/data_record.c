#include "program/data_record.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "config/config_file.h"
#include "program/config_save.h"
#include "program/destination.h"
#include "storage/identity.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

struct record {
    char path[PATH_MAX]; /* of the record itself */
    char data[PATH_MAX]; /* the data directory of the options, as an absolute path */
    bool is_relative;    /* in the options */
    uint64_t node_id;
};

/* ---- paths ---- */

/* Resolves links only if the directory exists. */
static void make_absolute(const char *path, char ret_path[PATH_MAX])
{
    char working[PATH_MAX];
    if (realpath(path, ret_path) != NULL) {
        return;
    }
    struct buf whole = {0};
    if (path[0] != '/' && getcwd(working, sizeof working) != NULL) {
        buf_print(&whole, "%s/", strcmp(working, "/") == 0 ? "" : working);
    }
    buf_print(&whole, "%s", strncmp(path, "./", 2) == 0 ? path + 2 : path);
    while (whole.size > 1 && whole.data[whole.size - 1] == '/') {
        whole.size--;
    }
    text_copy(ret_path, PATH_MAX, buf_slice(&whole));
    buf_done(&whole);
}

static const char *last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

/* Returns false if the server needs no record. */
static bool record_init(struct record *record, const struct options *options)
{
    const struct config_file *file = options->file;
    if (file == NULL || file->key_line == 0 || file->settings[OPTION_INITIAL_ADMIN].line == 0) {
        return false;
    }
    const char *data = options_string(options, OPTION_DATA_DIR);
    const bool is_of_file = options->values[OPTION_DATA_DIR].source <= OPTION_FROM_FILE;
    if ((is_of_file && data[0] == '/' && !file->has_auto_data_dir) ||
        slice_equal(file->service_data, slice_of_string(data))) {
        return false;
    }
    const struct slice admin = file->settings[OPTION_INITIAL_ADMIN].text;
    char *directory = options_xdg_directory("XDG_STATE_HOME", "~/.local/state/kvapp");
    record->node_id = options_number(options, OPTION_NODE_ID);
    char shard[24] = "";
    if (file->has_selection) {
        (void)snprintf(shard, sizeof shard, "-shard-%u", file->shard);
    }
    (void)snprintf(record->path, sizeof record->path, "%s/data-dir-%016" PRIx64 "-%" PRIu64 "%s",
                   directory, hash_bytes(admin.data, admin.size), record->node_id, shard);
    free(directory);
    make_absolute(data, record->data);
    record->is_relative = data[0] != '/';
    return true;
}

/* ---- reading ---- */

/* Returns how many bytes it has read, or -1 with errno set. */
static ssize_t read_start(const char *path, void *bytes, size_t size)
{
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return -1;
    }
    size = fread(bytes, 1, size, file);
    (void)fclose(file);
    return (ssize_t)size;
}

static ssize_t read_identity(const char *directory, void *bytes, size_t size)
{
    char path[PATH_MAX + sizeof "/IDENTITY"];
    (void)snprintf(path, sizeof path, "%s/IDENTITY", directory);
    return read_start(path, bytes, size);
}

/* A directory that cannot be read counts as used, so that the server reports that error. */
static bool has_data(const char *directory)
{
    char byte;
    return read_identity(directory, &byte, 1) >= 0 || errno != ENOENT;
}

static bool read_record(const struct record *record, char ret_data[PATH_MAX])
{
    const ssize_t size = read_start(record->path, ret_data, PATH_MAX);
    if (size < 2 || ret_data[size - 1] != '\n') {
        return false;
    }
    ret_data[size - 1] = '\0';
    return true;
}

/* Version 0.7 wrote no record, but its instructions put ./data next to the file. */
static bool find_next_to_file(const struct options *options, uint64_t node_id,
                              char ret_data[PATH_MAX])
{
    const char *file = options->file->path;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%.*sdata", (int)(last_name(file) - file), file);
    make_absolute(path, ret_data);
    uint8_t bytes[IDENTITY_SIZE_MAX];
    struct identity identity;
    struct slice members;
    const ssize_t size = read_identity(ret_data, bytes, sizeof bytes);
    return size > 0 && identity_decode(slice_of(bytes, (size_t)size), &identity, &members) == 0 &&
           identity.node_id == node_id;
}

/* ---- the verdict ---- */

/* Whether the operator has named another directory. A relative path with the recorded name only
 * shows that the working directory has changed. */
static bool is_chosen(const struct options *options, const struct record *record,
                      const char *recorded)
{
    const enum option_source source = options->values[OPTION_DATA_DIR].source;
    if (source == OPTION_NOT_GIVEN ||
        (source == OPTION_FROM_FILE && options->file->has_auto_data_dir)) {
        return false;
    }
    return !record->is_relative || strcmp(last_name(record->data), last_name(recorded)) != 0;
}

enum data_record_verdict data_record_check(const struct options *options, struct buf *message)
{
    struct record record;
    char recorded[PATH_MAX];
    char resolved[PATH_MAX];
    if (!record_init(&record, options)) {
        return DATA_RECORD_AGREES;
    }
    const bool has_record = read_record(&record, recorded);
    if (!has_record && (options_given(options, OPTION_DATA_DIR) || has_data(record.data) ||
                        !find_next_to_file(options, record.node_id, recorded))) {
        return DATA_RECORD_IS_DUE;
    }
    make_absolute(recorded, resolved);
    if (strcmp(resolved, record.data) == 0) {
        return DATA_RECORD_AGREES;
    }
    const bool was_moved = has_data(record.data) && !has_data(recorded);
    if (was_moved || is_chosen(options, &record, recorded)) {
        return DATA_RECORD_IS_DUE;
    }
    if (has_data(record.data)) {
        buf_print(message,
                  "this server uses the data in %s, but used %s before. If that is a mistake, stop "
                  "it and correct `data-dir` in %s; otherwise delete %s",
                  record.data, recorded, options->file->path, record.path);
        buf_put_u8(message, 0);
        return DATA_RECORD_DIFFERS;
    }
    if (options->file->has_selection) {
        buf_print(message,
                  "this server keeps its data in %s, so it will not create an empty data directory "
                  "in %s. Set `data-dir = %s` in the section [shard %u] of %s. To start without "
                  "the data, delete %s",
                  recorded, record.data, recorded, options->file->shard, options->file->path,
                  record.path);
        buf_put_u8(message, 0);
        return DATA_RECORD_REFUSES;
    }
    buf_print(message,
              "this server keeps its data in %s, so it will not create an empty data directory in "
              "%s. Set `data-dir = %s` in %s, or pass that path with --data-dir. To start without "
              "the data, pass --data-dir with the absolute path of an empty directory",
              recorded, record.data, recorded, options->file->path);
    buf_put_u8(message, 0);
    return DATA_RECORD_REFUSES;
}

/* ---- writing ---- */

bool data_record_write(const struct options *options, struct buf *message)
{
    struct record record;
    if (!record_init(&record, options)) {
        return true;
    }
    char error[OPTIONS_ERROR_SIZE];
    struct buf line = {0};
    buf_print(&line, "%s\n", record.data);
    destination_make_parents(record.path);
    const int err = config_save_text(record.path, buf_slice(&line), error, sizeof error);
    buf_done(&line);
    if (err == 0 || !record.is_relative) {
        return true;
    }
    buf_print(
        message,
        "the data directory %s depends on the working directory, and cannot be recorded (%s). "
        "Use the absolute path %s for data-dir, or a start from another directory may create "
        "an empty cluster",
        options_string(options, OPTION_DATA_DIR), error, record.data);
    buf_put_u8(message, 0);
    return false;
}
