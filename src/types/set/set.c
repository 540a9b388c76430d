/* Sets: the commands of Redis's group "set". SSCAN is in scan.c. */
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/executor/copies.h"
#include "store/values/collection.h"
#include "types/set/set_algebra.h"

#include "types/effects/verbatim.h"

#include <stdlib.h>

/* ---- single members ---- */

static bool has_member(const struct collection *set, struct slice member)
{
    struct elements_place place;
    return elements_find(&set->elements, member, &place);
}

/* Returns true if the member is new. */
static bool add_member(struct collection *set, struct slice member)
{
    struct elements_place place;
    const bool exists = elements_find(&set->elements, member, &place);
    if (!exists) {
        elements_insert(&set->elements, &place, &(struct element){.key = member});
    }
    return !exists;
}

/* Returns true if the member existed. */
static bool remove_member(struct collection *set, struct slice member)
{
    return elements_delete(&set->elements, member);
}

static void execute_sadd(struct store *store, struct reader *arguments, struct reply *)
{
    change_elements(store, arguments, TYPE_SET, add_member);
}

static void execute_srem(struct store *store, struct reader *arguments, struct reply *)
{
    change_elements(store, arguments, TYPE_SET, remove_member);
}

/* The destination's type only counts if the source exists. */
static void execute_smove(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice source_key = reader_sized(arguments);
    const struct slice target_key = reader_sized(arguments);
    const struct slice member = reader_sized(arguments);
    const bool is_same = slice_equal(source_key, target_key);
    struct collection source;
    struct collection target;
    if (!open_collection(store, source_key, TYPE_SET, &source)) {
        return;
    }
    if (elements_count(&source.elements) == 0 || is_same) {
        reply_put_integer(&store->page, has_member(&source, member));
        return;
    }
    if (!open_collection(store, target_key, TYPE_SET, &target)) {
        return;
    }
    const bool exists = remove_member(&source, member);
    if (exists) {
        event_rename(&store->map, "srem");
        collection_close(&store->map, &source);
        event_rename(&store->map, "sadd");
        if (add_member(&target, member)) {
            collection_close(&store->map, &target);
        }
    }
    reply_put_integer(&store->page, exists);
}

/* ---- reading ---- */

/* Opens the set of the first argument. */
static bool read_set(struct store *store, struct reader *arguments, struct collection *ret_set)
{
    return read_collection(store, reader_sized(arguments), TYPE_SET, ret_set);
}

static void put_all(struct store *store, const struct collection *set)
{
    struct elements_place place;
    struct element element;
    (void)reply_put_many(&store->page, VALUE_SET, elements_count(&set->elements));
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element) && !reply_is_finished(store)) {
        put_element_key(store, &element);
    }
}

static void execute_sismember(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection set;
    if (read_set(store, arguments, &set)) {
        reply_put_integer(&store->page, has_member(&set, reader_sized(arguments)));
    }
}

static void execute_smismember(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection set;
    if (read_set(store, arguments, &set)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, reader_count_sized(*arguments));
        for (size_t i = 0; arguments->left > 0 && !reply_is_too_large(store); i++) {
            collection_prefetch_ahead(&set, *arguments, 1, i);
            reply_put_integer(&store->page, has_member(&set, reader_sized(arguments)));
        }
    }
}

static void execute_smembers(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection set;
    if (read_set(store, arguments, &set)) {
        put_all(store, &set);
    }
}

/* ---- random members ---- */

static void execute_srandmember(struct store *store, struct reader *arguments, struct reply *reply)
{
    if (reader_count_sized(*arguments) > 2) { /* HRANDFIELD has an option there. */
        (void)fail_syntax(store);
        return;
    }
    put_random_of_key(store, arguments, TYPE_SET, "", put_element_key, NULL, reply);
}

static void remove_rank(struct collection *set, uint64_t rank)
{
    struct elements_place place;
    elements_seek(&set->elements, rank, &place);
    elements_remove(&set->elements, &place);
}

static void pop_one(struct store *store, struct collection *set, struct reply *reply)
{
    const uint64_t size = elements_count(&set->elements);
    if (size == 0) {
        reply_put_null(&store->page);
        return;
    }
    const uint64_t rank = store->random % size;
    put_element_at(store, &set->elements, rank, put_element_key);
    if (result_fits(store, reply)) {
        remove_rank(set, rank);
        collection_close(&store->map, set);
    }
}

