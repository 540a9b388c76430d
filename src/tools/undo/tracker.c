#include "tools/undo/tracker.h"

#include "base/amounts.h"
#include "base/protobuf.h"
#include "etcd/state/calls.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/layout.h"
#include "etcd/state/versions.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/executor/executor.h"
#include "tools/undo/etcd_operations.h"
#include "tools/undo/merge.h"
#include "tools/undo/patch.h"
#include "tools/undo/selection.h"

#include <ctype.h>

enum { KEYS_PER_PROGRESS = 4096 };

static struct map *intended_map(struct tracker *tracker)
{
    return &tracker->keys.intended->map;
}

static const struct item *find(struct tracker *tracker, const struct map *map, struct key_name key,
                               struct item *room)
{
    return key_value_find(map, key, intended_map(tracker)->time_ms, room);
}

static void find_change(struct tracker *tracker, const struct map *before, struct key_name key,
                        struct key_change *ret_change)
{
    ret_change->key = key;
    ret_change->before = find(tracker, before, key, &ret_change->rooms[0]);
    ret_change->after = find(tracker, tracker->after, key, &ret_change->rooms[1]);
}

static bool is_real_change(struct tracker *tracker, const struct key_change *change)
{
    if (++tracker->visited % KEYS_PER_PROGRESS == 0 && tracker->on_progress != NULL) {
        tracker->on_progress(tracker);
    }
    return key_value_has_changed(change->before, change->after);
}

static bool has_changed(struct tracker *tracker, const struct map *before, struct key_name key)
{
    struct key_change change;
    find_change(tracker, before, key, &change);
    return is_real_change(tracker, &change);
}

static struct changed_keys changes_since(const struct tracker *tracker, const struct map *before)
{
    return (struct changed_keys){
        .before = before, .after = tracker->after, .databases = tracker->mistake->databases};
}

/* Makes `after` the present state. */
static void look_at(struct tracker *tracker, const struct map *after, uint64_t time_ms)
{
    struct map *intended = intended_map(tracker);
    tracker->after = after;
    tracker->generation++;
    intended->time_ms = time_ms;
    intended->revision = larger(after->revision, 1);
}

bool tracker_is_restored(const struct tracker *tracker, const struct item *intended,
                         const struct item *present, uint64_t time_ms)
{
    /* An earlier run has shifted the TTLs to another time. */
    const bool is_shifted =
        tracker->shift_to_ms != 0 && (tracker->role == ROLE_OWN || tracker->role == ROLE_LATER);
    const uint64_t intended_ms = intended->facts.expires_ms;
    const uint64_t present_ms = present->facts.expires_ms;
    return (intended_ms == present_ms || (is_shifted && intended_ms != 0 && present_ms != 0)) &&
           key_values_are_equal(intended, present, time_ms, !is_shifted);
}

/* `present` may be NULL. */
static void set_restored(struct key_note *note, const struct item *present)
{
    note->state = KEY_RESTORED;
    note->restored_revision =
        present != NULL && !key_note_was_sent(note) ? present->facts.modify : 0;
}

/* ---- leases ---- */

/* Follows the lease of an etcd key that the mistake has changed. */

/* Notes the TTL of the item's lease, and whether that lease has ended between the two states. */
static void key_lease_note(struct key_note *note, const struct item *item, const struct map *before,
                           const struct map *after)
{
    const int64_t id = etcd_version_of(item).lease;
    struct etcd_lease lease;
    const bool has_lease = id != 0 && etcd_lease_find(before, id, &lease);
    note->lease_ttl = has_lease ? lease.ttl : 0;
    note->is_revoked = has_lease && after->database_count > 0 &&
                       (!etcd_lease_find(after, id, &lease) || etcd_lease_is_ending(&lease));
}

/* Gives the intended value in `map` the lease that the key has in `after`. */
static void key_lease_adopt(struct key_note *note, struct key_name key, struct map *map,
                            const struct map *after)
{
    struct item rooms[2];
    const struct item *intended = key_value_find(map, key, map->time_ms, &rooms[0]);
    const struct item *present = key_value_find(after, key, map->time_ms, &rooms[1]);
    if (intended == NULL || present == NULL) {
        return;
    }
    struct buf value = {0};
    protobuf_put_varint(&value, (uint64_t)etcd_version_of(present).lease);
    buf_append_slice(&value, etcd_version_of(intended).value);
    const struct item item = {.value = buf_slice(&value), .facts = intended->facts};
    key_value_store(map, key, &item, 0);
    buf_done(&value);
    key_lease_note(note, present, after, after);
}

