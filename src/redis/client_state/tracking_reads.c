/* Adds the keys that a CLIENT TRACKING client has read to the table. tracking.h explains the
 * timing. */
#include "redis/client_state/tracking.h"

#include "redis/execute.h"
#include "server/connections/front.h"
#include "server/route.h"

enum { ANY_REVISION = 1 /* A copy may lack the writes of any entry. */ };

/* ---- requests ---- */

/* An EXEC has a batch of its own, so that its invalidations can come right after its reply. */
static bool is_exec_of_reader(const struct redis_connection *redis)
{
    const struct command_row *row = redis->request.form.row;
    return redis->tracking != NULL && !redis->tracking->is_broadcast && row != NULL &&
           redis_id(row) == REDIS_EXEC;
}

enum redis_taken tracking_before(struct handler_call *call)
{
    const struct tracking_client *client = call->redis->tracking;
    struct redis_request *record = &call->redis->request;
    if (is_exec_of_reader(call->redis) && call->redis->batch.command_count > 0) {
        return REDIS_NEXT_BATCH;
    }
    record->is_tracked =
        client != NULL && !client->is_broadcast &&
        (call->connection->is_guest ? !client->ignores_reads
                                    : client->is_opt_in == client->has_chosen) &&
        ((record->form.row->flags & ROW_READS) != 0 || redis_runs_script(record->form.row));
    return REDIS_NOT_HANDLED;
}

/* CLIENT CACHING concerns only the next request, or the next transaction. */
void tracking_taken(const struct handler_call *call)
{
    struct tracking_client *client = call->redis->tracking;
    if (client == NULL) {
        return;
    }
    call->redis->batch.is_complete =
        call->redis->batch.is_complete || is_exec_of_reader(call->redis);
    const bool is_of_client = call->row != NULL && strncmp(call->row->name, "client|", 7) == 0;
    if (is_of_client && call->redis->request.is_uncounted &&
        redis_id(call->row) == REDIS_CLIENT_CACHING) {
        client->has_chosen = client->has_chosen ||
                             (client->is_opt_in && argument_is(call->request, 2, "yes")) ||
                             (client->is_opt_out && argument_is(call->request, 2, "no"));
    } else if (call->redis->mode != REDIS_MODE_MULTI && !is_of_client) {
        client->has_chosen = false;
    }
}

/* ---- replies ---- */

static bool has_copy(const struct redis_request *request)
{
    return request->is_tracked && request->form.count > 0 && !request->is_uncounted;
}

/* EXEC does not count: its requests have records of their own. */
static bool may_write(const struct redis_request *request)
{
    return (request->traits & (TRAIT_WRITES | TRAIT_ON_FORK)) != 0 && request->kind != REPLY_EXEC &&
           (request->form.row->flags & ROW_READS) == 0;
}

/* Returns the revision of a batch that has written, or 0. */
static uint64_t revision_of(const struct redis_answered *answered)
{
    const bool is_logged = answered->reply != NULL && answered->reply->status == 0 &&
                           redis_sent_write(redis_of(answered->connection));
    return is_logged ? answered->reply->revision : 0;
}

/* Whether the only commands of the batch are those of a transaction. */
static bool is_transaction(const struct redis_answered *answered)
{
    size_t first = 0;
    while (first + 1 < answered->count && answered->requests[first].form.count == 0) {
        first++;
    }
    const struct redis_request *exec = &answered->requests[first];
    return exec->kind == REPLY_EXEC && first + 1 + exec->queued_count == answered->count;
}

/* If the client reads after a write, the invalidation of that write must not remove the new copy
 * from the table. In a pipeline it is sent before the replies; after an EXEC, as in Redis. */
void tracking_before_replies(const struct redis_answered *answered)
{
    struct front *front = answered->connection->front;
    struct tracking *tracking = tracking_of(front);
    tracking->is_told_early = false;
    if (tracking->reports.size > 0) {
        redis_clear_buffer(&tracking->reports);
    }
    if (redis_of(answered->connection)->tracking == NULL || tracking->untold.size == 0 ||
        revision_of(answered) != kv_reported_revision(view_keys(front->node))) {
        return;
    }
    bool has_written = false;
    for (size_t i = 0; i < answered->count && !tracking->is_told_early; i++) {
        tracking->is_told_early = has_written && has_copy(&answered->requests[i]);
        has_written = has_written || may_write(&answered->requests[i]);
    }
    if (tracking->is_told_early && !is_transaction(answered)) {
        tracking_written(front, revision_of(answered), &answered->connection->caller);
    }
}

