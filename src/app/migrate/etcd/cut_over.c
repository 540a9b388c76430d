#include "app/migrate/etcd/cut_over.h"

#include "base/number.h"
#include "base/protobuf.h"
#include "cli/interrupt.h"
#include "etcd/import.h"
#include "etcd/messages.h"

#include <inttypes.h>

enum { RETRY_MS = 200 };

/* The link's epoch numbers the fence, so each cut-over has its own. */
static uint64_t fence_number(const struct etcd_follower *follower)
{
    uint64_t epoch = 0;
    (void)number_parse_digits(slice_of_string(follower->link.epoch), &epoch);
    return epoch;
}

static bool set_fence(struct etcd_follower *follower, bool is_raised)
{
    return etcd_source_fence(&follower->source, fence_number(follower), is_raised);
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

/* Copies the last revisions, the leases and the users, while etcd is fenced. */
static bool drain(struct etcd_follower *follower, struct buf *leases)
{
    buf_clear(leases);
    if (!etcd_follower_catch_up(follower, "cut-over") ||
        !etcd_source_put_leases(&follower->source, leases) ||
        !etcd_follower_queue_users(follower)) {
        return false;
    }
    etcd_follower_queue(follower, "LEASES", buf_slice(leases));
    queue_receipt(follower);
    return etcd_follower_commit(follower) && etcd_source_probe(&follower->source, 0) &&
           (follower->source.revision == follower->revision ||
            etcd_follower_fail(follower, SETBACK_FINAL,
                               "etcd still accepts writes despite its alarm"));
}

/* Returns whether etcd is known to have no fence. Retries, since etcd may be failing over. */
static bool reopen_etcd(struct etcd_follower *follower)
{
    const struct channel *channel = &follower->migration->target.channel;
    const uint64_t until_us = io_clock_us(channel->io) + channel->timeout_ms * 1000ULL;
    do {
        bool is_fenced;
        if (etcd_follower_connect(follower) && set_fence(follower, false) &&
            etcd_source_is_fenced(&follower->source, ANY_FENCE, &is_fenced)) {
            return !is_fenced;
        }
    } while (follower->source.failure.is_temporary && io_clock_us(channel->io) < until_us &&
             channel_sleep(channel->io, RETRY_MS));
    return false;
}

/* Prints the cause, and makes the resulting state and its remedy the follower's problem. */
static bool abandon(struct etcd_follower *follower)
{
    interrupt_forget();
    (void)migrate_fail("%s", etcd_follower_problem(follower));
    const bool is_open = reopen_etcd(follower);
    interrupt_forget();
    return etcd_follower_fail(
        follower, SETBACK_FINAL, "%s",
        is_open
            ? "the cut-over was abandoned, and etcd accepts writes as before. Run kvapp migrate "
              "again to keep following, or repeat --cut-over"
            : "the cut-over is incomplete, and etcd may refuse writes. Repeat --cut-over. To "
              "stay with etcd instead, run `etcdctl alarm disarm`");
}

static bool hand_over(struct etcd_follower *follower, struct buf *leases)
{
    struct target *target = &follower->migration->target;
    if (!etcd_follower_start(follower)) {
        return false;
    }
    /* Reading the leases in advance caches their TTLs, which shortens the pause of writes. */
    if (!etcd_follower_resume(follower) || !etcd_source_put_leases(&follower->source, leases) ||
        !etcd_follower_catch_up(follower, "catching-up") || !set_fence(follower, true) ||
        !drain(follower, leases)) {
        return abandon(follower);
    }
    interrupt_forget();
    const bool is_stopped = target_stop(target, follower->link.name);
    interrupt_forget();
    return is_stopped ||
           etcd_follower_fail(follower, SETBACK_FINAL,
                              "%s. The cluster has all data and may already accept writes, so etcd "
                              "still refuses them. Repeat --cut-over",
                              target->channel.error);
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

bool etcd_cut_over(struct etcd_follower *follower)
{
    if (!target_find(&follower->migration->target, &follower->link)) {
        return etcd_follower_lose_target(follower);
    }
    if (follower->link.epoch[0] == '\0') {
        return confirm_earlier(follower);
    }
    struct buf leases = {0};
    const bool is_done = etcd_follower_check_target(follower) && hand_over(follower, &leases);
    const uint64_t ttl = shortest_ttl(buf_slice(&leases));
    buf_done(&leases);
    if (is_done) {
        migrate_say("Cut over at revision %" PRId64 ". The cluster has all of etcd's writes, and "
                    "accepts new ones.\netcd refuses writes because of a CORRUPT alarm that the "
                    "cut-over has raised. Its data is intact.\nPoint your applications at the "
                    "cluster now. Then stop etcd, which still serves reads and renews leases.",
                    follower->revision);
    }
    if (is_done && ttl != 0) {
        migrate_say("All leases have restarted. The first ones expire in %" PRIu64
                    " seconds, unless their clients renew them at the cluster.",
                    ttl);
    }
    return is_done;
}
