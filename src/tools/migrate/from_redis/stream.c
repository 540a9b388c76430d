/*
 * Turns the replication stream into transactions for the applier. Many commands share a
 * transaction, and a MULTI of the source is divided only among shards. Most commands are passed on
 * byte for byte. Those on dirty keys are skipped: dirty_keys.h.
 */
#include "tools/migrate/from_redis/follower.h"

#include "base/number.h"
#include "search/state/suggestions/suggestions.h"
#include "store/commands/call.h"
#include "store/encoding/command_row.h"
#include "store/values/value_kind.h"
#include "tools/migrate/from_redis/indexes.h"
#include "types/dump/index_record.h"

enum { MODULE_WORK = 1 }; /* Most commands are cheap, but a JSON path may match a whole document. */

/* Takes a command whose name was removed, but still counts in `number`. Returns whether the command
 * is passed on unchanged. */
typedef bool (*filter_fn)(struct follower *follower, struct response arguments);

static bool drop(struct follower *, struct response)
{
    return false;
}

static bool filter_select(struct follower *follower, struct response arguments)
{
    if (!number_parse_digits(response_next(&arguments).text, &follower->position.database)) {
        (void)applier_fail(&follower->base.applier, "the source has sent a malformed SELECT");
    }
    return false;
}

static bool filter_publish(struct follower *, struct response arguments)
{
    return !slice_is_word(response_next(&arguments).text, "__sentinel__:hello");
}

static bool filter_function(struct follower *follower, struct response)
{
    return !follower->base.is_secondary;
}

static bool filter_flush_all(struct follower *follower, struct response)
{
    if (follower->source->count == 1) {
        loss_writer_reset(&follower->writer);
    }
    return true;
}

/* The old shard's DEL could be applied after the new shard's RESTORE. */
static bool refuse_resharding(struct follower *follower, struct response)
{
    return applier_fail(&follower->base.applier,
                        "the Redis Cluster is moving slots; start again with "
                        "--replace when it has finished");
}

/* Returns the last expiry among the options of SET or MSETEX, as encoded words. */
static struct response find_expiry(struct response options)
{
    struct response expiry = {0};
    while (options.text.size > 0) {
        const uint8_t *begin = options.text.data;
        const struct slice word = response_next(&options).text;
        const bool is_time = slice_is_word(word, "pxat") || slice_is_word(word, "exat") ||
                             slice_is_word(word, "px") || slice_is_word(word, "ex");
        const bool is_comparison = word.size > 2 && slice_starts_with_word(word, "if");
        if (is_time || is_comparison) {
            (void)response_next(&options);
        }
        if (is_time || slice_is_word(word, "keepttl")) {
            expiry.number = is_time ? 2 : 1;
            expiry.text = slice_of(begin, (size_t)(options.text.data - begin));
        }
    }
    return expiry;
}

/* Sources replicate combinations of options that kvapp rejects, such as IFEQ with XX, or EX with
 * PXAT. They only replicate writes whose conditions were true, so only the last expiry is needed.
 * The options come after `count` arguments. */
static bool keep_only_expiry(struct follower *follower, const char *name, struct response arguments,
                             int64_t count)
{
    if (count >= arguments.number - 1) {
        return true;
    }
    struct response options = arguments;
    for (int64_t i = 0; i < count; i++) {
        (void)response_next(&options);
    }
    const struct response expiry = find_expiry(options);
    struct buf *out = applier_add_in(&follower->base.applier, follower->position.database);
    request_begin(out, (size_t)(1 + count + expiry.number));
    request_add(out, slice_of_string(name));
    buf_append(out, arguments.text.data, arguments.text.size - options.text.size);
    buf_append_slice(out, expiry.text);
    return false;
}

static bool filter_set(struct follower *follower, struct response arguments)
{
    return keep_only_expiry(follower, "SET", arguments, 2);
}

static bool filter_msetex(struct follower *follower, struct response arguments)
{
    struct response rest = arguments;
    int64_t pairs = 0;
    return !number_parse(response_next(&rest).text, &pairs) || pairs < 1 || pairs > INT32_MAX ||
           keep_only_expiry(follower, "MSETEX", arguments, 1 + 2 * pairs);
}

