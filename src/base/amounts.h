/* Arithmetic on sizes, which must never wrap around below zero. */
#ifndef BASE_AMOUNTS_H
#define BASE_AMOUNTS_H

#include <stdint.h>

static inline uint64_t least(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

static inline uint64_t larger(uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

/* Returns 0 if `what` is larger. */
static inline uint64_t minus(uint64_t from, uint64_t what)
{
    return from > what ? from - what : 0;
}

#endif
