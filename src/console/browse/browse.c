/*
 * The life of a request:
 *
 *     admission ─► linearizable read ─► login ─► step ─► step ... ─► audit record, response
 *
 * The read comes before the login, so that passwords and permissions are as fresh as the keys.
 * Steps keep no pointer into the map, and wait while a command is suspended. With shards, the steps
 * run where the keys are (gather.h), in a `struct browse` of a guest.
 *
 * Most routes read the map directly, because commands cannot skip or count a prefix, and new
 * commands for that would need a feature level. So each route must name the command whose
 * permission it needs. Live views poll, which needs no state, rechecks permissions and works
 * through every proxy.
 */
#include "console/browse/browse.h"

#include "base/glob.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/number.h"
#include "cluster/interface/migration.h"
#include "console/browse/admission.h"
#include "console/browse/gather.h"
#include "console/browse/ticket.h"
#include "console/pages/pages.h"
#include "search/fan_out/fan_out.h"
#include "search/indexer/index_status.h"
#include "server/connections/front.h"
#include "server/connections/scan_pace.h"
#include "server/http_port/http_pages.h"
#include "server/logins/login.h"
#include "shards/proxy/inquiry.h"
#include "store/kv/memory_scan.h"
#include "wire/http/http_request.h"

#include <stdlib.h>

enum { PATIENCE_US = 5 * 1000 * 1000 }; /* for the leader, or for a suspended command to end */
enum { CALL_PATIENCE_US = 30 * 1000 * 1000 };

enum phase { PHASE_IDLE, PHASE_READING, PHASE_LOGIN, PHASE_STEPS, PHASE_CALLING, PHASE_FAILED };

struct browse {
    struct client_connection *connection;
    enum phase phase;
    const struct route *route; /* NULL: the request is for access_path */
    uint64_t read_id;          /* of the newest linearizable read; older ones have timed out */
    uint64_t deadline_us;
    struct scan_pace pace;
    struct io_timer timer; /* set while the request waits */
    struct query query;
};

static const struct route {
    const char *name;
    route_function *for_redis;
    route_function *for_etcd;    /* NULL: none */
    const struct spread *spread; /* NULL: every shard has the same response */
    bool is_audited;             /* It returns names or values of keys. */
    bool reads_indexes;
    bool needs_no_leader; /* It reads no keys, so the users that this server knows suffice. */
} routes[] = {
    {"keyspaces", route_keyspaces, route_keyspaces, &spread_of_keyspaces, .is_audited = false},
    {"permissions", route_permissions, route_permissions, .is_audited = false},
    {"keys", route_keys, route_keys, &spread_of_keys, .is_audited = true},
    {"memory", route_memory, route_memory, &spread_of_memory, .is_audited = true},
    {"value", route_value, route_etcd_value, &spread_of_key, .is_audited = true},
    {"groups", route_groups, NULL, &spread_of_key, .is_audited = true},
    {"pending", route_pending, NULL, &spread_of_key, .is_audited = true},
    {"document", route_document, NULL, &spread_of_key, .is_audited = true},
    {"indexes", route_indexes, NULL, &spread_of_indexes, .reads_indexes = true},
    {"index", route_index, NULL, &spread_of_index, .is_audited = true, .reads_indexes = true},
    {"search", route_search, .is_audited = true, .reads_indexes = true},
    {"commands", route_commands, .needs_no_leader = true},
};

const char *const parameter_names[PARAMETERS] = {
    [PARAMETER_DB] = "db",       [PARAMETER_KEY] = "key",     [PARAMETER_PREFIX] = "prefix",
    [PARAMETER_MATCH] = "match", [PARAMETER_GROUP] = "group", [PARAMETER_ITEM] = "item",
    [PARAMETER_FIELD] = "field", [PARAMETER_FROM] = "from",   [PARAMETER_ORDER] = "order",
    [PARAMETER_TYPE] = "type",   [PARAMETER_PATH] = "path",   [PARAMETER_INDEX] = "index",
    [PARAMETER_QUERY] = "query", [PARAMETER_COUNT] = "count", [PARAMETER_PARTIAL] = "partial",
};

const char browse_script_sentence[] =
    "this route needs the header X-Requested-With, with any value";

static const char path_prefix[] = "/browse/";
static const char access_path[] = "/browse/access";

static const struct route *route_named(struct slice name)
{
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (slice_equal(name, slice_of_string(routes[i].name))) {
            return &routes[i];
        }
    }
    return NULL;
}

static const struct route *find_route(struct slice path)
{
    const struct slice prefix = slice_of_string(path_prefix);
    return slice_has_prefix(path, prefix) ? route_named(slice_after(path, prefix.size)) : NULL;
}

bool browse_has_path(struct slice path)
{
    return find_route(path) != NULL || slice_equal(path, slice_of_string(access_path));
}

