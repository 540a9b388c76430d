/* Commands that pause in the middle, because they take long or lack memory. */
#include "../kv_words.h"
#include "base/hash.h"
#include "base/pause.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { ELEMENTS = 3000 };

/* Each of these looks at many elements, or changes them. */
static const char *const writes[] = {
    "sunionstore u s t",
    "sinterstore i s t",
    "sdiffstore d s t",
    "zunionstore zu 2 z y",
    "zinterstore zi 2 z y",
    "zdiffstore zd 2 z y",
    "zrangestore zr z 100 -100",
    "sort l STORE sorted",
    "sort s ALPHA STORE sorted2",
    "linsert l BEFORE 2500 x",
    "lrem l 0 nothing",
    "lrem l 0 17",
    "ltrim l 100 -100",
    "spop s 700",
    "hdel h 5 6 7",
    "zremrangebyrank y 10 2000",
    "zremrangebyscore z 100 1000",
};

static const char *const reads[] = {
    "smembers s",     "sunion s t",   "sinter s t",        "sdiff s t",     "hgetall h",
    "hkeys h",        "zunion 2 z y", "zinter 2 z y",      "zrange z 0 -1", "lrange l 0 -1",
    "lpos l nothing", "sort_ro l",    "srandmember s 900",
};

/* Looks at the state while a command has paused. */
struct watcher {
    struct pauser pauser;
    struct kv *kv;
    uint64_t applied;
    uint64_t digest;
    uint64_t keys;
    unsigned pauses;
    unsigned failures; /* of allocations */
};

static void look(struct watcher *watcher)
{
    kv_suspend(watcher->kv, true);
    assert_int_equal(kv_applied_index(watcher->kv), watcher->applied);
    assert_int_equal(kv_digest(watcher->kv), watcher->digest);
    assert_int_equal(kv_key_count(watcher->kv), watcher->keys);
    kv_suspend(watcher->kv, false);
}

static void on_pause(struct pauser *pauser)
{
    struct watcher *watcher = (struct watcher *)pauser;
    watcher->pauses++;
    pausing.budget = 0;
    look(watcher);
}

/* The next allocation succeeds, and the one after it fails again. */
static void on_failure(struct pauser *pauser, size_t size)
{
    struct watcher *watcher = (struct watcher *)pauser;
    assert_true(size > 0);
    watcher->failures++;
    pausing.allocations = 1;
    look(watcher);
}

/* Until pause_end, commands pause wherever they can. */
static void watch(struct watcher *watcher, struct kv *kv)
{
    kv_keep_figures(kv);
    *watcher = (struct watcher){
        .pauser = {.pause = on_pause, .wait_for_memory = on_failure, .allocations = 0},
        .kv = kv,
        .applied = kv_applied_index(kv),
        .digest = kv_digest(kv),
        .keys = kv_key_count(kv),
    };
    pause_begin(&watcher->pauser);
}

/* Executes the command; with a watcher, it pauses wherever it can. */
static uint64_t execute(struct driver *driver, const char *line, struct watcher *watcher)
{
    if (watcher == NULL) {
        const struct reply reply = execute_line(driver, line);
        assert_int_equal(reply.status, 0);
        return hash_bytes(reply.data.data, reply.data.size);
    }
    watch(watcher, driver->kv);
    const uint64_t hash = execute(driver, line, NULL);
    pause_end();
    return hash;
}

static void fill(struct driver *driver, const char *name, const char *key, unsigned first)
{
    struct words words = words_begin(name);
    add_text(&words, key);
    for (unsigned i = first; i < first + ELEMENTS; i++) {
        if (strcmp(name, "zadd") == 0) {
            add_double(&words, i);
        }
        add_integer(&words, i);
        if (strcmp(name, "hset") == 0) {
            add_integer(&words, i);
        }
    }
    assert_int_equal(execute_words(driver, &words).status, 0);
}

static struct driver new_state(void)
{
    struct driver driver = driver_new(1, 1);
    fill(&driver, "sadd", "s", 0);
    fill(&driver, "sadd", "t", ELEMENTS / 2);
    fill(&driver, "zadd", "z", 0);
    fill(&driver, "zadd", "y", ELEMENTS / 2);
    fill(&driver, "rpush", "l", 0);
    fill(&driver, "hset", "h", 0);
    return driver;
}

static void a_command_does_the_same_with_pauses_and_failing_allocations(void **state)
{
    (void)state;
    struct driver plain = new_state();
    struct driver paused = new_state();
    struct watcher watcher;
    for (size_t i = 0; i < COUNT_OF(reads); i++) {
        assert_int_equal(execute(&plain, reads[i], NULL), execute(&paused, reads[i], &watcher));
        assert_true(watcher.pauses > 0);
    }
    for (size_t i = 0; i < COUNT_OF(writes); i++) {
        assert_int_equal(execute(&plain, writes[i], NULL), execute(&paused, writes[i], &watcher));
        assert_int_equal(kv_digest(plain.kv), kv_digest(paused.kv));
        assert_true(watcher.pauses > 0);
        assert_true(watcher.failures > 0);
    }
    driver_done(&plain);
    driver_done(&paused);
}

