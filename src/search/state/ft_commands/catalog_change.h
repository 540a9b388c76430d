/* What the commands that change indexes, aliases and synonyms have in common. */
#ifndef SEARCH_STATE_FT_COMMANDS_CATALOG_CHANGE_H
#define SEARCH_STATE_FT_COMMANDS_CATALOG_CHANGE_H

#include "search/state/definitions/catalog.h"
#include "store/commands/arguments.h"

enum {
    WORK_DEFINITION_BYTE = LIMIT(400, 1),
    WORK_NAME = 4 * WORK_KEY,
    WORK_SYNONYM_BYTE = LIMIT(8, 1), /* to copy a list */
};

/* A write to the catalog. A function that returns false has set the error. */
struct catalog_change {
    struct store *store;
    uint64_t byte_work; /* for each byte of the arguments and of the definition */
    struct slice name;  /* the first argument */
    struct search_error error;
    struct schema *schema; /* of the index that was opened last, or of a new one */
    struct slice index;    /* the name of the opened index */
};

/* Reads the first argument. Call change_end even if this fails. */
bool change_begin(struct catalog_change *change, struct store *store, struct reader *arguments,
                  uint64_t byte_work);

/* Replies with OK or the error. */
void change_end(struct catalog_change *change);

/* Takes ownership of the schema, which is NULL after an error. Checks that the user may `use` its
 * keys. */
bool change_use_schema(struct catalog_change *change, struct schema *schema, unsigned use);

/* The same for the stored schema of an index or alias. */
bool change_open_index(struct catalog_change *change, struct slice name, unsigned use);

#endif
