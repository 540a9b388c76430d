/*
 * --cut-over. A stand-in announces a kvapp server as its address, so Redis's FAILOVER pauses
 * writes, waits for the stand-in's ACK, and becomes a replica of that server, which removes the
 * link.
 *
 * Without FAILOVER, the cut-over is one-way: block the source's writes, drain, remove the links.
 * If only the stand-in is refused, REPLICAOF follows, so that a rollback remains possible.
 */
#include "app/migrate/redis/source.h"

#include "app/migrate/redis/fence.h"
#include "app/migrate/redis/mirror.h"
#include "app/migrate/redis/position.h"
#include "app/migrate/redis/stand_in.h"
#include "app/migrate/redis/trial_login.h"
#include "base/memory.h"
#include "cli/interrupt.h"

#include <stdlib.h>

enum { POLL_MS = 5 };

static bool check_links(struct source *source)
{
    if (source->link_count == 0) {
        return migrate_fail("the cluster follows no Redis: either the cut-over is done, or "
                            "`kvapp migrate %s` was never started",
                            source->migration->url.shown);
    }
    for (size_t i = 0; i < source->count; i++) {
        const struct target_link *link = &source->shards[i].link;
        if (link->epoch[0] == '\0' || source->link_count != source->count) {
            return migrate_fail("the cluster follows a source with other shards");
        }
        if (link->error[0] != '\0' || strcmp(link->phase, PHASE_FAILED) == 0) {
            return migrate_fail("a write of the source has failed, so the copy differs; start the "
                                "migration again with --replace");
        }
        if (position_parse(link->position).id[0] == '\0' && mirror_token(link->position) == NULL) {
            return migrate_fail("the full sync is not finished; wait until it has caught up");
        }
        if ((mirror_token(link->position) != NULL && !mirror_is_possible(source)) ||
            !shard_await_cluster(source, &source->shards[i])) {
            return false;
        }
    }
    return true;
}

static void announce(const struct source *source, const char *old_state)
{
    const struct address_list *servers = &source->migration->target.servers;
    struct buf addresses = {0};
    for (size_t i = 0; i < servers->count; i++) {
        buf_print(&addresses, "%s%s", i == 0 ? "" : ",", servers->at[i].address);
    }
    migrate_say("The cluster accepts writes. %s\nPoint your applications at %.*s now.", old_state,
                SHOWN(addresses));
    buf_done(&addresses);
}

/* ---- one way ---- */

/* Makes the cluster writable instead of the source. Returns the least durable fence. */
static bool hand_over(struct source *source, struct fence *ret_fence)
{
    struct fence *fences = memory_new(source->count, sizeof *fences);
    bool is_drained = true;
    for (size_t i = 0; i < source->count && is_drained; i++) {
        is_drained = fence_raise(source, &source->shards[i], &fences[i]);
    }
    for (size_t i = 0; i < source->count && is_drained; i++) {
        is_drained = shard_await_cluster(source, &source->shards[i]);
    }
    for (size_t i = 0; i < source->count && !is_drained; i++) {
        if (fence_lift(&source->shards[i], &fences[i])) {
            migrate_say("%s accepts writes again", source->shards[i].address);
        }
    }
    struct fence weakest = fences[0];
    for (size_t i = 1; i < source->count && weakest.kind == FENCE_BY_SETTING; i++) {
        weakest = fences[i];
    }
    free(fences);
    if (!is_drained) {
        return false;
    }
    for (size_t i = 0; i < source->count; i++) {
        if (!target_stop(&source->migration->target, source->shards[i].link.name)) {
            return migrate_fail("the cluster: %s\nIt has all writes, and the source's writes stay "
                                "blocked. Send KV.FOLLOW STOP to the cluster to finish.",
                                source->migration->target.channel.error);
        }
    }
    *ret_fence = weakest;
    return true;
}

static void announce_fence(struct source *source, const struct fence *fence)
{
    bool is_lasting = fence->kind == FENCE_BY_SETTING;
    for (size_t i = 0; i < source->count && fence->kind == FENCE_BY_SETTING; i++) {
        is_lasting = fence_persist(&source->shards[i]) && is_lasting;
    }
    announce(source, fence->kind == FENCE_BY_LINK
                         ? "The source's writes are blocked until it gets KV.FOLLOW STOP. It gets "
                           "no new data."
                     : is_lasting
                         ? "The source's writes are blocked, even after a restart. It gets no new "
                           "data."
                         : "The source's writes are blocked until it restarts. It gets no new "
                           "data.");
}

static bool cut_over_one_way(struct source *source)
{
    struct fence fence = {0};
    const bool succeeded = hand_over(source, &fence);
    if (succeeded) {
        announce_fence(source, &fence);
    }
    return succeeded;
}

