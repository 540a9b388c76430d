#include "tools/migrate/from_redis/source.h"

#include "base/memory.h"
#include "tools/migrate/follow.h"
#include "tools/migrate/from_redis/mirror.h"
#include "tools/migrate/from_redis/position.h"
#include "tools/migrate/migrate.h"

#include <stdlib.h>

enum { POLL_MS = 5, REPLICA_TIMEOUT_MS = 2000 };

struct channel source_channel(const struct migration *migration, uint32_t timeout_ms)
{
    return source_url_channel(&migration->url, migration->io, migration->source_tls, timeout_ms);
}

const char *source_key_problem(struct slice name, uint64_t database)
{
    if (name.size > KEY_SIZE_MAX) {
        return "its name is longer than 64 KiB";
    }
    return database >= DATABASES ? "kvapp only has databases 0 to 15" : NULL;
}

struct slice client_field(struct slice line, const char *name)
{
    while (line.size > 0) {
        struct slice value = text_split(&line, ' ');
        if (slice_is_word(text_split(&value, '='), name)) {
            return value;
        }
    }
    return line;
}

/* ---- talking to a primary ---- */

bool shard_fail(const struct shard *shard)
{
    return migrate_fail("the source: %s%s", shard->channel.error,
                        shard->channel.is_refused
                            ? " (see `kvapp help migrate` for the source's login and TLS)"
                            : "");
}

static bool reach(struct shard *shard)
{
    return channel_is_up(&shard->channel) || channel_open(&shard->channel, shard->address);
}

bool shard_call(struct shard *shard, const char *const *words, struct response *ret_reply)
{
    return (reach(shard) && channel_call(&shard->channel, words, ret_reply)) || shard_fail(shard);
}

bool shard_demand(struct shard *shard, const char *const *words, struct response *ret_reply)
{
    return (reach(shard) && channel_demand(&shard->channel, words, ret_reply)) || shard_fail(shard);
}

/* The state of a primary that the cluster must reach: an offset, or a token with --scan. */
struct goal {
    struct position position;
    char token[TOKEN_SIZE];
};

void shard_make_token(const struct shard *shard, char ret_token[TOKEN_SIZE])
{
    (void)snprintf(ret_token, TOKEN_SIZE, "%" PRIu64, io_random(shard->channel.io) >> 1);
}

