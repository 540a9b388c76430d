/*
 * The blocking commands, such as BLPOP. The waiting happens elsewhere (cluster/waits/waits.h): the
 * leader logs the command once one of its keys has elements. So here they act like their
 * non-blocking versions on the first non-empty key. If there is none they return null, even in a
 * transaction.
 */
#include "base/amounts.h"
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "types/effects/verbatim.h"
#include "types/list/list_commands.h"
#include "types/multi_type/multi_type.h"
#include "types/sorted_set/sorted_set.h"
#include "types/sorted_set/sorted_set_reply.h"
#include "types/stream/stream_commands.h"

/*
 * Finds the first key that has elements; the last argument is the timeout. Returns false after it
 * has put null or an error. `ret_argument` reads only this key, for the command without a B.
 */
static bool find_key(struct store *store, struct reader *arguments, enum value_type type,
                     struct slice *ret_key, struct reader *ret_argument)
{
    for (;;) {
        const uint8_t *from = arguments->at;
        struct collection collection;
        *ret_key = reader_sized(arguments);
        if (arguments->left == 0) {
            reply_put_null_array(&store->page);
            return false;
        }
        if (!read_collection(store, *ret_key, type, &collection)) {
            return false;
        }
        if (elements_count(&collection.elements) > 0) {
            *ret_argument = reader_of(slice_of(from, (size_t)(arguments->at - from)));
            return true;
        }
    }
}

/* ---- lists ---- */

/* BLPOP, BRPOP. The variant is the enum list_end. */
static void execute_bpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct slice key;
    struct reader argument;
    if (find_key(store, arguments, TYPE_LIST, &key, &argument)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
        reply_put_bytes(&store->page, key);
        execute_list_pop(store, &argument, reply);
    }
}

static void execute_blmpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    (void)reader_sized(arguments); /* the timeout */
    execute_lmpop(store, arguments, reply);
}

/* ---- sorted sets ---- */

enum { POP_MIN, POP_MAX }; /* row->variant */

static void execute_bzpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct slice key;
    struct reader argument;
    struct collection set;
    if (!find_key(store, arguments, TYPE_SORTED_SET, &key, &argument) ||
        !open_collection(store, key, TYPE_SORTED_SET, &set)) {
        return;
    }
    const uint64_t rank = store->row->variant == POP_MAX ? elements_count(&set.elements) - 1 : 0;
    const struct element element = elements_nth(&set.elements, rank);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 3);
    reply_put_bytes(&store->page, key);
    put_member_and_score(store, &element);
    if (result_fits(store, reply)) {
        (void)sorted_set_remove(&set, sorted_set_decode(&element).member);
        collection_close(&store->map, &set);
    }
}

static void execute_bzmpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    (void)reader_sized(arguments); /* the timeout */
    execute_zmpop(store, arguments, reply);
}

/* ---- queries for blocked clients ---- */

static uint64_t added_elements(const struct command *command, unsigned *ret_type)
{
    const char *name = command_is_call(command->operation) ? command_name(command) : "";
    if (strcmp(name, "lpush") == 0 || strcmp(name, "rpush") == 0) {
        *ret_type = TYPE_LIST;
        return reader_count_sized(reader_of(command->arguments)) - 1;
    }
    if (strcmp(name, "zadd") == 0 || strcmp(name, "xadd") == 0) {
        *ret_type = name[0] == 'z' ? TYPE_SORTED_SET : TYPE_STREAM;
        return 1;
    }
    return 0;
}

static uint64_t taken_elements(const struct command *command)
{
    struct reader arguments = reader_of(command->arguments);
    int64_t count = 1;
    if (call_row(command->number)->key_count_at != 0) {
        /* BLMPOP, BZMPOP: timeout numkeys key... end COUNT count */
        const uint64_t before = command_waited_keys(command) + 4;
        if (reader_count_sized(arguments) == before + 1) {
            (void)take_arguments(&arguments, before);
            (void)number_parse(reader_sized(&arguments), &count);
        }
    }
    return count < 1 ? 1 : least((uint64_t)count, UINT32_MAX);
}

const struct wait_queries wait_queries = {
    .added_elements = added_elements,
    .taken_elements = taken_elements,
    .fix_stream_ids = wait_fix_stream_ids,
    .can_read_group = wait_can_read_group,
    .find_stream = wait_find_stream,
    .group_reader = wait_group_reader,
    .group_state = wait_group_state,
};

/* ---- for replicas ---- */

/* The blocking commands lose their timeout. */

static void emit_blmove(struct emitter *out, const struct executed_write *write)
{
    verbatim_call_as(out, write->command, "LMOVE", 0, 4);
}

static void emit_brpoplpush(struct emitter *out, const struct executed_write *write)
{
    verbatim_call_as(out, write->command, "RPOPLPUSH", 0, 2);
}

static void emit_blmpop(struct emitter *out, const struct executed_write *write)
{
    verbatim_call_as(out, write->command, "LMPOP", 1, SIZE_MAX);
}

/* The reply is an array that begins with the key. */
static void emit_pop(struct emitter *out, const struct executed_write *write, const char *name)
{
    struct reader reply = reader_of(write->reply->data);
    struct reply_value array;
    struct reply_value key;
    CHECK(reply_value_next(&reply, &array) && reply_value_next(&reply, &key));
    emitter_key_command(out, name, (struct emitter_key){write->command->database, key.bytes});
}

