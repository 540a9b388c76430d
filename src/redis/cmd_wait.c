/*
 * WAIT and WAITAOF: reply when enough replicas have stored the connection's writes, or at the
 * timeout. A write is acknowledged once it is on the disks of a majority, and replicas store
 * entries on disk. So WAITAOF always reports one local disk, and otherwise counts like WAIT. Only
 * the leader knows what the replicas have stored. Other servers poll it while any client waits,
 * with one query for all clients:
 *
 *     client ── WAIT ──► follower ── which entries do your followers have? ──► leader
 *     client ◄── 2 ───── follower ◄── 100, 102 ───────────────────────────────  │
 *                          └── too few: asks again ─────────────────────────────►
 *
 * A WAIT ignores the replies to queries that were sent before it, because they may lack the newest
 * writes.
 */
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/number.h"
#include "cluster/peers/messages.h"

enum { ASKS_PER_HEARTBEAT = 10 };

/* ---- what is known of the replicas ---- */

static struct replicas *replicas_of(const struct front *front)
{
    return &front->redis->replicas;
}

static void on_answer(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct replicas *replicas = replicas_of(front_of(caller->node));
    replicas->is_asking = false;
    if (result->reply.status != 0) {
        return; /* is_over asks again. */
    }
    struct reader indexes = reader_of(result->reply.data);
    replicas->answered = request->id;
    replicas->count = 0;
    while (indexes.left > 0 && replicas->count < MEMBERS_MAX) {
        replicas->indexes[replicas->count++] = reader_u64(&indexes);
    }
}

static void init(struct front *front)
{
    caller_init(&replicas_of(front)->caller, front->node, on_answer);
}

static void done(struct front *front)
{
    caller_done(&replicas_of(front)->caller);
}

/* Asks the leader, unless an answer is on its way. */
static void ask(struct front *front)
{
    struct replicas *replicas = replicas_of(front);
    const uint64_t now_ms = front_now_ms(front);
    const struct request request = {
        .caller = &replicas->caller,
        .id = replicas->question_count + 1,
        .started_us = io_now_us(front->io),
        .is_read = true,
    };
    if (replicas->is_asking || now_ms < replicas->ask_ms) {
        return;
    }
    replicas->ask_ms = now_ms + front->config->timing.heartbeat_ms / ASKS_PER_HEARTBEAT;
    if (ask_for_replicas(&request)) {
        replicas->question_count++;
        replicas->is_asking = true;
    }
}

/* Returns how many replicas have stored the log up to this entry, as far as this server knows. */
static uint64_t count_replicas(const struct front *front, uint64_t revision)
{
    const uint64_t index = minus(revision, kv_skipped_revisions(view_keys(front->node)));
    const struct members members = view_members(front->node);
    const struct replicas *replicas = replicas_of(front);
    const bool leads = view_is_leader(front->node);
    uint64_t count = 0;
    for (size_t i = 0; leads && i < members.count; i++) {
        count += members.at[i].id != front->config->id && members.at[i].match_index >= index;
    }
    for (size_t i = 0; !leads && i < replicas->count; i++) {
        count += replicas->indexes[i] >= index;
    }
    /* A write that was answered is on a quorum of the voters. Without the leader, which is one of
     * them, that is half of the voters. */
    return larger(count, members.committed_voter_count / 2);
}

/* ---- WAIT ---- */

/* Whether the count contains every write that this connection has made before its WAIT. */
static bool is_certain(const struct client_connection *connection)
{
    const struct front *front = connection->front;
    return view_is_leader(front->node) ||
           replicas_of(front)->answered >= redis_of(connection)->replicas.wanted_answer;
}

static void put_counted(const struct redis_connection *redis, uint64_t replicas,
                        const struct resp_writer *writer)
{
    if (redis->replicas.is_for_disks) {
        resp_array(writer, 2);
        resp_integer(writer, 1);
    }
    resp_integer(writer, (int64_t)replicas);
}

static void put_count(const struct client_connection *connection, const struct resp_writer *writer)
{
    const struct redis_connection *redis = redis_of(connection);
    const uint64_t count = count_replicas(connection->front, redis->write_revision);
    if (count >= redis->replicas.wanted || is_certain(connection)) {
        put_counted(redis, count, writer);
    } else {
        redis_error_of(KV_ERR_NO_LEADER, NULL, writer);
    }
}

