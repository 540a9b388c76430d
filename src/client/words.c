/*
 * kvapp_call: commands given as Redis-style argument lists.
 *
 *     words ──► the command's row ──► a call ──► its result
 *                       └───► operations ──► replies ──► put into the form of a result
 */
#include "client/client.h"

#include "base/memory.h"
#include "store/commands/call.h"
#include "store/commands/rendering.h"
#include "store/encoding/command_iterator.h"
#include "store/records/settings.h"
#include "store/users/user.h"

#include <stdlib.h>

static struct slice slice_of_word(const struct kvapp_word *word)
{
    return slice_of(word->bytes, word->size);
}

/* ---- results ---- */

void client_set_result(struct kvapp_client *client, struct buf *result, struct kvapp_reply *reply)
{
    buf_done(&client->reply);
    client->reply = *result;
    reply->count = 0;
    reply->data = client->reply.data;
    reply->size = client->reply.size;
}

/* The store has executed the command but rejected it, with a text that begins with a word for
 * programs. */
static void reject(struct kvapp_client *client, struct slice text, struct kvapp_reply *reply)
{
    const struct slice wrong_type = slice_of_string("WRONGTYPE ");
    /* This error is about a value within a JSON document, and not about the key. */
    const bool is_of_path = slice_has_prefix(text, slice_of_string("WRONGTYPE wrong type of path"));
    const struct slice code = is_of_path ? wrong_type : slice_of_string("ERR ");
    reply->status =
        slice_has_prefix(text, wrong_type) && !is_of_path ? KV_ERR_WRONG_TYPE : KV_ERR_INVALID;
    if (slice_has_prefix(text, slice_of_string("NOPERM "))) {
        reply->status = KV_ERR_FORBIDDEN;
    }
    if (slice_has_prefix(text, code)) {
        text = slice_after(text, code.size);
    }
    client_explain(client, "%.*s", SLICE_ARGS(text));
}

/* ---- calls ---- */

static int fail(struct kvapp_reply *ret_reply, int status)
{
    *ret_reply = (struct kvapp_reply){.status = status};
    return status;
}

/* Appends the rules of ACL SETUSER, which stand behind its word and a name, or explains why they
 * are not valid. No password leaves the client: hashes take their places. */
static bool put_rules(struct kvapp_client *client, const struct kvapp_word *words, size_t count,
                      struct buf *arguments)
{
    const size_t begin = arguments->size;
    size_t open = 0;
    struct slice *rules = memory_new(count, sizeof *rules);
    for (size_t i = 0; i < count; i++) {
        rules[i] = slice_of_word(&words[i]);
    }
    const bool is_closed = user_prepare_rules(rules, count, arguments, &open);
    free(rules);
    if (!is_closed) {
        client_explain(client, "the rules have an unclosed parenthesis");
        return false;
    }
    struct reader prepared = reader_of(slice_of(arguments->data + begin, arguments->size - begin));
    while (prepared.left > 0) {
        if (user_rule_has_password(reader_sized(&prepared))) {
            client_explain(
                client, "a password is inside another rule: pass each rule as a separate argument");
            return false;
        }
    }
    return true;
}

/* A leader of release 0.8 would log the call, and only the upgraded members would execute it. */
static int check_level(struct kvapp_client *client)
{
    struct kvapp_levels levels;
    const int status = kvapp_upgrade(client, false, &levels);
    return status != 0 || levels.used >= LEVEL_NEWEST_SETTINGS
               ? status
               : CLIENT_EXPLAINED(KV_ERR_REFUSED, client,
                                  "this setting needs feature level %d: upgrade all servers, and "
                                  "run `kvapp client upgrade finish`",
                                  LEVEL_NEWEST_SETTINGS);
}

