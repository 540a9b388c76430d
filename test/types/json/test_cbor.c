/* Tests of the conversion of Redis's CBOR to JSON text (types/json/cbor.h). */
#include "base/number.h"
#include "base/prng.h"
#include "base/utf8.h"
#include "types/json/cbor.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SEED = 86, LEVELS_MAX = 127 };

/* From a DUMP payload of Redis 8.8. */
static const char DOCUMENT_HEX[] =
    "ad617362c3a961692661751bffffffffffffffff6166fb3fb999999999999a6177f94000616282f5f66562797465"
    "73d84d4601000200fa0065736d616c6cd84842ff056477696465d84e4870110100ffffffff646c6f6e67d84f5000"
    "00000001000000ffffffffffffffff6468616c66d854440038003e647265616cd856509a9999999999b93f9a9999"
    "999999c93f616fa2617aa0616180";
static const char DOCUMENT[] =
    "{\"s\":\"é\",\"i\":-7,\"u\":18446744073709551615,\"f\":0.1,\"w\":2.0,\"b\":[true,null],"
    "\"bytes\":[1,2,250],\"small\":[-1,5],\"wide\":[70000,-1],\"long\":[4294967296,-1],"
    "\"half\":[0.5,1.5],\"real\":[0.1,0.2],\"o\":{\"z\":{},\"a\":[]}}";

static void put_hex(struct buf *bytes, const char *hex)
{
    for (; *hex != '\0'; hex += 2) {
        const int high = number_hex_digit((uint8_t)hex[0]);
        buf_put_u8(bytes, (uint8_t)(16 * high + number_hex_digit((uint8_t)hex[1])));
    }
}

/* `expected` is NULL if the conversion must fail. */
static void check(struct slice cbor, size_t size_max, const char *expected)
{
    struct buf text = {0};
    buf_put_u8(&text, '>');
    const bool is_converted = cbor_to_json(cbor, size_max, &text);
    buf_put_u8(&text, '\0');
    assert_string_equal((const char *)text.data + 1, expected == NULL ? "" : expected);
    assert_int_equal(is_converted, expected != NULL);
    buf_done(&text);
}

static void check_hex(const char *hex, const char *expected)
{
    struct buf cbor = {0};
    put_hex(&cbor, hex);
    check(buf_slice(&cbor), SIZE_MAX, expected);
    buf_done(&cbor);
}

static void a_document_of_redis_is_converted(void **state)
{
    (void)state;
    check_hex(DOCUMENT_HEX, DOCUMENT);
    check_hex("f4", "false");
}

static void numbers_keep_their_exact_values(void **state)
{
    (void)state;
    check_hex("85001818293863190100", "[0,24,-10,-100,256]");
    check_hex("3b7fffffffffffffff", "-9223372036854775808");
    check_hex("3bffffffffffffffff", "-18446744073709551616");
    check_hex("83f98000f90001f97bff", "[-0.0,5.960464477539063e-8,65504.0]");
    check_hex("fa3dcccccd", "0.10000000149011612");
}

static void typed_arrays_become_arrays(void **state)
{
    (void)state;
    check_hex("d84040", "[]");
    check_hex("d8404201c8", "[1,200]");
    check_hex("d8454260ea", "[60000]");
    check_hex("d8464400286bee", "[4000000000]");
    check_hex("d847480000000000000080", "[9223372036854775808]");
    check_hex("d84d42d4fe", "[-300]");
    check_hex("d84f480000000000000080", "[-9223372036854775808]");
    check_hex("d85548c050c3470000803e", "[100001.5,0.25]");
    check_hex("da0001000044c03f00c0", "[1.5,-2.0]");
}

