/*
 * Clients that use scripts as applications do. Each connects to any server:
 *
 *     the worker     sends commands, scripts and transactions in one pipeline, all on one counter,
 *                    and caches what it reads (CLIENT TRACKING)
 *     the listener   subscribes to what the worker's scripts publish
 *
 * Only the worker changes its counter, so it knows every reply in advance. After an unknown outcome
 * it switches to a new counter. Its cached value must be invalidated by the time it gets the reply
 * to its own write. The listener must receive each message exactly once, provided that its server
 * has applied the script's entry.
 */
#include "sim/clients/client_kinds.h"

#include "base/memory.h"
#include "base/number.h"
#include "cluster/state_machine/replay.h"
#include "redis/connection.h"
#include "server/connections/front.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PATIENCE_US = 8 * 1000 * 1000,
    REQUESTS_MAX = 8, /* in a pipeline */
    REPLIES_MAX = 3 + 4 * REQUESTS_MAX,
    HALF_DONE = 1000000, /* A counter is above that only within a transaction. */
};

static const char prefix[] = "worked:";

enum expected_kind {
    EXPECT_ANY,
    EXPECT_PONG,
    EXPECT_COPY, /* of the counter */
    EXPECT_COUNT,
    EXPECT_SCRIPT,
    EXPECT_EXEC,
};

struct message {
    uint64_t subscription; /* that was confirmed when the script was sent; 0: none */
    uint64_t committed;    /* The script was answered, and its entry is at most this one. */
    uint64_t received;     /* the subscription that has got it */
    uint64_t counter;      /* of the worker; it changes when scripts may be left on their way */
};

struct script_clients {
    struct simulation *simulation;

    struct tcp_link worker;
    bool has_greeted;
    uint64_t counter; /* the number in its key */
    int64_t count;
    bool has_copy;
    int64_t copy;
    enum expected_kind expected[REPLIES_MAX];
    size_t expected_count;
    size_t answered;
    size_t next_message; /* that of the next script that is answered */
    bool has_command;    /* A command of the pipeline has succeeded, */
    bool has_script;     /* and a script behind it. */

    struct tcp_link listener;
    uint64_t subscription_count;
    uint64_t subscription; /* the number of the present one; 0: none is confirmed */
    uint64_t gaps;         /* gaps_of its server, at the confirmation */
    uint64_t applied;      /* of its server, when the newest PING was sent */
    size_t newest;         /* the last message that the listener has got */
    size_t checked;        /* messages that need not be checked again */

    struct message *messages;
    size_t message_count;
    size_t message_capacity;
};

/* Returns the node to which the link is connected, or NULL if that process has ended. */
static const struct kvapp_node *node_of(const struct tcp_link *link)
{
    const struct server *server = link->server;
    return server != NULL && server->starts == link->server_start ? server->node : NULL;
}

/* ---- the worker ---- */

static void expect(struct script_clients *clients, enum expected_kind kind, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        clients->expected[clients->expected_count++] = kind;
    }
}

static void add_script(struct script_clients *clients, const char *key, struct buf *out)
{
    const struct kvapp_node *node = node_of(&clients->listener);
    /* A server cannot tell the age of entries that it missed before it first heard of a leader. */
    const bool is_logged = node != NULL && node->replay->first_term != 0;
    buf_print(out,
              "EVAL \"local n = redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'jobs', ARGV[1]) "
              "return n\" 1 %s %zu\r\n",
              key, clients->message_count);
    clients->messages = memory_make_room(clients->messages, clients->message_count,
                                         &clients->message_capacity, sizeof *clients->messages);
    clients->messages[clients->message_count++] = (struct message){
        .subscription = is_logged ? clients->subscription : 0, .counter = clients->counter};
    expect(clients, EXPECT_SCRIPT, 1);
}

