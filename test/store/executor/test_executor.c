/* The limits that the executor enforces: replies, work and memory. */
#include "../kv_snapshots.h"
#include "../kv_words.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/executor/continuation.h"
#include "store/executor/executor.h"
#include "store/large_values/loans.h"
#include "store/large_values/uploads.h"
#include "store/values/savepoint.h"

enum { MB = 1000 * 1000 };

static int begin(void **state)
{
    struct driver *driver = memory_new(1, sizeof *driver);
    *driver = driver_new(10, 10);
    *state = driver;
    return 0;
}

static int end(void **state)
{
    driver_done(*state);
    free(*state);
    return 0;
}

static uint64_t keys_digest(const struct driver *driver)
{
    return map_digest(kv_map(driver->kv));
}

static struct entry_budget allowing(const struct driver *driver, uint64_t growth)
{
    return (struct entry_budget){.weight_max = kv_weight(driver->kv) + growth};
}

/* Adds a call, written as one line, to the commands of a batch. */
static void add_call(struct buf *commands, const char *line)
{
    char *copy = memory_copy_string(line);
    char *rest = NULL;
    struct words words = words_begin(strtok_r(copy, " ", &rest));
    for (const char *word; (word = strtok_r(NULL, " ", &rest)) != NULL;) {
        add_text(&words, word);
    }
    const struct command call = {
        .operation = (words.row->flags & ROW_WRITES) != 0 ? OPERATION_CALL : OPERATION_READ_CALL,
        .number = words.row->number,
        .arguments = buf_slice(&words.arguments)};
    command_encode_into_batch(&call, commands);
    buf_done(&words.arguments);
    free(copy);
}

/* Adds commands that each create a value of 1 MB. */
static void add_bitmaps(struct buf *commands, int count)
{
    for (int i = 0; i < count; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "setbit bitmap:%d %d 1", i, 8 * MB - 1);
        add_call(commands, line);
    }
}

static struct command batch_of(const struct buf *commands, uint32_t options,
                               struct entry_budget budget)
{
    return (struct command){.operation = OPERATION_BATCH,
                            .options = options,
                            .commands = buf_slice(commands),
                            .budget = budget};
}

static struct command copy_of(const char *key, const char *target, struct entry_budget budget)
{
    return (struct command){
        .operation = OPERATION_COPY, .key = text(key), .target = text(target), .budget = budget};
}

static void a_refused_transaction_leaves_no_keys_events_or_changes(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    struct map *map = &kv_store(driver->kv)->map;
    map->notify = EVENT_KEYSPACE | EVENT_GENERIC | EVENT_STRING | EVENT_HASH;
    (void)put(driver, "kept", "value");
    const uint64_t digest = keys_digest(driver);
    const struct command clear = {.operation = OPERATION_CLEAR};
    command_encode_into_batch(&clear, &commands);
    add_call(&commands, "hset hash field value");
    add_bitmaps(&commands, 10);

    const struct reply reply = apply(driver, batch_of(&commands, 0, allowing(driver, 5 * MB)));
    assert_int_equal(reply.status, KV_ERR_FULL);
    assert_true(reply.count > 5 * MB);
    assert_int_equal(keys_digest(driver), digest);
    assert_int_equal(kv_last_events(driver->kv).size, 0);
    assert_int_equal(map->garbage.count, 0);

    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, 11 * MB))).status, 0);
    assert_int_equal(kv_key_count(driver->kv), 11);
    buf_done(&commands);
}

static void a_transaction_with_scratch_memory_is_judged_by_its_net_growth(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    add_bitmaps(&commands, 20);
    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, 30 * MB))).status, 0);
    const uint64_t digest = keys_digest(driver);
    struct entry_budget budget = allowing(driver, 1000);
    budget.work_max = UINT32_MAX;
    budget.scratch = 2 * MB;
    buf_clear(&commands);
    add_call(&commands, "bitop not inverse bitmap:0");
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, KV_ERR_FULL);

    const struct command deletion = {.operation = OPERATION_DELETE, .key = text("bitmap:0")};
    command_encode_into_batch(&deletion, &commands);
    budget.scratch = MB / 2;
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, KV_ERR_FULL);
    assert_int_equal(keys_digest(driver), digest);
    budget.scratch = 2 * MB;
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, 0);
    buf_done(&commands);
}

