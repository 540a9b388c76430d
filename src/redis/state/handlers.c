#include "redis/state/handlers.h"

#include "base/assert.h"
#include "base/number.h"
#include "store/commands/translation.h"

#include <stdio.h>

enum { ERROR_ARGUMENTS_MAX = 128 }; /* about how many bytes of the arguments an error repeats */

/* ---- checking ---- */

/* Parts of Redis 8 that kvapp lacks. Their commands have no rows, so that a client library which
 * probes for one with COMMAND INFO, or looks for "unknown command", can fall back. */
static const struct {
    const char *commands;
    const char *text;
} missing_parts[] = {
    {"ft.synadd", "FT.SYNADD. Use FT.SYNUPDATE"},
    {"ft.dictadd ft.dictdel ft.dictdump ft.spellcheck",
     "spell checking and its dictionaries. Use a fuzzy query, such as %word%"},
    {"ft.add ft.safeadd ft.del ft.get ft.mget",
     "the document commands of RediSearch 1. Use HSET, HGETALL and DEL"},
    {"vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
     "vector sets. Use FT.CREATE with a VECTOR field"},
};

/* Returns the part that has this command, and what to use instead; or NULL. */
static const char *missing_part_of(struct slice command)
{
    for (size_t i = 0; i < sizeof missing_parts / sizeof missing_parts[0]; i++) {
        if (slice_is_one_of(command, missing_parts[i].commands)) {
            return missing_parts[i].text;
        }
    }
    return NULL;
}

static int clipped(struct slice text, size_t max)
{
    return (int)(text.size < max ? text.size : max);
}

static void put_unknown_subcommand(const struct command_row *container, struct slice subcommand,
                                   const struct resp_writer *writer)
{
    char name[sizeof container->name];
    size_t size = strlen(container->name);
    CHECK(size < sizeof name);
    for (size_t i = 0; i <= size; i++) {
        uint8_t byte = (uint8_t)container->name[i];
        name[i] = (char)(byte >= 'a' && byte <= 'z' ? byte - 'a' + 'A' : byte);
    }
    resp_error(writer, "ERR unknown subcommand '%.*s'. Try %s HELP.",
               clipped(subcommand, ERROR_ARGUMENTS_MAX), (const char *)subcommand.data, name);
}

/* As in Redis, the error repeats about ERROR_ARGUMENTS_MAX bytes of the arguments with their
 * quotes, and a zero byte ends an argument. */
static void put_unknown_command(const struct resp_request *request,
                                const struct resp_writer *writer)
{
    char arguments[ERROR_ARGUMENTS_MAX + sizeof "'' "] = "";
    size_t size = 0;
    for (size_t i = 1; i < request->count && size < ERROR_ARGUMENTS_MAX; i++) {
        struct slice argument = request->arguments[i];
        int put =
            snprintf(arguments + size, sizeof arguments - size, "'%.*s' ",
                     clipped(argument, ERROR_ARGUMENTS_MAX - size), (const char *)argument.data);
        CHECK(put > 0 && (size_t)put < sizeof arguments - size);
        size += (size_t)put;
    }
    struct slice name = request->arguments[0];
    resp_error(writer, "ERR unknown command '%.*s', with args beginning with: %s",
               clipped(name, ERROR_ARGUMENTS_MAX), (const char *)name.data, arguments);
}

bool redis_check(const struct redis_index *index, const struct command_row *row,
                 const struct resp_request *request, const struct resp_writer *writer)
{
    CHECK(request->count > 0);
    if (row == NULL) {
        const struct command_row *first =
            redis_find(index, &(struct resp_request){request->arguments, 1});
        const char *part = missing_part_of(request->arguments[0]);
        if (first != NULL) {
            put_unknown_subcommand(first, request->arguments[1], writer);
        } else if (part != NULL) {
            resp_error(writer, "ERR unknown command '%.*s': kvapp does not support %s",
                       SLICE_ARGS(request->arguments[0]), part);
        } else {
            put_unknown_command(request, writer);
        }
        return false;
    }
    if (!command_row_fits_arity(row, request->count)) {
        /* A wrong EXEC ends the transaction, too. */
        const char *kind =
            redis_id(row) == REDIS_EXEC ? "EXECABORT Transaction discarded because of:" : "ERR";
        return WITH_ERROR(false, writer, "%s wrong number of arguments for '%s' command", kind,
                          row->name);
    }
    return true;
}

