#include "io/io.h"

#include "base/memory.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_SIZE = 64, ENTRY_SIZE = 4096 };

/* Writes the name of a user, or the number if there is no name. */
static void name_user(uid_t id, char ret_name[NAME_SIZE])
{
    char bytes[ENTRY_SIZE];
    struct passwd entry;
    struct passwd *found = NULL;
    if (getpwuid_r(id, &entry, bytes, sizeof bytes, &found) == 0 && found != NULL) {
        (void)snprintf(ret_name, NAME_SIZE, "%s", found->pw_name);
    } else {
        (void)snprintf(ret_name, NAME_SIZE, "%u", (unsigned)id);
    }
}

/* Shortens the path to the part that exists and that this process can see. */
static bool find_visible(char *path, struct stat *ret_about)
{
    while (stat(path, ret_about) != 0) {
        char *slash = strrchr(path, '/');
        if (slash == NULL) {
            path[0] = '.';
            path[1] = '\0';
            return stat(path, ret_about) == 0;
        }
        slash[slash == path ? 1 : 0] = '\0';
        if (slash == path) {
            return stat(path, ret_about) == 0;
        }
    }
    return true;
}

void io_explain_refusal(int64_t result, const char *directory, const char *path, char *text,
                        size_t size)
{
    text[0] = '\0';
    if (result == -EROFS) {
        (void)snprintf(
            text, size,
            "; under systemd, add the directory to ReadWritePaths=; in a container, mount a volume "
            "there; otherwise check whether disk errors made the file system read-only");
    }
    if (result != -EACCES && result != -EPERM) {
        return;
    }
    struct stat about;
    char *found = memory_copy_string(path[0] == '\0' ? "." : path);
    char owner[NAME_SIZE];
    char self[NAME_SIZE];
    const bool is_visible = find_visible(found, &about);
    name_user(is_visible ? about.st_uid : 0, owner);
    name_user(geteuid(), self);
    const mode_t needed = S_ISDIR(about.st_mode) ? S_IRWXU : S_IRUSR | S_IWUSR;
    if (is_visible && about.st_uid == geteuid() && (about.st_mode & needed) == needed) {
        text[0] = '\0'; /* Something else forbids it, such as AppArmor. */
    } else if (is_visible && about.st_uid == geteuid()) {
        (void)snprintf(text, size, "; %s has mode %04o: run `chmod -R u+rwX %s`", found,
                       (unsigned)about.st_mode & 07777, directory);
    } else if (is_visible && strlen(found) < strlen(directory)) {
        (void)snprintf(text, size,
                       "; %s belongs to %s, but this process runs as %s: create the directory as "
                       "root with `install -d -o %s %s`",
                       found, owner, self, self, directory);
    } else if (is_visible && about.st_uid != 0) {
        /* A service may need the files, while this user only wants to look at them. */
        (void)snprintf(text, size,
                       "; %s belongs to %s, but this process runs as %s: run it as %s, or, if %s "
                       "no longer needs the files, run `chown -R %s: %s` as root",
                       found, owner, self, owner, owner, self, directory);
    } else if (is_visible) {
        (void)snprintf(
            text, size,
            "; %s belongs to %s, but this process runs as %s: run `chown -R %s: %s` as root", found,
            owner, self, self, directory);
    }
    free(found);
}
