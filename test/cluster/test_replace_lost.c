/*
 * Servers that may lose their data directories (--replace-lost), in the simulated world: how they
 * begin a cluster, and who replaces whom. src/cluster/peers/admission.c,
 * src/cluster/peers/replace_lost.c.
 */
#include "base/prng.h"
#include "cluster/health/health.h"
#include "cluster/peers/peers.h"
#include "server_cluster.h"

#include <inttypes.h>

#define LIST "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000"

struct lines {
    char text[64 * 1024];
    size_t size;
};

static struct lines logs[SERVERS];

static void take_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct lines *log = context;
    (void)level;
    const int size = snprintf(log->text + log->size, sizeof log->text - log->size, "%s\n", line);
    log->size += (size_t)size < sizeof log->text - log->size ? (size_t)size : 0;
}

static bool has_logged(size_t server, const char *text)
{
    return strstr(logs[server].text, text) != NULL;
}

/* ---- servers come and go ---- */

static void begin(struct cluster *cluster)
{
    *cluster = (struct cluster){.world = sim_world_new(7)};
    memset(logs, 0, sizeof logs);
    for (size_t i = 0; i < SERVERS; i++) {
        char address[16];
        (void)snprintf(address, sizeof address, "10.0.0.%zu", i + 1);
        cluster->hosts[i] = sim_host_new(cluster->world, address);
    }
}

static void start_with(struct cluster *cluster, size_t server, const char *list)
{
    char address[32];
    char error[512];
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    (void)snprintf(address, sizeof address, "10.0.0.%zu:7000", server + 1);
    options.bind = address;
    options.cluster = list;
    options.data_dir = "/data";
    options.replace_lost = true;
    options.protected_mode = false; /* Without a password, a server would stop beside older ones. */
    options.log = take_line;
    options.log_context = &logs[server];
    (void)sim_disk_make_path(cluster->hosts[server], "/data");
    sim_host_boot(cluster->hosts[server], &cluster->ios[server]);
    assert_int_equal(
        node_new_on(cluster->ios[server], &options, error, sizeof error, &cluster->nodes[server]),
        0);
}

/* All servers have the same options, except for their own address. */
static void start(struct cluster *cluster, size_t server)
{
    start_with(cluster, server, LIST);
}

static void kill_server(struct cluster *cluster, size_t server)
{
    if (cluster->nodes[server] != NULL) {
        sim_host_crash(cluster->hosts[server], SIM_CRASH_KILL);
        kvapp_node_free(cluster->nodes[server]);
        io_free(cluster->ios[server]);
        cluster->nodes[server] = NULL;
    }
}

static void lose_data(struct cluster *cluster, size_t server)
{
    kill_server(cluster, server);
    sim_disk_wipe(cluster->hosts[server]);
    memset(&logs[server], 0, sizeof logs[server]);
}

static void end(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        kill_server(cluster, i);
    }
    sim_world_free(cluster->world);
}

/* ---- what they do ---- */

static struct kvapp_node *find_leader(const struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        struct kvapp_node *node = cluster->nodes[i];
        if (node != NULL && node->core.raft != NULL && node->core.role == RAFT_LEADER &&
            node->core.commit_index > 0) {
            return node;
        }
    }
    return NULL;
}

static bool leads(struct cluster *cluster)
{
    return find_leader(cluster) != NULL;
}

/* Returns the voters, such as "1 3 1002", as the leader has committed them. */
static const char *voters(const struct cluster *cluster)
{
    static char text[128];
    const struct kvapp_node *leader = find_leader(cluster);
    text[0] = '\0';
    if (leader == NULL || raft_membership(leader->core.raft)->index > leader->core.commit_index) {
        return text;
    }
    const struct raft_membership *membership = &raft_membership(leader->core.raft)->membership;
    size_t size = 0;
    for (size_t i = 0; i < membership->count && !membership->joint; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->voter) {
            size += (size_t)snprintf(text + size, sizeof text - size, "%s%" PRIu64,
                                     size == 0 ? "" : " ", member->id);
        }
    }
    return text;
}

