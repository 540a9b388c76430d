/* When batches of writes and heartbeat rounds for reads begin: step by step, and under simulated
 * load. */
#include "base/prng.h"
#include "cluster/reads/read_delay.h"
#include "cluster/writes/write_delay.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

/* ---- steps ---- */

enum { CLIENTS = 50 };

/* A delay, and for which batch each client had a write last. */
struct steps {
    struct write_delay delay;
    uint64_t batches[2 * CLIENTS];
};

static void ask(struct steps *steps, size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        write_delay_add_client(&steps->delay, &steps->batches[i]);
    }
}

/* How long the next batch waits for `count` clients after a batch of a hundred microseconds. */
static uint64_t wait_us(size_t count)
{
    return 100 + 24 * count;
}

/* Runs a batch of `count` clients that takes a hundred microseconds. Returns its end. */
static uint64_t run_batch(struct steps *steps, uint64_t now_us, size_t count)
{
    ask(steps, 0, count);
    write_delay_batch_begun(&steps->delay, now_us);
    write_delay_batch_done(&steps->delay, now_us + 100);
    return now_us + 100;
}

static void assert_waits(struct steps *steps, uint64_t now_us, uint64_t until_us)
{
    assert_true(write_delay_is_active(&steps->delay, now_us));
    assert_true(steps->delay.until_us == until_us);
}

static void assert_goes(struct steps *steps, uint64_t now_us)
{
    assert_false(write_delay_is_active(&steps->delay, now_us));
    assert_true(steps->delay.until_us == 0);
}

static void the_first_write_does_not_wait(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 1);
    assert_goes(&steps, 5000);
}

static void a_write_waits_a_millisecond_at_most_for_the_batch_under_way(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 1);
    write_delay_batch_begun(&steps.delay, 5000);
    ask(&steps, 1, 1);
    assert_waits(&steps, 5001, 6000);
    assert_waits(&steps, 5999, 6000);
    assert_goes(&steps, 6000);
}

static void the_next_batch_waits_for_the_clients_of_the_last_one(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = run_batch(&steps, 5000, 3);
    ask(&steps, 10, 5); /* others */
    assert_waits(&steps, now_us + 1, now_us + wait_us(3));
    ask(&steps, 0, 2);
    ask(&steps, 0, 2); /* the same */
    assert_waits(&steps, now_us + 2, now_us + wait_us(3));
    ask(&steps, 2, 1);
    assert_goes(&steps, now_us + 3);
    write_delay_batch_done(&steps.delay, now_us + 4); /* a repeated call */
    assert_goes(&steps, now_us + 5);
}

static void a_client_that_writes_again_early_is_not_waited_for(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 2);
    write_delay_batch_begun(&steps.delay, 5000);
    ask(&steps, 0, 1);
    write_delay_batch_done(&steps.delay, 5100);
    assert_waits(&steps, 5100, 5100 + wait_us(1));
    ask(&steps, 0, 1);
    assert_waits(&steps, 5101, 5100 + wait_us(1));
    ask(&steps, 1, 1);
    assert_goes(&steps, 5102);
}

static void after_a_long_batch_the_wait_is_limited(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 2);
    write_delay_batch_begun(&steps.delay, 5000);
    write_delay_batch_done(&steps.delay, 95000);
    assert_waits(&steps, 95000, 96000 + 2 * 24);
    assert_goes(&steps, 96000 + 2 * 24);

    ask(&steps, 0, 2 * CLIENTS);
    write_delay_batch_begun(&steps.delay, 100000);
    write_delay_batch_done(&steps.delay, 190000);
    assert_waits(&steps, 190000, 192000);
}

static void writes_wait_longer_while_cores_are_scarce(void **state)
{
    (void)state;
    struct steps steps = {.delay.doublings = 1};
    ask(&steps, 0, 3);
    write_delay_batch_begun(&steps.delay, 5000);
    ask(&steps, 10, 1);
    assert_waits(&steps, 6500, 7000);
    write_delay_batch_done(&steps.delay, 6800);
    assert_waits(&steps, 6801, 6800 + 1800 + 2 * 3 * 24);
    ask(&steps, 0, 3);
    assert_goes(&steps, 6802);
}

static void a_batch_without_clients_causes_no_wait(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = run_batch(&steps, 5000, 0);
    ask(&steps, 0, 1);
    assert_goes(&steps, now_us);
}

static void overlapping_batches_count_each_client_once(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 40);
    write_delay_batch_begun(&steps.delay, 5000);
    ask(&steps, 30, 20); /* ten of them again */
    write_delay_batch_begun(&steps.delay, 5050);
    write_delay_batch_done(&steps.delay, 5150);
    ask(&steps, 0, 49);
    assert_waits(&steps, 5150, 5150 + wait_us(50));
    ask(&steps, 49, 1);
    assert_goes(&steps, 5150);
}

