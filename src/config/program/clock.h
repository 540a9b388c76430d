/* The clocks of tools that have no io. */
#ifndef CONFIG_PROGRAM_CLOCK_H
#define CONFIG_PROGRAM_CLOCK_H

#include <stdint.h>
#include <time.h>

/* The monotonic clock, for timeouts and measurements. */
static inline uint64_t clock_now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000U + (uint64_t)now.tv_nsec;
}

/* Unix time. */
static inline uint64_t clock_wall_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline uint64_t clock_wall_ms(void)
{
    return clock_wall_us() / 1000;
}

#endif
