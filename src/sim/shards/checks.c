/* Looks at each server after its turns, and at all of them after the faults. */
#include "sim/shards/run.h"

#include "cluster/node.h"
#include "server/connections/front.h"
#include "shards/shards.h"
#include "store/slots/records.h"
#include "store/values/map.h"

#include <stdlib.h>

/* ---- after each turn ---- */

static void check_slots(const struct shard_node *server, const struct map *map)
{
    const struct group *group = server->group;
    struct sharded *run = group->run;
    if (!group->was_assigned) {
        simulation_fail(&run->simulation, "ownership", "%s owns slots without an assembly",
                        server->base.name);
    }
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const uint8_t *owners = run->owners_with[directory->count];
    free(directory);
    /* Comparing all slots after each change of the users would take most of a run's time. */
    for (unsigned slot = (unsigned)(run->simulation.step % 61); slot < SLOTS; slot += 61) {
        if (shard_state_owns(&map->shard, slot) != (owners[slot] == group->shard)) {
            simulation_fail(&run->simulation, "ownership", "%s is wrong about slot %u of shard %u",
                            server->base.name, slot, owners[slot]);
        }
    }
}

/* A new server has the keys of its parent, and both have each other's until they have swept. */
static bool may_store(const struct shard_node *server, const struct map *map, unsigned slot)
{
    const struct group *group = server->group;
    if (!map->shard.is_set) {
        return group->lacks_option || group->parent != NULL;
    }
    if (!map->shard.is_ready) {
        return group->run->simulation.options->splits > 0 ||
               group->run->owners[slot] == group->shard;
    }
    return map->shard.has_foreign_keys || (shard_state_owns(&map->shard, slot) &&
                                           splits_has_owned(group->run, map->shard.number, slot));
}

static void check_keys(const struct shard_node *server, const struct map *map)
{
    struct sharded *run = server->group->run;
    struct item room;
    for (const struct item *item = map_next_stored(map, 0, slice_of(NULL, 0), &room); item != NULL;
         item = map_next_stored(map, 0, item->key, &room)) {
        if (!may_store(server, map, keys_slot(item->key))) {
            simulation_fail(&run->simulation, "ownership", "%s stores the foreign key %.*s",
                            server->base.name, SLICE_ARGS(item->key));
        }
        keys_observe(run, item);
    }
}

/* A renewal ends when the new servers own the slots, and the old ones have given them up. */
static void end_renewal(struct sharded *run)
{
    if (run->renewed == NO_SHARD || !run->current[run->renewed]->is_ready ||
        (run->replaced != NULL && run->replaced->is_ready)) {
        return;
    }
    SIMULATION_TRACE(&run->simulation, "faults", "shard %u is renewed", run->renewed);
    keys_renew(run, run->renewed);
    run->renewed_step = run->renewed == 0 ? run->simulation.step : run->renewed_step;
    run->renewed = NO_SHARD;
}

static void take_records(struct shard_node *server, const struct map *map)
{
    struct group *group = server->group;
    const bool is_ready = map->shard.is_set
                              ? map->shard.is_ready && map->shard.number == group->shard
                              : group->lacks_option;
    const uint64_t applied_index = view_of(server->base.node).applied_index;
    splits_observe(server, map);
    if (is_ready && map->shard.is_set && !simulation_failed(&group->run->simulation)) {
        check_slots(server, map);
    }
    if (applied_index <= group->applied_index) {
        return;
    }
    if (shard_users_version(map).cursor.size > 0) {
        simulation_reached(&group->run->simulation, REACHED_SHARD_PAGES);
    }
    group->applied_index = applied_index;
    group->is_ready = is_ready;
    group->shared = users_view(group->run, map);
    users_check(group->run, group);
    end_renewal(group->run);
}