/* Returns how many batches in a row do not wait. Four clients return each time. */
static unsigned batches_without_a_wait(struct steps *steps, uint64_t *now_us)
{
    for (unsigned count = 0;; count++) {
        write_delay_batch_begun(&steps->delay, *now_us);
        *now_us += 100;
        write_delay_batch_done(&steps->delay, *now_us);
        if (write_delay_is_active(&steps->delay, *now_us)) {
            return count;
        }
        ask(steps, 0, 4);
    }
}

/* Three of the four clients return in time. */
static void wait_in_vain(struct steps *steps, uint64_t *now_us)
{
    ask(steps, 0, 3);
    *now_us = steps->delay.due_us;
    assert_goes(steps, *now_us);
}

static void waits_in_vain_make_waits_rare(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = 5000;
    static const unsigned expected[] = {0, 1, 2, 4, 8, 16, 32, 64, 64};
    ask(&steps, 0, 4);
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        assert_int_equal(batches_without_a_wait(&steps, &now_us), expected[i]);
        wait_in_vain(&steps, &now_us);
    }
}

static void waits_become_frequent_again_when_all_clients_return(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = 5000;
    ask(&steps, 0, 4);
    for (int i = 0; i < 4; i++) {
        (void)batches_without_a_wait(&steps, &now_us);
        wait_in_vain(&steps, &now_us);
    }
    assert_int_equal(batches_without_a_wait(&steps, &now_us), 8);
    for (int i = 0; i < 3; i++) {
        ask(&steps, 0, 4);
        assert_int_equal(batches_without_a_wait(&steps, &now_us), 0);
    }
    wait_in_vain(&steps, &now_us);
    assert_int_equal(batches_without_a_wait(&steps, &now_us), 2);
}

static void without_writes_no_wait_was_in_vain(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = 5000;
    for (int i = 0; i < 10; i++) {
        now_us = run_batch(&steps, now_us, 9) + 50000;
        assert_goes(&steps, now_us);
    }
    now_us = run_batch(&steps, now_us, 9);
    assert_waits(&steps, now_us, now_us + wait_us(9));
}

static void a_wait_that_fills_the_batch_was_not_in_vain(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = run_batch(&steps, 5000, 9);
    assert_waits(&steps, now_us, now_us + wait_us(9));
    ask(&steps, 10, 50); /* Other clients fill the batch. */
    write_delay_batch_begun(&steps.delay, now_us + 1);
    write_delay_batch_done(&steps.delay, now_us + 101);
    assert_waits(&steps, now_us + 101, now_us + 101 + wait_us(9 + 50));
}

static void two_groups_of_clients_that_take_turns_become_one(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 20);
    write_delay_batch_begun(&steps.delay, 5000);
    ask(&steps, 20, 20);
    write_delay_batch_done(&steps.delay, 5100);
    write_delay_batch_begun(&steps.delay, 5100);
    write_delay_batch_done(&steps.delay, 5200);
    ask(&steps, 20, 20);
    assert_waits(&steps, 5201, 5200 + wait_us(40));
    ask(&steps, 0, 20);
    assert_goes(&steps, 5202);
}

static void a_client_that_misses_two_batches_is_not_waited_for(void **state)
{
    (void)state;
    struct steps steps = {0};
    ask(&steps, 0, 5);
    uint64_t now_us = 5000;
    for (int i = 0; i < 2; i++) {
        write_delay_batch_begun(&steps.delay, now_us);
        now_us += 100;
        write_delay_batch_done(&steps.delay, now_us);
        ask(&steps, 0, 4);
        assert_int_equal(write_delay_missing_clients(&steps.delay), 1);
    }
    now_us = run_batch(&steps, now_us, 4);
    ask(&steps, 0, 4);
    assert_goes(&steps, now_us);
}

static void a_batch_does_not_wait_for_all_of_many_clients(void **state)
{
    (void)state;
    struct steps steps = {0};
    uint64_t now_us = run_batch(&steps, 5000, 2 * CLIENTS);
    ask(&steps, 0, ENOUGH - 1);
    assert_waits(&steps, now_us, now_us + wait_us(ENOUGH));
    assert_int_equal(write_delay_missing_clients(&steps.delay), 1);
    ask(&steps, ENOUGH, 1);
    assert_goes(&steps, now_us);
}

/* ---- clients ---- */

enum { BATCH_US = 300, ANSWER_US = 8, RUN_US = 400 * 1000 };

/* Each client writes, waits for the end of its batch and writes again: fast clients at once, in the
 * order of their replies, and slow clients after a random time. */
