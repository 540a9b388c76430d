/* CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR; tracking.c does the work. */
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/limits.h"
#include "base/memory.h"
#include "base/number.h"
#include "server/route.h"

#include <stdlib.h>

enum {
    MIRRORING_MS = 1000,
    PREFIX_COST = 192,                /* bytes of memory beside its text */
    TEXTS_SIZE_MAX = 64 * 1024 * 1024 /* bytes of the prefixes of all clients */
};

/* ---- CLIENT TRACKING ---- */

struct options {
    int64_t redirect;
    bool is_broadcast;
    bool is_opt_in;
    bool is_opt_out;
    bool is_no_loop;
    size_t prefix_count;
    struct slice *prefixes; /* zeroed, with room for all arguments */
};

static bool read_redirect(const struct handler_call *call, struct slice text,
                          struct options *options)
{
    if (options->redirect != 0) {
        resp_error(call->writer, "ERR A client can only redirect to a single other client");
    } else if (!number_parse(text, &options->redirect)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
    } else if (redis_find_client(call->front, (uint64_t)options->redirect) == NULL) {
        resp_error(call->writer, "ERR The client ID you want redirect to does not exist");
    } else {
        return true;
    }
    return false;
}

static bool read_prefix(struct slice text, struct options *options,
                        const struct resp_writer *writer)
{
    if (text.size > KEY_SIZE_MAX) {
        return WITH_ERROR(false, writer, "ERR a prefix can have at most %d bytes", KEY_SIZE_MAX);
    }
    options->prefixes[options->prefix_count++] = text;
    return true;
}

/* Reads what follows ON or OFF, or appends an error. */
static bool read_options(const struct handler_call *call, struct options *options)
{
    const struct resp_request *request = call->request;
    for (size_t i = 3; i < request->count; i++) {
        const bool has_value = i + 1 < request->count;
        if (argument_is(request, i, "redirect") && has_value) {
            if (!read_redirect(call, request->arguments[++i], options)) {
                return false;
            }
        } else if (argument_is(request, i, "prefix") && has_value) {
            if (!read_prefix(request->arguments[++i], options, call->writer)) {
                return false;
            }
        } else if (argument_is(request, i, "bcast")) {
            options->is_broadcast = true;
        } else if (argument_is(request, i, "optin")) {
            options->is_opt_in = true;
        } else if (argument_is(request, i, "optout")) {
            options->is_opt_out = true;
        } else if (argument_is(request, i, "noloop")) {
            options->is_no_loop = true;
        } else {
            return WITH_ERROR(false, call->writer, "ERR syntax error");
        }
    }
    return true;
}

static bool overlap(struct slice one, struct slice other)
{
    return slice_has_prefix(one, other) || slice_has_prefix(other, one);
}

static void refuse_prefix(const char *which, struct slice one, struct slice other,
                          const struct resp_writer *writer)
{
    resp_error(writer,
               "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client "
               "must not overlap.",
               SLICE_ARGS(one), which, SLICE_ARGS(other));
}

/* With overlapping prefixes a client would hear of some keys twice. */
static bool check_prefixes(const struct tracking_client *client, const struct options *options,
                           const struct resp_writer *writer)
{
    const struct list *own = client == NULL ? NULL : &client->prefixes;
    const size_t i = tracked_prefixes_find_overlap(own, options->prefixes, options->prefix_count);
    if (i < options->prefix_count) {
        const struct slice prefix = options->prefixes[i];
        for (const struct list *at = own == NULL ? NULL : own->next; at != own; at = at->next) {
            const struct slice other =
                tracked_prefix_text(CONTAINER_OF(at, struct prefix_client, of_client)->prefix);
            if (overlap(prefix, other)) {
                refuse_prefix("an existing", prefix, other, writer);
                return false;
            }
        }
        for (size_t n = i + 1; n < options->prefix_count; n++) {
            if (overlap(prefix, options->prefixes[n])) {
                refuse_prefix("another provided", prefix, options->prefixes[n], writer);
                return false;
            }
        }
    }
    return true;
}

