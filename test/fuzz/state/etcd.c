/* Generates the requests of etcd's calls. The numbers of their fields are those of rpc.proto. */
#include "state.h"

#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/calls.h"
#include "etcd/state/import.h"
#include "etcd/state/keyspace.h"
#include "etcd/state/messages.h"
#include "etcd/state/range.h"
#include "store/commands/call.h"

#include <inttypes.h>
#include <stdio.h>

enum { LEASES = 4, TXN_NESTING_MAX = 3, COMPARE_RANGE_END = 64 };

/* ---- fields ---- */

/* Appends a number up to `most`, or in most cases nothing. */
static void put_rarely(struct run *run, uint32_t field, size_t most, struct buf *out)
{
    if (generate_one_in(&run->generator, 5)) {
        protobuf_put_number(out, field, generate_below(&run->generator, most + 1));
    }
}

static size_t next_revision(const struct run *run)
{
    return (size_t)etcd_revision(kv_map(run->leader)) + 1;
}

static void put_key(struct run *run, uint32_t field, struct buf *out)
{
    struct generator *generator = &run->generator;
    const size_t begin = protobuf_begin(out, field);
    buf_put_u8(out, (uint8_t)('a' + generate_below(generator, 12)));
    if (generate_one_in(generator, 16)) {
        const size_t size = ETCD_KEY_SIZE_MAX / (1 + generate_below(generator, 2));
        const size_t shorter = size - generate_below(generator, 2);
        memset(buf_extend(out, shorter), (int)generate_below(generator, 2), shorter);
    }
    protobuf_end(out, begin);
}

static void put_span(struct run *run, uint32_t key_field, uint32_t end_field, struct buf *out)
{
    const size_t choice = generate_below(&run->generator, 3);
    if (choice == 0) {
        protobuf_put_bytes(out, key_field, slice_of("", 1));
        protobuf_put_bytes(out, end_field, slice_of("", 1));
        return;
    }
    put_key(run, key_field, out);
    if (choice == 1) {
        put_key(run, end_field, out);
    }
}

static void put_value(struct run *run, uint32_t field, struct buf *out)
{
    const size_t begin = protobuf_begin(out, field);
    if (generate_one_in(&run->generator, 2)) {
        const size_t size = 1 + generate_below(&run->generator, ETCD_REQUEST_SIZE_MAX);
        memset(buf_extend(out, size), 'v', size);
    } else {
        generate_value(&run->generator, out);
    }
    protobuf_end(out, begin);
}

/* ---- requests ---- */

static void put_range(struct run *run, struct buf *out)
{
    put_span(run, 1, 2, out);
    const size_t most[] = {[3] = 5, next_revision(run), RANGE_ORDERS, RANGE_TARGETS, 1, 1, 1};
    for (uint32_t field = 3; field <= 13; field++) {
        put_rarely(run, field, field < sizeof most / sizeof most[0] ? most[field] : most[4], out);
    }
}

static void put_put(struct run *run, struct buf *out)
{
    put_key(run, 1, out);
    if (generate_one_in(&run->generator, 8)) {
        protobuf_put_number(out, 5, 1); /* ignore_value */
    } else {
        put_value(run, 2, out);
    }
    put_rarely(run, 3, LEASES, out);
    put_rarely(run, 4, 1, out);
    put_rarely(run, 6, 1, out);
}

static void put_delete(struct run *run, struct buf *out)
{
    if (generate_one_in(&run->generator, 3)) {
        put_span(run, 1, 2, out);
    } else {
        put_key(run, 1, out);
    }
    put_rarely(run, 3, 3, out);
}

static void put_compare(struct run *run, struct buf *out)
{
    const uint32_t target = (uint32_t)generate_below(&run->generator, OF_LEASE + 1);
    protobuf_put_number(out, 1, generate_below(&run->generator, COMPARE_NOT_EQUAL + 1));
    protobuf_put_number(out, 2, target);
    put_span(run, 3, COMPARE_RANGE_END, out);
    if (target == OF_VALUE) {
        protobuf_put_bytes(out, 4 + target, slice_of_string("v"));
    } else {
        put_rarely(run, 4 + target, next_revision(run), out);
    }
}

static void put_txn(struct run *run, size_t depth, bool may_write, struct buf *out);

static void put_operation(struct run *run, size_t depth, bool may_write, struct buf *out)
{
    static const enum etcd_kind kinds[] = {ETCD_RANGE, ETCD_RANGE,        ETCD_RANGE, ETCD_PUT,
                                           ETCD_PUT,   ETCD_DELETE_RANGE, ETCD_TXN};
    const size_t count = sizeof kinds / sizeof kinds[0] - (depth == TXN_NESTING_MAX);
    const enum etcd_kind kind =
        may_write ? kinds[generate_below(&run->generator, count)] : ETCD_RANGE;
    const size_t begin = protobuf_begin(out, 1 + (uint32_t)kind);
    if (kind == ETCD_TXN) {
        put_txn(run, depth + 1, may_write, out);
    } else {
        (kind == ETCD_RANGE ? put_range : kind == ETCD_PUT ? put_put : put_delete)(run, out);
    }
    protobuf_end(out, begin);
}

