/*
 * A definition is the stored form of a schema:
 *
 *     revision_min u64 │ the arguments of FT.CREATE after the name, each with its size
 *
 * The arguments lack SKIPINITIALSCAN, and the revision is 0 without that option. So the same
 * command otherwise gives the same bytes in every log entry and fork.
 */
#ifndef SEARCH_STATE_DEFINITIONS_DEFINITION_H
#define SEARCH_STATE_DEFINITIONS_DEFINITION_H

#include "search/state/definitions/schema.h"

enum {
    DEFINITION_SIZE_MAX = LIMIT(128 * 1024, VALUE_SIZE_MAX),
    SCHEMA_PREFIXES_MAX = 1024,
    SCHEMA_STOP_WORDS_MAX = 1024,
};

/* Returns the schema that FT.CREATE defines at this revision, or NULL with an error. */
struct schema *schema_define(struct reader arguments, uint64_t revision,
                             struct search_error *error);

/* The same for log entries with FT.CREATE's first number, which rejects LANGUAGE chinese. */
struct schema *schema_define_older(struct reader arguments, uint64_t revision,
                                   struct search_error *error);

/* Returns a new schema with the further fields of FT.ALTER, or NULL with an error. As in Redis, it
 * covers all keys, even if the old one had SKIPINITIALSCAN. */
struct schema *schema_extend(const struct schema *schema, struct reader fields,
                             struct search_error *error);

#endif
