/*
 * Redis's "scripting" commands, on the server that the client is connected to. EVAL and its
 * variants become script requests, which the leader runs (scripts/runner/script_runner.c).
 * SCRIPT manages this server's cache.
 */
#include "scripts/front.h"

#include "redis/request_job.h"
#include "redis/state/message_limit.h"
#include "scripts/state/functions.h"
#include "scripts/state/script.h"
#include "store/commands/call.h"

static bool is_fcall(const struct command_row *row)
{
    return redis_id(row) == REDIS_FCALL || redis_id(row) == REDIS_FCALL_RO;
}

/* Checks that the script compiles. If not, appends an error and returns false. */
static bool compiles(struct redis_connection *redis, struct slice text,
                     const struct resp_writer *writer)
{
    if (redis->job != NULL) {
        return request_job_succeeded(redis->job, writer);
    }
    struct lua_interpreter *compiler = &script_front_of(redis->connection->front)->compiler;
    compiler->has_met_limit = false;
    const bool is_valid = script_check(compiler, text, writer);
    redis->request.form.flags |= compiler->has_met_limit ? FORM_EXCEEDS_LIMIT : 0;
    return is_valid;
}

/* Adds a script to the cache if it compiles. */
static bool cache_script(struct client_connection *connection, struct slice text,
                         char ret_digest[SCRIPT_DIGEST_SIZE + 1], const struct resp_writer *writer)
{
    struct front *front = connection->front;
    struct script_cache *cache = &script_front_of(front)->cache;
    if (!script_cache_has(cache, text, ret_digest)) {
        /* Within EXEC, the script was already compiled when SCRIPT LOAD was queued. */
        if (!redis_of(connection)->is_executing_local &&
            !compiles(redis_of(connection), text, writer)) {
            return false;
        }
        script_cache_add(cache, text, ret_digest,
                         memory_share(front->memory, SCRIPT_CACHE_SIZE_MAX));
    }
    return true;
}

/* ---- EVAL, EVALSHA, FCALL ---- */

struct source {
    struct slice text;                   /* of a function: its name */
    char digest[SCRIPT_DIGEST_SIZE + 1]; /* empty if the text is not cached */
};

/* Finds the script that the first argument stands for, or appends an error. */
static bool find_source(struct client_connection *connection, struct slice argument,
                        const struct resp_writer *writer, struct source *ret_source)
{
    const struct command_row *row = redis_of(connection)->request.form.row;
    *ret_source = (struct source){.text = argument};
    if (is_fcall(row)) {
        return true;
    }
    if (redis_id(row) == REDIS_EVAL || redis_id(row) == REDIS_EVAL_RO) {
        return cache_script(connection, argument, ret_source->digest, writer);
    }
    if (!script_cache_find(&script_front_of(connection->front)->cache, argument,
                           &ret_source->text)) {
        return WITH_ERROR(false, writer, "NOSCRIPT No matching script. Please use EVAL.");
    }
    memcpy(ret_source->digest, argument.data, SCRIPT_DIGEST_SIZE);
    return true;
}

/* Fills in the record of a script request that has been appended to the commands. */
static void note_request(struct redis_request *record, struct slice request)
{
    record->kind = REPLY_SCRIPT;
    record->traits = TRAIT_ON_FORK;
    record->form.count = 1;
    record->commands_size = (uint32_t)(sizeof(uint32_t) + request.size);
}

static bool mentions_publish(struct slice bytes)
{
    const size_t size = strlen("publish");
    for (size_t at = 0; at + size <= bytes.size; at++) {
        if (slice_is_word(slice_of(bytes.data + at, size), "publish")) {
            return true;
        }
    }
    return false;
}

/* Whether a script names PUBLISH in its text or its arguments, or a function in its library. */
static bool may_publish(const struct front *front, struct slice request, struct slice text)
{
    const struct map *map = kv_map(view_keys(front->node));
    struct stored_function function;
    return mentions_publish(request) || mentions_publish(text) ||
           (script_is_function(request) && (map == NULL || !functions_find(map, text, &function) ||
                                            mentions_publish(function.text)));
}

