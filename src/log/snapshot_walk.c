#include "log/snapshot_walk.h"

#include "base/assert.h"
#include "kvapp/err.h"
#include "log/storage.h"

#include <stdlib.h>

enum { WINDOW_SIZE = 1024 * 1024 };

void snapshot_walk_init(struct snapshot_walk *walk, struct io *io, char *path, uint64_t cluster_id,
                        void (*on_ready)(struct snapshot_walk *walk))
{
    *walk = (struct snapshot_walk){
        .io = io,
        .path = path,
        .cluster_id = cluster_id,
        .on_ready = on_ready,
    };
}

void snapshot_walk_close(struct snapshot_walk *walk)
{
    CHECK(!walk->busy);
    if (walk->file != NULL) {
        io_file_close(walk->io, walk->file);
        walk->file = NULL;
    }
    buf_done(&walk->window);
    buf_done(&walk->raw);
}

void snapshot_walk_done(struct snapshot_walk *walk)
{
    snapshot_walk_close(walk);
    buf_done(&walk->membership);
    free((void *)(uintptr_t)walk->path);
    *walk = (struct snapshot_walk){0};
}

static enum snapshot_step bad(struct snapshot_walk *walk, int err, const char *what)
{
    walk->err = err;
    walk->what = what;
    return SNAPSHOT_BAD;
}

/* ---- reading ---- */

/* An error of the disk counts as damage, like a wrong checksum. */
static void fail_io(struct snapshot_walk *walk, int64_t result)
{
    walk->io_result = result;
    (void)bad(walk, read_error_is_damage(result) ? KV_ERR_DAMAGED : KV_ERR_IO,
              io_error_sentence(result));
}

static void on_window_read(struct read_retry *read, int64_t result)
{
    struct snapshot_walk *walk = CONTAINER_OF(read, struct snapshot_walk, read);
    walk->busy = false;
    if (result < 0) {
        fail_io(walk, result);
    } else if (result == 0) {
        (void)bad(walk, KV_ERR_DAMAGED, "the file is shorter than its reported size");
    } else {
        walk->window.size += (size_t)result;
    }
    walk->on_ready(walk);
}

static void on_sized(struct io_file_op *op, int64_t result)
{
    struct snapshot_walk *walk = CONTAINER_OF(op, struct snapshot_walk, op);
    walk->busy = false;
    if (result < 0) {
        walk->io_result = result;
        (void)bad(walk, KV_ERR_IO, io_error_sentence(result));
    } else {
        walk->size = (uint64_t)result;
    }
    walk->on_ready(walk);
}

static void on_opened(struct read_retry *read, int64_t result)
{
    struct snapshot_walk *walk = CONTAINER_OF(read, struct snapshot_walk, read);
    if (result < 0) {
        walk->busy = false;
        fail_io(walk, result);
        walk->on_ready(walk);
        return;
    }
    walk->file = read->file;
    walk->op = (struct io_file_op){.on_done = on_sized};
    io_size(walk->io, &walk->op, walk->file);
}

/*
 * Returns the `size` bytes at walk->offset. Returns NULL and sets walk->err if the file is too
 * short. Returns NULL without an error if the bytes must be read first, which it starts.
 */
static const uint8_t *window(struct snapshot_walk *walk, uint64_t size)
{
    if (walk->size - walk->offset < size) {
        (void)bad(walk, KV_ERR_DAMAGED, "the file is truncated");
        return NULL;
    }
    uint64_t at = walk->offset - walk->window_offset;
    CHECK(at <= walk->window.size);
    if (at + size <= walk->window.size) {
        return walk->window.data + at;
    }
    buf_consume(&walk->window, (size_t)at);
    walk->window_offset = walk->offset;
    uint64_t have = walk->window.size;
    uint64_t left = walk->size - walk->offset - have;
    uint64_t more = size - have < WINDOW_SIZE ? WINDOW_SIZE : size - have;
    more = more < left ? more : left;
    uint8_t *bytes = buf_reserve(&walk->window, (size_t)more);
    walk->busy = true;
    walk->read = (struct read_retry){.io = walk->io, .on_done = on_window_read};
    read_retry_start(&walk->read, walk->file, walk->offset + have, bytes, (size_t)more);
    return NULL;
}

static enum snapshot_step wait_or_bad(const struct snapshot_walk *walk)
{
    return walk->err != 0 ? SNAPSHOT_BAD : SNAPSHOT_WAIT;
}

/* ---- the parts of the file ---- */

/* Returns SNAPSHOT_CHUNK when the header is right. */
static enum snapshot_step take_header(struct snapshot_walk *walk)
{
    const uint8_t *at = window(walk, SNAPSHOT_HEADER_SIZE);
    if (at == NULL) {
        return wait_or_bad(walk);
    }
    int err = snapshot_header_decode(at, &walk->header);
    if (err == KV_ERR_VERSION) {
        return bad(walk, err, "this version does not support the file's format");
    }
    if (err != 0) {
        return bad(walk, err, "the header is invalid");
    }
    if (walk->cluster_id != 0 && walk->header.cluster_id != walk->cluster_id) {
        return bad(walk, KV_ERR_MISMATCH, "the snapshot belongs to another cluster");
    }
    if (walk->index != 0 && walk->header.index != walk->index) {
        return bad(walk, KV_ERR_DAMAGED, "the snapshot's index does not match its file name");
    }
    walk->has_header = true;
    walk->offset = SNAPSHOT_HEADER_SIZE;
    return SNAPSHOT_CHUNK;
}

