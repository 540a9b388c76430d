/* Lists: the commands of Redis's group "list". */
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "types/effects/verbatim.h"
#include "types/list/list_commands.h"

/* Reads LEFT or RIGHT. */
static bool parse_end(struct store *store, struct slice word, enum list_end *ret_end)
{
    *ret_end = slice_is_word(word, "left") ? LEFT : RIGHT;
    return *ret_end == LEFT || slice_is_word(word, "right") || fail_syntax(store);
}

/* ---- pushing ---- */

enum { PUSH_LEFT = 1 << 0, PUSH_RIGHT = 1 << 1, PUSH_IF_EXISTS = 1 << 2 }; /* row->variant */

static void execute_push(struct store *store, struct reader *arguments, struct reply *)
{
    const enum list_end end = (store->row->variant & PUSH_LEFT) != 0 ? LEFT : RIGHT;
    const bool may_create = (store->row->variant & PUSH_IF_EXISTS) == 0;
    struct collection list;
    if (!open_collection(store, reader_sized(arguments), TYPE_LIST, &list)) {
        return;
    }
    if (may_create || elements_count(&list.elements) > 0) {
        while (arguments->left > 0) {
            push_arguments(store, &list, end, arguments);
        }
        reply_put_integer(&store->page, (int64_t)elements_count(&list.elements));
        collection_close(&store->map, &list);
    } else {
        reply_put_integer(&store->page, 0);
    }
}

/* ---- popping ---- */

/* Puts `count` elements, beginning at the end, and removes them if the reply is not too large. */
static void pop(struct store *store, struct collection *list, enum list_end end, uint64_t count,
                struct reply *reply)
{
    struct elements_walk walk;
    struct element element;
    if (!spend_work(store, count * WORK_ELEMENT_READ, reply)) {
        return;
    }
    walk_from(list, end, &walk);
    for (uint64_t i = 0; i < count && !reply_is_finished(store); i++) {
        CHECK(elements_walk_next(&walk, &element));
        put_element_value(store, list_element_value(&element));
    }
    if (count > 0 && result_fits(store, reply)) {
        const uint64_t first = end == LEFT ? 0 : elements_count(&list->elements) - count;
        elements_remove_range(&list->elements, first, count);
        event_rename(&store->map, end == LEFT ? "lpop" : "rpop");
        collection_close(&store->map, list);
    }
}

/* The same for an array of up to `count` elements. */
static void pop_many(struct store *store, struct collection *list, enum list_end end, int64_t count,
                     struct reply *reply)
{
    const uint64_t size = elements_count(&list->elements);
    const uint64_t popped = (uint64_t)count < size ? (uint64_t)count : size;
    (void)reply_put_many(&store->page, VALUE_ARRAY, popped);
    pop(store, list, end, popped, reply);
}

void execute_list_pop(struct store *store, struct reader *arguments, struct reply *reply)
{
    const enum list_end end = store->row->variant;
    const struct slice key = reader_sized(arguments);
    struct collection list;
    int64_t count;
    if (!parse_pop_count(store, arguments, true, &count) ||
        !open_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    if (elements_count(&list.elements) == 0) {
        (count >= 0 ? reply_put_null_array : reply_put_null)(&store->page);
    } else if (count >= 0) {
        pop_many(store, &list, end, count, reply);
    } else {
        pop(store, &list, end, 1, reply);
    }
}

void execute_lmpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct pop_request request;
    if (!parse_pop_request(store, arguments, "left", "right", &request)) {
        return;
    }
    for (int64_t i = 0; i < request.key_count; i++) {
        struct collection list;
        const struct slice key = reader_sized(&request.keys);
        if (!open_collection(store, key, TYPE_LIST, &list)) {
            return;
        }
        if (elements_count(&list.elements) > 0) {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
            reply_put_bytes(&store->page, key);
            pop_many(store, &list, request.is_last ? RIGHT : LEFT, request.count, reply);
            return;
        }
    }
    reply_put_null_array(&store->page);
}

/* ---- moving ---- */

