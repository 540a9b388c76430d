/* Times as people type them, on a machine in central Europe. */
#include "tools/common/time_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

static const uint64_t now_ms = 1798466700000; /* 2026-12-28T14:05:00Z */

static void each_form_is_understood(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"now", "2026-12-28T14:05:00.000Z"},
        {"10m ago", "2026-12-28T13:55:00.000Z"},
        {" 1h30m ago ", "2026-12-28T12:35:00.000Z"},
        {"1.5 Hours ago", "2026-12-28T12:35:00.000Z"},
        {"2 days 250ms ago", "2026-12-26T14:04:59.750Z"},
        {"@1798466700.5", "2026-12-28T14:05:00.500Z"},
        {"2026-12-28T14:05:30Z", "2026-12-28T14:05:30.000Z"},
        {"2026-12-28t14:05:30.123456789z", "2026-12-28T14:05:30.123Z"},
        {"2026-12-28T14:05:30-03:30", "2026-12-28T17:35:30.000Z"},
        {"2026-12-28 14:05 +0200", "2026-12-28T12:05:00.000Z"},
        {"2026-12-28 14:05 UTC+2", "2026-12-28T12:05:00.000Z"},
        {"2026-12-28 14:05", "2026-12-28T13:05:00.000Z"},
        {"2026-07-01 14:05", "2026-07-01T12:05:00.000Z"},
        {"2026-12-28", "2026-12-27T23:00:00.000Z"},
        {"14:05", "2026-12-28T13:05:00.000Z"},
        {"15:06", "2026-12-27T14:06:00.000Z"},
        {"today 15:06", "2026-12-28T14:06:00.000Z"},
        {"14:05 utc", "2026-12-28T14:05:00.000Z"},
        {"yesterday 2:05pm", "2026-12-27T13:05:00.000Z"},
        {"12 am", "2026-12-27T23:00:00.000Z"},
        {"2026-10-25 02:30 CEST", "2026-10-25T00:30:00.000Z"},
        {"2026-10-25 02:30 cet", "2026-10-25T01:30:00.000Z"},
        {"2026-10-25 03:00", "2026-10-25T02:00:00.000Z"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char error[256] = "";
        uint64_t ms = 0;
        if (!time_text_parse(cases[i][0], now_ms, &ms, error, sizeof error)) {
            fail_msg("%s: %s", cases[i][0], error);
        }
        assert_string_equal(time_text_utc(ms).text, cases[i][1]);
    }
}

static void mistakes_are_explained(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", "invalid time"},
        {"10m", "invalid time"},
        {"ago", "invalid time"},
        {"@", "invalid time"},
        {"14", "invalid time"},
        {"24:00", "invalid time"},
        {"13:00pm", "invalid time"},
        {"2026-02-29 14:05", "invalid time"},
        {"14:05 +25:00", "invalid time"},
        {"999999999 weeks ago", "before 1970"},
        {"2026-10-25 02:30", "+02:00 for the first time or +01:00 for the second"},
        {"2026-03-29 02:30", "did not occur"},
        {"14:05 PST", "different abbreviation"},
        {"14:05 Mars/Olympus", "unknown time zone"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char error[256] = "";
        uint64_t ms = 0;
        if (time_text_parse(cases[i][0], now_ms, &ms, error, sizeof error) ||
            strstr(error, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], error);
        }
    }
}

static void a_printed_time_can_be_typed(void **state)
{
    (void)state;
    char error[256];
    uint64_t ms = 0;
    const struct time_text printed = time_text_local(now_ms + 7);
    assert_string_equal(printed.text, "2026-12-28T15:05:00.007+01:00");
    assert_true(time_text_parse(printed.text, 0, &ms, error, sizeof error));
    assert_int_equal(ms, now_ms + 7);
}

int main(void)
{
    (void)setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_form_is_understood),
        cmocka_unit_test(mistakes_are_explained),
        cmocka_unit_test(a_printed_time_can_be_typed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
