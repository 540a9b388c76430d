#include "tools/undo/plan.h"

#include "base/amounts.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/versions.h"
#include "search/state/definitions/catalog.h"

#include <ctype.h>

enum { ATTEMPTS_MAX = 20 };

/* Returns whether the key's lease lets it be restored, and fills in what that takes. */
static bool has_lease(const struct plan *plan, struct planned_key *key)
{
    const int64_t id = etcd_version_of(key->intended).lease;
    struct etcd_lease lease;
    if (id == 0 || (etcd_lease_find(plan->present, id, &lease) && !etcd_lease_is_ending(&lease))) {
        return true;
    }
    key->lease_ttl = plan->tracker->shift_to_ms != 0 ? key->note.lease_ttl : 0;
    return key->lease_ttl != 0;
}

/* Returns OUTCOMES if the key may be written, as far as earlier attempts tell. */
static enum outcome outcome_of_attempts(const struct plan *plan, const struct key_note *note)
{
    switch ((enum send_result)note->result) {
    case SEND_EXPIRED:
        return OUTCOME_EXPIRED;
    case SEND_REFUSED:
        return OUTCOME_REFUSED;
    case SEND_NONE:
        return OUTCOMES;
    default:
        if (plan->is_foreign && note->result == SEND_RACED) {
            return OUTCOME_WRITTEN;
        }
        if (!plan->is_current || plan->replaces) {
            return note->result == SEND_ACCEPTED ? OUTCOME_RESTORED : OUTCOME_RACED;
        }
        return note->attempts >= ATTEMPTS_MAX ? OUTCOME_RACED : OUTCOMES;
    }
}

static enum outcome decide_write(const struct plan *plan, struct planned_key *key)
{
    const struct key_note *note = &key->note;
    const enum outcome earlier = outcome_of_attempts(plan, note);
    if (key->present != NULL && (plan->is_current || !plan->replaces) &&
        tracker_is_restored(plan->tracker, key->intended, key->present, plan->present->time_ms)) {
        return note->result == SEND_ACCEPTED ? OUTCOME_RESTORED : OUTCOME_SAME;
    }
    if (earlier != OUTCOMES) {
        return earlier;
    }
    if (key->key.database == ETCD_KEYS_DATABASE && !has_lease(plan, key)) {
        return note->is_revoked ? OUTCOME_REVOKED : OUTCOME_EXPIRED;
    }
    return key->present == NULL ? OUTCOME_MISSING
           : note->is_used      ? OUTCOME_MERGED
                                : OUTCOME_OVERWRITTEN;
}

/* Undo only deletes keys that it has created itself. */
static enum outcome decide_without_value(const struct plan *plan, const struct planned_key *key)
{
    if (key->present == NULL) {
        return key->note.had_value ? OUTCOME_DELETED : OUTCOMES;
    }
    if (!key->note.has_own || key->note.state == KEY_CONFLICT) {
        return key->note.had_value ? OUTCOME_WRITTEN : OUTCOME_CREATED;
    }
    const enum outcome earlier = outcome_of_attempts(plan, &key->note);
    return earlier == OUTCOMES           ? OUTCOME_REVIVED
           : earlier == OUTCOME_RESTORED ? OUTCOME_DELETED
                                         : earlier;
}

/* The first FT.SYNUPDATE of an index creates the list. To a user it changes the index, so undo
 * removes that list, unless the mistake has also created the index. */
static bool is_unwanted_list(const struct plan *plan, const struct planned_key *key)
{
    if (!key_is_synonym_list(key->key) || key->note.state != KEY_OPEN) {
        return false;
    }
    struct buf name = {0};
    struct key_note index;
    buf_put_u8(&name, CATALOG_INDEX);
    buf_append_slice(&name, catalog_name_of(key->key.name));
    const bool is_affected = affected_keys_get(
        &plan->tracker->keys, (struct key_name){INDEXES_DATABASE, buf_slice(&name)}, &index);
    buf_done(&name);
    return !key->note.had_value && (!is_affected || index.had_value);
}

static enum outcome decide_unwanted_list(const struct plan *plan, const struct planned_key *key)
{
    if (key->present == NULL) {
        return key_note_was_sent(&key->note) ? OUTCOME_RESTORED : OUTCOMES;
    }
    const enum outcome earlier = outcome_of_attempts(plan, &key->note);
    return earlier == OUTCOMES ? OUTCOME_OVERWRITTEN : earlier;
}

static enum outcome decide_conflict(const struct plan *plan, struct planned_key *key)
{
    key->intended = key_value_find(&plan->tracker->keys.old->map, key->key, 0, &key->rooms[0]);
    return key->intended != NULL ? OUTCOME_CONFLICT : decide_without_value(plan, key);
}

static enum outcome decide_restored(const struct planned_key *key)
{
    return key->present != NULL && key->present->facts.modify == key->note.restored_revision
               ? OUTCOME_SAME
               : OUTCOME_CHANGED;
}

/* A key that was settled before the split, or had no value to restore, is not lost. */
static enum outcome decide_stranded(const struct plan *plan, struct planned_key *key)
{
    const struct affected_keys *keys = &plan->tracker->keys;
    const struct store *store = key->note.state == KEY_CONFLICT ? keys->old : keys->intended;
    key->intended = key_value_find(&store->map, key->key, plan->now_ms, &key->rooms[0]);
    return key->intended != NULL ? OUTCOME_MOVED : OUTCOMES;
}

