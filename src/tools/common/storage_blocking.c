#include "tools/common/storage_blocking.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "kvapp/err.h"
#include "kvapp/node.h"
#include "log/data_dir.h"
#include "log/storage.h"
#include "store/kv/kv.h"
#include "tools/common/cli.h"
#include "wire/peer_frames/membership.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- snapshot files ---- */

static void on_walk_ready(struct snapshot_walk *walk)
{
    CONTAINER_OF(walk, struct blocking_snapshot, walk)->ready = true;
}

void blocking_snapshot_init(struct blocking_snapshot *reading, struct io *io, const char *path,
                            uint64_t cluster_id)
{
    *reading = (struct blocking_snapshot){.io = io};
    snapshot_walk_init(&reading->walk, io, memory_copy_string(path), cluster_id, on_walk_ready);
    reading->walk.decompresses = true;
    reading->walk.is_backup = true;
}

void blocking_snapshot_init_in(struct blocking_snapshot *reading, struct io *io,
                               const char *directory, uint64_t index, uint64_t cluster_id)
{
    char *path = memory_format("%s/%s", directory, snapshot_name(index).text);
    blocking_snapshot_init(reading, io, path, cluster_id);
    reading->walk.index = index;
    reading->walk.is_backup = false;
    free(path);
}

/* Describes a file that is not a backup. */
static const char *describe_stranger(const uint8_t *bytes, size_t size)
{
    static const struct {
        uint8_t magic[4];
        size_t size;
        const char *what;
    } kinds[] = {
        {{0x1f, 0x8b},
         2,
         "is compressed with gzip; decompress it first, or pipe the decompressed data to \"-\""},
        {{0x28, 0xb5, 0x2f, 0xfd},
         4,
         "is compressed with zstd; decompress it first, or pipe the decompressed data to \"-\""},
        {{'{', '"', 'f', 'o'}, 4, BACKUP_IS_MANIFEST},
        {{0xfd, '7', 'z', 'X'},
         4,
         "is compressed with xz; decompress it first, or pipe the decompressed data to \"-\""},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (size >= kinds[i].size && memcmp(bytes, kinds[i].magic, kinds[i].size) == 0) {
            return kinds[i].what;
        }
    }
    if (size >= 20 && get_u32(bytes + 16) == 0xed0cdaed) {
        return "is an etcd snapshot; use `kvapp migrate` to copy the keys from a running etcd";
    }
    return size == 0 ? "is empty" : "is not a kvapp backup";
}

int backup_header(const char *path, struct snapshot_header *ret_header, char *error,
                  size_t error_size)
{
    uint8_t bytes[SNAPSHOT_HEADER_SIZE];
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return EXPLAINED(KV_ERR_IO, error, error_size, "%s: %s", path, strerror(errno));
    }
    size_t size = fread(bytes, 1, sizeof bytes, file);
    bool failed = ferror(file) != 0;
    (void)fclose(file);
    if (failed) {
        return EXPLAINED(KV_ERR_IO, error, error_size, "%s: cannot be read", path);
    }
    if (!snapshot_header_is_one(slice_of(bytes, size))) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s: %s", path,
                         describe_stranger(bytes, size));
    }
    int err = size < sizeof bytes ? KV_ERR_DAMAGED : snapshot_header_decode(bytes, ret_header);
    if (err != 0) {
        (void)snprintf(error, error_size, "%s: %s", path,
                       err == KV_ERR_VERSION ? "has a format that this version does not support"
                                             : "the header is damaged");
    }
    return err;
}

enum snapshot_step blocking_snapshot_next(struct blocking_snapshot *reading)
{
    enum snapshot_step step;
    do {
        reading->ready = false;
        step = snapshot_walk_step(&reading->walk);
        while (step == SNAPSHOT_WAIT && !reading->ready) {
            CHECK(io_run(reading->io, UINT64_MAX) == 0);
        }
    } while (step == SNAPSHOT_WAIT);
    return step;
}

static int verify_with(struct io *io, const char *path, backup_chunk_fn each, void *context,
                       char *error, size_t error_size)
{
    struct blocking_snapshot reading;
    struct snapshot_header header;
    int err = backup_header(path, &header, error, error_size);
    if (err != 0) {
        return err;
    }
    blocking_snapshot_init(&reading, io, path, header.cluster_id);
    const struct snapshot_walk *walk = &reading.walk;
    enum snapshot_step step = SNAPSHOT_CHUNK;
    while (step == SNAPSHOT_CHUNK) {
        step = blocking_snapshot_next(&reading);
        if (step == SNAPSHOT_CHUNK && each != NULL) {
            each(context, buf_slice(&walk->raw));
        }
    }
    if (step == SNAPSHOT_BAD) {
        (void)snprintf(error, error_size, "%s: damaged at offset %" PRIu64 ": %s", path,
                       walk->offset, walk->what);
        err = walk->err;
    }
    snapshot_walk_done(&reading.walk);
    return err;
}

