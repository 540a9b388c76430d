#include "tools/migrate/from_redis/stand_in.h"

bool stand_in_connect(struct feed *feed, struct source *source, const char *server)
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

void stand_in_acknowledge(struct feed *feed, struct source *source)
{
    struct source_link link = source->shards[0].link;
    if (target_find(&source->migration->target, &link) && link.error[0] == '\0') {
        const struct position committed = position_parse(link.position);
        if (link.epoch != 0 && strcmp(committed.id, feed->received.id) == 0) {
            feed_acknowledge(feed, committed.offset);
        }
    }
}
