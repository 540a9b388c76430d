/* A cache: its settings, what it knows of uses, which keys it loses, and what its snapshots hold.
 */
#include "../store/kv_snapshots.h"
#include "../store/kv_words.h"

#include "store/encoding/reply_value.h"
#include "store/tree/tree_memory.h"
#include "store/values/victims.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, START = 1000 * MINUTE, KEYS = 4000, VALUE_SIZE = 500 };

struct cache {
    struct driver driver;
    struct usage usage;
    struct prng chance;
    char name[32];
};

static struct reply_value ask(struct cache *cache, const char *line)
{
    struct reply_value value;
    struct reader reader = reader_of(execute_line(&cache->driver, line).data);
    assert_true(reply_value_next(&reader, &value));
    return value;
}

static void begin(struct cache *cache, const char *policy, size_t table_size)
{
    char line[64];
    *cache = (struct cache){.driver = driver_new(10, 10)};
    cache->driver.time_ms = START;
    (void)snprintf(line, sizeof line, "kv.config maxmemory-policy %s", policy);
    assert_int_equal(ask(cache, line).kind, VALUE_OK);
    cache->usage = (struct usage){.now_ms = START,
                                  .counts = policy_counts_uses(kv_policy(cache->driver.kv)),
                                  .log_factor = 10,
                                  .decay_ms = MINUTE};
    prng_init(&cache->usage.chance, 1);
    prng_init(&cache->chance, 2);
    usage_resize(&cache->usage, table_size);
    kv_use_table(cache->driver.kv, &cache->usage);
}

static void end(struct cache *cache)
{
    kv_check(cache->driver.kv);
    driver_done(&cache->driver);
    usage_resize(&cache->usage, 0);
}

static void pass(struct cache *cache, uint64_t ms)
{
    cache->driver.time_ms += ms;
    cache->usage.now_ms += ms;
}

static struct slice key_of(struct cache *cache, uint64_t number)
{
    (void)snprintf(cache->name, sizeof cache->name, "key:%07u", (unsigned)number);
    return text(cache->name);
}

static void store(struct cache *cache, uint64_t number, int64_t lives_ms)
{
    static const uint8_t value[VALUE_SIZE];
    const struct command put = {.operation = OPERATION_PUT,
                                .key = key_of(cache, number),
                                .value = slice_of(value, sizeof value),
                                .expiry = {lives_ms == 0 ? EXPIRY_NEVER : EXPIRY_AFTER, lives_ms}};
    assert_int_equal(apply(&cache->driver, put).status, 0);
}

static bool has(struct cache *cache, uint64_t number)
{
    (void)key_of(cache, number);
    return get(&cache->driver, cache->name).status == 0;
}

static int64_t evict_key(struct cache *cache, struct slice key, uint64_t revision)
{
    char line[80];
    (void)snprintf(line, sizeof line, "kv.evict %.*s %llu", (int)key.size, (const char *)key.data,
                   (unsigned long long)revision);
    return ask(cache, line).integer;
}

/* Evicts as a leader does, ten keys at a time, until so many are left or none may go. */
static void evict_to(struct cache *cache, uint64_t keys)
{
    const struct victim_search search = {.map = kv_map(cache->driver.kv),
                                         .usage = &cache->usage,
                                         .chance = &cache->chance,
                                         .memory = 10 * VALUE_SIZE};
    for (size_t count = 1; count > 0 && kv_key_count(cache->driver.kv) > keys;) {
        struct victim *victims = victims_choose(&search, &count);
        struct buf names = {0};
        for (size_t i = 0; i < count; i++) {
            buf_put_sized(&names, victims[i].key);
        }
        struct reader reader = reader_of(buf_slice(&names));
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(evict_key(cache, reader_sized(&reader), victims[i].revision), 1);
        }
        buf_done(&names);
        free(victims);
    }
}

/* Returns how many of every tenth key are there. */
static unsigned count_tenths(struct cache *cache)
{
    unsigned count = 0;
    for (uint64_t number = 0; number < KEYS; number += 10) {
        count += has(cache, number);
    }
    return count;
}

/* ---- settings ---- */

static void settings_are_in_the_digest_and_in_snapshots(void **state)
{
    (void)state;
    struct cache cache;
    struct buf bytes = {0};
    int err = 0;
    begin(&cache, "ALLKEYS-lfu", 4096);
    assert_int_equal(ask(&cache, "kv.config maxmemory 1mb notify-keyspace-events Ee").kind,
                     VALUE_OK);
    (void)apply(&cache.driver,
                (struct command){.operation = OPERATION_CLEAR, .database = ALL_DATABASES});
    struct kv_snapshot *snapshot = kv_freeze(cache.driver.kv);
    read_snapshot(snapshot, &bytes);
    struct kv *restored =
        restore_bytes(&kv_options_default, buf_slice(&bytes), kv_snapshot_index(snapshot),
                      kv_digest(cache.driver.kv), &err);
    assert_int_equal(err, 0);
    assert_string_equal(kv_setting(restored, SETTING_MAXMEMORY_POLICY)->text, "allkeys-lfu");
    assert_int_equal(kv_setting(restored, SETTING_MAXMEMORY)->number, 1024 * 1024);
    assert_int_equal(kv_notify(restored), EVENT_KEYEVENT | EVENT_EVICTED);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    kv_free(restored);
    buf_done(&bytes);
    end(&cache);
}

