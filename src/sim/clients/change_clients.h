/*
 * The stream of changes. A consumer at any server turns it on, and follows it with XREAD.
 *
 * After each committed entry, a copy of the keys that was made from the stream alone must be equal
 * to the reference state machine and to the model. The consumer must get the same changes in the
 * same order, and miss only those that were trimmed.
 */
#ifndef SIM_CLIENTS_CHANGE_CLIENTS_H
#define SIM_CLIENTS_CHANGE_CLIENTS_H

#include "sim/clients/workload.h"

struct change_clients *change_clients_new(struct workload *workload);
void change_clients_free(struct change_clients *clients);
void change_clients_begin(struct change_clients *clients);

bool change_clients_are_used(const struct change_clients *clients);

/* Whether this is the consumer's CONFIG SET. */
bool change_clients_wrote(const struct command *command);

/* Checks what the committed entry with this index has added to the stream. */
void change_clients_applied(struct change_clients *clients, uint64_t index);

#endif