void checks_after_turn(struct shard_node *server)
{
    const struct map *map = server->base.is_witness ? NULL : view_map(server->base.node);
    if (map == NULL) {
        return;
    }
    const uint64_t other_digest = map_items_digest(map, USERS_DATABASE) +
                                  map_items_digest(map, SETTINGS_DATABASE) +
                                  map_items_digest(map, SHARDS_DATABASE);
    const uint64_t links_digest = map_items_digest(map, MIGRATION_DATABASE);
    const bool has_changed = other_digest != server->other_digest ||
                             links_digest != server->links_digest ||
                             map_items_digest(map, 0) != server->keys_digest;
    if (other_digest != server->other_digest) {
        server->other_digest = other_digest;
        take_records(server, map);
    }
    if (map_items_digest(map, 0) != server->keys_digest) {
        server->keys_digest = map_items_digest(map, 0);
        check_keys(server, map);
    }
    if (has_changed && server->group->run->migrator != NULL) {
        server->links_digest = links_digest;
        migrator_observe(server, map);
    }
}

/* ---- after the faults ---- */

/* Digests would not do, since each shard gives an item its own revision. */
static bool have_same_items(const struct map *a, const struct map *b, unsigned database)
{
    struct item rooms[2];
    for (struct slice after = slice_of(NULL, 0);;) {
        const struct item *one = map_next_stored(a, database, after, &rooms[0]);
        const struct item *other = map_next_stored(b, database, after, &rooms[1]);
        if (one == NULL || other == NULL) {
            return one == other;
        }
        if (!slice_equal(one->key, other->key) || !slice_equal(one->value, other->value)) {
            return false;
        }
        after = one->key;
    }
}

static bool lists_current_members(const struct sharded *run,
                                  const struct shard_directory *directory)
{
    bool lists = directory->count == run->count;
    for (unsigned shard = 0; lists && shard < run->count; shard++) {
        const struct group *group = run->current[shard];
        const struct shard_row *row = &directory->rows[shard];
        lists = row->member_count == group->count;
        for (size_t i = 0; lists && i < group->count; i++) {
            lists = strcmp(row->members[i].address, group->nodes[i].base.address) == 0 &&
                    row->members[i].is_witness == group->nodes[i].base.is_witness;
        }
    }
    return lists;
}

/* `first` is the state of the first server of shard 0. */
static const char *find_difference(const struct shard_node *server, const struct map *first)
{
    const struct group *group = server->group;
    const struct sharded *run = group->run;
    const struct map *map = server->base.node == NULL ? NULL : view_map(server->base.node);
    if (map == NULL) {
        return "a server has no state";
    }
    const struct shards *shards = server->base.node->front->shards;
    if (group != run->current[group->shard]) {
        return shards->obstacle == NULL ? "a replaced shard still serves its slots" : NULL;
    }
    if (shards->obstacle != NULL || shards->directory == NULL) {
        return shards->obstacle != NULL ? shards->obstacle : "a server knows of no shards";
    }
    if (map->shard.phase != SPLIT_NONE || map->shard.has_foreign_keys ||
        logged_members(server->base.node)->count != group->count) {
        return "a shard still has the keys or the servers of a split";
    }
    if (!have_same_items(map, first, USERS_DATABASE) ||
        !have_same_items(map, first, SETTINGS_DATABASE) ||
        !have_same_items(map, first, INDEXES_DATABASE) ||
        shard_users_version(map).complete != shard_users_version(first).complete) {
        return "the shards have different users, settings or indexes";
    }
    if (!slice_equal(shard_stored_directory(map), shard_stored_directory(first)) ||
        !lists_current_members(run, shards->directory)) {
        return "the shards have different or outdated directories";
    }
    return !run->simulation.quiet || keys_are_complete(run, group->shard, map)
               ? NULL
               : "a server lacks a committed write";
}

const char *checks_find_disorder(struct sharded *run)
{
    const struct kvapp_node *first = run->current[0]->nodes[0].base.node;
    const char *problem =
        assembler_problem(run) != NULL ? assembler_problem(run) : splitter_problem(run);
    if (problem != NULL || first == NULL || view_map(first) == NULL) {
        return problem != NULL ? problem : "a server has no state";
    }
    for (const struct group *group = run->groups; group < run->groups + run->group_count; group++) {
        for (size_t i = 0; problem == NULL && i < group->count; i++) {
            problem = group->nodes[i].base.is_witness || group->nodes[i].is_destroyed
                          ? NULL
                          : find_difference(&group->nodes[i], view_map(first));
        }
    }
    return problem == NULL && run->renewed != NO_SHARD ? "two groups own the slots of a shard"
                                                       : problem;
}