static void one_wrong_setting_changes_none(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "kv.config maxmemory 1mb maxmemory-samples 0",      "kv.config maxmemory 1mb maxmemory 2mb",
        "kv.config maxmemory 1mb notify-keyspace-events ?", "kv.config maxmemory 1mb timeout 1",
        "kv.config maxmemory 1mb maxmemory-policy",
    };
    struct cache cache;
    begin(&cache, "noeviction", 4096);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(ask(&cache, lines[i]).kind, VALUE_ERROR);
    }
    assert_int_equal(kv_setting(cache.driver.kv, SETTING_MAXMEMORY)->number, 0);
    assert_int_equal(kv_memory(cache.driver.kv), 0);
    end(&cache);
}

/* ---- uses ---- */

static void the_counter_grows_with_the_logarithm_and_falls_each_minute(void **state)
{
    (void)state;
    struct cache cache;
    begin(&cache, "allkeys-lfu", 4096);
    store(&cache, 1, 0);
    assert_int_equal(usage_of(&cache.usage, 0, key_of(&cache, 1)).frequency, 5);
    for (unsigned i = 0; i < 1000; i++) {
        assert_true(usage_touch(&cache.usage, 0, key_of(&cache, 1)));
    }
    const unsigned frequency = usage_of(&cache.usage, 0, key_of(&cache, 1)).frequency;
    assert_in_range(frequency, 14, 24); /* Redis's manual says 18. */
    pass(&cache, 3 * MINUTE);
    assert_int_equal(usage_of(&cache.usage, 0, key_of(&cache, 1)).frequency, frequency - 3);
    end(&cache);
}

static void another_server_learns_uses_before_or_after_it_applies_the_write(void **state)
{
    (void)state;
    struct cache one;
    struct cache other;
    begin(&one, "allkeys-lru", 4096);
    begin(&other, "allkeys-lru", 64 * 1024);
    store(&one, 1, 0);
    store(&one, 2, 0);
    store(&other, 1, 0);
    one.usage.now_ms = other.usage.now_ms = START + MINUTE;
    assert_true(usage_touch(&one.usage, 0, key_of(&one, 1)));
    assert_true(usage_touch(&one.usage, 0, key_of(&one, 2)));
    usage_merge(&other.usage, buf_slice(&one.usage.news));
    store(&other, 2, 0);
    usage_resize(&other.usage, 8192);
    other.usage.now_ms += 7 * SECOND;
    assert_int_equal(usage_of(&other.usage, 0, key_of(&other, 1)).idle_ms, 7 * SECOND);
    assert_int_equal(usage_of(&other.usage, 0, key_of(&other, 2)).idle_ms, 7 * SECOND);
    assert_false(usage_of(&other.usage, 1, key_of(&other, 1)).is_known);
    end(&one);
    end(&other);
}

/* ---- victims ---- */

/* Every tenth key is read again and again. They survive when half of all keys go, even if the table
 * has room for only a quarter. */
static void keys_that_are_read_stay(void **state)
{
    (void)state;
    static const char *const policies[] = {"allkeys-lru", "allkeys-lfu", "volatile-lru",
                                           "volatile-lfu"};
    for (size_t i = 0; i < sizeof policies / sizeof policies[0]; i++) {
        struct cache cache;
        begin(&cache, policies[i], KEYS / 4 * sizeof(uint64_t));
        for (uint64_t number = 0; number < KEYS; number++) {
            store(&cache, number, 60 * MINUTE);
        }
        pass(&cache, SECOND);
        for (uint64_t number = 0; number < KEYS; number += 10) {
            if (!usage_touch(&cache.usage, 0, key_of(&cache, number))) {
                usage_add(&cache.usage, 0, key_of(&cache, number));
            }
        }
        evict_to(&cache, KEYS / 2);
        assert_in_range(count_tenths(&cache), KEYS / 10 * 98 / 100, KEYS / 10);
        end(&cache);
    }
}

static void keys_that_expire_late_stay_under_volatile_ttl(void **state)
{
    (void)state;
    struct cache cache;
    begin(&cache, "volatile-ttl", 4096);
    for (uint64_t number = 0; number < KEYS; number++) {
        store(&cache, number, number % 10 == 0 ? 60 * MINUTE : MINUTE);
    }
    evict_to(&cache, KEYS / 2);
    assert_int_equal(count_tenths(&cache), KEYS / 10);
    end(&cache);
}

static void a_random_policy_spares_no_part_of_the_keys(void **state)
{
    (void)state;
    struct cache cache;
    begin(&cache, "allkeys-random", 4096);
    for (uint64_t number = 0; number < KEYS; number++) {
        store(&cache, number, 0);
    }
    evict_to(&cache, KEYS / 2);
    for (uint64_t first = 0; first < KEYS; first += KEYS / 4) {
        unsigned count = 0;
        for (uint64_t number = first; number < first + KEYS / 4; number++) {
            count += has(&cache, number);
        }
        assert_in_range(count, KEYS / 10, KEYS * 3 / 20);
    }
    end(&cache);
}

