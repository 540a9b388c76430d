/*
 * The commands for unions, intersections and differences of sorted sets: their arguments, and what
 * becomes of the result. sorted_set_combine.c computes it.
 *
 * The members of a result are not produced in score order. A stored result is built member by
 * member and then replaces the destination, which may be one of the inputs. A returned result is
 * first sorted by score.
 */
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/values/collection.h"
#include "types/sorted_set/sorted_set_combine.h"
#include "types/sorted_set/sorted_set_reply.h"

#include "base/number.h"
#include "base/sorter.h"

/* The variant of a row is a set_operation, combined with one of these. */
enum use { USE_RETURN = 0, USE_STORE = 1 << 2, USE_COUNT = 1 << 3 };

struct algebra {
    struct combination combination;
    enum use use;
    bool with_scores;
    int64_t limit; /* of the number; 0: none */
};

/* ---- arguments ---- */

/* Reads the weights of all sets. */
static bool parse_weights(struct store *store, struct combination *combination,
                          struct reader *arguments)
{
    if (reader_count_sized(*arguments) < combination->count) {
        return fail_syntax(store);
    }
    for (size_t i = 0; i < combination->count; i++) {
        if (!number_parse_double(reader_sized(arguments), &combination->sets[i].weight)) {
            return fail(store, "ERR weight value is not a float");
        }
    }
    return true;
}

static bool parse_aggregate(struct store *store, struct combination *combination,
                            struct reader *arguments)
{
    static const char *const words[] = {
        [AGGREGATE_SUM] = "sum", [AGGREGATE_MIN] = "min", [AGGREGATE_MAX] = "max"};
    const struct slice word = reader_sized(arguments);
    if (store->is_newer && slice_is_word(word, "count")) {
        combination->aggregate = AGGREGATE_COUNT;
        return true;
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (slice_is_word(word, words[i])) {
            combination->aggregate = (enum aggregate)i;
            return true;
        }
    }
    return fail_syntax(store);
}

static bool parse_options(struct store *store, struct algebra *algebra, struct reader *arguments)
{
    const bool is_counted = algebra->use == USE_COUNT;
    const bool has_scores = !is_counted && algebra->combination.operation != SET_DIFFERENCE;
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        bool is_valid = false;
        if (has_scores && slice_is_word(word, "weights")) {
            is_valid = parse_weights(store, &algebra->combination, arguments);
        } else if (has_scores && slice_is_word(word, "aggregate")) {
            is_valid = parse_aggregate(store, &algebra->combination, arguments);
        } else if (is_counted && slice_is_word(word, "limit") && arguments->left > 0) {
            is_valid = parse_count(store, reader_sized(arguments), 0, "ERR LIMIT can't be negative",
                                   &algebra->limit);
        } else if (algebra->use == USE_RETURN && slice_is_word(word, "withscores")) {
            algebra->with_scores = true;
            is_valid = true;
        } else {
            is_valid = fail_syntax(store);
        }
        if (!is_valid) {
            return false;
        }
    }
    return true;
}

/* Reads the number of keys, the keys and the options. Returns false after an error, or if the work
 * budget is too small. The caller frees the combination in any case. */
static bool begin(struct store *store, struct algebra *algebra, struct reader *arguments,
                  struct reply *reply)
{
    struct combination *combination = &algebra->combination;
    int64_t count = 0;
    if (!parse_integer(store, reader_sized(arguments), &count)) {
        return false;
    }
    if (count < 1) {
        return fail_with(store, "ERR at least 1 input key is needed for '%s' command",
                         store->row->name);
    }
    if ((uint64_t)count > reader_count_sized(*arguments)) {
        return fail_syntax(store);
    }
    combination_init(combination, (size_t)count);
    while (combination->count < (size_t)count) {
        if (!combination_add(store, combination, reader_sized(arguments))) {
            return false;
        }
    }
    if (!parse_options(store, algebra, arguments)) {
        return false;
    }
    /* Scan in the same order as Redis, so that LIMIT is reached equally early. */
    combination->descends = algebra->limit != 0;
    return combination_begin(store, combination, reply);
}

/* ---- results ---- */

static void count_result(struct store *store, struct algebra *algebra)
{
    struct scored_member member;
    int64_t count = 0;
    while ((algebra->limit == 0 || count < algebra->limit) &&
           combination_next(&algebra->combination, &member)) {
        count++;
    }
    reply_put_integer(&store->page, count);
}

