#include "tools/shell/status/unlisted.h"

#include "base/address_list.h"
#include "tools/common/advice.h"
#include "tools/common/cli.h"

enum {
    WAIT_MS = 1000,
    SECOND_WAIT_MS = 300,
    ROUNDS =
        2, /* The listed servers may know only an old membership, which leads to a newer one. */
};

/* Returns a client with the same TLS options and login, or NULL. */
static struct kvapp_client *connect_to(const struct cli *cli, const char *list)
{
    const struct kvapp_client_options options = {
        .cluster = list,
        .timeout_ms = cli->timeout_ms < WAIT_MS ? cli->timeout_ms : WAIT_MS,
        .client_port_offset = cli->connection->options.client_port_offset,
        .share_loop_with = cli->client,
    };
    struct kvapp_client *client = NULL;
    return kvapp_client_new(&options, &client) == 0 ? client : NULL;
}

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
static const struct kvapp_member *find_best_informed(const struct known_servers *servers)
{
    const struct kvapp_member *best = NULL;
    for (const struct kvapp_member *at = servers->at; at < servers->at + servers->count; at++) {
        if (at->reachable && (best == NULL || is_better_informed(at, best))) {
            best = at;
        }
    }
    return best;
}

const struct kvapp_member *unlisted_find(const struct known_servers *servers, uint64_t id)
{
    for (const struct kvapp_member *at = servers->at; at < servers->at + servers->count; at++) {
        if (at->reachable && at->id == id) {
            return at;
        }
    }
    return NULL;
}

static bool was_asked(const struct known_servers *servers, const struct kvapp_peer *member)
{
    for (size_t i = 0; i < servers->count; i++) {
        if (strcmp(servers->at[i].address, member->address) == 0) {
            return true;
        }
    }
    return unlisted_find(servers, member->id) != NULL;
}

/* A member's address may lead elsewhere from this machine, for example if it is a loopback address.
 * A server that is still joining has no cluster id. */
static bool is_member(const struct kvapp_member *server, uint64_t id, uint64_t cluster_id)
{
    return server->id == id && (server->cluster_id == cluster_id || server->cluster_id == 0);
}

/* Asks all remaining members in parallel. Returns false if there are none. */
static bool ask_remaining(struct cli *cli, struct known_servers *servers, uint64_t cluster_id)
{
    struct address_list remaining = {0};
    struct buf list = {0};
    for (size_t i = 0; i < servers->membership.count; i++) {
        const struct kvapp_peer *member = &servers->membership.at[i];
        if (!was_asked(servers, member)) {
            address_list_add(&remaining, member->id, member->address);
        }
    }
    address_list_write(&remaining, &list);
    size_t count = remaining.count;
    struct kvapp_client *client = count == 0 ? NULL : connect_to(cli, (const char *)list.data);
    struct kvapp_member *added = &servers->at[servers->count];
    const bool has_asked = client != NULL && kvapp_status(client, WAIT_MS, added, &count) == 0;
    for (size_t i = 0; has_asked && i < count; i++) {
        added[i].reachable =
            added[i].reachable && is_member(&added[i], remaining.at[i].id, cluster_id);
        servers->count++;
    }
    kvapp_client_free(client);
    buf_done(&list);
    return has_asked;
}

void unlisted_add(struct cli *cli, struct known_servers *servers)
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
        struct kvapp_client *client = connect_to(cli, best->address);
        const bool has_members = client != NULL && kvapp_members(client, &servers->membership) == 0;
        kvapp_client_free(client);
        servers->unanswered = has_members ? NULL : best;
        if (!has_members || !ask_remaining(cli, servers, best->cluster_id)) {
            return;
        }
    }
}

/* A client explains a failure only if no server replies, so this asks the member alone. */
void unlisted_explain(struct cli *cli, const struct kvapp_peer *member, struct buf *out)
{
    struct kvapp_client *client = connect_to(cli, member->address);
    struct kvapp_member alone[MEMBERS_MAX];
    size_t count = 0;
    if (client == NULL || kvapp_status(client, SECOND_WAIT_MS, alone, &count) != 0) {
        buf_print(out, "this client cannot use the address");
    } else if (alone[0].reachable) {
        buf_print(out, "it is slow to reply, or another server has that address on this network");
    } else {
        const char *error = kvapp_client_error(client);
        const char *advice = advice_for(0, error, false);
        buf_print(out, "%s; %s", error,
                  advice != NULL ? advice
                                 : "check that it is running, and that this machine can reach its "
                                   "client port");
    }
    kvapp_client_free(client);
}
