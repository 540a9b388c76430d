#include "cluster/quarantine/held_entry.h"

#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"

enum { READ_BYTES = 1024 * 1024 };

void dependents_add(struct dependents *dependents, const struct entry *entry,
                    const struct suspects *suspects)
{
    struct decision *decision = &dependents->decision;
    struct index_range *last =
        decision->range_count == 0 ? NULL : &decision->ranges[decision->range_count - 1];
    const bool is_adjacent = last != NULL && last->last + 1 == entry->index;
    const bool is_same_batch =
        is_adjacent && entry->term == dependents->term && entry->time_ms == dependents->time_ms;
    if (last != NULL && !is_same_batch &&
        (suspects == NULL ||
         !suspects_match(suspects, entry_command(entry->kind, entry->payload)))) {
        return;
    }
    if (is_adjacent) {
        last->last = entry->index;
    } else if (decision->range_count < DECISION_RANGES_MAX) {
        decision->ranges[decision->range_count++] =
            (struct index_range){entry->index, entry->index};
    } else {
        return; /* This retry needs a decision of its own. */
    }
    decision->kind = DECISION_VOID;
    dependents->count++;
    dependents->term = entry->term;
    dependents->time_ms = entry->time_ms;
}

/* The crash record knows which command of the entry was executing, unless the process was killed
 * too early. */
static void describe(struct quarantine *quarantine, const struct entry *entry)
{
    struct held_entry *held = &quarantine->held;
    const struct evidence *recorded = &quarantine->record->entry.evidence;
    struct command command;
    held->has_command = command_decode(entry_command(entry->kind, entry->payload), &command) == 0;
    held->time_ms = entry->time_ms;
    held->evidence = (struct evidence){.index = entry->index};
    if (recorded->index == entry->index && recorded->label.name[0] != '\0') {
        held->evidence = *recorded;
    } else if (held->has_command) {
        held->evidence.fingerprints[EVIDENCE_CALL] = fingerprint_command(&command);
        held->evidence.label = label_of_command(&command);
    }
}

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *sentence)
{
    struct kvapp_node *node = CONTAINER_OF(read, struct quarantine, held.read)->node;
    struct quarantine *quarantine = node->quarantine;
    struct held_entry *held = &quarantine->held;
    held->is_reading = false;
    if (node->shared.state >= NODE_CLOSING || held->index <= raft_base_index(node->core.raft)) {
        return;
    }
    if (err != 0) {
        shared_stop(&node->shared, err, "%s", sentence);
        return;
    }
    for (uint64_t i = 0; i < count; i++) {
        struct entry entry;
        size_t size = 0;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        if (held->next++ == held->index) {
            describe(quarantine, &entry);
        }
        dependents_add(&held->dependents, &entry, &quarantine->record->suspects);
        entries = slice_of(entries.data + size, entries.size - size);
    }
    node->shared.more_work = true;
}

void held_entry_step(struct kvapp_node *node, uint64_t index)
{
    struct held_entry *held = &node->quarantine->held;
    const struct core *core = &node->core;
    if (held->is_reading) {
        return;
    }
    if (held->index != index) {
        *held = (struct held_entry){.index = index, .next = index, .read.on_done = on_read};
    }
    if (index > raft_base_index(core->raft) && held->next <= core->commit_index) {
        held->is_reading = true;
        storage_read_start(core->storage, &held->read, held->next, core->commit_index, READ_BYTES);
    }
}
