#include "tools/migrate/follow.h"

#include "base/amounts.h"
#include "config/program/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

/* ---- the copy ---- */

/*
 * Replaces the cluster's keys with a new copy. If the source fails, the old copy may be the only
 * one left. So unless the keys may be replaced anyway, the new copy is first staged in a temporary
 * file:
 *
 *     check the source's history ─► copy into the file ─► delete the keys ─► load the file
 *
 * The last two steps do not need the source, and a signal takes effect only after them.
 */

/* All shards are marked as partial before any key is deleted, so that none resumes without its
 * keys. etcd's copy begins with a request that deletes them. */
static bool clear(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    applier->skipped = 0;
    if (!applier_submit(applier, follower->nothing_copied) || !applier_drain(applier)) {
        return false;
    }
    if (applier->link->keyspace != FOLLOWED_ETCD && applier->flushed != 0) {
        request_put(applier_add(applier), WORDS("FLUSHALL"));
    }
    if (applier->link->keyspace != FOLLOWED_ETCD && !follower->is_secondary) {
        request_put(applier_add(applier), WORDS("FUNCTION", "FLUSH"));
    }
    return applier_submit(applier, follower->nothing_copied) && applier_drain(applier) &&
           (follower->steps->sweep == NULL || follower->steps->sweep(follower));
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

/* The transition through "copying". */
static bool follow_copy(struct link_follower *follower)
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

/* ---- following ---- */

enum {
    PAUSE_MS_MIN = 20,
    PAUSE_MS_MAX = 1000,
    COPY_PAUSE_MS_MAX = 60 * 1000,
    STABLE_US = 10 * 1000 * 1000,
};

uint32_t retry_pause_ms(uint32_t last_ms, uint64_t followed_us, bool has_copied)
{
    const uint64_t doubled = followed_us >= STABLE_US ? 0 : 2 * (uint64_t)last_ms;
    return (uint32_t)least(larger(doubled, PAUSE_MS_MIN),
                           has_copied ? COPY_PAUSE_MS_MAX : PAUSE_MS_MAX);
}

bool follow_check_link(const struct source_link *link)
{
    if (strcmp(link->phase, LINK_PHASE_DIVERGED) == 0) {
        return migrate_fail("after the forced rollback, the cluster may have writes that the "
                            "source lacks; back them up, and start again with --replace");
    }
    return !link_is_broken(link) ||
           migrate_fail("a write from the source has failed%s%s, so the copy differs; fix the "
                        "cause, and start again with --replace",
                        link->error[0] == '\0' ? "" : ": ", link->error);
}

/* Also learns whether the link still exists, since a cut-over may close the source's connection. */
static bool enter_connecting(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    applier_discard(applier);
    applier->phase = LINK_PHASE_CONNECTING;
    if (!applier_drain(applier) || !applier_poll(applier)) {
        return false;
    }
    /* Reads and backups must fail from now on, even if --replace has cleared a partial position. */
    return (applier->committed[0] != '\0' || !follower->may_replace ||
            applier_submit(applier, follower->nothing_copied)) &&
           applier_drain(applier);
}

static bool accept_offer(struct link_follower *follower, enum source_offer offer)
{
    if (offer != OFFER_CHANGES && (offer != OFFER_COPY || !follow_copy(follower))) {
        return false;
    }
    follower->applier.phase = LINK_PHASE_FOLLOWING;
    return true;
}

bool follow_begin(struct link_follower *follower)
{
    return enter_connecting(follower) && accept_offer(follower, follower->steps->connect(follower));
}

static void sleep_for(struct applier *applier, uint32_t pause_ms)
{
    struct io *io = applier->target->channel.io;
    const uint64_t until_us = io_clock_us(io) + pause_ms * 1000ULL;
    while (applier_poll(applier) && io_clock_us(io) < until_us) {
        (void)channel_sleep(io, PAUSE_MS_MIN);
    }
}

enum link_end follow_run(struct link_follower *follower)
{
    struct applier *applier = &follower->applier;
    struct io *io = applier->target->channel.io;
    bool is_explained = false;
    for (uint32_t pause_ms = 0; enter_connecting(follower);) {
        const enum source_offer offer = follower->steps->connect(follower);
        uint64_t followed_us = 0;
        if (accept_offer(follower, offer)) {
            const uint64_t begin_us = io_clock_us(io);
            follower->steps->stream(follower);
            followed_us = io_clock_us(io) - begin_us;
            is_explained = false;
        }
        const char *problem = follower->steps->problem(follower);
        if (enter_connecting(follower) && problem != NULL && !is_explained) {
            migrate_say("Reconnecting to the source (%s)", problem);
            is_explained = true;
        }
        pause_ms = retry_pause_ms(pause_ms, followed_us, offer >= OFFER_COPY);
        sleep_for(applier, pause_ms);
    }
    return applier->end;
}