static bool all_are_known(struct cluster *cluster)
{
    const struct kvapp_node *leader = find_leader(cluster);
    if (leader == NULL || raft_membership(leader->core.raft)->index > leader->core.commit_index) {
        return false;
    }
    const struct raft_membership *membership = &raft_membership(leader->core.raft)->membership;
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].incarnation == 0) {
            return false;
        }
    }
    return !membership->joint;
}

static bool second_is_replaced(struct cluster *cluster)
{
    return strcmp(voters(cluster), "1 3 1002") == 0;
}

static bool second_is_replaced_again(struct cluster *cluster)
{
    return strcmp(voters(cluster), "1 3 2002") == 0;
}

static void run_for(struct cluster *cluster, uint64_t us)
{
    const uint64_t until_us = sim_world_now(cluster->world) + us;
    const struct sim_host *host = NULL;
    while ((host = sim_world_step(cluster->world, until_us)) != NULL) {
        struct kvapp_node *node = cluster->nodes[sim_host_number(host)];
        (void)kvapp_node_step(node, 0);
        if (node->shared.more_work) {
            sim_host_wake(cluster->hosts[sim_host_number(host)]);
        }
    }
}

static void begin_with_data(struct cluster *cluster)
{
    begin(cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        start(cluster, i);
    }
    run_until(cluster, all_are_known);
}

/* ---- tests ---- */

static void a_new_cluster_needs_all_servers(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster);
    start(&cluster, 2);
    start(&cluster, 0);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_false(leads(&cluster));
    assert_true(has_logged(0, "10.0.0.2:7000 does not respond"));
    start(&cluster, 1);
    const uint64_t begun_us = sim_world_now(cluster.world);
    run_until(&cluster, leads);
    assert_true(sim_world_now(cluster.world) - begun_us < 2 * (uint64_t)SECOND_US);
    run_until(&cluster, all_are_known);
    assert_string_equal(voters(&cluster), "1 2 3");
    end(&cluster);
}

static void a_server_that_is_not_in_the_list_waits_and_begins_no_cluster(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster);
    start_with(&cluster, 2, "10.0.0.1:7000,10.0.0.2:7000");
    start_with(&cluster, 0, "10.0.0.1:7000,10.0.0.2:7000");
    start_with(&cluster, 1, "10.0.0.1:7000,10.0.0.2:7000");
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_string_equal(voters(&cluster), "1 2");
    assert_true(has_logged(2, "member add N=10.0.0.3:7000"));
    assert_false(has_logged(2, "founding the new cluster"));
    end(&cluster);
}

static void a_cluster_with_data_starts_without_all_servers(void **state)
{
    struct cluster cluster;
    (void)state;
    begin_with_data(&cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        kill_server(&cluster, i);
    }
    start(&cluster, 1);
    start(&cluster, 2);
    run_until(&cluster, all_are_known); /* `leads` also holds with the commit index from before. */
    assert_string_equal(voters(&cluster), "1 2 3");
    end(&cluster);
}

static void a_server_that_lost_its_data_joins_with_a_new_id(void **state)
{
    struct cluster cluster;
    (void)state;
    begin_with_data(&cluster);
    lose_data(&cluster, 1);
    start(&cluster, 1);
    run_until(&cluster, second_is_replaced);
    assert_int_equal(kvapp_node_id(cluster.nodes[1]), 1002);
    /* It keeps the id, though it is another one in the list. */
    kill_server(&cluster, 1);
    start(&cluster, 1);
    run_for(&cluster, SECOND_US);
    assert_int_equal(kvapp_node_id(cluster.nodes[1]), 1002);
    lose_data(&cluster, 1);
    start(&cluster, 1);
    run_until(&cluster, second_is_replaced_again);
    end(&cluster);
}

static void nobody_is_replaced_while_another_server_is_away(void **state)
{
    struct cluster cluster;
    (void)state;
    begin_with_data(&cluster);
    lose_data(&cluster, 1);
    kill_server(&cluster, 2);
    start(&cluster, 1);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_false(leads(&cluster));
    assert_true(has_logged(1, "10.0.0.1:7000 has data"));
    start(&cluster, 2);
    run_until(&cluster, second_is_replaced);
    end(&cluster);
}

