/*
 * --verify compares values and expiries while writes continue. A key that seems to differ is read
 * again: at the source, at the cluster after it has caught up, and at the source once more. It only
 * counts as different if that happens in every round while the source's value stays the same.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/memory.h"
#include "tools/import_export/fingerprint.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/scan.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    ROUNDS = 5,
    KEY_KINDS = LOSS_BIT(LOSS_KEY) | LOSS_BIT(LOSS_DIGITS) | LOSS_BIT(LOSS_FIELD_TTL) |
                LOSS_BIT(LOSS_PRODUCER_IDS),
};

/* A key that has not been found equal yet. */
struct suspect {
    struct slice key;
    struct key_state states[3];
    bool has_changed;
};

enum reading { AT_SOURCE, AT_CLUSTER, AT_SOURCE_AGAIN };

struct verification {
    struct scan scan;
    struct source *source;
    struct shard *shard;
    struct target *target;
    struct loss_list losses; /* of its link */
    struct suspect *suspects;
    size_t suspect_count;
    uint64_t key_count;
    uint64_t different_count;
    uint64_t changing_count;
};

static bool select_database(struct verification *verification, struct channel *channel)
{
    struct response reply;
    return channel_demand(channel, WORDS("SELECT", verification->scan.database), &reply);
}

static bool read_states(struct verification *verification, enum reading reading)
{
    struct channel *channel =
        reading == AT_CLUSTER ? &verification->target->channel : &verification->shard->channel;
    const uint64_t now_ms = io_wall_ms(channel->io);
    bool is_read = select_database(verification, channel);
    for (size_t i = 0; i < verification->suspect_count; i++) {
        key_state_request(channel, verification->suspects[i].key);
    }
    for (size_t i = 0; is_read && i < verification->suspect_count; i++) {
        is_read = key_state_read(channel, now_ms, &verification->suspects[i].states[reading]);
    }
    return is_read || migrate_fail("%s", channel->error);
}

/* A key that a split has moved meanwhile is no difference, and source_verify fails for it. */
static void drop_equal(struct verification *verification)
{
    size_t kept = 0;
    for (size_t i = 0; i < verification->suspect_count; i++) {
        const struct key_state *states = verification->suspects[i].states;
        const bool is_equal = states[AT_SOURCE].kind != KEY_UNREADABLE &&
                              key_states_equal(&states[AT_SOURCE], &states[AT_CLUSTER]);
        if (!is_equal && states[AT_SOURCE].kind != KEY_OF_OTHER_SHARD &&
            states[AT_CLUSTER].kind != KEY_OF_OTHER_SHARD) {
            verification->suspects[kept++] = verification->suspects[i];
        }
    }
    verification->suspect_count = kept;
}

static bool compare_round(struct verification *verification, bool waits)
{
    if (!read_states(verification, AT_SOURCE) ||
        (waits && !shard_await_cluster(verification->source, verification->shard)) ||
        !read_states(verification, AT_CLUSTER)) {
        return false;
    }
    drop_equal(verification);
    if (verification->suspect_count > 0 && !read_states(verification, AT_SOURCE_AGAIN)) {
        return false;
    }
    for (size_t i = 0; i < verification->suspect_count; i++) {
        struct suspect *suspect = &verification->suspects[i];
        suspect->has_changed =
            suspect->has_changed ||
            !key_states_equal(&suspect->states[AT_SOURCE], &suspect->states[AT_SOURCE_AGAIN]);
    }
    return true;
}

