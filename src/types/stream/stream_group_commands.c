/* XGROUP and XACK: groups, their consumers, and acknowledged entries. */
#include "store/executor/copies.h"
#include "types/stream/stream_commands.h"

#include "store/records/follow.h"

/* ---- the arguments of XGROUP ---- */

/* What all subcommands begin with. */
struct group_target {
    struct slice subcommand;
    struct slice key;
    struct slice name;
    struct stream stream;
    struct stream_group group;
    bool has_group;
};

static struct group_target read_target(struct reader *arguments)
{
    struct group_target target = {0};
    target.subcommand = reader_sized(arguments);
    target.key = reader_sized(arguments);
    target.name = reader_sized(arguments);
    return target;
}

/* Opens the stream, which must exist unless it `may_be_new`, and finds the group. */
static bool open_target(struct store *store, struct group_target *target, bool may_be_new)
{
    if (!open_stream(store, target->key, &target->stream)) {
        return false;
    }
    if (!target->stream.exists && !may_be_new) {
        return fail(store,
                    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE "
                    "you may want to use the MKSTREAM option to create an empty stream "
                    "automatically.");
    }
    target->has_group = group_find(&target->stream, target->name, &target->group);
    return true;
}

/* The same for a group that must exist. */
static bool open_group(struct store *store, struct group_target *target)
{
    return open_target(store, target, false) &&
           (target->has_group ||
            fail_with(store, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                      SLICE_ARGS(target->name), SLICE_ARGS(target->key)));
}

struct group_options {
    bool may_make_stream;
    int64_t entries_read;
};

static bool fail_subcommand(struct store *store, struct slice subcommand)
{
    return fail_with(store,
                     "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try XGROUP "
                     "HELP.",
                     SLICE_ARGS(subcommand));
}

/* Reads what is behind the id. MKSTREAM is only for CREATE. */
static bool parse_options(struct store *store, struct reader arguments, struct slice subcommand,
                          bool is_create, struct group_options *ret_options)
{
    *ret_options = (struct group_options){.entries_read = ENTRIES_READ_UNKNOWN};
    while (arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if (is_create && slice_is_word(word, "mkstream")) {
            ret_options->may_make_stream = true;
        } else if (slice_is_word(word, "entriesread") && arguments.left > 0) {
            if (!parse_integer_from(store, reader_sized(&arguments), ENTRIES_READ_UNKNOWN,
                                    "ERR value for ENTRIESREAD must be positive or -1",
                                    &ret_options->entries_read)) {
                return false;
            }
        } else {
            return fail_subcommand(store, subcommand);
        }
    }
    return true;
}

/* Whether there are not more options than the subcommand has. */
static bool check_count(struct store *store, struct reader arguments, struct slice subcommand,
                        size_t count_max)
{
    return reader_count_sized(arguments) <= count_max || fail_subcommand(store, subcommand);
}

/* Reads the id from which a group begins: "$" is the last one. */
static bool parse_group_id(struct store *store, struct slice argument, const struct stream *stream,
                           bool is_new, struct stream_id *ret_id)
{
    if (slice_equal_string(argument, "$")) {
        *ret_id = stream->last;
        return true;
    }
    return (is_new ? parse_id : parse_any_id)(store, argument, ret_id);
}

/* A group cannot have read more than was added. A migration copies whatever its source has. */
static int64_t entries_read_of(const struct store *store, const struct stream *stream,
                               const struct group_options *options)
{
    const bool is_capped = counts_as_redis_8(store) && !follow_is_source(store) &&
                           options->entries_read > 0 &&
                           (uint64_t)options->entries_read > stream->added;
    return is_capped ? (int64_t)stream->added : options->entries_read;
}

/* ---- XGROUP ---- */

