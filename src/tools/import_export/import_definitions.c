/* Creates the function libraries, search indexes, aliases and synonyms of a file. */
#include "tools/import_export/import_keys.h"

#include "store/encoding/reply_value.h"

#include <stdio.h>

static enum import_result create(struct import_keys *keys, const char *verb, struct slice arguments)
{
    struct kvapp_reply reply;
    const enum import_result result = import_call(keys, verb, arguments, &reply);
    return result == IMPORT_REFUSED && strstr(keys->refusal, "already exists") != NULL
               ? IMPORT_EXISTS
               : result;
}

static struct slice without_verb(const struct index_command *command)
{
    struct reader words = reader_of(command->words);
    (void)reader_sized(&words);
    return slice_of(words.at, words.left);
}

/* Adds the aliases of an index to a list. In the reply to KV.INDEXES, only the commands for aliases
 * have three words. */
static void list_aliases(struct reader reply, struct slice index, struct buf *list)
{
    struct reply_value head;
    struct reply_value verb;
    struct reply_value alias;
    struct reply_value target;
    (void)reply_value_next(&reply, &head);
    while (reply_value_next(&reply, &head)) {
        if (head.kind == VALUE_ARRAY && head.integer == 3 && reply_value_next(&reply, &verb) &&
            reply_value_next(&reply, &alias) && reply_value_next(&reply, &target) &&
            slice_equal(target.bytes, index)) {
            index_list_add_alias(list, alias.bytes, index);
        }
    }
}

/* Dropping an index deletes its aliases, so they are added again. They are listed just before the
 * drop, to include those added during the import. Takes FT.CREATE's arguments. */
static enum import_result replace(struct import_keys *keys, struct slice arguments)
{
    struct reader definition = reader_of(arguments);
    const struct slice name = reader_sized(&definition);
    struct kvapp_reply reply;
    enum import_result result = import_call(keys, "kv.indexes", slice_of("", 0), &reply);
    if (result != IMPORT_DONE) {
        return result;
    }
    struct buf aliases = {0};
    list_aliases(reader_of(slice_of(reply.data, reply.size)), name, &aliases);
    result = import_call(keys, "ft.dropindex",
                         slice_of(arguments.data, arguments.size - definition.left), &reply);
    result = result == IMPORT_DONE ? create(keys, "ft.create", arguments) : result;
    struct slice rest = buf_slice(&aliases);
    for (struct index_command alias; result == IMPORT_DONE && index_list_next(&rest, &alias);) {
        result = create(keys, "ft.aliasupdate", without_verb(&alias));
    }
    buf_done(&aliases);
    return result;
}

/* Takes FT._SYNREPLACE's arguments. */
static enum import_result import_synonyms(struct import_keys *keys, struct slice arguments)
{
    struct reader pairs = reader_of(arguments);
    struct kvapp_reply reply;
    struct reply_value existing;
    (void)reader_sized(&pairs);
    if (!keys->replaces) {
        const enum import_result result = import_call(
            keys, "ft.syndump", slice_of(arguments.data, arguments.size - pairs.left), &reply);
        if (result != IMPORT_DONE) {
            return result;
        }
        struct reader dump = reader_of(slice_of(reply.data, reply.size));
        if (reply_value_next(&dump, &existing) && existing.integer > 0) {
            return IMPORT_EXISTS;
        }
    }
    return import_call(keys, "ft._synreplace", arguments, &reply);
}

