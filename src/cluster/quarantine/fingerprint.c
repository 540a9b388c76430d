#include "cluster/quarantine/suspects.h"

#include "base/hash.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/uploads.h"

#include <stdio.h>

/* Only the size and the beginning of a larger field count, which bounds the time in a handler. */
enum { HASHED_SIZE_MAX = 4 * 1024 * 1024 };

static uint64_t add_number(uint64_t hash, uint64_t number)
{
    uint8_t bytes[8];
    put_u64(bytes, number);
    return hash_bytes_seeded(bytes, sizeof bytes, hash);
}

static uint64_t add_bytes(uint64_t hash, struct slice bytes)
{
    const size_t size = bytes.size < HASHED_SIZE_MAX ? bytes.size : HASHED_SIZE_MAX;
    return hash_bytes_seeded(bytes.data, size, hash + bytes.size);
}

static uint64_t hash_single(const struct command *command)
{
    const struct command_row *row = operation_row(command->operation);
    const bool is_uploaded =
        ((command->options & OPTION_UPLOADED) != 0 || (row->traits & RUNS_UPLOAD) != 0) &&
        command->value.size == UPLOAD_REFERENCE_SIZE;
    const bool has_upload_id = (row->traits & CHANGES_UPLOAD) != 0;
    const uint64_t numbers[] = {
        command->operation,
        command->database,
        command->options & ~(uint32_t)(OPTION_LARGE | OPTION_MAY_FREE),
        command->limit,
        command->expiry.kind,
        (row->flags & ROW_USES_RANDOM) != 0 ? 0 : (uint64_t)command->number,
        command_is_call(command->operation) || has_upload_id ? 0 : (uint64_t)command->last,
        is_uploaded ? upload_decode(command->value).size : 0,
    };
    const struct slice fields[] = {
        command->key,       is_uploaded ? slice_of(NULL, 0) : command->value,
        command->end,       command->prefix,
        command->target,    command->pattern,
        command->arguments,
    };
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        hash = add_number(hash, numbers[i]);
    }
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        hash = add_bytes(hash, fields[i]);
    }
    return hash | 1;
}

/* A batch of one command has the fingerprint of that command. */
uint64_t fingerprint_command(const struct command *command)
{
    if (command->commands.size == 0) {
        return hash_single(command);
    }
    uint64_t hash = 0;
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    for (struct command one; command_next(&commands, &one);) {
        hash = hash == 0 ? hash_single(&one) : add_number(hash, hash_single(&one)) | 1;
    }
    return hash;
}

uint64_t fingerprint_words(const struct raw_request *words)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < words->count; i++) {
        hash = add_bytes(hash, words->at[i]);
    }
    return hash | 1;
}

/* ---- labels ---- */

static void copy_printable(struct slice from, char *to, size_t to_size)
{
    for (size_t i = 0; i < from.size && i + 1 < to_size; i++) {
        const uint8_t byte = from.data[i];
        to[i] = (char)(byte >= ' ' && byte <= '~' && byte != '"' ? byte : '?');
    }
}

struct label label_of_command(const struct command *command)
{
    struct command first;
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    if (command_next(&commands, &first) && command_iterator_is_done(&commands)) {
        command = &first;
    }
    struct label label = {0};
    copy_printable(slice_of_string(command_name(command)), label.name, sizeof label.name);
    struct slice key;
    if (command_first_key(command, &key)) {
        copy_printable(key, label.key, sizeof label.key);
    }
    return label;
}

/* The other words are left out, because they may be passwords. */
struct label label_of_words(const struct raw_request *words)
{
    struct label label = {0};
    copy_printable(slice_of_string(words->name), label.name, sizeof label.name);
    return label;
}

const char *label_text(const struct label *label, char ret_text[LABEL_TEXT_SIZE])
{
    const bool has_key = label->key[0] != '\0';
    (void)snprintf(ret_text, LABEL_TEXT_SIZE, "%.*s%s%.*s%s", LABEL_NAME_SIZE - 1,
                   label->name[0] == '\0' ? "no command" : label->name, has_key ? " on key \"" : "",
                   LABEL_KEY_SIZE - 1, label->key, has_key ? "\"" : "");
    return ret_text;
}
