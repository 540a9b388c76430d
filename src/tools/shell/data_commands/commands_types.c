#include "tools/shell/data_commands/commands_types.h"

#include "base/escape.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/output_result.h"
#include "tools/shell/shard_admin/scope.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/memory.h"
#include "store/commands/call.h"
#include "store/values/value_kind.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ---- execution ---- */

static int call_natively(struct cli *cli, const struct slice *words, size_t count,
                         struct kvapp_reply *ret_reply)
{
    struct kvapp_word *copies = memory_new(count, sizeof *copies);
    for (size_t i = 0; i < count; i++) {
        copies[i] = (struct kvapp_word){words[i].data, words[i].size};
    }
    const int status = kvapp_call(cli->client, copies, count, ret_reply);
    free(copies);
    return status;
}

/* Whether kvapp_call has refused a command, without effect, that a Redis connection can execute. */
static bool needs_link(const struct cli *cli, const struct command_row *row, size_t count,
                       int status)
{
    switch (status) {
    case KV_ERR_COMMAND_UNKNOWN: /* such as GETSET, whose reply a session does not keep */
        return row->translate != NULL;
    case KV_ERR_INVALID:
        return row->translate != NULL && count > BATCH_COUNT_MAX;
    case KV_ERR_VALUE_TOO_LARGE: /* such as ZSCORE of a large member, as reads cannot upload */
        return true;
    case KV_ERR_REPLY_TOO_LARGE:
        return (row->flags & ROW_WRITES) == 0;
    case KV_ERR_WRONG_SHARD: /* such as KEYS and MGET, which a server divides among the shards */
        return !scope_is_chosen(cli);
    default:
        return false;
    }
}

/* Whether the command is about keys or shard channels, rather than about its server. */
static bool uses_keys(const struct cli_call *call)
{
    const struct slice first = call->count > 0 ? call->arguments[0] : slice_of(NULL, 0);
    if (call->command->target == REDIS_TO_FIRST) {
        return slice_is_word(first, "usage") || slice_is_word(first, "object");
    }
    return call->command->keys != KEYS_NONE || strcmp(call->command->name, "spublish") == 0 ||
           slice_is_word(first, "shardnumsub");
}

/* Prefers kvapp_call, which applies a write exactly once, even through a failover. */
static int call_any(struct cli *cli, const struct cli_call *call, struct kvapp_reply *ret_reply)
{
    const struct cli_command *command = call->command;
    const size_t count = call->count + 1;
    struct slice *words = memory_new(count, sizeof *words);
    words[0] = slice_of_string(command->name);
    for (size_t i = 1; i < count; i++) {
        words[i] = call->arguments[i - 1];
    }
    const struct command_row *row = command_row_named(words[0]);
    row = row != NULL || count == 1 ? row : command_row_of(words[0], words[1]);
    /* The server compiles a library before it logs it, and only does so for Redis connections. */
    const bool has_call = row != NULL && (row->flags & ROW_HAS_LIBRARY) == 0;
    int status = has_call ? call_natively(cli, words, count, ret_reply) : 0;
    if (!has_call || needs_link(cli, row, count, status)) {
        const uint8_t database = command->keys == KEYS_NONE ? 0 : (uint8_t)cli->keyspace;
        struct redis_link *link = keyspace_redis_link(cli);
        status = redis_link_call_at(uses_keys(call) ? redis_link_for_keys(link) : link,
                                    command->target, database, words, count, ret_reply);
    }
    free(words);
    return status;
}

/* Returns the message for a null reply where "Nothing found" would be wrong, or NULL. */
static const char *explain_null(const struct cli_call *call)
{
    const char *name = call->command->name;
    if (strncmp(name, "eval", strlen("eval")) == 0 ||
        strncmp(name, "fcall", strlen("fcall")) == 0) {
        return "The script returned nothing";
    }
    if (strcmp(name, "json.set") == 0 || strcmp(name, "json.merge") == 0) {
        return "Nothing was changed: the path has no parent object, or a condition is not met";
    }
    const bool is_set = strcmp(name, "set") == 0;
    bool returns_old = strcmp(name, "getset") == 0;
    for (size_t i = 2; is_set && i < call->count; i++) {
        returns_old = returns_old || slice_is_word(call->arguments[i], "get");
    }
    return returns_old ? "The key had no previous value" : is_set ? "Condition not met" : NULL;
}

