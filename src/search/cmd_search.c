/* What a Redis connection does for search commands itself: it reports their errors, executes
 * FT.CONFIG, and keeps them apart from other requests if the cluster has shards. */
#include "base/amounts.h"
#include "base/escape.h"
#include "redis/administration/parameters.h"
#include "redis/execute.h"
#include "search/search_front.h"
#include "search/state/merge/search_parts.h"
#include "server/connections/front.h"
#include "shards/redis_cluster/slot_report.h"
#include "shards/shards.h"
#include "store/users/key_rules.h"

/* ---- errors ---- */

enum { WARNING_BURST = 10, WARNING_INTERVAL_MS = 10 * 1000, LOGGED_NAME_SIZE_MAX = 64 };

/* Redis OM hides the error, so its users would only see that the index is missing. */
static void log_rejected_index(struct front *front, struct slice name, struct slice error)
{
    const uint64_t now_ms = front_now_ms(front);
    const uint64_t due_ms = larger(front->redis->index_warnings_ms, now_ms) + WARNING_INTERVAL_MS;
    if (due_ms > now_ms + WARNING_BURST * WARNING_INTERVAL_MS) {
        return;
    }
    front->redis->index_warnings_ms = due_ms;
    struct buf shown = {0};
    escape_text(slice_of(name.data, least(name.size, LOGGED_NAME_SIZE_MAX)), &shown);
    TRACE(front->trace, TRACE_WARN, "FT.CREATE %.*s failed: %.*s", SLICE_ARGS(shown),
          (int)error.size - 3, (const char *)error.data + 1); /* without "-" and the line's end */
    buf_done(&shown);
}

static void note_error(struct client_connection *connection, const struct redis_request *request,
                       struct slice error)
{
    const struct command_row *row = request->form.row;
    struct resp_decoder decoder = {0};
    struct slice name = slice_of_string("request");
    if (!request->is_rejected) {
        const struct resp_request arguments =
            pipeline_batch_arguments(&redis_of(connection)->batch, request, &decoder);
        name = key_rules_object(row, &arguments);
        if (key_rules_have_denied(error)) {
            login_note_denial(connection, "key", name);
        }
    }
    /* Many applications create their indexes at every start. */
    if (strcmp(row->name, "ft.create") == 0 &&
        !slice_starts_with_word(error, "-index already exists")) {
        log_rejected_index(connection->front, name, error);
    }
    resp_decoder_done(&decoder);
}

/* ---- FT.CONFIG ---- */

/* The names of FT.CONFIG, and those of the same parameters in CONFIG GET. */
static const char *const names[][2] = {
    {"DEFAULT_DIALECT", "search-default-dialect"},
    {"DEFAULT_SCORER", "search-default-scorer"},
    {"MINPREFIX", "search-min-prefix"},
    {"MINSTEMLEN", "search-min-stem-len"},
    {"ON_TIMEOUT", "search-on-timeout"},
    {"TIMEOUT", "search-timeout"},
};

enum { NAMES = sizeof names / sizeof names[0] };

/* Returns NAMES if the name is unknown. */
static size_t find_name(struct slice name)
{
    size_t at = 0;
    while (at < NAMES && !access_is_same_word(name, slice_of_string(names[at][0]))) {
        at++;
    }
    return at;
}

static const char *value_of(const struct front *front, size_t at)
{
    const struct slice name = slice_of_string(names[at][1]);
    const struct parameter *fixed = find_parameter(name);
    return fixed != NULL ? fixed->value
                         : kv_setting(view_keys(front->node), setting_find(name))->text;
}

static void config_get(const struct handler_call *call, struct slice name)
{
    const bool is_all = slice_is_word(name, "*");
    const size_t first = is_all ? 0 : find_name(name);
    const size_t end = is_all ? NAMES : least(first + 1, NAMES);
    (call->writer->version < 3 ? resp_array : resp_map)(call->writer, end - first);
    for (size_t i = first; i < end; i++) {
        if (call->writer->version < 3) {
            resp_array(call->writer, 2);
        }
        resp_field_string(call->writer, names[i][0], value_of(call->front, i));
    }
}

static bool is_config_set(const struct resp_request *request)
{
    return request->count == 4 && argument_is(request, 1, "set");
}

/* Translates FT.CONFIG SET into CONFIG SET. Returns false for other subcommands and unknown
 * options. */
static bool as_config_set(const struct handler_call *call, struct resp_request *ret_request)
{
    const struct slice *arguments = call->request->arguments;
    const size_t at = is_config_set(call->request) ? find_name(arguments[2]) : NAMES;
    if (at == NAMES) {
        return false;
    }
    const struct slice words[] = {slice_of_string("config"), arguments[1],
                                  slice_of_string(names[at][1]), arguments[3]};
    *ret_request = redis_prepared_request(call->front, words, 4, slice_of(NULL, 0));
    return true;
}

static void cmd_config(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    struct resp_request translated;
    if (request->count == 3 && argument_is(request, 1, "get")) {
        config_get(call, request->arguments[2]);
    } else if (as_config_set(call, &translated)) {
        struct handler_call config_set = *call;
        config_set.request = &translated;
        cmd_config_set(&config_set);
    } else if (is_config_set(request)) {
        resp_error(call->writer, "Invalid option: FT.CONFIG GET * lists the supported options");
    } else {
        resp_error(call->writer, "ERR use FT.CONFIG GET option, or FT.CONFIG SET option value");
    }
}

/* ---- shards ---- */

/* With shards, a search and a change of an index involve all of them, so each is a request of its
 * own. */
static bool watches(const struct redis_connection *redis)
{
    const struct front *front = redis->connection->front;
    return front->shards->is_sharded || slot_check_mode(front) != SLOT_CHECK_OFF;
}

/* A migration changes indexes in its transactions. Those of other clients cannot write then. */
static bool follows_source(const struct front *front)
{
    const struct kv *kv = view_keys(front->node);
    return kv != NULL && (kv_followed(kv) & FOLLOWED_REDIS) != 0;
}

static enum redis_taken before(struct handler_call *call)
{
    const bool changes = row_changes_catalog(call->row);
    if (!watches(call->redis) || (!changes && !call_searches_all_shards(call->row->number))) {
        return REDIS_NOT_HANDLED;
    }
    if (call->redis->mode == REDIS_MODE_MULTI && !(changes && follows_source(call->front)) &&
        slot_report_refuses(call, SLOT_SEARCH_TRANSACTION)) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          "ERR with shards, a transaction cannot %s: send the command on its own",
                          changes ? "change an index" : "search");
    }
    return pipeline_batch_is_empty(&call->redis->batch) ? REDIS_NOT_HANDLED : REDIS_NEXT_BATCH;
}

/* A change of an index ends its batch, so that later requests see it on this server. */
static void taken(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    if (call->front->shards->is_sharded && redis->request.form.count > 0 &&
        redis->request.form.row != NULL && row_changes_catalog(redis->request.form.row)) {
        redis->request.traits |= TRAIT_APPLIED_HERE;
        redis->batch.is_complete = true;
    }
}

const struct redis_hooks search_hooks = {
    .precedes = &client_limits_hooks,
    .watches = watches,
    .before = before,
    .taken = taken,
    .as_config_set = as_config_set,
    .submit = search_front_submit,
    .failed = note_error,
};

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "ft.config",
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .group = "search",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns or changes a search setting",
     .syntax = "{GET | SET} option [value]",
     .redis = HANDLER(.execute = cmd_config, .id = REDIS_FT_CONFIG)},
};

static const struct command_rows table = COMMAND_ROWS(rows);
const struct command_rows *const search_front_rows[] = {&table, NULL};
