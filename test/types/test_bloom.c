/* Bloom filters in the state machine. test_bloom.py has the cases that need a server. */
#include "store/encoding/reply_value.h"
#include "types/bloom/bloom.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/rdb/write.h"

/* These come last, because cmocka defines `fail` as a macro. */
#include "../store/kv_snapshots.h"
#include "../store/kv_words.h"

enum { MB = 1000 * 1000, BATCH = 1000 };

static int begin(void **state)
{
    struct driver *driver = memory_new(1, sizeof *driver);
    *driver = driver_new(10, 10);
    *state = driver;
    return 0;
}

static int end(void **state)
{
    driver_done(*state);
    free(*state);
    return 0;
}

/* ---- helpers ---- */

static struct reply_value value_at(struct reply reply, size_t index)
{
    struct reader reader = reader_of(reply.data);
    struct reply_value value = {0};
    assert_int_equal(reply.status, 0);
    for (size_t i = 0; i <= index; i++) {
        assert_true(reply_value_next(&reader, &value));
    }
    return value;
}

static void expect_ok(struct driver *driver, const char *line)
{
    assert_int_equal(value_at(execute_line(driver, line), 0).kind, VALUE_OK);
}

static void expect_error(struct reply_value value, const char *part)
{
    assert_int_equal(value.kind, VALUE_ERROR);
    assert_non_null(memmem(value.bytes.data, value.bytes.size, part, strlen(part)));
}

/* Returns the arguments "key prefix0 prefix1 ...", with the numbers from `first` on. */
static struct words items(const char *command, const char *key, const char *prefix, size_t first,
                          size_t count)
{
    struct words words = words_begin(command);
    add_text(&words, key);
    for (size_t i = first; i < first + count; i++) {
        char item[32];
        (void)snprintf(item, sizeof item, "%s%zu", prefix, i);
        add_text(&words, item);
    }
    return words;
}

/* Executes BF.MADD or BF.MEXISTS, and returns how many results are true. */
static size_t count_true(struct driver *driver, const char *command, const char *key,
                         const char *prefix, size_t count)
{
    size_t found = 0;
    for (size_t first = 0; first < count; first += BATCH) {
        struct words words =
            items(command, key, prefix, first, count - first < BATCH ? count - first : BATCH);
        const struct reply reply = execute_words(driver, &words);
        struct reader reader = reader_of(reply.data);
        assert_int_equal(reply.status, 0);
        for (struct reply_value value; reader.left > 0 && reply_value_next(&reader, &value);) {
            found += value.kind == VALUE_BOOLEAN && value.integer == 1;
        }
    }
    return found;
}

static struct item item_of(const struct driver *driver, const char *key)
{
    struct item item;
    assert_non_null(map_find_stored(kv_map(driver->kv), 0, text(key), &item));
    return item;
}

static uint64_t digest_of(const struct driver *driver, const char *key)
{
    const struct item item = item_of(driver, key);
    return collection_digest(item.type, item.value);
}

static struct reply load_chunk(struct driver *driver, const char *key, int64_t iterator,
                               struct slice bytes)
{
    struct words words = words_begin("bf.loadchunk");
    add_text(&words, key);
    add_integer(&words, iterator);
    buf_put_sized(&words.arguments, bytes);
    return execute_words(driver, &words);
}

/* Replaces the bytes in `chunk`, and returns the next iterator. */
static int64_t scan_chunk(struct driver *driver, const char *key, int64_t iterator,
                          struct buf *chunk)
{
    struct words words = words_begin("bf.scandump");
    add_text(&words, key);
    add_integer(&words, iterator);
    const struct reply reply = execute_words(driver, &words);
    buf_clear(chunk);
    buf_append_slice(chunk, value_at(reply, 2).bytes);
    return value_at(reply, 1).integer;
}

static struct reply apply_within(struct driver *driver, struct words words,
                                 struct entry_budget budget)
{
    struct command call = command_call(words.row, 0, buf_slice(&words.arguments));
    call.budget = budget;
    const struct reply reply = apply(driver, call);
    buf_done(&words.arguments);
    return reply;
}

