#include "tools/migrate/from_redis/dumps.h"

#include "base/limits.h"
#include "store/values/value_kind.h"
#include "types/json/equality.h"
#include "types/rdb/file.h"

#include <inttypes.h>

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

/* ---- rounded numbers ---- */

struct rounding {
    struct rdb_sink sink;
    bool is_found;
};

static bool on_document(struct rdb_sink *sink, const struct slice *strings, size_t)
{
    CONTAINER_OF(sink, struct rounding, sink)->is_found = document_loses_digits(strings[0]);
    return true;
}

bool dump_is_rounded(struct slice dump)
{
    struct rdb_input input = {0};
    struct rounding rounding = {.sink.take = on_document};
    uint8_t type;
    if (!rdb_open_dump(&input, dump, &type)) {
        return false;
    }
    input.string_max = STRING_SIZE_MAX;
    input.packed_max = STRING_SIZE_MAX;
    return rdb_open_value(&input, type) == RDB_KIND_JSON && !input.has_error &&
           rdb_read_value(&input, type, &rounding.sink) && rounding.is_found;
}

static void add_loss(uint64_t database, struct slice key, struct losses *losses)
{
    (void)losses_add(losses, LOSS_DIGITS, key, "in database %" PRIu64 ": " ROUNDING_REASON,
                     database);
}

void document_find_rounding(struct slice text, uint64_t database, struct slice key,
                            struct losses *losses)
{
    if (document_loses_digits(text)) {
        add_loss(database, key, losses);
    }
}

void dump_find_rounding(struct slice dump, uint64_t database, struct slice key,
                        struct losses *losses)
{
    if (dump_is_rounded(dump)) {
        add_loss(database, key, losses);
    }
}
