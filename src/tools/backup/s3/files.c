#include "tools/backup/s3/files.h"

#include "base/memory.h"
#include "base/text_encoding.h"
#include "config/options.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_SIZE_MAX = 4 * 1024 * 1024, READ_SIZE = 16 * 1024, NAME_SIZE = 128 };

static const struct {
    const char *variable;
    const char *usual;
} places[S3_BOTH_FILES] = {
    [S3_CREDENTIALS_FILE] = {"AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"},
    [S3_CONFIG_FILE] = {"AWS_CONFIG_FILE", "~/.aws/config"},
};

/* What pipes have delivered, as for AWS_CONFIG_FILE=<(command). */
struct piped_files {
    pthread_mutex_t mutex;
    struct buf texts[S3_BOTH_FILES];
};

static struct piped_files piped = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Returns NULL for an empty text. */
static char *copy_text(struct slice text)
{
    char *copy = text.size == 0 ? NULL : memory_new(1, text.size + 1);
    return copy == NULL ? NULL : memcpy(copy, text.data, text.size);
}

char *s3_variable(const char *name)
{
    /* Secrets often end with a line break, and some tools pass on the quotes of a file. */
    const char *value = getenv(name);
    return value == NULL ? NULL : copy_text(s3_config_unquoted(slice_of_string(value)));
}

/* ---- reading ---- */

const char *s3_files_read_text(const char *path, struct buf *out)
{
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return strerror(errno);
    }
    struct buf raw = {0};
    ssize_t got;
    do {
        got = read(file, buf_reserve(&raw, READ_SIZE), READ_SIZE);
        raw.size += got > 0 ? (size_t)got : 0;
    } while (got > 0 ? raw.size <= FILE_SIZE_MAX : got < 0 && errno == EINTR);
    const char *cause = got < 0   ? strerror(errno)
                        : got > 0 ? "it is larger than 4 MiB"
                                  : text_decode(buf_slice(&raw), out);
    (void)close(file);
    buf_done(&raw);
    return cause;
}

static const char *read_pipe(enum s3_file_id id, const char *path, struct buf *out)
{
    (void)pthread_mutex_lock(&piped.mutex);
    const char *cause =
        piped.texts[id].size > 0 ? NULL : s3_files_read_text(path, &piped.texts[id]);
    buf_append_slice(out, buf_slice(&piped.texts[id]));
    (void)pthread_mutex_unlock(&piped.mutex);
    return cause;
}

/* Replaces ~, and $NAME or ${NAME} if that variable is set. The caller frees the result. */
static char *expand_path(const char *path)
{
    struct buf text = {0};
    while (*path != '\0') {
        const size_t brace = path[0] == '$' && path[1] == '{' ? 1 : 0;
        char name[NAME_SIZE];
        size_t size = 0;
        for (const char *at = path + 1 + brace;
             path[0] == '$' && size + 1 < sizeof name && (isalnum((uint8_t)*at) || *at == '_');
             at++) {
            name[size++] = *at;
        }
        name[size] = '\0';
        const char *value = size > 0 && (brace == 0 || path[size + 2] == '}') ? getenv(name) : NULL;
        buf_append_slice(&text, value == NULL ? slice_of(path, 1) : slice_of_string(value));
        path += value == NULL ? 1 : 1 + size + 2 * brace;
    }
    buf_put_u8(&text, 0);
    char *expanded = option_path((const char *)text.data);
    buf_done(&text);
    return expanded;
}

static void read_file(struct s3_file *file, enum s3_file_id id)
{
    const char *named = getenv(places[id].variable);
    file->is_named = named != NULL && named[0] != '\0';
    char *path = expand_path(file->is_named ? named : places[id].usual);
    /* The variable may have the content of the file by mistake. */
    const bool is_path = !file->is_named || strpbrk(path, "=\n") == NULL;
    struct stat found;
    const bool exists = stat(path, &found) == 0;
    file->is_missing = !exists && is_path && (errno == ENOENT || !file->is_named);
    const char *cause = exists && S_ISFIFO(found.st_mode) ? read_pipe(id, path, &file->text)
                                                          : s3_files_read_text(path, &file->text);
    if (cause != NULL) {
        buf_clear(&file->text);
        (void)snprintf(file->error, sizeof file->error, "%.200s cannot be read: %s; check %s",
                       is_path ? path : "the file", cause, places[id].variable);
    }
    free(path);
}

void s3_files_init(struct s3_files *files)
{
    *files = (struct s3_files){0};
    read_file(&files->at[S3_CREDENTIALS_FILE], S3_CREDENTIALS_FILE);
    read_file(&files->at[S3_CONFIG_FILE], S3_CONFIG_FILE);
}

