/* Wrong passwords: how long the next answers to an address wait. */
#include "store/users/login_throttle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void each_wrong_password_doubles_the_delay_up_to_a_limit(void **state)
{
    (void)state;
    static struct guesses guesses;
    const uint64_t now_ms = 1000;
    for (unsigned i = 1; i <= GUESSES_FREE; i++) {
        assert_int_equal(guesses_add(&guesses, "10.0.0.1:5000", now_ms), i);
        assert_int_equal(guesses_delay_ms(&guesses, "10.0.0.1:5001", now_ms), 0);
    }
    uint64_t before_ms = GUESSES_DELAY_MS / 2;
    for (unsigned i = 0; i < 20; i++) {
        (void)guesses_add(&guesses, "10.0.0.1:5002", now_ms);
        const uint64_t delay_ms = guesses_delay_ms(&guesses, "10.0.0.1:5003", now_ms);
        const bool is_doubled = delay_ms == 2 * before_ms;
        assert_true(is_doubled || delay_ms == GUESSES_DELAY_MS_MAX);
        before_ms = delay_ms;
    }
    assert_int_equal(before_ms, GUESSES_DELAY_MS_MAX);
    assert_int_equal(guesses_delay_ms(&guesses, "10.0.0.2:5000", now_ms), 0);
    assert_int_equal(guesses_delay_ms(&guesses, "10.0.0.1:5000", now_ms + GUESSES_FORGET_MS), 0);
}

static void many_addresses_forget_the_oldest(void **state)
{
    (void)state;
    static struct guesses guesses;
    char peer[64];
    for (unsigned i = 0; i <= GUESSES_ADDRESSES_MAX; i++) {
        (void)snprintf(peer, sizeof peer, "[fe80::%x]:9080", i);
        for (unsigned n = 0; n <= GUESSES_FREE; n++) {
            (void)guesses_add(&guesses, peer, 1 + i);
        }
        assert_true(guesses_delay_ms(&guesses, peer, 1 + i) > 0);
    }
    assert_int_equal(guesses_delay_ms(&guesses, "[fe80::0]:1", 1000), 0);
    assert_true(guesses_delay_ms(&guesses, "[fe80::1]:1", 1000) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_wrong_password_doubles_the_delay_up_to_a_limit),
        cmocka_unit_test(many_addresses_forget_the_oldest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