/* Redis 8 and Valkey only use the low 32 bits of LSET's index. */
static bool wrap_index(struct follower *follower, struct response arguments)
{
    const struct slice key = response_next(&arguments).text;
    int64_t index = 0;
    if (!number_parse(response_next(&arguments).text, &index) || index == (int32_t)index) {
        return true;
    }
    char wrapped[24];
    (void)snprintf(wrapped, sizeof wrapped, "%" PRId32, (int32_t)index);
    struct buf *out = applier_add_in(&follower->base.applier, follower->position.database);
    request_begin(out, 4);
    request_add(out, slice_of_string("LSET"));
    request_add(out, key);
    request_add(out, slice_of_string(wrapped));
    request_add(out, response_next(&arguments).text);
    return false;
}

/* Valkey accepts any word in place of FIELDS in HGETDEL and HPERSIST. */
static bool restore_fields(struct follower *follower, const char *name, struct response arguments)
{
    const struct slice key = response_next(&arguments).text;
    const struct response word = response_next(&arguments);
    if (word.type == 0 || slice_is_word(word.text, "fields")) {
        return true;
    }
    struct buf *out = applier_add_in(&follower->base.applier, follower->position.database);
    request_begin(out, (size_t)arguments.number);
    request_add(out, slice_of_string(name));
    request_add(out, key);
    request_add(out, slice_of_string("FIELDS"));
    buf_append_slice(out, arguments.text);
    return false;
}

static bool filter_hgetdel(struct follower *follower, struct response arguments)
{
    return restore_fields(follower, "HGETDEL", arguments);
}

static bool filter_hpersist(struct follower *follower, struct response arguments)
{
    return restore_fields(follower, "HPERSIST", arguments);
}

static struct buf *add_module_command(struct follower *follower)
{
    follower->base.applier.work += MODULE_WORK;
    return applier_add_in(&follower->base.applier, follower->position.database);
}

static bool filter_bloom_add(struct follower *follower, struct response arguments)
{
    bloom_defaults_put_add(&follower->feed.bloom, arguments, add_module_command(follower));
    return false;
}

static bool filter_bloom_insert(struct follower *follower, struct response arguments)
{
    bloom_defaults_put_insert(&follower->feed.bloom, arguments, add_module_command(follower));
    return false;
}

static bool filter_bloom_reserve(struct follower *follower, struct response arguments)
{
    bloom_defaults_put_reserve(&follower->feed.bloom, arguments, add_module_command(follower));
    return false;
}

/* Redis also replicates an FT.SUGADD that it has ignored. */
static bool filter_suggestion(struct follower *follower, struct response arguments)
{
    (void)response_next(&arguments);
    const struct slice text = response_next(&arguments).text;
    double score;
    const bool is_zero =
        number_parse_double(response_next(&arguments).text, &score) && suggestion_score(score) == 0;
    follower->base.applier.work += MODULE_WORK;
    return suggestion_text_fits(text) && !(is_zero && follower->source->ignores_zero_scores);
}

#define NAME(text) {(const uint8_t *)(text), sizeof(text) - 1}

/* The commands that the stream has in another form than kvapp needs, or that only concern it. */
static const struct {
    struct slice name;
    filter_fn filter;
} filters[] = {
    {NAME("set"), filter_set},
    {NAME("multi"), drop},
    {NAME("exec"), drop},
    {NAME("ping"), drop},
    {NAME("replconf"), drop},
    {NAME("select"), filter_select},
    {NAME("publish"), filter_publish},
    {NAME("function"), filter_function},
    {NAME("flushall"), filter_flush_all},
    {NAME("restore-asking"), refuse_resharding},
    {NAME("msetex"), filter_msetex},
    {NAME("lset"), wrap_index},
    {NAME("hgetdel"), filter_hgetdel},
    {NAME("hpersist"), filter_hpersist},
    {NAME("bf.add"), filter_bloom_add},
    {NAME("bf.madd"), filter_bloom_add},
    {NAME("bf.insert"), filter_bloom_insert},
    {NAME("bf.reserve"), filter_bloom_reserve},
    {NAME("ft.sugadd"), filter_suggestion},
};

/* Returns the record that a kvapp source has put into a PING, or nothing. */
static struct slice index_record_in(struct slice name, struct response arguments)
{
    const struct slice prefix = slice_of_string(INDEX_RECORD_NAME);
    const struct slice text =
        slice_is_word(name, "ping") ? response_next(&arguments).text : slice_of(NULL, 0);
    return slice_has_prefix(text, prefix) ? slice_after(text, prefix.size) : slice_of(NULL, 0);
}

static bool changes_index(struct slice name, struct response arguments)
{
    return index_copy_takes(name) || index_record_in(name, arguments).size > 0;
}

