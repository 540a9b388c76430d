/*
 * While a command runs, the state machine needs memory for its result, and not for its operands:
 * at most twice the size of the result and a constant. This test counts all bytes that are
 * allocated. Its operands are so large that even eight bytes for each of their elements are too
 * much.
 *
 * The table below must have every command for sets, sorted sets and lists.
 */
#include "../kv_words.h"
#include "store/encoding/reply_value.h"

#include <malloc.h>

enum {
    MEMBERS = 60000,
    SPARE = 320 * 1024,
    MEMBERS_OF_ONE_COMMAND = 20000,
    COPIES = 8,
    NAMES_SIZE = 16 * COPIES,
    SORT_ENTRY_SIZE = 24, /* what sorting needs for each element */
};

/* ---- counting ---- */

/* The linker lets all calls of malloc() and its relatives end in these functions. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *memory, size_t size);
void __real_free(void *memory);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *memory, size_t size);
void __wrap_free(void *memory);

static size_t allocated;
static size_t allocated_max;

static void *count(void *memory)
{
    allocated += malloc_usable_size(memory);
    allocated_max = allocated > allocated_max ? allocated : allocated_max;
    return memory;
}

void *__wrap_malloc(size_t size)
{
    return count(__real_malloc(size));
}

void *__wrap_calloc(size_t number, size_t size)
{
    return count(__real_calloc(number, size));
}

void *__wrap_realloc(void *memory, size_t size)
{
    allocated -= malloc_usable_size(memory);
    return count(__real_realloc(memory, size));
}

void __wrap_free(void *memory)
{
    allocated -= malloc_usable_size(memory);
    __real_free(memory);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- the commands ---- */

/*
 * z1 and z2 are sorted sets, s1 and s2 are sets, and each has half of its members in common with
 * the other one. Three of four elements of l1 are "7". The commands run one after the other, so
 * those that remove elements come last. `$` stands for the names of 8 copies of another sorted
 * set.
 */
static const char *const lines[] = {
    "zunion 2 z1 z2",
    "zunion 8 $",
    "zunion 2 z1 s1 weights 2 3 withscores",
    "zinter 2 z1 z2",
    "zdiff 2 z1 z2",
    "zintercard 2 z1 z2",
    "zunionstore result 8 $",
    "zunionstore result 3 z1 s1 z2",
    "zinterstore result 8 $",
    "zinterstore result 2 z1 nothing",
    "zdiffstore result 2 z1 z2",
    "sunion s1 s2",
    "sinter s1 s2",
    "sdiff s1 s2",
    "sintercard 2 s1 s2",
    "sunionstore result s1 s2",
    "sinterstore result s1 s2",
    "sdiffstore result s1 s2",

    "sort_ro l1",
    "sort l1 store result",
    "sort s1 alpha store result",
    "sort z1 by weight* alpha desc store result",
    "sort l1 limit 10 20",
    "sort z1 by nosort desc get # store result",

    "geosearch z1 fromlonlat -180 -85 byradius 100 km",
    "geosearch z1 fromlonlat -180 -85 bybox 100 100 km asc withdist",
    "geosearchstore result z1 fromlonlat -180 -85 byradius 100 km desc storedist",
    "georadius z1 -180 -85 100 km store result",
    "georadius_ro z1 -180 -85 100 km count 10",
    "georadiusbymember z1 m:000007 100 km storedist result",
    "georadiusbymember_ro z1 m:000007 100 km withcoord",
    "geodist z1 m:000007 m:000008",
    "geohash z1 m:000007",
    "geopos z1 m:000007",

    "smembers s1",
    "srandmember s1 -50000",
    "srandmember s1 50000",
    "srandmember s1 20000",
    "zrandmember z1 -50000",
    "zrandmember z1 50000 withscores",
    "scard s1",
    "sismember s1 m:000007",
    "smismember s1 m:000007 m:000008",
    "zcard z1",
    "zcount z1 0 500",
    "zlexcount z1 - +",
    "zmscore z1 m:000007",
    "zscore z1 m:000007",
    "zrank z1 m:000007",
    "zrevrank z1 m:000007",
    "zrange z1 0 -1 withscores",
    "zrange z1 0 -1 rev",
    "zrangebyscore z1 0 500",
    "zrangebylex z1 - +",
    "zrevrange z1 0 -1",
    "zrevrangebyscore z1 500 0",
    "zrevrangebylex z1 + -",
    "zrangestore result z1 0 -1",
    "llen l1",
    "lindex l1 50000",
    "lrange l1 0 -1",
    "lpos l1 7 count 0",

    "sadd s1 new",
    "srem s1 new",
    "smove s1 s2 m:000007",
    "spop s1",
    "spop s1 35000",
    "spop s2 1000",
    "zadd z1 1 new",
    "zincrby z1 2 new",
    "geoadd z1 2 2 new",
    "zrem z1 new",
    "zpopmin z1 5000",
    "zpopmax z1 5000",
    "zmpop 2 nothing z1 max count 5000",
    "bzpopmin z1 0",
    "bzpopmax z1 0",
    "bzmpop 0 1 z1 min count 5000",
    "zremrangebyrank z1 10 20000",
    "zremrangebyscore z1 0 500",
    "zremrangebylex z2 - +",
    "lpush l1 8",
    "lpushx l1 8",
    "rpush l1 8",
    "rpushx l1 8",
    "lset l1 50000 9",
    "linsert l1 before 9 10",
    "lpop l1 1000",
    "rpop l1 1000",
    "lmpop 2 nothing l1 left count 1000",
    "lmove l1 l1 left right",
    "rpoplpush l1 l1",
    "blpop l1 0",
    "brpop l1 0",
    "blmpop 0 1 l1 left count 1000",
    "blmove l1 l1 left right 0",
    "brpoplpush l1 l1 0",
    "lrem l1 0 7",
    "ltrim l1 10 9000",
    "ltrim l1 0 3000",
};

