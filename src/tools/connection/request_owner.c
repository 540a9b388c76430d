#include "tools/connection/request_owner.h"

#include "base/number.h"
#include "base/slots.h"
#include "store/commands/command_table.h"

enum { SCRIPT_KEYS_AT = 3 };

/* The owner of two requests that run together. */
static int combine(int a, int b)
{
    if (a == SHARD_SEVERAL || b == SHARD_SEVERAL || (a >= 0 && b >= 0 && a != b)) {
        return SHARD_SEVERAL;
    }
    return a >= 0 ? a : b >= 0 ? b : a == SHARD_EACH ? a : b;
}

static bool is_script(struct slice name)
{
    static const char *const names[] = {"eval",  "eval_ro",  "evalsha",
                                        "fcall", "fcall_ro", "evalsha_ro"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_is_word(name, names[i])) {
            return true;
        }
    }
    return false;
}

static bool has_subcommand(struct queued_command command, const char *name, const char *subcommand)
{
    return command.count > 2 && slice_is_word(command.words[0], name) &&
           slice_is_word(command.words[1], subcommand);
}

static struct key_places consecutive(size_t first, size_t count)
{
    return (struct key_places){.ranges = {{.first = first, .step = 1, .count = count}}};
}

static struct key_places find_channels(struct queued_command command)
{
    if (has_subcommand(command, "pubsub", "shardnumsub")) {
        return consecutive(2, command.count - 2);
    }
    return consecutive(1, command.count > 1 && slice_is_word(command.words[0], "spublish"));
}

/* The rows of the commands that only a Redis connection has are not in the store's table. */
static struct key_places find_keys(struct queued_command command)
{
    uint64_t count = 0;
    if (is_script(command.words[0])) {
        const bool is_valid = command.count >= SCRIPT_KEYS_AT &&
                              number_parse_digits(command.words[2], &count) &&
                              count <= command.count - SCRIPT_KEYS_AT;
        return consecutive(SCRIPT_KEYS_AT, is_valid ? count : 0);
    }
    if (has_subcommand(command, "memory", "usage") || has_subcommand(command, "debug", "object")) {
        return consecutive(2, 1);
    }
    const struct command_row *row = command_row_named(command.words[0]);
    if (row == NULL && command.count > 1) {
        row = command_row_of(command.words[0], command.words[1]);
    }
    const struct resp_request request = {.arguments = command.words, .count = command.count};
    return row != NULL && command_row_fits_arity(row, command.count)
               ? redis_key_places(row, &request)
               : (struct key_places){0};
}

static int owner_of_key(struct slice key, const struct shard_directory *directory)
{
    return key_is_local(key) ? SHARD_EACH : directory->owners[pins_slot(&directory->pins, key)];
}

static int owner_of_places(struct queued_command command, struct key_places places, bool are_keys,
                           const struct shard_directory *directory)
{
    int owner = SHARD_ANY;
    for (size_t i = 0; i < key_places_count(&places); i++) {
        const struct slice name = command.words[key_places_at(&places, i)];
        owner = combine(owner, are_keys ? owner_of_key(name, directory)
                                        : directory->owners[key_slot(name)]);
    }
    return owner;
}

int request_owner(struct queued_command command, const struct shard_directory *directory)
{
    const int of_channels = owner_of_places(command, find_channels(command), false, directory);
    if (command.database != 0) {
        return combine(of_channels, directory->owners[SLOT_OF_FIRST_SHARD]);
    }
    const int owner =
        combine(of_channels, owner_of_places(command, find_keys(command), true, directory));
    return owner == SHARD_ANY && is_script(command.words[0]) ? SHARD_EACH : owner;
}

int transaction_owner(const struct transaction *transaction,
                      const struct shard_directory *directory)
{
    int owner = transaction->database != 0 ? directory->owners[SLOT_OF_FIRST_SHARD] : SHARD_ANY;
    for (struct reader keys = reader_of(buf_slice(&transaction->watched)); keys.left > 0;) {
        const struct watched_revision watched = transaction_next_watched(&keys);
        owner = combine(owner, watched.database != 0 ? directory->owners[SLOT_OF_FIRST_SHARD]
                                                     : owner_of_key(watched.key, directory));
    }
    struct buf scratch = {0};
    for (struct reader queue = reader_of(buf_slice(&transaction->commands)); queue.left > 0;) {
        owner =
            combine(owner, request_owner(transaction_next_command(&queue, &scratch), directory));
    }
    buf_done(&scratch);
    return owner;
}
