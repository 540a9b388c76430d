/* Collects the options of a server that are cluster-wide settings, for the node. */
#ifndef SERVER_PROCESS_CLUSTER_OPTIONS_H
#define SERVER_PROCESS_CLUSTER_OPTIONS_H

#include "config/program/password.h"
#include "kvapp/node.h"
#include "store/records/settings.h"

struct cluster_options {
    struct kvapp_setting settings[CLUSTER_SETTINGS];
    char password[PASSWORD_SIZE]; /* from --requirepass-file */
};

/* Sets `cluster_settings` of the node's options, which then borrow from `options` and `room`.
 * Returns 0, or KV_ERR_INVALID with a message about --requirepass-file. */
int cluster_options_fill(const struct options *options, struct cluster_options *room,
                         struct kvapp_node_options *node_options, char *error, size_t error_size);

#endif
