/*
 * Requests of operators. They are queued, sent and retried like other requests (send.c, replies.c).
 * A membership change or a leadership transfer is not retried after its reply was lost, because it
 * may have been executed.
 */
#include "client/snapshot.h"

#include "client/client.h"

/* ---- answers ---- */

/* Handles a reply of a server that did not execute the request, and returns true: the request is
 * sent again if that is safe. Returns false if the reply is final. */
static bool retry_later(struct endpoint *endpoint, struct pending_request *pending,
                        const struct admin_response *response)
{
    struct kvapp_client *client = endpoint->client;
    if (response->status != KV_ERR_BUSY && response->status != KV_ERR_STOPPED) {
        return false;
    }
    endpoint_note_problem(endpoint, "answered", response->text);
    if (response->status == KV_ERR_STOPPED) {
        client_explain(client, "%s received the request, then began to shut down",
                       endpoint->connection.address);
        client_retry_or_fail(client, pending);
    } else {
        requests_requeue(&client->requests, pending);
        if (endpoint == client_leader_endpoint(client)) {
            client_apply_decision(client, ROUTE_LEADER,
                                  route_server_busy(&client->routes[ROUTE_LEADER]));
        }
    }
    return true;
}

int admin_received(struct endpoint *endpoint, struct slice payload)
{
    struct kvapp_client *client = endpoint->client;
    struct admin_response response;
    int err = admin_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    endpoint->id = response.id;
    if (endpoint == client_leader_endpoint(client) && response.id == response.leader) {
        route_request_served(&client->routes[ROUTE_LEADER], response.id);
    }
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending == NULL || pending->sent_to != endpoint || pending->admin == NULL ||
        retry_later(endpoint, pending, &response)) {
        return 0;
    }
    if (response.status != 0) {
        client_explain(client, "%s replied: %.*s", endpoint->connection.address,
                       (int)(response.text.size < 400 ? response.text.size : 400),
                       response.text.size > 0 ? (const char *)response.text.data : "");
    }
    const struct kvapp_reply reply = {
        .status = response.status,
        .data = payload.data,
        .size = payload.size,
    };
    client_finish(client, pending, &reply);
    if (response.has_membership) {
        endpoints_add_members(client, &response.membership);
    }
    return 0;
}

/* ---- for the caller ---- */

/* Sends the request and decodes the reply. Without a reply, the id in `ret_response` is 0. */
static int call_admin(struct kvapp_client *client, const struct admin_request *request,
                      struct admin_response *ret_response)
{
    struct kvapp_reply reply;
    int status = client_call(client, NULL, request, &reply);
    if (reply.size == 0 ||
        admin_response_decode(slice_of(reply.data, reply.size), ret_response) != 0) {
        *ret_response = (struct admin_response){.status = status};
    }
    return status;
}

static struct kvapp_peer peer_of(const struct raft_member *member)
{
    struct kvapp_peer peer = {
        .id = member->id,
        .voter = member->voter,
        .voter_old = member->voter_old,
        .keep_learner = member->keep_learner,
        .incarnation = member->incarnation,
    };
    memcpy(peer.address, member->address, sizeof peer.address);
    return peer;
}

static void fill_peers(const struct raft_membership *membership, struct kvapp_peers *peers)
{
    peers->joint = membership->joint;
    peers->count = membership->count;
    for (size_t i = 0; i < membership->count; i++) {
        peers->at[i] = peer_of(&membership->members[i]);
    }
}

struct kvapp_peers admin_peers_of(const struct admin_response *response)
{
    struct kvapp_peers peers = {
        .answered = response->id,
        .leader = response->leader,
        .index = response->index,
    };
    fill_peers(&response->membership, &peers);
    for (size_t i = 0; i < peers.count; i++) {
        peers.at[i].connected = response->members[i].connected;
        peers.at[i].witness = admin_lists_witness(response, i);
        peers.at[i].priority = response->members[i].priority;
        peers.at[i].match = response->members[i].match;
    }
    return peers;
}

static struct kvapp_voters voters_of(const struct admin_voters *voters)
{
    return (struct kvapp_voters){
        .count = voters->count, .quorum = voters->quorum, .ready = voters->ready};
}

/* ---- the calls ---- */

/* Sends the next requests to the leader that the reply names. Returns false if the server that
 * replied is the leader, or no leader is known. */
static bool follow_leader(struct kvapp_client *client, const struct admin_response *response)
{
    char address[ADDRESS_SIZE_MAX];
    for (size_t i = 0; i < response->membership.count && response->leader != response->id; i++) {
        const struct raft_member *member = &response->membership.members[i];
        if (member->id != response->leader ||
            address_add_port(member->address, client->port_offset, address) != 0) {
            continue;
        }
        const struct endpoint *endpoint = endpoint_at(client, address, member->id);
        if (endpoint != NULL) {
            size_t target = (size_t)(endpoint - client->endpoints);
            client_apply_decision(
                client, ROUTE_LEADER,
                route_redirected(&client->routes[ROUTE_LEADER], target, member->id));
            return true;
        }
    }
    return false;
}