static void a_pipeline_ends_before_the_command_that_does_not_fit(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    add_bitmaps(&commands, 10);
    const struct reply reply =
        apply(driver, batch_of(&commands, OPTION_PARTLY, allowing(driver, 6 * MB + MB / 2)));
    assert_int_equal(reply.status, 0);
    assert_int_equal(reply.count, 6);
    assert_int_equal(kv_key_count(driver->kv), 6);
    buf_done(&commands);
}

static void a_transaction_deletes_nothing_that_it_cannot_return(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    struct entry_budget budget = allowing(driver, 100 * MB);
    budget.work_max = UINT32_MAX;
    add_bitmaps(&commands, 1);
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, 0);
    buf_clear(&commands);
    for (int i = 0; i < 7; i++) {
        const struct command one = {.operation = i < 6 ? OPERATION_GET : OPERATION_DELETE,
                                    .key = text("bitmap:0")};
        command_encode_into_batch(&one, &commands);
    }
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, KV_ERR_REPLY_TOO_LARGE);
    assert_int_equal(kv_key_count(driver->kv), 1);

    budget.replies = REPLIES_STREAMED;
    assert_true(apply(driver, batch_of(&commands, 0, budget)).is_continued);
    assert_int_equal(kv_key_count(driver->kv), 0);
    buf_done(&commands);
}

/* Applies a transaction in which each read returns another version of a string of 1 MB. */
static struct reply read_versions(struct driver *driver, int count, struct entry_budget budget)
{
    struct buf commands = {0};
    const struct command get = command_read_key(0, text("string"), true);
    const struct command append = {
        .operation = OPERATION_APPEND, .key = text("string"), .value = text("x")};
    for (int i = 0; i < count; i++) {
        command_encode_into_batch(&get, &commands);
        command_encode_into_batch(&append, &commands);
    }
    budget.work_max = UINT32_MAX;
    budget.replies = REPLIES_STREAMED;
    const struct reply reply = apply(driver, batch_of(&commands, 0, budget));
    buf_done(&commands);
    return reply;
}

static void the_versions_that_a_reply_holds_count_toward_the_budget(void **state)
{
    struct driver *driver = *state;
    put_sized(driver, text("string"), MB);
    const uint64_t digest = keys_digest(driver);
    struct entry_budget budget = allowing(driver, 20 * MB);
    budget.limits_held = true;
    assert_int_equal(read_versions(driver, 40, budget).status, KV_ERR_FULL);
    assert_int_equal(keys_digest(driver), digest);
    assert_true(read_versions(driver, 15, budget).is_continued);
}

static void a_released_entry_takes_effect_even_if_its_reply_is_dropped(void **state)
{
    struct driver *driver = *state;
    struct loans loans;
    loans_init(&loans);
    kv_store(driver->kv)->loans = &loans;
    put_sized(driver, text("string"), MB);
    const uint64_t weight = kv_weight(driver->kv);
    const struct reply reply = read_versions(driver, 40, allowing(driver, 20 * MB));
    assert_true(reply.is_continued);
    assert_null(continuation_take(&loans, &reply));
    assert_int_equal(kv_weight(driver->kv), weight + 40);
    kv_store(driver->kv)->loans = NULL;
    loans_done(&loans);
}

static void entries_in_flight_share_one_budget(void **state)
{
    struct driver *driver = *state;
    put_sized(driver, text("a"), MB);
    const struct entry_budget budget = allowing(driver, MB + MB / 2);
    assert_int_equal(apply(driver, copy_of("a", "b", budget)).status, 0);
    assert_int_equal(apply(driver, copy_of("a", "c", budget)).status, KV_ERR_FULL);
    assert_int_equal(kv_key_count(driver->kv), 2);
}

/* The savepoint keeps the previous values until the transaction ends. */
static void values_that_a_transaction_overwrites_count_once(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    add_bitmaps(&commands, 10);
    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, 11 * MB))).status, 0);
    buf_clear(&commands);
    for (int i = 0; i < 10; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "setbit bitmap:0 %d 1", i);
        add_call(&commands, line);
    }
    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, 2 * MB))).status, 0);
    add_call(&commands, "setbit bitmap:1 0 1");
    add_call(&commands, "setbit bitmap:2 0 1");
    add_call(&commands, "setbit bitmap:3 0 1");
    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, 2 * MB))).status,
                     KV_ERR_FULL);
    buf_done(&commands);
}

