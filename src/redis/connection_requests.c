/*
 * Decodes received bytes into requests, and puts a record of each into the pipeline batch:
 *
 *     bytes ─► redis->request ─► hooks: before ─► executed, or translated ─► hooks: taken
 */
#include "redis/connection.h"

#include "server/connections/front.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include "redis/blocking_batch.h"
#include "redis/execute.h"
#include "redis/large_requests/large.h"
#include "redis/pubsub/large_publish.h"
#include "redis/request_job.h"
#include "redis/state/message_limit.h"
#include "server/route.h"
#include "store/users/key_rules.h"

enum { STRANGER_BATCH_BYTES_MAX = 4096 }; /* in a batch of a client that must log in */

/* ---- requests for the store ---- */

static uint8_t traits_of(const struct command_row *row, struct slice commands)
{
    const uint32_t changes = ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS;
    const uint32_t no_fork = changes | ROW_SHOWS_REVISION | ROW_HAS_CURSOR | ROW_HAS_LIBRARY;
    unsigned traits = ((row->flags & no_fork) != 0 ? TRAIT_NO_FORK : 0) |
                      ((row->flags & changes) != 0 ? TRAIT_APPLIED_HERE : 0);
    /* A request that may write can become commands that do not. */
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct slice one; command_next_encoded(&iterator, &one);) {
        traits |= operation_is_write(one.data[0]) ? TRAIT_WRITES : 0;
    }
    return (uint8_t)traits;
}

static inline struct translation_context context_of(struct front *front,
                                                    const struct redis_request *record)
{
    const uint64_t flags = record->form.row->flags;
    const uint64_t time_ms = (flags & ROW_USES_TIME) != 0 ? view_time_ms(front->node) : 0;
    const struct kv *keys = view_keys(front->node);
    return (struct translation_context){
        .random = (flags & ROW_USES_RANDOM) != 0 ? prng_next(&front->chance) : time_ms,
        .now_ms = kv_time_ms(keys),
        .level = view_level(front->node),
        .database = record->database,
        .map = (flags & ROW_HAS_CURSOR) != 0 ? kv_map(keys) : NULL,
        .size_max = (flags & ROW_MAY_BE_LARGE) != 0 ? large_room_expanded_max(front->memory) : 0,
    };
}

struct translation_context redis_translation_context(struct client_connection *connection)
{
    return context_of(connection->front, &redis_of(connection)->request);
}

/* Appends the commands of a request, and its notes to the writer. False: that has an error. */
static bool translate(struct redis_connection *redis, const struct resp_request *request,
                      const struct resp_writer *writer, struct pipeline_batch *batch)
{
    struct client_connection *connection = redis->connection;
    struct front *front = connection->front;
    struct redis_request *record = &redis->request;
    struct buf *commands = &batch->commands;
    const struct command_row *row = record->form.row;
    if (redis_runs_script(row)) {
        return front->redis->scripting->translate(connection, request, writer, commands);
    }
    struct resp_request prepared = *request;
    if ((connection->limits != NULL &&
         !accounts_check_sort(&front->users->accounts, connection->account, row, request,
                              writer)) ||
        ((row->flags & ROW_HAS_RULES) != 0 && !acl_prepare(connection, &prepared, writer)) ||
        ((row->flags & ROW_HAS_LIBRARY) != 0 &&
         !front->redis->scripting->prepare(connection, &prepared, writer))) {
        return false;
    }
    struct translation_context context = context_of(front, record);
    if (redis->uploads != NULL) {
        context.references = large_value_refer(redis->uploads, &prepared);
    }
    const size_t before = commands->size;
    if (redis->job != NULL && (row->flags & ROW_HAS_LIBRARY) == 0
            ? !request_job_take_translation(redis->job, batch, writer, &record->form)
            : !redis_translate(row, &prepared, &context, writer, commands, writer->out,
                               &record->form)) {
        return false;
    }
    record->form.row = row;
    if (connection->limits != NULL && (row->traits & USES_USER) != 0) {
        const struct accounts *accounts = &front->users->accounts;
        key_rules_attach(accounts, connection->account, commands, before);
        /* login_redis.c compares this if the user changes meanwhile. */
        record->form.number = key_rules_digest(accounts, connection->account, row, request);
    }
    record->kind = REPLY_STORE;
    record->traits = traits_of(row, slice_of(commands->data + before, commands->size - before));
    record->traits |= context.references.size > 0 ? TRAIT_UPLOADS : 0;
    return true;
}

