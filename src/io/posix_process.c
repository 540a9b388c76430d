#include "io/process.h"

#include "base/amounts.h"
#include "io/crash.h"
#include "io/posix_groups.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

uint64_t io_resident_bytes(void)
{
    char text[96] = "";
    const int file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!read(file, text, sizeof text - 1);
        (void)close(file);
    }
    const uint64_t pages = strtoull(text + strcspn(text, " "), NULL, 10);
    return pages * (uint64_t)getpagesize();
}

struct io_scheduling io_scheduling(void)
{
    char text[FILE_TEXT_MAX];
    if (!posix_read_text("/proc/thread-self", "schedstat", text)) {
        return (struct io_scheduling){0};
    }
    char *rest = NULL;
    const uint64_t ran_ns = strtoull(text, &rest, 10);
    return (struct io_scheduling){ran_ns / 1000, strtoull(rest, NULL, 10) / 1000};
}

/* Returns the time of the machine's start in seconds since 1970, or 0. */
static uint64_t machine_start(void)
{
    char line[256];
    unsigned long long time = 0;
    FILE *file = fopen("/proc/stat", "re");
    while (file != NULL && time == 0 && fgets(line, sizeof line, file) != NULL) {
        (void)sscanf(line, "btime %llu", &time);
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return time;
}

uint64_t io_process_start_ms(void)
{
    char text[FILE_TEXT_MAX];
    if (!posix_read_text("/proc/self", "stat", text)) {
        return 0;
    }
    /* The second field is the program's name in parentheses, which may contain spaces. The start is
     * field 22, in clock ticks since the machine started. */
    unsigned long long ticks = 0;
    const char *rest = strrchr(text, ')');
    const uint64_t machine_s = machine_start();
    if (rest == NULL || machine_s == 0 ||
        sscanf(rest + 1,
               " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu",
               &ticks) != 1) {
        return 0;
    }
    return machine_s * 1000 + ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

uint64_t io_process_files(void)
{
    uint64_t count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (directory == NULL) {
        return 0;
    }
    for (const struct dirent *entry = readdir(directory); entry != NULL;
         entry = readdir(directory)) {
        count += entry->d_name[0] != '.';
    }
    (void)closedir(directory);
    return count - 1; /* The directory was open, too. */
}

void io_process(struct io_process *ret_process)
{
    *ret_process = (struct io_process){.memory = io_resident_bytes()};
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        ret_process->user_us = microseconds(usage.ru_utime);
        ret_process->system_us = microseconds(usage.ru_stime);
        ret_process->memory_peak = (uint64_t)usage.ru_maxrss * 1024;
    }
    /* The kernel notes the peak now and then. */
    ret_process->memory_peak = larger(ret_process->memory_peak, ret_process->memory);
    ret_process->files_max = io_descriptors_max();
    struct utsname system;
    if (uname(&system) == 0) {
        (void)snprintf(ret_process->system, sizeof ret_process->system, "%.32s %.80s %.32s",
                       system.sysname, system.release, system.machine);
    }
    char path[sizeof ret_process->program];
    const ssize_t size = readlink("/proc/self/exe", path, sizeof path);
    if (size > 0 && (size_t)size < sizeof path) {
        memcpy(ret_process->program, path, (size_t)size);
    }
}

void io_block_us(uint32_t us)
{
    struct timespec left = {.tv_sec = us / 1000000, .tv_nsec = (long)(us % 1000000) * 1000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

bool io_disk_space(const char *path, uint64_t *ret_free, uint64_t *ret_size)
{
    struct statvfs system;
    if (statvfs(path, &system) != 0) {
        return false;
    }
    *ret_free = (uint64_t)system.f_bavail * system.f_frsize;
    *ret_size = (uint64_t)system.f_blocks * system.f_frsize;
    return true;
}