static void worker_next(struct tcp_link *link)
{
    struct script_clients *clients = link->clients;
    struct simulation *simulation = clients->simulation;
    struct buf key = {0};
    struct buf out = {0};
    if (simulation->workload->quiet || clients->expected_count > 0) {
        return;
    }
    buf_print(&key, "%s%" PRIu64 "%c", prefix, clients->counter, '\0');
    const char *name = (const char *)key.data;
    if (!clients->has_greeted) {
        buf_print(&out, "HELLO 3\r\nCLIENT TRACKING ON\r\n");
        expect(clients, EXPECT_ANY, 2);
        clients->has_greeted = true;
    }
    buf_print(&out, "PING\r\n");
    expect(clients, EXPECT_PONG, 1);
    clients->next_message = clients->message_count;
    clients->has_command = false;
    clients->has_script = false;
    for (uint64_t left = simulation_draw(simulation, 0, REQUESTS_MAX); left > 0; left--) {
        const uint64_t kind = simulation_draw(simulation, 0, 3);
        if (kind == 0) {
            add_script(clients, name, &out);
        } else if (kind == 1) {
            buf_print(&out, "MULTI\r\nINCRBY %s %d\r\nDECRBY %s %d\r\nEXEC\r\n", name, HALF_DONE,
                      name, HALF_DONE - 1);
            expect(clients, EXPECT_ANY, 3);
            expect(clients, EXPECT_EXEC, 1);
        } else {
            buf_print(&out, "%s %s\r\n", kind == 2 ? "GET" : "INCR", name);
            expect(clients, kind == 2 ? EXPECT_COPY : EXPECT_COUNT, 1);
        }
    }
    tcp_link_ask(link, buf_slice(&out), PATIENCE_US);
    buf_done(&key);
    buf_done(&out);
}

static void worker_lost(struct tcp_link *link)
{
    struct script_clients *clients = link->clients;
    if (clients->expected_count > 0) {
        clients->counter++;
        clients->count = 0;
    }
    clients->has_greeted = false;
    clients->has_copy = false;
    clients->expected_count = 0;
    clients->answered = 0;
    tcp_link_rest(link);
}

/* Checks the reply to a request that has added one to the counter. */
static void check_count(struct script_clients *clients, enum expected_kind kind,
                        const struct redis_reply *reply)
{
    clients->count++;
    if (reply->kind != ':' || reply->number != clients->count) {
        simulation_fail(clients->simulation, "exactly-once",
                        "counter %" PRIu64 " of the worker is %" PRId64 " instead of %" PRId64,
                        clients->counter, reply->number, clients->count);
    }
    if (kind != EXPECT_SCRIPT && clients->has_script) {
        simulation_reached(clients->simulation, REACHED_MIXED);
    }
    clients->has_script |= kind == EXPECT_SCRIPT && clients->has_command;
    clients->has_command |= kind != EXPECT_SCRIPT;
}

static void check_reply(struct script_clients *clients, enum expected_kind kind,
                        const struct redis_reply *reply)
{
    struct simulation *simulation = clients->simulation;
    struct message *message =
        kind == EXPECT_SCRIPT ? &clients->messages[clients->next_message++] : NULL;
    if (reply->kind == '-' || kind == EXPECT_ANY) {
        return;
    }
    if (kind == EXPECT_PONG && clients->has_copy && clients->copy != clients->count) {
        simulation_fail(simulation, "tracking",
                        "the worker has counted to %" PRId64 ", but still caches %" PRId64,
                        clients->count, clients->copy);
    } else if (kind == EXPECT_COPY) {
        clients->has_copy = true;
        clients->copy = 0;
        if ((!reply->null && !number_parse(reply->text, &clients->copy)) ||
            (clients->copy != clients->count && simulation->cluster->reads != KVAPP_READS_STALE)) {
            simulation_fail(simulation, "linearizability",
                            "the worker has counted to %" PRId64 ", but reads %" PRId64,
                            clients->count, clients->copy);
        }
    } else if (kind != EXPECT_PONG) {
        check_count(clients, kind, reply);
    }
    if (message != NULL) {
        message->committed = simulation->reference_log->committed_count;
    }
}

