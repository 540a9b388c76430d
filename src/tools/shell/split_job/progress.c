#include "tools/shell/split_job/progress.h"

#include "base/amounts.h"
#include "tools/shell/status/cluster_map.h"
#include "tools/shell/status/info.h"
#include "tools/shell/status/status.h"

#include <inttypes.h>

enum { STATUS_WAIT_MS = 1000 };

static const char *const stage_names[] = {
    [STAGE_WAITING] = "waiting",
    [STAGE_COPYING] = "copying",
    [STAGE_HANDING_OVER] = "handing_over",
    [STAGE_SWEEPING] = "sweeping",
};

/* ---- asking ---- */

/* Returns whether all of them have replied. */
static bool ask_new_servers(struct kvapp_client *shard, struct split_progress *progress)
{
    const struct server_poll poll = cluster_map_poll_shard(shard, &progress->row, STATUS_WAIT_MS);
    size_t reached = 0;
    for (const struct kvapp_member *member = poll.at; member < poll.at + poll.count; member++) {
        const struct shard_member *listed = shard_row_member(&progress->row, member->id);
        if (member->reachable && listed != NULL) {
            const size_t place = (size_t)(listed - progress->row.members);
            progress->is_reachable[place] = true;
            progress->indexes[place] = member->witness ? member->last_index : member->applied_index;
            reached++;
        }
    }
    return reached == progress->row.member_count;
}

static void ask_for_snapshots(struct kvapp_client *shard, const char *leader,
                              struct split_progress *progress)
{
    struct redis_link *link = redis_link_new(shard, leader, STATUS_WAIT_MS);
    struct kvapp_reply info;
    const bool has_replied = info_ask(link, "cluster", &info);
    for (size_t i = 0; has_replied && i < progress->row.member_count; i++) {
        char field[64];
        (void)snprintf(field, sizeof field, "split_snapshot_percent_%" PRIu64,
                       progress->row.members[i].id);
        progress->snapshots[i] =
            (struct split_snapshot){info_text(&info, field).size > 0, info_number(&info, field)};
    }
    redis_link_free(link);
}

static void ask_leader(struct kvapp_client *shard, struct split_progress *progress)
{
    struct kvapp_member members[MEMBERS_MAX];
    struct kvapp_health health = {0};
    size_t count = 0;
    (void)kvapp_status(shard, STATUS_WAIT_MS, members, &count);
    const uint64_t leader = status_leader(members, count);
    for (const struct kvapp_member *member = members; member < members + count; member++) {
        if (member->reachable && leader != 0) {
            progress->commit_index = larger(progress->commit_index, member->commit_index);
        }
        if (!member->reachable || member->id != leader) {
            continue;
        }
        ask_for_snapshots(shard, member->address, progress);
        if (kvapp_health(shard, member->address, &health) != 0) {
            health.count = 0;
        }
    }
    for (size_t i = 0; i < health.count; i++) {
        if (strcmp(health.at[i].problem, "split_waits") == 0) {
            progress->obstacle = health.at[i];
        }
    }
}

void split_progress_ask(struct kvapp_client *shard, const struct shard_report *report,
                        struct split_progress *ret_progress)
{
    struct split_progress *progress = ret_progress;
    *progress = (struct split_progress){.parent = report->number};
    if (report->phase == SPLIT_NONE) {
        progress->stage = report->is_sweeping ? STAGE_SWEEPING : STAGE_NONE;
        return;
    }
    progress->child = report->child;
    progress->slot_count = report->child_slot_count;
    progress->row = report->child_row;
    const bool are_all_reachable = ask_new_servers(shard, progress);
    if (report->phase != SPLIT_COPYING) {
        progress->stage = STAGE_HANDING_OVER;
        return;
    }
    ask_leader(shard, progress);
    progress->stage =
        are_all_reachable && progress->obstacle.sentence[0] == '\0' ? STAGE_COPYING : STAGE_WAITING;
}

/* ---- printing ---- */

