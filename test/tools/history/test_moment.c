/* The state of a moment, from a history in memory. Entry N is logged at second N. */
#include "etcd/state/keyspace.h"
#include "store/kv/kv.h"
#include "tools/history/moment.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { LAST = 9, SERIES_FIRST = 5, SERIES_LAST = 7 };

struct fake {
    struct history history;
    uint64_t missing;    /* the index of an entry that is not delivered */
    uint64_t voided;     /* the index of a void entry */
    uint64_t wrong_mark; /* the index of a mark with a wrong digest */
    uint64_t wasteful;   /* the index of an entry that puts many keys and deletes all */
    struct moment moment;
};

/* Each entry puts a key of its own. */
static struct entry entry_at(uint64_t index, struct buf *payload)
{
    const struct command put = {.operation = OPERATION_PUT, .key = slice_of(&index, sizeof index)};
    struct buf commands = {0};
    command_encode_into_batch(&put, &commands);
    struct command batch = command_batch(buf_slice(&commands), true);
    batch.options = (index >= SERIES_FIRST && index < SERIES_LAST ? OPTION_CONTINUED : 0U) |
                    (index > SERIES_FIRST && index <= SERIES_LAST ? OPTION_CONTINUES : 0U);
    buf_clear(payload);
    command_encode(&batch, payload);
    buf_done(&commands);
    return (struct entry){index, 1, index * 1000, ENTRY_COMMAND, buf_slice(payload)};
}

static struct entry wasteful_entry_at(uint64_t index, struct buf *payload)
{
    static const uint8_t value[200];
    struct buf commands = {0};
    for (uint64_t key = 0; key < 900; key++) {
        const struct command put = {.operation = OPERATION_PUT,
                                    .key = slice_of(&key, sizeof key),
                                    .value = slice_of(value, sizeof value)};
        command_encode_into_batch(&put, &commands);
    }
    command_encode_into_batch(&(struct command){.operation = OPERATION_CLEAR}, &commands);
    const struct command batch = command_batch(buf_slice(&commands), true);
    buf_clear(payload);
    command_encode(&batch, payload);
    buf_done(&commands);
    return (struct entry){index, 1, index * 1000, ENTRY_COMMAND, buf_slice(payload)};
}

static bool load(struct history *history, const struct history_base *base,
                 struct history_state *ret_state)
{
    (void)history;
    struct buf payload = {0};
    ret_state->kv = kv_new(&kv_options_default);
    for (uint64_t index = 1; index <= base->at.index; index++) {
        struct reply reply;
        kv_apply(ret_state->kv, index, index * 1000, entry_at(index, &payload).payload, &reply);
    }
    buf_done(&payload);
    return true;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    const struct fake *fake = CONTAINER_OF(history, struct fake, history);
    struct buf payload = {0};
    for (uint64_t index = from; index <= range->last.index; index++) {
        const struct entry entry =
            (index == fake->wasteful ? wasteful_entry_at : entry_at)(index, &payload);
        if ((index != fake->missing &&
             !visitor->on_entry(visitor, &entry, index == fake->voided)) ||
            (index == fake->wrong_mark && !visitor->on_mark(visitor, index, 1))) {
            break;
        }
    }
    buf_done(&payload);
    return true;
}

static void free_fake(struct history *history)
{
    moment_done(&CONTAINER_OF(history, struct fake, history)->moment);
}

static const struct history_source source = {load, read_entries, free_fake};

static void add_chain(struct fake *fake, uint64_t chain)
{
    fake->history.source = &source;
    fake->history.name = "fake";
    history_add_range(&fake->history,
                      &(struct history_range){.last = {LAST, 20000}, .chain = chain});
    history_add_base(&fake->history, (struct history_point){1, 1000}, "first");
    history_add_base(&fake->history, (struct history_point){4, 4000}, "second");
}

/* Returns the number of keys at the target, or -1. */
static int keys_at(struct fake *fake, enum moment_kind kind, uint64_t value)
{
    return moment_load(&fake->moment, &fake->history,
                       (struct moment_target){kind, value, etcd_revision})
               ? (int)kv_key_count(fake->moment.state.kv)
               : -1;
}

