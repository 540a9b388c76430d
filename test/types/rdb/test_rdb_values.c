/* What the samples of test/types/rdb do not have: types that no server at hand writes, and hostile
 * sizes.
 */
#include "base/memory.h"
#include "base/prng.h"
#include "types/rdb/file.h"
#include "types/rdb/lzf.h"
#include "types/rdb/write.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- what the tests share ---- */

struct listing {
    struct rdb_visitor visitor;
    struct rdb_sink sink;
    enum rdb_kind kind;
    struct buf text; /* "f=v f=v " */
};

static bool take(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct listing *listing = CONTAINER_OF(sink, struct listing, sink);
    for (size_t i = 0; i < count; i++) {
        if (listing->kind == RDB_KIND_STREAM) {
            buf_put_u8(&listing->text, strings[i].data[0]);
        } else if (listing->kind == RDB_KIND_HASH_EXPIRING && i == 2) {
            buf_print(&listing->text, "@%" PRIu64, get_u64(strings[i].data));
        } else {
            buf_print(&listing->text, i == 0 ? "%.*s" : "=%.*s", (int)strings[i].size,
                      (const char *)strings[i].data);
        }
    }
    buf_put_u8(&listing->text, ' ');
    return true;
}

static bool on_key(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key)
{
    struct listing *listing = CONTAINER_OF(visitor, struct listing, visitor);
    listing->kind = key->kind;
    buf_print(&listing->text, "%.*s: ", (int)key->name.size, (const char *)key->name.data);
    return rdb_read_value(input, key->type, &listing->sink);
}

static struct buf bytes_of(const char *hex)
{
    struct buf bytes = {0};
    for (char pair[3] = ""; *hex != '\0'; hex += 2) {
        hex += *hex == ' ';
        memcpy(pair, hex, 2);
        buf_put_u8(&bytes, (uint8_t)strtoul(pair, NULL, 16));
    }
    return bytes;
}

/* Reads a value of this type, given in hexadecimal digits. */
static void assert_value(uint8_t type, const char *hex, const char *expected)
{
    struct listing listing = {.sink = {.take = take}};
    struct rdb_input input;
    struct buf bytes = bytes_of(hex);
    rdb_input_begin(&input, buf_slice(&bytes), NULL);
    listing.kind = rdb_kind_of(&input, type);
    const bool is_read = rdb_read_value(&input, type, &listing.sink);
    buf_put_u8(&listing.text, 0);
    if (expected == NULL) {
        assert_false(is_read);
        assert_non_null(strstr(input.error, "at byte"));
    } else {
        assert_string_equal(input.error, "");
        assert_true(is_read);
        assert_string_equal((const char *)listing.text.data, expected);
        assert_int_equal(input.window.size, 0);
    }
    buf_done(&listing.text);
    buf_done(&bytes);
}

/* ---- tests ---- */

static void a_zipmap_is_a_hash(void **state)
{
    (void)state;
    assert_value(RDB_HASH_ZIPMAP, "0f 02 0161 0102 62 7878 0163 0200 6465 ff", "a=b c=de ");
    assert_value(RDB_HASH_ZIPMAP, "05 02 0161 0100", NULL);
    assert_value(RDB_HASH_ZIPMAP, "04 01 0161 ff", NULL);
}

static void the_value_of_a_module_is_skipped(void **state)
{
    (void)state;
    assert_value(RDB_MODULE,
                 "81 0102030405060708 02 05 01 80 01020304 03 00000000 "
                 "04 0000000000000000 05 02 7878 05 c3 02 08 0000 00",
                 "");
    assert_value(RDB_MODULE, "81 0102030405060708 09", NULL);
    assert_value(RDB_MODULE_OLD, "00", NULL);
}

/* The listpacks hold: a b; 7 x y; 7 x. */
#define NAMES "0d 0d000000 0200 816102 816202 ff "
#define VALUES "0f 0f000000 0300 0701 817802 817902 ff "
#define ONE_VALUE "0c 0c000000 0200 0701 817802 ff "

