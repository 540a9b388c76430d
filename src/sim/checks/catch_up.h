/*
 * Checks that a lagging member can catch up. While the member receives a snapshot, the leader must
 * retain the log after that snapshot. While it receives the log, the leader must retain the entries
 * after its match index. Otherwise the member would need one snapshot after another.
 */
#ifndef SIM_CHECKS_CATCH_UP_H
#define SIM_CHECKS_CATCH_UP_H

struct server;
struct simulation;

/* Called after each turn of a server. */
void catch_up_check(struct simulation *simulation, struct server *server);

#endif
