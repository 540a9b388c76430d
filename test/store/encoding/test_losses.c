/* The list of losses, and how an operator accepts them: store/encoding/losses.c. */
#include "base/prng.h"
#include "store/encoding/losses.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static bool add(struct losses *losses, enum loss_kind kind, const char *subject)
{
    return losses_add(losses, kind, slice_of_string(subject), "a reason");
}

static void a_pattern_accepts_only_its_kind_and_subjects(void **state)
{
    (void)state;
    struct losses losses = {.accepted = "index:shop, key:cache:*"};
    assert_true(add(&losses, LOSS_INDEX, "shop"));
    assert_true(add(&losses, LOSS_KEY, "cache:1"));
    assert_true(add(&losses, LOSS_KEY, "cache:2"));
    assert_int_equal(losses_count_unaccepted(&losses), 0);
    assert_false(add(&losses, LOSS_INDEX, "shop2"));
    assert_false(add(&losses, LOSS_USER, "shop"));

    struct buf text = {0};
    losses_describe(&losses, &text);
    buf_put_u8(&text, 0);
    assert_string_equal((const char *)text.data,
                        "Skipped index:shop: a reason\n"
                        "Skipped key:cache:* (2 times): a reason\n"
                        "Not copied whole: index:shop2: a reason\n"
                        "Not copied whole: user:shop: a reason\n"
                        "To accept these losses, add --skip index:shop2,user:shop\n");
    buf_done(&text);
    losses_done(&losses);
}

static void a_printed_name_accepts_its_subject_and_no_other(void **state)
{
    (void)state;
    static const char bytes[] = "a*?[]\\,% '\n\xff";
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 20000; round++) {
        uint8_t subjects[2][3];
        for (size_t i = 0; i < sizeof subjects; i++) {
            subjects[i / 3][i % 3] = (uint8_t)bytes[prng_between(&prng, 0, sizeof bytes - 1)];
        }
        const struct slice named = slice_of(subjects[0], prng_between(&prng, 0, 3));
        const struct slice other = slice_of(subjects[1], prng_between(&prng, 0, 3));
        char name[LOSS_NAME_SIZE];
        loss_name(LOSS_KEY, named, name);
        struct losses losses = {.accepted = name};
        assert_true(losses_add(&losses, LOSS_KEY, named, "a reason"));
        assert_int_equal(losses_add(&losses, LOSS_KEY, other, "a reason"),
                         slice_equal(named, other));
        losses_done(&losses);
    }
}

static void a_long_subject_is_accepted_by_its_printed_name(void **state)
{
    (void)state;
    char subject[1000] = {0};
    memset(subject, '%', sizeof subject - 1);
    char name[LOSS_NAME_SIZE];
    loss_name(LOSS_KEY, slice_of_string(subject), name);
    struct losses losses = {.accepted = name};
    assert_true(add(&losses, LOSS_KEY, subject));
    assert_false(add(&losses, LOSS_KEY, "%"));
    losses_done(&losses);
}

static void losses_without_a_name_need_a_pattern_for_their_whole_kind(void **state)
{
    (void)state;
    struct losses stored = {0};
    for (int i = 0; i < 10 * LOSSES_NAMED_MAX; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "k%d", i);
        add(&stored, LOSS_KEY, subject);
    }
    assert_int_equal(stored.count, LOSSES_NAMED_MAX + 1);
    const char *const patterns[] = {"key:k*,key:?", "key:*"};
    for (size_t i = 0; i < 2; i++) {
        struct losses losses = {.accepted = patterns[i]};
        for (size_t j = 0; j < stored.count; j++) {
            losses_merge(&losses, &stored.at[j]);
        }
        assert_int_equal(losses_count_unaccepted(&losses), i == 0);
        losses_done(&losses);
    }
    losses_done(&stored);
}

static void no_pattern_accepts_all_kinds(void **state)
{
    (void)state;
    char error[256];
    assert_true(losses_check_accepted("key:*,field-ttl:a", error, sizeof error));
    assert_true(losses_check_accepted(NULL, error, sizeof error));
    const char *const wrong[] = {"*", "*:*", "shop", "key:a,indexes:b"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_false(losses_check_accepted(wrong[i], error, sizeof error));
        assert_non_null(strstr(error, "producer-ids"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pattern_accepts_only_its_kind_and_subjects),
        cmocka_unit_test(a_printed_name_accepts_its_subject_and_no_other),
        cmocka_unit_test(a_long_subject_is_accepted_by_its_printed_name),
        cmocka_unit_test(losses_without_a_name_need_a_pattern_for_their_whole_kind),
        cmocka_unit_test(no_pattern_accepts_all_kinds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