enum exit_status commands_types_run(struct cli *cli, const struct cli_call *call)
{
    const struct cli_command *command = call->command;
    const struct slice first = call->count > 0 ? call->arguments[0] : slice_of(NULL, 0);
    if (strcmp(command->name, "client") == 0 &&
        (slice_is_word(first, "reply") || slice_is_word(first, "tracking"))) {
        char text[REDIS_CLI_TEXT_SIZE];
        return output_usage(&cli->output,
                            "Error: this subcommand needs a dedicated connection, so "
                            "use a Redis client: %s",
                            notes_redis_cli(cli->client, text));
    }
    struct kvapp_reply reply = {0};
    reply.status = call_any(cli, call, &reply);
    if (reply.status != 0) {
        reply.count = 0; /* An error would report the count of a batch as deleted keys. */
        const enum exit_status exit_status = cli_show_failure(cli, command->group, first, &reply);
        if (strcmp(command->name, "acl") == 0) {
            (void)scope_change_is_spreading(cli, &reply);
        }
        return exit_status;
    }
    const enum exit_status exit_status = output_result(&cli->output, &reply, explain_null(call));
    output_age(&cli->output, &reply);
    if (output_result_is_empty(&reply) && reply.applied_index == 0 &&
        strncmp(command->arguments, "<key>", strlen("<key>")) == 0 && explain_null(call) == NULL) {
        elsewhere_note_if_missing(cli, first);
    }
    return exit_status;
}

enum exit_status commands_types_run_subcommand(struct cli *cli, const struct cli_call *call)
{
    if (command_row_of(slice_of_string(call->command->name), call->arguments[0]) == NULL &&
        !slice_is_word(call->arguments[0], "help")) {
        return cli_show_usage(cli, call->command);
    }
    return commands_types_run(cli, call);
}

/* ---- commands from the store's table ---- */

