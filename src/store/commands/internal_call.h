/*
 * Internal calls: the calls (call.h) of etcd's keyspace. Only servers create them. They are hidden
 * from clients, command_check rejects them, and they never have a session or appear in a batch.
 * This file defines their envelope; src/etcd/state has their rows and implementation.
 *
 *     request │ [caller] │ [upload]
 *
 * The request is as the client sent it. A call on behalf of a client also identifies that client.
 * From feature level 8 on, such calls are extended with a third argument, which is empty or refers
 * to an upload (store/large_values/uploads.h) with a request that does not fit an entry.
 */
#ifndef STORE_COMMANDS_INTERNAL_CALL_H
#define STORE_COMMANDS_INTERNAL_CALL_H

#include "store/commands/call_numbers.h"
#include "store/encoding/command_row.h"
#include "store/feature.h"

enum {
    INTERNAL_CALL_FIRST = INTERNAL_CALLS * CALLS_PER_BLOCK + 1,
    INTERNAL_CALL_END = INTERNAL_CALL_FIRST + 12
};

struct internal_call {
    struct slice request;
    struct slice caller;
    struct slice upload;
    bool has_caller;
    bool is_extended;
};

static inline bool command_is_internal(const struct command *command)
{
    return command_is_call(command->operation) && command->number >= INTERNAL_CALL_FIRST &&
           command->number < INTERNAL_CALL_END;
}

static inline struct internal_call internal_call_read(struct reader *reader)
{
    struct internal_call arguments = {.request = reader_sized(reader)};
    arguments.has_caller = reader->left > 0;
    if (arguments.has_caller) {
        arguments.caller = reader_sized(reader);
    }
    arguments.is_extended = reader->left > 0;
    if (arguments.is_extended) {
        arguments.upload = reader_sized(reader);
    }
    return arguments;
}

static inline struct internal_call internal_call_of(const struct command *call)
{
    struct reader reader = reader_of(call->arguments);
    return internal_call_read(&reader);
}

#endif
