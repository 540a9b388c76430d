/* Declarations of the bitmap commands for other files. */
#ifndef TYPES_BITMAP_BITMAP_H
#define TYPES_BITMAP_BITMAP_H

#include "store/commands/store.h"
#include "store/encoding/command_row.h"

/* Returns the size, in bytes, of the largest bitmap that the current call may address. Writes with
 * the call numbers of released versions keep their limit, so that old entries keep their effect. */
static inline int64_t bitmap_size_max(const struct store *store)
{
    const bool is_old = (store->row->flags & ROW_WRITES) != 0 && !store->is_newer;
    return is_old ? VALUE_SIZE_MAX : STRING_SIZE_MAX;
}

/* bitop.c: the function of BITOP's row. */
void execute_bitop(struct store *store, struct reader *arguments, struct reply *reply);

#endif