/* Returns OUTCOMES for a key that existed only during the mistake, or is another shard's. */
static enum outcome decide(const struct plan *plan, struct plan_cursor *cursor,
                           struct planned_key *key)
{
    const struct key_note *note = &key->note;
    const enum key_home home = moved_keys_find(plan->moved, plan->present, key->key, note->first);
    if (home != KEY_IS_HERE) {
        return home == KEY_IS_STRANDED ? decide_stranded(plan, key) : OUTCOMES;
    }
    if (note->state == KEY_EXPIRED) {
        return OUTCOME_EXPIRED;
    }
    if (note->state == KEY_RESTORED && key_note_was_sent(note)) {
        return OUTCOME_RESTORED;
    }
    const uint64_t time_ms = plan->present->time_ms;
    key->present = key_value_if_live(
        key_finder_find(&cursor->present, plan->present, key->key, &key->rooms[1]), time_ms);
    if (note->state == KEY_RESTORED) {
        return decide_restored(key);
    }
    if (note->state == KEY_REPLACED) {
        return key->present != NULL ? OUTCOME_WRITTEN : decide_without_value(plan, key);
    }
    if (note->is_permanent) {
        return decide_conflict(plan, key);
    }
    const struct item *stored = key_finder_find(
        &cursor->intended, &plan->tracker->keys.intended->map, key->key, &key->rooms[0]);
    key->intended = key_value_if_live(stored, larger(time_ms, plan->now_ms));
    if (key->intended == NULL && is_unwanted_list(plan, key)) {
        return decide_unwanted_list(plan, key);
    }
    if (key->intended == NULL) {
        return stored != NULL ? OUTCOME_EXPIRED : decide_without_value(plan, key);
    }
    if (note->state != KEY_CONFLICT) {
        return decide_write(plan, key);
    }
    const bool is_mended = !note->is_inexact && key->present != NULL &&
                           key_values_are_equal(key->intended, key->present, time_ms, false);
    return is_mended ? OUTCOME_WRITTEN : decide_conflict(plan, key);
}

bool plan_next(const struct plan *plan, struct plan_cursor *cursor, struct planned_key *ret_key)
{
    if (cursor->generation != plan->tracker->generation) {
        cursor->generation = plan->tracker->generation;
        cursor->intended.items = NULL;
        cursor->present.items = NULL;
    }
    do {
        if (!key_cursor_next(&cursor->notes, &plan->tracker->keys, &ret_key->key, &ret_key->note)) {
            return false;
        }
        ret_key->intended = NULL;
        ret_key->present = NULL;
        ret_key->lease_ttl = 0;
        ret_key->outcome = decide(plan, cursor, ret_key);
    } while (ret_key->outcome == OUTCOMES);
    if (outcome_is_lost(ret_key->outcome) && settled_keys_have(&plan->settled, ret_key->key)) {
        ret_key->outcome = OUTCOME_SETTLED;
    }
    return true;
}

void plan_cursor_done(struct plan_cursor *cursor)
{
    key_cursor_done(&cursor->notes);
}

static bool is_plain_string(const struct planned_key *key)
{
    return key->key.database < DATABASES && key->intended != NULL && item_is_string(key->intended);
}

/* An id is part of a key's name, or names an element. */
static bool may_have_id(const struct planned_key *key)
{
    bool has_digit = false;
    for (size_t i = 0; i < key->key.name.size; i++) {
        has_digit = has_digit || isdigit(key->key.name.data[i]);
    }
    return has_digit || !is_plain_string(key);
}

bool plan_is_blocked(const struct plan *plan)
{
    struct plan_cursor cursor = {0};
    bool has_conflict = false;
    bool may_damage = plan->is_part;
    for (struct planned_key key; !(has_conflict && may_damage) && plan_next(plan, &cursor, &key);) {
        if (key.outcome == OUTCOME_CONFLICT) {
            has_conflict = true;
            may_damage |= !key.note.was_read || key.note.is_counter || !is_plain_string(&key);
        } else if (outcome_is_write(key.outcome)) {
            may_damage |= may_have_id(&key);
        }
    }
    plan_cursor_done(&cursor);
    return has_conflict && may_damage;
}

uint64_t planned_key_growth(const struct planned_key *key)
{
    if (key->intended == NULL) {
        return 0;
    }
    const uint64_t weight = item_weight(key->intended);
    if (key->key.database == ETCD_KEYS_DATABASE) {
        /* The history keeps the old version, and notes the change. */
        return weight + item_weight(&(struct item){.key = key->key.name});
    }
    return minus(weight, key->present == NULL ? 0 : item_weight(key->present));
}

static void put_result(const struct plan *plan, struct key_name key, struct key_note note,
                       enum send_result result)
{
    note.attempts = (uint8_t)(note.attempts + (result == SEND_ACCEPTED));
    note.result = (uint8_t)result;
    affected_keys_put(&plan->tracker->keys, key, &note);
}

void plan_note_send(const struct plan *plan, struct key_name key, enum send_result result)
{
    struct key_note note;
    if (affected_keys_get(&plan->tracker->keys, key, &note)) {
        put_result(plan, key, note, result);
    }
}

void plan_note_attempt(const struct plan *plan, const struct planned_key *key)
{
    put_result(plan, key->key, key->note, SEND_ACCEPTED);
}