/* Whether the options fit each other, and what the client has chosen before. `client` is NULL if
 * tracking is off. */
static bool check_options(const struct tracking_client *client, const struct options *options,
                          const struct resp_writer *writer)
{
    if (!options->is_broadcast && options->prefix_count > 0) {
        resp_error(writer, "ERR PREFIX option requires BCAST mode to be enabled");
    } else if (client != NULL && client->is_broadcast != options->is_broadcast) {
        resp_error(writer, "ERR You can't switch BCAST mode on/off before disabling tracking for "
                           "this client, and then re-enabling it with a different mode.");
    } else if (options->is_broadcast && (options->is_opt_in || options->is_opt_out)) {
        resp_error(writer, "ERR OPTIN and OPTOUT are not compatible with BCAST");
    } else if (options->is_opt_in && options->is_opt_out) {
        resp_error(writer, "ERR You can't specify both OPTIN mode and OPTOUT mode");
    } else if (client != NULL && ((options->is_opt_in && client->is_opt_out) ||
                                  (options->is_opt_out && client->is_opt_in))) {
        resp_error(writer, "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for "
                           "this client, and then re-enabling it with a different mode.");
    } else {
        return check_prefixes(client, options, writer);
    }
    return false;
}

/* Whether the prefixes of all clients do not take too much memory. */
static bool has_room(const struct handler_call *call, const struct options *options)
{
    const struct tracked_prefixes *all = &call->front->redis->tracking.prefixes;
    size_t size = all->text_size + (all->table.count + options->prefix_count) * PREFIX_COST;
    for (size_t i = 0; i < options->prefix_count; i++) {
        size += options->prefixes[i].size;
    }
    const uint64_t most = 4 * memory_share(call->front->memory, TEXTS_SIZE_MAX / 4);
    if (size > most) {
        resp_error(call->writer,
                   "ERR the tracking prefixes of all clients are limited to %d MiB in total",
                   (int)(most / 1024 / 1024));
    }
    return size <= most;
}

static void turn_on(struct redis_connection *redis, const struct options *options)
{
    struct tracking_client *client = tracking_on(redis);
    struct tracked_prefixes *prefixes = &redis->connection->front->redis->tracking.prefixes;
    client->redirect = (uint64_t)options->redirect;
    client->is_broken = false;
    client->is_broadcast = options->is_broadcast;
    client->is_opt_in = options->is_opt_in;
    client->is_opt_out = options->is_opt_out;
    client->is_no_loop = options->is_no_loop;
    if (options->is_broadcast) { /* Without PREFIX, the client gets the empty prefix. */
        tracked_prefixes_add(prefixes, &client->prefixes, client, options->prefixes,
                             options->prefix_count == 0 ? 1 : options->prefix_count);
    }
}

static bool is_mirrored(struct client_connection *connection)
{
    return redis_is_mirrored(connection) || redis_wait_is_due(connection);
}

/* The reply waits until the other shards track the client's prefixes, too. */
static void tell_shards(const struct handler_call *call)
{
    static const struct redis_wait wait = {.is_over = is_mirrored, .end = redis_mark_ready};
    call->front->redis->relaying->on_tracking(call->connection);
    if (!call->redis->is_executing_local && !redis_is_mirrored(call->connection)) {
        redis_wait(call->connection, &wait, front_now_ms(call->front) + MIRRORING_MS);
    }
}

static void cmd_client_tracking(const struct handler_call *call)
{
    struct options options = {.prefixes = memory_new(call->request->count, sizeof(struct slice))};
    const bool is_on = argument_is(call->request, 2, "on");
    if (!read_options(call, &options)) {
        goto out;
    }
    if (!is_on && !argument_is(call->request, 2, "off")) {
        resp_error(call->writer, "ERR syntax error");
    } else if (!is_on) {
        tracking_off(call->redis);
        resp_status(call->writer, "OK");
    } else if (check_options(call->redis->tracking, &options, call->writer) &&
               has_room(call, &options)) {
        turn_on(call->redis, &options);
        resp_status(call->writer, "OK");
    }
    if (route_forwards(call->connection)) {
        tell_shards(call);
    }
out:
    free(options.prefixes);
}

