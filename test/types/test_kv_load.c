/* DUMP, and KV.LOAD, which RESTORE and `kvapp import` use. */
#include "store/encoding/reply_value.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"

#include "../store/kv_words.h"
#include "store/commands/check.h"

#include <math.h>

/* ---- what the tests share ---- */

static struct reply_value value_of(struct reply reply)
{
    struct reader reader = reader_of(reply.data);
    struct reply_value value;
    assert_int_equal(reply.status, 0);
    assert_true(reply_value_next(&reader, &value));
    return value;
}

static struct buf dump(struct driver *driver, const char *key)
{
    struct words words = words_begin("dump");
    struct buf copy = {0};
    add_text(&words, key);
    const struct reply_value value = value_of(execute_words(driver, &words));
    assert_int_equal(value.kind, VALUE_BYTES);
    buf_append_slice(&copy, value.bytes);
    return copy;
}

struct loading {
    struct load_arguments load;
    struct driver *driver;
    unsigned parts;
};

static bool apply_part(struct load_arguments *load)
{
    struct loading *loading = CONTAINER_OF(load, struct loading, load);
    const struct command call = {
        .operation = OPERATION_CALL,
        .number = LOAD_NUMBER,
        .arguments = buf_slice(&load->arguments),
    };
    assert_int_equal(command_check(&call), 0);
    assert_int_equal(value_of(apply(loading->driver, call)).kind, VALUE_OK);
    loading->parts++;
    return true;
}

/* Creates a key from a serialised value. Returns how many calls that takes. */
static unsigned restore(struct driver *driver, const char *key, struct slice value)
{
    struct rdb_input input;
    uint8_t type;
    struct loading loading = {
        .load = {.words = {text(key), text("NEW"), text("0")}, .part = apply_part},
        .driver = driver,
    };
    assert_true(rdb_open_dump(&input, value, &type));
    loading.load.kind = rdb_kind_of(&input, type);
    load_arguments_begin(&loading.load);
    assert_true(rdb_read_value(&input, type, &loading.load.sink));
    assert_true(apply_part(&loading.load));
    load_arguments_done(&loading.load);
    return loading.parts;
}

/* Dumps a key, restores it as another one, and checks that both are the same. */
static unsigned copy_by_dump(struct driver *driver, const char *key)
{
    struct buf before = dump(driver, key);
    const unsigned parts = restore(driver, "copy", buf_slice(&before));
    struct buf after = dump(driver, "copy");
    assert_true(slice_equal(buf_slice(&before), buf_slice(&after)));
    kv_check(driver->kv);
    buf_done(&before);
    buf_done(&after);
    return parts;
}

/* Returns the text of an error, or an empty one. It is valid until the next call. */
static const char *error_of(struct driver *driver, const char *line)
{
    static char text[256];
    const struct reply_value value = value_of(execute_line(driver, line));
    const struct slice error = value.kind == VALUE_ERROR ? value.bytes : slice_of_string("");
    (void)snprintf(text, sizeof text, "%.*s", (int)error.size, (const char *)error.data);
    return text;
}

/* ---- tests ---- */

static void a_dumped_value_of_each_type_gives_an_equal_key(void **state)
{
    static const char *const lines[][6] = {
        {"hset k f v g 12 h 1.5"},
        {"hset k f v g 12 h 1.5", "hpexpire k 500 fields 1 g", "hpexpire k 700 fields 1 f"},
        {"sadd k 1 2 -70000"},
        {"sadd k a b 1"},
        {"zadd k 1 a 2.5 b -inf c 1e300 d"},
        {"rpush k a 1 -5 a 123456789012"},
        {"xadd k 5-1 a 1 b 2", "xadd k 6-0 a 3 b 4", "xadd k 7-0 c 5", "xgroup|create create k g 0",
         "xreadgroup group g c count 2 streams k >", "xdel k 6-0"},
        {"xgroup|create create k g 0 mkstream"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct driver driver = driver_new(10, 10);
        for (size_t j = 0; j < 6 && lines[i][j] != NULL; j++) {
            assert_int_equal(execute_line(&driver, lines[i][j]).status, 0);
        }
        assert_int_equal(copy_by_dump(&driver, "k"), 1);
        driver_done(&driver);
    }
}

static void a_large_value_takes_several_calls(void **state)
{
    static const char *const names[] = {"rpush", "sadd", "hset", "zadd"};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct driver driver = driver_new(10, 10);
        for (int from = 0; from < 120000; from += 10000) {
            struct words words = words_begin(names[i]);
            add_text(&words, "k");
            for (int j = from; j < from + 10000; j++) {
                if (i >= 2) {
                    add_integer(&words, j);
                }
                add_integer(&words, j * INT64_C(1000000007));
            }
            assert_int_equal(execute_words(&driver, &words).status, 0);
        }
        assert_true(copy_by_dump(&driver, "k") > 1);
        driver_done(&driver);
    }
}

