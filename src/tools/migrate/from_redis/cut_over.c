/*
 * --cut-over. A stand-in replica announces the address of a kvapp server as its own.
 * Redis's FAILOVER then pauses writes, waits for the stand-in's ACK, and makes Redis a replica of
 * that server, which removes the link.
 *
 * Without FAILOVER, the cut-over is one-way: block the source's writes, drain, remove the links.
 * If only the stand-in is refused, REPLICAOF follows, so that a rollback remains possible.
 */
#include "tools/migrate/from_redis/source.h"

#include "config/program/interrupt.h"
#include "tools/migrate/from_redis/feed.h"
#include "tools/migrate/from_redis/mirror.h"
#include "tools/migrate/from_redis/position.h"

/* ---- subscribers ---- */

/*
 * After a cut-over, subscribers at the source would wait forever: messages are now published in the
 * cluster, and no error tells them to move. Closing their connections makes them resolve the
 * server's address again. The subscribers are also listed for the operator.
 */

enum { SHOWN_MAX = 5 };

static bool is_application(struct slice line)
{
    const struct slice name = client_field(line, "name");
    return !slice_has_prefix(name, slice_of_string("sentinel-")) &&
           !slice_is_word(name, MIRROR_CLIENT_NAME);
}

static bool disconnect(struct channel *server)
{
    struct response reply;
    if (!channel_call(server, WORDS("CLIENT", "LIST", "TYPE", "pubsub"), &reply)) {
        return false;
    }
    if (reply.type == '-') {
        migrate_say("Warning: subscribers that stay at %s get no messages from the cluster. They "
                    "cannot be listed: %.*s",
                    server->address, SHOWN(reply.text));
        return true;
    }
    struct buf shown = {0};
    size_t count = 0;
    while (reply.text.size > 0) {
        const struct slice line = text_split(&reply.text, '\n');
        if (is_application(line) && count++ < SHOWN_MAX) {
            buf_print(&shown, "%s%.*s", count > 1 ? ", " : "", SHOWN(client_field(line, "addr")));
        }
    }
    if (count > 0) {
        const bool are_closed =
            channel_call(server, WORDS("CLIENT", "KILL", "TYPE", "pubsub"), &reply) &&
            reply.type == ':';
        migrate_say("Warning: %s has %zu subscriber%s (%.*s%s)%s. Subscribers get the cluster's "
                    "messages only after they connect to the cluster.",
                    server->address, count, count == 1 ? "" : "s", SHOWN(shown),
                    count > SHOWN_MAX ? ", ..." : "", are_closed ? ", now disconnected" : "");
    }
    buf_done(&shown);
    return true;
}

/* For the end of a cut-over. */
static void source_disconnect_subscribers(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        (void)shard_visit_replicas(source, shard, disconnect, "may have subscribers");
        (void)disconnect(&shard->channel);
    }
}

/* ---- the cut-over ---- */

enum { POLL_MS = 5, COPY_POLL_MS = 50 };

/* A follower that has just started or reconnected may still be in a full sync. */
bool source_await_complete_copy(struct source *source)
{
    struct io *io = source->migration->io;
    const uint64_t until_us = io_clock_us(io) + source->shards[0].channel.timeout_ms * 1000ULL;
    do {
        bool is_complete = true;
        if (source->unlinked_shards != 0) {
            return migrate_fail("shard %d does not follow the source, so it may lack writes; run "
                                "`kvapp migrate %s` again",
                                __builtin_ctz(source->unlinked_shards),
                                source->migration->url.shown);
        }
        for (size_t i = 0; i < source->count; i++) {
            const struct source_link *link = &source->shards[i].link;
            if (source->shards[i].awaits_link) {
                is_complete = false;
                continue;
            }
            if (link->epoch == 0 || source->foreign_count > 0) {
                return migrate_fail("the cluster follows a source with different shards");
            }
            if (!follow_check_link(link)) {
                return false;
            }
            is_complete = is_complete && (position_parse(link->position).id[0] != '\0' ||
                                          mirror_token(link->position) != NULL);
        }
        if (is_complete) {
            return true;
        }
    } while (io_clock_us(io) < until_us && channel_sleep(io, COPY_POLL_MS) &&
             source_load_links(source));
    return migrate_fail("the full sync is not finished; check that `kvapp migrate %s` is running, "
                        "and wait until it has caught up",
                        source->migration->url.shown);
}

