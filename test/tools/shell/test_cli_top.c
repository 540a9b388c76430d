/* How `top` merges the answers of servers, and prints them: cli/top. */
#include "tools/shell/top/top_report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NAME(text) .name = (text), .name_size = sizeof(text) - 1

/* Adds the answer of a server that has counted for so many seconds. */
static void add(struct top_report *report, uint64_t id, uint64_t time_s, uint64_t window_s,
                const struct kvapp_activity_entry *entries, size_t count)
{
    const struct kvapp_activity activity = {
        .address = "h:1",
        .error = "",
        .id = id,
        .time_us = time_s * 1000000,
        .window_us = window_s * 1000000,
        .reads = 30,
        .writes = 10,
        .keys = 5,
        .visited = 5,
        .count = count,
        .entries = entries,
    };
    top_report_add(report, &activity);
}

static void expect_text(struct top_report *report, size_t lines, const char *expected)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    top_report_sort(report);
    top_output_text(out, report, lines);
    (void)fclose(out);
    assert_string_equal(text, expected);
    free(text);
}

static void requests_of_all_servers_are_added(void **state)
{
    (void)state;
    struct top_report report = {0};
    const struct kvapp_activity_entry first[] = {
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {20, 0}, NAME("a")},
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {0, 10}, NAME("b")},
        {.kind = KVAPP_ACTIVITY_LARGE_KEY, .numbers = {700, 1}, NAME("b")},
    };
    const struct kvapp_activity_entry second[] = {
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {30, 0}, NAME("b")},
        {.kind = KVAPP_ACTIVITY_KEY, .database = 3, .numbers = {2, 0}, NAME("b")},
        {.kind = KVAPP_ACTIVITY_LARGE_KEY, .numbers = {600, 1}, NAME("b")},
        {.kind = (enum kvapp_activity_kind)99, .numbers = {2, 0}, NAME("of a newer server")},
    };
    add(&report, 1, 100, 1, first, 3);
    add(&report, 2, 7, 2, second, 4);
    expect_text(&report, SIZE_MAX,
                "2 of 2 servers, 45 reads/s, 15 writes/s, 5 keys\n"
                "\n"
                "READS/S  WRITES/S  KEY\n"
                "     15        10  b\n"
                "     20         0  a\n"
                "    1.0         0  b  (database 3)\n"
                "\n"
                "BYTES  TYPE  LARGEST KEYS\n"
                "  700  hash  b\n");
    top_report_done(&report);
}

static void names_cannot_control_the_terminal(void **state)
{
    (void)state;
    struct top_report report = {0};
    const struct kvapp_activity_entry entries[] = {
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {0, 10}, NAME("\033[2J\n")},
        {.kind = KVAPP_ACTIVITY_CLIENT, .numbers = {0, 10}, NAME("10.0.0.5 app \a")},
    };
    add(&report, 1, 100, 1, entries, 2);
    expect_text(&report, SIZE_MAX,
                "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n"
                "\n"
                "READS/S  WRITES/S  KEY\n"
                "      0        10  \\x1b[2J\\x0a\n"
                "\n"
                "READS/S  WRITES/S  CLIENT\n"
                "      0        10  10.0.0.5 app \\x07\n");
    top_report_done(&report);
}

static void commands_show_what_has_changed_since_the_last_answer(void **state)
{
    (void)state;
    struct top_report report = {0};
    struct kvapp_activity_entry entries[] = {
        {.kind = KVAPP_ACTIVITY_REDIS_COMMAND, .numbers = {1000, 5000000}, NAME("get")},
        {.kind = KVAPP_ACTIVITY_NATIVE_COMMAND, .numbers = {70, 900}, NAME("put")},
        {.kind = KVAPP_ACTIVITY_REDIS_COMMAND, .numbers = {20, 30000}, NAME("set")},
    };
    add(&report, 1, 100, 1, entries, 2);
    expect_text(&report, SIZE_MAX, "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n");
    top_report_clear(&report);
    entries[0].numbers[0] += 40;
    entries[0].numbers[1] += 10000;
    add(&report, 1, 102, 1, entries, 3);
    expect_text(&report, SIZE_MAX,
                "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n"
                "\n"
                "CALLS/S  MS EACH  TIME  COMMAND\n"
                "     10    1.500   75%  set\n"
                "     20    0.250   25%  get\n");
    top_report_done(&report);
}

