/* The reply of FT.SYNDUMP. */
#ifndef SEARCH_STATE_FT_COMMANDS_SYNONYM_DUMP_H
#define SEARCH_STATE_FT_COMMANDS_SYNONYM_DUMP_H

#include "store/commands/store.h"

/* Writes a map from each term of a synonym list to its groups. Stops if the reply is too large. */
void synonym_dump_put(struct store *store, struct slice list);

#endif