static void pop_all(struct store *store, const struct collection *set, struct reply *reply)
{
    const uint64_t size = elements_count(&set->elements);
    if (spend_work(store, size * WORK_ELEMENT_READ, reply)) {
        put_all(store, set);
        if (result_fits(store, reply) && size > 0) {
            event_note(&store->map, EVENT_SET, store->map.event.written, set->key);
            struct item room;
            map_delete(&store->map, map_find(&store->map, set->key, &room));
        }
    }
}

/* Pops fewer members than the set has. */
static void pop_some(struct store *store, struct collection *set, uint64_t count,
                     struct reply *reply)
{
    if (count_is_too_large(store, count, reply) ||
        !spend_work(store, count * WORK_ELEMENT, reply) ||
        !copies_fit(store, &set->elements, count, reply)) {
        return;
    }
    uint64_t *ranks = choose_ranks(store->random, count, elements_count(&set->elements));
    (void)reply_put_many(&store->page, VALUE_SET, count);
    for (uint64_t i = 0; i < count && !reply_is_finished(store); i++) {
        put_element_at(store, &set->elements, ranks[i], put_element_key);
    }
    if (count > 0 && result_fits(store, reply)) {
        /* The last one first, since a removal changes the ranks behind it. */
        for (uint64_t i = count; i > 0; i--) {
            remove_rank(set, ranks[i - 1]);
        }
        collection_close(&store->map, set);
    }
    free(ranks);
}

static void execute_spop(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct collection set;
    int64_t count;
    if (!parse_pop_count(store, arguments, false, &count) ||
        !open_collection(store, key, TYPE_SET, &set)) {
        return;
    }
    if (count < 0) {
        pop_one(store, &set, reply);
    } else if ((uint64_t)count >= elements_count(&set.elements)) {
        pop_all(store, &set, reply);
    } else {
        pop_some(store, &set, (uint64_t)count, reply);
    }
}

/* ---- several sets ---- */

/* SUNION, SINTER, SDIFF. The variant is the enum set_operation. */
static void execute_combine(struct store *store, struct reader *arguments, struct reply *reply)
{
    put_combined_sets(store, store->row->variant, *arguments, reply);
}

static void execute_combine_and_store(struct store *store, struct reader *arguments,
                                      struct reply *reply)
{
    const struct slice destination = reader_sized(arguments);
    store_combined_sets(store, store->row->variant, destination, *arguments, reply);
}

/* Reads the options of SINTERCARD behind its keys. */
static bool parse_limit(struct store *store, struct reader *options, int64_t *ret_limit)
{
    *ret_limit = 0;
    while (options->left > 0) {
        if (!slice_is_word(reader_sized(options), "limit") || options->left == 0) {
            return fail_syntax(store);
        }
        if (!parse_count(store, reader_sized(options), 0, "ERR LIMIT can't be negative",
                         ret_limit)) {
            return false;
        }
    }
    return true;
}

static void execute_sintercard(struct store *store, struct reader *arguments, struct reply *reply)
{
    int64_t key_count = 0;
    int64_t limit = 0;
    if (!parse_count(store, reader_sized(arguments), 1, "ERR numkeys should be greater than 0",
                     &key_count)) {
        return;
    }
    if ((uint64_t)key_count > reader_count_sized(*arguments)) {
        (void)fail(store, "ERR Number of keys can't be greater than number of args");
        return;
    }
    const struct reader keys = take_arguments(arguments, (uint64_t)key_count);
    if (parse_limit(store, arguments, &limit)) {
        put_intersection_size(store, keys, limit, reply);
    }
}

#define ROW_DEFAULTS .group = "set"
#define LIKE_SINTERSTORE                                                                           \
    .arity = -3, .flags = ROW_WRITES | ROW_DENYOOM, .keys = {.first = 1, .last = -1, .step = 1},   \
    .verbatim.emit = ON_SERVER(verbatim_call), .traits = IS_COSTLY,                                \
    .syntax = "destination key...", .execute = ON_SERVER(execute_combine_and_store)