/* ---- writes of the mistake, and of undo ---- */

/* Returns by how much the TTLs of a key that is opened now are extended. */
static uint64_t ttl_shift_ms(struct tracker *tracker)
{
    return tracker->role == ROLE_OWN ? 0
                                     : minus(tracker->shift_to_ms, intended_map(tracker)->time_ms);
}

static void open_key(struct tracker *tracker, const struct map *before,
                     const struct key_change *change, struct key_note *note)
{
    struct map *intended = intended_map(tracker);
    const bool is_own = tracker->role == ROLE_OWN;
    const struct key_name key = change->key;
    const struct item *item = change->before;
    *note = (struct key_note){.first = note->first,
                              .last = note->last,
                              .list = note->list,
                              .result = note->result,
                              .attempts = note->attempts,
                              .had_value = is_own || item != NULL};
    if (item == NULL) {
        key_value_remove(intended, key);
        return;
    }
    key_value_store_shifted(intended, key, item, intended->time_ms, ttl_shift_ms(tracker));
    if (key.database == ETCD_KEYS_DATABASE) {
        key_lease_note(note, item, before, tracker->after);
    }
}

static bool is_repaired(struct tracker *tracker, const struct item *intended,
                        const struct item *present)
{
    if (tracker->role == ROLE_MISTAKE && key_values_compare_slowly(intended, present)) {
        return false;
    }
    return tracker_is_restored(tracker, intended, present, intended_map(tracker)->time_ms) ||
           (tracker->role == ROLE_OWN && intended->facts.expires_ms == present->facts.expires_ms &&
            patch_is_complete(intended, present));
}

static void add_mistake(struct tracker *tracker, const struct map *before,
                        const struct key_change *change, uint64_t index)
{
    const struct key_name key = change->key;
    struct key_note note = {0};
    const bool is_known = affected_keys_get(&tracker->keys, key, &note);
    const bool is_own = tracker->role == ROLE_OWN;
    if (!is_known && (is_own || !mistake_has_key(tracker->mistake, before, key))) {
        return;
    }
    const bool was_open = is_known && key_note_is_open(&note);
    if (!was_open) {
        open_key(tracker, before, change, &note);
    }
    if (is_own) {
        note.has_own = true;
    } else {
        note.first = note.first == 0 ? index : note.first;
        note.last = index;
        note.is_used = false;
        note.has_own = false;
        note.has_old = note.has_old && note.state == KEY_CONFLICT;
    }
    struct item room;
    const struct item *present = change->after;
    const struct item *intended =
        present != NULL ? find(tracker, intended_map(tracker), key, &room) : NULL;
    if (note.state == KEY_OPEN && intended != NULL &&
        ((is_own && was_open && key_value_is_reworded(key, intended, present)) ||
         is_repaired(tracker, intended, present))) {
        set_restored(&note, present);
    }
    affected_keys_put(&tracker->keys, key, &note);
}

/* An entry of undo ends by appending to the change stream, which is not a write of undo. */
static bool is_own_change_stream(const struct tracker *tracker, const struct key_change *change)
{
    return tracker->role == ROLE_OWN && change->after != NULL &&
           key_value_type(change->after) == TYPE_STREAM &&
           changes_is_stream(tracker->after, change->key.database, change->key.name);
}

/* If the mistake begins by deleting most keys of a database, copying them would double the memory.
 * So this opens the whole database, without the keys that are left. */
static bool open_database(struct tracker *tracker, const struct map *before, unsigned database,
                          uint64_t index)
{
    const struct items *left = map_items(tracker->after, database);
    if (tracker->role != ROLE_MISTAKE || (tracker->mistake->databases >> database & 1) == 0 ||
        items_count(left) >= items_count(map_items(before, database)) / 2 ||
        !affected_keys_open_database(&tracker->keys, before, database, index)) {
        return false;
    }
    struct elements_place place;
    struct item room;
    items_seek(left, slice_of(NULL, 0), &place);
    while (items_next(left, &place, &room) != NULL) {
        key_value_remove(intended_map(tracker), (struct key_name){database, room.key});
    }
    return true;
}

/* Whether open_database has already done what add_mistake would do for this changed key. */
static bool is_plain_loss(struct tracker *tracker, const struct map *before,
                          const struct key_change *change)
{
    const struct key_name key = change->key;
    struct item room;
    return map_find_stored(tracker->after, key.database, key.name, &room) == NULL &&
           mistake_has_key(tracker->mistake, before, key) &&
           (item_earliest(change->before) == UINT64_MAX || ttl_shift_ms(tracker) == 0);
}

