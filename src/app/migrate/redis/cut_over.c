/*
 * --cut-over. A stand-in announces a kvapp server as its address, so Redis's FAILOVER pauses
 * writes, waits for the stand-in's ACK, and becomes a replica of that server, which removes the
 * link.
 *
 * Without FAILOVER, the cut-over is one-way: block the source's writes, drain, remove the links.
 * If only the stand-in is refused, REPLICAOF follows, so that a rollback remains possible.
 */
#include "app/migrate/redis/source.h"

#include "app/migrate/redis/mirror.h"
#include "app/migrate/redis/position.h"
#include "app/migrate/redis/stand_in.h"
#include "app/migrate/redis/trial_login.h"
#include "base/memory.h"
#include "cli/interrupt.h"

#include <stdlib.h>

enum { POLL_MS = 5, SETTING_SIZE = 24 };

static const char source_is_blocked[] =
    "The source's writes are blocked until it restarts. It gets no new data.";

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
        if (!shard_await_cluster(source, &source->shards[i])) {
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

/* How a primary's writes were blocked. */
struct block {
    enum { BLOCK_NONE, BLOCK_BY_SETTING, BLOCK_BY_PAUSE, BLOCK_BY_LINK } kind;
    char replicas[SETTING_SIZE]; /* the previous min-replicas-to-write */
};

/* A primary that requires more replicas than it has replies NOREPLICAS to all writes. That is
 * better than a pause, in which clients hang. The setting only works with a maximum lag. */
static bool block_writes(struct shard *shard, struct block *block)
{
    struct response reply;
    if (!shard_call(shard, WORDS("CONFIG", "GET", "min-replicas-*"), &reply)) {
        return false;
    }
    const struct slice replicas = response_field(reply, "min-replicas-to-write").text;
    (void)snprintf(block->replicas, sizeof block->replicas, "%.*s", SHOWN(replicas));
    if (replicas.size > 0 &&
        !slice_is_word(response_field(reply, "min-replicas-max-lag").text, "0")) {
        if (!shard_call(shard, WORDS("CONFIG", "SET", "min-replicas-to-write", "1000000"),
                        &reply)) {
            return false;
        }
        if (reply.type == '+') {
            block->kind = BLOCK_BY_SETTING;
            return true;
        }
    }
    if (!shard_call(shard, WORDS("CLIENT", "PAUSE", "31536000000", "WRITE"), &reply)) {
        return false;
    }
    block->kind = reply.type == '+' ? BLOCK_BY_PAUSE : BLOCK_NONE;
    return reply.type == '+' ||
           migrate_fail("%s allows neither CONFIG SET nor CLIENT PAUSE, so its writes cannot be "
                        "blocked. Stop your applications, run --verify, and send KV.FOLLOW STOP to "
                        "the cluster.",
                        shard->address);
}

#define BLOCKING_LINK "cut-over"

/* A kvapp cluster refuses writes while it has a link. The read makes this server apply the link, so
 * that its offset includes all writes. */
static bool block_kvapp(struct shard *shard, struct block *block)
{
    struct response reply = {0};
    block->kind = BLOCK_BY_LINK;
    return shard_demand(shard, WORDS("KV.FOLLOW", "START", BLOCKING_LINK, "REDIS", "none"),
                        &reply) &&
           shard_demand(shard, WORDS("KV.FOLLOWING"), &reply) &&
           (reply.number == 1 ||
            migrate_fail("%s follows a source of its own; finish that migration first",
                         shard->address));
}

static bool unblock_writes(struct shard *shard, const struct block *block)
{
    struct response reply;
    interrupt_forget();
    return block->kind != BLOCK_NONE &&
           shard_demand(shard,
                        block->kind == BLOCK_BY_LINK ? WORDS("KV.FOLLOW", "STOP", BLOCKING_LINK)
                        : block->kind == BLOCK_BY_PAUSE
                            ? WORDS("CLIENT", "UNPAUSE")
                            : WORDS("CONFIG", "SET", "min-replicas-to-write", block->replicas),
                        &reply);
}

/* Makes the cluster writable instead of the source. Returns how its first shard is blocked. */
static bool hand_over(struct source *source, struct block *ret_block)
{
    struct block *blocks = memory_new(source->count, sizeof *blocks);
    bool is_drained = true;
    for (size_t i = 0; i < source->count && is_drained; i++) {
        is_drained =
            (source->is_kvapp ? block_kvapp : block_writes)(&source->shards[i], &blocks[i]);
    }
    for (size_t i = 0; i < source->count && is_drained; i++) {
        is_drained = shard_await_cluster(source, &source->shards[i]);
    }
    for (size_t i = 0; i < source->count && !is_drained; i++) {
        if (unblock_writes(&source->shards[i], &blocks[i])) {
            migrate_say("%s accepts writes again", source->shards[i].address);
        }
    }
    const struct block first = blocks[0];
    free(blocks);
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
    *ret_block = first;
    return true;
}

static bool cut_over_one_way(struct source *source)
{
    struct block block = {0};
    const bool succeeded = hand_over(source, &block);
    if (succeeded) {
        announce(source, source->is_kvapp ? "The source's writes are blocked until it gets "
                                            "KV.FOLLOW STOP. It gets no new data."
                                          : source_is_blocked);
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

/* A Redis older than 7.0 would delete its data, and then fail to load the cluster's RDB file. */
static bool make_replica(struct shard *shard, const char *server)
{
    struct response reply;
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    uint64_t major = 0;
    if (!shard_demand(shard, WORDS("INFO", "server"), &reply)) {
        return false;
    }
    struct slice version = info_field(reply.text, "redis_version");
    address_host_and_port(server, host, &port);
    return number_parse_digits(text_split(&version, '.'), &major) && major >= 7 &&
           shard_demand(shard, WORDS("REPLICAOF", host, port), &reply);
}

static bool cut_over_with_full_sync(struct source *source, const char *server)
{
    struct block block = {0};
    if (!hand_over(source, &block)) {
        return false;
    }
    if (!make_replica(&source->shards[0], server)) {
        announce(source, source_is_blocked);
        return true;
    }
    (void)unblock_writes(&source->shards[0], &block);
    announce(source, "The source is now its read-only replica.");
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
    if (!is_replica) {
        struct block block = {0};
        (void)block_writes(&source->shards[0], &block);
        announce(source, "The source did not become its replica.");
        return migrate_fail("the source missed the cluster's reply to FAILOVER, and may have "
                            "accepted writes that the cluster lacks");
    }
    announce(source, "The source is now its read-only replica, so --roll-back is possible.");
    return true;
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
    if (!check_links(source) || !source_copy_users(source) ||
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
