/* Elements above 1 MiB in the state machine: levels, uploads, snapshots, loans and memory. */
#include "../kv_snapshots.h"
#include "../kv_words.h"
#include "base/amounts.h"
#include "store/large_values/large_elements.h"
#include "store/large_values/uploads.h"
#include "store/tree/tree_memory.h"

enum { LARGE = 5 * VALUE_SIZE_MAX };

static uint64_t tree_bytes;

/* A call that is being written, with the references to its uploads. */
struct upload_call {
    struct words words;
    struct buf references;
};

/* Begins a call with the words of a line. */
static struct upload_call call_begin(const char *line)
{
    char *copy = memory_copy_string(line);
    char *rest = NULL;
    struct upload_call call = {.words = words_begin(strtok_r(copy, " ", &rest))};
    for (const char *word; (word = strtok_r(NULL, " ", &rest)) != NULL;) {
        add_text(&call.words, word);
    }
    free(copy);
    return call;
}

/* Uploads `size` times the letter, and adds the reference as an argument. */
static void add_upload(struct driver *driver, struct upload_call *call, char letter, size_t size)
{
    static uint8_t bytes[VALUE_SIZE_MAX];
    const size_t at = call->references.size;
    const struct upload upload = {
        .id = 7, .number = (uint32_t)(at / UPLOAD_REFERENCE_SIZE), .size = (uint32_t)size};
    memset(bytes, letter, sizeof bytes);
    for (size_t done = 0; done < size; done += sizeof bytes) {
        const struct slice part = slice_of(bytes, least(sizeof bytes, size - done));
        assert_int_equal(apply(driver, upload_part(&upload, done, part)).status, 0);
    }
    upload_encode(&upload, &call->references);
    buf_put_sized(&call->words.arguments,
                  slice_of(call->references.data + at, UPLOAD_REFERENCE_SIZE));
}

static struct reply call_end(struct driver *driver, struct upload_call *call, uint32_t options)
{
    const struct command command = {
        .operation = OPERATION_CALL,
        .number = call->words.row->number,
        .options = options | (call->references.size > 0 ? OPTION_UPLOADED : 0),
        .value = buf_slice(&call->references),
        .arguments = buf_slice(&call->words.arguments),
    };
    const struct reply reply = apply(driver, command);
    buf_done(&call->words.arguments);
    buf_done(&call->references);
    return reply;
}

/* Executes a line with one more argument, which is uploaded. */
static struct reply write_large(struct driver *driver, const char *line, char letter, size_t size)
{
    struct upload_call call = call_begin(line);
    add_upload(driver, &call, letter, size);
    return call_end(driver, &call, OPTION_LARGE);
}

static struct reply_value value_of(struct reply reply)
{
    struct reader reader = reader_of(reply.data);
    struct reply_value value;
    assert_int_equal(reply.status, 0);
    assert_true(reply_value_next(&reader, &value));
    return value;
}

/* Returns a state with a list "l", a hash "h" and a stream "x", each with a large element. */
static struct driver driver_with_elements(void)
{
    struct driver driver = driver_with(&kv_options_default);
    assert_int_equal(value_of(write_large(&driver, "rpush l first", 'l', LARGE)).integer, 2);
    assert_int_equal(value_of(write_large(&driver, "hset h f", 'h', LARGE)).integer, 1);
    assert_text(value_of(write_large(&driver, "xadd x 1-1 f", 'x', LARGE)).bytes, "1-1");
    return driver;
}

static void only_elements_can_be_uploads(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct upload_call call = call_begin("rpush l");
    add_upload(&driver, &call, 'a', LARGE);
    assert_int_equal(call_end(&driver, &call, 0).status, KV_ERR_INVALID); /* as in releases */
    assert_int_equal(write_large(&driver, "sadd s", 'a', LARGE).status, KV_ERR_INVALID);
    assert_int_equal(write_large(&driver, "kv.load s NEW set 0", 'a', LARGE).status,
                     KV_ERR_VALUE_TOO_LARGE);
    call = call_begin("hset h");
    add_upload(&driver, &call, 'a', LARGE);
    add_text(&call.words, "value");
    assert_int_equal(call_end(&driver, &call, OPTION_LARGE).status, KV_ERR_VALUE_TOO_LARGE);
    call = call_begin("rpush"); /* That would get around the permissions for keys. */
    add_upload(&driver, &call, 'k', 1);
    add_text(&call.words, "element");
    assert_int_equal(call_end(&driver, &call, OPTION_LARGE).status, KV_ERR_VALUE_TOO_LARGE);
    assert_int_equal(map_count(kv_map(driver.kv)), 0);
    driver_done(&driver);
}

static void a_small_upload_becomes_an_ordinary_element(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    assert_int_equal(write_large(&driver, "rpush l", 'a', 3).status, 0);
    assert_int_equal(value_of(execute_line(&driver, "lpos l aaa")).kind, VALUE_INTEGER);
    driver_done(&driver);
}

