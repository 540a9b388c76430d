/* A simulated leader whose allocations are counted, and must stay within its memory limit. */
#include "server_cluster.h"

#include "scripts/runner/script_runner.h"
#include "scripts/state/script_state.h"
#include "server/connections/front.h"
#include "sim/memory/heap.h"
#include "store/large_values/uploads.h"

enum { KIB = 1024, MIB = 1024 * KIB, CHUNK_SIZE = 64 * KIB, LIMIT_SIZE = 160 * MIB };

struct client {
    struct io_connect connect;
    struct io_receive receive;
    struct io_send send;
    struct io_stream *stream;
    struct buf out;
    struct buf in;
};

struct fixture {
    struct cluster cluster; /* `chosen` is the leader. */
    struct heap_ledger *ledger;
    struct heap_count heap; /* of the leader */
    size_t follower;        /* Its host also runs the clients. */
    struct client clients[2];
    struct client *client; /* the current one */
    uint64_t until_us;
};

static struct fixture *fixture_of(struct cluster *cluster)
{
    return CONTAINER_OF(cluster, struct fixture, cluster);
}

/* ---- clients ---- */

static void on_connected(struct io_connect *connect, struct io_stream *stream, int64_t result)
{
    assert_int_equal(result, 0);
    CONTAINER_OF(connect, struct client, connect)->stream = stream;
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    (void)result;
    buf_append_slice(&CONTAINER_OF(receive, struct client, receive)->in, bytes);
}

static void on_sent(struct io_send *send, int64_t result)
{
    (void)result;
    buf_clear(&CONTAINER_OF(send, struct client, send)->out);
}

static bool is_connected(struct cluster *cluster)
{
    return fixture_of(cluster)->client->stream != NULL;
}

static void connect_client(struct fixture *f, struct client *client)
{
    struct io *io = f->cluster.ios[f->follower];
    struct io_address address;
    *client = (struct client){
        .connect.on_done = on_connected, .receive.on_done = on_received, .send.on_done = on_sent};
    f->client = client;
    char text[32];
    (void)snprintf(text, sizeof text, "10.0.0.%zu:8000", leader_of(&f->cluster) + 1);
    assert_int_equal(io_address_parse(text, &address), 0);
    io_connect_start(io, &client->connect, &address);
    run_until(&f->cluster, is_connected);
    io_receive_start(io, client->stream, &client->receive);
}

static void send_requests(struct fixture *f)
{
    struct client *client = f->client;
    buf_print(&client->out, "ECHO end\r\n");
    buf_clear(&client->in);
    client->send.parts[0] = (struct iovec){client->out.data, client->out.size};
    client->send.part_count = 1;
    io_send_start(f->cluster.ios[f->follower], client->stream, &client->send);
}

static bool has_replies(struct cluster *cluster)
{
    const struct buf *in = &fixture_of(cluster)->client->in;
    return in->size >= 5 && memcmp(in->data + in->size - 5, "end\r\n", 5) == 0;
}

static bool has_received(const struct fixture *f, const char *text)
{
    return memmem(f->client->in.data, f->client->in.size, text, strlen(text)) != NULL;
}

static void execute(struct fixture *f)
{
    send_requests(f);
    run_until(&f->cluster, has_replies);
}

static bool is_time_up(struct cluster *cluster)
{
    return sim_world_now(cluster->world) >= fixture_of(cluster)->until_us;
}

static void run_for(struct fixture *f, uint64_t us)
{
    f->until_us = sim_world_now(f->cluster.world) + us;
    run_until(&f->cluster, is_time_up);
}

/* ---- requests ---- */

static void put(struct fixture *f, const char *line)
{
    buf_print(&f->client->out, "%s\r\n", line);
}

/* Appends hashes with this many bytes of distinct tags. */
static void put_hashes(struct fixture *f, size_t size)
{
    struct buf *out = &f->client->out;
    for (size_t at = 0; at < size; at += CHUNK_SIZE) {
        buf_print(out, "*4\r\n$4\r\nHSET\r\n$9\r\n%09zu\r\n$4\r\ntags\r\n$%d\r\n", at, CHUNK_SIZE);
        for (size_t tag = at; tag < at + CHUNK_SIZE; tag += KIB) {
            buf_print(out, "%-9zu%0*d,", tag, KIB - 10, 0);
        }
        put(f, "");
    }
}

static void put_document(struct fixture *f, int size)
{
    buf_print(&f->client->out, "*4\r\n$8\r\nJSON.SET\r\n$1\r\nj\r\n$1\r\n$\r\n$%d\r\n\"%0*d\"\r\n",
              size + 2, size, 0);
}

static void put_index(struct fixture *f, int number)
{
    buf_print(&f->client->out, "FT.CREATE index%d SCHEMA tags TAG\r\n", number);
}

static void queue_transaction(struct fixture *f, size_t size)
{
    put(f, "MULTI");
    put_hashes(f, size);
    send_requests(f);
    run_for(f, SECOND_US);
}

/* ---- the leader's memory ---- */

