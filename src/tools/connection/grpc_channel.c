#include "tools/connection/grpc_channel.h"

#include "base/protobuf.h"

/* The fields of etcd's AuthenticateRequest and AuthenticateResponse. */
enum { LOGIN_NAME = 1, LOGIN_PASSWORD = 2, LOGIN_TOKEN = 2 };

void grpc_reset(struct grpc_channel *grpc, const char *address)
{
    grpc_client_done(&grpc->client);
    grpc_client_init(&grpc->client, address, grpc->channel.tls != NULL);
    buf_clear(&grpc->token);
}

void grpc_close(struct grpc_channel *grpc)
{
    channel_close(&grpc->channel);
    grpc_client_done(&grpc->client);
    buf_done(&grpc->token);
}

static bool exchange(struct grpc_channel *grpc)
{
    if (!grpc_client_exchange(&grpc->client, &grpc->channel.in, &grpc->channel.out)) {
        return false;
    }
    channel_flush(&grpc->channel);
    return true;
}

static enum grpc_outcome await(struct grpc_channel *grpc, const bool *is_done)
{
    const uint64_t since_us = io_clock_us(grpc->channel.io);
    while (exchange(grpc)) {
        if (*is_done) {
            return GRPC_CALL_OK;
        }
        if (!channel_wait(&grpc->channel, since_us)) {
            return GRPC_CALL_LOST;
        }
    }
    return GRPC_CALL_MALFORMED;
}

enum grpc_outcome grpc_await_greeting(struct grpc_channel *grpc)
{
    const enum grpc_outcome outcome = await(grpc, &grpc->client.is_greeted);
    return outcome == GRPC_CALL_OK && grpc->client.has_ended ? GRPC_CALL_FAILED : outcome;
}

enum grpc_outcome grpc_call(struct grpc_channel *grpc, const char *method, struct slice message)
{
    const struct grpc_request request = {
        .method = method, .token = buf_slice(&grpc->token), .message = message};
    grpc_client_start(&grpc->client, &request);
    grpc->response = slice_of(NULL, 0);
    const enum grpc_outcome outcome = await(grpc, &grpc->client.has_ended);
    if (outcome != GRPC_CALL_OK) {
        return outcome;
    }
    return grpc_client_response(&grpc->client, &grpc->response) ? GRPC_CALL_OK : GRPC_CALL_FAILED;
}

enum grpc_outcome grpc_log_in(struct grpc_channel *grpc, const char *user, const char *password)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, LOGIN_NAME, slice_of_string(user));
    protobuf_put_bytes(&request, LOGIN_PASSWORD, slice_of_string(password));
    buf_clear(&grpc->token);
    const enum grpc_outcome outcome = grpc_call(grpc, "Auth/Authenticate", buf_slice(&request));
    buf_done(&request);
    buf_append_slice(&grpc->token, protobuf_bytes(grpc->response, LOGIN_TOKEN));
    return outcome == GRPC_CALL_FAILED && strstr(grpc->client.error, "not enabled") != NULL
               ? GRPC_CALL_OK
               : outcome;
}

enum grpc_outcome grpc_receive(struct grpc_channel *grpc, bool waits)
{
    grpc->response = slice_of(NULL, 0);
    if (grpc_client_next(&grpc->client, &grpc->response)) {
        return GRPC_CALL_OK;
    }
    if (grpc->client.has_ended) {
        return GRPC_CALL_FAILED;
    }
    if (!exchange(grpc)) {
        return GRPC_CALL_MALFORMED;
    }
    if (grpc_client_next(&grpc->client, &grpc->response) || !waits || grpc->client.has_ended) {
        return GRPC_CALL_OK;
    }
    return channel_wait(&grpc->channel, io_clock_us(grpc->channel.io)) ? GRPC_CALL_OK
                                                                       : GRPC_CALL_LOST;
}
