/*
 * Redis clients that change the shelf (shelf.h) and search it at any server. A round is a pipeline,
 * a transaction or a script of a few parts:
 *
 *     [writes, a new mark] a search, [writes, a new mark] a search ...
 *
 * The reply to a search must be right for one state between the request and the reply, which has
 * the mark before it. The states within a transaction are not in the log, so only searches after
 * its last write are checked. An earlier one still makes the index read keys that then change
 * again. After the faults, each client must get a result.
 */
#include "sim/clients/client_kinds.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "cluster/node.h"
#include "search/indexer/index_status.h"
#include "search/state/index/engine.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"
#include "sim/search/queries.h"
#include "sim/search/shelf.h"
#include "store/kv/kv.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PATIENCE_US = 4 * 1000 * 1000,
    /* All clients are active in the same short bursts, so that few requests overlap often. */
    BURST_PERIOD_US = 4200 * 1000,
    BURST_ROUNDS = 3,
    PAUSE_US_MAX = 5 * 1000,
    PARTS_MAX = 5,
    WRITES_MAX = 6,        /* of a part */
    RECOGNIZED_SIZE = 128, /* An entry of these clients has SHELF_PREFIX in its first bytes. */
};

enum round_form { PIPELINE, TRANSACTION, SCRIPT };

/* Executes ARGV as commands, each after the number of its words. */
static const char script[] =
    "local replies, at = {}, 1 while at <= #ARGV do "
    "replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) "
    "at = at + ARGV[at] + 1 end return replies";

struct round_part {
    struct shelf_query query;
    size_t position; /* of the search among the commands */
    uint64_t mark;   /* that the command before it writes; 0: none */
};

struct search_client {
    struct tcp_link link;
    uint64_t round_count;
    bool has_recovered; /* It has got a result since the faults ended. */
    uint64_t mark;
    enum round_form form;
    struct round_part parts[PARTS_MAX];
    size_t part_count;
    size_t command_count;
    struct buf words;     /* of the command that is being built */
    struct buf request;   /* for a script, its words */
    struct buf replies;   /* that wait for the reference state machine */
    uint64_t first_index; /* committed at the request */
    uint64_t last_index;  /* committed at the reply */
};

struct search_clients {
    struct simulation *simulation;
    struct search_client clients[SHELF_CLIENTS];
    struct shelf *history;
    size_t history_count;
    size_t history_capacity;
    bool has_changed;
};

static struct search_client *client_of(struct tcp_link *link)
{
    return CONTAINER_OF(link, struct search_client, link);
}

static const struct shelf *newest_shelf(const struct search_clients *clients)
{
    return &clients->history[clients->history_count - 1];
}

/* Replaces the bytes that are not printable. */
static void make_readable(struct buf *text)
{
    for (size_t i = 0; i < text->size; i++) {
        text->data[i] = text->data[i] < ' ' || text->data[i] > '~' ? ' ' : text->data[i];
    }
}

/* ---- requests ---- */

static void end_command(struct search_client *client)
{
    const struct slice words = buf_slice(&client->words);
    if (client->form == SCRIPT) {
        redis_put_words(&client->request, "%zu", reader_count_sized(reader_of(words)));
        buf_append_slice(&client->request, words);
    } else {
        redis_request_encode(words, &client->request);
    }
    static const char *const forms[] = {"pipeline", "transaction", "script"};
    make_readable(&client->words);
    SIMULATION_TRACE(client->link.simulation, sim_host_address(client->link.host), "%s:%.*s",
                     forms[client->form], SLICE_ARGS(words));
    buf_clear(&client->words);
    client->command_count++;
}

/* Returns the mark. */
static uint64_t put_writes(struct search_client *client)
{
    struct simulation *simulation = client->link.simulation;
    for (uint64_t left = simulation_draw(simulation, 1, WRITES_MAX); left > 0; left--) {
        shelf_put_write(simulation, newest_shelf(client->link.clients), &client->words);
        end_command(client);
    }
    redis_put_words(&client->words, "SET %s %" PRIu64, shelf_marks[client->link.number],
                    ++client->mark);
    end_command(client);
    return client->mark;
}