void s3_files_done(struct s3_files *files)
{
    for (size_t i = 0; i < S3_BOTH_FILES; i++) {
        buf_done(&files->at[i].text);
        free(files->at[i].entries);
    }
}

void s3_files_parse(struct s3_files *files, bool is_lenient)
{
    files->multiline = NULL;
    for (size_t i = 0; i < S3_BOTH_FILES; i++) {
        struct s3_file *file = &files->at[i];
        struct s3_config_file parser = {.text = buf_slice(&file->text),
                                        .is_config = i == S3_CONFIG_FILE,
                                        .is_lenient = is_lenient};
        size_t capacity = file->count;
        for (file->count = 0; s3_config_file_next(&parser); file->count++) {
            file->entries =
                memory_make_room(file->entries, file->count, &capacity, sizeof parser.entry);
            file->entries[file->count] = parser.entry;
        }
    }
}

/* ---- looking up ---- */

/* Returns the header of the section, or NULL. Of [default] and [profile default], the last counts.
 */
static const struct s3_config_entry *find_header(const struct s3_file *file, struct s3_scope scope)
{
    for (size_t i = file->count; i > 0; i--) {
        const struct s3_config_entry *entry = &file->entries[i - 1];
        if (entry->kind == scope.kind &&
            slice_equal(entry->section, slice_of_string(scope.section))) {
            return entry;
        }
    }
    return NULL;
}

static bool is_in_scope(size_t id, struct s3_scope scope)
{
    return scope.file == S3_BOTH_FILES || scope.file == id;
}

bool s3_files_have(const struct s3_files *files, struct s3_scope scope)
{
    for (size_t i = 0; i < S3_BOTH_FILES; i++) {
        const struct s3_file *file = &files->at[i];
        const bool has_no_header = file->count > 0 && file->entries[0].kind == S3_SECTION_NONE;
        if (is_in_scope(i, scope) && (find_header(file, scope) != NULL ||
                                      (has_no_header && scope.kind == S3_SECTION_PROFILE))) {
            return true;
        }
    }
    return false;
}

/* Lines before the first header apply to every section, and [DEFAULT] to those of its file. */
static const struct s3_config_entry *find_entry(const struct s3_file *file, struct s3_scope scope,
                                                const char *name)
{
    const struct s3_config_entry *header = find_header(file, scope);
    const struct s3_config_entry *fallback = NULL;
    for (size_t i = 0; i < file->count; i++) {
        const struct s3_config_entry *entry = &file->entries[i];
        if (!slice_is_word(entry->name, name) ||
            (scope.block == NULL ? entry->block.size > 0
                                 : !slice_is_word(entry->block, scope.block))) {
            continue;
        }
        if (entry->kind == S3_SECTION_NONE ||
            (header != NULL && slice_equal(entry->header, header->header))) {
            return entry;
        }
        fallback = header != NULL && entry->kind == S3_SECTION_DEFAULTS ? entry : fallback;
    }
    return fallback;
}

static const struct s3_config_entry *find_in_files(const struct s3_files *files,
                                                   struct s3_scope scope, const char *name)
{
    const struct s3_config_entry *entry = NULL;
    for (size_t i = 0; i < S3_BOTH_FILES && entry == NULL; i++) {
        entry = is_in_scope(i, scope) ? find_entry(&files->at[i], scope, name) : NULL;
    }
    return entry;
}

char *s3_files_get(struct s3_files *files, struct s3_scope scope, const char *name)
{
    static const char prefix[] = "aws_";
    char other[NAME_SIZE];
    const bool has_prefix = strncmp(name, prefix, strlen(prefix)) == 0;
    (void)snprintf(other, sizeof other, "%s%s", has_prefix ? "" : prefix,
                   name + (has_prefix ? strlen(prefix) : 0));
    const struct s3_config_entry *entry = find_in_files(files, scope, name);
    entry = entry != NULL ? entry : find_in_files(files, scope, other);
    if (entry == NULL) {
        return NULL;
    }
    /* Other providers allow any character in a secret. A command keeps its quotes. */
    const bool is_command = strcmp(name, "credential_process") == 0;
    struct buf text = {0};
    const size_t lines =
        s3_config_join_lines(entry->value, strcmp(name, "aws_secret_access_key") != 0, &text);
    files->multiline = lines > 1 && !is_command ? name : files->multiline;
    char *value = copy_text(is_command ? buf_slice(&text) : s3_config_unquoted(buf_slice(&text)));
    buf_done(&text);
    return value;
}