/* ---- the way to the ticket ---- */

void browse_put_page_headers(const struct client_connection *connection,
                             const struct http_request *request, const struct http_page *page,
                             struct buf *out)
{
    char origin[TICKET_ORIGIN_SIZE_MAX];
    if (!slice_has_prefix(slice_of_string(page->type), slice_of_string("text/html")) ||
        !admission_looks_local(connection, request) || !ticket_origin(connection->front, origin)) {
        buf_print(out, PAGE_HEADERS);
    } else if (strchr(origin, '[') != NULL) {
        /* A content security policy cannot name an IPv6 address. */
        buf_print(out, PAGE_HEADERS_WITH(" http://*%s/browse/ticket"), strrchr(origin, ':'));
    } else {
        buf_print(out, PAGE_HEADERS_WITH(" %s/browse/ticket"), origin);
    }
}

static void put_ticket_origin(const struct client_connection *connection,
                              const struct http_request *request, struct buf *out)
{
    char origin[TICKET_ORIGIN_SIZE_MAX];
    if (admission_looks_local(connection, request) && ticket_origin(connection->front, origin)) {
        json_put_text(out, "ticket_origin", origin);
    }
}

/* ---- waiting ---- */

static void on_timer(struct io_timer *timer)
{
    node_wake(CONTAINER_OF(timer, struct browse, timer)->connection->front->node);
}

static enum route_step wait_until(struct browse *browse, uint64_t time_us)
{
    io_timer_set(browse->connection->front->io, &browse->timer, time_us);
    return ROUTE_AGAIN;
}

bool browse_is_waiting(const struct browse *browse)
{
    return io_timer_is_set(&browse->timer);
}

static bool awaits_result(const struct browse *browse)
{
    return browse->phase == PHASE_READING || browse->phase == PHASE_CALLING;
}

void browse_on_result(struct browse *browse, const struct request *request,
                      const struct result *result)
{
    const struct front *front = browse->connection->front;
    if (!awaits_result(browse) || request->id != browse->read_id) {
        return;
    }
    if (browse->phase == PHASE_CALLING) {
        browse->query.call.status = result->reply.status;
        buf_append_slice(&browse->query.call.reply, result->reply.data);
        browse->phase = PHASE_STEPS;
        browse->deadline_us = io_now_us(front->io) + PATIENCE_US;
    } else {
        browse->phase = result->reply.status == 0 ? PHASE_LOGIN : PHASE_FAILED;
    }
    io_timer_cancel(front->io, &browse->timer);
    node_wake(front->node);
}

static enum route_step submit_call(struct browse *browse)
{
    struct client_connection *connection = browse->connection;
    struct route_call *call = &browse->query.call;
    const struct request request = {
        .caller = &connection->caller,
        .id = ++browse->read_id,
        .started_us = io_now_us(connection->front->io),
        .size = (uint32_t)call->command.size,
        .reads = KVAPP_READS_LINEARIZABLE,
        .is_read = true,
        .fails_without_leader = true,
    };
    buf_clear(&call->reply);
    browse->phase = PHASE_CALLING;
    browse->deadline_us = request.started_us + CALL_PATIENCE_US;
    (void)wait_until(browse, browse->deadline_us); /* The result may come immediately. */
    connection_accept(connection, &request);
    if (connection->front->shards->is_sharded) {
        queries_submit(connection->front->shards, &request, buf_slice(&call->command));
    } else {
        submit_anywhere(request, buf_slice(&call->command));
    }
    node_wake(connection->front->node);
    return ROUTE_AGAIN;
}

/* ---- the phases ---- */

/* These return false if the query has failed. */
static bool take_keyspace(struct browse *browse)
{
    struct query *query = &browse->query;
    const struct slice db = query_text(query, PARAMETER_DB);
    uint64_t number = 0;
    query->viewer.is_etcd = slice_is_word(db, "etcd") && browse->route->for_etcd != NULL;
    if (!query->viewer.is_etcd && db.size > 0 &&
        (!number_parse_digits(db, &number) || number >= DATABASES)) {
        reply_fail(
            query, 400,
            "db must be a number from 0 to 15, or etcd, except for streams, documents and indexes");
        return false;
    }
    query->viewer.database = (unsigned)number;
    return true;
}

static bool take_parameters(struct browse *browse, struct slice text)
{
    struct query *query = &browse->query;
    for (size_t i = 0; i < PARAMETERS; i++) {
        (void)http_query_find(text, parameter_names[i], &query->parameters[i]);
        if (query->parameters[i].size > KEY_SIZE_MAX) {
            reply_fail(query, 400, "a parameter exceeds the maximum key size");
            return false;
        }
    }
    return take_keyspace(browse);
}

