#include "state/scripts/script_slots.h"

#include "base/mutation.h"
#include "state/commands/functions.h"
#include "state/commands/shards/search_parts.h"
#include "state/commands/store.h"
#include "state/redis/request_slots.h"

bool script_slots_confine(struct script_slots *slots, const struct map *map, unsigned flags,
                          struct slice first_key, const struct resp_writer *writer)
{
    if (!map->shard.is_set) {
        return true;
    }
    slots->is_confined = (flags & FUNCTION_ALLOW_CROSS_SLOT) == 0;
    slots->has_slot = first_key.data != NULL && !key_is_local(first_key);
    slots->slot = key_slot(first_key);
    return (flags & FUNCTION_NO_CLUSTER) == 0 ||
           WITH_ERROR(false, writer,
                      "ERR Can not run script on cluster, 'no-cluster' flag is set.");
}

const char *script_slots_check(struct script_slots *slots, const struct map *map, uint8_t database,
                               const struct command_row *row, const struct resp_request *request)
{
    if ((row->flags & ROW_CHANGES_SETTINGS) != 0) {
        return "with shards, a script cannot change settings";
    }
    if (row_changes_catalog(row) || call_searches_all_shards(row->number)) {
        return "with shards, a script cannot search or change an index: send the command on its "
               "own";
    }
    struct request_slots used;
    request_slots_begin(&used, row, request, database);
    for (unsigned slot; request_slots_next(&used, &slot); slots->has_slot = true) {
        if (!shard_state_owns(&map->shard, slot) && !MUTATION(ignore_ownership)) {
            return "Script attempted to access a non local key in a cluster node: give all its "
                   "keys the same hash tag";
        }
        if (slots->is_confined && slots->has_slot && slot != slots->slot) {
            return "Script attempted to access keys that do not hash to the same slot: give them "
                   "the same hash tag";
        }
        slots->slot = slot;
    }
    return NULL;
}
