/*
 * Copies what a standby site needs besides the replication stream when the source is another kvapp
 * cluster: the users and settings, the revision, and the etcd keyspace. The etcd follower copies
 * that keyspace over gRPC, with its own link. For other sources, these functions do nothing. They
 * print the reason on failure.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "tools/migrate/from_etcd/follower.h"
#include "tools/migrate/from_redis/position.h"

#include <pthread.h>
#include <stdlib.h>

enum { LOOK_MS = 250, USERS_US = 1000 * 1000 };

enum etcd_use {
    ETCD_UNUSED,
    ETCD_WANTED,
    ETCD_LINKED,
    ETCD_OCCUPIED, /* The cluster has etcd data of its own, or from another migration. */
};

bool site_uses_etcd(struct slice info)
{
    return response_info_number(info, "etcd_revision") > 1 ||
           response_info_number(info, "etcd_leases") > 0;
}

/* `info` is the source's INFO etcd. Leaves errors in the target. */
static bool find_use(struct target *target, struct slice info, enum etcd_use *ret_use)
{
    const bool is_used = site_uses_etcd(info);
    struct source_link link = {.name = ETCD_LINK, .keyspace = FOLLOWED_ETCD};
    struct target_keyspace own;
    if (!target_find(target, &link) || !target_read_etcd(target, &own)) {
        return false;
    }
    const bool has_data = own.keys + own.users_and_roles > 0;
    const bool has_link = link.epoch != 0;
    const bool is_of_site =
        strcmp(link.source, FENCE_SOURCE) == 0 ||
        slice_has_prefix(slice_of_string(link.source), slice_of_string("redis"));
    *ret_use = has_link && is_of_site ? ETCD_LINKED
               : has_link || has_data ? ETCD_OCCUPIED
               : is_used              ? ETCD_WANTED
                                      : ETCD_UNUSED;
    return true;
}

/* The etcd follower needs its own TLS context, which offers HTTP/2. */
static bool open_for_etcd(const struct migration *migration, struct migration *ret_own)
{
    *ret_own = *migration;
    if (ret_own->url.user[0] == '\0' && ret_own->url.password[0] != '\0') {
        (void)snprintf(ret_own->url.user, sizeof ret_own->url.user, "default");
    }
    return migration_open(ret_own);
}

/* A follower can start while a shard of the source is down. */
static bool find_last_revision(struct source *source, uint64_t *ret_revision)
{
    *ret_revision = 0;
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        struct response info;
        if (i > 0 && source->migration->mode == MIGRATE_FOLLOW && !shard_reach(shard)) {
            continue;
        }
        if (!shard_demand(shard, WORDS("INFO", "migration"), &info)) {
            return false;
        }
        *ret_revision =
            larger(*ret_revision, response_info_number(info.text, "migration_revision"));
    }
    return true;
}

bool site_record_revision(struct source *source, uint64_t revision)
{
    for (size_t i = 0; i < source->migration->layout.count; i++) {
        struct target *target = migration_target(source->migration, i);
        for (size_t j = 0; j < source->count; j++) {
            const struct shard *shard = &source->shards[j];
            if (shard->parts[i].epoch != 0 &&
                !target_record(target, shard->link.name, LINK_RECORD_SITE,
                               decimal(revision).text)) {
                return migrate_fail_at(target);
            }
        }
    }
    return true;
}

static bool record_revision(struct source *source)
{
    uint64_t revision;
    return find_last_revision(source, &revision) && site_record_revision(source, revision);
}

/* ---- following ---- */

struct site_follower {
    pthread_t threads[2];
    size_t thread_count;
    struct migration migration;
    atomic_bool stops;
    bool has_failed;
};

