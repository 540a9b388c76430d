/* What others need to know of the commands for bits. */
#ifndef COMMANDS_BITMAP_H
#define COMMANDS_BITMAP_H

#include "commands/command_row.h"
#include "commands/store.h"

/* Returns the number of bytes whose bits the present call may name. Writes with the numbers of
 * released versions keep their limit, so that old entries have their old effect. */
static inline int64_t bitmap_size_max(const struct store *store)
{
    const bool is_old = (store->row->flags & ROW_WRITES) != 0 && !store->is_newer;
    return is_old ? VALUE_SIZE_MAX : STRING_SIZE_MAX;
}

enum { BITOP_NUMBER = 2002 };

static inline bool command_is_bitop(const struct command *command)
{
    return command->operation == OPERATION_CALL && command->number == BITOP_NUMBER;
}

/*
 * BITOP is the one write that a few bytes let allocate hundreds of megabytes. Returns how much
 * memory the large results of an encoded write or batch will take. `map` is NULL while the keys
 * cannot be read; then the result is UINT64_MAX if there is any BITOP. A JOIN has the number from
 * the server that has uploaded its commands.
 */
uint64_t bitop_growth(const struct map *map, struct slice write);

#endif