static void begin_query(struct browse *browse)
{
    browse->query =
        (struct query){.page_factor = 1, .status = 200, .viewer.connection = browse->connection};
    buf_put_u8(&browse->query.out, '{');
    browse->deadline_us = io_now_us(browse->connection->front->io) + PATIENCE_US;
}

static bool is_available(const struct front *front, const struct http_request *request,
                         struct http_refusal *ret_refusal)
{
    if (!request->is_by_script) {
        /* Another site can make a browser send a request, but not with this header. */
        *ret_refusal = (struct http_refusal){403, browse_script_sentence};
    } else if (!view_is_serving(front->node)) {
        *ret_refusal = (struct http_refusal){503, "this server is starting or stopping"};
    } else {
        return true;
    }
    return false;
}

/* Returns false if the response is already complete. */
static bool begin(struct browse *browse, const struct http_request *request)
{
    struct client_connection *connection = browse->connection;
    struct front *front = connection->front;
    struct query *query = &browse->query;
    struct http_refusal refusal;
    begin_query(browse);
    browse->route = find_route(request->path);
    if (!is_available(front, request, &refusal) ||
        (browse->route != NULL && !admission_check(connection, request, &refusal))) {
        reply_fail(query, refusal.status, refusal.sentence);
        return false;
    }
    if (browse->route == NULL) {
        put_ticket_origin(connection, request, &query->out);
        return false;
    }
    if (!take_parameters(browse, request->query)) {
        return false;
    }
    browse->phase = browse->route->needs_no_leader ? PHASE_LOGIN : PHASE_READING;
    if (browse->phase == PHASE_READING) {
        connection->waiting++;
        submit_barrier(&connection->caller, ++browse->read_id, true);
    }
    return true;
}

/* Returns NULL while the keys or the users cannot be read. */
static const struct map *readable_map(struct front *front)
{
    if (view_map(front->node) == NULL) {
        return NULL;
    }
    const struct accounts *accounts = login_present_accounts(front);
    return accounts->is_certain && !accounts->is_waiting && rules_are_current(front)
               ? view_map(front->node)
               : NULL;
}

/* Whether the user may enter the keyspace. If not, fails the query. */
static bool may_enter(struct query *query)
{
    const struct viewer *viewer = &query->viewer;
    if (viewer->is_etcd) {
        return reply_needs(query, "kv.etcd", slice_of(NULL, 0));
    }
    if (!viewer_may_select(viewer, viewer->database)) {
        reply_lacks(query, "select");
        return false;
    }
    return true;
}

/* Whether this shard serves the route to this viewer. If not, fails the query. */
static bool is_served(const struct route *route, struct query *query)
{
    const struct client_connection *connection = query->viewer.connection;
    const struct shards *shards = connection->front->shards;
    if (shards->obstacle != NULL && !route->needs_no_leader) {
        reply_fail(query, 503, shards->obstacle);
    } else if (query->viewer.has_etcd_login && (connection->is_guest || shards->number != 0)) {
        reply_fail(query, 421, admission_etcd_shard_sentence);
    }
    return query->status == 200;
}

/* Whether the route would not read from a partial copy. Otherwise, fails the query. */
static bool is_whole(const struct route *route, struct query *query)
{
    const bool is_partial = query->viewer.is_etcd ? links_are_partial(query->map)
                                                  : (query->map->followed & FOLLOWED_PARTIAL) != 0;
    if (route->is_audited && is_partial) {
        reply_fail(query, 503, "the data is incomplete until a migration's full sync has finished");
    }
    return query->status == 200;
}

static enum route_step gather(struct browse *browse)
{
    struct query *query = &browse->query;
    if (gather_step(query, browse->route->name, browse->route->spread, &browse->timer) ==
        ROUTE_DONE) {
        return ROUTE_DONE;
    }
    browse->deadline_us = query->gathering.deadline_us;
    return wait_until(browse, browse->deadline_us);
}

static enum route_step run_route(struct browse *browse)
{
    struct front *front = browse->connection->front;
    struct query *query = &browse->query;
    const struct route *route = browse->route;
    route_refresh(front->shards); /* The first split may have been applied in this turn. */
    if (!is_served(route, query) || !may_enter(query) || !is_whole(route, query)) {
        return ROUTE_DONE;
    }
    if (!browse->connection->is_guest && gather_is_needed(query, route->spread)) {
        return gather(browse);
    }
    const enum route_step next =
        (query->viewer.is_etcd ? route->for_etcd : route->for_redis)(query);
    if (next != ROUTE_AGAIN) {
        return next == ROUTE_CALL ? submit_call(browse) : ROUTE_DONE;
    }
    return wait_until(browse, io_now_us(front->io) + scan_pace_pause_us(&browse->pace, front));
}

