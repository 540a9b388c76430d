#include "tools/connection/resp_channel.h"

#include <inttypes.h>
#include <stdio.h>

enum { RETRY_MS = 50 };

static bool log_in(struct channel *channel)
{
    const bool has_user = channel->user != NULL && channel->user[0] != '\0';
    const char *password = channel->password == NULL ? "" : channel->password;
    const char *const *request = has_user              ? WORDS("AUTH", channel->user, password)
                                 : password[0] != '\0' ? WORDS("AUTH", password)
                                                       : WORDS("PING");
    struct response reply = {0};
    if (!channel_call(channel, request, &reply)) {
        return false;
    }
    if (reply.type != '-' || response_is_error(&reply, "NOPERM") ||
        response_is_error(&reply, "LOADING")) {
        return true;
    }
    channel->is_refused = response_is_error(&reply, "WRONGPASS") ||
                          response_is_error(&reply, "NOAUTH") ||
                          response_is_error(&reply, "DENIED");
    /* An "unknown command" error would quote the password. */
    struct slice sentence = reply.text;
    sentence = text_split(&sentence, '\'');
    return channel_fail(channel, "%.*s", SHOWN(sentence));
}

bool channel_open(struct channel *channel, const char *address)
{
    return channel_connect(channel, address) && log_in(channel);
}

bool channel_poll(struct channel *channel, struct response *ret_reply)
{
    if (channel->taken == channel->in.size) {
        return false;
    }
    struct slice rest =
        slice_of(channel->in.data + channel->taken, channel->in.size - channel->taken);
    const int err = response_decode(&rest, ret_reply);
    if (err == KV_ERR_MALFORMED) {
        return channel_fail(channel, "the reply is not in the Redis protocol; check the port");
    }
    channel->taken = channel->in.size - rest.size;
    return err == 0;
}

bool channel_read(struct channel *channel, struct response *ret_reply)
{
    const uint64_t since_us = io_clock_us(channel->io);
    while (!channel_poll(channel, ret_reply)) {
        if (!channel_wait(channel, since_us)) {
            return false;
        }
    }
    return true;
}

bool channel_call(struct channel *channel, const char *const *words, struct response *ret_reply)
{
    if (!channel_is_up(channel)) {
        (void)channel_fail(channel, "not connected");
        return false;
    }
    request_put(&channel->out, words);
    return channel_read(channel, ret_reply);
}

bool error_is_transient(const struct response *reply)
{
    static const char *const codes[] = {"TRYAGAIN", "CLUSTERDOWN", "LOADING", "UNKNOWN", "MOVED"};
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (response_is_error(reply, codes[i])) {
            return true;
        }
    }
    return false;
}

bool channel_demand(struct channel *channel, const char *const *words, struct response *ret_reply)
{
    const uint64_t until_us = io_clock_us(channel->io) + channel->timeout_ms * 1000ULL;
    for (;;) {
        if (!channel_call(channel, words, ret_reply)) {
            return false;
        }
        if (!error_is_transient(ret_reply) || io_clock_us(channel->io) >= until_us) {
            break;
        }
        if (!channel_sleep(channel->io, RETRY_MS)) {
            return channel_fail(channel, "interrupted");
        }
    }
    channel->is_refused =
        response_is_error(ret_reply, "NOPERM") || response_is_error(ret_reply, "ERR");
    return ret_reply->type != '-' ||
           channel_fail(channel, "%s failed: %.*s", words[0], SHOWN(ret_reply->text));
}

struct decimal decimal(uint64_t number)
{
    struct decimal result;
    (void)snprintf(result.text, sizeof result.text, "%" PRIu64, number);
    return result;
}
