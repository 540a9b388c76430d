/*
 * Checks every state of every server against the source's history:
 *
 *  - Before a shard has links, it has no migrated key.
 *  - While it has links, each key has the value that it had at the position which the same state
 *    stores for the key's link. Only the keys of a link in a full sync are exempt. So no write is
 *    lost, repeated or reordered, and no link deletes the keys of another.
 *  - Once its links are gone, the source is fenced, and each key has the source's last value,
 *    followed by the application's writes. These have higher revisions than the source.
 */
#include "sim/shards/migration/migrator.h"

#include "cluster/node.h"

constexpr char APPLICATION_MARK = '+'; /* what it appends */

enum { APPLICATION_PAUSE_US_MAX = 60 * 1000, INTERRUPT_PERCENT = 30 };

/* ---- states ---- */

/* Returns the position of the link that has a key, and its shard of the source. That is the key's
 * owner, unless the link of an ancestor has not come to the split yet. */
static struct position find_position(const struct shard_node *server, const struct map *map,
                                     const struct mock_key *key, unsigned *ret_shard)
{
    struct sharded *run = server->group->run;
    const struct mock_source *mock = &run->migrator->mock;
    unsigned shard = mock_source_owner(mock, key);
    uint64_t split_offset = UINT64_MAX;
    struct source_link link = {0};
    while (!link_find(map, source_link_name(shard).text, &link) &&
           mock->directory.rows[shard].has_parent) {
        split_offset = mock->streams[shard].announced_offset;
        shard = mock->directory.rows[shard].parent;
    }
    const struct position position = position_parse(link.position);
    if (position.offset >= split_offset) {
        simulation_fail(&run->simulation, "migration", "%s has passed a split, but %s has no link",
                        server->base.name, key->name);
    }
    *ret_shard = shard;
    return position;
}

static void check_followed(const struct shard_node *server, const struct map *map,
                           const struct mock_key *key, struct slice value)
{
    struct migrator *migrator = server->group->run->migrator;
    unsigned shard;
    const struct position position = find_position(server, map, key, &shard);
    if (strcmp(position.id, migrator->mock.streams[shard].id) != 0) {
        return;
    }
    if (position.offset == 0 && migrator->mock.directory.rows[shard].has_parent) {
        simulation_reached(&migrator->run->simulation, REACHED_MIGRATE_BRANCHED);
    }
    mock_key_read(key, shard, position.offset, &migrator->expected);
    if (!slice_equal(value, buf_slice(&migrator->expected))) {
        simulation_fail(&migrator->run->simulation, "exactly-once",
                        "%s has %s = '%.*s' at offset %" PRIu64
                        " of %s, where the source had '%.*s'",
                        server->base.name, key->name, SHOWN(value), position.offset,
                        source_link_name(shard).text, SHOWN(migrator->expected));
    }
}

static void check_opened(const struct shard_node *server, const struct mock_key *key,
                         struct slice value, uint64_t revision)
{
    struct migrator *migrator = server->group->run->migrator;
    struct simulation *simulation = &migrator->run->simulation;
    const struct slice migrated =
        text_split(&(struct slice){value.data, value.size}, APPLICATION_MARK);
    mock_key_read(key, mock_source_owner(&migrator->mock, key), UINT64_MAX, &migrator->expected);
    if (!slice_equal(migrated, buf_slice(&migrator->expected))) {
        simulation_fail(simulation, "cut-over", "%s has %s = '%.*s', but the source has '%.*s'",
                        server->base.name, key->name, SHOWN(value), SHOWN(migrator->expected));
    }
    if (value.size > migrated.size && revision <= migrator->mock.revision) {
        simulation_fail(simulation, "fencing", "the revision of %s is not above the source's",
                        key->name);
    }
}

/* May kill the cut-over, since a random fault rarely falls between two shards' FINISH. */
static void take_opening(const struct shard_node *server)
{
    struct sharded *run = server->group->run;
    struct simulation *simulation = &run->simulation;
    if (!run->migrator->mock.is_fenced) {
        simulation_fail(simulation, "cut-over",
                        "%s has lost its links while the source is writable", server->base.name);
    }
    if (!run->migrator->has_opened && !simulation->healed &&
        (simulation->options->faults & 1u << FAULT_CLIENT) != 0 &&
        sharded_chance(run, INTERRUPT_PERCENT)) {
        blocking_kill(&run->migrator->cut_over);
    }
    run->migrator->has_opened = true;
}

