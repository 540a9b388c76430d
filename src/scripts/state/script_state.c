#include "scripts/state/script_state.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/mutation.h"
#include "base/prefault.h"
#include "redis/state/message_limit.h"
#include "redis/state/request_slots.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/command_table.h"
#include "store/commands/store.h"
#include "store/executor/executor.h"
#include "store/executor/fork_notes.h"
#include "store/users/key_rules.h"

/* Work is counted as in store/executor/work_budget.h. */
enum {
    WORK_PER_REQUEST = 512,   /* work of a request that does nothing */
    REPLY_BYTES_PER_WORK = 2, /* bytes of a reply that count as one unit of work, because replies
                                 are copied several times */
    KEPT_SIZE = 64 * 1024,    /* bytes that an empty buffer may keep */
};

void script_state_begin(struct script_state *state, const struct redis_index *index,
                        const struct kv *store, uint64_t now_ms)
{
    const uint64_t time_ms = kv_time_ms(store);
    *state = (struct script_state){
        .index = index,
        .kv = kv_fork(store),
        .now_ms = now_ms > time_ms ? now_ms : time_ms,
        .is_redis_8 = kv_setting(store, SETTING_REDIS_COMPATIBILITY)->number == COMPATIBLE_WITH_8_4,
        .answer_size_max = FORK_REPLY_SIZE_MAX,
        .write_room = SIZE_MAX,
        .time.steps_end = UINT64_MAX,
    };
}

void script_state_done(struct script_state *state)
{
    kv_free(state->kv);
    account_unref(state->account);
    buf_done(&state->limit_text);
    buf_done(&state->messages);
    buf_done(&state->commands);
    buf_done(&state->notes);
    buf_done(&state->upload_bytes);
    buf_done(&state->calls.records);
    origin_runs_done(&state->runs);
    script_reads_done(&state->read_keys);
    buf_done(&state->tracking.keys);
    *state = (struct script_state){0};
}

void script_state_free_if_large(struct script_state *state)
{
    enum { LARGE_SIZE = LIMIT(8 * 1024 * 1024, 32 * 1024), NODES = 64, WORK = 50 * 1000 };
    struct map *map = &kv_store(state->kv)->map;
    if (map->allocated > LARGE_SIZE) {
        state->is_spent = true;
        map_drop(map);
        while (!map_lazy_free_step(map, NODES)) {
            pause_point(WORK);
        }
    }
}

void script_state_next(struct script_state *state, uint64_t seed)
{
    kv_fork_begin(state->kv, state->now_ms);
    origin_runs_clear(&state->runs);
    script_reads_clear(&state->read_keys);
    state->tracking.reported_size = 0;
    prng_init(&state->random, seed);
    state->stop = STOP_NONE;
    state->has_ended = false;
}

/* The effects of one request share their mark, as do those of an MSET. */
static void note_reads(struct script_state *state, struct slice commands, uint64_t first_effect)
{
    const uint64_t end = kv_fork_effects_count(state->kv);
    if (state->level >= LEVEL_SCRIPT_READS &&
        script_reads_note(&state->read_keys, commands, end > first_effect)) {
        for (uint64_t position = first_effect; position < end; position++) {
            origin_runs_add_read(&state->runs, position);
        }
    }
}

void script_state_execute(struct script_state *state, struct slice commands, bool is_for_script,
                          struct reply *ret_reply)
{
    struct store *store = kv_store(state->kv);
    const uint64_t weight_max = store->budget.weight_max;
    /* The budget does not know what Lua has taken meanwhile. 0 would disable the budget. */
    const uint64_t granted = weight_max == 0 ? 0 : growth_left(store) + store->budget.scratch;
    const uint64_t taken = MUTATION(unaccounted_lua) ? 0 : minus(granted, state->write_room);
    const uint64_t missing = least(taken, minus(weight_max, 1));
    store->budget.weight_max -= missing;
    kv_fork_limit_replies(state->kv, state->reply_room);
    state->is_executing = true;
    const uint64_t first_effect = kv_fork_effects_count(state->kv);
    kv_fork_execute(state->kv, commands, is_for_script, ret_reply);
    note_reads(state, commands, first_effect);
    state->is_executing = false;
    store->budget.weight_max = weight_max;
    if (reply_lacks_memory(&store->notes->refusal)) {
        store->notes->refusal.count += missing; /* A cache must evict for Lua, too. */
    }
    state->work += WORK_PER_REQUEST + commands.size + kv_applied_work(state->kv) +
                   ret_reply->data.size / REPLY_BYTES_PER_WORK;
}

