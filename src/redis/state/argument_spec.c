/*
 * Describes the arguments of a command one by one, as COMMAND DOCS does, from the syntax in its row
 * (redis/state/syntax.h). redis-cli makes its hints from that.
 *
 * COMMAND DOCS must also name blocks and choices, although no client shows these names. A block or
 * a choice takes the name of its first value.
 */
#include "redis/state/handlers.h"

#include "base/assert.h"
#include "redis/state/syntax.h"

#include <ctype.h>

/* Appends the argument's name in lower case. A token without a value is its own name. */
static void put_name(const struct syntax_argument *argument, const struct resp_writer *writer)
{
    struct syntax_argument first = *argument;
    while (first.group != NULL) {
        const char *at = first.group;
        CHECK(syntax_next(&at, &first));
    }
    struct slice name = first.name.size > 0 ? first.name : first.token;
    char lower[SYNTAX_NAME_SIZE_MAX];
    size_t size = 0;
    CHECK(name.size <= sizeof lower);
    for (size_t i = 0; i < name.size; i++) {
        i += name.data[i] == ':'; /* The second one stands for both. */
        lower[size++] = (char)tolower(name.data[i]);
    }
    resp_bulk(writer, slice_of(lower, size));
}

static void put_arguments(const char *text, const struct resp_writer *writer);

static void put_argument(const struct syntax_argument *argument, const struct resp_writer *writer)
{
    struct slice type = syntax_type(argument);
    const bool is_pattern = slice_equal(type, slice_of_string("keys"));
    bool is_key = is_pattern || slice_equal(type, slice_of_string("key"));
    bool has_token = argument->token.size > 0;
    size_t flags = (size_t)argument->is_optional + argument->is_multiple + argument->repeats_token;
    size_t fields = 2;
    fields += is_key;
    fields += has_token;
    fields += flags > 0;
    fields += argument->group != NULL;
    resp_map(writer, fields);
    resp_bulk_string(writer, "name");
    put_name(argument, writer);
    resp_field(writer, "type", is_pattern ? slice_of_string("pattern") : type);
    if (is_key) { /* The table has one key specification for all keys of a command. */
        resp_field_integer(writer, "key_spec_index", 0);
    }
    if (has_token) {
        resp_field(writer, "token", argument->token);
    }
    if (flags > 0) {
        resp_bulk_string(writer, "flags");
        resp_set(writer, flags);
        if (argument->is_optional) {
            resp_status(writer, "optional");
        }
        if (argument->is_multiple) {
            resp_status(writer, "multiple");
        }
        if (argument->repeats_token) {
            resp_status(writer, "multiple_token");
        }
    }
    if (argument->group != NULL) {
        resp_bulk_string(writer, "arguments");
        put_arguments(argument->group, writer);
    }
}

static void put_arguments(const char *text, const struct resp_writer *writer)
{
    struct syntax_argument argument;
    size_t count = 0;
    for (const char *at = text; syntax_next(&at, &argument);) {
        count++;
    }
    resp_array(writer, count);
    for (const char *at = text; syntax_next(&at, &argument);) {
        put_argument(&argument, writer);
    }
}

void redis_put_arguments(const struct command_row *row, const struct resp_writer *writer)
{
    put_arguments(row->syntax, writer);
}
