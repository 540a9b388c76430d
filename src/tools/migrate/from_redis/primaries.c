/* Finds the primaries of a Redis Cluster or the shards of a kvapp source, and their slots. */
#include "tools/migrate/from_redis/source.h"

#include "base/hash.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SERVER_TIMEOUT_MS = 2000 };

struct shard shard_of(const struct migration *migration, const char *address, const char *name)
{
    struct shard shard = {.channel =
                              source_channel(migration, migration->connection.options.timeout_ms),
                          .link.keyspace = FOLLOWED_REDIS};
    (void)snprintf(shard.address, sizeof shard.address, "%s", address);
    (void)snprintf(shard.link.name, sizeof shard.link.name, "%s", name);
    address_list_add(&shard.servers, 1, address);
    return shard;
}

static void replace_shards(struct source *source, struct shard *shards, size_t count)
{
    for (size_t i = 0; i < source->count; i++) {
        channel_close(&source->shards[i].channel);
        buf_done(&source->shards[i].replicas);
    }
    free(source->shards);
    source->shards = shards;
    source->count = count;
}

void source_close(struct source *source)
{
    replace_shards(source, NULL, 0);
    free(source->directory);
    losses_done(&source->unstored);
}

/* ---- a Redis Cluster ---- */

/* A link is named after the lowest slot of its primary, which a failover does not change. */
static bool discover_cluster(struct source *source, struct channel *asked)
{
    struct slot_map *map = slot_map_read(asked);
    if (map == NULL) {
        return false;
    }
    struct shard *shards = memory_new(map->count, sizeof *shards);
    for (size_t i = 0; i < map->count; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "redis-slot-%05u", map->primaries[i].first_slot);
        shards[i] = shard_of(source->migration, map->primaries[i].address, name);
    }
    replace_shards(source, shards, map->count);
    source->layout.count = map->count;
    memcpy(source->layout.owners, map->owners, sizeof map->owners);
    slot_map_free(map);
    return true;
}

struct decimal source_digest_slots(const struct source *source)
{
    struct buf owners = {0};
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        buf_put_u16(&owners, source->layout.owners[slot]);
    }
    const uint64_t digest = hash_bytes(owners.data, owners.size);
    buf_done(&owners);
    return decimal(digest);
}

/* A full sync deletes the keys of its link's slots, so these must stay the same. */
static bool check_stored_slots(struct source *source)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < migration->layout.count && !migration->replaces; i++) {
        struct target *target = migration_target(migration, i);
        char stored[LINK_TEXT_SIZE];
        if (!target_read_record(target, source->shards[0].link.name, LINK_RECORD_SLOTS, stored)) {
            return migrate_fail_at(target);
        }
        if (stored[0] != '\0' && strcmp(stored, source_digest_slots(source).text) != 0) {
            return migrate_fail("the Redis Cluster has moved slots. " MOVED_SLOT_REMEDY);
        }
    }
    return true;
}

/* The other primaries can be followed while one is down, and a user may lack CLUSTER NODES. */
static bool check_primary(struct source *source, struct shard *shard)
{
    struct channel *channel = &shard->channel;
    if (!shard_reach(shard)) {
        return source->migration->mode == MIGRATE_FOLLOW || shard_fail(shard);
    }
    struct slot_map *map = slot_map_read(channel);
    const unsigned slot = map == NULL ? 0 : slot_map_find_difference(map, source->layout.owners);
    const bool is_read = map != NULL;
    slot_map_free(map);
    if (is_read && slot < SLOTS) {
        return migrate_fail("slot %u has moved to another primary. " MOVED_SLOT_REMEDY, slot);
    }
    return (is_read && (slot_map_check_at_rest(channel) || channel->is_refused)) ||
           shard_fail(shard);
}

/* ---- kvapp ---- */

struct link_name source_link_name(unsigned shard)
{
    struct link_name name = {REDIS_LINK};
    if (shard > 0) {
        (void)snprintf(name.text, sizeof name.text, "redis-shard-%02u", shard);
    }
    return name;
}

struct address_list source_list_servers(const struct shard_row *row)
{
    struct address_list servers = {0};
    for (size_t i = 0; i < row->member_count; i++) {
        char address[ADDRESS_SIZE_MAX];
        if (!row->members[i].is_witness &&
            address_add_port(row->members[i].address, row->client_port_offset, address) == 0) {
            address_list_add(&servers, row->members[i].id, address);
        }
    }
    return servers;
}

/* Older servers do not announce a split in their stream, and then delete the moved keys. */
static bool check_level(struct channel *server)
{
    uint64_t level;
    if (!channel_read_level(server, &level)) {
        return false;
    }
    server->is_refused = level < SPLITS_LEVEL;
    return !server->is_refused ||
           channel_fail(server,
                        "it has shards, or is being split, so it needs feature level %d. Upgrade "
                        "its servers, and run `kvapp client upgrade finish` there",
                        SPLITS_LEVEL);
}

bool source_ask_server(struct channel *server, unsigned *ret_shard,
                       struct shard_directory **ret_directory)
{
    struct response reply;
    struct shard_directory *directory = NULL;
    unsigned shard = 0;
    if (!channel_call(server, WORDS("KV.SPANSLOTS"), &reply) ||
        !channel_call(server, WORDS("INFO", "cluster"), &reply) ||
        (info_field(reply.text, "shard").size > 0 &&
         !(channel_read_directory(server, &shard, &directory) && check_level(server)))) {
        free(directory);
        return false;
    }
    *ret_shard = shard;
    *ret_directory = directory;
    return true;
}

