#include "base/last_words.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { TAKES_MS = 100, LOG_NS = 10 * 1000 * 1000 };

bool journal_reads(int file)
{
    const char *stream = getenv("JOURNAL_STREAM");
    uintmax_t device = 0;
    uintmax_t inode = 0;
    struct stat status;
    return stream != NULL && sscanf(stream, "%ju:%ju", &device, &inode) == 2 &&
           fstat(file, &status) == 0 && status.st_dev == device && status.st_ino == inode;
}

void last_words(const char *format, ...)
{
    /* Another thread may still be writing the last lines of the log. */
    (void)nanosleep(&(struct timespec){.tv_nsec = LOG_NS}, NULL);
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&out, 1, TAKES_MS) != 1) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)fprintf(stderr, "%s", journal_reads(STDERR_FILENO) ? "<2>" : "");
    (void)vfprintf(stderr, format, arguments);
    (void)fprintf(stderr, "\n");
    va_end(arguments);
}

/* Linux discards a signal that process 1 of a container does not handle, unless an instruction has
 * caused it. So that process exits, with the status that a shell reports for the signal. */
void raise_fatal(int number)
{
    if (getpid() == 1) {
        _exit(128 + number);
    }
    (void)raise(number);
}