static bool check_links(struct source *source)
{
    if (source->link_count == 0) {
        return migrate_fail("the cluster is not following a Redis source: either the cut-over is "
                            "done, or `kvapp migrate %s` was never started",
                            source->migration->url.shown);
    }
    if (!source_check_slots(source) || !source_await_complete_copy(source)) {
        return false;
    }
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        if ((mirror_token(shard->link.position) != NULL &&
             !(mirror_is_possible(source) && missed_keys_check_types(source))) ||
            !shard_await_cluster(source, shard)) {
            return false;
        }
    }
    return site_await(source);
}

static void announce(struct source *source, const char *old_state)
{
    struct buf addresses = {0};
    for (size_t shard = 0; shard < source->migration->layout.count; shard++) {
        const struct address_list *servers = &migration_target(source->migration, shard)->servers;
        for (size_t i = 0; i < servers->count; i++) {
            buf_print(&addresses, "%s%s", addresses.size == 0 ? "" : ",", servers->at[i].address);
        }
    }
    migrate_say("The cluster accepts writes. %s\nPoint your applications at %.*s now.", old_state,
                SHOWN(addresses));
    buf_done(&addresses);
    source_disconnect_subscribers(source);
}

/* ---- the steps of hand_over.h ---- */

static bool fence(void *context)
{
    struct source *source = context;
    bool is_done = true;
    for (size_t i = 0; i < source->count && is_done; i++) {
        is_done = fence_raise(source, &source->shards[i]);
    }
    return is_done;
}

static bool drain(void *context)
{
    struct source *source = context;
    bool is_done = true;
    for (size_t i = 0; i < source->count && is_done; i++) {
        is_done = shard_await_all(source, &source->shards[i]);
    }
    const bool is_mirrored = mirror_token(source->shards[0].link.position) != NULL;
    return is_done && (!is_mirrored || missed_keys_check_rest(source)) && site_drain(source) &&
           source_require_still_whole(source);
}

/* A shard may have begun a new copy since it was drained. */
bool source_prove_cluster(struct source *source)
{
    return migration_check_unsplit(source->migration) && source_load_links(source) &&
           source_await_complete_copy(source);
}

static bool prove(void *context)
{
    struct source *source = context;
    bool is_done = source_check_slots(source) && source_prove_cluster(source);
    for (size_t i = 0; i < source->count && is_done; i++) {
        is_done = fence_prove(&source->shards[i]);
    }
    return is_done;
}

static bool lift(void *context)
{
    struct source *source = context;
    bool is_done = true;
    for (size_t i = 0; i < source->count; i++) {
        is_done = fence_lift(source, &source->shards[i]) && is_done;
    }
    return is_done;
}

struct hand_over source_hand_over(struct source *source)
{
    static const struct hand_over_steps steps = {
        fence, drain, prove, lift, source_say_what_is_lost, source_reopen};
    struct hand_over hand_over = {.steps = &steps,
                                  .source = source,
                                  .name = "the source",
                                  .migration = source->migration,
                                  .covers_shards = source->migration->layout.count > 1,
                                  .is_committed = source->cut_over_shards != 0,
                                  .includes_etcd = source->moves_etcd};
    for (size_t i = 0; i < source->migration->layout.count; i++) {
        if (source_is_followed_by(source, i)) {
            hand_over.parts[hand_over.part_count++] = (struct hand_over_part){
                migration_target(source->migration, i), &source->shards[0].link};
        }
    }
    return hand_over;
}

/* ---- one way ---- */

static bool run_hand_over(struct source *source)
{
    struct hand_over hand_over = source_hand_over(source);
    return hand_over_run(&hand_over);
}

static void announce_one_way(struct source *source)
{
    enum fence weakest = FENCE_BY_LINK;
    for (size_t i = 0; i < source->count; i++) {
        const struct shard *shard = &source->shards[i];
        weakest = shard->fence < weakest ? shard->fence : weakest;
    }
    announce(source, weakest == FENCE_BY_LINK
                         ? "The source's writes are blocked until a --roll-back --force. It gets "
                           "no new data."
                     : weakest == FENCE_BY_SAVED_SETTING
                         ? "The source's writes are blocked, even after a restart. It gets no new "
                           "data."
                         : "The source's writes are blocked until it restarts. It gets no new "
                           "data.");
}

