/* A snapshot file that is used as a backup: reading all of it, or only its first bytes. */
#include "bench.h"

#include "base/memory.h"
#include "kvapp/err.h"
#include "log/snapshot_walk.h"

#include <string.h>
#include <zstd.h>

enum { CLUSTER_ID = 0xb2, INDEX = 8, TERM = 3, ANY_CLUSTER = 0 };

static const char path[] = "backup";

/* `file` holds a snapshot of another cluster than that of the bench. */
static struct bench *begin(void **state)
{
    struct bench *bench = *state;
    (void)shots_make(CLUSTER_ID, INDEX, TERM, &bench->file);
    disk_create(bench->disk, path);
    return bench;
}

/* ---- the whole file ---- */

static void on_ready(struct snapshot_walk *walk)
{
    assert_false(walk->busy);
}

/* Reads `file` from the disk to its end, and returns the error. */
static int verify(struct bench *bench, uint64_t cluster_id, bool is_backup)
{
    struct buf *stored = disk_bytes(bench->disk, path);
    buf_clear(stored);
    buf_append_slice(stored, buf_slice(&bench->file));
    struct snapshot_walk walk;
    snapshot_walk_init(&walk, bench->io, memory_copy_string(path), cluster_id, on_ready);
    walk.is_backup = is_backup;
    size_t chunks = 0;
    enum snapshot_step step;
    do {
        step = snapshot_walk_step(&walk);
        chunks += step == SNAPSHOT_CHUNK;
        if (step == SNAPSHOT_WAIT) {
            run_some(bench);
        }
    } while (step == SNAPSHOT_CHUNK || step == SNAPSHOT_WAIT);
    if (step == SNAPSHOT_END) {
        assert_int_equal(chunks, bench->shots.chunks);
    }
    const int err = walk.err;
    snapshot_walk_done(&walk);
    return err;
}

/* Appends what etcdctl saves after a snapshot. */
static void add_trailer(struct buf *file)
{
    const size_t padding = (size_t)snapshot_padded_size(file->size) - file->size;
    memset(buf_extend(file, padding), 0, padding);
    memset(buf_extend(file, SNAPSHOT_TRAILER_SUM_SIZE), 0x5a, SNAPSHOT_TRAILER_SUM_SIZE);
}

static void a_backup_of_any_cluster_is_read_unless_one_is_required(void **state)
{
    struct bench *bench = begin(state);
    assert_int_equal(verify(bench, ANY_CLUSTER, true), 0);
    assert_int_equal(verify(bench, CLUSTER_ID, true), 0);
    assert_int_equal(verify(bench, CLUSTER_ID + 1, true), KV_ERR_MISMATCH);
}

static void only_a_backup_may_have_a_trailer(void **state)
{
    struct bench *bench = begin(state);
    add_trailer(&bench->file);
    assert_int_equal(verify(bench, CLUSTER_ID, true), 0);
    assert_int_equal(verify(bench, CLUSTER_ID, false), KV_ERR_DAMAGED);
}

static void a_trailer_of_the_wrong_size_is_damage(void **state)
{
    struct bench *bench = begin(state);
    add_trailer(&bench->file);
    buf_put_u8(&bench->file, 0);
    assert_int_equal(verify(bench, CLUSTER_ID, true), KV_ERR_DAMAGED);
    bench->file.size -= 2;
    assert_int_equal(verify(bench, CLUSTER_ID, true), KV_ERR_DAMAGED);
}

/* ---- the first bytes ---- */

static bool start_is_valid(struct slice bytes)
{
    struct buf membership = {0};
    struct snapshot_header header;
    const bool is_valid = snapshot_decode_start(bytes, &membership, &header);
    buf_done(&membership);
    return is_valid;
}

static struct snapshot_chunk membership_chunk(const struct buf *file)
{
    struct snapshot_chunk chunk;
    assert_int_equal(snapshot_chunk_decode(file->data + SNAPSHOT_HEADER_SIZE, &chunk), 0);
    return chunk;
}

static struct snapshot_place membership_place(const struct buf *file)
{
    struct snapshot_header header;
    assert_int_equal(snapshot_header_decode(file->data, &header), 0);
    return (struct snapshot_place){.salt = header.salt, .offset = SNAPSHOT_HEADER_SIZE};
}

