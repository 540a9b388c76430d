#include "store/values/savepoint.h"

/* Nodes that are freed immediately: the paths that a small write has copied. Otherwise a batch with
 * a savepoint for each command would accumulate garbage. */
enum { FREED_NODES_MAX = 64 };

void savepoint_begin(struct savepoint *savepoint, struct map *map)
{
    savepoint->database_count = map->database_count;
    for (unsigned i = 0; i < map->database_count; i++) {
        savepoint->databases[i] = map->databases[i];
        elements_share(map->databases[i].items.elements.root);
    }
    memcpy(savepoint->settings, map->settings, sizeof map->settings);
    savepoint->followed = map->followed;
    shard_state_copy(&savepoint->shard, &map->shard);
    savepoint->notify = map->notify;
    savepoint->allocated = map->allocated;
    savepoint->counts = map->counts;
    journal_mark(&map->journal, &savepoint->journal);
    savepoint->changes = map->changes;
}

static void drop_roots(struct map *map, const struct database databases[], unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        elements_drop(databases[i].items.elements.root, &map->garbage);
    }
    (void)map_lazy_free_step(map, FREED_NODES_MAX);
}

void savepoint_release(struct savepoint *savepoint, struct map *map)
{
    drop_roots(map, savepoint->databases, savepoint->database_count);
}

void savepoint_rollback(struct savepoint *savepoint, struct map *map)
{
    drop_roots(map, map->databases, map->database_count);
    while (map->database_count > savepoint->database_count) {
        map->databases[--map->database_count] = (struct database){0};
    }
    for (unsigned i = 0; i < map->database_count; i++) {
        map->databases[i] = savepoint->databases[i];
        map->databases[i].items.known.is_found = false;
    }
    map_select(map, 0);
    memcpy(map->settings, savepoint->settings, sizeof map->settings);
    map->followed = savepoint->followed;
    shard_state_copy(&map->shard, &savepoint->shard);
    map->notify = savepoint->notify;
    map->allocated = savepoint->allocated;
    map->counts = savepoint->counts;
    journal_roll_back(&map->journal, &savepoint->journal);
    map->changes.appended = savepoint->changes.appended;
    map->changes.needs_reset = savepoint->changes.needs_reset;
    map->changes.is_written = savepoint->changes.is_written;
}
