#include "tools/connection/link.h"

#include "tools/connection/links.h"

enum {
    TURN_MS = 50,       /* between checks for Ctrl-C */
    GREETING_MS = 1000, /* for a server to reply, if there is another one to try */
};

const char *client_server_address(struct kvapp_client *client)
{
    return client_leader_endpoint(client)->connection.address;
}

void client_select(struct kvapp_client *client, uint8_t database)
{
    client->database = database;
}

static bool on_wait(struct channel *channel)
{
    const struct kvapp_client *client = link_client(channel);
    return client->interrupted == NULL || !client->interrupted(client->interrupted_context);
}

static void run_turn(struct channel *channel)
{
    const int err = loop_turn(link_client(channel)->loop, TURN_MS);
    CHECK(err == 0);
}

struct channel link_channel(struct kvapp_client *client)
{
    return (struct channel){.io = client->loop->io,
                            .tls = client->access->tls,
                            .timeout_ms = (uint32_t)(client->timeout_us / 1000),
                            .on_wait = on_wait,
                            .run_turn = run_turn,
                            .context = client};
}

static int fail(struct channel *channel, int status, const char *cause)
{
    client_explain(link_client(channel), "%s: %s", channel->address, cause);
    channel_close(channel);
    return status;
}

int link_fail(struct channel *channel)
{
    switch (channel->failure) {
    case CHANNEL_INTERRUPTED:
        return fail(channel, KV_ERR_STOPPED, "interrupted");
    case CHANNEL_TIMEOUT:
        return fail(channel, KV_ERR_TIMEOUT, channel_cause(channel));
    case CHANNEL_CLOSED:
        return fail(channel, KV_ERR_CONNECTION, "the server closed the connection");
    default:
        return fail(channel, KV_ERR_CONNECTION, channel_cause(channel));
    }
}

int link_fail_malformed(struct channel *channel)
{
    return fail(channel, KV_ERR_MALFORMED, "sent an invalid reply");
}

int link_fail_login(struct channel *channel)
{
    struct kvapp_client *client = link_client(channel);
    char reason[128];
    login_describe_denial(client->access, reason, sizeof reason);
    client_explain(client, "%s %s", channel->address, reason);
    return KV_ERR_LOGIN;
}

static int try_server(struct channel *channel, const char *address, bool is_last,
                      int (*greet)(struct channel *channel))
{
    const uint32_t timeout_ms = channel->timeout_ms;
    channel->timeout_ms = is_last || timeout_ms < GREETING_MS ? timeout_ms : GREETING_MS;
    const int status = channel_connect(channel, address) ? greet(channel) : link_fail(channel);
    channel->timeout_ms = timeout_ms;
    if (status != 0) {
        channel_close(channel);
    }
    return status;
}

/* A witness replies to the greeting with LOADING. */
static bool is_unavailable(int status)
{
    return status == KV_ERR_CONNECTION || status == KV_ERR_TIMEOUT || status == KV_ERR_BUSY;
}

int link_open(struct channel *channel, const char *server, int (*greet)(struct channel *channel))
{
    struct kvapp_client *client = link_client(channel);
    /* The server may have closed an idle connection, or announced that, as with a GOAWAY. */
    client_process_received(client);
    if (channel_is_up(channel) && channel->in.size == 0) {
        return 0;
    }
    if (server[0] != '\0') {
        return try_server(channel, server, true, greet);
    }
    const size_t count = client->endpoint_count;
    const size_t first = client->routes[ROUTE_LEADER].target;
    int status = KV_ERR_CONNECTION;
    /* The first server gets a second attempt with the whole timeout, since it may only be slow. */
    for (size_t i = count == 1; i <= count && is_unavailable(status); i++) {
        status = try_server(channel, client->endpoints[(first + i) % count].connection.address,
                            i == count, greet);
    }
    return status;
}
