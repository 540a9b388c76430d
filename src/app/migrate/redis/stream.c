/*
 * Turns the replication stream into followed transactions. Many commands share a transaction, and a
 * MULTI of the source is never split. Most commands are passed on byte for byte.
 */
#include "app/migrate/redis/follower.h"

/* Takes a command's arguments. Returns whether the command is passed on unchanged. */
typedef bool (*filter_fn)(struct follower *follower, const void *detail, struct response arguments);

static bool drop(struct follower *follower, const void *detail, struct response arguments)
{
    (void)follower;
    (void)detail;
    (void)arguments;
    return false;
}

static bool filter_select(struct follower *follower, const void *detail, struct response arguments)
{
    (void)detail;
    if (!number_parse_digits(response_next(&arguments).text, &follower->position.database)) {
        (void)applier_fail(&follower->applier, "the source has sent a malformed SELECT");
    }
    return false;
}

static bool filter_publish(struct follower *follower, const void *detail, struct response arguments)
{
    (void)follower;
    (void)detail;
    return !slice_is_word(response_next(&arguments).text, "__sentinel__:hello");
}

static bool filter_function(struct follower *follower, const void *detail,
                            struct response arguments)
{
    (void)detail;
    (void)arguments;
    return follower->loads_functions;
}

static bool filter_flush(struct follower *follower, const void *detail, struct response arguments)
{
    (void)detail;
    (void)arguments;
    if (follower->is_one_of_many) {
        migrate_say("%s was flushed, so all shards are copied again", follower->shard->address);
        return applier_end(&follower->applier, LINK_NEEDS_COPY);
    }
    return true;
}

/* The old shard's DEL could be applied after the new shard's RESTORE. */
static bool refuse_resharding(struct follower *follower, const void *detail,
                              struct response arguments)
{
    (void)detail;
    (void)arguments;
    return applier_fail(&follower->applier, "the Redis Cluster is moving slots; start again with "
                                            "--replace when it has finished");
}

static bool count_large_reply(struct follower *follower, const void *detail,
                              struct response arguments)
{
    (void)detail;
    (void)arguments;
    follower->applier.large_reply_count++;
    return true;
}

/* A pop would return its elements, which could exceed the reply limit. A trim has the same effect.
 * The range is `first + first_step * count` to `last + last_step * count`. */
struct trim {
    const char *name;
    int64_t first, first_step, last, last_step;
};

static bool pop_by_trim(struct follower *follower, const void *detail, struct response arguments)
{
    const struct trim *trim = detail;
    const struct slice key = response_next(&arguments).text;
    int64_t count = 1;
    if (arguments.text.size > 0 &&
        (!number_parse(response_next(&arguments).text, &count) || count < 1)) {
        return true;
    }
    const int64_t range[] = {trim->first + trim->first_step * count,
                             trim->last + trim->last_step * count};
    struct buf *out = applier_add(&follower->applier, follower->position.database);
    request_begin(out, 4);
    request_add(out, slice_of_string(trim->name));
    request_add(out, key);
    for (size_t i = 0; i < 2; i++) {
        char number[24];
        (void)snprintf(number, sizeof number, "%" PRId64, range[i]);
        request_add(out, slice_of_string(number));
    }
    return false;
}

/* Returns the encoded "LIMIT count" among the options of XADD or XTRIM, or an empty slice. */
static struct slice find_limit(struct response options)
{
    for (;;) {
        const uint8_t *begin = options.text.data;
        const struct slice word = response_next(&options).text;
        if (slice_is_word(word, "limit")) {
            (void)response_next(&options);
            return slice_of(begin, (size_t)(options.text.data - begin));
        }
        if (slice_is_word(word, "maxlen") || slice_is_word(word, "minid")) {
            if (slice_is_word(response_next(&options).text, "=")) {
                (void)response_next(&options);
            }
        } else if (!slice_is_word(word, "nomkstream") && !slice_is_word(word, "keepref") &&
                   !slice_is_word(word, "delref") && !slice_is_word(word, "acked")) {
            return slice_of(NULL, 0);
        }
    }
}

