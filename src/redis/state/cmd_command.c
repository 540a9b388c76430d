/*
 * COMMAND and its subcommands, which describe the commands in the table. The replies have the form
 * of redis-server 7.0.15, without its history, which the table does not have.
 *
 * COMMAND INFO describes a command by an array:
 *
 *     name │ arity │ set of flags │ first key │ last key │ step │ set of categories │ set of tips
 *     │ set of key specifications │ subcommands, each the same again
 */
#include "redis/state/handlers.h"

#include "base/assert.h"
#include "base/glob.h"
#include "base/limits.h"
#include "redis/state/command_routing.h"
#include "store/users/check.h"
#include "store/users/command_set.h"
#include "store/values/value_kind.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SUBCOMMANDS_MAX = 32,
    NAME_SIZE_MAX = 64,
    CATEGORY_SIZE_MAX = 32,
    HELP_LINE_SIZE_MAX = 256,
};

/* The flags of a command that clients see, in the order in which Redis lists them. */
static const struct {
    enum command_row_flag flag;
    const char *name;
} flag_names[] = {
    {ROW_WRITES, "write"},
    {ROW_READS, "readonly"},
    {ROW_DENYOOM, "denyoom"},
    {ROW_ADMIN, "admin"},
    {ROW_PUBSUB, "pubsub"},
    {ROW_NOSCRIPT, "noscript"},
    {ROW_LOADING, "loading"},
    {ROW_STALE, "stale"},
    {ROW_SKIP_SLOWLOG, "skip_slowlog"},
    {ROW_FAST, "fast"},
    {ROW_NO_AUTH, "no_auth"},
    {ROW_NO_MULTI, "no_multi"},
    {ROW_ALLOW_BUSY, "allow_busy"},
    {ROW_MOVABLE_KEYS, "movablekeys"},
    {ROW_NO_MANDATORY_KEYS, "no_mandatory_keys"},
    {ROW_SKIP_MONITOR, "skip_monitor"},
    {ROW_BLOCKING, "blocking"},
};

/* ---- names ---- */

static bool is_subcommand(const struct command_row *row)
{
    return strchr(row->name, '|') != NULL;
}

static bool is_subcommand_of(const struct command_row *row, const struct command_row *container)
{
    size_t size = strlen(container->name);
    return strncmp(row->name, container->name, size) == 0 && row->name[size] == '|';
}

/* ---- one command ---- */

static int compare_names(const void *left, const void *right)
{
    const char *one = (*(const struct command_row *const *)left)->name;
    const char *other = (*(const struct command_row *const *)right)->name;
    const int order = (strstr(one, "|help") != NULL) - (strstr(other, "|help") != NULL);
    return order != 0 ? order : strcmp(one, other);
}

/* Finds them in the order of their names, and HELP last, whichever files have their rows. */
static size_t subcommands_of(const struct redis_index *index, const struct command_row *container,
                             const struct command_row **subcommands)
{
    if ((container->flags & ROW_CONTAINER) == 0) {
        return 0;
    }
    size_t count = 0;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        if (is_subcommand_of(row, container)) {
            CHECK(count < SUBCOMMANDS_MAX);
            subcommands[count++] = row;
        }
    }
    if (count > 1) {
        qsort(subcommands, count, sizeof(const struct command_row *), compare_names);
    }
    return count;
}

static void put_flags(const struct command_row *row, const struct resp_writer *writer)
{
    uint64_t known = 0;
    for (size_t i = 0; i < sizeof flag_names / sizeof flag_names[0]; i++) {
        known |= flag_names[i].flag;
    }
    resp_set(writer, (size_t)__builtin_popcountll(row->flags & known));
    for (size_t i = 0; i < sizeof flag_names / sizeof flag_names[0]; i++) {
        if (row->flags & flag_names[i].flag) {
            resp_status(writer, flag_names[i].name);
        }
    }
}