struct importing {
    struct load_arguments load;
    struct driver *driver;
    size_t calls;
};

static bool apply_part(struct load_arguments *load)
{
    struct importing *importing = CONTAINER_OF(load, struct importing, load);
    const struct command call = command_call(call_row(LOAD_NUMBER), 0, buf_slice(&load->arguments));
    assert_int_equal(value_at(apply(importing->driver, call), 0).kind, VALUE_OK);
    importing->calls++;
    return true;
}

/* Loads a dump as the key "copy". Returns the number of calls, or 0 if the dump is refused. */
static size_t import(struct driver *driver, struct slice dump)
{
    struct rdb_input input;
    rdb_input_begin(&input, dump, NULL);
    struct importing importing = {
        .load = {.words = {text("copy"), text("REPLACE"), text("0")},
                 .kind = rdb_open_value(&input, RDB_MODULE),
                 .part = apply_part},
        .driver = driver,
    };
    load_arguments_begin(&importing.load);
    const bool is_loaded = rdb_read_value(&input, RDB_MODULE, &importing.load.sink) &&
                           importing.load.count > 0 && apply_part(&importing.load);
    load_arguments_done(&importing.load);
    return is_loaded ? importing.calls : 0;
}

static struct buf dump_of(const struct driver *driver, const char *key)
{
    const struct item item = item_of(driver, key);
    struct buf dump = {0};
    dump_value(&item, 0, RDB_MODULE, &dump);
    return dump;
}

/* ---- answers ---- */

/* Redis 8.8 has produced these bytes and numbers. */
static void items_set_the_same_bits_as_in_redis(void **state)
{
    struct buf chunk = {0};
    expect_ok(*state, "bf.reserve f 0.1 20");
    (void)count_true(*state, "bf.madd", "f", "m", 40);
    assert_int_equal(scan_chunk(*state, "f", 1, &chunk), 17);
    assert_memory_equal(chunk.data,
                        "\x77\xde\xb3\xbf\x33\xdb\x0b\x68\x06\xe6\xa5\xea\x6e\x65\xbf\x38", 16);
    assert_text(value_at(execute_line(*state, "bf.debug f"), 2).bytes,
                "bytes:16 bits:128 hashes:5 hashwidth:64 capacity:20 size:20 ratio:0.05");
    expect_ok(*state, "bf.reserve g 0.1 20");
    assert_int_equal(count_true(*state, "bf.madd", "g", "item", 200), 187);
    assert_int_equal(value_at(execute_line(*state, "bf.info g size"), 1).integer, 656);
    buf_done(&chunk);
}

static void a_full_filter_has_the_requested_error_rate(void **state)
{
    expect_ok(*state, "bf.reserve f 0.01 20000 nonscaling");
    (void)count_true(*state, "bf.madd", "f", "in", 20000);
    assert_int_equal(count_true(*state, "bf.mexists", "f", "in", 20000), 20000);
    assert_in_range(count_true(*state, "bf.mexists", "f", "out", 20000), 150, 250);
}

static void a_filter_that_has_grown_keeps_its_items_and_its_error_rate(void **state)
{
    expect_ok(*state, "bf.reserve f 0.01 500 expansion 3");
    const size_t added = count_true(*state, "bf.madd", "f", "in", 15000);
    assert_int_equal(value_at(execute_line(*state, "bf.card f"), 0).integer, added);
    assert_int_equal(value_at(execute_line(*state, "bf.info f filters"), 1).integer, 4);
    assert_int_equal(value_at(execute_line(*state, "bf.info f capacity"), 1).integer, 20000);
    assert_int_equal(count_true(*state, "bf.mexists", "f", "in", 15000), 15000);
    assert_true(count_true(*state, "bf.mexists", "f", "out", 20000) < 230);
}

