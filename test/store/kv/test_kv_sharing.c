/*
 * A state machine, a fork and a snapshot share nodes and values. Wherever a command pauses or lacks
 * memory, the others change their nodes, read them or free them.
 */
#include "../kv_random.h"
#include "base/pause.h"

enum {
    STEPS = 30000,
    PAUSE_BUDGET_MAX = 20000,
    ALLOCATIONS_MAX = 10,
};

struct world {
    struct pauser pauser;
    struct prng prng;
    struct driver driver;
    struct driver plain; /* gets the same entries, and shares nothing */
    struct kv *fork;
    struct kv_snapshot *snapshot;
    bool is_snapshot_read;
    bool is_applying; /* The driver has paused. */
    bool is_forking;  /* The fork has paused. */
    struct buf bytes;
};

/* ---- the snapshot ---- */

/* Reads the next chunk, or frees a part. */
static void use_snapshot(struct world *world)
{
    buf_clear(&world->bytes);
    world->is_snapshot_read = world->is_snapshot_read || prng_chance(&world->prng, 1, 3) ||
                              !kv_snapshot_next(world->snapshot, &world->bytes);
    const size_t nodes = prng_chance(&world->prng, 1, 2) ? SIZE_MAX : 3;
    if (world->is_snapshot_read && kv_snapshot_free_step(world->snapshot, nodes)) {
        world->snapshot = NULL;
    }
}

/* ---- commands ---- */

static void others_go_on(struct world *world);

static void set_limits(struct world *world)
{
    world->pauser.budget = (int64_t)prng_between(&world->prng, 0, PAUSE_BUDGET_MAX);
    world->pauser.allocations = (int64_t)prng_between(&world->prng, 1, ALLOCATIONS_MAX);
}

static void pause(struct pauser *pauser)
{
    struct world *world = (struct world *)pauser;
    pause_end();
    others_go_on(world);
    set_limits(world);
    pause_begin(pauser);
}

static void wait_for_memory(struct pauser *pauser, size_t size)
{
    (void)size;
    pause(pauser);
}

/* Applies a random entry to the driver, which may pause, and to its twin. */
static void apply_entry(struct world *world, bool may_pause)
{
    struct random_command chosen = {0};
    choose_command(&world->prng, &chosen);
    world->driver.time_ms += prng_between(&world->prng, 0, 200);
    world->plain.time_ms = world->driver.time_ms;
    if (may_pause) {
        set_limits(world);
        pause_begin(&world->pauser);
    }
    world->is_applying = true;
    const struct reply reply = apply(&world->driver, chosen.command);
    world->is_applying = false;
    if (may_pause) {
        pause_end();
    }
    const struct reply twin = apply(&world->plain, chosen.command);
    assert_int_equal(reply.status, twin.status);
    assert_true(slice_equal(reply.data, twin.data));
    assert_true(slice_equal(kv_last_events(world->driver.kv), kv_last_events(world->plain.kv)));
    assert_int_equal(kv_digest(world->driver.kv), kv_digest(world->plain.kv));
    buf_done(&chosen.arguments);
}

/* Executes a random command on the fork, as a script does. */
static void execute_on_fork(struct world *world, bool may_pause)
{
    struct random_command chosen = {0};
    struct buf commands = {0};
    struct reply reply;
    choose_command(&world->prng, &chosen);
    command_encode_into_batch(&chosen.command, &commands);
    kv_fork_begin(world->fork, world->driver.time_ms);
    if (may_pause) {
        set_limits(world);
        pause_begin(&world->pauser);
    }
    world->is_forking = true;
    kv_fork_execute(world->fork, buf_slice(&commands), true, &reply);
    world->is_forking = false;
    if (may_pause) {
        pause_end();
    }
    buf_done(&commands);
    buf_done(&chosen.arguments);
}

/* ---- all together ---- */

static void others_go_on(struct world *world)
{
    const uint64_t dice = prng_between(&world->prng, 0, 9);
    (void)kv_lazy_free_step(world->driver.kv, prng_between(&world->prng, 0, 3));
    if (dice < 5 && world->snapshot != NULL) {
        use_snapshot(world);
    } else if (dice < 8 && !world->is_applying) {
        apply_entry(world, false);
    } else if (dice < 9 && world->fork != NULL && !world->is_forking) {
        execute_on_fork(world, false);
    } else if (world->fork != NULL && !world->is_forking) {
        kv_free(world->fork);
        world->fork = NULL;
    }
}

static void who_shares_nodes_never_sees_a_change_of_others(void **state)
{
    (void)state;
    struct world world = {
        .pauser = {.pause = pause, .wait_for_memory = wait_for_memory},
        .driver = driver_with(&kv_options_default),
        .plain = driver_with(&kv_options_default),
    };
    prng_init(&world.prng, 20261222);
    (void)execute_line(&world.driver, "kv.notify KEA");
    (void)execute_line(&world.plain, "kv.notify KEA");
    for (unsigned i = 0; i < STEPS; i++) {
        if (world.snapshot == NULL && prng_chance(&world.prng, 1, 4)) {
            world.snapshot = kv_freeze(world.driver.kv);
            world.is_snapshot_read = false;
        }
        if (world.fork == NULL && prng_chance(&world.prng, 1, 4)) {
            world.fork = kv_fork(world.driver.kv);
        }
        if (world.fork != NULL && prng_chance(&world.prng, 1, 3)) {
            execute_on_fork(&world, true);
        } else {
            apply_entry(&world, true);
        }
        if (i % 1000 == 0) {
            kv_check(world.driver.kv);
        }
    }
    while (world.snapshot != NULL) {
        use_snapshot(&world);
    }
    kv_free(world.fork);
    driver_done(&world.driver);
    driver_done(&world.plain);
    buf_done(&world.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_shares_nodes_never_sees_a_change_of_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