/* ---- with REPLICAOF ---- */

static bool await_full_sync(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct io *io = source->migration->io;
    const uint64_t until_us = io_clock_us(io) + shard->channel.timeout_ms * 1000ULL;
    bool replicates = false;
    do {
        if (!shard_replicates_cluster(source, shard, &replicates)) {
            return false;
        }
    } while (!replicates && io_clock_us(io) < until_us && channel_sleep(io, POLL_MS));
    return replicates;
}

/* Checks that the source is read-only, saves its role, and announces the cut-over. The role is not
 * saved before Redis 7.0, where a restart may cause a full sync that deletes all keys. */
static bool announce_replica(struct source *source, const char *old_state)
{
    struct shard *shard = &source->shards[0];
    if (!fence_check_replica(shard)) {
        announce(source, "The source is not a read-only replica.");
        return false;
    }
    const bool is_reliable = source_can_replicate(source);
    if (!is_reliable || !fence_persist(shard)) {
        migrate_say("Warning: the source's new role is not in its configuration file, so it "
                    "accepts writes again if it restarts.");
    }
    announce(source, is_reliable ? old_state : "The source is now its read-only replica.");
    return true;
}

static bool cut_over_with_full_sync(struct source *source, const char *server)
{
    struct shard *shard = &source->shards[0];
    struct fence fence = {0};
    struct response reply;
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    address_host_and_port(server, host, &port);
    if (!hand_over(source, &fence)) {
        return false;
    }
    if (source->major_version < 7 || !shard_demand(shard, WORDS("REPLICAOF", host, port), &reply)) {
        announce_fence(source, &fence);
        return true;
    }
    (void)fence_lift(shard, &fence);
    if (!announce_replica(source, "The source is now its read-only replica.")) {
        return false;
    }
    migrate_say(
        "%s",
        await_full_sync(source)
            ? "The source's full sync is done, so --roll-back is possible."
            : "Before a --roll-back, wait until the source's INFO shows master_link_status:up.");
    return true;
}

/* ---- with FAILOVER ---- */

/* Redis's own timeout only covers the wait for the ACK. It would try to connect forever. */
static bool await_failover(struct source *source, struct feed *stand_in, bool *ret_is_replica)
{
    struct shard *shard = &source->shards[0];
    struct io *io = source->migration->io;
    const uint64_t until_us = io_clock_us(io) + shard->channel.timeout_ms * 2000ULL;
    struct response info;
    do {
        stand_in_acknowledge(stand_in, source);
        if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
            return false;
        }
        if (slice_is_word(info_field(info.text, "master_failover_state"), "no-failover")) {
            *ret_is_replica = slice_is_word(info_field(info.text, "role"), "slave");
            return true;
        }
    } while (io_clock_us(io) < until_us && channel_sleep(io, POLL_MS));
    *ret_is_replica = false;
    interrupt_forget();
    return source_load_links(source) &&
           (source->link_count == 0 || shard_call(shard, WORDS("FAILOVER", "ABORT"), &info));
}

/* Returns whether source->link_count is final. Redis may abort FAILOVER while its takeover request
 * is still in flight. The abort gives Redis a new replication id. Once the cluster has committed
 * that id, the request can no longer succeed. */
static bool settle_links(struct source *source)
{
    return source_load_links(source) &&
           (source->link_count == 0 || shard_await_cluster(source, &source->shards[0]) ||
            (source_load_links(source) && source->link_count == 0));
}

/* The cluster has taken over, but the source has aborted its FAILOVER. Returns false. */
static bool fence_too_late(struct source *source)
{
    struct fence fence;
    (void)fence_raise(source, &source->shards[0], &fence);
    announce(source, "The source did not become its replica.");
    return migrate_fail("the source missed the cluster's reply to FAILOVER, and may have accepted "
                        "writes that the cluster lacks");
}

static bool conclude_failover(struct source *source, struct feed *stand_in)
{
    bool is_replica = false;
    if (!await_failover(source, stand_in, &is_replica) || !settle_links(source)) {
        return migrate_fail("the outcome is unknown; INFO replication at the source and "
                            "KV.FOLLOWING at the cluster show who accepts writes");
    }
    if (source->link_count > 0) {
        return migrate_fail(
            "FAILOVER did not succeed; the source's log says why. The source must be able to "
            "connect to %s: check its masteruser, masterauth and tls-replication, or add "
            "--one-way.",
            stand_in->stands_in_for);
    }
    return is_replica ? announce_replica(source, "The source is now its read-only replica, so "
                                                 "--roll-back is possible.")
                      : fence_too_late(source);
}

