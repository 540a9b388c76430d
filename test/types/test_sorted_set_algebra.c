/*
 * Compares unions, intersections and differences of sorted sets with a plain table of scores, to
 * the last bit: all servers must get the same sums, in whichever order they find the members. The
 * sets are small and large ones, and some have no scores.
 */
#include "../store/kv_words.h"
#include "base/prng.h"
#include "store/encoding/reply_value.h"

#include <math.h>

enum {
    SETS = 8,
    MEMBERS = 700, /* that exist at all */
    ROUNDS = 400,
    OPERANDS_MAX = 6,
};

struct table {
    bool has_scores;
    size_t count;
    bool has[MEMBERS];
    double scores[MEMBERS]; /* 1 in sets without scores */
};

struct operand {
    const struct table *table;
    size_t place;
    double weight;
};

struct request {
    char operation; /* 'u', 'i' or 'd' */
    const char *aggregate;
    struct operand operands[OPERANDS_MAX];
    size_t count;
};

struct scored {
    double score;
    char member[16];
};

struct test {
    struct prng prng;
    struct driver driver;
    struct table tables[SETS];
};

/* Not all members have the same size, so numbers and bytes are ordered differently. */
static void write_member(size_t number, char member[16])
{
    (void)snprintf(member, 16, "m%zu", number);
}

/* Many of these have no exact sum, so that the order of additions matters. */
static double random_number(struct prng *prng)
{
    static const double special[] = {0, -0.0, 1, -1, INFINITY, -INFINITY, 1e300, 1e-300, 0.1};
    if (prng_chance(prng, 1, 5)) {
        return special[prng_between(prng, 0, sizeof special / sizeof special[0] - 1)];
    }
    return ((double)prng_between(prng, 0, 2000000) - 1000000) / (double)prng_between(prng, 1, 999);
}

/* A stored zero has no sign. */
static double as_stored(double score)
{
    return score == 0 ? 0 : score;
}

/* Fills a set with random members, and the table that describes it. */
static void fill(struct test *test, size_t number)
{
    struct table *table = &test->tables[number];
    const size_t size = prng_chance(&test->prng, 1, 2) ? 30 : MEMBERS;
    *table = (struct table){.has_scores = number < SETS - 2};
    struct words words = words_begin(table->has_scores ? "zadd" : "sadd");
    char key[16];
    (void)snprintf(key, sizeof key, "set%zu", number);
    (void)apply(&test->driver, (struct command){.operation = OPERATION_DELETE, .key = text(key)});
    add_text(&words, key);
    for (size_t i = 0; i < size; i++) {
        char member[16];
        const size_t at = prng_between(&test->prng, 0, MEMBERS - 1);
        if (table->has[at]) {
            continue;
        }
        table->has[at] = true;
        table->count++;
        table->scores[at] = table->has_scores ? as_stored(random_number(&test->prng)) : 1;
        if (table->has_scores) {
            add_double(&words, table->scores[at]);
        }
        write_member(at, member);
        add_text(&words, member);
    }
    assert_int_equal(execute_words(&test->driver, &words).status, 0);
}

/* ---- the expected result ---- */

static int by_size(const void *a, const void *b)
{
    const struct operand *left = a;
    const struct operand *right = b;
    if (left->table->count != right->table->count) {
        return left->table->count < right->table->count ? -1 : 1;
    }
    return left->place < right->place ? -1 : 1;
}

static int by_score(const void *a, const void *b)
{
    const struct scored *left = a;
    const struct scored *right = b;
    if (left->score != right->score) {
        return left->score < right->score ? -1 : 1;
    }
    return strcmp(left->member, right->member);
}

static double combine(const char *aggregate, double a, double b)
{
    if (strcmp(aggregate, "sum") == 0) {
        return isnan(a + b) ? 0 : a + b;
    }
    return (strcmp(aggregate, "min") == 0 ? b < a : b > a) ? b : a;
}

