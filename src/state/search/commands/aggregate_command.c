/* Reserves a block of call numbers. */
#include "state/commands/call.h"

const struct command_rows aggregate_rows = {0};
