/*
 * The position of a Redis link is "REPLID OFFSET DB". Servers parse it at a cut-over. While copies
 * of keys are ahead of it (dirty_keys.h), their highest offset follows, and then perhaps a number
 * that makes the text unique. Any other text means that the full sync is incomplete.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_POSITION_H
#define TOOLS_MIGRATE_FROM_REDIS_POSITION_H

#include "base/number.h"
#include "tools/migrate/target.h"

#include <inttypes.h>

/* A whole copy whose stream cannot continue, and a copy that the shards do not agree on. */
#define POSITION_WITHOUT_STREAM "0000000000000000000000000000000000000000 0 0"
#define POSITION_MIXED "copy mixed"

enum { REPLICATION_ID_SIZE = 40 };

struct position {
    char id[REPLICATION_ID_SIZE + 1]; /* empty: no position */
    uint64_t offset;                  /* bytes of the stream, as in REPLCONF ACK */
    uint64_t database;                /* the one that the stream has selected */
    uint64_t ahead;                   /* No key includes writes after this offset, or `offset`. */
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
        !number_parse_digits(text_split(&rest, ' '), &position.database) ||
        (rest.size > 0 && !number_parse_digits(text_split(&rest, ' '), &position.ahead))) {
        return (struct position){0};
    }
    return position;
}

static inline void position_format(const struct position *position, char text[LINK_TEXT_SIZE])
{
    const bool is_ahead = position->ahead > position->offset;
    (void)snprintf(text, LINK_TEXT_SIZE, "%s %" PRIu64 " %" PRIu64 "%s%s", position->id,
                   position->offset, position->database, is_ahead ? " " : "",
                   is_ahead ? decimal(position->ahead).text : "");
}

#endif