static void add_index_change(struct follower *follower, struct response request,
                             struct slice record)
{
    struct buf list = {0};
    if (record.size == 0) {
        index_list_add_request(&list, request);
    } else if (!index_list_add_record(&list, record, true)) {
        (void)applier_fail(
            &follower->base.applier,
            "the source has sent an unknown kind of search index; use a newer kvapp");
    }
    struct slice rest = buf_slice(&list);
    for (struct index_command command;
         !follower->base.is_secondary && index_list_next(&rest, &command);) {
        (void)index_copy_add(&follower->writer, command);
    }
    buf_done(&list);
}

static bool passes(struct follower *follower, struct response command)
{
    const struct response request = command;
    const struct slice name = response_next(&command).text;
    if (changes_index(name, command)) {
        add_index_change(follower, request, index_record_in(name, command));
        return false;
    }
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++) {
        if (name.size == filters[i].name.size &&
            slice_is_word(name, (const char *)filters[i].name.data)) {
            return filters[i].filter(follower, command);
        }
    }
    const struct command_row *row = command_row_named(name);
    if (row != NULL && (row->traits & IS_COSTLY) != 0) {
        follower->base.applier.work += APPLIER_COSTLY_WORK;
    } else if (row != NULL && module_kind_of_group(row->group) != NULL) {
        follower->base.applier.work += MODULE_WORK;
    }
    return true;
}

/* ---- shards ---- */

static bool has_shards(const struct follower *follower)
{
    return follower->migration->layout.count > 1;
}

/* Returns why only a full sync can have the effect of this command, or NULL. */
static const char *find_obstacle(const struct follower *follower, struct response command)
{
    const struct slice name = response_next(&command).text;
    if (follower->swept != 0 &&
        (slice_is_word(name, "flushall") ||
         (slice_is_word(name, "flushdb") && follower->position.database == 0))) {
        return "it was flushed";
    }
    if (!has_shards(follower) && follower->swept == 0) {
        return NULL;
    }
    const struct slice first = response_next(&command).text;
    const struct slice second = response_next(&command).text;
    if (slice_is_word(name, "swapdb") &&
        (slice_is_word(first, "0") || slice_is_word(second, "0"))) {
        return "it has swapped database 0";
    }
    const bool drops_documents =
        second.size == 0
            ? slice_is_one_of(name, "ft.drop _ft.drop ft._dropifx _ft._dropifx")
            : index_copy_takes(name) && slice_is_word(second, "dd") && command.text.size == 0;
    return has_shards(follower) && drops_documents ? "it has dropped an index with its documents"
                                                   : NULL;
}

/* kvapp sends JSON values, which need no copy. */
static bool add_command(struct follower *follower, struct slice bytes, struct response command,
                        bool spans_shards)
{
    struct response arguments = command;
    const bool is_json = !follower->source->is_kvapp &&
                         slice_starts_with_word(response_next(&arguments).text, "json.");
    const enum command_fate fate =
        dirty_keys_take(&follower->keys, command, !is_json && !spans_shards, &follower->position);
    if (fate == COMMAND_NEEDS_SYNC) {
        return follower_demand_sync(follower, "SWAPDB or FUNCTION preceded an interruption");
    }
    if (fate == COMMAND_REPEATED && passes(follower, command)) {
        buf_append_slice(applier_add_in(&follower->base.applier, follower->position.database),
                         bytes);
    }
    return true;
}

/* Adds a DEL, an MSET or the like as one command for each key. */
static bool add_each_key(struct follower *follower, const char *name, int64_t step,
                         struct response arguments)
{
    struct buf request = {0};
    bool is_added = true;
    while (is_added && arguments.text.size > 0) {
        struct response command;
        buf_clear(&request);
        request_begin(&request, (size_t)(1 + step));
        request_add(&request, slice_of_string(name));
        for (int64_t i = 0; i < step; i++) {
            request_add(&request, response_next(&arguments).text);
        }
        CHECK(response_decode(&(struct slice){request.data, request.size}, &command) == 0);
        is_added = add_command(follower, buf_slice(&request), command, false);
    }
    buf_done(&request);
    return is_added;
}

