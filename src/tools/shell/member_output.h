/* Prints the members of a cluster, and the effect of changing them, as text or as JSON. */
#ifndef TOOLS_SHELL_MEMBER_OUTPUT_H
#define TOOLS_SHELL_MEMBER_OUTPUT_H

#include "tools/shell/output.h"

void member_output_members(struct output *output, const struct kvapp_peers *peers);

/* Prints the feature level of the cluster, and the highest one that each member understands. */
void member_output_levels(struct output *output, const struct kvapp_levels *levels);

/* Prints the cluster's feature level after `upgrade finish`. An older leader raises the level only
 * to the highest one that it supports, so this also names the servers to upgrade next. */
void member_output_finished(struct output *output, const struct kvapp_levels *levels);

/* Prints the plan of a dry run: the voters before, during and after the change, and how many of
 * them may fail. */
void member_output_plan(struct output *output, const struct kvapp_change_result *result);

/* Reports a finished change; `peers` are the new members. */
void member_output_changed(struct output *output, const struct kvapp_peers *peers);

#endif
