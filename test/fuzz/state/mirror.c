/*
 * The mirror stands for a Redis replica: it executes the effects of each entry, and must then have
 * the leader's keys. Like a replica, it sees expired keys and purges nothing. Function libraries
 * need Lua, so test/tools/migrate/test_effects.py covers them. test_indexes.py beside it covers
 * search indexes.
 */
#include "state.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/reply_value.h"
#include "store/feature.h"
#include "store/values/string_value.h"
#include "types/dump/dump.h"
#include "types/dump/needs.h"
#include "types/effects/effects.h"
#include "types/effects/emitter.h"
#include "types/json/printer.h"
#include "types/stream/stream_groups.h"
#include "wire/peer_frames/peer.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- executing effects ---- */

struct replay {
    struct run *run;
    int64_t database; /* -1 before SELECT */
    bool is_in_transaction;
    uint32_t needs; /* of the effects */
};

/* Reads "*5\r\n" or "$5\r\n". */
static size_t read_header(struct reader *effects, char kind)
{
    uint64_t size = 0;
    CHECK(reader_u8(effects) == kind);
    const uint8_t *end = memchr(effects->at, '\r', effects->left);
    CHECK(end != NULL);
    CHECK(number_parse_digits(reader_bytes(effects, (size_t)(end - effects->at)), &size));
    CHECK(slice_equal(reader_bytes(effects, 2), slice_of_string("\r\n")));
    return size;
}

static void execute_all(struct store *store, struct slice commands)
{
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct command command; command_next(&iterator, &command);) {
        struct reply reply = {0};
        store->room = UINT32_MAX;
        store->work = (struct work_budget){0};
        if (operation_is_write(command.operation)) {
            executor_run(store, &command, &reply);
        }
        /* A former change stream is deleted before it is sent, although the mirror lacks it. */
        CHECK(reply.status == 0 ||
              (reply.status == KV_ERR_NOT_FOUND && command.operation == OPERATION_DELETE));
        CHECK(command.operation != OPERATION_CALL || reply.data.data[0] != VALUE_ERROR);
    }
}

static void execute(const struct replay *replay, const struct slice *arguments, size_t count)
{
    struct store *store = kv_store(replay->run->mirror);
    const struct command_row *row = slice_is_word(arguments[0], "xgroup")
                                        ? command_row_of(arguments[0], arguments[1])
                                        : command_row_named(arguments[0]);
    CHECK(row != NULL && command_row_fits_arity(row, count));
    /* An unknown command would make Redis 7.0 discard the transaction. */
    const bool is_for_producers = slice_is_one_of(arguments[0], "xcfgset xidmprecord");
    CHECK(strcmp(row->name, "hpexpireat") == 0 ? !replay->is_in_transaction
          : is_for_producers                   ? (replay->needs & NEED_PRODUCERS) != 0
                                               : strcmp(row->since, "7.0.0") <= 0);
    CHECK(replay->database >= 0 || strcmp(row->name, "flushall") == 0 ||
          strcmp(row->name, "swapdb") == 0);
    const struct translation_context context = {
        .level = LEVEL_NEWEST,
        .database = replay->database < 0 ? 0 : (uint8_t)replay->database,
        .map = &store->map,
    };
    struct buf commands = {0};
    struct buf notes = {0};
    struct translation translation = {.row = row,
                                      .arguments = arguments,
                                      .count = count,
                                      .context = &context,
                                      .commands = &commands,
                                      .notes = &notes};
    if (!command_translate(&translation)) {
        CHECK(strcmp(row->name, "restore") == 0); /* It rejects very long names of groups. */
        replay->run->is_mirror_off = true;
        buf_clear(&commands);
    }
    execute_all(store, buf_slice(&commands));
    buf_done(&translation.error);
    buf_done(&commands);
    buf_done(&notes);
}

/* Unlike Redis, kvapp's RESTORE corrects counters that contradict the stream's entries. */
static bool is_restored(const struct replay *replay, struct slice key, struct slice payload)
{
    struct item item;
    struct buf dump = {0};
    CHECK(map_find_stored(kv_map(replay->run->mirror), (unsigned)replay->database, key, &item) !=
          NULL);
    buf_put_u8(&dump, payload.data[0]);
    dump_value(&item, 0, dump_type(&item, 0), &dump);
    const bool is_equal = slice_has_prefix(payload, buf_slice(&dump));
    buf_done(&dump);
    return is_equal;
}

