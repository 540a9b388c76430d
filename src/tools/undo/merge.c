#include "tools/undo/merge.h"

#include "etcd/state/layout.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "types/dump/load.h"
#include "types/transfer.h"

/* One key of a later write, in both runs. The items are NULL where the key does not exist. */
struct merging {
    struct later_write *write;
    struct key_name key;
    uint64_t time_ms;
    const struct item *before;
    const struct item *after;
    const struct item *intended;
    const struct item *trial;
    bool has_changed; /* in the real run */
    bool is_inexact;  /* `intended` is not the true value, so equal values prove nothing. */
    bool names_removals;
    /* by the command's row: */
    bool has_keys;
    bool takes;
    bool returns_taken;
    bool overwrites_any;
    bool is_overwritten;
    bool is_own_source; /* It is overwritten with something that is computed from it. */
};

static bool use_has(const char *use, const char *word)
{
    return use != NULL && strstr(use, word) != NULL;
}

static bool names_removals(const struct command *command)
{
    const struct command_row *row = command_row(command);
    return command_has_trait(command, IS_REMOVAL) &&
           (row->names_removal == NULL || row->names_removal(reader_of(command->arguments)));
}

bool merge_only_takes(const struct command *command)
{
    return use_has(command_row(command)->key_uses[0], "delete") && !names_removals(command);
}

static void read_key_uses(struct merging *merging)
{
    const struct command *command = merging->write->command;
    const char *const *uses = command_row(command)->key_uses;
    struct command_keys keys;
    bool is_read = false;
    command_keys_begin_without_position(&keys, command);
    for (struct slice name; command_keys_next(&keys, &name); merging->has_keys = true) {
        const char *use = uses[merging->has_keys && uses[1] != NULL];
        /* Redis describes one destination as updated instead, but it too is filled from others. */
        const bool overwrites =
            use_has(use, "OW") || (use_has(use, "RW update") && use_has(uses[1], "RO"));
        const bool is_this =
            keys.database == merging->key.database && slice_equal(name, merging->key.name);
        merging->overwrites_any |= overwrites;
        merging->is_overwritten |= overwrites && is_this;
        merging->takes |= is_this && use_has(use, "delete") && !merging->names_removals;
        merging->returns_taken |= is_this && use_has(use, "access delete");
        is_read |= !overwrites && is_this;
    }
    merging->is_own_source =
        is_read && (merging->is_overwritten || command_has(command, ROW_STORES));
    /* A flush and the option STORE overwrite keys that the row does not name. */
    merging->is_overwritten |= !is_read || merging->is_own_source;
}

/* Whether a run has put a new value in the place of the old one. */
static bool is_new(const struct item *old, const struct item *new)
{
    return new != NULL && (old == NULL || old->facts.create != new->facts.create);
}

/* Either item may be NULL. A slow comparison is only worth its time if the write was as large. */
static bool are_same_values(const struct merging *merging, const struct item *a,
                            const struct item *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    if (key_is_synonym_list(merging->key)) {
        return key_synonyms_are_equal(a, b);
    }
    return (is_new(merging->before, merging->after) || !key_values_compare_slowly(a, b)) &&
           key_values_are_equal(a, b, merging->time_ms, false);
}

static uint64_t expiry_of(const struct item *item)
{
    return item == NULL ? 0 : item->facts.expires_ms;
}

static bool has_new_expiry(const struct merging *merging)
{
    return merging->after != NULL && expiry_of(merging->after) != expiry_of(merging->before);
}

/* Whether the write has set a TTL under a condition that the lost value does not meet. */
static bool has_wrong_expiry(const struct merging *merging)
{
    return has_new_expiry(merging) && merging->trial != NULL &&
           expires_sooner(expiry_of(merging->after), expiry_of(merging->trial));
}

/* A TTL that the client has really set or removed comes first. */
static uint64_t merged_expiry(const struct merging *merging)
{
    return has_new_expiry(merging) && !has_wrong_expiry(merging)
               ? expiry_of(merging->after)
               : expiry_of(merging->trial != NULL ? merging->trial : merging->intended);
}

