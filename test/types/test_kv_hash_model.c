/*
 * Random requests about the fields of two hashes, and their expiries, against a plain array. Time
 * often jumps so far that many fields expire at once, and are still stored for a while. Now and
 * then the state machine is replaced by one that was loaded from its snapshot, while the old one
 * goes on as well: both must stay equal.
 */
#include "../store/kv_requests.h"
#include "../store/kv_snapshots.h"

enum { FIELDS = 700, REQUESTS = 60000, NAMES_MAX = 4, NEVER = 0, GONE = -1 };

struct field {
    int64_t value;
    int64_t expires_ms; /* GONE: it does not exist */
};

struct model {
    const char *key;
    size_t field_count; /* different names in the requests */
    struct field fields[FIELDS];
};

struct test {
    struct prng prng;
    struct driver driver;
    struct driver twin; /* the state machine before the last snapshot; without one at first */
    struct model models[2];
    struct model *model;     /* of the request that is being made */
    size_t names[NAMES_MAX]; /* its fields, which may be equal */
    size_t count;            /* of them */
    struct buf request;
    struct buf expected;
};

static uint64_t pick(struct test *test, uint64_t from, uint64_t to)
{
    return prng_between(&test->prng, from, to);
}

static bool exists(const struct test *test, const struct field *field)
{
    return field->expires_ms != GONE &&
           (field->expires_ms == NEVER || field->expires_ms > (int64_t)test->driver.time_ms);
}

static struct field *find(struct test *test, size_t i)
{
    return &test->model->fields[test->names[i]];
}

/* Puts "[", or a comma between elements. */
static void begin_element(struct test *test, size_t i)
{
    buf_print(&test->expected, i == 0 ? "[" : ", ");
}

static void expect_value_of(struct test *test, const struct field *field)
{
    if (exists(test, field)) {
        buf_print(&test->expected, "\"%lld\"", (long long)field->value);
    } else {
        buf_print(&test->expected, "null");
    }
}

/* Draws a time: an absolute one, mostly one of a few, so that many fields expire together. */
static int64_t draw_time(struct test *test)
{
    const uint64_t now_ms = test->driver.time_ms;
    const uint64_t round = now_ms / 5000 * 5000;
    return (int64_t)(pick(test, 0, 9) == 0 ? now_ms + pick(test, 0, 50) - 10
                                           : round + 5000 * pick(test, 1, 4));
}

static void add_names(struct test *test)
{
    buf_print(&test->request, " FIELDS %zu", test->count);
    for (size_t i = 0; i < test->count; i++) {
        buf_print(&test->request, " f%03zu", test->names[i]);
    }
}

/* ---- requests, each with the reply that the model expects ---- */

static void hset(struct test *test)
{
    int64_t new = 0;
    buf_print(&test->request, "HSET %s", test->model->key);
    for (size_t i = 0; i < test->count; i++) {
        struct field *field = find(test, i);
        new += !exists(test, field);
        *field = (struct field){.value = (int64_t)pick(test, 0, 99999)};
        buf_print(&test->request, " f%03zu %lld", test->names[i], (long long)field->value);
    }
    buf_print(&test->expected, "%lld", (long long)new);
}

static void hincrby(struct test *test)
{
    struct field *field = find(test, 0);
    if (!exists(test, field)) {
        *field = (struct field){.value = 0};
    }
    field->value += 7;
    buf_print(&test->request, "HINCRBY %s f%03zu 7", test->model->key, test->names[0]);
    buf_print(&test->expected, "%lld", (long long)field->value);
}

static void hdel(struct test *test)
{
    int64_t deleted = 0;
    buf_print(&test->request, "HDEL %s", test->model->key);
    for (size_t i = 0; i < test->count; i++) {
        struct field *field = find(test, i);
        deleted += exists(test, field);
        field->expires_ms = GONE;
        buf_print(&test->request, " f%03zu", test->names[i]);
    }
    buf_print(&test->expected, "%lld", (long long)deleted);
}