static void put_categories(const struct command_row *row, const struct resp_writer *writer)
{
    const uint32_t categories = access_categories(row);
    resp_set(writer, (size_t)__builtin_popcount(categories));
    for (size_t i = 0; access_category_name(i) != NULL; i++) {
        if ((categories >> i & 1) != 0) {
            char name[CATEGORY_SIZE_MAX];
            int size = snprintf(name, sizeof name, "@%s", access_category_name(i));
            CHECK(size > 0 && (size_t)size < sizeof name);
            resp_status(writer, name);
        }
    }
}

/* Appends a command's description for COMMAND INFO without its last element, the subcommands. */
static void put_info_alone(const struct command_row *row, const struct resp_writer *writer)
{
    const struct fixed_keys keys = command_row_fixed_keys(row);
    resp_array(writer, 10);
    resp_bulk_string(writer, row->name);
    resp_integer(writer, row->arity);
    put_flags(row, writer);
    resp_integer(writer, keys.first);
    resp_integer(writer, keys.last);
    resp_integer(writer, keys.step);
    put_categories(row, writer);
    routing_put_tips(row, writer);
    routing_put_key_specs(row, writer);
}

static void put_info(const struct redis_index *index, const struct command_row *row,
                     const struct resp_writer *writer)
{
    put_info_alone(row, writer);
    const struct command_row *subcommands[SUBCOMMANDS_MAX];
    size_t count = subcommands_of(index, row, subcommands);
    if (count == 0) {
        resp_set(writer, 0);
        return;
    }
    resp_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        put_info_alone(subcommands[i], writer);
        resp_set(writer, 0);
    }
}

/* Appends the name and the map that describes the command. The caller appends `more` fields. */
static void put_docs_alone(const struct command_row *row, size_t more,
                           const struct resp_writer *writer)
{
    const char *module = module_of_group(row->group);
    resp_bulk_string(writer, row->name);
    resp_map(writer, 4U + (module != NULL) + (row->syntax != NULL) + more);
    resp_field_string(writer, "summary", row->summary);
    resp_field_string(writer, "since", row->since);
    resp_field_string(writer, "group", row->group);
    resp_field_string(writer, "complexity", row->complexity);
    if (module != NULL) {
        resp_field_string(writer, "module", module);
    }
    if (row->syntax != NULL) {
        resp_bulk_string(writer, "arguments");
        redis_put_arguments(row, writer);
    }
}

static void put_docs(const struct redis_index *index, const struct command_row *row,
                     const struct resp_writer *writer)
{
    const struct command_row *subcommands[SUBCOMMANDS_MAX];
    size_t count = subcommands_of(index, row, subcommands);
    put_docs_alone(row, count > 0 ? 1 : 0, writer);
    if (count == 0) {
        return;
    }
    resp_bulk_string(writer, "subcommands");
    resp_map(writer, count);
    for (size_t i = 0; i < count; i++) {
        put_docs_alone(subcommands[i], 0, writer);
    }
}

/* ---- HELP ---- */

/* Appends a line with the name in capitals and the text after it. */
static void put_help_line(const char *name, struct slice text, const struct resp_writer *writer)
{
    char line[HELP_LINE_SIZE_MAX];
    int size =
        snprintf(line, sizeof line, "%s%s%.*s", name, text.size > 0 ? " " : "", SLICE_ARGS(text));
    CHECK(size > 0 && (size_t)size < sizeof line);
    for (size_t i = 0; i < strlen(name); i++) {
        line[i] = (char)toupper((unsigned char)line[i]);
    }
    resp_status(writer, line);
}

/* Copies a syntax without the types of its arguments, which stand behind colons. Two colons are one
 * of a name (syntax.c). */
static size_t copy_syntax(const char *syntax, char ret_text[HELP_LINE_SIZE_MAX])
{
    size_t size = 0;
    for (const char *at = syntax; *at != '\0' && size < HELP_LINE_SIZE_MAX; at++) {
        if (*at == ':') {
            at += at[1] == ':' ? 1 : strcspn(at, " .|]}");
        }
        ret_text[size++] = *at;
        if (*at == '\0') {
            return size - 1;
        }
    }
    return size;
}