static void moving_and_copying_share_the_blocks(void **state)
{
    (void)state;
    struct driver driver = driver_with_elements();
    const uint64_t before = tree_bytes;
    struct upload_call call = call_begin("lmove l other right left");
    assert_int_equal(value_of(call_end(&driver, &call, OPTION_LARGE)).kind, VALUE_LOAN);
    call = call_begin("sort other by nothing store copy");
    assert_int_equal(value_of(call_end(&driver, &call, OPTION_LARGE)).integer, 1);
    assert_int_equal(execute_line(&driver, "hexpire h 1000 fields 1 f").status, 0);
    assert_true(tree_bytes < before + STRING_BLOCK_SIZE);
    driver_done(&driver);
}

static void a_client_that_takes_no_loans_gets_an_error_and_loses_nothing(void **state)
{
    (void)state;
    struct driver driver = driver_with_elements();
    assert_int_equal(execute_line(&driver, "xgroup|create create x g 0").status, 0);
    const char *const lines[] = {"rpop l", "rpoplpush l other", "hgetdel h fields 1 f",
                                 "xreadgroup group g c streams x >"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        const uint64_t digest = map_digest(kv_map(driver.kv));
        assert_int_equal(execute_line(&driver, lines[i]).status, KV_ERR_REPLY_TOO_LARGE);
        assert_int_equal(map_digest(kv_map(driver.kv)), digest);
    }
    assert_int_equal(value_of(execute_line(&driver, "lindex l 1")).bytes.size, LARGE);
    driver_done(&driver);
}

static void a_snapshot_has_the_elements_that_were_removed_after_it_began(void **state)
{
    (void)state;
    struct driver driver = driver_with_elements();
    struct kv_snapshot *snapshot = kv_freeze(driver.kv);
    const char *const lines[] = {"ltrim l 0 0", "hset h f small", "xdel x 1-1"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(execute_line(&driver, lines[i]).status, 0);
    }
    assert_true(map_weight(kv_map(driver.kv)) < STRING_BLOCK_SIZE);
    struct buf chunks = {0};
    int err = 0;
    read_snapshot(snapshot, &chunks);
    const uint64_t index = kv_snapshot_index(snapshot);
    const uint64_t digest = kv_snapshot_digest(snapshot);
    struct driver loaded = {
        .kv = restore_bytes(&kv_options_default, buf_slice(&chunks), index, digest, &err)};
    assert_int_equal(err, 0);
    assert_int_equal(value_of(execute_line(&loaded, "hget h f")).bytes.data[LARGE - 1], 'h');
    chunks.data[chunks.size / 2] ^= 1;
    assert_null(restore_bytes(&kv_options_default, buf_slice(&chunks), index, digest, &err));
    assert_true(kv_snapshot_free_step(snapshot, SIZE_MAX));
    buf_done(&chunks);
    driver_done(&loaded);
    driver_done(&driver);
    assert_int_equal(tree_bytes, 0);
}

static void an_upload_can_become_a_member_but_never_a_key(void **state)
{
    (void)state;
    struct driver driver = driver_with(&kv_options_default);
    struct upload_call call = call_begin("sadd s");
    add_upload(&driver, &call, 'a', LARGE);
    assert_int_equal(value_of(call_end(&driver, &call, OPTION_LARGE_MEMBERS)).integer, 1);
    for (size_t extra = 0; extra <= 1; extra++) {
        call = call_begin("sunionstore copy");
        add_upload(&driver, &call, 'k', KEY_SIZE_MAX + extra);
        assert_int_equal(call_end(&driver, &call, OPTION_LARGE_MEMBERS).status,
                         extra == 0 ? KV_ERR_INVALID : KV_ERR_KEY_TOO_LARGE);
    }
    driver_done(&driver);
}

static void a_released_sort_still_refuses_an_empty_or_long_destination(void **state)
{
    (void)state;
    static const uint8_t key[SHORT_KEY_SIZE_MAX + 1];
    struct driver driver = driver_with(&kv_options_default);
    for (size_t size = 0; size <= sizeof key; size += sizeof key) {
        struct upload_call call = call_begin("sort l store");
        buf_put_sized(&call.words.arguments, slice_of(key, size));
        assert_int_equal(call_end(&driver, &call, OPTION_LARGE).status,
                         size == 0 ? KV_ERR_KEY_EMPTY : KV_ERR_KEY_TOO_LARGE);
    }
    driver_done(&driver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_elements_can_be_uploads),
        cmocka_unit_test(an_upload_can_become_a_member_but_never_a_key),
        cmocka_unit_test(a_released_sort_still_refuses_an_empty_or_long_destination),
        cmocka_unit_test(a_small_upload_becomes_an_ordinary_element),
        cmocka_unit_test(moving_and_copying_share_the_blocks),
        cmocka_unit_test(a_client_that_takes_no_loans_gets_an_error_and_loses_nothing),
        cmocka_unit_test(a_snapshot_has_the_elements_that_were_removed_after_it_began),
    };
    tree_memory_count(&tree_bytes);
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
