#include "tools/undo/later_writes.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/glob.h"
#include "base/memory.h"
#include "base/protobuf.h"
#include "state/etcd/calls.h"
#include "state/etcd/layout.h"
#include "state/etcd/messages.h"

#include <stdlib.h>

enum { REQUEST_DELETE_RANGE = 3 }; /* a field of a Txn's operation */
enum { CONDITION_MODIFIED = 6 };   /* a field of a Txn's condition */

/* ---- the selection ---- */

/* The change stream describes writes, so it is never restored. */
static bool is_selected(const struct key_selection *selection, const struct map *map,
                        unsigned database, struct slice key)
{
    return selection->first_database <= database && database < selection->end_database &&
           slice_has_prefix(key, selection->prefix) &&
           (selection->pattern == NULL || glob_fits(selection->pattern, key)) &&
           !changes_is_stream(map, database, key);
}

const struct item *key_walk_next(struct key_walk *walk)
{
    const struct key_selection *selection = walk->selection;
    walk->database = (unsigned)larger(walk->database, selection->first_database);
    while (walk->database < least(selection->end_database, walk->map->database_count)) {
        const struct items *items = &walk->map->databases[walk->database].items;
        if (walk->has_begun) {
            walk->rank++;
        } else {
            items_seek(items, selection->prefix, &walk->place);
            walk->rank = items_rank(items, selection->prefix);
            walk->has_begun = true;
        }
        const struct item *item = items_next(items, &walk->place, &walk->room);
        if (item == NULL || !slice_has_prefix(item->key, selection->prefix)) {
            walk->database++;
            walk->has_begun = false;
        } else if (is_selected(selection, walk->map, walk->database, item->key)) {
            return item;
        }
    }
    return NULL;
}

/* ---- single keys ---- */

/* Returns the last write to a selected key of the moment, or NULL for any other key. */
static struct key_write *write_of(struct later_writes *later, unsigned database, struct slice key)
{
    const struct map *past = kv_map(later->past);
    struct item room;
    const struct item *item = is_selected(later->selection, past, database, key)
                                  ? map_find_stored(past, database, key, &room)
                                  : NULL;
    if (item == NULL) {
        return NULL;
    }
    const struct items *items = &past->databases[database].items;
    if (later->keys[database] == NULL) {
        later->keys[database] = memory_new(items_count(items), sizeof(struct key_write));
    }
    struct key_write *write = &later->keys[database][items_rank(items, key)];
    if (write->index == 0) {
        write->expires_ms = item_earliest(item);
    }
    return write;
}

static uint64_t last_write(const struct later_writes *later, unsigned database,
                           struct key_write write, uint64_t from)
{
    const bool was_deleted = write.index != 0 && write.index < from && write.expires_ms == 0;
    return database >= DATABASES || was_deleted ? write.index
                                                : larger(write.index, later->flushes[database]);
}

/* Notes a key that the entry has changed. Returns whether that counts as a write. */
static bool note_change(struct later_writes *later, unsigned database, struct slice key)
{
    struct key_write *write = write_of(later, database, key);
    if (write == NULL) {
        return false;
    }
    struct item room;
    const struct item *item = map_find_stored(kv_map(later->kv), database, key, &room);
    /* Every entry also removes a few expired keys. */
    const bool has_expired =
        item == NULL && write->expires_ms != 0 && write->expires_ms <= kv_time_ms(later->kv);
    if (later->is_expiry || has_expired) {
        return false;
    }
    if (later->is_own && item != NULL && write->index != later->entry.index &&
        (database == ETCD_KEYS_DATABASE || item->facts.modify == later->entry.index) &&
        last_write(later, database, *write, 0) > later->mistake_end) {
        buf_put_u8(&later->revived, (uint8_t)database);
        buf_put_sized(&later->revived, key);
        buf_put_u64(&later->revived, item->facts.modify);
    }
    later->entry.deleted += item == NULL && write->index != later->entry.index;
    *write = (struct key_write){later->entry.index, item == NULL ? 0 : item_earliest(item)};
    return true;
}

/* Notes a key that the entry has tried to delete. */
static void note_delete(struct later_writes *later, unsigned database, struct slice key)
{
    struct item room;
    struct key_write *write = write_of(later, database, key);
    if (write != NULL && map_find_stored(kv_map(later->kv), database, key, &room) == NULL) {
        *write = (struct key_write){.index = later->entry.index};
    }
}

