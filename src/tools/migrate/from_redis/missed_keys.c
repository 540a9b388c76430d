/*
 * With --scan, the follower learns of most keys from their events, but many modules send none. So
 * the cut-over looks for keys that only one side has. Both functions name those keys and fail.
 *
 * Keys with a TTL are not compared: they may expire at any moment, and EXPIRE has an event. A
 * fenced source still deletes other keys, by eviction or when the last field of a hash expires. So
 * a difference counts only if it remains after the cluster has caught up once more.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
#include "tools/migrate/from_redis/scan.h"

#include <inttypes.h>
#include <stdlib.h>

enum { REPORTED_MAX = 20, COUNT_ATTEMPTS = 5 };

struct search {
    struct scan scan;
    struct source *source;
    struct channel *other; /* the side that should have the same keys; NULL: not compared */
    unsigned shard;        /* of the cluster, whose keys are compared */
    const char *absence;   /* the finding if it lacks one */
    struct missing_types missing;
    uint64_t unsupported_count;
    uint64_t absent_count;
};

static void report(struct search *search, struct slice key, const char *finding, uint64_t *count)
{
    if (search->unsupported_count + search->absent_count < REPORTED_MAX) {
        scan_report(&search->scan, key, finding);
    }
    ++*count;
}

static bool read_reply(struct channel *channel, struct response *ret_reply)
{
    return channel_read(channel, ret_reply) || migrate_fail("%s", channel->error);
}

/* Returns whether the reply to TYPE names a type that kvapp lacks. */
static bool report_type(struct search *search, struct slice key, struct response type)
{
    char finding[128];
    if (type.type == '-' || value_type_named(type.text) < VALUE_TYPES ||
        slice_is_word(type.text, "none")) {
        return false;
    }
    (void)snprintf(finding, sizeof finding, "kvapp does not support the type %s",
                   missing_types_add(&search->missing, type.text));
    report(search, key, finding, &search->unsupported_count);
    return true;
}

/* Appends a key that the other side lacks to `suspects`, or reports it if that is NULL. */
static bool check_key(struct search *search, struct slice key, struct buf *suspects)
{
    struct response reply = {0};
    struct response exists = {0};
    if (!read_reply(search->scan.channel, &reply)) {
        return false;
    }
    const bool is_reported = report_type(search, key, reply);
    if (search->other == NULL) {
        return true;
    }
    if (!read_reply(search->scan.channel, &reply) || !read_reply(search->other, &exists)) {
        return false;
    }
    if (reply.type == '-' || exists.type == '-') {
        return migrate_fail("the keys of both sides cannot be compared: %.*s",
                            SHOWN((reply.type == '-' ? reply : exists).text));
    }
    if (is_reported || reply.number != -1 || exists.number != 0) {
        return true;
    }
    if (suspects != NULL) {
        request_add(suspects, key);
    } else {
        report(search, key, search->absence, &search->absent_count);
    }
    return true;
}

static bool check_keys(struct search *search, struct response keys, struct buf *suspects)
{
    struct scan *scan = &search->scan;
    struct channel *other = search->other;
    struct response reply;
    if (other != NULL && !channel_demand(other, WORDS("SELECT", scan->database), &reply)) {
        return migrate_fail("%s", other->error);
    }
    for (struct response rest = keys; rest.text.size > 0;) {
        const struct slice key = response_next(&rest).text;
        request_put_key(&scan->channel->out, WORDS("TYPE"), key);
        if (other != NULL) {
            request_put_key(&scan->channel->out, WORDS("PTTL"), key);
            request_put_key(&other->out, WORDS("EXISTS"), key);
        }
    }
    bool is_read = true;
    while (is_read && keys.text.size > 0) {
        is_read = check_key(search, response_next(&keys).text, suspects);
    }
    if (!is_read) { /* Later requests must not get the unread replies. */
        channel_close(scan->channel);
    }
    if (!is_read && other != NULL) {
        channel_close(other);
    }
    return is_read;
}

