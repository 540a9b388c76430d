#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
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

bool source_connect(struct channel *channel, const char *address, bool is_kvapp)
{
    struct response reply;
    return channel_open(channel, address) &&
           (!is_kvapp || channel_call(channel, WORDS("KV.SPANSLOTS"), &reply));
}

bool shard_reach(struct shard *shard)
{
    struct channel *channel = &shard->channel;
    bool is_up = channel_is_up(channel) || source_connect(channel, shard->address, shard->is_kvapp);
    for (size_t i = 0; i < shard->servers.count && !is_up && !channel->is_refused; i++) {
        const char *address = shard->servers.at[i].address;
        is_up = strcmp(address, shard->address) != 0 &&
                source_connect(channel, address, shard->is_kvapp);
    }
    if (is_up) {
        memcpy(shard->address, channel->address, sizeof shard->address);
    }
    return is_up;
}

bool shard_call(struct shard *shard, const char *const *words, struct response *ret_reply)
{
    return (shard_reach(shard) && channel_call(&shard->channel, words, ret_reply)) ||
           shard_fail(shard);
}

bool shard_demand(struct shard *shard, const char *const *words, struct response *ret_reply)
{
    return (shard_reach(shard) && channel_demand(&shard->channel, words, ret_reply)) ||
           shard_fail(shard);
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
    /* INFO is local to a kvapp server. A read makes it catch up first. */
    if ((shard->is_kvapp && !shard_call(shard, WORDS("KV.SHARDS"), &reply)) ||
        !shard_demand(shard, WORDS("INFO", "replication"), &reply)) {
        return false;
    }
    (void)position_set_id(&goal->position, info_field(reply.text, "master_replid"));
    goal->position.offset = response_info_number(reply.text, "master_repl_offset");
    return true;
}

