/*
 * Sorted sets: the commands of Redis's group "sorted-set" that work on single members. Those for
 * ranges are in sorted_set_range.c, and those that combine sets in sorted_set_algebra.c. ZSCAN is
 * in scan.c.
 */
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/values/collection.h"
#include "types/sorted_set/sorted_set_reply.h"

#include "base/number.h"
#include "base/pause.h"
#include "types/effects/verbatim.h"

#include <math.h>

enum { FROM_LOWEST, FROM_HIGHEST }; /* row->variant: the score at which a pop or a rank begins */

/* ---- adding ---- */

enum add_option {
    ADD_NEW = 1 << 0,       /* NX: leaves existing members as they are */
    ADD_PRESENT = 1 << 1,   /* XX: adds none */
    ADD_GREATER = 1 << 2,   /* GT: only raises scores */
    ADD_LESS = 1 << 3,      /* LT: only lowers them */
    ADD_CHANGED = 1 << 4,   /* CH: also counts changed scores */
    ADD_INCREMENT = 1 << 5, /* INCR: adds to the score, and returns it */
};

/* Returns an enum add_option, or 0. */
static unsigned option_named(struct slice word)
{
    static const struct {
        const char *word;
        unsigned option;
    } options[] = {
        {"nx", ADD_NEW},  {"xx", ADD_PRESENT}, {"gt", ADD_GREATER},
        {"lt", ADD_LESS}, {"ch", ADD_CHANGED}, {"incr", ADD_INCREMENT},
    };
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (slice_is_word(word, options[i].word)) {
            return options[i].option;
        }
    }
    return 0;
}

/* Takes the options in front of the first score. */
static unsigned take_options(struct reader *arguments)
{
    struct reader rest = *arguments;
    unsigned taken = 0;
    for (unsigned option; (option = option_named(reader_sized(&rest))) != 0; *arguments = rest) {
        taken |= option;
    }
    return taken;
}

static bool parse_score(struct store *store, struct slice argument, double *ret_score)
{
    pause_point(PAUSE_COMPARE);
    return number_parse_double(argument, ret_score) ||
           fail(store, "ERR value is not a valid float");
}

/* Checks the options, and the scores in front of all members. */
static bool check_members(struct store *store, unsigned options, struct reader arguments)
{
    const unsigned order = options & (ADD_GREATER | ADD_LESS);
    const size_t count = reader_count_sized(arguments);
    if (count == 0 || count % 2 != 0) {
        return fail_syntax(store);
    }
    if ((options & ADD_NEW) != 0 && (options & ADD_PRESENT) != 0) {
        return fail(store, "ERR XX and NX options at the same time are not compatible");
    }
    if (order == (ADD_GREATER | ADD_LESS) || (order != 0 && (options & ADD_NEW) != 0)) {
        return fail(store, "ERR GT, LT, and/or NX options at the same time are not compatible");
    }
    if ((options & ADD_INCREMENT) != 0 && count > 2) {
        return fail(store, "ERR INCR option supports a single increment-element pair");
    }
    while (arguments.left > 0) {
        double score = 0;
        if (!parse_score(store, reader_sized(&arguments), &score)) {
            return false;
        }
        (void)reader_sized(&arguments);
    }
    return true;
}

enum added { NOT_ADDED, ADDED, CHANGED, UNCHANGED, NOT_A_NUMBER };

/* Adds a member or changes its score, as the options say. With ADD_INCREMENT, `*score` becomes the
 * new one. */
static enum added add_member(struct collection *set, unsigned options, struct slice member,
                             double *score)
{
    double before = 0;
    if (!sorted_set_score(set, member, &before)) {
        if ((options & ADD_PRESENT) != 0) {
            return NOT_ADDED;
        }
        sorted_set_add(set, member, *score);
        return ADDED;
    }
    if ((options & ADD_NEW) != 0) {
        return NOT_ADDED;
    }
    *score += (options & ADD_INCREMENT) != 0 ? before : 0;
    if (isnan(*score)) {
        return NOT_A_NUMBER;
    }
    if (((options & ADD_GREATER) != 0 && *score <= before) ||
        ((options & ADD_LESS) != 0 && *score >= before)) {
        return NOT_ADDED;
    }
    if (*score == before) {
        return UNCHANGED;
    }
    sorted_set_change(set, member, before, *score);
    return CHANGED;
}