static void strings_and_names_are_escaped(void **state)
{
    (void)state;
    check_hex("a261226961225c0a001f2fc3a96060",
              "{\"\\\"\":\"a\\\"\\\\\\n\\u0000\\u001f/é\",\"\":\"\"}");

    enum { COUNT = 5000 };
    struct buf cbor = {0};
    struct buf expected = {0};
    put_hex(&cbor, "793a99"); /* 3 * COUNT + 1 bytes */
    buf_print(&expected, "\"");
    for (int i = 0; i < COUNT; i++) {
        buf_print(&cbor, "李");
        buf_print(&expected, "李");
    }
    buf_print(&cbor, "\t");
    buf_print(&expected, "\\t\"%c", '\0');
    check(buf_slice(&cbor), SIZE_MAX, (const char *)expected.data);
    buf_done(&cbor);
    buf_done(&expected);
}

static void items_without_an_equivalent_are_rejected(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "0000",                   /* two values */
        "1c",                     /* a reserved head */
        "4100",                   /* bytes without a tag */
        "61ff",                   /* not UTF-8 */
        "9fff",                   /* an indefinite length */
        "a10101",                 /* a name that is no string */
        "bb8000000000000000",     /* 2^63 members */
        "f7",                     /* undefined */
        "f814",                   /* false in two bytes */
        "f97c00",                 /* infinity */
        "d85442007e",             /* NaN in a typed array */
        "d84543000000",           /* half an element */
        "d841420001",             /* a big-endian array */
        "d84080",                 /* a tag without bytes */
        "d8405bffffffffffffffff", /* more bytes than there are */
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check_hex(cases[i], NULL);
    }
}

static bool converts_nested(int arrays, const char *innermost_hex)
{
    struct buf cbor = {0};
    struct buf text = {0};
    for (int i = 0; i < arrays; i++) {
        put_hex(&cbor, "81");
    }
    put_hex(&cbor, innermost_hex);
    const bool is_converted = cbor_to_json(buf_slice(&cbor), SIZE_MAX, &text);
    buf_done(&cbor);
    buf_done(&text);
    return is_converted;
}

static void nesting_is_limited_to_127_levels(void **state)
{
    (void)state;
    assert_true(converts_nested(LEVELS_MAX, "00"));
    assert_false(converts_nested(LEVELS_MAX, "a0"));
    assert_true(converts_nested(LEVELS_MAX - 1, "d84040"));
    assert_false(converts_nested(LEVELS_MAX, "d84040"));
}

static void truncated_input_and_oversized_text_are_rejected(void **state)
{
    (void)state;
    struct buf cbor = {0};
    put_hex(&cbor, DOCUMENT_HEX);
    for (size_t size = 0; size < cbor.size; size++) {
        check(slice_of(cbor.data, size), SIZE_MAX, NULL);
    }
    for (size_t size_max = 0; size_max < strlen(DOCUMENT); size_max++) {
        check(buf_slice(&cbor), size_max, NULL);
    }
    check(buf_slice(&cbor), strlen(DOCUMENT), DOCUMENT);
    buf_done(&cbor);
}

static void random_damage_gives_valid_utf8_or_an_error(void **state)
{
    (void)state;
    struct prng prng;
    print_message("# seed %d\n", SEED);
    prng_init(&prng, SEED);
    for (int round = 0; round < 10000; round++) {
        struct buf cbor = {0};
        struct buf text = {0};
        put_hex(&cbor, DOCUMENT_HEX);
        for (int i = 0; i <= round % 3; i++) {
            const size_t at = prng_between(&prng, 0, cbor.size - 1);
            cbor.data[at] = (uint8_t)prng_next(&prng);
        }
        const bool is_converted = cbor_to_json(buf_slice(&cbor), SIZE_MAX, &text);
        assert_int_equal(is_converted, text.size > 0);
        assert_true(utf8_is_valid(buf_slice(&text)));
        buf_done(&cbor);
        buf_done(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_document_of_redis_is_converted),
        cmocka_unit_test(numbers_keep_their_exact_values),
        cmocka_unit_test(typed_arrays_become_arrays),
        cmocka_unit_test(strings_and_names_are_escaped),
        cmocka_unit_test(items_without_an_equivalent_are_rejected),
        cmocka_unit_test(nesting_is_limited_to_127_levels),
        cmocka_unit_test(truncated_input_and_oversized_text_are_rejected),
        cmocka_unit_test(random_damage_gives_valid_utf8_or_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