/* Makes the item, or NULL, the intended value. */
static void intend(const struct merging *merging, const struct item *item)
{
    if (item == NULL) {
        key_value_remove(merging->write->intended, merging->key);
    } else {
        key_value_store(merging->write->intended, merging->key, item, merged_expiry(merging));
    }
}

/* ---- whole values ---- */

static bool copies_lost_data(const struct merging *merging)
{
    struct later_write *write = merging->write;
    const uint64_t time_ms = merging->time_ms;
    struct changed_keys keys = trial_changes(write->trial);
    for (struct key_name key; write->copies == COPIES_UNKNOWN && changed_keys_next(&keys, &key);) {
        struct item rooms[2];
        const struct item *tried = key_value_find(write->trial->after, key, time_ms, &rooms[0]);
        const struct item *real = key_value_find(write->after, key, time_ms, &rooms[1]);
        if (tried != NULL && !are_same_values(merging, tried, real)) {
            write->copies = COPIES_LOST_DATA;
        }
    }
    write->copies = write->copies == COPIES_UNKNOWN ? COPIES_NOTHING : write->copies;
    return write->copies == COPIES_LOST_DATA;
}

/* Whether the client has built on what the mistake had left, although both runs end alike. A sum
 * may equal the lost value by chance, so after a read that only excuses the writes of an undo. */
static bool has_relied_on_mistake(const struct merging *merging, bool is_conditional)
{
    const struct command *command = merging->write->command;
    const bool may_restore =
        !merging->write->is_guarded || command->operation == OPERATION_RENAME ||
        (command_is_call(command->operation) && command->number == LOAD_NUMBER);
    return is_conditional && merging->intended != NULL &&
           (merging->is_inexact || !are_same_values(merging, merging->intended, merging->before)) &&
           !(may_restore && are_same_values(merging, merging->intended, merging->after));
}

/* The key is missing after both runs, and the write has not just taken its last elements. */
static enum merge_result merge_deletion(const struct merging *merging)
{
    if (has_relied_on_mistake(merging, merging->is_own_source || merging->write->is_guarded)) {
        return MERGE_CONFLICT;
    }
    if (merging->names_removals || merging->intended == NULL || !copies_lost_data(merging)) {
        return MERGE_REPLACED;
    }
    return merging->write->has_changed ? MERGE_MOVED : MERGE_DONE;
}

/* Both runs end with the same value, so at most the TTL is still lost. */
static enum merge_result merge_replacement(const struct merging *merging)
{
    if (has_relied_on_mistake(merging, merging->is_own_source || merging->write->is_guarded)) {
        return MERGE_CONFLICT;
    }
    const bool edits = merging->after != NULL && item_is_string(merging->after) &&
                       !merging->is_overwritten &&
                       merging->write->command->operation != OPERATION_PUT &&
                       !is_new(merging->before, merging->after);
    if (merging->is_inexact && edits) {
        return MERGE_CONFLICT;
    }
    if (merged_expiry(merging) == expiry_of(merging->after)) {
        return MERGE_REPLACED;
    }
    intend(merging, merging->after);
    return has_wrong_expiry(merging) ? MERGE_CONFLICT : MERGE_USED;
}

/* A renewal revives an intended value that has expired: the key has lived on. */
static enum merge_result merge_expired(const struct merging *merging, const struct item *stored)
{
    if (!merging->has_changed) {
        return MERGE_DONE;
    }
    if (merging->before == NULL || merging->after == NULL ||
        expiry_of(merging->before) == expiry_of(merging->after) ||
        !key_values_are_identical(merging->before, merging->after)) {
        return MERGE_EXPIRED;
    }
    intend(merging, stored);
    return MERGE_DONE;
}

/* For a value without parts, which differs between the runs. After a conflict it follows the
 * trial, so that a counter never catches up with it. */
