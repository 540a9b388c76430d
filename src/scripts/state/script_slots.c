#include "scripts/state/script_slots.h"

#include "base/mutation.h"
#include "redis/state/request_slots.h"
#include "scripts/state/functions.h"
#include "store/slots/ownership.h"
#include "store/slots/scope.h"

void script_slots_begin(struct script_slots *slots, const struct map *map, uint8_t database,
                        const struct slice *keys, size_t key_count)
{
    memset(slots, 0, offsetof(struct script_slots, keys));
    slots->is_counted =
        map->settings[SETTING_CHECK_SLOTS].number != SLOT_CHECK_OFF && !map->shard.is_set;
    if (!slots->is_counted) {
        return;
    }
    key_group_clear(&slots->keys);
    for (size_t i = 0; database == 0 && i < key_count; i++) {
        if (!key_is_local(keys[i])) {
            key_group_add_key(&slots->keys, &map->shard.pins, keys[i]);
        }
    }
    if (!slots->keys.placed.has_slot) {
        key_group_add_first_shard(&slots->keys);
    }
    slots->keys.is_strict = true;
    slots->declares_several = slots->keys.placed.spans;
}

uint16_t script_slots_problems(const struct script_slots *slots)
{
    const uint16_t causes =
        slot_problem_bit(SLOT_CROSS_SCRIPT) | slot_problem_bit(SLOT_SORT_PATTERN);
    /* If the declared keys have several slots, the request was counted for that already. */
    const bool has_undeclared =
        slots->keys.placed.spans && !slots->declares_several && (slots->problems & causes) == 0;
    return slots->problems | (has_undeclared ? slot_problem_bit(SLOT_UNDECLARED_KEY) : 0);
}

/* Notes that the script breaks a rule of shards. Returns whether it must be stopped. */
static bool refuses(struct script_slots *slots, const struct map *map, enum slot_problem problem)
{
    slots->problems |= slot_problem_bit(problem);
    return shard_rules_apply(map);
}

bool script_slots_confine(struct script_slots *slots, const struct map *map, unsigned flags,
                          struct slice first_key, const struct resp_writer *writer)
{
    if (!map->shard.is_set && !slots->is_counted) {
        return true;
    }
    slots->is_confined = (flags & FUNCTION_ALLOW_CROSS_SLOT) == 0;
    slots->has_slot = first_key.data != NULL && !key_is_local(first_key);
    slots->slot = pins_slot(&map->shard.pins, first_key);
    return (flags & FUNCTION_NO_CLUSTER) == 0 || !refuses(slots, map, SLOT_NO_CLUSTER) ||
           WITH_ERROR(false, writer,
                      "ERR Can not run script on cluster, 'no-cluster' flag is set.");
}

const char *script_slots_check(struct script_slots *slots, const struct map *map, uint8_t database,
                               const struct command_row *row, const struct resp_request *request)
{
    if ((row->flags & ROW_CHANGES_SETTINGS) != 0 && refuses(slots, map, SLOT_SHARED_CHANGE)) {
        return "with shards, a script cannot change settings";
    }
    if ((row_changes_catalog(row) || call_searches_all_shards(row->number)) &&
        refuses(slots, map, SLOT_SEARCH_TRANSACTION)) {
        return "with shards, a script cannot search or change an index: send the command on its "
               "own";
    }
    if (slots->is_counted) {
        slots->problems |= slot_problems_of_command(row, request, database, &map->shard.pins);
        key_group_add_request(&slots->keys, &map->shard.pins, row, request, database);
    }
    struct request_slots used;
    request_slots_begin(&used, row, request, database, &map->shard.pins);
    for (unsigned slot; request_slots_next(&used, &slot); slots->has_slot = true) {
        if (!slots->is_counted && !shard_state_owns(&map->shard, slot) &&
            !MUTATION(ignore_ownership)) {
            return "Script attempted to access a non local key in a cluster node: give all its "
                   "keys the same hash tag";
        }
        if (slots->is_confined && slots->has_slot && slot != slots->slot &&
            refuses(slots, map, SLOT_CROSS_SCRIPT)) {
            return "Script attempted to access keys that do not hash to the same slot: give them "
                   "the same hash tag";
        }
        slots->slot = slot;
    }
    return NULL;
}
