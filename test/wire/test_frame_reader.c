/* The frame reader: frames out of a byte stream, with pauses and errors. */
#include "base/prng.h"
#include "wire/native_frames/frame_reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { FRAMES = 50, PAYLOAD_SIZE_MAX = 60 };

/* What the handler has seen, and what it returns. */
struct handled {
    size_t count;
    struct buf payloads;
    int result;
};

static int handle(void *context, const struct frame *frame)
{
    struct handled *handled = context;
    if (handled->result == FRAME_READER_RETRY) {
        return FRAME_READER_RETRY;
    }
    handled->count++;
    buf_put_sized(&handled->payloads, frame->payload);
    return handled->result;
}

static void put_frames(struct prng *prng, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        size_t position = frame_begin(out, FRAME_CLIENT_REQUEST);
        size_t size = prng_between(prng, 0, PAYLOAD_SIZE_MAX);
        memset(buf_extend(out, size), (int)i, size);
        frame_end(out, position);
    }
}

static void frames_do_not_depend_on_how_the_bytes_are_split(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 7);
    struct buf bytes = {0};
    put_frames(&prng, FRAMES, &bytes);
    struct frame_reader reader = {0};
    struct handled whole = {0};
    assert_int_equal(frame_reader_push(&reader, buf_slice(&bytes), handle, &whole), 0);
    assert_int_equal(whole.count, FRAMES);
    for (int i = 0; i < 200; i++) {
        struct handled split = {0};
        for (size_t at = 0; at < bytes.size;) {
            size_t size = prng_between(&prng, 1, 2 * PAYLOAD_SIZE_MAX);
            size = size < bytes.size - at ? size : bytes.size - at;
            struct slice part = slice_of(bytes.data + at, size);
            assert_int_equal(frame_reader_push(&reader, part, handle, &split), 0);
            at += size;
        }
        assert_int_equal(split.count, FRAMES);
        assert_true(slice_equal(buf_slice(&split.payloads), buf_slice(&whole.payloads)));
        buf_done(&split.payloads);
    }
    buf_done(&whole.payloads);
    frame_reader_done(&reader);
    buf_done(&bytes);
}

static void frames_after_a_pause_wait_for_the_next_push(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 7);
    struct buf bytes = {0};
    put_frames(&prng, 3, &bytes);
    struct frame_reader reader = {0};
    struct handled handled = {.result = FRAME_READER_PAUSE};
    assert_int_equal(frame_reader_push(&reader, buf_slice(&bytes), handle, &handled),
                     FRAME_READER_PAUSE);
    assert_int_equal(handled.count, 1);
    handled.result = 0;
    assert_int_equal(frame_reader_push(&reader, slice_of(NULL, 0), handle, &handled), 0);
    assert_int_equal(handled.count, 3);
    buf_done(&handled.payloads);
    frame_reader_done(&reader);
    buf_done(&bytes);
}

static void a_frame_that_the_handler_puts_off_is_passed_again(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 7);
    struct buf bytes = {0};
    put_frames(&prng, 1, &bytes);
    struct frame_reader reader = {0};
    struct handled handled = {.result = FRAME_READER_RETRY};
    assert_int_equal(frame_reader_push(&reader, buf_slice(&bytes), handle, &handled),
                     FRAME_READER_PAUSE);
    assert_int_equal(frame_reader_push(&reader, slice_of(NULL, 0), handle, &handled),
                     FRAME_READER_PAUSE);
    handled.result = 0;
    assert_int_equal(frame_reader_push(&reader, slice_of(NULL, 0), handle, &handled), 0);
    assert_int_equal(handled.count, 1);
    buf_done(&handled.payloads);
    frame_reader_done(&reader);
    buf_done(&bytes);
}

struct taker {
    struct frame_reader reader;
    struct handled handled;
    size_t taken_count;
};

static int take(void *context, const struct frame *frame)
{
    struct taker *taker = context;
    struct buf bytes = {0};
    taker->taken_count += frame_reader_take(&taker->reader, frame, &bytes);
    const int result = handle(&taker->handled, frame);
    buf_done(&bytes);
    return result;
}

