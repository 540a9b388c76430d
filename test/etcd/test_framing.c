/* Where messages end in gRPC (etcd/grpc/grpc.h) and in HTTP/1.1 (http/http_server.h). */
#include "etcd/grpc/grpc.h"
#include "wire/http/http_server.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_message_is_found_once_its_last_byte_is_there(void **state)
{
    (void)state;
    struct buf body = {0};
    struct slice message;
    grpc_write_prefix(buf_extend(&body, GRPC_PREFIX_SIZE), false, 258);
    assert_memory_equal(body.data, "\0\0\0\1\2", GRPC_PREFIX_SIZE);
    while (body.size < GRPC_PREFIX_SIZE + 258) {
        assert_int_equal(grpc_find_message(buf_slice(&body), 258, &message), GRPC_FOUND_PART);
        buf_put_u8(&body, 7);
    }
    assert_int_equal(grpc_find_message(buf_slice(&body), 258, &message), GRPC_FOUND_MESSAGE);
    assert_ptr_equal(message.data, body.data + GRPC_PREFIX_SIZE);
    assert_int_equal(message.size, 258);
    buf_done(&body);
}

static void the_prefix_alone_shows_a_large_or_malformed_message(void **state)
{
    (void)state;
    struct slice message;
    assert_int_equal(grpc_find_message(slice_of("\0\xff\xff\xff\xff", 5), 9, &message),
                     GRPC_FOUND_TOO_LARGE);
    assert_int_equal(message.size, UINT32_MAX);
    assert_int_equal(grpc_find_message(slice_of("\2\0\0\0\1", 5), 9, &message),
                     GRPC_FOUND_MALFORMED);
}

static void a_timeout_has_up_to_eight_digits_and_a_unit(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t us; /* 0: malformed */
    } cases[] = {
        {"2500n", 2},
        {"0n", 1},
        {"7u", 7},
        {"250m", 250000},
        {"5S", 5000000},
        {"1M", 60000000},
        {"99999999H", 359999996400000000},
        {"100000000u", 0},
        {"5s", 0},
        {"-1S", 0},
        {"S", 0},
        {"", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t us = 0;
        assert_int_equal(grpc_parse_timeout(slice_of_string(cases[i].text), &us), cases[i].us != 0);
        assert_int_equal(us, cases[i].us);
    }
}

static void the_text_of_a_status_cannot_leave_its_header(void **state)
{
    (void)state;
    struct buf text = {0};
    grpc_put_status_text(&text, " 5% of\r\n\xc3\xa9 ");
    buf_put_u8(&text, '\0');
    assert_string_equal((const char *)text.data, "%205%25 of%0D%0A%C3%A9%20");
    buf_done(&text);
}

/* Gives the bytes one by one. Returns how many belong to the body. */
static size_t take_chunks(const char *text, struct http_body *ret_body, struct buf *out)
{
    size_t used = 0;
    *ret_body = http_body_of(&(struct http_request){.body_size = UINT64_MAX, .is_chunked = true});
    for (size_t end = 1; end <= strlen(text); end++) {
        used += http_body_take(ret_body, slice_of(text + used, end - used), out);
    }
    return used;
}

static void chunks_end_behind_their_trailers(void **state)
{
    (void)state;
    static const char text[] = "2;x=y\r\nab\r\nA\r\n0123456789\r\n0\r\nName: value\r\n\r\nPOST";
    struct http_body body;
    struct buf content = {0};
    assert_int_equal(take_chunks(text, &body, &content), strlen(text) - strlen("POST"));
    assert_int_equal(body.state, HTTP_BODY_ENDED);
    assert_true(slice_equal(buf_slice(&content), slice_of_string("ab0123456789")));
    buf_done(&content);
}

static void a_chunk_needs_its_size_and_its_end(void **state)
{
    (void)state;
    static const char *const texts[] = {"\r\n", "x\r\n", "-1\r\n", "1\r\nab\r\n",
                                        "10000000000000001\r\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct http_body body;
        struct buf content = {0};
        (void)take_chunks(texts[i], &body, &content);
        assert_int_equal(body.state, HTTP_BODY_MALFORMED);
        buf_done(&content);
    }
}

/* Answers each request with its path, and gives the server the bytes one by one. */
static void assert_responses(const char *requests, const char *expected)
{
    struct http_server server = {0};
    struct buf out = {0};
    for (const char *at = requests; *at != '\0'; at++) {
        struct http_request request;
        struct http_refusal refusal;
        buf_append(&server.unread, at, 1);
        http_server_read_body(&server, NULL);
        if (http_server_peek(&server, &request, &refusal) == 0) {
            http_put_body(&server, "t", request.path, &out);
            http_server_accept(&server, &request);
        }
    }
    assert_true(slice_equal(buf_slice(&out), slice_of_string(expected)));
    assert_true(http_server_is_closing(&server));
    buf_done(&server.unread);
    buf_done(&out);
}

#define RESPONSE(connection)                                                                       \
    "Content-Type: t\r\nContent-Length: 2\r\nConnection: " connection "\r\n\r\n"

static void requests_are_served_in_order_up_to_the_last_one(void **state)
{
    (void)state;
    assert_responses("POST /a HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nGET"
                     "HEAD /b HTTP/1.1\r\nHost: h\r\n\r\n"
                     "GET /c HTTP/1.0\r\n\r\n"
                     "GET /d HTTP/1.0\r\n\r\n",
                     RESPONSE("keep-alive") "/a" RESPONSE("keep-alive") RESPONSE("close") "/c");
}

static void no_request_is_served_after_a_malformed_one(void **state)
{
    (void)state;
    assert_responses("GET /a HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\nHost: h\r\n\r\n", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_message_is_found_once_its_last_byte_is_there),
        cmocka_unit_test(the_prefix_alone_shows_a_large_or_malformed_message),
        cmocka_unit_test(a_timeout_has_up_to_eight_digits_and_a_unit),
        cmocka_unit_test(the_text_of_a_status_cannot_leave_its_header),
        cmocka_unit_test(chunks_end_behind_their_trailers),
        cmocka_unit_test(a_chunk_needs_its_size_and_its_end),
        cmocka_unit_test(requests_are_served_in_order_up_to_the_last_one),
        cmocka_unit_test(no_request_is_served_after_a_malformed_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
