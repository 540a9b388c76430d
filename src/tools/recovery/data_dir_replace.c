#include "tools/recovery/data_dir_replace.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "io/io.h"
#include "kvapp/err.h"
#include "log/data_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static int fail(struct data_dir_replace *replace, const char *what, const char *name)
{
    char owner[512];
    const int number = errno;
    io_explain_refusal(-number, replace->path, replace->path, owner, sizeof owner);
    return EXPLAINED(KV_ERR_IO, replace->sentence, sizeof replace->sentence,
                     "%s%s%s: %s failed: %s%s", replace->path, name[0] == '\0' ? "" : "/", name,
                     what, strerror(number), owner);
}

int data_dir_replace_init(struct data_dir_replace *replace, const char *path, const char *name,
                          bool replaces)
{
    *replace = (struct data_dir_replace){.path = path, .name = name, .replaces = replaces};
    struct data_dir_replace_names *names = &replace->names;
    (void)snprintf(names->making, sizeof names->making, "%s.making", name);
    (void)snprintf(names->whole, sizeof names->whole, "%s.whole", name);
    (void)snprintf(names->moving, sizeof names->moving, "%s.moving", name);
    (void)snprintf(names->before, sizeof names->before, "before-%s", name);
    int size = snprintf(replace->making, sizeof replace->making, "%s/%s.making", path, name);
    if (size < 0 || (size_t)size >= sizeof replace->making) {
        return EXPLAINED(KV_ERR_INVALID, replace->sentence, sizeof replace->sentence,
                         "the path of the data directory "
                         "is too long");
    }
    return 0;
}

/* ---- names ---- */

/* Opens DIR or a directory in it. Returns -1 with errno if that fails. */
static int open_folder(const struct data_dir_replace *replace, const char *name)
{
    int folder = open(replace->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0 || name[0] == '\0') {
        return folder;
    }
    int inner = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int error = errno;
    (void)close(folder);
    errno = error;
    return inner;
}

/* Whether the name exists. If that cannot be found out, it counts as existing, and the next step
 * reports the error. */