static void store_result(struct store *store, struct slice destination,
                         struct combination *combination, struct reply *reply)
{
    struct collection result = collection_new(TYPE_SORTED_SET);
    struct scored_member member;
    uint64_t count = 0;
    bool fits = true;
    for (; fits && combination_next(combination, &member); count++) {
        sorted_set_add(&result, member.member, member.score);
        fits = collection_fits(store, &result, reply) &&
               spend_work(store, work_estimate(store, WORK_ELEMENT + 2 * member.member.size, 0),
                          reply);
    }
    if (reply->status == 0 &&
        spend_work(store, work_estimate(store, 0, count * WORK_ELEMENT), reply)) {
        store_sorted_set(store, destination, &result);
    } else {
        collection_discard(&store->map, &result);
    }
}

/* A member of a result that is returned, which takes little memory, since there may be millions. */
struct sorted_member {
    double score;
    uint64_t place; /* twice its element_start, and one more if the score is before the member */
};

static struct sorted_member remember(const struct combination *combination,
                                     const struct scored_member *member)
{
    const size_t before = combination->is_behind_score ? SCORE_SIZE : 0;
    const struct element element = {
        .key = slice_of(member->member.data - before, member->member.size + before)};
    return (struct sorted_member){
        .score = member->score,
        .place = (uint64_t)(uintptr_t)element_start(&element) << 1 | combination->is_behind_score,
    };
}

static struct slice member_of(const struct sorted_member *member)
{
    const struct slice key = element_key_at((const uint8_t *)(uintptr_t)(member->place >> 1));
    const size_t before = (member->place & 1) != 0 ? SCORE_SIZE : 0;
    return slice_after(key, before);
}

static int compare_scores(const void *a, const void *b, void *)
{
    const struct sorted_member *left = a;
    const struct sorted_member *right = b;
    if (left->score != right->score) {
        return left->score < right->score ? -1 : 1;
    }
    return slice_compare(member_of(left), member_of(right));
}

/* Sorts the members, unless their reply is too large. Returns false then. */
static bool sort_result(struct store *store, struct combination *combination, size_t extra_size,
                        struct sorter *sorter)
{
    struct scored_member member;
    size_t size = 0;
    while (combination_next(combination, &member)) {
        size += member.member.size + extra_size;
        if (size > store->room ||
            !scratch_fits(store, sorter->count * sizeof(struct sorted_member))) {
            return false;
        }
        const struct sorted_member sorted = remember(combination, &member);
        sorter_add(sorter, &sorted);
    }
    sorter_begin(sorter);
    return true;
}

