/*
 * Loads the source's RDB file with KV.LOAD. Expired keys and fields are loaded, too, because the
 * stream may extend their TTLs. Until the last transaction, the position is "copy N REPLID", from
 * which a migration cannot resume. So the order of keys is free, and small ones are sorted.
 */
#include "tools/migrate/from_redis/follower.h"

#include "base/escape.h"
#include "tools/import_export/load_window.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/indexes.h"
#include "types/dump/index_record.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"
#include "types/rdb/module.h"

/* The keys of a slow source are sent at least this often, so that the cluster shows progress. */
enum { WINDOW_US_MAX = 500 * 1000 };

struct copy {
    struct follower *follower;
    struct rdb_input input;
    struct rdb_visitor visitor;
    struct load_arguments load;
    struct rdb_sink document_sink; /* passes a JSON text on to `load` */
    struct load_window window;
    uint64_t window_begun_us;
    struct buf chunk;
    struct buf indexes; /* a list, which is applied after the keys */
    unsigned database;
    bool is_key_lost;
    bool has_definitions;  /* RediSearch's were read. */
    bool has_unknown_data; /* of a module, so it may define indexes */
    bool is_cut_off;       /* The file ends early, but is not damaged. */
};

static bool submit(struct follower *follower)
{
    char position[LINK_TEXT_SIZE];
    (void)snprintf(position, sizeof position, "copy %" PRIu64 " %s", ++follower->copy_count,
                   follower->position.id);
    loss_writer_flush(&follower->writer);
    return applier_submit(&follower->base.applier, position);
}

static bool add_load(struct follower *follower, unsigned database, struct slice call)
{
    struct applier *applier = &follower->base.applier;
    struct reader arguments = reader_of(call);
    struct buf *out = applier_add_in(applier, database);
    request_begin(out, 1 + reader_count_sized(arguments));
    request_add(out, slice_of_string("KV.LOAD"));
    while (arguments.left > 0) {
        request_add(out, reader_sized(&arguments));
    }
    return !applier_is_full(applier) || (submit(follower) && follower_poll(follower));
}

static uint64_t now_us(const struct copy *copy)
{
    return io_now_us(copy->follower->feed.channel.io);
}

static bool send_window(struct copy *copy)
{
    bool is_sent = true;
    load_window_sort(&copy->window);
    for (size_t i = 0; is_sent && i < copy->window.count; i++) {
        const struct import_load call = load_window_at(&copy->window, i);
        is_sent = add_load(copy->follower, call.key.database, call.arguments);
    }
    load_window_clear(&copy->window);
    return is_sent;
}

/* The links of a sharded source copy at the same time, so they share the memory of one window. */
static bool send_window_if_due(struct copy *copy)
{
    const size_t size_max = LOAD_WINDOW_SIZE / copy->follower->source->count;
    return copy->window.count == 0 ||
           (copy->window.records.size < size_max &&
            now_us(copy) < copy->window_begun_us + WINDOW_US_MAX) ||
           send_window(copy);
}

static bool await_more(struct follower *follower)
{
    return follower->feed.awaits_rdb && channel_wait(&follower->feed.channel, 0);
}

static bool await_whole_file(struct follower *follower)
{
    while (follower_poll(follower) && await_more(follower)) {
    }
    return !follower->feed.awaits_rdb;
}

static struct slice on_more(struct rdb_input *input)
{
    struct copy *copy = CONTAINER_OF(input, struct copy, input);
    struct follower *follower = copy->follower;
    buf_clear(&copy->chunk);
    while (follower_poll(follower) && send_window_if_due(copy) &&
           !feed_read_rdb(&follower->feed, &copy->chunk) && await_more(follower)) {
    }
    copy->is_cut_off = copy->chunk.size == 0 && follower->feed.awaits_rdb;
    return buf_slice(&copy->chunk);
}

static bool on_part(struct load_arguments *load)
{
    struct copy *copy = CONTAINER_OF(load, struct copy, load);
    return copy->is_key_lost ||
           add_load(copy->follower, copy->database, buf_slice(&load->arguments));
}

static bool end_key(struct copy *copy, const struct rdb_key *key)
{
    struct load_arguments *load = &copy->load;
    const bool is_whole = load->part_count == load->count;
    if (copy->is_key_lost || !is_whole || load->arguments.size > SMALL_LOAD_SIZE_MAX) {
        return on_part(load);
    }
    copy->window_begun_us = copy->window.count == 0 ? now_us(copy) : copy->window_begun_us;
    load_window_add(&copy->window,
                    &(struct import_load){.key = *key, .arguments = buf_slice(&load->arguments)});
    return send_window_if_due(copy);
}