/* The shard that gets the request translates it. Scripts are cached where the client is. */
__attribute__((noinline)) static bool take_untranslated(struct client_connection *connection,
                                                        const struct resp_request *request,
                                                        const struct resp_writer *writer)
{
    struct redis_request *record = &redis_of(connection)->request;
    const struct command_row *row = record->form.row;
    if (redis_runs_script(row) &&
        !connection->front->redis->scripting->check(connection, request, writer)) {
        return false;
    }
    record->kind = REPLY_STORE;
    record->traits = TRAIT_RELAYED | (redis_may_write(row) ? TRAIT_WRITES : 0);
    record->form.count = 1;
    return true;
}

/* Undoes redis_translate_into. */
static void untranslate(struct redis_connection *redis, struct pipeline_batch *batch,
                        const struct resp_writer *writer)
{
    struct redis_request *record = &redis->request;
    batch->commands.size -= record->commands_size;
    buf_clear(writer->out);
    *record = (struct redis_request){.form.row = record->form.row, .database = record->database};
}

bool redis_translate_into(struct client_connection *connection, struct pipeline_batch *batch,
                          const struct resp_request *request, const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct redis_request *record = &redis->request;
    struct buf *commands = pipeline_batch_out(batch);
    if (record->is_relayed) {
        return take_untranslated(connection, request, writer);
    }
    const size_t before = commands->size;
    const struct raw_request words = redis_words(record->form.row, request);
    subject_set_words(&words);
    const bool is_valid = translate(redis, request, writer, batch);
    subject_set_words(NULL);
    if (!is_valid) {
        record->form.count = 0;
        return false;
    }
    record->commands_size = (uint32_t)(commands->size - before);
    if (record->commands_size <= LARGE_COMMANDS_SIZE_MAX) {
        return true;
    }
    untranslate(redis, batch, writer);
    record->form.flags = FORM_EXCEEDS_LIMIT;
    return WITH_ERROR(false, writer,
                      "ERR the request is too large: the limit is %d bytes of keys and values",
                      LARGE_COMMANDS_SIZE_MAX);
}

static inline bool has_room(const struct redis_connection *redis, size_t commands_size)
{
    const struct pipeline_batch *batch = &redis->batch;
    const struct redis_request *record = &redis->request;
    return batch->command_count == 0 ||
           (batch->command_count + record->form.count <= PIPELINE_BATCH_COMMANDS_MAX &&
            commands_size + batch->texts.size <= PIPELINE_BATCH_BYTES_MAX &&
            (record->traits & TRAIT_OVERTAKES) == 0 &&
            ((batch->traits | record->traits) & TRAIT_UPLOADS) == 0 &&
            (((batch->traits | record->traits) & TRAITS_OF_FORK) == 0 ||
             (batch->command_count + record->form.count <= PIPELINE_BATCH_FORK_COMMANDS_MAX &&
              redis->connection->front->redis->scripting != NULL &&
              ((batch->traits | record->traits) & TRAIT_NO_FORK) == 0 &&
              !large_replies_expected(redis))));
}

bool redis_batch_has_room(const struct redis_connection *redis, size_t commands_size)
{
    return has_room(redis, commands_size);
}

static bool is_flush(const struct command_row *row)
{
    return strcmp(row->name, "flushall") == 0 || strcmp(row->name, "flushdb") == 0;
}

static enum redis_taken take_for_store(struct client_connection *connection,
                                       const struct resp_request *request,
                                       const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct pipeline_batch *batch = &redis->batch;
    const struct command_row *row = redis->request.form.row;
    if (redis_may_write(row) && redis_redirect_write(connection, row, request, writer)) {
        return REDIS_REJECTED;
    }
    /* Commands like KEYS scan the whole map, so no other request should share their batch. A
     * search must not be logged with the writes around it. */
    const bool is_alone =
        (row->flags & (ROW_SCANS_KEYS | ROW_HAS_LIBRARY)) != 0 || (row->traits & READS_INDEX) != 0;
    if ((is_alone && !pipeline_batch_is_empty(batch)) || request_job_delays(redis, request)) {
        return REDIS_NEXT_BATCH;
    }
    if (!redis_translate_into(connection, batch, request, writer)) {
        return large_room_retries(connection, writer) ? REDIS_NEXT_BATCH : REDIS_TAKEN;
    }
    const bool blocks = redis_request_blocks(&redis->request);
    if (!has_room(redis, pipeline_batch_commands_size(batch)) ||
        (blocks && !batch->is_blocking && !pipeline_batch_is_empty(batch))) {
        untranslate(redis, batch, writer);
        return REDIS_NEXT_BATCH;
    }
    batch->is_blocking = blocks;
    if (is_alone && is_flush(row)) {
        redis->request.traits |= TRAIT_ALL_KEYS | TRAIT_APPLIED_HERE;
    }
    /* The next requests are subject to the new rules and settings. */
    batch->is_complete = is_alone || (redis->request.traits & TRAIT_APPLIED_HERE) != 0;
    return REDIS_TAKEN;
}

