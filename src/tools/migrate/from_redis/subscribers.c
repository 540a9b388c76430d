/*
 * After a cut-over, subscribers at the source would wait forever: messages are now published in the
 * cluster, and no error tells them to move. Closing their connections makes them resolve the
 * server's address again. The subscribers are also listed for the operator.
 */
#include "tools/migrate/from_redis/source.h"

#include "tools/migrate/from_redis/mirror.h"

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

void source_disconnect_subscribers(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        (void)shard_visit_replicas(source, shard, disconnect, "may have subscribers");
        (void)disconnect(&shard->channel);
    }
}
