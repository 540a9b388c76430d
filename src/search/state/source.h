/* A source is a key that is opened to read the values of a document: a hash or a JSON document. */
#ifndef SEARCH_STATE_SOURCE_H
#define SEARCH_STATE_SOURCE_H

#include "search/state/definitions/schema.h"
#include "search/state/exact_number.h"
#include "types/json/matcher.h"

/* Valid until the next write to the map. */
struct source {
    struct slice key;
    struct item item;
    struct matcher matcher; /* A hash uses only its `document.collection`. */
    struct buf text;        /* a value that is not stored in one piece */
    bool is_null;           /* The last result of source_text was a JSON null. */
};

/* The source spends the store's work budget, and sets the reply's status at a limit. */
void source_init(struct source *source, struct store *store, struct reply *reply);
void source_done(struct source *source);

/* Moves to a key of database 0. Returns false if it does not exist, or has another type. */
bool source_open(struct source *source, enum value_type type, struct slice key);

static inline struct collection *source_collection(struct source *source)
{
    return &source->matcher.document.collection;
}

/* Passes the matches of a path in a JSON document to the sink. Returns false at a limit. */
bool source_match(struct source *source, const struct locator *locator, struct match_sink *sink);

static inline struct exact_number exact_of_json(const uint8_t *number)
{
    const double nearest = packed_double_of(number);
    return double_is_large(nearest) && packed_type(number) == IS_INTEGER
               ? exact_of_integer(packed_integer_of(number))
               : exact_of_double(nearest);
}

enum source_form {
    SOURCE_FIRST, /* a path's first match: a string unquoted, a boolean as 1 or 0, otherwise JSON */
    SOURCE_ALL,   /* all matches as a JSON array, as in dialect 3 */
};

/* Returns a value as RETURN and LOAD show it, valid until the next call. Returns false if it is
 * absent, or with the reply's status or the matcher's error set. */
bool source_text(struct source *source, const struct locator *locator, enum source_form form,
                 struct slice *ret_text);

/* Prepares a locator for a name in RETURN or LOAD: a field of the schema, any hash field, or a JSON
 * path. Returns false if no document can have such a value. Free its path in either case. */
bool locator_init(struct locator *locator, const struct schema *schema, struct slice name);

/* Returns false, with the error set, if a path has a regular expression that does not compile. */
bool locator_check(const struct locator *locator, struct search_error *error);

/* The same for all paths of an index. */
bool locators_check(const struct schema *schema, struct search_error *error);

/* Calls `on_field` for each field of a hash until it returns false: first for those of the schema,
 * in its order. A JSON document has the one field "$". */
typedef bool source_field_function(void *context, struct slice name, struct slice value);
void source_each_field(struct source *source, const struct schema *schema, enum source_form form,
                       source_field_function *on_field, void *context);

#endif
