#include "server/option_checks/server_options.h"

#include "base/fixed_text.h"

#include <stdio.h>

void server_options_fill_field(const struct options *options, enum option_id id,
                               struct kvapp_node_options *node_options)
{
    const char *text = options_string(options, id);
    if (text != NULL) {
        option_field_set(&option_table[id], node_options, options_number(options, id), text);
    }
}

/* Fills the fields that the rows name. The timing mode comes first, so that single options override
 * its values, wherever they are on the command line. */
static int fill_fields(const struct options *options, struct kvapp_node_options *node_options,
                       char *error, size_t error_size)
{
    const char *mode = options_string(options, OPTION_TIMING_MODE);
    int err = kvapp_timing_mode(mode, &node_options->timing);
    if (err != 0) {
        return EXPLAINED(err, error, error_size, "there is no timing mode \"%s\"", mode);
    }
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        server_options_fill_field(options, id, node_options);
    }
    return 0;
}

size_t server_options_check_timing(const struct options *options, server_sentence_fn mistake,
                                   void *context)
{
    char sentence[OPTIONS_ERROR_SIZE];
    struct kvapp_node_options node = {0};
    if (fill_fields(options, &node, sentence, sizeof sentence) != 0) {
        mistake(context, sentence);
        return 1;
    }
    static const struct {
        const struct option *small, *large;
    } pairs[] = {
        {&option_table[OPTION_ELECTION_TIMEOUT_MIN], &option_table[OPTION_ELECTION_TIMEOUT_MAX]},
        {&option_table[OPTION_HEARTBEAT_INTERVAL], &option_table[OPTION_ELECTION_TIMEOUT_MIN]},
    };
    size_t count = 0;
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        const uint32_t small_ms = (uint32_t)option_field_get(pairs[i].small, &node);
        const uint32_t large_ms = (uint32_t)option_field_get(pairs[i].large, &node);
        if (small_ms < large_ms) {
            continue;
        }
        (void)snprintf(sentence, sizeof sentence,
                       "--%s (%u ms) must be less than --%s (%u ms); unset values come from the %s "
                       "timing mode",
                       pairs[i].small->name, small_ms, pairs[i].large->name, large_ms,
                       options_string(options, OPTION_TIMING_MODE));
        mistake(context, sentence);
        count++;
    }
    return count;
}

/* With --join, KVAPP_CLUSTER is meant for clients in the same shell, and --cluster in a shared
 * configuration file for the first members. */
static bool cluster_is_for_others(const struct options *options)
{
    const enum option_source source = options->values[OPTION_CLUSTER].source;
    return source == OPTION_FROM_ENVIRONMENT ||
           (source == OPTION_FROM_FILE && options->values[OPTION_JOIN].source > OPTION_FROM_FILE);
}

int server_options_fill_member(const struct options *options,
                               struct kvapp_node_options *node_options, char *error,
                               size_t error_size)
{
    const char *bind = options_string(options, OPTION_BIND);
    const char *join = options_string(options, OPTION_JOIN);
    const char *cluster = options_string(options, OPTION_CLUSTER);
    if (join != NULL && cluster_is_for_others(options)) {
        cluster = NULL;
    }
    if (join != NULL &&
        (cluster != NULL || bind == NULL || !options_given(options, OPTION_NODE_ID))) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--join needs --node-id and --bind, and cannot be used with --cluster");
    }
    if (cluster != NULL && strchr(cluster, ',') != NULL && bind == NULL &&
        !options_given(options, OPTION_NODE_ID)) {
        return EXPLAINED(
            KV_ERR_INVALID, error, error_size,
            "--cluster has several members; specify which one this server is, with --node-id "
            "or --bind");
    }
    node_options->node_id = options_number(options, OPTION_NODE_ID);
    node_options->bind = bind == NULL && cluster == NULL ? "127.0.0.1:8080" : bind;
    node_options->cluster = cluster;
    node_options->join = join;
    node_options->replace_lost = options_number(options, OPTION_REPLACE_LOST) != 0;
    node_options->await_split = options_number(options, OPTION_AWAIT_SPLIT) != 0;
    node_options->witness = options_number(options, OPTION_WITNESS) != 0;
    node_options->has_shard = options_given(options, OPTION_SHARD);
    node_options->shard = (uint32_t)options_number(options, OPTION_SHARD);
    node_options->client_port_offset = (uint32_t)options_number(options, OPTION_CLIENT_PORT_OFFSET);
    return 0;
}

/* --verbose means --log-level debug. If both are given in different places, the stronger one
 * counts. The timing modes for demonstrations log everything unless --log-level asks for less. */
static enum kvapp_log_level log_level(const struct options *options, bool paced)
{
    const struct option_value *verbose = &options->values[OPTION_VERBOSE];
    const struct option_value *level = &options->values[OPTION_LOG_LEVEL];
    const bool is_default = level->source == OPTION_NOT_GIVEN && verbose->source != OPTION_CHANGED;
    if ((verbose->number != 0 && verbose->source >= level->source) || (paced && is_default)) {
        return KVAPP_LOG_DEBUG;
    }
    return (enum kvapp_log_level)level->number;
}

static void fill_monitoring(const struct options *options, struct kvapp_node_options *node_options)
{
    const char *host = options_string(options, OPTION_HTTP_HOST);
    const bool is_off =
        (options_given(options, OPTION_HTTP_PORT) && node_options->http_port == 0) ||
        (host != NULL && options_is_no_host(host));
    node_options->http_host = is_off ? NULL : host == NULL ? "" : host;
    node_options->log_level = log_level(options, node_options->timing.paced);
}

static void fill_tls(const struct options *options, struct kvapp_node_options *node_options)
{
    const enum kvapp_tls usual =
        options_given(options, OPTION_TLS_CERT) ? KVAPP_TLS_REQUIRE : KVAPP_TLS_OFF;
    node_options->tls = options_given(options, OPTION_TLS)
                            ? (enum kvapp_tls)options_number(options, OPTION_TLS)
                            : usual;
    if (node_options->tls == KVAPP_TLS_OFF) {
        return; /* Files that are named although TLS is off are of no use. */
    }
    node_options->tls_clients = (enum kvapp_tls_clients)options_number(options, OPTION_TLS_CLIENTS);
    node_options->tls_certificate = options_string(options, OPTION_TLS_CERT);
    node_options->tls_key = options_string(options, OPTION_TLS_KEY);
    node_options->tls_authorities = options_string(options, OPTION_TLS_CA);
}

int server_options_fill(const struct options *options, struct kvapp_node_options *node_options,
                        char *error, size_t error_size)
{
    int err = fill_fields(options, node_options, error, error_size);
    if (err == 0) {
        err = server_options_fill_member(options, node_options, error, error_size);
    }
    if (err != 0) {
        return err;
    }
    fill_monitoring(options, node_options);
    fill_tls(options, node_options);
    return 0;
}
