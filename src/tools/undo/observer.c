/* Attaches the tracker to a state machine, and passes it each write with the state before it. */
#include "tools/undo/tracker.h"

#include "log/entry.h"
#include "store/commands/internal_call.h"
#include "store/kv/kv.h"

/* ---- writes ---- */

static void on_before_write(struct write_observer *observer, const struct map *map,
                            const struct command *command)
{
    struct tracker *tracker = CONTAINER_OF(observer, struct tracker, observer);
    if (tracker->role == ROLE_OWN) {
        return;
    }
    tracker->role = role_of_write(tracker, command);
    if (tracker->role != ROLE_NONE) {
        map_fork(&tracker->before, map);
    }
}

static void end_write(struct tracker *tracker)
{
    key_value_drop_fork(&tracker->before);
    affected_keys_collect(&tracker->keys);
    tracker->role = ROLE_NONE;
}

/* Only the result of undo's own entry matters, so tracker_end_entry compares the states once. A
 * fork for each write would copy a path of the tree for each key. */
static void on_after_write(struct write_observer *observer, const struct map *map,
                           const struct command *command, const struct reply *reply)
{
    struct tracker *tracker = CONTAINER_OF(observer, struct tracker, observer);
    if (tracker->role == ROLE_NONE ||
        (tracker->role == ROLE_OWN && !command_is_internal(command))) {
        return;
    }
    if (tracker->is_in_transaction) {
        affected_keys_save(&tracker->keys);
    }
    tracker_add_write(tracker, map, command, reply);
    end_write(tracker);
}

/* WATCH and MSETNX make a write depend on the revision of its key. */
static void on_guard(struct write_observer *observer, const struct command *guard)
{
    struct tracker *tracker = CONTAINER_OF(observer, struct tracker, observer);
    const struct key_name key = {guard->database, guard->key};
    struct key_note note;
    if (guard->has_expected && tracker->entry_role != ROLE_OWN &&
        affected_keys_get(&tracker->keys, key, &note)) {
        note.guard_index = tracker->entry->index;
        affected_keys_put(&tracker->keys, key, &note);
    }
}

static void on_begin_transaction(struct write_observer *observer)
{
    struct tracker *tracker = CONTAINER_OF(observer, struct tracker, observer);
    affected_keys_release(&tracker->keys);
    tracker->is_in_transaction = true;
}

static void on_roll_back(struct write_observer *observer)
{
    affected_keys_roll_back(&CONTAINER_OF(observer, struct tracker, observer)->keys);
}

/* ---- entries ---- */

void tracker_begin_entry(struct tracker *tracker, const struct kv *kv, const struct entry *entry)
{
    tracker->entry = entry;
    tracker->map = kv_map(kv);
    tracker->generation++;
    tracker->first_index =
        kv_is_in_series(kv) && tracker->first_index != 0 ? tracker->first_index : entry->index;
    tracker->entry_role = role_of_entry(tracker, entry);
    buf_clear(&tracker->reissued);
}

void tracker_end_entry(struct tracker *tracker)
{
    affected_keys_release(&tracker->keys);
    if (tracker->role == ROLE_OWN) {
        tracker_add_own_entry(tracker);
        end_write(tracker);
    }
    tracker->is_in_transaction = false;
    tracker->entry = NULL;
}

void tracker_attach(struct tracker *tracker, struct kv *kv)
{
    kv_note_effects(kv, true);
    tracker->effects = kv_store(kv)->effects;
    effects_observe(tracker->effects, &tracker->observer);
}

void tracker_init(struct tracker *tracker, const struct mistake *mistake)
{
    *tracker = (struct tracker){
        .mistake = mistake,
        .observer = {on_before_write, on_after_write, on_begin_transaction, on_roll_back, on_guard},
    };
    affected_keys_init(&tracker->keys);
}

void tracker_done(struct tracker *tracker)
{
    trial_done(&tracker->trial);
    affected_keys_done(&tracker->keys);
    buf_done(&tracker->own_sessions);
    buf_done(&tracker->reissued);
}
