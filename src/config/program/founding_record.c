#include "config/program/founding_record.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "config/config_file.h"
#include "config/program/config_save.h"
#include "config/program/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <mntent.h>
#include <stdlib.h>
#include <unistd.h>

enum { RECORD_SIZE_MAX = 2 * PATH_MAX + 32 };

static void make_absolute(const char *path, char ret_path[PATH_MAX])
{
    char working[PATH_MAX];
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

void founding_record_init(struct founding_record *record, const struct options *options,
                          uint64_t list_hash)
{
    const struct config_file *file = options->file;
    *record = (struct founding_record){
        .list_hash = list_hash,
        .is_of_service = file != NULL && file->service_data.size > 0,
    };
    if (config_file_is_of_machine(file)) {
        return;
    }
    make_absolute(options_string(options, OPTION_DATA_DIR), record->data);
    char *state = options_xdg_directory("XDG_STATE_HOME", "~/.local/state/kvapp");
    (void)snprintf(record->path, sizeof record->path, "%s/founded-%016" PRIx64,
                   record->is_of_service ? "/etc/kvapp" : state,
                   hash_bytes(record->data, strlen(record->data)));
    free(state);
}

/* Finds the mount that has the directory, or would have it if it were created. */
static void find_mount_point(const char *directory, char ret_mount[PATH_MAX])
{
    char existing[PATH_MAX];
    char resolved[PATH_MAX] = "/";
    (void)snprintf(existing, sizeof existing, "%s", directory);
    for (char *path = existing; strlen(path) > 1 && realpath(path, resolved) == NULL;) {
        path = dirname(path);
    }
    (void)snprintf(ret_mount, PATH_MAX, "/");
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (mounts == NULL) {
        return;
    }
    for (const struct mntent *mount; (mount = getmntent(mounts)) != NULL;) {
        const size_t size = strlen(mount->mnt_dir);
        if (size > strlen(ret_mount) && strncmp(resolved, mount->mnt_dir, size) == 0 &&
            (resolved[size] == '/' || resolved[size] == '\0')) {
            (void)snprintf(ret_mount, PATH_MAX, "%s", mount->mnt_dir);
        }
    }
    (void)endmntent(mounts);
}

static void encode(const struct founding_record *record, bool has_members,
                   char ret_text[RECORD_SIZE_MAX])
{
    char mount[PATH_MAX];
    find_mount_point(record->data, mount);
    (void)snprintf(ret_text, RECORD_SIZE_MAX, "%s\n%s\n%016" PRIx64 "\n", mount, record->data,
                   has_members ? record->list_hash : 0);
}

/* A missing record is empty. */
static void read_record(const struct founding_record *record, char ret_text[RECORD_SIZE_MAX])
{
    FILE *file = fopen(record->path, "re");
    ret_text[file == NULL ? 0 : fread(ret_text, 1, RECORD_SIZE_MAX - 1, file)] = '\0';
    if (file != NULL) {
        (void)fclose(file);
    }
}

bool founding_record_finds_data(const char *directory)
{
    char path[PATH_MAX + sizeof "/IDENTITY"];
    (void)snprintf(path, sizeof path, "%s/IDENTITY", directory);
    return access(path, F_OK) == 0 || errno != ENOENT;
}

bool founding_record_forbids(const struct founding_record *record, struct buf *warning)
{
    if (record->path[0] == '\0') {
        return true;
    }
    char recorded[RECORD_SIZE_MAX];
    char present[RECORD_SIZE_MAX];
    read_record(record, recorded);
    encode(record, true, present);
    const int mount_size = (int)strcspn(recorded, "\n");
    const bool has_moved =
        mount_size > 0 && strncmp(recorded, present, (size_t)mount_size + 1) != 0;
    if (!has_moved && strcmp(recorded, present) != 0) {
        return false;
    }
    if (!founding_record_finds_data(record->data)) {
        buf_print(warning,
                  "%s is empty, but this server had data there, on the file system at %.*s (see "
                  "%s). It does not found a new cluster automatically",
                  record->data, mount_size, recorded, record->path);
        buf_put_u8(warning, 0);
    }
    return true;
}

bool founding_record_write(const struct founding_record *record, bool is_split, char *error,
                           size_t error_size)
{
    if (record->path[0] == '\0') {
        return true;
    }
    char recorded[RECORD_SIZE_MAX];
    char present[RECORD_SIZE_MAX];
    read_record(record, recorded);
    encode(record, record->is_of_service || is_split, present);
    if (strcmp(recorded, present) == 0) {
        return true;
    }
    destination_make_parents(record->path);
    return config_save_text(record->path, slice_of_string(present), error, error_size) == 0;
}