/* Adds to the score of one member. */
static void increment(struct store *store, struct collection *set, unsigned options,
                      struct reader *arguments)
{
    double score = 0;
    CHECK(number_parse_double(reader_sized(arguments), &score));
    const enum added added = add_member(set, options, reader_sized(arguments), &score);
    if (added == NOT_A_NUMBER) {
        (void)fail(store, "ERR resulting score is not a number (NaN)");
    } else if (added == NOT_ADDED) {
        reply_put_null(&store->page);
    } else {
        if (added != UNCHANGED) {
            event_rename(&store->map, "zincr");
            collection_close(&store->map, set);
        }
        reply_put_double(&store->page, score);
    }
}

static void add_members(struct store *store, struct slice key, unsigned options,
                        struct reader *arguments)
{
    struct collection set;
    int64_t counts[NOT_A_NUMBER] = {0};
    if (!check_members(store, options, *arguments) ||
        !open_collection(store, key, TYPE_SORTED_SET, &set)) {
        return;
    }
    if ((options & ADD_INCREMENT) != 0) {
        increment(store, &set, options, arguments);
        return;
    }
    while (arguments->left > 0) {
        double score = 0;
        CHECK(number_parse_double(reader_sized(arguments), &score));
        counts[add_member(&set, options, reader_sized(arguments), &score)]++;
    }
    if (counts[ADDED] + counts[CHANGED] > 0) {
        collection_close(&store->map, &set);
    }
    reply_put_integer(&store->page,
                      counts[ADDED] + ((options & ADD_CHANGED) != 0 ? counts[CHANGED] : 0));
}

void execute_zadd(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    const unsigned options = take_options(arguments);
    add_members(store, key, options, arguments);
}

static void execute_zincrby(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    add_members(store, key, ADD_INCREMENT, arguments);
}

/* ---- removing ---- */

static void execute_zrem(struct store *store, struct reader *arguments, struct reply *)
{
    change_elements(store, arguments, TYPE_SORTED_SET, sorted_set_remove);
}

/* Returns the range of so many members with the lowest or highest scores, or of all if there are
 * fewer. */
static struct rank_range range_at_end(const struct collection *set, uint64_t count, bool is_highest)
{
    const uint64_t size = elements_count(&set->elements);
    count = count < size ? count : size;
    return (struct rank_range){
        .first = is_highest ? size - count : 0,
        .end = is_highest ? size : count,
        .is_reverse = is_highest,
    };
}

static void execute_pop(struct store *store, struct reader *arguments, struct reply *reply)
{
    const bool is_highest = store->row->variant == FROM_HIGHEST;
    const struct slice key = reader_sized(arguments);
    struct collection set;
    int64_t count;
    if (!parse_pop_count(store, arguments, false, &count) ||
        !open_collection(store, key, TYPE_SORTED_SET, &set)) {
        return;
    }
    const bool has_count = count >= 0;
    const struct rank_range range = range_at_end(&set, has_count ? (uint64_t)count : 1, is_highest);
    const uint64_t found = rank_range_count(&range);
    /* A single member and its score are no array of pairs, unless there is a count. */
    (void)reply_put_many(&store->page, has_count ? VALUE_PAIRS : VALUE_ARRAY,
                         has_count ? found : 2 * found);
    put_rank_range(store, &set, &range, put_member_and_score);
    if (result_fits(store, reply)) {
        (void)remove_rank_range(store, &set, &range, reply);
    }
}

