/* Limits on memory and cores, read from files that the test writes in place of the kernel's. */
#include "io/posix.h"

#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static int set_up(void **context)
{
    char name[] = "/tmp/kvapp-memory-XXXXXX";
    *context = strdup(mkdtemp(name));
    return *context == NULL;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static int tear_down(void **context)
{
    const int err = nftw(*context, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    free(*context);
    return err;
}

/* Writes a file and creates its directories. */
static void put(const char *root, const char *name, const char *text)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *at = path + strlen(root) + 1; (at = strchr(at, '/')) != NULL; at++) {
        *at = '\0';
        (void)mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    (void)fputs(text, file);
    (void)fclose(file);
}

static void expect_limit(const struct io_memory_limit *limit, enum io_memory_kind kind,
                         uint64_t size, uint64_t available)
{
    assert_int_equal(limit->kind, kind);
    assert_int_equal(limit->size, size);
    assert_int_equal(limit->available, available);
}

static void the_machine_and_each_control_group_above_count(void **context)
{
    const char *root = *context;
    struct io_memory memory;
    put(root, "proc/meminfo",
        "MemTotal:       1000 kB\nMemFree:    100 kB\nMemAvailable:  400 kB\n");
    put(root, "proc/self/cgroup", "0::/system/kvapp\n");
    put(root, "sys/fs/cgroup/system/kvapp/memory.max", "max\n");
    put(root, "sys/fs/cgroup/system/kvapp/memory.high", "500000\n");
    put(root, "sys/fs/cgroup/system/kvapp/memory.current", "450000\n");
    put(root, "sys/fs/cgroup/system/kvapp/memory.stat",
        "anon 1\ninactive_file 200000\nactive_file 10000\n");
    put(root, "sys/fs/cgroup/system/memory.max", "800000\n");
    put(root, "sys/fs/cgroup/system/memory.current", "900000\n");
    posix_memory_below(root, &memory);
    assert_int_equal(memory.limit_count, 3);
    expect_limit(&memory.limits[0], IO_MEMORY_MACHINE, 1024000, 409600);
    expect_limit(&memory.limits[1], IO_MEMORY_GROUP, 500000, 260000);
    expect_limit(&memory.limits[2], IO_MEMORY_GROUP, 800000, 0);
}

static void in_a_container_its_group_is_the_root(void **context)
{
    const char *root = *context;
    struct io_memory memory;
    put(root, "proc/self/cgroup", "5:cpu,cpuacct:/docker/1234\n4:memory:/docker/1234\n0::/\n");
    put(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "700000\n");
    put(root, "sys/fs/cgroup/memory/memory.usage_in_bytes", "600000\n");
    put(root, "sys/fs/cgroup/memory/memory.stat", "inactive_file 7\ntotal_inactive_file 50000\n");
    posix_memory_below(root, &memory);
    assert_int_equal(memory.limit_count, 1);
    expect_limit(&memory.limits[0], IO_MEMORY_GROUP, 700000, 150000);
}

/* With a view of its own, the container's group is "/", and one beside it begins with "..". */
static void in_a_container_with_version_2_its_group_is_the_root(void **context)
{
    static const char *const groups[] = {"0::/\n", "0::/../beside\n"};
    const char *root = *context;
    put(root, "sys/fs/cgroup/memory.max", "700000\n");
    put(root, "sys/fs/cgroup/memory.current", "600000\n");
    for (size_t i = 0; i < 2; i++) {
        struct io_memory memory;
        put(root, "proc/self/cgroup", groups[i]);
        posix_memory_below(root, &memory);
        assert_int_equal(memory.limit_count, 1);
        expect_limit(&memory.limits[0], IO_MEMORY_GROUP, 700000, 100000);
    }
}

static void a_group_without_a_limit_says_nothing(void **context)
{
    const char *root = *context;
    struct io_memory memory;
    put(root, "proc/self/cgroup", "4:memory:/\n");
    put(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put(root, "sys/fs/cgroup/memory/memory.usage_in_bytes", "600000\n");
    posix_memory_below(root, &memory);
    assert_int_equal(memory.limit_count, 0);
}

static void this_process_uses_some(void **context)
{
    (void)context;
    struct io_memory memory;
    io_memory(NULL, &memory);
    assert_true(memory.used > 0);
    assert_true(memory.limit_count > 0);
}

static void half_of_the_cores_get_network_threads(void **context)
{
    static const size_t expected[][2] = {{1, 0}, {2, 0}, {3, 1}, {4, 2}, {15, 7}, {96, 8}};
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        assert_int_equal(posix_threads_for(*context, expected[i][0]), expected[i][1]);
    }
}

static void the_lowest_quota_of_a_control_group_limits_the_network_threads(void **context)
{
    const char *root = *context;
    put(root, "proc/self/cgroup", "0::/pods/kvapp\n");
    put(root, "sys/fs/cgroup/pods/kvapp/cpu.max", "max 100000\n");
    assert_int_equal(posix_threads_for(root, 64), 8);
    put(root, "sys/fs/cgroup/pods/cpu.max", "325000 50000\n");
    assert_int_equal(posix_threads_for(root, 64), 3);
    assert_int_equal(posix_threads_for(root, 4), 2);

    put(root, "proc/self/cgroup", "6:cpuset:/\n5:cpu,cpuacct:/docker/1234\n");
    put(root, "sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    put(root, "sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(posix_threads_for(root, 64), 8);
    put(root, "sys/fs/cgroup/cpu/cpu.cfs_quota_us", "250000\n");
    assert_int_equal(posix_threads_for(root, 64), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(half_of_the_cores_get_network_threads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            the_lowest_quota_of_a_control_group_limits_the_network_threads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_machine_and_each_control_group_above_count, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(in_a_container_its_group_is_the_root, set_up, tear_down),
        cmocka_unit_test_setup_teardown(in_a_container_with_version_2_its_group_is_the_root, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_group_without_a_limit_says_nothing, set_up, tear_down),
        cmocka_unit_test(this_process_uses_some),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