static void put_result(struct store *store, struct algebra *algebra, struct reply *reply)
{
    enum { BYTES_SIZE = 5, DOUBLE_SIZE = 9 }; /* of values in the reply, besides their bytes */
    const size_t extra_size = BYTES_SIZE + (algebra->with_scores ? DOUBLE_SIZE : 0);
    struct sorter sorter;
    sorter_init(&sorter, sizeof(struct sorted_member), compare_scores, NULL, SIZE_MAX);
    if (sort_result(store, &algebra->combination, extra_size, &sorter)) {
        const struct sorted_member *member;
        note_new_work(store, sorter.count * merge_work(sorter.count));
        (void)reply_put_many(&store->page, algebra->with_scores ? VALUE_PAIRS : VALUE_ARRAY,
                             sorter.count);
        while (!reply_is_too_large(store) && (member = sorter_next(&sorter)) != NULL) {
            reply_put_bytes(&store->page, member_of(member));
            if (algebra->with_scores) {
                reply_put_double(&store->page, member->score);
            }
        }
    } else {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    sorter_done(&sorter);
}

/* Executes a command of the group. */
static void execute(struct store *store, struct reader *arguments, struct reply *reply)
{
    const enum use use = store->row->variant & (USE_STORE | USE_COUNT);
    const enum set_operation operation = store->row->variant & ~(USE_STORE | USE_COUNT);
    const struct slice destination = use == USE_STORE ? reader_sized(arguments) : slice_of(NULL, 0);
    struct algebra algebra = {.combination.operation = operation, .use = use};
    if (begin(store, &algebra, arguments, reply)) {
        switch (use) {
        case USE_RETURN:
            put_result(store, &algebra, reply);
            break;
        case USE_STORE:
            store_result(store, destination, &algebra.combination, reply);
            break;
        case USE_COUNT:
            count_result(store, &algebra);
            break;
        }
    }
    combination_done(&algebra.combination);
}

#define ROW_DEFAULTS .group = "sorted-set"
#define LIKE_ZDIFFSTORE                                                                            \
    .arity = -4, .flags = ROW_WRITES | ROW_DENYOOM | ROW_MOVABLE_KEYS,                             \
    .keys = {.first = 1, .last = 1, .step = 1}, .key_count_at = 2,                                 \
    .key_uses = {"OW update", "RO access"}, .traits = IS_COSTLY, .execute = ON_SERVER(execute)
#define LIKE_ZDIFF                                                                                 \
    .arity = -3, .flags = ROW_READS | ROW_MOVABLE_KEYS, .key_count_at = 1,                         \
    .execute = ON_SERVER(execute)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("zdiff"),
     .number = 801,
     .since = "6.2.0",
     .complexity = "O(n k log n + m log m) for n members of the first set, k sets and m members of "
                   "the result",
     .summary = "Returns the members that are in the first set but in no other",
     .syntax = "numkeys key... [WITHSCORES]",
     .variant = SET_DIFFERENCE,
     LIKE_ZDIFF},
    {.name = WITH_DEFAULTS("zdiffstore"),
     .number = 802,
     .since = "6.2.0",
     .complexity = "O(n k log n + m log m) for n members of the first set, k sets and m members of "
                   "the result",
     .summary = "Stores the members that are in the first set but in no other",
     .syntax = "destination numkeys key...",
     .variant = (int)SET_DIFFERENCE | USE_STORE,
     LIKE_ZDIFFSTORE},
    {.name = WITH_DEFAULTS("zinter"),
     .number = 803,
     .newer = {.number = 808},
     .since = "6.2.0",
     .complexity = "O(n k log n + m log m) for n members of the smallest set, k sets and m members "
                   "of the result",
     .summary = "Returns the members common to all sets",
     .syntax = "numkeys key... [WEIGHTS weight:integer...] [AGGREGATE {SUM | MIN | MAX | COUNT}] "
               "[WITHSCORES]",
     .variant = SET_INTERSECTION,
     LIKE_ZDIFF},
    {.name = WITH_DEFAULTS("zintercard"),
     .number = 804,
     .since = "7.0.0",
     .complexity = "O(n k log n) for n members of the smallest set and k sets",
     .summary = "Counts the members common to all sets",
     .syntax = "numkeys key... [LIMIT limit:integer]",
     .variant = (int)SET_INTERSECTION | USE_COUNT,
     LIKE_ZDIFF},
    {.name = WITH_DEFAULTS("zinterstore"),
     .number = 805,
     .newer = {.number = 809},
     .since = "2.0.0",
     .complexity = "O(n k log n + m log m) for n members of the smallest set, k sets and m members "
                   "of the result",
     .summary = "Stores the members common to all sets",
     .syntax = "destination numkeys key... [WEIGHTS weight:integer...] [AGGREGATE {SUM | MIN | MAX "
               "| COUNT}]",
     .variant = (int)SET_INTERSECTION | USE_STORE,
     LIKE_ZDIFFSTORE},
    {.name = WITH_DEFAULTS("zunion"),
     .number = 806,
     .newer = {.number = 810},
     .since = "6.2.0",
     .complexity = "O(n log k + m log m) for n members of all k sets and m members of the result",
     .summary = "Returns the members of the union of the sets",
     .syntax = "numkeys key... [WEIGHTS weight:integer...] [AGGREGATE {SUM | MIN | MAX | COUNT}] "
               "[WITHSCORES]",
     .variant = SET_UNION,
     LIKE_ZDIFF},
    {.name = WITH_DEFAULTS("zunionstore"),
     .number = 807,
     .newer = {.number = 811},
     .since = "2.0.0",
     .complexity = "O(n log k + m log m) for n members of all k sets and m members of the result",
     .summary = "Stores the members of the union of the sets",
     .syntax = "destination numkeys key... [WEIGHTS weight:integer...] [AGGREGATE {SUM | MIN | MAX "
               "| COUNT}]",
     .variant = (int)SET_UNION | USE_STORE,
     LIKE_ZDIFFSTORE},
};

const struct command_rows sorted_set_algebra_rows = COMMAND_ROWS(rows);
