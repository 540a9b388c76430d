/*
 * Guesses the mistake when the operator has given only a restore point. A revision is usually the
 * one just before the mistake, so the guess is the first entry that changes a key that existed at
 * that revision. A time is only an estimate, and ordinary writes may follow it, so the largest mass
 * deletion is preferred.
 */
#include "tools/undo/undo_replay.h"

#include "base/fixed_text.h"
#include "etcd/state/calls.h"
#include "store/slots/records.h"

struct description {
    struct logged_writes logged;
    struct buf text; /* of the entry's first write, or the first one that deletes */
    bool deletes;
    bool replaces_database;
};

static bool on_write(struct logged_writes *logged, const struct logged_write *write)
{
    struct description *description = CONTAINER_OF(logged, struct description, logged);
    const struct command *command = write->command;
    const bool deletes = logged_write_deletes(write);
    if (description->text.size == 0 || (deletes && !description->deletes)) {
        buf_clear(&description->text);
        logged_write_describe(write, &description->text);
    }
    description->deletes = description->deletes || deletes;
    description->replaces_database =
        command->operation == OPERATION_CLEAR ||
        (command->operation == OPERATION_CALL && command->number == SWAPDB_NUMBER);
    return !description->replaces_database;
}

static void describe(const struct entry *entry, struct slice command,
                     struct description *ret_description)
{
    *ret_description = (struct description){.logged.on_write = on_write};
    if (command.data[0] == OPERATION_JOIN) {
        buf_print(&ret_description->text, "a large request");
    } else {
        logged_writes_add(&ret_description->logged, entry);
    }
    logged_writes_done(&ret_description->logged);
}

struct changes {
    uint64_t changed; /* selected keys that existed before */
    uint64_t deleted;
    bool has_key_of_moment;
};

/* Every entry also removes a few expired keys and fields, which does not count. */
static struct changes count_changes(const struct guess *guess, const struct map *map)
{
    struct changes changes = {0};
    struct changed_keys keys = {
        .before = &guess->before, .after = map, .databases = guess->mistake->databases};
    for (struct key_change change; changed_keys_read(&keys, map->time_ms, &change);) {
        const struct key_name key = change.key;
        const struct item *before = change.before;
        const struct item *after = change.after;
        struct item room;
        if (before == NULL || !mistake_has_key(guess->mistake, map, key) ||
            !key_value_has_changed(before, after) ||
            (after != NULL && item_earliest(before) <= map->time_ms &&
             !key_values_compare_slowly(before, after) &&
             key_values_are_equal(before, after, map->time_ms, true))) {
            continue;
        }
        changes.changed++;
        changes.deleted += after == NULL;
        changes.has_key_of_moment =
            changes.has_key_of_moment || key_value_find(guess->moment, key, 0, &room) != NULL;
    }
    return changes;
}

void guess_before_entry(struct guess *guess, const struct map *map)
{
    map_fork(&guess->before, map);
}

void guess_after_entry(struct guess *guess, const struct map *map, const struct entry *entry,
                       struct tracker *tracker)
{
    const struct slice command = entry_command(entry->kind, entry->payload);
    struct changes changes = {0};
    struct description description = {0};
    if (command.size > 0 && command_call_number(command) != ETCD_CALL_END_LEASES &&
        command_call_number(command) != SHARD_NUMBER) {
        changes = count_changes(guess, map);
    }
    if (changes.changed > 0) {
        describe(entry, command, &description);
    }
    const uint64_t deleted = description.replaces_database ? UINT64_MAX : changes.deleted;
    const bool is_first = guess->found.count == 0 &&
                          (changes.has_key_of_moment || (guess->prefers_deletions && deleted > 0));
    if (is_first || (guess->prefers_deletions && deleted > 1 && deleted > guess->deleted)) {
        guess->deleted = deleted;
        guess->found = (struct found_writes){
            .count = 1, .first = entry->index, .last = entry->index, .time_ms = entry->time_ms};
        text_copy(guess->found.text, sizeof guess->found.text, buf_slice(&description.text));
        tracker_restart(tracker, &guess->before, map, entry->index, map->time_ms);
        tracker->found = guess->found;
    }
    buf_done(&description.text);
    key_value_drop_fork(&guess->before);
}
