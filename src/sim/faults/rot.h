/* Damage to data that a disk has stored. */
#ifndef SIM_FAULTS_ROT_H
#define SIM_FAULTS_ROT_H

struct server;
struct simulation;

/* Damages a stored bit in a log file or a snapshot of a running server. */
void rot_inject(struct simulation *simulation, struct server *server);

#endif
