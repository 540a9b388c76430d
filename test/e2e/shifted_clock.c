/* For LD_PRELOAD: the wall clock of the process is CLOCK_SHIFT_S seconds ahead. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const int result = (int)syscall(SYS_clock_gettime, clock, now);
    const char *shift = result == 0 && clock == CLOCK_REALTIME ? getenv("CLOCK_SHIFT_S") : NULL;
    now->tv_sec += shift == NULL ? 0 : strtol(shift, NULL, 10);
    return result;
}
