/*
 * Copies the dirty keys (dirty_keys.h) over a second connection to the source:
 *
 *     INFO replication │ { SELECT │ DUMP │ PEXPIRETIME } │ INFO replication
 *
 * This is not a MULTI, which a source refuses when its memory is full. The copies follow the
 * stream's commands in the applier's transaction. If they need several transactions, only the last
 * one advances the offset.
 */
#include "tools/migrate/from_redis/follower.h"

#include "base/amounts.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/mirror.h"

enum {
    GROUP_KEYS = 256,
    PART_SIZE = 2 * 1024 * 1024,
    PART_SELECTS = 32,
    LARGE_SIZE = 64 * 1024,
};

/* The keys at the front of the dirty list, as the source had them. */
struct group {
    struct copy_time time;
    struct buf dumps;
    size_t count;
    struct copy {
        size_t size; /* in `dumps`; 0: the key does not exist */
        int64_t expires_ms;
    } copies[GROUP_KEYS];
};

/* ---- reading ---- */

static bool has_expire_time(const struct follower *follower)
{
    return follower->source->major_version >= 7;
}

/* Returns the number of keys. */
static size_t request_keys(struct follower *follower)
{
    const struct list *dirty = &follower->keys.dirty;
    struct buf *out = &follower->dumps.out;
    size_t count = 0;
    request_put(out, WORDS("INFO", "replication"));
    for (struct list *at = dirty->next; at != dirty && count < GROUP_KEYS; at = at->next, count++) {
        const struct dirty_key *key = DIRTY_KEY_OF(at);
        request_put(out, WORDS("SELECT", decimal(key->database).text));
        request_put_key(out, WORDS("DUMP"), key->name);
        request_put_key(out, WORDS(has_expire_time(follower) ? "PEXPIRETIME" : "PTTL"), key->name);
    }
    return count;
}

static bool read_success(struct follower *follower, struct response *ret_reply)
{
    if (!channel_read(&follower->dumps, ret_reply)) {
        return false;
    }
    if (ret_reply->type != '-') {
        return true;
    }
    if (follower->source->is_kvapp && response_is_error(ret_reply, "MOVED")) {
        return follower_demand_sync(follower, "a split has moved a key that must be read again");
    }
    if (!response_is_error(ret_reply, "NOPERM") && !response_is_error(ret_reply, "ERR") &&
        !response_is_error(ret_reply, "NOAUTH")) {
        return channel_fail(&follower->dumps, "%.*s", SHOWN(ret_reply->text));
    }
    return applier_fail(&follower->base.applier,
                        "the source: %.*s\nTo copy JSON documents, and the keys of commands that "
                        "span shards, its user needs INFO, SELECT, "
                        "DUMP, PEXPIRETIME and PTTL on all keys. Fix that, and run this command "
                        "again to resume.",
                        SHOWN(ret_reply->text));
}

static bool read_offset(struct follower *follower, uint64_t *ret_offset)
{
    struct response info;
    if (!read_success(follower, &info)) {
        return false;
    }
    const uint64_t offset = response_info_number(info.text, "master_repl_offset");
    if (!slice_is_word(info_field(info.text, "master_replid"), follower->position.id) ||
        offset < follower->position.offset) {
        return channel_fail(&follower->dumps, "its replication id has changed");
    }
    *ret_offset = offset;
    return true;
}

static bool read_copy(struct follower *follower, struct buf *dumps, struct copy *copy)
{
    struct response selected;
    struct response reply;
    if (!read_success(follower, &selected) || !read_success(follower, &reply)) {
        return false;
    }
    buf_append_slice(dumps, reply.text);
    copy->size = reply.text.size;
    if (!read_success(follower, &reply)) {
        return false;
    }
    const bool is_relative = !has_expire_time(follower) && reply.number >= 0;
    copy->expires_ms = reply.number + (is_relative ? (int64_t)io_wall_ms(follower->dumps.io) : 0);
    return true;
}

static bool read_group(struct follower *follower, struct group *group)
{
    buf_clear(&group->dumps);
    group->count = request_keys(follower);
    bool is_read = read_offset(follower, &group->time.earliest);
    for (size_t i = 0; i < group->count && is_read; i++) {
        is_read = read_copy(follower, &group->dumps, &group->copies[i]);
    }
    /* A kvapp server may answer INFO before it has executed the reads that precede it. */
    request_put(&follower->dumps.out, WORDS("INFO", "replication"));
    return is_read && read_offset(follower, &group->time.latest);
}

/* ---- applying ---- */

/* The old offset makes a restart copy the keys of this transaction again. */
static bool submit_part(struct follower *follower)
{
    char text[LINK_TEXT_SIZE];
    follower->submitted.ahead = follower->position.ahead;
    position_format(&follower->submitted, text);
    const size_t size = strlen(text);
    (void)snprintf(text + size, sizeof text - size, " %" PRIu64, ++follower->copy_count);
    return applier_submit(&follower->base.applier, text);
}

static bool add_group(struct follower *follower, const struct group *group)
{
    struct applier *applier = &follower->base.applier;
    struct reader dumps = reader_of(buf_slice(&group->dumps));
    follower->position.ahead = larger(follower->position.ahead, group->time.latest);
    for (const struct copy *copy = group->copies; copy < group->copies + group->count; copy++) {
        struct dirty_key *key = DIRTY_KEY_OF(follower->keys.dirty.next);
        if ((applier->commands.size >= PART_SIZE || applier->select_count >= PART_SELECTS) &&
            !submit_part(follower)) {
            return false;
        }
        const struct slice dump = reader_bytes(&dumps, copy->size);
        mirror_put_copy(applier_add_in(applier, key->database), key->name, dump, copy->expires_ms);
        dump_find_rounding(dump, key->database, key->name, &follower->writer.losses);
        follower->large_copied += copy->size >= LARGE_SIZE ? copy->size : 0;
        dirty_keys_note_copy(&follower->keys, key, group->time);
    }
    return true;
}

/* After a failover in a Redis Cluster, the stream may come from a replica. */
bool follower_reach_dumps(struct follower *follower)
{
    struct channel *dumps = &follower->dumps;
    struct response reply;
    return channel_is_up(dumps) ||
           (source_connect(dumps, follower->base.name, follower->source->is_kvapp) &&
            (!follower->source->is_cluster || channel_call(dumps, WORDS("READONLY"), &reply)));
}

bool follower_copy_dirty_keys(struct follower *follower)
{
    if (list_empty(&follower->keys.dirty)) {
        return true;
    }
    struct group group = {0};
    bool is_copied = follower_reach_dumps(follower);
    while (is_copied && !list_empty(&follower->keys.dirty)) {
        is_copied = read_group(follower, &group) && add_group(follower, &group);
    }
    buf_done(&group.dumps);
    if (!is_copied) {
        (void)channel_fail(&follower->feed.channel, "cannot read a key again: %s",
                           follower->dumps.error);
        channel_close(&follower->dumps);
    }
    return is_copied;
}

bool follower_shares_history(struct follower *follower)
{
    struct response info;
    const struct position *position = &follower->position;
    const uint64_t highest = larger(position->ahead, follower_highest_offset(follower));
    return highest <= position->offset || strcmp(position->id, follower->feed.received.id) == 0 ||
           (follower_reach_dumps(follower) &&
            channel_call(&follower->dumps, WORDS("INFO", "replication"), &info) &&
            slice_is_word(info_field(info.text, "master_replid2"), position->id) &&
            response_info_number(info.text, "second_repl_offset") > highest);
}
