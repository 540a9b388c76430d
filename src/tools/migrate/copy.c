/*
 * Replaces the cluster's keys with a new copy. If the source fails, the old copy may be the only
 * one left. So unless the keys may be replaced anyway, the new copy is first staged in a temporary
 * file:
 *
 *     check the source's history ─► copy into the file ─► delete the keys ─► load the file
 *
 * The last two steps do not need the source, and a signal takes effect only after them.
 */
#include "tools/migrate/follow.h"

#include "config/program/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum { POLL_MS = 5 };

/* Waits until the other links of the group have come this far. Either all links pass, or none. */
static bool await_group(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    struct link_group *group = follower->group;
    if (group == NULL) {
        return true;
    }
    const size_t goal = ++follower->barrier_count * group->count;
    for (size_t arrivals = atomic_fetch_add(&group->arrivals, 1) + 1; arrivals < goal;
         arrivals = atomic_load(&group->arrivals)) {
        if (!applier_poll(applier) || !applier_sleep(applier, POLL_MS)) {
            return false;
        }
        if (atomic_load(&group->has_ended) && atomic_load(&group->arrivals) < goal) {
            return applier_end(applier, LINK_INTERRUPTED);
        }
    }
    return true;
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
    bool is_explained = false;
    for (off_t offset = 0; offset < end;) {
        if (!is_explained && applier_is_stopping(applier)) {
            migrate_say("%s: loading the rest of the new copy before stopping", follower->name);
            is_explained = true;
        }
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

static bool copy_staged(struct link_follower *follower, char ret_position[LINK_TEXT_SIZE])
{
    struct applier *applier = &follower->applier;
    char error[512];
    if (!spool_open(&follower->staged, error, sizeof error)) {
        return applier_fail(applier, "%s", error);
    }
    applier->divert = stage;
    const bool is_staged = follower->steps->copy(follower, ret_position);
    applier->divert = NULL;
    applier_set_must_finish(applier, true);
    const bool is_applied = is_staged && clear(follower) && apply_staged(follower);
    spool_close(&follower->staged);
    return is_applied;
}

/* ---- the transition ---- */

bool follow_refuse_rewind(struct link_follower *follower, const char *format, ...)
{
    struct applier *applier = &follower->applier;
    char evidence[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(evidence, sizeof evidence, format, arguments);
    va_end(arguments);
    const bool is_partial = link_position_is_partial(applier->link->keyspace, applier->committed);
    return applier_fail(applier,
                        "%s may have lost its data, or gone back in time: %s. Nothing was deleted. "
                        "To keep the cluster's keys and let it accept writes, send it KV.FOLLOW "
                        "%s. To delete them and copy the source, start again with --replace.",
                        follower->name, evidence, is_partial ? "ABANDON" : "STOP");
}

static bool replace_keys(struct link_follower *follower, char ret_position[LINK_TEXT_SIZE])
{
    struct applier *applier = &follower->applier;
    if (!applier_drain(applier) ||
        (!follower->may_replace && !follower->steps->check_history(follower))) {
        return false;
    }
    return follower->may_replace || strcmp(applier->committed, follower->nothing_copied) == 0
               ? clear(follower) && follower->steps->copy(follower, ret_position)
               : copy_staged(follower, ret_position);
}

bool follow_copy(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    char position[LINK_TEXT_SIZE];
    applier->phase = LINK_PHASE_COPYING;
    follower->key_count = 0;
    /* The position may equal one from before this copy, so nothing else must be in flight. */
    const bool is_copied = replace_keys(follower, position) && applier_drain(applier) &&
                           applier_submit(applier, position) && applier_drain(applier);
    applier_set_must_finish(applier, false);
    if (is_copied) {
        follower->may_replace = false;
        migrate_say("%s: copied %" PRIu64 " keys", follower->name, follower->key_count);
    }
    return is_copied;
}
