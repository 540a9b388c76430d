/* Checks the options of a server: options.c. */
#ifndef SERVER_OPTIONS_H
#define SERVER_OPTIONS_H

#include "cluster/config.h"

/* Checks `options` and fills in *ret_config. Returns 0, or KV_ERR_INVALID or KV_ERR_ADDRESS with a
 * sentence for the user in `error`. */
int node_config_init(const struct kvapp_node_options *options, struct node_config *ret_config,
                     char *error, size_t error_size);

/* Checks those options that may change while the node runs. Returns 0, or KV_ERR_INVALID with a
 * sentence for the user in `error`. */
int node_check_run_time_options(const struct kvapp_node_options *options, char *error,
                                size_t error_size);

#endif