static void a_compact_hash_has_a_value_for_each_name(void **state)
{
    (void)state;
    assert_value(RDB_HASH_TEMPLATE, "01 02 0161 0162 0178 c005", "a=x b=5 ");
    assert_value(RDB_HASH_TEMPLATE, "00 " NAMES "0178 0179", "a=x b=y ");
    assert_value(RDB_HASH_TEMPLATE_LISTPACK, "00 " NAMES "0f 0f000000 0300 0701 817802 817902 ff",
                 "a=x b=y ");
    assert_value(RDB_HASH_TEMPLATE_LISTPACK, "00 " NAMES ONE_VALUE "00", NULL);
    assert_value(RDB_HASH_TEMPLATE_LISTPACK, "01 01 0161 " VALUES "00", NULL);
    assert_value(RDB_HASH_TEMPLATE, "02 " NAMES "0178 0179", NULL);
    assert_value(RDB_HASH_TEMPLATE, "01 00", NULL);
    assert_value(RDB_HASH_TEMPLATE, "01 81 00ffffffffffffff 0161", NULL);
    assert_value(RDB_HASH_SHARED_TEMPLATE, "07 0178 0179", NULL);
}

static void the_names_of_a_compact_hash_are_limited_together(void **state)
{
    (void)state;
    struct listing listing = {.sink = {.take = take}};
    struct rdb_input input;
    struct buf value = bytes_of("01 02 0161 0162 0178 0179");
    rdb_input_begin(&input, buf_slice(&value), NULL);
    input.packed_max = 8;
    assert_false(rdb_read_value(&input, RDB_HASH_TEMPLATE, &listing.sink));
    assert_non_null(strstr(input.error, "too large"));
    buf_done(&listing.text);
    buf_done(&value);
}

static void compact_hashes_share_the_templates_of_their_file(void **state)
{
    (void)state;
    struct listing listing = {.visitor = {.key = on_key}, .sink = {.take = take}};
    struct rdb_input input;
    struct buf file = {0};
    struct buf records = bytes_of("f2 07 02 0161 0162 f2 03 01 0163 fe00 1e 0168 " VALUES
                                  "20 0169 03 017a ff 0000000000000000");
    buf_print(&file, "REDIS0015");
    buf_append_slice(&file, buf_slice(&records));
    rdb_input_begin(&input, buf_slice(&file), NULL);
    assert_true(rdb_read_file(&input, &listing.visitor));
    buf_put_u8(&listing.text, 0);
    assert_string_equal((const char *)listing.text.data, "h: a=x b=y i: c=z ");
    buf_done(&listing.text);
    buf_done(&file);
    buf_done(&records);
}

/* Valkey 9 has another magic, and another hash with the number of one of Redis. */
static void a_file_of_valkey_9_has_fields_that_expire(void **state)
{
    (void)state;
    struct listing listing = {.visitor = {.key = on_key}, .sink = {.take = take}};
    struct rdb_input input;
    struct buf file = {0};
    struct buf key = bytes_of("fe00 16 0168 02 0161 0162 ffffffffffffffff 0163 0164 "
                              "e803000000000000 ff 0000000000000000");
    buf_print(&file, "VALKEY080");
    buf_append_slice(&file, buf_slice(&key));
    rdb_input_begin(&input, buf_slice(&file), NULL);
    assert_true(rdb_read_file(&input, &listing.visitor));
    buf_put_u8(&listing.text, 0);
    assert_string_equal((const char *)listing.text.data, "h: a=b@0 c=d@1000 ");
    buf_done(&listing.text);
    buf_done(&file);
    buf_done(&key);
}

/* A stream without entries, and one producer that has sent one. */
static void a_stream_of_redis_8_6_has_producers(void **state)
{
    (void)state;
    assert_value(RDB_STREAM_4,
                 "00 00 05 01 00 00 00 00 01 00 40 64 40 64 01 0170 01 0169 05 01 01 00", "F M ");
}

/* These are bytes that Redis 8.8 has written. One of two pending entries was given back. */
static void a_stream_of_redis_8_8_keeps_entries_that_were_given_back(void **state)
{
    (void)state;
    assert_value(RDB_STREAM_5,
                 "01 10 0000000000000001 0000000000000001 26 260000000f00020100010101816102000102"
                 "01000100010101040102010101000102010401ff 02 0201 0101 0000 02 01 0167 0201 02 "
                 "02 00000000000000010000000000000001 0000000000000000 01 "
                 "00000000000000020000000000000001 2f218baea2010000 01 01 0163 2f218baea2010000 "
                 "2f218baea2010000 01 00000000000000020000000000000001 "
                 "01 00000000000000010000000000000001 4064 4064 00 00 00",
                 "E E F G C P C P ");
}