static void note_deletes(struct later_writes *later, unsigned database, struct span span)
{
    const struct map *past = kv_map(later->past);
    if (span_is_one_key(span) || database >= past->database_count) {
        note_delete(later, database, span.key);
        return;
    }
    const struct items *items = &past->databases[database].items;
    struct elements_place place;
    struct item room;
    items_seek(items, span.key, &place);
    for (const struct item *item;
         (item = items_next(items, &place, &room)) != NULL &&
         (span_is_endless(span) || slice_compare(item->key, span.range_end) < 0);) {
        note_delete(later, database, item->key);
    }
}

/* ---- undo's own writes ---- */

bool revived_key_next(struct reader *keys, struct revived_key *ret_key)
{
    if (keys->left == 0) {
        return false;
    }
    ret_key->database = reader_u8(keys);
    ret_key->name = reader_sized(keys);
    ret_key->revision = reader_u64(keys);
    return true;
}

static bool is_own_session(const struct later_writes *later, uint64_t session)
{
    for (size_t at = 0; at < later->own_sessions.size; at += sizeof session) {
        if (get_u64(later->own_sessions.data + at) == session) {
            return true;
        }
    }
    return false;
}

void later_writes_own_session(struct later_writes *later, uint64_t session)
{
    if (later->mistake_end != 0 && session != 0 && !is_own_session(later, session)) {
        buf_put_u64(&later->own_sessions, session);
    }
}

static bool has_own_session(const struct later_writes *later, const struct entry *entry)
{
    struct command command;
    return later->own_sessions.size > 0 &&
           command_decode(entry_command(entry->kind, entry->payload), &command) == 0 &&
           is_own_session(later, command.session);
}

/* ---- what an entry asks for ---- */

static void add_delete(struct later_writes *later, unsigned database, struct slice key,
                       struct slice range_end)
{
    buf_put_u8(&later->deletes, (uint8_t)database);
    buf_put_sized(&later->deletes, key);
    buf_put_sized(&later->deletes, range_end);
}

static void add_etcd_delete(struct later_writes *later, struct slice request)
{
    const struct span span = delete_request_of(request).span;
    add_delete(later, ETCD_KEYS_DATABASE, span.key, span.range_end);
}

/* The log does not say which branch of a Txn with conditions was taken. */
static void add_etcd_call(struct later_writes *later, const struct command *call)
{
    const struct slice request = internal_call_of(call).request;
    const bool is_txn = call->number == ETCD_CALL_TXN || call->number == ETCD_CALL_TXN_WITHOUT_PUTS;
    later->is_expiry =
        call->number == ETCD_CALL_END_LEASES && key_selection_is_etcd(later->selection);
    if (call->number == ETCD_CALL_DELETE_RANGE) {
        add_etcd_delete(later, request);
    } else if (is_txn && protobuf_bytes(request, TXN_COMPARE).size == 0) {
        struct reader fields = reader_of(request);
        for (struct slice operation; next_repeated(&fields, TXN_SUCCESS, &operation);) {
            add_etcd_delete(later, protobuf_bytes(operation, REQUEST_DELETE_RANGE));
        }
    } else if (is_txn && later->mistake_end != 0) {
        const struct slice condition = protobuf_bytes(request, TXN_COMPARE);
        later->is_own = protobuf_number(condition, CONDITION_MODIFIED) == OWN_TXN_MARK;
    }
}

static bool on_write(struct logged_writes *logged, const struct logged_write *write)
{
    struct later_writes *later = CONTAINER_OF(logged, struct later_writes, logged);
    const struct command *command = write->command;
    if (command->operation == OPERATION_CLEAR) {
        later->flushed |= command->database == ALL_DATABASES ? UINT32_MAX : 1U << command->database;
    } else if (command->operation == OPERATION_DELETE) {
        add_delete(later, command->database, command->key, slice_of(NULL, 0));
    } else if (command_is_internal(command)) {
        add_etcd_call(later, command);
    }
    return true;
}

/* ---- what an entry has done ---- */

/* These two return whether the entry has changed selected keys. */
static bool note_etcd_changes(struct later_writes *later)
{
    const struct map *map = kv_map(later->kv);
    bool has_changed = false;
    if (etcd_revision(map) > later->etcd_revision) {
        struct elements_place place;
        change_seek(map, later->etcd_revision + 1, 0, &place);
        for (struct change change; change_next(map, &place, &change);) {
            has_changed = note_change(later, ETCD_KEYS_DATABASE, change.key) || has_changed;
        }
    }
    later->etcd_revision = etcd_revision(map);
    return has_changed;
}

