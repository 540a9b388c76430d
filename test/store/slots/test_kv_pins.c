/* Prefix rules in the state, compared with a model that looks at every rule and every key. */
#include "../kv_lines.h"
#include "../kv_snapshots.h"
#include "store/commands/call.h"
#include "store/slots/records.h"

/* All names of up to three of these letters. The last one has no successor. */
static const uint8_t letters[] = {'a', 'b', UINT8_MAX};
enum { LETTERS = sizeof letters, NAME_SIZE_MAX = 3, NAMES = 1 + 3 + 9 + 27, ROUNDS = 300 };

struct name {
    uint8_t bytes[NAME_SIZE_MAX];
};

/* The names form a tree, in which the parent of each is its longest prefix. */
static size_t parent_of(size_t number)
{
    return (number - 1) / LETTERS;
}

static struct slice name_of(size_t number, struct name *room)
{
    size_t at = NAME_SIZE_MAX;
    for (; number > 0; number = parent_of(number)) {
        room->bytes[--at] = letters[(number - 1) % LETTERS];
    }
    return slice_of(room->bytes + at, NAME_SIZE_MAX - at);
}

struct model {
    bool has_rule[NAMES][PIN_KINDS];
};

static bool matches(const struct model *model, size_t name, enum pin_kind kind, enum pin_kind other)
{
    while (name > 0 && !model->has_rule[name][kind] && !model->has_rule[name][other]) {
        name = parent_of(name);
    }
    return model->has_rule[name][kind];
}

static bool is_pinned(const struct model *model, size_t name)
{
    return matches(model, name, PIN_PINNED, PIN_SPREAD);
}

static void draw_edit(struct prng *chance, struct model *model, struct buf *edits)
{
    struct name room;
    const size_t name = prng_next(chance) % (prng_next(chance) % 2 == 0 ? NAMES : 1 + LETTERS);
    const size_t kind = prng_next(chance) % (PIN_KINDS + 2);
    bool *has_rule = model->has_rule[name];
    if (kind >= PIN_KINDS) {
        memset(has_rule, 0, sizeof model->has_rule[name]);
    } else if (kind == PIN_LOOSE) {
        has_rule[PIN_LOOSE] = true;
    } else {
        has_rule[PIN_PINNED] = kind == PIN_PINNED;
        has_rule[PIN_SPREAD] = kind == PIN_SPREAD;
    }
    buf_put_sized(edits, text(kind >= PIN_KINDS ? "remove" : pin_kind_names[kind]));
    buf_put_sized(edits, name_of(name, &room));
}

/* Checks what KV.PINS predicts for the edits. */
static void expect_prediction(struct driver *driver, struct slice edits,
                              const bool is_stored[NAMES], const struct model *before,
                              const struct model *after)
{
    enum { PINNED = 4, MOVES, KEY, VALUES };
    const struct command call = command_call(call_row(PINS_NUMBER), 0, edits);
    struct reader reader = reader_of(query(driver, call).data);
    struct reply_value values[VALUES];
    for (size_t i = 0; i < VALUES; i++) {
        assert_true(reply_value_next(&reader, &values[i]));
    }
    int64_t pinned_count = 0;
    bool moves = false;
    bool has_key = false;
    bool names_key = false;
    for (size_t name = 0; name < NAMES; name++) {
        struct name room;
        const bool differs = is_pinned(before, name) != is_pinned(after, name);
        pinned_count += is_stored[name] && is_pinned(after, name);
        moves |= differs;
        has_key |= differs && is_stored[name];
        names_key |= differs && is_stored[name] && values[KEY].kind != VALUE_NULL &&
                     slice_equal(values[KEY].bytes, name_of(name, &room));
    }
    assert_int_equal(values[PINNED].integer, pinned_count);
    assert_int_equal(values[MOVES].integer, moves);
    assert_int_equal(values[KEY].kind != VALUE_NULL, has_key);
    assert_int_equal(names_key, has_key);
}

static void expect_rules(const struct driver *driver, const struct model *model)
{
    const struct pins *pins = &kv_map(driver->kv)->shard.pins;
    for (size_t name = 0; name < NAMES; name++) {
        struct name room;
        const struct slice key = name_of(name, &room);
        assert_int_equal(pins_slot(pins, key),
                         is_pinned(model, name) ? SLOT_OF_FIRST_SHARD : key_slot(key));
        assert_int_equal(pins_is_loose(pins, key), matches(model, name, PIN_LOOSE, PIN_PINNED));
    }
    assert_false(pins_pin(pins, text(LOCAL_KEY_PREFIX "changes")));
}

static void the_longest_prefix_decides_and_a_change_finds_its_keys(void **)
{
    struct prng chance;
    prng_init(&chance, 1);
    for (size_t round = 0; round < ROUNDS; round++) {
        struct driver driver = driver_new(10, 10);
        struct model model = {0};
        bool is_stored[NAMES] = {0};
        for (size_t i = 0; i < 6; i++) {
            struct name room;
            const size_t name = 1 + prng_next(&chance) % (NAMES - 1);
            is_stored[name] = true;
            (void)apply(&driver,
                        (struct command){.operation = OPERATION_PUT, .key = name_of(name, &room)});
            const struct model before = model;
            struct buf edits = {0};
            draw_edit(&chance, &model, &edits);
            draw_edit(&chance, &model, &edits);
            expect_prediction(&driver, buf_slice(&edits), is_stored, &before, &model);
            (void)apply(&driver, command_call(call_row(PIN_NUMBER), 0, buf_slice(&edits)));
            expect_rules(&driver, &model);
            buf_done(&edits);
        }
        struct driver copy = restored_copy(&driver);
        expect_rules(&copy, &model);
        driver_done(&copy);
        driver_done(&driver);
    }
}

static void damaged_rules_are_refused_or_encode_the_same(void **)
{
    struct pins pins = {.generation = 7, .is_changing = true};
    assert_true(pin_rules_add(&pins.rules, (struct pin_rule){PIN_PINNED, text("")}));
    assert_true(pin_rules_add(&pins.rules, (struct pin_rule){PIN_SPREAD, text("cache:")}));
    assert_true(pin_rules_add(&pins.next, (struct pin_rule){PIN_LOOSE, text("cache:")}));
    struct buf bytes = {0};
    struct buf again = {0};
    pins_encode(&pins, &bytes);
    for (size_t bit = 0; bit < 8 * bytes.size; bit++) {
        bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (pins_decode(buf_slice(&bytes), &pins)) {
            buf_clear(&again);
            pins_encode(&pins, &again);
            assert_true(slice_equal(buf_slice(&again), buf_slice(&bytes)));
        } else {
            assert_false(pins_affect_routing(&pins));
        }
        bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    buf_done(&bytes);
    buf_done(&again);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_longest_prefix_decides_and_a_change_finds_its_keys),
        cmocka_unit_test(damaged_rules_are_refused_or_encode_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