static bool set_goal(struct shard *shard, struct goal *goal)
{
    struct response reply = {0};
    if (shard->last_token[0] != '\0') {
        memcpy(goal->token, shard->last_token, sizeof goal->token);
        return true;
    }
    if (mirror_token(shard->link.position) != NULL) {
        shard_make_token(shard, goal->token);
        return shard_demand(shard, WORDS("PUBLISH", MIRROR_CHANNEL, goal->token), &reply);
    }
    if (!shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    (void)position_set_id(&goal->position, info_field(reply.text, "master_replid"));
    goal->position.offset = response_info_number(reply.text, "master_repl_offset");
    return true;
}

static bool has_reached(const struct source_link *link, const struct goal *goal)
{
    const struct position at = position_parse(link->position);
    const char *token = mirror_token(link->position);
    if (link_is_broken(link)) {
        return false;
    }
    if (goal->token[0] != '\0') {
        return token != NULL && strcmp(token, goal->token) == 0;
    }
    return at.id[0] != '\0' && strcmp(at.id, goal->position.id) == 0 &&
           at.offset >= goal->position.offset;
}

bool shard_await_cluster(struct source *source, struct shard *shard)
{
    struct migration *migration = source->migration;
    struct goal goal = {0};
    if (!set_goal(shard, &goal)) {
        return false;
    }
    const uint64_t until_us = io_clock_us(migration->io) + shard->channel.timeout_ms * 1000ULL;
    do {
        if (!target_find(source_target(source, shard), &shard->link)) {
            return migrate_fail_at(source_target(source, shard));
        }
        if (shard->link.epoch == 0) {
            return migrate_fail("the cluster no longer follows %s", shard->address);
        }
        if (has_reached(&shard->link, &goal)) {
            return true;
        }
    } while (io_clock_us(migration->io) < until_us && channel_sleep(migration->io, POLL_MS));
    return migrate_fail("the cluster has not caught up with %s within --timeout; check that "
                        "`kvapp migrate %s` is running, and wait until its lag is small",
                        shard->address, migration->url.shown);
}

bool shard_await_all(struct source *source, struct shard *shard)
{
    struct response reply;
    return (mirror_token(shard->link.position) == NULL || shard->last_token[0] != '\0' ||
            shard_demand(shard, WORDS("PUBLISH", MIRROR_CHANNEL, MIRROR_REFRESH), &reply)) &&
           shard_await_cluster(source, shard);
}

bool shard_replicates_cluster(struct source *source, struct shard *shard, bool *ret_replicates)
{
    struct response info = {0};
    struct position stream = {0};
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    const bool is_replica = slice_is_word(info_field(info.text, "role"), "slave") &&
                            position_set_id(&stream, info_field(info.text, "master_replid"));
    if (!target_demand(&source->migration->target, WORDS("INFO", "replication"), &info)) {
        return migrate_fail_at_target(source->migration);
    }
    *ret_replicates =
        is_replica && slice_is_word(info_field(info.text, "master_replid"), stream.id);
    return true;
}

bool shard_find_sentinels(struct shard *shard, bool *ret_has_sentinels)
{
    struct response reply = {0};
    if (!shard_call(shard, WORDS("PUBSUB", "NUMSUB", "__sentinel__:hello"), &reply)) {
        return false;
    }
    *ret_has_sentinels =
        reply.type == '*' && response_field(reply, "__sentinel__:hello").number > 0;
    return true;
}

bool source_target_is_empty(struct target *target, bool *ret_is_empty)
{
    struct response functions;
    struct response indexes;
    uint64_t key_count = 0;
    if (!target_count_keys(target, &key_count) ||
        !target_demand(target, WORDS("FUNCTION", "LIST"), &functions) ||
        !target_call(target, WORDS("KV.INDEXES"), &indexes)) {
        return migrate_fail_at(target);
    }
    /* Even FLUSHALL keeps the indexes of shards. */
    const bool has_indexes = target->shard_count == 0 && indexes.type == '*' && indexes.number > 0;
    *ret_is_empty = key_count == 0 && functions.number == 0 && !has_indexes;
    return true;
}

/* ---- replicas ---- */

/* Appends an address for each line like "slave0:ip=HOST,port=PORT,state=online". The migration has
 * port 0, and a stand-in has the address of a server of the cluster. */
static void list_replicas(const struct source *source, struct slice info, struct buf *out)
{
    while (info.size > 0) {
        struct slice line = text_split(&info, '\n');
        const bool is_replica = slice_has_prefix(text_split(&line, '='), slice_of_string("slave"));
        const struct slice host = text_split(&line, ',');
        char address[ADDRESS_SIZE_MAX] = "";
        int64_t port = 0;
        (void)text_split(&line, '=');
        if (is_replica && number_parse(text_split(&line, ','), &port) && port != 0) {
            address_join(host, port, address);
            if (address_list_find_address(&source->migration->target.servers, address) == NULL) {
                buf_append(out, address, sizeof address);
            }
        }
    }
}

bool shard_list_replicas(struct source *source, struct shard *shard)
{
    const struct address_list *servers = &source->migration->url.servers;
    struct response info = {0};
    const bool is_known = shard->replicas.size > 0; /* Cached: a role change drops replicas. */
    if (!shard_demand(shard, WORDS("INFO", "replication"), &info)) {
        return false;
    }
    if (!is_known && !source->is_kvapp) {
        list_replicas(source, info.text, &shard->replicas);
    }
    for (size_t i = 0; !is_known && source->is_kvapp && i < servers->count; i++) {
        if (strcmp(servers->at[i].address, shard->address) != 0) {
            buf_append(&shard->replicas, servers->at[i].address, ADDRESS_SIZE_MAX);
        }
    }
    return true;
}

bool shard_visit_replicas(struct source *source, struct shard *shard,
                          bool (*visit)(struct channel *server), const char *consequence)
{
    if (!shard_list_replicas(source, shard)) {
        return false;
    }
    for (size_t at = 0; at < shard->replicas.size; at += ADDRESS_SIZE_MAX) {
        const char *address = (const char *)shard->replicas.data + at;
        struct channel server = source_channel(source->migration, REPLICA_TIMEOUT_MS);
        if (!channel_open(&server, address) || !visit(&server)) {
            migrate_say("Warning: %s %s (%s)", address, consequence,
                        server.error[0] != '\0' ? server.error : "it forbids CONFIG");
        }
        channel_close(&server);
    }
    return true;
}

/* ---- finding the primaries ---- */

struct shard shard_of(const struct migration *migration, const char *address, const char *name)
{
    struct shard shard = {.channel =
                              source_channel(migration, migration->connection.options.timeout_ms),
                          .link.keyspace = FOLLOWED_REDIS};
    (void)snprintf(shard.address, sizeof shard.address, "%s", address);
    (void)snprintf(shard.link.name, sizeof shard.link.name, "%s", name);
    return shard;
}

static void free_shards(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        channel_close(&source->shards[i].channel);
        buf_done(&source->shards[i].replicas);
    }
    free(source->shards);
}