static bool on_document(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct copy *copy = CONTAINER_OF(sink, struct copy, document_sink);
    document_find_rounding(strings[0], copy->database, copy->load.words.key,
                           &copy->follower->writer.losses);
    return copy->load.sink.take(&copy->load.sink, strings, count);
}

static bool refuse_key(struct copy *copy, const struct rdb_key *key, const char *problem)
{
    enum { SHOWN_SIZE_MAX = 200 };
    struct buf name = {0};
    escape_text(
        slice_of(key->name.data, key->name.size < SHOWN_SIZE_MAX ? key->name.size : SHOWN_SIZE_MAX),
        &name);
    (void)applier_fail(
        &copy->follower->base.applier,
        "the key \"%.*s\" in database %u cannot be migrated: %s. Change or delete it "
        "at the source; --check lists all such keys.",
        SHOWN(name), key->database, problem);
    buf_done(&name);
    return false;
}

static bool refuse_module_type(struct copy *copy, const struct rdb_key *key)
{
    char name[MODULE_NAME_SIZE];
    char text[MODULE_TEXT_SIZE];
    char problem[2 * MODULE_TEXT_SIZE];
    (void)snprintf(problem, sizeof problem, "kvapp does not support the type %s",
                   rdb_describe_module_type(rdb_opened_module_name(&copy->input, name), text));
    return refuse_key(copy, key, problem);
}

static bool on_key(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key)
{
    struct copy *copy = CONTAINER_OF(visitor, struct copy, visitor);
    if (key->kind == RDB_KIND_MODULE) {
        return refuse_module_type(copy, key);
    }
    const char *problem = key->kind == RDB_KIND_FOREIGN
                              ? "kvapp does not support its type"
                              : source_key_problem(key->name, key->database);
    if (problem != NULL) {
        return refuse_key(copy, key, problem);
    }
    char expiry[INTEGER_TEXT_SIZE_MAX];
    const char *begin = number_write_before(expiry + sizeof expiry, (int64_t)key->expires_ms);
    copy->database = key->database;
    copy->is_key_lost = follower_loses_key(copy->follower, key->database, key->name);
    copy->load.kind = key->kind;
    copy->load.words = (struct load_words){
        .key = key->name,
        .mode = slice_of_string("REPLACE"),
        .expiry = slice_of(begin, (size_t)(expiry + sizeof expiry - begin)),
    };
    load_arguments_begin(&copy->load);
    const bool is_document = key->kind == RDB_KIND_JSON;
    const bool is_read =
        rdb_read_value(input, key->type, is_document ? &copy->document_sink : &copy->load.sink);
    if (copy->load.too_large > 0 || input->skipped > 0) {
        return refuse_key(copy, key, "one of its elements exceeds the size limits");
    }
    copy->follower->base.key_count++;
    return is_read && (copy->load.part_count == 0 || end_key(copy, key));
}

static bool on_function(struct rdb_visitor *visitor, struct slice text)
{
    struct follower *follower = CONTAINER_OF(visitor, struct copy, visitor)->follower;
    if (follower->base.is_secondary) {
        return true;
    }
    request_put_key(applier_add(&follower->base.applier), WORDS("FUNCTION", "LOAD"), text);
    return submit(follower);
}

/* Returns the list for the losses of indexes, or NULL if another follower copies them. */
static struct losses *index_losses(const struct copy *copy)
{
    return copy->follower->base.is_secondary ? NULL : &copy->follower->writer.losses;
}

static void on_search_data(struct rdb_visitor *visitor, unsigned version, struct slice fields)
{
    struct copy *copy = CONTAINER_OF(visitor, struct copy, visitor);
    const bool is_read = index_list_add_rdb(&copy->indexes, version, fields, index_losses(copy));
    copy->has_definitions |= is_read;
    copy->has_unknown_data |= !is_read;
}

/* For Valkey, and unknown versions of RediSearch. These definitions may be newer than the file, so
 * the cluster may refuse some commands of the stream. A failure shows as missing indexes. */
