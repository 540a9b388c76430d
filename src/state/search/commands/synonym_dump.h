/* The reply of FT.SYNDUMP. */
#ifndef STATE_SEARCH_COMMANDS_SYNONYM_DUMP_H
#define STATE_SEARCH_COMMANDS_SYNONYM_DUMP_H

#include "state/commands/store.h"

/* Writes a map from each term of a synonym list to its groups. Stops if the reply is too large. */
void synonym_dump_put(struct store *store, struct slice list);

#endif
