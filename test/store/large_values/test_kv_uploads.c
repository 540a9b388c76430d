/* Writes that take several entries: uploads, and series. */
#include "../kv_snapshots.h"
#include "store/commands/check.h"
#include "store/large_values/uploads.h"

enum { PART_SIZE = 700 * 1000, SIZE = 3 * PART_SIZE };

static uint8_t value_bytes[SIZE];
static const struct upload whole = {.id = 7, .size = SIZE};

static int begin(void **state)
{
    struct driver *driver = memory_new(1, sizeof *driver);
    *driver = driver_new(10, 10);
    *state = driver;
    for (size_t i = 0; i < SIZE; i++) {
        value_bytes[i] = (uint8_t)(1 + i % 251);
    }
    return 0;
}

static int end(void **state)
{
    driver_done(*state);
    free(*state);
    return 0;
}

/* ---- uploads ---- */

static int add_part(struct driver *driver, const struct upload *upload, size_t number)
{
    const size_t at = number * PART_SIZE;
    return apply(driver, upload_part(upload, at, slice_of(value_bytes + at, PART_SIZE))).status;
}

static void add_all(struct driver *driver, const struct upload *upload)
{
    for (size_t i = 0; i < SIZE / PART_SIZE; i++) {
        assert_int_equal(add_part(driver, upload, i), 0);
    }
}

/* The command is valid until `reference` changes. */
static struct command with_upload(enum operation operation, const char *key,
                                  const struct upload *upload, struct buf *reference)
{
    buf_clear(reference);
    upload_encode(upload, reference);
    return (struct command){.operation = operation,
                            .key = text(key),
                            .value = buf_slice(reference),
                            .options = OPTION_UPLOADED};
}

static struct reply finish(struct driver *driver, enum operation operation, const char *key,
                           const struct upload *upload)
{
    struct buf reference = {0};
    const struct reply reply = apply(driver, with_upload(operation, key, upload, &reference));
    buf_done(&reference);
    return reply;
}

/* Asserts that the key's string ends with all bytes, behind so many others. */
static void assert_stored(struct driver *driver, const char *key, size_t before)
{
    static uint8_t stored[SIZE];
    struct map *map = &kv_store(driver->kv)->map;
    struct item room;
    map_select(map, 0);
    const struct string_value string = string_value_of(map_find(map, text(key), &room));
    assert_int_equal(string.size, before + SIZE);
    string_value_read(&string, before, SIZE, stored);
    assert_memory_equal(stored, value_bytes, SIZE);
}

static void only_the_last_entry_makes_the_value_visible(void **state)
{
    struct driver *driver = *state;
    for (size_t i = 0; i < SIZE / PART_SIZE; i++) {
        assert_int_equal(finish(driver, OPERATION_PUT, "k", &whole).status, KV_ERR_UPLOAD_GONE);
        assert_int_equal(add_part(driver, &whole, i), 0);
        assert_int_equal(put(driver, "other", "v").status, 0);
    }
    assert_int_equal(kv_key_count(driver->kv), 1);
    assert_true(kv_memory(driver->kv) > SIZE);
    assert_int_equal(finish(driver, OPERATION_PUT, "k", &whole).status, 0);
    assert_stored(driver, "k", 0);
    assert_true(kv_memory(driver->kv) < SIZE + SIZE / 10);
}

static void a_part_may_come_twice_but_a_write_counts_once(void **state)
{
    struct driver *driver = *state;
    assert_int_equal(add_part(driver, &whole, 1), KV_ERR_UPLOAD_GONE);
    add_all(driver, &whole);
    add_all(driver, &whole);
    (void)put(driver, "k", "abc");
    assert_int_equal(finish(driver, OPERATION_APPEND, "k", &whole).count, 3 + SIZE);
    assert_int_equal(finish(driver, OPERATION_APPEND, "k", &whole).status, KV_ERR_UPLOAD_GONE);
    assert_stored(driver, "k", 3);
}

