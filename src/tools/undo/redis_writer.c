/* Dumps each key as export does, and hands the dump to import. */
#include "tools/undo/writers.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "state/commands/dump/dump.h"
#include "tools/common/interrupt.h"
#include "tools/transfer/import_keys.h"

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

static void on_waiting(struct import_keys *keys)
{
    (void)keys; /* plan_next shows the progress. */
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

bool write_redis_keys(struct plan *plan, struct kvapp_client *client, uint32_t timeout_ms,
                      char *error, size_t error_size)
{
    struct redis_writer writer = {.keys = {.client = client,
                                           .replaces = plan->replaces,
                                           .timeout_ms = timeout_ms,
                                           .now_ms = plan->now_ms,
                                           .left_out = on_left_out,
                                           .waiting = on_waiting},
                                  .plan = plan};
    struct import_keys *keys = &writer.keys;
    struct key_walk walk = {0};
    kvapp_client_interrupt_when(client, import_gives_up, keys);
    for (struct planned_key key; plan_next(plan, &walk, &key) && write_key(&writer, &key);) {
        plan->restored = keys->counts[IMPORT_DONE];
    }
    if (interrupt_pending()) {
        (void)import_fail(keys, "interrupted");
    }
    const bool is_finished = import_finish(keys);
    plan->restored = keys->counts[IMPORT_DONE];
    text_copy(error, error_size, slice_of_string(is_finished ? keys->refusal : keys->error));
    kvapp_client_free(client); /* Requests in flight refer to `keys`. */
    import_keys_done(keys);
    buf_done(&writer.dump);
    return is_finished;
}