static enum etcd_use await_use(struct site_follower *follower, struct migration *own)
{
    struct channel channel = source_channel(own, own->connection.options.timeout_ms);
    enum etcd_use use = ETCD_UNUSED;
    size_t next = 0;
    do {
        struct response info;
        const struct address_list *servers = &own->url.servers;
        if ((channel_is_up(&channel) ||
             channel_open(&channel, servers->at[next++ % servers->count].address)) &&
            channel_call(&channel, WORDS("INFO", "etcd"), &info)) {
            (void)find_use(&own->target, info.text, &use);
        }
    } while (use == ETCD_UNUSED && !atomic_load(&follower->stops) &&
             channel_sleep(own->io, LOOK_MS));
    channel_close(&channel);
    return use;
}

static void *follow_etcd(void *context)
{
    struct site_follower *follower = context;
    struct migration own;
    follower->has_failed = !open_for_etcd(&follower->migration, &own);
    const enum etcd_use use = follower->has_failed ? ETCD_UNUSED : await_use(follower, &own);
    if ((use == ETCD_WANTED || use == ETCD_LINKED) && !atomic_load(&follower->stops) &&
        !etcd_run(&own, etcd_follow, &follower->stops)) {
        follower->has_failed = true;
        (void)migrate_fail("the source's etcd keys are not followed, but its Redis keys still are");
    }
    migration_close(&own);
    return NULL;
}

/* Prints nothing. */
static bool read_users_digest(struct channel *channel, uint64_t *ret_digest)
{
    struct response users;
    struct response settings;
    if (!channel_call(channel, WORDS("ACL", "LIST"), &users) || error_is_transient(&users)) {
        return false;
    }
    const uint64_t digest = hash_bytes(users.text.data, users.text.size);
    if (!channel_call(channel,
                      WORDS("CONFIG", "GET", "maxmemory-policy", "notify-keyspace-events",
                            "search-default-dialect", "search-timeout", "redis-compatibility",
                            "json-empty-documents"),
                      &settings)) {
        return false;
    }
    *ret_digest = hash_bytes_seeded(settings.text.data, settings.text.size, digest);
    if (!channel_call(channel, WORDS("KV.PINS"), &settings)) {
        return false;
    }
    const struct slice pins = settings.type == '*' ? response_next(&settings).text : settings.text;
    *ret_digest = hash_bytes_seeded(pins.data, pins.size, *ret_digest);
    return true;
}

/* Compares replication ids, so that a site that has lost its data cannot delete our users. */
static bool is_followed(struct target *target, struct shard *shard)
{
    struct response info;
    if (!target_find(target, &shard->link) || shard->link.epoch == 0) {
        return false;
    }
    const struct position at = position_parse(shard->link.position);
    return at.id[0] != '\0' && channel_call(&shard->channel, WORDS("INFO", "replication"), &info) &&
           slice_is_word(info_field(info.text, "master_replid"), at.id);
}

static void *follow_users(void *context)
{
    struct site_follower *follower = context;
    struct migration own = follower->migration;
    const struct address_list *servers = &own.url.servers;
    const bool is_open = migration_open(&own);
    struct shard shard = shard_of(&own, own.url.address, REDIS_LINK);
    struct source source = {.migration = &own, .is_kvapp = true, .shards = &shard, .count = 1};
    uint64_t due_us = 0;
    uint64_t copied_digest = 0;
    for (size_t next = 0;
         is_open && channel_sleep(own.io, LOOK_MS) && !atomic_load(&follower->stops);) {
        uint64_t digest = 0;
        if (io_now_us(own.io) < due_us) {
            continue;
        }
        due_us = io_now_us(own.io) + USERS_US;
        if (!channel_is_up(&shard.channel)) {
            memcpy(shard.address, servers->at[next++ % servers->count].address, ADDRESS_SIZE_MAX);
            (void)channel_open(&shard.channel, shard.address);
        }
        if (read_users_digest(&shard.channel, &digest) && digest != copied_digest &&
            is_followed(&own.target, &shard) && source_copy_users(&source, true) &&
            source_copy_settings(&source)) {
            copied_digest = digest;
        }
    }
    channel_close(&shard.channel);
    migration_close(&own);
    return NULL;
}