static void put_unreachable(const struct split_progress *progress, const char *lead,
                            struct buf *out)
{
    for (size_t i = 0; i < progress->row.member_count; i++) {
        const struct shard_member *member = &progress->row.members[i];
        if (!progress->is_reachable[i]) {
            buf_print(out, "%snode %" PRIu64 " at %s", lead, member->id, member->address);
            lead = ", ";
        }
    }
}

/* The leader names only the first missing server, so the list of all is better. */
static bool is_about_unreachable(const struct split_progress *progress)
{
    return memchr(progress->is_reachable, 0, progress->row.member_count) != NULL &&
           strstr(progress->obstacle.sentence, "is not connected") != NULL;
}

static void put_percentages(const struct split_progress *progress, struct buf *out)
{
    buf_print(out, "copying %" PRIu64 " entries:", progress->commit_index);
    for (size_t i = 0; i < progress->row.member_count; i++) {
        const uint64_t index = least(progress->indexes[i], progress->commit_index);
        buf_print(out, "%s node %" PRIu64, i == 0 ? "" : ",", progress->row.members[i].id);
        if (progress->snapshots[i].is_sent) {
            buf_print(out, " has %" PRIu64 "%% of a snapshot", progress->snapshots[i].percent);
        } else {
            buf_print(out, " has %" PRIu64 "%%", 100 * index / progress->commit_index);
        }
    }
}

void split_progress_describe(const struct split_progress *progress, struct buf *out)
{
    if (progress->stage == STAGE_SWEEPING) {
        buf_print(out, "sweeping: shard %u is deleting the keys that it no longer owns",
                  progress->parent);
    } else if (progress->stage == STAGE_HANDING_OVER) {
        buf_print(out, "handing over the slots");
        put_unreachable(progress, "; no reply from ", out);
    } else if (progress->obstacle.sentence[0] != '\0' && !is_about_unreachable(progress)) {
        buf_print(out, "%s", progress->obstacle.sentence);
    } else if (progress->stage == STAGE_WAITING) {
        put_unreachable(progress, "waiting for ", out);
    } else if (progress->commit_index == 0) {
        buf_print(out, "waiting for a leader of shard %u", progress->parent);
    } else {
        put_percentages(progress, out);
    }
}

void split_progress_put_lines(const struct split_progress *progress, struct buf *out)
{
    if (progress->stage == STAGE_NONE) {
        return;
    }
    if (progress->stage != STAGE_SWEEPING) {
        buf_print(out, "Split: %u slots of shard %u move to shard %u at", progress->slot_count,
                  progress->parent, progress->child);
        for (size_t i = 0; i < progress->row.member_count; i++) {
            const struct shard_member *member = &progress->row.members[i];
            buf_print(out, "%s %s%s", i == 0 ? "" : ",", member->address,
                      member->is_witness ? " (witness)" : "");
        }
        buf_put_u8(out, '\n');
    }
    buf_print(out, "Split: ");
    split_progress_describe(progress, out);
    buf_put_u8(out, '\n');
}

json_t *split_progress_json(const struct split_progress *progress)
{
    if (progress->stage == STAGE_NONE) {
        return json_null();
    }
    json_t *object = json_pack("{s:s}", "stage", stage_names[progress->stage]);
    if (progress->stage == STAGE_SWEEPING) {
        return object;
    }
    json_t *servers = json_array();
    for (size_t i = 0; i < progress->row.member_count; i++) {
        const struct shard_member *member = &progress->row.members[i];
        const struct split_snapshot *snapshot = &progress->snapshots[i];
        json_t *percent =
            snapshot->is_sent ? json_integer((json_int_t)snapshot->percent) : json_null();
        output_add(servers,
                   json_pack("{s:I, s:o, s:b, s:b, s:I, s:o}", "id", (json_int_t)member->id,
                             "address", output_json_text(member->address), "witness",
                             member->is_witness, "reachable", progress->is_reachable[i], "index",
                             (json_int_t)progress->indexes[i], "snapshot_percent", percent));
    }
    output_set_number(object, "new_shard", progress->child);
    output_set_number(object, "slot_count", progress->slot_count);
    output_set(object, "servers", servers);
    output_set(object, "problem",
               progress->obstacle.sentence[0] == '\0'
                   ? json_null()
                   : output_json_text(progress->obstacle.sentence));
    return object;
}
