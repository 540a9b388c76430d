/* Counts the rare branches that can be seen only in a server's log lines. */
#ifndef SIM_LOGGED_BRANCHES_H
#define SIM_LOGGED_BRANCHES_H

#include "sim/run.h"

void logged_branches_count(struct simulation *simulation, const char *line);

#endif
