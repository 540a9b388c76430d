/*
 * Decides whether etcd still has every write that the cluster has copied. A restored or emptied
 * etcd may keep its cluster id, and soon passes the old revision.
 *
 * Each revision needs an entry of etcd's Raft log, so the log's index minus the revision never
 * decreases, unless a restore starts a new log. The link has a record of that difference. If it has
 * decreased, or if the keys may differ for another reason, all keys are compared.
 *
 * The functions return false after a setback.
 */
#include "tools/migrate/from_etcd/follower.h"

#include "base/number.h"
#include "base/protobuf.h"
#include "etcd/state/import.h"

#include <inttypes.h>

#define RECORD_LOG_LEAD "log-lead" /* the Raft index minus the revision */

/* ---- the Raft log ---- */

/* The index is read first, so concurrent writes can only make the record too low. */
bool etcd_history_remember(struct etcd_follower *follower)
{
    struct response reply;
    char lead[INTEGER_TEXT_SIZE_MAX + 1];
    int64_t index = 0;
    if (!etcd_source_read_raft_index(&follower->source, &index) ||
        !etcd_source_probe(&follower->source, 0) || !applier_drain(&follower->base.applier)) {
        return false;
    }
    (void)snprintf(lead, sizeof lead, "%" PRId64, index - follower->source.revision);
    return target_call(&follower->migration->target,
                       WORDS("KV.FOLLOW", "RECORD", ETCD_LINK, RECORD_LOG_LEAD, lead), &reply) ||
           etcd_follower_lose_target(follower);
}

static bool find_new_log(struct etcd_follower *follower, bool *ret_has_new_log)
{
    char text[LINK_TEXT_SIZE];
    int64_t index = 0;
    int64_t lead = 0;
    if (!applier_drain(&follower->base.applier) || !etcd_source_probe(&follower->source, 0) ||
        !etcd_source_read_raft_index(&follower->source, &index)) {
        return false;
    }
    if (!target_read_record(&follower->migration->target, ETCD_LINK, RECORD_LOG_LEAD, text)) {
        return etcd_follower_lose_target(follower);
    }
    *ret_has_new_log =
        number_parse(slice_of_string(text), &lead) && index - follower->source.revision < lead;
    return true;
}

/* ---- the keys ---- */

struct comparison {
    uint64_t unchanged;
    uint64_t missing;      /* in etcd, which may have deleted them later */
    uint64_t contradicted; /* etcd has a write of the copied revisions that the copy lacks. */
};

/* `order` compares etcd's key with the cluster's. An interrupted copy lacks its last keys. */
static void count_key(const struct etcd_follower *follower, int order, struct slice key_value,
                      const struct copy_scan *copy, struct comparison *comparison)
{
    const uint64_t revision = (uint64_t)follower->revision;
    const bool is_covered =
        copy->key.size > 0 ||
        !link_position_is_partial(FOLLOWED_ETCD, follower->base.applier.committed);
    if (order > 0) {
        comparison->missing++;
    } else if (order < 0) {
        comparison->contradicted +=
            is_covered && protobuf_number(key_value, KV_CREATE_REVISION) <= revision;
    } else if (copy->digest != etcd_import_digest(key_value)) {
        comparison->contradicted += protobuf_number(key_value, KV_MOD_REVISION) <= revision;
    } else {
        comparison->unchanged++;
    }
}

/* Compares the cluster's keys with etcd's at this revision. */
static bool compare(struct etcd_follower *follower, int64_t revision, struct comparison *comparison)
{
    struct applier *applier = &follower->base.applier;
    struct etcd_scan original = {.revision = revision};
    struct copy_scan copy = {0};
    struct slice key_value;
    bool is_read = etcd_source_scan(&follower->source, &original, &key_value) &&
                   copy_scan_next(&copy, follower);
    while (is_read && (key_value.size > 0 || copy.key.size > 0)) {
        const int order = copy_scan_order(&copy, key_value);
        count_key(follower, order, key_value, &copy, comparison);
        is_read = applier_poll(applier) && applier_drain(applier) &&
                  (order > 0 || etcd_source_scan(&follower->source, &original, &key_value)) &&
                  (order < 0 || copy_scan_next(&copy, follower));
    }
    etcd_scan_done(&original);
    copy_scan_done(&copy);
    return is_read;
}

/* ---- the decisions ---- */

static bool refuse(struct etcd_follower *follower, const struct comparison *comparison)
{
    return follow_refuse_rewind(&follower->base,
                                "it was replaced or restored, and %" PRIu64
                                " keys do not match the cluster's copy of revision %" PRId64,
                                comparison->missing + comparison->contradicted, follower->revision);
}

bool etcd_history_check_resume(struct etcd_follower *follower)
{
    struct target_keyspace keyspace = {0};
    struct comparison comparison = {0};
    uint64_t count = 0;
    bool has_new_log = false;
    if (!find_new_log(follower, &has_new_log) ||
        !etcd_source_count(&follower->source, follower->revision, &count) ||
        !etcd_follower_read_keyspace(follower, &keyspace)) {
        return false;
    }
    /* The revisions differ if another kvapp migrate has taken over. */
    if ((keyspace.keys == count && !has_new_log) || keyspace.revision != follower->revision) {
        return true;
    }
    return compare(follower, follower->revision, &comparison) &&
           (comparison.missing + comparison.contradicted == 0 || refuse(follower, &comparison));
}

bool etcd_history_check_copy(struct etcd_follower *follower)
{
    struct comparison comparison = {0};
    bool has_new_log = false;
    if (!find_new_log(follower, &has_new_log) ||
        !compare(follower, follower->source.revision, &comparison)) {
        return false;
    }
    const bool may_be_lost = comparison.missing > 0 && (has_new_log || comparison.unchanged == 0);
    return (comparison.contradicted == 0 && !may_be_lost) || refuse(follower, &comparison);
}
