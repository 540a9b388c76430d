#include "store/records/source.h"

#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/encoding/shard_directory.h"
#include "store/records/link_losses.h"
#include "store/values/links.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char source_key[] = "source";

/* ---- the item ---- */

/* Copies an id, and returns true if it is well-formed. */
static bool copy_id(struct slice text, char ret_id[SOURCE_ID_SIZE + 1])
{
    if (text.size != SOURCE_ID_SIZE) {
        return false;
    }
    memcpy(ret_id, text.data, SOURCE_ID_SIZE);
    ret_id[SOURCE_ID_SIZE] = '\0';
    return strspn(ret_id, "0123456789abcdef") == SOURCE_ID_SIZE;
}

struct source source_of(const struct map *map)
{
    const struct source none = {0};
    struct item room;
    const struct item *item =
        map_find_stored(map, MIGRATION_DATABASE, slice_of_string(source_key), &room);
    if (item == NULL || item->type != TYPE_STRING) {
        return none;
    }
    struct source source = {.written_revision = item->facts.modify};
    struct reader reader = reader_of(item->value);
    const bool has_id = copy_id(reader_sized(&reader), source.id);
    if (!copy_id(reader_sized(&reader), source.previous_id)) {
        source.previous_id[0] = '\0';
    }
    source.first_offset = reader_u64(&reader);
    source.mark_index = reader_u64(&reader);
    source.mark_offset = reader_u64(&reader);
    source.written_ms = reader_u64(&reader);
    return has_id && !reader.failed ? source : none;
}

static void store_source(struct store *store, const struct source *source)
{
    struct buf value = {0};
    buf_put_sized(&value, slice_of_string(source->id));
    buf_put_sized(&value, slice_of_string(source->previous_id));
    buf_put_u64(&value, source->first_offset);
    buf_put_u64(&value, source->mark_index);
    buf_put_u64(&value, source->mark_offset);
    buf_put_u64(&value, store->map.time_ms);
    map_put_in(&store->map, MIGRATION_DATABASE, slice_of_string(source_key), buf_slice(&value));
    buf_done(&value);
}

/* Stores the stream, and replies OK. */
static bool put_source(struct store *store, const struct source *source)
{
    store_source(store, source);
    reply_put_ok(&store->page);
    return true;
}

/* ---- splits ---- */

#define MARK "6b766170"

enum { COUNT_AT = SOURCE_ID_SIZE - 4, MARK_AT = COUNT_AT - (sizeof MARK - 1) };

void source_id_mark(char id[SOURCE_ID_SIZE + 1], unsigned slot_count)
{
    (void)snprintf(id + MARK_AT, SOURCE_ID_SIZE + 1 - MARK_AT, MARK "%04x", (uint16_t)slot_count);
}

bool source_id_count_slots(const char *id, unsigned *ret_count)
{
    if (memcmp(id + MARK_AT, MARK, sizeof MARK - 1) != 0) {
        return false;
    }
    *ret_count = (unsigned)strtoul(id + COUNT_AT, NULL, 16);
    return true;
}

void source_id_of_child(const struct shard_directory *after, char ret_id[SOURCE_ID_SIZE + 1])
{
    const unsigned child = (unsigned)after->count - 1;
    (void)snprintf(ret_id, SOURCE_ID_SIZE + 1, "%016" PRIx64 "%016" PRIx64,
                   after->rows[child].identity, after->id);
    source_id_mark(ret_id, shard_directory_count_slots(after, child));
}

void source_begin_for_child(struct store *store, const struct shard_directory *after)
{
    struct source source = {.mark_index = store->index};
    source_id_of_child(after, source.id);
    store_source(store, &source);
}

/* ---- KV.SOURCE ---- */

static bool parse_id(struct store *store, struct reader *arguments, char ret_id[SOURCE_ID_SIZE + 1])
{
    return copy_id(reader_sized(arguments), ret_id) ||
           fail(store, "ERR a replication id has 40 hexadecimal digits");
}

static bool parse_position(struct store *store, struct reader *arguments, uint64_t *ret_number)
{
    int64_t number;
    if (!parse_count(store, reader_sized(arguments), 0, "ERR the index or offset is out of range",
                     &number)) {
        return false;
    }
    *ret_number = (uint64_t)number;
    return true;
}

static bool expect_id(struct store *store, const struct source *source, struct slice id)
{
    return slice_equal(id, slice_of_string(source->id)) ||
           fail(store, "ERR this is not the current replication id: see INFO replication");
}