static bool merge_indivisible(const struct merging *merging)
{
    const bool is_written = !are_same_values(merging, merging->before, merging->after);
    const bool is_tried = !are_same_values(merging, merging->intended, merging->trial);
    if (merging->names_removals || key_is_synonym_list(merging->key)) {
        /* Synonyms are only ever added, or replaced as a whole. */
        intend(merging, merging->trial);
        return is_tried || !is_written;
    }
    if (!is_written && is_tried && merging->after == NULL) {
        return true; /* The write has not found the key, and has said so. */
    }
    if (merging->trial != NULL) {
        intend(merging, merging->trial);
    }
    return !is_written && !is_tried;
}

/* ---- values with parts ---- */

static struct collection collection_in(const struct merging *merging, const struct item *item,
                                       enum value_type type)
{
    const bool fits = item != NULL && key_value_type(item) == type;
    return key_value_collection(fits ? item : NULL, type, merging->time_ms);
}

static bool merge_parts(const struct merging *merging, enum value_type type, struct key_note *note)
{
    struct map *map = merging->write->intended;
    struct value_merge merge = {
        .before = collection_in(merging, merging->before, type),
        .after = collection_in(merging, merging->after, type),
        .intended = collection_in(merging, merging->intended, type),
        .trial = collection_in(merging, merging->trial, type),
        .names_removals = merging->names_removals,
        .takes = merging->takes,
        .returns_taken = merging->returns_taken,
        .is_guarded = merging->write->is_guarded,
        .conflicts = &note->conflicts,
        .map = map,
        .key = merging->key.name,
        .trails = {merging->write->trail, trial_trail(merging->write->trial)},
        .list = &note->list,
        .list_values = merging->write->list_values};
    map_select(map, merging->key.database);
    const bool is_merged = value_transfer(type)->repair->merge(&merge);
    struct item room;
    const struct item *result = key_value_find(map, merging->key, merging->time_ms, &room);
    if (merge.takes_trial) {
        intend(merging, merging->trial);
    } else if (result != NULL && expiry_of(result) != merged_expiry(merging)) {
        struct map shared = {0}; /* An item must not be stored from its own memory. */
        map_fork(&shared, map);
        intend(merging, key_value_find(&shared, merging->key, merging->time_ms, &room));
        key_value_drop_fork(&shared);
    }
    return is_merged;
}

bool merge_needs_trial(const struct later_write *write)
{
    struct command_keys keys;
    struct slice names[2];
    command_keys_begin(&keys, write->command);
    if (!merge_only_takes(write->command) ||
        use_has(command_row(write->command)->key_uses[0], "access") ||
        !command_keys_next(&keys, &names[0]) || command_keys_next(&keys, &names[1])) {
        return true;
    }
    struct item rooms[3];
    const struct key_name key = {keys.database, names[0]};
    const uint64_t time_ms = write->after->time_ms;
    const struct item *before = key_value_find(write->before, key, time_ms, &rooms[0]);
    const struct item *after = key_value_find(write->after, key, time_ms, &rooms[1]);
    const struct item *intended = key_value_find(write->intended, key, time_ms, &rooms[2]);
    if (before == NULL || intended == NULL || key_value_type(before) != key_value_type(intended)) {
        return true;
    }
    const enum value_type type = key_value_type(before);
    const struct value_repair *repair = value_transfer(type)->repair;
    return repair == NULL || repair->needs_trial == NULL ||
           repair->needs_trial(
               &(struct value_merge){.before = collection_of_item(before, time_ms),
                                     .after = key_value_collection(after, type, time_ms),
                                     .intended = collection_of_item(intended, time_ms)});
}

/* ---- keys ---- */

static bool has_type(const struct item *item, enum value_type type)
{
    return item == NULL || key_value_type(item) == type;
}

/* Whether the real write has changed more than TTLs. */
static bool has_used(const struct merging *merging)
{
    const struct item *before = merging->before;
    const struct item *after = merging->after;
    if (before == NULL || after == NULL) {
        return before != after;
    }
    return value_kind(after->type)->shape.has_members
               ? !key_values_are_equal(before, after, merging->time_ms, false)
               : !key_values_are_identical(before, after);
}