static void add_all_mistakes(struct tracker *tracker, const struct map *before, uint64_t index)
{
    struct changed_keys keys = changes_since(tracker, before);
    struct map *intended = intended_map(tracker);
    uint32_t opened = 0; /* a bit for each database */
    for (unsigned i = 0; i < least(before->database_count, DATABASES); i++) {
        opened |= (uint32_t)open_database(tracker, before, i, index) << i;
    }
    for (struct key_change change; changed_keys_read(&keys, intended->time_ms, &change);) {
        const bool is_changed =
            is_real_change(tracker, &change) && !is_own_change_stream(tracker, &change);
        if ((opened >> change.key.database & 1) != 0) {
            if (is_changed && is_plain_loss(tracker, before, &change)) {
                continue;
            }
            key_value_remove(intended, change.key);
        }
        if (is_changed) {
            add_mistake(tracker, before, &change, index);
        }
    }
}

/* ---- later writes ---- */

static void keep_old_value(struct tracker *tracker, struct key_name key, struct key_note *note)
{
    struct item room;
    const struct item *item = key_value_find(intended_map(tracker), key, 0, &room);
    if (!note->has_old && item != NULL) {
        key_value_store(&tracker->keys.old->map, key, item, item->facts.expires_ms);
        note->has_old = true;
    }
}

static void set_replaced(struct tracker *tracker, struct key_name key, struct key_note *note)
{
    struct item rooms[2];
    const struct store *store =
        note->state == KEY_CONFLICT ? tracker->keys.old : tracker->keys.intended;
    const struct item *intended = find(tracker, &store->map, key, &rooms[0]);
    const struct item *present = find(tracker, tracker->after, key, &rooms[1]);
    const bool is_same = intended != NULL && present != NULL &&
                         tracker_is_restored(tracker, intended, present, tracker->after->time_ms);
    note->state = KEY_REPLACED;
    if (is_same) {
        set_restored(note, present);
    }
}

/* Without an intended value, nothing is lost. */
static void open_conflict(struct tracker *tracker, struct key_name key, struct key_note *note,
                          const char *reason, uint64_t index)
{
    struct item room;
    if (note->state == KEY_CONFLICT) {
        return;
    }
    if (!note->has_old && find(tracker, intended_map(tracker), key, &room) == NULL) {
        set_replaced(tracker, key, note);
        return;
    }
    note->state = KEY_CONFLICT;
    tracker->conflict_count++;
    note->conflict = reason;
    note->conflict_index = index;
}

/* The conflict concerns the whole key, so no later write to one element resolves it. */
static void set_conflict(struct tracker *tracker, struct key_name key, struct key_note *note,
                         const char *reason, uint64_t index)
{
    note->conflicts.has_others = true;
    note->is_inexact = true;
    open_conflict(tracker, key, note, reason, index);
}

/* Job queues name a new record after the next value of a counter. If that counter was lost, the
 * new record takes the name of a lost one, and the two must not be mixed. */
static bool has_reissued_name(struct tracker *tracker, struct key_name key)
{
    const struct slice number = buf_slice(&tracker->reissued);
    struct item room;
    if (number.size == 0 || key.name.size <= number.size) {
        return false;
    }
    const uint8_t *suffix = key.name.data + key.name.size - number.size;
    return memcmp(suffix, number.data, number.size) == 0 && !isdigit(suffix[-1]) &&
           find(tracker, &tracker->before, key, &room) == NULL &&
           find(tracker, tracker->after, key, &room) != NULL &&
           find(tracker, intended_map(tracker), key, &room) != NULL;
}

/* Settles a key whose lost elements have all been removed or written again. */
static void settle_if_identical(struct tracker *tracker, struct key_name key, struct key_note *note)
{
    struct item rooms[2];
    const struct item *intended = key_value_find(intended_map(tracker), key, 0, &rooms[0]);
    const struct item *present = find(tracker, tracker->after, key, &rooms[1]);
    if (intended == NULL && present == NULL) {
        note->state = KEY_REPLACED;
    } else if (intended != NULL && present != NULL &&
               intended->facts.expires_ms == present->facts.expires_ms &&
               key_values_are_identical(intended, present)) {
        note->state = KEY_REPLACED;
        if (note->has_own) {
            set_restored(note, present);
        }
    }
}

