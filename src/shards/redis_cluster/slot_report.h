/* The Redis front's part of the setting check-slots: shards/slot_check.h. */
#ifndef SHARDS_REDIS_CLUSTER_SLOT_REPORT_H
#define SHARDS_REDIS_CLUSTER_SLOT_REPORT_H

#include "redis/execute.h"
#include "redis/state/slot_problems.h"

/* Starts to check a request. Notes the problems for which routing.c has no rule, because the
 * executor refuses them, or because they fail only with a second shard. */
void slot_report_begin(const struct handler_call *call);

/* Notes that the request breaks a rule of shards. Returns whether it must be refused. */
bool slot_report_refuses(const struct handler_call *call, enum slot_problem problem);

/* The hook `taken`. It counts what was noted, because a request may be checked several times. */
void slot_report_taken(const struct handler_call *call);

/* Call it when a client asks for the slots. */
void slot_report_asked(const struct handler_call *call);

/* The callback `on_slot_problems` of struct script_services. */
void slot_report_script(void *front, const struct script_findings *findings);

#endif