static void hpexpireat(struct test *test)
{
    static const char *const conditions[] = {"", " NX", " XX", " GT", " LT"};
    const size_t condition = pick(test, 0, 4);
    const int64_t time_ms = draw_time(test);
    buf_print(&test->request, "HPEXPIREAT %s %lld%s", test->model->key, (long long)time_ms,
              conditions[condition]);
    add_names(test);
    for (size_t i = 0; i < test->count; i++) {
        struct field *field = find(test, i);
        const bool is_there = exists(test, field);
        const int64_t before = field->expires_ms == NEVER ? INT64_MAX : field->expires_ms;
        const bool allowed[] = {true, before == INT64_MAX, before != INT64_MAX, time_ms > before,
                                time_ms < before};
        const bool is_past = time_ms <= (int64_t)test->driver.time_ms;
        begin_element(test, i);
        buf_print(&test->expected, "%d",
                  !is_there             ? -2
                  : !allowed[condition] ? 0
                  : is_past             ? 2
                                        : 1);
        if (is_there && allowed[condition]) {
            field->expires_ms = is_past ? GONE : time_ms;
        }
    }
    buf_print(&test->expected, "]");
}

static void hpersist(struct test *test)
{
    buf_print(&test->request, "HPERSIST %s", test->model->key);
    add_names(test);
    for (size_t i = 0; i < test->count; i++) {
        struct field *field = find(test, i);
        const bool is_there = exists(test, field);
        begin_element(test, i);
        buf_print(&test->expected, "%d", !is_there ? -2 : field->expires_ms == NEVER ? -1 : 1);
        field->expires_ms = is_there ? NEVER : GONE;
    }
    buf_print(&test->expected, "]");
}

static void hsetex(struct test *test)
{
    static const char *const conditions[] = {"", " FNX", " FXX"};
    const size_t condition = pick(test, 0, 2);
    const size_t expiry = pick(test, 0, 2);
    const int64_t time_ms = draw_time(test);
    bool may = true;
    for (size_t i = 0; i < test->count; i++) {
        may = may && (condition == 0 || exists(test, find(test, i)) == (condition == 2));
    }
    buf_print(&test->request, "HSETEX %s%s", test->model->key, conditions[condition]);
    if (expiry == 2) {
        buf_print(&test->request, " PXAT %lld", (long long)time_ms);
    }
    buf_print(&test->request, "%s FIELDS %zu", expiry == 1 ? " KEEPTTL" : "", test->count);
    for (size_t i = 0; i < test->count; i++) {
        const int64_t value = (int64_t)pick(test, 0, 99999);
        struct field *field = find(test, i);
        buf_print(&test->request, " f%03zu %lld", test->names[i], (long long)value);
        if (may) {
            const int64_t kept_ms = exists(test, field) ? field->expires_ms : NEVER;
            const bool is_past = time_ms <= (int64_t)test->driver.time_ms;
            field->value = value;
            field->expires_ms = expiry == 0   ? NEVER
                                : expiry == 1 ? kept_ms
                                : is_past     ? GONE
                                              : time_ms;
        }
    }
    buf_print(&test->expected, "%d", may);
}

static void get_values(struct test *test)
{
    enum { HGETDEL, HGETEX, HMGET };
    const size_t how = pick(test, 0, 2);
    const int64_t time_ms = draw_time(test);
    buf_print(&test->request,
              how == HGETDEL  ? "HGETDEL %s"
              : how == HGETEX ? "HGETEX %s"
                              : "HMGET %s",
              test->model->key);
    if (how == HGETEX) {
        buf_print(&test->request, " PXAT %lld", (long long)time_ms);
    }
    if (how == HMGET) {
        for (size_t i = 0; i < test->count; i++) {
            buf_print(&test->request, " f%03zu", test->names[i]);
        }
    } else {
        add_names(test);
    }
    for (size_t i = 0; i < test->count; i++) {
        struct field *field = find(test, i);
        begin_element(test, i);
        expect_value_of(test, field);
        if (how == HGETDEL || (how == HGETEX && time_ms <= (int64_t)test->driver.time_ms)) {
            field->expires_ms = GONE;
        } else if (how == HGETEX && exists(test, field)) {
            field->expires_ms = time_ms;
        }
    }
    buf_print(&test->expected, "]");
}

static void hpexpiretime(struct test *test)
{
    buf_print(&test->request, "HPEXPIRETIME %s", test->model->key);
    add_names(test);
    for (size_t i = 0; i < test->count; i++) {
        const struct field *field = find(test, i);
        begin_element(test, i);
        buf_print(&test->expected, "%lld",
                  !exists(test, field)         ? -2
                  : field->expires_ms == NEVER ? -1
                                               : (long long)field->expires_ms);
    }
    buf_print(&test->expected, "]");
}

