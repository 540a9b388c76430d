#include "client/links/grpc_link.h"

#include "base/memory.h"
#include "base/protobuf.h"
#include "client/links/link.h"
#include "protocol/grpc/grpc_client.h"

#include <stdlib.h>

struct grpc_link {
    struct link link;
    struct grpc_client client;
    struct buf token;
    struct buf page;
    struct slice response; /* of the last call */
};

struct grpc_link *grpc_link_new(struct kvapp_client *client)
{
    struct grpc_link *grpc = memory_new(1, sizeof *grpc);
    link_init(&grpc->link, client);
    return grpc;
}

void grpc_link_free(struct grpc_link *grpc)
{
    if (grpc != NULL) {
        link_close(&grpc->link);
        grpc_client_done(&grpc->client);
        buf_done(&grpc->token);
        buf_done(&grpc->page);
        free(grpc);
    }
}

bool grpc_link_reads_stale(const struct grpc_link *grpc)
{
    return grpc->link.client->reads == KVAPP_READS_STALE;
}

struct buf *grpc_link_page(struct grpc_link *grpc)
{
    buf_clear(&grpc->page);
    return &grpc->page;
}

static int take_frames(struct link *link, const bool *is_done)
{
    struct grpc_link *grpc = CONTAINER_OF(link, struct grpc_link, link);
    if (!grpc_client_exchange(&grpc->client, &link->in, &link->out)) {
        return KV_ERR_MALFORMED;
    }
    return *is_done ? 0 : KV_ERR_INCOMPLETE;
}

static int take_greeting(struct link *link)
{
    return take_frames(link, &CONTAINER_OF(link, struct grpc_link, link)->client.is_greeted);
}

static int take_response(struct link *link)
{
    return take_frames(link, &CONTAINER_OF(link, struct grpc_link, link)->client.has_ended);
}

/* Returns 0 if the server has replied, even with an error in `client.code`. */
static int exchange(struct grpc_link *grpc, const char *method, struct slice message)
{
    const struct grpc_request request = {
        .method = method, .token = buf_slice(&grpc->token), .message = message};
    grpc_client_start(&grpc->client, &request);
    const int status = link_wait(&grpc->link, take_response);
    if (status != 0 || !grpc_client_response(&grpc->client, &grpc->response)) {
        grpc->response = slice_of(NULL, 0);
    }
    return status;
}

/* Explains an error of the server, and returns its status. */
static int explain(struct grpc_link *grpc, bool is_write)
{
    client_explain(grpc->link.client, "%s", grpc->client.error);
    if (strstr(grpc->client.error, "follows a source") != NULL) {
        client_explain(grpc->link.client, "%s", client_read_only_remedy);
        return KV_ERR_READ_ONLY;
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

static int log_in(struct grpc_link *grpc)
{
    const struct access *access = grpc->link.client->access;
    struct buf request = {0};
    protobuf_put_bytes(&request, 1,
                       slice_of_string(access->user[0] == '\0' ? "default" : access->user));
    protobuf_put_bytes(&request, 2, slice_of_string(access->password));
    const int status = exchange(grpc, "Auth/Authenticate", buf_slice(&request));
    buf_done(&request);
    if (status != 0) {
        return status;
    }
    buf_append_slice(&grpc->token, protobuf_bytes(grpc->response, 2));
    return grpc->client.code == GRPC_OK || strstr(grpc->client.error, "not enabled") != NULL
               ? 0
               : explain(grpc, false);
}

static int greet(struct link *link)
{
    struct grpc_link *grpc = CONTAINER_OF(link, struct grpc_link, link);
    const struct access *access = link->client->access;
    grpc_client_done(&grpc->client);
    grpc_client_init(&grpc->client, link->connection.address, link->connection.tls != NULL);
    buf_clear(&grpc->token);
    const int status = link_wait(link, take_greeting);
    if (status == KV_ERR_MALFORMED) {
        client_explain(link->client, "%s does not speak etcd's protocol", link->connection.address);
        return KV_ERR_COMMAND_UNKNOWN;
    }
    if (status == 0 && grpc->client.has_ended) {
        client_explain(link->client, "%s: %s", link->connection.address, grpc->client.error);
        return KV_ERR_CONNECTION;
    }
    const bool has_login = access->user[0] != '\0' || access->password[0] != '\0';
    return status == 0 && has_login ? log_in(grpc) : status;
}

static int call_once(struct grpc_link *grpc, const char *method, bool is_write,
                     struct slice request)
{
    int status = link_open(&grpc->link, greet);
    if (status != 0) {
        return status;
    }
    status = exchange(grpc, method, request);
    if (status != 0) {
        return is_write ? KV_ERR_OUTCOME_UNKNOWN : status;
    }
    if (grpc->client.code != GRPC_OK) {
        link_close(&grpc->link); /* The next call gets a new token, or another server. */
        return explain(grpc, is_write);
    }
    return 0;
}

int grpc_link_call(struct grpc_link *grpc, const char *method, bool is_write, struct slice request,
                   struct slice *ret_response)
{
    const bool has_old_token = grpc->token.size > 0;
    int status = call_once(grpc, method, is_write, request);
    if (status == KV_ERR_LOGIN && has_old_token) {
        status = call_once(grpc, method, is_write, request); /* The token has expired. */
    }
    *ret_response = status == 0 ? grpc->response : slice_of(NULL, 0);
    return status;
}
