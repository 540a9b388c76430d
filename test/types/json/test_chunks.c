/* Chunked arrays (types/json/chunks.h) with tiny limits, so that their B-trees are deep. */
#include "base/memory.h"
#include "base/prng.h"
#include "types/json/chunks.h"
#include "types/json/document_write.h"
#include "types/json/parser.h"
#include "types/json/printer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STEPS = 1500, LENGTH_MAX = 1500 };

/* The same array as the root of a document, and as one packed value. */
struct arrays {
    struct prng random;
    struct document document;
    struct buf model;
};

static int begin(void **state)
{
    struct arrays *arrays = memory_new(1, sizeof *arrays);
    prng_init(&arrays->random, 1);
    arrays->document =
        (struct document){.collection = collection_new(TYPE_JSON), .is_compact = true};
    packed_end(&arrays->model, packed_begin(&arrays->model, IS_ARRAY));
    document_replace(&arrays->document, arrays->model.data);
    *state = arrays;
    return 0;
}

static int end(void **state)
{
    struct arrays *arrays = *state;
    elements_release(arrays->document.collection.elements.root);
    buf_done(&arrays->model);
    free(arrays);
    return 0;
}

/* ---- changes ---- */

static uint64_t up_to(struct arrays *arrays, uint64_t most)
{
    return prng_between(&arrays->random, 0, most);
}

static uint64_t length_of(struct arrays *arrays)
{
    return container_length(&arrays->document, arrays->model.data);
}

/* Appends a value that depends only on `choice`. Most are numbers; some fill a chunk, and some
 * become large. */
static void put_value(uint64_t choice, struct buf *out)
{
    struct buf text = {0};
    const int size = (int)(choice / 32 % (2 * PACKED_CONTAINER_SIZE_MAX));
    if (choice % 32 == 0) {
        buf_print(&text, "\"%*d\"", size, 0);
    } else if (choice % 32 == 1) {
        buf_print(&text, "{\"a\":[1,\"%*d\",[2.5]]}", size, 0);
    } else {
        buf_print(&text, "%d%s", size * size, choice % 2 == 0 ? "" : ".25");
    }
    assert_true(parse_json(buf_slice(&text), &(struct parsing){.is_compact = true}, out));
    buf_done(&text);
}

struct change {
    enum { INSERT, REMOVE, EDIT } kind;
    uint64_t first;
    uint64_t end;
    uint64_t step;   /* between two edited values */
    uint64_t choice; /* for put_value; 0: an edit deletes */
    struct document *document;
};

static bool next_position(void *context, uint64_t *ret_position)
{
    struct change *change = context;
    *ret_position = change->first;
    change->first += change->step;
    return *ret_position < change->end;
}

static void edit_value(void *context, const uint8_t *value, struct buf *out)
{
    const struct change *change = context;
    document_drop(change->document, value);
    if (change->choice != 0) {
        put_value(change->choice + change->first, out);
    }
}

static void edit_packed(struct change *change, const uint8_t *array, struct buf *out)
{
    const size_t offset = packed_begin(out, IS_ARRAY);
    struct children children;
    uint64_t position;
    uint64_t index = 0;
    bool has_position = next_position(change, &position);
    children_begin(&children, change->document, array, 0);
    for (struct child child; children_next(&children, &child); index++) {
        if (has_position && index == position) {
            edit_value(change, child.value, out);
            has_position = next_position(change, &position);
        } else {
            buf_append_slice(out, packed_bytes(child.value));
        }
    }
    packed_end(out, offset);
}

/* Returns the changed array. */
static struct buf changed(struct change change, const uint8_t *array)
{
    struct buf out = {0};
    if (change.kind == INSERT) {
        struct buf values = {0};
        for (uint64_t i = change.first; i < change.end; i++) {
            put_value(change.choice + i * change.step, &values);
        }
        array_insert(change.document, array, change.first, buf_slice(&values),
                     change.end - change.first, &out);
        buf_done(&values);
    } else if (change.kind == REMOVE) {
        array_remove(change.document, array, change.first, change.end, &out);
    } else if (packed_is_large(array)) {
        large_edit_children(change.document, array, next_position, edit_value, &change);
        large_finish(change.document, array, &out);
    } else {
        edit_packed(&change, array, &out);
    }
    return out;
}

static void apply(struct arrays *arrays, struct change change)
{
    struct buf root = {0};
    change.document = &arrays->document;
    buf_append_slice(&root, packed_bytes(document_root(change.document)));
    document_begin_write(change.document, UINT32_MAX);
    struct buf after = changed(change, root.data);
    document_put_root(change.document, after.data);
    buf_done(&after);
    buf_done(&root);

    after = changed(change, arrays->model.data);
    buf_done(&arrays->model);
    arrays->model = after;
}

/* Inserts small integers. */
static void insert_numbers(struct arrays *arrays, uint64_t index, uint64_t count)
{
    apply(arrays,
          (struct change){.kind = INSERT, .first = index, .end = index + count, .choice = 2});
}

