#include "tools/migrate/hand_over.h"

#include "base/number.h"
#include "config/program/interrupt.h"

/* This record belongs to no link. It holds the intent, and the shard count at the cut-over. */
#define RECORD_RECEIPT "cut-over"

enum { RETRY_MS = 100 };

/* ---- receipts ---- */

bool hand_over_clear_receipt(struct target *shard)
{
    return target_record(shard, "", RECORD_RECEIPT, "");
}

bool hand_over_find_receipt(struct target *shard, uint64_t *ret_shard_count)
{
    struct response records;
    if (!target_demand(shard, WORDS("KV.FOLLOWING", ""), &records)) {
        return false;
    }
    struct slice receipt = response_field(records, RECORD_RECEIPT).text;
    if (text_split(&receipt, ' ').size == 0) {
        *ret_shard_count = 0;
    } else if (!number_parse_digits(receipt, ret_shard_count)) {
        *ret_shard_count = SHARDS_MAX; /* Release 0.8 stored only the intent. */
    }
    return true;
}

static bool store_receipt(const struct hand_over *hand_over, struct target *shard)
{
    char receipt[2 * sizeof(struct decimal)];
    (void)snprintf(receipt, sizeof receipt, "%s %zu", hand_over->intent.text,
                   hand_over->migration->layout.count);
    return target_record(shard, "", RECORD_RECEIPT, receipt);
}

/* ---- the intent ---- */

bool hand_over_record_intent(struct hand_over *hand_over)
{
    hand_over->intent = decimal(io_wall_ms(hand_over->migration->io));
    for (size_t i = 0; i < hand_over->part_count; i++) {
        const struct hand_over_part *part = &hand_over->parts[i];
        if (!target_record(part->target, part->link->name, LINK_RECORD_FENCED,
                           hand_over->intent.text)) {
            return migrate_fail_at(part->target);
        }
    }
    return true;
}

static bool withdraw(const struct hand_over *hand_over, const struct hand_over_part *part)
{
    return target_record(part->target, part->link->name, LINK_RECORD_FENCED, "0") &&
           (!hand_over->covers_shards || hand_over_clear_receipt(part->target));
}

/* Does not wait for a cluster that is down, since the source's clients are waiting, too. */
bool hand_over_withdraw_intent(struct hand_over *hand_over)
{
    bool has_links = true;
    interrupt_forget();
    for (size_t i = 0; i < hand_over->part_count && has_links; i++) {
        const struct hand_over_part *part = &hand_over->parts[i];
        has_links =
            !target_connect(part->target) || withdraw(hand_over, part) || !part->target->lacks_link;
    }
    return has_links;
}

/* ---- the cut-over ---- */

static bool fail_after_commit(const struct hand_over *hand_over)
{
    interrupt_forget();
    return migrate_fail("the cut-over is incomplete. Some shards may accept writes already, so %s "
                        "stays fenced. Make sure that kvapp migrate is running, and repeat "
                        "--cut-over",
                        hand_over->name);
}

