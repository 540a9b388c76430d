#include "server/option_checks/shard_check.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/config_file.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/server_options.h"
#include "server/options.h"

#include <stdlib.h>

enum { CLAIMS_MAX = 5 * SHARDS_MAX };

/* A port or a directory that a server needs for itself. */
struct claim {
    unsigned shard;
    enum option_id option;
    char host[ADDRESS_SIZE_MAX]; /* empty for a directory */
    char name[OPTIONS_ERROR_SIZE / 4];
};

struct claims {
    size_t count;
    struct claim at[CLAIMS_MAX];
};

static struct claim *add_claim(struct claims *claims, unsigned shard, enum option_id option)
{
    struct claim *claim = &claims->at[claims->count++];
    claim->shard = shard;
    claim->option = option;
    return claim;
}

static void claim_port(struct claims *claims, unsigned shard, enum option_id option,
                       const char *address, unsigned long port)
{
    if (port != 0) {
        struct claim *claim = add_claim(claims, shard, option);
        address_host(address, claim->host);
        (void)snprintf(claim->name, sizeof claim->name, "the port %lu", port);
    }
}

static unsigned long port_of(const char *address)
{
    return strtoul(strrchr(address, ':') + 1, NULL, 10);
}

/* A section with invalid options claims nothing, because its server will not start. */
static void claim_all(struct claims *claims, unsigned shard, const struct options *options)
{
    char error[OPTIONS_ERROR_SIZE];
    struct kvapp_node_options node;
    struct node_config config;
    kvapp_node_options_init(&node);
    if (server_options_fill(options, &node, error, sizeof error) != 0 ||
        node_config_init(&node, &config, error, sizeof error) != 0) {
        return;
    }
    const enum option_id address = node.listen != NULL ? OPTION_LISTEN : OPTION_BIND;
    claim_port(claims, shard, address, config.listen, port_of(config.listen));
    claim_port(claims, shard, address, config.listen, port_of(config.client_listen));
    claim_port(claims, shard, OPTION_HTTP_PORT, config.listen, node.http_port);
    claim_port(claims, shard, OPTION_ETCD_PORT, config.listen, node.etcd_port);
    struct claim *directory = add_claim(claims, shard, OPTION_DATA_DIR);
    if (snprintf(directory->name, sizeof directory->name, "the directory %s", node.data_dir) >=
        (int)sizeof directory->name) {
        claims->count--; /* The directory's lock still keeps a second server out. */
    }
}

static bool conflict(const struct claim *one, const struct claim *other)
{
    return one->shard != other->shard && strcmp(one->name, other->name) == 0 &&
           (strcmp(one->host, other->host) == 0 || address_host_is_wildcard(one->host) ||
            address_host_is_wildcard(other->host));
}

static void explain(const struct options *options, const struct claim *first,
                    const struct claim *second, char *error, size_t error_size)
{
    bool concerns[OPTION_COUNT] = {false};
    concerns[second->option] = true;
    (void)snprintf(error, error_size,
                   "%.200s: the servers of shards %u and %u would both use %s; give each section "
                   "its own `%s`",
                   options->file->path, first->shard, second->shard, first->name,
                   option_table[second->option].name);
    server_check_name_variables(options, concerns, error, error_size);
}

bool shard_check_conflicts(const struct options *options, char *error, size_t error_size)
{
    struct claims *claims = memory_new(1, sizeof *claims);
    for (unsigned shard = 0; (shard = config_file_next_shard(options->file, shard)) < SHARDS_MAX;
         shard++) {
        struct options own;
        options_of_shard(options, shard, &own);
        claim_all(claims, shard, &own);
        options_done(&own);
    }
    bool is_valid = true;
    for (size_t i = 0; i < claims->count && is_valid; i++) {
        for (size_t j = 0; j < i && is_valid; j++) {
            is_valid = !conflict(&claims->at[j], &claims->at[i]);
            if (!is_valid) {
                explain(options, &claims->at[j], &claims->at[i], error, error_size);
            }
        }
    }
    free(claims);
    return is_valid;
}

bool shard_check_all(const struct options *options, char *error, size_t error_size)
{
    bool is_valid = true;
    for (unsigned shard = 0;
         is_valid && (shard = config_file_next_shard(options->file, shard)) < SHARDS_MAX; shard++) {
        struct options own;
        options_of_shard(options, shard, &own);
        is_valid = server_check_first(&own, error, error_size);
        options_done(&own);
    }
    return is_valid && shard_check_conflicts(options, error, error_size);
}