static enum snapshot_step take_end(struct snapshot_walk *walk)
{
    const struct snapshot_chunk *end = &walk->chunk;
    if (end->sequence != walk->sequence || end->raw_size != walk->raw_size) {
        return bad(walk, KV_ERR_DAMAGED, "chunks are missing before the end marker");
    }
    const uint64_t size = walk->offset + SNAPSHOT_CHUNK_HEADER_SIZE;
    const bool has_trailer =
        walk->is_backup && walk->size == snapshot_padded_size(size) + SNAPSHOT_TRAILER_SUM_SIZE;
    if (size != walk->size && !has_trailer) {
        return bad(walk, KV_ERR_DAMAGED, "there is data after the end marker");
    }
    walk->offset = walk->size;
    return SNAPSHOT_END;
}

static enum snapshot_step take_chunk(struct snapshot_walk *walk)
{
    const uint8_t *at = window(walk, SNAPSHOT_CHUNK_HEADER_SIZE);
    if (at == NULL) {
        return wait_or_bad(walk);
    }
    if (snapshot_chunk_decode(at, &walk->chunk) != 0) {
        return bad(walk, KV_ERR_DAMAGED, "the chunk header is invalid");
    }
    const struct snapshot_chunk *chunk = &walk->chunk;
    at = window(walk, SNAPSHOT_CHUNK_HEADER_SIZE + (uint64_t)chunk->stored_size);
    if (at == NULL) {
        return wait_or_bad(walk);
    }
    struct snapshot_place place = {.salt = walk->header.salt, .offset = walk->offset};
    if (!snapshot_chunk_check(at, chunk->stored_size, place)) {
        return bad(walk, KV_ERR_DAMAGED, "the checksum of a chunk does not match");
    }
    if (chunk->end) {
        return take_end(walk);
    }
    /* Only the membership may be empty, because readers take an empty chunk for the end. */
    if (chunk->sequence != walk->sequence || (chunk->raw_size == 0 && chunk->sequence > 0)) {
        return bad(walk, KV_ERR_DAMAGED, "the chunk is out of sequence");
    }
    walk->stored = slice_of(at + SNAPSHOT_CHUNK_HEADER_SIZE, chunk->stored_size);
    return SNAPSHOT_CHUNK;
}

static void step_over_chunk(struct snapshot_walk *walk)
{
    walk->offset += SNAPSHOT_CHUNK_HEADER_SIZE + (uint64_t)walk->chunk.stored_size;
    walk->sequence++;
    walk->raw_size += walk->chunk.raw_size;
    milestones_note(&walk->milestones, io_now_us(walk->io), walk->offset, walk->size);
}

static enum snapshot_step take_membership(struct snapshot_walk *walk)
{
    enum snapshot_step step = take_chunk(walk);
    if (step == SNAPSHOT_END) {
        return bad(walk, KV_ERR_DAMAGED, "the membership is missing");
    }
    if (step != SNAPSHOT_CHUNK) {
        return step;
    }
    if (walk->chunk.raw_size > STORAGE_MEMBERSHIP_SIZE_MAX ||
        !snapshot_chunk_decompress(walk->stored, walk->chunk.raw_size, &walk->membership)) {
        return bad(walk, KV_ERR_DAMAGED, "the membership cannot be decompressed");
    }
    step_over_chunk(walk);
    walk->has_membership = true;
    return SNAPSHOT_CHUNK;
}

enum snapshot_step snapshot_walk_step(struct snapshot_walk *walk)
{
    CHECK(!walk->busy);
    if (walk->err != 0) {
        return SNAPSHOT_BAD;
    }
    if (walk->file == NULL) {
        walk->busy = true;
        walk->read = (struct read_retry){.io = walk->io, .on_done = on_opened};
        read_retry_open(&walk->read, walk->path, IO_OPEN_READ_ONLY);
        return SNAPSHOT_WAIT;
    }
    if (!walk->has_header) {
        enum snapshot_step step = take_header(walk);
        if (step != SNAPSHOT_CHUNK) {
            return step;
        }
    }
    if (!walk->has_membership) {
        enum snapshot_step step = take_membership(walk);
        if (step != SNAPSHOT_CHUNK) {
            return step;
        }
    }
    enum snapshot_step step = take_chunk(walk);
    if (step != SNAPSHOT_CHUNK) {
        return step;
    }
    if (walk->decompresses &&
        !snapshot_chunk_decompress(walk->stored, walk->chunk.raw_size, &walk->raw)) {
        return bad(walk, KV_ERR_DAMAGED, "a chunk cannot be decompressed");
    }
    step_over_chunk(walk);
    return SNAPSHOT_CHUNK;
}

bool snapshot_decode_start(struct slice bytes, struct buf *membership,
                           struct snapshot_header *ret_header)
{
    const size_t stored_at = SNAPSHOT_HEADER_SIZE + SNAPSHOT_CHUNK_HEADER_SIZE;
    struct snapshot_header header;
    if (bytes.size < stored_at || snapshot_header_decode(bytes.data, &header) != 0) {
        return false;
    }
    const struct snapshot_place place = {.salt = header.salt, .offset = SNAPSHOT_HEADER_SIZE};
    const uint8_t *at = bytes.data + place.offset;
    struct snapshot_chunk chunk;
    if (snapshot_chunk_decode(at, &chunk) != 0 || chunk.end ||
        chunk.stored_size > bytes.size - stored_at ||
        chunk.raw_size > STORAGE_MEMBERSHIP_SIZE_MAX ||
        !snapshot_chunk_check(at, chunk.stored_size, place) ||
        !snapshot_chunk_decompress(slice_of(bytes.data + stored_at, chunk.stored_size),
                                   chunk.raw_size, membership)) {
        return false;
    }
    *ret_header = header;
    return true;
}