/* Returns whether a state without links has had some. Until RELEASE, new servers have the log of
 * their parent. */
static bool has_had_links(const struct shard_node *server)
{
    const struct group *group = server->group;
    const uint64_t index =
        (group->shard == group->run->count ? group->parent : group)->linked_index;
    return index != 0 && view_of(server->base.node).applied_index > index;
}

void migrator_observe(struct shard_node *server, const struct map *map)
{
    struct group *group = server->group;
    struct sharded *run = group->run;
    const bool has_links = links_count(map, FOLLOWED_REDIS, NULL) > 0;
    const bool is_open = !has_links && has_had_links(server);
    if (has_links && group->linked_index == 0) {
        group->linked_index = view_of(server->base.node).applied_index;
    }
    if (is_open) {
        take_opening(server);
    }
    const struct mock_key *keys = run->migrator->mock.keys;
    for (const struct mock_key *key = keys; key < keys + MOCK_KEYS; key++) {
        if (map->shard.is_set && !shard_state_owns(&map->shard, key->slot)) {
            continue;
        }
        struct item room;
        const struct item *item = map_find_stored(map, 0, slice_of_string(key->name), &room);
        const struct slice value = item == NULL ? slice_of_string("") : item->value;
        if (has_links) {
            check_followed(server, map, key, value);
        } else if (is_open) {
            check_opened(server, key, value, item == NULL ? 0 : item->facts.modify);
        } else if (item != NULL) {
            simulation_fail(&run->simulation, "cut-over", "%s has %s, but has never had a link",
                            server->base.name, key->name);
        }
    }
}

void migrator_split(struct sharded *run, const struct map *map)
{
    const uint64_t index = run->child->parent->linked_index;
    if (index != 0 && index <= run->freeze_index) {
        run->child->linked_index = index;
    }
    if (links_count(map, FOLLOWED_REDIS, NULL) > 0) {
        simulation_reached(&run->simulation, REACHED_MIGRATE_INHERITED);
    }
}

/* ---- the application, which writes to the cluster too early ---- */

static void on_next(struct tcp_link *link)
{
    struct migrator *migrator = CONTAINER_OF(link, struct migrator, application);
    char request[2 * KEY_NAME_SIZE];
    if (!migrator->has_followed) {
        tcp_link_pause(link);
    } else if (!link->simulation->quiet && plain_link_prepare(link)) {
        migrator->application_key = (migrator->application_key + 1) % MOCK_KEYS;
        (void)snprintf(request, sizeof request, "APPEND %s %c\r\n",
                       migrator->mock.keys[migrator->application_key].name, APPLICATION_MARK);
        link->simulation->result->operations++;
        plain_link_ask(link, slice_of_string(request));
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct migrator *migrator = CONTAINER_OF(link, struct migrator, application);
    struct redis_reply reply;
    size_t size = 0;
    if (redis_reply_next_whole(bytes, &reply, &size) != 0) {
        return 0;
    }
    link->simulation->result->answered++;
    if (reply.kind == ':') {
        migrator->written_keys |= UINT64_C(1) << migrator->application_key;
        if (!migrator->has_opened) {
            simulation_fail(link->simulation, "cut-over", "%s is writable before the cut-over",
                            migrator->mock.keys[migrator->application_key].name);
        }
    } else if (redis_reply_starts_with(&reply, "READONLY")) {
        simulation_reached(link->simulation, REACHED_MIGRATE_READ_ONLY);
    } else {
        (void)plain_link_is_refused(link, 0, &reply);
    }
    tcp_link_end_round(link);
    tcp_link_pause(link);
    return size;
}

void application_start(struct migrator *migrator)
{
    sharded_add_link(migrator->run, &migrator->application, 13, 0, on_next, on_received,
                     plain_link_lost);
    migrator->application.pause_us_max = APPLICATION_PAUSE_US_MAX;
}