/* Appends two lines for each subcommand that is not refused: its syntax, and what it does. */
void redis_describe_container(const struct redis_index *index, const struct resp_request *request,
                              const struct resp_writer *writer)
{
    const struct command_row *row = redis_find_name(index, request->arguments[0]);
    const struct command_row *subcommands[SUBCOMMANDS_MAX];
    const size_t all = subcommands_of(index, row, subcommands);
    size_t count = 0;
    for (size_t i = 0; i < all; i++) {
        if (subcommands[i]->redis == NULL || subcommands[i]->redis->refusal == NULL) {
            subcommands[count++] = subcommands[i];
        }
    }
    resp_array(writer, 1 + 2 * count);
    put_help_line(row->name, slice_of_string("and one of these:"), writer);
    for (size_t i = 0; i < count; i++) {
        const char *syntax = subcommands[i]->syntax != NULL ? subcommands[i]->syntax : "";
        char text[HELP_LINE_SIZE_MAX];
        const struct slice shown = slice_of(text, copy_syntax(syntax, text));
        put_help_line(strchr(subcommands[i]->name, '|') + 1, shown, writer);
        put_help_line("   ", slice_of_string(subcommands[i]->summary), writer);
    }
}

/* ---- COMMAND ---- */

static size_t count_commands(const struct redis_index *index)
{
    size_t count = 0;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        count += !is_subcommand(row);
    }
    return count;
}

static void put_every(const struct redis_index *index,
                      void (*put)(const struct redis_index *, const struct command_row *,
                                  const struct resp_writer *),
                      const struct resp_writer *writer)
{
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        if (!is_subcommand(row)) {
            put(index, row, writer);
        }
    }
}

static void describe_info(const struct redis_index *index, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    if (request->count <= 2) {
        resp_array(writer, count_commands(index));
        put_every(index, put_info, writer);
        return;
    }
    resp_array(writer, request->count - 2);
    for (size_t i = 2; i < request->count; i++) {
        const struct command_row *row = redis_find_name(index, request->arguments[i]);
        if (row == NULL) {
            resp_null(writer);
        } else {
            put_info(index, row, writer);
        }
    }
}

static void describe_docs(const struct redis_index *index, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    if (request->count <= 2) {
        resp_map(writer, count_commands(index));
        put_every(index, put_docs, writer);
        return;
    }
    size_t count = 0;
    for (size_t i = 2; i < request->count; i++) {
        count += redis_find_name(index, request->arguments[i]) != NULL;
    }
    resp_map(writer, count);
    for (size_t i = 2; i < request->count; i++) {
        const struct command_row *row = redis_find_name(index, request->arguments[i]);
        if (row != NULL) {
            put_docs(index, row, writer);
        }
    }
}

static void describe_keys(const struct redis_index *index, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    const bool has_flags = slice_is_word(request->arguments[1], "getkeysandflags");
    struct resp_request inner = {.arguments = request->arguments + 2, .count = request->count - 2};
    const struct command_row *row = redis_find(index, &inner);
    if (row == NULL) {
        resp_error(writer, "ERR Invalid command specified");
    } else if ((command_row_fixed_keys(row).first == 0 && (row->flags & ROW_MOVABLE_KEYS) == 0) ||
               (row->flags & ROW_PUBSUB) != 0) {
        resp_error(writer, "ERR The command has no key arguments");
    } else if (!command_row_fits_arity(row, inner.count)) {
        resp_error(writer, "ERR Invalid number of arguments specified for command");
    } else {
        const struct key_places places = redis_key_places(row, &inner);
        resp_array(writer, key_places_count(&places));
        for (size_t i = 0; i < key_places_count(&places); i++) {
            if (has_flags) {
                resp_array(writer, 2);
            }
            resp_bulk(writer, inner.arguments[key_places_at(&places, i)]);
            if (has_flags) {
                routing_put_key_flags(access_key_use(row, inner.arguments, inner.count, i), writer);
            }
        }
    }
}

/* ---- COMMAND LIST ---- */

static bool has_category(const struct command_row *row, struct slice name)
{
    const int category = access_category_named(name);
    return category != ACCESS_NONE && (access_categories(row) >> category & 1) != 0;
}

