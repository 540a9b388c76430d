/* Each random number is drawn in a separate statement, because C does not specify the order in
 * which function arguments are evaluated. */
#include "sim/etcd/history.h"

#include <stdio.h>

struct drawing {
    struct simulation *simulation;
    const struct etcd_model *model;
    struct etcd_request *request;
    struct buf *out;
    bool may_write; /* for a Txn */
};

static int64_t draw(const struct drawing *drawing, int64_t low, int64_t high)
{
    return low + (int64_t)simulation_draw(drawing->simulation, 0, (uint64_t)(high - low));
}

static bool chance(const struct drawing *drawing, uint32_t percent)
{
    return simulation_chance(drawing->simulation, percent);
}

void etcd_request_draw_keys(struct simulation *simulation, struct buf *out)
{
    const size_t first = simulation_draw(simulation, 0, API_KEYS - 1);
    const uint64_t kind = simulation_draw(simulation, 0, 3);
    protobuf_put_bytes(out, API_KEY, kind == 0 ? slice_of("", 1) : api_key(first));
    if (kind <= 1) {
        protobuf_put_bytes(out, API_RANGE_END, slice_of("", 1));
    } else if (kind == 2) {
        protobuf_put_bytes(out, API_RANGE_END,
                           api_key(simulation_draw(simulation, first + 1, API_KEYS)));
    }
}

int64_t etcd_request_draw_revision(struct simulation *simulation, const struct etcd_model *model)
{
    const struct model_moment *now = etcd_model_now(model);
    const int64_t revision =
        simulation_chance(simulation, 25)
            ? now->compacted - 1 + (int64_t)simulation_draw(simulation, 0, 2)
            : now->revision + 3 - (int64_t)simulation_draw_wide(simulation, 1, 40);
    return revision < 1 ? 1 : revision;
}

static int64_t draw_revision(const struct drawing *drawing)
{
    return etcd_request_draw_revision(drawing->simulation, drawing->model);
}

/* ---- Range, Put and DeleteRange ---- */

static void draw_range(const struct drawing *drawing, bool may_be_old)
{
    struct buf *out = drawing->out;
    etcd_request_draw_keys(drawing->simulation, out);
    api_put_number(out, RANGE_LIMIT, chance(drawing, 30) ? draw(drawing, 1, 3) : 0);
    api_put_number(out, RANGE_REVISION,
                   may_be_old && chance(drawing, 50) ? draw_revision(drawing) : 0);
    if (chance(drawing, 20)) {
        api_put_number(out, RANGE_ORDER, draw(drawing, SORT_ASCEND, SORT_DESCEND));
        api_put_number(out, RANGE_TARGET, draw(drawing, SORT_BY_KEY, SORT_BY_MODIFY));
    }
    api_put_number(out, RANGE_KEYS_ONLY, chance(drawing, 10));
    api_put_number(out, RANGE_COUNT_ONLY, chance(drawing, 10));
    api_put_number(out, RANGE_MODIFY_MIN, chance(drawing, 10) ? draw_revision(drawing) : 0);
    api_put_number(out, RANGE_CREATE_MAX, chance(drawing, 10) ? draw_revision(drawing) : 0);
}

static void draw_put(const struct drawing *drawing, size_t key)
{
    struct buf *out = drawing->out;
    char value[16];
    const int size = snprintf(value, sizeof value, "v%u", (unsigned)draw(drawing, 0, 99999));
    const bool keeps_value = chance(drawing, 5);
    const bool keeps_lease = chance(drawing, 5);
    const int64_t lease = draw(drawing, 1, API_LEASES);
    const bool exists = etcd_model_now(drawing->model)->leases[lease].ttl != 0;
    protobuf_put_bytes(out, API_KEY, api_key(key));
    protobuf_put_bytes(out, PUT_VALUE, slice_of(value, keeps_value ? 0 : (size_t)size));
    api_put_number(out, PUT_LEASE, !keeps_lease && chance(drawing, exists ? 80 : 5) ? lease : 0);
    api_put_number(out, PUT_WANTS_PREVIOUS, chance(drawing, 50));
    api_put_number(out, PUT_KEEPS_VALUE, keeps_value);
    api_put_number(out, PUT_KEEPS_LEASE, keeps_lease);
}

/* ---- Txn ---- */

static void draw_compare(const struct drawing *drawing)
{
    struct buf *out = drawing->out;
    const size_t key = (size_t)draw(drawing, 0, API_KEYS - 1);
    const uint32_t target = (uint32_t)draw(drawing, IF_VERSION, IF_LEASE);
    const struct model_pair *pair =
        &drawing->model->revisions[etcd_model_now(drawing->model)->revision].pairs[key];
    const int64_t numbers[] = {[IF_VERSION] = pair->version,
                               [IF_CREATE] = pair->create,
                               [IF_MODIFY] = pair->modify,
                               [IF_LEASE] = pair->lease};
    const size_t begin = protobuf_begin(out, TXN_IF);
    api_put_number(out, IF_RELATION,
                   chance(drawing, 60) ? IS_EQUAL : draw(drawing, IS_GREATER, IS_NOT_EQUAL));
    api_put_number(out, IF_TARGET, target);
    protobuf_put_bytes(out, IF_KEY, api_key(key));
    if (target == IF_VALUE) {
        protobuf_put_message(out, IF_OPERAND + target, pair->value);
    } else {
        api_put_number(out, IF_OPERAND + target, numbers[target]);
    }
    if (chance(drawing, 20)) {
        protobuf_put_bytes(out, IF_RANGE_END, api_key(API_KEYS));
    }
    protobuf_end(out, begin);
}

