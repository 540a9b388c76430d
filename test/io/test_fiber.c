/* A function that pauses. */
#include "io/fiber.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

struct work {
    struct fiber *fiber;
    int pauses; /* how often the function pauses */
    int done;   /* how often it has been continued */
};

static void work(void *context)
{
    struct work *work = context;
    volatile uint8_t deep[256 * 1024]; /* The stack is large enough for Lua's patterns. */
    memset((void *)deep, 1, sizeof deep);
    for (int i = 0; i < work->pauses; i++) {
        fiber_pause(work->fiber);
        work->done += deep[i];
    }
}

static void a_function_continues_where_it_has_paused(void **state)
{
    (void)state;
    struct work one = {.fiber = fiber_new(), .pauses = 2};
    struct work other = {.fiber = fiber_new(), .pauses = 1};
    assert_false(fiber_start(one.fiber, work, &one));
    assert_false(fiber_start(other.fiber, work, &other));
    assert_false(fiber_resume(one.fiber));
    assert_int_equal(one.done, 1);
    assert_true(fiber_resume(other.fiber));
    assert_true(fiber_resume(one.fiber));
    assert_int_equal(one.done, 2);
    fiber_free(one.fiber);
    fiber_free(other.fiber);
}

static void a_fiber_runs_several_functions(void **state)
{
    (void)state;
    struct work nothing = {.fiber = fiber_new()};
    struct work one = {.fiber = nothing.fiber, .pauses = 1};
    assert_true(fiber_start(nothing.fiber, work, &nothing));
    assert_false(fiber_start(nothing.fiber, work, &one));
    assert_true(fiber_resume(nothing.fiber));
    assert_int_equal(one.done, 1);
    fiber_free(nothing.fiber);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_function_continues_where_it_has_paused),
        cmocka_unit_test(a_fiber_runs_several_functions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
