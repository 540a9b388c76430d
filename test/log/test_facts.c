/* The file FACTS: what its decoder accepts, and what it refuses. */
#include "base/hash.h"
#include "kvapp/err.h"
#include "log/facts.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { AT_VERSION = 8 };

/* Returns a file whose revoked keys take this many bytes. */
static struct buf file_with(size_t revoked_size)
{
    struct buf revoked = {0};
    for (size_t i = 0; i < revoked_size; i++) {
        buf_put_u8(&revoked, (uint8_t)(i / KEY_HASH_SIZE + 1));
    }
    const struct facts facts = {
        .state_size = 1000,
        .state_max = 2000,
        .index_memory = 3000,
        .revoked = buf_slice(&revoked),
        .share_size = 96 << 20,
    };
    struct buf file = {0};
    facts_encode(&facts, &file);
    buf_done(&revoked);
    return file;
}

static void check_refused(struct slice file, int err)
{
    struct facts facts = {0};
    assert_int_equal(facts_decode(file, &facts), err);
    assert_int_equal(facts.state_size, 0);
    assert_int_equal(facts.revoked.size, 0);
}

static void facts_are_decoded_as_they_were_encoded(void **state)
{
    (void)state;
    struct buf file = file_with((size_t)2 * KEY_HASH_SIZE);
    struct facts facts;
    assert_int_equal(facts_decode(buf_slice(&file), &facts), 0);
    assert_int_equal(facts.state_size, 1000);
    assert_int_equal(facts.state_max, 2000);
    assert_int_equal(facts.index_memory, 3000);
    assert_int_equal(facts.share_size, 96 << 20);
    assert_int_equal(facts.revoked.size, 2 * KEY_HASH_SIZE);
    assert_int_equal(facts.revoked.data[0], 1);
    assert_int_equal(facts.revoked.data[KEY_HASH_SIZE], 2);
    buf_done(&file);
}

/* A server reads only FACTS_SIZE_MAX bytes of the file. */
static void the_largest_set_of_revoked_keys_fits(void **state)
{
    (void)state;
    struct buf file = file_with((size_t)REVOKED_KEYS_MAX * KEY_HASH_SIZE);
    assert_true(file.size <= FACTS_SIZE_MAX);
    buf_done(&file);
}

static void bytes_after_the_end_are_ignored(void **state)
{
    (void)state;
    struct buf file = file_with(KEY_HASH_SIZE);
    buf_put_u64(&file, UINT64_MAX);
    struct facts facts;
    assert_int_equal(facts_decode(buf_slice(&file), &facts), 0);
    assert_int_equal(facts.revoked.size, KEY_HASH_SIZE);
    buf_done(&file);
}

static void a_change_of_any_byte_is_damage(void **state)
{
    (void)state;
    struct buf file = file_with(KEY_HASH_SIZE);
    for (size_t at = 0; at < file.size; at++) {
        file.data[at] ^= 1;
        check_refused(buf_slice(&file), KV_ERR_DAMAGED);
        file.data[at] ^= 1;
    }
    buf_done(&file);
}

static void a_file_that_is_truncated_anywhere_is_damaged(void **state)
{
    (void)state;
    struct buf file = file_with(KEY_HASH_SIZE);
    for (size_t size = 0; size < file.size; size++) {
        check_refused(slice_of(file.data, size), KV_ERR_DAMAGED);
    }
    buf_done(&file);
}

static void an_incomplete_key_is_damage_despite_a_valid_checksum(void **state)
{
    (void)state;
    struct buf file = file_with(KEY_HASH_SIZE + 1);
    check_refused(buf_slice(&file), KV_ERR_DAMAGED);
    buf_done(&file);
}

static void a_newer_format_is_refused_and_yields_no_facts(void **state)
{
    (void)state;
    struct buf file = file_with(KEY_HASH_SIZE);
    put_u32(file.data + AT_VERSION, get_u32(file.data + AT_VERSION) + 1);
    put_u64(file.data, hash_bytes(file.data + AT_VERSION, file.size - AT_VERSION));
    check_refused(buf_slice(&file), KV_ERR_VERSION);
    buf_done(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(facts_are_decoded_as_they_were_encoded),
        cmocka_unit_test(the_largest_set_of_revoked_keys_fits),
        cmocka_unit_test(bytes_after_the_end_are_ignored),
        cmocka_unit_test(a_change_of_any_byte_is_damage),
        cmocka_unit_test(a_file_that_is_truncated_anywhere_is_damaged),
        cmocka_unit_test(an_incomplete_key_is_damage_despite_a_valid_checksum),
        cmocka_unit_test(a_newer_format_is_refused_and_yields_no_facts),
    };
    return cmocka_run_group_tests_name("storage_facts", tests, NULL, NULL);
}