static int execute_row(struct kvapp_client *client, const struct command_row *row,
                       const struct kvapp_word *words, size_t count, struct kvapp_reply *ret_reply)
{
    struct buf arguments = {0};
    const size_t rules_at = (row->flags & ROW_HAS_RULES) != 0 && count > 3 ? 3 : count;
    for (size_t i = 1; i < rules_at; i++) {
        buf_put_sized(&arguments, slice_of_word(&words[i]));
    }
    if (rules_at < count && !put_rules(client, words + rules_at, count - rules_at, &arguments)) {
        buf_done(&arguments);
        return fail(ret_reply, KV_ERR_INVALID);
    }
    const bool uses_random = (row->flags & ROW_USES_RANDOM) != 0;
    struct command command = command_call(row, client->database, buf_slice(&arguments));
    command.number = call_number(row, reader_of(command.arguments), 0);
    command.last = uses_random ? (int64_t)io_random(client->loop->io)
                               : sets_newest_settings(row, reader_of(command.arguments));
    const int status = !uses_random && command.last != 0 ? check_level(client) : 0;
    struct kvapp_reply reply = {.status = status};
    if (status == 0) {
        (void)client_call(client, &command, NULL, &reply);
    }
    buf_done(&arguments);
    size_t cursor = 0;
    struct kvapp_value value;
    if (reply.status == 0 && !kvapp_reply_value(&reply, &cursor, &value)) {
        reply.status = KV_ERR_MALFORMED;
        client_explain(client, "the result is malformed");
    } else if (reply.status == 0 && value.kind == KVAPP_VALUE_ERROR) {
        reject(client, slice_of(value.bytes, value.size), &reply);
    }
    *ret_reply = reply;
    return reply.status;
}

/* ---- commands that are older than calls ---- */

/* Puts the values of a reply into the form of a call's result. */
struct result_sink {
    struct value_sink sink;
    struct buf *result;
};

static void put_result(const struct value_sink *sink, const struct reply_value *value)
{
    reply_put_value(CONTAINER_OF(sink, struct result_sink, sink)->result, value);
}

void client_render(struct rendering *rendering, struct buf *result)
{
    const struct result_sink sink = {.sink.put = put_result, .result = result};
    rendering->sink = &sink.sink;
    rendering->form->row->render(rendering);
    rendering->sink = NULL;
}

/* Whether the command is a read, or a write that is applied once even if it is sent again. */
static bool can_be_retried(const struct command *command)
{
    const struct command_row *row = operation_row(command->operation);
    return (row->flags & ROW_WRITES) == 0 ||
           ((operation_parts[command->operation].optional & COMMAND_SESSION) != 0 &&
            (command->options & OPTION_RETURN) == 0);
}

/* The reply to a batch in a session only says how many commands succeeded. That is enough for DEL
 * and MSET, so it does not matter which ones these are. */
static void put_replies(uint64_t succeeded, uint32_t count, struct buf *replies)
{
    struct buf bytes = {0};
    for (uint32_t i = 0; i < count; i++) {
        buf_clear(&bytes);
        reply_encode(&(struct reply){.status = i < succeeded ? 0 : KV_ERR_NOT_FOUND}, &bytes);
        buf_put_sized(replies, buf_slice(&bytes));
    }
    buf_done(&bytes);
}

/* Turns the replies to the commands into the result of the call. */
static void render(struct kvapp_client *client, const struct translation *translation,
                   struct kvapp_reply *reply)
{
    const uint32_t count = translation->form.count;
    const struct reply alone = {
        .status = reply->status,
        .more = reply->more,
        .revision = reply->revision,
        .count = reply->count,
        .data = slice_of(reply->data, reply->size),
    };
    struct buf succeeded = {0};
    if (count > 1 && reply->size == 0) {
        put_replies(reply->count, count, &succeeded);
    }
    struct store_replies replies = {
        .reader = reader_of(succeeded.size > 0 ? buf_slice(&succeeded) : alone.data),
        .alone = count == 1 ? &alone : NULL,
    };
    struct buf result = {0};
    struct rendering rendering = {
        .form = &translation->form,
        .replies = &replies,
        .context = &(const struct rendering_context){0},
    };
    client_render(&rendering, &result);
    reply->status = rendering.status;
    if (rendering.status == 0) {
        client_set_result(client, &result, reply);
    } else {
        buf_done(&result);
    }
    buf_done(&succeeded);
}

