/*
 * --cut-over for etcd. It is safe to repeat after any failure.
 *
 *     step                          who accepts writes    after a failure
 *     take the link, catch up       etcd                  nothing to undo
 *     fence etcd, copy the rest     nobody                the fence is cleared
 *     remove the link               the cluster           the fence stays
 *
 * The fence is the alarm CORRUPT, because etcd has no read-only mode, and NOSPACE still allows
 * deletes and lets leases expire. The alarm names an id that no member has, so clearing it cannot
 * hide real corruption. Each cut-over uses its own id, so a failed one cannot reopen etcd after
 * another has succeeded.
 */
#include "tools/migrate/from_etcd/follower.h"

#include "base/protobuf.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"

#include <inttypes.h>

/* The link's epoch numbers the fence, so each cut-over has its own. */
static uint64_t fence_number(const struct etcd_follower *follower)
{
    return follower->link.epoch;
}

/* Adds a struct cut_over_receipt to the next transaction. */
static void queue_receipt(struct etcd_follower *follower)
{
    struct buf message = {0};
    const size_t begin = protobuf_begin(&message, IMPORT_RECEIPT);
    buf_put_u64(&message, follower->source.cluster_id);
    buf_put_u64(&message, (uint64_t)follower->revision);
    buf_put_u64(&message, fence_number(follower));
    protobuf_end(&message, begin);
    etcd_follower_queue(follower, "SEAL", buf_slice(&message));
    buf_done(&message);
}

/* ---- the steps of hand_over.h ---- */

static bool fence(void *context)
{
    struct etcd_follower *follower = context;
    return etcd_source_fence(&follower->source, fence_number(follower)) ||
           etcd_follower_report(follower);
}

/* Copies the last revisions, the leases and the users. */
static bool drain(void *context)
{
    struct etcd_follower *follower = context;
    buf_clear(&follower->leases);
    if (!etcd_follower_catch_up(follower) ||
        !etcd_source_put_leases(&follower->source, &follower->leases) ||
        !etcd_follower_queue_users(follower)) {
        return etcd_follower_report(follower);
    }
    etcd_follower_queue(follower, "LEASES", buf_slice(&follower->leases));
    queue_receipt(follower);
    return etcd_follower_commit(follower) || etcd_follower_report(follower);
}

static bool prove(void *context)
{
    struct etcd_follower *follower = context;
    bool is_fenced = false;
    if (!etcd_source_probe(&follower->source, 0) ||
        !etcd_source_is_fenced(&follower->source, fence_number(follower), &is_fenced)) {
        return etcd_follower_report(follower);
    }
    return (is_fenced && follower->source.revision == follower->revision) ||
           migrate_fail("etcd still accepts writes despite its alarm");
}

/* Returns whether etcd is known to have no fence. Retries, since etcd may be failing over. */
static bool clear_fences(struct etcd_follower *follower, uint64_t number)
{
    const struct channel *channel = &follower->migration->target.channel;
    const uint64_t until_us = io_clock_us(channel->io) + channel->timeout_ms * 1000ULL;
    uint32_t pause_ms = 0;
    do {
        bool is_fenced;
        if (etcd_follower_connect(follower) && etcd_source_unfence(&follower->source, number) &&
            etcd_source_is_fenced(&follower->source, ANY_FENCE, &is_fenced)) {
            follower->setback = SETBACK_PRINTED;
            return !is_fenced;
        }
        pause_ms = retry_pause_ms(pause_ms, 0, false);
    } while (follower->source.failure.is_temporary && io_clock_us(channel->io) < until_us &&
             channel_sleep(channel->io, pause_ms));
    return etcd_follower_report(follower);
}

static bool lift(void *context)
{
    return clear_fences(context, fence_number(context));
}

static bool say_what_is_lost(void *context, bool is_cluster_fenced)
{
    migrate_say(
        "Warning: etcd lacks all writes that the cluster has accepted since a cut-over. Its "
        "revisions are lower, so restart all clients that have used the cluster.");
    etcd_follower_report_users(context, is_cluster_fenced);
    return true;
}

static bool reopen(void *context, bool)
{
    return clear_fences(context, ANY_FENCE);
}

static struct hand_over hand_over_of(struct etcd_follower *follower)
{
    static const struct hand_over_steps steps = {fence, drain, prove, lift, say_what_is_lost,
                                                 reopen};
    return (struct hand_over){.steps = &steps,
                              .source = follower,
                              .name = "etcd",
                              .migration = follower->migration,
                              .parts = {{&follower->migration->target, &follower->link}},
                              .part_count = 1};
}

/* ---- the modes ---- */

/* Takes the link over from the follower, so that the cut-over also works without one. Reading the
 * leases in advance caches their TTLs, which shortens the pause of writes. */
