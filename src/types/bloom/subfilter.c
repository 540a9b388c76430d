#include "types/bloom/subfilter.h"

#include "base/portable_math.h"

/* Redis rounds both constants to 15 digits, and the sizes depend on that. */
static const double LN_2 = 0.693147180559945;
static const double LN_2_SQUARED = 0.480453013918201;

static const double ERROR_MAX = 0.25; /* A higher rate is lowered to this one. */

/* A subfilter's capacity and items, so that no sum overflows. */
static const uint64_t ITEMS_MAX = UINT64_C(1) << 48;

/* Returns 0 if the result would be out of range. */
static uint64_t hashes_for(double bits_per_item)
{
    const double exact = LN_2 * bits_per_item;
    if (!(exact > 0 && exact <= (double)BLOOM_HASHES_MAX)) {
        return 0;
    }
    const uint64_t whole = (uint64_t)exact;
    return (double)whole < exact ? whole + 1 : whole;
}

bool subfilter_is_valid(const struct bloom_totals *totals, const struct subfilter *subfilter)
{
    return totals->count < BLOOM_SUBFILTERS_MAX && subfilter->size > 0 &&
           subfilter->size % sizeof(uint64_t) == 0 &&
           subfilter->size <= BLOOM_SIZE_MAX - totals->size && subfilter->capacity > 0 &&
           subfilter->capacity <= ITEMS_MAX && subfilter->items <= ITEMS_MAX &&
           subfilter->error > 0 && subfilter->error < 1 && subfilter->hashes > 0 &&
           subfilter->hashes == hashes_for(subfilter->bits_per_item);
}

static bool compute(const struct bloom_totals *totals, uint64_t capacity, double error,
                    struct subfilter *ret_subfilter)
{
    const double bits_per_item = -portable_log(error) / LN_2_SQUARED;
    const double bits = (double)capacity * bits_per_item;
    if (!(bits <= 0x1p62)) {
        return false;
    }
    const struct subfilter subfilter = {
        .capacity = capacity,
        .size = ((uint64_t)bits + 63) / 64 * sizeof(uint64_t),
        .hashes = hashes_for(bits_per_item),
        .error = error,
        .bits_per_item = bits_per_item,
    };
    if (!subfilter_is_valid(totals, &subfilter)) {
        return false;
    }
    *ret_subfilter = subfilter;
    return true;
}

/* The rates of a scaling filter's subfilters add up to the requested one. */
bool subfilter_first(struct bloom_options options, uint64_t capacity, double error,
                     struct subfilter *ret_first)
{
    error = error < ERROR_MAX ? error : ERROR_MAX;
    return compute(&(struct bloom_totals){0}, capacity,
                   options.flags == BLOOM_SCALING ? error / 2 : error, ret_first);
}

bool subfilter_next(struct bloom_options options, const struct bloom_totals *totals,
                    const struct subfilter *full, struct subfilter *ret_next)
{
    return options.flags == BLOOM_SCALING && options.expansion <= ITEMS_MAX / full->capacity &&
           compute(totals, full->capacity * options.expansion, full->error / 2, ret_next);
}
