/*
 * The turn of a shard's server. Most turns change nothing that concerns other shards, so they only
 * compare a few numbers.
 */
#include "shards/internal.h"

#include "base/memory.h"
#include "server/connections/front.h"

#include <stdlib.h>

struct shards *shards_new(const struct shards_host *host)
{
    struct shard_server *server = memory_new(1, sizeof *server);
    server->host = *host;
    list_init(&server->links);
    directory_init(server);
    user_copy_init(server);
    changes_init(server);
    return &server->shared;
}

void shards_free(struct shards *shards)
{
    CHECK(shards_are_closed(shards) && shards_are_drained(shards));
    struct shard_server *server = server_of(shards);
    caller_done(&server->directory_caller);
    caller_done(&server->copy.caller);
    caller_done(&server->changes_caller);
    split_done(&server->split);
    free(shards->directory);
    free(server);
}

const struct shard_directory *shards_directory(const struct kvapp_node *node)
{
    return front_of(node)->shards->directory;
}

void shard_server_wake(struct shard_server *server)
{
    server->has_news = true;
    node_wake(server->host.node);
}

static void look(struct shard_server *server)
{
    server->has_news = false;
    server->look_ms = shard_now_ms(server) + shard_heartbeat_ms(server);
    links_step(server);
    if (server->shared.directory != NULL) {
        directory_step(server);
        user_copy_step(server);
        status_step(server);
        overview_step(server);
    }
}

/* A server without shards has only the links that it is refusing, and after a cancelled first split
 * the changes that were under way. */
static bool has_work(const struct shards *shards)
{
    return shards->is_sharded || !list_empty(&server_of(shards)->links) ||
           !shards_are_drained(shards);
}

void shards_refresh(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    const struct map *map = view_map(server->host.node);
    if (map != NULL && (shards->obstacle != NULL ||
                        map_items_digest(map, SHARDS_DATABASE) != server->records_digest)) {
        directory_read(server, map);
    }
    shards->lacks_users = shards->is_sharded && user_copy_is_due(server);
}

void shards_step(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    const struct kvapp_node *node = server->host.node;
    shards_refresh(shards);
    if (!has_work(shards)) {
        return;
    }
    if (server->has_news || shard_now_ms(server) >= server->look_ms ||
        (shards->directory != NULL && view_leader(node) != server->status.leader)) {
        look(server);
    }
    if (server->search_hooks != NULL) {
        server->search_hooks->before_changes(server);
    }
    changes_step(server);
    if (server->search_hooks != NULL) {
        server->search_hooks->after_changes(server);
    }
}

void shards_flush(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    if (!server->has_output) {
        return;
    }
    server->has_output = false;
    EACH_LINK (server, link) {
        if (link->out.stream != NULL) {
            send_buffer_flush(&link->out);
        }
    }
}

uint64_t shards_next_us(const struct shards *shards)
{
    return has_work(shards) ? 1000 * server_of(shards)->look_ms : UINT64_MAX;
}

void shards_close(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    server->is_closing = true;
    EACH_LINK (server, link) {
        link_close(link, NULL);
    }
}

bool shards_are_closed(const struct shards *shards)
{
    return list_empty(&server_of(shards)->links);
}
