#include "tools/undo/moved_keys.h"

#include "store/slots/records.h"

#include <stdlib.h>

bool key_is_foreign(const struct map *map, struct key_name key)
{
    return key.database == 0 && map->shard.is_set && map->shard.is_ready &&
           !shard_state_owns_key(&map->shard, key.name);
}

enum key_home moved_keys_find(struct moved_keys *moved, const struct map *present,
                              struct key_name key, uint64_t index)
{
    if (!key_is_foreign(present, key)) {
        return KEY_IS_HERE;
    }
    if (moved->records_digest != map_items_digest(present, SHARDS_DATABASE)) {
        free(moved->directory);
        moved->directory = shard_directory_decode(shard_stored_directory(present));
        moved->records_digest = map_items_digest(present, SHARDS_DATABASE);
    }
    const unsigned owner = moved->directory->owners[key_slot(key.name)];
    const bool is_reached = moved->first_indexes != NULL && moved->first_indexes[owner] <= index;
    return !is_reached && shard_directory_descends(moved->directory, owner, present->shard.number)
               ? KEY_IS_STRANDED
               : KEY_IS_ELSEWHERE;
}

void moved_keys_done(struct moved_keys *moved)
{
    free(moved->directory);
}
