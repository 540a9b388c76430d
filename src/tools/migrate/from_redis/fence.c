/*
 * Fencing: makes a source refuse writes, so that only the cluster accepts them. The functions print
 * why they fail.
 *
 * The fence encodes the original value of the setting that it overwrites, because a forced rollback
 * must work while the cluster is down.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/number.h"
#include "tools/migrate/from_redis/mirror.h"

#define FENCING_LINK "cut-over"
#define SETTING "min-replicas-to-write"
#define PAUSE_WORDS WORDS("CLIENT", "PAUSE", "31536000000", "WRITE")

/* ---- by a setting ---- */

/* A primary that requires more replicas than it has replies NOREPLICAS to all writes. That is
 * better than a pause, in which clients hang. This number is added to the setting, so that any
 * later command can restore the old value, even while the cluster is down. */
enum { MANY_REPLICAS = 1000 * 1000 };

struct replica_setting {
    bool is_read;
    bool is_usable; /* false if CONFIG is forbidden, or if there is no maximum lag */
    uint64_t replicas;
};

static struct replica_setting read_setting(struct channel *server)
{
    struct response reply;
    struct replica_setting setting = {0};
    setting.is_read = channel_call(server, WORDS("CONFIG", "GET", "min-replicas-*"), &reply);
    setting.is_usable =
        setting.is_read &&
        number_parse_digits(response_field(reply, SETTING).text, &setting.replicas) &&
        !slice_is_word(response_field(reply, "min-replicas-max-lag").text, "0");
    return setting;
}

static bool write_setting(struct channel *server, uint64_t replicas)
{
    struct response reply;
    return channel_call(server, WORDS("CONFIG", "SET", SETTING, decimal(replicas).text), &reply) &&
           reply.type == '+';
}

static bool raise_setting(struct channel *server)
{
    const struct replica_setting setting = read_setting(server);
    return setting.is_usable &&
           write_setting(server, MANY_REPLICAS + setting.replicas % MANY_REPLICAS);
}

static bool raise_at_replica(struct channel *server)
{
    if (!raise_setting(server)) {
        return false;
    }
    (void)fence_persist(server);
    return true;
}

static bool lift_setting(struct channel *server)
{
    const struct replica_setting setting = read_setting(server);
    if (!setting.is_read) {
        return false;
    }
    if (setting.replicas >= MANY_REPLICAS &&
        !write_setting(server, setting.replicas % MANY_REPLICAS)) {
        return channel_fail(server, "CONFIG SET " SETTING " failed");
    }
    (void)fence_persist(server); /* A killed attempt may have left a fence in redis.conf. */
    return true;
}

bool fence_persist(struct channel *server)
{
    struct response reply;
    return channel_call(server, WORDS("CONFIG", "REWRITE"), &reply) && reply.type == '+';
}

/* ---- by a pause ---- */

/* A pause also blocks PUBLISH, so the last token for --scan is published in the same transaction.
 */
static bool pause_with_token(struct shard *shard, struct response *ret_reply)
{
    shard_make_token(shard, shard->last_token);
    if (!shard_demand(shard, WORDS("MULTI"), ret_reply) ||
        !shard_call(shard, PAUSE_WORDS, ret_reply) ||
        !shard_call(shard, WORDS("PUBLISH", MIRROR_CHANNEL, MIRROR_REFRESH), ret_reply) ||
        !shard_call(shard, WORDS("PUBLISH", MIRROR_CHANNEL, shard->last_token), ret_reply) ||
        !shard_call(shard, WORDS("EXEC"), ret_reply)) {
        return false;
    }
    *ret_reply = response_next(ret_reply);
    return true;
}

static bool pause_writes(struct shard *shard)
{
    struct response reply;
    const bool is_mirrored = mirror_token(shard->link.position) != NULL;
    shard->fence = FENCE_BY_PAUSE;
    if (!(is_mirrored ? pause_with_token(shard, &reply) : shard_call(shard, PAUSE_WORDS, &reply))) {
        return false;
    }
    shard->fence = reply.type == '+' ? FENCE_BY_PAUSE : FENCE_NONE;
    return reply.type == '+' ||
           migrate_fail("%s allows neither CONFIG SET nor CLIENT PAUSE, so its writes cannot be "
                        "blocked. Stop your applications, run --verify, and send KV.FOLLOW STOP to "
                        "the cluster.",
                        shard->address);
}

/* ---- by a link, since a kvapp cluster refuses writes while it has one ---- */