/* Moves an element from one end to another, also within a list. */
static void move(struct store *store, struct slice source_key, struct slice target_key,
                 enum list_end from, enum list_end to, struct reply *reply)
{
    struct collection source;
    struct collection other;
    struct elements_walk walk;
    struct element element;
    if (!open_collection(store, source_key, TYPE_LIST, &source)) {
        return;
    }
    walk_from(&source, from, &walk);
    if (!elements_walk_next(&walk, &element)) {
        reply_put_null(&store->page);
        return;
    }
    const bool is_same = slice_equal(source_key, target_key);
    if (!is_same && !open_collection(store, target_key, TYPE_LIST, &other)) {
        return;
    }
    put_element_value(store, list_element_value(&element));
    if (!spend_work(store, WORK_ELEMENT + element.key.size, reply) || !result_fits(store, reply)) {
        return;
    }
    const struct element_value value = element_value_keep(store, list_element_value(&element));
    elements_remove_range(&source.elements, from == LEFT ? 0 : elements_count(&source.elements) - 1,
                          1);
    push_at(is_same ? &source : &other, to, value);
    event_rename(&store->map, to == LEFT ? "lpush" : "rpush");
    if (is_same) {
        event_note(&store->map, EVENT_LIST, store->map.event.written, source_key);
    } else {
        collection_close(&store->map, &other);
        if (value.is_large) {
            const struct string_value moved = element_value_string(value);
            map_count_shared(&store->map, string_value_weight(&moved));
        }
    }
    event_rename(&store->map, from == LEFT ? "lpop" : "rpop");
    collection_close(&store->map, &source);
}

void execute_lmove(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice source = reader_sized(arguments);
    const struct slice target = reader_sized(arguments);
    enum list_end from = LEFT;
    enum list_end to = LEFT;
    if (parse_end(store, reader_sized(arguments), &from) &&
        parse_end(store, reader_sized(arguments), &to)) {
        move(store, source, target, from, to, reply);
    }
}

void execute_rpoplpush(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice source = reader_sized(arguments);
    move(store, source, reader_sized(arguments), RIGHT, LEFT, reply);
}

/* ---- for replicas ---- */

/* Later versions than Redis 7.0 reject a count that cannot be negated. */
static bool lrem_has_plain_count(struct reader arguments)
{
    int64_t count = 0;
    (void)reader_sized(&arguments);
    return number_parse(reader_sized(&arguments), &count) && count != INT64_MIN;
}

#define ROW_DEFAULTS .group = "list"
#define LIKE_LPUSH                                                                                 \
    .arity = -3, .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST, .key_uses = {"RW insert"},          \
    .elements.first = 2, .verbatim.emit = ON_SERVER(verbatim_call), .traits = APPENDS_ARGUMENTS,   \
    .complexity = "O(log n) for each element", .syntax = "key element...",                         \
    .execute = ON_SERVER(execute_push)
