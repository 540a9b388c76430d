/*
 * Ranges of sorted sets, by rank, score or member: the commands that read, count, store or remove
 * them. Each range is first converted into one of ranks, in O(log n). So a LIMIT costs nothing for
 * the members that it skips.
 */
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/values/collection.h"
#include "types/sorted_set/sorted_set_run.h"

#include "base/number.h"
#include "types/effects/verbatim.h"

enum range_kind { BY_RANK, BY_SCORE, BY_MEMBER };
enum { REVERSED = 1 << 2 }; /* The variant of a row is a range_kind, optionally with this bit. */

struct range {
    enum range_kind kind;
    struct bound min;
    struct bound max;
};

/* ---- parsing ---- */

/* Parses "5" or "(5". */
static bool parse_score_bound(struct slice text, struct bound *ret_bound)
{
    ret_bound->is_exclusive = text.size > 0 && text.data[0] == '(';
    return number_parse_double_loosely(ret_bound->is_exclusive ? slice_after(text, 1) : text,
                                       &ret_bound->score);
}

/* Parses "[word", "(word", "-" or "+". */
static bool parse_member_bound(struct slice text, struct bound *ret_bound)
{
    if (text.size == 1 && (text.data[0] == '-' || text.data[0] == '+')) {
        ret_bound->is_first = text.data[0] == '-';
        ret_bound->is_last = text.data[0] == '+';
        return true;
    }
    if (text.size == 0 || (text.data[0] != '[' && text.data[0] != '(')) {
        return false;
    }
    ret_bound->is_exclusive = text.data[0] == '(';
    ret_bound->member = slice_after(text, 1);
    return true;
}

static bool parse_range(struct store *store, enum range_kind kind, struct slice min,
                        struct slice max, struct range *ret_range)
{
    *ret_range = (struct range){.kind = kind};
    switch (kind) {
    case BY_RANK:
        return parse_integer(store, min, &ret_range->min.rank) &&
               parse_integer(store, max, &ret_range->max.rank);
    case BY_SCORE:
        return (parse_score_bound(min, &ret_range->min) &&
                parse_score_bound(max, &ret_range->max)) ||
               fail(store, "ERR min or max is not a float");
    case BY_MEMBER:
    default:
        return (parse_member_bound(min, &ret_range->min) &&
                parse_member_bound(max, &ret_range->max)) ||
               fail(store, "ERR min or max not valid string range item");
    }
}

/* ---- finding ---- */

/* Returns how many elements are before the score, or up to it. */
static uint64_t count_to_score(const struct collection *set, double score, bool includes_equal)
{
    struct elements_place place;
    if (includes_equal) {
        sorted_set_find_above(set, score, &place);
    } else {
        sorted_set_find(set, score, slice_of(NULL, 0), &place);
    }
    return elements_rank(&set->elements, &place);
}

/* Returns how many members are before the bound, or up to it. All have the same score. */
static uint64_t count_to_member(const struct collection *set, const struct bound *bound,
                                bool includes_equal)
{
    struct elements_place place;
    struct element element;
    elements_seek(&set->elements, 0, &place);
    if (bound->is_first || !elements_next(&set->elements, &place, &element)) {
        return 0;
    }
    if (bound->is_last) {
        return elements_count(&set->elements);
    }
    sorted_set_find(set, sorted_set_decode(&element).score, bound->member, &place);
    const uint64_t rank = elements_rank(&set->elements, &place);
    const bool is_equal = elements_next(&set->elements, &place, &element) &&
                          slice_equal(sorted_set_decode(&element).member, bound->member);
    return rank + (is_equal && includes_equal ? 1 : 0);
}

static struct rank_range find_ranks(const struct collection *set, const struct range *range)
{
    const struct bound *min = &range->min;
    const struct bound *max = &range->max;
    struct rank_range ranks = {0};
    if (range->kind == BY_RANK) {
        (void)resolve_range(min->rank, max->rank, elements_count(&set->elements), &ranks.first,
                            &ranks.end);
    } else if (range->kind == BY_SCORE) {
        ranks.first = count_to_score(set, min->score, min->is_exclusive);
        ranks.end = count_to_score(set, max->score, !max->is_exclusive);
    } else {
        ranks.first = count_to_member(set, min, min->is_exclusive);
        ranks.end = count_to_member(set, max, !max->is_exclusive);
    }
    ranks.end = ranks.end < ranks.first ? ranks.first : ranks.end;
    return ranks;
}

/* Whether a range of members is asked for, and these have different scores. Writes of older log
 * entries treat all members as if they had the lowest score. */
