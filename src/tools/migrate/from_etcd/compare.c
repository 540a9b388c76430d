/* --check and --verify for etcd. They change nothing. The source must be connected. */
#include "tools/migrate/from_etcd/follower.h"

#include "base/escape.h"
#include "base/protobuf.h"
#include "etcd/state/import.h"

#include <inttypes.h>

enum {
    LISTED_MAX = 20,
    SHOWN_KEY_SIZE = 120,
    KEY_OVERHEAD = 30, /* bytes of memory beyond the key and its value */
    LEASE_OVERHEAD = 110,
};

/* Counts a finding, and prints the first ones. */
static void list_key(uint64_t *count, const char *finding, struct slice key)
{
    if ((*count)++ < LISTED_MAX) {
        struct buf shown = {0};
        escape_text(slice_of(key.data, key.size < SHOWN_KEY_SIZE ? key.size : SHOWN_KEY_SIZE),
                    &shown);
        migrate_say("%s: %.*s%s", finding, SHOWN(shown), key.size > SHOWN_KEY_SIZE ? "..." : "");
        buf_done(&shown);
    }
}

/* ---- --check ---- */

struct survey {
    uint64_t keys;
    uint64_t memory;
    uint64_t problems;
    size_t largest;
};

static bool survey_keys(struct etcd_source *source, struct survey *survey)
{
    struct etcd_scan scan = {.revision = source->revision};
    struct slice key_value;
    bool is_read;
    while ((is_read = etcd_source_scan(source, &scan, &key_value)) && key_value.size > 0) {
        const char *flaw = etcd_import_flaw(key_value, scan.revision);
        const struct slice key = protobuf_bytes(key_value, KV_KEY);
        if (flaw != NULL) {
            list_key(&survey->problems, flaw, key);
        }
        survey->keys++;
        survey->memory +=
            key_value.size + KEY_OVERHEAD +
            (protobuf_number(key_value, KV_LEASE) != 0 ? key.size + LEASE_OVERHEAD : 0);
        survey->largest = key_value.size > survey->largest ? key_value.size : survey->largest;
    }
    etcd_scan_done(&scan);
    return is_read;
}

static bool check_memory(struct etcd_follower *follower, struct survey *survey)
{
    struct response info;
    if (!target_demand(&follower->migration->target, WORDS("INFO", "memory", "migration"), &info)) {
        return etcd_follower_lose_target(follower);
    }
    const bool is_first_copy = follower->link.epoch == 0 && !follower->migration->replaces;
    const uint64_t room =
        response_info_number(info.text, "migration_free_memory") +
        (is_first_copy ? 0 : response_info_number(info.text, "used_memory_dataset"));
    if (survey->memory > room) {
        survey->problems++;
        migrate_say("The keys do not fit: the cluster has %" PRIu64
                    " MiB for them. Raise --maxmemory, or add memory.",
                    room >> 20);
    }
    return true;
}

bool etcd_check(struct etcd_follower *follower)
{
    struct survey survey = {0};
    struct buf users = {0};
    const bool is_read =
        survey_keys(&follower->source, &survey) && etcd_source_put_users(&follower->source, &users);
    if (is_read) {
        migrate_say("etcd has %" PRIu64 " keys at revision %" PRId64 ". They need about %" PRIu64
                    " MiB of memory, without history.",
                    survey.keys, follower->source.revision, (survey.memory >> 20) + 1);
    }
    const bool may_copy = is_read && etcd_follower_check_target(follower) &&
                          etcd_follower_check_users(follower, buf_slice(&users));
    buf_done(&users);
    if (!may_copy || !check_memory(follower, &survey)) {
        return false;
    }
    if (survey.largest > ETCD_REQUEST_SIZE_MAX) {
        migrate_say("The largest key and value have %zu bytes. Raise --etcd-max-request-bytes, or "
                    "clients cannot rewrite them.",
                    survey.largest);
    }
    if (survey.problems > 0) {
        return etcd_follower_fail(follower, SETBACK_FINAL, "problems found: %" PRIu64,
                                  survey.problems);
    }
    if (!etcd_follower_review_users(follower)) {
        return false;
    }
    migrate_say("No problems found.");
    return true;
}

