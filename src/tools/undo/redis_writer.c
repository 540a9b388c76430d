/*
 * Each key is dumped with the export code and written with the import code, on condition that it
 * still has the planned revision and no new tombstone. If the application changed the key first,
 * the next attempt is a patch (patch.h).
 */
#include "tools/undo/writers.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "search/state/definitions/catalog.h"
#include "search/state/definitions/synonyms.h"
#include "store/commands/call.h"
#include "tools/import_export/import_keys.h"
#include "tools/indexes/index_commands.h"
#include "tools/undo/patch.h"
#include "types/dump/dump.h"
#include "types/dump/index_record.h"
#include "types/dump/synonym_tree.h"

#include <stdlib.h>

enum {
    DELETES_SIZE_MAX = 64 * 1024, /* of one batch */
    LAST_REPLIES_MS = 10000,      /* after Ctrl-C or an error */
    WAIT_MS = 100,
};

struct redis_writer {
    struct key_writer *base;
    struct import_keys keys;
    struct buf bytes;
    struct buf deletes; /* conditional ones, which are not sent yet */
};

/* The client opens a new session if the cluster has lost the old one. */
static void note_session(struct import_keys *keys)
{
    struct redis_writer *writer = CONTAINER_OF(keys, struct redis_writer, keys);
    tracker_own_session(writer->base->plan->tracker, keys->client->session.id);
}

/* ---- whole values ---- */

static void on_left_out(struct import_keys *keys, enum import_result result,
                        const struct rdb_key *key, const char *detail)
{
    struct key_writer *base = CONTAINER_OF(keys, struct redis_writer, keys)->base;
    const enum send_result sent = result == IMPORT_EXISTS || result == IMPORT_FAILED ? SEND_RACED
                                  : result == IMPORT_EXPIRED                         ? SEND_EXPIRED
                                                                                     : SEND_REFUSED;
    if (sent == SEND_REFUSED) {
        text_copy(base->refusal, sizeof base->refusal, slice_of_string(detail));
    }
    plan_note_send(base->plan, (struct key_name){key->database, key->name}, sent);
}

static bool check_import(struct redis_writer *writer)
{
    struct key_writer *base = writer->base;
    note_session(&writer->keys);
    if (writer->keys.has_failed && base->error[0] == '\0') {
        text_copy(base->error, sizeof base->error, slice_of_string(writer->keys.error));
    }
    return !writer->keys.has_failed;
}

static bool write_value(struct redis_writer *writer, const struct planned_key *planned)
{
    const struct plan *plan = writer->base->plan;
    const struct item *item = planned->intended;
    const enum rdb_type type = dump_type(item, plan->now_ms);
    buf_clear(&writer->bytes);
    if (item_is_string(item)) {
        /* dump_value would compress it, only for the import to decompress it again. */
        const struct string_value string = string_value_of(item);
        dump_large_string(&string, &writer->bytes);
    } else {
        dump_value(item, plan->now_ms, type, &writer->bytes);
    }
    struct rdb_input input = {0};
    rdb_input_begin(&input, buf_slice(&writer->bytes), NULL);
    input.packed_max = UINT64_MAX;
    const struct rdb_key key = {.database = planned->key.database,
                                .name = planned->key.name,
                                .expires_ms = item->facts.expires_ms,
                                .type = (uint8_t)type,
                                .kind = rdb_open_value(&input, (uint8_t)type)};
    struct import_keys *keys = &writer->keys;
    keys->now_ms = plan->now_ms;
    keys->expected_revision =
        plan->replaces || planned->present == NULL ? 0 : planned->present->facts.modify;
    keys->seen_revision = plan_seen_revision(plan);
    kvapp_client_interrupt_when(keys->client, import_gives_up, keys);
    if (!import_key(keys, &input, &key)) {
        (void)import_fail(keys, "a value cannot be copied: %s", input.error);
    }
    return check_import(writer);
}

/* The log tells which of them have succeeded. */
static bool send_deletes(struct redis_writer *writer)
{
    const struct command batch = command_batch(buf_slice(&writer->deletes), true);
    struct kvapp_reply reply;
    const int status =
        writer->deletes.size == 0 ? 0 : client_call(writer->base->client, &batch, NULL, &reply);
    note_session(&writer->keys);
    buf_clear(&writer->deletes);
    return status == 0 || key_writer_fail(writer->base, status);
}