static bool add_divided(struct follower *follower, struct slice bytes, struct response command)
{
    struct request_keys keys;
    uint64_t database = follower->position.database;
    if ((!has_shards(follower) && !follower->base.is_secondary) ||
        !request_keys_find(&follower->words, command, database, &keys) ||
        key_places_count(&keys.places) == 0) {
        return add_command(follower, bytes, command, false);
    }
    const struct slice first = request_key_at(&keys, 0, &database);
    if (follower_loses_key(follower, database, first)) {
        return true;
    }
    const unsigned shards = layout_shards_of(&follower->migration->layout, &keys);
    const bool spans = (shards & (shards - 1)) != 0;
    struct response arguments = command;
    const struct slice name = response_next(&arguments).text;
    if (spans && slice_is_one_of(name, "del unlink")) {
        return add_each_key(follower, "DEL", 1, arguments);
    }
    if (spans && slice_is_one_of(name, "mset msetnx")) {
        return add_each_key(follower, "SET", 2, arguments);
    }
    /* The patterns of SORT may read any key. */
    return add_command(follower, bytes, command,
                       spans || (has_shards(follower) && slice_is_word(name, "sort")));
}

/* Returns the skipped shards whose position the stream has just reached. */
static unsigned find_arrivals(const struct follower *follower)
{
    unsigned shards = 0;
    for (unsigned shard = 0; follower->base.applier.skipped >> shard != 0; shard++) {
        shards |= follower->position.offset == follower->offsets[shard] ? SHARD_BIT(shard) : 0;
    }
    return shards & follower->base.applier.skipped;
}

/* ---- transactions ---- */

/* Adds one command, or a whole MULTI. */
static bool add_unit(struct follower *follower, struct slice unit)
{
    const uint64_t marked_count = follower->keys.marked_count;
    struct response command;
    follower->position.offset += unit.size;
    for (const uint8_t *begin = unit.data; response_decode(&unit, &command) == 0;
         begin = unit.data) {
        const char *obstacle = find_obstacle(follower, command);
        if (obstacle != NULL) {
            return follower_demand_sync(follower, obstacle);
        }
        if (!add_divided(follower, slice_of(begin, (size_t)(unit.data - begin)), command)) {
            return false;
        }
    }
    follower->base.applier.work += MODULE_WORK * (follower->keys.marked_count - marked_count);
    return true;
}

static bool submit(struct follower *follower)
{
    char position[LINK_TEXT_SIZE];
    if (!follower_copy_dirty_keys(follower)) {
        return false;
    }
    loss_writer_flush(&follower->writer);
    position_format(&follower->position, position);
    follower->submitted = follower->position;
    const bool is_submitted = applier_submit(&follower->base.applier, position);
    follower->base.applier.skipped &= ~find_arrivals(follower);
    return is_submitted;
}

static bool submit_any(struct follower *follower)
{
    return follower->position.offset == follower->submitted.offset || submit(follower);
}

/* Adds the complete units of `input`, and submits the transactions that are full. */
static bool add_units(struct follower *follower)
{
    struct stream_input *input = &follower->input;
    struct applier *applier = &follower->base.applier;
    const uint8_t *unit = input->bytes.data;
    struct slice rest = slice_of(unit + input->scanned, input->bytes.size - input->scanned);
    bool is_in_multi = input->scanned > 0;
    struct response command;
    int err = 0;
    while (applier->end == LINK_RUNS && (err = response_decode(&rest, &command)) == 0 &&
           command.type == '*') {
        const struct slice name = response_next(&command).text;
        is_in_multi = is_in_multi ? !slice_is_word(name, "exec") : slice_is_word(name, "multi");
        /* SKIPINITIALSCAN excludes only the keys that earlier transactions have written. */
        if (changes_index(name, command) && !submit_any(follower)) {
            return false;
        }
        unsigned child;
        char start[LINK_TEXT_SIZE];
        if (slice_is_word(name, "ping") &&
            follower_finds_split(follower, response_next(&command).text, &child, start)) {
            return submit_any(follower) && follower_branch(follower, child, start);
        }
        if (is_in_multi) {
            continue;
        }
        if (!add_unit(follower, slice_of(unit, (size_t)(rest.data - unit))) ||
            ((applier_is_full(applier) || find_arrivals(follower) != 0) && !submit(follower))) {
            return false;
        }
        unit = rest.data;
    }
    input->scanned = (size_t)(rest.data - unit);
    return err == KV_ERR_INCOMPLETE ||
           applier_fail(applier, "the source's stream is malformed after offset %" PRIu64,
                        follower->position.offset);
}

bool follower_apply_stream(struct follower *follower)
{
    const uint64_t begin = follower->submitted.offset;
    if (follower->input.bytes.size == 0) {
        return true;
    }
    const bool is_applied = add_units(follower) && submit_any(follower);
    buf_consume(&follower->input.bytes, (size_t)(follower->submitted.offset - begin));
    if (!is_applied) {
        applier_discard(&follower->base.applier);
        follower_continue_at(follower, follower->submitted);
    }
    return is_applied;
}
