/*
 * What all JSON commands do: open a document, parse their arguments, and write JSON into the reply.
 * A function that returns false has put an error, or has set the status or `error` of the matcher.
 */
#ifndef TYPES_JSON_QUERY_H
#define TYPES_JSON_QUERY_H

#include "store/commands/arguments.h"
#include "types/json/matcher.h"
#include "types/json/parser.h"
#include "types/json/printer.h"

#define NO_KEY_ERROR "ERR could not perform this operation on a key that doesn't exist"
#define NO_PATH_ERROR "ERR Path does not exist"

/* Whether the entry's writes use the compact layout (document.h). */
static inline bool uses_compact_layout(const struct store *store)
{
    return store->budget.capacity != 0;
}

static inline bool has_exact_rules(const struct store *store)
{
    return store->row->newest.number != 0 ? store->is_newest : store->is_newer;
}

/* Whether an argument is a path with a pattern that matches nothing below LEVEL_EXACT_JSON. Such a
 * call is refused there. */
bool query_needs_exact_rules(struct reader arguments);

/* For `newer` or `newest` in a row. */
#define EXACT_JSON(call_number)                                                                    \
    {(call_number), LEVEL_EXACT_JSON, ON_SERVER(query_needs_exact_rules)}

/* Frees the matcher, counts the rest of its work, and puts its error if it has one. */
void query_release(struct matcher *query);

/* These set query->root, which is NULL if the key does not exist. */
bool query_read(struct matcher *query, struct slice key);
bool query_open(struct matcher *query, struct slice key); /* for a write */

/* Parses the next argument as the path. If there is none, the path is ".". */
bool query_path(struct matcher *query, struct reader *arguments);

/* Returns the text of an argument, which is copied to `room` if it was uploaded. */
bool query_text(struct matcher *query, struct slice argument, struct buf *room,
                struct slice *ret_text);

/* Appends the value of JSON text, within the limits on work and memory. */
bool query_parse_json(struct matcher *query, struct slice text, struct parsing *parsing,
                      struct buf *out);

/* Returns the first match, or NULL. */
const uint8_t *query_first(struct matcher *query);

/* ---- reply.c ---- */

/* Prints a text, and returns false if there is none. It may be called twice. */
typedef bool text_function(struct printer *printer, void *context);

/* Puts a string of any size, or nothing if `print` returns false. `layout` may be NULL. */
bool put_printed(struct matcher *query, const struct text_layout *layout, text_function *print,
                 void *context);

void put_json(struct matcher *query, const struct text_layout *layout, const uint8_t *value);

/* Puts an integer or a double. */
void put_json_number(struct store *store, const uint8_t *number);

/* How a reply has a value. */
enum value_format {
    FORMAT_TEXT,
    FORMAT_EXPAND1, /* Strings and containers are text; other values have their type in RESP3. */
    FORMAT_EXPAND,  /* All values have their type in RESP3. */
    FORMAT_RESP,    /* as JSON.RESP has them */
};

void put_formatted(struct matcher *query, enum value_format format,
                   const struct text_layout *layout, const uint8_t *value);

/* Reads the value of the option FORMAT. `text_word` is the command's word for FORMAT_TEXT. */
bool parse_format(struct store *store, struct slice word, const char *text_word,
                  enum value_format *ret_format);

#endif