static void tables_share_the_lines_of_the_terminal(void **state)
{
    (void)state;
    struct top_report report = {0};
    const struct kvapp_activity_entry entries[] = {
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {3, 0}, NAME("a")},
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {2, 0}, NAME("b")},
        {.kind = KVAPP_ACTIVITY_KEY, .numbers = {1, 0}, NAME("c")},
        {.kind = KVAPP_ACTIVITY_PREFIX, .numbers = {6, 0}, NAME("x:")},
    };
    add(&report, 1, 100, 1, entries, 4);
    expect_text(&report, 8,
                "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n"
                "\n"
                "READS/S  WRITES/S  KEY\n"
                "    3.0         0  a\n"
                "    2.0         0  b\n"
                "\n"
                "READS/S  WRITES/S  KEYS WITH PREFIX\n"
                "    6.0         0  x:\n");
    top_report_done(&report);
}

static void memory_comes_from_the_server_that_has_scanned_most(void **state)
{
    (void)state;
    enum { ETCD = KVAPP_ACTIVITY_ETCD_DATABASE };
    struct top_report report = {0};
    const struct kvapp_activity_entry behind[] = {
        {.kind = KVAPP_ACTIVITY_PREFIX_MEMORY, .numbers = {50, 1}, NAME("a:")},
        {.kind = KVAPP_ACTIVITY_MEMORY_SCAN, .numbers = {1, 10}},
    };
    const struct kvapp_activity_entry ahead[] = {
        {KVAPP_ACTIVITY_LARGE_ETCD_KEY, ETCD, {250, 0}, NAME("/b/c")},
        {KVAPP_ACTIVITY_PREFIX_MEMORY, 3, {100, 2}, NAME("a:")},
        {KVAPP_ACTIVITY_PREFIX_MEMORY, ETCD, {300, 1}, NAME("/b/")},
        {KVAPP_ACTIVITY_TYPE_MEMORY, 3, {100, 2}, NAME("hash")},
        {KVAPP_ACTIVITY_TYPE_MEMORY, ETCD, {300, 1}, NAME("etcd")},
        {.kind = KVAPP_ACTIVITY_MEMORY_SCAN, .numbers = {5, 10}},
    };
    add(&report, 1, 100, 1, behind, 2);
    add(&report, 2, 100, 1, ahead, 6);
    add(&report, 3, 100, 1, behind, 2);
    expect_text(&report, SIZE_MAX,
                "3 of 3 servers, 90 reads/s, 30 writes/s, 5 keys "
                "(sizes are incomplete: 50% scanned)\n"
                "Memory by type: etcd 300 B, hash (database 3) 100 B\n"
                "\n"
                "BYTES    TYPE  LARGEST KEYS\n"
                "  250  string  /b/c  (etcd)\n"
                "\n"
                "MEMORY  SHARE  KEYS  LARGEST PREFIXES\n"
                " 300 B    75%     1  /b/  (etcd)\n"
                " 100 B    25%     2  a:  (database 3)\n");
    top_report_done(&report);
}

static void omitted_keyspaces_are_reported(void **state)
{
    (void)state;
    struct top_report report = {0};
    const struct kvapp_activity_entry entries[] = {
        {.kind = KVAPP_ACTIVITY_OMITTED, .database = 3},
        {.kind = KVAPP_ACTIVITY_OMITTED, .database = KVAPP_ACTIVITY_ETCD_DATABASE},
    };
    add(&report, 1, 100, 1, entries, 2);
    expect_text(&report, SIZE_MAX,
                "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n"
                "Some databases are omitted: they need +select.\n"
                "etcd keys are omitted: they need +kv.etcd, and +sync after `auth enable`.\n"
                "etcd users can see their keys on the console's Memory tab.\n");
    top_report_clear(&report);
    add(&report, 1, 101, 1, entries, 0);
    expect_text(&report, SIZE_MAX, "1 of 1 servers, 30 reads/s, 10 writes/s, 5 keys\n");
    top_report_done(&report);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_of_all_servers_are_added),
        cmocka_unit_test(names_cannot_control_the_terminal),
        cmocka_unit_test(commands_show_what_has_changed_since_the_last_answer),
        cmocka_unit_test(tables_share_the_lines_of_the_terminal),
        cmocka_unit_test(memory_comes_from_the_server_that_has_scanned_most),
        cmocka_unit_test(omitted_keyspaces_are_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