void execute_zmpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct pop_request request;
    if (!parse_pop_request(store, arguments, "min", "max", &request)) {
        return;
    }
    event_rename(&store->map, request.is_last ? "zpopmax" : "zpopmin");
    for (int64_t i = 0; i < request.key_count; i++) {
        struct collection set;
        if (!open_collection(store, reader_sized(&request.keys), TYPE_SORTED_SET, &set)) {
            return;
        }
        const struct rank_range range =
            range_at_end(&set, (uint64_t)request.count, request.is_last);
        if (rank_range_count(&range) > 0) {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
            reply_put_bytes(&store->page, set.key);
            (void)reply_put_many(&store->page, VALUE_ARRAY, rank_range_count(&range));
            put_rank_range(store, &set, &range, put_member_pair);
            if (result_fits(store, reply)) {
                (void)remove_rank_range(store, &set, &range, reply);
            }
            return;
        }
    }
    reply_put_null_array(&store->page);
}

/* ---- reading ---- */

static void put_score(struct store *store, const struct collection *set, struct slice member)
{
    double score = 0;
    if (sorted_set_score(set, member, &score)) {
        reply_put_double(&store->page, score);
    } else {
        reply_put_null(&store->page);
    }
}

static void execute_zscore(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection set;
    if (read_collection(store, reader_sized(arguments), TYPE_SORTED_SET, &set)) {
        put_score(store, &set, reader_sized(arguments));
    }
}

static void execute_zmscore(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection set;
    if (read_collection(store, reader_sized(arguments), TYPE_SORTED_SET, &set)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, reader_count_sized(*arguments));
        for (size_t i = 0; arguments->left > 0 && !reply_is_too_large(store); i++) {
            collection_prefetch_ahead(&set, *arguments, 1, i);
            put_score(store, &set, reader_sized(arguments));
        }
    }
}

static bool parse_rank_option(struct store *store, struct reader *arguments)
{
    if (reader_count_sized(*arguments) > 1) {
        return fail_arity(store);
    }
    return (store->is_newer && slice_is_word(reader_sized(arguments), "withscore")) ||
           fail_syntax(store);
}

static void execute_rank(struct store *store, struct reader *arguments, struct reply *)
{
    const bool is_reverse = store->row->variant == FROM_HIGHEST;
    const struct slice key = reader_sized(arguments);
    const struct slice member = reader_sized(arguments);
    const bool with_score = arguments->left > 0;
    struct collection set;
    struct elements_place place;
    double score = 0;
    if ((with_score && !parse_rank_option(store, arguments)) ||
        !read_collection(store, key, TYPE_SORTED_SET, &set)) {
        return;
    }
    if (!sorted_set_score(&set, member, &score)) {
        (with_score ? reply_put_null_array : reply_put_null)(&store->page);
        return;
    }
    sorted_set_find(&set, score, member, &place);
    const uint64_t rank = elements_rank(&set.elements, &place);
    if (with_score) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    }
    reply_put_integer(&store->page,
                      (int64_t)(is_reverse ? elements_count(&set.elements) - 1 - rank : rank));
    if (with_score) {
        reply_put_double(&store->page, score);
    }
}

static void execute_zrandmember(struct store *store, struct reader *arguments, struct reply *reply)
{
    put_random_of_key(store, arguments, TYPE_SORTED_SET, "withscores", put_member,
                      put_member_and_score, reply);
}

/* ---- for replicas ---- */

/* For ZADD and ZINCRBY. */
static bool members_have_plain_scores(struct reader arguments)
{
    (void)reader_sized(&arguments);
    while (arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if (verbatim_accepts_score(word)) {
            (void)reader_sized(&arguments);
        } else if (option_named(word) == 0) {
            return false;
        }
    }
    return true;
}

#define ROW_DEFAULTS .group = "sorted-set"
#define LIKE_ZPOPMAX                                                                               \
    .arity = -2, .flags = ROW_WRITES | ROW_FAST, .traits = REMOVES_SCATTERED,                      \
    .key_uses = {"RW access delete"}, .verbatim.emit = ON_SERVER(verbatim_call),                   \
    .complexity = "O(m log n) for m removed members", .syntax = "key [count]",                     \
    .execute = ON_SERVER(execute_pop)
