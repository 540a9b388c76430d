/*
 * Calls: commands that the log names by the number of their row, with their arguments. A client's
 * arguments go to the log as they are, except that times and random choices have been replaced by
 * values. So executing a call is deterministic.
 *
 * The operations of store/encoding/command.h with numbers below OPERATION_CALL are older than this.
 * New commands are calls.
 */
#ifndef STORE_COMMANDS_CALL_H
#define STORE_COMMANDS_CALL_H

#include "store/commands/call_numbers.h"
#include "store/encoding/command_row.h"

/* The table of each block, or NULL. src/features_store.c defines the array. */
extern const struct command_rows *const call_blocks[CALL_BLOCKS];

/* Returns the table at a zero-based index, or NULL past the last one. */
const struct command_rows *command_rows_at(size_t index);

size_t command_rows_count(void);

/* Looks up a data command by name, ignoring case. Returns NULL if there is none. */
const struct command_row *command_row_named(struct slice name);

/* The same for a subcommand, such as XGROUP CREATE, whose row is named xgroup|create. */
const struct command_row *command_row_of(struct slice name, struct slice subcommand);

/* Returns the row with a number, or NULL. */
const struct command_row *call_row(int64_t number);

/* Returns the row of a command in either encoding; NULL only if it has not passed command_check. */
static inline const struct command_row *command_row(const struct command *command)
{
    return command_is_call(command->operation) ? call_row(command->number)
                                               : operation_row(command->operation);
}

/* Whether the row of a checked command has all of these flags: enum command_row_flag. */
static inline bool command_has(const struct command *command, uint64_t flags)
{
    return (command_row(command)->flags & flags) == flags;
}

/* Whether the row of a checked command has one of these traits: enum command_trait. */
static inline bool command_has_trait(const struct command *command, uint32_t traits)
{
    return (command_row(command)->traits & traits) != 0;
}

/* Returns the name of the command's row, or that of its operation if it has no row. */
static inline const char *command_name(const struct command *command)
{
    const struct command_row *row = command_row(command);
    return row != NULL ? row->name : operation_name(command->operation);
}

static inline bool command_is_bitop(const struct command *command)
{
    return command->operation == OPERATION_CALL &&
           (command->number == BITOP_NUMBER || command->number == BITOP_NEWER_NUMBER);
}

/* Returns the number for a call of the row with these arguments. `level` is the feature level that
 * the cluster uses, or 0 if it is not known. */
uint16_t call_number(const struct command_row *row, struct reader arguments, uint32_t level);

/* Whether this is an XADD IDMP that stores its ids at this feature level. Such a call has 1 as its
 * `last`, because the row has no room for a fourth number. */
bool call_stores_producer_ids(const struct command_row *row, int64_t number, uint32_t level);

/* Returns the call row at a zero-based index, or NULL past the last one. */
const struct command_row *call_at(size_t index);

/*
 * Checks the number and the arguments of a CALL. Returns 0, KV_ERR_COMMAND_UNKNOWN,
 * KV_ERR_MALFORMED, KV_ERR_INVALID for a wrong number of arguments, KV_ERR_KEY_TOO_LARGE or
 * KV_ERR_VALUE_TOO_LARGE. `is_large`: as for command_check_large.
 */
int call_check(const struct command *call, bool is_large);

/* Whether the call's options allow the sizes of its arguments. */
bool call_arguments_fit(const struct command_row *row, const struct command *call, bool is_large);

/* Adds the options that the sizes of the call's arguments need. Prefers those of the lowest feature
 * level. Returns the result of command_check_large. */
int call_add_size_options(struct command *call);

/*
 * Returns the lowest feature level at which all servers understand the command, which has passed
 * command_check: the highest level that its calls and options need, and at least LEVEL_FLOOR.
 */
uint32_t command_level(const struct command *command);

/* As command_level, for an encoded command. Returns 0 if it is malformed. */
uint32_t encoded_command_level(struct slice bytes);

/* As command_level, for the encoded commands of a batch. */
uint32_t commands_level(struct slice commands);

/* The database of the command's target: RENAME and COPY can name a different one from the key's. */
uint8_t command_target_database(const struct command *command);

/* Iterates over the keys that an operation or a call names. A call with an unknown number, or a
 * wrong number of arguments, has no keys. Nor has a batch: store/encoding/command_iterator.h. */
struct command_keys {
    uint8_t database;        /* of the key that command_keys_next returned last */
    uint8_t target_database; /* that of the target */
    struct slice keys[2];    /* key and target */
    bool is_left[2];         /* The command has that key, and it has not been returned yet. */
    /* for a call: */
    struct reader arguments; /* from the place `place` on */
    size_t place;
    struct key_places places; /* of the keys that command_keys_next has not returned yet */
};

void command_keys_begin(struct command_keys *keys, const struct command *command);
bool command_keys_next(struct command_keys *keys, struct slice *ret_key); /* false at the end */

/* As command_keys_begin, but omits a key that is only the start of a range (HAS_POSITION). */
void command_keys_begin_without_position(struct command_keys *keys, const struct command *command);

/* Returns the first key of command_keys_begin; false if the command has none. */
bool command_first_key(const struct command *command, struct slice *ret_key);

/* Encodes a ROW_BLOCKING call with only one of the keys that it waits for: the one that has an
 * element. `place` is that key's position among them, from 0 on. */
void command_with_key(const struct command *call, size_t place, struct buf *out);

/* Returns how many keys a ROW_BLOCKING call waits on. These are its first keys: BLMOVE waits on its
 * source, but not on its destination. */
size_t command_waited_keys(const struct command *call);

#endif
