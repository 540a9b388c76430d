/*
 * An operator copies data directories file by file, and later starts servers from the copies:
 *
 *     copy       any subset of the running servers; each keeps its newest copy
 *     put back   any subset of those copies, as far as the fault budget allows
 *     try out    so many that the rest is no majority. No leader may be confirmed, and after
 *                a while the operator returns the original disks.
 *     move       a server stops cleanly, and restarts from a copy. That must cost nothing.
 *
 * No server can detect an old copy of a stopped server, a block-level copy, or an old copy of a
 * cluster's only member. So the operator never puts those back.
 */
#ifndef SIM_FAULTS_COPIES_H
#define SIM_FAULTS_COPIES_H

#include "sim/run.h"

struct copies;

struct copies *copies_new(struct simulation *simulation);
void copies_free(struct copies *copies);

void copies_inject(struct copies *copies);
/* Returns the original disks of the servers that are trying out their copies. */
void copies_heal(struct copies *copies);

#endif