/* A write takes this key. Only a Txn without writes reads old revisions, because etcd does not say
 * which of two errors comes first. */
static void draw_operation(const struct drawing *drawing, uint32_t branch, size_t key)
{
    struct buf *out = drawing->out;
    const bool may_write = drawing->may_write;
    const uint32_t call = may_write ? (uint32_t)draw(drawing, API_RANGE, API_DELETE) : API_RANGE;
    drawing->request->has_writes = drawing->request->has_writes || call != API_RANGE;
    const size_t outer = protobuf_begin(out, branch);
    const size_t inner = protobuf_begin(out, call);
    if (call == API_RANGE) {
        draw_range(drawing, !may_write);
    } else if (call == API_PUT) {
        draw_put(drawing, key % API_KEYS);
    } else {
        protobuf_put_bytes(out, API_KEY, api_key(key % API_KEYS));
        api_put_number(out, DELETE_WANTS_PREVIOUS, chance(drawing, 50));
    }
    protobuf_end(out, inner);
    protobuf_end(out, outer);
}

/* Its branches write at most three keys, from `first_key` on, and none twice. */
static void draw_flat_txn(const struct drawing *drawing, size_t first_key)
{
    for (int64_t i = draw(drawing, 0, 2); i > 0; i--) {
        draw_compare(drawing);
    }
    for (uint32_t branch = TXN_THEN; branch <= TXN_ELSE; branch++) {
        for (size_t i = (size_t)draw(drawing, 0, 3); i > 0; i--) {
            draw_operation(drawing, branch, first_key + i - 1);
        }
    }
}

static void draw_txn(const struct drawing *drawing)
{
    const size_t first_key = (size_t)draw(drawing, 0, API_KEYS - 1);
    draw_flat_txn(drawing, first_key);
    if (chance(drawing, 30)) {
        const size_t outer = protobuf_begin(drawing->out, TXN_THEN);
        const size_t inner = protobuf_begin(drawing->out, API_TXN);
        draw_flat_txn(drawing, first_key + API_KEYS / 2);
        protobuf_end(drawing->out, inner);
        protobuf_end(drawing->out, outer);
    }
}

/* ---- any request ---- */

static enum api_call draw_call(const struct drawing *drawing)
{
    static const int64_t percent[API_CALLS] = {
        [API_RANGE] = 22, [API_PUT] = 27,       [API_DELETE] = 4,
        [API_TXN] = 20,   [API_COMPACT] = 5,    [API_GRANT] = 8,
        [API_REVOKE] = 2, [API_KEEP_ALIVE] = 8, [API_TIME_TO_LIVE] = 4,
    };
    size_t call = API_RANGE;
    for (int64_t left = draw(drawing, 0, 99); left >= percent[call]; call++) {
        left -= percent[call];
    }
    return (enum api_call)call;
}

void etcd_request_draw(struct simulation *simulation, const struct etcd_model *model,
                       struct etcd_request *request)
{
    struct buf *out = &request->bytes;
    const struct drawing drawing = {simulation, model, request, out,
                                    simulation_chance(simulation, 80)};
    request->call = draw_call(&drawing);
    request->has_writes =
        request->call != API_RANGE && request->call != API_TXN && request->call != API_TIME_TO_LIVE;
    switch (request->call) {
    case API_RANGE:
        draw_range(&drawing, true);
        request->is_serializable = chance(&drawing, 20);
        api_put_number(out, RANGE_SERIALIZABLE, request->is_serializable);
        break;
    case API_PUT:
        draw_put(&drawing, (size_t)draw(&drawing, 0, API_KEYS - 1));
        break;
    case API_DELETE:
        etcd_request_draw_keys(simulation, out);
        api_put_number(out, DELETE_WANTS_PREVIOUS, chance(&drawing, 50));
        break;
    case API_TXN:
        draw_txn(&drawing);
        break;
    case API_COMPACT:
        api_put_number(out, COMPACT_TO, draw_revision(&drawing));
        break;
    case API_GRANT:
        api_put_number(out, GRANT_TTL, draw(&drawing, 1, API_TTL_MAX));
        api_put_number(out, GRANT_ID, draw(&drawing, 1, API_LEASES));
        break;
    default:
        api_put_number(out, LEASE_ASKED, draw(&drawing, 1, API_LEASES));
        api_put_number(out, LEASE_WANTS_KEYS,
                       request->call == API_TIME_TO_LIVE && chance(&drawing, 80));
        break;
    }
}
