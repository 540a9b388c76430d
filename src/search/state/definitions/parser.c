/* Reads the values of options. The errors begin as those of Redis do. */
#include "search/state/definitions/parser.h"

#include "base/number.h"
#include "store/users/selector.h"

bool schema_take_text(struct schema_parser *parser, const char *option, struct slice *ret_text)
{
    *ret_text = reader_sized(&parser->words);
    return !parser->words.failed ||
           search_fail(parser->error, "Bad arguments for %s: a value is missing", option);
}

bool schema_take_integer(struct schema_parser *parser, const char *option, uint32_t low,
                         uint32_t high, uint32_t *ret_number)
{
    double number; /* Some client libraries write an integer as 16.0. */
    if (!number_parse_double(reader_sized(&parser->words), &number) || number < low ||
        number > high || number > (uint32_t)number) {
        return search_fail(parser->error, "Bad arguments for %s: expected an integer from %u to %u",
                           option, low, high);
    }
    *ret_number = (uint32_t)number;
    return true;
}

bool schema_take_number(struct schema_parser *parser, const char *option, double high,
                        double *ret_number)
{
    double number;
    if (!number_parse_double(reader_sized(&parser->words), &number) || number < 0 ||
        number > high) {
        return search_fail(parser->error, "Bad arguments for %s: expected a number from 0 to %.0f",
                           option, high);
    }
    *ret_number = number;
    return true;
}

bool schema_take_choice(struct schema_parser *parser, const char *option, const char *choices,
                        unsigned *ret_choice)
{
    const struct slice word = reader_sized(&parser->words);
    const char *rest = choices;
    struct slice choice;
    for (unsigned i = 0; slice_next_word(&rest, &choice); i++) {
        if (access_is_same_word(word, choice)) {
            *ret_choice = i;
            return true;
        }
    }
    return search_fail(parser->error, "Bad arguments for %s: expected one of %s, but got `%.*s`",
                       option, choices, SLICE_ARGS(word));
}

bool schema_parse_locator(struct schema_parser *parser, struct locator *locator)
{
    if (parser->schema->key_type != TYPE_JSON || locator->identifier.size == 0) {
        return true;
    }
    const bool is_valid = path_parse(&locator->path, locator->identifier);
    parser->schema->has_patterns |= locator->path.pattern_count > 0;
    return is_valid || search_fail(parser->error, "Invalid JSONPath '%.*s': %s",
                                   SLICE_ARGS(locator->identifier), locator->path.error);
}
