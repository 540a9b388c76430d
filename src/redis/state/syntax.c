#include "redis/state/syntax.h"

#include "base/assert.h"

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
