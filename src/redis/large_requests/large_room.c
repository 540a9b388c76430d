/*
 * Limits the size of requests that are received as a whole. The memory for a request's copies may
 * first have to be freed, by a cache's evictions or by the end of an earlier large request:
 *
 *     receiving ──the request outgrows the free memory──► waiting ──memory is free──► receiving
 *                                                            └──no hope, or ten seconds──► OOM
 *
 * The queue of a transaction counts as part of the request.
 */
#include "redis/large_requests/large.h"

#include "base/amounts.h"
#include "redis/request_job.h"
#include "server/connections/front.h"
#include "store/executor/copies.h"

STATIC_CHECK((int)RESP_REQUEST_SIZE_MAX <= (int)REQUEST_ROOM_MIN, "a usual request has room");

enum {
    /* An argument takes up to 128 bytes beside its own: in the decoder, as a command, and as a
     * reply. All arguments of a request may take half of the free memory. */
    ARGUMENT_COST = 2 * 128,
    ARGUMENTS_MIN = 8192,
    ARGUMENT_SIZE = 32, /* bytes that each argument counts as, at least */
    /* The leader has six copies of an argument that a script stores. It may also have less free
     * memory than this server, because it caches log entries. */
    SCRIPT_COPIES = 8,
    /* memory_room_max is an estimate, of which only this much is certain. */
    ROOM_PERCENT_MAX = 80,
    WAIT_MS_MAX = 10 * 1000,
};

/* Returns the size of the request as far as it is known, or an equivalent for its arguments. */
static size_t request_size(const struct redis_connection *redis)
{
    const struct resp_decoder *decoder = &redis->decoder;
    const bool is_announced = decoder->in_argument || decoder->keeps_large;
    const size_t size = decoder->from + (is_announced ? decoder->argument_size : 0);
    const size_t of_count = decoder->expected * ARGUMENT_SIZE;
    const size_t queued = transaction_memory(&redis->transaction) / 2; /* text and commands */
    /* The decoder is about to discard a request that is too large, so no key must go for it. */
    if (decoder->discards || size > decoder->size_max) {
        return 0;
    }
    return least(queued, decoder->size_max - size) + (size > of_count ? size : of_count);
}

static bool runs_script(const struct client_connection *connection, struct slice request)
{
    const struct redis_connection *redis = redis_of(connection);
    const struct slice name = resp_decoder_name(&redis->decoder, request);
    const struct resp_request beginning = {.arguments = &name, .count = 1};
    const struct command_row *row =
        name.size == 0 ? NULL : redis_find(redis_index_of(connection->front), &beginning);
    return (row != NULL && redis_runs_script(row)) ||
           (redis->transaction.queued.traits & TRAIT_ON_FORK) != 0;
}

static uint64_t attainable_room(const struct memory_account *memory)
{
    return memory_room_max(memory) / 100 * ROOM_PERCENT_MAX;
}

/* Returns false if the request lacks memory, and then lets the cache evict keys. Beyond the share
 * of temporary memory, a script may try with less, since the leader stops it in time. */
static bool has_room(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    const struct memory_account *memory = connection->front->memory;
    const bool wants_more = redis->is_script_large &&
                            (view_memory(connection->front->node).can_evict || memory->held > 0);
    const uint64_t size = request_size(redis);
    const uint64_t needed = size * REQUEST_COPIES;
    const uint64_t wanted = least(size * SCRIPT_COPIES, attainable_room(memory));
    const uint64_t all = wants_more ? larger(wanted, needed) : needed;
    const size_t held = redis->received.size + transaction_memory(&redis->transaction);
    return memory_demand(connection->front->memory, DEMAND_OF_REQUEST,
                         minus(all, held) + memory->promised);
}

/* A cache's share is too small for a request within the limit if the policy spares most keys. */
static bool is_hopeless(const struct client_connection *connection)
{
    const struct memory_account *memory = connection->front->memory;
    if (memory->promised > 0 || memory->held > 0 || memory->needs_compaction) {
        return false;
    }
    const uint64_t needed = request_size(redis_of(connection)) * REQUEST_COPIES;
    return !memory->is_cache || needed / 100 * ROOM_PERCENT_MAX > memory_room_max(memory);
}

static bool is_over(struct client_connection *connection)
{
    large_room_set_limits(connection->front, &redis_of(connection)->decoder);
    return has_room(connection) || redis_wait_is_due(connection) || is_hopeless(connection);
}

static void end_wait(struct client_connection *connection)
{
    redis_of(connection)->lacks_room = !has_room(connection);
    memory_end_wait(connection->front->memory, DEMAND_OF_REQUEST);
    redis_mark_ready(connection);
    node_wake(connection->front->node);
}