struct load {
    size_t clients;
    size_t slow;      /* The last ones are slow. */
    uint64_t slow_us; /* the longest pause of a slow client */
    struct write_delay delay;
    struct prng prng;
    uint64_t asks_us[CLIENTS];  /* when each writes next; 0: it waits for its reply */
    uint64_t asked_in[CLIENTS]; /* the batch of its last write */
    size_t queued;
    uint64_t batch_end_us; /* 0: none is under way */
    uint64_t batches;
    uint64_t answered; /* writes of fast clients */
    uint64_t waits;    /* batches that waited although none was under way */
};

static void load_answer(struct load *load, uint64_t now_us)
{
    uint64_t turn_us = now_us;
    for (size_t i = 0; i < load->clients; i++) {
        if (load->asks_us[i] != 0 || load->asked_in[i] != load->delay.batch) {
            continue;
        }
        turn_us += ANSWER_US;
        if (i + load->slow < load->clients) {
            load->answered++;
            load->asks_us[i] = turn_us;
        } else {
            load->asks_us[i] = now_us + prng_between(&load->prng, 1, load->slow_us);
        }
    }
    load->batch_end_us = 0;
}

static void load_begin(struct load *load, uint64_t now_us)
{
    write_delay_batch_begun(&load->delay, now_us);
    load->queued = 0;
    load->batches++;
    load->batch_end_us = now_us + BATCH_US;
}

static void load_ask(struct load *load, uint64_t now_us)
{
    for (size_t i = 0; i < load->clients; i++) {
        if (load->asks_us[i] != 0 && load->asks_us[i] <= now_us) {
            load->asks_us[i] = 0;
            load->queued++;
            write_delay_add_client(&load->delay, &load->asked_in[i]);
        }
    }
}

/* Runs for RUN_US; the first quarter is not counted. */
static void load_run(struct load *load)
{
    prng_init(&load->prng, 4711);
    for (size_t i = 0; i < load->clients; i++) {
        load->asks_us[i] = 1 + i * ANSWER_US;
    }
    bool waiting = false;
    for (uint64_t now_us = 1; now_us < RUN_US; now_us++) {
        if (now_us == RUN_US / 4) {
            load->batches = load->answered = load->waits = 0;
        }
        load_ask(load, now_us);
        if (load->batch_end_us != 0 && now_us >= load->batch_end_us) {
            load_answer(load, now_us);
            write_delay_batch_done(&load->delay, now_us);
        }
        if (load->queued == 0) {
            continue;
        }
        if (!write_delay_is_active(&load->delay, now_us)) {
            load_begin(load, now_us);
            waiting = false;
        } else if (load->batch_end_us == 0 && !waiting) {
            load->waits++;
            waiting = true;
        }
    }
}

static void clients_that_write_again_at_once_share_every_batch(void **state)
{
    (void)state;
    struct load load = {.clients = CLIENTS};
    load_run(&load);
    assert_true(load.batches > 100);
    assert_true(load.answered >= load.batches * (CLIENTS - 1));
}

static void slow_clients_are_rarely_waited_for(void **state)
{
    (void)state;
    struct load load = {.clients = CLIENTS, .slow = CLIENTS, .slow_us = 20 * 1000};
    load_run(&load);
    print_message("# %u batches, %u waits\n", (unsigned)load.batches, (unsigned)load.waits);
    assert_true(load.batches > 500);
    assert_true(load.waits * 20 < load.batches);
}

/* Even without such waits the fast client has only 0.8 times as many answers, since it often has to
 * wait for the end of the other's batch. */
static void a_slow_client_does_not_double_the_time_of_a_fast_one(void **state)
{
    (void)state;
    struct load alone = {.clients = 1};
    load_run(&alone);
    struct load both = {.clients = 2, .slow = 1, .slow_us = 1000};
    load_run(&both);
    print_message("# %u answers alone, %u next to it\n", (unsigned)alone.answered,
                  (unsigned)both.answered);
    assert_true(both.answered * 2 > alone.answered);
}

/* ---- reads ---- */

struct readers {
    struct read_delay delay;
    struct read_delay_client clients[CLIENTS];
};

/* `count` clients read several times until 5000. */
static void see(struct readers *readers, size_t count)
{
    for (uint64_t now_us = 3000; now_us < 5000; now_us += 500) {
        for (size_t i = 0; i < count; i++) {
            read_delay_add_client(&readers->delay, now_us, &readers->clients[i]);
        }
        read_delay_batch_begun(&readers->delay, now_us);
        read_delay_batch_done(&readers->delay, now_us + 50);
    }
}

static void ask_to_read(struct readers *readers, uint64_t now_us, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        read_delay_add_client(&readers->delay, now_us, &readers->clients[i]);
    }
}