static void one_call_adds_items_as_several_calls_do(void **state)
{
    assert_int_equal(value_at(execute_line(*state, "bf.madd twice a b a"), 3).integer, 0);
    expect_ok(*state, "bf.reserve one 0.25 3 expansion 1");
    expect_ok(*state, "bf.reserve several 0.25 3 expansion 1");
    (void)count_true(*state, "bf.madd", "one", "", 300);
    for (size_t i = 0; i < 300; i++) {
        struct words words = items("bf.add", "several", "", i, 1);
        assert_int_equal(value_at(execute_words(*state, &words), 0).kind, VALUE_BOOLEAN);
    }
    assert_int_equal(digest_of(*state, "one"), digest_of(*state, "several"));
}

/* ---- limits ---- */

static void a_nonscaling_filter_stops_at_the_first_item_without_room(void **state)
{
    const struct reply reply =
        execute_line(*state, "bf.insert f capacity 2 nonscaling items a b a c a");
    assert_int_equal(value_at(reply, 0).integer, 4);
    expect_error(value_at(reply, 4), "filter is full");
    assert_int_equal(value_at(execute_line(*state, "bf.card f"), 0).integer, 2);
}

static void a_filter_above_the_size_limit_is_not_created(void **state)
{
    struct driver *driver = *state;
    expect_error(value_at(execute_line(driver, "bf.reserve f 1e-20 1073741824"), 0), "4 GiB");
    expect_error(
        value_at(execute_line(driver, "bf.insert f capacity 1073741824 error 1e-20 items a"), 0),
        "4 GiB");
    assert_int_equal(kv_key_count(driver->kv), 0);
}

static void a_filter_does_not_grow_beyond_the_size_limit(void **state)
{
    expect_ok(*state, "bf.reserve f 0.000001 40000 expansion 32768");
    assert_int_equal(count_true(*state, "bf.madd", "f", "", 40000), 40000);
    expect_error(value_at(execute_line(*state, "bf.add f more"), 0), "cannot grow");
}

static void a_filter_stops_growing_when_its_error_rate_underflows(void **state)
{
    expect_ok(*state, "bf.reserve f 1e-320 1 expansion 1");
    assert_in_range(count_true(*state, "bf.madd", "f", "", 100), 10, 12);
}

static void a_huge_filter_takes_memory_only_for_its_items(void **state)
{
    struct driver *driver = *state;
    expect_ok(driver, "bf.reserve f 0.001 1073741824");
    assert_true(kv_memory(driver->kv) < MB / 10);
    assert_int_equal(count_true(driver, "bf.madd", "f", "", 50), 50);
    assert_true(kv_memory(driver->kv) < MB);
}

static void items_that_exceed_a_budget_change_nothing(void **state)
{
    struct driver *driver = *state;
    expect_ok(driver, "bf.reserve f 0.001 1 expansion 32768");
    const uint64_t digest = map_digest(kv_map(driver->kv));
    const uint64_t weight_max = kv_weight(driver->kv) + 5 * MB;
    const struct entry_budget memory = {.weight_max = weight_max};
    const struct entry_budget work = {.weight_max = UINT64_MAX / 2, .work_max = MB};
    assert_int_equal(apply_within(driver, items("bf.madd", "f", "", 0, 40000), memory).status,
                     KV_ERR_FULL);
    assert_int_equal(apply_within(driver, items("bf.madd", "new", "", 0, 40000), work).status,
                     KV_ERR_TOO_MUCH_WORK);
    assert_int_equal(map_digest(kv_map(driver->kv)), digest);
    int status = 0;
    for (size_t first = 0; status == 0; first += 100) {
        status = apply_within(driver, items("bf.madd", "f", "", first, 100), memory).status;
        assert_true(kv_weight(driver->kv) <= weight_max);
    }
    assert_int_equal(status, KV_ERR_FULL);
}

static void a_filter_with_all_its_blocks_needs_no_more_memory(void **state)
{
    struct driver *driver = *state;
    expect_ok(driver, "bf.reserve f 0.01 100000");
    (void)count_true(driver, "bf.madd", "f", "old", 5000);
    const struct entry_budget budget = {.weight_max = kv_weight(driver->kv) + 100};
    assert_int_equal(apply_within(driver, items("bf.madd", "f", "new", 0, 5000), budget).status, 0);
}

static struct entry_budget with_capacity(uint64_t capacity)
{
    return (struct entry_budget){
        .weight_max = UINT64_MAX / 4, .work_max = UINT64_MAX / 4, .capacity = capacity};
}