static void parts_expire_a_minute_after_the_newest_of_their_request(void **state)
{
    struct driver *driver = *state;
    const struct upload second = {.id = whole.id, .number = 1, .size = SIZE};
    add_all(driver, &whole);
    for (size_t i = 0; i < 2; i++) {
        driver->time_ms += 50 * 1000;
        assert_int_equal(add_part(driver, &second, i), 0);
    }
    assert_int_equal(finish(driver, OPERATION_PUT, "k", &whole).status, 0);
    driver->time_ms += 60 * 1000;
    assert_int_equal(add_part(driver, &second, 2), KV_ERR_UPLOAD_GONE);
    assert_true(kv_memory(driver->kv) < SIZE + SIZE / 10);
}

static void an_abandoned_upload_is_no_expired_key(void **state)
{
    struct driver *driver = *state;
    add_all(driver, &whole);
    driver->time_ms += 60 * 1000;
    (void)put(driver, "k", "v");
    assert_true(kv_memory(driver->kv) < PART_SIZE);
    assert_int_equal(kv_map(driver->kv)->counts.expired, 0);
}

static void an_id_cannot_have_so_many_uploads_that_a_part_takes_long(void **state)
{
    const struct upload last = {.id = 8, .number = UPLOADS_MAX - 1, .size = SIZE};
    const struct upload beyond = {.id = 8, .number = UPLOADS_MAX, .size = SIZE};
    assert_int_equal(add_part(*state, &last, 0), 0);
    assert_int_equal(add_part(*state, &beyond, 0), KV_ERR_INVALID);
}

static void dropping_frees_only_the_uploads_with_that_id(void **state)
{
    struct driver *driver = *state;
    const struct upload others[] = {{.id = 8, .size = SIZE}, {.id = 8, .number = 1, .size = SIZE}};
    add_all(driver, &whole);
    add_all(driver, &others[0]);
    (void)add_part(driver, &others[1], 0);
    const struct command drop = {.operation = OPERATION_DROP_PARTS, .last = 8};
    assert_int_equal(apply(driver, drop).count, 2);
    assert_int_equal(finish(driver, OPERATION_PUT, "k", &whole).status, 0);
}

static void a_batch_that_lacks_an_upload_executes_nothing(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    struct buf reference = {0};
    const struct command small = {.operation = OPERATION_PUT, .key = text("a")};
    const struct command large = with_upload(OPERATION_PUT, "b", &whole, &reference);
    command_encode_into_batch(&small, &commands);
    command_encode_into_batch(&large, &commands);
    const struct command batch = {
        .operation = OPERATION_BATCH, .options = OPTION_UPLOADED, .commands = buf_slice(&commands)};
    assert_int_equal(apply(driver, batch).status, KV_ERR_UPLOAD_GONE);
    assert_int_equal(kv_key_count(driver->kv), 0);
    add_all(driver, &whole);
    assert_int_equal(apply(driver, batch).count, 2);
    assert_stored(driver, "b", 0);
    buf_done(&commands);
    buf_done(&reference);
}

/* Replaces the state by one from its snapshot. */
static void restart(struct driver *driver)
{
    struct buf chunks = {0};
    int err;
    struct kv_snapshot *snapshot = kv_freeze(driver->kv);
    read_snapshot(snapshot, &chunks);
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    struct kv *loaded = restore_bytes(&kv_options_default, buf_slice(&chunks),
                                      kv_applied_index(driver->kv), kv_digest(driver->kv), &err);
    assert_non_null(loaded);
    kv_free(driver->kv);
    driver->kv = loaded;
    buf_done(&chunks);
}

static void an_upload_goes_on_after_a_snapshot(void **state)
{
    struct driver *driver = *state;
    for (size_t i = 0; i < SIZE / PART_SIZE; i++) {
        assert_int_equal(add_part(driver, &whole, i), 0);
        restart(driver);
    }
    assert_int_equal(finish(driver, OPERATION_PUT, "k", &whole).status, 0);
    assert_stored(driver, "k", 0);
}

/* Uploads the bytes as one part, and joins so many commands. */
static struct reply join(struct driver *driver, struct slice commands, uint32_t count)
{
    const struct upload upload = {.id = 9, .size = (uint32_t)commands.size};
    struct buf encoded = {0};
    assert_int_equal(apply(driver, upload_part(&upload, 0, commands)).status, 0);
    upload_encode_join(&upload, count, 0, &encoded);
    const struct reply reply = apply_bytes(driver, buf_slice(&encoded));
    buf_done(&encoded);
    return reply;
}