#define LIKE_LPOP                                                                                  \
    .arity = -2, .flags = ROW_WRITES | ROW_FAST, .key_uses = {"RW access delete"},                 \
    .elements.are_returned = true, .verbatim.emit = ON_SERVER(verbatim_call),                      \
    .complexity = "O(m) for m elements", .syntax = "key [count]",                                  \
    .execute = ON_SERVER(execute_list_pop)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("lindex"),
     .number = 601,
     .arity = 3,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the element at an index",
     .syntax = "key index",
     .execute = ON_SERVER(execute_lindex)},
    {.name = WITH_DEFAULTS("linsert"),
     .number = 602,
     .arity = 5,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .key_uses = {"RW insert"},
     .elements.first = 3,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .traits = IS_COSTLY,
     .since = "2.2.0",
     .complexity = "O(n)",
     .summary = "Inserts an element before or after another one",
     .syntax = "key {BEFORE | AFTER} pivot element",
     .execute = ON_SERVER(execute_linsert)},
    {.name = WITH_DEFAULTS("llen"),
     .number = 603,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .key_uses = {"RO"},
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of elements",
     .syntax = "key",
     .execute = ON_SERVER(execute_element_count),
     .variant = TYPE_LIST},
    {.name = WITH_DEFAULTS("lmove"),
     .number = 604,
     .arity = 5,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 1, .last = 2, .step = 1},
     .key_uses = {"RW access delete", "RW insert"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "6.2.0",
     .complexity = "O(log n)",
     .summary =
         "Moves an element from either end of a list to either end of the same or another list",
     .syntax = "source destination {LEFT | RIGHT} {LEFT | RIGHT}",
     .execute = ON_SERVER(execute_lmove)},
    {.name = WITH_DEFAULTS("lmpop"),
     .number = 605,
     .arity = -4,
     .flags = ROW_WRITES | ROW_MOVABLE_KEYS,
     .key_count_at = 1,
     .key_uses = {"RW access delete"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "7.0.0",
     .complexity = "O(k + m) for k keys and m elements",
     .summary = "Removes and returns elements of the first non-empty list",
     .syntax = "numkeys key... {LEFT | RIGHT} [COUNT count]",
     .execute = ON_SERVER(execute_lmpop)},
    {.name = WITH_DEFAULTS("lpop"),
     .number = 606,
     .since = "1.0.0",
     .summary = "Removes and returns the first elements",
     .variant = LEFT,
     LIKE_LPOP},
    {.name = WITH_DEFAULTS("lpos"),
     .number = 607,
     .arity = -3,
     .flags = ROW_READS,
     .elements.first = 2,
     .since = "6.0.6",
     .complexity = "O(n)",
     .summary = "Returns the positions of elements equal to a value",
     .syntax = "key element [RANK rank:integer] [COUNT num-matches:integer] [MAXLEN len]",
     .execute = ON_SERVER(execute_lpos)},
    {.name = WITH_DEFAULTS("lpush"),
     .number = 608,
     .since = "1.0.0",
     .summary = "Adds elements at the head of a list",
     .variant = PUSH_LEFT,
     LIKE_LPUSH},
    {.name = WITH_DEFAULTS("lpushx"),
     .number = 609,
     .since = "2.2.0",
     .summary = "Adds elements at the head of a list, if the list exists",
     .event = "lpush",
     .variant = PUSH_LEFT | PUSH_IF_EXISTS,
     LIKE_LPUSH},
    {.name = WITH_DEFAULTS("lrange"),
     .number = 610,
     .arity = 4,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(log n + m) for m elements",
     .summary = "Returns the elements in an index range",
     .syntax = "key start stop:integer",
     .execute = ON_SERVER(execute_lrange)},
    {.name = WITH_DEFAULTS("lrem"),
     .number = 611,
     .arity = 4,
     .flags = ROW_WRITES,
     .key_uses = {"RW delete"},
     .elements.first = 3,
     .verbatim = {.emit = ON_SERVER(verbatim_call), .accepts = lrem_has_plain_count},
     .traits = IS_COSTLY | IS_REMOVAL | REMOVES_SCATTERED,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Removes elements equal to a value",
     .syntax = "key count element",
     .execute = ON_SERVER(execute_lrem)},
    {.name = WITH_DEFAULTS("lset"),
     .number = 612,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .key_uses = {"RW update"},
     .elements.first = 3,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Replaces the element at an index",
     .syntax = "key index element",
     .execute = ON_SERVER(execute_lset)},
    {.name = WITH_DEFAULTS("ltrim"),
     .number = 613,
     .arity = 4,
     .flags = ROW_WRITES,
     .key_uses = {"RW delete"},
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.0.0",
     .complexity = "O(m) for m removed elements",
     .summary = "Removes all elements outside an index range",
     .syntax = "key start stop:integer",
     .execute = ON_SERVER(execute_ltrim)},
    {.name = WITH_DEFAULTS("rpop"),
     .number = 614,
     .since = "1.0.0",
     .summary = "Removes and returns the last elements",
     .variant = RIGHT,
     LIKE_LPOP},
    {.name = WITH_DEFAULTS("rpoplpush"),
     .number = 615,
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 1, .last = 2, .step = 1},
     .key_uses = {"RW access delete", "RW insert"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(verbatim_call),
     .since = "1.2.0",
     .complexity = "O(log n)",
     .summary = "Moves the last element to the head of a list",
     .syntax = "source destination",
     .execute = ON_SERVER(execute_rpoplpush)},
    {.name = WITH_DEFAULTS("rpush"),
     .number = 616,
     .since = "1.0.0",
     .summary = "Adds elements at the tail of a list",
     .variant = PUSH_RIGHT,
     LIKE_LPUSH},
    {.name = WITH_DEFAULTS("rpushx"),
     .number = 617,
     .since = "2.2.0",
     .summary = "Adds elements at the tail of a list, if the list exists",
     .event = "rpush",
     .variant = PUSH_RIGHT | PUSH_IF_EXISTS,
     LIKE_LPUSH},
};

const struct command_rows list_rows = COMMAND_ROWS(rows);