/* A write that is abandoned could be applied after the last look at the log. */
bool redis_writer_flush(struct redis_writer *writer)
{
    struct import_keys *keys = &writer->keys;
    if (keys->in_flight + keys->window.count + keys->retries.count > 0) {
        (void)import_finish(keys);
    }
    const uint64_t until_ns = clock_now_ns() + LAST_REPLIES_MS * 1000000ULL;
    kvapp_client_interrupt_when(keys->client, NULL, NULL);
    while (keys->in_flight > 0 && clock_now_ns() < until_ns) {
        (void)kvapp_client_run(keys->client, WAIT_MS);
    }
    (void)import_flush(keys); /* reports the keys of batches that have failed meanwhile */
    const bool is_imported = check_import(writer);
    return send_deletes(writer) && is_imported;
}

/* ---- single commands ---- */

static bool refuse(struct key_writer *base, struct key_name key, struct slice reason)
{
    text_copy(base->refusal, sizeof base->refusal, reason);
    plan_note_send(base->plan, key, SEND_REFUSED);
    return true;
}

static bool send_command(struct redis_writer *writer, struct key_name key,
                         const struct command *command)
{
    struct key_writer *base = writer->base;
    struct kvapp_reply reply = {0};
    struct reply_value value;
    const int status = client_call(base->client, command, NULL, &reply);
    note_session(&writer->keys);
    struct reader result = reader_of(slice_of(reply.data, reply.size));
    if (status == 0 && command->operation == OPERATION_CALL && reply_value_next(&result, &value) &&
        value.kind == VALUE_ERROR) {
        return refuse(base, key, value.bytes);
    }
    if (status != 0) {
        plan_note_send(base->plan, key, SEND_RACED);
    }
    return status == 0 || status == KV_ERR_CONDITION || key_writer_fail(base, status);
}

struct patch_sender {
    struct redis_writer *writer;
    struct key_name key;
};

static bool send_batch(void *context, const struct command *batch)
{
    const struct patch_sender *sender = context;
    return send_command(sender->writer, sender->key, batch);
}

/* Splits stored rules into the arguments of ACL SETUSER. A selector is one argument. */
static void put_rules(struct slice rules, struct buf *out)
{
    for (size_t begin = 0, end = 0; begin < rules.size; begin = end + 1) {
        const bool is_selector = rules.data[begin] == '(';
        end = begin;
        while (end < rules.size &&
               (rules.data[end] != ' ' || (is_selector && rules.data[end - 1] != ')'))) {
            end++;
        }
        buf_put_sized(out, slice_of(rules.data + begin, end - begin));
    }
}

/* The log has a library as its name and its record (scripts/state/functions.h). */
static bool write_user_or_library(struct redis_writer *writer, const struct planned_key *key)
{
    static const char *const rows[2][2] = {{"function|load", "function|delete"},
                                           {"acl|setuser", "acl|deluser"}};
    const bool is_user = key->key.database == USERS_DATABASE;
    const char *row = rows[is_user][key->intended == NULL];
    struct buf *out = &writer->bytes;
    buf_clear(out);
    buf_put_sized(out, slice_of_string(strchr(row, '|') + 1));
    if (is_user || key->intended == NULL) {
        buf_put_sized(out, key->key.name);
    }
    if (key->present != NULL && key->intended != NULL) {
        buf_put_sized(out, slice_of_string(is_user ? "reset" : "replace"));
    }
    if (is_user && key->intended != NULL) {
        put_rules(key->intended->value, out);
    } else if (key->intended != NULL) {
        const size_t size = sizeof(uint32_t) + key->key.name.size + key->intended->value.size;
        buf_put_u32(out, (uint32_t)size);
        buf_put_sized(out, key->key.name);
        buf_append_slice(out, key->intended->value);
    }
    const struct command call =
        command_call(command_row_named(slice_of_string(row)), 0, buf_slice(out));
    return send_command(writer, key->key, &call);
}

