#include "redis/contacts.h"

#include "base/feature_level.h"
#include "base/memory.h"
#include "cluster/feature.h"
#include "redis/connection.h"

#include <stdlib.h>

enum { LOOK_MS = 10 };

struct contacts {
    struct contact_list list; /* The first one is this server's. */
    uint64_t version;
    uint64_t look_ms;
    /* The servers to which this one is connected. */
    struct contact_peer {
        uint64_t id; /* 0: the slot is free */
        bool is_told;
    } peers[OUTBOUNDS_MAX];
};

void contacts_init(struct front *front)
{
    struct contacts *contacts = front->redis->contacts = memory_new(1, sizeof *contacts);
    contacts->list.count = 1;
    contacts->version = 1;
}

void contacts_done(struct front *front)
{
    free(front->redis->contacts);
}

const struct contact_list *contacts_known(const struct front *front)
{
    return &front->redis->contacts->list;
}

uint64_t contacts_version(const struct front *front)
{
    return front->redis->contacts->version;
}

bool contacts_can_serve(const struct front *front, uint64_t id)
{
    const struct contact *contact = contact_find(contacts_known(front), id);
    return contact != NULL && contact->serves && view_of_member(front->node, id).is_reachable;
}

/* ---- the list ---- */

/* Returns whether the contact has changed. */
static bool replace(struct contacts *contacts, struct contact *old, const struct contact *new)
{
    const bool differs = old->id != new->id || old->serves != new->serves ||
                         old->direct_offset != new->direct_offset || old->port != new->port ||
                         old->direct_port != new->direct_port || strcmp(old->host, new->host) != 0;
    *old = *new;
    contacts->version += differs;
    return differs;
}

/* If the list is full, the contact replaces that of a disconnected former member. */
static void store(struct front *front, const struct contact *contact)
{
    struct contact_list *list = &front->redis->contacts->list;
    const struct contact *known = contact_find(list, contact->id);
    size_t at = known != NULL ? (size_t)(known - list->at) : list->count;
    for (size_t i = 1; at == CONTACTS_MAX && i < CONTACTS_MAX; i++) {
        const struct member_view other = view_of_member(front->node, list->at[i].id);
        at = other.address == NULL && !other.peer.is_connected ? i : at;
    }
    if (at < CONTACTS_MAX) {
        list->count += at == list->count;
        (void)replace(front->redis->contacts, &list->at[at], contact);
    }
}

/* ---- this server ---- */

/* A server that has caught up continues to count during an election. Otherwise clients would close
 * their connections to all replicas at each failover. */
static bool serves(const struct front *front, bool has_served)
{
    const struct group_view view = view_of(front->node);
    return view.state == NODE_SERVING && view.has_keys && !view.receives_snapshot &&
           view_outage(front->node) == NULL && front->shards->obstacle == NULL &&
           (has_served || (view_lag(front->node).is_caught_up &&
                           !features_are_rebuilding(front->node, front->config->id)));
}

static struct contact own_contact(const struct front *front, bool has_served)
{
    const struct port *port = front->clients;
    struct contact own = {
        .id = front->config->id,
        .serves = serves(front, has_served),
        .port = (uint16_t)front->options->announce_port,
        .direct_port = (uint16_t)front->options->announce_direct_port,
    };
    if (port->direct_listeners.count > 0) {
        own.direct_offset = (uint16_t)(io_listener_port(port->direct_listeners.at[0]) -
                                       io_listener_port(port->listeners.at[0]));
    }
    memcpy(own.host, front->config->announce_host, sizeof own.host);
    return own;
}

static void tell(struct front *front, struct contact_peer *peer)
{
    if (view_of_member(front->node, peer->id).peer.protocol < LEVEL_CONTACTS) {
        store(front, &(struct contact){.id = peer->id, .serves = true}); /* 0.8 sends none. */
        return;
    }
    struct send_buffer *out = peers_send_buffer(front->peers, peer->id);
    if (out != NULL) {
        const struct contact_list own = {.count = 1, .at = {contacts_known(front)->at[0]}};
        contact_list_encode(&own, send_buffer_begin(out));
        send_buffer_end(out);
        peer->is_told = true;
    }
}

void contacts_step(struct front *front)
{
    struct contacts *contacts = front->redis->contacts;
    struct contact *known = &contacts->list.at[0];
    if (known->serves && front_now_ms(front) < contacts->look_ms) {
        return;
    }
    contacts->look_ms = front_now_ms(front) + LOOK_MS;
    const struct contact own = own_contact(front, known->serves);
    const bool has_changed = replace(contacts, known, &own);
    for (struct contact_peer *peer = contacts->peers; peer < contacts->peers + OUTBOUNDS_MAX;
         peer++) {
        peer->is_told &= !has_changed;
        if (peer->id != 0 && !peer->is_told) {
            tell(front, peer);
        }
    }
}

/* ---- peers ---- */

int redis_take_peer_message(struct front *front, uint64_t from, const struct frame *frame)
{
    if (frame->type != FRAME_CONTACT) {
        return pubsub_peers_take_message(front, from, frame);
    }
    struct contact_list list;
    if (contact_list_decode(frame->payload, &list) != 0 || list.count != 1 ||
        list.at[0].id != from) {
        return KV_ERR_MALFORMED;
    }
    store(front, &list.at[0]);
    return 0;
}

static void replace_peer(struct contacts *contacts, uint64_t old_id, uint64_t new_id)
{
    for (size_t i = 0; i < OUTBOUNDS_MAX; i++) {
        if (contacts->peers[i].id == old_id) {
            contacts->peers[i] = (struct contact_peer){.id = new_id};
            return;
        }
    }
}

void redis_peer_connected(struct front *front, uint64_t id)
{
    replace_peer(front->redis->contacts, id, 0);
    replace_peer(front->redis->contacts, 0, id);
    front->redis->contacts->look_ms = 0;
    pubsub_peers_connected(front, id);
}

void redis_peer_disconnected(struct front *front, uint64_t id)
{
    replace_peer(front->redis->contacts, id, 0);
    pubsub_peers_disconnected(front, id);
}

void redis_peer_lost(struct front *front, uint64_t id)
{
    const struct contact *known = contact_find(contacts_known(front), id);
    if (known != NULL) {
        struct contact lost = *known;
        lost.serves = false; /* It may return without its data. */
        store(front, &lost);
    }
    pubsub_peers_lost(front, id);
}
