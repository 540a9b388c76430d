/* Reserves a block of call numbers. */
#include "state/commands/call.h"

const struct command_rows index_definition_rows = {0};
