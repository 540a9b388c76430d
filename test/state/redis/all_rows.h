/* The table of all commands, as a server has it. */
#ifndef TEST_UNIT_REDIS_ALL_ROWS_H
#define TEST_UNIT_REDIS_ALL_ROWS_H

#include "redis/connection.h"

static inline const struct redis_index *all_rows(void)
{
    static struct redis_index index;
    if (index.count == 0) {
        redis_index_init(&index, redis_front_rows);
    }
    return &index;
}

#endif
