/*
 * Finds out how much memory this process may use, from these files:
 *
 *     /proc/meminfo               the machine
 *     /proc/self/cgroup           the control group; it and each of its parents may have a limit:
 *         /sys/fs/cgroup/...          version 2: memory.max, memory.high, memory.current,
 *                                     memory.stat
 *         /sys/fs/cgroup/memory/...   version 1: memory.limit_in_bytes, memory.usage_in_bytes
 *     /proc/self/statm            the process; getrlimit has its limits
 *
 * Missing files are ignored.
 */
#include "io/posix.h"

#include "base/amounts.h"
#include "io/posix_groups.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* Version 1 of control groups shows a number near this one if there is no limit. */
static const uint64_t UNLIMITED = UINT64_C(1) << 60;

/* The names of the files in one version of control groups. */
struct group_files {
    const char *limits[2]; /* the smaller one applies */
    const char *usage;
    const char *reclaimable[2]; /* fields of memory.stat: file pages that can be reclaimed */
};

static const struct group_files group_files[] = {
    {
        .limits = {"memory.max", "memory.high"},
        .usage = "memory.current",
        .reclaimable = {"inactive_file", "active_file"},
    },
    {
        .limits = {"memory.limit_in_bytes", "memory.limit_in_bytes"},
        .usage = "memory.usage_in_bytes",
        .reclaimable = {"total_inactive_file", "total_active_file"},
    },
};

/* Returns the number after a word at the start of a line, or 0 if there is none. */
static uint64_t number_of(const char *text, const char *word)
{
    const size_t size = strlen(word);
    for (const char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += line[0] == '\n';
        if (strncmp(line, word, size) == 0 && (line[size] == ' ' || line[size] == ':')) {
            return strtoull(line + size + 1, NULL, 10);
        }
    }
    return 0;
}

static void add(struct io_memory *memory, enum io_memory_kind kind, uint64_t size,
                uint64_t available)
{
    if (size < UNLIMITED && memory->limit_count < IO_MEMORY_LIMITS_MAX) {
        memory->limits[memory->limit_count++] = (struct io_memory_limit){
            .kind = kind,
            .size = size,
            .available = available < size ? available : size,
        };
    }
}

/* ---- the machine ---- */

static void add_machine(const char *root, struct io_memory *memory)
{
    char text[FILE_TEXT_MAX];
    if (posix_read_text(root, "proc/meminfo", text) && number_of(text, "MemTotal") != 0) {
        add(memory, IO_MEMORY_MACHINE, 1024 * number_of(text, "MemTotal"),
            1024 * number_of(text, "MemAvailable"));
    }
}

/* ---- control groups ---- */

static void add_group(void *context, int version, const char *directory)
{
    const struct group_files *files = &group_files[version == 2 ? 0 : 1];
    struct io_memory *memory = context;
    uint64_t limit = posix_read_number(directory, files->limits[0]);
    const uint64_t other = posix_read_number(directory, files->limits[1]);
    limit = other < limit ? other : limit;
    const uint64_t usage =
        limit < UNLIMITED ? posix_read_number(directory, files->usage) : UINT64_MAX;
    if (usage == UINT64_MAX) {
        return;
    }
    char text[FILE_TEXT_MAX];
    uint64_t reclaimable = 0;
    if (posix_read_text(directory, "memory.stat", text)) {
        reclaimable =
            number_of(text, files->reclaimable[0]) + number_of(text, files->reclaimable[1]);
        memory->sockets = larger(memory->sockets, number_of(text, "sock"));
        memory->charges_sockets = memory->charges_sockets || version == 2;
    }
    add(memory, IO_MEMORY_GROUP, limit, minus(limit, minus(usage, reclaimable)));
}

/* ---- the process ---- */

static void add_process(const char *root, struct io_memory *memory)
{
    char text[FILE_TEXT_MAX];
    if (!posix_read_text(root, "proc/self/statm", text)) {
        return;
    }
    /* in pages: total, resident, shared, code, 0, data and stack */
    uint64_t pages[6] = {0};
    char *at = text;
    for (size_t i = 0; i < 6; i++) {
        pages[i] = strtoull(at, &at, 10);
    }
    const uint64_t page_size = (uint64_t)sysconf(_SC_PAGESIZE);
    memory->used = pages[1] * page_size;
    struct rlimit limit;
    if (getrlimit(RLIMIT_AS, &limit) == 0) {
        add(memory, IO_MEMORY_PROCESS, limit.rlim_cur, minus(limit.rlim_cur, pages[0] * page_size));
    }
    if (getrlimit(RLIMIT_DATA, &limit) == 0) {
        add(memory, IO_MEMORY_PROCESS, limit.rlim_cur, minus(limit.rlim_cur, pages[5] * page_size));
    }
}

void posix_memory_below(const char *root, struct io_memory *ret_memory)
{
    *ret_memory = (struct io_memory){0};
    add_machine(root, ret_memory);
    posix_groups_visit(root, "memory", add_group, ret_memory);
    add_process(root, ret_memory);
}

void posix_memory(const struct io *, struct io_memory *ret_memory)
{
    posix_memory_below("", ret_memory);
}