static bool on_page(struct scan *scan, struct response keys)
{
    struct search *search = CONTAINER_OF(scan, struct search, scan);
    struct buf suspects = {0};
    struct buf own = {0};
    while (keys.text.size > 0) {
        const struct slice key = response_next(&keys).text;
        if (search->other == NULL ||
            layout_owner(&search->source->migration->layout, strtoull(scan->database, NULL, 10),
                         key) == search->shard) {
            request_add(&own, key);
        }
    }
    keys.text = buf_slice(&own);
    bool is_checked = own.size == 0 || check_keys(search, keys, &suspects);
    if (is_checked && suspects.size > 0) {
        keys.text = buf_slice(&suspects);
        is_checked = shard_await_cluster(search->source, search->source->shards) &&
                     check_keys(search, keys, NULL);
    }
    buf_done(&suspects);
    buf_done(&own);
    return is_checked;
}

static bool scan_side(struct search *search, struct channel *channel, bool is_kvapp)
{
    search->scan = (struct scan){.channel = channel, .on_page = on_page, .is_kvapp = is_kvapp};
    return scan_all(&search->scan);
}

static bool conclude(const struct search *search)
{
    scan_report_types(&search->missing);
    if (search->unsupported_count > 0) {
        return migrate_fail("the cut-over would drop %" PRIu64 " key%s that kvapp cannot store. "
                            "Stop using these types, and delete their keys at the source",
                            search->unsupported_count, search->unsupported_count == 1 ? "" : "s");
    }
    return search->absent_count == 0 ||
           migrate_fail("%" PRIu64 " key%s created or deleted without a keyspace event. Restart "
                        "`kvapp migrate --scan`, which then copies all keys again",
                        search->absent_count, search->absent_count == 1 ? " was" : "s were");
}

bool missed_keys_check_types(struct source *source)
{
    struct search search = {.source = source};
    migrate_say("Looking for keys that sent no event. The source still accepts writes.");
    return scan_side(&search, &source->shards[0].channel, false) && conclude(&search);
}

/* Counts the keys without a TTL, except for a change stream. A line of INFO keyspace is
 * "db0:keys=7,expires=2,avg_ttl=0". */
static bool count_keys(struct channel *channel, bool is_kvapp, uint64_t *ret_count)
{
    struct buf change_stream = {0};
    struct response info = {0};
    const bool is_read = (!is_kvapp || channel_find_change_stream(channel, &change_stream)) &&
                         channel_demand(channel, WORDS("INFO", "keyspace"), &info);
    uint64_t count = 0;
    while (is_read && info.text.size > 0) {
        struct slice line = text_split(&info.text, '\n');
        const uint64_t all = first_number_in_info(text_split(&line, ','));
        count += minus(all, first_number_in_info(line));
    }
    *ret_count = minus(count, change_stream.size > 0);
    buf_done(&change_stream);
    return is_read || migrate_fail("%s", channel->error);
}

/* The drain has read the link from this server of the cluster, so its INFO is up to date. */
bool missed_keys_check_rest(struct source *source)
{
    struct channel *theirs = &source->shards[0].channel;
    struct migration *migration = source->migration;
    for (unsigned attempt = 0; attempt < COUNT_ATTEMPTS; attempt++) {
        uint64_t at_source = 0;
        uint64_t in_cluster = 0;
        if (!count_keys(theirs, source->is_kvapp, &at_source) ||
            (attempt > 0 && !shard_await_cluster(source, source->shards))) {
            return false;
        }
        for (size_t i = 0; i < migration->layout.count; i++) {
            uint64_t count = 0;
            if (!count_keys(&migration_target(migration, i)->channel, true, &count)) {
                return false;
            }
            in_cluster += count;
        }
        if (at_source == in_cluster) {
            return true;
        }
    }
    struct search search = {.source = source};
    for (; search.shard < migration->layout.count; search.shard++) {
        struct channel *ours = &migration_target(migration, search.shard)->channel;
        search.other = ours;
        search.absence = "missing in the cluster";
        if (!scan_side(&search, theirs, source->is_kvapp)) {
            return false;
        }
        search.other = theirs;
        search.absence = "only in the cluster";
        if (!scan_side(&search, ours, true)) {
            return false;
        }
    }
    return conclude(&search);
}