/* Writes the syntax as the usage of other commands: "<stop>" for "stop:integer". */
static void write_arguments(const char *syntax, char *out, size_t out_size)
{
    static const char placeholder[] = "abcdefghijklmnopqrstuvwxyz0123456789-_";
    static const char keyword[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"; /* such as FP16 */
    FILE *text = fmemopen(out, out_size, "w");
    CHECK(text != NULL);
    for (const char *at = syntax == NULL ? "" : syntax; *at != '\0';) {
        const size_t size = strspn(at, placeholder);
        if (size > 0) {
            (void)fprintf(text, "<%.*s>", (int)size, at);
            at += size;
        } else if (strchr(keyword, *at) != NULL) {
            const size_t keyword_size = strspn(at, keyword);
            (void)fwrite(at, 1, keyword_size, text);
            at += keyword_size;
        } else if (*at == ':') {
            at += 1 + strspn(at + 1, placeholder);
        } else {
            (void)fputc(*at, text);
            at++;
        }
    }
    CHECK(fclose(text) == 0);
}

static size_t name_size(const struct command_row *row)
{
    return strcspn(row->name, "|");
}

static bool is_subcommand(const struct command_row *row)
{
    return row->name[name_size(row)] == '|';
}

static bool have_same_name(const struct command_row *a, const struct command_row *b)
{
    return name_size(a) == name_size(b) && strncmp(a->name, b->name, name_size(a)) == 0;
}

static const struct cli_command *describe(const struct command_row *row,
                                          struct cli_row_command *scratch)
{
    const bool is_variadic = row->arity < 0;
    const size_t words = (size_t)(is_variadic ? -row->arity : row->arity);
    write_arguments(row->syntax, scratch->arguments, sizeof scratch->arguments);
    scratch->command = (struct cli_command){
        .name = row->name,
        .arguments = scratch->arguments,
        .help = row->summary,
        .details =
            (row->flags & ROW_BLOCKING) == 0
                ? NULL
                : "This client does not block. If there is no element, it returns immediately.",
        .group = row->group,
        .complexity = row->complexity,
        .arguments_min = words - 1,
        .arguments_max = is_variadic ? SIZE_MAX : words - 1,
        /* With -x, commands that take any number of elements read the last one. */
        .prints_value = !is_variadic || (row->flags & ROW_DENYOOM) == 0,
        .keys = (row->flags & ROW_ADMIN) != 0 ? KEYS_NONE : KEYS_OF_REDIS,
        .target = (row->flags & ROW_WRITES) != 0 ? REDIS_TO_LEADER : REDIS_TO_ANY,
        .run = commands_types_run,
    };
    return &scratch->command;
}

/* Describes the rows from `at` on that have the same first word as one command. The library checks
 * the number of arguments. */
static const struct cli_command *describe_container(const struct command_rows *rows, size_t at,
                                                    struct cli_row_command *scratch)
{
    const struct command_row *first = &rows->rows[at];
    FILE *names = fmemopen(scratch->arguments, sizeof scratch->arguments, "w");
    FILE *details = fmemopen(scratch->details, sizeof scratch->details, "w");
    CHECK(names != NULL && details != NULL);
    for (; at < rows->count && have_same_name(&rows->rows[at], first); at++) {
        const struct command_row *row = &rows->rows[at];
        const char *subcommand = &row->name[name_size(row) + 1];
        char arguments[sizeof scratch->arguments];
        write_arguments(row->syntax, arguments, sizeof arguments);
        (void)fprintf(names, "%s%s", row == first ? "" : "|", subcommand);
        (void)fprintf(details, "%s%s %s: %s.", row == first ? "" : "\n\n", subcommand, arguments,
                      row->summary);
    }
    (void)fputs(" ...", names);
    CHECK(fclose(names) == 0 && fclose(details) == 0);
    (void)snprintf(scratch->name, sizeof scratch->name, "%.*s", (int)name_size(first), first->name);
    scratch->command = (struct cli_command){
        .name = scratch->name,
        .arguments = scratch->arguments,
        .help = "Has several subcommands",
        .details = scratch->details,
        .group = first->group,
        .arguments_min = 1,
        .arguments_max = SIZE_MAX,
        .prints_value = true,
        .keys = KEYS_OF_REDIS,
        .run = commands_types_run_subcommand,
    };
    return &scratch->command;
}

static const struct cli_command *find_without_rows(struct slice name)
{
    for (size_t i = 0; i < commands_redis_count; i++) {
        if (slice_is_word(name, commands_redis[i].name)) {
            return &commands_redis[i];
        }
    }
    return NULL;
}

/* Whether help omits the row: it is internal, or another command has its name. */
static bool is_hidden(const struct command_row *row)
{
    const struct slice name = slice_of(row->name, name_size(row));
    if (slice_has_prefix(name, slice_of_string("kv."))) {
        return !slice_is_word(name, "kv.swap") && !slice_is_word(name, "kv.revision");
    }
    if (slice_has_prefix(name, slice_of_string("ft._"))) {
        return !slice_is_word(name, "ft._list");
    }
    return cli_command_find_own(name) != NULL || find_without_rows(name) != NULL;
}

/* Returns the command with this index or, if `name` is not NULL, with this name. */
static const struct cli_command *search(size_t index, const struct slice *name,
                                        struct cli_row_command *scratch)
{
    const struct command_rows *rows = NULL;
    for (size_t file = 0; (rows = command_rows_at(file)) != NULL; file++) {
        for (size_t at = 0; at < rows->count; at++) {
            const struct command_row *row = &rows->rows[at];
            if ((at > 0 && have_same_name(row, row - 1)) || (name == NULL && is_hidden(row))) {
                continue;
            }
            const bool is_wanted = name == NULL ? index == 0
                                                : name->size == name_size(row) &&
                                                      strncasecmp((const char *)name->data,
                                                                  row->name, name->size) == 0;
            if (is_wanted) {
                return is_subcommand(row) ? describe_container(rows, at, scratch)
                                          : describe(row, scratch);
            }
            index -= name == NULL;
        }
    }
    return name == NULL && index < commands_redis_count ? &commands_redis[index] : NULL;
}

const struct cli_command *commands_types_at(size_t index, struct cli_row_command *scratch)
{
    return search(index, NULL, scratch);
}

const struct cli_command *commands_types_find(struct slice name, struct cli_row_command *scratch)
{
    const struct cli_command *command = find_without_rows(name);
    return command != NULL ? command : search(0, &name, scratch);
}

/* ---- keys of another type ---- */

void commands_types_explain(struct cli *cli, const char *group, struct slice key, char *clause,
                            size_t clause_size)
{
    const struct kvapp_word words[] = {KVAPP_WORD("type"), {key.data, key.size}};
    struct kvapp_reply reply;
    struct kvapp_value value;
    size_t cursor = 0;
    if (kvapp_call(cli->client, words, 2, &reply) != 0 ||
        !kvapp_reply_value(&reply, &cursor, &value)) {
        return;
    }
    const enum value_type type = value_type_named(slice_of(value.bytes, value.size));
    if (type < VALUE_TYPES && strcmp(value_kinds[type]->group, group) != 0) {
        const struct value_kind *kind = value_kinds[type];
        struct buf shown = {0};
        escape_text(key, &shown);
        const bool is_readable = type != TYPE_BLOOM; /* Its read command returns only bits. */
        (void)snprintf(clause, clause_size, "it is %s: '%s%s %.*s%s' %s it", kind->noun,
                       output_program(&cli->output), is_readable ? kind->read_command : "bf.info",
                       (int)shown.size, (const char *)shown.data,
                       is_readable ? kind->read_arguments : "",
                       is_readable ? "prints" : "describes");
        buf_done(&shown);
    }
}
