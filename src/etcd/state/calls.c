#include "etcd/state/calls.h"

#include "etcd/state/auth.h"
#include "etcd/state/execute.h"
#include "etcd/state/messages.h"
#include "store/encoding/reply_value.h"

enum {
    /* places in the data of a reply */
    AT_SIZE = 1,
    AT_ERROR = AT_SIZE + 4,
    AT_REVISION = AT_ERROR + 1,
    AT_FIELDS = AT_REVISION + 8,
};

STATIC_CHECK((int)ETCD_CALL_END == (int)INTERNAL_CALL_END, "each internal call has a row");

struct call {
    struct command_row row;
    enum etcd_kind kind; /* as which the request is checked */
};

typedef enum etcd_error call_function(struct writer *writer, struct slice request);

static void execute_call(struct store *store, struct reader *arguments, struct reply *reply);

enum {
    GROWS = ROW_WRITES | ROW_DENYOOM,
    /* The call changes no key and no lease, so it also works while the keyspace follows an etcd. */
    MAINTAINS = ROW_WRITES | ROW_ADMIN,
};

#define CALLS(CALL)                                                                                \
    CALL(ETCD_CALL_PUT, "put", GROWS, ETCD_PUT, etcd_execute_put)                                  \
    CALL(ETCD_CALL_DELETE_RANGE, "delete", ROW_WRITES, ETCD_DELETE_RANGE,                          \
         etcd_execute_delete_range)                                                                \
    CALL(ETCD_CALL_TXN, "txn", GROWS, ETCD_TXN, etcd_execute_txn)                                  \
    CALL(ETCD_CALL_TXN_WITHOUT_PUTS, "txn-delete", ROW_WRITES, ETCD_TXN, etcd_execute_txn)         \
    CALL(ETCD_CALL_TXN_READ, "txn-read", ROW_READS, ETCD_TXN, etcd_execute_txn)                    \
    /* Watches first get a turn for the changes that it will remove. */                            \
    CALL(ETCD_CALL_COMPACT, "compact", MAINTAINS | ROW_BEGINS_BATCH, ETCD_COMPACT,                 \
         etcd_execute_compact)                                                                     \
    CALL(ETCD_CALL_LEASE_GRANT, "grant", GROWS, ETCD_LEASE_GRANT, etcd_execute_grant)              \
    CALL(ETCD_CALL_LEASE_REVOKE, "revoke", ROW_WRITES, ETCD_LEASE_REVOKE, etcd_execute_revoke)     \
    CALL(ETCD_CALL_LEASE_KEEP_ALIVE, "keep-alive", ROW_WRITES, ETCD_LEASE_KEEP_ALIVE,              \
         etcd_execute_keep_alive)                                                                  \
    CALL(ETCD_CALL_END_LEASES, "end-leases", ROW_WRITES, ETCD_INTERNAL, etcd_execute_end_leases)   \
    CALL(ETCD_CALL_SWEEP, "sweep", MAINTAINS, ETCD_INTERNAL, etcd_execute_sweep)                   \
    /* A full cluster can still revoke permissions. See also etcd_import_would_undo. */            \
    CALL(ETCD_CALL_AUTH, "auth", MAINTAINS, ETCD_INTERNAL, etcd_execute_auth)

#define CALL_ROW(call, text, row_flags, request_kind, function)                                    \
    [(call) - ETCD_CALL_FIRST] = {                                                                 \
        .row = {.name = "etcd." text,                                                              \
                .number = (call),                                                                  \
                .arity = -2,                                                                       \
                .flags = (row_flags),                                                              \
                .execute = ON_SERVER(execute_call)},                                               \
        .kind = (request_kind),                                                                    \
    },
#define CALL_FUNCTION(call, text, row_flags, request_kind, function)                               \
    [(call) - ETCD_CALL_FIRST] = (function),

/* These are two arrays, because the client library needs only the first. */
static const struct call calls[ETCD_CALL_END - ETCD_CALL_FIRST] = {CALLS(CALL_ROW)};
static call_function *const functions[ETCD_CALL_END - ETCD_CALL_FIRST] = {CALLS(CALL_FUNCTION)};

const struct command_row *etcd_call_row(int64_t number)
{
    const bool exists = number >= ETCD_CALL_FIRST && number < ETCD_CALL_END;
    return exists ? &calls[number - ETCD_CALL_FIRST].row : NULL;
}

enum etcd_call_number etcd_call_for(enum etcd_kind kind, const struct etcd_summary *summary)
{
    if (kind == ETCD_TXN && !summary->needs_space) {
        return summary->writes ? ETCD_CALL_TXN_WITHOUT_PUTS : ETCD_CALL_TXN_READ;
    }
    CHECK(kind != ETCD_RANGE && kind != ETCD_INTERNAL);
    size_t first = 0;
    while (calls[first].kind != kind) {
        first++;
    }
    return (enum etcd_call_number)calls[first].row.number;
}

