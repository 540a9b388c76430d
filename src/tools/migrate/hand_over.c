#include "tools/migrate/hand_over.h"

#include "program/interrupt.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RETRY_MS = 100 };

/* ---- the intent ---- */

bool hand_over_record_intent(struct hand_over *hand_over)
{
    struct migration *migration = hand_over->migration;
    const uint64_t now_ms = io_wall_ms(migration->io);
    bool is_recorded = false;
    if (!target_record(&migration->target, hand_over->link->name, LINK_RECORD_FENCED, now_ms,
                       &is_recorded)) {
        return migrate_fail_at_target(migration);
    }
    if (is_recorded) {
        (void)snprintf(hand_over->intent, sizeof hand_over->intent, "%" PRIu64, now_ms);
    }
    return true;
}

static bool withdraw(struct hand_over *hand_over)
{
    return target_record(&hand_over->migration->target, hand_over->link->name, LINK_RECORD_FENCED,
                         0, &(bool){false});
}

/* Does not wait for a cluster that is down, since the source's clients are waiting, too. */
bool hand_over_withdraw_intent(struct hand_over *hand_over)
{
    struct target *target = &hand_over->migration->target;
    interrupt_forget();
    return !target_connect(target) || withdraw(hand_over) || !target->lacks_link;
}

/* ---- the cut-over ---- */

bool hand_over_abandon(struct hand_over *hand_over)
{
    if (!hand_over_withdraw_intent(hand_over)) {
        return migrate_fail("another command has removed the link, so the cluster accepts writes");
    }
    interrupt_forget();
    const bool is_open = hand_over->steps->lift(hand_over->source);
    interrupt_forget();
    return migrate_fail(is_open ? "the cut-over was abandoned, and %s accepts writes as before. "
                                  "Make sure that kvapp migrate is running, and repeat --cut-over"
                                : "the cut-over is incomplete, and %s may refuse writes. Repeat "
                                  "--cut-over, or reopen it with --roll-back --force",
                        hand_over->name);
}

/* Below feature level 9. One request removes all links, unless another migration has one. */
static bool stop_links(struct hand_over *hand_over)
{
    struct target *target = &hand_over->migration->target;
    struct source_link *links;
    struct response reply;
    size_t count;
    const bool is_etcd = hand_over->link->keyspace == FOLLOWED_ETCD;
    if (!target_list(target, !is_etcd, &links, &count)) {
        return false;
    }
    free(links);
    if (count == 0 || hand_over->includes_etcd) {
        return target_demand(target, WORDS("KV.FOLLOW", "STOP"), &reply);
    }
    if (!target_list(target, is_etcd, &links, &count)) {
        return false;
    }
    bool is_stopped = true;
    for (size_t i = 0; i < count && is_stopped; i++) {
        is_stopped = target_stop(target, links[i].name);
    }
    free(links);
    return is_stopped;
}

static bool remove_links(struct hand_over *hand_over)
{
    struct target *target = &hand_over->migration->target;
    struct source_link link = *hand_over->link;
    struct response reply;
    const char *const *finish = WORDS("KV.FOLLOW", "FINISH", link.name, hand_over->intent,
                                      hand_over->includes_etcd ? "ALL" : NULL);
    interrupt_forget();
    const bool is_known = (hand_over->intent[0] != '\0' ? target_demand(target, finish, &reply)
                                                        : stop_links(hand_over)) &&
                          target_find(target, &link);
    interrupt_forget();
    if (!is_known) {
        return migrate_fail("the cluster: %s\nIt has all data and may already accept writes, so %s "
                            "still refuses them. Repeat --cut-over",
                            target->channel.error, hand_over->name);
    }
    return link.epoch == 0 ||
           migrate_fail("a new copy has begun, or another cut-over or a rollback has taken over") ||
           hand_over_abandon(hand_over);
}

bool hand_over_run(struct hand_over *hand_over)
{
    const struct hand_over_steps *steps = hand_over->steps;
    void *source = hand_over->source;
    if (!hand_over_record_intent(hand_over)) {
        return false;
    }
    return steps->fence(source) && steps->drain(source) && steps->prove(source)
               ? remove_links(hand_over)
               : hand_over_abandon(hand_over);
}

/* ---- the forced rollback ---- */

/* Makes the cluster refuse writes. Prints nothing. */
static bool fence_cluster(struct hand_over *hand_over, bool *ret_has_diverged)
{
    struct target *target = &hand_over->migration->target;
    struct source_link *link = hand_over->link;
    struct source_link of_etcd = {
        .name = ETCD_LINK, .keyspace = FOLLOWED_ETCD, .source = FENCE_SOURCE};
    struct response reply;
    if (!target_find(target, link)) {
        return false;
    }
    /* The cluster still follows, so it has no writes of its own, unless a cut-over races us. */
    if (link->epoch != 0 && link->position[0] != '\0') {
        if (withdraw(hand_over)) {
            *ret_has_diverged = false;
            return true;
        }
        if (!target->lacks_link) {
            return false;
        }
    }
    if (hand_over->includes_etcd &&
        (!target_find(target, &of_etcd) ||
         (of_etcd.position[0] == '\0' &&
          (!target_start(target, &of_etcd, true) ||
           !target_note(target, &of_etcd, LINK_PHASE_DIVERGED, 0, &reply))))) {
        return false;
    }
    return migration_start_link(hand_over->migration, link, true) &&
           target_note(target, link, LINK_PHASE_DIVERGED, 0, &reply);
}

bool hand_over_force_back(struct hand_over *hand_over)
{
    struct migration *migration = hand_over->migration;
    const struct channel *channel = &migration->target.channel;
    bool has_diverged = true;
    bool is_fenced = fence_cluster(hand_over, &has_diverged);
    if (!is_fenced && (channel->is_refused || interrupt_pending())) {
        return migrate_fail_at_target(migration);
    }
    if ((has_diverged && !hand_over->steps->say_what_is_lost(hand_over->source, is_fenced)) ||
        !hand_over->steps->reopen(hand_over->source, has_diverged)) {
        return false;
    }
    migrate_say("The source accepts writes. Point your applications at %s now.",
                migration->url.address);
    if (!is_fenced) {
        migrate_say("The cluster is unavailable, and accepts writes when it returns. Keep this "
                    "command running to block them.");
    }
    while (!is_fenced && !channel->is_refused && channel_sleep(migration->io, RETRY_MS)) {
        is_fenced = fence_cluster(hand_over, &has_diverged);
    }
    migrate_say(is_fenced ? "The cluster refuses writes, and keeps its data."
                          : "The cluster may still accept writes. Run --roll-back --force again.");
    return is_fenced || migrate_fail_at_target(migration);
}