static struct change random_change(struct arrays *arrays)
{
    const uint64_t length = length_of(arrays);
    const uint64_t count = up_to(arrays, 7) == 0 ? 1 + up_to(arrays, LENGTH_MAX / 2) : 1;
    struct change change = {.step = 1 + up_to(arrays, 2), .choice = up_to(arrays, UINT32_MAX)};
    change.first = up_to(arrays, 3) == 0 ? length * up_to(arrays, 1) : up_to(arrays, length);
    if (up_to(arrays, LENGTH_MAX) >= length) {
        change.end = change.first + count;
        return change;
    }
    change.kind = up_to(arrays, 2) == 0 ? REMOVE : EDIT;
    change.end = least(change.first + count, length);
    change.choice *= up_to(arrays, 1);
    return change;
}

/* ---- checks ---- */

static void expect_same_text(struct arrays *arrays, const uint8_t *stored, const uint8_t *wanted)
{
    struct buf texts[2] = {0};
    assert_true(print_json(&arrays->document, stored, SIZE_MAX, &texts[0]));
    assert_true(print_json(&arrays->document, wanted, SIZE_MAX, &texts[1]));
    assert_true(slice_equal(buf_slice(&texts[0]), buf_slice(&texts[1])));
    buf_done(&texts[0]);
    buf_done(&texts[1]);
}

static void expect_model(struct arrays *arrays)
{
    struct document *document = &arrays->document;
    const uint8_t *root = document_root(document);
    assert_true(document_is_sound(&document->collection));
    assert_int_equal(container_length(document, root), length_of(arrays));
    expect_same_text(arrays, root, arrays->model.data);
    if (packed_is_large(root)) {
        const uint64_t index = up_to(arrays, length_of(arrays) - 1);
        expect_same_text(arrays, container_child(document, root, index).value,
                         packed_skip(packed_content(arrays->model.data).data, index));
    }
}

static void expect_half_full_chunks(struct arrays *arrays)
{
    uint64_t count = 0;
    const uint64_t id = container_id(document_root(&arrays->document));
    for (struct chunk chunk = {0};
         chunks_find(&arrays->document, id, chunk.first + chunk.count, &chunk);) {
        count++;
    }
    assert_in_range(count, 1, arrays->model.size / (NODE_SIZE_MAX / 2));
    expect_model(arrays);
}

/* ---- cases ---- */

static void random_changes_give_the_same_values_as_in_a_packed_array(void **state)
{
    for (size_t i = 0; i < STEPS; i++) {
        apply(*state, random_change(*state));
        expect_model(*state);
    }
}

static void writes_of_both_layouts_can_alternate(void **state)
{
    struct arrays *arrays = *state;
    insert_numbers(arrays, 0, LENGTH_MAX);
    for (size_t i = 0; i < STEPS / 3; i++) {
        arrays->document.is_compact = up_to(arrays, 1) == 0;
        apply(arrays, random_change(arrays));
        expect_model(arrays);
    }
}

static void single_insertions_and_scattered_deletions_leave_chunks_half_full(void **state)
{
    struct arrays *arrays = *state;
    for (uint64_t length = 0; length < LENGTH_MAX; length++) {
        insert_numbers(arrays,
                       length % 3 == 0   ? length
                       : length % 3 == 1 ? 0
                                         : up_to(arrays, length),
                       1);
    }
    expect_half_full_chunks(arrays);
    for (size_t i = 0; i < 3; i++) {
        apply(arrays, (struct change){.kind = EDIT, .end = length_of(arrays), .step = 2});
        expect_half_full_chunks(arrays);
    }
}

static void an_emptied_array_leaves_no_elements_behind(void **state)
{
    struct arrays *arrays = *state;
    for (unsigned kind = REMOVE; kind <= EDIT; kind++) {
        apply(arrays, (struct change){.kind = INSERT, .end = LENGTH_MAX, .step = 33});
        apply(arrays, (struct change){.kind = kind, .end = LENGTH_MAX, .step = 1});
        assert_int_equal(elements_count(&arrays->document.collection.elements), 1);
        expect_model(arrays);
    }
}

static void any_change_to_a_branch_or_a_missing_node_is_damage(void **state)
{
    struct arrays *arrays = *state;
    struct collection *collection = &arrays->document.collection;
    struct elements *tree = &collection->elements;
    insert_numbers(arrays, 0, LENGTH_MAX / 5);
    for (uint64_t rank = 1; rank < elements_count(tree); rank++) {
        struct buf key = {0};
        struct buf node = {0};
        buf_append_slice(&key, elements_nth(tree, rank).key);
        buf_append_slice(&node, elements_nth(tree, rank).value);
        for (size_t at = 0; node_is_branch(buf_slice(&node)) && at < node.size; at++) {
            node.data[at] ^= 0x40;
            (void)elements_put(tree, buf_slice(&key), buf_slice(&node));
            assert_false(document_is_sound(collection));
            node.data[at] ^= 0x40;
        }
        assert_true(elements_delete(tree, buf_slice(&key)));
        assert_false(document_is_sound(collection));
        (void)elements_put(tree, buf_slice(&key), buf_slice(&node));
        buf_done(&node);
        buf_done(&key);
    }
    expect_model(arrays);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(name) cmocka_unit_test_setup_teardown(name, begin, end)
        CASE(random_changes_give_the_same_values_as_in_a_packed_array),
        CASE(writes_of_both_layouts_can_alternate),
        CASE(single_insertions_and_scattered_deletions_leave_chunks_half_full),
        CASE(an_emptied_array_leaves_no_elements_behind),
        CASE(any_change_to_a_branch_or_a_missing_node_is_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