/* ---- CLIENT CACHING ---- */

static void cmd_client_caching(const struct handler_call *call)
{
    struct tracking_client *client = call->redis->tracking;
    const bool is_yes = argument_is(call->request, 2, "yes");
    if (client == NULL) {
        resp_error(call->writer,
                   "ERR CLIENT CACHING can be called only when the client is in tracking "
                   "mode with OPTIN or OPTOUT mode enabled");
    } else if (!is_yes && !argument_is(call->request, 2, "no")) {
        resp_error(call->writer, "ERR syntax error");
    } else if (is_yes && !client->is_opt_in) {
        resp_error(call->writer,
                   "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN "
                   "mode.");
    } else if (!is_yes && !client->is_opt_out) {
        resp_error(call->writer,
                   "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT "
                   "mode.");
    } else {
        /* In a transaction it has concerned the requests behind it when these were queued. */
        client->has_chosen = !call->redis->is_executing_local;
        resp_status(call->writer, "OK");
    }
}

/* ---- what is set ---- */

static void cmd_client_getredir(const struct handler_call *call)
{
    const struct tracking_client *client = call->redis->tracking;
    resp_integer(call->writer, client == NULL ? -1 : (int64_t)client->redirect);
}

static void put_flags(const struct tracking_client *client, const struct resp_writer *writer)
{
    const bool is_on = client != NULL;
    const struct {
        const char *name;
        bool is_set;
    } flags[] = {
        {"off", !is_on},
        {"on", is_on},
        {"bcast", is_on && client->is_broadcast},
        {"optin", is_on && client->is_opt_in},
        {"caching-yes", is_on && client->is_opt_in && client->has_chosen},
        {"optout", is_on && client->is_opt_out},
        {"caching-no", is_on && client->is_opt_out && client->has_chosen},
        {"noloop", is_on && client->is_no_loop},
        {"broken_redirect", is_on && client->is_broken},
    };
    size_t count = 0;
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        count += flags[i].is_set;
    }
    resp_set(writer, count);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i].is_set) {
            resp_bulk_string(writer, flags[i].name);
        }
    }
}

static void cmd_client_trackinginfo(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    const struct tracking_client *client = call->redis->tracking;
    const struct list *prefixes = client == NULL ? NULL : &client->prefixes;
    size_t count = 0;
    resp_map(writer, 3);
    resp_bulk_string(writer, "flags");
    put_flags(client, writer);
    resp_bulk_string(writer, "redirect");
    cmd_client_getredir(call);
    resp_bulk_string(writer, "prefixes");
    for (const struct list *at = client == NULL ? NULL : prefixes->next; at != prefixes;
         at = at->next) {
        count++;
    }
    resp_array(writer, count);
    for (const struct list *at = client == NULL ? NULL : prefixes->next; at != prefixes;
         at = at->next) {
        resp_bulk(writer,
                  tracked_prefix_text(CONTAINER_OF(at, struct prefix_client, of_client)->prefix));
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "connection"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("client|caching"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Turns tracking on or off for the next request",
     .syntax = "{YES | NO}",
     .redis = HANDLER(.execute = cmd_client_caching, .id = REDIS_CLIENT_CACHING)},
    {.name = WITH_DEFAULTS("client|getredir"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Returns the id of the client that receives this connection's invalidations",
     .redis = HANDLER(.execute = cmd_client_getredir)},
    {.name = WITH_DEFAULTS("client|tracking"),
     .arity = -3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.0.0",
     .complexity = "O(N), N prefixes",
     .summary = "Turns invalidation messages for client-side caching on or off",
     .syntax =
         "{ON | OFF} [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
     .redis = HANDLER(.execute = cmd_client_tracking)},
    {.name = WITH_DEFAULTS("client|trackinginfo"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Returns the connection's tracking settings",
     .redis = HANDLER(.execute = cmd_client_trackinginfo)},
};

const struct command_rows redis_tracking_rows = COMMAND_ROWS(rows);
