#include "app/migrate/etcd/etcd.h"

#include "app/migrate/etcd/compare.h"
#include "app/migrate/etcd/cut_over.h"

#include <inttypes.h>

enum { RETRY_MS = 500, SOURCE_TIMEOUT_MS = 30 * 1000 };

static bool may_retry(const struct etcd_follower *follower)
{
    const struct etcd_source *source = &follower->source;
    return follower->setback == SETBACK_AT_SOURCE
               ? source->failure.is_temporary || etcd_source_has_compacted(source)
               : follower->setback == SETBACK_TEMPORARY;
}

static bool warn_if_fenced(struct etcd_follower *follower)
{
    bool is_fenced;
    if (!etcd_source_is_fenced(&follower->source, ANY_FENCE, &is_fenced)) {
        return false;
    }
    if (is_fenced) {
        migrate_say("etcd refuses writes, because an earlier cut-over left its alarm. Run "
                    "--cut-over, or reopen etcd with `etcdctl alarm disarm`.");
    }
    return true;
}

static bool follow(struct etcd_follower *follower)
{
    char shown[sizeof follower->problem] = "";
    if (!etcd_follower_check_target(follower) || !warn_if_fenced(follower) ||
        !etcd_follower_start(follower)) {
        return false;
    }
    do {
        if (etcd_follower_connect(follower) && etcd_follower_resume(follower) &&
            etcd_follower_catch_up(follower, "catching-up")) {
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

/* With --replace, the cluster would delete the keys that it is about to copy. */
static bool check_other_cluster(struct etcd_follower *follower)
{
    struct response info = {0};
    if (!target_demand(&follower->migration->target, WORDS("INFO", "server"), &info)) {
        return etcd_follower_lose_target(follower);
    }
    return cluster_id_in_info(info.text) != follower->source.cluster_id ||
           etcd_follower_fail(follower, SETBACK_FINAL,
                              "the source is a kvapp server with this cluster's id; the URL must "
                              "name the old etcd");
}

static bool run_mode(struct etcd_follower *follower)
{
    switch (follower->migration->mode) {
    case MIGRATE_CHECK:
        return etcd_check(follower);
    case MIGRATE_VERIFY:
        return etcd_verify(follower);
    case MIGRATE_CUT_OVER:
        return etcd_cut_over(follower);
    default:
        return follow(follower);
    }
}

bool migrate_etcd(struct migration *migration)
{
    if (migration->mode == MIGRATE_ROLL_BACK) {
        return migrate_fail("etcd cannot follow kvapp, so there is no --roll-back. `etcdctl alarm "
                            "disarm` reopens etcd with its data as of the cut-over, and `etcdctl "
                            "make-mirror` copies kvapp's keys to an empty etcd");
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
    const bool is_done = (etcd_follower_connect(&follower) && check_other_cluster(&follower) &&
                          run_mode(&follower)) ||
                         migrate_fail("%s", etcd_follower_problem(&follower));
    etcd_follower_done(&follower);
    return is_done;
}