/* Computes what becomes of a member. Returns false if it does not belong to the result. */
static bool combine_member(const struct request *request, size_t member, double *ret_score)
{
    size_t found = 0;
    for (size_t i = 0; i < request->count; i++) {
        const struct operand *operand = &request->operands[i];
        if (!operand->table->has[member]) {
            continue;
        }
        const double product = operand->table->scores[member] * operand->weight;
        const double score = isnan(product) ? 0 : product;
        if (found == 0) {
            *ret_score = score;
        } else {
            /* In an intersection, infinity times 0 makes the whole sum 0. */
            *ret_score = combine(request->aggregate, *ret_score,
                                 request->operation == 'i' ? product : score);
        }
        found++;
    }
    if (request->operation == 'd') {
        return found == 1 && request->operands[0].table->has[member];
    }
    return request->operation == 'i' ? found == request->count : found > 0;
}

static size_t expect(struct request request, struct scored expected[MEMBERS])
{
    size_t count = 0;
    if (request.operation != 'd') {
        qsort(request.operands, request.count, sizeof request.operands[0], by_size);
    }
    for (size_t member = 0; member < MEMBERS; member++) {
        if (combine_member(&request, member, &expected[count].score)) {
            write_member(member, expected[count].member);
            count++;
        }
    }
    qsort(expected, count, sizeof expected[0], by_score);
    return count;
}

/* ---- the comparison ---- */

static void assert_members(struct slice data, const struct scored *expected, size_t count,
                           bool is_stored)
{
    struct reader reader = reader_of(data);
    struct reply_value value;
    assert_true(reply_value_next(&reader, &value));
    assert_int_equal(value.integer, count);
    for (size_t i = 0; i < count; i++) {
        assert_true(reply_value_next(&reader, &value));
        assert_text(value.bytes, expected[i].member);
        assert_true(reply_value_next(&reader, &value));
        const double score = is_stored ? as_stored(expected[i].score) : expected[i].score;
        assert_memory_equal(&value.number, &score, sizeof score);
    }
    assert_true(reader_finished(&reader));
}

static struct request random_request(struct test *test)
{
    static const char *const aggregates[] = {"sum", "sum", "min", "max"};
    struct request request = {
        .operation = "uuid"[prng_between(&test->prng, 0, 3)],
        .count = prng_between(&test->prng, 1, OPERANDS_MAX),
        .aggregate = aggregates[prng_between(&test->prng, 0, 3)],
    };
    for (size_t i = 0; i < request.count; i++) {
        request.operands[i] = (struct operand){
            .table = &test->tables[prng_between(&test->prng, 0, SETS - 1)],
            .place = i,
            .weight = request.operation == 'd' ? 1 : random_number(&test->prng),
        };
    }
    return request;
}

static struct reply execute(struct test *test, const struct request *request, bool stores)
{
    char name[16];
    (void)snprintf(name, sizeof name, "z%s%s",
                   request->operation == 'u'   ? "union"
                   : request->operation == 'i' ? "inter"
                                               : "diff",
                   stores ? "store" : "");
    struct words words = words_begin(name);
    if (stores) {
        add_text(&words, "result");
    }
    add_integer(&words, (int64_t)request->count);
    for (size_t i = 0; i < request->count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "set%zu",
                       (size_t)(request->operands[i].table - test->tables));
        add_text(&words, key);
    }
    if (request->operation != 'd') {
        add_text(&words, "weights");
        for (size_t i = 0; i < request->count; i++) {
            add_double(&words, request->operands[i].weight);
        }
        add_text(&words, "aggregate");
        add_text(&words, request->aggregate);
    }
    if (!stores) {
        add_text(&words, "withscores");
    }
    return execute_words(&test->driver, &words);
}

static void scores_are_combined_in_the_order_of_sizes(void **state)
{
    static struct test test;
    static struct scored expected[MEMBERS];
    (void)state;
    prng_init(&test.prng, 20261222);
    test.driver = driver_new(10, 10);
    for (size_t i = 0; i < SETS; i++) {
        fill(&test, i);
    }
    for (unsigned i = 0; i < ROUNDS; i++) {
        const struct request request = random_request(&test);
        const size_t count = expect(request, expected);
        assert_members(execute(&test, &request, false).data, expected, count, false);
        assert_int_equal(execute(&test, &request, true).status, 0);
        assert_members(execute_line(&test.driver, "zrange result 0 -1 withscores").data, expected,
                       count, true);
        fill(&test, prng_between(&test.prng, 0, SETS - 1));
    }
    driver_done(&test.driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(scores_are_combined_in_the_order_of_sizes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