/* A savepoint would keep the old value. It would also double the CPU time of a migration. */
static void a_followed_put_needs_no_room_for_the_old_value(void **state)
{
    struct driver *driver = *state;
    static const uint8_t zeros[MB];
    struct buf commands = {0};
    char epoch[24];
    put_sized(driver, text("key"), MB);
    (void)execute_line(driver, "kv.follow start old redis redis://old");
    (void)snprintf(epoch, sizeof epoch, "%d", (int)kv_revision(driver->kv));
    struct words at = words_begin("kv.follow");
    const char *const arguments[] = {"at", "old", epoch, "", "1"};
    for (size_t i = 0; i < sizeof arguments / sizeof arguments[0]; i++) {
        add_text(&at, arguments[i]);
    }
    const struct command call = {.operation = OPERATION_CALL,
                                 .number = at.row->number,
                                 .arguments = buf_slice(&at.arguments)};
    const struct command write = {
        .operation = OPERATION_PUT, .key = text("key"), .value = slice_of(zeros, MB - 1)};
    command_encode_into_batch(&call, &commands);
    command_encode_into_batch(&write, &commands);
    assert_int_equal(apply(driver, batch_of(&commands, 0, allowing(driver, MB / 2))).status, 0);
    assert_int_equal(get(driver, "key").data.size, MB - 1);
    buf_done(&at.arguments);
    buf_done(&commands);
}

static void writes_that_free_memory_work_above_the_ceiling(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    (void)execute_line(driver, "rpush list a b a c");
    add_call(&commands, "lrem list 0 a");
    add_call(&commands, "ltrim list 0 0");
    const struct entry_budget none = {.weight_max = 1};
    assert_int_equal(apply(driver, batch_of(&commands, 0, none)).status, 0);
    assert_int_equal(get_u64(execute_line(driver, "llen list").data.data + 1), 1);
    buf_done(&commands);
}

static void a_session_can_retry_after_a_cache_has_made_room(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    add_bitmaps(&commands, 2);
    struct command batch = batch_of(&commands, 0, allowing(driver, MB / 2));
    batch.session = open_session(driver);
    batch.sequence = 1;
    batch.budget.evictable = 10 * MB;
    assert_int_equal(apply(driver, batch).status, KV_ERR_BUSY);
    batch.budget = allowing(driver, 3 * MB);
    assert_int_equal(apply(driver, batch).count, 2);
    assert_int_equal(kv_key_count(driver->kv), 2);
    buf_done(&commands);
}

static void a_cache_keeps_the_upload_of_a_join_for_the_retry(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    struct buf batch = {0};
    struct buf bytes = {0};
    struct command join;
    add_bitmaps(&commands, 2);
    const struct command inner = batch_of(&commands, 0, (struct entry_budget){0});
    command_encode(&inner, &batch);
    const struct upload upload = {.id = 1, .size = (uint32_t)batch.size};
    assert_int_equal(apply(driver, upload_part(&upload, 0, buf_slice(&batch))).status, 0);
    upload_encode_join(&upload, 1, LEVEL_BUDGETS, &bytes);
    assert_int_equal(command_decode(buf_slice(&bytes), &join), 0);

    join.budget = (struct entry_budget){.weight_max = MB, .evictable = 10 * MB};
    assert_int_equal(apply(driver, join).status, KV_ERR_BUSY);
    join.budget.weight_max = 3 * MB;
    assert_int_equal(apply(driver, join).status, 0);
    assert_int_equal(kv_key_count(driver->kv), 2);
    assert_int_equal(uploads_memory(kv_map(driver->kv)), 0);
    buf_done(&bytes);
    buf_done(&batch);
    buf_done(&commands);
}

static void clients_cannot_choose_a_budget(void **state)
{
    struct buf commands = {0};
    const struct command copy = copy_of("a", "b", allowing(*state, MB));
    assert_int_equal(command_check(&copy), KV_ERR_INVALID);
    assert_int_equal(command_check_logged(&copy), 0);
    command_encode_into_batch(&copy, &commands);
    const struct command batch = batch_of(&commands, 0, (struct entry_budget){0});
    assert_int_equal(command_check_logged(&batch), KV_ERR_INVALID);
    buf_done(&commands);
}

