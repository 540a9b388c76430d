/* Status requests: for kvapp_status, and to find the new leader while the old one is silent. */
#include "client/client.h"

#include <stdio.h>

/* ---- what an answer says ---- */

static const char *role_name(uint8_t role)
{
    static const char *const names[] = {"follower", "pre-candidate", "candidate", "leader"};
    CHECK(role < sizeof names / sizeof names[0]);
    return names[role];
}

enum { ROLE_LEADER = 3 };

static void fill_member(struct kvapp_member *member, const struct status_response *status)
{
    member->id = status->id;
    member->reachable = true;
    member->witness = status_is_of_witness(status);
    member->role = role_name(status->role);
    member->cluster_id = status->cluster_id;
    member->term = status->term;
    member->leader = status->leader;
    member->commit_index = status->commit_index;
    member->applied_index = status->applied_index;
    member->last_index = status->last_index;
    member->digest = status->digest;
    member->key_count = status->key_count;
    member->uptime_ms = status->uptime_ms;
    member->log_writes = status->log_writes;
    member->log_syncs = status->log_syncs;
    member->log_entries = status->log_entries;
    member->log_bytes = status->log_bytes;
    text_copy(member->io_backend, sizeof member->io_backend, status->io_backend);
    text_copy(member->version, sizeof member->version, status->version);
}

/* Returns true if the client knows no leader and is waiting for the member list. Any data member
 * can answer that request, so a frozen server must not block it. */
static bool awaits_member_list(struct kvapp_client *client)
{
    const struct pending_request *pending = requests_oldest(&client->requests);
    return client->routes[ROUTE_LEADER].id == 0 && pending != NULL && pending->admin != NULL &&
           pending->admin->verb == ADMIN_LIST;
}

/* If the presumed leader is silent and `endpoint` can replace it, closes the connection to it and
 * moves its requests to `endpoint`. */
static void leave_silent_leader(struct endpoint *endpoint, bool leads)
{
    struct kvapp_client *client = endpoint->client;
    struct endpoint *target = client_leader_endpoint(client);
    const bool can_answer = leads || (!endpoint->is_witness && awaits_member_list(client));
    if (endpoint == target || !client_leader_is_silent(client) || !can_answer) {
        return;
    }
    target->closed_by_client = true;
    connection_close(&target->connection, leads
                                              ? "stopped replying, and another server is the leader"
                                              : "stopped replying");
    size_t index = (size_t)(endpoint - client->endpoints);
    client_apply_decision(
        client, ROUTE_LEADER,
        route_redirected(&client->routes[ROUTE_LEADER], index, leads ? endpoint->id : 0));
}

int status_received(struct endpoint *endpoint, struct slice payload)
{
    struct status_response status;
    int err = status_response_decode(payload, &status);
    if (err != 0) {
        return err;
    }
    struct kvapp_client *client = endpoint->client;
    endpoint->id = status.id;
    endpoint->is_witness = status_is_of_witness(&status);
    size_t index = (size_t)(endpoint - client->endpoints);
    struct status_call *call = client->status_call;
    if (call != NULL && index < client->members.count && status.request_id == endpoint->status_id) {
        fill_member(&call->members[index], &status);
        call->waiting[index] = false;
    }
    if (status.request_id == endpoint->status_id) {
        endpoint->status_id = 0;
    }
    leave_silent_leader(endpoint, status.role == ROLE_LEADER);
    return 0;
}

void status_ask(struct endpoint *endpoint)
{
    struct kvapp_client *client = endpoint->client;
    client->status_ids++;
    endpoint->status_id = client->status_ids;
    endpoint->status_wanted = false;
    endpoint->status_refusal = 0;
    status_request_encode(endpoint->status_id, &endpoint->connection.out);
}

void status_unreachable(struct endpoint *endpoint)
{
    struct kvapp_client *client = endpoint->client;
    size_t index = (size_t)(endpoint - client->endpoints);
    endpoint->status_wanted = false;
    endpoint->status_id = 0;
    if (client->status_call != NULL && index < client->members.count) {
        client->status_call->waiting[index] = false;
    }
}

/* ---- the call ---- */

static bool is_waiting(const struct status_call *call, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (call->waiting[i]) {
            return true;
        }
    }
    return false;
}

int kvapp_status(struct kvapp_client *client, uint32_t wait_ms, struct kvapp_member *members,
                 size_t *ret_count)
{
    CHECK(!client->loop->in_callback);
    struct status_call call = {.members = members};
    size_t count = client->members.count;
    for (size_t i = 0; i < count; i++) {
        members[i] = (struct kvapp_member){.id = client->endpoints[i].id, .role = "unknown"};
        (void)snprintf(members[i].address, sizeof members[i].address, "%s",
                       client->members.at[i].address);
        call.waiting[i] = true;
        client->endpoints[i].status_wanted = true;
    }
    client->status_call = &call;
    loop_mark(client->loop, &client->user);
    /* The first turn updates io_now_us. */
    int err = loop_turn(client->loop, 0);
    uint64_t until_us = io_now_us(client->loop->io) + (uint64_t)wait_ms * 1000;
    while (err == 0 && is_waiting(&call, count) && io_now_us(client->loop->io) < until_us) {
        uint64_t left_us = until_us - io_now_us(client->loop->io);
        err = loop_turn(client->loop, (uint32_t)(left_us / 1000) + 1);
    }
    client->status_call = NULL;
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        client->endpoints[i].status_wanted = false;
        any = any || (members[i].reachable && !members[i].witness);
    }
    if (err != 0) {
        client_explain_loop(client);
        return err;
    }
    if (!any) {
        endpoint_explain_unreachable(client);
    }
    *ret_count = count;
    return 0;
}