/* `request` is NULL for a guest. */
static enum route_step step(struct browse *browse, const struct http_request *request)
{
    struct front *front = browse->connection->front;
    struct query *query = &browse->query;
    const uint64_t now_us = io_now_us(front->io);
    if (awaits_result(browse) && now_us < browse->deadline_us) {
        return wait_until(browse, browse->deadline_us);
    }
    if (awaits_result(browse) || browse->phase == PHASE_FAILED) {
        return reply_fail(
            query, 503,
            "this server cannot confirm that its keys are current: it has no leader, "
            "is lagging, or is running a long command. Try again, or use another member");
    }
    query->map = readable_map(front);
    if (query->map == NULL ||
        (browse->route->reads_indexes && !view_indexes_are_current(front->node))) {
        return now_us < browse->deadline_us
                   ? wait_until(browse, now_us + SCAN_PAUSE_US)
                   : reply_fail(query, 503,
                                rules_are_current(front)
                                    ? "this server is busy with a long command; try again"
                                    : old_rules_sentence);
    }
    struct http_refusal refusal;
    if (request == NULL && browse->connection->ended) {
        return reply_fail(query, 503, "the user has been deleted");
    }
    if (browse->phase == PHASE_LOGIN && request == NULL) {
        admission_adopt_guest(&query->viewer, query->map);
    } else if (browse->phase == PHASE_LOGIN &&
               !admission_log_in(&query->viewer, query->map, request, &refusal)) {
        return refusal.status == 0 ? wait_until(browse, browse->connection->login_due_ms * 1000)
                                   : reply_fail(query, refusal.status, refusal.sentence);
    }
    browse->phase = PHASE_STEPS;
    browse->deadline_us = now_us + PATIENCE_US;
    query->now_ms = view_time_ms(front->node);
    if (!viewer_refresh(&query->viewer, query->map)) {
        return reply_fail(query, 503, "permissions changed during the request; try again");
    }
    return run_route(browse);
}

static void forget_query(struct query *query)
{
    for (size_t i = 0; i < PARAMETERS; i++) {
        buf_done(&query->parameters[i]);
    }
    buf_done(&query->scan.position);
    inquiry_free(query->gathering.inquiry);
    glob_free(query->scan.glob);
    memory_scan_free(query->memory_scan);
    buf_done(&query->call.command);
    buf_done(&query->call.reply);
    buf_done(&query->search.vector);
    buf_done(&query->out);
    *query = (struct query){0};
}

bool browse_continue(struct browse *browse, const struct http_request *request,
                     struct http_page *ret_page)
{
    struct query *query = &browse->query;
    if (browse_is_waiting(browse)) {
        return false;
    }
    if ((browse->phase != PHASE_IDLE || begin(browse, request)) &&
        step(browse, request) == ROUTE_AGAIN) {
        return false;
    }
    const bool is_json = query->status == 200;
    if (is_json) {
        buf_print(&query->out, "}\n");
    }
    if (is_json && browse->route != NULL && browse->route->is_audited) {
        read_log_success(query, browse->route->name);
    }
    *ret_page =
        (struct http_page){.status = query->status,
                           .type = is_json ? "application/json" : "text/plain; charset=utf-8",
                           .is_web = true,
                           .body = query->out};
    query->out = (struct buf){0};
    forget_query(query);
    browse->phase = PHASE_IDLE;
    browse->connection->login_due_ms = 0;
    login_reset(browse->connection);
    return true;
}

struct browse *browse_new(struct client_connection *connection)
{
    struct browse *browse = memory_new(1, sizeof *browse);
    browse->connection = connection;
    io_timer_init(&browse->timer, on_timer);
    return browse;
}

void browse_free(struct browse *browse)
{
    if (browse != NULL) {
        io_timer_cancel(browse->connection->front->io, &browse->timer);
        forget_query(&browse->query);
        free(browse);
    }
}

/* ---- the part of another server's request ---- */

static void *begin_part(struct client_connection *guest, struct slice question)
{
    struct browse *browse = browse_new(guest);
    begin_query(browse);
    browse->route = route_named(gather_take_question(&browse->query, question));
    browse->phase = PHASE_LOGIN;
    if (browse->route == NULL || browse->route->spread == NULL) {
        reply_fail(&browse->query, 503, "its leader does not know this route");
    } else {
        (void)take_keyspace(browse);
    }
    return browse;
}

static bool step_part(void *state, struct buf *reply)
{
    struct browse *browse = state;
    if (browse_is_waiting(browse) ||
        (browse->query.status == 200 && step(browse, NULL) == ROUTE_AGAIN)) {
        return false;
    }
    gather_put_reply(&browse->query, reply);
    return true;
}

static void end_part(void *state)
{
    browse_free(state);
}

const struct inquiry_handler browse_inquiry_handler = {begin_part, step_part, end_part};
