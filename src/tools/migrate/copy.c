/*
 * Replaces the cluster's keys with a new copy. If the source fails, the old copy may be the only
 * one left. So while the cluster has keys, the new copy is first staged in a temporary file:
 *
 *     source ─► transactions ─► file ─► complete, and has enough keys? ─► delete the keys ─► apply
 *
 * A source with a new history and fewer than half of the keys has probably restarted empty, so an
 * operator must confirm that copy. The replication id alone would be too strict, because ordinary
 * restarts also change it. Applications keep writing to an emptied source and to its other shards,
 * so new keys make up for missing ones only if each restarted shard still has mostly old keys.
 */
#include "tools/migrate/follow.h"

#include "program/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum { POLL_MS = 5 };

/* Waits until the other links of the group have come this far. */
static bool await_group(struct link_follower *follower)
{
    struct link_group *group = follower->group;
    if (group == NULL) {
        return true;
    }
    const size_t goal = ++follower->barrier_count * group->count;
    atomic_fetch_add(&group->arrivals, 1);
    while (applier_poll(&follower->applier) && atomic_load(&group->arrivals) < goal) {
        (void)channel_sleep(follower->applier.target->channel.io, POLL_MS);
    }
    return follower->applier.end == LINK_RUNS;
}

/* All links are marked as partial before any key is deleted, so that none resumes without its
 * keys. etcd's copy begins with a request that deletes them. */
static bool clear(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    if (!await_group(follower) || !applier_submit(applier, follower->nothing_copied) ||
        !applier_drain(applier) || !await_group(follower)) {
        return false;
    }
    if (applier->link->keyspace != FOLLOWED_ETCD && follow_is_first(follower)) {
        request_put(applier_add(applier), WORDS("FLUSHALL"));
        request_put(applier_add(applier), WORDS("FUNCTION", "FLUSH"));
    }
    return applier_submit(applier, follower->nothing_copied) && applier_drain(applier) &&
           await_group(follower);
}

/* ---- the staged copy ---- */

/* Precedes the commands of each transaction in the file. */
struct staged_head {
    size_t count;
    size_t size;
    char position[LINK_TEXT_SIZE];
};

static bool fail_file(struct link_follower *follower, int number)
{
    char text[512];
    spool_explain(&follower->staged, number, text, sizeof text);
    return applier_fail(&follower->applier, "%s", text);
}

static bool stage(struct applier *applier, const char *position)
{
    struct link_follower *follower = CONTAINER_OF(applier, struct link_follower, applier);
    struct staged_head head = {.count = applier->count, .size = applier->commands.size};
    (void)snprintf(head.position, sizeof head.position, "%s", position);
    return (destination_write(follower->staged.file, slice_of(&head, sizeof head)) &&
            destination_write(follower->staged.file, buf_slice(&applier->commands))) ||
           fail_file(follower, errno);
}

static bool read_staged(struct link_follower *follower, off_t *offset, void *out, size_t size)
{
    for (size_t done = 0; done < size;) {
        const ssize_t got = pread(follower->staged.file, (char *)out + done, size - done, *offset);
        if (got <= 0) {
            return fail_file(follower, got < 0 ? errno : EIO);
        }
        done += (size_t)got;
        *offset += got;
    }
    return true;
}

static bool apply_staged(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    const off_t end = lseek(follower->staged.file, 0, SEEK_CUR);
    struct staged_head head = {0};
    for (off_t offset = 0; offset < end;) {
        if (!read_staged(follower, &offset, &head, sizeof head) ||
            !read_staged(follower, &offset, buf_extend(&applier->commands, head.size), head.size)) {
            return false;
        }
        applier->count = head.count;
        if (!applier_submit(applier, head.position)) {
            return false;
        }
    }
    return true;
}

bool follow_counts_new_keys(const struct link_follower *follower)
{
    return follower->applier.divert != NULL &&
           (follower->group != NULL || !follower->has_same_history);
}