static void the_capacity_is_compared_with_the_memory_of_the_full_filter(void **state)
{
    struct driver *driver = *state;
    const uint64_t before = kv_memory(driver->kv);
    expect_ok(driver, "bf.reserve full 0.01 1000000");
    (void)count_true(driver, "bf.madd", "full", "", 5000);
    const uint64_t memory = kv_memory(driver->kv) - before;
    const uint64_t digest = map_digest(kv_map(driver->kv));
    const char *line = "bf.reserve f 0.01 1000000";
    expect_error(
        value_at(apply_within(driver, words_of_line(line), with_capacity(memory / 100 * 95)), 0),
        "OOM");
    assert_int_equal(map_digest(kv_map(driver->kv)), digest);
    assert_int_equal(
        value_at(apply_within(driver, words_of_line(line), with_capacity(memory / 100 * 105)), 0)
            .kind,
        VALUE_OK);
}

static void an_entry_without_a_capacity_creates_and_scales_any_filter(void **state)
{
    struct driver *driver = *state;
    const struct entry_budget budget = {.weight_max = 10 * MB, .work_max = UINT64_MAX / 4};
    const struct reply reply =
        apply_within(driver, words_of_line("bf.reserve f 0.001 1000 expansion 32768"), budget);
    assert_int_equal(value_at(reply, 0).kind, VALUE_OK);
    assert_int_equal(
        value_at(apply_within(driver, items("bf.madd", "f", "", 0, 1010), budget), 1010).kind,
        VALUE_BOOLEAN);
    assert_int_equal(value_at(execute_line(driver, "bf.info f filters"), 1).integer, 2);
}

/* ---- copies ---- */

