/*
 * Creates the files of a new data directory, first IDENTITY and then VOTE:
 *
 *     open NAME.tmp ─► write and sync ─► rename to NAME ─► sync the directory
 *
 * After a crash at any step, the next start resumes the creation.
 */
#include "log/recovery.h"

#include "log/storage_internal.h"

static const char *made_name(const struct storage_recovery *recovery)
{
    return recovery->dir.has_identity ? "VOTE" : "IDENTITY";
}

static const char *made_temporary_name(const struct storage_recovery *recovery)
{
    return recovery->dir.has_identity ? "VOTE.tmp" : "IDENTITY.tmp";
}

static void make_synced(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    if (!recovery->dir.has_identity) {
        recovery_close_file(recovery);
        recovery->dir.has_identity = true;
        recovery_create(recovery);
        return;
    }
    storage->vote.file = recovery->file;
    recovery->file = NULL;
    storage->vote.newest = recovery->dir.vote;
    storage->vote.wanted = recovery->dir.vote;
    storage->vote.content = recovery->dir.vote.sequence;
    storage->vote.slot = 1;
    recovery_finish_start(recovery);
}

static void make_renamed(struct storage_recovery *recovery)
{
    io_sync(
        recovery->storage->io,
        recovery_begin(recovery, make_synced, "syncing the parent directory", made_name(recovery)),
        recovery->storage->directory);
}

static void make_written(struct storage_recovery *recovery)
{
    const char *name = made_temporary_name(recovery);
    storage_rename_file(recovery->storage, recovery_begin(recovery, make_renamed, "renaming", name),
                        name, made_name(recovery));
}

static void make_opened(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    recovery->file = recovery->op.file;
    buf_clear(&recovery->bytes);
    if (!recovery->dir.has_identity) {
        storage->identity.incarnation = io_random(storage->io) | 1;
        storage->is_new = true;
        identity_encode(&storage->identity, buf_slice(&storage->initial_members), &recovery->bytes);
    } else {
        recovery->dir.vote = (struct vote){.first_segment = 1};
        uint8_t *at = buf_extend(&recovery->bytes, VOTE_FILE_SIZE);
        memset(at, 0, VOTE_FILE_SIZE);
        for (unsigned slot = 0; slot < 2; slot++) {
            recovery->dir.vote.sequence = slot + 1;
            vote_encode(&recovery->dir.vote, &storage->identity, at + slot * VOTE_SLOT_SPACING);
        }
    }
    recovery->part = (struct iovec){
        .iov_base = recovery->bytes.data,
        .iov_len = recovery->bytes.size,
    };
    io_write(storage->io,
             recovery_begin(recovery, make_written, "writing", made_temporary_name(recovery)),
             recovery->file, 0, &recovery->part, 1, IO_WRITE_DURABLE);
}

void recovery_create(struct storage_recovery *recovery)
{
    recovery_open_file(recovery, make_opened, made_temporary_name(recovery), IO_OPEN_CREATE);
}