/* Sends the commands that the words have become. */
static int execute_commands(struct kvapp_client *client, const struct translation *translation,
                            struct kvapp_reply *ret_reply)
{
    struct command_iterator commands = command_iterator_of_batch(buf_slice(translation->commands));
    struct command command;
    bool writes = false;
    while (command_next(&commands, &command)) {
        if (!can_be_retried(&command)) {
            client_explain(client,
                           "kvapp_call does not support %s, because a retry could apply it twice",
                           translation->row->name);
            return fail(ret_reply, KV_ERR_COMMAND_UNKNOWN);
        }
        writes = writes || operation_is_write(command.operation);
    }
    if (translation->form.count > 1) {
        command = command_batch(buf_slice(translation->commands), writes);
    }
    (void)client_call(client, &command, NULL, ret_reply);
    if (translation->form.count == 1 || ret_reply->status == 0) {
        render(client, translation, ret_reply);
    }
    return ret_reply->status;
}

static int execute_older(struct kvapp_client *client, const struct command_row *row,
                         const struct kvapp_word *words, size_t count,
                         struct kvapp_reply *ret_reply)
{
    static const char not_integer[] = "ERR value is not an integer or out of range";
    const struct translation_context context = {.random = io_random(client->loop->io),
                                                .database = client->database};
    struct slice *arguments = memory_new(count, sizeof *arguments);
    struct buf commands = {0};
    struct buf notes = {0};
    struct translation translation = {
        .row = row,
        .arguments = arguments,
        .count = count,
        .context = &context,
        .commands = &commands,
        .notes = &notes,
    };
    for (size_t i = 0; i < count; i++) {
        arguments[i] = slice_of_word(&words[i]);
    }
    int status;
    if (command_translate(&translation)) {
        status = execute_commands(client, &translation, ret_reply);
    } else {
        const struct slice text = buf_slice(&translation.error);
        status = fail(ret_reply, KV_ERR_INVALID);
        reject(client, text, ret_reply);
        if (slice_equal(text, slice_of_string(not_integer))) {
            status = ret_reply->status = KV_ERR_NOT_INTEGER;
        }
        buf_done(&translation.error);
    }
    free(arguments);
    buf_done(&commands);
    buf_done(&notes);
    return status;
}

/* ---- all ---- */

/* The function for what the words cannot say, or NULL. */
static const char *find_instead(const struct kvapp_word *name)
{
    static const struct {
        const char *name;
        const char *function;
    } others[] = {
        {"multi", "kvapp_batch"}, {"exec", "kvapp_batch"},  {"msetnx", "kvapp_batch"},
        {"scan", "kvapp_list"},   {"ping", "kvapp_status"}, {"info", "kvapp_status"},
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (slice_is_word(slice_of_word(name), others[i].name)) {
            return others[i].function;
        }
    }
    return NULL;
}

static const struct command_row *find_row(const struct kvapp_word *words, size_t count)
{
    const struct command_row *row = command_row_named(slice_of_word(&words[0]));
    return row != NULL || count == 1
               ? row
               : command_row_of(slice_of_word(&words[0]), slice_of_word(&words[1]));
}

int kvapp_call(struct kvapp_client *client, const struct kvapp_word *words, size_t count,
               struct kvapp_reply *ret_reply)
{
    if (count == 0) {
        client_explain(client, "kvapp_call needs the name of a command");
        return fail(ret_reply, KV_ERR_INVALID);
    }
    const char *instead = find_instead(&words[0]);
    const struct command_row *row = find_row(words, count);
    if (instead != NULL || row == NULL || (row->flags & ROW_HAS_CURSOR) != 0) {
        client_explain(client, "kvapp_call does not support %.*s%s%s",
                       (int)(words[0].size < 100 ? words[0].size : 100),
                       (const char *)words[0].bytes, instead != NULL ? ": use " : "",
                       instead != NULL ? instead : "");
        return fail(ret_reply, KV_ERR_COMMAND_UNKNOWN);
    }
    if (!command_row_fits_arity(row, count)) {
        const size_t size = strcspn(row->name, "|"); /* the container of a subcommand */
        client_explain(client, "wrong number of arguments; usage: %.*s%s%s %s", (int)size,
                       row->name, row->name[size] == '|' ? " " : "",
                       row->name + size + (row->name[size] == '|'), row->syntax);
        return fail(ret_reply, KV_ERR_INVALID);
    }
    return row->translate == NULL ? execute_row(client, row, words, count, ret_reply)
                                  : execute_older(client, row, words, count, ret_reply);
}
