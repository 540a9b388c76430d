/* KV.MACHINE and KV.MACHINES, which keep the description of the machines. */
#include "../kv_lines.h"
#include "base/key_hash.h"
#include "store/records/machines.h"
#include "store/records/trust.h"

#include <stdio.h>

struct site {
    struct driver driver;
    struct buf description;
};

static int set_up(void **state)
{
    struct site *site = calloc(1, sizeof *site);
    site->driver = driver_new(10, 10);
    site->driver.time_ms = 1000;
    *state = site;
    return 0;
}

static int tear_down(void **state)
{
    struct site *site = *state;
    driver_done(&site->driver);
    buf_done(&site->description);
    free(site);
    return 0;
}

static struct slice describe(struct site *site)
{
    buf_clear(&site->description);
    machines_describe(kv_map(site->driver.kv), &site->description);
    return buf_slice(&site->description);
}

/* Returns whether the change has succeeded. */
static bool change(struct site *site, const char *action, struct slice argument)
{
    struct buf arguments = {0};
    struct command command = command_of(MACHINE_NUMBER, action, &arguments);
    buf_put_sized(&arguments, argument);
    command.arguments = buf_slice(&arguments);
    const struct reply reply = apply(&site->driver, command);
    struct reader values = reader_of(reply.data);
    struct reply_value value;
    buf_done(&arguments);
    return reply.status == 0 && reply_value_next(&values, &value) && value.kind != VALUE_ERROR;
}

enum origin { OF_TOOL, OF_MACHINE };

/* All bytes of the key are `key`. */
static bool set(struct site *site, const char *name, enum origin origin, uint8_t key,
                const char *certificate)
{
    uint8_t hash[KEY_HASH_SIZE];
    struct buf bytes = {0};
    memset(hash, key, sizeof hash);
    struct machine_record record = {
        .certificate = slice_of_string(certificate),
        .keys = slice_of(hash, sizeof hash),
        .has_reported = origin == OF_MACHINE,
        .options = slice_of_string(origin == OF_MACHINE ? "audit = -" : ""),
    };
    (void)snprintf(record.name, sizeof record.name, "%s", name);
    machine_record_encode(&record, &bytes);
    const bool is_done = change(site, "set", buf_slice(&bytes));
    buf_done(&bytes);
    return is_done;
}

/* `keys` has the first byte of each key. */
static struct machine_record expect_machine(struct site *site, const char *certificate,
                                            const char *keys)
{
    struct machine_record record;
    assert_true(description_find_machine(describe(site), "a:1", &record));
    assert_true(slice_equal(record.certificate, slice_of_string(certificate)));
    assert_int_equal(record.keys.size, strlen(keys) * KEY_HASH_SIZE);
    for (size_t i = 0; keys[i] != '\0'; i++) {
        assert_int_equal(record.keys.data[i * KEY_HASH_SIZE], keys[i]);
    }
    return record;
}

static void a_renewal_raises_the_version_and_keeps_the_report(void **state)
{
    assert_true(set(*state, "a:1", OF_MACHINE, 'x', "first"));
    const uint64_t version = expect_machine(*state, "first", "x").version;
    assert_true(set(*state, "a:1", OF_TOOL, 'x', "renewed"));
    const struct machine_record record = expect_machine(*state, "renewed", "x");
    assert_true(record.version > version && record.has_reported);
    assert_true(slice_equal(record.options, slice_of_string("audit = -")));
}

static void a_report_without_a_certificate_does_not_undo_a_renewal(void **state)
{
    assert_true(set(*state, "a:1", OF_TOOL, 'x', "renewed"));
    const uint64_t version = expect_machine(*state, "renewed", "x").version;
    assert_true(set(*state, "a:1", OF_MACHINE, 'x', ""));
    assert_int_equal(expect_machine(*state, "renewed", "x").version, version);
}

static void an_issued_key_replaces_the_one_in_use_only_when_the_machine_reports_it(void **state)
{
    assert_true(set(*state, "a:1", OF_TOOL, 'w', "never installed"));
    assert_true(set(*state, "a:1", OF_TOOL, 'x', "first"));
    (void)expect_machine(*state, "first", "xw");
    assert_true(set(*state, "a:1", OF_MACHINE, 'x', ""));
    assert_true(set(*state, "a:1", OF_TOOL, 'y', "second"));
    (void)expect_machine(*state, "first", "xyw");
    assert_true(set(*state, "a:1", OF_MACHINE, 'y', "second"));
    (void)expect_machine(*state, "second", "yxw");
}

