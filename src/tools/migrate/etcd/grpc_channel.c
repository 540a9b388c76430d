#include "tools/migrate/etcd/grpc_channel.h"

#include <stdio.h>

static bool fail_connection(struct grpc_channel *grpc)
{
    (void)snprintf(grpc->failure->text, sizeof grpc->failure->text, "%s", grpc->channel.error);
    grpc->failure->is_temporary = !grpc->channel.is_refused;
    return false;
}

static bool fail_call(struct grpc_channel *grpc)
{
    const struct grpc_client *client = &grpc->client;
    (void)snprintf(grpc->failure->text, sizeof grpc->failure->text, "%s", client->error);
    grpc->failure->is_temporary =
        client->code == GRPC_OK || client->code == GRPC_DEADLINE_EXCEEDED ||
        client->code == GRPC_UNAVAILABLE || client->code == GRPC_UNAUTHENTICATED ||
        strstr(client->error, "auth store is old") != NULL ||
        strstr(client->error, "too many requests") != NULL;
    return false;
}

bool grpc_fail(struct grpc_channel *grpc, enum grpc_code code, struct slice text)
{
    grpc_client_fail(&grpc->client, code, text);
    return fail_call(grpc);
}

bool grpc_connect(struct grpc_channel *grpc, const struct grpc_peer *peer,
                  struct grpc_failure *failure)
{
    grpc_close(grpc);
    grpc->channel =
        (struct channel){.io = peer->io, .tls = peer->tls, .timeout_ms = peer->timeout_ms};
    grpc->failure = failure;
    grpc_client_init(&grpc->client, peer->address, peer->tls != NULL);
    return channel_connect(&grpc->channel, peer->address) || fail_connection(grpc);
}

void grpc_close(struct grpc_channel *grpc)
{
    channel_close(&grpc->channel);
    grpc_client_done(&grpc->client);
}

static bool exchange(struct grpc_channel *grpc)
{
    struct channel *channel = &grpc->channel;
    if (!grpc_client_exchange(&grpc->client, &channel->in, &channel->out)) {
        (void)channel_fail(channel, "the response is not gRPC; check the port, and whether it "
                                    "needs etcd:// or etcds://");
        return fail_connection(grpc);
    }
    channel_flush(channel);
    return true;
}

static bool wait_and_exchange(struct grpc_channel *grpc, uint64_t since_us)
{
    const bool has_bytes = grpc->channel.in.size > 0;
    return (has_bytes || channel_wait(&grpc->channel, since_us) || fail_connection(grpc)) &&
           exchange(grpc);
}

bool grpc_call(struct grpc_channel *grpc, const struct grpc_request *request, struct buf *response)
{
    const uint64_t since_us = io_clock_us(grpc->channel.io);
    grpc_client_start(&grpc->client, request);
    if (!exchange(grpc)) {
        return false;
    }
    while (!grpc->client.has_ended) {
        if (!wait_and_exchange(grpc, since_us)) {
            return false;
        }
    }
    struct slice message;
    if (!grpc_client_response(&grpc->client, &message)) {
        return fail_call(grpc);
    }
    buf_clear(response);
    buf_append_slice(response, message);
    return true;
}

bool grpc_receive(struct grpc_channel *grpc, bool waits, struct slice *ret_message)
{
    if (grpc_client_next(&grpc->client, ret_message)) {
        return true;
    }
    if (grpc->client.has_ended) {
        return fail_call(grpc);
    }
    if (!exchange(grpc)) {
        return false;
    }
    if (grpc_client_next(&grpc->client, ret_message)) {
        return true;
    }
    *ret_message = slice_of(NULL, 0);
    return !waits || grpc->client.has_ended ||
           channel_wait(&grpc->channel, io_clock_us(grpc->channel.io)) || fail_connection(grpc);
}