/* A reply that exceeds every limit rolls the transaction back. */
static void put_rollback(struct search_client *client)
{
    (void)put_writes(client);
    redis_put_words(&client->words, "SADD " SHELF_PREFIX "set member");
    end_command(client);
    redis_put_words(&client->words, "SRANDMEMBER " SHELF_PREFIX "set -1000000000000");
    end_command(client);
    client->part_count = 0;
}

static void put_commands(struct search_client *client)
{
    struct simulation *simulation = client->link.simulation;
    const bool rolls_back = client->form != PIPELINE && simulation_chance(simulation, 25);
    client->command_count = 0;
    client->part_count = simulation_draw(simulation, 1, PARTS_MAX) - rolls_back;
    for (size_t i = 0; i < client->part_count; i++) {
        struct round_part *part = &client->parts[i];
        part->mark = !simulation->workload->quiet && simulation_chance(simulation, 30)
                         ? put_writes(client)
                         : 0;
        part->query =
            shelf_query_draw(simulation, newest_shelf(client->link.clients), &client->words);
        part->position = client->command_count;
        end_command(client);
    }
    if (rolls_back) {
        put_rollback(client);
    }
}

static bool awaits_recovery(const struct search_client *client)
{
    return client->mark > 0 && !client->has_recovered;
}

static void rest(struct tcp_link *link)
{
    struct simulation *simulation = link->simulation;
    tcp_link_end_round(link);
    const bool ends_burst = ++client_of(link)->round_count % BURST_ROUNDS == 0;
    const uint64_t idle_us =
        ends_burst ? BURST_PERIOD_US - sim_world_now(simulation->world) % BURST_PERIOD_US : 0;
    if (link->state != LINK_DOWN &&
        (!simulation->workload->quiet || awaits_recovery(client_of(link)))) {
        sim_world_schedule_in(simulation->world, &link->next,
                              idle_us + simulation_draw(simulation, 1, PAUSE_US_MAX));
    }
}

/* Makes the servers treat the shelf like a large index. */
static void tune_servers(struct simulation *simulation)
{
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct kvapp_node *node = simulation->cluster->servers[i].node;
        struct search_engine *engine = node == NULL ? NULL : node_search(node);
        if (engine == NULL) {
            continue;
        }
        engine->saved_memory_min = 0;
        engine->alter_wait_ms = 0;
        ENGINE_FOR_EACH (index, &engine->indexes) {
            if (index->scan.loaded > 0 && index->uses > 0) {
                simulation_reached(simulation, REACHED_SAVED_INDEX);
            }
        }
    }
}

static void on_next(struct tcp_link *link)
{
    struct search_client *client = client_of(link);
    struct simulation *simulation = link->simulation;
    if ((simulation->workload->quiet && !awaits_recovery(client)) || link->is_asking) {
        return;
    }
    tune_servers(simulation);
    /* Without a leader the clients continue, since that is when a server could be behind. */
    if (client->replies.size > 0 || link->must_close) {
        rest(link);
        return;
    }
    client->form = simulation->workload->quiet || simulation_chance(simulation, 60)
                       ? PIPELINE
                       : (enum round_form)simulation_draw(simulation, TRANSACTION, SCRIPT);
    client->first_index = simulation->reference_log->committed_count;
    buf_clear(&client->request);
    if (client->form == SCRIPT) {
        redis_put_words(&client->request, "EVAL");
        buf_put_sized(&client->request, slice_of_string(script));
        redis_put_words(&client->request, "0");
        put_commands(client);
        redis_request_encode(buf_slice(&client->request), &client->words);
        buf_move(&client->request, &client->words);
    } else {
        buf_print(&client->request, "%s", client->form == TRANSACTION ? "MULTI\r\n" : "");
        put_commands(client);
        buf_print(&client->request, "%s", client->form == TRANSACTION ? "EXEC\r\n" : "");
    }
    tcp_link_ask(link, buf_slice(&client->request), PATIENCE_US);
}

/* ---- replies ---- */