/* Takes a reply or a message about copies. Returns its size, or 0 if it is not complete. */
static size_t worker_take(struct script_clients *clients, struct slice bytes)
{
    struct redis_reply values[4];
    size_t size = redis_replies_decode(bytes, values, 1);
    if (size > 0 && values[0].kind == '>') { /* "invalidate", and null or an array with one key */
        size = redis_replies_decode(bytes, values, 3);
        size = size > 0 && !values[2].null ? redis_replies_decode(bytes, values, 4) : size;
        const struct kvapp_node *node = node_of(&clients->worker);
        if (size > 0 && clients->has_copy && node != NULL && node->core.role != RAFT_LEADER) {
            simulation_reached(clients->simulation, REACHED_COPY);
        }
        clients->has_copy &= size == 0;
        return size;
    }
    if (size == 0 || clients->answered == clients->expected_count) {
        return 0;
    }
    const enum expected_kind kind = clients->expected[clients->answered];
    const bool is_array = kind == EXPECT_EXEC && values[0].kind == '*';
    size = is_array ? redis_replies_decode(bytes, values, 3) : size;
    size = values[0].kind == '%' ? 0 : size;
    if (values[0].kind == '%' && redis_reply_next_whole(bytes, values, &size) != 0) {
        return 0; /* The rest of the reply to HELLO is still to come. */
    }
    if (values[0].kind == '-' && redis_reply_starts_with(&values[0], "UNKNOWN")) {
        tcp_link_close(&clients->worker);
        return 0;
    }
    if (size > 0) {
        clients->answered++;
        check_reply(clients, kind, &values[is_array ? 2 : 0]);
    }
    return size;
}

static size_t worker_received(struct tcp_link *link, struct slice bytes)
{
    struct script_clients *clients = link->clients;
    size_t used = 0;
    for (size_t size = 1; size > 0 && !simulation_failed(link->simulation); used += size) {
        size = worker_take(clients, slice_after(bytes, used));
    }
    if (clients->expected_count > 0 && clients->answered == clients->expected_count) {
        clients->expected_count = 0;
        clients->answered = 0;
        if (simulation_chance(link->simulation, 5)) {
            tcp_link_close(link);
        }
        tcp_link_rest(link);
    }
    return used;
}

static bool is_from_worker(const struct command *command)
{
    return slice_has_prefix(command_first(command).key, slice_of_string(prefix));
}

static bool applied(void *state, const struct client_entry *entry)
{
    struct script_clients *clients = state;
    const struct command *command = entry->command;
    const uint64_t index = entry->record->index;
    if (!is_from_worker(command)) {
        return false;
    }
    uint64_t until = 0;
    int64_t count = 0;
    const struct version *version = model_at(clients->simulation->reference_log->model, 0,
                                             command_first(command).key, index, &until);
    if (version != NULL && number_parse(version->value, &count) && count >= HALF_DONE) {
        simulation_fail(clients->simulation, "integrity",
                        "entry %" PRIu64 " has only part of a transaction", index);
    }
    return true;
}

/* ---- the listener ---- */

/* Returns how often the server may have skipped logged messages: it has loaded a snapshot, or has
 * delivered a later message before the log brought the earlier ones. */
static uint64_t gaps_of(const struct kvapp_node *node)
{
    return node->core.skip_count + node->front->redis->pubsub.scripts.early_count;
}

static void listener_next(struct tcp_link *link)
{
    struct script_clients *clients = link->clients;
    const struct kvapp_node *node = node_of(&clients->listener);
    if (clients->simulation->workload->quiet || link->is_asking) {
        return;
    }
    const bool knows_all = clients->subscription != 0 && node != NULL && node->machine.kv != NULL &&
                           gaps_of(node) == clients->gaps &&
                           node->front->redis->pubsub.scripts.deferred.size == 0;
    clients->applied = knows_all ? kv_applied_index(node->machine.kv) : 0;
    tcp_link_ask_line(link, PATIENCE_US, clients->subscription == 0 ? "SUBSCRIBE jobs" : "PING");
}

