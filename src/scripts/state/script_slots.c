#include "scripts/state/script_slots.h"

#include "base/mutation.h"
#include "redis/state/request_slots.h"
#include "scripts/state/functions.h"
#include "store/slots/ownership.h"
#include "store/slots/scope.h"

enum { DECLARED_NONE = SLOTS, DECLARED_SEVERAL };

void script_slots_begin(struct script_slots *slots, const struct map *map, uint8_t database,
                        const struct slice *keys, size_t key_count)
{
    *slots = (struct script_slots){
        .is_counted =
            map->settings[SETTING_CHECK_SLOTS].number != SLOT_CHECK_OFF && !map->shard.is_set,
        .declared = DECLARED_NONE,
    };
    for (size_t i = 0; slots->is_counted && database == 0 && i < key_count; i++) {
        if (!key_is_local(keys[i])) {
            const unsigned slot = key_slot(keys[i]);
            const bool is_same = slots->declared == DECLARED_NONE || slots->declared == slot;
            slots->declared = is_same ? slot : DECLARED_SEVERAL;
        }
    }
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
    slots->slot = key_slot(first_key);
    return (flags & FUNCTION_NO_CLUSTER) == 0 || !refuses(slots, map, SLOT_NO_CLUSTER) ||
           WITH_ERROR(false, writer,
                      "ERR Can not run script on cluster, 'no-cluster' flag is set.");
}

/* Clients send a script to the shard of its declared keys. If those have several slots, the request
 * was counted for that already. */
static bool may_be_foreign(const struct script_slots *slots, unsigned slot)
{
    return slots->declared == DECLARED_NONE ||
           (!slots->is_confined && slots->declared != DECLARED_SEVERAL && slots->declared != slot);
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
        slots->problems |=
            slot_problems_of_command(row, request, database, slots->declared != DECLARED_NONE);
    }
    struct request_slots used;
    request_slots_begin(&used, row, request, database);
    for (unsigned slot; request_slots_next(&used, &slot); slots->has_slot = true) {
        if (slots->is_counted) {
            slots->problems |=
                may_be_foreign(slots, slot) ? slot_problem_bit(SLOT_UNDECLARED_KEY) : 0;
        } else if (!shard_state_owns(&map->shard, slot) && !MUTATION(ignore_ownership)) {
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