/* Returns an empty slice if that reply is not complete. */
static struct slice reply_at(struct slice replies, size_t position)
{
    size_t begin = 0;
    size_t end = 0;
    for (size_t i = 0; i <= position; i++) {
        struct redis_reply value;
        begin = end;
        const int err = redis_reply_next_whole(replies, &value, &end);
        CHECK(err == 0 || err == KV_ERR_INCOMPLETE);
    }
    return slice_of(replies.data + begin, end - begin);
}

static bool begins_with(struct slice reply, const char *text)
{
    return slice_has_prefix(reply, slice_of_string(text));
}

/* Whether faults can explain the error. */
static bool is_refusal(struct slice reply)
{
    static const char *const codes[] = {"-CLUSTERDOWN", "-LOADING",  "-MOVED",
                                        "-OOM",         "-READONLY", "-TRYAGAIN"};
    bool is_known = false;
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        is_known = is_known || begins_with(reply, codes[i]);
    }
    return is_known;
}

static bool fits_a_state(const struct search_client *client, const struct shelf_query *query,
                         uint64_t mark, struct slice reply)
{
    const struct search_clients *clients = client->link.clients;
    for (size_t i = clients->history_count; i-- > 0;) {
        const struct shelf *shelf = &clients->history[i];
        if (shelf->index <= client->last_index && shelf->marks[client->link.number] >= mark &&
            shelf_query_fits(query, shelf, reply)) {
            return true;
        }
        if (shelf->index <= client->first_index) {
            break;
        }
    }
    return false;
}

static void check_part(struct search_client *client, const struct round_part *part)
{
    struct simulation *simulation = client->link.simulation;
    const struct slice replies = buf_slice(&client->replies);
    const struct slice reply = reply_at(replies, part->position);
    const bool is_marked =
        part->mark != 0 && begins_with(reply_at(replies, part->position - 1), "+OK");
    if (is_refusal(reply)) {
        return;
    }
    client->has_recovered = simulation->healed;
    if (!fits_a_state(client, &part->query, is_marked ? part->mark : 0, reply)) {
        make_readable(&client->replies);
        simulation_fail(simulation, "search",
                        "no state from entry %" PRIu64 " to %" PRIu64
                        " explains the reply to command %zu of %s: %.*s",
                        client->first_index, client->last_index, part->position + 1,
                        sim_host_address(client->link.host), SLICE_ARGS(reply));
    } else if (part->query.form == SHELF_HYBRID && shelf_mentions(reply, "__key")) {
        simulation_reached(simulation, REACHED_HYBRID_SEARCH);
    } else if (begins_with(reply, "*") && !begins_with(reply, "*1\r")) {
        simulation_reached(simulation,
                           client->form == PIPELINE ? REACHED_SEARCH : REACHED_SEARCH_ON_FORK);
    }
}

/* With crash faults, the reference state machine may lag behind the committed entries. */
static void check_round(struct search_client *client)
{
    const struct simulation *simulation = client->link.simulation;
    if (client->replies.size == 0 ||
        kv_applied_index(simulation->reference_log->reference) < client->last_index) {
        return;
    }
    for (size_t i = client->part_count; i-- > 0 && !simulation_failed(simulation);) {
        check_part(client, &client->parts[i]);
        if (client->form != PIPELINE && client->parts[i].mark != 0) {
            break;
        }
    }
    buf_clear(&client->replies);
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct search_client *client = client_of(link);
    const size_t reply_counts[] = {[PIPELINE] = client->command_count,
                                   [TRANSACTION] = client->command_count + 2,
                                   [SCRIPT] = 1};
    const struct slice last = reply_at(bytes, reply_counts[client->form] - 1);
    if (!link->is_asking || last.size == 0) {
        return link->is_asking ? 0 : bytes.size;
    }
    struct redis_reply header = {0};
    size_t header_size = 0;
    CHECK(redis_reply_decode(last, &header, &header_size) == 0);
    SIMULATION_TRACE(link->simulation, sim_host_address(link->host), "last reply: %.*s",
                     (int)header_size - 2, (const char *)last.data);
    if (client->form == PIPELINE) {
        buf_append_slice(&client->replies, bytes);
    } else if (header.kind == '*') {
        buf_append(&client->replies, last.data + header_size, last.size - header_size);
    } else if (client->part_count == 0 && shelf_mentions(last, "too large")) {
        simulation_reached(link->simulation, REACHED_INDEXED_ROLLBACK);
    }
    client->last_index = link->simulation->reference_log->committed_count;
    check_round(client);
    if (simulation_chance(link->simulation, is_refusal(last) ? 100 : 15)) {
        tcp_link_end_round(link);
        tcp_link_close(link); /* The next round goes to any server. */
    } else {
        rest(link);
    }
    return bytes.size;
}