static void merge_into_note(struct tracker *tracker, struct later_write *write, struct key_name key,
                            struct key_note *note)
{
    const struct selection *selection = tracker->mistake->selection;
    write->is_guarded = note->guard_index == tracker->entry->index ||
                        (selection != NULL && selection_write_follows_read(selection));
    const enum merge_result result = merge_write(write, key, note);
    if (result == MERGE_REPLACED) {
        set_replaced(tracker, key, note);
    } else if (result == MERGE_EXPIRED) {
        note->state = KEY_EXPIRED;
    } else if (result == MERGE_DONE || result == MERGE_USED) {
        note->is_used = note->is_used || result == MERGE_USED || note->state == KEY_CONFLICT;
        note->state = conflicts_have_ended(&note->conflicts) ? KEY_OPEN : note->state;
        if (note->state != KEY_CONFLICT || !note->is_inexact) {
            settle_if_identical(tracker, key, note);
        }
    } else {
        const struct logged_write logged = {tracker->entry, write->command};
        note->conflicts.has_others = note->conflicts.has_others || result != MERGE_MEMBER_CONFLICT;
        note->was_read = note->state == KEY_CONFLICT ? note->was_read : write->is_guarded;
        open_conflict(tracker, key, note, logged_write_name(&logged), tracker->entry->index);
        note->is_permanent = result == MERGE_MOVED;
        note->is_inexact |= write->is_guarded && write->command->operation != OPERATION_ADD;
    }
}

static void add_later(struct tracker *tracker, struct later_write *write, struct key_name key)
{
    struct key_note note;
    struct item room;
    const uint64_t index = tracker->entry->index;
    if (!affected_keys_get(&tracker->keys, key, &note) || !key_note_is_open(&note) ||
        note.is_permanent) {
        return;
    }
    keep_old_value(tracker, key, &note);
    if (tracker->role == ROLE_OTHER_UNDO) {
        set_conflict(tracker, key, &note, "an undo of a part of this mistake", index);
    } else if (has_reissued_name(tracker, key)) {
        set_conflict(tracker, key, &note, "a lost counter has reissued its id", index);
        note.is_permanent = true;
    } else {
        merge_into_note(tracker, write, key, &note);
    }
    if (note.state == KEY_CONFLICT && write->command->operation == OPERATION_ADD &&
        !write->has_failed && find(tracker, tracker->after, key, &room) != NULL) {
        note.is_counter = true;
        buf_set(&tracker->reissued, room.value);
    }
    affected_keys_put(&tracker->keys, key, &note);
}

static bool has_failed(const struct command *command, const struct reply *reply)
{
    return reply->status != 0 || (command_is_call(command->operation) && reply_is_error(reply));
}

static void add_all_later(struct tracker *tracker, const struct command *command,
                          const struct reply *reply)
{
    const bool has_any_change = map_digest(&tracker->before) != map_digest(tracker->after);
    struct later_write write = {.command = command,
                                .before = &tracker->before,
                                .after = tracker->after,
                                .intended = intended_map(tracker),
                                .list_values = &tracker->keys.list_values,
                                .trail = buf_slice(effects_trail(tracker->effects)),
                                .trial = &tracker->trial,
                                .has_failed = !has_any_change && has_failed(command, reply),
                                .has_changed = has_any_change};
    if (!has_any_change &&
        (command_is_internal(command) || reply_exceeds_limit(reply) || merge_only_takes(command))) {
        return;
    }
    trial_begin(&tracker->trial, &tracker->keys);
    if (merge_needs_trial(&write)) {
        trial_run(&tracker->trial, &tracker->keys, tracker->entry, command, &tracker->before,
                  tracker->after);
    }
    struct changed_keys changed = changes_since(tracker, &tracker->before);
    for (struct key_name key; changed_keys_next(&changed, &key);) {
        if (has_changed(tracker, &tracker->before, key)) {
            add_later(tracker, &write, key);
        }
    }
    changed = trial_changes(&tracker->trial);
    for (struct key_name key; changed_keys_next(&changed, &key);) {
        if (!has_changed(tracker, &tracker->before, key)) {
            add_later(tracker, &write, key);
        }
    }
    trial_end(&tracker->trial);
}

/* ---- etcd ---- */

/* Whether a Txn has compared the key, found what the mistake had left, and then changed it. Only an
 * undo restores the lost value that way; a counter may reach it by chance. */
static bool has_compared_lost_value(struct tracker *tracker, const struct etcd_operation *operation,
                                    struct key_name key, bool has_conflict)
{
    struct item rooms[3];
    const struct item *intended = find(tracker, intended_map(tracker), key, &rooms[0]);
    const struct item *before = find(tracker, &tracker->before, key, &rooms[1]);
    const struct item *after = find(tracker, tracker->after, key, &rooms[2]);
    return intended != NULL &&
           (has_conflict || before == NULL || !key_values_are_identical(intended, before)) &&
           !(operation->is_of_undo && after != NULL && key_values_are_identical(intended, after)) &&
           etcd_operation_follows_compare(operation, key.name);
}

