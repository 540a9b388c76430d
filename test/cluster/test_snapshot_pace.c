/* The pace of a snapshot transfer, on a model of a link with an unbounded queue. */
#include "base/amounts.h"
#include "cluster/peers/snapshot_pace.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { STEP_US = 100, STEPS = 100 * 1000, RUN_US = STEPS * STEP_US, IN_FLIGHT_MAX = 2000 };

/* Speeds are in MB/s, which is bytes per microsecond. */
struct scene {
    uint64_t link_speed;
    uint64_t round_trip_us;
    uint64_t block_us;   /* how long the leader takes to read and send a block */
    uint64_t request_us; /* the interval between client requests; 0: there are none */
    uint64_t speed_max;  /* --snapshot-rate; 0: auto */

    struct snapshot_pace pace;
    struct snapshot_pace_input input;
    uint64_t passed;                     /* bytes that have left the link's queue */
    uint64_t passed_then[IN_FLIGHT_MAX]; /* the same at each step of the last round trip */
    uint64_t delay_us_max;               /* of a heartbeat in the link's queue */
};

/* Continues the transfer for ten seconds, and returns its speed. */
static uint64_t run(struct scene *scene)
{
    struct snapshot_pace_input *input = &scene->input;
    if (input->now_us == 0) {
        snapshot_pace_init(&scene->pace, scene->round_trip_us);
    }
    input->rate = scene->speed_max == 0 ? UINT64_MAX : scene->speed_max * 1000 * 1000;
    const uint64_t first = scene->passed;
    uint64_t wake_us = 0;
    size_t size = 0;
    scene->delay_us_max = 0;
    for (size_t step = 0; step < STEPS; step++, input->now_us += STEP_US) {
        uint64_t *acknowledged =
            &scene->passed_then[input->now_us % (scene->round_trip_us + STEP_US) / STEP_US];
        if (input->now_us >= wake_us) {
            input->offset += size;
            input->queued = input->offset - *acknowledged;
            input->activity = scene->request_us == 0 ? 0 : input->now_us / scene->request_us;
            size = snapshot_pace_next(&scene->pace, input);
            wake_us = size == 0 ? scene->pace.resume_us : input->now_us + scene->block_us;
        }
        scene->passed = least(scene->passed + scene->link_speed * STEP_US, input->offset);
        *acknowledged = scene->passed;
        scene->delay_us_max =
            larger(scene->delay_us_max, (input->offset - scene->passed) / scene->link_speed);
    }
    return (scene->passed - first + RUN_US / 2) / RUN_US;
}

static void an_idle_leader_fills_the_link_but_not_its_queue(void **state)
{
    (void)state;
    for (uint64_t speed = 1; speed <= 1000; speed *= 10) {
        for (uint64_t us = 100; us <= 100 * 1000; us *= 10) {
            struct scene scene = {.link_speed = speed, .round_trip_us = us};
            assert_in_range(run(&scene), speed - speed / 5, speed);
            assert_in_range(scene.delay_us_max, 0, us + 40 * 1000);
        }
    }
}

static void the_transfer_follows_changes_of_the_link(void **state)
{
    (void)state;
    struct scene scene = {.link_speed = 100, .round_trip_us = 1000};
    assert_int_equal(run(&scene), 100);
    scene.link_speed = 2;
    assert_int_equal(run(&scene), 2); /* The old window drains. */
    assert_int_equal(run(&scene), 2);
    assert_in_range(scene.delay_us_max, 0, 40 * 1000);
    scene.link_speed = 100;
    assert_in_range(run(&scene), 95, 100);
}

static void clients_slow_the_transfer_but_cannot_starve_it(void **state)
{
    (void)state;
    struct scene scene = {.link_speed = 10 * 1000, .block_us = 200};
    const uint64_t idle = run(&scene);
    scene.request_us = 100 * 1000;
    assert_in_range(run(&scene), idle * 9 / 10, idle);
    scene.request_us = 5000;
    assert_in_range(run(&scene), idle / 5, idle / 3);
    scene.block_us = 3000;
    assert_in_range(run(&scene), 60, 70);
}

static void a_fixed_rate_ignores_clients_and_applies_from_when_it_is_set(void **state)
{
    (void)state;
    struct scene scene = {.link_speed = 10 * 1000, .block_us = 200, .request_us = 100};
    const uint64_t automatic = run(&scene);
    for (scene.speed_max = 1000; scene.speed_max > 0; scene.speed_max /= 10) {
        assert_int_equal(run(&scene), scene.speed_max);
    }
    assert_int_equal(run(&scene), automatic);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_leader_fills_the_link_but_not_its_queue),
        cmocka_unit_test(the_transfer_follows_changes_of_the_link),
        cmocka_unit_test(clients_slow_the_transfer_but_cannot_starve_it),
        cmocka_unit_test(a_fixed_rate_ignores_clients_and_applies_from_when_it_is_set),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