static void large_frames_can_be_taken_from_the_reader(void **state)
{
    (void)state;
    enum { LARGE_FRAMES = 5, LARGE_SIZE = 50000, PART_MAX = 20000 };
    struct prng prng;
    prng_init(&prng, 7);
    struct buf bytes = {0};
    for (int i = 0; i < LARGE_FRAMES; i++) {
        put_frames(&prng, 2, &bytes);
        const size_t position = frame_begin(&bytes, FRAME_CLIENT_REQUEST);
        memset(buf_extend(&bytes, LARGE_SIZE), i, LARGE_SIZE);
        frame_end(&bytes, position);
    }
    struct taker whole = {0};
    assert_int_equal(frame_reader_push(&whole.reader, buf_slice(&bytes), take, &whole), 0);
    assert_int_equal(whole.taken_count, 0); /* These bytes are the caller's. */
    for (int round = 0; round < 20; round++) {
        struct taker split = {.reader.is_trusted = round % 2 == 0};
        for (size_t at = 0; at < bytes.size;) {
            size_t size = prng_between(&prng, 1, PART_MAX);
            size = size < bytes.size - at ? size : bytes.size - at;
            const struct slice part = slice_of(bytes.data + at, size);
            assert_int_equal(frame_reader_push(&split.reader, part, take, &split), 0);
            at += size;
        }
        assert_int_equal(split.taken_count, LARGE_FRAMES);
        assert_true(
            slice_equal(buf_slice(&split.handled.payloads), buf_slice(&whole.handled.payloads)));
        buf_done(&split.handled.payloads);
        frame_reader_done(&split.reader);
    }
    buf_done(&whole.handled.payloads);
    buf_done(&bytes);
}

static void a_header_alone_allocates_little_memory(void **state)
{
    (void)state;
    struct buf bytes = {0};
    const size_t position = frame_begin(&bytes, FRAME_CLIENT_REQUEST);
    memset(buf_extend(&bytes, 100000), 0, 100000);
    frame_end(&bytes, position);
    struct taker taker = {0};
    const struct slice header = slice_of(bytes.data, FRAME_HEADER_SIZE);
    assert_int_equal(frame_reader_push(&taker.reader, header, take, &taker), 0);
    assert_true(taker.reader.unread.capacity < 1000);
    frame_reader_done(&taker.reader);
    buf_done(&bytes);
}

static void another_protocol_is_an_error(void **state)
{
    (void)state;
    struct frame_reader reader = {0};
    struct handled handled = {0};
    assert_int_equal(frame_reader_push(&reader, slice_of_string("GET k"), handle, &handled),
                     KV_ERR_MALFORMED);
    assert_int_equal(handled.count, 0);
    frame_reader_done(&reader);
}

static void a_frame_is_the_same_if_its_payload_is_sent_in_parts(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    uint8_t payload[6000];
    for (size_t i = 0; i < sizeof payload; i++) {
        payload[i] = (uint8_t)prng_next(&prng);
    }
    for (int round = 0; round < 1000; round++) {
        const size_t part_max = round % 2 == 0 ? 70 : sizeof payload / (FRAME_PARTS_MAX + 1);
        const size_t count = prng_between(&prng, 0, FRAME_PARTS_MAX);
        struct buf head = {0};
        struct buf whole = {0};
        struct slice rest[FRAME_PARTS_MAX];
        size_t size = prng_between(&prng, 0, part_max);
        (void)frame_begin(&head, FRAME_CLIENT_REQUEST);
        buf_append(&head, payload, size);
        for (size_t i = 0; i < count; size += rest[i++].size) {
            rest[i] = slice_of(payload + size, prng_between(&prng, 0, part_max));
        }
        frame_end_before(&head, 0, rest, count);
        (void)frame_begin(&whole, FRAME_CLIENT_REQUEST);
        buf_append(&whole, payload, size);
        frame_end(&whole, 0);
        assert_memory_equal(head.data, whole.data, head.size);
        buf_done(&head);
        buf_done(&whole);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_do_not_depend_on_how_the_bytes_are_split),
        cmocka_unit_test(frames_after_a_pause_wait_for_the_next_push),
        cmocka_unit_test(a_frame_that_the_handler_puts_off_is_passed_again),
        cmocka_unit_test(large_frames_can_be_taken_from_the_reader),
        cmocka_unit_test(a_header_alone_allocates_little_memory),
        cmocka_unit_test(another_protocol_is_an_error),
        cmocka_unit_test(a_frame_is_the_same_if_its_payload_is_sent_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