/* An index is replaced by dropping it, so its present aliases and synonyms must be added again. */
static void list_index_commands(const struct plan *plan, const struct planned_key *key,
                                struct buf *list)
{
    const enum catalog_kind kind = (enum catalog_kind)key->key.name.data[0];
    const struct slice name = catalog_name_of(key->key.name);
    if (key->present != NULL && (kind == CATALOG_INDEX || key->intended == NULL)) {
        index_list_add_removal(list, kind, name);
    }
    if (key->intended == NULL) {
        return;
    }
    struct buf record = {0};
    struct buf room = {0};
    index_record_put(&record, key->key.name, 0, index_item_value(key->intended, &room));
    buf_done(&room);
    CHECK(index_list_add_record(list, buf_slice(&record), false));
    buf_done(&record);
    if (kind != CATALOG_INDEX) {
        return;
    }
    const struct slice synonyms = catalog_synonyms(plan->present, name, &room);
    if (synonyms.size > 0) {
        struct buf pairs = {0};
        synonym_list_put_pairs(synonyms, &pairs);
        index_list_add_synonyms(list, name, buf_slice(&pairs));
        buf_done(&pairs);
    }
    buf_done(&room);
    for (struct catalog_entry alias = {0}; catalog_next_of(plan->present, CATALOG_ALIAS, &alias);) {
        if (slice_equal(alias.definition, name)) {
            index_list_add_alias(list, alias.name, name);
        }
    }
}

static bool write_index(struct redis_writer *writer, const struct planned_key *key)
{
    struct buf calls = {0};
    struct command call = {0};
    size_t count = 0;
    buf_clear(&writer->bytes);
    list_index_commands(writer->base->plan, key, &writer->bytes);
    for (struct reader list = reader_of(buf_slice(&writer->bytes)); list.left > 0; count++) {
        struct reader words = reader_of(reader_sized(&list));
        const struct command_row *row = command_row_named(reader_sized(&words));
        call = command_call(row, 0, slice_of(words.at, words.left));
        call.number = call_number(row, words, 0);
        command_encode_into_batch(&call, &calls);
    }
    /* A single call is sent alone, because only then does a refusal have its reason. */
    const struct command batch = command_batch(buf_slice(&calls), true);
    const bool is_sent = send_command(writer, key->key, count == 1 ? &call : &batch);
    buf_done(&calls);
    return is_sent;
}

/* Attempts alternate, since a patch leaves out large elements. Import refuses to work after an
 * error or Ctrl-C. */
static bool wants_patch(const struct redis_writer *writer, const struct planned_key *key)
{
    return (key->note.attempts % 2 == 1 ||
            (key->note.has_own && (writer->keys.has_failed || interrupt_pending()))) &&
           patch_is_possible(key->intended, key->present);
}

bool redis_writer_add(struct redis_writer *writer, const struct planned_key *key)
{
    const struct plan *plan = writer->base->plan;
    plan_note_attempt(plan, key);
    if (key->key.database == INDEXES_DATABASE) {
        return write_index(writer, key);
    }
    if (key->key.database >= DATABASES) {
        return write_user_or_library(writer, key);
    }
    if (key->intended == NULL) {
        const struct command remove = {.operation = OPERATION_DELETE,
                                       .database = (uint8_t)key->key.database,
                                       .key = key->key.name,
                                       .has_expected = true,
                                       .expected_revision = key->present->facts.modify};
        command_encode_into_batch(&remove, &writer->deletes);
        return writer->deletes.size < DELETES_SIZE_MAX || send_deletes(writer);
    }
    if (!wants_patch(writer, key)) {
        return write_value(writer, key);
    }
    struct patch_sender sender = {writer, key->key};
    return patch_send(&(struct patch){.key = key->key,
                                      .note = &key->note,
                                      .intended = key->intended,
                                      .present = key->present,
                                      .time_ms = plan->present->time_ms,
                                      .send = send_batch,
                                      .context = &sender,
                                      .seen_revision = plan_seen_revision(plan)});
}

struct redis_writer *redis_writer_new(struct key_writer *base)
{
    struct redis_writer *writer = memory_new(1, sizeof *writer);
    writer->base = base;
    writer->keys = (struct import_keys){.client = base->client,
                                        .replaces = base->plan->replaces,
                                        .is_sorted = true,
                                        .timeout_ms = base->timeout_ms,
                                        .left_out = on_left_out,
                                        .waiting = note_session};
    return writer;
}

void redis_writer_free(struct redis_writer *writer)
{
    import_keys_done(&writer->keys);
    buf_done(&writer->bytes);
    buf_done(&writer->deletes);
    free(writer);
}