static bool start(struct store *store, struct reader *arguments, const struct source *old)
{
    struct source source = {.mark_index = store->index};
    return parse_id(store, arguments, source.id) &&
           expect_id(store, old, reader_sized(arguments)) &&
           (strcmp(source.id, old->id) != 0 || fail(store, "ERR a new stream needs a new id")) &&
           put_source(store, &source);
}

static bool take_over(struct store *store, struct reader *arguments, const struct source *old)
{
    struct source source = {.mark_index = store->index};
    if (!parse_id(store, arguments, source.id) || !parse_id(store, arguments, source.previous_id) ||
        !parse_position(store, arguments, &source.first_offset)) {
        return false;
    }
    struct source_link link = {0};
    const size_t count = links_count(&store->map, FOLLOWED_REDIS, &link);
    if (count == 0 && strcmp(old->previous_id, source.previous_id) == 0 &&
        old->first_offset == source.first_offset) {
        reply_put_ok(&store->page); /* The reply to an earlier attempt was lost. */
        return true;
    }
    if (count != 1) {
        return fail_with(store,
                         "ERR the cluster follows %zu Redis servers, and can take over only from "
                         "one that `kvapp migrate` follows alone",
                         count);
    }
    if (link.error[0] != '\0') {
        return fail_with(store, "ERR a write of the source has failed: %s", link.error);
    }
    uint64_t intent = 0;
    if (link_find_number(&store->map, link.name, LINK_RECORD_FENCED, &intent) && intent == 0) {
        return fail(store, "ERR this cut-over was abandoned: run kvapp migrate --cut-over again");
    }
    char position[LINK_TEXT_SIZE];
    (void)snprintf(position, sizeof position, "%s %" PRIu64 " ", source.previous_id,
                   source.first_offset);
    if (!slice_has_prefix(slice_of_string(link.position), slice_of_string(position))) {
        return fail_with(store, "ERR taking over would lose writes: the cluster is at '%s'",
                         link.position);
    }
    if (!link_losses_allow_removal(store, FOLLOWED_REDIS, slice_of(NULL, 0))) {
        return false;
    }
    link_remove(&store->map, link.name);
    source.mark_offset = source.first_offset;
    return put_source(store, &source);
}

static bool checkpoint(struct store *store, struct reader *arguments, struct source source)
{
    return expect_id(store, &source, reader_sized(arguments)) &&
           parse_position(store, arguments, &source.mark_index) &&
           parse_position(store, arguments, &source.mark_offset) &&
           ((source.id[0] != '\0' && source.mark_index < store->index) ||
            fail(store, "ERR the replication stream has no such entry")) &&
           put_source(store, &source);
}

static void stop(struct store *store, struct reader *arguments, const struct source *source)
{
    const bool stops =
        source->id[0] != '\0' &&
        (arguments->left == 0 || slice_equal(reader_sized(arguments), slice_of_string(source->id)));
    if (stops) {
        struct item_place place;
        map_select(&store->map, MIGRATION_DATABASE);
        (void)map_locate(&store->map, slice_of_string(source_key), &place);
        map_delete_at(&store->map, &place);
    }
    reply_put_integer(&store->page, stops);
}

static void execute_source(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice action = reader_sized(arguments);
    const size_t count = reader_count_sized(*arguments);
    const struct source source = source_of(&store->map);
    if (slice_is_word(action, "checkpoint") && count == 3) {
        (void)checkpoint(store, arguments, source);
    } else if (slice_is_word(action, "start") && count == 2) {
        (void)start(store, arguments, &source);
    } else if (slice_is_word(action, "takeover") && count == 3) {
        (void)take_over(store, arguments, &source);
    } else if (slice_is_word(action, "stop") && count <= 1) {
        stop(store, arguments, &source);
    } else {
        (void)fail_syntax(store);
    }
}

static const struct command_row rows[] = {
    {.name = "kv.source",
     .number = SOURCE_NUMBER,
     .arity = -2,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.5",
     .complexity = "O(1)",
     .summary = "Starts, checkpoints or stops the stream for Redis replicas (internal)",
     .syntax = "{START {id expected} | TAKEOVER {id replid offset:integer} | CHECKPOINT {id "
               "index:integer offset:integer} | STOP [id]}",
     .execute = ON_SERVER(execute_source)},
};

const struct command_rows source_rows = COMMAND_ROWS(rows);