static bool is_of_stream(const struct source_link *link, const struct goal *goal)
{
    return strcmp(position_parse(link->position).id, goal->position.id) == 0;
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
    return at.id[0] != '\0' && is_of_stream(link, goal) && at.offset >= goal->position.offset;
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
        /* A kvapp server reports no stream of its own until a follower has joined. */
        if (source->is_kvapp && goal.token[0] == '\0' && !is_of_stream(&shard->link, &goal) &&
            !set_goal(shard, &goal)) {
            return false;
        }
        if (!source_load_links(source)) {
            return false;
        }
        if (shard->link.epoch == 0 && !shard->awaits_link) {
            return migrate_fail("the cluster no longer follows %s", shard->address);
        }
        if (shard->link.epoch != 0 && has_reached(&shard->link, &goal)) {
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
    const struct address_list *servers = &shard->servers;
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

/* ---- links ---- */

/* Returns the number in a position of --scan. */
static uint64_t scan_number(const char *position)
{
    return strtoull(strchr(position, ' '), NULL, 10);
}

/* Makes `position` one that both shards have reached. */
static void merge_position(char position[LINK_TEXT_SIZE], const char *other)
{
    struct position ours = position_parse(position);
    const struct position theirs = position_parse(other);
    if (strcmp(position, other) == 0) {
        return;
    }
    if (ours.id[0] != '\0' && strcmp(ours.id, theirs.id) == 0) {
        const uint64_t ahead = larger(ours.ahead, theirs.ahead);
        ours = theirs.offset < ours.offset ? theirs : ours;
        ours.ahead = ahead;
        position_format(&ours, position);
    } else if (mirror_token(position) == NULL || mirror_token(other) == NULL) {
        (void)snprintf(position, LINK_TEXT_SIZE, POSITION_MIXED);
    } else if (scan_number(other) < scan_number(position)) {
        (void)snprintf(position, LINK_TEXT_SIZE, "%s", other);
    }
}

void shard_take_part(struct shard *shard, size_t target, const struct source_link *link)
{
    struct source_link *merged = &shard->link;
    bool is_first = true;
    for (size_t i = 0; i < target; i++) {
        is_first = is_first && shard->parts[i].epoch == 0;
    }
    shard->parts[target].epoch = link->epoch;
    memcpy(shard->parts[target].position, link->position, LINK_TEXT_SIZE);
    if (is_first) {
        *merged = *link;
        return;
    }
    merge_position(merged->position, link->position);
    if (link_is_broken(link) || strcmp(link->phase, LINK_PHASE_DIVERGED) == 0) {
        memcpy(merged->phase, link->phase, LINK_TEXT_SIZE);
        memcpy(merged->error, link->error, LINK_TEXT_SIZE);
    }
}

struct link_list {
    struct source_link *at;
    size_t count;
};

static void take_links(struct source *source, struct shard *shard, const struct link_list *lists)
{
    bool is_everywhere = source->link_count > 0;
    memset(shard->parts, 0, sizeof shard->parts);
    for (size_t target = 0; target < source->migration->layout.count; target++) {
        for (size_t i = 0; i < lists[target].count; i++) {
            if (strcmp(lists[target].at[i].name, shard->link.name) == 0) {
                shard_take_part(shard, target, &lists[target].at[i]);
                source->foreign_count--;
            }
        }
        is_everywhere &= shard->parts[target].epoch != 0 || !source_is_followed_by(source, target);
    }
    shard->link.epoch = is_everywhere ? shard->link.epoch : 0;
    shard->awaits_link = !is_everywhere && source->link_count > 0 && source->directory != NULL &&
                         source->directory->rows[shard - source->shards].has_parent;
}

/* Sets counts[shard] as hand_over_find_receipt does. A shard that was split from one with a receipt
 * never had links, and shares that receipt. Parents come first. */
static bool find_receipt(struct target *target, uint64_t counts[SHARDS_MAX])
{
    const unsigned shard = target->shard;
    if (!hand_over_find_receipt(target, &counts[shard])) {
        return migrate_fail_at(target);
    }
    const struct shard_row *row = &target->directory->rows[shard];
    if (counts[shard] == 0 && row->has_parent && counts[row->parent] <= shard) {
        counts[shard] = counts[row->parent];
    }
    return true;
}

/* When all links are gone, the receipts are those of a finished migration. */
static bool find_cut_over_shards(struct source *source, const struct link_list *lists)
{
    struct migration *migration = source->migration;
    uint64_t counts[SHARDS_MAX] = {0};
    source->cut_over_shards = 0;
    source->unlinked_shards = 0;
    for (size_t i = 0; source->link_count > 0 && i < migration->layout.count; i++) {
        if (lists[i].count > 0) {
            continue;
        }
        if (!source->has_started && !migration->replaces &&
            !find_receipt(migration_target(migration, i), counts)) {
            return false;
        }
        const bool is_cut_over = source->has_started || counts[i] != 0;
        *(is_cut_over ? &source->cut_over_shards : &source->unlinked_shards) |= SHARD_BIT(i);
    }
    return true;
}

bool source_load_links(struct source *source)
{
    struct migration *migration = source->migration;
    struct link_list lists[SHARDS_MAX] = {0};
    size_t count = 0;
    bool is_loaded = true;
    for (size_t i = 0; i < migration->layout.count && is_loaded; i++) {
        struct target *target = migration_target(migration, i);
        is_loaded =
            target_list(target, false, &lists[i].at, &lists[i].count) || migrate_fail_at(target);
        count += lists[i].count;
    }
    if (is_loaded) {
        source->link_count = source->foreign_count = count;
        is_loaded = find_cut_over_shards(source, lists);
    }
    for (size_t i = 0; i < source->count && is_loaded; i++) {
        take_links(source, &source->shards[i], lists);
    }
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        free(lists[i].at);
    }
    return is_loaded;
}

/* ---- running a mode ---- */

static bool open_source(struct source *source)
{
    struct response info = {0};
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
    if ((source->is_cluster || source->is_kvapp) && !source_rediscover(source)) {
        return shard_fail(&source->shards[0]);
    }
    /* A rollback may be needed because the cluster is down. */
    return source->migration->mode == MIGRATE_ROLL_BACK ||
           (migration_find_shards(source->migration) && source_load_links(source));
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
    source.shards[0].servers = source.seeds = migration->url.servers;
    layout_set(&source.layout, NULL);
    bool has_taken_over = false;
    const bool succeeded = (migration->mode != MIGRATE_FOLLOW || migration->replaces ||
                            site_fence_after_takeover(&source, &has_taken_over)) &&
                           (has_taken_over || (open_source(&source) && check_exposure(&source) &&
                                               modes[migration->mode](&source)));
    source_close(&source);
    return succeeded;
}
