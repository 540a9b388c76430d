#include "state/commands/shards/ownership.h"

#include "base/local_keys.h"
#include "base/mutation.h"
#include "state/commands/arguments.h"
#include "state/commands/executor/fork_notes.h"
#include "state/commands/shards/scope.h"

bool shard_owns_key(const struct map *map, struct slice key)
{
    return shard_state_owns(&map->shard, key_slot(key)) || key_is_local(key);
}

bool shard_owns_command(struct store *store, const struct command *command, struct reply *reply)
{
    const struct map *map = &store->map;
    /* The commonest commands need no iterator. */
    if ((command->operation == OPERATION_GET || command->operation == OPERATION_PUT) &&
        command->database == 0 && shard_owns_key(map, command->key)) {
        return true;
    }
    struct command_slots slots;
    command_slots_begin(&slots, command);
    for (unsigned slot; command_slots_next(&slots, &slot);) {
        if (!shard_state_owns(&map->shard, slot) && !MUTATION(ignore_ownership)) {
            fork_note_limit(store, KV_ERR_WRONG_SHARD);
            reply->status = KV_ERR_WRONG_SHARD;
            return false;
        }
    }
    return true;
}

bool pattern_stays_in_slot(struct slice pattern, struct slice key)
{
    const uint8_t *star = pattern.size == 0 ? NULL : memchr(pattern.data, '*', pattern.size);
    const struct slice tag = key_hash_tag(pattern);
    return star == NULL ||
           (tag.size > 0 && slice_end(tag) < star && key_slot(pattern) == key_slot(key));
}

bool shard_admits_patterns(struct store *store, struct slice key, struct slice by,
                           struct slice gets)
{
    if (!shard_rules_apply(&store->map) || map_selected(&store->map) != 0) {
        return true;
    }
    bool stays = pattern_stays_in_slot(by, key);
    for (struct reader patterns = reader_of(gets); patterns.left > 0;) {
        stays = pattern_stays_in_slot(reader_sized(&patterns), key) && stays;
    }
    return stays || fail(store, "ERR with shards, the patterns of SORT need the hash tag of its "
                                "key before their *, as in {user1}:weight_*");
}