static void too_many_issued_keys_never_displace_the_one_in_use(void **state)
{
    char keys[MACHINE_KEYS_MAX + 1] = "x";
    assert_true(set(*state, "a:1", OF_MACHINE, 'x', "first"));
    for (int i = MACHINE_KEYS_MAX + 3; i > 0; i--) {
        assert_true(set(*state, "a:1", OF_TOOL, (uint8_t)i, "issued"));
    }
    for (int i = 1; i < MACHINE_KEYS_MAX; i++) {
        keys[i] = (char)i;
    }
    (void)expect_machine(*state, "first", keys);
}

static void a_full_description_takes_a_new_machine_after_one_is_forgotten(void **state)
{
    for (int i = 1; i <= MACHINES_MAX; i++) {
        char name[20];
        (void)snprintf(name, sizeof name, "a:%d", i);
        assert_true(set(*state, name, OF_TOOL, 'x', "first"));
    }
    assert_false(set(*state, "b:1", OF_TOOL, 'x', "first"));
    assert_true(set(*state, "a:1", OF_TOOL, 'x', "renewed"));
    assert_true(change(*state, "forget", slice_of_string("a:2")));
    assert_true(set(*state, "b:1", OF_TOOL, 'x', "first"));
    (void)expect_machine(*state, "renewed", "x");
}

static void the_version_of_the_authorities_rises_even_if_the_time_does_not(void **state)
{
    assert_int_equal(description_authorities(describe(*state)).version, 0);
    assert_true(change(*state, "authorities", slice_of_string("old")));
    const uint64_t version = description_authorities(describe(*state)).version;
    assert_true(change(*state, "authorities", slice_of_string("new")));
    const struct authorities authorities = description_authorities(describe(*state));
    assert_true(version >= 1000 && authorities.version > version);
    assert_true(slice_equal(authorities.certificates, slice_of_string("new")));
}

static void a_placement_counts_only_for_its_shard_cluster_and_address(void **state)
{
    const struct placement member = {.shard = 1, .id = 101, .cluster_id = 7, .address = "a:2"};
    struct placement asked[] = {member, member, member, member, member};
    struct buf bytes = {0};
    memcpy(asked[0].machine, "a:1", sizeof "a:1");
    placement_encode(&asked[0], &bytes);
    assert_true(change(*state, "place", buf_slice(&bytes)));
    buf_done(&bytes);
    asked[0] = member;
    asked[1].shard++;
    asked[2].id++;
    asked[3].cluster_id++;
    asked[4].address[0] = 'b';
    for (size_t i = 0; i < sizeof asked / sizeof asked[0]; i++) {
        assert_int_equal(description_find_placement(describe(*state), &asked[i]), i == 0);
    }
    assert_string_equal(asked[0].machine, "a:1");
}

static void malformed_changes_change_nothing(void **state)
{
    static const uint8_t large[DESCRIPTION_TEXT_SIZE_MAX + 1];
    assert_false(change(*state, "set", slice_of_string("junk")));
    assert_false(change(*state, "place", slice_of_string("junk")));
    assert_false(change(*state, "authorities", slice_of(large, sizeof large)));
    assert_false(change(*state, "other", slice_of_string("a:1")));
    assert_false(set(*state, "", OF_TOOL, 'x', "first"));
    assert_int_equal(describe(*state).size, 0);
}

static void the_description_has_no_other_items_of_its_database(void **state)
{
    struct site *site = *state;
    (void)run(&site->driver, TRUST_NUMBER,
              "revoke 60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752");
    (void)run(&site->driver, TRUST_NUMBER, "protect none");
    assert_int_equal(describe(site).size, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_renewal_raises_the_version_and_keeps_the_report),
        TEST(a_report_without_a_certificate_does_not_undo_a_renewal),
        TEST(an_issued_key_replaces_the_one_in_use_only_when_the_machine_reports_it),
        TEST(too_many_issued_keys_never_displace_the_one_in_use),
        TEST(a_full_description_takes_a_new_machine_after_one_is_forgotten),
        TEST(the_version_of_the_authorities_rises_even_if_the_time_does_not),
        TEST(a_placement_counts_only_for_its_shard_cluster_and_address),
        TEST(malformed_changes_change_nothing),
        TEST(the_description_has_no_other_items_of_its_database),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