/* FUNCTION LOAD returns the library's name, and does not check whether that fits. */
static void a_write_whose_reply_does_not_fit_is_undone(void **state)
{
    struct driver *driver = *state;
    struct buf library = {0};
    struct words words = {.row = command_row_of(text("function"), text("load"))};
    buf_put_sized(&library, text("a_name_of_more_than_twenty_bytes"));
    buf_put_sized(&library, text("the text"));
    buf_put_u8(&library, 0);
    buf_put_sized(&library, text("function"));
    buf_put_sized(&library, text(""));
    add_text(&words, "load");
    buf_put_sized(&words.arguments, buf_slice(&library));
    const struct command load = {.operation = OPERATION_CALL,
                                 .number = words.row->number,
                                 .arguments = buf_slice(&words.arguments)};
    struct store *store = kv_store(driver->kv);
    struct reply reply = {0};
    store->room = 20;
    executor_write(store, &load, &reply);
    assert_int_equal(reply.status, KV_ERR_REPLY_TOO_LARGE);
    assert_int_equal(map_count(&store->map), 0);

    assert_int_equal(apply(driver, load).status, 0);
    assert_int_equal(map_count(&store->map), 2);
    buf_done(&words.arguments);
    buf_done(&library);
}

static void the_weight_is_near_the_memory_and_survives_a_snapshot(void **state)
{
    struct driver *driver = *state;
    for (int i = 0; i < 20000; i++) {
        char line[64];
        const int number = i * 7919 % 20000;
        (void)snprintf(line, sizeof line, "zadd ranks %d member:%d", i % 97, number);
        (void)execute_line(driver, line);
        (void)snprintf(line, sizeof line, "hset user:%d name value", number % 5000);
        (void)execute_line(driver, line);
    }
    const uint64_t weight = kv_weight(driver->kv);
    assert_in_range(weight, kv_memory(driver->kv) * 4 / 5, kv_memory(driver->kv) * 3 / 2);
    struct buf bytes = {0};
    struct kv_snapshot *snapshot = kv_freeze(driver->kv);
    int err = 0;
    read_snapshot(snapshot, &bytes);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    struct kv *loaded = restore_bytes(&kv_options_default, buf_slice(&bytes),
                                      kv_applied_index(driver->kv), kv_digest(driver->kv), &err);
    assert_int_equal(err, 0);
    buf_done(&bytes);
    assert_int_equal(kv_weight(loaded), weight);
    kv_free(loaded);
}

/* Each XREADGROUP adds a pending entry for every entry that it returns. */
static void a_transaction_in_a_session_does_no_more_than_its_replies_allow(void **state)
{
    enum { GROUPS = 100, ENTRIES = 10000 };
    struct driver *driver = *state;
    struct buf commands = {0};
    char line[64];
    for (int i = 0; i < ENTRIES; i++) {
        (void)execute_line(driver, "xadd stream * field value");
    }
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(line, sizeof line, "xgroup|create create stream %d 0", i);
        (void)execute_line(driver, line);
        (void)snprintf(line, sizeof line, "xreadgroup group %d consumer streams stream >", i);
        add_call(&commands, line);
    }
    struct command batch = batch_of(&commands, 0, allowing(driver, 100 * MB));
    batch.session = open_session(driver);
    batch.sequence = 1;
    const uint64_t weight = kv_weight(driver->kv);
    assert_in_range(apply(driver, batch).count, 1, GROUPS / 4);
    assert_in_range(kv_weight(driver->kv) - weight, 1, 20 * MB);
    buf_done(&commands);
}

/* Creates the streams 0 to 2, each with the group g and 1,000 entries. */
static void add_streams(struct driver *driver)
{
    char line[64];
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(line, sizeof line, "xadd %d * field value", i % 3);
        (void)execute_line(driver, line);
    }
    for (int i = 0; i < 3; i++) {
        (void)snprintf(line, sizeof line, "xgroup|create create %d g 0", i);
        (void)execute_line(driver, line);
    }
}