static void emit_blpop(struct emitter *out, const struct executed_write *write)
{
    emit_pop(out, write, "LPOP");
}

static void emit_brpop(struct emitter *out, const struct executed_write *write)
{
    emit_pop(out, write, "RPOP");
}

#define LIKE_BLPOP                                                                                 \
    .arity = -3, .flags = ROW_WRITES | ROW_NOSCRIPT | ROW_BLOCKING,                                \
    .keys = {.first = 1, .last = -2, .step = 1}, .waits_for = TYPE_LIST,                           \
    .key_uses = {"RW access delete"}, .elements.are_returned = true, .group = "list",              \
    .complexity = "O(k) for k keys", .syntax = "key... timeout:double",                            \
    .execute = ON_SERVER(execute_bpop)
#define LIKE_BZPOPMAX                                                                              \
    .arity = -3, .flags = ROW_WRITES | ROW_NOSCRIPT | ROW_BLOCKING | ROW_FAST,                     \
    .keys = {.first = 1, .last = -2, .step = 1}, .waits_for = TYPE_SORTED_SET,                     \
    .key_uses = {"RW access delete"}, .group = "sorted-set",                                       \
    .complexity = "O(k + log n) for k keys", .syntax = "key... timeout:double",                    \
    .execute = ON_SERVER(execute_bzpop)

static const struct command_row rows[] = {
    {.name = "blmove",
     .number = 901,
     .arity = 6,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_NOSCRIPT | ROW_BLOCKING,
     .keys = {.first = 1, .last = 2, .step = 1},
     .waits_for = TYPE_LIST,
     .key_uses = {"RW access delete", "RW insert"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(emit_blmove),
     .group = "list",
     .since = "6.2.0",
     .complexity = "O(log n)",
     .summary = "Moves an element between lists, blocking while the source is empty",
     .syntax = "source destination {LEFT | RIGHT} {LEFT | RIGHT} timeout:double",
     .execute = ON_SERVER(execute_lmove)}, /* which does not read the timeout after its arguments */
    {.name = "blmpop",
     .number = 902,
     .arity = -5,
     .flags = ROW_WRITES | ROW_BLOCKING | ROW_MOVABLE_KEYS,
     .key_count_at = 2,
     .waits_for = TYPE_LIST,
     .key_uses = {"RW access delete"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(emit_blmpop),
     .group = "list",
     .since = "7.0.0",
     .complexity = "O(k + m) for k keys and m elements",
     .summary = "Removes elements from the first non-empty list, blocking while all are empty",
     .syntax = "timeout:double numkeys key... {LEFT | RIGHT} [COUNT count]",
     .execute = ON_SERVER(execute_blmpop)},
    {.name = "blpop",
     .number = 903,
     .verbatim.emit = ON_SERVER(emit_blpop),
     .since = "2.0.0",
     .summary =
         "Removes the first element of the first non-empty list, blocking while all are empty",
     .event = "lpop",
     .variant = LEFT,
     LIKE_BLPOP},
    {.name = "brpop",
     .number = 904,
     .verbatim.emit = ON_SERVER(emit_brpop),
     .since = "2.0.0",
     .summary =
         "Removes the last element of the first non-empty list, blocking while all are empty",
     .event = "rpop",
     .variant = RIGHT,
     LIKE_BLPOP},
    {.name = "brpoplpush",
     .number = 905,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_NOSCRIPT | ROW_BLOCKING,
     .keys = {.first = 1, .last = 2, .step = 1},
     .waits_for = TYPE_LIST,
     .key_uses = {"RW access delete", "RW insert"},
     .elements.are_returned = true,
     .verbatim.emit = ON_SERVER(emit_brpoplpush),
     .group = "list",
     .since = "2.2.0",
     .complexity = "O(log n)",
     .summary = "Moves the last element to the head of a list, blocking while the source is empty",
     .syntax = "source destination timeout:double",
     .execute = ON_SERVER(execute_rpoplpush)},
    {.name = "bzmpop",
     .number = 906,
     .arity = -5,
     .flags = ROW_WRITES | ROW_BLOCKING | ROW_MOVABLE_KEYS,
     .traits = REMOVES_SCATTERED,
     .key_count_at = 2,
     .waits_for = TYPE_SORTED_SET,
     .key_uses = {"RW access delete"},
     .group = "sorted-set",
     .since = "7.0.0",
     .complexity = "O(k + m log n) for k keys and m members",
     .summary = "Removes members from the first non-empty sorted set, blocking while all are empty",
     .syntax = "timeout:double numkeys key... {MIN | MAX} [COUNT count]",
     .execute = ON_SERVER(execute_bzmpop)},
    {.name = "bzpopmax",
     .number = 907,
     .since = "5.0.0",
     .summary = "Removes the member with the highest score, blocking while all sets are empty",
     .event = "zpopmax",
     .variant = POP_MAX,
     LIKE_BZPOPMAX},
    {.name = "bzpopmin",
     .number = 908,
     .since = "5.0.0",
     .summary = "Removes the member with the lowest score, blocking while all sets are empty",
     .event = "zpopmin",
     .variant = POP_MIN,
     LIKE_BZPOPMAX},
};

const struct command_rows blocking_rows = COMMAND_ROWS(rows);
