#include "redis/pubsub/message_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static uint8_t bytes[MESSAGE_COPIED_MAX + 100];

static struct pubsub_message message_of(size_t channel_size, size_t text_size)
{
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)(i % 251);
    }
    return (struct pubsub_message){.publication = {.channel = slice_of(bytes + 7, channel_size),
                                                   .message = slice_of(bytes, text_size)}};
}

static void assert_same(const struct pubsub_message *one, const struct pubsub_message *other)
{
    assert_true(slice_equal(one->publication.channel, other->publication.channel));
    assert_true(slice_equal(one->publication.message, other->publication.message));
}

static void small_and_large_messages_keep_their_order(void **state)
{
    (void)state;
    const struct pubsub_message sent[] = {message_of(3, 10), message_of(4, sizeof bytes),
                                          message_of(0, 0), message_of(5, 2000)};
    struct message_queue queue = {0};
    struct pubsub_message oldest;
    for (size_t i = 0; i < 4; i++) {
        message_queue_push(&queue, sent[i]);
    }
    for (size_t i = 0; i < 4; i++) {
        assert_true(message_queue_peek(&queue, &oldest));
        assert_same(&oldest, &sent[i]);
        message_queue_pop(&queue);
    }
    assert_false(message_queue_peek(&queue, &oldest));
    message_queue_done(&queue);
}

static void queues_share_a_large_message(void **state)
{
    (void)state;
    const struct pubsub_message sent = message_of(4, sizeof bytes);
    struct message_queue first = {0};
    struct message_queue second = {0};
    struct pubsub_message one;
    struct pubsub_message other;
    message_queue_push(&first, sent);
    assert_true(message_queue_peek(&first, &one));
    message_queue_push(&second, one);
    message_queue_done(&first);
    assert_true(message_queue_peek(&second, &other));
    assert_ptr_equal(one.publication.message.data, other.publication.message.data);
    assert_same(&other, &sent);
    message_queue_done(&second);
}

static void parts_of_any_size_join_to_the_message(void **state)
{
    (void)state;
    const struct pubsub_message sent = message_of(10, 30);
    for (size_t size = 1; size <= 41; size++) {
        struct publication rest = sent.publication;
        struct publication part;
        struct message_parts parts = {0};
        struct pubsub_message joined = {0};
        do {
            part = publication_split(&rest, size);
            assert_true(message_parts_add(&parts, &part, 40));
        } while (part.is_continued);
        message_parts_finish(&parts, &joined);
        assert_same(&joined, &sent);
        pubsub_message_unref(&joined);
    }
}

static void malformed_parts_are_refused(void **state)
{
    (void)state;
    const struct publication both = message_of(10, 30).publication;
    const struct publication text = message_of(0, 30).publication;
    struct message_parts parts = {0};
    assert_true(message_parts_add(&parts, &both, 100));
    assert_false(message_parts_add(&parts, &both, 100));
    assert_false(message_parts_add(&parts, &text, 69));
    message_parts_done(&parts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_and_large_messages_keep_their_order),
        cmocka_unit_test(queues_share_a_large_message),
        cmocka_unit_test(parts_of_any_size_join_to_the_message),
        cmocka_unit_test(malformed_parts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