bool large_room_waits(struct client_connection *connection, struct slice request)
{
    static const struct redis_wait wait = {
        .is_over = is_over, .end = end_wait, .is_uploading = true};
    struct redis_connection *redis = redis_of(connection);
    if (redis->lacks_room) {
        resp_decoder_discard(&redis->decoder, request);
        return false;
    }
    if (request_size(redis) <= RESP_REQUEST_SIZE_MAX || !pipeline_batch_is_empty(&redis->batch) ||
        redis->job != NULL) {
        return false;
    }
    redis->is_script_large = runs_script(connection, request);
    if (has_room(connection)) {
        return false;
    }
    redis_wait(connection, &wait, front_now_ms(connection->front) + WAIT_MS_MAX);
    return true;
}

void large_room_set_limits(const struct front *front, struct resp_decoder *decoder)
{
    const uint64_t available = front->memory->free + front->memory->freeable;
    decoder->size_max = front->memory->request_limit;
    decoder->count_max = available / ARGUMENT_COST + ARGUMENTS_MIN;
}

/* ---- values that grow when they are decompressed ---- */

static size_t expanded_max(uint64_t request_max, uint64_t room)
{
    return larger(request_max, least(room / EXPANDED_COPIES, SERIES_SIZE_MAX));
}

size_t large_room_expanded_max(struct memory_account *memory)
{
    const uint64_t room = memory_request_room(memory);
    return expanded_max(memory->request_max, room);
}

static bool can_expand(struct client_connection *connection)
{
    const uint64_t size = redis_of(connection)->expanded_size;
    const uint64_t copies = size <= SERIES_SIZE_MAX ? EXPANDED_COPIES : REQUEST_COPIES;
    return memory_demand(connection->front->memory, DEMAND_OF_REQUEST, copies * size) ||
           redis_wait_is_due(connection);
}

static void end_expanding(struct client_connection *connection)
{
    if (redis_wait_is_due(connection)) {
        redis_of(connection)->expanded_size = UINT32_MAX; /* There is no further attempt. */
    }
    memory_end_wait(connection->front->memory, DEMAND_OF_REQUEST);
    node_wake(connection->front->node);
    redis_end_delay(connection);
}

/* Only a string tells its size in advance, so each attempt gets half as much again. */
bool large_room_retries(struct client_connection *connection, const struct resp_writer *writer)
{
    static const struct redis_wait wait = {
        .is_over = can_expand, .end = end_expanding, .is_uploading = true};
    struct redis_connection *redis = redis_of(connection);
    const struct memory_account *memory = connection->front->memory;
    const struct reply_form *form = &redis->request.form;
    if ((form->row->flags & ROW_MAY_BE_LARGE) == 0 || (form->flags & FORM_EXCEEDS_LIMIT) == 0 ||
        !view_memory(connection->front->node).can_evict) {
        return false;
    }
    const uint64_t most = expanded_max(memory->request_limit, attainable_room(memory));
    const uint64_t needed = larger((uint64_t)form->number, redis->expanded_size);
    if (form->number == 0 || needed > most || redis->expanded_size >= most) {
        return false;
    }
    buf_clear(writer->out);
    request_job_drop(connection);
    if (pipeline_batch_is_empty(&redis->batch)) {
        redis->expanded_size = (uint32_t)least(needed + needed / 2, most);
        redis_wait(connection, &wait, front_now_ms(connection->front) + WAIT_MS_MAX);
    }
    return true;
}

/* ---- limits ---- */

/* A transaction with large values stays in the log: on a fork, those would need more copies. */
bool large_room_needs_fork(const struct front *front, const struct pipeline_batch *transaction)
{
    const unsigned traits =
        TRAIT_WRITES | TRAIT_ON_FORK | TRAIT_NO_FORK | TRAIT_UPLOADS | TRAIT_RELAYED;
    const struct kv *kv = view_keys(front->node);
    const size_t size = pipeline_batch_commands_size(transaction);
    const uint64_t room =
        larger(memory_request_room(front->memory) / 2, 2 * size + CLIENT_MEMORY_MIN);
    if (kv_memory(kv) <= room || front->redis->scripting == NULL ||
        (transaction->traits & traits) != TRAIT_WRITES || transaction->command_count < 2) {
        return false;
    }
    const struct slice commands = slice_of(transaction->commands.data + BATCH_HEADER_MAX, size);
    return transaction_copies(kv_map(kv), commands) > room;
}

const char *large_room_error_code(size_t size_max)
{
    return size_max < LARGE_COMMANDS_SIZE_MAX ? "OOM" : "ERR";
}

void large_room_put_error(const struct resp_writer *writer)
{
    resp_error(writer, "OOM command not allowed when used memory > 'maxmemory'. This server has no "
                       "memory left for the request or transaction: split it, or add memory");
}