/* ---- all requests ---- */

/* A web page can make a browser send an HTTP request to this port, with commands in the body. One
 * of these words begins a line before the body, and ends the connection. */
static bool is_http(struct slice argument)
{
    return slice_is_word(argument, "post") || slice_is_word(argument, "host:");
}

static bool runs_administrative(const struct redis_connection *redis, const struct command_row *row)
{
    return redis->mode == REDIS_MODE_MULTI
               ? redis_id(row) == REDIS_EXEC && redis->transaction.admin_count > 0
               : redis_is_administrative(row);
}

/* Whether the request has to wait for those before it, for a turn that has time for it, or for this
 * server's keys while a command that takes long is changing them. */
static bool must_wait(struct client_connection *connection, const struct command_row *row)
{
    if (connection->front->redis->local_bytes > LOCAL_BYTES_PER_TURN &&
        runs_administrative(redis_of(connection), row)) {
        redis_mark_ready(connection);
        node_wake(connection->front->node);
        return true;
    }
    if ((row->flags & ROW_HAS_CURSOR) != 0 && kv_is_suspended(view_keys(connection->front->node))) {
        redis_mark_ready(connection); /* for the next turn */
        return true;
    }
    return (row->flags & ROW_BEGINS_BATCH) != 0 &&
           !pipeline_batch_is_empty(&redis_of(connection)->batch);
}

bool redis_is_administrative(const struct command_row *row)
{
    if (redis_needs_store(row) || (row->flags & (ROW_FAST | ROW_PUBSUB)) != 0) {
        return false;
    }
    return (row->flags & ROW_ADMIN) != 0 ||
           (strcmp(row->group, "connection") != 0 && strcmp(row->group, "scripting") != 0);
}

static bool may_be_large(const struct command_row *row)
{
    return !redis_is_administrative(row) && (row->flags & ROW_HAS_RULES) == 0;
}

/* Returns a sentence if the request has crashed a server while it was translated or executed here,
 * or while its reply was rendered, for which only its text is left. Otherwise returns NULL. */
static const char *quarantine_refusal(struct client_connection *connection,
                                      const struct resp_request *request)
{
    if (!view_has_suspects(connection->front->node)) {
        return NULL;
    }
    const struct redis_connection *redis = redis_of(connection);
    const struct raw_request arguments = redis_words(redis->request.form.row, request);
    const struct raw_request text = {.at = &redis->request_text, .count = 1};
    const char *refusal = view_refusal(connection->front->node, &arguments);
    return refusal != NULL ? refusal : view_refusal(connection->front->node, &text);
}

static struct handler_call call_of(struct client_connection *connection,
                                   const struct resp_request *request,
                                   const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    return (struct handler_call){connection, redis, connection->front, redis->request.form.row,
                                 request,    writer};
}

/* Checks a request, and executes or translates it. */
static enum redis_taken handle(struct client_connection *connection,
                               const struct redis_hooks *const *hooks, struct resp_request request,
                               const struct resp_writer *writer)
{
    const struct reply_form *form = &redis_of(connection)->request.form;
    if (!redis_check(redis_index_of(connection->front), form->row, &request, writer)) {
        return REDIS_REJECTED;
    }
    CHECK(form->row != NULL); /* redis_check rejects unknown commands. */
    if (redis_publishes(form->row)) {
        if (!large_publish_check(connection, &request, writer)) {
            return REDIS_REJECTED;
        }
    } else if (redis_of(connection)->request_text.size > RESP_REQUEST_SIZE_MAX &&
               !may_be_large(form->row)) {
        return WITH_ERROR(
            REDIS_REJECTED, writer,
            "ERR the request is larger than %d bytes, which is the limit for administrative "
            "commands",
            RESP_REQUEST_SIZE_MAX);
    }
    const char *refusal = quarantine_refusal(connection, &request);
    if (refusal != NULL) {
        redis_error_of(KV_ERR_REFUSED, refusal, writer);
        return REDIS_REJECTED;
    }
    if (must_wait(connection, form->row)) {
        return REDIS_NEXT_BATCH;
    }
    for (; *hooks != NULL; hooks++) {
        if ((*hooks)->before == NULL) {
            continue;
        }
        struct handler_call call = call_of(connection, &request, writer);
        const enum redis_taken taken = (*hooks)->before(&call);
        request = *call.request;
        if (taken != REDIS_NOT_HANDLED) {
            return taken;
        }
    }
    if (redis_needs_store(form->row)) {
        return take_for_store(connection, &request, writer);
    }
    if (request_job_delays(redis_of(connection), &request)) {
        return REDIS_NEXT_BATCH;
    }
    redis_execute(connection, form->row, &request, writer);
    return REDIS_TAKEN;
}

