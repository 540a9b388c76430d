/*
 * Finds commands by their names in Redis. The core needs this because ACL rules name commands,
 * whatever protocol the client speaks. Each row (store/encoding/command_row.h) is defined next to
 * its function.
 */
#ifndef STORE_COMMANDS_COMMAND_TABLE_H
#define STORE_COMMANDS_COMMAND_TABLE_H

#include "store/encoding/command_row.h"
#include "store/tree/item.h"

/* The Redis version that a value of redis-compatibility stands for. */
static inline const char *redis_version_text(bool is_redis_8)
{
    return is_redis_8 ? "8.4.0" : "7.0.15";
}

/* The same with one byte for each part of the version. */
static inline int redis_version_number(bool is_redis_8)
{
    return is_redis_8 ? 0x080400 : 0x07000f;
}

/* The arguments of a request, the command's name first. They are borrowed. */
struct resp_request {
    const struct slice *arguments;
    size_t count;
};

/* ---- finding a command ---- */

enum { REDIS_ROWS_MAX = 640, REDIS_PLACES = 2048 };

/* All rows, and a hash table of their names. */
struct redis_index {
    const struct command_row *rows[REDIS_ROWS_MAX];
    size_t count;
    uint16_t places[REDIS_PLACES]; /* a position in `rows` plus 1; 0: the place is free */
};

/* Collects the rows of all data commands (call.h), and of `tables`, which end with NULL. */
void redis_index_init(struct redis_index *index, const struct command_rows *const *tables);

/*
 * Returns the row of a request's command, ignoring case. For a container it returns the row of the
 * subcommand, or the container's own if the subcommand is missing. Returns NULL if the command or
 * the subcommand is unknown.
 */
const struct command_row *redis_find(const struct redis_index *index,
                                     const struct resp_request *request);

/* A shortcut for a command that is repeated: if it returns true, redis_find would return `row`. */
bool redis_names(const struct command_row *row, struct slice name);

/* Returns the row with a name, which may be a subcommand's, "client|list"; or NULL. */
const struct command_row *redis_find_name(const struct redis_index *index, struct slice name);

/* Returns the row at a position, or NULL after the last row. */
static inline const struct command_row *redis_row(const struct redis_index *index, size_t position)
{
    return position < index->count ? index->rows[position] : NULL;
}

/* Returns the position of a row, so that redis_row finds it. */
size_t redis_row_index(const struct redis_index *index, const struct command_row *row);

/* ---- keys ---- */

/* Returns the places of a request's keys; none if the number of arguments is wrong. */
struct key_places redis_key_places(const struct command_row *row,
                                   const struct resp_request *request);

#endif
