/* The table of all commands, as a server has it. */
#ifndef TEST_REDIS_STATE_ALL_ROWS_H
#define TEST_REDIS_STATE_ALL_ROWS_H

#include "redis/connection.h"
#include "server/feature.h"

static inline const struct redis_index *all_rows(void)
{
    static struct redis_index index;
    if (index.count == 0) {
        features_index_commands(&index);
    }
    return &index;
}

#endif