static void listener_lost(struct tcp_link *link)
{
    struct script_clients *clients = link->clients;
    clients->subscription = 0;
    tcp_link_rest(link);
}

static void check_order(struct script_clients *clients, size_t number)
{
    const struct message *message = &clients->messages[number];
    const struct message *newest = &clients->messages[clients->newest];
    const uint64_t own = clients->subscription;
    if (number < clients->newest && message->counter == newest->counter &&
        message->subscription == own && newest->subscription == own && newest->received == own) {
        simulation_fail(clients->simulation, "subscription",
                        "the listener gets message %zu after message %zu", number, clients->newest);
    }
    if (node_of(&clients->listener) != NULL && message->committed != 0 &&
        message->committed <= clients->listener.server->view.applied_before) {
        simulation_fail(clients->simulation, "restart",
                        "the listener gets message %zu, which its server has only replayed",
                        number);
    }
}

static void take_message(struct script_clients *clients, struct slice text)
{
    const struct kvapp_node *node = node_of(&clients->listener);
    uint64_t number = 0;
    if (!number_parse_digits(text, &number) || number >= clients->message_count ||
        clients->messages[number].received == clients->subscription) {
        simulation_fail(clients->simulation, "subscription",
                        "the listener gets the message %.*s twice, or it was never published",
                        SLICE_ARGS(text));
        return;
    }
    check_order(clients, number);
    clients->messages[number].received = clients->subscription;
    clients->newest = number;
    if (node != NULL && node->core.role != RAFT_LEADER) {
        simulation_reached(clients->simulation, REACHED_SCRIPT_MESSAGE);
    }
}

/* The listener has all that its server had applied when the PING was sent. */
static void check_messages(struct script_clients *clients)
{
    for (; clients->checked < clients->next_message; clients->checked++) {
        const struct message *message = &clients->messages[clients->checked];
        if (message->committed == 0 || message->subscription != clients->subscription) {
            continue;
        }
        if (message->committed > clients->applied) {
            return;
        }
        if (message->received != clients->subscription) {
            simulation_fail(clients->simulation, "subscription",
                            "message %zu of an acknowledged script is lost", clients->checked);
        }
    }
}

static size_t listener_received(struct tcp_link *link, struct slice bytes)
{
    struct script_clients *clients = link->clients;
    struct redis_reply values[4];
    size_t used = 0;
    for (;;) {
        const struct slice rest = slice_after(bytes, used);
        const bool is_pong = redis_replies_decode(rest, values, 1) > 0 && values[0].number == 2;
        const size_t size = redis_replies_decode(rest, values, is_pong ? 3 : 4);
        if (size == 0) {
            return used;
        }
        used += size;
        if (redis_reply_starts_with(&values[1], "message")) {
            take_message(clients, values[3].text);
            continue;
        }
        if (is_pong) {
            check_messages(clients);
        } else {
            clients->subscription = ++clients->subscription_count;
            clients->gaps = node_of(link) == NULL ? 0 : gaps_of(node_of(link));
        }
        tcp_link_rest(link);
    }
}

/* ---- both ---- */

static void init(struct client_group *group)
{
    struct script_clients *clients = group->state;
    clients->simulation = group->simulation;
    tcp_link_init(&clients->worker, group, worker_next, worker_received, worker_lost);
    tcp_link_init(&clients->listener, group, listener_next, listener_received, listener_lost);
}

static void done(void *state)
{
    struct script_clients *clients = state;
    free(clients->messages);
}

const struct client_kind script_kind = {
    .size = sizeof(struct script_clients),
    .init = init,
    .done = done,
    .applied = applied,
    .scripted = is_from_worker,
};