bool follow_count_key(struct link_follower *follower, uint64_t database, struct slice name)
{
    follower->key_count++;
    return !follow_counts_new_keys(follower) ||
           new_keys_add(&follower->new_keys, &follower->applier, database, name);
}

/* Refuses a copy from a restarted or replaced source if it lacks too many of the old keys. */
static bool has_enough_keys(struct link_follower *follower, uint64_t old_count)
{
    struct link_group alone = {.count = 1};
    struct link_group *group = follower->group != NULL ? follower->group : &alone;
    if (!new_keys_flush(&follower->new_keys, &follower->applier)) {
        return false;
    }
    atomic_fetch_add(&group->key_count, follower->key_count);
    atomic_fetch_add(&group->new_key_count, follower->new_keys.count);
    if (!follower->has_same_history) {
        atomic_store(&group->has_new_history, true);
        if (2 * follower->new_keys.count >= follower->key_count) {
            atomic_store(&group->may_be_refilled, true);
        }
        if (follower->new_keys.count == follower->key_count) {
            atomic_store(&group->may_be_emptied, true);
        }
    }
    if (!await_group(follower)) {
        return false;
    }
    const uint64_t count =
        atomic_load(&group->key_count) -
        (atomic_load(&group->may_be_refilled) ? atomic_load(&group->new_key_count) : 0);
    /* An emptied shard may have had far fewer keys than the average one. */
    const uint64_t missing_max =
        atomic_load(&group->may_be_emptied) ? 0 : old_count / (2 * group->count);
    if (!atomic_load(&group->has_new_history) || count + missing_max >= old_count) {
        return true;
    }
    if (!follow_is_first(follower)) {
        return await_group(follower); /* The first link reports it, and stops all. */
    }
    return applier_fail(
        &follower->applier,
        "the source may have lost its data: it has at most %" PRIu64 " of the cluster's %" PRIu64
        " keys. To keep them and let the cluster accept writes, send it KV.FOLLOW STOP. "
        "To delete them and copy the source, start again with --replace.",
        count, old_count);
}

static bool copy_staged(struct link_follower *follower, uint64_t old_count, char *ret_position)
{
    struct applier *applier = &follower->applier;
    char error[512];
    if (!spool_open(&follower->staged, error, sizeof error)) {
        return applier_fail(applier, "%s", error);
    }
    applier->divert = stage;
    const bool is_staged = follower->steps->copy(follower, ret_position);
    applier->divert = NULL;
    const bool is_applied = is_staged && has_enough_keys(follower, old_count) && clear(follower) &&
                            apply_staged(follower);
    spool_close(&follower->staged);
    new_keys_done(&follower->new_keys);
    return is_applied;
}

/* ---- the transition ---- */

static bool count_old_keys(struct link_follower *follower, uint64_t *ret_count)
{
    struct applier *applier = &follower->applier;
    while (
        applier_drain(applier) &&
        !target_count_keys(applier->target, applier->link->keyspace == FOLLOWED_ETCD, ret_count)) {
        if (applier->target->channel.is_refused) {
            return applier_fail(applier, "the cluster: %s", applier->target->channel.error);
        }
        (void)applier_poll(applier); /* Blocks until the cluster is back. */
    }
    return applier->end == LINK_RUNS;
}

bool follow_copy(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    char position[LINK_TEXT_SIZE];
    uint64_t old_count = 0;
    applier->phase = LINK_PHASE_COPYING;
    follower->key_count = 0;
    if (!follower->may_replace && !count_old_keys(follower, &old_count)) {
        return false;
    }
    const bool is_copied = old_count > 0
                               ? copy_staged(follower, old_count, position)
                               : clear(follower) && follower->steps->copy(follower, position);
    /* The position may equal one from before this copy, so nothing else must be in flight. */
    if (!is_copied || !applier_drain(applier) || !applier_submit(applier, position) ||
        !applier_drain(applier)) {
        return false;
    }
    follower->may_replace = false;
    migrate_say("%s: copied %" PRIu64 " keys", follower->name, follower->key_count);
    return true;
}