/* Begins the record of a request. */
static void begin_request(struct redis_connection *redis, const struct command_row *row,
                          struct slice text)
{
    if (row != redis->request.form.row) {
        redis->row_before = redis->request.form.row;
    }
    redis->request = (struct redis_request){.form.row = row, .database = redis_database(redis)};
    redis->request_text = text;
}

/* Puts the record into the batch, with what the writer has. */
static void end_request(struct client_connection *connection,
                        const struct redis_hooks *const *hooks, const struct resp_request *request,
                        const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct redis_request *record = &redis->request;
    record->version = (uint8_t)redis->version;
    record->is_silent = redis->reply_off || redis->reply_skip > 0;
    for (; *hooks != NULL; hooks++) {
        if ((*hooks)->taken != NULL) {
            const struct handler_call call = call_of(connection, request, writer);
            (*hooks)->taken(&call);
        }
    }
    pipeline_batch_add(&redis->batch, record, redis->request_text, buf_slice(writer->out));
    if (record->kind == REPLY_EXEC) {
        pipeline_batch_move(&redis->batch, &redis->transaction.queued);
    }
    if (writer->out->size > 0) {
        redis_clear_buffer(writer->out);
    }
    connection->front->redis->request_count++;
    redis->request_count++;
    redis->reply_skip -= redis->reply_skip > 0;
}

/* The hook sets that want a connection's store requests, terminated by NULL. */
struct watchers {
    bool are_known;
    const struct redis_hooks *all[HOOK_SETS_MAX + 1];
};

/* Returns the hook sets that are asked about a request. */
static const struct redis_hooks *const *hooks_for(const struct redis_connection *redis,
                                                  struct watchers *watchers)
{
    const struct command_row *row = redis->request.form.row;
    if (row == NULL || !redis_needs_store(row)) {
        watchers->are_known = false;
        return redis->connection->front->redis->hook_sets;
    }
    if (!watchers->are_known) {
        size_t count = 0;
        EACH_HOOK (redis->connection->front, set, watches) {
            if ((*set)->watches(redis)) {
                watchers->all[count++] = *set;
            }
        }
        watchers->all[count] = NULL;
        watchers->are_known = true;
    }
    return watchers->all;
}

/* Returns false if the request must be taken again for the next batch. */
static bool take_request(struct client_connection *connection, const struct resp_request *request,
                         struct slice text, struct watchers *watchers)
{
    struct redis_connection *redis = redis_of(connection);
    struct redis_server *server = connection->front->redis;
    const struct resp_writer writer = {.out = &server->text,
                                       .version = redis->version,
                                       .is_redis_8 = view_is_redis_8(connection->front->node)};
    const struct command_row *row = redis->request.form.row;
    if (row == NULL || !redis_names(row, request->arguments[0])) {
        row = redis_find(redis_index_of(connection->front), request);
    }
    if (row == NULL && is_http(request->arguments[0])) {
        redis->is_ending = true;
        return true;
    }
    begin_request(redis, row, text);
    const struct redis_hooks *const *hooks = hooks_for(redis, watchers);
    const enum redis_taken taken = handle(connection, hooks, *request, &writer);
    if (taken == REDIS_NEXT_BATCH) {
        return false;
    }
    redis->request.is_rejected = taken == REDIS_REJECTED;
    redis->expanded_size = 0;
    end_request(connection, hooks, request, &writer);
    return true;
}

/* Answers a request that is too large, or bytes that are no request. After the latter, the
 * following bytes cannot be decoded either, so the connection ends. */
