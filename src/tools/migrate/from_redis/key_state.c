#include "tools/migrate/from_redis/key_state.h"

#include "store/values/value_kind.h"
#include "tools/migrate/from_redis/rounding.h"

void key_state_request(struct channel *channel, struct slice key)
{
    request_put_key(&channel->out, WORDS("DUMP"), key);
    request_put_key(&channel->out, WORDS("PEXPIRETIME"), key);
}

bool key_state_read(struct channel *channel, uint64_t now_ms, struct key_state *ret_state)
{
    struct response reply;
    struct key_state state = {.kind = KEY_UNREADABLE, .fingerprint.now_ms = now_ms};
    if (!channel_read(channel, &reply)) {
        return false;
    }
    if (response_is_error(&reply, "MOVED")) {
        state.kind = KEY_OF_OTHER_SHARD;
    } else if (error_is_transient(&reply)) {
        return channel_fail(channel, "%.*s", SHOWN(reply.text));
    } else if (reply.type == '$' && reply.number < 0) {
        state.kind = KEY_ABSENT;
    } else if (reply.type == '$' && fingerprint_add_dump(&state.fingerprint, reply.text)) {
        state.kind = KEY_PRESENT;
        state.is_rounded = state.fingerprint.kind == RDB_KIND_JSON && dump_is_rounded(reply.text);
    }
    if (!channel_read(channel, &reply)) {
        return false;
    }
    state.expires_ms = state.kind == KEY_PRESENT ? reply.number : 0;
    *ret_state = state;
    return true;
}

bool key_states_equal(const struct key_state *at_source, const struct key_state *other)
{
    return at_source->kind == other->kind && at_source->fingerprint.sum == other->fingerprint.sum &&
           (at_source->expires_ms == other->expires_ms || at_source->expires_ms == 0);
}
