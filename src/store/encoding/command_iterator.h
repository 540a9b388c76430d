/*
 * Iterates over the commands of a log entry or request: those of a batch, in order, or the command
 * itself if it is not a batch. Batches cannot be nested, so one loop sees every command:
 *
 *     struct command_iterator commands = command_iterator_of(entry);
 *     for (struct command one; command_next(&commands, &one);) {
 *
 * An iterator borrows its input and allocates nothing. A copy continues independently, which is how
 * to look ahead or go back.
 *
 * A JOIN counts as one command, because its commands are in an upload
 * (store/large_values/uploads.h). To iterate over a command's keys, see store/commands/call.h.
 */
#ifndef STORE_ENCODING_COMMAND_ITERATOR_H
#define STORE_ENCODING_COMMAND_ITERATOR_H

#include "base/assert.h"
#include "store/encoding/command.h"

/* What has not been returned yet. At most one of the fields is set. */
struct command_iterator {
    struct reader batch;           /* each command: size u32, bytes */
    struct slice encoded;          /* a single command */
    const struct command *decoded; /* a single command that the caller has decoded */
};

/* `commands` is the content of a batch, as command_encode_into_batch writes it. */
static inline struct command_iterator command_iterator_of_batch(struct slice commands)
{
    return (struct command_iterator){.batch = reader_of(commands)};
}

/* Do not use this iterator with command_next_encoded: a decoded command has no bytes to return. */
static inline struct command_iterator command_iterator_of(const struct command *command)
{
    return operation_is_batch(command->operation) ? command_iterator_of_batch(command->commands)
                                                  : (struct command_iterator){.decoded = command};
}

/* Decodes only the header of a batch. If that is malformed, there are no commands. */
static inline struct command_iterator command_iterator_of_encoded(struct slice bytes)
{
    if (bytes.size == 0 || !operation_is_batch(bytes.data[0])) {
        return (struct command_iterator){.encoded = bytes};
    }
    return command_iterator_of_batch(command_batch_content(bytes));
}

/* The step that the next two functions share. */
static inline bool command_iterator_step(struct command_iterator *commands, struct slice *ret_bytes)
{
    if (commands->batch.left > 0 && !commands->batch.failed) {
        *ret_bytes = reader_sized(&commands->batch);
        return true;
    }
    if (commands->encoded.size == 0) {
        return false;
    }
    *ret_bytes = commands->encoded;
    commands->encoded.size = 0;
    return true;
}

/* Returns the next command. The input must have passed command_check. At the end, returns false and
 * leaves *ret_command unchanged. */
static inline bool command_next(struct command_iterator *commands, struct command *ret_command)
{
    struct slice bytes;
    if (command_iterator_step(commands, &bytes)) {
        command_decode_checked(bytes, ret_command);
        return true;
    }
    if (commands->decoded == NULL) {
        return false;
    }
    *ret_command = *commands->decoded;
    commands->decoded = NULL;
    return true;
}

/* As command_next, but does not decode the command, and accepts unchecked input. If the size of a
 * command exceeds its batch, that command is returned empty and is the last one. */
static inline bool command_next_encoded(struct command_iterator *commands, struct slice *ret_bytes)
{
    CHECK(commands->decoded == NULL);
    return command_iterator_step(commands, ret_bytes);
}

/* Returns the commands of a batch that have not been returned yet, as the content of a batch. */
static inline struct slice command_iterator_rest(const struct command_iterator *commands)
{
    return slice_of(commands->batch.at, commands->batch.left);
}

/* Whether all commands of a checked input have been returned. */
static inline bool command_iterator_is_done(const struct command_iterator *commands)
{
    return commands->batch.left == 0 && commands->encoded.size == 0 && commands->decoded == NULL;
}

/* Returns the number of commands in the content of a batch; 0 if it is malformed. */
static inline size_t command_batch_count(struct slice commands)
{
    return reader_count_sized(reader_of(commands));
}

#endif
