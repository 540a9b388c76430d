#include "app/migrate/redis/fence.h"

#include "app/migrate/redis/mirror.h"
#include "cli/interrupt.h"

#define FENCING_LINK "cut-over"
#define MANY_REPLICAS "1000000"
#define PAUSE_WORDS WORDS("CLIENT", "PAUSE", "31536000000", "WRITE")

/* A primary that requires more replicas than it has replies NOREPLICAS to all writes. That is
 * better than a pause, in which clients hang. The setting only works with a maximum lag. */
static bool try_setting(struct shard *shard, struct fence *fence)
{
    struct response reply;
    if (!shard_call(shard, WORDS("CONFIG", "GET", "min-replicas-*"), &reply)) {
        return false;
    }
    const struct slice replicas = response_field(reply, "min-replicas-to-write").text;
    (void)snprintf(fence->replicas, sizeof fence->replicas, "%.*s", SHOWN(replicas));
    if (replicas.size == 0 ||
        slice_is_word(response_field(reply, "min-replicas-max-lag").text, "0")) {
        return true;
    }
    if (!shard_call(shard, WORDS("CONFIG", "SET", "min-replicas-to-write", MANY_REPLICAS),
                    &reply)) {
        return false;
    }
    fence->kind = reply.type == '+' ? FENCE_BY_SETTING : FENCE_NONE;
    return true;
}

/* A pause also blocks PUBLISH, so the last token for --scan is published in the same transaction.
 */
static bool pause_with_token(struct shard *shard, struct response *ret_reply)
{
    shard_make_token(shard, shard->last_token);
    if (!shard_demand(shard, WORDS("MULTI"), ret_reply) ||
        !shard_call(shard, PAUSE_WORDS, ret_reply) ||
        !shard_call(shard, WORDS("PUBLISH", MIRROR_CHANNEL, shard->last_token), ret_reply) ||
        !shard_call(shard, WORDS("EXEC"), ret_reply)) {
        return false;
    }
    *ret_reply = response_next(ret_reply);
    return true;
}

static bool try_pause(struct shard *shard, struct fence *fence)
{
    struct response reply;
    const bool is_mirrored = mirror_token(shard->link.position) != NULL;
    if (!(is_mirrored ? pause_with_token(shard, &reply) : shard_call(shard, PAUSE_WORDS, &reply))) {
        return false;
    }
    fence->kind = reply.type == '+' ? FENCE_BY_PAUSE : FENCE_NONE;
    return reply.type == '+' ||
           migrate_fail("%s allows neither CONFIG SET nor CLIENT PAUSE, so its writes cannot be "
                        "blocked. Stop your applications, run --verify, and send KV.FOLLOW STOP to "
                        "the cluster.",
                        shard->address);
}

/* A kvapp cluster refuses writes while it has a link. The read makes this server apply the link, so
 * that its offset includes all writes. */
static bool start_link(struct shard *shard, struct fence *fence)
{
    struct response reply = {0};
    fence->kind = FENCE_BY_LINK;
    return shard_demand(shard, WORDS("KV.FOLLOW", "START", FENCING_LINK, "REDIS", "none"),
                        &reply) &&
           shard_demand(shard, WORDS("KV.FOLLOWING"), &reply) &&
           (reply.number == 1 ||
            migrate_fail("%s follows a source of its own; finish that migration first",
                         shard->address));
}

bool fence_raise(const struct source *source, struct shard *shard, struct fence *ret_fence)
{
    *ret_fence = (struct fence){0};
    if (source->is_kvapp) {
        return start_link(shard, ret_fence);
    }
    return try_setting(shard, ret_fence) &&
           (ret_fence->kind != FENCE_NONE || try_pause(shard, ret_fence));
}

bool fence_lift(struct shard *shard, const struct fence *fence)
{
    struct response reply;
    interrupt_forget();
    return fence->kind != FENCE_NONE &&
           shard_demand(shard,
                        fence->kind == FENCE_BY_LINK ? WORDS("KV.FOLLOW", "STOP", FENCING_LINK)
                        : fence->kind == FENCE_BY_PAUSE
                            ? WORDS("CLIENT", "UNPAUSE")
                            : WORDS("CONFIG", "SET", "min-replicas-to-write", fence->replicas),
                        &reply);
}

bool fence_lift_all(const struct source *source, struct shard *shard)
{
    struct response reply;
    if (source->is_kvapp) {
        return fence_lift(shard, &(struct fence){.kind = FENCE_BY_LINK});
    }
    /* Errors from ABORT and UNPAUSE are ignored: there may be nothing to undo. */
    if (!shard_call(shard, WORDS("FAILOVER", "ABORT"), &reply) ||
        !shard_call(shard, WORDS("CLIENT", "UNPAUSE"), &reply) ||
        !shard_demand(shard, WORDS("INFO", "replication"), &reply) ||
        (slice_is_word(info_field(reply.text, "role"), "slave") &&
         !shard_demand(shard, WORDS("REPLICAOF", "NO", "ONE"), &reply)) ||
        !shard_call(shard, WORDS("CONFIG", "GET", "min-replicas-to-write"), &reply)) {
        return false;
    }
    if (slice_is_word(response_field(reply, "min-replicas-to-write").text, MANY_REPLICAS)) {
        if (!fence_lift(shard, &(struct fence){.kind = FENCE_BY_SETTING, .replicas = "0"})) {
            return false;
        }
        migrate_say("%s: min-replicas-to-write is now 0", shard->address);
    }
    (void)fence_persist(shard);
    return true;
}

bool fence_persist(struct shard *shard)
{
    struct response reply;
    return shard_call(shard, WORDS("CONFIG", "REWRITE"), &reply) && reply.type == '+';
}

/* ---- replicas ---- */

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
