/* MONITOR's lines for the commands of scripts, on the leader. */
#ifndef REDIS_CLIENT_STATE_MONITOR_H
#define REDIS_CLIENT_STATE_MONITOR_H

#include <stdint.h>

struct front;
struct resp_request;

/* Keeps the line for a command until its script has ended. */
void monitor_script_called(struct front *front, uint8_t database,
                           const struct resp_request *request);

/* Shows the kept lines if the run counts, and otherwise drops them. */
void monitor_script_ended(struct front *front, bool counts);

#endif
