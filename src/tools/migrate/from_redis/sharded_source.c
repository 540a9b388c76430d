#include "tools/migrate/from_redis/sharded_source.h"

#include "tools/migrate/follow.h"

static const char refusal[] =
    "the source has shards, or is being split, and a migration would get the keys of only one "
    "shard. To copy all keys, use `kvapp export` and `kvapp import`, or restore a backup";

bool sharded_source_shows_in(struct slice info)
{
    return info_field(info, "shard").size > 0;
}

bool sharded_source_refuse(struct source *source)
{
    struct migration *migration = source->migration;
    const struct source_link *link = &source->shards[0].link;
    struct response reply;
    /* The link may belong to another source, and a broken one must stay broken. */
    if (migration->mode == MIGRATE_FOLLOW && source_load_links(source) && link->epoch != 0 &&
        strcmp(link->source, migration->url.shown) == 0 && follow_check_link(link)) {
        (void)target_note(&migration->target, link, LINK_PHASE_SPLIT, 0, &reply);
    }
    return migrate_fail("%s", refusal);
}

bool sharded_source_check(struct applier *applier, struct channel *channel)
{
    struct response reply;
    if (!channel_call(channel, WORDS("INFO", "cluster"), &reply)) {
        return false;
    }
    if (!sharded_source_shows_in(reply.text)) {
        return true;
    }
    if (applier_drain(applier)) {
        (void)target_note(applier->target, applier->link, LINK_PHASE_SPLIT, 0, &reply);
    }
    return applier_fail(applier, "%s", refusal);
}
