/* Hints that load memory into the CPU cache. */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

/* Bytes. On a processor with another size, only prefetching gets less exact. */
enum { CACHE_LINE = 64 };

/* Takes the arguments of __builtin_prefetch. Without the empty statement, GCC would drop the calls
 * of a function that only prefetches. */
#define PREFETCH(...)                                                                              \
    do {                                                                                           \
        __builtin_prefetch(__VA_ARGS__);                                                           \
        __asm__ volatile("");                                                                      \
    } while (0)

#endif
