/*
 * A Redis client that sends generated requests (requests.h) as pipelines, transactions and scripts.
 * It exists only in builds with tiny limits, where such requests exercise uploads, series and
 * loans.
 *
 * The model does not implement all commands, so the client uses a separate database, whose entries
 * the model skips. The servers must still apply those entries without crashing and agree on their
 * digests. Each request must get exactly one reply. Each transaction must take effect completely
 * and exactly once, or not at all if it returns an error.
 */
#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "base/number.h"
#include "sim/checks/reference_log.h"
#include "sim/generated/requests.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"
#include "store/kv/kv.h"

#include <inttypes.h>

enum {
    DATABASE = 8,
    PATIENCE_US = 8 * 1000 * 1000,
    PAUSE_US_MAX = 200 * 1000,
    ROUNDS_MAX = 200, /* in a run */
    ROUND_SIZE_MAX = 4 * COMMAND_SIZE_MAX,
};

/* Its arguments are requests, each after the number of its words. */
static const char script[] =
    "local replies, i = {}, 1 while i <= #ARGV do "
    "replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i])) "
    "i = i + ARGV[i] + 1 end return replies";

enum round { ROUND_SELECT, ROUND_PIPELINE, ROUND_TRANSACTION };

struct generated_client {
    struct tcp_link link;
    struct prng random;
    struct generator generator;
    size_t round_count;
    bool has_selected;
    enum round round;
    size_t replies_left; /* of the present round */
    /* Each transaction increments one counter first, and another one last. Their value must be: */
    uint64_t count_min; /* the transactions that were acknowledged */
    uint64_t count_max; /* those that were not refused */
};

/* ---- requests ---- */

static void put_request(struct generated_client *client, struct slice words, struct buf *out)
{
    redis_request_encode(words, out);
    client->replies_left++;
}

static void put_line(struct generated_client *client, const char *line, struct buf *out)
{
    buf_print(out, "%s\r\n", line);
    client->replies_left++;
}

/* Appends the words of a request that only uses keys of the selected database. */
static void draw_words(struct generated_client *client, bool may_block, struct buf *words)
{
    const struct command_row *row;
    do {
        row = generate_row(&client->generator);
    } while ((command_row_fixed_keys(row).first == 0 && (row->flags & ROW_MOVABLE_KEYS) == 0) ||
             ((row->flags & ROW_BLOCKING) != 0 && !may_block) || strcmp(row->name, "move") == 0);
    const bool is_copy = strcmp(row->name, "copy") == 0;
    generate_request(&client->generator, row, is_copy ? "key newkey [REPLACE]" : row->syntax,
                     words);
}

static size_t draw_count(struct generated_client *client)
{
    const size_t most = generate_one_in(&client->generator, 4) ? 2 * BATCH_COUNT_MAX : 6;
    return 1 + generate_below(&client->generator, most);
}

static void put_script(struct generated_client *client, struct buf *out)
{
    struct buf all = {0};
    struct buf words = {0};
    redis_put_words(&all, "EVAL");
    buf_put_sized(&all, slice_of_string(script));
    redis_put_words(&all, "0");
    for (size_t left = draw_count(client); left > 0 && all.size < ROUND_SIZE_MAX; left--) {
        buf_clear(&words);
        draw_words(client, true, &words);
        redis_put_words(&all, "%zu", reader_count_sized(reader_of(buf_slice(&words))));
        buf_append_slice(&all, buf_slice(&words));
    }
    put_request(client, buf_slice(&all), out);
    buf_done(&words);
    buf_done(&all);
}

static void put_requests(struct generated_client *client, struct buf *out)
{
    const bool has_scripts = generate_one_in(&client->generator, 3);
    struct buf words = {0};
    for (size_t left = draw_count(client); left > 0 && out->size < ROUND_SIZE_MAX; left--) {
        if (has_scripts && generate_one_in(&client->generator, 2)) {
            put_script(client, out);
        } else {
            buf_clear(&words);
            draw_words(client, client->round == ROUND_TRANSACTION, &words);
            put_request(client, buf_slice(&words), out);
        }
    }
    buf_done(&words);
}

static void put_round(struct generated_client *client, struct buf *out)
{
    struct generator *generator = &client->generator;
    if (client->round_count++ % 32 == 0) {
        generate_focus(generator);
    }
    generator->now_ms = kv_time_ms(client->link.simulation->reference_log->reference);
    client->round = generate_one_in(generator, 2) ? ROUND_TRANSACTION : ROUND_PIPELINE;
    if (client->round == ROUND_PIPELINE) {
        put_requests(client, out);
        return;
    }
    put_line(client, "MULTI", out);
    put_line(client, "INCR first", out);
    put_requests(client, out);
    put_line(client, "INCR last", out);
    put_line(client, "EXEC", out);
    client->count_max++;
}

static void next(struct tcp_link *link)
{
    struct generated_client *client = link->clients;
    struct simulation *simulation = client->link.simulation;
    if (simulation->workload->quiet || client->replies_left > 0 ||
        client->round_count == ROUNDS_MAX) {
        return;
    }
    struct buf out = {0};
    if (client->has_selected) {
        put_round(client, &out);
    } else {
        client->round = ROUND_SELECT;
        client->replies_left = 1;
        buf_print(&out, "SELECT %d\r\n", DATABASE);
    }
    SIMULATION_TRACE(simulation, "generated client", "sends %zu requests, %zu bytes",
                     client->replies_left, out.size);
    tcp_link_ask(link, buf_slice(&out), PATIENCE_US);
    buf_done(&out);
}