/* The chunk after the membership begins with the state record (docs/reference/data-directory.md).
 * Returns its time, or 0. The header and the membership must be valid. */
static uint64_t read_time_ms(struct slice bytes, const struct snapshot_header *header)
{
    enum { AT_TIME = 24, STATE_SIZE_MAX = 256 };
    struct snapshot_chunk chunk;
    CHECK(snapshot_chunk_decode(bytes.data + SNAPSHOT_HEADER_SIZE, &chunk) == 0);
    const struct snapshot_place place = {header->salt, (uint64_t)SNAPSHOT_HEADER_SIZE +
                                                           SNAPSHOT_CHUNK_HEADER_SIZE +
                                                           chunk.stored_size};
    const size_t stored_at = place.offset + SNAPSHOT_CHUNK_HEADER_SIZE;
    struct buf state = {0};
    const bool is_valid =
        stored_at <= bytes.size && snapshot_chunk_decode(bytes.data + place.offset, &chunk) == 0 &&
        !chunk.end && chunk.stored_size <= bytes.size - stored_at &&
        chunk.raw_size >= AT_TIME + sizeof(uint64_t) && chunk.raw_size <= STATE_SIZE_MAX &&
        snapshot_chunk_check(bytes.data + place.offset, chunk.stored_size, place) &&
        snapshot_chunk_decompress(slice_of(bytes.data + stored_at, chunk.stored_size),
                                  chunk.raw_size, &state);
    const uint64_t time_ms = is_valid ? get_u64(state.data + AT_TIME) : 0;
    buf_done(&state);
    return time_ms;
}

bool backup_read_facts(struct slice bytes, struct backup_facts *ret_facts)
{
    STATIC_CHECK(BACKUP_START_SIZE >= SNAPSHOT_SIZE_MIN + sizeof(struct raft_membership) + 256,
                 "the largest membership and the state record fit");
    struct snapshot_header header;
    struct raft_membership membership;
    struct buf encoded = {0};
    const bool is_valid = snapshot_decode_start(bytes, &encoded, &header) &&
                          membership_decode(buf_slice(&encoded), &membership) == 0;
    buf_done(&encoded);
    if (!is_valid) {
        return false;
    }
    *ret_facts = (struct backup_facts){.origin.cluster_id = header.cluster_id,
                                       .index = header.index,
                                       .level = membership.level,
                                       .time_ms = read_time_ms(bytes, &header)};
    for (size_t i = 0; i < membership.count; i++) {
        const struct raft_member *member = &membership.members[i];
        if (member->child == 0) { /* The new servers of a split belong to another shard. */
            ret_facts->origin.members[i] = (struct backup_member){member->id, member->incarnation};
        }
    }
    return true;
}

int backup_verify(const char *path, char *error, size_t error_size)
{
    return backup_verify_each(path, NULL, NULL, error, error_size);
}

int backup_verify_each(const char *path, backup_chunk_fn each, void *context, char *error,
                       size_t error_size)
{
    char reason[256];
    struct io *io = NULL;
    int err = io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &io);
    if (err != 0) {
        return EXPLAINED(err, error, error_size, "%s: cannot be verified: %s", path, reason);
    }
    err = verify_with(io, path, each, context, error, error_size);
    io_free(io);
    return err == KV_ERR_INVALID ? KV_ERR_DAMAGED : err;
}

/* ---- a data directory ---- */

static void fail(struct blocking_storage *store, int err, const char *sentence)
{
    if (store->err == 0) {
        store->err = err;
        (void)snprintf(store->sentence, sizeof store->sentence, "%s", sentence);
    }
}

/* ---- the loop ---- */

static void on_answered(void *context, int err, const char *sentence)
{
    struct blocking_storage *store = context;
    store->answered = true;
    if (err != 0) {
        fail(store, err, sentence);
    }
}

static void on_stored(void *context, uint64_t)
{
    ((struct blocking_storage *)context)->stored = true;
}

static void on_failed(void *context, int err, const char *sentence)
{
    fail(context, err, sentence);
}

static void on_closed(void *context)
{
    struct blocking_storage *store = context;
    store->storage = NULL;
}

static const struct storage_handler handler = {on_answered, on_stored, on_failed, on_closed};

/* Runs one turn of the event loop. Fails if the disk is full: a server would wait for space, but
 * here a user waits for the command. */
static void turn(struct blocking_storage *store)
{
    CHECK(io_run(store->io, UINT64_MAX) == 0);
    if (store->storage != NULL && storage_waits_for_space(store->storage)) {
        char sentence[sizeof store->sentence];
        (void)snprintf(sentence, sizeof sentence, "%s: not enough disk space for the log",
                       store->path);
        fail(store, KV_ERR_FULL, sentence);
    }
}