/* Redis makes an approximate trim exact but keeps its LIMIT, which only replicas accept. */
static bool drop_limit(struct follower *follower, const void *name, struct response arguments)
{
    struct response options = arguments;
    (void)response_next(&options);
    const struct slice limit = find_limit(options);
    if (limit.size == 0) {
        return true;
    }
    struct buf *out = applier_add(&follower->applier, follower->position.database);
    request_begin(out, (size_t)arguments.number - 2);
    request_add(out, slice_of_string(name));
    buf_append(out, arguments.text.data, (size_t)(limit.data - arguments.text.data));
    buf_append(out, slice_end(limit), (size_t)(slice_end(arguments.text) - slice_end(limit)));
    return false;
}

static const struct trim list_left = {"LTRIM", .first_step = 1, .last = -1};
static const struct trim list_right = {"LTRIM", .last = -1, .last_step = -1};
static const struct trim lowest = {"ZREMRANGEBYRANK", .last = -1, .last_step = 1};
static const struct trim highest = {"ZREMRANGEBYRANK", .first_step = -1, .last = -1};

static const struct {
    const char *name;
    filter_fn filter;
    const void *detail;
} filters[] = {
    {"multi", drop, NULL},
    {"exec", drop, NULL},
    {"ping", drop, NULL},
    {"replconf", drop, NULL},
    {"select", filter_select, NULL},
    {"publish", filter_publish, NULL},
    {"function", filter_function, NULL},
    {"flushall", filter_flush, NULL},
    {"flushdb", filter_flush, NULL},
    {"restore-asking", refuse_resharding, NULL},
    {"lpop", pop_by_trim, &list_left},
    {"rpop", pop_by_trim, &list_right},
    {"zpopmin", pop_by_trim, &lowest},
    {"zpopmax", pop_by_trim, &highest},
    {"xadd", drop_limit, "XADD"},
    {"xtrim", drop_limit, "XTRIM"},
    {"lmove", count_large_reply, NULL},
    {"rpoplpush", count_large_reply, NULL},
    {"hgetdel", count_large_reply, NULL},
};

static bool passes(struct follower *follower, struct response command)
{
    const struct slice name = response_next(&command).text;
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++) {
        if (name.size > 0 && (name.data[0] | 0x20) == filters[i].name[0] &&
            slice_is_word(name, filters[i].name)) {
            return filters[i].filter(follower, filters[i].detail, command);
        }
    }
    return true;
}

/* Adds one command, or a whole MULTI. */
static void add_unit(struct follower *follower, struct slice unit)
{
    struct response command;
    follower->position.offset += unit.size;
    for (const uint8_t *begin = unit.data; response_decode(&unit, &command) == 0;
         begin = unit.data) {
        if (passes(follower, command)) {
            buf_append(applier_add(&follower->applier, follower->position.database), begin,
                       (size_t)(unit.data - begin));
        }
    }
}

static bool submit(struct follower *follower)
{
    char position[TARGET_TEXT_SIZE];
    position_format(&follower->position, position);
    return applier_submit(&follower->applier, position);
}

bool follower_apply_stream(struct follower *follower)
{
    struct stream_input *input = &follower->input;
    struct applier *applier = &follower->applier;
    const uint8_t *unit = input->bytes.data;
    struct slice rest = slice_of(unit + input->scanned, input->bytes.size - input->scanned);
    bool is_in_multi = input->scanned > 0;
    bool has_unsubmitted = false;
    struct response command;
    int err = 0;
    while (applier->end == LINK_RUNS && (err = response_decode(&rest, &command)) == 0 &&
           command.type == '*') {
        const struct slice name = response_next(&command).text;
        is_in_multi = is_in_multi ? !slice_is_word(name, "exec") : slice_is_word(name, "multi");
        if (!is_in_multi) {
            add_unit(follower, slice_of(unit, (size_t)(rest.data - unit)));
            unit = rest.data;
            has_unsubmitted = !applier_is_full(applier) || !submit(follower);
        }
    }
    if (err != KV_ERR_INCOMPLETE) {
        return applier_fail(applier, "the source's stream is malformed after offset %" PRIu64,
                            follower->position.offset);
    }
    input->scanned = (size_t)(rest.data - unit);
    buf_consume(&input->bytes, (size_t)(unit - input->bytes.data));
    return !has_unsubmitted || submit(follower);
}