struct slice tracking_take_reads(const struct redis_answered *answered,
                                 const struct redis_request *request, struct slice reply)
{
    static const uint8_t unsure[1 + sizeof(uint32_t)] = {WRITTEN_ALL};
    if (!request->is_tracked) {
        return reply;
    }
    struct front *front = answered->connection->front;
    const struct slice keys = front->redis->scripting->take_reads(&reply);
    if (keys.data != NULL || (reply.size > 0 && reply.data[0] != '-')) {
        struct buf *reports = &tracking_of(front)->reports;
        buf_put_u32(reports, (uint32_t)(request - answered->requests) + 1);
        buf_put_sized(reports, keys.data != NULL ? keys : slice_of(unsure, sizeof unsure));
    }
    return reply;
}

/* The copies that a batch has made. Both are records of a database u8 and a sized key. */
struct copies {
    struct buf complete; /* They have all writes of the batch. */
    struct buf doubtful; /* A later request may have changed them. */
    bool is_lost;        /* One of them cannot be tracked. */
};

/* The writes of a batch, each with the number of its request, from 1. */
struct writes {
    struct tracked_keys keys; /* with these numbers in place of clients */
    size_t last_unnamed;      /* the last request that may write keys that it does not name */
    size_t last;              /* the last request that may write */
};

static bool is_written_behind(const struct writes *writes, struct slice key, size_t number)
{
    const struct tracked_key *found = tracked_keys_find(&writes->keys, key);
    return writes->last_unnamed >= number ||
           (found != NULL && found->clients[found->client_count - 1] > number);
}

static void note_copy(const struct writes *writes, size_t number, uint8_t database,
                      struct slice key, struct copies *copies)
{
    const bool is_doubtful =
        database == WRITTEN_ALL ? writes->last >= number : is_written_behind(writes, key, number);
    struct buf *out = is_doubtful ? &copies->doubtful : &copies->complete;
    buf_put_u8(out, database);
    buf_put_sized(out, key);
}

/* Libraries cache a search only if the application asks for it. Without OPTIN, each search would
 * flush a cache that does not contain it. */
static bool is_unsure(const struct redis_answered *answered, const struct command_row *row,
                      const struct resp_request *arguments)
{
    return reads_unnamed_keys(row, arguments) &&
           ((row->traits & READS_INDEX) == 0 ||
            redis_of(answered->connection)->tracking->is_opt_in);
}

/* Notes the keys that a request writes; or with `copies`, those that it reads. */
static void note_keys(const struct redis_answered *answered, size_t number, struct writes *writes,
                      struct copies *copies, struct resp_decoder *decoder)
{
    const struct redis_request *request = &answered->requests[number - 1];
    const struct resp_request arguments =
        pipeline_batch_arguments(&redis_of(answered->connection)->batch, request, decoder);
    const struct command_row *row =
        redis_find(redis_index_of(answered->connection->front), &arguments);
    const struct key_places places = redis_key_places(row, &arguments);
    const size_t count = key_places_count(&places);
    if (copies == NULL &&
        (count == 0 || request->kind == REPLY_SCRIPT || (row->flags & ROW_STORES) != 0)) {
        writes->last_unnamed = number;
    }
    for (size_t i = 0; i < count; i++) {
        const struct slice key = arguments.arguments[key_places_at(&places, i)];
        if (copies == NULL) {
            tracked_keys_add(&writes->keys, key, number);
        } else {
            note_copy(writes, number, request->database, key, copies);
        }
    }
    if (copies == NULL) {
        writes->last = number;
    } else if (is_unsure(answered, row, &arguments)) {
        note_copy(writes, number, WRITTEN_ALL, slice_of(NULL, 0), copies);
        /* This server does not see the writes to other shards. */
        copies->is_lost |=
            (row->traits & READS_INDEX) != 0 && answered->connection->front->shards->is_sharded;
    }
}

static struct copies find_copies(const struct redis_answered *answered)
{
    struct resp_decoder decoder = {0};
    struct copies copies = {0};
    struct writes writes = {0};
    bool has_read = false; /* Writes before the first copy do not matter. */
    tracked_keys_init(&writes.keys);
    for (size_t i = 0; i < answered->count; i++) {
        has_read = has_read || has_copy(&answered->requests[i]);
        if (has_read && may_write(&answered->requests[i])) {
            note_keys(answered, i + 1, &writes, NULL, &decoder);
        }
    }
    for (size_t i = 0; i < answered->count; i++) {
        if (has_copy(&answered->requests[i])) {
            note_keys(answered, i + 1, &writes, &copies, &decoder);
        }
    }
    struct reader reports =
        reader_of(buf_slice(&tracking_of(answered->connection->front)->reports));
    while (reports.left > 0) {
        const size_t number = reader_u32(&reports);
        for (struct reader keys = reader_of(reader_sized(&reports));
             keys.left > 0 && !keys.failed;) {
            const uint8_t database = reader_u8(&keys);
            const struct slice key = reader_sized(&keys);
            note_copy(&writes, number, database, key, &copies);
        }
    }
    tracked_keys_done(&writes.keys);
    resp_decoder_done(&decoder);
    return copies;
}