static bool fail_over(struct source *source, struct feed *stand_in)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    char host[ADDRESS_SIZE_MAX];
    char timeout[24];
    const char *port;
    address_host_and_port(stand_in->stands_in_for, host, &port);
    (void)snprintf(timeout, sizeof timeout, "%u", shard->channel.timeout_ms);
    if (!shard_call(shard, WORDS("FAILOVER", "TO", host, port, "TIMEOUT", timeout), &reply)) {
        return false;
    }
    if (response_is_error(&reply, "ERR unknown command")) {
        migrate_say("The source has no FAILOVER, so the cut-over is one-way.");
        return cut_over_one_way(source);
    }
    if (reply.type == '-') {
        return migrate_fail("FAILOVER failed: %.*s\nNothing has changed. --one-way works without "
                            "FAILOVER.",
                            SHOWN(reply.text));
    }
    return conclude_failover(source, stand_in);
}

/* ---- choosing a way ---- */

static bool is_failing_over_to_cluster(const struct source *source, struct slice info)
{
    const struct address_list *servers = &source->migration->target.servers;
    for (size_t i = 0; i < servers->count; i++) {
        char host[ADDRESS_SIZE_MAX];
        const char *port;
        address_host_and_port(servers->at[i].address, host, &port);
        if (slice_is_word(info_field(info, "master_host"), host) &&
            slice_is_word(info_field(info, "master_port"), port)) {
            return slice_is_word(info_field(info, "master_failover_state"), "failover-in-progress");
        }
    }
    return false;
}

/* A killed cut-over may have left the source paused, or in the middle of a FAILOVER. */
static bool undo_killed_attempt(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (mirror_token(shard->link.position) != NULL && !source->is_kvapp) {
        return shard_call(shard, WORDS("CLIENT", "UNPAUSE"), &reply);
    }
    if (!shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    if (source->link_count == 0 || !is_failing_over_to_cluster(source, reply.text)) {
        return true;
    }
    migrate_say("An earlier cut-over did not finish. Sending FAILOVER ABORT to %s.",
                shard->address);
    return shard_demand(shard, WORDS("FAILOVER", "ABORT"), &reply) && settle_links(source) &&
           (source->link_count > 0 || fence_too_late(source));
}

/* Returns false if the source does not reply. If it refuses PUBSUB, we rely on the operator. */
static bool find_sentinels(struct shard *shard, bool *ret_has_sentinels)
{
    struct response reply;
    if (!shard_call(shard, WORDS("PUBSUB", "NUMSUB", "__sentinel__:hello"), &reply)) {
        return false;
    }
    *ret_has_sentinels =
        reply.type == '*' && response_field(reply, "__sentinel__:hello").number > 0;
    return true;
}

bool source_cut_over(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (!undo_killed_attempt(source) || !check_links(source) || !source_copy_users(source) ||
        !source_compare_settings(source) ||
        !shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    if (!source->is_kvapp && slice_is_word(info_field(reply.text, "role"), "slave")) {
        return migrate_fail("%s is a replica; follow its primary, and cut over there",
                            shard->address);
    }
    bool has_sentinels = false;
    if (!source->is_kvapp && !find_sentinels(shard, &has_sentinels)) {
        return false;
    }
    /* Sentinel replaces a primary that has become a replica, so both sides would accept writes. */
    if (has_sentinels) {
        migrate_say(
            "Warning: Sentinel monitors %s, so the cut-over is one-way. Stop all Sentinels now: if "
            "they promote a replica, it accepts writes that the cluster never gets.",
            shard->address);
        return cut_over_one_way(source);
    }
    if (source->is_cluster || source->is_kvapp || mirror_token(shard->link.position) != NULL ||
        options_number(source->migration->options, OPTION_ONE_WAY) != 0) {
        return cut_over_one_way(source);
    }
    char server[ADDRESS_SIZE_MAX];
    memcpy(server, source->migration->target.channel.address, sizeof server);
    if (!source_can_log_in(source, server)) {
        return migrate_fail("the cut-over was not started, and the source still accepts writes. "
                            "Fix its login, or add --one-way.");
    }
    if (!fence_prepare_replica(shard)) {
        return false;
    }
    struct feed stand_in;
    if (!stand_in_connect(&stand_in, source, server)) {
        migrate_say("Warning: cutting over without FAILOVER, which needs PSYNC (%s).",
                    stand_in.channel.error);
        return !interrupt_pending() && cut_over_with_full_sync(source, server);
    }
    const bool succeeded = fail_over(source, &stand_in);
    feed_done(&stand_in);
    return succeeded;
}
