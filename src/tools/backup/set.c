#include "tools/backup/set.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "tools/common/spool.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    MANIFEST_FORMAT = 1,
    MANIFEST_SIZE_MAX = 16 * 1024,
    NAMES_MAX = 64, /* names to try for one manifest */
    HASH_DIGITS = 16,
};

char *backup_set_shard_place(const char *place, size_t shard)
{
    return memory_format("%s/shard-%zu", place, shard);
}

char *backup_set_parse_shard_place(const char *word, uint64_t *ret_shard)
{
    static const char prefix[] = "shard-";
    size_t end = strlen(word);
    while (end > 0 && word[end - 1] == '/') {
        end--;
    }
    size_t start = end;
    while (start > 0 && word[start - 1] != '/') {
        start--;
    }
    const size_t digits = start + strlen(prefix);
    if (strncmp(word + start, prefix, strlen(prefix)) != 0 ||
        !number_parse_digits(slice_of(word + digits, end - digits), ret_shard) ||
        *ret_shard >= SHARDS_MAX) {
        return NULL;
    }
    char *name = memory_copy_string(start == 0 ? "." : word);
    name[larger(minus(start, 1), 1)] = '\0';
    return name;
}

bool backup_set_init_place(struct backup_place *own, const struct backup_place *place, size_t shard)
{
    char *word = backup_set_shard_place(place->name, shard);
    const bool exists = backup_place_init(own, word);
    own->s3.interrupted = place->s3.interrupted;
    if (exists) {
        backup_place_set_identity(own, place->identity);
    }
    free(word);
    return exists;
}

/* ---- the format ---- */

static void encode(const struct manifest *manifest, struct buf *out)
{
    buf_print(out, "{\"format\": %d, \"origin\": \"%016" PRIx64 "\", \"shards\": [\n",
              MANIFEST_FORMAT, manifest->origin);
    for (size_t i = 0; i < manifest->count; i++) {
        const struct manifest_file *file = &manifest->files[i];
        buf_print(out, "  {\"file\": \"%s\", \"bytes\": %" PRIu64 ", ", file->backup.name,
                  file->backup.size);
        buf_print(out, "\"cluster\": \"%016" PRIx64 "\"}%s\n", file->cluster_id,
                  i + 1 < manifest->count ? "," : "");
    }
    buf_print(out, "]}\n");
}

static bool decode_hash(const char *text, uint64_t *ret_hash)
{
    *ret_hash = strtoull(text, NULL, 16);
    return strspn(text, "0123456789abcdef") == HASH_DIGITS && text[HASH_DIGITS] == '\0';
}

static bool decode_file(json_t *object, struct manifest_file *file)
{
    const char *name = NULL;
    const char *cluster = NULL;
    json_int_t size = 0;
    const bool is_valid = json_unpack(object, "{s:s, s:I, s:s}", "file", &name, "bytes", &size,
                                      "cluster", &cluster) == 0 &&
                          size >= 0 && backup_place_read_name(name, &file->backup) &&
                          decode_hash(cluster, &file->cluster_id);
    file->backup.size = (uint64_t)size;
    return is_valid;
}

/* Sets *ret_format even if it fails. */
static bool decode(struct slice bytes, struct manifest *manifest, json_int_t *ret_format)
{
    json_t *root = json_loadb((const char *)bytes.data, bytes.size, 0, NULL);
    json_t *shards = json_object_get(root, "shards");
    const json_int_t format = json_integer_value(json_object_get(root, "format"));
    const char *origin = json_string_value(json_object_get(root, "origin"));
    *manifest = (struct manifest){.count = json_array_size(shards)};
    bool is_valid = format == MANIFEST_FORMAT && origin != NULL &&
                    decode_hash(origin, &manifest->origin) && manifest->count > 0 &&
                    manifest->count <= SHARDS_MAX;
    for (size_t i = 0; is_valid && i < manifest->count; i++) {
        is_valid = decode_file(json_array_get(shards, i), &manifest->files[i]);
    }
    json_decref(root);
    *ret_format = format;
    return is_valid;
}

