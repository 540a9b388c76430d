#include "app/migrate/etcd/etcd.h"

#include "app/migrate/etcd/compare.h"
#include "base/protobuf.h"
#include "cli/interrupt.h"
#include "etcd/import.h"
#include "etcd/messages.h"

#include <inttypes.h>

enum { RETRY_MS = 500, SOURCE_TIMEOUT_MS = 30 * 1000 };

/* Also leaves the follower ready for the next attempt. */
static bool reconnect(struct etcd_follower *follower)
{
    etcd_follower_done(follower);
    follower->setback = SETBACK_AT_SOURCE;
    return etcd_source_connect(&follower->source);
}

/* ---- following ---- */

static bool may_retry(const struct etcd_follower *follower)
{
    const struct etcd_source *source = &follower->source;
    return follower->setback == SETBACK_AT_SOURCE
               ? source->failure.is_temporary || etcd_source_has_compacted(source)
               : follower->setback == SETBACK_TEMPORARY;
}

static bool catch_up(struct etcd_follower *follower)
{
    return etcd_source_probe(&follower->source, 0) &&
           etcd_follower_advance(follower, follower->source.revision, "catching-up");
}

static bool follow(struct etcd_follower *follower)
{
    char shown[sizeof follower->problem] = "";
    if (!etcd_follower_check_target(follower) || !etcd_follower_start(follower)) {
        return false;
    }
    do {
        if (reconnect(follower) && etcd_follower_resume(follower) && catch_up(follower)) {
            migrate_say("Following at revision %" PRId64 ". Next: --verify, then --cut-over.",
                        follower->revision);
            shown[0] = '\0';
            follower->noted_us = 0;
            (void)etcd_follower_advance(follower, INT64_MAX, "following");
        }
        if (follower->setback == SETBACK_TAKEN_OVER) {
            migrate_say("Stopped, because %s.", follower->problem);
            return true;
        }
        if (may_retry(follower) && strcmp(shown, etcd_follower_problem(follower)) != 0) {
            memcpy(shown, follower->problem, sizeof shown);
            (void)migrate_fail("%s; retrying", shown);
        }
    } while (may_retry(follower) && channel_sleep(follower->migration->io, RETRY_MS));
    return false;
}

/* ---- the cut-over ---- */

/* Returns 0 without leases. */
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

/* Copies all that is left, while etcd is fenced. */
static bool drain(struct etcd_follower *follower, struct buf *leases)
{
    buf_clear(leases);
    if (!etcd_source_probe(&follower->source, 0) ||
        !etcd_follower_advance(follower, follower->source.revision, "cut-over") ||
        !etcd_source_put_leases(&follower->source, leases) ||
        !etcd_follower_queue_users(follower)) {
        return false;
    }
    etcd_follower_queue(follower, "LEASES", buf_slice(leases));
    return etcd_follower_commit(follower) && etcd_source_probe(&follower->source, 0) &&
           (follower->source.revision == follower->revision ||
            etcd_follower_fail(follower, SETBACK_FINAL,
                               "etcd still takes writes despite its alarm"));
}

/* Lets etcd take writes again, unless the fence may now be that of another cut-over. */
static void abandon(struct etcd_follower *follower)
{
    (void)migrate_fail("%s", etcd_follower_problem(follower));
    const bool is_own = follower->setback != SETBACK_TAKEN_OVER;
    interrupt_forget();
    if (is_own && reconnect(follower) && etcd_source_fence(&follower->source, false)) {
        (void)etcd_follower_fail(
            follower, SETBACK_FINAL,
            "the cut-over has not happened, and etcd takes writes as before; start "
            "kvapp migrate again to keep following");
    } else {
        (void)etcd_follower_fail(
            follower, SETBACK_FINAL,
            "the cut-over is incomplete, and etcd may refuse writes; repeat it, or "
            "run `etcdctl alarm disarm` if the cluster still follows etcd");
    }
}

static bool hand_over(struct etcd_follower *follower, struct buf *leases)
{
    struct target *target = &follower->migration->target;
    /* The TTLs are read in advance, so that writes pause only briefly. */
    if (!etcd_follower_start(follower) || !etcd_follower_resume(follower) ||
        !etcd_source_put_leases(&follower->source, leases) || !catch_up(follower)) {
        return false;
    }
    if (!etcd_source_fence(&follower->source, true) || !drain(follower, leases)) {
        abandon(follower);
        return false;
    }
    interrupt_forget();
    return target_stop(target, follower->link.name) ||
           etcd_follower_fail(follower, SETBACK_FINAL,
                              "%s. The cluster has all data, and etcd refuses writes; repeat the "
                              "cut-over until the cluster no longer follows etcd",
                              target->channel.error);
}

static bool cut_over(struct etcd_follower *follower)
{
    if (!target_find(&follower->migration->target, &follower->link)) {
        return etcd_follower_lose_target(follower);
    }
    if (follower->link.epoch[0] == '\0') {
        return etcd_follower_fail(
            follower, SETBACK_FINAL,
            "the cluster does not follow etcd: either the cut-over is complete, or "
            "kvapp migrate must first run without --cut-over");
    }
    struct buf leases = {0};
    const bool is_done = etcd_follower_check_target(follower) && hand_over(follower, &leases);
    const uint64_t ttl = shortest_ttl(buf_slice(&leases));
    buf_done(&leases);
    if (is_done) {
        migrate_say("Cut over at revision %" PRId64 ". kvapp has every write of etcd, and takes "
                    "writes now.\netcd refuses all writes, because the cut-over has raised its "
                    "alarm CORRUPT. Its data is intact.\nSwitch the applications to kvapp's "
                    "addresses now, and stop etcd.",
                    follower->revision);
    }
    if (is_done && ttl != 0) {
        migrate_say("All leases have restarted. The first ones end in %" PRIu64
                    " seconds, unless their clients renew them at kvapp.",
                    ttl);
    }
    return is_done;
}

static bool run_mode(struct etcd_follower *follower)
{
    switch (follower->migration->mode) {
    case MIGRATE_CHECK:
        return etcd_check(follower);
    case MIGRATE_VERIFY:
        return etcd_verify(follower);
    case MIGRATE_CUT_OVER:
        return cut_over(follower);
    default:
        return follow(follower);
    }
}

bool migrate_etcd(struct migration *migration)
{
    if (migration->mode == MIGRATE_ROLL_BACK) {
        return migrate_fail("etcd cannot follow kvapp, so there is no --roll-back. `etcdctl alarm "
                            "disarm` reopens etcd with its data as of the cut-over");
    }
    const struct source_url *url = &migration->url;
    const struct grpc_peer peer = {.io = migration->io,
                                   .tls = migration->source_tls,
                                   .address = url->address,
                                   .timeout_ms = SOURCE_TIMEOUT_MS};
    struct etcd_follower follower = {
        .migration = migration,
        .source = {.peer = &peer,
                   .user = url->user[0] != '\0' ? url->user : NULL,
                   .password = url->password},
        .link = {.name = "etcd", .is_etcd = true},
    };
    if (migration->source_tls != NULL) {
        io_tls_offer_http2(migration->source_tls);
    }
    const bool is_done = (reconnect(&follower) && run_mode(&follower)) ||
                         migrate_fail("%s", etcd_follower_problem(&follower));
    etcd_follower_done(&follower);
    return is_done;
}