static enum import_result apply(struct import_keys *keys, const struct index_command *command)
{
    const struct slice arguments = without_verb(command);
    if (keys->client->addressed > 1) {
        (void)snprintf(keys->refusal, sizeof keys->refusal,
                       "indexes change at shard 0, for all shards: omit --shard");
        return IMPORT_REFUSED;
    }
    if (index_command_is_alias(command)) {
        return create(keys, keys->replaces ? "ft.aliasupdate" : "ft.aliasadd", arguments);
    }
    /* Checked here, so that an existing index is never dropped for one that is then refused. */
    struct search_error error = {0};
    if (!index_command_is_supported(command, &error)) {
        (void)snprintf(keys->refusal, sizeof keys->refusal, "%s", error.text);
        return IMPORT_REFUSED;
    }
    if (index_command_is_synonyms(command)) {
        return import_synonyms(keys, arguments);
    }
    const enum import_result result = create(keys, "ft.create", arguments);
    return result == IMPORT_EXISTS && keys->replaces ? replace(keys, arguments) : result;
}

/* Adds the commands in a reply to KV.INDEXES to a list. */
static void list_existing(struct reader reply, struct buf *list)
{
    struct buf requests = {0};
    struct reply_value value;
    (void)reply_value_next(&reply, &value);
    while (reply_value_next(&reply, &value)) {
        if (value.kind == VALUE_ARRAY) {
            request_begin(&requests, (size_t)value.integer);
        } else {
            request_add(&requests, value.bytes);
        }
    }
    index_list_add_requests(list, (struct response){.type = '*', .text = buf_slice(&requests)});
    buf_done(&requests);
}

static enum import_result compare(struct import_keys *keys, const struct index_command *command)
{
    struct kvapp_reply reply;
    const enum import_result result = import_call(keys, "kv.indexes", slice_of("", 0), &reply);
    if (result != IMPORT_DONE) {
        return result;
    }
    struct buf list = {0};
    struct index_command existing;
    list_existing(reader_of(slice_of(reply.data, reply.size)), &list);
    if (!index_list_find(buf_slice(&list), command, &existing) ||
        !index_commands_agree(command, &existing)) {
        (void)losses_add(keys->losses, LOSS_INDEX, command->name,
                         "the %s exists with another definition; --replace overwrites it",
                         index_command_noun(command));
    }
    buf_done(&list);
    return IMPORT_EXISTS;
}

enum import_result import_index(struct import_keys *keys, const struct index_command *command)
{
    const enum import_result result = apply(keys, command);
    return result == IMPORT_EXISTS ? compare(keys, command) : result;
}

/* ---- functions ---- */

static enum import_result compare_library(struct import_keys *keys, struct slice library)
{
    struct reader record = reader_of(library);
    const struct slice name = reader_sized(&record);
    const struct slice text = reader_sized(&record);
    struct buf arguments = {0};
    struct kvapp_reply reply;
    buf_put_sized(&arguments, slice_of_string("LIST"));
    buf_put_sized(&arguments, slice_of_string("WITHCODE"));
    buf_put_sized(&arguments, slice_of_string("LIBRARYNAME"));
    buf_put_sized(&arguments, name);
    const enum import_result result =
        import_call(keys, "function|list", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    if (result != IMPORT_DONE) {
        return result;
    }
    struct reply_value value;
    for (struct reader values = reader_of(slice_of(reply.data, reply.size));
         reply_value_next(&values, &value);) {
        if (value.kind == VALUE_BYTES && slice_equal(value.bytes, text)) {
            return IMPORT_EXISTS;
        }
    }
    (void)losses_add(keys->losses, LOSS_LIBRARY, name,
                     "it exists with other code; --replace overwrites it");
    return IMPORT_EXISTS;
}

static enum import_result load_library(struct import_keys *keys, const void *context)
{
    const struct slice *library = context;
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string("LOAD"));
    if (keys->replaces) {
        buf_put_sized(&arguments, slice_of_string("REPLACE"));
    }
    buf_put_sized(&arguments, *library);
    struct kvapp_reply reply;
    const enum import_result result =
        import_call(keys, "function|load", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    const bool exists = result == IMPORT_REFUSED && strstr(keys->refusal, "ERR Library '") != NULL;
    return exists ? compare_library(keys, *library) : result;
}

enum import_result import_function(struct import_keys *keys, struct slice library)
{
    return import_in_each_shard(keys, load_library, &library);
}
