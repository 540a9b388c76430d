/*
 * The parameters of a Bloom filter. A filter is a chain of subfilters, each with a bitmap of a
 * fixed size. Items go to the newest subfilter. When that is full, a scaling filter gets another
 * one with half the error rate. All sizes equal those of Redis, so that both give the same answers.
 */
#ifndef TYPES_BLOOM_SUBFILTER_H
#define TYPES_BLOOM_SUBFILTER_H

#include "base/limits.h"

#include <stdint.h>

enum {
    /* These two limit new filters, as in Redis. */
    BLOOM_CAPACITY_MAX = 1 << 30,
    BLOOM_EXPANSION_MAX = 32768,
    /* A double can be halved only so often, so no filter of Redis exceeds these two. */
    BLOOM_SUBFILTERS_MAX = LIMIT(1075, 16),
    BLOOM_HASHES_MAX = 1075,

    /* Redis's flags. With others, a filter has the sizes or hash function of old versions. */
    BLOOM_SCALING = 5,
    BLOOM_NONSCALING = 13,
};

/* bytes of all bitmaps of a filter */
static const uint64_t BLOOM_SIZE_MAX = LIMIT(UINT64_C(1) << 32, 24 * 1024);

struct bloom_options {
    uint32_t flags;
    uint32_t expansion; /* the ratio of two subfilters' capacities */
};

struct subfilter {
    uint64_t items;
    uint64_t capacity;
    uint64_t size;   /* bytes of the bitmap; a multiple of 8 */
    uint64_t hashes; /* bits that each item sets */
    double error;
    double bits_per_item; /* only for Redis's formats */
};

/* The sums over a chain of subfilters. */
struct bloom_totals {
    uint64_t count;
    uint64_t items;
    uint64_t capacity;
    uint64_t size;
};

/* Computes the first subfilter for an error rate between 0 and 1. Returns false if it exceeds a
 * limit. */
bool subfilter_first(struct bloom_options options, uint64_t capacity, double error,
                     struct subfilter *ret_first);

/* Computes the successor of a full subfilter, which ends a chain with these totals. Returns false
 * if the filter is non-scaling or would exceed a limit. */
bool subfilter_next(struct bloom_options options, const struct bloom_totals *totals,
                    const struct subfilter *full, struct subfilter *ret_next);

/* Whether a subfilter from outside is consistent, and fits after a chain with these totals. */
bool subfilter_is_valid(const struct bloom_totals *totals, const struct subfilter *subfilter);

static inline bool bloom_flags_are_valid(uint64_t flags)
{
    return flags == BLOOM_SCALING || flags == BLOOM_NONSCALING;
}

static inline void bloom_totals_add(struct bloom_totals *totals, const struct subfilter *subfilter)
{
    totals->count++;
    totals->items += subfilter->items;
    totals->capacity += subfilter->capacity;
    totals->size += subfilter->size;
}

#endif
