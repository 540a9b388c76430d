/*
 * Each member tells the other shards who leads its own. A server may have several links with a
 * shard, whose members can disagree during an election or a partition. It believes the member that
 * knows the leader of the highest term.
 */
#include "shards/internal.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/hash.h"
#include "redis/contacts.h"
#include "redis/pubsub/pubsub_shards.h"
#include "shards/proxy/proxy.h"

/* ---- this shard ---- */

static struct shard_status own_status(const struct shard_server *server)
{
    const struct kvapp_node *node = server->host.node;
    const struct group_view view = view_of(node);
    const struct members members = view_members(node);
    struct shard_status status = {
        .from = server->host.config->id,
        .term = view.term,
        .leader = view_leader(node),
        .commit_index = view.commit_index,
        /* A leader holds its reply to a page until its followers have the users, too. */
        .users_version =
            server->copy.is_logging ? server->copy.version_before : server->users.complete,
        .is_serving = server->shared.obstacle == NULL,
        .offers_users = server->users.complete == server->users.newest,
        .key_count = view.has_keys ? kv_key_count(view_keys(node)) : 0,
        .memory = view.has_keys ? kv_memory(view_keys(node)) : 0,
        .memory_max = view_memory(node).max,
    };
    for (size_t i = 0; i < members.count; i++) {
        if (members.at[i].is_reachable) {
            status.reachable[status.reachable_count++] = members.at[i].id;
        }
    }
    return status;
}

void status_tell_contacts(struct link *link)
{
    const struct front *front = front_of(link->server->host.node);
    if (link->level >= LEVEL_CONTACTS && link->told_contacts != contacts_version(front)) {
        link->told_contacts = contacts_version(front);
        contact_list_encode(contacts_known(front), link_begin_message(link));
        link_end_message(link);
    }
}

void status_tell(struct link *link)
{
    status_tell_contacts(link);
    struct shard_status status = own_status(link->server);
    overview_describe_own(link->server, &status);
    shard_status_encode(&status, link_begin_message(link));
    link_end_message(link);
}

/* Whether the other shards must learn of a difference before the next heartbeat. */
static bool is_news(const struct shard_status *a, const struct shard_status *b)
{
    return a->leader != b->leader || a->users_version != b->users_version ||
           a->is_serving != b->is_serving || a->offers_users != b->offers_users ||
           a->reachable_count != b->reachable_count;
}

/* Each server gets a shard's counts once, on the link that it has opened. */
static void tell_subscriber_counts(struct shard_server *server)
{
    struct buf message = {0};
    pubsub_shards_put_counts(front_of(server->host.node), &message);
    const uint64_t hash = hash_bytes(message.data, message.size);
    EACH_LINK (server, link) {
        if (link->state == LINK_UP && !link->is_outbound && link->process == 0 &&
            link->level >= LEVEL_CONTACTS && link->told_counts != hash) {
            link->told_counts = hash;
            buf_append_slice(link_begin_message(link), buf_slice(&message));
            link_end_message(link);
        }
    }
    buf_done(&message);
}

static bool has_old_server(const struct shard_server *server)
{
    bool has_one = false;
    EACH_LINK (server, link) {
        has_one |= link->state == LINK_UP && link->level < LEVEL_NEWEST_SETTINGS;
    }
    return has_one;
}

void status_step(struct shard_server *server)
{
    server->shared.has_old_server = has_old_server(server);
    struct shard_status status = own_status(server);
    const uint64_t now_ms = shard_now_ms(server);
    if (now_ms >= server->status_ms || is_news(&status, &server->status)) {
        overview_describe_own(server, &status);
        server->status = status;
        server->status_ms = now_ms + shard_heartbeat_ms(server);
        EACH_LINK (server, link) {
            if (link->state == LINK_UP) {
                shard_status_encode(&status, link_begin_message(link));
                link_end_message(link);
            }
        }
        if (server->shared.has_direct_port) {
            tell_subscriber_counts(server);
        }
    }
    server->look_ms = least(server->look_ms, server->status_ms);
}

/* ---- other shards ---- */

bool shard_status_reaches(const struct shard_status *status, uint64_t id)
{
    for (size_t i = 0; i < status->reachable_count; i++) {
        if (status->reachable[i] == id) {
            return true;
        }
    }
    return false;
}

static bool has_leader(const struct shard_status *status)
{
    return status->leader != 0 && shard_status_reaches(status, status->leader);
}

static bool is_better(const struct shard_status *a, const struct shard_status *b)
{
    return has_leader(a) != has_leader(b) ? has_leader(a)
           : a->term != b->term           ? a->term > b->term
                                          : a->from == a->leader;
}

/* Returns NULL if no link with the shard is up. */
static const struct shard_status *best_status(const struct shard_server *server, unsigned shard)
{
    const struct shard_status *best = NULL;
    EACH_LINK (server, link) {
        if (link->has_status && link->shard == shard &&
            (best == NULL || is_better(&link->status, best))) {
            best = &link->status;
        }
    }
    return best;
}

/* Remembers what the best-informed member of a shard has sent. */
static void note_best(struct shard_server *server, unsigned shard)
{
    const struct shard_status *best = best_status(server, shard);
    if (best != NULL) {
        server->dialers[shard].last_status = *best;
        server->dialers[shard].last_contacts = CONTAINER_OF(best, struct link, status)->contacts;
    }
}

int status_take_contacts(struct link *link, struct slice payload)
{
    const int err = contact_list_decode(payload, &link->contacts);
    note_best(link->server, link->shard);
    return err;
}

int status_take(struct link *link, struct slice payload)
{
    struct shard_server *server = link->server;
    struct dialer *dialer = &server->dialers[link->shard];
    if (shard_status_decode(payload, &link->status) != 0) {
        return KV_ERR_MALFORMED;
    }
    if (link->process != 0) {
        proxy_link_has_status(link);
        return 0;
    }
    if (link->is_outbound && link->status.leader != 0 &&
        (dialer->failures > 0 || !link->has_status)) {
        TRACE(server->host.trace, TRACE_INFO, "connected to shard %u at %s", link->shard,
              link->address);
        dialer->failures = 0;
    }
    link->has_status = true;
    link->led_ms = link->status.leader != 0 ? shard_now_ms(server) : link->led_ms;
    note_best(server, link->shard);
    if (link->status.users_version > server->users.complete) {
        shard_server_wake(server);
    }
    return 0;
}

uint64_t status_users_version(const struct shard_server *server, unsigned shard)
{
    uint64_t version = shard == server->shared.number ? server->status.users_version : 0;
    EACH_LINK (server, link) {
        if (link->has_status && link->shard == shard) {
            version = larger(version, link->status.users_version);
        }
    }
    return version;
}

struct shard_view shards_view(const struct shards *shards, unsigned shard)
{
    const struct shard_server *server = server_of(shards);
    const struct shard_row *row = &shards->directory->rows[shard];
    const struct shard_status *best = best_status(server, shard);
    struct shard_view view = {
        .is_linked = shard == shards->number || best != NULL,
        .status = shard == shards->number ? own_status(server)
                  : best != NULL          ? *best
                                          : server->dialers[shard].last_status,
    };
    const uint64_t wanted[] = {has_leader(&view.status) ? view.status.leader : 0, view.status.from};
    for (size_t i = 0; view.primary == NULL || view.primary->is_witness; i++) {
        view.primary = i < 2 ? shard_row_member(row, wanted[i]) : &row->members[i - 2];
    }
    return view;
}