static bool cut_over_one_way(struct source *source)
{
    const bool succeeded = run_hand_over(source);
    if (succeeded) {
        announce_one_way(source);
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

/* Checks that the source is read-only, saves its role, and announces the cut-over. Before Redis
 * 7.0, a restart as a replica may delete all keys, so the file keeps the fence instead. */
static bool finish_as_replica(struct source *source, const char *old_state)
{
    struct shard *shard = &source->shards[0];
    if (!fence_check_replica(shard)) {
        announce(source, "The source is not a read-only replica.");
        return false;
    }
    const bool is_reliable = source_is_reliable_replica(source);
    const bool is_saved = is_reliable ? fence_persist(&shard->channel) : shard->is_fenced_in_file;
    if (!is_saved) {
        migrate_say("Warning: the source's new role is not in its configuration file, so it "
                    "accepts writes again if it restarts.");
    }
    announce(source, old_state);
    return true;
}

static bool cut_over_with_full_sync(struct source *source, const char *server)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    address_host_and_port(server, host, &port);
    if (!run_hand_over(source)) {
        return false;
    }
    if (!source_is_reliable_replica(source) ||
        !shard_demand(shard, WORDS("REPLICAOF", host, port), &reply)) {
        announce_one_way(source);
        return true;
    }
    fence_lift_at_replica(shard);
    if (!finish_as_replica(source, "The source is now its read-only replica.")) {
        return false;
    }
    if (!await_full_sync(source)) {
        migrate_say("Warning: the source has not finished its full sync. The cut-over is one-way "
                    "until its INFO shows master_link_status:up; its log reports any errors.");
    } else if (source->has_way_back) {
        migrate_say("The source's full sync is done, so --roll-back is possible.");
    }
    return true;
}

/* ---- the stand-in ---- */

/*
 * FAILOVER TO needs a replica with the address of a kvapp server. The follower must not be that
 * replica, because Sentinel would find the server and could promote it. So --cut-over connects a
 * second replica, the stand-in, which lasts only as long as the command. It discards the stream,
 * and acknowledges the offset that the follower has committed.
 */

/* Connects to the source's only primary as the replica `server`. After a success, the caller must
 * call feed_done. After a failure, feed->channel.error has the reason. */
static bool stand_in_connect(struct feed *feed, struct source *source, const char *server)
{
    const struct shard *shard = &source->shards[0];
    *feed = (struct feed){
        .channel = source_channel(source->migration, shard->channel.timeout_ms),
        .psync = options_string(source->migration->options, OPTION_PSYNC_COMMAND),
        .stands_in_for = server,
        .declines_copy = true,
    };
    feed_init(feed);
    if (feed_connect(feed, shard->address) == FEED_CONTINUES) {
        return true;
    }
    feed_done(feed);
    return false;
}

/* Asks the cluster for its position, and acknowledges it. */
static void stand_in_acknowledge(struct feed *feed, struct source *source)
{
    struct source_link link = source->shards[0].link;
    if (target_find(&source->migration->target, &link) && link.error[0] == '\0') {
        const struct position committed = position_parse(link.position);
        if (link.epoch != 0 && strcmp(committed.id, feed->received.id) == 0) {
            feed_acknowledge(feed, committed.offset);
        }
    }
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
    (void)fence_raise(source, &source->shards[0]);
    announce(source, "The source did not become its replica.");
    return migrate_fail("the source missed the cluster's reply to FAILOVER, and may have accepted "
                        "writes that the cluster lacks");
}

static bool conclude_failover(struct hand_over *hand_over, struct feed *stand_in)
{
    struct source *source = hand_over->source;
    bool is_replica = false;
    if (!await_failover(source, stand_in, &is_replica) || !settle_links(source)) {
        return migrate_fail("the outcome is unknown; INFO replication at the source and "
                            "KV.FOLLOWING at the cluster show which side accepts writes");
    }
    if (source->link_count > 0) {
        (void)migrate_fail(
            "FAILOVER did not succeed; the source's log says why. The source must be able to "
            "connect to %s: check its masteruser, masterauth, tls-replication and TLS files, or "
            "add --one-way.",
            stand_in->stands_in_for);
        return hand_over_abandon(hand_over);
    }
    if (!is_replica) {
        return fence_too_late(source);
    }
    return finish_as_replica(
        source, source->has_way_back
                    ? "The source is now its read-only replica, so --roll-back is possible."
                    : "The source is now its read-only replica.");
}

static bool fail_over(struct source *source, struct feed *stand_in)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    struct hand_over hand_over = source_hand_over(source);
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    address_host_and_port(stand_in->stands_in_for, host, &port);
    const struct decimal timeout = decimal(shard->channel.timeout_ms);
    /* At offset 0, the source would not wait for the stand-in's ACK. */
    if ((stand_in->received.offset == 0 &&
         !shard_call(shard, WORDS("PUBLISH", MIRROR_CHANNEL, ""), &reply)) ||
        !hand_over_record_intent(&hand_over)) {
        return false;
    }
    if (!fence_raise_for_restart(source, shard) ||
        !shard_call(shard, WORDS("FAILOVER", "TO", host, port, "TIMEOUT", timeout.text), &reply)) {
        return hand_over_abandon(&hand_over);
    }
    if (response_is_error(&reply, "ERR unknown command")) {
        migrate_say("The source has no FAILOVER, so the cut-over is one-way.");
        return cut_over_one_way(source);
    }
    if (reply.type == '-') {
        (void)migrate_fail("FAILOVER failed: %.*s\n--one-way works without "
                           "FAILOVER.",
                           SHOWN(reply.text));
        return hand_over_abandon(&hand_over);
    }
    /* The source has paused its writes, and waits for the stand-in's first ACK. */
    if (!shard_await_cluster(source, shard) || !source_require_still_whole(source)) {
        interrupt_forget();
        (void)shard_call(shard, WORDS("FAILOVER", "ABORT"), &reply);
        return hand_over_abandon(&hand_over);
    }
    return conclude_failover(&hand_over, stand_in);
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
        struct hand_over hand_over = source_hand_over(source);
        return hand_over_withdraw_intent(&hand_over)
                   ? shard_call(shard, WORDS("CLIENT", "UNPAUSE"), &reply)
                   : source_load_links(source);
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

static bool cut_over_reversibly(struct source *source)
{
    char server[ADDRESS_SIZE_MAX];
    memcpy(server, source->migration->target.channel.address, sizeof server);
    if (!source_declare_abilities(source) || !fence_prepare_replica(&source->shards[0])) {
        return false;
    }
    struct feed stand_in;
    if (!stand_in_connect(&stand_in, source, server)) {
        migrate_say("Warning: cutting over without FAILOVER, which needs PSYNC (%s). The cut-over "
                    "is one-way unless the source can then replicate from %s.",
                    stand_in.channel.error, server);
        return !interrupt_pending() && cut_over_with_full_sync(source, server);
    }
    const bool succeeded = fail_over(source, &stand_in);
    feed_done(&stand_in);
    return succeeded;
}

bool source_cut_over(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    bool is_replica = false;
    if (!undo_killed_attempt(source) ||
        (source->link_count == 0 && !shard_replicates_cluster(source, shard, &is_replica))) {
        return false;
    }
    if (is_replica) { /* A killed cut-over may not have saved the source's role. */
        return finish_as_replica(source, "The cut-over was already complete.");
    }
    if (!check_links(source) || !shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    if (!source->is_kvapp && slice_is_word(info_field(reply.text, "role"), "slave")) {
        return migrate_fail("%s is a replica; follow its primary, and cut over there",
                            shard->address);
    }
    enum way_back way = WAY_BACK_NONE;
    if (options_number(source->migration->options, OPTION_ONE_WAY) == 0 &&
        !source_find_way_back(source, mirror_token(shard->link.position) != NULL, &way)) {
        return false;
    }
    if (way == WAY_BACK_NO_LOGIN) {
        return migrate_fail("the cut-over was not started, and the source still accepts writes. "
                            "Fix its login, or add --one-way.");
    }
    if (!source_require_whole(source)) {
        return migrate_fail("the cut-over has stopped before blocking any writes");
    }
    if (source->cut_over_shards == 0 &&
        (!source_store_baseline(source) || !source_copy_settings(source))) {
        return false;
    }
    source->has_way_back = way != WAY_BACK_NO_ROLLBACK;
    return way == WAY_BACK_NONE ? cut_over_one_way(source) : cut_over_reversibly(source);
}
