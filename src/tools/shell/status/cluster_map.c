#include "tools/shell/status/cluster_map.h"

#include "base/address_list.h"
#include "base/fixed_text.h"
#include "tools/common/advice.h"

enum {
    WAIT_MS = 1000,
    SECOND_WAIT_MS = 300,
    /* The listed servers may know only an old membership, which leads to a newer one. */
    ROUNDS = 2,
};

struct server_poll cluster_map_poll(struct kvapp_client *client, const char *list,
                                    uint32_t client_port_offset, uint32_t wait_ms)
{
    const struct kvapp_client_options options = {
        .cluster = list, .client_port_offset = client_port_offset, .share_loop_with = client};
    struct kvapp_client *own = NULL;
    struct server_poll poll = {0};
    if (kvapp_client_new(&options, &own) == 0 &&
        kvapp_status(own, wait_ms, poll.at, &poll.count) == 0) {
        text_copy(poll.error, sizeof poll.error, slice_of_string(kvapp_client_error(own)));
    }
    kvapp_client_free(own);
    return poll;
}

struct server_poll cluster_map_poll_shard(struct kvapp_client *client, const struct shard_row *row,
                                          uint32_t wait_ms)
{
    struct buf list = {0};
    shard_row_put_cluster(row, &list);
    const struct server_poll poll =
        cluster_map_poll(client, (const char *)list.data, row->client_port_offset, wait_ms);
    buf_done(&list);
    return poll;
}

static struct server_poll poll_list(const struct cli *cli, const struct address_list *servers,
                                    uint32_t wait_ms)
{
    struct buf list = {0};
    address_list_write(servers, &list);
    const struct server_poll poll = cluster_map_poll(
        cli->client, (const char *)list.data, cli->connection->options.client_port_offset, wait_ms);
    buf_done(&list);
    return poll;
}

/* A client explains a failure only if no server replies, so this asks the member alone. */
static struct server_poll poll_alone(const struct cli *cli, const char *address)
{
    return cluster_map_poll(cli->client, address, cli->connection->options.client_port_offset,
                            SECOND_WAIT_MS);
}

void cluster_map_expand(struct cli *cli, uint32_t wait_ms, struct kvapp_member *members,
                        size_t *count)
{
    struct kvapp_peers peers;
    const struct cli_connection *connection = cli->connection;
    const bool has_list = connection == NULL || connection->options.cluster != connection->address;
    /* A witness can only redirect the request to a leader. */
    if (has_list || (members[0].witness && members[0].leader == 0) ||
        kvapp_members(cli->client, &peers) != 0 || peers.count < 2) {
        return;
    }
    struct address_list listed = {0};
    bool has_own = false;
    for (size_t i = 0; i < peers.count; i++) {
        /* The address that has worked stays, since that for other machines may not work here. */
        const bool is_own = peers.at[i].id == members[0].id;
        has_own = has_own || is_own;
        address_list_add(&listed, peers.at[i].id,
                         is_own ? members[0].address : peers.at[i].address);
    }
    const struct server_poll poll =
        has_own ? poll_list(cli, &listed, wait_ms) : (struct server_poll){0};
    if (poll.count > 0) {
        memcpy(members, poll.at, poll.count * sizeof *members);
        *count = poll.count;
    }
}

bool cluster_map_explain_denial(const struct cli *cli, const struct kvapp_member *member,
                                struct buf *out)
{
    if (cli->connection == NULL) {
        return false;
    }
    const struct server_poll poll = poll_alone(cli, member->address);
    const char *advice = poll.at[0].reachable ? NULL : advice_for(0, poll.error, false);
    if (advice != NULL) {
        const char *reason = strchr(poll.error, '(');
        buf_print(out, "node %llu denies this client access %s; %s\n",
                  (unsigned long long)member->id, reason == NULL ? poll.error : reason, advice);
    }
    return advice != NULL;
}

/* ---- all members ---- */

static bool is_better_informed(const struct kvapp_member *one, const struct kvapp_member *other)
{
    if ((one->leader != 0) != (other->leader != 0)) {
        return one->leader != 0;
    }
    if (one->witness != other->witness) {
        return other->witness; /* A witness only redirects to a leader. */
    }
    return one->commit_index > other->commit_index;
}

