/*
 * A Redis client that passes large jobs through a list, a hash and a stream, as job queues do. With
 * tiny limits the jobs are stored in blocks. Otherwise they are small, but are still logged in
 * parts, because the client lowers the part size of its connection.
 *
 * The client uses a separate database, which the model ignores, and compares each reply with the
 * only correct one. A step that fails is retried, so a failed step must have no effect.
 */
#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"

enum {
    DATABASE = 9,
    PATIENCE_US = 8 * 1000 * 1000,
    PART_SIZE = LIMIT(128, VALUE_SIZE_MAX),
    REQUESTS_MAX = 120, /* in a run */
};

/* In both texts, @ is the job and # its number. Spaces separate the words of a request, and the
 * lines of replies. */
static const struct job_step {
    const char *requests[5]; /* ends with NULL */
    const char *replies;
} steps[] = {
    {{"RPUSH queue# small @"}, ":2"},
    {{"LMOVE queue# active# RIGHT LEFT"}, "@"},
    {{"MULTI", "HSET result# value @", "LINDEX active# 0", "EXEC"}, "+OK +QUEUED +QUEUED *2 :1 @"},
    {{"LREM active# 0 @"}, ":1"},
    {{"HGET result# value"}, "@"},
    {{"XGROUP CREATE events# workers 0 MKSTREAM"}, "+OK"},
    {{"XADD events# 1-1 job @"}, "$3 1-1"},
    {{"XREADGROUP GROUP workers one STREAMS events# >"},
     "*1 *2 $10 events# *1 *2 $3 1-1 *2 $3 job @"},
    {{"EVAL return(redis.call('LPUSH',KEYS[1],ARGV[1])) 1 queue# @"}, ":2"},
    {{"BLPOP queue# 1"}, "*2 $9 queue# @"},
    {{"DEL queue# active# result# events#"}, ":3"},
};

struct job_client {
    struct tcp_link link;
    bool is_ready; /* The connection has its database and the size of its parts. */
    size_t request_count;
    unsigned job_number;
    struct buf job;
    size_t step;
    size_t reply_count; /* that the client waits for */
};

/* ---- requests ---- */

/* Appends a word of a step, or for @ the job. */
static void put_word(const struct job_client *client, struct slice word, struct buf *out)
{
    if (word.data[0] == '@') {
        buf_append_slice(out, buf_slice(&client->job));
    } else if (word.data[word.size - 1] == '#') {
        buf_print(out, "%.*s%04u", (int)word.size - 1, (const char *)word.data, client->job_number);
    } else {
        buf_append_slice(out, word);
    }
}

static void put_request(const struct job_client *client, const char *text, struct buf *out)
{
    struct buf words = {0};
    struct buf word = {0};
    for (struct slice pattern; slice_next_word(&text, &pattern);) {
        buf_clear(&word);
        put_word(client, pattern, &word);
        buf_put_sized(&words, buf_slice(&word));
    }
    redis_request_encode(buf_slice(&words), out);
    buf_done(&word);
    buf_done(&words);
}

static void next(struct tcp_link *link)
{
    struct job_client *client = link->clients;
    if (client->link.simulation->workload->quiet || client->reply_count > 0 ||
        client->request_count == REQUESTS_MAX) {
        return;
    }
    struct buf out = {0};
    if (client->is_ready) {
        const char *const *requests = steps[client->step].requests;
        for (; requests[client->reply_count] != NULL; client->reply_count++) {
            put_request(client, requests[client->reply_count], &out);
        }
        client->request_count++;
    } else {
        buf_print(&out, "SELECT %d\r\nCLIENT ID\r\n", DATABASE);
        client->reply_count = 2;
    }
    tcp_link_ask(link, buf_slice(&out), PATIENCE_US);
    buf_done(&out);
}

static void take_new_job(struct job_client *client)
{
    const size_t size = simulation_draw(client->link.simulation, PART_SIZE + 1, 4 * PART_SIZE);
    client->job_number++;
    client->step = 0;
    buf_clear(&client->job);
    uint8_t *job = buf_extend(&client->job, size);
    for (size_t i = 0; i < size; i++) {
        job[i] = (uint8_t)(client->job_number + i * i / 7);
    }
}

static void end_step(struct job_client *client)
{
    client->reply_count = 0;
    tcp_link_rest(&client->link);
}

static void on_lost(struct tcp_link *link)
{
    struct job_client *client = link->clients;
    if (client->is_ready && client->reply_count > 0) {
        take_new_job(client); /* The outcome is unknown. */
    }
    client->is_ready = false;
    end_step(client);
}

/* ---- replies ---- */

static void check_replies(struct job_client *client, struct slice replies)
{
    struct simulation *simulation = client->link.simulation;
    const struct job_step *step = &steps[client->step];
    struct buf wanted = {0};
    const char *text = step->replies;
    for (struct slice word; slice_next_word(&text, &word);) {
        if (word.data[0] == '@') {
            buf_print(&wanted, "$%zu\r\n", client->job.size);
        }
        put_word(client, word, &wanted);
        buf_append(&wanted, "\r\n", 2);
    }
    if (!slice_equal(replies, buf_slice(&wanted))) {
        simulation_fail(simulation, "exactly-once",
                        "job %u of %zu bytes: `%s` gets a wrong reply of %zu bytes",
                        client->job_number, client->job.size, step->requests[0], replies.size);
    }
    buf_done(&wanted);
    if (++client->step == sizeof steps / sizeof steps[0]) {
        simulation_reached(simulation, REACHED_LARGE_ELEMENT);
        take_new_job(client);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct job_client *client = link->clients;
    struct redis_reply last = {0};
    bool has_error = false;
    size_t used = 0;
    for (size_t i = 0; i < client->reply_count; i++) {
        const int err = redis_reply_next_whole(bytes, &last, &used);
        if (err == KV_ERR_INCOMPLETE) {
            return 0;
        }
        CHECK(err == 0);
        has_error = has_error || last.kind == '-';
    }
    if (client->reply_count == 0 || link->must_close) {
        return bytes.size;
    }
    if (!client->is_ready) {
        client->is_ready = !has_error && redis_use_parts(link, &last, PART_SIZE);
    } else if (last.kind != '-') {
        check_replies(client, slice_of(bytes.data, used));
    } else if (redis_reply_starts_with(&last, "UNKNOWN")) {
        take_new_job(client);
    } else {
        SIMULATION_TRACE(link->simulation, "job client", "%.*s", SLICE_ARGS(last.text));
    }
    end_step(client);
    return used;
}

/* ---- the client ---- */

static bool is_own(const struct command *command)
{
    return unmodelled_command(command, DATABASE);
}

static bool intercept(void *, const struct client_entry *entry)
{
    return entry->command != NULL && is_own(entry->command);
}

static void init(struct client_group *group)
{
    struct job_client *client = group->state;
    tcp_link_init(&client->link, group, next, on_received, on_lost);
    take_new_job(client);
}

static void done(void *state)
{
    struct job_client *client = state;
    buf_done(&client->job);
}

const struct client_kind job_kind = {
    .size = sizeof(struct job_client),
    .traits = CLIENTS_UNMODELLED,
    .init = init,
    .may_run = unmodelled_client_may_run,
    .done = done,
    .intercept = intercept,
    .scripted = is_own,
};
