/*
 * Protects a cluster that the user has not named. Without --config and --cluster, tools take their
 * cluster from a default file. Someone who means a local server could change production that way.
 */
#ifndef TOOLS_COMMON_UNNAMED_CLUSTER_H
#define TOOLS_COMMON_UNNAMED_CLUSTER_H

#include "config/options.h"

/* What a command would do to a cluster that it was not meant for. */
enum harm {
    HARM_NONE,
    /* It needs a confirmation if there is a second candidate: a server on the default address, or
     * the cluster of a --config file that KVAPP_CLUSTER overrides. */
    HARM_CHANGES,
    /* It can delete or overwrite data that it does not name, so it always needs a confirmation. */
    HARM_DESTROYS,
};

/* Whether the cluster is unnamed, and a command that does this harm needs a confirmation. */
bool unnamed_cluster_is_at_risk(const struct options *options, enum harm harm);

/* Returns whether `command` may run. If the cluster is at risk, it asks at a terminal. Otherwise,
 * or without a yes, it returns false with a message in `error`. */
bool unnamed_cluster_confirm(const struct options *options, enum harm harm, const char *command,
                             char *error, size_t error_size);

/* Names the cluster of the administrator's file on standard error, if that is a terminal or another
 * server listens on the default address. */
void unnamed_cluster_print_note(const struct options *options);

#endif