/* This read also makes the server apply all writes before the links. */
static bool read_links(struct shard *shard, unsigned *ret_fenced, bool *ret_follows)
{
    struct response links = {0};
    if (!shard_demand(shard, WORDS("KV.FOLLOWING"), &links)) {
        return false;
    }
    *ret_fenced = 0;
    *ret_follows = false;
    while (links.text.size > 0) {
        const struct response link = response_next(&links);
        const bool is_etcd = slice_is_word(response_field(link, "keyspace").text, "etcd");
        if (slice_is_word(response_field(link, "source").text, FENCE_SOURCE)) {
            *ret_fenced |= is_etcd ? FOLLOWED_ETCD : FOLLOWED_REDIS;
        } else {
            *ret_follows = true;
        }
    }
    return true;
}

bool fence_find_keyspaces(struct shard *shard, unsigned *ret_keyspaces)
{
    return read_links(shard, ret_keyspaces, &(bool){false});
}

static bool put_links(const struct source *source, struct shard *shard)
{
    struct response reply;
    shard->fence = FENCE_BY_LINK;
    return shard_demand(shard, WORDS("KV.FOLLOW", "START", FENCING_LINK, "REDIS", FENCE_SOURCE),
                        &reply) &&
           (!source->moves_etcd || shard != source->shards ||
            shard_demand(shard, WORDS("KV.FOLLOW", "START", ETCD_LINK, "ETCD", FENCE_SOURCE),
                         &reply)) &&
           fence_find_keyspaces(shard, &(unsigned){0});
}

bool fence_old_site(const struct source *source, struct shard *shard)
{
    bool follows = false;
    return read_links(shard, &(unsigned){0}, &follows) && (follows || put_links(source, shard));
}

static bool start_links(const struct source *source, struct shard *shard)
{
    unsigned fenced = 0;
    bool follows = false;
    if (!read_links(shard, &fenced, &follows)) {
        return false;
    }
    if (follows) {
        return migrate_fail("%s follows a source of its own; finish that migration first",
                            shard->address);
    }
    return put_links(source, shard);
}

static bool stop_links(struct shard *shard)
{
    struct response reply;
    unsigned fenced = 0;
    return fence_find_keyspaces(shard, &fenced) &&
           ((fenced & FOLLOWED_ETCD) == 0 ||
            shard_demand(shard, WORDS("KV.FOLLOW", "STOP", ETCD_LINK), &reply)) &&
           shard_demand(shard, WORDS("KV.FOLLOW", "STOP", FENCING_LINK), &reply);
}

bool fence_skip_revisions(struct shard *shard, uint64_t revision)
{
    struct response reply = {0};
    unsigned fenced = 0;
    if (!fence_find_keyspaces(shard, &fenced) ||
        ((fenced & FOLLOWED_ETCD) != 0 &&
         !shard_call(shard, WORDS("KV.FOLLOW", "RECORD", ETCD_LINK, LINK_RECORD_SITE, "0"),
                     &reply)) ||
        ((fenced & FOLLOWED_REDIS) != 0 &&
         !shard_call(
             shard,
             WORDS("KV.FOLLOW", "RECORD", FENCING_LINK, LINK_RECORD_SITE, decimal(revision).text),
             &reply))) {
        return false;
    }
    if (reply.type != '+') {
        migrate_say("Warning: the source's fencing tokens may be lower than the cluster's.");
    }
    return true;
}

/* ---- any kind ---- */

static bool read_run_id(struct shard *shard, char ret_id[RUN_ID_SIZE])
{
    struct response info;
    if (!shard_demand(shard, WORDS("INFO", "server"), &info)) {
        return false;
    }
    text_copy(ret_id, RUN_ID_SIZE, info_field(info.text, "run_id"));
    return true;
}

static bool fence_replicas(struct source *source, struct shard *shard)
{
    return shard_visit_replicas(source, shard, raise_at_replica,
                                "accepts writes if it is promoted");
}

bool fence_raise(struct source *source, struct shard *shard)
{
    if (source->is_kvapp) {
        return start_links(source, shard);
    }
    if (!read_run_id(shard, shard->run_id) || !fence_replicas(source, shard)) {
        return false;
    }
    if (!raise_setting(&shard->channel)) {
        return pause_writes(shard);
    }
    shard->fence = fence_persist(&shard->channel) ? FENCE_BY_SAVED_SETTING : FENCE_BY_SETTING;
    return true;
}

bool fence_raise_for_restart(struct source *source, struct shard *shard)
{
    struct response reply;
    if (!fence_replicas(source, shard)) {
        return false;
    }
    const struct replica_setting setting = read_setting(&shard->channel);
    if (!setting.is_read) {
        return shard_fail(shard);
    }
    const uint64_t usual = setting.replicas % MANY_REPLICAS;
    if (!setting.is_usable || !shard_call(shard, WORDS("MULTI"), &reply) || reply.type != '+') {
        return true;
    }
    if (!shard_call(shard, WORDS("CONFIG", "SET", SETTING, decimal(MANY_REPLICAS + usual).text),
                    &reply) ||
        !shard_call(shard, WORDS("CONFIG", "REWRITE"), &reply) ||
        !shard_call(shard, WORDS("CONFIG", "SET", SETTING, decimal(usual).text), &reply) ||
        !shard_call(shard, WORDS("EXEC"), &reply)) {
        return false;
    }
    const bool is_raised = reply.type == '*' && response_next(&reply).type == '+';
    shard->is_fenced_in_file = is_raised && response_next(&reply).type == '+';
    return true;
}

