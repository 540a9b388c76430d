/*
 * Compares the tree of items with a sorted array. The array has every key that the test may use,
 * with a stamp that determines its present value; 0 means that the key does not exist.
 */
#include "base/limits.h"
#include "base/memory.h"
#include "base/prng.h"
#include "store/tree/elements_search.h"
#include "store/tree/items.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    UNIVERSE = 20000,
    VALUE_ROOM = 4096,
    FROZEN_MAX = 4,
    OPERATIONS = 500000,
};

/* ---- the model ---- */

struct model {
    struct slice *keys; /* ascending */
    size_t key_count;
    uint64_t *stamps; /* for each key: determines its value and revisions */
    uint64_t present;
};

static int order_of_keys(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Keys that share long prefixes, that are prefixes of each other, of zeros and of 0xff. */
static struct slice random_key(struct prng *prng)
{
    static const char *const stems[] = {"", "user:", "user:0000000000000000", "\xff\xff\xff\xff",
                                        "a/very/long/path/to/some/place/"};
    uint8_t bytes[KEY_SIZE_MAX];
    const char *stem = stems[prng_between(prng, 0, 4)];
    size_t size = strlen(stem);
    memcpy(bytes, stem, size);
    size_t more = prng_chance(prng, 1, 500) ? prng_between(prng, 100, KEY_SIZE_MAX - size)
                                            : prng_between(prng, 1, 12);
    uint64_t kind = prng_between(prng, 0, 3);
    for (; more > 0; more--) {
        static const uint8_t few[] = {0x00, 0x01, 'a', 0xff};
        static const uint8_t two[] = {0x00, 0xff};
        bytes[size] = kind == 0   ? (uint8_t)prng_next(prng)
                      : kind == 1 ? few[prng_between(prng, 0, 3)]
                      : kind == 2 ? two[prng_between(prng, 0, 1)]
                                  : (uint8_t)prng_between(prng, '0', '9');
        size++;
    }
    uint8_t *copy = memory_new(1, size);
    memcpy(copy, bytes, size);
    return slice_of(copy, size);
}

static struct model model_new(struct prng *prng)
{
    struct model model = {.keys = memory_new(UNIVERSE, sizeof(struct slice)),
                          .stamps = memory_new(UNIVERSE, sizeof(uint64_t))};
    struct slice *all = memory_new(UNIVERSE, sizeof(struct slice));
    for (size_t i = 0; i < UNIVERSE; i++) {
        all[i] = random_key(prng);
    }
    qsort(all, UNIVERSE, sizeof all[0], order_of_keys);
    for (size_t i = 0; i < UNIVERSE; i++) {
        if (i > 0 && slice_equal(all[i], model.keys[model.key_count - 1])) {
            free((void *)(uintptr_t)all[i].data);
        } else {
            model.keys[model.key_count] = all[i];
            model.key_count++;
        }
    }
    free(all);
    return model;
}

static void model_free(struct model *model)
{
    for (size_t i = 0; i < model->key_count; i++) {
        free((void *)(uintptr_t)model->keys[i].data);
    }
    free(model->keys);
    free(model->stamps);
}

/* Returns the first existing key from `rank` on, or key_count if there is none. */
static size_t model_next(const struct model *model, const uint64_t *stamps, size_t rank)
{
    while (rank < model->key_count && stamps[rank] == 0) {
        rank++;
    }
    return rank;
}

/* ---- values made from stamps ---- */

/* Some values are large, so that they are outside of the nodes. */
static struct slice value_of(uint64_t stamp, uint8_t room[VALUE_ROOM])
{
    size_t size = stamp % 97 == 0 ? stamp % VALUE_ROOM : stamp % 24;
    for (size_t i = 0; i < size; i++) {
        room[i] = (uint8_t)(stamp >> (i % 8 * 8)) ^ (uint8_t)i;
    }
    return slice_of(room, size);
}

static struct item_facts facts_of(uint64_t stamp)
{
    const bool is_rewritten = stamp % 3 == 0;
    return (struct item_facts){
        .create = is_rewritten ? stamp / 2 : stamp,
        .modify = stamp,
        .version = is_rewritten ? stamp % 1000 + 1 : 1,
        .expires_ms = stamp % 5 == 0 ? 1 + stamp * 7919 % 100003 : 0,
    };
}

static void assert_item(const struct item *item, struct slice key, uint64_t stamp)
{
    uint8_t room[VALUE_ROOM];
    assert_non_null(item);
    assert_true(slice_equal(item->key, key));
    assert_true(slice_equal(item->value, value_of(stamp, room)));
    struct item_facts expected = facts_of(stamp);
    assert_memory_equal(&item->facts, &expected, sizeof expected);
    assert_true(item->digest == (item->value.size >= DIGEST_VALUE_SIZE_MIN ? stamp : 0));
}

/* ---- trees ---- */

/* A tree with what was dropped from it. */
struct scene {
    struct items items;
    struct elements_garbage garbage;
};

static struct scene scene_new(void)
{
    return (struct scene){.items = items_new()};
}

static void put(struct scene *scene, struct slice key, struct slice value,
                const struct item_facts *facts)
{
    struct item_place place;
    const struct item item = {.key = key, .value = value, .facts = *facts, .digest = facts->modify};
    (void)items_find(&scene->items, key, &place);
    items_put(&scene->items, &place, &item, &scene->garbage);
}

static bool remove_key(struct scene *scene, struct slice key)
{
    struct item_place place;
    const bool exists = items_find(&scene->items, key, &place) != NULL;
    if (exists) {
        items_remove(&scene->items, &place, &scene->garbage);
    }
    return exists;
}

/* Returns a tree with the same items, to be read or changed. */
static struct scene fork_of(const struct scene *scene)
{
    elements_share(scene->items.elements.root);
    return (struct scene){.items = scene->items};
}

static void scene_done(struct scene *scene)
{
    size_t nodes = SIZE_MAX;
    elements_drop(scene->items.elements.root, &scene->garbage);
    assert_true(elements_free_step(&scene->garbage, &nodes));
}

static void assert_tree_is(const struct items *items, const struct model *model,
                           const uint64_t *stamps)
{
    struct elements_place place;
    struct item room;
    items_seek(items, slice_of(NULL, 0), &place);
    uint64_t count = 0;
    for (size_t rank = model_next(model, stamps, 0); rank < model->key_count;
         rank = model_next(model, stamps, rank + 1)) {
        assert_item(items_next(items, &place, &room), model->keys[rank], stamps[rank]);
        count++;
    }
    assert_null(items_next(items, &place, &room));
    assert_true(items_count(items) == count);
}

/* ---- the random walk ---- */

struct walk {
    struct prng prng;
    struct model model;
    struct scene live;
    uint64_t stamp;
    size_t known; /* rank of the key that is found again and again */
    struct scene frozen[FROZEN_MAX];
    uint64_t *frozen_stamps[FROZEN_MAX]; /* NULL: nothing is frozen */
};

/* Returns a new stamp. Often its value has the same size as the present one. */
static uint64_t walk_stamp(struct walk *walk, uint64_t present)
{
    walk->stamp++;
    if (present != 0 && prng_chance(&walk->prng, 1, 2)) {
        while (walk->stamp % 24 != present % 24) {
            walk->stamp++;
        }
    }
    return walk->stamp;
}

static void walk_put(struct walk *walk, size_t rank)
{
    uint8_t room[VALUE_ROOM];
    uint64_t *stamp = &walk->model.stamps[rank];
    walk->model.present += *stamp == 0;
    *stamp = walk_stamp(walk, *stamp);
    const struct item_facts facts = facts_of(*stamp);
    put(&walk->live, walk->model.keys[rank], value_of(*stamp, room), &facts);
}

static void walk_delete(struct walk *walk, size_t rank)
{
    const bool there = walk->model.stamps[rank] != 0;
    assert_int_equal(remove_key(&walk->live, walk->model.keys[rank]), there);
    walk->model.present -= there;
    walk->model.stamps[rank] = 0;
}

static void walk_get(struct walk *walk, size_t rank)
{
    struct item room;
    const struct item *item = items_get(&walk->live.items, walk->model.keys[rank], &room);
    if (walk->model.stamps[rank] == 0) {
        assert_null(item);
    } else {
        assert_item(item, walk->model.keys[rank], walk->model.stamps[rank]);
    }
}

/* Finds the same key several times, with other steps in between, and may put a value of its size
 * there. Sometimes goes on to another key. */
static void walk_find_known(struct walk *walk, size_t rank)
{
    walk->known = prng_chance(&walk->prng, 1, 10) ? rank : walk->known;
    const struct slice key = walk->model.keys[walk->known];
    uint64_t *stamp = &walk->model.stamps[walk->known];
    struct item_place *place = items_find_known(&walk->live.items, key);
    assert_int_equal(place->is_found, *stamp != 0);
    if (!place->is_found) {
        return;
    }
    assert_item(&place->item, key, *stamp);
    if (prng_chance(&walk->prng, 1, 2)) {
        uint8_t room[VALUE_ROOM];
        *stamp = walk_stamp(walk, *stamp);
        const struct item item = {.key = key,
                                  .value = value_of(*stamp, room),
                                  .facts = facts_of(*stamp),
                                  .digest = *stamp};
        items_put(&walk->live.items, place, &item, &walk->live.garbage);
    }
}

/* Reads some items from a key on, or from just behind it, in the live tree or a frozen one. */
static void walk_iterate(struct walk *walk, size_t rank)
{
    size_t which = prng_between(&walk->prng, 0, FROZEN_MAX);
    bool live = which == FROZEN_MAX || walk->frozen_stamps[which] == NULL;
    const struct items *items = live ? &walk->live.items : &walk->frozen[which].items;
    const uint64_t *stamps = live ? walk->model.stamps : walk->frozen_stamps[which];
    uint8_t from[KEY_SIZE_MAX + 1];
    struct slice key = walk->model.keys[rank];
    memcpy(from, key.data, key.size);
    size_t behind = prng_between(&walk->prng, 0, 1);
    from[key.size] = 0;
    struct elements_place place;
    struct item room;
    items_seek(items, slice_of(from, key.size + behind), &place);
    size_t at = model_next(&walk->model, stamps, rank);
    if (behind == 1 && at == rank) {
        at = model_next(&walk->model, stamps, rank + 1);
    }
    for (size_t left = prng_between(&walk->prng, 1, 80); left > 0; left--) {
        const struct item *item = items_next(items, &place, &room);
        if (at == walk->model.key_count) {
            assert_null(item);
            return;
        }
        assert_item(item, walk->model.keys[at], stamps[at]);
        at = model_next(&walk->model, stamps, at + 1);
    }
}

/* Prefetches existing and missing keys, and keys with a byte more or less. This must not crash. */
static void walk_prefetch(struct walk *walk)
{
    struct slice keys[PREFETCH_MAX];
    size_t count = prng_between(&walk->prng, 0, PREFETCH_MAX);
    for (size_t i = 0; i < count; i++) {
        keys[i] = walk->model.keys[prng_between(&walk->prng, 0, walk->model.key_count - 1)];
        if (keys[i].size > 1 && prng_chance(&walk->prng, 1, 4)) {
            keys[i].size--;
        }
    }
    elements_prefetch(&walk->live.items.elements, keys, count);
}

/* The first item to expire is the one with the least time, and of several that with the least key.
 */
static void walk_expire(struct walk *walk)
{
    const struct model *model = &walk->model;
    size_t first = model->key_count;
    uint64_t earliest = UINT64_MAX;
    for (size_t rank = 0; rank < model->key_count; rank++) {
        const uint64_t stamp = model->stamps[rank];
        const uint64_t expires_ms = stamp == 0 ? 0 : facts_of(stamp).expires_ms;
        if (expires_ms != 0 && expires_ms < earliest) {
            earliest = expires_ms;
            first = rank;
        }
    }
    struct item room;
    const struct item *item = items_first_to_expire(&walk->live.items, &room);
    assert_true(items_earliest(&walk->live.items) == earliest);
    if (first == model->key_count) {
        assert_null(item);
    } else {
        assert_item(item, model->keys[first], model->stamps[first]);
    }
}

/* Compares a frozen tree with the array of that time, and frees it. */
static void walk_thaw(struct walk *walk, size_t which)
{
    if (walk->frozen_stamps[which] != NULL) {
        assert_tree_is(&walk->frozen[which].items, &walk->model, walk->frozen_stamps[which]);
        items_check(&walk->frozen[which].items);
        scene_done(&walk->frozen[which]);
        free(walk->frozen_stamps[which]);
        walk->frozen_stamps[which] = NULL;
    }
}

static void walk_freeze(struct walk *walk)
{
    size_t which = prng_between(&walk->prng, 0, FROZEN_MAX - 1);
    walk_thaw(walk, which);
    walk->frozen[which] = fork_of(&walk->live);
    walk->frozen_stamps[which] = memory_new(walk->model.key_count, sizeof(uint64_t));
    memcpy(walk->frozen_stamps[which], walk->model.stamps,
           walk->model.key_count * sizeof(uint64_t));
}

static void random_operations_agree_with_a_sorted_array(void **state)
{
    (void)state;
    uint64_t seed = 4711;
    print_message("# seed %llu\n", (unsigned long long)seed);
    struct walk walk = {.live = scene_new()};
    prng_init(&walk.prng, seed);
    walk.model = model_new(&walk.prng);
    assert_true(walk.model.key_count > UNIVERSE / 2);
    for (uint64_t i = 0; i < OPERATIONS; i++) {
        size_t rank = prng_between(&walk.prng, 0, walk.model.key_count - 1);
        /* The tree grows until nearly all keys exist and shrinks to a few, several times. */
        uint64_t puts = i / 100000 % 2 == 0 ? 50 : 5;
        uint64_t dice = prng_between(&walk.prng, 0, 99);
        if (dice < puts) {
            walk_put(&walk, rank);
        } else if (dice < 55) {
            walk_delete(&walk, rank);
        } else if (dice < 75) {
            walk_get(&walk, rank);
        } else if (dice < 97) {
            walk_find_known(&walk, rank);
        } else {
            walk_iterate(&walk, rank);
        }
        if (prng_chance(&walk.prng, 1, 200)) {
            walk_prefetch(&walk);
        }
        if (prng_chance(&walk.prng, 1, 1000)) {
            walk_expire(&walk);
        }
        if (prng_chance(&walk.prng, 1, 8000)) {
            walk_freeze(&walk);
        }
        if (i % 25000 == 24999) {
            items_check(&walk.live.items);
            assert_tree_is(&walk.live.items, &walk.model, walk.model.stamps);
            assert_true(items_count(&walk.live.items) == walk.model.present);
        }
    }
    for (size_t which = 0; which < FROZEN_MAX; which++) {
        walk_thaw(&walk, which);
    }
    scene_done(&walk.live);
    model_free(&walk.model);
}

/* ---- single properties ---- */

static struct slice numbered_key(uint64_t number, char room[32])
{
    int size = snprintf(room, 32, "key-%012llu", (unsigned long long)number);
    return slice_of(room, (size_t)size);
}

static void put_number(struct scene *scene, uint64_t number)
{
    char room[32];
    const struct item_facts facts = {.create = number + 1, .modify = number + 1, .version = 1};
    put(scene, numbered_key(number, room), slice_of("0123456789", 10), &facts);
}

static bool delete_number(struct scene *scene, uint64_t number)
{
    char room[32];
    return remove_key(scene, numbered_key(number, room));
}

static void an_empty_tree_has_no_items(void **state)
{
    (void)state;
    struct scene scene = scene_new();
    struct elements_place place;
    struct item room;
    items_check(&scene.items);
    assert_null(items_get(&scene.items, slice_of("a", 1), &room));
    assert_null(items_first_to_expire(&scene.items, &room));
    items_seek(&scene.items, slice_of(NULL, 0), &place);
    assert_null(items_next(&scene.items, &place, &room));
    assert_true(items_count(&scene.items) == 0);
    scene_done(&scene);
}

/* The same value is used whether it is in the tree or outside, and in a key of its own or another
 * one. */
static void a_put_may_use_the_value_of_an_item(void **state)
{
    (void)state;
    enum { COUNT = 2000, LARGE = 5000 };
    uint8_t large[LARGE];
    memset(large, 'x', sizeof large);
    struct scene scene = scene_new();
    const struct item_facts once = {.create = 1, .modify = 1, .version = 1};
    const struct item_facts again = {.create = 1, .modify = 2, .version = 3, .expires_ms = 4};
    char key[32];
    for (uint64_t i = 0; i < COUNT; i++) {
        put(&scene, numbered_key(i, key), slice_of(large, i % 2 == 0 ? 10 : LARGE), &once);
    }
    struct scene frozen = fork_of(&scene);
    struct item room;
    for (uint64_t i = 0; i < 2 * COUNT; i++) {
        const struct item *item = items_get(&scene.items, numbered_key(i % COUNT, key), &room);
        put(&scene, item->key, item->value, &again);
        item = items_get(&scene.items, numbered_key(i % COUNT, key), &room);
        assert_true(item->facts.expires_ms == 4);
        assert_true(slice_equal(item->value, slice_of(large, i % 2 == 0 ? 10 : LARGE)));
        put(&scene, numbered_key(i + COUNT, key), item->value, &again);
    }
    items_check(&scene.items);
    items_check(&frozen.items);
    assert_true(items_get(&frozen.items, numbered_key(0, key), &room)->facts.expires_ms == 0);
    scene_done(&frozen);
    scene_done(&scene);
}

static void items_can_share_a_large_value(void **state)
{
    (void)state;
    uint8_t large[5000] = {1};
    struct scene scene = scene_new();
    const struct item_facts facts = {.create = 1, .modify = 1, .version = 1};
    struct item room;
    struct item_place place;
    put(&scene, slice_of("a", 1), slice_of(large, sizeof large), &facts);
    struct item copy = *items_get(&scene.items, slice_of("a", 1), &room);
    copy.key = slice_of("b", 1);
    (void)items_find(&scene.items, copy.key, &place);
    items_put(&scene.items, &place, &copy, &scene.garbage);
    const struct item *b = items_get(&scene.items, copy.key, &room);
    assert_ptr_equal(b->value.data, copy.value.data);
    assert_int_equal(b->outside->references, 2);
    large[0] = 2;
    put(&scene, slice_of("a", 1), slice_of(large, sizeof large), &facts);
    assert_int_equal(items_get(&scene.items, copy.key, &room)->value.data[0], 1);
    items_check(&scene.items);
    scene_done(&scene);
}

static void the_largest_keys_and_values_are_stored(void **state)
{
    (void)state;
    struct scene scene = scene_new();
    struct item room;
    uint8_t *bytes = memory_new(1, VALUE_SIZE_MAX);
    memset(bytes, 'x', VALUE_SIZE_MAX);
    const struct item_facts facts = {
        .create = 1, .modify = UINT64_MAX, .version = UINT64_MAX, .expires_ms = UINT64_MAX - 1};
    /* Each key is a prefix of the next one, so all heads are equal. */
    for (size_t size = KEY_SIZE_MAX; size > KEY_SIZE_MAX - 300; size--) {
        put(&scene, slice_of(bytes, size), slice_of(bytes, size), &facts);
    }
    put(&scene, slice_of(bytes, 1), slice_of(bytes, VALUE_SIZE_MAX), &facts);
    items_check(&scene.items);
    for (size_t size = KEY_SIZE_MAX; size > KEY_SIZE_MAX - 300; size--) {
        const struct item *item = items_get(&scene.items, slice_of(bytes, size), &room);
        assert_non_null(item);
        assert_int_equal(item->value.size, size);
        assert_memory_equal(&item->facts, &facts, sizeof facts);
    }
    assert_int_equal(items_get(&scene.items, slice_of(bytes, 1), &room)->value.size,
                     VALUE_SIZE_MAX);
    assert_null(items_get(&scene.items, slice_of(bytes, 2), &room));
    scene_done(&scene);
    free(bytes);
}

/* Meanwhile the live tree changes, also in nodes that it shares with the tree that is being freed.
 */
static void a_tree_is_freed_in_steps_between_writes(void **state)
{
    (void)state;
    enum { COUNT = 20000, STEP = 7 };
    struct scene scene = scene_new();
    for (uint64_t i = 0; i < COUNT; i++) {
        put_number(&scene, i);
    }
    struct scene frozen = fork_of(&scene);
    for (uint64_t i = 0; i < COUNT; i += 2) {
        assert_true(delete_number(&scene, i));
    }
    unsigned steps = 1;
    size_t nodes = STEP;
    elements_drop(frozen.items.elements.root, &frozen.garbage);
    for (uint64_t i = 1; !elements_free_step(&frozen.garbage, &nodes); i = (i + 62) % COUNT) {
        assert_int_equal(nodes, 0);
        nodes = STEP;
        put_number(&scene, i);
        (void)delete_number(&scene, i + 1);
        steps++;
    }
    items_check(&scene.items);
    assert_true(steps > COUNT / 40 / STEP);
    scene_done(&scene);
}

static void a_walk_through_a_frozen_tree_survives_writes(void **state)
{
    (void)state;
    struct scene scene = scene_new();
    for (uint64_t i = 0; i < 5000; i++) {
        put_number(&scene, i);
    }
    struct scene frozen = fork_of(&scene);
    struct elements_place place;
    struct item room;
    char key[32];
    items_seek(&frozen.items, slice_of(NULL, 0), &place);
    for (uint64_t i = 0; i < 5000; i++) {
        const struct item *item = items_next(&frozen.items, &place, &room);
        assert_true(slice_equal(item->key, numbered_key(i, key)));
        assert_true(delete_number(&scene, 4999 - i));
    }
    assert_null(items_next(&frozen.items, &place, &room));
    scene_done(&frozen);
    scene_done(&scene);
}

/* ---- memory ---- */

static void the_memory_for_each_key_is_small_and_is_freed(void **state)
{
    (void)state;
    enum { COUNT = 100000, KEY_SIZE = 16, VALUE_SIZE = 100 };
    struct scene scene = scene_new();
    uint8_t key[KEY_SIZE];
    uint8_t value[VALUE_SIZE] = {0};
    struct prng prng;
    prng_init(&prng, 99);
    for (uint64_t i = 0; i < COUNT; i++) {
        const struct item_facts facts = {.create = i + 1, .modify = i + 1, .version = 1};
        put_u64(key, prng_next(&prng));
        put_u64(key + 8, prng_next(&prng));
        put(&scene, slice_of(key, KEY_SIZE), slice_of(value, VALUE_SIZE), &facts);
    }
    uint64_t overhead = items_memory(&scene.items) / COUNT - KEY_SIZE - VALUE_SIZE;
    print_message("# %llu bytes for each key beyond key and value\n", (unsigned long long)overhead);
    assert_in_range(overhead, 5, 25);
    prng_init(&prng, 99);
    for (uint64_t i = 0; i < COUNT; i++) {
        put_u64(key, prng_next(&prng));
        put_u64(key + 8, prng_next(&prng));
        assert_true(remove_key(&scene, slice_of(key, KEY_SIZE)));
    }
    assert_true(items_memory(&scene.items) == 0);
    scene_done(&scene);
}

/* A new root's prefix is its only separator, which most keys do not begin with. */
static void a_prefetch_finds_keys_outside_the_prefix_of_a_node(void **state)
{
    (void)state;
    struct scene scene = scene_new();
    const struct item_facts facts = {.create = 1, .modify = 1, .version = 1};
    const struct elements *tree = &scene.items.elements;
    for (unsigned i = 0; tree->root == NULL || tree->root->level == 0; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "user:5%03u", i % 1000);
        put(&scene, slice_of_string(key), slice_of_string("value"), &facts);
    }
    assert_int_equal(inner_guess(inner_of(tree->root), slice_of_string("user:49999")), 0);
    assert_int_equal(inner_guess(inner_of(tree->root), slice_of_string("user:60000")), 1);
    scene_done(&scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_tree_has_no_items),
        cmocka_unit_test(random_operations_agree_with_a_sorted_array),
        cmocka_unit_test(a_put_may_use_the_value_of_an_item),
        cmocka_unit_test(items_can_share_a_large_value),
        cmocka_unit_test(the_largest_keys_and_values_are_stored),
        cmocka_unit_test(a_tree_is_freed_in_steps_between_writes),
        cmocka_unit_test(a_walk_through_a_frozen_tree_survives_writes),
        cmocka_unit_test(the_memory_for_each_key_is_small_and_is_freed),
        cmocka_unit_test(a_prefetch_finds_keys_outside_the_prefix_of_a_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
