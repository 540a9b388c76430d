/*
 * Function libraries, whose functions clients run with FCALL. They are stored in two internal
 * databases, so snapshots, backups and digests include them automatically, FLUSHALL keeps them, and
 * commands that count or list keys do not see them:
 *
 *     LIBRARIES_DATABASE    name of the library ─► a library record
 *     FUNCTIONS_DATABASE    name of the function in lower case ─► flags u8 │ name (sized) │ library
 *
 * A library record is the text, sized, and then each function that it registers:
 *
 *     flags u8 │ name, sized │ description, sized
 *
 * The state machine runs no Lua. The client's server runs the library's code to discover its
 * functions (scripts/state/library.h), and the resulting record is logged.
 */
#ifndef SCRIPTS_STATE_FUNCTIONS_H
#define SCRIPTS_STATE_FUNCTIONS_H

#include "base/bytes.h"
#include "base/limits.h"

struct map;

enum {
    LIBRARY_TEXT_MAX = LIMIT(1000 * 1024, 1280),        /* bytes */
    LIBRARY_SIZE_MAX = LIMIT(1023 * 1024, 2560),        /* bytes of a record, which is one value */
    LIBRARIES_SIZE_MAX = LIMIT(32 * 1024 * 1024, 4608), /* bytes of all records */
    LIBRARIES_MAX = LIMIT(10000, 7),                    /* their number */
    FUNCTION_NAME_SIZE_MAX = 256,                       /* bytes; the same for names of libraries */
};

/* A function's flags; those of scripts have the same names. */
enum function_flag {
    FUNCTION_NO_WRITES = 1 << 0,
    FUNCTION_ALLOW_OOM = 1 << 1,
    /* kvapp never runs functions without their keys, or on old data, and they may use keys of any
     * slots, so the other flags have no effect. */
    FUNCTION_ALLOW_STALE = 1 << 2,
    FUNCTION_NO_CLUSTER = 1 << 3,
    FUNCTION_ALLOW_CROSS_SLOT = 1 << 4,
    /* Clients do not see this one. */
    FUNCTION_HAS_DESCRIPTION = 1 << 7,
};

/* Returns the name of a flag, by the number of its bit; NULL after the last one. */
const char *function_flag_name(size_t bit);

/* Looks up a flag by name, ignoring case. Returns 0 if there is none. */
uint8_t function_flag_named(struct slice name);

struct library_function {
    uint8_t flags;
    struct slice name;
    struct slice description;
};

void library_put_function(const struct library_function *function, struct buf *record);

/* Reads the next function after the text of a library record. Returns false at the end, or if the
 * bytes are malformed (reader->failed). */
bool library_next_function(struct reader *functions, struct library_function *ret_function);

/* Whether a library or function may have this name. */
bool function_name_is_valid(struct slice name);

/* Returns a letter in lower case, whatever the locale is. */
static inline uint8_t function_letter(uint8_t byte)
{
    return (uint8_t)(byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte);
}

/* Returns the key under which a function is stored, in `room`. The name must be valid. */
struct slice function_key(struct slice name, uint8_t room[FUNCTION_NAME_SIZE_MAX]);

/* A function and its library, borrowed from the state. */
struct stored_function {
    uint8_t flags;
    struct slice name;    /* as it was registered: FCALL ignores case */
    struct slice library; /* the name */
    struct slice text;    /* of the library */
};

bool functions_find(const struct map *map, struct slice name, struct stored_function *ret_function);

bool library_exists(const struct map *map, struct slice name);

/* Returns the first library whose name comes after `after`, or false. */
bool library_next(const struct map *map, struct slice after, struct slice *ret_name,
                  struct slice *ret_record);

/* ---- changes, which select the internal databases ---- */

void libraries_clear(struct map *map);

/* Deletes a library with its functions. Returns false if there is none. */
bool library_delete(struct map *map, struct slice name);

/* Gives a function, whose name must be valid, to a library. */
void function_store(struct map *map, struct slice library, const struct library_function *function);

/* Returns the library that has a function, or an empty slice. */
struct slice function_library(const struct map *map, struct slice name);

#endif