static void a_join_may_write_a_key_more_often_than_a_batch(void **state)
{
    struct driver *driver = *state;
    const struct command add = {.operation = OPERATION_ADD, .key = text("n"), .number = 1};
    struct buf commands = {0};
    struct buf batch = {0};
    for (size_t i = 0; i < 40000; i++) {
        command_encode_into_batch(&add, &commands);
    }
    command_encode(
        &(struct command){.operation = OPERATION_BATCH, .commands = buf_slice(&commands)}, &batch);
    assert_int_equal(join(driver, buf_slice(&batch), 1).count, 40000);
    restart(driver);
    assert_text(get(driver, "n").data, "40000");
    buf_done(&commands);
    buf_done(&batch);
}

static void a_join_with_a_wrong_command_executes_nothing(void **state)
{
    struct driver *driver = *state;
    const struct command add = {.operation = OPERATION_ADD, .key = text("n"), .number = 1};
    const struct command wrong[] = {
        {.operation = OPERATION_GET, .key = text("n")},
        {.operation = OPERATION_OPEN_SESSION},
        {.operation = OPERATION_JOIN, .value = slice_of(value_bytes, UPLOAD_REFERENCE_SIZE)},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct buf commands = {0};
        command_encode_into_batch(&add, &commands);
        command_encode(&wrong[i], &commands);
        assert_int_equal(join(driver, buf_slice(&commands), 2).status, KV_ERR_INVALID);
        assert_int_equal(join(driver, buf_slice(&commands), 3).status, KV_ERR_MALFORMED);
        buf_done(&commands);
    }
    assert_int_equal(kv_key_count(driver->kv), 0);
}

static void clients_cannot_send_a_join(void **state)
{
    (void)state;
    const struct command command = {.operation = OPERATION_JOIN,
                                    .value = slice_of(value_bytes, UPLOAD_REFERENCE_SIZE)};
    assert_int_equal(command_check(&command), KV_ERR_INVALID);
}

static void a_call_has_a_value_only_with_an_upload(void **state)
{
    enum { SET_NUMBER = 102 };
    (void)state;
    struct buf arguments = {0};
    buf_put_sized(&arguments, text("key"));
    buf_put_sized(&arguments, text("value"));
    struct command call = {
        .operation = OPERATION_CALL, .number = SET_NUMBER, .arguments = buf_slice(&arguments)};
    assert_int_equal(command_check(&call), 0);
    call.value = slice_of(value_bytes, UPLOAD_REFERENCE_SIZE);
    assert_int_equal(command_check(&call), KV_ERR_INVALID);
    call.options = OPTION_UPLOADED;
    assert_int_equal(command_check(&call), 0);
    buf_done(&arguments);
}

static void a_batch_cannot_have_parts(void **state)
{
    (void)state;
    struct buf commands = {0};
    const struct command part = upload_part(&whole, 0, text("x"));
    command_encode_into_batch(&part, &commands);
    const struct command batch = {.operation = OPERATION_BATCH, .commands = buf_slice(&commands)};
    assert_int_equal(command_check(&part), 0);
    assert_int_equal(command_check(&batch), KV_ERR_INVALID);
    buf_done(&commands);
}

/* ---- series ---- */

/* Applies a batch that adds to both keys. */
static struct reply add_batch(struct driver *driver, uint32_t options)
{
    struct buf commands = {0};
    const struct command adds[] = {
        {.operation = OPERATION_ADD, .key = text("a"), .number = 1},
        {.operation = OPERATION_ADD, .key = text("b"), .number = 1},
    };
    command_encode_into_batch(&adds[0], &commands);
    command_encode_into_batch(&adds[1], &commands);
    const struct reply reply = apply(driver, (struct command){
                                                 .operation = OPERATION_BATCH,
                                                 .options = options,
                                                 .commands = buf_slice(&commands),
                                             });
    buf_done(&commands);
    return reply;
}