/* Puts copies into the table. `lacks`: the first entry that may have changed them, if this server
 * has told of its writes already; else 0. */
static void add_copies(const struct redis_connection *redis, const struct buf *keys, uint64_t lacks)
{
    struct front *front = redis->connection->front;
    struct tracking *tracking = tracking_of(front);
    for (struct reader reader = reader_of(buf_slice(keys)); reader.left > 0;) {
        const uint8_t database = reader_u8(&reader);
        const struct slice key = reader_sized(&reader);
        if (lacks == 0 && database == WRITTEN_ALL) {
            list_move_node(&tracking->unsure, &redis->tracking->unsure);
            continue;
        }
        if (lacks == 0) {
            tracked_keys_add(&tracking->keys, key, redis->connection->id);
            continue;
        }
        buf_put_u64(&tracking->unchecked, redis->connection->id);
        buf_put_u64(&tracking->unchecked, lacks);
        buf_put_u8(&tracking->unchecked, database);
        buf_put_sized(&tracking->unchecked, key);
        node_wake(front->node);
    }
}

void tracking_after_replies(const struct redis_answered *answered)
{
    const struct redis_connection *redis = redis_of(answered->connection);
    if (redis->tracking == NULL) {
        return;
    }
    struct front *front = answered->connection->front;
    const struct tracking *tracking = tracking_of(front);
    const uint64_t applied = kv_reported_revision(view_keys(front->node));
    const uint64_t revision = revision_of(answered);
    const bool is_script = (redis->sent.command.traits & TRAITS_OF_FORK) != 0;
    if (revision > applied && (!is_script || answered->reply->count > 0) &&
        !redis->tracking->is_no_loop) {
        /* This server lags behind, so it cannot tell what the client has just changed. */
        tracking_tell(redis->tracking, slice_of(NULL, 0));
    }
    if (tracking->is_told_early && is_transaction(answered)) {
        tracking_written(front, revision, &answered->connection->caller);
    }
    if (redis->tracking->is_broadcast) {
        return;
    }
    struct copies copies = find_copies(answered);
    if (copies.is_lost) {
        tracking_tell(redis->tracking, slice_of(NULL, 0));
    }
    if (tracking->is_told_early) {
        add_copies(redis, &copies.doubtful, 0);
        if (copies.doubtful.size > 0) {
            tracking_tell_readers(front, &answered->connection->caller);
        }
        add_copies(redis, &copies.complete, 0);
    } else if (revision == 0) {
        const bool is_read_here = answered->reply != NULL && answered->request != NULL &&
                                  !redis_sent_write(redis) && !answered->request->is_forwarded;
        add_copies(redis, &copies.doubtful, is_read_here ? 0 : ANY_REVISION);
        add_copies(redis, &copies.complete, is_read_here ? 0 : ANY_REVISION);
    } else {
        const bool is_told = revision < applied || revision == tracking->told_revision;
        add_copies(redis, &copies.doubtful, is_told ? revision : 0);
        add_copies(redis, &copies.complete, revision < applied ? revision + 1 : 0);
    }
    buf_done(&copies.complete);
    buf_done(&copies.doubtful);
}

/* Whether the key exists, and was last written before this revision. */
static bool is_older(struct front *front, uint8_t database, struct slice key, uint64_t revision)
{
    const struct command command = command_read_key(database, key, false);
    struct reply reply;
    view_query(front->node, &command, &reply);
    return reply.status == 0 && reply.revision < revision;
}

void tracking_check_reads(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    const bool can_look = view_map(front->node) != NULL;
    for (struct reader reader = reader_of(buf_slice(&tracking->unchecked)); reader.left > 0;) {
        const uint64_t id = reader_u64(&reader);
        const uint64_t revision = reader_u64(&reader);
        const uint8_t database = reader_u8(&reader);
        const struct slice key = reader_sized(&reader);
        struct tracking_client *client = tracking_find_reader(front, id);
        if (client != NULL && database == WRITTEN_ALL) {
            tracking_tell(client, slice_of(NULL, 0));
        } else if (client != NULL && can_look && is_older(front, database, key, revision)) {
            tracked_keys_add(&tracking->keys, key, id);
        } else if (client != NULL) {
            tracking_tell_key(client, key);
        }
    }
    redis_clear_buffer(&tracking->unchecked);
}
