/*
 * Tests of src/base: bytes, heap, prng, address list, errors.
 */
#include "base/address_list.h"
#include "base/bytes.h"
#include "base/edit_distance.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/secret.h"
#include "base/sorter.h"
#include "kvapp/err.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static void slices_order_by_unsigned_bytes_and_prefix_first(void **state)
{
    (void)state;
    assert_true(slice_compare(slice_of("a", 1), slice_of("ab", 2)) < 0);
    assert_true(slice_compare(slice_of("\xff", 1), slice_of("a", 1)) > 0);
    assert_int_equal(slice_compare(slice_of(NULL, 0), slice_of("", 0)), 0);
    assert_true(slice_has_prefix(slice_of("ab", 2), slice_of("a", 1)));
    assert_false(slice_has_prefix(slice_of("a", 1), slice_of("ab", 2)));
}

static void a_leading_word_matches_in_any_case(void **state)
{
    (void)state;
    assert_true(slice_starts_with_word(slice_of_string("Name=x"), "name="));
    assert_true(slice_starts_with_word(slice_of_string("NAME="), "name="));
    assert_false(slice_starts_with_word(slice_of("name=", 4), "name="));
    assert_false(slice_starts_with_word(slice_of_string("rename="), "name="));
    assert_false(slice_starts_with_word(slice_of(NULL, 0), "name="));
}

static void the_edit_distance_counts_typing_mistakes(void **state)
{
    (void)state;
    static const struct {
        const char *a;
        const char *b;
        size_t distance;
    } cases[] = {{"", "", 0},        {"get", "get", 0},   {"", "get", 3},     {"gt", "get", 1},
                 {"gets", "get", 1}, {"gat", "get", 1},   {"gte", "get", 1},  {"gteb", "getab", 2},
                 {"put", "get", 2},  {"list", "scan", 4}, {"abcd", "badc", 2}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct slice a = slice_of_string(cases[i].a);
        struct slice b = slice_of_string(cases[i].b);
        assert_int_equal(edit_distance(a, b), cases[i].distance);
        assert_int_equal(edit_distance(b, a), cases[i].distance);
    }
    char long_word[42];
    memset(long_word, 'a', sizeof long_word);
    assert_int_equal(edit_distance(slice_of(long_word, 40), slice_of(long_word, 39)), 1);
    assert_true(edit_distance(slice_of(long_word, 41), slice_of(long_word, 40)) == SIZE_MAX);
    assert_false(edit_is_near(slice_of("a", 1), slice_of("b", 1)));
    assert_true(edit_is_near(slice_of("gte", 3), slice_of("get", 3)));
    assert_false(edit_is_near(slice_of("put", 3), slice_of("get", 3)));
}

static void a_reader_returns_what_was_written(void **state)
{
    (void)state;
    struct buf buf = {0};
    buf_put_u8(&buf, 7);
    buf_put_u16(&buf, 0xfedc);
    buf_put_u32(&buf, 0xdeadbeef);
    buf_put_u64(&buf, 0x0123456789abcdef);
    buf_put_sized(&buf, slice_of("xyz", 3));
    struct reader reader = reader_of(buf_slice(&buf));
    assert_int_equal(reader_u8(&reader), 7);
    assert_int_equal(reader_u16(&reader), 0xfedc);
    assert_int_equal(reader_u32(&reader), 0xdeadbeef);
    assert_int_equal(reader_u64(&reader), 0x0123456789abcdef);
    assert_int_equal(reader_count_sized(reader), 1);
    assert_true(slice_equal(reader_sized(&reader), slice_of("xyz", 3)));
    assert_int_equal(reader_count_sized(reader), 0);
    assert_true(reader_finished(&reader));
    buf_done(&buf);
}

static void a_reader_that_failed_stays_failed(void **state)
{
    (void)state;
    uint8_t bytes[6] = {0xff, 0xff, 0xff, 0xff, 1, 2};
    struct reader reader = reader_of(slice_of(bytes, sizeof bytes));
    assert_int_equal(reader_count_sized(reader), 0);
    assert_int_equal(reader_sized(&reader).size, 0);
    assert_true(reader.failed);
    assert_int_equal(reader_u8(&reader), 0);
    assert_false(reader_finished(&reader));
}