static int wait_for_answer(struct blocking_storage *store)
{
    while (!store->answered && store->err == 0) {
        turn(store);
    }
    return store->err;
}

int blocking_storage_open(struct blocking_storage *store, const char *path,
                          const struct identity *identity, struct slice initial_members)
{
    *store = (struct blocking_storage){.path = path};
    char reason[256];
    int err = io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &store->io);
    if (err != 0) {
        fail(store, err, reason);
        return err;
    }
    struct kvapp_node_options defaults;
    kvapp_node_options_init(&defaults);
    const struct storage_options options = {
        .path = path,
        .cluster_id = identity->cluster_id,
        .node_id = identity->node_id,
        .initial_members = initial_members,
        .takes_outdated = true, /* kvapp recover has warned the user */
        .segment_size = defaults.segment_size,
        .cache_size = defaults.cache_size,
        .trace = &store->trace,
        .handler = &handler,
        .context = store,
    };
    store->storage = storage_open(store->io, &options);
    return wait_for_answer(store);
}

int blocking_storage_close(struct blocking_storage *store)
{
    if (store->storage != NULL) {
        storage_close(store->storage);
    }
    while (store->storage != NULL) {
        turn(store);
    }
    if (store->io != NULL) {
        io_free(store->io);
        store->io = NULL;
    }
    return store->err;
}

/* ---- the state of the old cluster ---- */

static void fail_reading(struct blocking_storage *store, const struct snapshot_walk *walk)
{
    (void)snprintf(store->sentence, sizeof store->sentence, "%s: offset %" PRIu64 ": %s",
                   walk->path, walk->offset, walk->what);
    store->err = walk->err;
}

int blocking_storage_load(struct blocking_storage *store, struct blocking_snapshot *reading,
                          struct kv **ret_kv)
{
    const struct snapshot_walk *walk = &reading->walk;
    struct kv_load *restore = kv_load_begin(&kv_options_default);
    int err = 0;
    enum snapshot_step step = blocking_snapshot_next(reading);
    while (step == SNAPSHOT_CHUNK && err == 0) {
        if (progress_is_due(&reading->progress)) {
            (void)fprintf(stderr, "%" PRIu64 " of %" PRIu64 " MiB loaded", walk->offset >> 20,
                          walk->size >> 20);
        }
        err = kv_load_chunk(restore, buf_slice(&walk->raw));
        step = err == 0 ? blocking_snapshot_next(reading) : step;
    }
    progress_end(&reading->progress);
    if (step == SNAPSHOT_END &&
        kv_load_end(restore, walk->header.index, walk->header.digest, ret_kv) == 0) {
        return 0;
    }
    if (step == SNAPSHOT_BAD) {
        fail_reading(store, walk);
    } else {
        char sentence[sizeof store->sentence];
        (void)snprintf(sentence, sizeof sentence, "%s: %s", walk->path,
                       err != 0 ? "contains state that this version of kvapp cannot load"
                                : "the state does not match the digest in the header");
        fail(store, err != 0 ? err : KV_ERR_DAMAGED, sentence);
    }
    kv_load_free(restore);
    return store->err;
}

/* ---- the beginning of a new log ---- */

static void on_taken(struct storage_snapshot_write *taking, int err, const char *sentence)
{
    on_answered(CONTAINER_OF(taking, struct blocking_storage, taking), err, sentence);
}

static int write_chunks(struct blocking_storage *store, struct kv_snapshot *frozen)
{
    struct buf chunk = {0};
    while (store->err == 0 && kv_snapshot_next(frozen, &chunk)) {
        store->answered = false;
        storage_snapshot_chunk(store->storage, buf_slice(&chunk));
        (void)wait_for_answer(store);
        buf_clear(&chunk);
    }
    buf_done(&chunk);
    return store->err;
}

int blocking_storage_begin_with(struct blocking_storage *store, struct kv *kv, uint64_t term,
                                struct slice membership)
{
    struct kv_snapshot *frozen = kv_freeze(kv);
    const struct storage_snapshot_meta meta = {
        .index = kv_snapshot_index(frozen),
        .term = term,
        .digest = kv_snapshot_digest(frozen),
        .membership = membership,
    };
    store->answered = false;
    store->taking = (struct storage_snapshot_write){.on_done = on_taken};
    storage_snapshot_begin(store->storage, &store->taking, &meta);
    int err = wait_for_answer(store);
    err = err != 0 ? err : write_chunks(store, frozen);
    if (err == 0) {
        store->answered = false;
        storage_snapshot_commit(store->storage);
        err = wait_for_answer(store);
    }
    CHECK(kv_snapshot_free_step(frozen, SIZE_MAX));
    if (err != 0) {
        return err;
    }
    storage_reset(store->storage, meta.index, term);
    storage_vote(store->storage, term, 0);
    storage_flush(store->storage, 1);
    while (!store->stored && store->err == 0) {
        turn(store);
    }
    return store->err;
}