static void a_target_includes_its_own_entry_and_a_series_rounds_down(void **state)
{
    (void)state;
    struct fake fake = {0};
    add_chain(&fake, 7);
    for (uint64_t index = 1; index <= LAST; index++) {
        const uint64_t whole = index >= SERIES_FIRST && index < SERIES_LAST ? 4 : index;
        assert_int_equal(keys_at(&fake, MOMENT_REVISION, index), whole);
        assert_int_equal(kv_applied_index(fake.moment.state.kv), whole);
        assert_int_equal(fake.moment.base_index, index < 4 ? 1 : 4);
        assert_int_equal(keys_at(&fake, MOMENT_TIME, index * 1000), whole);
        assert_int_equal(keys_at(&fake, MOMENT_TIME, index * 1000 + 999), whole);
    }
    history_free(&fake.history);
}

static void only_moments_in_a_range_can_be_restored(void **state)
{
    (void)state;
    struct fake fake = {0};
    add_chain(&fake, 7);
    assert_int_equal(keys_at(&fake, MOMENT_TIME, 999), -1);
    assert_int_equal(keys_at(&fake, MOMENT_TIME, 20000), LAST);
    assert_int_equal(keys_at(&fake, MOMENT_TIME, 20001), -1);
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, LAST + 1), -1);
    assert_int_equal(keys_at(&fake, MOMENT_ETCD_REVISION, 2), -1);
    assert_int_equal(keys_at(&fake, MOMENT_END, 0), LAST);
    history_free(&fake.history);
}

static void a_missing_entry_never_gives_an_earlier_state(void **state)
{
    (void)state;
    struct fake fake = {0};
    add_chain(&fake, 7);
    for (fake.missing = LAST - 1; fake.missing <= LAST; fake.missing++) {
        assert_int_equal(keys_at(&fake, MOMENT_TIME, 15000), -1);
        assert_non_null(strstr(fake.history.error, "is missing"));
        assert_int_equal(keys_at(&fake, MOMENT_REVISION, fake.missing - 1), fake.missing - 1);
    }
    history_free(&fake.history);
}

static void a_wrong_digest_at_the_target_is_an_error(void **state)
{
    (void)state;
    struct fake fake = {.wrong_mark = 3};
    add_chain(&fake, 7);
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, 2), 2);
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, 3), -1);
    assert_non_null(strstr(fake.history.error, "digest"));
    history_free(&fake.history);
}

static void a_void_entry_has_no_effect(void **state)
{
    (void)state;
    struct fake fake = {.voided = 2};
    add_chain(&fake, 7);
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, 3), 2);
    history_free(&fake.history);
}

static void a_revision_of_two_chains_needs_a_choice(void **state)
{
    (void)state;
    struct fake fake = {0};
    add_chain(&fake, 7);
    add_chain(&fake, 8);
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, 3), -1);
    fake.moment.chain = 7;
    assert_int_equal(keys_at(&fake, MOMENT_REVISION, 3), 3);
    assert_int_equal(fake.moment.range->chain, 7);
    history_free(&fake.history);
}

static void a_replay_frees_the_memory_of_deleted_keys(void **state)
{
    (void)state;
    struct fake fake = {.wasteful = LAST};
    add_chain(&fake, 7);
    assert_int_equal(keys_at(&fake, MOMENT_END, 0), 0);
    assert_true(kv_lazy_free_step(fake.moment.state.kv, 0));
    history_free(&fake.history);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_target_includes_its_own_entry_and_a_series_rounds_down),
        cmocka_unit_test(only_moments_in_a_range_can_be_restored),
        cmocka_unit_test(a_missing_entry_never_gives_an_earlier_state),
        cmocka_unit_test(a_wrong_digest_at_the_target_is_an_error),
        cmocka_unit_test(a_void_entry_has_no_effect),
        cmocka_unit_test(a_revision_of_two_chains_needs_a_choice),
        cmocka_unit_test(a_replay_frees_the_memory_of_deleted_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