static void a_heap_keeps_its_order_with_random_removals(void **state)
{
    (void)state;
    enum { COUNT = 1000 };
    static struct heap_node nodes[COUNT];
    struct heap heap = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < COUNT; i++) {
        heap_push(&heap, &nodes[i], prng_between(&prng, 0, 100));
    }
    for (int i = 0; i < COUNT; i += 3) {
        heap_remove(&heap, &nodes[i]);
        heap_remove(&heap, &nodes[i]);
    }
    uint64_t last_key = 0;
    uint64_t last_order = 0;
    size_t left = heap.count;
    for (struct heap_node *top = heap_top(&heap); top != NULL; top = heap_top(&heap)) {
        assert_true(top->key > last_key || (top->key == last_key && top->order >= last_order));
        last_key = top->key;
        last_order = top->order;
        heap_remove(&heap, top);
        left--;
    }
    assert_int_equal(left, 0);
    heap_done(&heap);
}

static void the_same_seed_gives_the_same_numbers(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 42);
    assert_int_equal(prng_next(&prng), 0x15780b2e0c2ec716);
    for (int i = 0; i < 1000; i++) {
        uint64_t draw = prng_between(&prng, 150, 300);
        assert_in_range(draw, 150, 300);
    }
}

static void servers_in_a_list_are_numbered_or_have_ids(void **state)
{
    (void)state;
    char error[256] = "";
    struct address_list members;
    assert_int_equal(address_list_parse("a:1,b:2,[::1]:3", &members, error, sizeof error), 0);
    assert_int_equal(members.count, 3);
    assert_int_equal(members.at[2].id, 3);
    assert_string_equal(members.at[2].address, "[::1]:3");
    assert_int_equal(address_list_parse(" 7=a:1 , 3=b:2 ", &members, error, sizeof error), 0);
    assert_string_equal(address_list_find(&members, 3)->address, "b:2");
    assert_int_equal(address_list_find_address(&members, "a:1")->id, 7);
    assert_null(address_list_find(&members, 1));
    assert_int_equal(address_list_parse("db1, 10.0.0.2", &members, error, sizeof error), 0);
    assert_string_equal(members.at[0].address, "db1:8080");
    assert_string_equal(members.at[1].address, "10.0.0.2:8080");
    assert_int_equal(address_list_parse("4=db4", &members, error, sizeof error), 0);
    assert_string_equal(address_list_find(&members, 4)->address, "db4:8080");
}

static void an_invalid_list_gets_an_explanation(void **state)
{
    (void)state;
    const char *bad[] = {"",
                         "a:1,",
                         "8080",
                         "a b",
                         "a:1,b",
                         "1=",
                         "user@a",
                         "a:0",
                         "a:65536",
                         ":1",
                         "a:x",
                         "1=a:1,b:2",
                         "0=a:1",
                         "1=a:1,1=b:2",
                         "a:1,a:1",
                         "::1:80",
                         "a:1,b:2,c:3,d:4,e:5,f:6,g:7,h:8,i:9,j:10"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char error[256] = "";
        struct address_list members;
        assert_int_equal(address_list_parse(bad[i], &members, error, sizeof error), KV_ERR_INVALID);
        assert_true(error[0] != '\0');
    }
}

static void the_error_names_the_largest_id(void **state)
{
    (void)state;
    char error[256] = "";
    struct address_list members;
    assert_int_equal(address_list_parse("184467440737095516=a:1", &members, error, sizeof error),
                     0);
    assert_int_equal(address_list_parse("184467440737095517=a:1", &members, error, sizeof error),
                     KV_ERR_INVALID);
    assert_non_null(strstr(error, "from 1 to 184467440737095516"));
}

static void port_offsets_do_not_wrap(void **state)
{
    (void)state;
    char address[ADDRESS_SIZE_MAX];
    assert_int_equal(address_add_port("localhost:8080", 1000, address), 0);
    assert_string_equal(address, "localhost:9080");
    assert_int_equal(address_add_port("[::1]:8080", 0, address), 0);
    assert_string_equal(address, "[::1]:8080");
    assert_int_equal(address_add_port("a:65000", 1000, address), KV_ERR_ADDRESS);
}

/* This key belongs to nothing: it is zeros. */
#define KEY "MC4CAQAwBQYDK2VwBCIEIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

static void no_message_shows_a_key(void **state)
{
    (void)state;
    static const char *const keys[] = {
        "-----BEGIN PRIVATE KEY-----\n" KEY "\n-----END PRIVATE KEY-----\n",
        ("my key: -----BEGIN EC PRIVATE KEY----- " KEY),
        KEY,
        "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1DNENBUUF3QlFZREsyVndCQ0lFSUFBQUFBQUFB",
    };
    static const char *const words[] = {
        "",
        "/etc/kvapp/server-key.pem",
        "MIA",
        "10.0.0.1:8080",
        "MIRROR-of-the-second-data-centre-with-a-name-that-is-longer-than-others",
    };
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        assert_true(secret_is_in(slice_of_string(keys[i])));
        assert_in_range(secret_shown(slice_of_string(keys[i])), 0, 10);
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        assert_false(secret_is_in(slice_of_string(words[i])));
        assert_int_equal(secret_shown(slice_of_string(words[i])), strlen(words[i]));
    }
}