/* Merges what one of the shard's servers knows, since only the parent of a split is certain to know
 * of it. Returns a primary with the address of that server, if any responds. */
static struct shard ask_shard(const struct source *source, unsigned number,
                              struct shard_directory *directory)
{
    const struct address_list servers = source_list_servers(&directory->rows[number]);
    struct channel server = source_channel(source->migration, SERVER_TIMEOUT_MS);
    const char *address = NULL;
    for (size_t i = 0; i < servers.count && address == NULL; i++) {
        struct shard_directory *theirs = NULL;
        unsigned answered = 0;
        if (channel_open(&server, servers.at[i].address) &&
            source_ask_server(&server, &answered, &theirs) && theirs != NULL &&
            answered == number && shard_directory_is_related(directory, theirs)) {
            (void)shard_directory_merge(directory, theirs);
            if (theirs->pins.generation > directory->pins.generation) {
                pins_copy(&directory->pins, &theirs->pins);
            }
            address = servers.at[i].address;
        }
        free(theirs);
    }
    channel_close(&server);
    struct shard shard =
        shard_of(source->migration, address != NULL ? address : servers.at[0].address,
                 source_link_name(number).text);
    shard.servers = servers;
    shard.is_kvapp = true;
    return shard;
}

/* The URL then names shard 0, which has the users and etcd's keys. */
static void take_shards(struct source *source, struct shard_directory *directory)
{
    struct source_url *url = &source->migration->url;
    struct shard *shards = memory_new(SHARDS_MAX, sizeof *shards);
    for (unsigned i = 0; i < directory->count; i++) {
        shards[i] = ask_shard(source, i, directory);
    }
    replace_shards(source, shards, directory->count);
    url->servers = shards[0].servers;
    memcpy(url->address, shards[0].address, sizeof url->address);
}

static bool discover_site(struct source *source, struct channel *asked)
{
    struct shard_directory *directory = NULL;
    if (!source_ask_server(asked, &(unsigned){0}, &directory)) {
        return false;
    }
    if (source->count > 1 && directory == NULL) {
        return channel_fail(asked, "it no longer has shards");
    }
    if (source->count > 1 && shard_directory_is_related(directory, source->directory)) {
        (void)shard_directory_merge(directory, source->directory);
    }
    free(source->directory);
    source->directory = directory;
    if (directory != NULL && directory->count > 1) {
        take_shards(source, directory);
    } else {
        source->shards[0].is_kvapp = true;
        memcpy(source->shards[0].address, asked->address, ADDRESS_SIZE_MAX);
    }
    layout_set(&source->layout, directory);
    return true;
}

static bool check_shard(const struct source *source, struct shard *shard)
{
    struct shard_directory *directory = NULL;
    unsigned number = 0;
    if (!shard_reach(shard) || !source_ask_server(&shard->channel, &number, &directory)) {
        return shard_fail(shard);
    }
    const bool is_same =
        number == shard - source->shards && !layout_is_outdated(&source->layout, directory);
    free(directory);
    return is_same || migrate_fail("the source has just been split; run this command again");
}

/* ---- either kind ---- */

/* After a success, the first primary's channel may be gone. */
static bool ask_any(struct source *source, struct address_list servers)
{
    struct channel *asked = &source->shards[0].channel;
    for (size_t i = 0; i < servers.count && !asked->is_refused; i++) {
        if (channel_open(asked, servers.at[i].address) &&
            (source->is_kvapp ? discover_site : discover_cluster)(source, asked)) {
            return true;
        }
    }
    channel_close(asked); /* It may lead to another shard. */
    return false;
}

bool source_rediscover(struct source *source)
{
    struct shard *first = &source->shards[0];
    if (channel_is_up(&first->channel) &&
        (source->is_kvapp ? discover_site : discover_cluster)(source, &first->channel)) {
        return true;
    }
    first->channel.is_refused = false;
    for (size_t i = 0; i < source->count; i++) {
        if (ask_any(source, source->shards[i].servers)) {
            return true;
        }
    }
    return source->count > 1 && ask_any(source, source->seeds);
}

bool source_check_slots(struct source *source)
{
    /* A follower learns of a split from its stream. */
    const bool asks_shards = source->is_kvapp && source->migration->mode != MIGRATE_FOLLOW;
    bool is_same = !source->is_cluster || check_stored_slots(source);
    for (size_t i = 0; i < source->count && is_same; i++) {
        is_same = source->is_cluster ? check_primary(source, &source->shards[i])
                                     : !asks_shards || check_shard(source, &source->shards[i]);
    }
    return is_same;
}

/* With shards at the source, a transaction has one slot, which the cluster does not divide. */
void source_warn_of_division(const struct source *source)
{
    if (source->count == 1 && source->migration->layout.count > 1) {
        migrate_say("Warning: the cluster divides the source's transactions among its shards. A "
                    "cut-over loses nothing, but a takeover after a failure may keep only a part "
                    "of the last ones. The source's user needs DUMP, for commands such as RENAME.");
    }
}
