#include "redis/state/syntax.h"

#include "base/assert.h"
#include "redis/state/command_routing.h"
#include "redis/state/handlers.h"

#include <ctype.h>
#include <stdio.h>

/* Returns the text after the group's closing brace. */
static const char *end_of_group(const char *group)
{
    const char *at = group;
    for (int depth = 1; depth > 0; at++) {
        CHECK(*at != '\0');
        depth += (*at == '[' || *at == '{') - (*at == ']' || *at == '}');
    }
    return at;
}

static struct slice take_word(const char **at)
{
    const char *begin = *at;
    *at += strcspn(begin, " .:|[]{}");
    return slice_of(begin, (size_t)(*at - begin));
}

/* Returns the name of a value, in which two colons stand for one. */
static struct slice take_name(const char **at)
{
    struct slice name = take_word(at);
    while (strncmp(*at, "::", 2) == 0) {
        *at += 2;
        name.size += 2 + take_word(at).size;
    }
    return name;
}

static bool begins_token(char first)
{
    return isupper((unsigned char)first) || strchr("=~*$", first) != NULL;
}

bool syntax_next(const char **rest, struct syntax_argument *ret_argument)
{
    const char *at = *rest + strspn(*rest, " |");
    if (*at == '\0' || *at == ']' || *at == '}') {
        return false;
    }
    struct syntax_argument argument = {0};
    if (*at == '[') {
        const char *inner = at + 1;
        struct syntax_argument second;
        CHECK(syntax_next(&inner, &argument));
        if (syntax_next(&inner, &second)) {
            argument = (struct syntax_argument){.group = at + 1};
        }
        argument.is_optional = true;
        at = end_of_group(at + 1);
        argument.repeats_token = strncmp(at, "...", 3) == 0;
        argument.is_multiple = argument.is_multiple || argument.repeats_token;
        at += argument.repeats_token ? 3 : 0;
    } else {
        if (begins_token(*at)) {
            argument.token = take_word(&at);
            at += *at == ' ' && (islower((unsigned char)at[1]) || at[1] == '{');
        }
        if (*at == ':') {
            at++;
            argument.type = slice_of_string("pure-token");
        }
        if (*at == '{') {
            argument.group = at + 1;
            at = end_of_group(at + 1);
        } else {
            argument.name = take_name(&at);
            if (*at == ':') {
                at++;
                argument.type = take_word(&at);
            }
        }
        argument.is_multiple = strncmp(at, "...", 3) == 0;
        at += argument.is_multiple ? 3 : 0;
    }
    *rest = at;
    *ret_argument = argument;
    return true;
}

bool syntax_is_choice(const char *group)
{
    struct syntax_argument first;
    const char *at = group;
    CHECK(syntax_next(&at, &first));
    return at[strspn(at, " ")] == '|';
}

static struct slice type_of_value(const struct syntax_argument *value)
{
    if (value->type.size > 0) {
        return value->type;
    }
    static const struct {
        const char *names;
        const char *type;
    } types[] = {
        {" key key1 key2 source destination newkey ", "key"},
        {" client-id count cursor decrement destination-db end increment index len milliseconds "
         "numkeys numreplicas offset protover revision seconds start timeout ",
         "integer"},
        {" unix-time-seconds unix-time-milliseconds ", "unix-time"},
        {" pattern ", "pattern"},
    };
    char name[SYNTAX_NAME_SIZE_MAX];
    int size = snprintf(name, sizeof name, " %.*s ", SLICE_ARGS(value->name));
    CHECK(size > 0 && (size_t)size < sizeof name);
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (strstr(types[i].names, name) != NULL) {
            return slice_of_string(types[i].type);
        }
    }
    return slice_of_string("string");
}

struct slice syntax_type(const struct syntax_argument *argument)
{
    if (argument->group != NULL) {
        return slice_of_string(syntax_is_choice(argument->group) ? "oneof" : "block");
    }
    return argument->name.size > 0 ? type_of_value(argument) : slice_of_string("pure-token");
}

/* ---- COMMAND DOCS ---- */

/*
 * Describes the arguments of a command one by one, as COMMAND DOCS does, from the syntax in its row
 * (redis/state/syntax.h). redis-cli makes its hints from that.
 *
 * COMMAND DOCS must also name blocks and choices, although no client shows these names. A block or
 * a choice takes the name of its first value.
 */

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

/* Assigns the keys of a syntax to the command's key specifications. */
struct key_spec_cursor {
    size_t index;
    size_t count;
};

static void put_arguments(const char *text, struct key_spec_cursor *specs,
                          const struct resp_writer *writer);

static void put_argument(const struct syntax_argument *argument, struct key_spec_cursor *specs,
                         const struct resp_writer *writer)
{
    struct slice type = syntax_type(argument);
    const bool is_pattern = slice_equal_string(type, "keys");
    bool is_key = is_pattern || slice_equal_string(type, "key");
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
    if (is_key) {
        specs->index = is_pattern ? 1 : specs->index; /* All patterns of SORT share one. */
        resp_field_integer(writer, "key_spec_index", (int64_t)specs->index);
        specs->index += specs->index + 1 < specs->count;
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
        put_arguments(argument->group, specs, writer);
    }
}

static void put_arguments(const char *text, struct key_spec_cursor *specs,
                          const struct resp_writer *writer)
{
    struct syntax_argument argument;
    size_t count = 0;
    for (const char *at = text; syntax_next(&at, &argument);) {
        count++;
    }
    resp_array(writer, count);
    for (const char *at = text; syntax_next(&at, &argument);) {
        put_argument(&argument, specs, writer);
    }
}

void redis_put_arguments(const struct command_row *row, const struct resp_writer *writer)
{
    put_arguments(row->syntax, &(struct key_spec_cursor){.count = routing_key_spec_count(row)},
                  writer);
}
