/*
 * The position of a Redis link is "REPLID OFFSET DB". Servers parse it at a cut-over. Any other
 * text means that the full sync is incomplete.
 */
#ifndef TOOLS_MIGRATE_REDIS_POSITION_H
#define TOOLS_MIGRATE_REDIS_POSITION_H

#include "base/number.h"
#include "tools/migrate/target.h"

#include <inttypes.h>

#define POSITION_NOTHING_COPIED "copy 0"

enum { REPLICATION_ID_SIZE = 40 };

struct position {
    char id[REPLICATION_ID_SIZE + 1]; /* empty: no position */
    uint64_t offset;                  /* bytes of the stream, as in REPLCONF ACK */
    uint64_t database;                /* the one that the stream has selected */
};

static inline bool position_set_id(struct position *position, struct slice id)
{
    if (id.size == REPLICATION_ID_SIZE) {
        memcpy(position->id, id.data, id.size);
        position->id[id.size] = '\0';
    }
    return id.size == REPLICATION_ID_SIZE;
}

static inline struct position position_parse(const char *text)
{
    struct slice rest = slice_of_string(text);
    struct position position = {0};
    if (!position_set_id(&position, text_split(&rest, ' ')) ||
        !number_parse_digits(text_split(&rest, ' '), &position.offset) ||
        !number_parse_digits(rest, &position.database)) {
        return (struct position){0};
    }
    return position;
}

static inline void position_format(const struct position *position, char text[LINK_TEXT_SIZE])
{
    (void)snprintf(text, LINK_TEXT_SIZE, "%s %" PRIu64 " %" PRIu64, position->id, position->offset,
                   position->database);
}

#endif