static void add_later_etcd(struct tracker *tracker, const struct etcd_operation *operation)
{
    struct key_cursor cursor = {0};
    struct key_name key = {ETCD_KEYS_DATABASE, operation->key};
    struct key_note note;
    key_cursor_seek(&cursor, key);
    while (key_cursor_next(&cursor, &tracker->keys, &key, &note) &&
           key.database == ETCD_KEYS_DATABASE && etcd_operation_has(operation, key.name)) {
        if (key_note_is_open(&note)) {
            if (operation->keeps_value) {
                key_lease_adopt(&note, key, intended_map(tracker), tracker->after);
            } else if (has_compared_lost_value(tracker, operation, key,
                                               note.state == KEY_CONFLICT)) {
                keep_old_value(tracker, key, &note);
                set_conflict(tracker, key, &note, "a Txn that compares it", tracker->entry->index);
            } else {
                set_replaced(tracker, key, &note);
            }
            affected_keys_put(&tracker->keys, key, &note);
        }
    }
    key_cursor_done(&cursor);
}

static void on_etcd_operation(void *context, const struct etcd_operation *operation)
{
    struct tracker *tracker = context;
    if (tracker->role == ROLE_LATER ||
        (tracker->role == ROLE_MISTAKE &&
         !write_filter_takes_etcd(&tracker->mistake->filter, operation->is_put,
                                  operation->is_in_txn))) {
        add_later_etcd(tracker, operation);
        return;
    }
    struct key_name key = {ETCD_KEYS_DATABASE, operation->key};
    struct key_change change;
    if (operation->is_put) {
        find_change(tracker, &tracker->before, key, &change);
        add_mistake(tracker, &tracker->before, &change, tracker->entry->index);
        return;
    }
    const struct items *items = map_items(&tracker->before, ETCD_KEYS_DATABASE);
    struct elements_place place;
    struct item room;
    items_seek(items, operation->key, &place);
    while (items_next(items, &place, &room) != NULL && etcd_operation_has(operation, room.key)) {
        key.name = room.key;
        find_change(tracker, &tracker->before, key, &change);
        if (is_real_change(tracker, &change)) {
            add_mistake(tracker, &tracker->before, &change, tracker->entry->index);
        }
    }
}

/* ---- all writes ---- */

void tracker_add_write(struct tracker *tracker, const struct map *map,
                       const struct command *command, const struct reply *reply)
{
    look_at(tracker, map, map->time_ms);
    if (!etcd_operations_visit(command, reply, on_etcd_operation, tracker)) {
        if (tracker->role == ROLE_MISTAKE || tracker->role == ROLE_OWN) {
            add_all_mistakes(tracker, &tracker->before, tracker->entry->index);
        } else {
            add_all_later(tracker, command, reply);
        }
    }
}

void tracker_add_own_entry(struct tracker *tracker)
{
    look_at(tracker, tracker->map, tracker->map->time_ms);
    add_all_mistakes(tracker, &tracker->before, tracker->entry->index);
}

void tracker_restart(struct tracker *tracker, const struct map *before, const struct map *after,
                     uint64_t index, uint64_t time_ms)
{
    affected_keys_done(&tracker->keys);
    affected_keys_init(&tracker->keys);
    tracker->role = ROLE_MISTAKE;
    look_at(tracker, after, time_ms);
    add_all_mistakes(tracker, before, index);
    tracker->role = ROLE_NONE;
}

void tracker_skip(struct tracker *tracker, const struct map *before, const struct map *after,
                  uint64_t index)
{
    struct key_cursor cursor = {0};
    struct key_name key;
    struct key_note note;
    tracker->role = ROLE_LATER;
    look_at(tracker, after, after->time_ms);
    while (key_cursor_next(&cursor, &tracker->keys, &key, &note)) {
        if (note.state != KEY_OPEN) {
            continue;
        }
        if (note.result == SEND_ACCEPTED) {
            note.state = KEY_RESTORED;
            note.has_own = true;
        } else if (has_changed(tracker, before, key)) {
            keep_old_value(tracker, key, &note);
            set_replaced(tracker, key, &note);
            if (note.state != KEY_RESTORED) {
                set_conflict(tracker, key, &note, "a write that the log no longer has", index);
            }
        }
        affected_keys_put(&tracker->keys, key, &note);
    }
    key_cursor_done(&cursor);
    affected_keys_collect(&tracker->keys);
    tracker->role = ROLE_NONE;
}
