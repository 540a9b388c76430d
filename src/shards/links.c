/*
 * Keeps one link open to each other shard, and dispatches what arrives on all links.
 *
 * Any data member will do, because it forwards to its leader and to its subscribers. A server tries
 * the members in turn, and leaves one that is silent or has long been without a leader.
 */
#include "shards/internal.h"

#include "base/amounts.h"
#include "redis/pubsub/pubsub_shards.h"
#include "shards/proxy/proxy.h"

enum { RETRY_MS_MIN = 10, RETRY_DOUBLINGS_MAX = 5, LEADERLESS_SILENCES = 3 };

/* Whether the other side still has its row. A replaced cluster only gets the directory. */
static bool is_current(const struct link *link)
{
    return link->identity == link->server->shared.directory->rows[link->shard].identity;
}

struct link *links_find(const struct shard_server *server, uint64_t number)
{
    EACH_LINK (server, link) {
        if (link->number == number && link->state == LINK_UP) {
            return link;
        }
    }
    return NULL;
}

struct send_buffer *shards_send_buffer(struct shards *shards, unsigned shard, uint64_t *ret_link)
{
    struct shard_server *server = server_of(shards);
    struct link *link = server->dialers[shard].link;
    if (link == NULL || !link->has_status) {
        return NULL;
    }
    server->has_output = true;
    *ret_link = link->number;
    return &link->out;
}

/* ---- events ---- */

void links_opened(struct link *link)
{
    link->server->dialers[link->shard].retry_ms = 0; /* That shard has come back. */
    directory_tell(link);
    status_tell(link);
}

int links_take_frame(struct link *link, const struct frame *frame)
{
    const struct shard_search_hooks *search = link->server->search_hooks;
    if (frame->type == FRAME_SHARD_DIRECTORY) {
        return directory_received(link, frame->payload);
    }
    if (!is_current(link)) {
        return 0;
    }
    switch (frame->type) {
    case FRAME_SHARD_STATUS:
        return status_take(link, frame->payload);
    case FRAME_TUNNEL:
        return proxy_take_message(link, frame->payload);
    case FRAME_CONTACT:
        return status_take_contacts(link, frame->payload);
    case FRAME_SHARD_PAGE_REQUEST:
        return user_copy_take_request(link, frame->payload);
    case FRAME_SHARD_PAGE:
        return user_copy_take_page(link, frame->payload);
    case FRAME_SHARD_RELAY:
        return changes_take_relay(link, frame->payload);
    case FRAME_SHARD_RELAY_RESULT:
        return changes_take_result(link, frame->payload);
    case FRAME_SHARD_QUERY:
    case FRAME_SHARD_QUERY_RESULT:
        return search == NULL ? KV_ERR_MALFORMED : search->take_frame(link, frame);
    case FRAME_SUBSCRIPTIONS:
        return pubsub_shards_take_counts(front_of(link->server->host.node), link->shard,
                                         frame->payload);
    case FRAME_PUBLICATION:
        return pubsub_shards_receive(link->server->host.node, link->number, frame->payload);
    default:
        return KV_ERR_MALFORMED;
    }
}

void links_lost(struct link *link, const char *reason)
{
    struct shard_server *server = link->server;
    if (link->process != 0) {
        proxy_link_lost(link);
        shard_server_wake(server);
        return;
    }
    pubsub_shards_forget(server->host.node, link->number);
    link->has_status = false;
    shard_server_wake(server);
    if (!link->is_outbound) {
        return;
    }
    struct dialer *dialer = &server->dialers[link->shard];
    pubsub_shards_forget_counts(front_of(server->host.node), link->shard);
    /* Each member's reason is logged once for an outage. */
    if (reason != NULL &&
        dialer->failures < server->shared.directory->rows[link->shard].member_count) {
        TRACE(server->host.trace, TRACE_INFO, "cannot reach shard %u at %s: %s", link->shard,
              link->address, reason);
    }
    dialer->avoids_tls =
        link->state == LINK_GREETING && io_tls_is_on(link->stream) && !dialer->avoids_tls;
    dialer->attempts += !dialer->avoids_tls || server->host.tls->mode != KVAPP_TLS_ALLOW;
    dialer->link = NULL;
    dialer->retry_ms = shard_now_ms(server) +
                       ((uint64_t)RETRY_MS_MIN << least(dialer->failures, RETRY_DOUBLINGS_MAX));
    dialer->failures++;
}

/* ---- the turn ---- */

static const char *choose_address(const struct shard_server *server, unsigned shard)
{
    const struct shard_row *row = &server->shared.directory->rows[shard];
    const char *addresses[MEMBERS_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < row->member_count; i++) {
        if (!row->members[i].is_witness) {
            addresses[count++] = row->members[i].address;
        }
    }
    CHECK(count > 0);
    return addresses[(server->host.config->id + server->dialers[shard].attempts) % count];
}

/* Returns why a link must be closed, or NULL. */
static const char *find_fault(const struct link *link, uint64_t now_ms)
{
    const struct shard_server *server = link->server;
    if (now_ms >= link->deadline_ms) {
        return "the server does not reply";
    }
    if (link->state != LINK_UP) {
        return NULL;
    }
    if ((link->has_status || link->process != 0) && !is_current(link)) {
        return "the shard was replaced";
    }
    if (link->is_outbound &&
        now_ms >= link->led_ms + LEADERLESS_SILENCES * shard_silence_ms(server)) {
        return "the server knows no leader";
    }
    return link_distrust(link);
}

static void check_links(struct shard_server *server, uint64_t now_ms)
{
    EACH_LINK (server, link) {
        if (link->state == LINK_UP && link->is_paused) {
            link_resume(link);
        }
        const char *fault = link->state == LINK_CLOSING ? NULL : find_fault(link, now_ms);
        if (fault != NULL) {
            link_close(link, fault);
        } else if (link->state != LINK_CLOSING) {
            server->look_ms = least(server->look_ms, link->deadline_ms);
        }
        if (link->state == LINK_UP) {
            status_tell_contacts(link);
            directory_tell(link);
        }
    }
}

void links_step(struct shard_server *server)
{
    const struct shard_directory *directory = server->shared.directory;
    const uint64_t now_ms = shard_now_ms(server);
    check_links(server, now_ms);
    if (directory == NULL || !view_is_serving(server->host.node) || shard_is_replaced(server)) {
        return;
    }
    for (unsigned shard = 0; shard < directory->count; shard++) {
        struct dialer *dialer = &server->dialers[shard];
        if (shard == server->shared.number || dialer->link != NULL) {
            continue;
        }
        if (now_ms >= dialer->retry_ms) {
            dialer->link = link_dial(server, shard, choose_address(server, shard));
        } else {
            server->look_ms = least(server->look_ms, dialer->retry_ms);
        }
    }
}
