#include "cluster/memory/reports.h"

#include "cluster/disk/disk_full.h"
#include "cluster/node.h"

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
    place->disk = memory->disk;
    if (memory->kind == PEER_MEMORY_DISK) {
        place->disk_limit = *memory;
        place->disk_limit_us = now_us;
    } else {
        place->memory = *memory;
        place->memory_us = now_us;
    }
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

void memory_reports_hear_share(struct kvapp_node *node, uint64_t id,
                               const struct copy_request *request)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct memory_report *report = &node->memory.members.all[i];
        if (report->id == id) {
            report->share_size = request->share_size;
            report->limits_cache = request->limits_cache;
            report->share_us = io_now_us(node->io);
        }
    }
}

void memory_reports_forget(struct memory_reports *reports, uint64_t id)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (reports->all[i].id == id) {
            reports->all[i] = (struct memory_report){0};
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

static bool is_recent(uint64_t heard_us, uint64_t now_us)
{
    return heard_us != 0 && now_us - heard_us <= FORGET_US;
}

static const struct memory_report *find(const struct memory_reports *reports, uint64_t id)
{
    static const struct memory_report none = {0};
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (reports->all[i].id == id) {
            return &reports->all[i];
        }
    }
    return &none;
}

bool memory_reports_find_share(const struct memory_reports *reports, uint64_t now_us, uint64_t id,
                               uint64_t *ret_size)
{
    const struct memory_report *report = find(reports, id);
    *ret_size = report->share_size;
    return is_recent(report->share_us, now_us);
}

uint64_t memory_reports_max_of_others(const struct kvapp_node *node, uint64_t id)
{
    const struct raft_membership *membership = newest_members(node);
    uint64_t max = UINT64_MAX;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        const struct memory_report *report = find(&node->memory.members, member->id);
        if (member->voter && member->id != id &&
            is_recent(report->memory_us, io_now_us(node->io))) {
            max = least(max, report->memory.state_max);
        }
    }
    return max;
}

static void apply_limit(struct memory_reports *reports, uint64_t now_us,
                        const struct memory_report *report, const struct peer_memory *limit)
{
    if (limit->state_max < reports->nearest.memory.state_max) {
        reports->nearest = *report;
        reports->nearest.memory = *limit;
    }
    const uint64_t held = now_us - report->held_us <= MEMORY_INTERVAL_US ? report->held : 0;
    reports->room = least(reports->room, minus(limit->state_max, held));
    if (limit->kind != PEER_MEMORY_OPTION && limit->kind != PEER_MEMORY_DISK) {
        reports->system_free = least(reports->system_free, limit->available);
    } else if (limit->system_free != 0) {
        reports->system_free = least(reports->system_free, limit->system_free);
    }
}

/* Returns the voter with the smallest disk of the working majority with the largest disks. NULL: a
 * majority has reported no limit. */
static const struct memory_report *find_quorum_disk(const struct memory_reports *reports,
                                                    uint64_t now_us,
                                                    const struct limiting_voters *voters)
{
    const struct memory_report *ascending[MEMBERS_MAX];
    size_t count = 0;
    size_t spare = (voters->count - 1) / 2; /* how many more voters may fall behind */
    for (size_t i = 0; i < voters->count; i++) {
        const struct memory_report *report = find(reports, voters->at[i].id);
        if (voters->at[i].is_away || !voters->at[i].keeps_up) {
            spare = minus(spare, 1);
            continue;
        }
        if (!is_recent(report->disk_limit_us, now_us)) {
            continue;
        }
        size_t at = count++;
        for (; at > 0 && ascending[at - 1]->disk_limit.state_max > report->disk_limit.state_max;
             at--) {
            ascending[at] = ascending[at - 1];
        }
        ascending[at] = report;
    }
    return spare < count ? ascending[spare] : NULL;
}

void memory_reports_compare(struct memory_reports *reports, uint64_t now_us,
                            const struct limiting_voters *voters)
{
    reports->nearest = (struct memory_report){.memory = {.state_max = UINT64_MAX}};
    reports->room = reports->system_free = UINT64_MAX;
    for (size_t i = 0; i < voters->count; i++) {
        const struct memory_report *report = find(reports, voters->at[i].id);
        if (voters->at[i].keeps_up && is_recent(report->memory_us, now_us)) {
            apply_limit(reports, now_us, report, &report->memory);
        }
    }
    for (size_t i = 0; i < MEMBERS_MAX && voters->is_cache; i++) {
        const struct memory_report *report = &reports->all[i];
        if (report->limits_cache && is_recent(report->share_us, now_us) &&
            is_recent(report->memory_us, now_us)) {
            apply_limit(reports, now_us, report, &report->memory);
        }
    }
    const struct memory_report *disk =
        voters->is_cache ? find_quorum_disk(reports, now_us, voters) : NULL;
    if (disk != NULL) {
        apply_limit(reports, now_us, disk, &disk->disk_limit);
    }
}

bool memory_reports_is_rebuilding(const struct memory_reports *reports, uint64_t now_us,
                                  uint64_t id)
{
    const struct memory_report *report = find(reports, id);
    return is_recent(report->memory_us, now_us) && report->memory.is_rebuilding;
}

/* ---- messages ---- */

static void send_limit(const struct kvapp_node *node, struct peer_memory limit,
                       struct send_buffer *out)
{
    limit.disk = disk_full_report(node->disk_full);
    if (!node->config.is_witness) {
        limit.system_free = larger(node->memory.free, 1);
    }
    peer_memory_encode(&limit, send_buffer_begin(out));
    send_buffer_end(out);
}

void memory_reports_send(const struct kvapp_node *node, const struct raft_message *message,
                         uint64_t *told_us, struct send_buffer *out)
{
    if (message->type != RAFT_APPEND_RESPONSE) {
        return;
    }
    const struct memory_report *own = find(&node->memory.members, node->config.id);
    if (own->heard_us == *told_us) {
        return;
    }
    *told_us = own->heard_us;
    if (own->id != 0 && own->memory_us == own->heard_us) {
        send_limit(node, own->memory, out);
    }
    if (own->id != 0 && own->disk_limit_us == own->heard_us) {
        send_limit(node, own->disk_limit, out);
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
