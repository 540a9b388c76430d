/*
 * Changes options of a running node.
 *
 * The caller passes complete options, as at startup, so the same validation applies.
 */
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "config/option_table.h"
#include "server/configured_settings.h"
#include "server/connections/front.h"
#include "server/options.h"

#include <inttypes.h>
#include <stdio.h>

static void change_delays(struct kvapp_node *node, const struct kvapp_timing *timing)
{
    struct kvapp_timing *present = &node->config.timing;
    if (present->network_delay_ms != timing->network_delay_ms) {
        present->network_delay_ms = timing->network_delay_ms;
        peers_change_delay(node->peers);
    }
    present->client_delay_ms = timing->client_delay_ms;
    for (struct list *at = node->front->clients->connections.next;
         at != &node->front->clients->connections; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        connection->out.delay_us = (uint64_t)timing->client_delay_ms * 1000;
    }
}

/* A candidate gets its votes after two delays. By then, the other members must not have started
 * elections of their own. */
static int check_network_delay(const struct kvapp_node *node, uint32_t delay_ms, char *error,
                               size_t error_size)
{
    const struct kvapp_timing *present = &node->config.timing;
    if (delay_ms == present->network_delay_ms || 2 * delay_ms < present->election_min_ms) {
        return 0;
    }
    (void)snprintf(error, error_size,
                   "with a network delay of %" PRIu32
                   " ms, no leader could stay elected: the delay must be less than half of the "
                   "minimum election timeout (%" PRIu32 " ms)",
                   delay_ms, present->election_min_ms);
    return KV_ERR_INVALID;
}

static int check_clients_max(const struct kvapp_node *node, uint32_t clients_max, char *error,
                             size_t error_size)
{
    if (clients_max == node->options.clients_max ||
        (clients_max > 0 && clients_max <= node->front->clients->count_limit)) {
        return 0;
    }
    (void)snprintf(
        error, error_size,
        "this process can serve 1 to %zu clients; raise `ulimit -n` to allow more, up to %d",
        node->front->clients->count_limit, CLIENTS_MAX);
    return KV_ERR_INVALID;
}

int kvapp_node_change_options(struct kvapp_node *node, const struct kvapp_node_options *options,
                              char *error, size_t error_size)
{
    int err = node_check_run_time_options(options, error, error_size);
    if (err == 0) {
        err = check_network_delay(node, options->timing.network_delay_ms, error, error_size);
    }
    if (err == 0) {
        err = check_clients_max(node, options->clients_max, error, error_size);
    }
    if (err == 0) {
        err = node_tls_change(node->tls, options, error, error_size);
    }
    if (err != 0) {
        return err;
    }
    if (node->tls->mode == KVAPP_TLS_REQUIRE) {
        peers_require_tls(node);
    }
    const bool has_new_priority = node->options.priority != options->priority;
    node->trace.level = (enum trace_level)options->log_level;
    if (node->options.clients_max != options->clients_max) {
        node->front->clients->count_max = options->clients_max;
    }
    for (const struct option *option = option_table; option < option_table + OPTION_COUNT;
         option++) {
        if (option->at_run_time && option_has_number_field(option)) {
            option_field_set(option, &node->options, option_field_get(option, options), NULL);
        }
    }
    configured_settings_change(node, options);
    memory_refresh(&node->memory);
    if (node->shared.state == NODE_SERVING) {
        memory_update_limit(node);
    }
    change_delays(node, &options->timing);
    if (has_new_priority) {
        peers_reconnect(node->peers); /* The handshake tells the peers. */
    }
    node->shared.more_work = true;
    return 0;
}