static void replay_command(struct replay *replay, struct reader *effects)
{
    const size_t count = read_header(effects, '*');
    struct slice *arguments = memory_new(count, sizeof *arguments);
    for (size_t i = 0; i < count; i++) {
        arguments[i] = reader_bytes(effects, read_header(effects, '$'));
        CHECK(slice_equal(reader_bytes(effects, 2), slice_of_string("\r\n")));
    }
    if (replay->run->traces) {
        printf("#   effect ");
        trace_request(arguments, count, (uint8_t)replay->database);
    }
    if (slice_is_word(arguments[0], "select")) {
        CHECK(number_parse(arguments[1], &replay->database));
    } else if (slice_is_word(arguments[0], "multi") || slice_is_word(arguments[0], "exec")) {
        CHECK(replay->is_in_transaction == slice_is_word(arguments[0], "exec"));
        replay->is_in_transaction = !replay->is_in_transaction;
    } else if (!slice_is_one_of(arguments[0], "function ping") && !replay->run->is_mirror_off) {
        execute(replay, arguments, count);
    }
    if (slice_is_word(arguments[0], "restore") && !replay->run->is_mirror_off) {
        replay->run->is_mirror_off = !is_restored(replay, arguments[1], arguments[3]);
    }
    free(arguments);
}

/* ---- comparing keys ---- */

static void describe_entries(const struct stream *stream, struct buf *out)
{
    struct stream_walk walk;
    struct stream_entry entry;
    struct buf large = {0};
    stream_walk_begin(stream, STREAM_ID_ZERO, false, &walk);
    while (stream_walk_next(&walk, &entry)) {
        buf_append(out, &entry.id, sizeof entry.id);
        for (uint64_t i = 0; i < entry.field_count; i++) {
            struct slice name;
            struct slice value;
            if (!stream_entry_field(&entry, &name, &value)) {
                value = element_value_flatten(stream_entry_large_value(stream, &entry), &large);
            }
            buf_put_sized(out, name);
            buf_put_sized(out, value);
        }
    }
    buf_done(&large);
}

static void describe_group(const struct stream *stream, const struct stream_group *group,
                           struct buf *out)
{
    struct slice name;
    struct stream_consumer consumer;
    struct stream_pending pending;
    buf_append(out, &group->last, sizeof group->last);
    for (struct record_range consumers = consumers_of(stream, group);
         next_consumer(&consumers, &name, &consumer);) {
        buf_put_sized(out, name);
        for (struct record_range owned = pending_of(stream, group, consumer.number, STREAM_ID_ZERO);
             next_pending(stream, group, &owned, &pending);) {
            buf_append(out, &pending.id, sizeof pending.id);
            buf_put_u64(out, pending.delivered_ms);
            buf_put_u64(out, pending.deliveries);
        }
    }
}

/* Leaves out what stream_effects.c allows to differ, and how entries are packed. */
static void describe_stream(const struct item *item, struct buf *out)
{
    const struct collection collection = collection_of_item(item, 0);
    const struct stream stream = stream_of(&collection);
    const struct stream_id max_deleted =
        stream_id_is_zero(stream.max_deleted) ? (struct stream_id){0, 1} : stream.max_deleted;
    struct slice name;
    struct stream_group group;
    buf_append(out, &stream.last, sizeof stream.last);
    buf_append(out, &max_deleted, sizeof max_deleted);
    buf_put_u64(out, stream.added);
    describe_entries(&stream, out);
    for (struct record_range groups = groups_of(&stream); next_group(&groups, &name, &group);) {
        buf_put_sized(out, name);
        buf_put_u64(out, (uint64_t)group.entries_read);
        describe_group(&stream, &group, out);
    }
}

static void describe_fields(const struct item *item, struct buf *out)
{
    const struct collection hash = collection_of_item(item, 0);
    struct elements_place place;
    struct element field;
    struct buf large = {0};
    for (elements_seek(&hash.elements, 0, &place); elements_next(&hash.elements, &place, &field);) {
        buf_put_sized(out, field.key);
        buf_put_sized(out, element_value_flatten(field_value(&field), &large));
        buf_put_u64(out, least(field.expires_ms, FIELD_EXPIRY_SENT_MAX));
    }
    buf_done(&large);
}