/* Whether a waiting client gets its answer now. Otherwise a follower asks the leader again. */
static bool is_over(struct client_connection *connection)
{
    struct front *front = connection->front;
    const struct redis_connection *redis = redis_of(connection);
    const uint64_t now_ms = front_now_ms(front);
    /* After a short timeout, the leader gets the time to answer. */
    const bool has_answer =
        is_certain(connection)
            ? now_ms >= redis->deadline_ms ||
                  count_replicas(front, redis->write_revision) >= redis->replicas.wanted
            : now_ms >= redis->deadline_ms && now_ms >= redis->replicas.answer_ms;
    if (has_answer || connection->ended || redis->replicas.is_unblocked) {
        return true;
    }
    if (!view_is_leader(front->node)) {
        ask(front);
    }
    return false;
}

static void answer(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    const struct resp_writer writer = {.out = &connection->front->redis->text,
                                       .version = redis->version};
    if (redis->replicas.is_unblocked) {
        resp_error(&writer, "%s", client_unblocked_text);
        redis->replicas.is_unblocked = false;
    } else {
        put_count(connection, &writer);
    }
    redis_answer_late(connection);
}

static const struct redis_wait for_replicas = {
    .is_over = is_over, .end = answer, .is_blocked = true};

/* Reads the timeout and begins to wait. */
static void wait_for(const struct handler_call *call, int64_t wanted, struct slice timeout)
{
    struct front *front = call->front;
    struct redis_connection *redis = call->redis;
    int64_t timeout_ms = 0;
    if (!number_parse(timeout, &timeout_ms)) {
        resp_error(call->writer, "ERR timeout is not an integer or out of range");
        return;
    }
    if (timeout_ms < 0) {
        resp_error(call->writer, "ERR timeout is negative");
        return;
    }
    redis->replicas.wanted = wanted < 0 ? 0 : (uint64_t)wanted;
    redis->replicas.wanted_answer = replicas_of(front)->question_count + 1;
    const bool is_done = is_certain(call->connection) &&
                         count_replicas(front, redis->write_revision) >= redis->replicas.wanted;
    if (is_done) {
        put_count(call->connection, call->writer);
    } else if (redis->is_executing_local) { /* EXEC must not wait. */
        put_counted(redis, count_replicas(front, redis->write_revision), call->writer);
    } else {
        const uint64_t now_ms = front_now_ms(front);
        redis->timeline.waits_since_us = io_now_us(front->io);
        redis->replicas.answer_ms = view_leader_deadline_ms(front->node, now_ms);
        redis_wait(call->connection, &for_replicas,
                   timeout_ms == 0 ? UINT64_MAX : now_ms + (uint64_t)timeout_ms);
        ask(front);
    }
}

static void cmd_wait(const struct handler_call *call)
{
    int64_t wanted = 0;
    if (!number_parse(call->request->arguments[1], &wanted)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
        return;
    }
    call->redis->replicas.is_for_disks = false;
    wait_for(call, wanted, call->request->arguments[2]);
}

static void cmd_waitaof(const struct handler_call *call)
{
    int64_t local = 0;
    int64_t wanted = 0;
    if (!number_parse(call->request->arguments[1], &local) ||
        !number_parse(call->request->arguments[2], &wanted)) {
        resp_error(call->writer, "ERR value is not an integer or out of range");
    } else if (local < 0 || local > 1) {
        resp_error(call->writer, "ERR value is out of range, value must between 0 and 1");
    } else if (wanted < 0) {
        resp_error(call->writer, "ERR value is out of range, must be positive");
    } else {
        call->redis->replicas.is_for_disks = true;
        wait_for(call, wanted, call->request->arguments[3]);
    }
}

bool wait_unblock(struct client_connection *connection, bool is_error)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->wait != &for_replicas) {
        return false;
    }
    redis->replicas.is_unblocked = is_error;
    redis->deadline_ms = 0;
    node_wake(connection->front->node); /* The next turn answers. */
    return true;
}

const struct redis_hooks replicas_hooks = {.init = init, .done = done};

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "wait",
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_BEGINS_BATCH,
     .group = "generic",
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Waits until the connection's writes are on enough replicas",
     .syntax = "numreplicas timeout",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_wait)},
    {.name = "waitaof",
     .arity = 4,
     .flags = ROW_NOSCRIPT | ROW_BEGINS_BATCH,
     .group = "generic",
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Waits until the connection's writes are on enough disks",
     .syntax = "numlocal:integer numreplicas timeout",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_waitaof)},
};

const struct command_rows redis_wait_rows = COMMAND_ROWS(rows);
