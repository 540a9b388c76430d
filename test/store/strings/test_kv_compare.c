/* SET with conditions about the old value, DELEX, DELIFEQ and DIGEST. Redis 7.0 does not have them,
 * so the comparison with it cannot test them. */
#include "../kv_requests.h"

static void check(const struct exchange *exchanges, size_t count)
{
    struct driver driver = driver_new(10, 10);
    assert_exchanges(&driver, exchanges, count);
    driver_done(&driver);
}

static void set_compares_the_old_value(void **state)
{
    static const struct exchange exchanges[] = {
        {"SET k 1 IFEQ 1", "null"},
        {"GET k", "null"},
        {"SET k 1 IFNE 1", "OK"},
        {"SET k 2 IFEQ 1", "OK"},
        {"SET k 3 IFEQ 1", "null"},
        {"SET k 3 IFNE 2", "null"},
        {"SET k 3 IFEQ 1 GET", "\"2\""},
        {"SET k 3 GET IFEQ 2", "\"2\""},
        {"GET k", "\"3\""},
        {"SET new 1 IFNE 2 GET", "null"},
        {"GET new", "\"1\""},
        {"SET k Hello~world", "OK"},
        {"SET k 1 IFDNE b6acb9d84a38ff74", "null"},
        {"SET k 1 ifdeq B6ACB9D84A38FF74", "OK"},
        {"SET k 1 IFDEQ 1", "ERR must be exactly 16 hexadecimal characters"},
        {"SET absent 1 IFDEQ b6acb9d84a38ff74", "null"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void a_compared_set_has_the_other_options(void **state)
{
    static const struct exchange exchanges[] = {
        {"SET k 1", "OK"},
        {"SET k 2 IFEQ 1 EX 10", "OK"},
        {"PTTL k", "10000"},
        {"SET k 3 KEEPTTL IFEQ 2", "OK"},
        {"PTTL k", "10000"},
        {"SET k 4 IFEQ 3 PXAT 5000", "OK"},
        {"PTTL k", "4000"},
        {"SET k 5 IFEQ 4", "OK"},
        {"PTTL k", "-1"},
        {"SET k 6 IFEQ 5 EX 0", "ERR invalid expire time in 'set' command"},
        {"SET k 6 IFEQ 5 EX x", "ERR value is not an integer or out of range"},
        {"SET k 6 IFEQ", "ERR syntax error"},
        {"SET k 6 IFEQ 5 NX", "ERR syntax error"},
        {"SET k 6 XX IFEQ 5", "ERR syntax error"},
        {"SET k 6 IFEQ 5 IFNE 6", "ERR syntax error"},
        {"GET k", "\"5\""},
        {"SADD s 1", "1"},
        {"SET s 1 IFNE 2", "WRONG_TYPE"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void a_key_is_deleted_if_its_value_is_as_expected(void **state)
{
    static const struct exchange exchanges[] = {
        {"SET k abc123", "OK"},
        {"DELIFEQ k xyz", "0"},
        {"DELIFEQ k abc123", "1"},
        {"DELIFEQ k abc123", "0"},
        {"SADD s 1", "1"},
        {"DELIFEQ s 1", "WRONG_TYPE"},
        {"DELEX s IFEQ 1", "ERR Key should be of string type if conditions are specified"},
        {"DELEX s", "1"},
        {"DELEX s", "0"},
        {"SET k Hello~world", "OK"},
        {"DIGEST k", "\"b6acb9d84a38ff74\""},
        {"DIGEST s", "null"},
        {"DELEX k IFEQ x", "0"},
        {"DELEX k IFNE Hello~world", "0"},
        {"DELEX k IFDNE b6acb9d84a38ff74", "0"},
        {"DELEX k IFDEQ 0", "ERR must be exactly 16 hexadecimal characters"},
        {"DELEX k XX 1", "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"},
        {"DELEX k IFEQ", "ERR wrong number of arguments for 'delex' command"},
        {"DELEX k IFDEQ b6acb9d84a38ff74", "1"},
        {"DELEX k IFNE x", "0"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(set_compares_the_old_value),
        cmocka_unit_test(a_compared_set_has_the_other_options),
        cmocka_unit_test(a_key_is_deleted_if_its_value_is_as_expected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
