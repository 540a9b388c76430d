#include "store/slots/ownership.h"

#include "base/mutation.h"
#include "base/slots.h"
#include "store/commands/arguments.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/fork_notes.h"
#include "store/slots/records.h"
#include "store/slots/scope.h"

int shard_find_foreign_slot(const struct shard_state *shard, const struct command *command)
{
    /* The commonest commands need no iterator. */
    if ((command->operation == OPERATION_GET || command->operation == OPERATION_PUT) &&
        command->database == 0 && shard_state_owns_key(shard, command->key)) {
        return -1;
    }
    struct command_slots slots;
    command_slots_begin(&slots, command, &shard->pins);
    for (unsigned slot; command_slots_next(&slots, &slot);) {
        if (!shard_state_owns(shard, slot) && !MUTATION(ignore_ownership)) {
            return (int)slot;
        }
    }
    return -1;
}

bool shard_owns_command(struct store *store, const struct command *command, struct reply *reply)
{
    const struct shard_state *shard = &store->map.shard;
    const bool is_blocked = shard->pins.is_changing && command_is_blocked(command, &shard->pins);
    if (!is_blocked && shard_find_foreign_slot(shard, command) < 0) {
        return true;
    }
    reply->status = is_blocked ? KV_ERR_BUSY : KV_ERR_WRONG_SHARD;
    fork_note_limit(store, reply->status);
    return false;
}

bool shard_owns_batch(struct store *store, const struct command *batch, struct reply *reply)
{
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    for (struct command command; command_next(&commands, &command);) {
        if (!shard_owns_command(store, &command, reply)) {
            return false;
        }
    }
    return true;
}

static bool passes_freeze(const struct command *command)
{
    return command->operation == OPERATION_CALL ? command->number == SHARD_NUMBER
                                                : command->operation == OPERATION_OPEN_SESSION ||
                                                      command->operation == OPERATION_CLOSE_SESSION;
}

bool shard_defers_write(const struct shard_state *shard, const struct command *command)
{
    /* Only a new leader logs writes before it knows of FREEZE. */
    if (shard->phase == SPLIT_FROZEN) {
        return !passes_freeze(command) && !MUTATION(write_while_frozen);
    }
    /* A server that has missed the first split omits the option, and would acknowledge a change of
     * users, settings or indexes before the other shards have it. */
    return shard->has_children && (command->options & OPTION_SHARED) == 0 &&
           command_changes_shared_items(command);
}

bool pattern_stays_in_slot(const struct pins *pins, struct slice pattern, struct slice key)
{
    const uint8_t *star = pattern.size == 0 ? NULL : memchr(pattern.data, '*', pattern.size);
    if (star == NULL) {
        return true;
    }
    const struct slice prefix = slice_of(pattern.data, (size_t)(star - pattern.data));
    return pin_rules_are_uniform(&pins->rules, prefix) &&
           (pins_pin(pins, prefix) || key_hash_tag(prefix).size > 0) &&
           pins_slot(pins, prefix) == pins_slot(pins, key);
}

bool shard_admits_patterns(struct store *store, struct slice key, struct slice by,
                           struct slice gets)
{
    if (!shard_rules_apply(&store->map) || map_selected(&store->map) != 0) {
        return true;
    }
    const struct pins *pins = &store->map.shard.pins;
    bool stays = pattern_stays_in_slot(pins, by, key);
    for (struct reader patterns = reader_of(gets); patterns.left > 0;) {
        stays = pattern_stays_in_slot(pins, reader_sized(&patterns), key) && stays;
    }
    return stays || fail(store, "ERR with shards, the patterns of SORT need the hash tag of its "
                                "key before their *, as in {user1}:weight_*");
}
