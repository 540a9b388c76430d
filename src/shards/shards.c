/*
 * The turn of a shard's server. Most turns change nothing that concerns other shards, so they only
 * compare a few numbers.
 */
#include "shards/internal.h"

#include "base/memory.h"
#include "redis/contacts.h"
#include "shards/proxy/proxy.h"
#include "shards/slot_check.h"

#include <stdlib.h>

void shards_init(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct shard_server *server = memory_new(1, sizeof *server);
    server->host = (struct shards_host){node,           front->io,    front->config,
                                        front->options, front->trace, front->tls};
    list_init(&server->links);
    directory_init(server);
    user_copy_init(server);
    changes_init(server);
    proxy_attach(server);
    front->shards = &server->shared;
    front->slot_check = memory_new(1, sizeof *front->slot_check);
}

void shards_done(struct kvapp_node *node)
{
    CHECK(shards_are_closed(node) && shards_are_drained(node));
    struct front *front = front_of(node);
    struct shard_server *server = shard_server_of(node);
    caller_done(&server->directory_caller);
    caller_done(&server->copy.caller);
    shared_history_done(&server->copy.history);
    caller_done(&server->changes_caller);
    split_done(&server->split);
    proxy_detach(server);
    free(server->shared.directory);
    free(server);
    front->shards = &front->no_shards;
    slot_check_done(front->slot_check);
    free(front->slot_check);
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
    server->contacts_version = contacts_version(front_of(server->host.node));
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
static bool has_work(const struct shard_server *server)
{
    return server->shared.is_sharded || !list_empty(&server->links) ||
           !shards_are_drained(server->host.node);
}

void shards_refresh(struct shards *shards)
{
    struct shard_server *server = server_of(shards);
    const struct map *map = view_map(server->host.node);
    if (map != NULL && (shards->obstacle != NULL ||
                        map_items_digest(map, SHARDS_DATABASE) != server->records_digest)) {
        directory_read(server, map);
    }
    if (map != NULL && map_items_digest(map, SETTINGS_DATABASE) != server->settings_digest) {
        server->settings_digest = map_items_digest(map, SETTINGS_DATABASE);
        shards->slot_losses +=
            shards->directory != NULL &&
            pin_rules_differ_in_placement(&shards->pins.rules, &map->shard.pins.rules);
        pins_copy(&shards->pins, &map->shard.pins);
    }
    direct_port_step(front_of(server->host.node));
    shards->lacks_users = shards->is_sharded && user_copy_is_due(server);
}

static void do_work(struct shard_server *server)
{
    if (server->has_news || shard_now_ms(server) >= server->look_ms ||
        server->contacts_version != contacts_version(front_of(server->host.node)) ||
        (server->shared.directory != NULL &&
         view_leader(server->host.node) != server->status.leader)) {
        look(server);
    }
    if (server->search_hooks != NULL) {
        server->search_hooks->before_changes(server);
    }
    changes_step(server);
    if (server->search_hooks != NULL) {
        server->search_hooks->after_changes(server);
    }
    proxy_step(server);
}

void shards_step(struct kvapp_node *node)
{
    struct shard_server *server = shard_server_of(node);
    shards_refresh(&server->shared);
    if (has_work(server)) {
        do_work(server);
    }
    slot_check_step(front_of(node));
    if (server->shared.is_sharded) {
        cpu_contention_step(&server->cpu_contention, node);
    }
}

int shards_take_message(struct front *front, uint64_t from, const struct frame *frame)
{
    return frame->type == FRAME_RECEIPTS ? proxy_take_receipts(front, from, frame->payload)
                                         : split_received(front, from, frame);
}

void shards_flush(struct front *front)
{
    struct shard_server *server = server_of(front->shards);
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

uint64_t shards_next_us(struct kvapp_node *node)
{
    const struct shard_server *server = shard_server_of(node);
    return has_work(server) ? 1000 * server->look_ms : UINT64_MAX;
}

void shards_close(struct kvapp_node *node)
{
    struct shard_server *server = shard_server_of(node);
    server->is_closing = true;
    EACH_LINK (server, link) {
        link_close(link, NULL);
    }
}

bool shards_are_closed(const struct kvapp_node *node)
{
    return list_empty(&shard_server_of(node)->links);
}