/* Adds a script, or a function if the request is an FCALL. `arguments` begin with the number of
 * keys. */
static bool add_script(struct client_connection *connection, const struct source *source,
                       const struct slice *arguments, size_t count,
                       const struct resp_writer *writer, struct buf *commands)
{
    struct redis_request *record = &redis_of(connection)->request;
    struct pipeline_batch *batch = &redis_of(connection)->batch;
    const struct slice text = source->text;
    const struct command_row *row = record->form.row;
    /* Even an unlimited user is named, since the leader may know of newer limits. */
    const bool has_user = !debug_owns_script(text);
    const struct script_caller caller = {
        .read_only = (row->flags & ROW_READS) != 0,
        .calls_function = is_fcall(row),
        .reports_reads =
            record->is_tracked && view_level(connection->front->node) >= LEVEL_REPORTED_READS,
        .database = record->database,
        .user = slice_of_string(has_user ? connection->account->name : ""),
    };
    const bool may_share = commands == &batch->commands && source->digest[0] != '\0';
    const uint8_t text_number =
        may_share ? pipeline_batch_share_text(batch, slice_of_string(source->digest), text) : 0;
    const size_t at = commands->size;
    buf_put_u32(commands, 0);
    if (!script_translate(text_number == 0 ? text : slice_of(NULL, 0), arguments, count, &caller,
                          writer, commands)) {
        commands->size = at;
        return false;
    }
    const size_t begin = at + sizeof(uint32_t);
    const struct slice script = slice_of(commands->data + begin, commands->size - begin);
    put_u32(commands->data + at, (uint32_t)script.size);
    note_request(record, script);
    record->text_number = text_number;
    if ((batch->traits & TRAIT_MESSAGE) != 0 && may_publish(connection->front, script, text)) {
        record->traits |= TRAIT_OVERTAKES;
    }
    return true;
}

bool script_front_translate(struct client_connection *connection,
                            const struct resp_request *request, const struct resp_writer *writer,
                            struct buf *commands)
{
    struct source source;
    return find_source(connection, request->arguments[1], writer, &source) &&
           add_script(connection, &source, request->arguments + 2, request->count - 2, writer,
                      commands);
}

bool script_front_check(struct client_connection *connection, const struct resp_request *request,
                        const struct resp_writer *writer)
{
    struct source source;
    return find_source(connection, request->arguments[1], writer, &source);
}

struct slice script_front_find(const struct front *front, struct slice digest)
{
    struct slice text = {0};
    (void)script_cache_find(&script_front_of(front)->cache, digest, &text);
    return text;
}

void script_front_add(const struct front *front, struct slice text)
{
    struct script_cache *cache = &script_front_of(front)->cache;
    char digest[SCRIPT_DIGEST_SIZE + 1];
    if (!script_cache_has(cache, text, digest)) {
        script_cache_add(cache, text, digest, memory_share(front->memory, SCRIPT_CACHE_SIZE_MAX));
    }
}

/* ---- messages in a transaction ---- */

static bool has_publishing_script(const struct front *front, const struct pipeline_batch *queued,
                                  struct resp_decoder *decoder)
{
    size_t at = BATCH_HEADER_MAX;
    for (size_t i = 0; i < pipeline_batch_count(queued); i++) {
        const struct redis_request *record = &pipeline_batch_requests(queued)[i];
        if (record->kind == REPLY_SCRIPT &&
            may_publish(front,
                        slice_of(queued->commands.data + at + sizeof(uint32_t),
                                 record->commands_size - sizeof(uint32_t)),
                        pipeline_batch_arguments(queued, record, decoder).arguments[1])) {
            return true;
        }
        at += record->commands_size;
    }
    return false;
}

