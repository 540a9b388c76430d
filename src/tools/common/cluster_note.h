/* Tells the user when a tool takes its cluster from the administrator's file. Someone who means a
 * local server could otherwise change production without noticing. */
#ifndef TOOLS_COMMON_CLUSTER_NOTE_H
#define TOOLS_COMMON_CLUSTER_NOTE_H

#include "config/options.h"

/* Whether the cluster comes from the administrator's file, which no option or variable names. */
bool cluster_is_implicit(const struct options *options);

/* Prints a line on standard error if the cluster is implicit, and either standard error is a
 * terminal or another server listens on the default address. */
void cluster_note_print(const struct options *options);

#endif
