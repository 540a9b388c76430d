#include "types/sorted_set/sorted_set_run.h"

/* Redis reads a set of up to so many members from the beginning, and searches in larger ones. */
enum { LISTED_MAX = 128 };

/* A set in the direction in which it is read. */
struct reading {
    const struct elements *elements;
    uint64_t count;
    bool is_reverse;
    const struct bound *from;
    const struct bound *to;
};

static struct scored_member member_at(const struct elements *elements, uint64_t rank)
{
    const struct element element = elements_nth(elements, rank);
    return sorted_set_decode(&element);
}

bool sorted_set_has_scores(const struct collection *set)
{
    const uint64_t count = elements_count(&set->elements);
    return count > 1 &&
           member_at(&set->elements, 0).score < member_at(&set->elements, count - 1).score;
}

/* Returns <0, 0 or >0 if the member at a place of the reading is before, at or behind the bound. */
static int compare(const struct reading *reading, uint64_t place, const struct bound *bound)
{
    const uint64_t rank = reading->is_reverse ? reading->count - 1 - place : place;
    const int order = bound->is_first || bound->is_last
                          ? bound->is_first - bound->is_last
                          : slice_compare(member_at(reading->elements, rank).member, bound->member);
    return reading->is_reverse ? -order : order;
}

static bool has_begun(const struct reading *reading, uint64_t place)
{
    const int order = compare(reading, place, reading->from);
    return order > 0 || (order == 0 && !reading->from->is_exclusive);
}

static bool has_ended(const struct reading *reading, uint64_t place)
{
    const int order = compare(reading, place, reading->to);
    return order > 0 || (order == 0 && reading->to->is_exclusive);
}

/* Returns the place where the run begins. The last member has begun. */
static uint64_t find_beginning(const struct reading *reading)
{
    uint64_t low = 0;
    uint64_t high = reading->count - 1;
    if (has_begun(reading, 0)) {
        return 0;
    }
    while (low < high) {
        const uint64_t place = reading->count <= LISTED_MAX ? low : low + (high - low) / 2;
        if (has_begun(reading, place)) {
            high = place;
        } else {
            low = place + 1;
        }
    }
    return low;
}

/* Returns a place behind `first` where the run has ended, or the end of the set. */
static uint64_t search_end(const struct reading *reading, uint64_t first)
{
    uint64_t low = first + 1;
    uint64_t high = reading->count;
    while (low < high) {
        const uint64_t place = low + (high - low) / 2;
        if (has_ended(reading, place)) {
            high = place;
        } else {
            low = place + 1;
        }
    }
    return low;
}

/* Whether no member at all fits between the bounds. */
static bool is_empty(const struct bound *min, const struct bound *max)
{
    if (min->is_first || min->is_last || max->is_first || max->is_last) {
        return min->is_last || max->is_first;
    }
    const int order = slice_compare(min->member, max->member);
    return order > 0 || (order == 0 && (min->is_exclusive || max->is_exclusive));
}

struct rank_range find_run(const struct collection *set, const struct bound *min,
                           const struct bound *max, struct run_limit limit)
{
    const bool is_reverse = limit.is_reverse;
    const struct reading reading = {
        .elements = &set->elements,
        .count = elements_count(&set->elements),
        .is_reverse = is_reverse,
        .from = is_reverse ? max : min,
        .to = is_reverse ? min : max,
    };
    if (is_empty(min, max) || !has_begun(&reading, reading.count - 1) || has_ended(&reading, 0)) {
        return (struct rank_range){0};
    }
    const uint64_t first = find_beginning(&reading);
    if (has_ended(&reading, first)) {
        return (struct rank_range){0};
    }
    if (limit.is_counted && reading.count > LISTED_MAX) {
        return (struct rank_range){.first = first, .end = search_end(&reading, first)};
    }
    const uint64_t behind =
        limit.skipped < reading.count - first ? first + limit.skipped : reading.count;
    uint64_t end = behind;
    while (end < reading.count && end - behind < limit.count && !has_ended(&reading, end)) {
        end++;
    }
    return is_reverse
               ? (struct rank_range){.first = reading.count - end, .end = reading.count - first}
               : (struct rank_range){.first = first, .end = end};
}