int kvapp_members(struct kvapp_client *client, struct kvapp_peers *ret_peers)
{
    const struct admin_request request = {.verb = ADMIN_LIST};
    struct admin_response response;
    int status = call_admin(client, &request, &response);
    /* A server that joins the cluster knows no members yet, so ask the others. */
    for (size_t i = 1; i < client->members.count && status == 0 && response.membership.count == 0;
         i++) {
        client_apply_decision(client, ROUTE_LEADER, route_no_leader(&client->routes[ROUTE_LEADER]));
        status = call_admin(client, &request, &response);
    }
    if (status != 0) {
        return status;
    }
    struct kvapp_peers peers = admin_peers_of(&response);
    if (follow_leader(client, &response) && call_admin(client, &request, &response) == 0) {
        peers = admin_peers_of(&response);
    }
    *ret_peers = peers;
    return 0;
}

/* Finds the leader before a request that must not be repeated. A silent server may receive the
 * search, but not that request. Returns 0 or the error of the search. */
static int find_leader(struct kvapp_client *client)
{
    struct kvapp_peers peers;
    client_process_received(client);
    return client->routes[ROUTE_LEADER].id == 0 ? kvapp_members(client, &peers) : 0;
}

/* Copies the connection state, priority and match index of present members. */
static void copy_member_state(struct kvapp_peers *wanted, const struct kvapp_peers *present)
{
    wanted->leader = present->leader;
    for (size_t i = 0; i < wanted->count; i++) {
        struct kvapp_peer *peer = &wanted->at[i];
        for (size_t j = 0; j < present->count; j++) {
            if (present->at[j].id == peer->id) {
                peer->connected = present->at[j].connected;
                peer->witness = present->at[j].witness;
                peer->priority = present->at[j].priority;
                peer->match = present->at[j].match;
            }
        }
    }
}

static int make_request(struct kvapp_client *client, const struct kvapp_change *change,
                        struct admin_request *ret_request)
{
    struct admin_request request = {
        .verb = ADMIN_CHANGE,
        .dry_run = change->dry_run,
        .force = change->force,
        .edit_count = change->edit_count,
    };
    if (change->edit_count == 0 || change->edit_count > ADMIN_EDITS_MAX) {
        return CLIENT_EXPLAINED(KV_ERR_INVALID, client, "a change must have 1 to %d edits",
                                ADMIN_EDITS_MAX);
    }
    for (size_t i = 0; i < change->edit_count; i++) {
        const struct kvapp_edit *edit = &change->edits[i];
        request.edits[i].operation = (enum edit_operation)edit->kind;
        request.edits[i].id = edit->id;
        char *address = request.edits[i].address;
        bool needs_address = edit->kind != KVAPP_PROMOTE && edit->kind != KVAPP_REMOVE;
        if ((size_t)edit->kind > KVAPP_MOVE) {
            /* A server would close the connection, and all other requests on it would fail. */
            return CLIENT_EXPLAINED(KV_ERR_INVALID, client, "unknown kind of edit: %d",
                                    (int)edit->kind);
        }
        if (edit->id == 0 || needs_address != (edit->address != NULL)) {
            return CLIENT_EXPLAINED(
                KV_ERR_INVALID, client,
                "an edit needs an id, and an address unless it promotes or removes a member");
        }
        if (edit->address != NULL && (strlen(edit->address) >= ADDRESS_SIZE_MAX ||
                                      address_add_port(edit->address, 0, address) != 0)) {
            return CLIENT_EXPLAINED(KV_ERR_INVALID, client,
                                    "the address must have the form host:port");
        }
    }
    *ret_request = request;
    return 0;
}

int kvapp_change(struct kvapp_client *client, const struct kvapp_change *change,
                 struct kvapp_change_result *ret_result)
{
    struct admin_request request;
    struct admin_response response;
    *ret_result = (struct kvapp_change_result){.has_plan = false};
    int status = make_request(client, change, &request);
    if (status == 0 && !change->dry_run) {
        status = find_leader(client);
    }
    if (status != 0) {
        return status;
    }
    status = call_admin(client, &request, &response);
    ret_result->peers = admin_peers_of(&response);
    if (response.has_plan) {
        ret_result->has_plan = true;
        ret_result->plan.joint = response.plan.joint;
        ret_result->plan.before = voters_of(&response.plan.before);
        ret_result->plan.after = voters_of(&response.plan.after);
        fill_peers(&response.plan.wanted, &ret_result->plan.wanted);
        copy_member_state(&ret_result->plan.wanted, &ret_result->peers);
    }
    return status;
}