static void put_txn(struct run *run, size_t depth, bool may_write, struct buf *out)
{
    for (uint32_t field = TXN_COMPARE; field <= TXN_FAILURE; field++) {
        const size_t most = generate_one_in(&run->generator, 6) ? ETCD_OPERATIONS_MAX + 1 : 2;
        for (size_t left = generate_below(&run->generator, most + 1); left > 0; left--) {
            const size_t begin = protobuf_begin(out, field);
            if (field == TXN_COMPARE) {
                put_compare(run, out);
            } else {
                put_operation(run, depth, may_write, out);
            }
            protobuf_end(out, begin);
        }
    }
}

static void put_auth(struct run *run, struct buf *out)
{
    static const uint8_t secret[AUTH_SECRET_SIZE] = {1};
    struct generator *generator = &run->generator;
    const size_t operation = generate_below(generator, AUTH_OPERATIONS);
    protobuf_put_number(out, AUTH_CHANGE_OPERATION, operation);
    protobuf_put_bytes(out, AUTH_CHANGE_SECRET, slice_of(secret, sizeof secret));
    protobuf_put_bytes(out, AUTH_CHANGE_NAME, slice_of("root", 3 + generate_below(generator, 2)));
    const size_t begin = protobuf_begin(out, AUTH_CHANGE_ARGUMENT);
    if (operation >= AUTH_ROLE_GRANT_PERMISSION) {
        put_rarely(run, PERMISSION_TYPE, PERMITS_BOTH, out);
        put_span(run, PERMISSION_KEY, PERMISSION_RANGE_END, out);
    } else {
        buf_append(out, "root", 3 + generate_below(generator, 2));
    }
    protobuf_end(out, begin);
}

static void put_request(struct run *run, enum etcd_call_number number, struct buf *out)
{
    struct generator *generator = &run->generator;
    switch (number) {
    case ETCD_CALL_PUT:
        put_put(run, out);
        break;
    case ETCD_CALL_DELETE_RANGE:
        put_delete(run, out);
        break;
    case ETCD_CALL_TXN:
    case ETCD_CALL_TXN_WITHOUT_PUTS:
    case ETCD_CALL_TXN_READ:
        put_txn(run, 0, number != ETCD_CALL_TXN_READ, out);
        break;
    case ETCD_CALL_COMPACT:
        protobuf_put_number(out, 1, generate_below(generator, next_revision(run) + 1));
        break;
    case ETCD_CALL_LEASE_GRANT:
        protobuf_put_number(out, 1, (uint64_t)generate_integer(generator));
        protobuf_put_number(out, 2, generate_below(generator, LEASES + 1));
        break;
    case ETCD_CALL_AUTH:
        put_auth(run, out);
        break;
    default: /* a lease, or a limit of work */
        protobuf_put_number(out, 1, generate_below(generator, LEASES + 1));
        break;
    }
}

/* ---- steps ---- */

/* A Range is no call. It is read in steps, and its measured size must be the real one. */
static void read_range(struct run *run, struct slice request)
{
    struct etcd_summary summary;
    if (etcd_request_check(ETCD_RANGE, request, &summary) != ETCD_OK) {
        return;
    }
    const struct map *map = kv_map(run->leader);
    struct etcd_range *range = etcd_range_new(request);
    struct buf out = {0};
    struct etcd_progress step = etcd_range_step(range, map, 1, &out);
    if (step.error == ETCD_OK && !step.is_done) {
        struct etcd_progress measured;
        etcd_range_rewind(range);
        buf_clear(&out);
        do {
            measured = etcd_range_measure(range, map);
        } while (measured.error == ETCD_OK && !measured.is_done);
        while (step.error == ETCD_OK && !step.is_done) {
            step = etcd_range_step(range, map, VALUE_SIZE_MAX, &out);
        }
        CHECK(step.error == ETCD_OK && out.size == measured.size);
    }
    CHECK(protobuf_is_message(buf_slice(&out)));
    etcd_range_free(range);
    buf_done(&out);
}

static void submit_request(struct run *run)
{
    struct generator *generator = &run->generator;
    struct buf request = {0};
    struct buf arguments = {0};
    const size_t choice = generate_below(generator, 8);
    if (choice == 0) {
        put_range(run, &request);
        read_range(run, buf_slice(&request));
    } else {
        const enum etcd_call_number number =
            choice <= 2   ? ETCD_CALL_PUT
            : choice == 3 ? ETCD_CALL_TXN
                          : (enum etcd_call_number)prng_between(&run->random, ETCD_CALL_FIRST,
                                                                ETCD_CALL_END - 1);
        put_request(run, number, &request);
        const struct command call =
            etcd_call_make(number, buf_slice(&request), prng_next(&run->random), &arguments);
        if (run->traces) {
            printf("# %s\n", internal_call_row(number)->name);
        }
        const struct reply reply = submit(run, &call);
        CHECK(reply.status != 0 || protobuf_is_message(etcd_reply_decode(reply.data).fields));
    }
    buf_done(&arguments);
    buf_done(&request);
}