static void the_last_entry_applies_all(void **state)
{
    struct driver *driver = *state;
    assert_int_equal(add_batch(driver, OPTION_CONTINUED).count, 0);
    assert_int_equal(add_batch(driver, OPTION_CONTINUES | OPTION_CONTINUED).status, 0);
    assert_int_equal(kv_key_count(driver->kv), 0);
    assert_true(kv_is_in_series(driver->kv));
    assert_int_equal(add_batch(driver, OPTION_CONTINUES).count, 2);
    assert_text(get(driver, "a").data, "3");
    assert_text(get(driver, "b").data, "3");
    assert_int_equal(get(driver, "a").revision, kv_applied_index(driver->kv));
    assert_false(kv_is_in_series(driver->kv));
}

static void any_other_entry_ends_a_series_without_effect(void **state)
{
    struct driver *driver = *state;
    (void)add_batch(driver, OPTION_CONTINUED);
    (void)apply_bytes(driver, slice_of(NULL, 0)); /* as from a new leader */
    assert_false(kv_is_in_series(driver->kv));
    assert_int_equal(add_batch(driver, OPTION_CONTINUES).status, KV_ERR_INVALID);
    (void)add_batch(driver, OPTION_CONTINUED);
    assert_int_equal(add_batch(driver, 0).count, 2);
    assert_text(get(driver, "a").data, "1");
    (void)add_batch(driver, OPTION_CONTINUED);
    assert_int_equal(add_batch(driver, OPTION_CONTINUED).status, KV_ERR_INVALID);
    assert_false(kv_is_in_series(driver->kv));
}

static void a_series_has_a_maximum_size(void **state)
{
    struct driver *driver = *state;
    struct buf commands = {0};
    uint8_t *large = memory_new(1, VALUE_SIZE_MAX);
    command_encode_into_batch(&(struct command){.operation = OPERATION_PUT,
                                                .key = text("c"),
                                                .value = slice_of(large, VALUE_SIZE_MAX)},
                              &commands);
    struct command batch = {
        .operation = OPERATION_BATCH,
        .options = OPTION_CONTINUED,
        .commands = buf_slice(&commands),
    };
    int status = 0;
    for (int count = 0; status == 0; count++) {
        assert_true(count <= SERIES_SIZE_MAX / VALUE_SIZE_MAX);
        status = apply(driver, batch).status;
        batch.options |= OPTION_CONTINUES;
    }
    assert_int_equal(status, KV_ERR_TOO_MUCH_WORK);
    assert_false(kv_is_in_series(driver->kv));
    buf_done(&commands);
    free(large);
}

static void clients_cannot_send_a_series(void **state)
{
    (void)state;
    struct buf commands = {0};
    command_encode_into_batch(&(struct command){.operation = OPERATION_COUNT}, &commands);
    const struct command batch = {
        .operation = OPERATION_BATCH,
        .options = OPTION_CONTINUED,
        .commands = buf_slice(&commands),
    };
    assert_int_equal(command_check(&batch), KV_ERR_INVALID);
    assert_int_equal(command_check_logged(&batch), 0);
    buf_done(&commands);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(only_the_last_entry_makes_the_value_visible),
        TEST(a_part_may_come_twice_but_a_write_counts_once),
        TEST(parts_expire_a_minute_after_the_newest_of_their_request),
        TEST(an_abandoned_upload_is_no_expired_key),
        TEST(an_id_cannot_have_so_many_uploads_that_a_part_takes_long),
        TEST(dropping_frees_only_the_uploads_with_that_id),
        TEST(a_batch_that_lacks_an_upload_executes_nothing),
        TEST(an_upload_goes_on_after_a_snapshot),
        TEST(a_join_may_write_a_key_more_often_than_a_batch),
        TEST(a_join_with_a_wrong_command_executes_nothing),
        TEST(clients_cannot_send_a_join),
        TEST(a_call_has_a_value_only_with_an_upload),
        TEST(a_batch_cannot_have_parts),
        TEST(the_last_entry_applies_all),
        TEST(any_other_entry_ends_a_series_without_effect),
        TEST(a_series_has_a_maximum_size),
        cmocka_unit_test(clients_cannot_send_a_series),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
