#include "node/memory/reports.h"

#include "node/node.h"

enum { FORGET_US = 10 * MEMORY_INTERVAL_US };

void memory_reports_hear(struct memory_reports *reports, uint64_t now_us, uint64_t id,
                         const struct peer_memory *memory)
{
    struct memory_report *place = &reports->all[0];
    for (size_t i = 0; i < MEMBERS_MAX && place->id != id; i++) {
        struct memory_report *report = &reports->all[i];
        /* If the member has no report yet, replace the oldest one. */
        if (report->id == id || report->heard_us < place->heard_us) {
            place = report;
        }
    }
    if (place->id != id) {
        *place = (struct memory_report){.id = id};
    }
    place->heard_us = now_us;
    place->memory = *memory;
}

void memory_reports_hear_held(struct memory_reports *reports, uint64_t now_us, uint64_t id,
                              uint64_t held)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (reports->all[i].id == id) {
            reports->all[i].held = held;
            reports->all[i].held_us = now_us;
        }
    }
}

void memory_reports_forget_options(struct memory_reports *reports)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (reports->all[i].memory.kind == PEER_MEMORY_OPTION) {
            reports->all[i] = (struct memory_report){0};
        }
    }
}

void memory_reports_compare(struct memory_reports *reports, uint64_t now_us,
                            const struct raft_membership *membership)
{
    reports->nearest = (struct memory_report){.memory = {.state_max = UINT64_MAX}};
    reports->room = reports->system_free = UINT64_MAX;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct memory_report *report = &reports->all[i];
        const struct peer_memory *memory = &report->memory;
        if (report->id == 0 || now_us - report->heard_us > FORGET_US ||
            raft_find_member(membership, report->id) == NULL) {
            continue;
        }
        if (memory->state_max < reports->nearest.memory.state_max) {
            reports->nearest = *report;
        }
        const uint64_t held = now_us - report->held_us <= MEMORY_INTERVAL_US ? report->held : 0;
        reports->room = least(reports->room, minus(memory->state_max, held));
        if (memory->kind != PEER_MEMORY_OPTION && memory->kind != PEER_MEMORY_DISK) {
            reports->system_free = least(reports->system_free, memory->available);
        } else if (memory->system_free != 0) {
            reports->system_free = least(reports->system_free, memory->system_free);
        }
    }
}

void memory_reports_send(const struct kvapp_node *node, const struct raft_message *message,
                         uint64_t *told_us, struct send_buffer *out)
{
    if (message->type != RAFT_APPEND_RESPONSE ||
        !level_is_spoken_by(&node->shared, message->to, LEVEL_MEMORY)) {
        return;
    }
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct memory_report *report = &node->memory.members.all[i];
        if (report->id == node->config.id && report->heard_us != *told_us) {
            *told_us = report->heard_us;
            struct peer_memory memory = report->memory;
            memory.disk = level_is_spoken_by(&node->shared, message->to, LEVEL_FULL_DISKS)
                              ? disk_full_report(&node->disk_full)
                              : PEER_DISK_HAS_SPACE;
            if (memory.kind == PEER_MEMORY_DISK &&
                !level_is_spoken_by(&node->shared, message->to, LEVEL_SMALL_DISKS)) {
                memory.kind = PEER_MEMORY_MACHINE;
            }
            if (level_is_spoken_by(&node->shared, message->to, LEVEL_WORK) &&
                !node->config.is_witness) {
                memory.system_free = larger(node->memory.free, 1);
            }
            memory.is_compacting = memory.is_compacting &&
                                   level_is_spoken_by(&node->shared, message->to, LEVEL_COMPACTION);
            peer_memory_encode(&memory, send_buffer_begin(out));
            send_buffer_end(out);
        }
    }
}

int memory_reports_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct memory_reports *reports = &node->memory.members;
    struct peer_memory report;
    const int err = peer_memory_decode(payload, &report);
    if (err == 0) {
        memory_reports_hear(reports, io_now_us(node->io), from, &report);
        memory_compare_members(&node->memory);
    }
    return err;
}
