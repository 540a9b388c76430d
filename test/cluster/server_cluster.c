#include "server_cluster.h"

#include "cluster/peers/peers.h"

static void switch_to(struct cluster *cluster, const struct kvapp_node *node)
{
    if (cluster->on_switch != NULL) {
        cluster->on_switch(cluster, node);
    }
}

void run_until(struct cluster *cluster, condition is_true)
{
    const uint64_t until_us = sim_world_now(cluster->world) + (uint64_t)60 * SECOND_US;
    const struct sim_host *host = NULL;
    while (!is_true(cluster) && (host = sim_world_step(cluster->world, until_us)) != NULL) {
        struct kvapp_node *node = cluster->nodes[sim_host_number(host)];
        switch_to(cluster, node);
        assert_int_equal(kvapp_node_step(node, 0), 0);
        switch_to(cluster, NULL);
        if (node->shared.more_work) {
            sim_host_wake(cluster->hosts[sim_host_number(host)]);
        }
    }
    assert_true(is_true(cluster));
}

size_t leader_of(const struct cluster *cluster)
{
    size_t leader = SERVERS;
    for (size_t i = 0; i < SERVERS; i++) {
        const struct kvapp_node *node = cluster->nodes[i];
        if (kvapp_node_role(node) == RAFT_LEADER && kvapp_node_applied_index(node) > 0 &&
            (leader == SERVERS ||
             kvapp_node_term(node) > kvapp_node_term(cluster->nodes[leader]))) {
            leader = i;
        }
    }
    return leader;
}

bool has_leader(struct cluster *cluster)
{
    return leader_of(cluster) < SERVERS;
}

bool is_founded(struct cluster *cluster)
{
    return has_leader(cluster) && cluster->nodes[leader_of(cluster)]->level.used == LEVEL_NEWEST;
}

bool all_have_applied(struct cluster *cluster)
{
    bool all = has_leader(cluster);
    for (size_t i = 0; all && i < SERVERS; i++) {
        all = view_of(cluster->nodes[i]).applied_index ==
              view_of(cluster->nodes[leader_of(cluster)]).last_index;
    }
    return all;
}

void set_isolated(struct cluster *cluster, size_t server, bool is_isolated)
{
    for (size_t i = 0; i < SERVERS; i++) {
        if (i != server) {
            sim_link_block(cluster->hosts[i], cluster->hosts[server], is_isolated);
            sim_link_block(cluster->hosts[server], cluster->hosts[i], is_isolated);
        }
    }
}

void cluster_init(struct cluster *cluster)
{
    *cluster = (struct cluster){.world = sim_world_new(7)};
    for (size_t i = 0; i < SERVERS; i++) {
        char text[256];
        (void)snprintf(text, sizeof text, "10.0.0.%zu", i + 1);
        cluster->hosts[i] = sim_host_new(cluster->world, text);
        assert_int_equal(sim_disk_make_path(cluster->hosts[i], "/data"), 0);
        struct kvapp_node_options options;
        kvapp_node_options_init(&options);
        options.node_id = i + 1;
        options.cluster = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
        options.protected_mode = false; /* Clients have their own hosts, and no password. */
        options.data_dir = "/data";
        sim_host_boot(cluster->hosts[i], &cluster->ios[i]);
        assert_int_equal(
            node_new_on(cluster->ios[i], &options, text, sizeof text, &cluster->nodes[i]), 0);
    }
}

void cluster_done(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        sim_host_crash(cluster->hosts[i], SIM_CRASH_KILL);
        kvapp_node_free(cluster->nodes[i]);
        io_free(cluster->ios[i]);
    }
    sim_world_free(cluster->world);
}