/* Such a command has a few bytes, so one turn may get many of them. */
static void commands_that_read_or_rewrite_a_whole_string_pause(void **state)
{
    (void)state;
    static const struct command rewrites[] = {
        {.operation = OPERATION_APPEND},
        {.operation = OPERATION_SET_RANGE, .number = 7},
    };
    static const char *const lines[] = {"setbit k 900000 1", "bitcount k", "bitop not inverse k"};
    struct driver driver = driver_new(1, 1);
    struct watcher watcher;
    put_sized(&driver, text("k"), 100000);
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        (void)execute(&driver, lines[i], &watcher);
        assert_true(watcher.pauses > 0);
    }
    for (size_t i = 0; i < COUNT_OF(rewrites); i++) {
        struct command command = rewrites[i];
        command.key = text("k");
        command.value = text("x");
        watch(&watcher, driver.kv);
        assert_int_equal(apply(&driver, command).status, 0);
        pause_end();
        assert_true(watcher.pauses > 0);
    }
    driver_done(&driver);
}

/* ---- what others do in a pause ---- */

/* Frees a snapshot when the command lacks memory for the nth time. */
struct freer {
    struct pauser pauser;
    struct kv_snapshot *snapshot;
    unsigned left;
};

static void free_on_failure(struct pauser *pauser, size_t size)
{
    struct freer *freer = (struct freer *)pauser;
    (void)size;
    if (freer->left > 0) {
        freer->left--;
        pausing.allocations = 1;
        return;
    }
    pause_end();
    assert_true(kv_snapshot_free_step(freer->snapshot, SIZE_MAX));
    freer->snapshot = NULL;
    pauser->allocations = INT64_MAX;
    pause_begin(pauser);
}

static void ignore_pause(struct pauser *pauser)
{
    (void)pauser;
    pausing.budget = INT64_MAX;
}

/* A write copies what it shares with a snapshot, which may be gone when there is memory for that.
 */
static void a_snapshot_may_be_freed_while_a_command_waits_for_memory(void **state)
{
    static const char *const lines[] = {
        "kv.swap k100 x",  "sadd s new",       "zadd z 1 new", "kv.swap large x",
        "setbit k100 1 1", "setbit large 1 1", "sadd u new",   "sadd small new",
    };
    (void)state;
    struct driver driver = new_state();
    char line[40];
    for (int i = 0; i < 200; i++) {
        (void)snprintf(line, sizeof line, "kv.swap k%d %d", i, i);
        (void)execute_line(&driver, line);
    }
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        bool is_freed = true;
        for (unsigned failures = 0; is_freed; failures++) {
            put_sized(&driver, text("large"), 5000);
            (void)execute_line(&driver, "sunionstore u s t");
            (void)execute_line(&driver, "sadd small a b");
            struct freer freer = {
                .pauser = {.pause = ignore_pause,
                           .wait_for_memory = free_on_failure,
                           .budget = INT64_MAX},
                .snapshot = kv_freeze(driver.kv),
                .left = failures,
            };
            pause_begin(&freer.pauser);
            (void)execute_line(&driver, lines[i]);
            pause_end();
            is_freed = freer.snapshot == NULL;
            if (!is_freed) {
                assert_true(kv_snapshot_free_step(freer.snapshot, SIZE_MAX));
            }
            kv_check(driver.kv);
        }
    }
    driver_done(&driver);
}

/* ---- deleted keys ---- */

struct deleter {
    struct pauser pauser;
    struct kv *kv;
    bool has_waited;
};

static void free_deleted_keys(struct pauser *pauser, size_t size)
{
    struct deleter *deleter = (struct deleter *)pauser;
    (void)size;
    pause_end();
    kv_suspend(deleter->kv, true);
    assert_true(kv_lazy_free_step(deleter->kv, SIZE_MAX));
    kv_suspend(deleter->kv, false);
    deleter->has_waited = true;
    pauser->allocations = INT64_MAX;
    pause_begin(pauser);
}

/* A command that waits for memory must not keep the server from freeing what was deleted. */
static void deleted_keys_are_freed_while_a_command_waits_for_memory(void **state)
{
    (void)state;
    bool has_waited = true;
    for (int64_t allocations = 0; has_waited; allocations++) {
        struct driver driver = new_state();
        for (int i = 0; i < 20000; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "key-%d", i);
            (void)put(&driver, key, "value");
        }
        (void)apply(&driver, (struct command){.operation = OPERATION_CLEAR});
        struct deleter deleter = {
            .pauser = {.pause = ignore_pause,
                       .wait_for_memory = free_deleted_keys,
                       .budget = INT64_MAX,
                       .allocations = allocations},
            .kv = driver.kv,
        };
        pause_begin(&deleter.pauser);
        (void)execute_line(&driver, "sadd s a b c d e f g h i j k l m n o p");
        pause_end();
        has_waited = deleter.has_waited;
        assert_true(has_waited || allocations > 0);
        driver_done(&driver);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_does_the_same_with_pauses_and_failing_allocations),
        cmocka_unit_test(commands_that_read_or_rewrite_a_whole_string_pause),
        cmocka_unit_test(a_snapshot_may_be_freed_while_a_command_waits_for_memory),
        cmocka_unit_test(deleted_keys_are_freed_while_a_command_waits_for_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