static bool note_redis_changes(struct later_writes *later)
{
    struct reader written = reader_of(kv_take_written(later->kv, WRITES_FOR_COPIES));
    bool has_changed = false;
    bool has_replaced = false;
    while (written.left > 0) {
        const unsigned database = reader_u8(&written);
        const struct slice key = reader_sized(&written);
        has_replaced = has_replaced || database == WRITTEN_ALL;
        has_changed = note_change(later, database, key) || has_changed;
    }
    for (unsigned i = 0; i < DATABASES; i++) {
        const uint64_t digest = map_items_digest(kv_map(later->kv), i);
        /* Only the digests tell which databases a SWAPDB has replaced. */
        const bool is_replaced = later->flushed != 0 ? (later->flushed >> i & 1) != 0
                                                     : has_replaced && digest != later->digests[i];
        later->digests[i] = digest;
        if (is_replaced && (later->used_databases >> i & 1) != 0) {
            later->flushes[i] = later->entry.index;
            later->entry.deleted = UINT64_MAX;
            has_changed = true;
        }
    }
    return has_changed;
}

struct describing {
    struct logged_writes logged;
    struct buf text;
    bool deletes;
};

static bool on_described(struct logged_writes *logged, const struct logged_write *write)
{
    struct describing *describing = CONTAINER_OF(logged, struct describing, logged);
    describing->deletes = logged_write_deletes(write);
    if (describing->deletes || describing->text.size == 0) {
        buf_clear(&describing->text);
        logged_write_describe(write, &describing->text);
    }
    return !describing->deletes;
}

static void describe(struct notable_write *write, const struct entry *entry)
{
    struct describing describing = {.logged.on_write = on_described};
    struct command command;
    if (command_decode(entry_command(entry->kind, entry->payload), &command) == 0 &&
        command.operation == OPERATION_JOIN) {
        buf_print(&describing.text, "a large request");
    } else {
        logged_writes_add(&describing.logged, entry);
    }
    text_copy(write->text, sizeof write->text, buf_slice(&describing.text));
    logged_writes_done(&describing.logged);
    buf_done(&describing.text);
}

static bool is_purge(const struct entry *entry)
{
    const struct slice command = entry_command(entry->kind, entry->payload);
    return command.size == 0 || operation_is_purge(command.data[0]);
}

void later_writes_add(struct later_writes *later, const struct entry *entry, bool is_void)
{
    later->is_expiry = is_void || is_purge(entry);
    later->is_own = has_own_session(later, entry);
    if (!is_void) {
        logged_writes_add(&later->logged, entry);
    }
    if (kv_is_in_series(later->kv)) {
        return; /* Its last entry executes all commands. */
    }
    later->entry = (struct notable_write){.index = entry->index, .time_ms = entry->time_ms};
    const bool has_changed = key_selection_is_etcd(later->selection) ? note_etcd_changes(later)
                                                                     : note_redis_changes(later);
    for (struct reader deletes = reader_of(buf_slice(&later->deletes)); deletes.left > 0;) {
        const unsigned database = reader_u8(&deletes);
        const struct slice key = reader_sized(&deletes);
        note_deletes(later, database, (struct span){key, reader_sized(&deletes)});
    }
    buf_clear(&later->deletes);
    later->flushed = 0;
    later->earliest = has_changed && later->earliest == 0 ? entry->index : later->earliest;
    if (has_changed && entry->index >= later->from &&
        (later->first.index == 0 || later->entry.deleted > later->largest.deleted)) {
        describe(&later->entry, entry);
        later->largest = later->entry;
        later->first = later->first.index == 0 ? later->entry : later->first;
    }
}

uint64_t later_writes_last(const struct later_writes *later, const struct key_walk *walk,
                           uint64_t from)
{
    const struct key_write *writes = later->keys[walk->database];
    const struct key_write none = {0};
    return last_write(later, walk->database, writes == NULL ? none : writes[walk->rank], from);
}

void later_writes_init(struct later_writes *later, struct kv *kv,
                       const struct key_selection *selection, uint64_t from)
{
    *later = (struct later_writes){.selection = selection,
                                   .past = kv_fork(kv),
                                   .kv = kv,
                                   .from = from,
                                   .etcd_revision = etcd_revision(kv_map(kv)),
                                   .logged.on_write = on_write};
    for (unsigned i = selection->first_database; i < least(selection->end_database, DATABASES);
         i++) {
        struct key_walk walk = {.selection = selection, .map = kv_map(kv), .database = i};
        later->used_databases |= key_walk_next(&walk) != NULL ? 1U << walk.database : 0;
        later->digests[i] = map_items_digest(kv_map(kv), i);
    }
    kv_note_written(kv, WRITES_FOR_COPIES, !key_selection_is_etcd(selection));
}

void later_writes_done(struct later_writes *later)
{
    for (size_t i = 0; i < STORED_DATABASES; i++) {
        free(later->keys[i]);
    }
    logged_writes_done(&later->logged);
    buf_done(&later->deletes);
    buf_done(&later->own_sessions);
    buf_done(&later->revived);
    kv_free(later->past);
}