/* ---- limits ---- */

void script_state_stop(struct script_state *state, enum script_stop stop)
{
    state->stop = state->stop == STOP_NONE ? stop : state->stop;
}

void script_state_exceed(struct script_state *state, struct slice text)
{
    if (state->stop == STOP_NONE) {
        state->stop = STOP_LIMIT;
        state->limit_code = "ERR";
        buf_set(&state->limit_text, text);
    }
}

void script_state_put_stop(const struct script_state *state, size_t memory_max,
                           const struct resp_writer *writer)
{
    static const char stopped[] = "the script was stopped and its changes were discarded";
    if (state->stop == STOP_KILLED) {
        resp_error(writer,
                   "ERR Script killed by user with SCRIPT KILL... Its changes were discarded");
    } else if (state->stop == STOP_TIME) {
        resp_error(
            writer,
            "ERR %s: it took more than %u ms. Do less in one script, or raise --script-time-limit",
            stopped, state->time.limit_ms);
    } else if (state->stop == STOP_LIMIT) {
        resp_error(writer, "%s %s: %.*s", state->limit_code, stopped,
                   SLICE_ARGS(state->limit_text));
    } else {
        resp_error(writer,
                   "OOM %s: it needs more than the %zu MiB of memory that the leader has free. Use "
                   "less data in one script, or add memory",
                   stopped, memory_max / 1024 / 1024);
    }
}

/* Stops the script with the error that the writer has from offset `begin` on. */
static void stop_with_error(struct script_state *state, const struct resp_writer *writer,
                            size_t begin)
{
    static const char oom[] = "-OOM ";
    const size_t from = begin + strlen(oom);
    if (state->stop == STOP_NONE) {
        script_state_exceed(state,
                            slice_of(writer->out->data + from, writer->out->size - from - 2));
        state->limit_code =
            memcmp(writer->out->data + begin, oom, strlen(oom)) == 0 ? "OOM" : "ERR";
    }
}

/* Stops the script because the fork has refused its command. */
static void stop_refused(struct script_state *state, const struct command_row *row,
                         const struct reply *refusal)
{
    const bool is_too_large = refusal->status == KV_ERR_REPLY_TOO_LARGE;
    const bool is_too_long = refusal->status == KV_ERR_TOO_MUCH_WORK;
    const bool needs_upgrade = !executor_has_work_limit(kv_store(state->kv)) &&
                               (!is_too_large || (row->flags & ROW_WRITES) != 0);
    if (reply_lacks_memory(refusal) ||
        (is_too_large && !needs_upgrade && state->reply_room < FORK_REPLY_SIZE_MAX)) {
        script_state_stop(state, STOP_MEMORY);
    } else if (is_too_long && !needs_upgrade) {
        script_state_stop(state, STOP_TIME);
    } else {
        struct buf text = {0};
        buf_print(&text, "%s in '%s'%s",
                  is_too_large  ? "the reply would be too large"
                  : is_too_long ? "too much work"
                                : kvapp_err_sentence(refusal->status),
                  row->name,
                  needs_upgrade ? ". `kvapp client upgrade finish` raises the limit" : "");
        script_state_exceed(state, buf_slice(&text));
        buf_done(&text);
    }
}

/* ---- the user ---- */

bool script_state_set_user(struct script_state *state, struct slice name)
{
    account_unref(state->account);
    state->account = NULL;
    if (name.size == 0) {
        return true;
    }
    const struct accounts *accounts = state->services.accounts;
    struct account *account = accounts == NULL ? NULL : accounts_find(accounts, name);
    state->account = account == NULL || account->is_unlimited ? NULL : account_ref(account);
    return account != NULL;
}