static bool run(struct etcd_follower *follower)
{
    struct hand_over hand_over = hand_over_of(follower);
    if (!etcd_follower_check_target(follower) || !etcd_follower_review_users(follower) ||
        !etcd_follower_start(follower) || !etcd_follower_resume(follower) ||
        !etcd_source_put_leases(&follower->source, &follower->leases) ||
        !etcd_follower_catch_up(follower)) {
        return false;
    }
    const bool is_done = hand_over_run(&hand_over);
    follower->setback = SETBACK_PRINTED;
    return is_done;
}

/* Lets the follower exit. Does not wait for a cluster that is down. */
static void call_off(struct etcd_follower *follower)
{
    (void)(target_connect(&follower->migration->target) &&
           etcd_leases_announce_cut_over(follower, false));
}

bool etcd_roll_back(struct etcd_follower *follower)
{
    struct hand_over hand_over = hand_over_of(follower);
    const bool is_done = hand_over_force_back(&hand_over);
    call_off(follower);
    follower->setback = SETBACK_PRINTED;
    return is_done;
}

/* Without a link, the only success is that this cluster completed the cut-over that fences etcd. */
static bool confirm_earlier(struct etcd_follower *follower)
{
    struct etcd_source *source = &follower->source;
    struct target_keyspace keyspace = {0};
    const struct cut_over_receipt *receipt = &keyspace.receipt;
    bool is_fenced;
    bool has_own_fence;
    if (!etcd_follower_read_keyspace(follower, &keyspace) ||
        !etcd_source_is_fenced(source, ANY_FENCE, &is_fenced) ||
        !etcd_source_is_fenced(source, receipt->fence, &has_own_fence) ||
        !etcd_source_probe(source, 0)) {
        return false;
    }
    if (!is_fenced) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "the cluster does not follow etcd; kvapp migrate must first run "
                                  "without --cut-over");
    }
    if (receipt->cluster_id != source->cluster_id || receipt->revision != source->revision ||
        !has_own_fence) {
        return etcd_follower_fail(
            follower, SETBACK_FINAL,
            "etcd refuses writes because of a cut-over, but this cluster has no record of "
            "completing it, and may lack data. Check that --cluster names the right cluster. If no "
            "cluster has taken over, run kvapp migrate without --cut-over first");
    }
    migrate_say("The cut-over is already complete: the cluster accepts writes, and etcd refuses "
                "them.");
    return true;
}

/* Returns 0 if there are no leases. */
static uint64_t shortest_ttl(struct slice message)
{
    uint64_t shortest = 0;
    struct reader reader = reader_of(message);
    for (struct slice lease; next_repeated(&reader, IMPORT_LEASE, &lease);) {
        const uint64_t ttl = protobuf_number(lease, IMPORT_LEASE_TTL);
        shortest = ttl != 0 && (shortest == 0 || ttl < shortest) ? ttl : shortest;
    }
    return shortest;
}

void etcd_say_one_way(void)
{
    migrate_say("etcd cannot replicate from kvapp, so the cut-over will be one-way: a rollback "
                "loses the writes after it. `etcdctl make-mirror` can copy them to a new etcd.");
}

bool etcd_cut_over(struct etcd_follower *follower)
{
    if (!target_find(&follower->migration->target, &follower->link)) {
        return etcd_follower_lose_target(follower);
    }
    if (follower->link.epoch == 0) {
        return confirm_earlier(follower);
    }
    etcd_say_one_way();
    if (!etcd_leases_announce_cut_over(follower, true)) {
        return false;
    }
    const bool is_done = run(follower);
    const uint64_t ttl = shortest_ttl(buf_slice(&follower->leases));
    bool are_held = false;
    buf_done(&follower->leases);
    if (!is_done) {
        (void)etcd_follower_report(follower);
        call_off(follower);
    }
    if (is_done) {
        migrate_say("Cut over at revision %" PRId64 ". The cluster has all of etcd's writes, and "
                    "accepts new ones.\netcd refuses writes because of a CORRUPT alarm that the "
                    "cut-over has raised. Its data is intact.\nPoint your applications at the "
                    "cluster now. Then stop etcd, which still serves reads and renews leases.",
                    follower->revision);
    }
    if (is_done && etcd_leases_are_held(follower, &are_held) && are_held) {
        migrate_say("All leases have restarted, and none expires while etcd may renew it. Keep "
                    "`kvapp migrate %s` running, or start it, until it has released them.",
                    follower->migration->url.shown);
    } else if (is_done && ttl != 0) { /* below feature level 12 */
        migrate_say("All leases have restarted. The first ones expire in %" PRIu64
                    " seconds, unless their clients renew them at the cluster.",
                    ttl);
    }
    return is_done;
}