/* Whether the command's name matches the pattern. Upper and lower case are equal. */
static bool fits_pattern(const struct command_row *row, struct slice pattern)
{
    struct buf lower = {0};
    for (size_t i = 0; i < pattern.size; i++) {
        uint8_t letter = pattern.data[i];
        buf_put_u8(&lower, letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + 'a' - 'A') : letter);
    }
    bool fits = glob_matches(buf_slice(&lower), slice_of_string(row->name));
    buf_done(&lower);
    return fits;
}

static bool has_filter(const struct resp_request *request, const char *kind)
{
    return request->count == 5 && slice_is_word(request->arguments[2], "filterby") &&
           slice_is_word(request->arguments[3], kind);
}

static bool passes(const struct command_row *row, const struct resp_request *request)
{
    if (has_filter(request, "aclcat")) {
        return has_category(row, request->arguments[4]);
    }
    if (has_filter(request, "pattern")) {
        return fits_pattern(row, request->arguments[4]);
    }
    const char *module = module_of_group(row->group);
    return !has_filter(request, "module") ||
           (module != NULL && slice_equal_string(request->arguments[4], module));
}

/* COMMAND LIST. Unlike COMMAND INFO, the list includes subcommands. */
static void describe_list(const struct redis_index *index, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    if (request->count != 2 && !has_filter(request, "module") && !has_filter(request, "aclcat") &&
        !has_filter(request, "pattern")) {
        resp_error(writer, "ERR syntax error");
        return;
    }
    if (has_filter(request, "pattern") && request->arguments[4].size > PATTERN_SIZE_MAX) {
        resp_error(writer, "ERR the pattern is larger than %d bytes, which kvapp does not allow",
                   PATTERN_SIZE_MAX);
        return;
    }
    size_t count = 0;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        count += passes(row, request);
    }
    resp_array(writer, count);
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        if (passes(row, request)) {
            resp_bulk_string(writer, row->name);
        }
    }
}

static void describe_count(const struct redis_index *index, const struct resp_request *,
                           const struct resp_writer *writer)
{
    resp_integer(writer, (int64_t)count_commands(index));
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server", .categories = "connection"
#define LIKE_COMMAND_GETKEYS                                                                       \
    .arity = -4, .flags = ROW_ANY_TIME, .complexity = "O(N), N arguments",                         \
    .redis = HANDLER(.describe = describe_keys)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("command"),
     .arity = -1,
     .flags = ROW_ANY_TIME | ROW_CONTAINER,
     .since = "2.8.13",
     .complexity = "O(N), N commands",
     .summary = "Describes all commands",
     .redis = HANDLER(.describe = describe_info)},
    {.name = WITH_DEFAULTS("command|count"),
     .arity = 2,
     .flags = ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Returns the number of commands",
     .redis = HANDLER(.describe = describe_count)},
    {.name = WITH_DEFAULTS("command|docs"),
     .arity = -2,
     .flags = ROW_ANY_TIME,
     .since = "7.0.0",
     .complexity = "O(N), N commands in the request",
     .summary = "Documents commands",
     .syntax = "[command-name...]",
     .redis = HANDLER(.describe = describe_docs)},
    {.name = WITH_DEFAULTS("command|getkeys"),
     .since = "2.8.13",
     .summary = "Returns the keys in a command's arguments",
     LIKE_COMMAND_GETKEYS},
    {.name = WITH_DEFAULTS("command|getkeysandflags"),
     .since = "7.0.0",
     .summary = "Returns the keys in a command's arguments, and what the command does with each",
     LIKE_COMMAND_GETKEYS},
    {.name = WITH_DEFAULTS("command|info"),
     .arity = -2,
     .flags = ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(N), N commands in the request",
     .summary = "Describes some commands, or all",
     .syntax = "[command-name...]",
     .redis = HANDLER(.describe = describe_info)},
    {.name = WITH_DEFAULTS("command|list"),
     .arity = -2,
     .flags = ROW_ANY_TIME,
     .since = "7.0.0",
     .complexity = "O(N), N commands",
     .summary = "Returns the names of commands",
     .syntax = "[FILTERBY {MODULE module-name | ACLCAT category | PATTERN pattern}]",
     .redis = HANDLER(.describe = describe_list)},
};

const struct command_rows redis_command_rows = COMMAND_ROWS(rows);
