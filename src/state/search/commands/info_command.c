/* Reserves a block of call numbers. */
#include "state/commands/call.h"

const struct command_rows index_info_rows = {0};