static bool read_manifest(struct backup_place *place, const char *name, struct manifest *manifest)
{
    struct buf bytes = {0};
    if (!backup_place_read(place, name, MANIFEST_SIZE_MAX, &bytes) || bytes.size == 0) {
        buf_done(&bytes);
        return EXPLAINED(false, place->error, sizeof place->error,
                         "%.200s/%.200s is missing, empty or unreadable%s%.500s", place->name, name,
                         place->is_bucket ? ": " : "", place->is_bucket ? place->s3.error : "");
    }
    json_int_t format = 0;
    const bool is_valid = decode(buf_slice(&bytes), manifest, &format);
    buf_done(&bytes);
    return is_valid ||
           EXPLAINED(false, place->error, sizeof place->error, "%.200s/%.200s %s", place->name,
                     name,
                     format > MANIFEST_FORMAT
                         ? "needs a newer version of kvapp"
                         : "is damaged; specify an older manifest, or each shard's own file");
}

bool manifest_has_file(const struct manifest *manifest, size_t shard, const struct manifest *other)
{
    return manifest->origin == other->origin && shard < manifest->count &&
           strcmp(manifest->files[shard].backup.name, other->files[shard].backup.name) == 0;
}

/* ---- reading ---- */

static bool names_manifest(const char *word)
{
    const size_t size = strlen(word);
    const size_t suffix = strlen(MANIFEST_SUFFIX);
    return size > suffix && strcmp(word + size - suffix, MANIFEST_SUFFIX) == 0;
}

static enum set_result open_in(struct backup_set *set, struct backup_place *place, const char *name)
{
    if (!read_manifest(place, name, &set->manifest)) {
        return SET_FAILED;
    }
    set->place = memory_copy_string(place->name);
    set->path = backup_place_path(place, name);
    return SET_FOUND;
}

static enum set_result open_newest(struct backup_set *set, struct backup_place *place)
{
    struct placed_backups list;
    if (!backup_place_list_with(place, MANIFEST_SUFFIX, &list)) {
        return SET_NONE;
    }
    const struct placed_backup *newest = placed_backups_newest(&list, INT64_MAX);
    enum set_result result = SET_NONE;
    if (newest != NULL && backup_place_check_kind(place, &list, newest)) {
        result = open_in(set, place, newest->name);
    } else if (newest != NULL) {
        const size_t size = strlen(place->error);
        (void)snprintf(place->error + size, sizeof place->error - size,
                       ". To use the sharded backup, specify its manifest. To use the other, move "
                       "the manifests elsewhere");
        set->is_outdated = true;
        result = SET_FAILED;
    }
    free(list.at);
    return result;
}

enum set_result backup_set_open(struct backup_set *set, const char *word, char *error,
                                size_t error_size)
{
    const char *slash = strrchr(word, '/');
    const char *name = slash == NULL ? word : slash + 1;
    struct placed_backup ignored;
    struct stat about;
    error[0] = '\0';
    if (backup_place_read_name(name, &ignored)) {
        return SET_NONE;
    }
    const bool is_file = names_manifest(word) &&
                         (s3_is_url(word) || stat(word, &about) != 0 || !S_ISDIR(about.st_mode));
    if (is_file && !s3_is_url(word) && access(word, R_OK) != 0) {
        return EXPLAINED(SET_FAILED, error, error_size, "%s: %s", word, strerror(errno));
    }
    char *directory = memory_copy_string(is_file && slash == NULL ? "." : word);
    if (is_file && slash != NULL) {
        directory[larger((uint64_t)(slash - word), 1)] = '\0';
    }
    struct backup_place place;
    enum set_result result = is_file ? SET_FAILED : SET_NONE;
    if (backup_place_init(&place, directory)) {
        result = is_file ? open_in(set, &place, name) : open_newest(set, &place);
        backup_place_done(&place);
    }
    free(directory);
    if (result == SET_FAILED || (result == SET_NONE && place.is_bucket)) {
        (void)snprintf(error, error_size, "%s", place.error);
    }
    return result;
}

void backup_set_read_newest(struct backup_place *place, struct manifest *ret_manifest)
{
    struct placed_backups list = {0};
    if (!backup_place_list_with(place, MANIFEST_SUFFIX, &list) || list.count == 0 ||
        !read_manifest(place, placed_backups_newest(&list, INT64_MAX)->name, ret_manifest)) {
        *ret_manifest = (struct manifest){0};
    }
    free(list.at);
}

void backup_set_close(struct backup_set *set)
{
    free(set->place);
    free(set->path);
}