void execute_xgroup_create(struct store *store, struct reader *arguments, struct reply *)
{
    struct group_target target = read_target(arguments);
    const struct slice id = reader_sized(arguments);
    struct group_options options;
    struct stream_group group = {0};
    if (!parse_options(store, *arguments, target.subcommand, true, &options) ||
        !open_target(store, &target, options.may_make_stream) ||
        !check_count(store, *arguments, target.subcommand, 3) ||
        !parse_group_id(store, id, &target.stream, true, &group.last)) {
        return;
    }
    if (target.has_group) {
        (void)fail(store, "BUSYGROUP Consumer Group name already exists");
        return;
    }
    group.number = ++target.stream.group_count;
    group.entries_read = entries_read_of(store, &target.stream, &options);
    group_put(&target.stream, target.name, &group);
    stream_close(&store->map, &target.stream);
    reply_put_ok(&store->page);
}

void execute_xgroup_setid(struct store *store, struct reader *arguments, struct reply *)
{
    struct group_target target = read_target(arguments);
    const struct slice id = reader_sized(arguments);
    struct group_options options;
    if (!parse_options(store, *arguments, target.subcommand, false, &options) ||
        !open_group(store, &target) || !check_count(store, *arguments, target.subcommand, 2) ||
        !parse_group_id(store, id, &target.stream, false, &target.group.last)) {
        return;
    }
    target.group.entries_read = entries_read_of(store, &target.stream, &options);
    group_put(&target.stream, target.name, &target.group);
    stream_close(&store->map, &target.stream);
    reply_put_ok(&store->page);
}

void execute_xgroup_destroy(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct group_target target = read_target(arguments);
    if (!open_target(store, &target, false)) {
        return;
    }
    if (target.has_group) {
        const struct record_range pending =
            pending_of(&target.stream, &target.group, 0, STREAM_ID_ZERO);
        if (!spend_work(store, pending.count * WORK_ELEMENT_READ, reply)) {
            return;
        }
        group_remove(&target.stream, target.name, &target.group);
        stream_close(&store->map, &target.stream);
    }
    reply_put_integer(&store->page, target.has_group);
}

void execute_xgroup_createconsumer(struct store *store, struct reader *arguments, struct reply *)
{
    struct group_target target = read_target(arguments);
    const struct slice name = reader_sized(arguments);
    struct stream_consumer consumer;
    if (!open_group(store, &target)) {
        return;
    }
    const bool is_new = !consumer_find(&target.stream, &target.group, name, &consumer);
    if (is_new) {
        (void)consumer_see(&store->map, &target.stream, &target.group, name, false);
        group_put(&target.stream, target.name, &target.group);
        stream_close(&store->map, &target.stream);
    }
    reply_put_integer(&store->page, is_new);
}

void execute_xgroup_delconsumer(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct group_target target = read_target(arguments);
    const struct slice name = reader_sized(arguments);
    struct stream_consumer consumer;
    uint64_t count = 0;
    if (!open_group(store, &target)) {
        return;
    }
    if (consumer_find(&target.stream, &target.group, name, &consumer)) {
        count = pending_of(&target.stream, &target.group, consumer.number, STREAM_ID_ZERO).count;
        if (!spend_work(store, count * WORK_ELEMENT, reply) ||
            !copies_fit(store, &target.stream.collection.members, count, reply)) {
            return;
        }
        consumer_remove(&target.stream, &target.group, name, &consumer);
        stream_close(&store->map, &target.stream);
    }
    reply_put_integer(&store->page, (int64_t)count);
}

/* ---- XACK ---- */

void execute_xack(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    struct stream_group group;
    int64_t count = 0;
    if (!open_stream(store, reader_sized(arguments), &stream)) {
        return;
    }
    const struct slice name = reader_sized(arguments);
    if (!stream.exists || !group_find(&stream, name, &group)) {
        reply_put_integer(&store->page, 0);
        return;
    }
    if (!check_ids(store, *arguments)) {
        return;
    }
    while (arguments->left > 0) {
        count += acknowledge_entry(&stream, &group, next_checked_id(arguments));
    }
    if (count > 0) {
        event_rename(&store->map, NULL);
        stream_close(&store->map, &stream);
    }
    reply_put_integer(&store->page, count);
}