static void end_round(struct generated_client *client)
{
    struct simulation *simulation = client->link.simulation;
    client->replies_left = 0;
    tcp_link_end_round(&client->link);
    if (!simulation->workload->quiet) {
        sim_world_schedule_in(simulation->world, &client->link.next,
                              simulation_draw(simulation, 0, PAUSE_US_MAX));
    }
}

static void on_lost(struct tcp_link *link)
{
    struct generated_client *client = link->clients;
    client->has_selected = false;
    end_round(client);
}

/* ---- checks ---- */

static uint64_t counter(const struct generated_client *client, const char *key)
{
    const struct command get = command_read_key(DATABASE, slice_of_string(key), true);
    struct reply reply;
    uint64_t count = 0;
    kv_query(client->link.simulation->reference_log->reference, &get, REPLY_SIZE_MAX, &reply);
    CHECK(reply.status == KV_ERR_NOT_FOUND || number_parse_digits(reply.data, &count));
    return count;
}

static void check_counters(const struct generated_client *client)
{
    const uint64_t first = counter(client, "first");
    const uint64_t last = counter(client, "last");
    if (first != last || first < client->count_min || first > client->count_max) {
        simulation_fail(client->link.simulation, "exactly-once",
                        "%" PRIu64 " generated transactions have begun and %" PRIu64
                        " have ended; their replies allow %" PRIu64 " to %" PRIu64,
                        first, last, client->count_min, client->count_max);
    }
}

/* Whether the reply is a limit's error, or the EXECABORT that such an error has caused. */
static bool is_limit(const struct redis_reply *reply)
{
    if (reply->kind != '-') {
        return false;
    }
    const struct slice aborted = slice_of_string("EXECABORT Transaction discarded because of: ");
    const size_t skipped = slice_has_prefix(reply->text, aborted) ? aborted.size : 0;
    const struct slice text = slice_after(reply->text, skipped);
    return slice_has_prefix(text, slice_of_string("ERR the reply would be too large")) ||
           slice_has_prefix(text, slice_of_string("ERR too much work"));
}

/* A transaction that was executed has lost no reply to a limit. */
static void check_nothing_lost(const struct generated_client *client, struct slice bytes)
{
    struct redis_reply reply;
    for (size_t used = 0; used < bytes.size && redis_reply_next(bytes, &reply, &used) == 0;) {
        if (is_limit(&reply)) {
            simulation_fail(client->link.simulation, "redis",
                            "a transaction took effect although a command got: %.*s",
                            SLICE_ARGS(reply.text));
        }
    }
}

/* The reply to EXEC is an error, or an array that starts with the reply to the first INCR. */
static void check_transaction(struct generated_client *client, struct slice bytes)
{
    struct redis_reply replies[2] = {0};
    (void)redis_replies_decode(bytes, replies, 2);
    const bool is_array = replies[0].kind == '*';
    const struct redis_reply *verdict = &replies[is_array ? 1 : 0];
    if (verdict->kind == ':') {
        client->count_min++;
        check_nothing_lost(client, bytes);
    } else if (verdict->kind == '-' && !redis_reply_starts_with(verdict, "UNKNOWN")) {
        client->count_max--;
        if (is_limit(verdict)) {
            simulation_reached(client->link.simulation, REACHED_STOPPED_BY_LIMIT);
        }
    }
    check_counters(client);
}

/* Returns the size of the first reply, or 0 if it is incomplete. */
static size_t take_reply(struct generated_client *client, struct slice bytes)
{
    struct tcp_link *link = &client->link;
    struct redis_reply reply = {0};
    size_t size = 0;
    if (redis_reply_next_whole(bytes, &reply, &size) == KV_ERR_MALFORMED) {
        simulation_fail(link->simulation, "redis", "the reply to a generated request is malformed");
    }
    if (size == 0 || link->must_close) {
        return size;
    }
    if (reply.kind == '-') {
        SIMULATION_TRACE(link->simulation, "generated client", "%.*s", SLICE_ARGS(reply.text));
    }
    if (client->replies_left == 0) {
        simulation_fail(link->simulation, "redis", "generated requests got too many replies");
    } else if (--client->replies_left == 0) {
        if (client->round == ROUND_SELECT) {
            client->has_selected = reply.kind == '+';
        } else if (client->round == ROUND_TRANSACTION) {
            check_transaction(client, slice_of(bytes.data, size));
        }
        end_round(client);
    }
    return size;
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct generated_client *client = link->clients;
    size_t used = 0;
    for (size_t size = 1; size > 0 && used < bytes.size; used += size) {
        size = take_reply(client, slice_after(bytes, used));
    }
    return used;
}

/* Whether a logged command is this client's, or has the effects of its script. */
static bool is_own(const struct command *command)
{
    return unmodelled_command(command, DATABASE);
}

static bool intercept(void *state, const struct client_entry *entry)
{
    struct generated_client *client = state;
    const struct command *command = entry->command;
    if (command == NULL || !is_own(command)) {
        return false;
    }
    check_counters(client);
    if (operation_has(command->operation, RUNS_UPLOAD)) {
        simulation_reached(client->link.simulation, REACHED_JOINED_PARTS);
    }
    return true;
}

/* ---- the client ---- */

static bool may_run(const struct simulation *simulation)
{
    return KVAPP_TINY && unmodelled_client_may_run(simulation);
}

static void init(struct client_group *group)
{
    struct generated_client *client = group->state;
    prng_init(&client->random, prng_next(&group->simulation->chance));
    client->generator = (struct generator){.random = &client->random};
    tcp_link_init(&client->link, group, next, on_received, on_lost);
}

const struct client_kind generated_kind = {
    .size = sizeof(struct generated_client),
    .traits = CLIENTS_UNMODELLED,
    .init = init,
    .may_run = may_run,
    .intercept = intercept,
    .scripted = is_own,
};
