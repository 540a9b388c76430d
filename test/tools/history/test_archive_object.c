/* The objects of a log archive: what a reader gets from them, and what it refuses. */
#include "tools/history/archive_object.h"

#include "kvapp/err.h"
#include "wire/peer_frames/quarantine.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { AFTER = 100, DIGEST = 77 };

struct object {
    struct archive_writer writer;
    struct buf entries;
    uint64_t index;
    struct buf bytes;

    struct archive_reader reader;
    struct history_visitor visitor;
    struct buf seen; /* "101 (102) mark": void entries are in parentheses */
};

static bool read_bytes(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at)
{
    const struct buf *bytes = &CONTAINER_OF(reader, struct object, reader)->bytes;
    if (offset + size <= bytes->size) {
        memcpy(at, bytes->data + offset, size);
    }
    return offset + size <= bytes->size;
}

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct object *object = CONTAINER_OF(visitor, struct object, visitor);
    buf_print(&object->seen, is_void ? "(%d) " : "%d ", (int)entry->index);
    return true;
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct object *object = CONTAINER_OF(visitor, struct object, visitor);
    assert_int_equal(index, object->index);
    assert_int_equal(digest, DIGEST);
    buf_print(&object->seen, "mark");
    return true;
}

static int set_up(void **state)
{
    static struct object object;
    object =
        (struct object){.index = AFTER, .reader.read = read_bytes, .visitor = {on_entry, on_mark}};
    archive_writer_init(&object.writer, &(struct archive_header){.chain = 5, .last.index = AFTER});
    *state = &object;
    return 0;
}

static int tear_down(void **state)
{
    struct object *object = *state;
    archive_writer_done(&object->writer);
    buf_done(&object->entries);
    buf_done(&object->bytes);
    buf_done(&object->seen);
    return 0;
}

static void add(struct object *object, enum entry_kind kind, struct slice payload)
{
    const struct entry entry = {
        .index = ++object->index, .term = 1, .kind = kind, .payload = payload};
    entry_encode(&entry, buf_extend(&object->entries, entry_encoded_size(payload.size)));
}

static void add_command(struct object *object, size_t size)
{
    uint8_t *payload = calloc(1, size);
    assert_non_null(payload);
    add(object, ENTRY_COMMAND, slice_of(payload, size));
    free(payload);
}

static void add_decision(struct object *object, enum decision_kind kind, struct index_range range)
{
    struct buf payload = {0};
    decision_encode(&(struct decision){.kind = kind, .range_count = 1, .ranges = {range}},
                    &payload);
    add(object, ENTRY_DECISION, buf_slice(&payload));
    buf_done(&payload);
}

static void finish(struct object *object)
{
    archive_writer_add(&object->writer, buf_slice(&object->entries));
    object->writer.header.digest = DIGEST;
    archive_header_encode(&object->writer.header, &object->bytes);
    buf_append_slice(&object->bytes, buf_slice(&object->writer.out));
}

static int visit(struct object *object, uint64_t from)
{
    buf_clear(&object->seen);
    int err = archive_header_decode(buf_slice(&object->bytes), &object->reader.header);
    err = err != 0 ? err : archive_reader_visit(&object->reader, from, &object->visitor);
    buf_put_u8(&object->seen, 0);
    return err;
}

static void entries_of_any_size_are_read_from_any_index(void **state)
{
    struct object *object = *state;
    add_command(object, 1);
    add_command(object, ENTRY_PAYLOAD_MAX);
    add_command(object, ENTRY_PAYLOAD_MAX);
    add_command(object, 1);
    finish(object);
    assert_int_equal(visit(object, AFTER + 1), 0);
    assert_string_equal((char *)object->seen.data, "101 102 103 104 mark");
    assert_int_equal(visit(object, AFTER + 4), 0);
    assert_string_equal((char *)object->seen.data, "104 mark");
}

static void a_void_in_a_later_chunk_cancels_its_entries(void **state)
{
    struct object *object = *state;
    add_command(object, 1);
    add_command(object, 1);
    add_command(object, COMMAND_SIZE_MAX);
    add_decision(object, DECISION_HOLD, (struct index_range){101, 101});
    add_decision(object, DECISION_VOID, (struct index_range){102, 103});
    finish(object);
    assert_int_equal(visit(object, AFTER + 1), 0);
    assert_string_equal((char *)object->seen.data, "101 (102) (103) 104 105 mark");
}

static void the_writer_reports_a_void_of_entries_before_the_object(void **state)
{
    struct object *object = *state;
    add_decision(object, DECISION_VOID, (struct index_range){AFTER - 1, AFTER});
    finish(object);
    assert_int_equal(object->writer.header.voided_index, AFTER - 1);
}

static void every_changed_byte_and_every_truncation_is_detected(void **state)
{
    struct object *object = *state;
    add_command(object, 50);
    add_command(object, COMMAND_SIZE_MAX / 4);
    finish(object);
    for (size_t at = object->bytes.size; at-- > 0;) {
        object->bytes.data[at] ^= 1;
        assert_int_equal(visit(object, AFTER + 1), KV_ERR_DAMAGED);
        object->bytes.data[at] ^= 1;
    }
    while (object->bytes.size > 0) {
        object->bytes.size--;
        assert_int_equal(visit(object, AFTER + 1), KV_ERR_DAMAGED);
    }
}

#define WITH_OBJECT(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_OBJECT(entries_of_any_size_are_read_from_any_index),
        WITH_OBJECT(a_void_in_a_later_chunk_cancels_its_entries),
        WITH_OBJECT(the_writer_reports_a_void_of_entries_before_the_object),
        WITH_OBJECT(every_changed_byte_and_every_truncation_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
