/* Dumps each key as export does, and hands the dump to import. */
#include "tools/undo/writers.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "state/commands/dump/dump.h"
#include "tools/common/interrupt.h"
#include "tools/transfer/import_keys.h"

enum {
    DELETES_SIZE_MAX = 64 * 1024, /* of one batch */
    LAST_REPLIES_MS = 10000,      /* after Ctrl-C or an error */
    WAIT_MS = 100,
};

struct redis_writer {
    struct import_keys keys;
    struct plan *plan;
    struct buf dump;
};

static void on_left_out(struct import_keys *keys, enum import_result result,
                        const struct rdb_key *key, const char *detail)
{
    struct redis_writer *writer = CONTAINER_OF(keys, struct redis_writer, keys);
    const enum outcome outcome = result == IMPORT_EXISTS    ? OUTCOME_RACED
                                 : result == IMPORT_EXPIRED ? OUTCOME_EXPIRED
                                                            : OUTCOME_REFUSED;
    (void)detail;
    if (result != IMPORT_FAILED) {
        tally_add(&writer->plan->tally, outcome, key->database, key->name);
    }
}

/* The client opens a new session if the cluster has lost the old one. */
static void note_session(struct import_keys *keys)
{
    struct redis_writer *writer = CONTAINER_OF(keys, struct redis_writer, keys);
    later_writes_own_session(writer->plan->later, keys->client->session.id);
}

static bool write_key(struct redis_writer *writer, const struct planned_key *planned)
{
    const struct item *item = planned->item;
    const uint64_t time_ms = kv_time_ms(writer->plan->later->past);
    const enum rdb_type type = dump_type(item, time_ms);
    buf_clear(&writer->dump);
    dump_value(item, time_ms, type, &writer->dump);
    if (type == RDB_HASH_EXPIRING) {
        /* The dump begins with the earliest expiry, to which the others are relative. */
        put_u64(writer->dump.data, get_u64(writer->dump.data) + planned->shift_ms);
    }
    struct rdb_input input = {0};
    rdb_input_begin(&input, buf_slice(&writer->dump), NULL);
    input.packed_max = UINT64_MAX;
    const uint64_t expires_ms = item->facts.expires_ms;
    const struct rdb_key key = {
        .database = planned->database,
        .name = item->key,
        .expires_ms = expires_ms == 0 ? 0 : least(expires_ms + planned->shift_ms, INT64_MAX),
        .type = (uint8_t)type,
        .kind = rdb_kind_of(&input, (uint8_t)type),
    };
    writer->keys.expected_revision = writer->keys.replaces ? 0 : planned->revision;
    return import_key(&writer->keys, &input, &key) ||
           import_fail(&writer->keys, "a value cannot be copied: %s", input.error);
}

/* A write that is abandoned could be applied after the follower's last look at the log. */
static void await_last_replies(struct import_keys *keys)
{
    const uint64_t until_ns = clock_now_ns() + LAST_REPLIES_MS * 1000000ULL;
    kvapp_client_interrupt_when(keys->client, NULL, NULL);
    while (keys->in_flight > 0 && clock_now_ns() < until_ns) {
        (void)kvapp_client_run(keys->client, WAIT_MS);
    }
}

bool write_redis_keys(struct plan *plan, struct kvapp_client *client, uint32_t timeout_ms,
                      char *error, size_t error_size)
{
    struct redis_writer writer = {.keys = {.client = client,
                                           .replaces = plan->replaces,
                                           .timeout_ms = timeout_ms,
                                           .now_ms = plan->now_ms,
                                           .left_out = on_left_out,
                                           .waiting = note_session},
                                  .plan = plan};
    struct import_keys *keys = &writer.keys;
    struct key_walk walk = {0};
    kvapp_client_interrupt_when(client, import_gives_up, keys);
    for (struct planned_key key; plan_next(plan, &walk, &key) && write_key(&writer, &key);) {
        plan->restored = keys->counts[IMPORT_DONE];
        note_session(keys);
    }
    if (interrupt_pending()) {
        (void)import_fail(keys, "interrupted");
    }
    const bool is_finished = import_finish(keys);
    await_last_replies(keys);
    note_session(keys);
    plan->restored = keys->counts[IMPORT_DONE];
    text_copy(error, error_size, slice_of_string(is_finished ? keys->refusal : keys->error));
    kvapp_client_free(client); /* Requests in flight refer to `keys`. */
    import_keys_done(keys);
    buf_done(&writer.dump);
    return is_finished;
}

int delete_redis_keys(struct slice keys, struct kvapp_client *client)
{
    struct buf commands = {0};
    struct reader rest = reader_of(keys);
    int status = 0;
    for (struct revived_key key; status == 0 && revived_key_next(&rest, &key);) {
        const struct command remove = {.operation = OPERATION_DELETE,
                                       .database = (uint8_t)key.database,
                                       .key = key.name,
                                       .has_expected = true,
                                       .expected_revision = key.revision};
        command_encode_into_batch(&remove, &commands);
        if (rest.left == 0 || commands.size >= DELETES_SIZE_MAX) {
            const struct command batch = command_batch(buf_slice(&commands), true);
            struct kvapp_reply reply;
            status = client_call(client, &batch, NULL, &reply);
            buf_clear(&commands);
        }
    }
    buf_done(&commands);
    return status;
}
