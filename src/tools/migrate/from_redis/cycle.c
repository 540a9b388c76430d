#include "tools/migrate/from_redis/cycle.h"

#include "tools/migrate/from_redis/position.h"

/* Two sites whose servers have the same names also have the same cluster id. Only servers of the
 * same site see each other's subscriptions. */
static bool check_other_site(struct source *source)
{
    struct migration *migration = source->migration;
    struct response reply = {0};
    char name[48];
    (void)snprintf(name, sizeof name, "__kvapp_migrate__:%" PRIx64, io_random(migration->io));
    const bool is_subscribed =
        target_demand(&migration->target, WORDS("SUBSCRIBE", name), &reply) ||
        migrate_fail_at_target(migration);
    /* A stalled server may not know of the subscription yet. A read makes it catch up. */
    const bool is_counted =
        is_subscribed && shard_demand(&source->shards[0], WORDS("KV.FOLLOWING"), &reply) &&
        shard_demand(&source->shards[0], WORDS("PUBSUB", "NUMSUB", name), &reply);
    const bool is_seen = is_counted && response_field(reply, name).number > 0;
    channel_close(&migration->target.channel);
    if (!is_counted) {
        return migrate_fail("the source has the same cluster id as --cluster, so it may be the "
                            "same cluster. Ruling that out requires Pub/Sub permissions.");
    }
    return !is_seen || migrate_fail("the source is this cluster itself; set --cluster or "
                                    "KVAPP_CLUSTER to the cluster that should receive the data");
}

static bool check_no_standby(struct shard *shard, const char *stream_id)
{
    struct response links = {0};
    if (!shard_demand(shard, WORDS("KV.FOLLOWING"), &links)) {
        return shard->channel.is_refused &&
               migrate_fail("the source may be a standby of this cluster. Ruling that out requires "
                            "the permission +kv.following at the source.");
    }
    while (links.type == '*' && links.text.size > 0) {
        struct slice position = response_field(response_next(&links), "position").text;
        if (slice_is_word(text_split(&position, ' '), stream_id)) {
            return migrate_fail("the source is a standby of this cluster; promote it first, with "
                                "--cut-over or KV.FOLLOW STOP");
        }
    }
    return true;
}

static bool check_kvapp(struct source *source)
{
    struct response info = {0};
    struct position stream = {0};
    if (!shard_demand(&source->shards[0], WORDS("INFO", "server"), &info)) {
        return false;
    }
    const uint64_t source_id = cluster_id_in_info(info.text);
    if (!target_demand(&source->migration->target, WORDS("INFO"), &info)) {
        return migrate_fail_at_target(source->migration);
    }
    (void)position_set_id(&stream, info_field(info.text, "master_replid"));
    const bool has_same_id = source_id == cluster_id_in_info(info.text);
    return check_no_standby(&source->shards[0], stream.id) &&
           (!has_same_id || check_other_site(source));
}

bool source_check_no_cycle(struct source *source)
{
    bool is_replica = false;
    if (source->is_kvapp) {
        return check_kvapp(source);
    }
    return shard_replicates_cluster(source, &source->shards[0], &is_replica) &&
           (!is_replica || migrate_fail("the source is a replica of this cluster; use --roll-back "
                                        "to reverse a cut-over"));
}
