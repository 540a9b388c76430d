/* How large the state may become: the limit that a server finds on its machine, and the member
 * whose limit counts. */
#include "cluster/memory/account.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MIB = 1024 * 1024, SECOND_US = 1000 * 1000 };

/* A server on a machine with 1000 MiB of memory and no other programs. */
struct machine {
    struct memory_account account;
    uint64_t now_us;
    unsigned trims;
    uint64_t used;
    uint64_t unused; /* the part of `used` that the C library could return to the system */
    uint64_t memory_max;
};

/* Takes a reading, and returns by how many MiB a state of `state` MiB may still grow; below 0: it
 * is too large. Trimming takes 10 ms, and shows in the next reading, a second later. */
static int64_t room(struct machine *machine, uint64_t state)
{
    struct memory_account *account = &machine->account;
    account->system = (struct io_memory){
        .used = machine->used * MIB,
        .limit_count = 1,
        .limits = {{.size = (uint64_t)1000 * MIB, .available = (1000 - machine->used) * MIB}},
    };
    account->max = machine->memory_max * MIB;
    account->trees = state * MIB;
    machine->now_us += SECOND_US;
    memory_judge_pressure(account);
    memory_judge_capacity(account, &account->system, state * MIB);
    if (memory_should_trim(account, machine->now_us)) {
        account->trimmed_us = machine->now_us;
        account->trim_took_us = SECOND_US / 100;
        account->unused_min = UINT64_MAX;
        machine->used -= machine->unused;
        machine->unused = 0;
        machine->trims++;
    }
    return ((int64_t)account->own.state_max - (int64_t)(state * MIB)) / MIB;
}

static void a_tenth_of_the_machine_stays_free(void **context)
{
    (void)context;
    struct machine machine = {.used = 300};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 250), 600);
    machine.used = 900;
    assert_int_equal(room(&machine, 850), 0);
    machine.used = 920;
    assert_int_equal(room(&machine, 870), -20);
}

static void deleted_keys_make_room_even_if_the_process_keeps_their_memory(void **context)
{
    (void)context;
    struct machine machine = {.used = 900};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 850), 0);
    assert_int_equal(room(&machine, 450), 400);
    /* The C library has returned half of the freed memory to the system. */
    machine.used = 700;
    assert_int_equal(room(&machine, 450), 400);
    /* All that was free is used again. */
    machine.used = 900;
    assert_int_equal(room(&machine, 850), 0);
}

static void a_trimmed_heap_can_be_refilled_under_ulimit(void **context)
{
    (void)context;
    struct memory_account account;
    struct io_memory system = {
        .used = 880 * MIB,
        .limit_count = 1,
        .limits = {{.kind = IO_MEMORY_PROCESS, .size = 1000 * MIB, .available = 100 * MIB}},
    };
    memory_init(&account, NULL);
    memory_judge_capacity(&account, &system, 850 * MIB);
    system.used = 30 * MIB;
    memory_judge_capacity(&account, &system, 0);
    assert_int_equal(account.own.state_max, 850 * MIB);
}

static void memory_is_read_again_when_the_state_has_changed_much(void **context)
{
    (void)context;
    struct machine machine = {.used = 300};
    memory_init(&machine.account, NULL);
    assert_true(memory_report_is_due(&machine.account, SECOND_US, 0));
    assert_int_equal(room(&machine, 250), 600);
    machine.account.report_us = SECOND_US;
    assert_true(memory_report_is_due(&machine.account, SECOND_US, (uint64_t)250 * MIB));
    /* Otherwise the state could fill or empty the memory between two readings. */
    assert_false(memory_report_is_due(&machine.account, 0, (uint64_t)255 * MIB));
    assert_true(memory_report_is_due(&machine.account, 0, (uint64_t)275 * MIB));
    assert_true(memory_report_is_due(&machine.account, 0, (uint64_t)225 * MIB));
}

static void unused_memory_is_returned_at_once_after_deletes(void **context)
{
    (void)context;
    struct machine machine = {.used = 990, .unused = 10};
    memory_init(&machine.account, NULL);
    /* The process returns what it does not use. That is too little even for small steps. */
    assert_int_equal(room(&machine, 750), -90);
    assert_int_equal(room(&machine, 750), -80);
    machine.unused = 300;
    assert_true(room(&machine, 450) < 0);
    assert_int_equal(room(&machine, 450), 220);
}

static void the_memory_of_an_undone_request_is_returned_without_a_pause(void **context)
{
    (void)context;
    struct machine machine = {.used = 20, .memory_max = 100};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 0), 80);
    machine.account.trim_took_us = SECOND_US;
    machine.used = 100;
    machine.unused = 80;
    (void)room(&machine, 0);
    assert_int_equal(machine.used, 20);
}