char *backup_set_file_path(const struct backup_set *set, size_t shard)
{
    const struct backup_place place = {.name = backup_set_shard_place(set->place, shard)};
    char *path = backup_place_path(&place, set->manifest.files[shard].backup.name);
    free(place.name);
    return path;
}

/* ---- writing ---- */

/* Returns false with errno. Returns true if anything has that name already. */
static bool make_directory(const char *path)
{
    const struct destination directory = {.path = memory_copy_string(path)};
    const bool exists =
        mkdir(path, 0777) == 0 ? destination_sync_name(&directory) : errno == EEXIST;
    const int number = errno;
    free(directory.path);
    errno = number;
    return exists;
}

bool backup_set_make_directory(const char *word, char *error, size_t error_size)
{
    struct stat about;
    const bool is_stream = strcmp(word, "-") == 0;
    if (!is_stream && !make_directory(word)) {
        return EXPLAINED(false, error, error_size, "%s cannot be created: %s", word,
                         strerror(errno));
    }
    return (!is_stream && stat(word, &about) == 0 && S_ISDIR(about.st_mode)) ||
           EXPLAINED(false, error, error_size,
                     "%s is not a directory, and a sharded cluster has a file for each shard; "
                     "specify a directory, or one shard with --shard",
                     is_stream ? "standard output" : word);
}

bool backup_set_prepare(struct backup_place *place, size_t count)
{
    bool exists = true;
    for (size_t i = 0; i < count && exists && !place->is_bucket; i++) {
        char *path = backup_set_shard_place(place->name, i);
        exists = make_directory(path) ||
                 backup_place_fail(place, strrchr(path, '/') + 1, "cannot be created");
        free(path);
    }
    return exists;
}

/* These two set *ret_is_taken if they fail because the name exists. */
static bool store_in_bucket(struct backup_place *place, const char *name, struct slice bytes,
                            bool *ret_is_taken)
{
    struct spool spool;
    if (!spool_open(&spool, place->error, sizeof place->error)) {
        return false;
    }
    bool is_stored = destination_write(spool.file, bytes);
    if (is_stored) {
        is_stored = backup_place_upload(place, name, spool.file, bytes.size);
        *ret_is_taken = !is_stored && place->s3.failure == S3_EXISTS;
    } else {
        spool_explain(&spool, errno, place->error, sizeof place->error);
    }
    spool_close(&spool);
    return is_stored;
}

static bool store_in_directory(struct backup_place *place, const char *name, struct slice bytes,
                               bool *ret_is_taken)
{
    struct destination destination;
    struct unfinished_file unfinished;
    if (!backup_place_create(place, "", &destination, &unfinished)) {
        return false;
    }
    char *path = backup_place_path(place, name);
    const bool is_stored =
        (destination_write(unfinished.file, bytes) ||
         backup_place_fail(place, name, "cannot be written")) &&
        unfinished_file_finish(&unfinished, path, place->error, sizeof place->error);
    *ret_is_taken = !is_stored && errno == EEXIST;
    free(path);
    unfinished_file_done(&unfinished);
    destination_done(&destination);
    return is_stored;
}

static bool is_stored_as(struct backup_place *place, const char *name, struct slice bytes)
{
    struct buf stored = {0};
    const bool is_same = backup_place_read(place, name, MANIFEST_SIZE_MAX, &stored) &&
                         slice_equal(buf_slice(&stored), bytes);
    buf_done(&stored);
    return is_same;
}

bool backup_set_write(struct backup_place *place, const struct manifest *manifest,
                      char ret_name[BACKUP_NAME_SIZE])
{
    time_t time = 0;
    uint64_t revisions = 0;
    for (size_t i = 0; i < manifest->count; i++) {
        const struct placed_backup *backup = &manifest->files[i].backup;
        time = backup->time > time ? backup->time : time;
        revisions += backup->index;
    }
    struct buf encoded = {0};
    encode(manifest, &encoded);
    const struct slice bytes = buf_slice(&encoded);
    bool is_stored = false;
    bool is_taken = true;
    for (time_t i = 0; i < NAMES_MAX && is_taken && !is_stored; i++) {
        is_taken = false;
        backup_place_write_name_with(ret_name, time + i, revisions, MANIFEST_SUFFIX);
        is_stored = (place->is_bucket ? store_in_bucket(place, ret_name, bytes, &is_taken)
                                      : store_in_directory(place, ret_name, bytes, &is_taken)) ||
                    (is_taken && is_stored_as(place, ret_name, bytes));
    }
    buf_done(&encoded);
    return is_stored;
}

