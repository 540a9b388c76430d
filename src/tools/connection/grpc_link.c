#include "tools/connection/grpc_link.h"

#include "base/memory.h"
#include "tools/connection/grpc_channel.h"
#include "tools/connection/link.h"
#include "tools/connection/shard_discovery.h"

#include <stdlib.h>

struct grpc_link {
    struct grpc_channel grpc;
    struct buf page;
};

struct grpc_link *grpc_link_new(struct kvapp_client *client)
{
    struct grpc_link *link = memory_new(1, sizeof *link);
    link->grpc.channel = link_channel(client);
    return link;
}

void grpc_link_free(struct grpc_link *link)
{
    if (link != NULL) {
        grpc_close(&link->grpc);
        buf_done(&link->page);
        free(link);
    }
}

const struct channel *grpc_link_channel(const struct grpc_link *link)
{
    return &link->grpc.channel;
}

bool grpc_link_reads_stale(const struct grpc_link *link)
{
    return link_client(&link->grpc.channel)->reads == KVAPP_READS_STALE;
}

struct buf *grpc_link_page(struct grpc_link *link)
{
    buf_clear(&link->page);
    return &link->page;
}

/* Explains an error of the server, and returns its status. */
static int explain(const struct grpc_channel *grpc, bool is_write)
{
    client_explain(link_client(&grpc->channel), "%s", grpc->client.error);
    if (strstr(grpc->client.error, "follows a source") != NULL) {
        client_explain(link_client(&grpc->channel), "%s", client_read_only_remedy);
        return KV_ERR_READ_ONLY;
    }
    if (strstr(grpc->client.error, "are in shard 0") != NULL) {
        return KV_ERR_WRONG_SHARD;
    }
    if (strstr(grpc->client.error, "authentication failed") != NULL ||
        strstr(grpc->client.error, "user name is empty") != NULL) {
        return KV_ERR_LOGIN;
    }
    switch (grpc->client.code) {
    case GRPC_UNAUTHENTICATED:
        return KV_ERR_LOGIN;
    case GRPC_PERMISSION_DENIED:
        return KV_ERR_FORBIDDEN;
    case GRPC_RESOURCE_EXHAUSTED:
        return strstr(grpc->client.error, "space") != NULL ? KV_ERR_FULL : KV_ERR_INVALID;
    case GRPC_UNKNOWN:
    case GRPC_DEADLINE_EXCEEDED:
    case GRPC_UNAVAILABLE:
        return is_write ? KV_ERR_OUTCOME_UNKNOWN : KV_ERR_TIMEOUT;
    default:
        return KV_ERR_INVALID;
    }
}

/* Returns the status of a call. An error closes the connection, so that the next call gets a new
 * token, or another server. */
static int finish(struct grpc_channel *grpc, enum grpc_outcome outcome, bool is_write)
{
    if (outcome == GRPC_CALL_OK) {
        return 0;
    }
    if (outcome == GRPC_CALL_FAILED) {
        channel_close(&grpc->channel);
        return explain(grpc, is_write);
    }
    const int status =
        outcome == GRPC_CALL_LOST ? link_fail(&grpc->channel) : link_fail_malformed(&grpc->channel);
    return is_write ? KV_ERR_OUTCOME_UNKNOWN : status;
}

static int greet(struct channel *channel)
{
    struct grpc_channel *grpc = CONTAINER_OF(channel, struct grpc_channel, channel);
    struct kvapp_client *client = link_client(channel);
    const struct access *access = client->access;
    grpc_reset(grpc, channel->address);
    enum grpc_outcome outcome = grpc_await_greeting(grpc);
    if (outcome == GRPC_CALL_MALFORMED) {
        client_explain(client, "%s does not support the etcd protocol", channel->address);
        return KV_ERR_COMMAND_UNKNOWN;
    }
    if (outcome == GRPC_CALL_FAILED) {
        client_explain(client, "%s: %s", channel->address, grpc->client.error);
        return KV_ERR_CONNECTION;
    }
    const bool has_user = access->user[0] != '\0';
    if (outcome == GRPC_CALL_OK && (has_user || access->password[0] != '\0')) {
        outcome = grpc_log_in(grpc, has_user ? access->user : "default", access->password);
    }
    const int status = finish(grpc, outcome, false);
    return status == KV_ERR_LOGIN ? link_fail_login(channel) : status;
}

/* Returns true if a server has refused the request unexecuted, and the channel now leads to shard
 * 0. Asking beforehand would fail the login of etcd's own users at every cluster. */
static bool moves_to_first_shard(struct channel *channel, int status)
{
    struct kvapp_client *client = link_client(channel);
    if (status != KV_ERR_WRONG_SHARD || client->addressed != 0 ||
        shard_discover(client).presence != SHARDS_PRESENT ||
        kvapp_shard_client(client, 0, &client) != 0) {
        return false;
    }
    channel->context = client;
    return true;
}

int grpc_link_open(struct grpc_link *link)
{
    struct channel *channel = &link->grpc.channel;
    const int status = link_open(channel, "", greet);
    return moves_to_first_shard(channel, status) ? link_open(channel, "", greet) : status;
}

bool grpc_link_accepts_login(struct grpc_link *link)
{
    struct kvapp_client *client = link_client(&link->grpc.channel);
    char error[sizeof client->error];
    memcpy(error, client->error, sizeof error);
    const bool accepts = grpc_link_open(link) == 0 && link->grpc.token.size > 0;
    memcpy(client->error, error, sizeof error);
    return accepts;
}

static int call_once(struct grpc_channel *grpc, const char *method, bool is_write,
                     struct slice request)
{
    const int status = link_open(&grpc->channel, "", greet);
    return status != 0 ? status : finish(grpc, grpc_call(grpc, method, request), is_write);
}

int grpc_link_call(struct grpc_link *link, const char *method, bool is_write, struct slice request,
                   struct slice *ret_response)
{
    struct grpc_channel *grpc = &link->grpc;
    const bool has_old_token = grpc->token.size > 0;
    int status = call_once(grpc, method, is_write, request);
    const bool has_expired = status == KV_ERR_LOGIN && has_old_token;
    if (has_expired || moves_to_first_shard(&grpc->channel, status)) {
        status = call_once(grpc, method, is_write, request);
    }
    *ret_response = status == 0 ? grpc->response : slice_of(NULL, 0);
    return status;
}
