/* The parser of FT.CREATE's arguments, for schema.c. A function that returns
 * false has set the error. */
#ifndef SEARCH_STATE_DEFINITIONS_PARSER_H
#define SEARCH_STATE_DEFINITIONS_PARSER_H

#include "search/state/definitions/schema.h"

struct schema_parser {
    struct schema *schema;
    struct reader words;
    struct search_error *error;
    bool rejects_chinese; /* as FT.CREATE's first number does */
};

/* These take the value of an option. The bounds are inclusive. */
bool schema_take_text(struct schema_parser *parser, const char *option, struct slice *ret_text);
bool schema_take_integer(struct schema_parser *parser, const char *option, uint32_t low,
                         uint32_t high, uint32_t *ret_number);
bool schema_take_number(struct schema_parser *parser, const char *option, double high,
                        double *ret_number);

/* Takes one word of a space-separated list, ignoring case, and returns its position. */
bool schema_take_choice(struct schema_parser *parser, const char *option, const char *choices,
                        unsigned *ret_choice);

/* Parses the locator's identifier as a path, if the index is on JSON. */
bool schema_parse_locator(struct schema_parser *parser, struct locator *locator);

/* Takes one field with its options, and fills in a zeroed struct, except for its path. */
bool schema_take_field(struct schema_parser *parser, struct schema_field *field);

#endif