struct command etcd_call_head(enum etcd_call_number number, uint64_t random)
{
    struct command call = command_call(etcd_call_row(number), 0, slice_of(NULL, 0));
    call.last = number == ETCD_CALL_LEASE_GRANT ? (int64_t)random : 0;
    return call;
}

struct command etcd_call_make(enum etcd_call_number number, struct slice request, uint64_t random,
                              struct buf *arguments)
{
    struct command command = etcd_call_head(number, random);
    buf_clear(arguments);
    buf_put_sized(arguments, request);
    command.arguments = buf_slice(arguments);
    return command;
}

struct etcd_reply etcd_reply_decode(struct slice data)
{
    if (data.size < AT_FIELDS || data.data[0] != VALUE_BYTES ||
        get_u32(data.data + AT_SIZE) != data.size - AT_ERROR ||
        data.data[AT_ERROR] >= ETCD_ERRORS) {
        return (struct etcd_reply){.error = ETCD_ERR_MALFORMED};
    }
    return (struct etcd_reply){
        .error = (enum etcd_error)data.data[AT_ERROR],
        .revision = (int64_t)get_u64(data.data + AT_REVISION),
        .fields = slice_after(data, AT_FIELDS),
    };
}

/* ---- values that are kept ---- */

static uint64_t kept_by_put(const struct map *map, struct slice request)
{
    const struct put_request put = put_request_of(request);
    if (!put.ignore_value || map == NULL) {
        return put.ignore_value ? ETCD_REQUEST_SIZE_MAX : 0;
    }
    struct item room;
    const struct item *item = items_get(map_items(map, ETCD_KEYS_DATABASE), put.key, &room);
    return item == NULL ? 0 : item->value.size;
}

/* Both branches count. The request may be any bytes, so the walk ends before it gets too deep. */
static uint64_t kept_by_txn(const struct map *map, struct slice request)
{
    struct txn_walk walk;
    uint64_t size = 0;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; walk.count < TXN_DEPTH_MAX && txn_walk_next(&walk, &step);) {
        if (step.kind == TXN_OPERATION && step.operation == ETCD_PUT) {
            size += kept_by_put(map, step.request);
        }
    }
    return size;
}

uint64_t etcd_call_kept_size(const struct map *map, const struct command *call)
{
    if (call->number != ETCD_CALL_PUT && call->number != ETCD_CALL_TXN) {
        return 0;
    }
    struct reader arguments = reader_of(call->arguments);
    const struct slice request = reader_sized(&arguments);
    return call->number == ETCD_CALL_PUT ? kept_by_put(map, request) : kept_by_txn(map, request);
}

/* ---- executing ---- */

/* Checks the request again, because the log and other servers may bring any bytes. */
static enum etcd_error execute_checked(const struct call *call, struct writer *writer,
                                       const struct internal_call *arguments)
{
    const struct slice request = arguments->request;
    struct etcd_summary summary;
    enum etcd_error error = etcd_request_check_within(arguments->is_extended ? &etcd_largest_limits
                                                                             : &etcd_default_limits,
                                                      call->kind, request, &summary);
    if (error == ETCD_OK && arguments->has_caller) {
        error = auth_check_call(&writer->store->map, arguments->caller, call->kind, request);
    }
    if (error != ETCD_OK) {
        return error;
    }
    if (summary.writes && (call->row.flags & ROW_WRITES) == 0) {
        return ETCD_ERR_MALFORMED;
    }
    error = functions[call - calls](writer, request);
    const bool fits = writer->store->page.size <= writer->store->room;
    return error == ETCD_OK && !fits ? ETCD_ERR_RESPONSE_TOO_LARGE : error;
}

static void execute_call(struct store *store, struct reader *reader, struct reply *)
{
    const struct internal_call arguments = internal_call_read(reader);
    const struct call *call = &calls[store->row->number - ETCD_CALL_FIRST];
    struct buf *page = &store->page;
    buf_shrink(page, FRAME_SIZE_MAX);
    (void)buf_extend(page, AT_FIELDS);
    struct writer writer = writer_begin(store);
    writer.is_of_level_7 = !arguments.is_extended && (call->row.flags & ROW_WRITES) != 0;
    const enum etcd_error error = execute_checked(call, &writer, &arguments);
    if (error == ETCD_OK) {
        writer_commit(&writer);
    } else {
        writer_undo(&writer);
        page->size = AT_FIELDS;
    }
    if (writer.put_size > ETCD_REQUEST_SIZE_MAX) {
        buf_done(&store->value);
    }
    page->data[0] = VALUE_BYTES;
    put_u32(page->data + AT_SIZE, (uint32_t)(page->size - AT_ERROR));
    page->data[AT_ERROR] = (uint8_t)error;
    put_u64(page->data + AT_REVISION, (uint64_t)writer.keyspace.revision);
}