bool script_state_permits(const struct script_state *state, const struct command_row *row,
                          const struct resp_request *request)
{
    size_t place;
    return state->account == NULL || accounts_check(state->services.accounts, state->account, row,
                                                    request, &place) == USER_MAY;
}

/* Checks whether the user may make the request, or appends an error. */
static bool check_user(struct script_state *state, const struct command_row *row,
                       const struct resp_request *request, const struct resp_writer *writer)
{
    static const char *const texts[] = {
        [USER_LACKS_COMMAND] = "can't run this command or subcommand",
        [USER_LACKS_KEY] = "can't access at least one of the keys mentioned in the command "
                           "arguments",
        [USER_LACKS_CHANNEL] = "can't publish to the channel mentioned in the command",
    };
    size_t place = 0;
    const enum access_result result =
        state->account == NULL
            ? USER_MAY
            : accounts_check(state->services.accounts, state->account, row, request, &place);
    if (result == USER_MAY) {
        return state->account == NULL ||
               accounts_check_sort(state->services.accounts, state->account, row, request, writer);
    }
    if (state->services.on_refused != NULL) {
        state->services.on_refused(state->services.context, state->account, access_missing(result),
                                   place == 0 ? slice_of_string(row->name)
                                              : request->arguments[place]);
    }
    if (state->is_redis_8) {
        account_put_denial(state->account, row, result, "ERR ACL failure in script:", writer);
        return false;
    }
    return WITH_ERROR(false, writer, "ERR The user executing the script %s", texts[result]);
}

/* ---- requests of scripts ---- */

/* Redis 7.0 refuses BLPOP and the like. In Redis 8, they return without waiting. */
static bool is_refused_by_redis(const struct script_state *state, const struct command_row *row)
{
    return (row->flags & ROW_NOSCRIPT) != 0 && redis_id(row) != REDIS_SELECT &&
           !(state->is_redis_8 && (row->flags & ROW_BLOCKING) != 0);
}

/* Checks that a script may make this request, or appends an error. */
static bool is_allowed(const struct script_state *state, const struct command_row *row,
                       const struct resp_request *request, bool read_only,
                       const struct resp_writer *writer)
{
    if (row == NULL) {
        resp_error(writer, "ERR Unknown Redis command called from script");
    } else if (!command_row_fits_arity(row, request->count)) {
        resp_error(writer, "ERR Wrong number of args calling Redis command from script");
    } else if (is_refused_by_redis(state, row)) {
        resp_error(writer, "ERR This Redis command is not allowed from script");
    } else if (read_only && redis_may_write(row)) {
        resp_error(writer, "ERR Write commands are not allowed from read-only scripts.");
    } else {
        return true;
    }
    return false;
}

/* Checks that the server can store a message, or appends an error. */
static bool check_message(const struct script_state *state, size_t size,
                          const struct resp_writer *writer)
{
    const size_t all_max = larger(state->upload_size_max, FRAME_SIZE_MAX);
    return state->messages.size + size <= all_max ||
           WITH_ERROR(false, writer,
                      "OOM the messages of a script are limited to %zu bytes by the free memory: "
                      "publish fewer or smaller messages",
                      all_max);
}

/* Notes a message, and returns how many clients would get it now. */
static void publish(struct script_state *state, const struct resp_request *request,
                    const struct command_row *row, const struct resp_writer *writer)
{
    const enum channel_kind kind = redis_id(row) == REDIS_PUBLISH ? CHANNEL_PLAIN : CHANNEL_SHARD;
    const struct slice channel = request->arguments[1];
    const struct slice message = request->arguments[2];
    const size_t begin = writer->out->size;
    if (!message_limit_check(channel.size, message.size, writer) ||
        !check_message(state, channel.size + message.size, writer)) {
        stop_with_error(state, writer, begin);
        return;
    }
    buf_put_u32(&state->messages, kind);
    buf_put_sized(&state->messages, channel);
    buf_prefault(&state->messages, message.size);
    buf_put_sized(&state->messages, message);
    state->work += WORK_PER_REQUEST + channel.size + message.size;
    struct subscriptions *all = state->services.subscriptions;
    resp_integer(writer, all == NULL ? 0 : (int64_t)subscriptions_receivers(all, kind, channel));
}