/* Adds members from this number on, or elements of a list. */
static void fill(struct driver *driver, const char *name, const char *key, unsigned first)
{
    for (unsigned i = 0; i < MEMBERS; i += MEMBERS_OF_ONE_COMMAND) {
        struct words words = words_begin(name);
        add_text(&words, key);
        for (unsigned member = first + i; member < first + i + MEMBERS_OF_ONE_COMMAND; member++) {
            char text[16];
            if (name[0] == 'z') {
                add_integer(&words, member % 977);
            }
            (void)snprintf(text, sizeof text, "m:%06u", member);
            if (name[0] == 'r') {
                add_integer(&words, member % 4 != 0 ? 7 : member);
            } else {
                add_text(&words, text);
            }
        }
        assert_int_equal(execute_words(driver, &words).status, 0);
    }
}

/* Makes a sorted set and copies that share its memory, and writes their names. */
static void add_copies(struct driver *driver, char names[NAMES_SIZE])
{
    size_t size = 0;
    fill(driver, "zadd", "original", 0);
    for (int i = 0; i < COPIES; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "copy%d", i);
        size += (size_t)snprintf(names + size, NAMES_SIZE - size, " %s", key);
        const struct command copy = {
            .operation = OPERATION_COPY, .key = text("original"), .target = text(key)};
        assert_int_equal(apply(driver, copy).status, 0);
    }
}

static void expect_little_memory(struct driver *driver, const char *line, const char *names)
{
    char full[1024];
    const char *copies = strchr(line, '$');
    const int before_copies = copies == NULL ? (int)strlen(line) : (int)(copies - line) - 1;
    (void)snprintf(full, sizeof full, "%.*s%s", before_copies, line, copies == NULL ? "" : names);
    while (!kv_lazy_free_step(driver->kv, 1000)) {
    }
    const size_t before = allocated;
    allocated_max = allocated;
    const struct reply reply = execute_line(driver, full);
    assert_int_equal(reply.status, 0);
    assert_int_not_equal(reply.data.data[0], VALUE_ERROR);
    const size_t stored = allocated > before ? allocated - before : 0;
    const size_t result = stored > reply.data.size ? stored : reply.data.size;
    const bool sorts = strncmp(line, "sort", 4) == 0 || strncmp(line, "geo", 3) == 0;
    const size_t sorted = sorts ? (size_t)MEMBERS * SORT_ENTRY_SIZE : 0;
    if (allocated_max - before > 2 * result + sorted + SPARE) {
        fail_msg("%s: %zu bytes for a result of %zu", line, allocated_max - before, result);
    }
}

static void commands_need_memory_for_their_results_only(void **state)
{
    char names[NAMES_SIZE];
    struct driver driver = driver_new(10, 10);
    (void)state;
    fill(&driver, "zadd", "z1", 0);
    fill(&driver, "zadd", "z2", MEMBERS / 2);
    fill(&driver, "sadd", "s1", 0);
    fill(&driver, "sadd", "s2", MEMBERS / 2);
    fill(&driver, "rpush", "l1", 0);
    add_copies(&driver, names);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        expect_little_memory(&driver, lines[i], names);
    }
    driver_done(&driver);
}

static bool is_in_table(const char *name)
{
    const size_t size = strlen(name);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        if (strncmp(lines[i], name, size) == 0 && lines[i][size] == ' ') {
            return true;
        }
    }
    return false;
}

static void every_command_for_these_types_is_measured(void **state)
{
    const struct command_row *row;
    (void)state;
    for (size_t i = 0; (row = call_at(i)) != NULL; i++) {
        const bool counts = strcmp(row->group, "set") == 0 || strcmp(row->group, "list") == 0 ||
                            strcmp(row->group, "sorted-set") == 0 ||
                            strcmp(row->group, "geo") == 0 || strncmp(row->name, "sort", 4) == 0;
        if (counts && !is_in_table(row->name)) {
            fail_msg("Add %s to the table", row->name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_need_memory_for_their_results_only),
        cmocka_unit_test(every_command_for_these_types_is_measured),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