static void refuse_request(struct client_connection *connection, const struct resp_request *request,
                           int err)
{
    struct redis_connection *redis = redis_of(connection);
    const struct resp_writer writer = {.out = &connection->front->redis->text, .version = 2};
    const bool is_too_large = err == KV_ERR_VALUE_TOO_LARGE;
    const char *code = large_room_error_code(redis->decoder.size_max);
    begin_request(redis,
                  is_too_large ? redis_find(redis_index_of(connection->front), request) : NULL,
                  slice_of(NULL, 0));
    if (is_too_large && redis->lacks_room) {
        large_room_put_error(&writer);
    } else if (is_too_large && request->count == 0) {
        resp_error(&writer,
                   "%s the request is larger than %zu bytes or %zu arguments, the limit for this "
                   "server's free memory: split it",
                   code, redis->decoder.size_max, redis->decoder.count_max);
    } else if (is_too_large) {
        resp_error(&writer,
                   "%s the request is larger than %zu bytes, the limit for this server's free "
                   "memory: split it",
                   code, redis->decoder.size_max);
    } else {
        resp_error(&writer, "ERR %s", redis->decoder.error);
        redis->is_ending = true;
    }
    redis->lacks_room = false;
    redis->request.is_rejected = true;
    end_request(connection, connection->front->redis->hook_sets, &(struct resp_request){0},
                &writer);
}

static bool is_batch_complete(const struct redis_connection *redis, struct slice rest)
{
    const struct pipeline_batch *batch = &redis->batch;
    const size_t bytes_max =
        redis->connection->must_log_in ? STRANGER_BATCH_BYTES_MAX : PIPELINE_BATCH_BYTES_MAX;
    return batch->is_complete || batch->commands.size >= PIPELINE_BATCH_BYTES_MAX ||
           batch->bytes.size >= bytes_max || redis->is_ending || redis->wait != NULL ||
           (batch->is_blocking && !blocking_batch_takes(redis, rest));
}

size_t redis_fill_batch(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    struct watchers watchers;
    size_t used = 0;
    watchers.are_known = false;
    redis->active_us = io_now_us(connection->front->io);
    timeline_begin(&redis->timeline, redis->active_us);
    /* A job's result uses memory, so new limits could reject the request that it has prepared. */
    if (redis->job == NULL) {
        large_room_set_limits(connection->front, &redis->decoder);
    }
    redis->decoder.bulk_max = connection->front->redis->kept.bulk_max;
    redis->decoder.usual_max = redis->part_size != 0 ? redis->part_size : VALUE_SIZE_MAX;
    if ((redis->decoder.expected > 0 || redis->mode == REDIS_MODE_MULTI) &&
        large_room_waits(connection, bytes)) {
        return 0;
    }
    int err = 0;
    while (used < bytes.size) {
        const struct slice rest = slice_after(bytes, used);
        if (is_batch_complete(redis, rest)) {
            break;
        }
        struct resp_request request;
        size_t size = 0;
        redis->decoder.is_stranger = connection->must_log_in;
        err = resp_decode(&redis->decoder, rest, &request, &size);
        if (err == 0 && request.count > 0 &&
            !take_request(connection, &request, slice_of(rest.data, size), &watchers)) {
            break;
        }
        used += size;
        /* The requests before a large argument get their replies first. */
        if (err == KV_ERR_INCOMPLETE ||
            (err == RESP_LARGE_ARGUMENT && !pipeline_batch_is_empty(&redis->batch))) {
            break;
        }
        if (err == RESP_LARGE_ARGUMENT &&
            (connection->front->shards->has_direct_port || route_forwards(connection)) &&
            connection->front->redis->relaying->needs_whole(connection, &request)) {
            redis->decoder.keeps_large = true;
            if (large_room_waits(connection, rest)) {
                break;
            }
        } else if (err == RESP_LARGE_ARGUMENT && large_publish_is_next(connection, &request)) {
            used += large_publish_begin(connection, &request, rest);
        } else if (err == RESP_LARGE_ARGUMENT) {
            used += large_value_begin(connection, &request, rest);
            if (redis->decoder.keeps_large && large_room_waits(connection, rest)) {
                break;
            }
        } else if (err != 0) {
            refuse_request(connection, &request, err);
        }
    }
    if (used > 0 && (used == bytes.size || err == KV_ERR_INCOMPLETE) &&
        !is_batch_complete(redis, slice_after(bytes, used))) {
        redis_gather(connection, bytes.size - used);
    }
    return used;
}
