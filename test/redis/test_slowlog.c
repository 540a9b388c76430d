/* What SLOWLOG shows of requests, given the bytes that a client sent. */
#include "redis/slowlog.h"

#include "base/bytes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* Returns the arguments of the newest entry, separated by "|". */
static void show(struct slice bytes, char ret_text[1024])
{
    struct slowlog slowlog = {0};
    struct resp_decoder decoder = {0};
    struct resp_request received;
    size_t size;
    assert_int_equal(resp_decode(&decoder, bytes, &received, &size), 0);
    const struct slow_request request = {
        .request = received,
        .secrets = request_secrets_of(NULL, &received, false),
        .time_s = 5,
        .duration_us = 7,
        .address = "127.0.0.1:1",
        .name = slice_of_string("me"),
    };
    slowlog_add(&slowlog, &request, 1);
    struct buf out = {0};
    const struct resp_writer writer = {.out = &out, .version = 2};
    slowlog_put(&slowlog, 1, false, &writer);
    buf_put_u8(&out, 0);
    /* One entry: its id, time and duration, and then the arguments. */
    const char *begin = "*1\r\n*6\r\n:0\r\n:5\r\n:7\r\n*";
    assert_memory_equal(out.data, begin, strlen(begin));
    size_t used = 0;
    ret_text[0] = '\0';
    const char *at = strchr((const char *)out.data + strlen(begin), '$');
    for (; at != NULL && strncmp(at, "$11\r\n127.0.0.1:1", 16) != 0; at = strchr(at + 1, '$')) {
        const char *text = strchr(at, '\n') + 1;
        const int length = (int)strcspn(text, "\r");
        used += (size_t)snprintf(ret_text + used, 1024 - used, "%s%.*s", used > 0 ? "|" : "",
                                 length, text);
    }
    assert_non_null(at);
    buf_done(&out);
    resp_decoder_done(&decoder);
    slowlog_clear(&slowlog);
}

static void requests_are_shown_as_they_were_sent(void **state)
{
    (void)state;
    static const struct {
        const char *bytes;
        const char *shown;
    } cases[] = {
        {"*2\r\n$3\r\nGet\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n", "Get|a"},
        {"GET  'a b'\r\nPING\r\n", "GET|a b"},
        {"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$0\r\n\r\n", "SET|a|"},
        {"*3\r\n$4\r\nauth\r\n$1\r\nu\r\n$1\r\np\r\n", "auth|(redacted)|(redacted)"},
        {"AUTH p\r\n", "AUTH|(redacted)"},
        {"HELLO 3 AUTH u p SETNAME n\r\n", "HELLO|3|AUTH|(redacted)|(redacted)|SETNAME|n"},
        {"CONFIG SET requirepass p\r\n", "CONFIG|SET|requirepass|(redacted)"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char shown[1024];
        show(slice_of_string(cases[i].bytes), shown);
        assert_string_equal(shown, cases[i].shown);
    }
}

static void of_large_requests_only_the_beginning_is_shown(void **state)
{
    (void)state;
    struct buf request = {0};
    char shown[1024];
    char expected[1024];
    int size = snprintf(expected, sizeof expected, "DEL|%0128d... (72 more bytes)", 0);
    buf_print(&request, "*40\r\n$3\r\nDEL\r\n$200\r\n%0200d\r\n", 0);
    for (int i = 0; i < 38; i++) {
        buf_print(&request, "$2\r\n%02d\r\n", i);
    }
    for (int i = 0; i < 29; i++) {
        size += snprintf(expected + size, sizeof expected - (size_t)size, "|%02d", i);
    }
    (void)snprintf(expected + size, sizeof expected - (size_t)size, "|... (9 more arguments)");
    show(buf_slice(&request), shown);
    assert_string_equal(shown, expected);
    buf_done(&request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_are_shown_as_they_were_sent),
        cmocka_unit_test(of_large_requests_only_the_beginning_is_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