static void charge_leader(struct cluster *cluster, const struct kvapp_node *node)
{
    struct fixture *f = fixture_of(cluster);
    heap_ledger_charge(f->ledger, node == cluster->chosen ? &f->heap : NULL);
}

static void leave_free(struct fixture *f, uint64_t size)
{
    struct sim_host *host = f->cluster.hosts[leader_of(&f->cluster)];
    sim_memory_set(host, &(struct io_memory){.limit_count = 1,
                                             .limits = {{IO_MEMORY_GROUP, LIMIT_SIZE, size}}});
    sim_memory_follow(host, &f->heap.bytes);
    f->heap.peak = f->heap.bytes;
    f->heap.ceiling = f->heap.bytes + size;
    memory_read(&f->cluster.chosen->memory);
    memory_refresh(&f->cluster.chosen->memory);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    cluster_init(&f->cluster);
    run_until(&f->cluster, is_founded);
    f->cluster.chosen = f->cluster.nodes[leader_of(&f->cluster)];
    f->follower = (leader_of(&f->cluster) + 1) % SERVERS;
    f->ledger = heap_ledger_new();
    heap_count_reset(&f->heap);
    f->cluster.on_switch = charge_leader;
    connect_client(f, &f->clients[0]);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    heap_ledger_free(f->ledger);
    for (struct client *client = f->clients; client <= f->client; client++) {
        io_stream_close(f->cluster.ios[f->follower], client->stream, NULL);
    }
    cluster_done(&f->cluster);
    for (struct client *client = f->clients; client <= f->client; client++) {
        buf_done(&client->in);
        buf_done(&client->out);
    }
    free(f);
    return 0;
}

/* ---- disconnected clients ---- */

/* The connection outlives its socket, because a part of its upload cannot be committed. */
static void expect_release_during_upload(struct fixture *f, bool is_closed)
{
    queue_transaction(f, 4 * MIB);
    for (size_t i = 0; i < SERVERS; i++) {
        sim_disk_stall(f->cluster.hosts[i], UINT64_MAX);
    }
    put_document(f, 8 * MIB);
    send_requests(f);
    run_for(f, SECOND_US / 20);
    struct list *connections = &front_of(f->cluster.chosen)->clients->connections;
    if (is_closed) {
        connection_abort(CONTAINER_OF(connections->next, struct client_connection, link));
    }
    const uint64_t before = f->heap.bytes;
    leave_free(f, MIB);
    run_for(f, SECOND_US / 20);
    assert_false(list_empty(connections));
    assert_in_range(f->heap.bytes, 0, before - 8 * MIB);
}

static void an_evicted_client_releases_its_transaction_during_an_upload(void **state)
{
    expect_release_during_upload(*state, false);
}

static void a_closed_client_releases_its_transaction_during_an_upload(void **state)
{
    expect_release_during_upload(*state, true);
}

static bool is_parsing(struct cluster *cluster)
{
    return cluster->chosen->machine.present == STATE_CALL_APPLY &&
           kv_memory(cluster->chosen->machine.kv) > 20 * MIB;
}

static void clients_are_evicted_in_time_for_the_scratch_memory_of_a_write(void **state)
{
    struct fixture *f = *state;
    queue_transaction(f, 16 * MIB);
    connect_client(f, &f->clients[1]);
    put_document(f, 20 * MIB);
    send_requests(f);
    run_until(&f->cluster, is_parsing);
    leave_free(f, 18 * MIB);
    front_of(f->cluster.chosen)->buffers.check_us = UINT64_MAX; /* No periodic check is due. */
    run_for(f, SECOND_US);
    assert_in_range(f->heap.peak, 0, f->heap.ceiling);
}

static bool is_in_long_loop(struct cluster *cluster)
{
    const struct script_state *script = script_runner_paused(cluster->chosen);
    return script != NULL && script->time.paused_steps > 400 * 1000;
}

/* Returns whether a client with an open transaction is evicted if only `free` bytes are left while
 * a long script runs. The script begins with `statement`. */
static bool is_evicted_beside(struct fixture *f, const char *statement, uint64_t free)
{
    struct kvapp_node *leader = f->cluster.chosen;
    leave_free(f, LIMIT_SIZE);
    queue_transaction(f, 4 * MIB);
    connect_client(f, &f->clients[1]);
    buf_print(&f->client->out, "EVAL \"%s for i = 1, 3e6 do end\" 0\r\n", statement);
    send_requests(f);
    run_until(&f->cluster, is_in_long_loop);
    leave_free(f, free);
    assert_int_equal(leader->memory.pressure, PRESSURE_CRITICAL);
    front_of(leader)->buffers.check_us = 0;
    client_buffers_step(leader);
    return front_of(leader)->buffers.evicted > 0;
}

static const char large_writes[] = "for i = 1, 8 do redis.call('SETRANGE', i, 1e6, 'x') end";

static void clients_wait_for_the_memory_of_a_scripts_writes(void **state)
{
    assert_false(is_evicted_beside(*state, large_writes, 11 * MIB));
}

static void clients_wait_for_the_memory_of_a_scripts_variables(void **state)
{
    assert_false(is_evicted_beside(*state, "local text = ('x'):rep(4e6)", 11 * MIB));
}