/* ---- the log ---- */

static bool is_on_shelf(const struct command *command)
{
    const struct command first = command_first(command);
    return begins_with(first.key, SHELF_PREFIX) ||
           shelf_mentions(
               slice_of(first.arguments.data, least(first.arguments.size, RECOGNIZED_SIZE)),
               SHELF_PREFIX);
}

static bool intercept(void *state, const struct client_entry *entry)
{
    struct search_clients *clients = state;
    clients->has_changed = entry->command != NULL && is_on_shelf(entry->command);
    return clients->has_changed;
}

static void add_state(struct search_clients *clients, struct shelf shelf)
{
    shelf_scan(&shelf, clients->simulation->reference_log->reference);
    clients->history = memory_make_room(clients->history, clients->history_count,
                                        &clients->history_capacity, sizeof shelf);
    clients->history[clients->history_count++] = shelf;
}

static bool has_expired_keys(const void *state)
{
    const struct search_clients *clients = state;
    return kv_time_ms(clients->simulation->reference_log->reference) >=
           newest_shelf(clients)->due_ms;
}

static void check_state(void *state, uint64_t)
{
    struct search_clients *clients = state;
    if (clients->has_changed || has_expired_keys(clients)) {
        add_state(clients, *newest_shelf(clients));
    }
    for (size_t i = 0; i < SHELF_CLIENTS; i++) {
        check_round(&clients->clients[i]);
    }
}

/* ---- start and end ---- */

static void heal(void *state)
{
    struct search_clients *clients = state;
    for (size_t i = 0; i < SHELF_CLIENTS; i++) {
        tcp_link_heal(&clients->clients[i].link, true);
    }
}

static const char *missing(const void *state)
{
    const struct search_clients *clients = state;
    for (size_t i = 0; i < SHELF_CLIENTS; i++) {
        if (awaits_recovery(&clients->clients[i])) {
            return "a client's searches are not answered";
        }
    }
    return NULL;
}

static const char *find_defect(const struct kvapp_node *node, bool may_be_full)
{
    const struct search_view search = view_search(node);
    const bool is_searchable = view_indexes_are_current(node) && search.building == 0 &&
                               (search.out_of_memory == 0 || may_be_full);
    return is_searchable ? NULL : "its search indexes are incomplete";
}

/* A cluster that follows a Redis refuses other writes. */
static bool may_run(const struct simulation *simulation)
{
    return clients_with(simulation, CLIENTS_EXCLUSIVE) == NULL;
}

static void init(struct client_group *group)
{
    struct search_clients *clients = group->state;
    clients->simulation = group->simulation;
    add_state(clients, (struct shelf){0});
    for (size_t i = 0; i < SHELF_CLIENTS; i++) {
        tcp_link_init(&clients->clients[i].link, group, on_next, on_received, rest);
    }
}

static void done(void *state)
{
    struct search_clients *clients = state;
    for (size_t i = 0; i < SHELF_CLIENTS; i++) {
        buf_done(&clients->clients[i].words);
        buf_done(&clients->clients[i].request);
        buf_done(&clients->clients[i].replies);
    }
    free(clients->history);
}

const struct client_kind search_kind = {
    .size = sizeof(struct search_clients),
    .may_run = may_run,
    .init = init,
    .done = done,
    .intercept = intercept,
    .has_expired_keys = has_expired_keys,
    .check_state = check_state,
    .scripted = is_on_shelf,
    .heal = heal,
    .missing = missing,
    .find_defect = find_defect,
};
