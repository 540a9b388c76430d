#include "tools/transfer/import_indexes.h"

#include <stdio.h>

static enum import_result create(struct import_keys *keys, const char *verb, struct slice arguments)
{
    const enum import_result result = import_call(keys, verb, arguments);
    return result == IMPORT_REFUSED && strstr(keys->refusal, "already exists") != NULL
               ? IMPORT_EXISTS
               : result;
}

enum import_result import_index(struct import_keys *keys, const struct index_command *command)
{
    struct reader words = reader_of(command->words);
    (void)reader_sized(&words);
    const struct slice arguments = slice_of(words.at, words.left);
    if (index_command_is_alias(command)) {
        return create(keys, keys->replaces ? "ft.aliasupdate" : "ft.aliasadd", arguments);
    }
    /* Checked here, so that an existing index is never dropped for one that is then refused. */
    struct search_error error = {0};
    if (slice_is_word(command->verb, "ft.synupdate")) {
        search_error_set(&error, "kvapp does not support synonyms");
    }
    if (search_has_failed(&error) || !index_command_is_supported(command, &error)) {
        (void)snprintf(keys->refusal, sizeof keys->refusal, "%s", error.text);
        return IMPORT_REFUSED;
    }
    enum import_result result = create(keys, "ft.create", arguments);
    if (result == IMPORT_EXISTS && keys->replaces) {
        result = import_call(keys, "ft.dropindex",
                             slice_of(words.at, words.left - command->arguments.left));
        result = result == IMPORT_DONE ? create(keys, "ft.create", arguments) : result;
    }
    return result;
}