/* Returns the server whose membership is most likely the newest, or NULL if none has replied. */
static const struct kvapp_member *find_best_informed(const struct cluster_map *servers)
{
    const struct kvapp_member *best = NULL;
    for (const struct kvapp_member *at = servers->at; at < servers->at + servers->count; at++) {
        if (at->reachable && (best == NULL || is_better_informed(at, best))) {
            best = at;
        }
    }
    return best;
}

const struct kvapp_member *cluster_map_find(const struct cluster_map *servers, uint64_t id)
{
    for (const struct kvapp_member *at = servers->at; at < servers->at + servers->count; at++) {
        if (at->reachable && at->id == id) {
            return at;
        }
    }
    return NULL;
}

static bool was_asked(const struct cluster_map *servers, const struct kvapp_peer *member)
{
    for (size_t i = 0; i < servers->count; i++) {
        if (strcmp(servers->at[i].address, member->address) == 0) {
            return true;
        }
    }
    return cluster_map_find(servers, member->id) != NULL;
}

/* A member's address may lead elsewhere from this machine, for example if it is a loopback address.
 * A server that is still joining has no cluster id. */
static bool is_member(const struct kvapp_member *server, uint64_t id, uint64_t cluster_id)
{
    return server->id == id && (server->cluster_id == cluster_id || server->cluster_id == 0);
}

/* Asks all remaining members in parallel. Returns false if there are none. */
static bool ask_remaining(struct cli *cli, struct cluster_map *servers, uint64_t cluster_id)
{
    struct address_list remaining = {0};
    for (size_t i = 0; i < servers->membership.count; i++) {
        const struct kvapp_peer *member = &servers->membership.at[i];
        if (!was_asked(servers, member)) {
            address_list_add(&remaining, member->id, member->address);
        }
    }
    const struct server_poll poll = poll_list(cli, &remaining, WAIT_MS);
    for (size_t i = 0; i < poll.count; i++) {
        struct kvapp_member *added = &servers->at[servers->count++];
        *added = poll.at[i];
        added->reachable = added->reachable && is_member(added, remaining.at[i].id, cluster_id);
    }
    return poll.count > 0;
}

void cluster_map_add_unlisted(struct cli *cli, struct cluster_map *servers)
{
    STATIC_CHECK((ROUNDS + 1) * MEMBERS_MAX <= KNOWN_SERVERS_MAX, "every round has room");
    const struct kvapp_member *asked = NULL;
    for (size_t round = 0; round < ROUNDS && cli->connection != NULL; round++) {
        const struct kvapp_member *best = find_best_informed(servers);
        if (best == asked || (asked != NULL && asked->leader != 0) ||
            (best->witness && best->leader == 0)) {
            return;
        }
        asked = best;
        const struct kvapp_client_options options = {
            .cluster = best->address,
            .timeout_ms = cli->timeout_ms < WAIT_MS ? cli->timeout_ms : WAIT_MS,
            .client_port_offset = cli->connection->options.client_port_offset,
            .share_loop_with = cli->client,
        };
        struct kvapp_client *client = NULL;
        const bool has_members = kvapp_client_new(&options, &client) == 0 &&
                                 kvapp_members(client, &servers->membership) == 0;
        kvapp_client_free(client);
        servers->unanswered = has_members ? NULL : best;
        if (!has_members || !ask_remaining(cli, servers, best->cluster_id)) {
            return;
        }
    }
}

void cluster_map_explain(struct cli *cli, const struct kvapp_peer *member, struct buf *out)
{
    const struct server_poll poll = poll_alone(cli, member->address);
    if (poll.count == 0) {
        buf_print(out, "this client cannot use the address");
    } else if (poll.at[0].reachable) {
        buf_print(out, "it is slow to reply, or another server has that address on this network");
    } else {
        const char *advice = advice_for(0, poll.error, false);
        buf_print(out, "%s; %s", poll.error,
                  advice != NULL ? advice
                                 : "check that it is running, and that this machine can reach its "
                                   "client port");
    }
}
