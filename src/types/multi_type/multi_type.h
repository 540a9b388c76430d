/* The hooks of the commands for several types. store/feature.h has their contracts. */
#ifndef TYPES_MULTI_TYPE_MULTI_TYPE_H
#define TYPES_MULTI_TYPE_MULTI_TYPE_H

#include "store/commands/waits.h"

void execute_sort(struct store *store, struct reader *arguments, struct reply *reply);
void collection_match(struct store *store, const struct command *command, struct reply *reply);

extern const struct wait_queries wait_queries;

#endif
