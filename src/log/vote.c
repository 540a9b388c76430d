#include "log/vote.h"

#include "base/hash.h"
#include "kvapp/err.h"
#include "log/storage_internal.h"

#include <errno.h>

enum {
    AT_MAGIC = 8,
    AT_VERSION = 12,
    AT_SEQUENCE = 16,
    AT_TERM = 24,
    AT_VOTED = 32,
    AT_SYNCED = 40,
    AT_SEGMENT = 48,
    AT_CLUSTER = 56,
    AT_NODE = 64,
    AT_LOST_UNTIL = 72,
    AT_LOST_TERM = 80,
    AT_QUARANTINE = 88,
    AT_OUTDATED = 96,
    AT_MARK = 104,
    AT_INODE = 112,
    AT_BIRTH = 120,
};

STATIC_CHECK(VOTE_RECORD_SIZE == AT_OUTDATED + 8, "the mark of an older copy ends the record");
STATIC_CHECK((int)VOTE_MARKED_SIZE <= (int)SECTOR_SIZE, "a slot is written whole or not at all");

bool vote_expects_log(const struct vote *vote)
{
    return vote->synced_sequence != 0 || (vote->term != 0 && vote->lost_until == 0);
}

/* The time of birth is the better evidence: file systems reuse inode numbers, and some renumber
 * their files at each mount. */
bool vote_is_copied(const struct vote *vote, struct io_file_id file)
{
    if (vote->in_use.birth_ns != 0 && file.birth_ns != 0) {
        return vote->in_use.birth_ns != file.birth_ns;
    }
    return vote->in_use.inode != 0 && vote->in_use.inode != file.inode;
}

static uint64_t mark_checksum(const uint8_t at[SECTOR_SIZE])
{
    const struct slice mark = slice_of(at + AT_INODE, VOTE_MARKED_SIZE - AT_INODE);
    return slice_first_nonzero(mark) == mark.size ? 0 : hash_bytes(mark.data, mark.size);
}

void vote_lose_log(struct vote *vote, uint64_t last, uint64_t quarantine)
{
    CHECK(quarantine != 0);
    vote->lost_until = vote->lost_until > last ? vote->lost_until : last;
    if (vote->lost_until == 0) {
        vote->lost_until = 1; /* The log had no entries, but 0 means that no log is lost. */
    }
    vote->lost_term = vote->term;
    vote->quarantine = quarantine;
}

void vote_encode(const struct vote *vote, const struct identity *identity, uint8_t at[SECTOR_SIZE])
{
    CHECK(vote->sequence > 0);
    memset(at, 0, SECTOR_SIZE);
    put_u32(at + AT_MAGIC, VOTE_MAGIC);
    put_u32(at + AT_VERSION, LAYOUT_VERSION);
    put_u64(at + AT_SEQUENCE, vote->sequence);
    put_u64(at + AT_TERM, vote->term);
    put_u64(at + AT_VOTED, vote->voted_for);
    put_u64(at + AT_SYNCED, vote->synced_sequence);
    put_u64(at + AT_SEGMENT, vote->first_segment);
    put_u64(at + AT_CLUSTER, identity->cluster_id);
    put_u64(at + AT_NODE, identity->node_id);
    put_u64(at + AT_LOST_UNTIL, vote->lost_until);
    put_u64(at + AT_LOST_TERM, vote->lost_term);
    put_u64(at + AT_QUARANTINE, vote->quarantine);
    put_u64(at + AT_OUTDATED, vote->outdated ? 1 : 0);
    put_u64(at, hash_bytes(at + AT_MAGIC, VOTE_RECORD_SIZE - AT_MAGIC));
    put_u64(at + AT_INODE, vote->in_use.inode);
    put_u64(at + AT_BIRTH, vote->in_use.birth_ns);
    put_u64(at + AT_MARK, mark_checksum(at));
}

int vote_decode(const uint8_t at[SECTOR_SIZE], const struct identity *identity,
                struct vote *ret_vote)
{
    if (get_u32(at + AT_MAGIC) != VOTE_MAGIC ||
        hash_bytes(at + AT_MAGIC, VOTE_RECORD_SIZE - AT_MAGIC) != get_u64(at)) {
        return KV_ERR_DAMAGED;
    }
    if (get_u32(at + AT_VERSION) != LAYOUT_VERSION) {
        return KV_ERR_VERSION;
    }
    if (get_u64(at + AT_MARK) != mark_checksum(at)) {
        return KV_ERR_DAMAGED;
    }
    if (identity != NULL && (get_u64(at + AT_CLUSTER) != identity->cluster_id ||
                             get_u64(at + AT_NODE) != identity->node_id)) {
        return KV_ERR_MISMATCH;
    }
    *ret_vote = (struct vote){
        .sequence = get_u64(at + AT_SEQUENCE),
        .term = get_u64(at + AT_TERM),
        .voted_for = get_u64(at + AT_VOTED),
        .synced_sequence = get_u64(at + AT_SYNCED),
        .first_segment = get_u64(at + AT_SEGMENT),
        .lost_until = get_u64(at + AT_LOST_UNTIL),
        .lost_term = get_u64(at + AT_LOST_TERM),
        .quarantine = get_u64(at + AT_QUARANTINE),
        .outdated = get_u64(at + AT_OUTDATED) != 0,
        .in_use = {.inode = get_u64(at + AT_INODE), .birth_ns = get_u64(at + AT_BIRTH)},
    };
    return 0;
}

uint64_t vote_slot_offset(unsigned slot, uint64_t file_size)
{
    return slot * (uint64_t)(file_size > VOTE_FILE_SIZE ? VOTE_WIDE_SPACING : VOTE_SLOT_SPACING);
}