static void ask_for_indexes(struct copy *copy)
{
    struct server_indexes listed = {0};
    if (follower_reach_dumps(copy->follower) &&
        channel_list_indexes(&copy->follower->dumps, false, &listed)) {
        buf_move(&copy->indexes, &listed.list);
    }
    buf_done(&listed.list);
}

/* Shards keep their indexes through a flush, and so does a sweep. A standby site must not. */
static void drop_old_indexes(struct follower *follower)
{
    struct applier *applier = &follower->base.applier;
    struct server_indexes old = {0};
    struct buf removals = {0};
    if (applier_drain(applier) && channel_list_indexes(&applier->target->channel, true, &old)) {
        index_copy_list_changes(buf_slice(&old.list), slice_of(NULL, 0), &removals);
    }
    struct slice rest = buf_slice(&removals);
    for (struct index_command command; index_list_next(&rest, &command);) {
        if (slice_is_word(command.verb, "ft._dropindexifx")) {
            (void)index_copy_add(&follower->writer, command);
        }
        if (applier_is_full(applier) && !submit(follower)) {
            break;
        }
    }
    buf_done(&old.list);
    buf_done(&removals);
}

static bool add_indexes(struct copy *copy)
{
    struct follower *follower = copy->follower;
    const bool asks =
        copy->has_unknown_data && !copy->has_definitions && !follower->source->is_kvapp;
    if (asks) {
        ask_for_indexes(copy);
    }
    if (follower->source->is_kvapp && index_copy_finds_old(&follower->base.applier)) {
        drop_old_indexes(follower);
    }
    struct slice list = buf_slice(&copy->indexes);
    for (struct index_command command; index_list_next(&list, &command);) {
        if (index_copy_add(&follower->writer, command) && asks) {
            index_copy_add_doubt(&command, &follower->writer.losses);
        }
        if (applier_is_full(&follower->base.applier) && !submit(follower)) {
            return false;
        }
    }
    return true;
}

/* A source that is itself a replica passes on a stream that does not begin with SELECT. */
static void on_fact(struct rdb_visitor *visitor, struct slice name, struct slice value)
{
    struct copy *copy = CONTAINER_OF(visitor, struct copy, visitor);
    if (slice_is_word(name, "repl-stream-db")) {
        (void)number_parse_digits(value, &copy->follower->position.database);
    } else if (slice_is_word(name, INDEX_RECORD_NAME) && index_losses(copy) != NULL) {
        if (index_list_add_record(&copy->indexes, value, false)) {
            index_record_find_loss(value, index_losses(copy));
        } else {
            (void)losses_add_unnamed(index_losses(copy), LOSS_INDEX,
                                     "the source has an unknown kind of index; use a newer kvapp");
        }
    }
}

static void on_module_data(struct rdb_visitor *visitor, const char *module)
{
    char text[MODULE_TEXT_SIZE];
    CONTAINER_OF(visitor, struct copy, visitor)->has_unknown_data = true;
    migrate_say("Note: the settings of the module %s are not migrated",
                rdb_describe_module_type(slice_of_string(module), text));
}

static bool load(struct copy *copy)
{
    struct follower *follower = copy->follower;
    rdb_input_begin(&copy->input, slice_of(NULL, 0), on_more);
    copy->input.string_max = STRING_SIZE_MAX;
    copy->input.packed_max = STRING_SIZE_MAX;
    if (!rdb_read_file(&copy->input, &copy->visitor)) {
        /* A retry would fail again, and cost the source a fork each time. */
        return !copy->is_cut_off &&
               applier_fail(&follower->base.applier, "the source's RDB file cannot be read: %s%s%s",
                            copy->input.error, copy->input.cure == NULL ? "" : "; ",
                            copy->input.cure == NULL ? "" : copy->input.cure);
    }
    return send_window(copy) && await_whole_file(follower);
}

bool follower_load_file(struct follower *follower)
{
    struct copy copy = {
        .follower = follower,
        .visitor = {.key = on_key,
                    .function = on_function,
                    .fact = on_fact,
                    .module_data = on_module_data,
                    .search_data = on_search_data},
        .load = {.part = on_part},
        .document_sink = {on_document},
    };
    loss_writer_reset(&follower->writer);
    const bool is_loaded = load(&copy) && (follower->base.is_secondary || add_indexes(&copy));
    buf_done(&copy.indexes);
    load_arguments_done(&copy.load);
    load_window_done(&copy.window);
    buf_done(&copy.chunk);
    return is_loaded && submit(follower);
}
