#include "app/migrate/redis/copy_guard.h"

#include "app/migrate/redis/source.h"

#include <inttypes.h>

bool copy_guard_allows(struct applier *applier, struct channel *source)
{
    struct response info = {0};
    if (!target_demand(applier->target, WORDS("INFO", "keyspace"), &info)) {
        return channel_fail(source, "%s", applier->target->channel.error);
    }
    const uint64_t at_cluster = source_count_keys(info.text);
    if (!channel_demand(source, WORDS("INFO", "persistence"), &info)) {
        return false;
    }
    if (response_info_number(info.text, "loading") != 0) {
        return channel_fail(source, "it is loading its data");
    }
    if (!channel_demand(source, WORDS("INFO", "keyspace"), &info)) {
        return false;
    }
    const uint64_t at_source = source_count_keys(info.text);
    return 2 * at_source >= at_cluster ||
           applier_fail(applier,
                        "the source may have lost its data: it has %" PRIu64 " keys, while the "
                        "cluster has %" PRIu64 ". To keep the cluster's keys and accept writes "
                        "there, send it KV.FOLLOW STOP. To delete them and copy the source, start "
                        "again with --replace.",
                        at_source, at_cluster);
}