static void execute_translated(struct script_state *state, const struct translation *translation,
                               const struct resp_writer *writer)
{
    struct reply reply;
    struct fork_notes *notes = kv_store(state->kv)->notes;
    fork_notes_offer(notes, translation->commands);
    script_state_execute(state, buf_slice(translation->commands), true, &reply);
    fork_notes_take(notes, translation->commands);
    const struct reply *refusal = kv_fork_refusal(state->kv);
    if (refusal != NULL) {
        stop_refused(state, translation->row, refusal);
        redis_error_of_command(refusal->status, writer);
        return;
    }
    struct store_replies replies = {.reader = reader_of(reply.data)};
    const struct rendering_context rendering = {.now_ms = state->now_ms,
                                                .map = kv_map(state->kv),
                                                .notes = buf_slice(translation->notes),
                                                .loans = kv_store(state->kv)->loans};
    const size_t begin = writer->out->size;
    const int status = redis_render(&translation->form, &replies, &rendering, writer);
    kv_fork_release_reply(state->kv);
    if (status == KV_ERR_REPLY_TOO_LARGE) {
        stop_with_error(state, writer, begin);
    }
    const size_t size = writer->out->size - begin;
    if (size > reply.data.size + VALUE_SIZE_MAX) { /* It has the strings of loans. */
        state->work += (size - reply.data.size) / REPLY_BYTES_PER_WORK;
    }
}

/* Executes a restricted user's call with USES_USER. */
static void execute_restricted(struct script_state *state, const struct translation *translation,
                               const struct resp_request *request, const struct resp_writer *writer)
{
    const size_t begin = writer->out->size;
    key_rules_attach(state->services.accounts, state->account, translation->commands, 0);
    execute_translated(state, translation, writer);
    if (state->services.on_refused != NULL &&
        key_rules_have_denied(slice_of(writer->out->data + begin, writer->out->size - begin))) {
        state->services.on_refused(state->services.context, state->account, "key",
                                   key_rules_object(translation->row, request));
    }
}

/* Executes a request with commands of the store. */
static void execute(struct script_state *state, const struct command_row *row,
                    const struct resp_request *request, const struct resp_writer *writer)
{
    const uint64_t time_ms = (row->flags & ROW_USES_TIME) != 0 ? state->now_ms : 0;
    const struct translation_context context = {
        .random = (row->flags & ROW_USES_RANDOM) != 0 ? prng_next(&state->random) : time_ms,
        .now_ms = state->now_ms,
        .level = state->level,
        .database = state->database,
        .map = kv_map(state->kv),
        .size_max = larger(state->upload_size_max,
                           least(state->write_room / EXPANDED_COPIES, SERIES_SIZE_MAX)),
    };
    struct translation translation = {.row = row,
                                      .protocol = (uint8_t)writer->version,
                                      .arguments = request->arguments,
                                      .count = request->count,
                                      .context = &context,
                                      .commands = &state->commands,
                                      .notes = &state->notes};
    const bool is_valid =
        command_translate(&translation) &&
        (!absolute_expiry_comes_early(command_iterator_of_batch(buf_slice(&state->commands)),
                                      state->now_ms, state->ahead_ms) ||
         translation_fail(&translation, "ERR %s", absolute_expiry_sentence));
    if (is_valid && state->account != NULL && (row->traits & USES_USER) != 0) {
        execute_restricted(state, &translation, request, writer);
    } else if (is_valid) {
        execute_translated(state, &translation, writer);
    } else {
        const size_t begin = writer->out->size;
        resp_error(writer, "%.*s", SLICE_ARGS(translation.error));
        if ((translation.form.flags & FORM_EXCEEDS_LIMIT) != 0) {
            stop_with_error(state, writer, begin);
        }
        buf_done(&translation.error);
    }
    buf_clear(&state->commands);
    buf_clear(&state->notes);
    buf_shrink(&state->commands, KEPT_SIZE);
    buf_shrink(&state->notes, KEPT_SIZE);
}

