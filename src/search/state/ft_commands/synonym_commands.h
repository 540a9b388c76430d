/* The commands for the synonyms of an index. definition_commands.c has their rows. */
#ifndef SEARCH_STATE_FT_COMMANDS_SYNONYM_COMMANDS_H
#define SEARCH_STATE_FT_COMMANDS_SYNONYM_COMMANDS_H

#include "store/commands/arguments.h"

void execute_update_synonyms(struct store *store, struct reader *arguments, struct reply *reply);
void execute_replace_synonyms(struct store *store, struct reader *arguments, struct reply *reply);
void execute_dump_synonyms(struct store *store, struct reader *arguments, struct reply *reply);

#endif
