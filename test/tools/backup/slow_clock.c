/* For LD_PRELOAD: the wall clock of the process is an hour behind. */
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const int result = (int)syscall(SYS_clock_gettime, clock, now);
    now->tv_sec -= result == 0 && clock == CLOCK_REALTIME ? 3600 : 0;
    return result;
}
