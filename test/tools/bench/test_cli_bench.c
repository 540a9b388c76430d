/* `kvapp bench`: its values, and the checks of replies. */
#include "tools/bench/bench.h"
#include "tools/common/cli.h"

#include "../shell/fake_client.h"

#include "base/memory.h"
#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void a_value_matches_only_its_own_key(void **state)
{
    (void)state;
    static const size_t sizes[] = {0, 1, 15, 16, 17, 31, 32, 33, 58, 59, 100, 1000};
    uint8_t value[1000];
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        size_t size = sizes[i];
        bench_value_fill(value, size, 0x12345, 99);
        assert_true(bench_value_fits(value, size, 0x12345));
        assert_true(size == 0 || !bench_value_fits(value, size, 0x12346));
        /* A flipped bit is noticed, except in the write's number if the value is too short to check
         * it. */
        for (size_t at = 0; at < size; at++) {
            value[at] ^= 0x80;
            bool checked = at < 16 || size >= 32;
            assert_true(bench_value_fits(value, size, 0x12345) == !checked);
            value[at] ^= 0x80;
        }
    }
}

static void keys_are_different_and_in_order(void **state)
{
    (void)state;
    char key[BENCH_KEY_SIZE];
    char next[BENCH_KEY_SIZE];
    bench_key_fill(key, 0xab);
    bench_key_fill(next, 0xb0);
    assert_memory_equal(key, "key-00000000000000ab", BENCH_KEY_SIZE);
    assert_true(memcmp(key, next, BENCH_KEY_SIZE) < 0);
}

static const char *no_environment(void *context, const char *name)
{
    (void)context;
    (void)name;
    return NULL;
}

/* Runs the benchmark with its output in a file. Returns its exit status. */
static int run_bench(const char *const *arguments, size_t count, char *output, size_t output_size)
{
    struct slice words[16];
    for (size_t i = 0; i < count; i++) {
        words[i] = slice_of_string(arguments[i]);
    }
    struct options options;
    char error[OPTIONS_ERROR_SIZE];
    assert_int_equal(
        options_parse(words, count, no_environment, NULL, &options, error, sizeof error), 0);
    FILE *file = tmpfile();
    assert_non_null(file);
    (void)fflush(stdout);
    int saved = dup(STDOUT_FILENO);
    assert_true(dup2(fileno(file), STDOUT_FILENO) >= 0);
    int exit_status = cli_bench_main(&options);
    (void)fflush(stdout);
    assert_true(dup2(saved, STDOUT_FILENO) >= 0);
    (void)close(saved);
    rewind(file);
    size_t size = fread(output, 1, output_size - 1, file);
    output[size] = '\0';
    (void)fclose(file);
    options_done(&options);
    return exit_status;
}

static const char *const mixed[] = {"bench",      "--json", "--clients",   "7",  "--pipeline", "3",
                                    "--requests", "2000",   "--key-space", "50", "mixed"};
enum { MIXED_COUNT = sizeof mixed / sizeof mixed[0] };

static int64_t number_of(json_t *object, const char *name)
{
    json_t *number = json_object_get(object, name);
    assert_true(json_is_integer(number));
    return json_integer_value(number);
}

static void json_report_is_one_object_with_all_numbers(void **state)
{
    (void)state;
    char output[4096];
    fake_client_set_fault(FAKE_NO_FAULT, 0);
    assert_int_equal(run_bench(mixed, MIXED_COUNT, output, sizeof output), 0);
    json_t *object = json_loads(output, 0, NULL);
    assert_non_null(object);
    assert_string_equal(json_string_value(json_object_get(object, "operation")), "mixed");
    assert_int_equal(number_of(object, "clients"), 7);
    assert_int_equal(number_of(object, "pipeline"), 3);
    assert_int_equal(number_of(object, "requests"), 2000);
    assert_int_equal(number_of(object, "value_size"), 100);
    assert_int_equal(number_of(object, "errors"), 0);
    static const char *const reals[] = {
        "seconds", "ops_per_second", "mean_us", "p50_us",
        "p99_us",  "p999_us",        "max_us",  "log_syncs_per_second"};
    for (size_t i = 0; i < sizeof reals / sizeof reals[0]; i++) {
        assert_true(json_is_real(json_object_get(object, reals[i])));
    }
    assert_true(json_real_value(json_object_get(object, "ops_per_second")) > 0);
    json_decref(object);
}

static void wrong_replies_of_every_kind_are_reported(void **state)
{
    (void)state;
    static const struct {
        enum fake_fault fault;
        const char *complaint;
    } cases[] = {
        {FAKE_FOREIGN_VALUE, "a value has a different size than was written"},
        {FAKE_STALE_VALUE, "a read returned an older value than an earlier reply"},
        {FAKE_NOT_FOUND, "a key that was written does not exist"},
        {FAKE_LOST_WRITE, "a write got an older revision than an earlier reply"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char output[4096];
        fake_client_set_fault(cases[i].fault, 97);
        assert_int_equal(run_bench(mixed, MIXED_COUNT, output, sizeof output), 1);
        json_t *object = json_loads(output, 0, NULL);
        assert_non_null(object);
        assert_true(number_of(object, "wrong") > 0);
        assert_int_equal(number_of(object, "failed"), 0);
        const char *complaint = json_string_value(json_object_get(object, "complaint"));
        assert_non_null(strstr(complaint, cases[i].complaint));
        json_decref(object);
    }
    fake_client_set_fault(FAKE_NO_FAULT, 0);
}

static void a_value_of_another_key_is_reported_even_with_the_same_size(void **state)
{
    (void)state;
    static const char *const gets[] = {"bench",      "--json", "--value-size", "16",
                                       "--requests", "500",    "get"};
    char output[4096];
    fake_client_set_fault(FAKE_FOREIGN_VALUE, 50);
    assert_int_equal(run_bench(gets, sizeof gets / sizeof gets[0], output, sizeof output), 1);
    assert_non_null(strstr(output, "a read returned a value that was never written to this key"));
    fake_client_set_fault(FAKE_NO_FAULT, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_matches_only_its_own_key),
        cmocka_unit_test(keys_are_different_and_in_order),
        cmocka_unit_test(json_report_is_one_object_with_all_numbers),
        cmocka_unit_test(wrong_replies_of_every_kind_are_reported),
        cmocka_unit_test(a_value_of_another_key_is_reported_even_with_the_same_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
