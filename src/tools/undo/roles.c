/* Decides for the tracker whether a write is part of the mistake, a later write, or undo's own. */
#include "tools/undo/tracker.h"

#include "base/fixed_text.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "tools/undo/etcd_operations.h"
#include "tools/undo/patch.h"

enum { LONG_STRING_SIZE = 4096 };

static bool may_touch_open_key(struct tracker *tracker, const struct command *command)
{
    if (affected_keys_are_empty(&tracker->keys)) {
        return false;
    }
    if (command_is_internal(command) || operation_has(command->operation, HAS_POSITION) ||
        command_has(command, ROW_STORES)) {
        return true;
    }
    struct command_keys keys;
    struct key_note note;
    bool has_keys = false;
    command_keys_begin(&keys, command);
    for (struct slice name; command_keys_next(&keys, &name); has_keys = true) {
        if (affected_keys_get(&tracker->keys, (struct key_name){keys.database, name}, &note) &&
            key_note_is_open(&note)) {
            return true;
        }
    }
    return !has_keys;
}

/* Whether the write edits a long string that has a conflict. That cannot end the conflict, and
 * observing it would copy the string twice. The intended value is then no longer known. */
static bool skip_edit(struct tracker *tracker, const struct command *command)
{
    const char *group = command_is_call(command->operation) ? command_row(command)->group : "";
    const bool edits = command->operation == OPERATION_APPEND ||
                       command->operation == OPERATION_SET_RANGE ||
                       (group != NULL && strcmp(group, "bitmap") == 0);
    struct command_keys keys;
    struct key_name key = {.database = command->database};
    struct slice other;
    struct key_note note;
    struct item room;
    command_keys_begin(&keys, command);
    if (!edits || !command_keys_next(&keys, &key.name) || command_keys_next(&keys, &other) ||
        !affected_keys_get(&tracker->keys, key, &note) || note.state != KEY_CONFLICT) {
        return false;
    }
    const struct item *intended = key_value_find(&tracker->keys.intended->map, key, 0, &room);
    if (intended == NULL || item_weight(intended) < LONG_STRING_SIZE) {
        return false;
    }
    note.is_inexact = true;
    affected_keys_put(&tracker->keys, key, &note);
    return true;
}

static void count_mistake(struct tracker *tracker, const struct logged_write *write)
{
    struct found_writes *found = &tracker->found;
    if (found->count++ == 0) {
        struct buf text = {0};
        logged_write_describe(write, &text);
        text_copy(found->text, sizeof found->text, buf_slice(&text));
        buf_done(&text);
        found->first = tracker->first_index;
        found->time_ms = write->entry->time_ms;
    }
    found->last = write->entry->index;
}

/* The servers end leases and evict keys on their own, so that says nothing about intentions. */
enum write_role role_of_write(struct tracker *tracker, const struct command *command)
{
    const struct logged_write write = {tracker->entry, command};
    const bool is_call = command_is_call(command->operation);
    if (operation_has(command->operation, CHANGES_UPLOAD) || mistake_ignores(command)) {
        return ROLE_NONE;
    }
    if (tracker->entry_role != ROLE_NONE) {
        return tracker->entry_role;
    }
    if (tracker->is_writing && etcd_command_is_marked(command)) {
        return ROLE_OWN;
    }
    if (mistake_has_write(tracker->mistake, &write, tracker->first_index)) {
        count_mistake(tracker, &write);
        return ROLE_MISTAKE;
    }
    const bool is_eviction = is_call && command->number == EVICT_NUMBER;
    return !is_eviction && may_touch_open_key(tracker, command) && !skip_edit(tracker, command)
               ? ROLE_LATER
               : ROLE_NONE;
}

static bool is_own_session(const struct tracker *tracker, uint64_t session)
{
    for (size_t at = 0; at < tracker->own_sessions.size; at += sizeof session) {
        if (get_u64(tracker->own_sessions.data + at) == session) {
            return true;
        }
    }
    return false;
}

void tracker_own_session(struct tracker *tracker, uint64_t session)
{
    if (session != 0 && !is_own_session(tracker, session)) {
        buf_put_u64(&tracker->own_sessions, session);
    }
}

/* The patch of an earlier run is recognized by its mark. One for another mistake is an ordinary
 * write. */
enum write_role role_of_entry(struct tracker *tracker, const struct entry *entry)
{
    struct command command;
    struct patch_mark mark;
    struct key_note note;
    if (affected_keys_are_empty(&tracker->keys) ||
        command_decode(entry_command(entry->kind, entry->payload), &command) != 0 ||
        command.session == 0) {
        return ROLE_NONE;
    }
    if (is_own_session(tracker, command.session)) {
        return ROLE_OWN;
    }
    if (!patch_read_mark(&command, &mark) || !affected_keys_get(&tracker->keys, mark.key, &note) ||
        !key_note_is_open(&note) || mark.last < note.first || note.last < mark.first) {
        return ROLE_NONE;
    }
    return mark.first == note.first && mark.last == note.last ? ROLE_OWN : ROLE_OTHER_UNDO;
}