int kvapp_upgrade(struct kvapp_client *client, bool raise, struct kvapp_levels *ret_levels)
{
    const struct admin_request request = {.verb = ADMIN_UPGRADE, .dry_run = !raise};
    struct admin_response response;
    int status = find_leader(client);
    if (status != 0) {
        return status;
    }
    status = call_admin(client, &request, &response);
    if (status == 0) {
        struct kvapp_levels levels = {.used = (uint32_t)response.index};
        levels.peers = admin_peers_of(&response);
        levels.peers.index = 0;
        for (size_t i = 0; i < levels.peers.count; i++) {
            levels.understood[i] = (uint32_t)response.members[i].match;
            levels.peers.at[i].match = 0;
        }
        *ret_levels = levels;
    }
    return status;
}

int kvapp_void(struct kvapp_client *client, const struct kvapp_void_request *request,
               struct kvapp_void_result *ret_result)
{
    const struct admin_request admin = {.verb = ADMIN_VOID,
                                        .dry_run = request->dry_run,
                                        .force = request->force,
                                        .target = request->index};
    *ret_result = (struct kvapp_void_result){0};
    if (request->index == 0 && !request->dry_run) {
        return CLIENT_EXPLAINED(KV_ERR_INVALID, client,
                                "specify the entry to void; a dry run shows its index");
    }
    struct admin_response response;
    const int status = call_admin(client, &admin, &response);
    ret_result->index = response.index;
    text_copy(ret_result->text, sizeof ret_result->text, response.text);
    return status;
}

int kvapp_transfer(struct kvapp_client *client, uint64_t to, uint64_t *ret_leader)
{
    const struct admin_request request = {.verb = ADMIN_TRANSFER, .target = to};
    struct admin_response response;
    int status = find_leader(client);
    if (status == 0) {
        status = call_admin(client, &request, &response);
    }
    if (status == 0) {
        *ret_leader = response.leader;
    }
    return status;
}

int client_new_for_server(struct kvapp_client *client, const char *address,
                          struct kvapp_client **ret_client)
{
    const struct kvapp_client_options options = {
        .cluster = address,
        .timeout_ms = (uint32_t)(client->timeout_us / 1000),
        .client_port_offset = client->port_offset,
        .share_loop_with = client,
    };
    int err = kvapp_client_new(&options, ret_client);
    if (err != 0) {
        return CLIENT_EXPLAINED(err, client, "%s: %s", address, kvapp_err_sentence(err));
    }
    kvapp_client_interrupt_when(*ret_client, client->interrupted, client->interrupted_context);
    return 0;
}

/* Asks the server at this address through a client of its own. The texts in the response are valid
 * until the caller frees this client, which may be NULL after an error. */
static int call_server(struct kvapp_client *client, const char *address,
                       struct admin_request request, struct admin_response *ret_response,
                       struct kvapp_client **ret_server_client)
{
    int status = client_new_for_server(client, address, ret_server_client);
    if (status != 0) {
        return status;
    }
    status = call_admin(*ret_server_client, &request, ret_response);
    if (status != 0) {
        client_explain(client, "%s", kvapp_client_error(*ret_server_client));
    }
    return status;
}

int client_snapshot(struct kvapp_client *client, const char *address, bool drops_undo_log,
                    uint64_t *ret_index)
{
    const struct admin_request request = {.verb = ADMIN_SNAPSHOT, .force = drops_undo_log};
    struct kvapp_client *server_client = NULL;
    struct admin_response response;
    int status = call_server(client, address, request, &response, &server_client);
    if (status == 0) {
        *ret_index = response.index;
    }
    kvapp_client_free(server_client);
    return status;
}

int kvapp_snapshot(struct kvapp_client *client, const char *address, uint64_t *ret_index)
{
    return client_snapshot(client, address, false, ret_index);
}

/* ---- health ---- */

static void fill_health(const struct admin_response *response, struct kvapp_health *ret_health)
{
    const struct admin_health *health = &response->health;
    *ret_health = (struct kvapp_health){
        .id = response->id,
        .leader = response->leader,
        .serves_reads = health->serves_reads,
        .serves_writes = health->serves_writes,
        .count = health->finding_count,
        .backup_age_ms = response->index,
    };
    text_copy(ret_health->backup_by, sizeof ret_health->backup_by, response->text);
    for (size_t i = 0; i < health->finding_count; i++) {
        struct kvapp_finding *finding = &ret_health->at[i];
        finding->member = health->findings[i].member;
        text_copy(finding->problem, sizeof finding->problem, health->findings[i].problem);
        text_copy(finding->sentence, sizeof finding->sentence, health->findings[i].sentence);
    }
}

int kvapp_health(struct kvapp_client *client, const char *address, struct kvapp_health *ret_health)
{
    STATIC_CHECK(sizeof ret_health->at / sizeof ret_health->at[0] == ADMIN_FINDINGS_MAX,
                 "a reply fits");
    struct kvapp_client *server_client = NULL;
    struct admin_response response = {0};
    const struct admin_request request = {.verb = ADMIN_HEALTH};
    int status = call_server(client, address, request, &response, &server_client);
    if (status == 0) {
        fill_health(&response, ret_health);
    }
    kvapp_client_free(server_client);
    return status;
}