static enum loss_kind classify(const struct key_state *source, const struct key_state *cluster,
                               const char **ret_reason)
{
    const struct hashing *theirs = &source->fingerprint;
    const struct hashing *ours = &cluster->fingerprint;
    if (source->kind == KEY_UNREADABLE || cluster->kind == KEY_UNREADABLE) {
        *ret_reason = "DUMP failed, or its result cannot be read";
    } else if (source->kind != cluster->kind) {
        *ret_reason = source->kind == KEY_ABSENT ? "only in the cluster" : "missing in the cluster";
    } else if (theirs->sum - theirs->field_ttls - theirs->producer_ids !=
               ours->sum - ours->field_ttls - ours->producer_ids) {
        *ret_reason = source->is_rounded ? ROUNDING_REASON : "the values differ";
        return source->is_rounded ? LOSS_DIGITS : LOSS_KEY;
    } else if (source->expires_ms != cluster->expires_ms && source->expires_ms != 0) {
        *ret_reason = "the expiries differ";
    } else if (theirs->field_ttls != ours->field_ttls) {
        *ret_reason = "the expiries of its fields differ";
        return LOSS_FIELD_TTL;
    } else {
        *ret_reason = "the ids of XADD IDMP, or the settings of XCFGSET, differ";
        return LOSS_PRODUCER_IDS;
    }
    return LOSS_KEY;
}

static bool compare_suspects(struct verification *verification)
{
    const bool is_followed = verification->shard->link.epoch != 0;
    for (int round = 0; round < ROUNDS && verification->suspect_count > 0; round++) {
        if (!compare_round(verification, round > 0 && is_followed)) {
            return false;
        }
    }
    for (size_t i = 0; i < verification->suspect_count; i++) {
        const struct suspect *suspect = &verification->suspects[i];
        const char *reason = NULL;
        const enum loss_kind kind =
            classify(&suspect->states[AT_SOURCE], &suspect->states[AT_CLUSTER], &reason);
        if (suspect->has_changed && kind != LOSS_DIGITS) {
            verification->changing_count++;
        } else {
            verification->different_count++;
            (void)losses_add(&verification->losses.found, kind, suspect->key, "in database %s: %s",
                             verification->scan.database, reason);
        }
    }
    return true;
}

/* Takes the keys that both the current primary and the current shard should have. */
static void suspect_all(struct verification *verification, struct response keys)
{
    const struct source *source = verification->source;
    const uint64_t database = strtoull(verification->scan.database, NULL, 10);
    free(verification->suspects);
    verification->suspects = memory_new((size_t)keys.number + 1, sizeof *verification->suspects);
    verification->suspect_count = 0;
    while (keys.text.size > 0) {
        const struct slice key = response_next(&keys).text;
        const bool is_at_source =
            verification->scan.channel == &verification->shard->channel ||
            layout_owner(&source->layout, database, key) == verification->shard - source->shards;
        if (is_at_source && layout_owner(&source->migration->layout, database, key) ==
                                verification->target->shard) {
            verification->suspects[verification->suspect_count++].key = key;
        }
    }
}

static bool compare_keys(struct verification *verification, struct response keys)
{
    struct migration *migration = verification->source->migration;
    bool is_compared = true;
    for (size_t i = 0; i < migration->layout.count && is_compared; i++) {
        verification->target = migration_target(migration, i);
        suspect_all(verification, keys);
        is_compared = compare_suspects(verification);
    }
    return is_compared;
}

static bool on_source_page(struct scan *scan, struct response keys)
{
    struct verification *verification = CONTAINER_OF(scan, struct verification, scan);
    verification->key_count += (uint64_t)keys.number;
    return compare_keys(verification, keys);
}

/* The source's keys were compared already, so only those that it lacks are suspect. */
static bool on_cluster_page(struct scan *scan, struct response keys)
{
    struct verification *verification = CONTAINER_OF(scan, struct verification, scan);
    struct channel *channel = &verification->shard->channel;
    struct response reply;
    size_t kept = 0;
    suspect_all(verification, keys);
    if (verification->suspect_count > 0 && !select_database(verification, channel)) {
        return shard_fail(verification->shard);
    }
    for (size_t i = 0; i < verification->suspect_count; i++) {
        request_put_key(&channel->out, WORDS("EXISTS"), verification->suspects[i].key);
    }
    for (size_t i = 0; i < verification->suspect_count; i++) {
        if (!channel_read(channel, &reply)) {
            return shard_fail(verification->shard);
        }
        if (reply.type == ':' && reply.number == 0) {
            verification->suspects[kept++] = verification->suspects[i];
        }
    }
    verification->suspect_count = kept;
    return compare_suspects(verification);
}

