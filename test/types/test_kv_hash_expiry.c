/* The expiry of single fields. Redis 7.0 does not have it, so the comparison with it cannot test
 * it; the model is in test_kv_hash_model.c. */
#include "../store/kv_requests.h"
#include "../store/kv_snapshots.h"

static void check(const struct exchange *exchanges, size_t count)
{
    struct driver driver = driver_new(10, 10);
    assert_exchanges(&driver, exchanges, count);
    driver_done(&driver);
}

static void a_field_expires_at_its_time(void **state)
{
    static const struct exchange exchanges[] = {
        {"HSET h a 1 b 2 c 3", "3"},
        {"HEXPIRE h 10 FIELDS 3 a b x", "[1, 1, -2]"},
        {"HTTL h FIELDS 4 a b c x", "[10, 10, -1, -2]"},
        {"wait 9500", NULL},
        {"HTTL h FIELDS 1 a", "[1]"},
        {"HPTTL h FIELDS 1 a", "[500]"},
        {"HEXPIRETIME h FIELDS 1 a", "[11]"},
        {"HPEXPIRETIME h FIELDS 1 a", "[11000]"},
        {"HGETALL h", "[\"a\", \"1\", \"b\", \"2\", \"c\", \"3\"]"},
        {"wait 500", NULL},
        {"HGETALL h", "[\"c\", \"3\"]"},
        {"HPEXPIRE h 1 FIELDS 1 c", "[1]"},
        {"wait 1", NULL},
        {"EXISTS h", "0"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void conditions_look_at_the_present_expiry(void **state)
{
    static const struct exchange exchanges[] = {
        {"HSET h a 1 b 2", "2"},
        {"HEXPIRE h 10 XX FIELDS 1 a", "[0]"},
        {"HEXPIRE h 10 GT FIELDS 1 a", "[0]"},
        {"HEXPIRE h 10 NX FIELDS 2 a x", "[1, -2]"},
        {"HEXPIRE h 20 NX FIELDS 2 a b", "[0, 1]"},
        {"HEXPIRE h 10 GT FIELDS 2 a b", "[0, 0]"},
        {"HEXPIRE h 15 LT FIELDS 2 a b", "[0, 1]"},
        {"HEXPIRE h 15 GT FIELDS 2 a b", "[1, 0]"},
        {"HEXPIREAT h 0 XX FIELDS 1 a", "[2]"},
        {"HPEXPIREAT h 1 NX FIELDS 1 b", "[0]"},
        {"HKEYS h", "[\"b\"]"},
        {"HPERSIST h FIELDS 3 b a b", "[1, -2, -1]"},
        {"HTTL h FIELDS 1 b", "[-1]"},
        {"HEXPIRE h 0 FIELDS 1 b", "[2]"},
        {"EXISTS h", "0"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void a_new_value_removes_the_expiry_and_a_changed_one_keeps_it(void **state)
{
    static const struct exchange exchanges[] = {
        {"HSET h a 1 b 2 c 3", "3"},
        {"HEXPIRE h 10 FIELDS 3 a b c", "[1, 1, 1]"},
        {"HINCRBY h a 1", "2"},
        {"HINCRBYFLOAT h a 0.5", "\"2.5\""},
        {"HSETNX h a 1", "0"},
        {"HSET h b 2", "0"},
        {"HTTL h FIELDS 3 a b c", "[10, -1, 10]"},
        {"RENAME h g", "OK"},
        {"COPY g h", "1"},
        {"EXPIRE h 100", "1"},
        {"PERSIST h", "1"},
        {"HTTL h FIELDS 3 a b c", "[10, -1, 10]"},
        {"HDEL g a", "1"},
        {"HSET g a 1", "1"},
        {"HTTL g FIELDS 2 a c", "[-1, 10]"},
        {"HTTL h FIELDS 2 a c", "[10, 10]"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void fields_are_read_and_written_with_their_expiry(void **state)
{
    static const struct exchange exchanges[] = {
        {"HSETEX h EX 10 FIELDS 2 a 1 b 2", "1"},
        {"HSETEX h FNX FIELDS 2 b 3 c 3", "0"},
        {"HSETEX h FXX FIELDS 2 b 3 c 3", "0"},
        {"HSETEX h FXX KEEPTTL FIELDS 1 b 3", "1"},
        {"HSETEX h FNX PX 500 FIELDS 1 c 3", "1"},
        {"HPTTL h FIELDS 3 a b c", "[10000, 10000, 500]"},
        {"HSETEX h FIELDS 1 b 2", "1"},
        {"HGETEX h FIELDS 2 b x", "[\"2\", null]"},
        {"HTTL h FIELDS 1 b", "[-1]"},
        {"HGETEX h EX 20 FIELDS 2 b x", "[\"2\", null]"},
        {"HGETEX h PERSIST FIELDS 1 a", "[\"1\"]"},
        {"HTTL h FIELDS 2 a b", "[-1, 20]"},
        {"HGETEX h PXAT 1 FIELDS 1 b", "[\"2\"]"},
        {"HGETDEL h FIELDS 3 a b a", "[\"1\", null, null]"},
        {"HSETEX h EXAT 0 FIELDS 2 c 4 d 4", "1"},
        {"EXISTS h", "0"},
        {"HGETEX h EX 1 FIELDS 1 a", "[null]"},
        {"HGETDEL h FIELDS 1 a", "[null]"},
        {"EXISTS h", "0"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

static void wrong_arguments_are_errors_and_change_nothing(void **state)
{
    static const char no_fields[] =
        "ERR Mandatory argument FIELDS is missing or not at the right position";
    static const char other_count[] =
        "ERR The `numfields` parameter must match the number of arguments";
    static const struct exchange exchanges[] = {
        {"HSET h a 1", "1"},
        {"SET s 1", "OK"},
        {"HEXPIRE h -1 FIELDS 1 a", "ERR invalid expire time, must be >= 0"},
        {"HEXPIRE h x FIELDS 1 a", "ERR value is not an integer or out of range"},
        {"HEXPIRE h 9223372036854775807 FIELDS 1 a",
         "ERR invalid expire time in 'hexpire' command"},
        {"HPEXPIREAT h 70368744177664 FIELDS 1 a",
         "ERR invalid expire time in 'hpexpireat' command"},
        {"HEXPIRE h 1 FIELDS 2 a", other_count},
        {"HEXPIRE h 1 FIELDS 1 a b", other_count},
        {"HEXPIRE h 1 FIELDS 0 a", "ERR Number of fields must be a positive integer"},
        {"HEXPIRE h 1 FNX FIELDS 1 a", no_fields},
        {"HEXPIRE h 1 NX a b", no_fields},
        {"HEXPIRE h 1 NX XX FIELDS 1 a", "ERR Multiple condition flags specified"},
        {"HTTL h NX 1 a", no_fields},
        {"HSETEX h EX 1 KEEPTTL FIELDS 1 a 1",
         "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"},
        {"HSETEX h EX 1 FIELDS 2 a 1 b", other_count},
        {"HGETEX h EX 1 FIELDS 1", other_count},
        {"HTTL h FIELDS 1 a", "[-1]"},
        {"HEXPIRE s 1 FIELDS 1 a",
         "WRONGTYPE Operation against a key holding the wrong kind of value"},
    };
    (void)state;
    check(exchanges, sizeof exchanges / sizeof exchanges[0]);
}

/* ---- many fields ---- */

static void expect(struct driver *driver, const char *request, const char *reply)
{
    const struct exchange exchange = {request, reply};
    assert_exchanges(driver, &exchange, 1);
}

/* Sets the fields from f0 on. */
static void set_fields(struct driver *driver, const char *begin, size_t count)
{
    struct buf request = {0};
    struct buf reply = {0};
    for (size_t i = 0; i < count; i++) {
        buf_clear(&request);
        buf_print(&request, "%s f%zu v", begin, i);
        buf_put_u8(&request, 0);
        execute_request(driver, (const char *)request.data, &reply);
    }
    buf_done(&request);
    buf_done(&reply);
}

static void expired_fields_are_not_seen_before_they_are_removed(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    set_fields(&driver, "HSETEX h PX 100000 FIELDS 1", 5000);
    expect(&driver, "HSET h last 1", "1");
    expect(&driver, "COPY h g", "1");
    driver.time_ms += 100000;
    expect(&driver, "HLEN h", "1");
    assert_true(kv_next_expiry(driver.kv) <= driver.time_ms);
    expect(&driver, "HGETALL h", "[\"last\", \"1\"]");
    expect(&driver, "HRANDFIELD h 5", "[\"last\"]");
    expect(&driver, "HRANDFIELD h", "\"last\"");
    expect(&driver, "HMGET h last f4999", "[\"1\", null]");
    expect(&driver, "HEXISTS h f4998", "0");
    expect(&driver, "HDEL h f4997", "0");
    expect(&driver, "HINCRBY h f4996 1", "1");
    expect(&driver, "HSETNX h f4995 1", "1");
    expect(&driver, "HSET h f4994 1", "1");
    expect(&driver, "HTTL h FIELDS 2 f4993 f4994", "[-2, -1]");
    expect(&driver, "HLEN h", "4");
    /* Each entry removes some. */
    for (int i = 0; i < 2000 && kv_next_expiry(driver.kv) != UINT64_MAX; i++) {
        (void)apply_bytes(&driver, slice_of(NULL, 0));
    }
    assert_int_equal(kv_next_expiry(driver.kv), UINT64_MAX);
    expect(&driver, "HLEN h", "4");
    expect(&driver, "HLEN g", "1");
    driver_done(&driver);
}

static void a_purge_removes_many_fields_and_the_empty_hash(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    set_fields(&driver, "HSETEX h PX 100000 FIELDS 1", 40000);
    driver.time_ms += 100000;
    struct reply reply = {.more = true};
    int purges = 0;
    for (; reply.more; purges++) {
        assert_int_equal(kv_key_count(driver.kv), 1);
        reply = apply(&driver, (struct command){.operation = OPERATION_PURGE});
        assert_int_equal(reply.status, 0);
    }
    assert_in_range(purges, 2, 30);
    assert_int_equal(kv_key_count(driver.kv), 0);
    driver_done(&driver);
}

/* ---- events ---- */

static void expect_events(const struct driver *driver, const char *expected)
{
    struct reader events = reader_of(kv_last_events(driver->kv));
    struct buf names = {0};
    while (events.left > 0) {
        (void)reader_u8(&events); /* the database */
        buf_append_slice(&names, reader_sized(&events));
        buf_put_u8(&names, ' ');
        (void)reader_sized(&events);
    }
    assert_text(buf_slice(&names), expected);
    buf_done(&names);
}

static void clients_hear_of_expiries(void **state)
{
    static const struct {
        const char *request;
        const char *events;
    } steps[] = {
        {"HSETEX h PX 100 FIELDS 2 a 1 b 2", "hset hexpire "},
        {"HEXPIRE h 100 FIELDS 1 b", "hexpire "},
        {"HPERSIST h FIELDS 1 a", "hpersist "},
        {"HPERSIST h FIELDS 1 a", ""},
        {"HGETEX h PX 100 FIELDS 2 a b", "hexpire "},
        {"HGETDEL h FIELDS 1 a", "hdel "},
        {"HSET h c 1", "hset "},
    };
    (void)state;
    struct driver driver = driver_new(10, 10);
    expect(&driver, "KV.NOTIFY KEA", "OK");
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct buf reply = {0};
        execute_request(&driver, steps[i].request, &reply);
        expect_events(&driver, steps[i].events);
        buf_done(&reply);
    }
    driver.time_ms += 100;
    (void)apply_bytes(&driver, slice_of(NULL, 0));
    expect_events(&driver, "hexpired ");
    expect(&driver, "HEXPIRE h 1 FIELDS 1 c", "[1]");
    driver.time_ms += 1000;
    (void)apply_bytes(&driver, slice_of(NULL, 0));
    expect_events(&driver, "hexpired del ");
    driver_done(&driver);
}

/* ---- what it costs, and where it is stored ---- */

static uint64_t memory_of(const char *begin, size_t count)
{
    struct driver driver = driver_new(10, 10);
    set_fields(&driver, begin, count);
    const uint64_t memory = kv_memory(driver.kv);
    driver_done(&driver);
    return memory;
}

static void an_expiry_takes_few_bytes(void **state)
{
    (void)state;
    enum { FIELDS = 20000 };
    const uint64_t with = memory_of("HSETEX h EX 1000 FIELDS 1", FIELDS);
    const uint64_t without = memory_of("HSET h", FIELDS);
    print_message("%.1f and %.1f bytes for each field\n", (double)with / (double)FIELDS,
                  (double)without / (double)FIELDS);
    assert_true(with - without < 16 * FIELDS);
}

static void write_snapshot(const struct driver *driver, struct buf *bytes)
{
    struct kv_snapshot *snapshot = kv_freeze(driver->kv);
    read_snapshot(snapshot, bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
}

static void a_hash_without_expiries_is_stored_as_if_it_never_had_any(void **state)
{
    static const char *const with[] = {"HSET h a 1 b 2", "HEXPIRE h 10 FIELDS 1 a",
                                       "HPERSIST h FIELDS 1 a"};
    (void)state;
    struct driver drivers[2] = {driver_new(10, 10), driver_new(10, 10)};
    struct buf snapshots[2] = {{0}};
    struct buf reply = {0};
    for (size_t i = 0; i < 3; i++) {
        execute_request(&drivers[0], with[i], &reply);
        execute_request(&drivers[1], with[0], &reply);
        assert_int_equal(kv_digest(drivers[0].kv) == kv_digest(drivers[1].kv), i != 1);
    }
    for (size_t i = 0; i < 2; i++) {
        write_snapshot(&drivers[i], &snapshots[i]);
    }
    assert_true(slice_equal(buf_slice(&snapshots[0]), buf_slice(&snapshots[1])));
    for (size_t i = 0; i < 2; i++) {
        buf_done(&snapshots[i]);
        driver_done(&drivers[i]);
    }
    buf_done(&reply);
}

static void snapshots_have_the_expiries(void **state)
{
    (void)state;
    struct driver driver = driver_new(10, 10);
    set_fields(&driver, "HSETEX large PX 5000 FIELDS 1", 5000);
    set_fields(&driver, "HSETEX small PX 5000 FIELDS 1", 3);
    expect(&driver, "HSET small x 1", "1");
    expect(&driver, "HSET large x 1", "1");
    for (int i = 0; i < 2; i++) {
        struct buf bytes = {0};
        int err = 0;
        write_snapshot(&driver, &bytes);
        struct kv *kv = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                      kv_applied_index(driver.kv), kv_digest(driver.kv), &err);
        assert_int_equal(err, 0);
        assert_int_equal(kv_next_expiry(kv), kv_next_expiry(driver.kv));
        kv_free(driver.kv);
        driver.kv = kv;
        buf_done(&bytes);
        expect(&driver, "HPTTL small FIELDS 2 f1 x", i == 0 ? "[5000, -1]" : "[-2, -1]");
        expect(&driver, "HLEN large", i == 0 ? "5001" : "1");
        driver.time_ms += 5000;
        expect(&driver, "HLEN large", "1");
    }
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_field_expires_at_its_time),
        cmocka_unit_test(conditions_look_at_the_present_expiry),
        cmocka_unit_test(a_new_value_removes_the_expiry_and_a_changed_one_keeps_it),
        cmocka_unit_test(fields_are_read_and_written_with_their_expiry),
        cmocka_unit_test(wrong_arguments_are_errors_and_change_nothing),
        cmocka_unit_test(expired_fields_are_not_seen_before_they_are_removed),
        cmocka_unit_test(a_purge_removes_many_fields_and_the_empty_hash),
        cmocka_unit_test(clients_hear_of_expiries),
        cmocka_unit_test(an_expiry_takes_few_bytes),
        cmocka_unit_test(a_hash_without_expiries_is_stored_as_if_it_never_had_any),
        cmocka_unit_test(snapshots_have_the_expiries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