static void the_heap_is_rarely_trimmed_in_vain(void **context)
{
    (void)context;
    struct machine machine = {.used = 300};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 250), 600);
    assert_int_equal(room(&machine, 50), 800);
    assert_int_equal(machine.trims, 0);
    machine.used = 900;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(room(&machine, 800), 0);
    }
    assert_in_range(machine.trims, 1, 3);
}

static void a_state_grows_in_steps_while_the_system_has_little(void **context)
{
    (void)context;
    struct machine machine = {.used = 940};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 850), -40);
    /* 60 MiB are left, and 25 of them are never used, even after deletes. */
    assert_int_equal(room(&machine, 450), 35);
    machine.used = 980;
    assert_true(room(&machine, 450) < 0);
}

static void a_small_state_may_grow_while_other_programs_use_nearly_all_memory(void **context)
{
    (void)context;
    struct machine machine = {.used = 950};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 1), 4);
    assert_int_equal(room(&machine, 5), 0);
    machine.used = 1000;
    assert_true(room(&machine, 1) < 0);
}

static void memory_max_is_used_completely(void **context)
{
    (void)context;
    struct machine machine = {.used = 300, .memory_max = 400};
    memory_init(&machine.account, NULL);
    assert_int_equal(room(&machine, 250), 100);
    machine.used = 420;
    assert_int_equal(room(&machine, 370), -20);
    assert_int_equal(room(&machine, 270), 80);
}

/* A server with 200 MiB of keys may use 1000 MiB: by its control group, or by --memory-max. Other
 * programs have left `available` MiB of the 64,000 of the `shared` limit. Returns like `room`. */
static int64_t room_among_others(enum io_memory_kind shared, uint64_t available, bool by_option)
{
    const uint64_t mib = MIB;
    const struct io_memory memory = {
        .used = 200 * mib,
        .limit_count = by_option ? 1 : 2,
        .limits = {{.kind = shared, .size = 64000 * mib, .available = available * mib},
                   {.kind = IO_MEMORY_GROUP, .size = 1000 * mib, .available = 800 * mib}},
    };
    struct memory_account account = {0};
    memory_init(&account, NULL);
    account.max = by_option ? 1000 * mib : 0;
    memory_judge_capacity(&account, &memory, 200 * mib);
    assert_false(account.is_exhausted);
    assert_true(memory_share(&account, UINT64_MAX) < 100 * mib); /* Buffers fit the reserve. */
    return (int64_t)(account.own.state_max / mib) - 200;
}

static void a_small_server_needs_little_of_a_large_machine_that_others_fill(void **context)
{
    (void)context;
    assert_int_equal(room_among_others(IO_MEMORY_MACHINE, 1500, false), 700);
    assert_int_equal(room_among_others(IO_MEMORY_GROUP, 1500, false), 700);
    assert_int_equal(room_among_others(IO_MEMORY_MACHINE, 1500, true), 800);
}

static void a_small_server_stops_before_a_large_machine_has_nothing_left(void **context)
{
    (void)context;
    assert_int_equal(room_among_others(IO_MEMORY_MACHINE, 300, false), 200);
    assert_int_equal(room_among_others(IO_MEMORY_MACHINE, 80, false), -20);
}

static void without_known_limits_there_is_no_limit(void **context)
{
    (void)context;
    struct memory_account account = {0};
    const struct io_memory memory = {.used = 5 * MIB};
    memory_init(&account, NULL);
    memory_judge_capacity(&account, &memory, MIB);
    assert_int_equal(account.own.state_max, UINT64_MAX);
    assert_int_equal(memory_share(&account, MIB), MIB);
}

static void say(struct memory_account *account, uint64_t now_us, uint64_t id, uint64_t state_max)
{
    const struct peer_memory word = {.size = MIB, .state_max = state_max};
    memory_reports_hear(&account->members, now_us, id, &word);
}

static void the_member_with_the_least_memory_decides(void **context)
{
    (void)context;
    struct memory_account account = {0};
    struct limiting_voters members = {.count = 3,
                                      .at = {{1, true, false}, {2, true, false}, {3, true, false}}};
    memory_init(&account, NULL);
    say(&account, SECOND_US, 1, 700);
    say(&account, SECOND_US, 2, 300);
    say(&account, SECOND_US, 3, 500);
    say(&account, SECOND_US, 4, 100); /* It was removed. */
    memory_reports_compare(&account.members, 2 * SECOND_US, &members);
    assert_int_equal(account.members.nearest.id, 2);
    assert_int_equal(account.members.nearest.memory.state_max, 300);
    members.at[1].keeps_up = false; /* It is behind. */
    memory_reports_compare(&account.members, 2 * SECOND_US, &members);
    assert_int_equal(account.members.nearest.id, 3);
    members.at[1].keeps_up = true;
    /* Server 2 is gone, and puts do not wait for it for ever. */
    say(&account, 12 * SECOND_US, 1, 700);
    say(&account, 12 * SECOND_US, 3, 500);
    memory_reports_compare(&account.members, 12 * SECOND_US, &members);
    assert_int_equal(account.members.nearest.id, 3);
}

