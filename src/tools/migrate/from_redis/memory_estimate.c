#include "tools/migrate/from_redis/memory_estimate.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/kv/kv.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"

enum {
    SAMPLE_COUNT = 10000,
    SAMPLE_SIZE = 32 * 1024 * 1024,
};

void memory_estimate_init(struct memory_estimate *estimate, uint64_t key_count, uint64_t memory)
{
    *estimate = (struct memory_estimate){
        .kv = kv_new(&kv_options_default),
        .stride = larger(key_count / SAMPLE_COUNT, memory / SAMPLE_SIZE) + 1,
    };
}

void memory_estimate_done(struct memory_estimate *estimate)
{
    kv_free(estimate->kv);
}

/* If the source forbids MEMORY USAGE, all keys have the same weight. */
static uint64_t weight_of(uint64_t size)
{
    return larger(size, 1);
}

bool memory_estimate_wants(struct memory_estimate *estimate, struct slice key, uint64_t size)
{
    if (size > SAMPLED_KEY_SIZE_MAX) {
        estimate->large_size += size;
        return false;
    }
    estimate->small_size += weight_of(size);
    return hash_bytes(key.data, key.size) % estimate->stride == 0;
}

struct loading {
    struct load_arguments load;
    struct kv *kv;
};

static bool apply_part(struct load_arguments *load)
{
    struct kv *kv = CONTAINER_OF(load, struct loading, load)->kv;
    struct command call = command_call(call_row(LOAD_NUMBER), 0, buf_slice(&load->arguments));
    call.number = call_number(call_row(LOAD_NUMBER), reader_of(call.arguments), 0);
    struct buf encoded = {0};
    struct reply reply = {.status = command_check(&call)};
    if (reply.status == 0) {
        /* Without a budget, a value would get the layout of an old feature level. */
        call.budget = (struct entry_budget){
            .weight_max = UINT64_MAX / 4, .work_max = UINT64_MAX / 4, .capacity = UINT64_MAX};
        command_encode(&call, &encoded);
        kv_apply(kv, kv_applied_index(kv) + 1, 1, buf_slice(&encoded), &reply);
    }
    buf_done(&encoded);
    return reply.status == 0;
}

void memory_estimate_add(struct memory_estimate *estimate, struct slice key, uint64_t size,
                         struct slice dump, struct buf *problem)
{
    struct rdb_input input = {0};
    uint8_t type;
    if (!rdb_open_dump(&input, dump, &type)) {
        return;
    }
    /* Other databases may have a key with the same name. */
    struct buf name = {0};
    buf_append_slice(&name, key);
    for (struct item room;
         map_find_stored(kv_map(estimate->kv), 0, buf_slice(&name), &room) != NULL;) {
        buf_put_u8(&name, (uint8_t)kv_applied_index(estimate->kv));
    }
    input.string_max = input.packed_max = STRING_SIZE_MAX;
    struct loading loading = {
        .load = {.words = {buf_slice(&name), slice_of_string("REPLACE"), slice_of_string("0")},
                 .kind = rdb_open_value(&input, type),
                 .part = apply_part},
        .kv = estimate->kv,
    };
    if (!input.has_error) {
        load_arguments_begin(&loading.load);
        if (rdb_read_value(&input, type, &loading.load.sink) && apply_part(&loading.load)) {
            estimate->sample_size += weight_of(size);
        } else if (loading.load.kind >= RDB_KIND_KNOWN_MODULE) {
            /* The value is too large for one call, although its module reported little memory. */
            estimate->large_size += estimate->stride * loading.load.arguments.size;
        }
    }
    if (input.has_error) {
        buf_print(problem, "kvapp cannot read the value: %s", input.error);
    }
    load_arguments_done(&loading.load);
    buf_done(&name);
}

uint64_t memory_estimate_bytes(const struct memory_estimate *estimate)
{
    const double ratio = estimate->sample_size == 0
                             ? 1
                             : (double)kv_memory(estimate->kv) / (double)estimate->sample_size;
    return estimate->large_size + (uint64_t)(ratio * (double)estimate->small_size);
}