void source_close(struct source *source)
{
    free_shards(source);
    losses_done(&source->unstored);
}

/* A link is named after the lowest slot of its primary, which a failover does not change. */
static bool discover(struct source *source, struct shard *asked)
{
    struct slot_map *map = reach(asked) ? slot_map_read(&asked->channel) : NULL;
    if (map == NULL) {
        return false;
    }
    free_shards(source);
    source->shards = memory_new(map->count, sizeof *source->shards);
    source->count = map->count;
    for (size_t i = 0; i < map->count; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "redis-slot-%05u", map->primaries[i].first_slot);
        source->shards[i] = shard_of(source->migration, map->primaries[i].address, name);
    }
    slot_map_free(map);
    return true;
}

bool source_rediscover(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        if (discover(source, &source->shards[i])) {
            return true;
        }
    }
    return false;
}

size_t source_linked_count(const struct source *source)
{
    size_t count = 0;
    for (size_t i = 0; i < source->count; i++) {
        count += source->shards[i].link.epoch != 0;
    }
    return count;
}

/* Loads the links of these primaries, which have the same target. */
static bool load_links(struct source *source, struct shard *shards, size_t count)
{
    struct target *target = source_target(source, shards);
    struct source_link *links;
    size_t link_count;
    if (!target_list(target, false, &links, &link_count)) {
        return migrate_fail_at(target);
    }
    for (size_t i = 0; i < count; i++) {
        struct source_link *link = &shards[i].link;
        link->epoch = 0;
        for (size_t j = 0; j < link_count; j++) {
            if (strcmp(links[j].name, link->name) == 0) {
                *link = links[j];
            }
        }
    }
    source->link_count += link_count;
    free(links);
    return true;
}

/* When all links are gone, the receipts are those of a finished migration. */
static bool find_cut_over_shards(struct source *source)
{
    source->cut_over_count = 0;
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        shard->is_cut_over = false;
        if (source->link_count > 0 && shard->link.epoch == 0 && !source->migration->replaces &&
            !hand_over_find_receipt(source_target(source, shard), &shard->is_cut_over)) {
            return migrate_fail_at(source_target(source, shard));
        }
        source->cut_over_count += shard->is_cut_over;
    }
    return true;
}

bool source_load_links(struct source *source)
{
    const size_t old_count = source->link_count;
    const size_t step = source->is_paired ? 1 : source->count;
    source->link_count = 0;
    for (size_t i = 0; i < source->count; i += step) {
        if (!load_links(source, &source->shards[i], step)) {
            source->link_count = old_count;
            return false;
        }
    }
    return !source->is_paired || find_cut_over_shards(source);
}

/* Uses the first of the URL's servers that responds. */
static void choose_server(struct source *source)
{
    const struct address_list *servers = &source->migration->url.servers;
    struct shard *shard = &source->shards[0];
    for (size_t i = 1; i < servers->count && !reach(shard) && !shard->channel.is_refused; i++) {
        memcpy(shard->address, servers->at[i].address, sizeof shard->address);
    }
}

