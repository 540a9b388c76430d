/* The health problems of backups and of the log archive. */
#include "cluster/health/problems.h"

#include "base/amounts.h"
#include "base/number.h"
#include "cluster/cluster_clock.h"
#include "cluster/health/health.h"
#include "cluster/node.h"

#include <inttypes.h>

void backup_problems_measure(struct kvapp_node *node, struct last_backup *ret_backup)
{
    *ret_backup = (struct last_backup){0};
    if (node->core.raft == NULL || node_kv(node) == NULL || node->shared.has_dropped_state) {
        return;
    }
    struct backup_summary summary;
    kv_backups(node_kv(node), &summary);
    const bool exists = summary.by[0] != '\0';
    if (!exists && summary.every_ms == 0) {
        return;
    }
    const uint64_t now_ms = cluster_clock_now_ms(node);
    /* A follower's cluster time may be a little behind that of the entries which it has applied. */
    const uint64_t expected_for_ms = minus(now_ms, summary.expected_ms);
    const uint64_t limit_ms = 2 * summary.every_ms;
    memcpy(ret_backup->by, summary.by, sizeof summary.by);
    ret_backup->age_ms = exists ? minus(now_ms, summary.taken_ms) : expected_for_ms;
    ret_backup->every_ms = summary.every_ms;
    ret_backup->is_overdue =
        limit_ms != 0 && ret_backup->age_ms > limit_ms && expected_for_ms > limit_ms;
}

static void check_backup(struct kvapp_node *node, struct health *health)
{
    const struct last_backup backup = health->backup;
    char age[DURATION_TEXT_SIZE];
    char every[DURATION_TEXT_SIZE];
    if (backup.is_overdue) {
        health_add(
            health, HEALTH_BACKUP, node->config.id,
            "there has been no successful backup for %s, though the interval is %s: start `kvapp "
            "client backup --every`, or check its output for errors",
            number_describe_duration(backup.age_ms, age),
            number_describe_duration(backup.every_ms, every));
    }
}

/* Notes trail the archiver, so a position before the log is a problem only if it is also old. */
static void check_archive(struct kvapp_node *node, struct health *health)
{
    struct archive_view archive;
    char lag[DURATION_TEXT_SIZE];
    view_archive(node, &archive);
    if (archive.is_overdue && archive.is_retained) {
        health_add(
            health, HEALTH_ARCHIVE, node->config.id,
            "the log archive in %s lacks the writes of the last %s: start `kvapp client backup "
            "--log-every`, or check its output for errors. Its version must not be older than the "
            "cluster's",
            archive.note.place, number_describe_duration(archive.lag_ms, lag));
    } else if (archive.is_overdue) {
        health_add(
            health, HEALTH_ARCHIVE_GAP, node->config.id,
            "the log archive in %s lacks the writes of the last %s, and the leader no longer has "
            "entry %" PRIu64 ": start `kvapp client backup --log-every`, or check its output for "
            "errors. It takes a new base backup if no member has that entry",
            archive.note.place, number_describe_duration(archive.lag_ms, lag),
            archive.note.position + 1);
    }
    struct item room;
    const struct map *map = archive.note.chain == 0 ? NULL : kv_map(node_kv(node));
    const struct slice damage = map == NULL ? slice_of(NULL, 0) : archives_find_damage(map, &room);
    if (damage.size > 0) {
        health_add(
            health, HEALTH_ARCHIVE_DAMAGED, node->config.id,
            "the log archive is damaged: %.*s. The archiver takes a new backup. `kvapp verify` "
            "lists the damage and what can still be restored",
            SLICE_ARGS(damage));
    }
}

void backup_problems_find(struct kvapp_node *node, struct health *health)
{
    check_backup(node, health);
    check_archive(node, health);
}