bool fence_prove(struct shard *shard)
{
    struct response info;
    char run_id[RUN_ID_SIZE];
    unsigned fenced = 0;
    if (shard->fence == FENCE_BY_LINK) {
        return fence_find_keyspaces(shard, &fenced) &&
               (fenced != 0 || migrate_fail("the source's fence was removed in the meantime"));
    }
    if (!read_run_id(shard, run_id) || !shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    if (strcmp(run_id, shard->run_id) != 0 ||
        !slice_is_word(info_field(info.text, "role"), "master")) {
        return migrate_fail("%s has restarted or failed over in the meantime", shard->address);
    }
    if (shard->fence == FENCE_BY_PAUSE) {
        return true;
    }
    const struct replica_setting setting = read_setting(&shard->channel);
    return (setting.is_usable && setting.replicas >= MANY_REPLICAS) ||
           migrate_fail("%s has not kept its " SETTING, shard->address);
}

bool fence_is_raised(const struct source *source, struct shard *shard)
{
    unsigned fenced = 0;
    return source->is_kvapp ? fence_find_keyspaces(shard, &fenced) && fenced != 0
                            : read_setting(&shard->channel).replicas >= MANY_REPLICAS;
}

bool fence_lift(struct source *source, struct shard *shard)
{
    struct response reply;
    if (source->is_kvapp) {
        return stop_links(shard);
    }
    return (shard->fence != FENCE_BY_PAUSE ||
            shard_demand(shard, WORDS("CLIENT", "UNPAUSE"), &reply)) &&
           shard_visit_replicas(source, shard, lift_setting,
                                "may refuse writes if it is promoted: check its " SETTING) &&
           (lift_setting(&shard->channel) || shard_fail(shard));
}

void fence_lift_at_replica(struct shard *shard)
{
    struct response reply;
    if (shard->fence == FENCE_BY_PAUSE) {
        (void)channel_call(&shard->channel, WORDS("CLIENT", "UNPAUSE"), &reply);
    }
    (void)lift_setting(&shard->channel);
}

/* The replicas come first, because a change of the source's role disconnects them. */
bool fence_lift_all(struct source *source, struct shard *shard)
{
    struct response reply;
    if (!fence_lift(source, shard)) {
        return false;
    }
    if (source->is_kvapp) {
        return true;
    }
    /* Errors from ABORT and UNPAUSE are ignored: there may be nothing to undo. */
    if (!shard_call(shard, WORDS("FAILOVER", "ABORT"), &reply) ||
        !shard_call(shard, WORDS("CLIENT", "UNPAUSE"), &reply) ||
        !shard_demand(shard, WORDS("INFO", "replication"), &reply) ||
        (slice_is_word(info_field(reply.text, "role"), "slave") &&
         !shard_demand(shard, WORDS("REPLICAOF", "NO", "ONE"), &reply))) {
        return false;
    }
    (void)fence_persist(&shard->channel);
    return true;
}

/* ---- by the role of a replica ---- */

bool fence_prepare_replica(struct shard *shard)
{
    struct response reply;
    if (!shard_call(shard, WORDS("CONFIG", "GET", "replica-read-only"), &reply)) {
        return false;
    }
    if (!slice_is_word(response_field(reply, "replica-read-only").text, "no")) {
        return true;
    }
    if (!shard_demand(shard, WORDS("CONFIG", "SET", "replica-read-only", "yes"), &reply)) {
        return migrate_fail("as a replica, the source would still accept writes. Set its "
                            "replica-read-only to yes, or add --one-way.");
    }
    migrate_say("%s: replica-read-only is now yes", shard->address);
    return true;
}

/* Without CONFIG, only a replica's INFO reveals the setting. */
bool fence_check_replica(struct shard *shard)
{
    struct response reply;
    if (!shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    if (!slice_is_word(info_field(reply.text, "slave_read_only"), "0")) {
        return true;
    }
    const bool is_paused = shard_call(shard, PAUSE_WORDS, &reply) && reply.type == '+';
    return migrate_fail("the source has replica-read-only no, so it may have accepted writes that "
                        "the cluster lacks. %s",
                        is_paused ? "Its writes are now paused." : "Stop it now.");
}