/* ---- deleting ---- */

bool backup_set_find_listed(struct backup_place *place, size_t shard, uint64_t cluster_id,
                            uint64_t count, struct placed_backups *files)
{
    struct placed_backups manifests = {0};
    struct buf bytes = {0};
    bool is_read = backup_place_list_with(place, MANIFEST_SUFFIX, &manifests);
    while (is_read && manifests.count > 0 && files->count < count) {
        const struct placed_backup newest = placed_backups_take_newest(&manifests);
        struct manifest manifest;
        json_int_t format = 0;
        buf_clear(&bytes);
        is_read = backup_place_read(place, newest.name, MANIFEST_SIZE_MAX, &bytes);
        if (is_read && decode(buf_slice(&bytes), &manifest, &format) && shard < manifest.count &&
            manifest.files[shard].cluster_id == cluster_id &&
            !placed_backups_contain(files, manifest.files[shard].backup.name)) {
            placed_backups_add(files, &manifest.files[shard].backup);
        }
    }
    buf_done(&bytes);
    free(manifests.at);
    return is_read;
}

static bool list_shard(struct backup_place *place, size_t shard, struct placed_backups *ret_list)
{
    struct backup_place own;
    bool is_listed = backup_set_init_place(&own, place, shard);
    if (is_listed) {
        is_listed = backup_place_list(&own, ret_list);
        backup_place_done(&own);
    }
    return is_listed || EXPLAINED(false, place->error, sizeof place->error, "%s", own.error);
}

bool backup_set_limit_count(struct backup_place *place, uint64_t *count)
{
    struct manifest newest;
    backup_set_read_newest(place, &newest);
    *count = newest.count == 0 ? 0 : *count;
    for (size_t shard = 0; shard < newest.count; shard++) {
        struct placed_backups list;
        if (!list_shard(place, shard, &list)) {
            return false;
        }
        *count = least(*count, list.count);
        free(list.at);
    }
    return true;
}

static bool is_complete(const struct manifest *manifest, const struct placed_backups *lists)
{
    size_t found = 0;
    for (size_t shard = 0; shard < manifest->count; shard++) {
        found += placed_backups_contain(&lists[shard], manifest->files[shard].backup.name);
    }
    return found == manifest->count;
}

/* The manifests are listed first, so that the files of each were stored before their listing. */
bool backup_set_drop_incomplete(struct backup_place *place, uint64_t origin, size_t count)
{
    struct placed_backups manifests = {0};
    struct placed_backups lists[SHARDS_MAX] = {0};
    bool is_done = backup_place_list_with(place, MANIFEST_SUFFIX, &manifests);
    for (size_t i = 0; i < count && is_done; i++) {
        is_done = list_shard(place, i, &lists[i]);
    }
    for (size_t i = 0; i < manifests.count && is_done; i++) {
        struct manifest manifest;
        if (read_manifest(place, manifests.at[i].name, &manifest) && manifest.origin == origin &&
            manifest.count <= count && !is_complete(&manifest, lists)) {
            is_done = backup_place_delete(place, manifests.at[i].name);
        }
    }
    for (size_t i = 0; i < count; i++) {
        free(lists[i].at);
    }
    free(manifests.at);
    return is_done;
}

bool backup_set_drop_superseded(struct backup_place *place)
{
    enum { NEWER, MIDDLE, OLDER, NEIGHBORS };
    struct placed_backups list;
    struct placed_backup names[NEIGHBORS];
    struct manifest manifests[NEIGHBORS];
    if (!backup_place_list_with(place, MANIFEST_SUFFIX, &list)) {
        return false;
    }
    bool is_superseded = list.count >= NEIGHBORS;
    for (size_t i = 0; i < NEIGHBORS && is_superseded; i++) {
        names[i] = placed_backups_take_newest(&list);
        is_superseded = read_manifest(place, names[i].name, &manifests[i]);
    }
    free(list.at);
    for (size_t i = 0; is_superseded && i < manifests[MIDDLE].count; i++) {
        is_superseded = manifest_has_file(&manifests[NEWER], i, &manifests[MIDDLE]) ||
                        manifest_has_file(&manifests[OLDER], i, &manifests[MIDDLE]);
    }
    return !is_superseded || backup_place_delete(place, names[MIDDLE].name);
}