/* The script needs no user, because the request was checked when it was queued. */
static void put_publishing_script(const struct resp_request *request, struct redis_request *record,
                                  struct buf *commands)
{
    const struct slice arguments[] = {slice_of_string("0"), request->arguments[0],
                                      request->arguments[1], request->arguments[2]};
    const struct resp_writer writer = {.out = commands, .version = 2}; /* for an integer */
    const size_t at = commands->size;
    buf_put_u32(commands, 0);
    CHECK(script_translate(slice_of_string("return redis.pcall(unpack(ARGV))"), arguments,
                           sizeof arguments / sizeof arguments[0], &(struct script_caller){0},
                           &writer, commands));
    const size_t size = commands->size - at - sizeof(uint32_t);
    put_u32(commands->data + at, (uint32_t)size);
    note_request(record, slice_of(commands->data + at + sizeof(uint32_t), size));
}

void order_queued_messages(const struct front *front, struct pipeline_batch *queued)
{
    if (queued->bytes.size > PIPELINE_BATCH_BYTES_MAX ||
        queued->command_count + pipeline_batch_count(queued) > PIPELINE_BATCH_COMMANDS_MAX) {
        return;
    }
    struct resp_decoder decoder = {0};
    if (has_publishing_script(front, queued, &decoder)) {
        struct buf old = {0};
        buf_move(&old, &queued->commands);
        struct buf *commands = pipeline_batch_out(queued);
        size_t at = BATCH_HEADER_MAX;
        for (size_t i = 0; i < pipeline_batch_count(queued); i++) {
            struct redis_request *record = &pipeline_batch_requests(queued)[i];
            if (record->kind == REPLY_LOCAL && redis_publishes(record->form.row)) {
                const struct resp_request request =
                    pipeline_batch_arguments(queued, record, &decoder);
                put_publishing_script(&request, record, commands);
                queued->command_count++;
                queued->store_count++;
            } else {
                buf_append(commands, old.data + at, record->commands_size);
                at += record->commands_size;
            }
        }
        buf_done(&old);
    }
    resp_decoder_done(&decoder);
}

/* ---- SCRIPT ---- */

bool script_load_prepare(struct client_connection *connection, const struct resp_request *request,
                         const struct resp_writer *writer)
{
    char digest[SCRIPT_DIGEST_SIZE + 1];
    return cache_script(connection, request->arguments[2], digest, writer);
}

static void cmd_script_load(const struct handler_call *call)
{
    char digest[SCRIPT_DIGEST_SIZE + 1];
    if (cache_script(call->connection, call->request->arguments[2], digest, call->writer)) {
        resp_bulk_string(call->writer, digest);
    }
}

static void cmd_script_exists(const struct handler_call *call)
{
    struct script_cache *cache = &script_front_of(call->front)->cache;
    struct slice text;
    resp_array(call->writer, call->request->count - 2);
    for (size_t i = 2; i < call->request->count; i++) {
        resp_integer(call->writer, script_cache_find(cache, call->request->arguments[i], &text));
    }
}