static void pending_entries_stay_within_the_memory_budget(void **state)
{
    enum { ONE_STREAM = 150 * 1000 };
    struct driver *driver = *state;
    struct buf commands = {0};
    add_streams(driver);
    add_call(&commands, "xreadgroup group g consumer streams 0 1 2 > > >");
    const uint64_t digest = keys_digest(driver);
    const struct entry_budget budget = allowing(driver, ONE_STREAM);

    /* A transaction is refused as a whole. */
    assert_int_equal(apply(driver, batch_of(&commands, 0, budget)).status, KV_ERR_FULL);
    assert_int_equal(keys_digest(driver), digest);

    /* A single command delivers the streams that fit, and is refused if none does. */
    assert_int_equal(apply(driver, batch_of(&commands, OPTION_PARTLY, budget)).status, 0);
    assert_int_not_equal(keys_digest(driver), digest);
    assert_true(kv_weight(driver->kv) <= budget.weight_max);
    assert_int_equal(apply(driver, batch_of(&commands, OPTION_PARTLY, budget)).status, KV_ERR_FULL);

    /* Entries of released feature levels have no budget. */
    assert_int_equal(apply(driver, batch_of(&commands, 0, (struct entry_budget){0})).status, 0);
    assert_true(kv_weight(driver->kv) > budget.weight_max);
    buf_done(&commands);
}

static void claims_stay_within_the_memory_budget(void **state)
{
    static const struct {
        const char *line;
        int status;
    } claims[] = {
        {"xclaim 0 g known 0 0-1 justid", 0},
        {"xclaim 0 g known 0 0-1 force justid", KV_ERR_FULL},
        {"xclaim 0 g unknown 0 0-1 justid", KV_ERR_FULL},
        {"xautoclaim 0 g known 0 0 justid", 0},
        {"xautoclaim 0 g unknown 0 0 justid", KV_ERR_FULL},
    };
    struct driver *driver = *state;
    add_streams(driver);
    (void)execute_line(driver, "xreadgroup group g known count 5 streams 0 >");
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        struct buf commands = {0};
        add_call(&commands, claims[i].line);
        const struct command batch = batch_of(&commands, OPTION_PARTLY, allowing(driver, 1));
        assert_int_equal(apply(driver, batch).status, claims[i].status);
        buf_done(&commands);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

static void a_budget_with_a_capacity_needs_feature_level_11(void **state)
{
    (void)state;
    for (uint64_t form = 0; form < 4; form++) {
        const uint64_t capacity = form / 2 * MB;
        const struct entry_budget budget = {.weight_max = 1,
                                            .work_max = 2,
                                            .scratch = form % 2,
                                            .capacity = capacity,
                                            .replies = REPLIES_STREAMED,
                                            .limits_held = true};
        const struct command copy = copy_of("a", "b", budget);
        struct buf bytes = {0};
        struct command decoded;
        command_encode(&copy, &bytes);
        assert_int_equal(command_decode(buf_slice(&bytes), &decoded), 0);
        assert_int_equal(decoded.budget.capacity, capacity);
        assert_int_equal(decoded.budget.scratch, budget.scratch);
        assert_true(decoded.budget.limits_held);
        buf_done(&bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_budget_with_a_capacity_needs_feature_level_11),
        TEST(a_refused_transaction_leaves_no_keys_events_or_changes),
        TEST(a_transaction_with_scratch_memory_is_judged_by_its_net_growth),
        TEST(a_pipeline_ends_before_the_command_that_does_not_fit),
        TEST(a_transaction_deletes_nothing_that_it_cannot_return),
        TEST(the_versions_that_a_reply_holds_count_toward_the_budget),
        TEST(a_released_entry_takes_effect_even_if_its_reply_is_dropped),
        TEST(entries_in_flight_share_one_budget),
        TEST(values_that_a_transaction_overwrites_count_once),
        TEST(a_followed_put_needs_no_room_for_the_old_value),
        TEST(writes_that_free_memory_work_above_the_ceiling),
        TEST(a_session_can_retry_after_a_cache_has_made_room),
        TEST(a_cache_keeps_the_upload_of_a_join_for_the_retry),
        TEST(clients_cannot_choose_a_budget),
        TEST(a_write_whose_reply_does_not_fit_is_undone),
        TEST(a_transaction_in_a_session_does_no_more_than_its_replies_allow),
        TEST(pending_entries_stay_within_the_memory_budget),
        TEST(claims_stay_within_the_memory_budget),
        TEST(the_weight_is_near_the_memory_and_survives_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