static bool verify_shard(struct verification *verification)
{
    struct shard *shard = verification->shard;
    struct response reply;
    if (!shard_call(shard, WORDS("PING"), &reply) ||
        ((shard->link.epoch != 0 || shard->awaits_link) &&
         !shard_await_all(verification->source, shard))) {
        return false;
    }
    verification->scan = (struct scan){.channel = &shard->channel,
                                       .on_page = on_source_page,
                                       .is_kvapp = verification->source->is_kvapp};
    struct migration *migration = verification->source->migration;
    bool is_scanned = scan_all(&verification->scan);
    for (size_t i = 0; i < migration->layout.count && is_scanned; i++) {
        verification->target = migration_target(migration, i);
        verification->scan = (struct scan){.channel = &verification->target->channel,
                                           .on_page = on_cluster_page,
                                           .is_kvapp = true};
        is_scanned = scan_all(&verification->scan);
    }
    return is_scanned;
}

/* Replaces the losses of each link's keys with those that `compare` finds. */
static bool visit_shards(struct verification *verification,
                         bool (*compare)(struct verification *verification))
{
    struct source *source = verification->source;
    bool is_complete = true;
    for (size_t i = 0; i < source->count && is_complete; i++) {
        struct shard *shard = &source->shards[i];
        struct target *target = &source->migration->target;
        verification->shard = shard;
        is_complete =
            (loss_list_open(&verification->losses, source->migration, target, shard->link.name) ||
             migrate_fail_at(target)) &&
            compare(verification);
        is_complete = source_close_losses(source, &verification->losses, KEY_KINDS, is_complete);
    }
    free(verification->suspects);
    return is_complete;
}

bool source_verify(struct source *source)
{
    struct verification verification = {.source = source};
    size_t loss_count = 0;
    if (!visit_shards(&verification, verify_shard) ||
        (source->is_kvapp && !source_check_slots(source)) ||
        !migration_check_unsplit(source->migration) || !source_compare_definitions(source) ||
        !source_compare_users(source, true) || !source_compare_settings(source)) {
        return false;
    }
    migrate_say("Compared %" PRIu64 " keys: %" PRIu64 " differ, %" PRIu64
                " changed too often to compare.",
                verification.key_count, verification.different_count, verification.changing_count);
    const bool is_etcd_equal = site_verify(source);
    return source_report_losses(source, &loss_count) && loss_count == 0 && is_etcd_equal;
}

/* ---- stored losses ---- */

/* A loss does not name its database. A shard, or a smaller source, refuses SELECT. */
static bool recheck_in_all_databases(struct verification *verification, struct response keys)
{
    verification->scan.channel = &verification->shard->channel;
    for (unsigned database = 0; database < DATABASES; database++) {
        struct response reply;
        (void)snprintf(verification->scan.database, sizeof verification->scan.database, "%u",
                       database);
        if (!shard_call(verification->shard, WORDS("SELECT", verification->scan.database),
                        &reply)) {
            return false;
        }
        if (reply.type == '-' && database > 0) {
            break;
        }
        if (!compare_keys(verification, keys)) {
            return false;
        }
    }
    return true;
}

/* Keeps the accepted losses, and those that name no single key. */
static bool recheck_shard(struct verification *verification)
{
    struct loss_list *list = &verification->losses;
    struct buf names = {0};
    struct buf key = {0};
    int64_t count = 0;
    for (size_t i = 0; i < list->stored.count; i++) {
        const struct loss *loss = &list->stored.at[i];
        buf_clear(&key);
        if ((LOSS_BIT(loss->kind) & KEY_KINDS) == 0) {
            continue;
        }
        if (losses_accept(list->found.accepted, loss->name) || !loss_put_subject(loss, &key)) {
            (void)losses_merge(&list->found, loss);
        } else {
            request_add(&names, buf_slice(&key));
            count++;
        }
    }
    const struct response keys = {.type = '*', .number = count, .text = buf_slice(&names)};
    const bool is_complete = count == 0 || recheck_in_all_databases(verification, keys);
    buf_done(&names);
    buf_done(&key);
    return is_complete;
}

bool source_recheck_keys(struct source *source)
{
    return visit_shards(&(struct verification){.source = source}, recheck_shard);
}