static enum merge_result merge_values(const struct merging *merging, struct key_note *note)
{
    const struct item *any = merging->intended != NULL ? merging->intended
                             : merging->trial != NULL  ? merging->trial
                             : merging->after != NULL  ? merging->after
                                                       : merging->before;
    if (any == NULL) {
        return MERGE_DONE;
    }
    const enum value_type type = key_value_type(any);
    const bool has_parts =
        value_transfer(type)->repair != NULL && !key_is_synonym_list(merging->key);
    const bool is_overwritten =
        merging->is_overwritten ||
        (merging->intended != NULL && is_new(merging->intended, merging->trial));
    if (merging->after == NULL && merging->trial == NULL &&
        (!has_parts || merging->names_removals || is_overwritten || merging->overwrites_any)) {
        return merge_deletion(merging);
    }
    /* Equal results do not prove a replacement: the trial may have popped the lost elements. */
    const bool may_replace = !has_parts || is_overwritten ||
                             (is_new(merging->before, merging->after) &&
                              !key_value_has_changed(merging->intended, merging->trial));
    if (may_replace && are_same_values(merging, merging->trial, merging->after)) {
        return merge_replacement(merging);
    }
    struct item room;
    const struct item *stored =
        key_value_find(&merging->write->trial->before, merging->key, 0, &room);
    if (merging->intended == NULL && stored != NULL) {
        return merge_expired(merging, stored);
    }
    const bool is_used = has_used(merging);
    const bool has_same_parts =
        has_parts && !is_overwritten && has_type(merging->trial, type) &&
        (!is_used || (has_type(merging->before, type) && has_type(merging->after, type)));
    const bool is_merged = has_same_parts ? merge_parts(merging, type, note)
                                          : !has_parts && merge_indivisible(merging);
    if (!is_merged && merging->intended == NULL) {
        intend(merging, NULL);
    }
    if (has_wrong_expiry(merging)) {
        return MERGE_CONFLICT;
    }
    if (!is_merged) {
        return has_same_parts && value_kind(type)->shape.has_members ? MERGE_MEMBER_CONFLICT
                                                                     : MERGE_CONFLICT;
    }
    /* What the client has read may have decided what it adds. It may only take what it has found,
     * as a worker does with a queue. */
    const bool adds = is_used && !merging->takes && !merging->names_removals;
    if (has_relied_on_mistake(merging, adds && merging->write->is_guarded)) {
        return MERGE_CONFLICT;
    }
    return is_used ? MERGE_USED : MERGE_DONE;
}

enum merge_result merge_write(struct later_write *write, struct key_name key, struct key_note *note)
{
    struct item rooms[4];
    const uint64_t time_ms = write->after->time_ms;
    struct merging merging = {.write = write,
                              .key = key,
                              .time_ms = time_ms,
                              .before = key_value_find(write->before, key, time_ms, &rooms[0]),
                              .after = key_value_find(write->after, key, time_ms, &rooms[1]),
                              .intended =
                                  key_value_find(&write->trial->before, key, time_ms, &rooms[2]),
                              .trial = key_value_find(write->trial->after, key, time_ms, &rooms[3]),
                              .names_removals = names_removals(write->command)};
    merging.is_inexact = note->state == KEY_CONFLICT && note->is_inexact;
    merging.has_changed = key_value_has_changed(merging.before, merging.after);
    if (key.database == ETCD_KEYS_DATABASE || command_is_internal(write->command)) {
        return merging.has_changed ? MERGE_REPLACED : MERGE_DONE; /* It has no trial. */
    }
    if (key.database >= DATABASES && !key_is_synonym_list(key) && merging.before == NULL &&
        merging.after != NULL) {
        return MERGE_REPLACED; /* A new user, library or index is defined as a whole. */
    }
    read_key_uses(&merging);
    /* Users, libraries and indexes are removed by commands without keys, which fail if they find
     * nothing. */
    const bool is_removal = merging.names_removals || (!merging.has_keys && merging.trial == NULL);
    return write->has_failed && !is_removal ? MERGE_DONE : merge_values(&merging, note);
}
