/* The health problems of a cluster that follows a source, or has just cut over from one. */
#include "cluster/health/problems.h"

#include "base/number.h"
#include "cluster/health/health.h"
#include "cluster/interface/migration.h"
#include "cluster/node.h"
#include "store/encoding/losses.h"

#include <inttypes.h>

/* Names only the kinds, because the readers of health may have no access to keys or users. */
static void add_losses(const struct kvapp_node *node, const struct migration *migration,
                       struct health *health)
{
    struct buf kinds = {0};
    for (enum loss_kind kind = 0; kind < LOSS_KINDS; kind++) {
        if ((migration->loss_kinds & LOSS_BIT(kind)) != 0) {
            buf_print(&kinds, "%s%s", kinds.size == 0 ? "" : ", ", loss_kind_name(kind));
        }
    }
    health_add(health, HEALTH_LINK_LOSSES, node->config.id,
               "the copy of %.150s has %" PRIu64 " unaccepted loss%s (%.*s), so a cut-over or "
               "takeover fails: KV.LOSSES lists them. Fix each one, or accept it with "
               "KV.SKIPLOSSES or `kvapp migrate --skip`",
               migration->worst.source, migration->losses, migration->losses == 1 ? "" : "es",
               SLICE_ARGS(kinds));
    buf_done(&kinds);
}

void migration_problems_find(struct kvapp_node *node, struct health *health)
{
    struct migration migration;
    char silence[DURATION_TEXT_SIZE];
    if (!view_migration(node, &migration)) {
        return;
    }
    if (migration.partial > 0) {
        health_add(health, HEALTH_LINK_PARTIAL, node->config.id,
                   "the copy of %.150s is incomplete, so reads and a takeover are refused: run "
                   "`kvapp migrate` until it has caught up. If the source is lost, restore a "
                   "backup, or keep the partial data with `kvapp client kv.follow abandon`",
                   migration.worst.source);
    }
    if (migration.held_ms > MIGRATION_SILENT_MS_MAX) {
        health_add(health, HEALTH_LINK_LEASES, node->config.id,
                   "leases from before the cut-over cannot expire while the old etcd may renew "
                   "them: move its clients, and stop it while `kvapp migrate` is running. If it is "
                   "already gone, run `kvapp client kv.follow release`");
    }
    if (migration.broken > 0) {
        health_add(health, HEALTH_LINK_BROKEN, node->config.id,
                   "the copy differs from the source %.150s, because a write has failed (%s): "
                   "KV.FOLLOWING has the full error. Fix the cause, and run `kvapp migrate` with "
                   "--replace",
                   migration.worst.source,
                   migration.worst.error[0] != '\0' ? migration.worst.error
                                                    : "see kvapp migrate's output");
    } else if (migration.fenced_ms > MIGRATION_SILENT_MS_MAX) {
        health_add(
            health, HEALTH_LINK_SILENT, node->config.id,
            "a cut-over from %s began %s ago and has not finished, so both sides may be "
            "refusing writes: run `kvapp migrate` with --cut-over again, or with --roll-back "
            "--force",
            migration.worst.source, number_describe_duration(migration.fenced_ms, silence));
    } else if (migration.silent_ms > MIGRATION_SILENT_MS_MAX &&
               strcmp(migration.worst.phase, LINK_PHASE_CONNECTING) == 0) {
        health_add(
            health, HEALTH_LINK_SILENT, node->config.id,
            "the migration has not reached %s for %s, so the copy may be outdated: check the "
            "source, the network, and that `kvapp migrate` is still running",
            migration.worst.source, number_describe_duration(migration.silent_ms, silence));
    } else if (migration.silent_ms > MIGRATION_SILENT_MS_MAX) {
        health_add(
            health, HEALTH_LINK_SILENT, node->config.id,
            "the migration from %s has not reported for %s, so the copy may be outdated, and "
            "clients still cannot write: run `kvapp migrate` again to resume",
            migration.worst.source, number_describe_duration(migration.silent_ms, silence));
    }
    if (migration.losses > 0) {
        add_losses(node, &migration, health);
    }
}
