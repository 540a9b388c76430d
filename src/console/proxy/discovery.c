#include "console/proxy/discovery.h"

#include "wire/native_frames/admin.h"

enum { PERIOD_US = 2 * 1000 * 1000 };

void discovery_take(struct discovery *discovery, const struct kvapp_peers *peers)
{
    struct listed_upstream list[MEMBERS_MAX];
    size_t count = 0;
    discovery->lacks_leader = peers->leader == 0;
    if (peers->count == 0 || peers->index < discovery->index) {
        return;
    }
    for (const struct kvapp_peer *peer = peers->at; peer < peers->at + peers->count; peer++) {
        list[count] = (struct listed_upstream){.id = peer->id, .is_witness = peer->witness};
        count += address_add_port(peer->address, discovery->client->port_offset,
                                  list[count].address) == 0;
    }
    discovery->index = peers->index;
    upstreams_set(discovery->upstreams, list, count);
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct discovery *discovery = context;
    struct admin_response response;
    discovery->is_asking = false;
    discovery->due_us = io_now_us(discovery->client->loop->io) + PERIOD_US;
    if (reply->status == KV_ERR_LOGIN) {
        discovery->is_denied = true;
        (void)fprintf(stderr, "kvapp console: %s; restart it with valid credentials\n",
                      kvapp_client_error(discovery->client));
    } else if (reply->status == 0 &&
               admin_response_decode(slice_of(reply->data, reply->size), &response) == 0) {
        const struct kvapp_peers peers = admin_peers_of(&response);
        discovery_take(discovery, &peers);
    }
}

void discovery_step(struct discovery *discovery)
{
    struct kvapp_client *client = discovery->client;
    if (discovery->is_asking || discovery->is_denied ||
        io_now_us(client->loop->io) < discovery->due_us) {
        return;
    }
    if (discovery->lacks_leader) {
        client_apply_decision(client, ROUTE_LEADER, route_no_leader(&client->routes[ROUTE_LEADER]));
    }
    discovery->is_asking = true;
    discovery->request = (struct admin_request){.verb = ADMIN_LIST};
    client_submit_request(client, on_reply, discovery)->admin = &discovery->request;
}