static void two_servers_that_lost_their_data_begin_no_cluster(void **state)
{
    struct cluster cluster;
    (void)state;
    begin_with_data(&cluster);
    lose_data(&cluster, 0);
    lose_data(&cluster, 1);
    start(&cluster, 0);
    start(&cluster, 1);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_false(leads(&cluster));
    assert_true(has_logged(0, "`kvapp recover`"));
    assert_true(has_logged(1, "`kvapp recover`"));
    assert_true(has_logged(2, "`kvapp recover`"));
    /* Nor while the server with data is away. */
    kill_server(&cluster, 2);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_null(cluster.nodes[0]->core.raft);
    assert_null(cluster.nodes[1]->core.raft);
    end(&cluster);
}

static bool all_have_directories(struct cluster *cluster)
{
    return cluster->nodes[0]->core.raft != NULL && cluster->nodes[1]->core.raft != NULL &&
           cluster->nodes[2]->core.raft != NULL;
}

static void the_first_leader_needs_the_vote_of_each_server(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        start(&cluster, i);
    }
    run_until(&cluster, all_have_directories);
    set_isolated(&cluster, 2, true);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_false(leads(&cluster));
    set_isolated(&cluster, 2, false);
    run_until(&cluster, leads);
    end(&cluster);
}

/* The third server never hears of the first leader, and the two others then lose everything. */
static void a_server_that_only_voted_shows_that_there_was_a_cluster(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        start(&cluster, i);
    }
    run_until(&cluster, leads);
    size_t cut_off = 0;
    while (cluster.nodes[cut_off] == find_leader(&cluster)) {
        cut_off++;
    }
    set_isolated(&cluster, cut_off, true);
    run_for(&cluster, SECOND_US);
    for (size_t i = 0; i < SERVERS; i++) {
        if (i != cut_off) {
            lose_data(&cluster, i);
            start(&cluster, i);
        }
    }
    set_isolated(&cluster, cut_off, false);
    run_for(&cluster, 20 * (uint64_t)SECOND_US);
    assert_false(leads(&cluster));
    end(&cluster);
}

/* ---- random losses ---- */

enum { SEEDS = 12, WRITES_MAX = 400, STEPS = 120, KEY_SIZE = 8 };

/* The writes of one run, and which of them were acknowledged. */
struct writes {
    struct kvapp_proposal proposals[WRITES_MAX];
    bool is_stored[WRITES_MAX];
    size_t count;
};

static void on_written(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    struct writes *writes = proposal->context;
    (void)revision;
    writes->is_stored[proposal - writes->proposals] = status == 0;
}

static void encode(enum operation operation, size_t number, struct buf *out)
{
    char key[KEY_SIZE + 1];
    (void)snprintf(key, sizeof key, "%08zu", number);
    const struct command command = {
        .operation = operation,
        .key = slice_of(key, KEY_SIZE),
        .value = slice_of(operation == OPERATION_PUT ? key : NULL,
                          operation == OPERATION_PUT ? KEY_SIZE : 0),
    };
    command_encode(&command, out);
}

static void write_next(struct cluster *cluster, struct writes *writes)
{
    struct kvapp_node *leader = find_leader(cluster);
    struct buf bytes = {0};
    if (leader == NULL || writes->count == WRITES_MAX) {
        return;
    }
    struct kvapp_proposal *proposal = &writes->proposals[writes->count];
    *proposal = (struct kvapp_proposal){.done = on_written, .context = writes};
    encode(OPERATION_PUT, writes->count, &bytes);
    writes->count += kvapp_node_propose(leader, bytes.data, bytes.size, proposal) == 0;
    buf_done(&bytes);
}

static bool has_key(struct kvapp_node *node, size_t number)
{
    struct buf bytes = {0};
    struct command command;
    struct reply reply;
    encode(OPERATION_GET, number, &bytes);
    assert_int_equal(command_decode(buf_slice(&bytes), &command), 0);
    kv_query(node->machine.kv, &command, REPLY_SIZE_MAX, &reply);
    buf_done(&bytes);
    return reply.status == 0;
}