bool site_follow(struct source *source, struct site_follower **ret_follower)
{
    void *(*const jobs[])(void *) = {follow_etcd, follow_users};
    if (!source->is_kvapp) {
        return true;
    }
    if (!record_revision(source)) {
        return false;
    }
    if (!source_is_followed_by(source, 0)) { /* Its users and etcd keys are its own now. */
        return true;
    }
    struct site_follower *follower = memory_new(1, sizeof *follower);
    follower->migration = *source->migration;
    for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++, follower->thread_count++) {
        if (pthread_create(&follower->threads[i], NULL, jobs[i], follower) != 0) {
            (void)site_stop_following(follower);
            return migrate_fail("cannot start a thread; check `ulimit -u`");
        }
    }
    *ret_follower = follower;
    return true;
}

bool site_stop_following(struct site_follower *follower)
{
    if (follower == NULL) {
        return true;
    }
    atomic_store(&follower->stops, true);
    for (size_t i = 0; i < follower->thread_count; i++) {
        (void)pthread_join(follower->threads[i], NULL);
    }
    const bool has_failed = follower->has_failed;
    free(follower);
    return !has_failed;
}

/* ---- after a takeover ---- */

/* A new link removes the record, so this never fences a site that a rollback has reopened. */
static bool find_takeover(struct migration *migration, const char *record, bool *ret_exists)
{
    char old_source[LINK_TEXT_SIZE];
    char source[LINK_TEXT_SIZE];
    link_set_text(source, slice_of_string(migration->url.shown));
    if (!target_read_record(&migration->target, "", record, old_source)) {
        return false;
    }
    *ret_exists = strcmp(old_source, source) == 0;
    return true;
}

/* Prints nothing while a shard is unreachable. Returns false if a later attempt would fail, too. */
static bool fence_shard(struct source *source, struct shard *shard, bool *ret_is_fenced)
{
    struct migration *migration = source->migration;
    struct response reply;
    bool is_due = false;
    if (!shard_reach(shard) || !channel_demand(&shard->channel, WORDS("KV.FOLLOWING"), &reply) ||
        !channel_demand(&shard->channel, WORDS("INFO", "etcd"), &reply)) {
        return !shard->channel.is_refused || shard_fail(shard);
    }
    const bool uses_etcd = site_uses_etcd(reply.text);
    if (!find_takeover(migration, RECORD_TAKEOVER ETCD_LINK, &source->moves_etcd) ||
        !find_takeover(migration, RECORD_TAKEOVER REDIS_LINK, &is_due)) {
        return !migration->target.channel.is_refused || migrate_fail_at_target(migration);
    }
    source->moves_etcd = source->moves_etcd || !uses_etcd;
    *ret_is_fenced = !is_due || fence_old_site(source, shard);
    return *ret_is_fenced || !shard->channel.is_refused;
}

/* A fenced shard cannot be split, so a second look finds all shards. */
static bool try_fence(struct source *source, bool *ret_is_over)
{
    struct migration *migration = source->migration;
    if (!source_rediscover(source)) {
        return !source->shards[0].channel.is_refused || shard_fail(&source->shards[0]);
    }
    const size_t count = source->count;
    bool are_fenced = true;
    for (size_t i = 0; i < count; i++) {
        bool is_fenced = false;
        if (!fence_shard(source, &source->shards[i], &is_fenced)) {
            return false;
        }
        are_fenced = are_fenced && is_fenced;
    }
    *ret_is_over = are_fenced && source_rediscover(source) && source->count == count;
    if (!*ret_is_over) {
        return true;
    }
    bool is_due = false;
    if (find_takeover(migration, RECORD_TAKEOVER REDIS_LINK, &is_due) && is_due) {
        migrate_say("The old site refuses writes now. It keeps its data.");
    }
    return target_record(&migration->target, "", RECORD_TAKEOVER REDIS_LINK, "") ||
           migrate_fail_at_target(migration);
}

