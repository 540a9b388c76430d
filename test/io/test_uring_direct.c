/* Whether durable writes go to the disk directly or through the cache: io/uring_direct.c. */
#include "io/uring_direct.h"
#include "io/zeros.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

enum { WRITES = 3000 };

/* Writes that take so long, by the way that is chosen for each. Returns the share of direct ones in
 * percent. */
static unsigned share_of_direct(struct uring_direct_pace *pace, uint64_t direct_us,
                                uint64_t cache_us)
{
    unsigned direct = 0;
    for (unsigned i = 0; i < WRITES; i++) {
        const bool is_direct = !pace->uses_cache;
        direct += is_direct;
        uring_direct_measured(pace, is_direct, is_direct ? direct_us : cache_us);
    }
    return 100 * direct / WRITES;
}

static void direct_writes_are_used_while_they_are_quick(void **state)
{
    (void)state;
    struct uring_direct_pace pace = {0};
    assert_int_equal(share_of_direct(&pace, 200, 100), 100);
}

static void a_slow_disk_is_written_directly(void **state)
{
    (void)state;
    struct uring_direct_pace pace = {0};
    assert_true(share_of_direct(&pace, 5000, 5200) >= 99);
}

static void busy_processors_lead_to_the_cache_and_back(void **state)
{
    (void)state;
    struct uring_direct_pace pace = {0};
    assert_true(share_of_direct(&pace, 5000, 300) <= 1);
    (void)share_of_direct(&pace, 200, 300);
    assert_int_equal(share_of_direct(&pace, 200, 300), 100);
}

static void a_single_slow_write_changes_nothing(void **state)
{
    (void)state;
    struct uring_direct_pace pace = {0};
    for (unsigned i = 0; i < WRITES; i++) {
        uring_direct_measured(&pace, true, i % 3 == 0 ? 20000 : 200);
        assert_false(pace.uses_cache);
    }
}

static void a_write_can_insist_on_the_cache(void **state)
{
    (void)state;
    static uint8_t bytes[URING_DIRECT_UNIT];
    struct iovec part = {.iov_base = bytes, .iov_len = sizeof bytes};
    struct iovec copy;
    struct io_file_request request = {.kind = IO_FILE_WRITE, .parts = &part, .part_count = 1};
    struct uring_direct direct;
    uring_direct_init(&direct);
    /* With a descriptor already in place, the test needs no file system that supports O_DIRECT. */
    direct.fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    request.flags = IO_WRITE_DURABLE | IO_WRITE_CACHED;
    assert_false(uring_direct_take(&direct, -1, &request, &copy));
    request.flags = IO_WRITE_DURABLE;
    assert_true(uring_direct_take(&direct, -1, &request, &copy));
    uring_direct_release(&direct);
    uring_direct_done(&direct);
}

static void the_zeros_are_aligned_for_direct_writes(void **)
{
    const struct io_zeros zeros = io_zeros();
    assert_int_equal(slice_first_nonzero(slice_of(zeros.data, IO_ZEROS_SIZE)), IO_ZEROS_SIZE);
    assert_int_equal((uintptr_t)zeros.data % (uintptr_t)getpagesize(), 0);
    assert_ptr_equal(io_zeros().data, zeros.data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_zeros_are_aligned_for_direct_writes),
        cmocka_unit_test(direct_writes_are_used_while_they_are_quick),
        cmocka_unit_test(a_slow_disk_is_written_directly),
        cmocka_unit_test(busy_processors_lead_to_the_cache_and_back),
        cmocka_unit_test(a_single_slow_write_changes_nothing),
        cmocka_unit_test(a_write_can_insist_on_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