static void cmd_script_flush(const struct handler_call *call)
{
    bool has_mode = argument_is(call->request, 2, "sync") || argument_is(call->request, 2, "async");
    if (call->request->count > 3 || (call->request->count == 3 && !has_mode)) {
        resp_error(call->writer, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    } else {
        script_cache_clear(&script_front_of(call->front)->cache);
        resp_status(call->writer, "OK");
    }
}

enum redis_taken script_take_kill(struct handler_call *call)
{
    const enum redis_id id = redis_id(call->redis->request.form.row);
    if (id != REDIS_SCRIPT_KILL && id != REDIS_FUNCTION_KILL) {
        return REDIS_NOT_HANDLED;
    }
    if (call->redis->batch.command_count > 0) {
        return REDIS_NEXT_BATCH;
    }
    const uint8_t kill[] = {SCRIPT_KILL, id == REDIS_FUNCTION_KILL};
    buf_put_sized(pipeline_batch_out(&call->redis->batch), slice_of(kill, sizeof kill));
    note_request(&call->redis->request, slice_of(kill, sizeof kill));
    call->redis->request.traits |= call->redis->request.is_relayed ? TRAIT_RELAYED : 0;
    call->redis->batch.is_complete = true;
    return REDIS_TAKEN;
}

/* SCRIPT KILL and FUNCTION KILL in a transaction, which itself waits for running scripts. */
static void cmd_script_kill(const struct handler_call *call)
{
    resp_error(call->writer, "NOTBUSY No scripts in execution right now.");
}

/* ---- rows ---- */

enum {
    EVAL_FLAGS =
        ROW_NOSCRIPT | ROW_STALE | ROW_MOVABLE_KEYS | ROW_SKIP_MONITOR | ROW_NO_MANDATORY_KEYS,
};

#define ROW_DEFAULTS .group = "scripting"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("eval"),
     .arity = -3,
     .flags = EVAL_FLAGS,
     .key_count_at = 2,
     .since = "2.6.0",
     .complexity = "depends on the script",
     .summary = "Runs a Lua script",
     .syntax = "script numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_EVAL)},
    {.name = WITH_DEFAULTS("eval_ro"),
     .arity = -3,
     .flags = ROW_READS | EVAL_FLAGS,
     .key_count_at = 2,
     .since = "7.0.0",
     .complexity = "depends on the script",
     .summary = "Runs a Lua script that cannot write",
     .syntax = "script numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_EVAL_RO)},
    {.name = WITH_DEFAULTS("evalsha"),
     .arity = -3,
     .flags = EVAL_FLAGS,
     .key_count_at = 2,
     .since = "2.6.0",
     .complexity = "depends on the script",
     .summary = "Runs a cached Lua script by its SHA-1",
     .syntax = "sha1 numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_EVALSHA)},
    {.name = WITH_DEFAULTS("evalsha_ro"),
     .arity = -3,
     .flags = ROW_READS | EVAL_FLAGS,
     .key_count_at = 2,
     .since = "7.0.0",
     .complexity = "depends on the script",
     .summary = "Runs a cached Lua script that cannot write, by its SHA-1",
     .syntax = "sha1 numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_EVALSHA_RO)},
    {.name = WITH_DEFAULTS("fcall"),
     .arity = -3,
     .flags = EVAL_FLAGS,
     .key_count_at = 2,
     .since = "7.0.0",
     .complexity = "depends on the function",
     .summary = "Runs a library function",
     .syntax = "function numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_FCALL)},
    {.name = WITH_DEFAULTS("fcall_ro"),
     .arity = -3,
     .flags = ROW_READS | EVAL_FLAGS,
     .key_count_at = 2,
     .since = "7.0.0",
     .complexity = "depends on the function",
     .summary = "Runs a read-only library function",
     .syntax = "function numkeys [key...] [arg...]",
     .redis = HANDLER(.id = REDIS_FCALL_RO)},
    {.name = WITH_DEFAULTS("function|kill"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ALLOW_BUSY,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Stops the function that is running on the leader",
     .redis = HANDLER(.execute = cmd_script_kill, .id = REDIS_FUNCTION_KILL)},
    {.name = WITH_DEFAULTS("script|exists"),
     .arity = -3,
     .flags = ROW_NOSCRIPT,
     .since = "2.6.0",
     .complexity = "O(N), N digests",
     .summary = "Returns which scripts are cached",
     .syntax = "sha1...",
     .redis = HANDLER(.execute = cmd_script_exists)},
    {.name = WITH_DEFAULTS("script|flush"),
     .arity = -2,
     .flags = ROW_NOSCRIPT,
     .since = "2.6.0",
     .complexity = "O(N), N scripts",
     .summary = "Removes all scripts from the cache",
     .syntax = "[ASYNC | SYNC]",
     .redis = HANDLER(.execute = cmd_script_flush)},
    {.name = WITH_DEFAULTS("script|kill"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ALLOW_BUSY,
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Stops the script that is running on the leader",
     .redis = HANDLER(.execute = cmd_script_kill, .id = REDIS_SCRIPT_KILL)},
    {.name = WITH_DEFAULTS("script|load"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_STALE,
     .since = "2.6.0",
     .complexity = "O(N), N bytes of the script",
     .summary = "Adds a script to the cache and returns its SHA-1",
     .syntax = "script",
     .redis = HANDLER(.execute = cmd_script_load, .id = REDIS_SCRIPT_LOAD)},
};

const struct command_rows script_rows = COMMAND_ROWS(rows);
