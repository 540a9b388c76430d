#include "io/posix_groups.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool posix_read_text(const char *directory, const char *name, char text[FILE_TEXT_MAX])
{
    char path[PATH_MAX];
    const int length = snprintf(path, sizeof path, "%s/%s", directory, name);
    const int file = length < (int)sizeof path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) {
        return false;
    }
    size_t size = 0;
    ssize_t got = 0;
    do {
        size += (size_t)got;
        got = read(file, text + size, FILE_TEXT_MAX - 1 - size);
    } while (got > 0);
    (void)close(file);
    text[size] = '\0';
    return got == 0 && size > 0;
}

uint64_t posix_read_number(const char *directory, const char *name)
{
    char text[FILE_TEXT_MAX];
    if (!posix_read_text(directory, name, text) || text[0] < '0' || text[0] > '9') {
        return UINT64_MAX;
    }
    return strtoull(text, NULL, 10);
}

/* Whether a list such as "cpu,cpuacct:" has the controller. It ends at the colon. */
static bool has_controller(const char *list, const char *controller)
{
    for (;;) {
        const size_t size = strcspn(list, ",:");
        if (size == strlen(controller) && strncmp(list, controller, size) == 0) {
            return true;
        }
        if (list[size] != ',') {
            return false;
        }
        list += size + 1;
    }
}

/* In /proc/self/cgroup, "0::/path" is a group of version 2, and "4:memory:/path" one of version 1,
 * which has a directory for each controller. */
void posix_groups_visit(const char *root, const char *controller, posix_group_fn visit,
                        void *context)
{
    char text[FILE_TEXT_MAX];
    if (!posix_read_text(root, "proc/self/cgroup", text)) {
        return;
    }
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        const char *list = strchr(line, ':');
        const char *group = list == NULL ? NULL : strchr(list + 1, ':');
        const int version = group != NULL && group == list + 1 ? 2 : 1;
        if (group == NULL || (version == 1 && !has_controller(list + 1, controller))) {
            continue;
        }
        char directory[PATH_MAX];
        const char *below = strcmp(group, ":/") == 0 ? "" : group + 1;
        const int size = snprintf(directory, sizeof directory, "%s/sys/fs/cgroup%s%s%s", root,
                                  version == 1 ? "/" : "", version == 1 ? controller : "", below);
        if (size >= (int)sizeof directory) {
            continue;
        }
        const char *top = directory + size - strlen(below);
        for (char *end = directory + size; end != NULL && end >= top;
             end = strrchr(directory, '/')) {
            *end = '\0';
            visit(context, version, directory);
        }
    }
}