/* ---- imports ---- */

/* Most events are valid for LOAD and APPLY at this revision. */
static void put_event(struct run *run, size_t revision, struct buf *out)
{
    struct generator *generator = &run->generator;
    const size_t event = protobuf_begin(out, IMPORT_EVENT);
    put_rarely(run, IMPORT_EVENT_DELETES, 1, out);
    protobuf_put_number(out, IMPORT_EVENT_TTL, (uint64_t)generate_integer(generator));
    const size_t pair = protobuf_begin(out, IMPORT_EVENT_KV);
    put_key(run, KV_KEY, out);
    protobuf_put_number(out, KV_CREATE_REVISION, 1 + generate_below(generator, revision));
    protobuf_put_number(out, KV_MOD_REVISION, revision + generate_one_in(generator, 32));
    protobuf_put_number(out, KV_VERSION, 1 + generate_below(generator, 2));
    protobuf_put_bytes(out, KV_VALUE, slice_of("value", generate_below(generator, 6)));
    put_rarely(run, KV_LEASE, LEASES, out);
    protobuf_end(out, pair);
    protobuf_end(out, event);
}

/* Has the fields of all actions. */
static void put_import(struct run *run, size_t revision, struct buf *out)
{
    static const uint8_t secret[AUTH_SECRET_SIZE] = {1};
    struct generator *generator = &run->generator;
    for (size_t left = generate_below(generator, 5); left > 0; left--) {
        put_event(run, revision, out);
    }
    for (uint32_t field = IMPORT_LEASE; field <= IMPORT_USER; field++) {
        const size_t begin = protobuf_begin(out, field);
        if (field == IMPORT_LEASE) {
            put_request(run, ETCD_CALL_LEASE_GRANT, out);
        } else {
            protobuf_put_bytes(out, IMPORT_NAME, slice_of("root", generate_below(generator, 5)));
            protobuf_put_bytes(out, AUTH_LISTED, AUTH_ROOT);
        }
        protobuf_end(out, begin);
    }
    protobuf_put_bytes(out, IMPORT_SECRET, slice_of(secret, sizeof secret));
    protobuf_put_bytes(out, IMPORT_RECEIPT, slice_of("receipt", generate_below(generator, 8)));
    put_rarely(run, IMPORT_ENABLES_AUTH, 1, out);
}

/* Adds a call with these words, of which "-" is an empty one, and perhaps a last argument. */
static void add_call(struct batch *batch, const char *name, const char *words, struct slice last)
{
    struct buf arguments = {0};
    for (struct slice word; slice_next_word(&words, &word);) {
        buf_put_sized(&arguments, slice_is_word(word, "-") ? slice_of(NULL, 0) : word);
    }
    if (last.size > 0) {
        buf_put_sized(&arguments, last);
    }
    const struct command call = {.operation = OPERATION_CALL,
                                 .number = command_row_named(slice_of_string(name))->number,
                                 .arguments = buf_slice(&arguments)};
    batch_add_command(batch, &call);
    buf_done(&arguments);
}

/* One entry starts a link, imports, and removes the link. Its index is the link's epoch. */
static void submit_import(struct run *run)
{
    static const char *const actions[] = {"apply",  "begin", "load", "open",
                                          "leases", "users", "seal"};
    const size_t before = next_revision(run) - 1;
    struct batch batch = {0};
    struct buf message = {0};
    char words[64];
    add_call(&batch, "kv.follow", "start import etcd source reset", slice_of(NULL, 0));
    (void)snprintf(words, sizeof words, "at import %" PRIu64 " - -",
                   kv_applied_index(run->leader) + 1);
    add_call(&batch, "kv.follow", words, slice_of(NULL, 0));
    for (size_t count = 0, revision = before; count < 4; count++) {
        const size_t choice = generate_below(&run->generator, sizeof actions / sizeof actions[0]);
        revision += choice <= 1;
        (void)snprintf(words, sizeof words, "%s %zu", actions[choice], revision);
        buf_clear(&message);
        put_import(run, revision, &message);
        add_call(&batch, "kv.etcdimport", words, buf_slice(&message));
    }
    add_call(&batch, "kv.follow", "stop import", slice_of(NULL, 0));
    submit_and_render(run, &batch, batch_command(&batch, 0));
    if (next_revision(run) - 1 > before) {
        run_succeeded(run, call_row(ETCD_IMPORT_NUMBER)->name);
    }
    buf_done(&message);
}

void step_etcd(struct run *run)
{
    if (run->level >= LEVEL_MIGRATION && generate_one_in(&run->generator, 8)) {
        submit_import(run);
    }
    const size_t most = generate_one_in(&run->generator, 8) ? 32 : 2;
    for (size_t left = 1 + generate_below(&run->generator, most); left > 0; left--) {
        submit_request(run);
    }
}