static bool is_among_scores(const struct store *store, const struct collection *set,
                            const struct range *range)
{
    const bool is_older_write = (store->row->flags & ROW_WRITES) != 0 && !store->is_newer;
    return range->kind == BY_MEMBER && !is_older_write &&
           !(range->min.is_first && range->max.is_last) && sorted_set_has_scores(set);
}

/* Finds the members in a range. It may leave out those behind the limit. */
static bool find_members(struct store *store, const struct collection *set,
                         const struct range *range, struct run_limit limit,
                         struct rank_range *ret_ranks, struct reply *reply)
{
    if (!is_among_scores(store, set, range)) {
        *ret_ranks = find_ranks(set, range);
        return true;
    }
    *ret_ranks = find_run(set, &range->min, &range->max, limit);
    return limit.is_counted ||
           spend_work(store, rank_range_count(ret_ranks) * WORK_ELEMENT_READ, reply);
}

/* ---- reading and storing ---- */

/* What a command asks for besides the ends of its range. */
struct range_options {
    enum range_kind kind;
    bool is_kind_fixed; /* The command's name says it, so BYSCORE and BYLEX are errors. */
    bool is_reverse;
    bool is_direction_fixed;
    bool stores;
    bool with_scores;
    int64_t offset;
    int64_t count; /* negative: all */
};

/* Reads one option. Returns false after an error. */
static bool parse_option(struct store *store, struct reader *arguments,
                         struct range_options *options)
{
    const struct slice word = reader_sized(arguments);
    if (!options->stores && slice_is_word(word, "withscores")) {
        options->with_scores = true;
    } else if (slice_is_word(word, "limit") && arguments->left > 0) {
        const struct slice offset = reader_sized(arguments);
        return arguments->left > 0
                   ? parse_integer(store, offset, &options->offset) &&
                         parse_integer(store, reader_sized(arguments), &options->count)
                   : fail_syntax(store);
    } else if (!options->is_direction_fixed && slice_is_word(word, "rev")) {
        options->is_reverse = true;
        options->is_direction_fixed = true;
    } else if (!options->is_kind_fixed &&
               (slice_is_word(word, "byscore") || slice_is_word(word, "bylex"))) {
        options->kind = slice_is_word(word, "byscore") ? BY_SCORE : BY_MEMBER;
        options->is_kind_fixed = true;
    } else {
        return fail_syntax(store);
    }
    return true;
}