#define LIKE_ZRANK                                                                                 \
    .arity = -3, .flags = ROW_READS | ROW_FAST, .complexity = "O(log n)",                          \
    .syntax = "key member [WITHSCORE]", .execute = ON_SERVER(execute_rank)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("zadd"),
     .number = 501,
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW update"},
     .verbatim = {.emit = ON_SERVER(verbatim_call), .accepts = members_have_plain_scores},
     .since = "1.2.0",
     .complexity = "O(log n) for each member",
     .summary = "Adds members with their scores, or changes the scores",
     .syntax = "key [NX | XX] [GT | LT] [CH:change] [INCR:increment] {score:double member}...",
     .execute = ON_SERVER(execute_zadd)},
    {.name = WITH_DEFAULTS("zcard"),
     .number = 502,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "1.2.0",
     .complexity = "O(1)",
     .summary = "Returns the number of members",
     .syntax = "key",
     .execute = ON_SERVER(execute_element_count),
     .variant = TYPE_SORTED_SET},
    {.name = WITH_DEFAULTS("zincrby"),
     .number = 503,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .verbatim = {.emit = ON_SERVER(verbatim_call), .accepts = members_have_plain_scores},
     .since = "1.2.0",
     .complexity = "O(log n)",
     .summary = "Increments the score of a member",
     .syntax = "key increment member",
     .event = "zincr",
     .execute = ON_SERVER(execute_zincrby)},
    {.name = WITH_DEFAULTS("zmpop"),
     .number = 504,
     .arity = -4,
     .flags = ROW_WRITES | ROW_MOVABLE_KEYS,
     .key_count_at = 1,
     .key_uses = {"RW access delete"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "7.0.0",
     .complexity = "O(k + m log n) for k keys and m removed members",
     .summary = "Removes the members with the lowest or highest scores from the first non-empty "
                "set, and returns them",
     .syntax = "numkeys key... {MIN | MAX} [COUNT count]",
     .execute = ON_SERVER(execute_zmpop)},
    {.name = WITH_DEFAULTS("zmscore"),
     .number = 505,
     .arity = -3,
     .flags = ROW_READS | ROW_FAST,
     .since = "6.2.0",
     .complexity = "O(log n) for each member",
     .summary = "Returns the scores of members",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_zmscore)},
    {.name = WITH_DEFAULTS("zpopmax"),
     .number = 506,
     .since = "5.0.0",
     .summary = "Removes the members with the highest scores, and returns them",
     .variant = FROM_HIGHEST,
     LIKE_ZPOPMAX},
    {.name = WITH_DEFAULTS("zpopmin"),
     .number = 507,
     .since = "5.0.0",
     .summary = "Removes the members with the lowest scores, and returns them",
     .variant = FROM_LOWEST,
     LIKE_ZPOPMAX},
    {.name = WITH_DEFAULTS("zrandmember"),
     .number = 508,
     .arity = -2,
     .flags = ROW_READS | ROW_USES_RANDOM,
     .since = "6.2.0",
     .complexity = "O(m log n) for m returned members",
     .summary = "Returns random members",
     .syntax = "key [count [WITHSCORES]]",
     .execute = ON_SERVER(execute_zrandmember)},
    {.name = WITH_DEFAULTS("zrank"),
     .number = 509,
     .newer = {.number = 513},
     .since = "2.0.0",
     .summary = "Returns the rank of a member, counted from the lowest score",
     .variant = FROM_LOWEST,
     LIKE_ZRANK},
    {.name = WITH_DEFAULTS("zrem"),
     .number = 510,
     .arity = -3,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW delete"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.2.0",
     .complexity = "O(log n) for each member",
     .summary = "Removes members",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_zrem)},
    {.name = WITH_DEFAULTS("zrevrank"),
     .number = 511,
     .newer = {.number = 514},
     .since = "2.0.0",
     .summary = "Returns the rank of a member, counted from the highest score",
     .variant = FROM_HIGHEST,
     LIKE_ZRANK},
    {.name = WITH_DEFAULTS("zscore"),
     .number = 512,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .since = "1.2.0",
     .complexity = "O(log n)",
     .summary = "Returns the score of a member",
     .syntax = "key member",
     .execute = ON_SERVER(execute_zscore)},
};

const struct command_rows sorted_set_rows = COMMAND_ROWS(rows);