static void a_snapshot_has_the_filter_as_it_was_at_its_start(void **state)
{
    struct driver *driver = *state;
    struct buf bytes = {0};
    int err;
    expect_ok(driver, "bf.reserve f 0.01 100000");
    (void)count_true(driver, "bf.madd", "f", "old", 1000);
    const uint64_t index = kv_applied_index(driver->kv);
    const uint64_t digest = kv_digest(driver->kv);
    struct kv_snapshot *snapshot = kv_freeze(driver->kv);
    (void)count_true(driver, "bf.madd", "f", "new", 1000);
    read_snapshot(snapshot, &bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    struct kv *loaded = restore_bytes(&kv_options_default, buf_slice(&bytes), index, digest, &err);
    assert_int_equal(err, 0);
    kv_free(loaded);
    buf_done(&bytes);
}

static void scandump_and_loadchunk_copy_a_filter(void **state)
{
    struct buf chunk = {0};
    expect_ok(*state, "bf.reserve f 0.001 300 expansion 4000");
    (void)count_true(*state, "bf.madd", "f", "", 400);
    for (int64_t at = 0; (at = scan_chunk(*state, "f", at, &chunk)) != 0;) {
        assert_int_equal(value_at(load_chunk(*state, "copy", at, buf_slice(&chunk)), 0).kind,
                         VALUE_OK);
    }
    assert_int_equal(digest_of(*state, "copy"), digest_of(*state, "f"));
    buf_done(&chunk);
}

static void a_chunk_of_zeros_frees_its_blocks(void **state)
{
    static const uint8_t zeros[5000];
    uint8_t ones[sizeof zeros];
    memset(ones, 0xff, sizeof ones);
    expect_ok(*state, "bf.reserve f 0.01 10000");
    const uint64_t empty = digest_of(*state, "f");
    (void)load_chunk(*state, "f", 5778, slice_of(ones, sizeof ones));
    assert_int_not_equal(digest_of(*state, "f"), empty);
    (void)load_chunk(*state, "f", 5778, slice_of(zeros, sizeof zeros));
    assert_int_equal(digest_of(*state, "f"), empty);
}

static void a_chunk_outside_a_bitmap_is_refused(void **state)
{
    expect_ok(*state, "bf.reserve f 0.1 20");
    expect_error(value_at(execute_line(*state, "bf.loadchunk f 1 ab"), 0), "bad data");
    expect_error(value_at(execute_line(*state, "bf.loadchunk f 2 ab"), 0), "invalid offset");
    expect_error(value_at(execute_line(*state, "bf.loadchunk f 18 ab"), 0), "invalid chunk");
    expect_error(value_at(execute_line(*state, "bf.loadchunk f 19 ab"), 0), "invalid offset");
    expect_error(value_at(execute_line(*state, "bf.loadchunk missing 3 ab"), 0), "not found");
}

static void a_large_filter_is_imported_in_parts(void **state)
{
    expect_ok(*state, "bf.reserve f 0.001 1000 expansion 2000");
    (void)count_true(*state, "bf.madd", "f", "", 3000);
    struct buf dump = dump_of(*state, "f");
    assert_true(import(*state, buf_slice(&dump)) > 2);
    assert_int_equal(digest_of(*state, "copy"), digest_of(*state, "f"));
    buf_done(&dump);
}

static void expect_same_in_chunks(struct slice string)
{
    struct buf encoded = {0};
    struct rdb_input input;
    struct rdb_chunks chunks;
    rdb_put_string(&encoded, string);
    assert_true(encoded.size < string.size);
    rdb_input_begin(&input, buf_slice(&encoded), NULL);
    assert_int_equal(rdb_chunks_begin(&chunks, &input), string.size);
    for (struct reader rest = reader_of(string); rest.left > 0;) {
        const struct slice wanted = reader_bytes(&rest, rest.left < 1000 ? rest.left : 1000);
        assert_true(slice_equal(rdb_chunks_next(&chunks, wanted.size), wanted));
    }
    assert_int_equal(input.window.size, 0);
    rdb_chunks_done(&chunks);
    buf_done(&encoded);
}

/* Unlike kvapp, Redis compresses a bitmap as a whole, so matches reach into earlier chunks. */
static void bitmaps_in_the_encodings_of_redis_are_read_in_chunks(void **state)
{
    struct buf bitmap = {0};
    struct prng prng;
    (void)state;
    prng_init(&prng, 1);
    while (bitmap.size < MB) {
        buf_put_u8(&bitmap, (uint8_t)(prng_chance(&prng, 1, 4) ? 1 << prng_next(&prng) % 8 : 0));
    }
    expect_same_in_chunks(buf_slice(&bitmap));
    expect_same_in_chunks(text("12345678"));
    buf_done(&bitmap);
}

static void a_sparse_filter_has_a_small_dump_of_predictable_size(void **state)
{
    expect_ok(*state, "bf.reserve f 0.01 50000000");
    (void)count_true(*state, "bf.madd", "f", "", 20);
    const struct item item = item_of(*state, "f");
    struct buf dump = dump_of(*state, "f");
    assert_in_range(dump_weight(&item), dump.size, 2 * MB);
    assert_int_equal(import(*state, buf_slice(&dump)), 1);
    assert_int_equal(digest_of(*state, "copy"), digest_of(*state, "f"));
    buf_done(&dump);
}

static void a_dump_that_exceeds_the_reply_is_not_built(void **state)
{
    struct words words = items("dump", "f", "", 0, 0);
    expect_ok(*state, "bf.reserve f 0.001 1073741824");
    const struct reply reply =
        query(*state, command_call(words.row, 0, buf_slice(&words.arguments)));
    assert_int_equal(reply.status, KV_ERR_REPLY_TOO_LARGE);
    assert_true(kv_store(((struct driver *)*state)->kv)->page.capacity < MB);
    buf_done(&words.arguments);
}

/* ---- damaged input ---- */

/* Each damaged copy is either refused, or a filter that passes kv_check after it was used. */
static void damaged_headers_and_dumps_give_no_unsound_filter(void **state)
{
    struct driver *driver = *state;
    struct buf header = {0};
    expect_ok(driver, "bf.reserve f 0.1 2 expansion 2000");
    (void)count_true(driver, "bf.madd", "f", "", 3);
    (void)scan_chunk(driver, "f", 0, &header);
    struct buf dump = dump_of(driver, "f");
    for (size_t bit = 0; bit < 8 * header.size; bit++) {
        header.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        (void)load_chunk(driver, "copy", 1, buf_slice(&header));
        header.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        (void)execute_line(driver, "bf.madd copy a b c");
        kv_check(driver->kv);
        (void)apply(driver, (struct command){.operation = OPERATION_DELETE, .key = text("copy")});
    }
    for (size_t bit = 0; bit < 8 * dump.size; bit++) {
        dump.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        (void)import(driver, buf_slice(&dump));
        dump.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        kv_check(driver->kv);
    }
    for (size_t size = 0; size < dump.size; size++) {
        assert_int_equal(import(driver, slice_of(dump.data, size)), 0);
    }
    buf_done(&header);
    buf_done(&dump);
}

static void a_load_with_invalid_parts_keeps_the_old_value(void **state)
{
    expect_ok(*state, "bf.reserve f 0.1 20");
    const uint64_t digest = digest_of(*state, "f");
    expect_error(value_at(execute_line(*state, "kv.load f replace MBbloom-- 0 B"), 0), "elements");
    expect_error(value_at(execute_line(*state, "kv.load f more MBbloom-- 0 S"), 0), "elements");
    assert_int_equal(digest_of(*state, "f"), digest);
}

static void a_filter_with_a_stray_block_is_not_sound(void **state)
{
    static const uint8_t bytes[16] = {1};
    const struct bloom_options options = {.flags = BLOOM_SCALING, .expansion = 2};
    const struct {
        uint64_t number;
        struct slice block;
        bool is_sound;
    } cases[] = {
        {UINT64_C(1) << 32, {bytes, 16}, true},
        {UINT64_C(1) << 32, {bytes, 8}, false},
        {UINT64_C(1) << 32 | 1, {bytes, 16}, false},
        {UINT64_C(2) << 32, {bytes, 16}, false},
        {1, {bytes, 16}, false},
        {0, {bytes, 16}, false},
    };
    struct subfilter first;
    (void)state;
    assert_true(subfilter_first(options, 20, 0.1, &first));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct collection filter = collection_new(TYPE_BLOOM);
        uint8_t key[WORD_SIZE];
        bloom_append(&filter.elements, options, &first);
        (void)elements_put(&filter.elements, words_key(cases[i].number, key), cases[i].block);
        assert_int_equal(bloom_is_sound(&filter), cases[i].is_sound);
        elements_release(filter.elements.root);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(items_set_the_same_bits_as_in_redis),
        TEST(a_full_filter_has_the_requested_error_rate),
        TEST(a_filter_that_has_grown_keeps_its_items_and_its_error_rate),
        TEST(one_call_adds_items_as_several_calls_do),
        TEST(a_nonscaling_filter_stops_at_the_first_item_without_room),
        TEST(a_filter_above_the_size_limit_is_not_created),
        TEST(a_filter_does_not_grow_beyond_the_size_limit),
        TEST(a_filter_stops_growing_when_its_error_rate_underflows),
        TEST(a_huge_filter_takes_memory_only_for_its_items),
        TEST(items_that_exceed_a_budget_change_nothing),
        TEST(a_filter_with_all_its_blocks_needs_no_more_memory),
        TEST(the_capacity_is_compared_with_the_memory_of_the_full_filter),
        TEST(an_entry_without_a_capacity_creates_and_scales_any_filter),
        TEST(a_snapshot_has_the_filter_as_it_was_at_its_start),
        TEST(scandump_and_loadchunk_copy_a_filter),
        TEST(a_chunk_of_zeros_frees_its_blocks),
        TEST(a_chunk_outside_a_bitmap_is_refused),
        TEST(a_large_filter_is_imported_in_parts),
        TEST(bitmaps_in_the_encodings_of_redis_are_read_in_chunks),
        TEST(a_sparse_filter_has_a_small_dump_of_predictable_size),
        TEST(a_dump_that_exceeds_the_reply_is_not_built),
        TEST(damaged_headers_and_dumps_give_no_unsound_filter),
        TEST(a_load_with_invalid_parts_keeps_the_old_value),
        TEST(a_filter_with_a_stray_block_is_not_sound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
