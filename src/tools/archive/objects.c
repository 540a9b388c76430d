#include "tools/archive/objects.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "kvapp/err.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define DIRECTORY "log/"

/* ---- names ---- */

const char *log_object_name(struct log_object object, char name[BACKUP_NAME_SIZE])
{
    (void)snprintf(name, BACKUP_NAME_SIZE, DIRECTORY "%016" PRIx64 "-%020" PRIu64 ".log",
                   object.chain, object.first);
    return name;
}

static void add_to_list(void *context, const char *name, uint64_t size)
{
    struct log_objects *list = context;
    char *end = NULL;
    char expected[BACKUP_NAME_SIZE];
    struct log_object object = {.chain = strtoull(name, &end, 16), .size = size};
    object.first = *end == '-' ? strtoull(end + 1, NULL, 10) : 0;
    if (object.first != 0 &&
        strcmp(log_object_name(object, expected) + strlen(DIRECTORY), name) == 0) {
        list->at = memory_make_room(list->at, list->count, &list->capacity, sizeof *list->at);
        list->at[list->count++] = object;
    }
}

int log_objects_compare(const void *left, const void *right)
{
    const struct log_object *a = left;
    const struct log_object *b = right;
    if (a->chain != b->chain) {
        return a->chain < b->chain ? -1 : 1;
    }
    return (a->first > b->first) - (a->first < b->first);
}

bool log_objects_list(struct backup_place *place, struct log_objects *ret_list)
{
    struct log_objects list = {0};
    if (!backup_place_each(place, DIRECTORY, "", add_to_list, &list)) {
        free(list.at);
        return false;
    }
    if (list.count > 0) {
        qsort(list.at, list.count, sizeof *list.at, log_objects_compare);
    }
    *ret_list = list;
    return true;
}

/* Syncs the directory that contains `name`. */
static bool sync_name(struct backup_place *place, const char *name)
{
    const struct destination destination = {.path = backup_place_path(place, name)};
    const bool is_synced =
        destination_sync_name(&destination) || backup_place_fail(place, name, "cannot be synced");
    free(destination.path);
    return is_synced;
}

bool log_objects_sync(struct backup_place *place)
{
    return place->is_bucket || sync_name(place, DIRECTORY ".");
}

/* ---- reading ---- */

enum object_result log_object_explain(struct backup_place *place, struct log_object object, int err)
{
    char name[BACKUP_NAME_SIZE];
    return EXPLAINED(OBJECT_DAMAGED, place->error, sizeof place->error, "%.200s/%s %s", place->name,
                     log_object_name(object, name),
                     err == KV_ERR_VERSION ? "needs a newer version of kvapp" : "is damaged");
}

static enum object_result decode_header(struct backup_place *place, struct log_object object,
                                        struct slice bytes, struct archive_header *ret_header)
{
    struct archive_header header;
    const int err = archive_header_decode(bytes, &header);
    if (err != 0 || header.chain != object.chain || header.after.index + 1 != object.first) {
        return log_object_explain(place, object, err);
    }
    *ret_header = header;
    return OBJECT_DONE;
}

static enum object_result fail_to_read(struct backup_place *place, const char *name)
{
    const bool is_missing = place->is_bucket ? place->s3.failure == S3_MISSING : errno == ENOENT;
    (void)backup_place_fail(place, name, "cannot be read");
    /* An object in Glacier must not make the rest of the archive unusable. */
    if (place->is_bucket && place->s3.failure == S3_ARCHIVED) {
        return OBJECT_DAMAGED;
    }
    return is_missing ? OBJECT_MISSING : OBJECT_FAILED;
}

static bool read_file(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at)
{
    const struct object_input *input = CONTAINER_OF(reader, struct object_input, reader);
    return pread(input->file, at, size, (off_t)offset) == (ssize_t)size;
}

/* Sets input->file, also if the download fails. */
static enum object_result open_file(struct object_input *input, struct backup_place *place)
{
    char name[BACKUP_NAME_SIZE];
    (void)log_object_name(input->object, name);
    if (place->is_bucket) {
        struct spool spool;
        if (!spool_open(&spool, place->error, sizeof place->error)) {
            return OBJECT_FAILED;
        }
        input->file = spool.file;
        return s3_get(&place->s3, name, spool.file) ? OBJECT_DONE : fail_to_read(place, name);
    }
    char *path = backup_place_path(place, name);
    input->file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const enum object_result result = input->file >= 0 ? OBJECT_DONE : fail_to_read(place, name);
    free(path);
    return result;
}