#define LIKE_SDIFF                                                                                 \
    .arity = -2, .flags = ROW_READS, .syntax = "key...", .execute = ON_SERVER(execute_combine)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("sadd"),
     .number = 401,
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .key_uses = {"RW insert"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.0.0",
     .complexity = "O(log n) for each member",
     .summary = "Adds members",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_sadd)},
    {.name = WITH_DEFAULTS("scard"),
     .number = 402,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Counts the members",
     .syntax = "key",
     .execute = ON_SERVER(execute_element_count),
     .variant = TYPE_SET},
    {.name = WITH_DEFAULTS("sdiff"),
     .number = 403,
     .since = "1.0.0",
     .complexity = "O(n) for the members of all sets, or less if the first one is small",
     .summary = "Returns the members that are in the first set but in no other",
     .variant = SET_DIFFERENCE,
     LIKE_SDIFF},
    {.name = WITH_DEFAULTS("sdiffstore"),
     .number = 404,
     .key_uses = {"OW update", "RO access"},
     .since = "1.0.0",
     .complexity = "same as SDIFF, and O(log n) for each member of the result",
     .summary = "Stores the result of SDIFF, and returns its size",
     .variant = SET_DIFFERENCE,
     LIKE_SINTERSTORE},
    {.name = WITH_DEFAULTS("sinter"),
     .number = 405,
     .since = "1.0.0",
     .complexity = "O(n log m) for each set; n: members of the smallest set, m: of this one",
     .summary = "Returns the members common to all sets",
     .variant = SET_INTERSECTION,
     LIKE_SDIFF},
    {.name = WITH_DEFAULTS("sintercard"),
     .number = 406,
     .arity = -3,
     .flags = ROW_READS | ROW_MOVABLE_KEYS,
     .key_count_at = 1,
     .since = "7.0.0",
     .complexity = "same as SINTER",
     .summary = "Counts the members common to all sets, up to a limit",
     .syntax = "numkeys key... [LIMIT limit:integer]",
     .execute = ON_SERVER(execute_sintercard)},
    {.name = WITH_DEFAULTS("sinterstore"),
     .number = 407,
     .key_uses = {"RW update", "RO access"},
     .since = "1.0.0",
     .complexity = "same as SINTER, and O(log n) for each member of the result",
     .summary = "Stores the result of SINTER, and returns its size",
     .variant = SET_INTERSECTION,
     LIKE_SINTERSTORE},
    {.name = WITH_DEFAULTS("sismember"),
     .number = 408,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Checks whether a member is in the set",
     .syntax = "key member",
     .execute = ON_SERVER(execute_sismember)},
    {.name = WITH_DEFAULTS("smembers"),
     .number = 409,
     .arity = 2,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns all members",
     .syntax = "key",
     .execute = ON_SERVER(execute_smembers)},
    {.name = WITH_DEFAULTS("smismember"),
     .number = 410,
     .arity = -3,
     .flags = ROW_READS | ROW_FAST,
     .since = "6.2.0",
     .complexity = "O(log n) for each member",
     .summary = "Checks which of several members are in the set",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_smismember)},
    {.name = WITH_DEFAULTS("smove"),
     .number = 411,
     .arity = 4,
     .flags = ROW_WRITES | ROW_FAST,
     .keys = {.first = 1, .last = 2, .step = 1},
     .key_uses = {"RW access delete", "RW insert"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Moves a member to another set",
     .syntax = "source destination member",
     .execute = ON_SERVER(execute_smove)},
    {.name = WITH_DEFAULTS("spop"),
     .number = 412,
     .arity = -2,
     .flags = ROW_WRITES | ROW_FAST | ROW_USES_RANDOM,
     .traits = REMOVES_SCATTERED,
     .key_uses = {"RW access delete"},
     .since = "1.0.0",
     .complexity = "O(log n) for each returned member",
     .summary = "Removes random members and returns them",
     .syntax = "key [count]",
     .execute = ON_SERVER(execute_spop)},
    {.name = WITH_DEFAULTS("srandmember"),
     .number = 413,
     .arity = -2,
     .flags = ROW_READS | ROW_USES_RANDOM,
     .since = "1.0.0",
     .complexity = "O(log n) for each returned member",
     .summary = "Returns random members",
     .syntax = "key [count]",
     .execute = ON_SERVER(execute_srandmember)},
    {.name = WITH_DEFAULTS("srem"),
     .number = 414,
     .arity = -3,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW delete"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.0.0",
     .complexity = "O(log n) for each member",
     .summary = "Removes members",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_srem)},
    {.name = WITH_DEFAULTS("sunion"),
     .number = 415,
     .since = "1.0.0",
     .complexity = "O(n log k) for n members of k sets",
     .summary = "Returns the members of the union of the sets",
     .variant = SET_UNION,
     LIKE_SDIFF},
    {.name = WITH_DEFAULTS("sunionstore"),
     .number = 416,
     .key_uses = {"OW update", "RO access"},
     .since = "1.0.0",
     .complexity = "same as SUNION, and O(log n) for each member of the result",
     .summary = "Stores the result of SUNION, and returns its size",
     .variant = SET_UNION,
     LIKE_SINTERSTORE},
};

const struct command_rows set_rows = COMMAND_ROWS(rows);