/* ---- permissions ---- */

void account_put_denial(const struct account *account, const struct command_row *row,
                        enum access_result result, const char *prefix,
                        const struct resp_writer *writer)
{
    if (result == USER_LACKS_COMMAND) {
        resp_error(writer, "%s User %s has no permissions to run the '%s' command", prefix,
                   account->name, row->name);
    } else {
        resp_error(writer, "%s No permissions to access a %s", prefix, access_missing(result));
    }
}

static bool has_star(struct slice pattern)
{
    return pattern.size > 0 && memchr(pattern.data, '*', pattern.size) != NULL;
}

/* Returns how many arguments an option of SORT has with its name, or 0 if it is wrong. */
static size_t sort_option_size(const struct resp_request *request, size_t at, bool may_store)
{
    const struct slice *words = &request->arguments[at];
    const size_t left = request->count - at;
    int64_t number;
    if (slice_is_word(words[0], "asc") || slice_is_word(words[0], "desc") ||
        slice_is_word(words[0], "alpha")) {
        return 1;
    }
    if (slice_is_word(words[0], "limit")) {
        const bool is_valid =
            left > 2 && number_parse(words[1], &number) && number_parse(words[2], &number);
        return is_valid ? 3 : 0;
    }
    const bool has_value = slice_is_word(words[0], "by") || slice_is_word(words[0], "get") ||
                           (slice_is_word(words[0], "store") && may_store);
    return has_value && left > 1 ? 2 : 0;
}

bool accounts_check_sort(const struct accounts *accounts, const struct account *account,
                         const struct command_row *row, const struct resp_request *request,
                         const struct resp_writer *writer)
{
    if (account->is_unlimited || strncmp(row->name, "sort", 4) != 0) {
        return true;
    }
    const struct access_request wanted = access_request_of(row, request);
    const bool may_store = (row->flags & ROW_WRITES) != 0;
    size_t at = 2;
    while (at < request->count) {
        const size_t size = sort_option_size(request, at, may_store);
        if (size == 0) {
            return true; /* SORT fails at this option, and never executes the later ones. */
        }
        const bool is_by = slice_is_word(request->arguments[at], "by");
        const bool is_get = slice_is_word(request->arguments[at], "get");
        const bool reads_keys = is_get || (is_by && has_star(request->arguments[at + 1]));
        if (reads_keys && !user_check_prefix(account->user, &accounts->commands, &wanted,
                                             slice_of(NULL, 0), KEY_READ)) {
            return WITH_ERROR(false, writer,
                              "ERR %s option of SORT denied due to insufficient ACL permissions.",
                              is_by ? "BY" : "GET");
        }
        at += size;
    }
    return true;
}

/* ---- arguments ---- */

size_t redis_keys(const struct command_row *row, const struct resp_request *request, size_t *places,
                  size_t max)
{
    const struct key_places all = redis_key_places(row, request);
    const size_t count = key_places_count(&all) < max ? key_places_count(&all) : max;
    for (size_t i = 0; i < count; i++) {
        places[i] = key_places_at(&all, i);
    }
    return count;
}

bool redis_parse_database(struct slice argument, const struct resp_writer *writer,
                          uint8_t *ret_database)
{
    const char *error = database_parse(argument, ret_database);
    if (error != NULL) {
        resp_error(writer, "%s", error);
    }
    return error == NULL;
}

bool redis_parse_number(struct slice argument, uint64_t *ret_number)
{
    int64_t number = 0;
    if (!number_parse(argument, &number) || number < 0) {
        return false;
    }
    *ret_number = (uint64_t)number;
    return true;
}