bool site_fence_after_takeover(struct source *source, bool *ret_has_taken_over)
{
    struct migration *migration = source->migration;
    const struct address_list *servers = &source->seeds;
    channel_close(&migration->target.channel); /* A follower may have left replies in it. */
    if (!find_takeover(migration, RECORD_TAKEOVER REDIS_LINK, ret_has_taken_over)) {
        return migrate_fail_at_target(migration);
    }
    if (!*ret_has_taken_over) {
        return true;
    }
    migrate_say("The cluster has taken over. Keep this command running: it blocks writes to %s as "
                "soon as that site responds.",
                migration->url.shown);
    bool is_over = false;
    source->is_kvapp = true;
    /* The server that responds first may be cut off from the others, so they take turns. */
    for (size_t next = 0; !is_over && channel_sleep(migration->io, LOOK_MS); next++) {
        (void)channel_open(&source->shards[0].channel, servers->at[next % servers->count].address);
        if (!try_fence(source, &is_over)) {
            break;
        }
    }
    if (!is_over) {
        migrate_say("The old site may still accept writes. Run `kvapp migrate %s` to block them.",
                    migration->url.shown);
    }
    return is_over;
}

/* ---- the other modes ---- */

static bool run(struct source *source, bool (*step)(struct etcd_follower *follower))
{
    struct response info;
    enum etcd_use use = ETCD_UNUSED;
    if (!source->is_kvapp || !source_is_followed_by(source, 0)) {
        return true;
    }
    if (!shard_demand(&source->shards[0], WORDS("INFO", "etcd"), &info)) {
        return false;
    }
    if (!find_use(&source->migration->target, info.text, &use)) {
        return migrate_fail_at_target(source->migration);
    }
    source->moves_etcd = use != ETCD_OCCUPIED;
    if (use == ETCD_UNUSED || use == ETCD_OCCUPIED) {
        return true;
    }
    struct migration own;
    const bool is_done = open_for_etcd(source->migration, &own) && etcd_run(&own, step, NULL);
    migration_close(&own);
    return is_done;
}

bool site_find_losses(struct source *source, struct losses *losses)
{
    struct response info = {0};
    enum etcd_use use = ETCD_UNUSED;
    if (source->is_kvapp && !shard_demand(&source->shards[0], WORDS("INFO", "etcd"), &info)) {
        return false;
    }
    if (site_uses_etcd(info.text) && !find_use(&source->migration->target, info.text, &use)) {
        return migrate_fail_at_target(source->migration);
    }
    if (use == ETCD_OCCUPIED) {
        (void)losses_add(losses, LOSS_TYPE, slice_of_string("etcd"),
                         "the source's etcd keys are not copied, because the cluster has other "
                         "etcd data. To copy them, first delete the cluster's etcd keys, users and "
                         "roles");
    }
    return true;
}

bool site_check(struct source *source)
{
    return run(source, etcd_check);
}

static bool verify(struct etcd_follower *follower)
{
    return etcd_follower_await(follower) && etcd_verify(follower);
}

bool site_verify(struct source *source)
{
    return source->link_count == 0 || run(source, verify);
}

bool site_await(struct source *source)
{
    return run(source, etcd_follower_await);
}

static bool report_users(struct etcd_follower *follower)
{
    etcd_follower_report_users(follower, true);
    return true;
}

void site_report_etcd_users(struct source *source)
{
    struct migration own;
    if (open_for_etcd(source->migration, &own)) {
        (void)etcd_run(&own, report_users, NULL);
    }
    migration_close(&own);
}

/* The running follower keeps its link, so it continues if the cut-over fails. */
static bool drain(struct etcd_follower *follower)
{
    struct buf leases = {0};
    const bool is_read = etcd_follower_await(follower) &&
                         etcd_source_put_leases(&follower->source, &leases) &&
                         etcd_follower_queue_users(follower);
    etcd_follower_queue(follower, "LEASES", buf_slice(&leases));
    buf_done(&leases);
    return is_read && etcd_follower_commit(follower);
}

bool site_drain(struct source *source)
{
    return !source->is_kvapp ||
           (record_revision(source) && (!source->moves_etcd || run(source, drain)));
}
