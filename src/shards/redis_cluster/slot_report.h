/* The Redis front's part of the setting check-slots: shards/slot_check.h. */
#ifndef SHARDS_REDIS_CLUSTER_SLOT_REPORT_H
#define SHARDS_REDIS_CLUSTER_SLOT_REPORT_H

#include "redis/execute.h"
#include "redis/state/slot_problems.h"

/* Checks a request in a cluster without shards, by the rules of the client port of a sharded one.
 * Returns REDIS_NOT_HANDLED unless the request is refused for its keys. */
enum redis_taken slot_report_begin(const struct handler_call *call);

/* Notes that the request breaks a rule of shards. Returns whether it must be refused. */
bool slot_report_refuses(const struct handler_call *call, enum slot_problem problem);

/* The hook `taken`. It counts what was noted, because a request may be checked several times. */
void slot_report_taken(const struct handler_call *call);

/* The hook `closed`. */
void slot_report_closed(struct client_connection *connection);

/* The callback `on_slot_problems` of struct script_services. */
void slot_report_script(void *front, const struct script_findings *findings);

#endif
