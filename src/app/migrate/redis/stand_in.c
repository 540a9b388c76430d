#include "app/migrate/redis/stand_in.h"

/* Sentinel never forgets a replica, so even a failed cut-over would leave kvapp in its list. If the
 * source refuses PUBSUB, we rely on the operator. */
static bool check_sentinels(struct shard *shard)
{
    struct response reply;
    if (!shard_call(shard, WORDS("PUBSUB", "NUMSUB", "__sentinel__:hello"), &reply)) {
        return false;
    }
    return reply.type != '*' || response_field(reply, "__sentinel__:hello").number == 0 ||
           migrate_fail("Sentinel monitors %s, and would undo the cut-over. Nothing has changed. "
                        "Stop all Sentinels, and try again.",
                        shard->address);
}

bool stand_in_connect(struct feed *feed, struct source *source, const char *server)
{
    struct shard *shard = &source->shards[0];
    if (!check_sentinels(shard)) {
        return false;
    }
    *feed = (struct feed){
        .channel = source_channel(source->migration, shard->channel.timeout_ms),
        .psync = options_string(source->migration->options, OPTION_PSYNC_COMMAND),
        .stands_in_for = server,
        .declines_copy = true,
    };
    feed_init(feed);
    const enum feed_start start = feed_connect(feed, shard->address);
    if (start == FEED_CONTINUES) {
        return true;
    }
    feed_done(feed);
    return migrate_fail("the source: %s\nNothing has changed. %s", feed->channel.error,
                        start == FEED_REFUSED    ? "Use the same login and --psync-command as for "
                                                   "the running migration, or add --one-way."
                        : start == FEED_DECLINED ? "Increase its repl-backlog-size, and try again."
                                                 : "Try again.");
}

void stand_in_acknowledge(struct feed *feed, struct source *source)
{
    struct target_link link = source->shards[0].link;
    if (target_find(&source->migration->target, &link) && link.error[0] == '\0') {
        const struct position committed = position_parse(link.position);
        if (link.epoch[0] != '\0' && strcmp(committed.id, feed->received.id) == 0) {
            feed_acknowledge(feed, committed.offset);
        }
    }
}