static bool has(int folder, const char *name)
{
    struct stat about;
    return fstatat(folder, name, &about, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

/* The directory of shard 0 may contain the machine's files, and its other shards. */
static bool is_something(const char *name)
{
    return strcmp(name, "LOCK") != 0 && strcmp(name, "lost+found") != 0 &&
           strcmp(name, MACHINE_HOME_NAME) != 0 && strncmp(name, "shard-", strlen("shard-")) != 0;
}

static bool is_file(const char *)
{
    return true;
}

/* Returns the first name in the directory that `wanted` accepts, which the caller frees; or NULL.
 */
static int find(struct data_dir_replace *replace, int folder, bool (*wanted)(const char *name),
                char **ret_name)
{
    *ret_name = NULL;
    struct dirent **entries = NULL;
    int count = scandirat(folder, ".", &entries, NULL, alphasort);
    if (count < 0) {
        return fail(replace, "listing the directory", "");
    }
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        bool is_entry = strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
        if (*ret_name == NULL && is_entry && wanted(name)) {
            *ret_name = memory_copy_string(name);
        }
        free(entries[i]);
    }
    free(entries);
    return 0;
}

/* ---- single steps ---- */

static int move(struct data_dir_replace *replace, int from, int to, const char *name)
{
    if (renameat(from, name, to, name) != 0) {
        return fail(replace, "moving", name);
    }
    return fsync(from) != 0 || fsync(to) != 0 ? fail(replace, "syncing the directory of", name) : 0;
}

static int rename_folder(struct data_dir_replace *replace, int directory, const char *from,
                         const char *to)
{
    if (renameat(directory, from, directory, to) != 0) {
        return fail(replace, "renaming", from);
    }
    return fsync(directory) != 0 ? fail(replace, "syncing", "") : 0;
}

/* Removes a directory with its files. */
static int remove_folder(struct data_dir_replace *replace, int directory, const char *name)
{
    int folder = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (folder < 0) {
        return errno == ENOENT ? 0 : fail(replace, "opening", name);
    }
    char *file = NULL;
    int err = find(replace, folder, is_file, &file);
    while (err == 0 && file != NULL) {
        err = unlinkat(folder, file, 0) != 0 ? fail(replace, "removing leftover files", name) : 0;
        free(file);
        err = err != 0 ? err : find(replace, folder, is_file, &file);
    }
    (void)close(folder);
    if (err == 0 && unlinkat(directory, name, AT_REMOVEDIR) != 0) {
        err = fail(replace, "removing", name);
    }
    return err != 0 ? err : fsync(directory) != 0 ? fail(replace, "syncing", "") : 0;
}

/* Moves the next old file away. When all are moved, renames NAME.whole to NAME.moving. */
static int step_out(struct data_dir_replace *replace, int directory)
{
    if (!replace->replaces) {
        return rename_folder(replace, directory, replace->names.whole, replace->names.moving);
    }
    if (mkdirat(directory, replace->names.before, 0700) != 0 && errno != EEXIST) {
        return fail(replace, "creating", replace->names.before);
    }
    int before = open_folder(replace, replace->names.before);
    if (before < 0) {
        return fail(replace, "opening", replace->names.before);
    }
    char *name = NULL;
    int err = find(replace, directory, data_file_belongs_to_log, &name);
    if (err == 0 && has(directory, "IDENTITY")) {
        err = move(replace, directory, before, "IDENTITY");
    } else if (err == 0 && name != NULL) {
        err = move(replace, directory, before, name);
    } else if (err == 0) {
        err = rename_folder(replace, directory, replace->names.whole, replace->names.moving);
    }
    free(name);
    (void)close(before);
    return err;
}

/* Whether the old VOTE is still in place. It is moved away only when the new log is in place. */
static bool has_old_vote(const struct data_dir_replace *replace, int directory, int before)
{
    return replace->replaces && has(directory, "VOTE") && !has(before, "VOTE");
}

static int step_vote(struct data_dir_replace *replace, int directory, int moving)
{
    int before = replace->replaces ? open_folder(replace, replace->names.before) : -1;
    if (replace->replaces && before < 0) {
        return fail(replace, "opening", replace->names.before);
    }
    int err = has_old_vote(replace, directory, before) ? move(replace, directory, before, "VOTE")
                                                       : move(replace, moving, directory, "VOTE");
    if (before >= 0) {
        (void)close(before);
    }
    return err;
}

/* Moves the next new file into its place. */
static int step_in(struct data_dir_replace *replace, int directory)
{
    int moving = open_folder(replace, replace->names.moving);
    if (moving < 0) {
        return fail(replace, "opening", replace->names.moving);
    }
    char *name = NULL;
    int err = find(replace, moving, data_file_belongs_to_log, &name);
    if (err == 0 && name != NULL) {
        err = move(replace, moving, directory, name);
    } else if (err == 0 && has(moving, "VOTE")) {
        err = step_vote(replace, directory, moving);
    } else if (err == 0 && has(moving, "IDENTITY")) {
        err = move(replace, moving, directory, "IDENTITY");
    } else if (err == 0) {
        err = remove_folder(replace, directory, replace->names.moving);
    }
    free(name);
    (void)close(moving);
    return err;
}

/* ---- the interface ---- */

int data_dir_replace_is_unfinished(struct data_dir_replace *replace, bool *ret_unfinished)
{
    int directory = open_folder(replace, "");
    if (directory < 0) {
        return fail(replace, "opening", "");
    }
    *ret_unfinished = has(directory, replace->names.moving) ||
                      (has(directory, replace->names.whole) && !has(directory, "IDENTITY"));
    (void)close(directory);
    return 0;
}

/* Refuses a directory with files, except for those that every data directory may have. */
static int check_empty(struct data_dir_replace *replace, int directory)
{
    char *name = NULL;
    int err = find(replace, directory, is_something, &name);
    if (name != NULL) {
        (void)snprintf(
            replace->sentence, sizeof replace->sentence,
            "%s is not empty (it contains %s); restore the backup into an empty directory",
            replace->path, name);
        err = KV_ERR_REFUSED;
    }
    free(name);
    return err;
}

int data_dir_replace_begin(struct data_dir_replace *replace)
{
    int directory = open_folder(replace, "");
    if (directory < 0) {
        return fail(replace, "opening", "");
    }
    int err = 0;
    /* An attempt that was interrupted before its first move has left this directory empty. */
    if (replace->replaces && has(directory, replace->names.before) &&
        unlinkat(directory, replace->names.before, AT_REMOVEDIR) != 0) {
        (void)snprintf(replace->sentence, sizeof replace->sentence,
                       "%s/%s contains the files saved by an earlier %s; move it elsewhere first",
                       replace->path, replace->names.before, replace->name);
        err = KV_ERR_REFUSED;
    }
    err = err != 0 ? err : remove_folder(replace, directory, replace->names.whole);
    err = err != 0 ? err : remove_folder(replace, directory, replace->names.making);
    err = err != 0 || replace->replaces ? err : check_empty(replace, directory);
    (void)close(directory);
    return err;
}

int data_dir_replace_made(struct data_dir_replace *replace)
{
    int directory = open_folder(replace, "");
    if (directory < 0) {
        return fail(replace, "opening", "");
    }
    int err = rename_folder(replace, directory, replace->names.making, replace->names.whole);
    (void)close(directory);
    return err;
}

int data_dir_replace_step(struct data_dir_replace *replace, bool *ret_done)
{
    int directory = open_folder(replace, "");
    if (directory < 0) {
        return fail(replace, "opening", "");
    }
    int err = 0;
    bool done = false;
    if (has(directory, replace->names.whole)) {
        err = step_out(replace, directory);
    } else if (has(directory, replace->names.moving)) {
        err = step_in(replace, directory);
    } else {
        done = true;
    }
    (void)close(directory);
    if (err == 0) {
        *ret_done = done;
    }
    return err;
}

/* Takes the lock that a running server holds, until the file is closed. Returns -1 with errno. */
static int lock(const struct data_dir_replace *replace)
{
    int directory = open_folder(replace, "");
    if (directory < 0) {
        return -1;
    }
    int file = openat(directory, "LOCK", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int error = errno;
    if (file >= 0 && flock(file, LOCK_EX | LOCK_NB) != 0) {
        error = errno;
        (void)close(file);
        file = -1;
    }
    (void)close(directory);
    errno = error;
    return file;
}

/* ---- the owner ---- */

/* Gives a file or directory to the owner of the data directory, if this process has made it. It
 * never follows a link, nor changes a file that has another name elsewhere: the owner may have put
 * it there. Returns false with errno. */
static bool give(int folder, const char *name, const struct stat *owner)
{
    const int file = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat about;
    if (file < 0) {
        return errno == ELOOP || errno == ENXIO;
    }
    const bool is_ours =
        fstat(file, &about) == 0 && about.st_uid == geteuid() &&
        (S_ISDIR(about.st_mode) || (S_ISREG(about.st_mode) && about.st_nlink == 1));
    const bool is_given = !is_ours || fchown(file, owner->st_uid, owner->st_gid) == 0;
    const int error = errno;
    (void)close(file);
    errno = error;
    return is_given;
}

/* Gives all files of a folder to the owner. Returns false with errno. */
static bool give_files(int folder, const struct stat *owner)
{
    struct dirent **entries = NULL;
    const int count = scandirat(folder, ".", &entries, NULL, alphasort);
    bool is_given = count >= 0;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        const bool is_entry = strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
        is_given = is_given && (!is_entry || give(folder, name, owner));
        free(entries[i]);
    }
    free(entries);
    return is_given;
}

/* Root may have run the command, and the server has a user of its own, who owns the directory. */
static int keep_owner(struct data_dir_replace *replace)
{
    struct stat owner;
    const int directory = open_folder(replace, "");
    if (directory < 0) {
        return fail(replace, "opening", "");
    }
    bool is_given = fstat(directory, &owner) == 0;
    if (is_given && geteuid() == 0 && owner.st_uid != 0) {
        const int before = open_folder(replace, replace->names.before);
        is_given = give_files(directory, &owner) && (before < 0 || give_files(before, &owner));
        if (before >= 0) {
            (void)close(before);
        }
    }
    const int error = errno;
    (void)close(directory);
    errno = error;
    return is_given ? 0 : fail(replace, "changing the owner of the files", "");
}

int data_dir_replace_finish(struct data_dir_replace *replace)
{
    int locked = lock(replace);
    if (locked < 0 && errno == EWOULDBLOCK) {
        return EXPLAINED(KV_ERR_LOCKED, replace->sentence, sizeof replace->sentence,
                         "%s: a server is using this directory; stop it first", replace->path);
    }
    if (locked < 0) {
        return fail(replace, "locking", "LOCK");
    }
    int err = 0;
    for (bool done = false; err == 0 && !done;) {
        err = data_dir_replace_step(replace, &done);
    }
    err = err != 0 ? err : keep_owner(replace);
    (void)close(locked);
    return err;
}