static bool open_source(struct source *source)
{
    struct response info = {0};
    choose_server(source);
    if (!shard_demand(&source->shards[0], WORDS("INFO"), &info)) {
        return false;
    }
    struct slice version = info_field(info.text, "redis_version");
    (void)number_parse_digits(text_split(&version, '.'), &source->major_version);
    (void)number_parse_digits(text_split(&version, '.'), &source->minor_version);
    source->is_kvapp = info_field(info.text, "kvapp_version").size > 0;
    source->ignores_zero_scores =
        !source->is_kvapp &&
        (source->major_version < 8 || (source->major_version == 8 && source->minor_version < 10));
    source->is_cluster =
        !source->is_kvapp && response_info_number(info.text, "cluster_enabled") == 1;
    if (source->migration->url.servers.count > 1 && !source->is_kvapp && !source->is_cluster) {
        return migrate_fail("only a kvapp cluster or a Redis Cluster can have several addresses; "
                            "specify only the primary");
    }
    if (source->is_cluster && !discover(source, &source->shards[0])) {
        return shard_fail(&source->shards[0]);
    }
    /* A rollback may be needed because the cluster is down. */
    if (source->migration->mode == MIGRATE_ROLL_BACK) {
        return true;
    }
    if (source->is_kvapp && sharded_source_shows_in(info.text)) {
        return sharded_source_refuse(source);
    }
    /* The first request also reveals whether the cluster has shards. */
    return source_load_links(source) && (source->migration->target.shard_count == 0 ||
                                         (pairs_open(source) && source_load_links(source)));
}

/* --verify copies nothing, and a rollback must work while the cluster is down. */
static bool check_exposure(struct source *source)
{
    struct migration *migration = source->migration;
    enum exposure in_cluster = EXPOSES_NOTHING;
    if (migration->mode != MIGRATE_VERIFY && migration->mode != MIGRATE_ROLL_BACK &&
        !exposure_of_target(migration, &in_cluster)) {
        return migrate_fail_at_target(migration);
    }
    return in_cluster == EXPOSES_NOTHING ||
           in_cluster <= exposure_of_redis(migration, source->shards[0].address) ||
           migrate_fail("%s", exposure_sentence);
}

typedef bool (*mode_fn)(struct source *source);

bool migrate_redis(struct migration *migration)
{
    static const mode_fn modes[] = {
        [MIGRATE_FOLLOW] = source_follow,       [MIGRATE_CHECK] = source_check,
        [MIGRATE_VERIFY] = source_verify,       [MIGRATE_CUT_OVER] = source_cut_over,
        [MIGRATE_ROLL_BACK] = source_roll_back,
    };
    struct source source = {
        .migration = migration, .shards = memory_new(1, sizeof *source.shards), .count = 1};
    source.unstored.accepted = options_string(migration->options, OPTION_SKIP);
    source.uses_scan = options_number(migration->options, OPTION_SCAN) != 0;
    source.shards[0] = shard_of(migration, migration->url.address, REDIS_LINK);
    bool has_taken_over = false;
    const bool succeeded = (migration->mode != MIGRATE_FOLLOW || migration->replaces ||
                            site_fence_after_takeover(&source, &has_taken_over)) &&
                           (has_taken_over || (open_source(&source) && check_exposure(&source) &&
                                               modes[migration->mode](&source)));
    source_close(&source);
    return succeeded;
}

/* ---- a source with shards ---- */

static const char refusal[] =
    "the source has shards, or is being split, and a migration would get the keys of only one "
    "shard. To copy all keys, use `kvapp export` and `kvapp import`, or restore a backup";

bool sharded_source_shows_in(struct slice info)
{
    return info_field(info, "shard").size > 0;
}

bool sharded_source_refuse(struct source *source)
{
    struct migration *migration = source->migration;
    const struct source_link *link = &source->shards[0].link;
    struct response reply;
    /* The link may belong to another source, and a broken one must stay broken. */
    if (migration->mode == MIGRATE_FOLLOW && source_load_links(source) && link->epoch != 0 &&
        strcmp(link->source, migration->url.shown) == 0 && follow_check_link(link)) {
        (void)target_note(&migration->target, link, LINK_PHASE_SPLIT, 0, &reply);
    }
    return migrate_fail("%s", refusal);
}

bool sharded_source_check(struct applier *applier, struct channel *channel)
{
    struct response reply;
    if (!channel_call(channel, WORDS("INFO", "cluster"), &reply)) {
        return false;
    }
    if (!sharded_source_shows_in(reply.text)) {
        return true;
    }
    if (applier_drain(applier)) {
        (void)target_note(applier->target, applier->link, LINK_PHASE_SPLIT, 0, &reply);
    }
    return applier_fail(applier, "%s", refusal);
}