/* Answers a question about commands, the server or subscriptions. Returns false for any other. */
static bool describe(const struct script_state *state, const struct command_row *row,
                     const struct resp_request *request, const struct resp_writer *writer)
{
    const bool is_info = redis_id(row) == REDIS_INFO || (row->flags & ROW_PUBSUB) != 0;
    if (row->redis->describe != NULL) {
        row->redis->describe(state->index, request, writer);
    } else if (is_info && state->services.info != NULL) {
        state->services.info(state->services.context, request, writer);
    } else {
        return false;
    }
    return true;
}

/* Executes a request that is not about keys. Returns false if scripts cannot use its command. */
static bool execute_other(struct script_state *state, const struct command_row *row,
                          const struct resp_request *request, const struct resp_writer *writer)
{
    switch (redis_id(row)) {
    case REDIS_TIME:
        redis_render_time(state->now_ms, writer);
        return true;
    case REDIS_SELECT:
        if (redis_parse_database(request->arguments[1], writer, &state->database)) {
            resp_status(writer, "OK");
        }
        return true;
    case REDIS_PUBLISH:
    case REDIS_SPUBLISH:
        publish(state, request, row, writer);
        return true;
    case REDIS_ECHO:
        resp_bulk(writer, request->arguments[1]);
        return true;
    case REDIS_PING:
        redis_render_ping(request, writer);
        return true;
    default:
        return describe(state, row, request, writer);
    }
}

/* Whether memory is too short for the command, as in Redis: a script that has written before is not
 * stopped half way. Appends the error. */
static bool lacks_memory(struct script_state *state, const struct command_row *row,
                         const struct resp_writer *writer)
{
    const bool lacks = (row->flags & ROW_DENYOOM) != 0 && state->is_full && !state->may_fill;
    state->may_fill = state->may_fill || (!lacks && (row->flags & ROW_WRITES) != 0);
    if (lacks) {
        resp_error(writer, "OOM command not allowed when used memory > 'maxmemory'.");
    }
    return lacks;
}

/* Checks a request in a sharded cluster, or appends an error. */
static bool check_shard(struct script_state *state, const struct command_row *row,
                        const struct resp_request *request, const struct resp_writer *writer)
{
    const struct map *map = &kv_store(state->kv)->map;
    if (!map->shard.is_set && !state->slots.is_counted) {
        return true;
    }
    if (map->shard.is_set && redis_id(row) == REDIS_SELECT) {
        return request_may_select(map->shard.number, request, writer);
    }
    const char *problem = script_slots_check(&state->slots, map, state->database, row, request);
    if (problem != NULL) {
        script_state_exceed(state, slice_of_string(problem));
        resp_error(writer, "ERR %s", problem);
    }
    return problem == NULL;
}

/* Returns false if the script may not make the request. */
static bool call(struct script_state *state, const struct command_row *row,
                 const struct resp_request *request, bool read_only,
                 const struct resp_writer *writer)
{
    if (!is_allowed(state, row, request, read_only, writer) ||
        !check_user(state, row, request, writer) || !check_shard(state, row, request, writer) ||
        lacks_memory(state, row, writer)) {
        return false;
    }
    const bool is_for_store = redis_id(row) == REDIS_FOR_STORE;
    if (is_for_store && redis_runs_on_fork(row)) {
        script_tracking_note(&state->tracking, state->database, row, request);
        execute(state, row, request, writer);
    } else if (is_for_store || !execute_other(state, row, request, writer)) {
        return WITH_ERROR(false, writer, "ERR kvapp does not allow '%s' in scripts", row->name);
    }
    return true;
}

void script_state_call(struct script_state *state, const struct resp_request *request,
                       bool read_only, const struct resp_writer *writer)
{
    const struct command_row *row = redis_find(state->index, request);
    const uint64_t begun_us = state->clock_us == NULL ? 0 : state->clock_us(state);
    const size_t before = writer->out->size;
    state->work = WORK_PER_REQUEST;
    const bool is_allowed = call(state, row, request, read_only, writer);
    const struct slice reply = slice_of(writer->out->data + before, writer->out->size - before);
    if (is_allowed && state->on_call != NULL) {
        state->on_call(state, row, request);
    }
    script_calls_add(&state->calls, row, !is_allowed, reply,
                     state->clock_us == NULL ? 0 : state->clock_us(state) - begun_us);
}