/* Whether each server votes with the id of its directory, and there are no others. */
static bool all_vote(struct cluster *cluster)
{
    const struct kvapp_node *leader = find_leader(cluster);
    if (leader == NULL || !all_are_known(cluster)) {
        return false;
    }
    const struct raft_membership *membership = &raft_membership(leader->core.raft)->membership;
    for (size_t i = 0; i < SERVERS; i++) {
        char reason[HEALTH_SENTENCE_SIZE];
        if (cluster->nodes[i] == NULL || !health_counts(cluster->nodes[i], reason)) {
            return false;
        }
    }
    return membership->count == SERVERS;
}

/* Whether the servers that lost their disks are replaced: the directory of each server is that of a
 * voter. Some may be down or behind. */
static bool may_lose_data(struct cluster *cluster, uint64_t ids[SERVERS])
{
    const struct kvapp_node *leader = find_leader(cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        const struct kvapp_node *node = cluster->nodes[i];
        ids[i] = node == NULL ? ids[i] : node->core.raft == NULL ? 0 : kvapp_node_id(node);
    }
    if (leader == NULL || raft_membership(leader->core.raft)->index > leader->core.commit_index) {
        return false;
    }
    const struct raft_membership *membership = &raft_membership(leader->core.raft)->membership;
    bool may = !membership->joint && membership->count == SERVERS;
    for (size_t i = 0; i < SERVERS; i++) {
        const struct raft_member *member = raft_find_member(membership, ids[i]);
        may = may && member != NULL && member->voter;
    }
    return may;
}

/* One disk is lost at a time, and servers are killed and cut off at any moment. */
static void do_anything(struct cluster *cluster, struct prng *prng, uint64_t ids[SERVERS])
{
    const bool may_lose = may_lose_data(cluster, ids);
    const size_t server = prng_between(prng, 0, SERVERS - 1);
    const uint64_t chance = prng_between(prng, 0, 99);
    if (cluster->nodes[server] == NULL) {
        start(cluster, server);
    } else if (chance < 20) {
        kill_server(cluster, server);
    } else if (chance < 40 && may_lose) {
        lose_data(cluster, server);
        ids[server] = 0;
    } else if (chance < 50) {
        set_isolated(cluster, server, true);
    } else if (chance < 80) {
        set_isolated(cluster, server, false);
    }
}

static void no_acknowledged_write_is_lost_with_a_disk(void **state)
{
    (void)state;
    size_t losses = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct cluster cluster;
        struct writes writes = {.count = 0};
        struct prng prng;
        uint64_t ids[SERVERS] = {0};
        prng_init(&prng, seed);
        begin_with_data(&cluster);
        for (size_t step = 0; step < STEPS; step++) {
            do_anything(&cluster, &prng, ids);
            for (size_t i = prng_between(&prng, 1, 4); i > 0; i--) {
                write_next(&cluster, &writes);
                run_for(&cluster, prng_between(&prng, 1, 400) * 1000);
            }
        }
        for (size_t i = 0; i < SERVERS; i++) {
            set_isolated(&cluster, i, false);
            if (cluster.nodes[i] == NULL) {
                start(&cluster, i);
            }
        }
        run_until(&cluster, all_vote);
        for (size_t i = 0; i < writes.count; i++) {
            if (writes.is_stored[i] && !has_key(find_leader(&cluster), i)) {
                fail_msg("seed %d: write %zu is lost", (int)seed, i);
            }
        }
        for (size_t i = 0; i < SERVERS; i++) {
            losses += kvapp_node_id(cluster.nodes[i]) / 1000;
        }
        end(&cluster);
    }
    assert_true(losses > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_cluster_needs_all_servers),
        cmocka_unit_test(a_server_that_is_not_in_the_list_waits_and_begins_no_cluster),
        cmocka_unit_test(a_cluster_with_data_starts_without_all_servers),
        cmocka_unit_test(a_server_that_lost_its_data_joins_with_a_new_id),
        cmocka_unit_test(nobody_is_replaced_while_another_server_is_away),
        cmocka_unit_test(two_servers_that_lost_their_data_begin_no_cluster),
        cmocka_unit_test(the_first_leader_needs_the_vote_of_each_server),
        cmocka_unit_test(a_server_that_only_voted_shows_that_there_was_a_cluster),
        cmocka_unit_test(no_acknowledged_write_is_lost_with_a_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