/* Reads the range and the options. Returns false after an error. */
static bool parse_request(struct store *store, struct reader *arguments,
                          struct range_options *options, struct range *ret_range)
{
    const struct slice start = reader_sized(arguments);
    const struct slice stop = reader_sized(arguments);
    options->count = -1;
    while (arguments->left > 0) {
        if (!parse_option(store, arguments, options)) {
            return false;
        }
    }
    if (options->count != -1 && options->kind == BY_RANK) {
        return fail(store, "ERR syntax error, LIMIT is only supported in combination with either "
                           "BYSCORE or BYLEX");
    }
    if (options->with_scores && options->kind == BY_MEMBER) {
        return fail(store, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    }
    const bool is_swapped = options->is_reverse && options->kind != BY_RANK;
    return parse_range(store, options->kind, is_swapped ? stop : start, is_swapped ? start : stop,
                       ret_range);
}

/* Finds the members that a request asks for. */
static bool find_requested(struct store *store, const struct collection *set,
                           const struct range *range, const struct range_options *options,
                           struct rank_range *ret_ranks, struct reply *reply)
{
    const struct run_limit limit = {.is_reverse = options->is_reverse,
                                    .skipped = (uint64_t)options->offset,
                                    .count = (uint64_t)options->count};
    struct rank_range ranks;
    if (!find_members(store, set, range, limit, &ranks, reply)) {
        return false;
    }
    const uint64_t size = rank_range_count(&ranks);
    ranks.is_reverse = options->is_reverse;
    if (options->kind == BY_RANK) {
        if (options->is_reverse) {
            ranks.first = elements_count(&set->elements) - ranks.end;
            ranks.end = ranks.first + size;
        }
        *ret_ranks = ranks;
        return true;
    }
    const bool skips_all = options->offset < 0 || (uint64_t)options->offset > size;
    const uint64_t skipped = skips_all ? size : (uint64_t)options->offset;
    const uint64_t left = size - skipped;
    const bool takes_all = options->count < 0 || (uint64_t)options->count > left;
    const uint64_t count = takes_all ? left : (uint64_t)options->count;
    ranks.first = options->is_reverse ? ranks.end - skipped - count : ranks.first + skipped;
    ranks.end = ranks.first + count;
    *ret_ranks = ranks;
    return true;
}

static void read_range(struct store *store, struct reader *arguments, struct range_options options,
                       struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct range range;
    struct collection set;
    struct rank_range ranks;
    if (!parse_request(store, arguments, &options, &range) ||
        !read_collection(store, key, TYPE_SORTED_SET, &set) ||
        !find_requested(store, &set, &range, &options, &ranks, reply)) {
        return;
    }
    (void)reply_put_many(&store->page, options.with_scores ? VALUE_PAIRS : VALUE_ARRAY,
                         rank_range_count(&ranks));
    put_rank_range(store, &set, &ranks, options.with_scores ? put_member_and_score : put_member);
}

static void execute_zrange(struct store *store, struct reader *arguments, struct reply *reply)
{
    read_range(store, arguments, (struct range_options){.kind = BY_RANK}, reply);
}

/* Reads a range whose kind and direction the command's name says. */
static void execute_fixed_range(struct store *store, struct reader *arguments, struct reply *reply)
{
    read_range(store, arguments,
               (struct range_options){.kind = store->row->variant & ~REVERSED,
                                      .is_kind_fixed = true,
                                      .is_reverse = (store->row->variant & REVERSED) != 0,
                                      .is_direction_fixed = true},
               reply);
}

static void execute_zrangestore(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice destination = reader_sized(arguments);
    const struct slice key = reader_sized(arguments);
    struct range_options options = {.kind = BY_RANK, .stores = true};
    struct range range;
    struct collection set;
    struct rank_range ranks;
    if (!parse_request(store, arguments, &options, &range) ||
        !read_collection(store, key, TYPE_SORTED_SET, &set) ||
        !find_requested(store, &set, &range, &options, &ranks, reply)) {
        return;
    }
    if (!spend_work(store, rank_range_count(&ranks) * WORK_ELEMENT, reply)) {
        return;
    }
    struct collection result = collection_new(TYPE_SORTED_SET);
    struct elements_place place;
    struct element element;
    elements_seek(&set.elements, ranks.first, &place);
    for (uint64_t rank = ranks.first; rank < ranks.end; rank++) {
        CHECK(elements_next(&set.elements, &place, &element));
        const struct scored_member member = sorted_set_decode(&element);
        note_new_work(store, 2 * member.member.size);
        sorted_set_add(&result, member.member, member.score);
        if (!collection_fits(store, &result, reply)) {
            collection_discard(&store->map, &result);
            return;
        }
    }
    store_sorted_set(store, destination, &result);
}

/* ---- counting and removing ---- */

static const struct run_limit no_limit = {.count = UINT64_MAX};

static void execute_count(struct store *store, struct reader *arguments, struct reply *reply)
{
    const enum range_kind kind = store->row->variant;
    const struct slice key = reader_sized(arguments);
    const struct slice min = reader_sized(arguments);
    struct range range;
    struct collection set;
    struct rank_range ranks;
    /* Log entries below LEVEL_WORK keep the linear scan, since a binary search may count
     * differently. */
    const struct run_limit limit = {.count = no_limit.count,
                                    .is_counted = executor_has_work_limit(store)};
    if (parse_range(store, kind, min, reader_sized(arguments), &range) &&
        read_collection(store, key, TYPE_SORTED_SET, &set) &&
        find_members(store, &set, &range, limit, &ranks, reply)) {
        reply_put_integer(&store->page, (int64_t)rank_range_count(&ranks));
    }
}

static void execute_remove(struct store *store, struct reader *arguments, struct reply *reply)
{
    const enum range_kind kind = store->row->variant;
    const struct slice key = reader_sized(arguments);
    const struct slice min = reader_sized(arguments);
    struct range range;
    struct collection set;
    struct rank_range ranks;
    if (parse_range(store, kind, min, reader_sized(arguments), &range) &&
        open_collection(store, key, TYPE_SORTED_SET, &set) &&
        find_members(store, &set, &range, no_limit, &ranks, reply) &&
        remove_rank_range(store, &set, &ranks, reply)) {
        reply_put_integer(&store->page, (int64_t)rank_range_count(&ranks));
    }
}

/* ---- for replicas ---- */

static bool range_has_plain_scores(struct reader arguments)
{
    (void)reader_sized(&arguments);
    const struct slice min = reader_sized(&arguments);
    return verbatim_accepts_score(min) && verbatim_accepts_score(reader_sized(&arguments));
}

#define ROW_DEFAULTS .group = "sorted-set"
#define LIKE_ZREVRANGE                                                                             \
    .arity = -4, .flags = ROW_READS, .complexity = "O(log n + m) for m returned members",          \
    .execute = ON_SERVER(execute_fixed_range)
#define LIKE_ZREMRANGE                                                                             \
    .arity = 4, .flags = ROW_WRITES, .traits = REMOVES_SCATTERED, .key_uses = {"RW delete"},       \
    .complexity = "O(m log n) for m removed members", .execute = ON_SERVER(execute_remove)
#define LIKE_ZCOUNT                                                                                \
    .arity = 4, .flags = ROW_READS | ROW_FAST, .complexity = "O(log n)",                           \
    .execute = ON_SERVER(execute_count)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("zcount"),
     .number = 701,
     .since = "2.0.0",
     .summary = "Counts the members in a range of scores",
     .syntax = "key min:double max:double",
     .variant = BY_SCORE,
     LIKE_ZCOUNT},
    {.name = WITH_DEFAULTS("zlexcount"),
     .number = 702,
     .since = "2.8.9",
     .summary = "Counts the members in a lexicographic range",
     .syntax = "key min max",
     .variant = BY_MEMBER,
     LIKE_ZCOUNT},
    {.name = WITH_DEFAULTS("zrange"),
     .number = 703,
     .arity = -4,
     .flags = ROW_READS,
     .since = "1.2.0",
     .complexity = "O(log n + m) for m returned members",
     .summary = "Returns the members in a rank, score or lexicographic range",
     .syntax = "key start:string stop [BYSCORE | BYLEX] [REV] [LIMIT {offset count}] [WITHSCORES]",
     .execute = ON_SERVER(execute_zrange)},
    {.name = WITH_DEFAULTS("zrangebylex"),
     .number = 704,
     .since = "2.8.9",
     .summary = "Returns the members in a lexicographic range",
     .syntax = "key min max [LIMIT {offset count}]",
     .variant = BY_MEMBER,
     LIKE_ZREVRANGE},
    {.name = WITH_DEFAULTS("zrangebyscore"),
     .number = 705,
     .since = "1.0.5",
     .summary = "Returns the members in a range of scores",
     .syntax = "key min:double max:double [WITHSCORES] [LIMIT {offset count}]",
     .variant = BY_SCORE,
     LIKE_ZREVRANGE},
    {.name = WITH_DEFAULTS("zrangestore"),
     .number = 706,
     .newer = {.number = 713},
     .arity = -5,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 1, .last = 2, .step = 1},
     .key_uses = {"OW update", "RO access"},
     .traits = IS_COSTLY,
     .since = "6.2.0",
     .complexity = "O(log n + m log m) for m stored members",
     .summary = "Stores the members in a rank, score or lexicographic range",
     .syntax = "dst:key src:key min max [BYSCORE | BYLEX] [REV] [LIMIT {offset count}]",
     .execute = ON_SERVER(execute_zrangestore)},
    {.name = WITH_DEFAULTS("zremrangebylex"),
     .number = 707,
     .newer = {.number = 714},
     .since = "2.8.9",
     .summary = "Removes the members in a lexicographic range",
     .syntax = "key min max",
     .variant = BY_MEMBER,
     LIKE_ZREMRANGE},
    {.name = WITH_DEFAULTS("zremrangebyrank"),
     .number = 708,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "2.0.0",
     .summary = "Removes the members in a range of ranks",
     .syntax = "key start stop:integer",
     .variant = BY_RANK,
     LIKE_ZREMRANGE},
    {.name = WITH_DEFAULTS("zremrangebyscore"),
     .number = 709,
     .verbatim = {.emit = ON_SERVER(verbatim_call), .accepts = range_has_plain_scores},
     .since = "1.2.0",
     .summary = "Removes the members in a range of scores",
     .syntax = "key min:double max:double",
     .variant = BY_SCORE,
     LIKE_ZREMRANGE},
    {.name = WITH_DEFAULTS("zrevrange"),
     .number = 710,
     .since = "1.2.0",
     .summary = "Returns the members in a range of ranks, counted from the highest score",
     .syntax = "key start stop:integer [WITHSCORES]",
     .variant = BY_RANK | REVERSED,
     LIKE_ZREVRANGE},
    {.name = WITH_DEFAULTS("zrevrangebylex"),
     .number = 711,
     .since = "2.8.9",
     .summary = "Returns the members in a lexicographic range, in reverse order",
     .syntax = "key max min [LIMIT {offset count}]",
     .variant = BY_MEMBER | REVERSED,
     LIKE_ZREVRANGE},
    {.name = WITH_DEFAULTS("zrevrangebyscore"),
     .number = 712,
     .since = "2.2.0",
     .summary = "Returns the members in a range of scores, highest first",
     .syntax = "key max:double min:double [WITHSCORES] [LIMIT {offset count}]",
     .variant = BY_SCORE | REVERSED,
     LIKE_ZREVRANGE},
};

const struct command_rows sorted_set_range_rows = COMMAND_ROWS(rows);