static void four_readers_do_not_wait_for_each_other(void **state)
{
    (void)state;
    struct readers readers = {0};
    see(&readers, 4);
    ask_to_read(&readers, 5000, 1);
    assert_false(read_delay_is_active(&readers.delay, 5000));
}

static void nearly_half_of_many_readers_share_a_round(void **state)
{
    (void)state;
    struct readers readers = {0};
    see(&readers, 40);
    ask_to_read(&readers, 4800, 17);
    ask_to_read(&readers, 4801, 17); /* the same ones again */
    assert_true(read_delay_is_active(&readers.delay, 4801));
    assert_int_equal(read_delay_missing_clients(&readers.delay), 1);
    ask_to_read(&readers, 4802, 18);
    assert_false(read_delay_is_active(&readers.delay, 4802));
}

static void readers_wait_a_third_of_a_millisecond_for_others(void **state)
{
    (void)state;
    struct readers readers = {0};
    see(&readers, 40);
    ask_to_read(&readers, 4600, 2);
    assert_true(read_delay_is_active(&readers.delay, 4600));
    assert_true(readers.delay.until_us == 4550 + 333);
    assert_false(read_delay_is_active(&readers.delay, 4550 + 333));
}

static void readers_wait_longer_while_cores_are_scarce(void **state)
{
    (void)state;
    struct readers readers = {.delay.doublings = 1};
    see(&readers, 40);
    ask_to_read(&readers, 5100, 2);
    assert_true(read_delay_is_active(&readers.delay, 5100));
    assert_false(read_delay_is_active(&readers.delay, 4550 + 2 * 333));
}

static void a_heartbeat_round_without_replies_delays_reads_only_briefly(void **state)
{
    (void)state;
    struct readers readers = {0};
    read_delay_batch_begun(&readers.delay, 5000);
    ask_to_read(&readers, 5001, 1);
    assert_true(read_delay_is_active(&readers.delay, 5999));
    assert_false(read_delay_is_active(&readers.delay, 6000));
}

static void readers_that_are_gone_are_not_waited_for(void **state)
{
    (void)state;
    struct readers readers = {0};
    see(&readers, 40);
    ask_to_read(&readers, 9000, 1);
    assert_false(read_delay_is_active(&readers.delay, 9000));
}

static void questions_of_followers_do_not_wait_for_readers_that_are_gone(void **state)
{
    (void)state;
    struct readers readers = {0};
    see(&readers, 40);
    read_delay_batch_begun(&readers.delay, 9000);
    read_delay_batch_done(&readers.delay, 9050);
    assert_false(read_delay_is_active(&readers.delay, 9051));
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(the_first_write_does_not_wait),
        cmocka_unit_test(a_write_waits_a_millisecond_at_most_for_the_batch_under_way),
        cmocka_unit_test(the_next_batch_waits_for_the_clients_of_the_last_one),
        cmocka_unit_test(a_client_that_writes_again_early_is_not_waited_for),
        cmocka_unit_test(after_a_long_batch_the_wait_is_limited),
        cmocka_unit_test(writes_wait_longer_while_cores_are_scarce),
        cmocka_unit_test(a_batch_without_clients_causes_no_wait),
        cmocka_unit_test(overlapping_batches_count_each_client_once),
        cmocka_unit_test(waits_in_vain_make_waits_rare),
        cmocka_unit_test(waits_become_frequent_again_when_all_clients_return),
        cmocka_unit_test(without_writes_no_wait_was_in_vain),
        cmocka_unit_test(a_wait_that_fills_the_batch_was_not_in_vain),
        cmocka_unit_test(two_groups_of_clients_that_take_turns_become_one),
        cmocka_unit_test(a_client_that_misses_two_batches_is_not_waited_for),
        cmocka_unit_test(a_batch_does_not_wait_for_all_of_many_clients),
        cmocka_unit_test(clients_that_write_again_at_once_share_every_batch),
        cmocka_unit_test(slow_clients_are_rarely_waited_for),
        cmocka_unit_test(a_slow_client_does_not_double_the_time_of_a_fast_one),
        cmocka_unit_test(four_readers_do_not_wait_for_each_other),
        cmocka_unit_test(nearly_half_of_many_readers_share_a_round),
        cmocka_unit_test(readers_wait_a_third_of_a_millisecond_for_others),
        cmocka_unit_test(readers_wait_longer_while_cores_are_scarce),
        cmocka_unit_test(a_heartbeat_round_without_replies_delays_reads_only_briefly),
        cmocka_unit_test(readers_that_are_gone_are_not_waited_for),
        cmocka_unit_test(questions_of_followers_do_not_wait_for_readers_that_are_gone),
    };
    return cmocka_run_group_tests_name("node_delays", cases, NULL, NULL);
}