/* Returns the header and the membership. */
static struct slice start_of(const struct buf *file)
{
    return slice_of(file->data, (size_t)SNAPSHOT_HEADER_SIZE + SNAPSHOT_CHUNK_HEADER_SIZE +
                                    membership_chunk(file).stored_size);
}

static void the_first_bytes_identify_the_backup_and_its_members(void **state)
{
    struct bench *bench = begin(state);
    struct buf membership = {0};
    struct snapshot_header header;
    assert_true(snapshot_decode_start(start_of(&bench->file), &membership, &header));
    assert_int_equal(header.cluster_id, CLUSTER_ID);
    assert_int_equal(header.index, INDEX);
    assert_int_equal(header.term, TERM);
    struct buf expected = {0};
    shots_membership(INDEX, &expected);
    assert_true(slice_equal(buf_slice(&membership), buf_slice(&expected)));
    buf_done(&expected);
    buf_done(&membership);
}

static void a_start_that_is_truncated_anywhere_is_refused(void **state)
{
    const struct slice start = start_of(&begin(state)->file);
    for (size_t size = 0; size < start.size; size++) {
        assert_false(start_is_valid(slice_of(start.data, size)));
    }
}

static void a_start_with_any_damaged_byte_is_refused(void **state)
{
    struct buf *file = &begin(state)->file;
    const struct slice start = start_of(file);
    for (size_t at = 0; at < start.size; at++) {
        file->data[at] ^= 1;
        assert_false(start_is_valid(start));
        file->data[at] ^= 1;
    }
}

static void a_start_without_a_usable_membership_is_refused_despite_valid_checksums(void **state)
{
    struct buf *file = &begin(state)->file;
    struct snapshot_chunk wrong_size = membership_chunk(file);
    wrong_size.raw_size++;
    const struct snapshot_chunk chunks[] = {wrong_size, {.end = true}};
    for (size_t i = 0; i < sizeof chunks / sizeof chunks[0]; i++) {
        snapshot_chunk_encode(&chunks[i], membership_place(file),
                              file->data + SNAPSHOT_HEADER_SIZE);
        assert_false(start_is_valid(buf_slice(file)));
    }
}

static void a_membership_above_the_size_limit_is_refused(void **state)
{
    static const uint8_t zeros[STORAGE_MEMBERSHIP_SIZE_MAX + 1];
    struct buf *file = &begin(state)->file;
    ZSTD_CCtx *compressor = ZSTD_createCCtx();
    for (size_t size = STORAGE_MEMBERSHIP_SIZE_MAX; size <= sizeof zeros; size++) {
        file->size = SNAPSHOT_HEADER_SIZE;
        snapshot_chunk_compress(compressor, slice_of(zeros, size), 0, membership_place(file), file);
        assert_int_equal(start_is_valid(buf_slice(file)), size == STORAGE_MEMBERSHIP_SIZE_MAX);
    }
    ZSTD_freeCCtx(compressor);
}

static void a_damaged_backup_is_told_from_a_file_of_another_kind(void **state)
{
    struct buf *file = &begin(state)->file;
    file->data[0] ^= 1;
    assert_true(snapshot_header_is_one(slice_of(file->data, SNAPSHOT_HEADER_SIZE / 2)));
    assert_false(snapshot_header_is_one(slice_of(file->data, 1)));
    assert_false(snapshot_header_is_one(slice_of_string("REDIS0010, a dump of another server")));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_backup_of_any_cluster_is_read_unless_one_is_required),
        CASE(only_a_backup_may_have_a_trailer),
        CASE(a_trailer_of_the_wrong_size_is_damage),
        CASE(the_first_bytes_identify_the_backup_and_its_members),
        CASE(a_start_that_is_truncated_anywhere_is_refused),
        CASE(a_start_with_any_damaged_byte_is_refused),
        CASE(a_start_without_a_usable_membership_is_refused_despite_valid_checksums),
        CASE(a_membership_above_the_size_limit_is_refused),
        CASE(a_damaged_backup_is_told_from_a_file_of_another_kind),
    };
    return cmocka_run_group_tests_name("storage_snapshot_backup", tests, NULL, NULL);
}