static void clients_do_not_wait_for_a_script_if_an_oom_kill_is_imminent(void **state)
{
    assert_true(is_evicted_beside(*state, large_writes, 6 * MIB));
}

static void clients_do_not_wait_for_a_small_script_after_a_large_one(void **state)
{
    struct fixture *f = *state;
    put(f, "EVAL \"local text = ('x'):rep(4e6)\" 0");
    execute(f);
    assert_true(is_evicted_beside(f, "", 11 * MIB));
}

/* ---- large writes ---- */

static bool has_nearly_uploaded(struct cluster *cluster)
{
    const struct map *map = kv_map(cluster->chosen->machine.kv);
    return map != NULL && uploads_memory(map) > 13 * MIB;
}

/* The limit comes late, because a cache accepts requests of only a sixteenth of its size. */
static void a_cache_makes_room_for_the_values_of_a_large_mset(void **state)
{
    enum { COUNT = 14 * MIB / CHUNK_SIZE };
    struct fixture *f = *state;
    put(f, "CONFIG SET maxmemory-policy allkeys-lru");
    put_hashes(f, 40 * MIB);
    execute(f);
    buf_print(&f->client->out, "*%d\r\n$4\r\nMSET\r\n", 1 + 2 * COUNT);
    for (int i = 0; i < COUNT; i++) {
        buf_print(&f->client->out, "$9\r\n%09d\r\n$%d\r\n%0*d\r\n", i, CHUNK_SIZE, CHUNK_SIZE, 0);
    }
    send_requests(f);
    run_until(&f->cluster, has_nearly_uploaded);
    leave_free(f, 31 * MIB);
    run_until(&f->cluster, has_replies);
    assert_true(has_received(f, "+OK"));
    assert_in_range(f->heap.peak, 0, f->heap.ceiling - f->cluster.chosen->memory.kept);
}

/* ---- replies on a fork ---- */

/* Executes the requests twice. They must be refused with `size` bytes free, and succeed with much
 * more. */
static void expect_refusal_with(struct fixture *f, uint64_t size)
{
    struct buf requests = {0};
    buf_append_slice(&requests, buf_slice(&f->client->out));
    leave_free(f, size);
    execute(f);
    assert_in_range(f->heap.peak, 0, f->heap.ceiling);
    assert_true(has_received(f, "the reply would be too large") ||
                has_received(f, "more memory than is left, and had no effect"));

    leave_free(f, 8 * size);
    run_for(f, 2 * SECOND_US);
    buf_move(&f->client->out, &requests);
    execute(f);
    assert_false(has_received(f, "\n-"));
}

static void a_reply_cannot_use_the_memory_that_earlier_writes_have_taken(void **state)
{
    struct fixture *f = *state;
    put(f, "EVAL \"for i = 1, 320 do redis.call('RPUSH', 'list', ('x'):rep(65536)) end\" 0");
    execute(f);
    put(f, "MULTI");
    put(f, "EVAL \"for i = 1, 54 do redis.call('SETRANGE', i, 1000000, 'x') end\" 0");
    put(f, "LRANGE list 0 -1");
    put(f, "EXEC");
    expect_refusal_with(f, 80 * MIB);
}

static void a_search_cannot_use_the_memory_that_indexing_has_taken(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 6; i++) {
        put_index(f, i);
    }
    execute(f);
    put(f, "MULTI");
    put_hashes(f, 8 * MIB);
    put(f, "FT.TAGVALS index0 tags");
    put(f, "EXEC");
    expect_refusal_with(f, 100 * MIB);
}

static void the_first_index_has_a_limit_in_the_transaction_that_creates_it(void **state)
{
    struct fixture *f = *state;
    put_hashes(f, 8 * MIB);
    execute(f);
    leave_free(f, 40 * MIB);
    put(f, "MULTI");
    put(f, "FT.CREATE index SCHEMA tags AS a TAG tags AS b TAG tags AS c TAG tags AS d TAG "
           "tags AS e TAG tags AS f TAG");
    put(f, "FT.SEARCH index * LIMIT 0 0");
    put(f, "EXEC");
    execute(f);
    assert_in_range(f->heap.peak, 0, f->heap.ceiling);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_evicted_client_releases_its_transaction_during_an_upload),
        TEST(a_closed_client_releases_its_transaction_during_an_upload),
        TEST(clients_are_evicted_in_time_for_the_scratch_memory_of_a_write),
        TEST(clients_wait_for_the_memory_of_a_scripts_writes),
        TEST(clients_wait_for_the_memory_of_a_scripts_variables),
        TEST(clients_do_not_wait_for_a_script_if_an_oom_kill_is_imminent),
        TEST(clients_do_not_wait_for_a_small_script_after_a_large_one),
        TEST(a_cache_makes_room_for_the_values_of_a_large_mset),
        TEST(a_reply_cannot_use_the_memory_that_earlier_writes_have_taken),
        TEST(a_search_cannot_use_the_memory_that_indexing_has_taken),
        TEST(the_first_index_has_a_limit_in_the_transaction_that_creates_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