static void a_volatile_policy_finds_the_few_keys_with_an_expiry_and_no_others(void **state)
{
    (void)state;
    enum { MANY = 5 * KEYS };
    struct cache cache;
    unsigned lasting = 0;
    begin(&cache, "volatile-random", 4096);
    for (uint64_t number = 0; number < MANY; number++) {
        const bool expires = number % 3001 == 0 || (number > 9000 && number < 9100);
        store(&cache, number, expires ? MINUTE : 0);
        lasting += !expires;
    }
    evict_to(&cache, 0);
    assert_int_equal(kv_key_count(cache.driver.kv), lasting);
    assert_int_equal(kv_expiring_count(cache.driver.kv), 0);
    end(&cache);
}

static void what_the_cluster_keeps_for_itself_is_never_a_victim(void **state)
{
    (void)state;
    struct cache cache;
    begin(&cache, "allkeys-random", 4096);
    assert_int_equal(ask(&cache, "kv.backup done folder 0 program 0 somebody").kind, VALUE_OK);
    const uint64_t memory = kv_memory(cache.driver.kv);
    store(&cache, 1, 0);
    evict_to(&cache, 0);
    assert_int_equal(kv_memory(cache.driver.kv), memory);
    for (unsigned database = DATABASES; database < STORED_DATABASES; database++) {
        assert_false(map_may_evict(kv_map(cache.driver.kv), database, text("default")));
    }
    end(&cache);
}

static void a_key_stays_if_it_or_the_policy_has_changed_since_the_choice(void **state)
{
    (void)state;
    struct cache cache;
    begin(&cache, "allkeys-lru", 4096);
    const uint64_t chosen = put(&cache.driver, "key", "old").revision;
    const uint64_t newer = put(&cache.driver, "key", "new").revision;
    assert_int_equal(evict_key(&cache, text("key"), chosen), 0);
    (void)ask(&cache, "kv.config maxmemory-policy volatile-lru");
    assert_int_equal(evict_key(&cache, text("key"), newer), 0);
    (void)ask(&cache, "kv.config maxmemory-policy noeviction");
    assert_int_equal(evict_key(&cache, text("key"), newer), 0);
    (void)ask(&cache, "kv.config maxmemory-policy allkeys-lru");
    assert_int_equal(evict_key(&cache, text("key"), newer), 1);
    assert_int_equal(kv_last_counts(cache.driver.kv)->evicted, 1);
    end(&cache);
}

/* ---- memory ---- */

static void a_snapshot_holds_only_what_it_has_not_written(void **state)
{
    (void)state;
    struct cache cache;
    struct buf bytes = {0};
    uint64_t trees = 0;
    int err = 0;
    tree_memory_count(&trees);
    begin(&cache, "allkeys-random", 4096);
    for (uint64_t number = 0; number < KEYS; number++) {
        store(&cache, number, 0);
    }
    const uint64_t full = kv_memory(cache.driver.kv);
    assert_int_equal(trees, full);
    struct kv_snapshot *snapshot = kv_freeze(cache.driver.kv);
    evict_to(&cache, 0);
    assert_true(kv_lazy_free_step(cache.driver.kv, SIZE_MAX));
    assert_in_range(trees, full, full + full / 100);
    while (bytes.size < full / 2) {
        assert_true(kv_snapshot_next(snapshot, &bytes));
    }
    assert_in_range(trees, full * 4 / 10, full * 6 / 10);
    read_snapshot(snapshot, &bytes);
    kv_free(restore_bytes(&kv_options_default, buf_slice(&bytes), kv_snapshot_index(snapshot),
                          kv_snapshot_digest(snapshot), &err));
    assert_int_equal(err, 0);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    assert_int_equal(trees, kv_memory(cache.driver.kv));
    buf_done(&bytes);
    end(&cache);
    tree_memory_count(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_are_in_the_digest_and_in_snapshots),
        cmocka_unit_test(one_wrong_setting_changes_none),
        cmocka_unit_test(the_counter_grows_with_the_logarithm_and_falls_each_minute),
        cmocka_unit_test(another_server_learns_uses_before_or_after_it_applies_the_write),
        cmocka_unit_test(keys_that_are_read_stay),
        cmocka_unit_test(keys_that_expire_late_stay_under_volatile_ttl),
        cmocka_unit_test(a_random_policy_spares_no_part_of_the_keys),
        cmocka_unit_test(a_volatile_policy_finds_the_few_keys_with_an_expiry_and_no_others),
        cmocka_unit_test(what_the_cluster_keeps_for_itself_is_never_a_victim),
        cmocka_unit_test(a_key_stays_if_it_or_the_policy_has_changed_since_the_choice),
        cmocka_unit_test(a_snapshot_holds_only_what_it_has_not_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