static void disks_limit_a_cache_to_what_a_majority_has_room_for(void **context)
{
    (void)context;
    struct memory_account account = {0};
    struct limiting_voters voters = {.count = 3,
                                     .at = {{1, true, false}, {2, true, false}, {3, true, false}}};
    memory_init(&account, NULL);
    for (uint64_t id = 1; id <= 3; id++) {
        say(&account, SECOND_US, id, 700);
    }
    const uint64_t expected[] = {700, 200, 200};
    for (uint64_t id = 1; id <= 3; id++) {
        const struct peer_memory disk = {.kind = PEER_MEMORY_DISK, .state_max = 100 * id};
        memory_reports_hear(&account.members, SECOND_US, id, &disk);
        voters.is_cache = true;
        memory_reports_compare(&account.members, SECOND_US, &voters);
        assert_int_equal(account.members.nearest.memory.state_max, expected[id - 1]);
        voters.is_cache = false;
        memory_reports_compare(&account.members, SECOND_US, &voters);
        assert_int_equal(account.members.nearest.memory.state_max, 700);
    }
    voters.is_cache = voters.at[2].is_away = true; /* Now the quorum needs the smallest disk. */
    memory_reports_compare(&account.members, SECOND_US, &voters);
    assert_int_equal(account.members.nearest.memory.state_max, 100);
}

/* Returns the pressure in a container of `size` MiB whose clients hold `buffers` MiB. */
static enum memory_pressure pressure(uint64_t size, uint64_t available, uint64_t buffers)
{
    const struct io_memory system = {
        .limit_count = 1,
        .limits = {{.kind = IO_MEMORY_GROUP, .size = size * MIB, .available = available * MIB}},
    };
    struct memory_account memory = {.system = system, .clients.buffers = buffers * MIB};
    memory_judge_pressure(&memory);
    return memory.pressure;
}

static void clients_are_slowed_down_before_they_are_disconnected(void **context)
{
    (void)context;
    assert_int_equal(pressure(128, 28, 4), PRESSURE_NONE);
    assert_int_equal(pressure(128, 17, 15), PRESSURE_SHORT);
    assert_int_equal(pressure(128, 5, 27), PRESSURE_CRITICAL);
}

static void clients_cannot_make_a_cache_evict_all_its_keys(void **context)
{
    (void)context;
    const uint64_t reserve = memory_reserve_of((uint64_t)1000 * MIB) / MIB;
    assert_int_not_equal(pressure(1000, reserve, 2 * reserve), PRESSURE_NONE);
}

static void small_clients_are_served_while_other_programs_use_all_memory(void **context)
{
    (void)context;
    assert_int_equal(pressure(1000, 0, 1), PRESSURE_NONE);
    assert_int_equal(pressure(100000, 500, 100), PRESSURE_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tenth_of_the_machine_stays_free),
        cmocka_unit_test(deleted_keys_make_room_even_if_the_process_keeps_their_memory),
        cmocka_unit_test(a_trimmed_heap_can_be_refilled_under_ulimit),
        cmocka_unit_test(memory_is_read_again_when_the_state_has_changed_much),
        cmocka_unit_test(unused_memory_is_returned_at_once_after_deletes),
        cmocka_unit_test(the_memory_of_an_undone_request_is_returned_without_a_pause),
        cmocka_unit_test(the_heap_is_rarely_trimmed_in_vain),
        cmocka_unit_test(a_state_grows_in_steps_while_the_system_has_little),
        cmocka_unit_test(a_small_state_may_grow_while_other_programs_use_nearly_all_memory),
        cmocka_unit_test(memory_max_is_used_completely),
        cmocka_unit_test(a_small_server_needs_little_of_a_large_machine_that_others_fill),
        cmocka_unit_test(a_small_server_stops_before_a_large_machine_has_nothing_left),
        cmocka_unit_test(without_known_limits_there_is_no_limit),
        cmocka_unit_test(the_member_with_the_least_memory_decides),
        cmocka_unit_test(disks_limit_a_cache_to_what_a_majority_has_room_for),
        cmocka_unit_test(clients_are_slowed_down_before_they_are_disconnected),
        cmocka_unit_test(clients_cannot_make_a_cache_evict_all_its_keys),
        cmocka_unit_test(small_clients_are_served_while_other_programs_use_all_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