enum object_result object_input_open(struct object_input *input, struct backup_place *place,
                                     struct log_object object)
{
    *input = (struct object_input){.reader.read = read_file, .object = object, .file = -1};
    enum object_result result = open_file(input, place);
    if (result == OBJECT_DONE) {
        uint8_t bytes[ARCHIVE_HEADER_SIZE];
        const size_t size = read_file(&input->reader, 0, sizeof bytes, bytes) ? sizeof bytes : 0;
        result = decode_header(place, object, slice_of(bytes, size), &input->reader.header);
    }
    if (result != OBJECT_DONE && input->file >= 0) {
        object_input_close(input);
    }
    return result;
}

void object_input_close(struct object_input *input)
{
    (void)close(input->file);
}

enum object_result log_object_read_header(struct backup_place *place, struct log_object object,
                                          struct archive_header *ret_header)
{
    enum object_result result;
    if (!place->is_bucket) {
        struct object_input input;
        result = object_input_open(&input, place, object);
        if (result == OBJECT_DONE) {
            *ret_header = input.reader.header;
            object_input_close(&input);
        }
        return result;
    }
    char name[BACKUP_NAME_SIZE];
    struct buf bytes = {0};
    result = s3_get_first(&place->s3, log_object_name(object, name), ARCHIVE_HEADER_SIZE, &bytes)
                 ? decode_header(place, object, buf_slice(&bytes), ret_header)
                 : fail_to_read(place, name);
    buf_done(&bytes);
    return result;
}

/* ---- writing ---- */

void object_output_init(struct object_output *output, struct backup_place *place,
                        const struct archive_header *previous)
{
    *output = (struct object_output){.place = place, .file = -1};
    archive_writer_init(&output->writer, previous);
}

void object_output_done(struct object_output *output)
{
    if (output->file >= 0 && output->place->is_bucket) {
        spool_close(&output->spool);
    } else if (output->file >= 0) {
        unfinished_file_done(&output->unfinished);
        destination_done(&output->destination);
    }
    archive_writer_done(&output->writer);
}

static bool make_directory(struct backup_place *place)
{
    char *path = backup_place_path(place, DIRECTORY);
    const bool exists =
        mkdir(path, 0777) == 0
            ? sync_name(place, DIRECTORY)
            : errno == EEXIST || backup_place_fail(place, DIRECTORY, "cannot be created");
    free(path);
    return exists;
}

static bool create_file(struct object_output *output)
{
    struct backup_place *place = output->place;
    if (place->is_bucket) {
        if (spool_open(&output->spool, place->error, sizeof place->error)) {
            output->file = output->spool.file;
        }
    } else if (make_directory(place) &&
               backup_place_create(place, DIRECTORY, &output->destination, &output->unfinished)) {
        output->file = output->unfinished.file;
    }
    return output->file >= 0;
}

/* Writes the writer's buffer, and clears it. */
static bool write_at(struct object_output *output, uint64_t offset)
{
    struct backup_place *place = output->place;
    if (lseek(output->file, (off_t)offset, SEEK_SET) >= 0 &&
        destination_write(output->file, buf_slice(&output->writer.out))) {
        buf_clear(&output->writer.out);
        return true;
    }
    if (!place->is_bucket) {
        return backup_place_fail(place, DIRECTORY, "is not writable");
    }
    spool_explain(&output->spool, errno, place->error, sizeof place->error);
    return false;
}

bool object_output_add(struct object_output *output, struct slice entries)
{
    const uint64_t offset = output->writer.header.size;
    archive_writer_add(&output->writer, entries);
    return (output->file >= 0 || create_file(output)) && write_at(output, offset);
}

static enum object_result upload(struct object_output *output, const char *name)
{
    struct backup_place *place = output->place;
    if (s3_put(&place->s3, name, output->file, output->writer.header.size)) {
        return OBJECT_DONE;
    }
    (void)backup_place_fail(place, name, "cannot be written");
    return place->s3.failure == S3_EXISTS ? OBJECT_EXISTS : OBJECT_FAILED;
}

enum object_result object_output_store(struct object_output *output)
{
    struct backup_place *place = output->place;
    const struct archive_header *header = &output->writer.header;
    const struct log_object object = {.chain = header->chain, .first = header->after.index + 1};
    char name[BACKUP_NAME_SIZE];
    (void)log_object_name(object, name);
    archive_header_encode(header, &output->writer.out);
    if (!write_at(output, 0)) {
        return OBJECT_FAILED;
    }
    if (place->is_bucket) {
        return upload(output, name);
    }
    char *path = backup_place_path(place, name);
    const bool is_stored =
        unfinished_file_finish(&output->unfinished, path, place->error, sizeof place->error);
    const enum object_result failure = errno == EEXIST ? OBJECT_EXISTS : OBJECT_FAILED;
    free(path);
    return is_stored ? OBJECT_DONE : failure;
}