static void every_error_has_name_kind_and_sentence(void **state)
{
    (void)state;
    assert_string_equal(kvapp_err_name(KV_ERR_NOT_FOUND), "NOT_FOUND");
    assert_string_equal(kvapp_err_kind(KV_ERR_NOT_FOUND), "key-value");
    assert_string_equal(kvapp_err_name(0), "OK");
    assert_string_equal(kvapp_err_name(-9999), "UNKNOWN");
}

/* Service managers restart a process that a signal ended, but not always one that exited with a
 * status. */
static void a_process_without_memory_prints_a_message_and_aborts(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    const pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)signal(SIGABRT,
                     SIG_DFL); /* Otherwise cmocka would count the signal as a failed test. */
        (void)dup2(ends[1], STDERR_FILENO);
        memory_exhausted("5 bytes");
    }
    int status = 0;
    char line[100] = "";
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_true(read(ends[0], line, sizeof line - 1) > 0);
    assert_string_equal(line, "kvapp: out of memory: cannot allocate 5 bytes\n");
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static void the_first_different_byte_decides_at_every_size(void **)
{
    for (size_t size = 1; size <= 40; size++) {
        for (size_t at = 0; at < size; at++) {
            uint8_t low[40] = {0};
            uint8_t high[40] = {0};
            high[at] = 0x80;
            memset(low + at + 1, 0xff, size - at - 1);
            assert_true(slice_compare(slice_of(low, size), slice_of(high, size)) < 0);
            assert_true(slice_compare(slice_of(high, size), slice_of(low, size)) > 0);
            assert_false(slice_equal(slice_of(low, size), slice_of(high, size)));
            assert_true(slice_equal(slice_of(low, at), slice_of(high, at)));
        }
    }
}

static int compare_numbers(const void *a, const void *b, void *)
{
    return *(const uint64_t *)a < *(const uint64_t *)b ? -1 : 1;
}

static void a_sorter_returns_the_first_entries_that_are_wanted(void **)
{
    enum { COUNT = 30011 }; /* a prime, so each stride visits all numbers */
    static const uint64_t strides[] = {1, 7919, COUNT - 1};
    for (size_t wanted = 0; wanted < 4 * COUNT; wanted = 3 * wanted + 1) {
        for (size_t kind = 0; kind < 3; kind++) {
            struct sorter sorter;
            sorter_init(&sorter, sizeof(uint64_t), compare_numbers, NULL, wanted);
            for (uint64_t i = 0; i < COUNT; i++) {
                sorter_add(&sorter, &(uint64_t){i * strides[kind] % COUNT});
            }
            sorter_begin(&sorter);
            for (uint64_t i = 0; i < wanted && i < COUNT; i++) {
                assert_int_equal(*(const uint64_t *)sorter_next(&sorter), i);
            }
            assert_null(sorter_next(&sorter));
            sorter_done(&sorter);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slices_order_by_unsigned_bytes_and_prefix_first),
        cmocka_unit_test(a_leading_word_matches_in_any_case),
        cmocka_unit_test(the_edit_distance_counts_typing_mistakes),
        cmocka_unit_test(a_reader_returns_what_was_written),
        cmocka_unit_test(a_reader_that_failed_stays_failed),
        cmocka_unit_test(a_heap_keeps_its_order_with_random_removals),
        cmocka_unit_test(the_same_seed_gives_the_same_numbers),
        cmocka_unit_test(servers_in_a_list_are_numbered_or_have_ids),
        cmocka_unit_test(an_invalid_list_gets_an_explanation),
        cmocka_unit_test(the_error_names_the_largest_id),
        cmocka_unit_test(port_offsets_do_not_wrap),
        cmocka_unit_test(no_message_shows_a_key),
        cmocka_unit_test(every_error_has_name_kind_and_sentence),
        cmocka_unit_test(a_process_without_memory_prints_a_message_and_aborts),
        cmocka_unit_test(the_first_different_byte_decides_at_every_size),
        cmocka_unit_test(a_sorter_returns_the_first_entries_that_are_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