/* A document that was sent whole has another layout than one that has grown. */
static void describe_document(const struct item *item, struct buf *out)
{
    struct document document = {.collection = collection_of_item(item, 0)};
    CHECK(print_json(&document, document_root(&document), SIZE_MAX, out));
}

static void describe_database(const struct map *map, unsigned number, struct buf *out)
{
    if (number >= map->database_count) {
        return;
    }
    const struct items *items = &map->databases[number].items;
    struct elements_place place;
    struct item item;
    for (items_seek(items, slice_of(NULL, 0), &place); items_next(items, &place, &item) != NULL;) {
        if ((item.type & ITEM_TYPE) == TYPE_STREAM && changes_is_stream(map, number, item.key)) {
            continue; /* The change stream is not replicated. */
        }
        buf_put_u8(out, (uint8_t)number);
        buf_put_sized(out, item.key);
        buf_put_u8(out, item.type & ITEM_TYPE);
        buf_put_u64(out, item.facts.expires_ms);
        if (item.type == TYPE_STRING) {
            buf_put_sized(out, item.value);
        } else if ((item.type & ITEM_TYPE) == TYPE_STREAM) {
            describe_stream(&item, out);
        } else if ((item.type & ITEM_TYPE) == TYPE_JSON) {
            describe_document(&item, out);
        } else if (item.fields_ms != 0) {
            describe_fields(&item, out);
        } else {
            buf_put_u64(out, collection_digest(item.type, item.value));
        }
    }
}

static void check_same_keys(const struct run *run)
{
    struct buf wanted = {0};
    struct buf found = {0};
    for (unsigned i = 0; i < DATABASES; i++) {
        describe_database(kv_map(run->leader), i, &wanted);
        describe_database(kv_map(run->mirror), i, &found);
    }
    if (!slice_equal(buf_slice(&wanted), buf_slice(&found))) {
        const size_t at = common_prefix_size(buf_slice(&wanted), buf_slice(&found));
        const size_t from = minus(at, 24);
        const struct slice parts[] = {slice_of(wanted.data + from, wanted.size - from),
                                      slice_of(found.data + from, found.size - from)};
        printf("# the descriptions of the leader and the mirror differ:\n");
        trace_request(&parts[0], 1, 0);
        trace_request(&parts[1], 1, 0);
    }
    CHECK(slice_equal(buf_slice(&wanted), buf_slice(&found)));
    buf_done(&wanted);
    buf_done(&found);
}

/* ---- entries ---- */

enum { LOW_LIMIT = 300 };

static bool has_low_limit(uint64_t index)
{
    return index % 4 == 1;
}

/* The follower often has no effects, so equal digests show that effects change nothing. */
void mirror_before_entry(struct run *run, uint64_t index)
{
    kv_note_effects(run->leader, true);
    kv_note_effects(run->follower, index % 4 != 0);
    if (index % 4 != 0) {
        features_effects()->set_limit(kv_store(run->follower)->effects,
                                      has_low_limit(index) ? LOW_LIMIT : EFFECTS_LIMIT_DEFAULT);
    }
}

void mirror_after_entry(struct run *run, bool has_changed)
{
    const struct slice effects = effects_bytes(kv_store(run->leader)->effects);
    const struct effects *second = kv_store(run->follower)->effects;
    if (effects_are_lost(second)) {
        CHECK(has_low_limit(kv_applied_index(run->leader)) && effects_bytes(second).size == 0);
        run_reached(run, EVENT_EFFECTS_LOST);
    } else if (second != NULL) {
        CHECK(slice_equal(effects, effects_bytes(second)));
    }
    struct map *map = &kv_store(run->mirror)->map;
    map->revision++;
    map->time_ms = run->time_ms;
    map->keeps_expired = true;
    struct replay replay = {
        .run = run, .database = -1, .needs = effects_needs(kv_store(run->leader)->effects)};
    for (struct reader rest = reader_of(effects); rest.left > 0;) {
        replay_command(&replay, &rest);
    }
    CHECK(!replay.is_in_transaction);
    if ((has_changed || effects.size > 0) && !run->is_mirror_off) {
        check_same_keys(run);
    }
}