static bool same_content(const struct vote *a, const struct vote *b)
{
    return a->term == b->term && a->voted_for == b->voted_for &&
           a->first_segment == b->first_segment && a->lost_until == b->lost_until &&
           a->quarantine == b->quarantine && a->outdated == b->outdated &&
           a->in_use.inode == b->in_use.inode && a->in_use.birth_ns == b->in_use.birth_ns;
}

int vote_choose(struct slice file, const struct identity *identity, struct vote_copies *ret_copies)
{
    if (file.size < VOTE_FILE_SIZE || file.size > VOTE_FILE_SIZE_MAX) {
        return KV_ERR_DAMAGED;
    }
    struct vote_copies copies = {.file_size = file.size, .newest = -1};
    for (unsigned slot = 0; slot < 2; slot++) {
        uint64_t offset = vote_slot_offset(slot, file.size);
        /* A crash may have left a wide file without its second slot. */
        copies.errs[slot] = offset + SECTOR_SIZE > file.size
                                ? KV_ERR_DAMAGED
                                : vote_decode(file.data + offset, identity, &copies.at[slot]);
    }
    int err = copies.errs[0] != 0 && copies.errs[1] != 0 ? copies.errs[0] : 0;
    if (copies.errs[0] == KV_ERR_VERSION || copies.errs[1] == KV_ERR_VERSION) {
        err = KV_ERR_VERSION;
    }
    if (err == 0) {
        bool second = copies.errs[0] != 0 ||
                      (copies.errs[1] == 0 && copies.at[1].sequence > copies.at[0].sequence);
        copies.newest = second ? 1 : 0;
        copies.echoed = copies.errs[0] == 0 && copies.errs[1] == 0 &&
                        same_content(&copies.at[0], &copies.at[1]);
    }
    *ret_copies = copies;
    return err;
}

static void slot_write(struct vote_file *vote);

void vote_continue(struct vote_file *vote)
{
    if (vote->busy || vote->storage->error != 0 || vote->storage->awaits_leader) {
        return;
    }
    if (vote->widens && !vote->cannot_widen && (vote->slot == 0 || !vote->echo_wanted)) {
        vote->wide = true;
        vote->slot = 0;
        vote->echo_wanted = true;
    }
    bool wanted = vote->generation > vote->generation_done;
    if (!wanted && !vote->echo_wanted) {
        return;
    }
    vote->busy = true;
    vote->echoing = !wanted;
    vote->generation_sent = vote->generation;
    slot_write(vote);
}

/* Continues when the disk had no space to make the file wide. If the file's size has not changed,
 * nothing was lost, and the slots stay where they were. If it has become longer, the next start
 * would look for the second slot at an offset where it could not be written: this is a failure. */
static void on_size_read(struct io_file_op *op, int64_t result)
{
    struct vote_file *vote = CONTAINER_OF(op, struct vote_file, op);
    vote->busy = false;
    if (result == VOTE_FILE_SIZE) {
        vote->wide = false;
        vote->cannot_widen = true;
    } else {
        storage_fail(vote->storage, result < 0 ? result : -ENOSPC, "writing", "VOTE");
    }
    storage_continue(vote->storage);
    vote_continue(vote);
}

static void on_slot_written(struct io_file_op *op, int64_t result)
{
    struct vote_file *vote = CONTAINER_OF(op, struct vote_file, op);
    struct storage *storage = vote->storage;
    if (result < 0 && vote->widens && vote->wide && storage_io_error(result) == KV_ERR_FULL) {
        op->on_done = on_size_read;
        io_size(storage->io, op, vote->file);
        return;
    }
    vote->busy = false;
    if (result < 0) {
        storage_fail(storage, result, "writing", "VOTE");
        storage_continue(storage);
        return;
    }
    CHECK(vote_decode(vote->bytes, &storage->identity, &vote->newest) == 0);
    vote->slot ^= 1;
    vote->widens = vote->widens && !vote->wide;
    if (!vote->echoing) {
        vote->content = vote->newest.sequence;
        vote->generation_done = vote->generation_sent;
    }
    vote->echo_wanted = !vote->echoing;
    storage->stats.writes++;
    storage->stats.syncs++;
    storage->stats.bytes += SECTOR_SIZE;
    storage_continue(storage);
    vote_continue(vote);
}

void vote_widen(struct vote_file *vote)
{
    const struct storage *storage = vote->storage;
    if (!vote->wide && storage->sector_layout && storage->sector_size > VOTE_SLOT_SPACING) {
        vote->widens = true;
        vote_continue(vote);
    }
}

uint64_t vote_next_offset(const struct vote_file *vote)
{
    uint64_t size = vote->wide ? VOTE_FILE_SIZE_MAX : VOTE_FILE_SIZE;
    return vote_slot_offset(vote->slot ^ 1, size);
}

static void slot_write(struct vote_file *vote)
{
    struct vote record = vote->echoing ? vote->newest : vote->wanted;
    CHECK(record.term >= vote->newest.term);
    record.sequence = vote->newest.sequence + 1;
    record.synced_sequence = vote->storage->writer.sequence;
    vote_encode(&record, &vote->storage->identity, vote->bytes);
    vote->part = (struct iovec){.iov_base = vote->bytes, .iov_len = SECTOR_SIZE};
    vote->op.on_done = on_slot_written;
    io_write(vote->storage->io, &vote->op, vote->file, vote_next_offset(vote), &vote->part, 1,
             IO_WRITE_DURABLE);
}

uint64_t vote_store(struct vote_file *vote)
{
    vote->generation++;
    vote->cannot_widen = false;
    vote_continue(vote);
    return vote->generation;
}