/* ---- --verify ---- */

static bool compare_keys(struct etcd_follower *follower, struct etcd_scan *original,
                         struct copy_scan *copy, uint64_t *differences)
{
    struct slice key_value;
    bool is_read =
        etcd_source_scan(&follower->source, original, &key_value) && copy_scan_next(copy, follower);
    while (is_read && (key_value.size > 0 || copy->key.size > 0)) {
        const struct slice key = protobuf_bytes(key_value, KV_KEY);
        const int order = copy_scan_order(copy, key_value);
        if (order != 0) {
            list_key(differences, order < 0 ? "only in etcd" : "only in kvapp",
                     order < 0 ? key : copy->key);
        } else if (etcd_import_digest(key_value) != copy->digest) {
            list_key(differences, "differs", key);
        }
        is_read = (order > 0 || etcd_source_scan(&follower->source, original, &key_value)) &&
                  (order < 0 || copy_scan_next(copy, follower));
    }
    return is_read;
}

bool etcd_verify(struct etcd_follower *follower)
{
    struct target_keyspace keyspace = {0};
    if (!etcd_follower_read_keyspace(follower, &keyspace) ||
        !etcd_source_probe(&follower->source, 0)) {
        return false;
    }
    const int64_t revision = keyspace.revision;
    const int64_t newest = follower->source.revision;
    struct etcd_scan original = {.revision = revision < newest ? revision : newest};
    struct copy_scan copy = {.revision = original.revision};
    uint64_t differences = 0;
    if (revision == 1 && newest > 1) {
        return etcd_follower_fail(follower, SETBACK_FINAL, "the cluster has no copy of etcd yet");
    }
    const bool is_read = compare_keys(follower, &original, &copy, &differences);
    etcd_scan_done(&original);
    copy_scan_done(&copy);
    if (is_read && differences > 0) {
        return etcd_follower_fail(follower, SETBACK_FINAL,
                                  "keys that differ at revision %" PRId64 ": %" PRIu64,
                                  copy.revision, differences);
    }
    if (is_read) {
        migrate_say("All %" PRIu64 " keys are equal at revision %" PRId64 ", with their "
                    "revisions, versions and leases. etcd is at revision %" PRId64 ".",
                    original.count, copy.revision, newest);
    }
    return is_read && etcd_follower_review_users(follower);
}

/* ---- the cluster's keys ---- */

static bool read_page(struct copy_scan *scan, struct etcd_follower *follower)
{
    struct channel *channel = &follower->migration->target.channel;
    struct response reply;
    scan->has_begun = true;
    request_put_key(&channel->out, WORDS("KV.ETCDSCAN", decimal((uint64_t)scan->revision).text),
                    scan->cursor);
    if (!channel_read(channel, &reply)) {
        return etcd_follower_lose_target(follower);
    }
    if (reply.type != '*') {
        return etcd_follower_fail(
            follower, error_is_transient(&reply) ? SETBACK_TEMPORARY : SETBACK_FINAL,
            "the cluster cannot list its keys%s: %.*s",
            response_is_error(&reply, "ERR") ? ", perhaps because its copy is not complete yet"
                                             : "",
            SHOWN(reply.text));
    }
    buf_set(&scan->page, reply.text);
    scan->rest = reply;
    scan->rest.text = buf_slice(&scan->page);
    scan->cursor = response_next(&scan->rest).text;
    return true;
}

bool copy_scan_next(struct copy_scan *scan, struct etcd_follower *follower)
{
    while (scan->rest.text.size == 0 && (scan->cursor.size > 0 || !scan->has_begun)) {
        if (!read_page(scan, follower)) {
            return false;
        }
    }
    scan->key = response_next(&scan->rest).text;
    scan->digest = response_next(&scan->rest).number;
    return true;
}

int copy_scan_order(const struct copy_scan *scan, struct slice key_value)
{
    return key_value.size == 0   ? 1
           : scan->key.size == 0 ? -1
                                 : slice_compare(protobuf_bytes(key_value, KV_KEY), scan->key);
}

void copy_scan_done(struct copy_scan *scan)
{
    buf_done(&scan->page);
}
