/*
 * Verifies the files of an archive, and records the results in their catalog entries. A damaged
 * file does not make a call fail. If the place cannot be accessed, calls return false or
 * OBJECT_FAILED, with a message in place->error.
 */
#include "tools/archive/catalog.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "kvapp/err.h"
#include "tools/backup/backup_file.h"
#include "tools/common/storage_blocking.h"

#include <stdlib.h>

static void set_problem(char **problem, const char *sentence)
{
    free(*problem);
    *problem = sentence == NULL ? NULL : memory_copy_string(sentence);
}

/* ---- log objects ---- */

static void record_header(struct catalog_object *object, const struct backup_place *place,
                          enum object_result result, const struct archive_header *header)
{
    if (result == OBJECT_DONE && !object->has_header) {
        set_problem(&object->problem, NULL);
        object->is_checked = false;
        object->has_header = true;
        object->last_index = header->last.index;
        object->after_checksum = header->after.checksum;
        object->last_checksum = header->last.checksum;
        object->readable = (struct history_point){header->last.index, header->complete_ms};
    } else if (result != OBJECT_DONE && result != OBJECT_FAILED) {
        set_problem(&object->problem, place->error);
        object->is_checked = true;
        object->has_header = false;
        object->readable = (struct history_point){.index = object->id.first - 1};
    }
}

enum object_result check_header(struct catalog_object *object, struct backup_place *place,
                                struct archive_header *ret_header)
{
    const enum object_result result = log_object_read_header(place, object->id, ret_header);
    record_header(object, place, result, ret_header);
    return result;
}

void check_opened(struct catalog_object *object, const struct backup_place *place,
                  enum object_result result, const struct object_input *input)
{
    record_header(object, place, result, &input->reader.header);
}

struct checking {
    struct history_visitor own;
    struct history_visitor *visitor;
    uint64_t from;
    struct history_point last; /* the last entry that was intact */
};

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct checking *checking = CONTAINER_OF(visitor, struct checking, own);
    checking->last = (struct history_point){entry->index, entry->time_ms};
    return entry->index < checking->from ||
           checking->visitor->on_entry(checking->visitor, entry, is_void);
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct checking *checking = CONTAINER_OF(visitor, struct checking, own);
    return index < checking->from || checking->visitor->on_mark(checking->visitor, index, digest);
}

bool check_entries(struct catalog_object *object, struct backup_place *place,
                   struct object_input *input, uint64_t from, struct history_visitor *visitor)
{
    struct checking checking = {
        .own = {.on_entry = on_entry, .on_mark = on_mark},
        .visitor = visitor,
        .from = visitor == NULL ? UINT64_MAX : from,
        .last.index = object->id.first - 1,
    };
    const int err = archive_reader_visit(&input->reader, object->id.first, &checking.own);
    if (err == KV_ERR_STOPPED) {
        return false;
    }
    object->is_checked = true;
    if (err != 0) {
        (void)log_object_explain(place, object->id, err);
        set_problem(&object->problem, place->error);
        /* The first lost entry may be from the same millisecond. */
        object->readable =
            (struct history_point){checking.last.index, minus(checking.last.time_ms, 1)};
    }
    return true;
}

bool check_object(struct catalog_object *object, struct backup_place *place)
{
    struct object_input input;
    const enum object_result result = object_input_open(&input, place, object->id);
    object->has_header = object->has_header && result == OBJECT_FAILED;
    check_opened(object, place, result, &input);
    if (result == OBJECT_DONE) {
        (void)check_entries(object, place, &input, 0, NULL);
        object_input_close(&input);
    }
    return result != OBJECT_FAILED;
}

/* ---- backups ---- */

bool check_facts(struct catalog_backup *backup, struct backup_place *place)
{
    struct buf start = {0};
    const bool is_read = backup_place_read(place, backup->file.name, BACKUP_START_SIZE, &start);
    if (is_read) {
        backup->has_facts = backup_read_facts(buf_slice(&start), &backup->facts) &&
                            backup->facts.index == backup->file.index && backup->facts.time_ms != 0;
        backup->is_checked = !backup->has_facts;
        char sentence[BACKUP_ERROR_SIZE];
        (void)snprintf(sentence, sizeof sentence, "%.200s/%s is damaged or cannot be read",
                       place->name, backup->file.name);
        set_problem(&backup->problem, backup->has_facts ? NULL : sentence);
    }
    buf_done(&start);
    return is_read;
}

bool check_backup(struct catalog_backup *backup, struct backup_place *place, backup_use_fn use,
                  void *context)
{
    struct backup_file file;
    char *error = place->error;
    const size_t size = sizeof place->error;
    bool is_intact = backup_file_open_in(&file, place, backup->file.name);
    if (is_intact) {
        is_intact = use == NULL ? backup_verify(file.path, error, size) == 0
                                : use(context, file.path, error, size);
        backup_file_name_it(&file, error, size);
        backup_file_close(&file);
    } else if (place->s3.failure != S3_MISSING && place->s3.failure != S3_ARCHIVED &&
               place->s3.failure != S3_DENIED) {
        return false;
    }
    set_problem(&backup->problem, is_intact ? NULL : error);
    backup->is_checked = true;
    backup->has_changed = false;
    return true;
}