static void an_array_of_redis_8_8_is_skipped(void **state)
{
    (void)state;
    assert_value(RDB_ARRAY,
                 "04 0100 00 03 017a 01 01 0100000000000000 02 02 0000000000000c40 "
                 "03 00 c30928017878e01b00017878",
                 "");
    assert_value(RDB_ARRAY, "01 00 00 09", NULL);
}

/* If the decoder believed these sizes, the test would need terabytes. */
static void sizes_beyond_the_data_are_errors(void **state)
{
    (void)state;
    assert_value(RDB_STRING, "81 00ffffffffffffff 61", NULL);
    assert_value(RDB_STRING, "c3 01 81 00ffffffffffffff 00", NULL);
    assert_value(RDB_STRING, "c3 81 00ffffffffffffff 01 00", NULL);
    assert_value(RDB_LIST, "81 00ffffffffffffff 0161", NULL);
    assert_value(RDB_SET_INTSET, "08 02000000 ffffffff", NULL);
    assert_value(RDB_LIST_LISTPACKS, "81 00ffffffffffffff 02 07 07000000 0000 ff", NULL);
    assert_value(RDB_STREAM_2, "00 00 00 00 00 00 00 00 00 81 00ffffffffffffff 0167", NULL);
    assert_value(RDB_STRING, "ff", NULL);
    assert_value(RDB_TYPES, "00", NULL);
}

static void long_strings_are_skipped_and_measured(void **state)
{
    (void)state;
    struct rdb_input input;
    struct buf room = {0};
    struct buf bytes = bytes_of("05 6162636465 02 7879");
    rdb_input_begin(&input, buf_slice(&bytes), NULL);
    input.string_max = 4;
    assert_int_equal(rdb_read_string(&input, &room).size, 0);
    assert_int_equal(input.skipped, 5);
    assert_int_equal(rdb_read_string(&input, &room).size, 2);
    assert_false(input.has_error);
    buf_done(&bytes);
    buf_done(&room);
}

static void compressed_bytes_become_the_same_again(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 7);
    for (size_t round = 0; round < 300; round++) {
        const size_t size = prng_between(&prng, 1, round < 250 ? 300 : 30000);
        const uint64_t letters = prng_between(&prng, 1, 40);
        uint8_t *bytes = memory_new(size, 1);
        uint8_t *again = memory_new(size, 1);
        struct buf compressed = {0};
        for (size_t i = 0; i < size; i++) {
            bytes[i] = (uint8_t)prng_between(&prng, 0, letters);
        }
        if (lzf_compress(slice_of(bytes, size), size, &compressed)) {
            assert_true(compressed.size < size);
            assert_true(lzf_decompress(buf_slice(&compressed), again, size));
            assert_memory_equal(bytes, again, size);
            assert_false(lzf_decompress(buf_slice(&compressed), again, size - 1));
        } else {
            assert_int_equal(compressed.size, 0);
        }
        buf_done(&compressed);
        free(bytes);
        free(again);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_zipmap_is_a_hash),
        cmocka_unit_test(the_value_of_a_module_is_skipped),
        cmocka_unit_test(a_compact_hash_has_a_value_for_each_name),
        cmocka_unit_test(the_names_of_a_compact_hash_are_limited_together),
        cmocka_unit_test(compact_hashes_share_the_templates_of_their_file),
        cmocka_unit_test(a_file_of_valkey_9_has_fields_that_expire),
        cmocka_unit_test(a_stream_of_redis_8_6_has_producers),
        cmocka_unit_test(a_stream_of_redis_8_8_keeps_entries_that_were_given_back),
        cmocka_unit_test(an_array_of_redis_8_8_is_skipped),
        cmocka_unit_test(sizes_beyond_the_data_are_errors),
        cmocka_unit_test(long_strings_are_skipped_and_measured),
        cmocka_unit_test(compressed_bytes_become_the_same_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