bool hand_over_abandon(struct hand_over *hand_over)
{
    if (hand_over->is_committed || !hand_over_withdraw_intent(hand_over)) {
        return hand_over->covers_shards
                   ? fail_after_commit(hand_over)
                   : migrate_fail(
                         "another command has removed the link, so the cluster accepts writes");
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

/* Returns whether the outcome is known. */
static bool remove_part(const struct hand_over *hand_over, const struct hand_over_part *part,
                        bool *ret_is_removed)
{
    struct target *target = part->target;
    struct source_link link = *part->link;
    struct response reply;
    const char *const *finish = WORDS("KV.FOLLOW", "FINISH", link.name, hand_over->intent.text,
                                      hand_over->includes_etcd ? "ALL" : NULL);
    interrupt_forget();
    const bool is_known = (!hand_over->covers_shards || store_receipt(hand_over, target)) &&
                          target_demand(target, finish, &reply) && target_find(target, &link);
    interrupt_forget();
    if (!is_known) {
        return migrate_fail("%s: %s\nIt has all data and may already accept writes, so %s "
                            "still refuses them. Repeat --cut-over",
                            target_name(target).text, target->channel.error, hand_over->name);
    }
    *ret_is_removed = link.epoch == 0;
    if (link.epoch != 0) {
        (void)migrate_fail(
            "a new copy has begun, or another cut-over or a rollback has taken over");
    }
    return true;
}

/* One shard's failure does not keep the others from accepting writes. */
static bool remove_links(struct hand_over *hand_over)
{
    bool is_complete = true;
    for (size_t i = 0; i < hand_over->part_count; i++) {
        bool is_removed = false;
        if (remove_part(hand_over, &hand_over->parts[i], &is_removed) && !is_removed &&
            !hand_over->is_committed) {
            return hand_over_abandon(hand_over);
        }
        hand_over->is_committed = true;
        is_complete = is_complete && is_removed;
    }
    return is_complete || (hand_over->covers_shards && fail_after_commit(hand_over));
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

/* Makes the part refuse writes. Prints nothing. */
static bool fence_part(const struct hand_over *hand_over, const struct hand_over_part *part,
                       bool *ret_has_diverged)
{
    struct target *target = part->target;
    struct source_link *link = part->link;
    struct source_link of_etcd = {
        .name = ETCD_LINK, .keyspace = FOLLOWED_ETCD, .source = FENCE_SOURCE};
    struct response reply;
    if (!target_find(target, link)) {
        return false;
    }
    if (target->shard_count > 1 && link->keyspace == FOLLOWED_REDIS && !hand_over->covers_shards) {
        target->channel.is_refused = true;
        return channel_fail(&target->channel,
                            "a forced rollback must work while shards are down, so list them all "
                            "in --cluster, as in A,B,C/D,E,F");
    }
    /* The cluster still follows, so it has no writes of its own, unless a cut-over races us. */
    if (link->epoch != 0 && link->position[0] != '\0') {
        if (withdraw(hand_over, part)) {
            *ret_has_diverged = false;
            return true;
        }
        if (!target->lacks_link) {
            return false;
        }
    }
    if (hand_over->includes_etcd && target->shard == 0 &&
        (!target_find(target, &of_etcd) ||
         (of_etcd.position[0] == '\0' &&
          (!target_start(target, &of_etcd, LINK_RESETS) ||
           !target_note(target, &of_etcd, LINK_PHASE_DIVERGED, 0, &reply))))) {
        return false;
    }
    return migration_start_link(hand_over->migration, target, link, true) &&
           target_note(target, link, LINK_PHASE_DIVERGED, 0, &reply);
}

struct fencing {
    bool is_fenced[SHARDS_MAX];
    bool has_diverged;           /* Some part may have accepted writes. */
    const struct target *failed; /* NULL: All parts are fenced. */
};

/* Tries the parts that are not fenced yet. Returns whether all are. */
static bool fence_cluster(const struct hand_over *hand_over, struct fencing *fencing)
{
    fencing->failed = NULL;
    for (size_t i = 0; i < hand_over->part_count; i++) {
        const struct hand_over_part *part = &hand_over->parts[i];
        bool has_diverged = !fencing->is_fenced[i];
        fencing->is_fenced[i] = fencing->is_fenced[i] || fence_part(hand_over, part, &has_diverged);
        fencing->has_diverged |= has_diverged;
        if (!fencing->is_fenced[i] &&
            (fencing->failed == NULL || part->target->channel.is_refused)) {
            fencing->failed = part->target;
        }
    }
    return fencing->failed == NULL;
}

bool hand_over_force_back(struct hand_over *hand_over)
{
    struct migration *migration = hand_over->migration;
    struct fencing fencing = {0};
    bool is_fenced = fence_cluster(hand_over, &fencing);
    const bool has_diverged = fencing.has_diverged;
    if (!is_fenced && (fencing.failed->channel.is_refused || interrupt_pending())) {
        return migrate_fail_at(fencing.failed);
    }
    if ((has_diverged && !hand_over->steps->say_what_is_lost(hand_over->source, is_fenced)) ||
        !hand_over->steps->reopen(hand_over->source, has_diverged)) {
        return false;
    }
    migrate_say("The source accepts writes. Point your applications at %s now.",
                migration->url.address);
    if (!is_fenced) {
        migrate_say("%s is unavailable, and accepts writes when it returns. Keep this command "
                    "running to block them.",
                    hand_over->covers_shards ? "A shard" : "The cluster");
    }
    while (!is_fenced && !fencing.failed->channel.is_refused &&
           channel_sleep(migration->io, RETRY_MS)) {
        is_fenced = fence_cluster(hand_over, &fencing);
    }
    migrate_say(is_fenced ? "The cluster refuses writes, and keeps its data."
                          : "The cluster may still accept writes. Run --roll-back --force again.");
    return is_fenced || migrate_fail_at(fencing.failed);
}
