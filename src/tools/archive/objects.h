/*
 * The log objects in a directory or bucket. Each is named after its chain and its first entry:
 *
 *     log/5f0c2a9e41d7b863-00000000000000004712.log
 *
 * Objects are created atomically and never overwritten, so if two archivers extend the same chain,
 * exactly one succeeds. After a failure, place->error has the message.
 */
#ifndef TOOLS_ARCHIVE_OBJECTS_H
#define TOOLS_ARCHIVE_OBJECTS_H

#include "tools/backup/place.h"
#include "tools/common/spool.h"
#include "tools/history/archive_object.h"

struct log_object {
    uint64_t chain;
    uint64_t first;
    uint64_t size; /* bytes; only set in a list */
};

/* Ordered by chain, then by index. The caller frees `at`. */
struct log_objects {
    struct log_object *at;
    size_t count;
    size_t capacity;
};

enum object_result {
    OBJECT_DONE,
    OBJECT_FAILED, /* I/O error; a later attempt may succeed. */
    OBJECT_MISSING,
    OBJECT_DAMAGED, /* or from a later version */
    OBJECT_EXISTS,
};

/* Returns `name`, which is relative to the place. */
const char *log_object_name(struct log_object object, char name[BACKUP_NAME_SIZE]);

/* The order of a list, for qsort. */
int log_objects_compare(const void *left, const void *right);

bool log_objects_list(struct backup_place *place, struct log_objects *ret_list);

/* Syncs the log directory, in case an archiver was killed before it could do so. */
bool log_objects_sync(struct backup_place *place);

enum object_result log_object_read_header(struct backup_place *place, struct log_object object,
                                          struct archive_header *ret_header);

/* ---- reading ---- */

struct object_input {
    struct archive_reader reader;
    struct log_object object;
    int file;
};

/* Opens or downloads the object, and decodes its header. Call object_input_close only after
 * OBJECT_DONE. */
enum object_result object_input_open(struct object_input *input, struct backup_place *place,
                                     struct log_object object);
void object_input_close(struct object_input *input);

/* Writes the message for an error of the archive's codec. Returns OBJECT_DAMAGED. */
enum object_result log_object_explain(struct backup_place *place, struct log_object object,
                                      int err);

/* ---- writing ---- */

struct object_output {
    struct archive_writer writer;
    struct backup_place *place;
    int file; /* -1 until the first entries arrive */
    struct spool spool;
    struct destination destination;
    struct unfinished_file unfinished;
};

/* Begins the object after `previous`. The struct must not move until object_output_done. */
void object_output_init(struct object_output *output, struct backup_place *place,
                        const struct archive_header *previous);
void object_output_done(struct object_output *output);

/* Appends entries, in the format that archive_writer_add takes. */
bool object_output_add(struct object_output *output, struct slice entries);

/* Stores the object durably, once the caller has filled in the mark in writer.header. */
enum object_result object_output_store(struct object_output *output);

#endif