static void hlen(struct test *test)
{
    size_t count = 0;
    for (size_t i = 0; i < FIELDS; i++) {
        count += exists(test, &test->model->fields[i]);
    }
    buf_print(&test->request, "HLEN %s", test->model->key);
    buf_print(&test->expected, "%zu", count);
}

static void hgetall(struct test *test)
{
    size_t count = 0;
    buf_print(&test->request, "HGETALL %s", test->model->key);
    buf_print(&test->expected, "[");
    for (size_t i = 0; i < FIELDS; i++) {
        if (exists(test, &test->model->fields[i])) {
            buf_print(&test->expected, "%s\"f%03zu\", ", count > 0 ? ", " : "", i);
            expect_value_of(test, &test->model->fields[i]);
            count++;
        }
    }
    buf_print(&test->expected, "]");
}

/* ---- the test ---- */

static void make_request(struct test *test)
{
    static void (*const requests[])(struct test *) = {
        hset,     hset, hset,   hincrby, hdel,       hpexpireat,   hpexpireat,
        hpersist, hlen, hsetex, hsetex,  get_values, hpexpiretime, hgetall,
    };
    test->model = &test->models[pick(test, 0, 1)];
    test->count = pick(test, 1, NAMES_MAX);
    for (size_t i = 0; i < test->count; i++) {
        test->names[i] = pick(test, 0, test->model->field_count - 1);
    }
    buf_clear(&test->request);
    buf_clear(&test->expected);
    requests[pick(test, 0, sizeof requests / sizeof requests[0] - 1)](test);
    buf_put_u8(&test->request, 0);
    buf_put_u8(&test->expected, 0);
}

/* Goes on with a state machine that was made from a snapshot. The old one becomes the twin. */
static void load_snapshot(struct test *test)
{
    struct buf bytes = {0};
    struct kv_snapshot *snapshot = kv_freeze(test->driver.kv);
    int err = 0;
    read_snapshot(snapshot, &bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    struct kv *kv =
        restore_bytes(&kv_options_default, buf_slice(&bytes), kv_applied_index(test->driver.kv),
                      kv_digest(test->driver.kv), &err);
    assert_int_equal(err, 0);
    if (test->twin.kv != NULL) {
        driver_done(&test->twin);
    }
    test->twin = (struct driver){.kv = test->driver.kv};
    test->driver.kv = kv;
    buf_done(&bytes);
}

static void fields_are_those_of_the_model(void **state)
{
    (void)state;
    struct test *test = memory_new(1, sizeof *test);
    const char *seed = getenv("TEST_SEED");
    prng_init(&test->prng, seed != NULL ? strtoull(seed, NULL, 10) : 20261222);
    print_message("# seed %s\n", seed != NULL ? seed : "20261222");
    test->driver = driver_new(10, 10);
    test->models[0] = (struct model){.key = "small", .field_count = 6};
    test->models[1] = (struct model){.key = "large", .field_count = FIELDS};
    for (size_t i = 0; i < 2; i++) {
        for (size_t k = 0; k < FIELDS; k++) {
            test->models[i].fields[k].expires_ms = GONE;
        }
    }
    for (int i = 0; i < REQUESTS; i++) {
        test->driver.time_ms += pick(test, 0, 499) == 0 ? pick(test, 0, 20000) : pick(test, 0, 9);
        make_request(test);
        const struct exchange exchange = {(const char *)test->request.data,
                                          (const char *)test->expected.data};
        assert_exchanges(&test->driver, &exchange, 1);
        if (test->twin.kv != NULL) {
            test->twin.time_ms = test->driver.time_ms;
            assert_exchanges(&test->twin, &exchange, 1);
            assert_true(kv_digest(test->twin.kv) == kv_digest(test->driver.kv));
        }
        if (i % 3000 == 1000) {
            kv_check(test->driver.kv);
            load_snapshot(test);
        }
    }
    driver_done(&test->driver);
    driver_done(&test->twin);
    buf_done(&test->request);
    buf_done(&test->expected);
    free(test);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fields_are_those_of_the_model)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
