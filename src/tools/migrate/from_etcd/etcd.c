/* `kvapp migrate etcd://...` in all its modes. */
#include "tools/migrate/from_etcd/follower.h"

static bool warn_if_fenced(struct etcd_follower *follower)
{
    bool is_fenced;
    if (!etcd_source_is_fenced(&follower->source, ANY_FENCE, &is_fenced)) {
        return false;
    }
    if (is_fenced) {
        migrate_say("etcd refuses writes, because an earlier cut-over left its alarm. Run "
                    "--cut-over, or reopen etcd with --roll-back --force.");
    }
    return true;
}

bool etcd_follow(struct etcd_follower *follower)
{
    const bool is_site = !follower->migration->url.is_etcd;
    if (!etcd_follower_check_target(follower) || !etcd_follower_start(follower) ||
        (!is_site && !etcd_leases_announce_cut_over(follower, false))) {
        return false;
    }
    if (is_site && !target_record(&follower->migration->target, ETCD_LINK, LINK_RECORD_SITE, "0")) {
        return etcd_follower_lose_target(follower);
    }
    const enum link_end end = follow_run(&follower->base);
    if (end == LINK_REMOVED || end == LINK_TAKEN_OVER) {
        migrate_say("Stopped following, because " TAKEN_OVER_TEXT ".");
        follower->setback = SETBACK_PRINTED;
        return is_site || (etcd_leases_await_cut_over(follower) &&
                           etcd_leases_release(follower, &(bool){false}));
    }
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
    if (follower->migration->mode == MIGRATE_ROLL_BACK) { /* The cluster may be down. */
        return etcd_roll_back(follower);
    }
    if (!check_other_cluster(follower)) {
        return false;
    }
    if (!migration_check_level(follower->migration)) {
        follower->setback = SETBACK_PRINTED;
        return false;
    }
    switch (follower->migration->mode) {
    case MIGRATE_CHECK:
        etcd_say_one_way();
        return etcd_check(follower);
    case MIGRATE_VERIFY:
        return etcd_verify(follower);
    case MIGRATE_CUT_OVER:
        return etcd_cut_over(follower);
    default:
        return warn_if_fenced(follower) && etcd_follow(follower);
    }
}

bool etcd_run(struct migration *migration, bool (*step)(struct etcd_follower *follower),
              const atomic_bool *stops)
{
    const struct source_url *url = &migration->url;
    struct etcd_follower follower = {
        .migration = migration,
        .source = {.io = migration->io,
                   .tls = migration->source_tls,
                   .members = &url->servers,
                   .user = url->user[0] != '\0' ? url->user : NULL,
                   .password = url->password},
        .link = {.name = ETCD_LINK, .keyspace = FOLLOWED_ETCD},
    };
    applier_init(&follower.base.applier, &migration->target, &follower.link);
    follower.base.applier.stops = stops;
    follower.base.applier.gives_up = migration->mode != MIGRATE_FOLLOW;
    if (migration->source_tls != NULL) {
        io_tls_offer_http2(migration->source_tls);
    }
    bool has_cut_over = false;
    bool is_done = !url->is_etcd || migration->mode != MIGRATE_FOLLOW || migration->replaces ||
                   etcd_leases_release(&follower, &has_cut_over);
    if (is_done && !has_cut_over) {
        is_done = (etcd_follower_connect(&follower) && step(&follower)) ||
                  (stops != NULL && atomic_load(stops)) || etcd_follower_report(&follower);
    }
    applier_done(&follower.base.applier);
    etcd_follower_done(&follower);
    return is_done;
}

bool migrate_etcd(struct migration *migration)
{
    if (migration->mode == MIGRATE_ROLL_BACK &&
        options_number(migration->options, OPTION_FORCE) == 0) {
        return migrate_fail("etcd cannot follow kvapp, so a rollback loses all writes since the "
                            "cut-over. To accept that, add --force. `etcdctl make-mirror` copies "
                            "kvapp's keys to an empty etcd");
    }
    return etcd_run(migration, run_mode, NULL);
}