static void an_existing_key_is_only_replaced_if_asked(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)put(&driver, "k", "old");
    assert_non_null(strstr(error_of(&driver, "kv.load k NEW string 0 new"), "BUSYKEY"));
    assert_text(get(&driver, "k").data, "old");
    assert_string_equal(error_of(&driver, "kv.load k REPLACE string 0 new"), "");
    assert_text(get(&driver, "k").data, "new");
    assert_string_equal(error_of(&driver, "kv.load k REPLACE string 999 past"), "");
    assert_int_equal(get(&driver, "k").status, KV_ERR_NOT_FOUND);
    driver_done(&driver);
}

static void an_expiry_is_absolute_or_counted_from_now(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_string_equal(error_of(&driver, "kv.load a NEW set 1500 x"), "");
    assert_string_equal(error_of(&driver, "kv.load b NEW string +600 x"), "");
    assert_string_equal(error_of(&driver, "kv.load c NEW list +9223372036854775807 x"), "");
    assert_int_equal(kv_next_expiry(driver.kv), 1500);
    driver.time_ms = 1500;
    (void)put(&driver, "d", "x");
    assert_int_equal(kv_next_expiry(driver.kv), 1600);
    driver_done(&driver);
}

/* Native clients can send any bytes. */
static void wrong_elements_change_nothing(void **state)
{
    static const char *const lines[] = {
        "kv.load k NEW hash 0 f",        "kv.load k NEW zset 0 m 1.5",
        "kv.load k NEW stream 0 x",      "kv.load k NEW string 0 a b",
        "kv.load k NEW strange 0 a",     "kv.load k NEW string -1 a",
        "kv.load k OLD string 0 a",      "kv.load k MORE string 0 a",
        "kv.load none MORE set 0 a",     "kv.load text MORE set 0 a",
        "kv.load k NEW stream 0 E",      "kv.load k NEW stream 0 G",
        "kv.load k NEW stream 0 F12345", "kv.load k NEW stream 0 P1234",
    };
    (void)state;
    struct driver driver = driver_new(10, 10);
    (void)put(&driver, "text", "x");
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_string_not_equal(error_of(&driver, lines[i]), "");
        assert_int_equal(kv_key_count(driver.kv), 1);
    }
    const double not_a_number = NAN;
    struct words words = words_begin("kv.load");
    add_text(&words, "k");
    add_text(&words, "NEW");
    add_text(&words, "zset");
    add_text(&words, "0");
    add_text(&words, "member");
    buf_put_sized(&words.arguments, slice_of(&not_a_number, sizeof not_a_number));
    assert_int_equal(value_of(execute_words(&driver, &words)).kind, VALUE_ERROR);
    driver_done(&driver);
}

static void a_repeated_member_is_added_once(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    assert_int_equal(value_of(execute_line(&driver, "kv.load k NEW set 0 a b c b")).kind, VALUE_OK);
    assert_int_equal(value_of(execute_line(&driver, "scard k")).integer, 3);
    assert_int_equal(value_of(execute_line(&driver, "sismember k b")).integer, 1);
    kv_check(driver.kv);
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dumped_value_of_each_type_gives_an_equal_key),
        cmocka_unit_test(a_large_value_takes_several_calls),
        cmocka_unit_test(an_existing_key_is_only_replaced_if_asked),
        cmocka_unit_test(an_expiry_is_absolute_or_counted_from_now),
        cmocka_unit_test(wrong_elements_change_nothing),
        cmocka_unit_test(a_repeated_member_is_added_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
