#include "tools/backup/backup_file.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "io/io.h"
#include "tools/backup/place.h"
#include "tools/common/storage_blocking.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns standard input for "-", or opens the file. Returns -1 if that fails. */
static int open_input(const char *word)
{
    return strcmp(word, "-") == 0 ? STDIN_FILENO : open(word, O_RDONLY | O_CLOEXEC);
}

static bool spool_input(struct backup_file *file, int input, char *error, size_t error_size)
{
    if (!spool_open(&file->spool, error, error_size)) {
        return false;
    }
    if (!spool_fill(&file->spool, input, error, error_size)) {
        spool_close(&file->spool);
        return false;
    }
    file->spooled = true;
    file->path = file->spool.path;
    return true;
}

static bool download(struct backup_file *file, const char *url, char *error, size_t error_size)
{
    struct backup_place place;
    *file = (struct backup_file){0};
    if (!backup_place_init(&place, url)) {
        return EXPLAINED(false, error, error_size, "%s", place.error);
    }
    file->spooled = spool_open(&file->spool, error, error_size);
    if (file->spooled) {
        place.s3.progress = isatty(STDERR_FILENO) == 1 ? backup_progress_show : NULL;
        file->chosen = backup_place_download(&place, file->spool.file);
        file->is_set = place.has_newer_set;
        if (place.s3.progress != NULL) {
            backup_progress_end();
        }
        if (file->chosen == NULL) {
            (void)snprintf(error, error_size, "%s", place.error);
            spool_close(&file->spool);
        }
    }
    backup_place_done(&place);
    file->name = file->chosen;
    file->path = file->spool.path;
    return file->chosen != NULL;
}

static bool choose_newest(struct backup_file *file, const char *folder, char *error,
                          size_t error_size)
{
    struct backup_place place;
    if (backup_place_init(&place, folder)) {
        file->chosen = backup_place_find_newest(&place);
        file->is_set = place.has_newer_set;
        backup_place_done(&place);
    }
    if (file->chosen == NULL) {
        return EXPLAINED(false, error, error_size, "%s", place.error);
    }
    file->name = file->path = file->chosen;
    return true;
}

bool backup_file_open(struct backup_file *file, const char *word, char *error, size_t error_size)
{
    if (s3_is_url(word)) {
        return download(file, word, error, error_size);
    }
    *file = (struct backup_file){.name = strcmp(word, "-") == 0 ? "standard input" : word,
                                 .path = word};
    struct stat about;
    int input = open_input(word);
    if (input < 0 || fstat(input, &about) != 0) {
        char owner[512];
        const int number = errno;
        io_explain_refusal(-number, file->name, file->name, owner, sizeof owner);
        return EXPLAINED(false, error, error_size, "%s: %s%s", file->name, strerror(number), owner);
    }
    bool opened = true;
    if (S_ISDIR(about.st_mode) && input != STDIN_FILENO) {
        opened = choose_newest(file, word, error, error_size);
    } else if (isatty(input) == 1) {
        (void)snprintf(error, error_size,
                       "%s: is a terminal; specify a file, or read the backup from a pipe",
                       file->name);
        opened = false;
    } else if (!S_ISREG(about.st_mode) || input == STDIN_FILENO) {
        opened = spool_input(file, input, error, error_size);
    }
    if (input != STDIN_FILENO) {
        (void)close(input);
    }
    return opened;
}

bool backup_file_open_in(struct backup_file *file, struct backup_place *place, const char *name)
{
    char *path = backup_place_path(place, name);
    *file = (struct backup_file){.name = path, .path = path, .chosen = path};
    if (!place->is_bucket) {
        return true;
    }
    place->s3.failure = S3_REFUSED;
    file->spooled = spool_open(&file->spool, place->error, sizeof place->error);
    file->path = file->spool.path;
    if (file->spooled && (s3_get(&place->s3, name, file->spool.file) ||
                          backup_place_fail(place, name, "cannot be read"))) {
        return true;
    }
    backup_file_close(file);
    return false;
}

void backup_file_advise(const struct backup_file *file, const char *advice, char *error,
                        size_t error_size)
{
    const size_t size = strlen(error);
    if (file->is_set || strstr(error, BACKUP_IS_MANIFEST) != NULL) {
        (void)snprintf(error + size, error_size - size, ". %s", advice);
    }
}

void backup_file_close(struct backup_file *file)
{
    if (file->spooled) {
        spool_close(&file->spool);
    }
    free(file->chosen);
}

void backup_file_name_it(const struct backup_file *file, char *sentence, size_t size)
{
    size_t path_size = strlen(file->path);
    if (file->name != file->path && strncmp(sentence, file->path, path_size) == 0) {
        char *rest = memory_copy_string(sentence + path_size);
        (void)snprintf(sentence, size, "%s%s", file->name, rest);
        free(rest);
    }
}
