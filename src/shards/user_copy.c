/*
 * A leader copies the users and settings from any shard that has a newer version, as a patch or
 * else a page at a time (store/slots/shared_items.h). The position is replicated, so the next
 * leader continues. The state rejects a page that is late or repeated.
 *
 * Usually the source is shard 0. But a restored shard 0 first copies from the others, so that a
 * restore does not bring back a deleted user. It also accepts a source whose own copy was
 * interrupted, since that may be the only one. Some of its items are then newer than its version.
 */
#include "shards/internal.h"

#include "base/feature_level.h"
#include "base/number.h"
#include "cluster/interface/observe.h"
#include "store/encoding/reply_value.h"
#include "store/encoding/shard_assembly.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- the source ---- */

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    const struct map *map = view_map(node);
    if (map != NULL) {
        shared_history_note(&shard_server_of(node)->copy.history, map, entry->index,
                            entry->command);
    }
}

int user_copy_take_request(struct link *link, struct slice payload)
{
    struct shard_page_request request;
    if (shard_page_request_decode(payload, &request) != 0) {
        return KV_ERR_MALFORMED;
    }
    const struct map *map = view_map(link->server->host.node);
    struct users_version version = {0};
    if (map != NULL) {
        version = shard_users_version(map);
    }
    const bool has_page =
        version.complete != 0 && (version.complete == version.newest || link->shard == 0);
    struct buf bytes = {0};
    const struct shared_history *history = &link->server->copy.history;
    const bool may_patch = request.base != 0 && history->version == version.complete;
    if (has_page && !(may_patch && shared_history_put_patch(history, request.base, &bytes))) {
        shared_items_put_page(map, request.after, &bytes);
    }
    const struct shard_page page = {has_page ? version.complete : 0, request.after,
                                    buf_slice(&bytes)};
    shard_page_encode(&page, link_begin_message(link));
    link_end_message(link);
    buf_done(&bytes);
    return 0;
}

/* ---- the leader that copies ---- */

static void retry_later(struct shard_server *server)
{
    server->copy.retry_ms = shard_now_ms(server) + shard_heartbeat_ms(server);
}

static void on_logged(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_server, copy.caller);
    struct reader reader = reader_of(result->reply.data);
    struct reply_value value;
    (void)request;
    server->copy.is_logging = false;
    if (result->reply.status != 0 || !reply_value_next(&reader, &value) || value.integer != 1) {
        retry_later(server);
    }
    shard_server_wake(server);
}

int user_copy_take_page(struct link *link, struct slice payload)
{
    struct shard_server *server = link->server;
    struct user_copy *copy = &server->copy;
    struct shard_page page;
    if (shard_page_decode(payload, &page) != 0 || link->number != copy->asked_link) {
        return KV_ERR_MALFORMED;
    }
    copy->asked_link = 0;
    if (page.version == 0 || !view_is_serving(server->host.node)) {
        retry_later(server);
        return 0;
    }
    struct buf arguments = {0};
    char version[INTEGER_TEXT_SIZE_MAX];
    (void)snprintf(version, sizeof version, "%" PRIu64, page.version);
    buf_put_sized(&arguments, slice_of_string("users"));
    buf_put_sized(&arguments, slice_of_string(version));
    buf_put_sized(&arguments, page.after);
    buf_put_sized(&arguments, page.page);
    copy->is_logging = true;
    copy->version_before = server->users.complete;
    /* Another shard's own copy may have been edited by a restore. */
    directory_submit(&copy->caller, &arguments,
                     view_level(server->host.node) >= LEVEL_SHARED_PATCHES &&
                         (link->shard == 0 || shared_items_is_patch(page.page)));
    return 0;
}

/* Returns the link to the member with the newest version, if this shard can use it. Among equals it
 * prefers shard 0, whose pages make an exact copy. */
static struct link *find_source(const struct shard_server *server)
{
    struct link *source = NULL;
    EACH_LINK (server, link) {
        const uint64_t version = link->status.users_version;
        if (link->has_status && (link->status.offers_users || server->shared.number == 0) &&
            version > server->users.complete && version >= server->users.newest &&
            (source == NULL || version + (link->shard == 0) > source->status.users_version)) {
            source = link;
        }
    }
    return source;
}

/* A server that has just started first tries to reach shard 0. If that fails, it serves with the
 * users that it has, because an outage of shard 0 must not spread. */
bool user_copy_is_due(const struct shard_server *server)
{
    const struct dialer *first = &server->dialers[0];
    if (server->shared.number == 0) {
        return false;
    }
    return server->shared.obstacle != NULL
               ? !view_freshness(server->host.node).is_replayed
               : find_source(server) != NULL ||
                     (first->last_status.from == 0 && first->failures == 0);
}

void user_copy_step(struct shard_server *server)
{
    struct user_copy *copy = &server->copy;
    const struct map *map = view_map(server->host.node);
    if (copy->is_logging || links_find(server, copy->asked_link) != NULL || map == NULL ||
        !view_is_leader(server->host.node) || shard_now_ms(server) < copy->retry_ms ||
        (server->shared.number == 0 && map->shard.is_ready)) {
        return;
    }
    struct link *source = find_source(server);
    if (source != NULL) {
        /* A restored shard 0 may have reused the versions of an earlier epoch for other changes. */
        const uint64_t base = shared_items_exact_version(map);
        const bool may_patch =
            source->level >= LEVEL_SHARED_PATCHES &&
            view_level(server->host.node) >= LEVEL_SHARED_PATCHES &&
            base >= users_version_of_epoch(server->shared.directory->rows[0].epoch);
        const struct shard_page_request request = {shard_users_version(map).cursor,
                                                   may_patch ? base : 0};
        copy->asked_link = source->number;
        shard_page_request_encode(&request, link_begin_message(source));
        link_end_message(source);
    }
}

void user_copy_init(struct shard_server *server)
{
    caller_init(&server->copy.caller, server->host.node, on_logged);
    server->copy.caller.has_many_clients = true;
    server->copy.caller.needs_no_login = true;
    observe_entries(server->host.node, &(struct observer){.before_reply = on_applied});
}
