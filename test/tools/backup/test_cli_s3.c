/* The parts of the client for S3 that need no server: addresses, proxies and responses. */
#include "tools/backup/s3/settings.h"
#include "tools/backup/s3/xml.h"
#include "wire/http/http_response.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* Computes where requests would go. `endpoint` may be NULL. */
static bool locate(struct s3_settings *settings, const char *endpoint, const char *bucket,
                   const char *style)
{
    char error[512];
    assert_int_equal(setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1), 0);
    assert_int_equal(setenv("AWS_CONFIG_FILE", "/dev/null", 1), 0);
    assert_int_equal(unsetenv("AWS_PROFILE"), 0);
    assert_int_equal(unsetenv("AWS_ENDPOINT_URL_S3"), 0);
    assert_int_equal(setenv("AWS_ACCESS_KEY_ID", "id", 1), 0);
    assert_int_equal(setenv("AWS_SECRET_ACCESS_KEY", "secret", 1), 0);
    assert_int_equal(setenv("AWS_REGION", "eu-west-1", 1), 0);
    assert_int_equal(setenv("AWS_ENDPOINT_URL", endpoint == NULL ? "" : endpoint, 1), 0);
    assert_int_equal(unsetenv("HTTPS_PROXY"), 0);
    assert_int_equal(unsetenv("https_proxy"), 0);
    assert_int_equal(setenv("AWS_S3_ADDRESSING_STYLE", style, 1), 0);
    return s3_settings_init(settings, bucket, error, sizeof error);
}

static void buckets_are_where_their_servers_expect_them(void **state)
{
    (void)state;
    static const struct {
        const char *endpoint, *bucket, *style, *address, *authority, *root;
    } cases[] = {
        {NULL, "b", "", "b.s3.eu-west-1.amazonaws.com:443", "b.s3.eu-west-1.amazonaws.com", ""},
        {NULL, "b.c", "", "s3.eu-west-1.amazonaws.com:443", "s3.eu-west-1.amazonaws.com", "/b.c"},
        {NULL, "b", "path", "s3.eu-west-1.amazonaws.com:443", "s3.eu-west-1.amazonaws.com", "/b"},
        {"store.example", "b", "", "store.example:443", "store.example", "/b"},
        {" HTTPS://store.example:443/s3/\n", "b", "", "store.example:443", "store.example",
         "/s3/b"},
        {"http://[::1]:9000/", "b", "", "[::1]:9000", "[::1]:9000", "/b"},
        {"store.example:90/s3", "b", "Virtual", "b.store.example:90", "b.store.example:90", "/s3"},
        {"http://127.0.0.1:90", "b", "virtual", "127.0.0.1:90", "b.127.0.0.1:90", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct s3_settings settings;
        assert_true(locate(&settings, cases[i].endpoint, cases[i].bucket, cases[i].style));
        assert_string_equal(settings.address, cases[i].address);
        assert_string_equal(settings.authority, cases[i].authority);
        assert_string_equal(settings.root, cases[i].root);
        s3_settings_done(&settings);
    }
}

static void what_is_no_endpoint_is_refused(void **state)
{
    (void)state;
    static const char *const endpoints[] = {
        "ftp://a",     "http://a:0", "http://a:65536", "http://",
        "http://[::1", "http://a?b", "http://a/b c",   "/"};
    for (size_t i = 0; i < sizeof endpoints / sizeof endpoints[0]; i++) {
        struct s3_settings settings;
        assert_false(locate(&settings, endpoints[i], "b", ""));
    }
}

static void a_proxy_has_an_address_and_may_have_a_login(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"proxy", "proxy:80", ""},
        {"HTTP://[::1]/", "[::1]:80", ""},
        {"http://a:b%40@c@proxy:3128/", "proxy:3128", "YTpiQEBj"},
        {"a@[::1]:3128", "[::1]:3128", "YTo="},
    };
    static const char *const mistakes[] = {"https://proxy", "socks5://a:b@proxy:1", "http://",
                                           "proxy:x",       "proxy/path",           "a@"};
    struct proxy proxy;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(proxy_init(&proxy, cases[i][0], ""));
        assert_string_equal(proxy.address, cases[i][1]);
        assert_string_equal(proxy.login, cases[i][2]);
    }
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        assert_false(proxy_init(&proxy, mistakes[i], ""));
    }
}

static void no_proxy_has_domains_addresses_and_ranges(void **state)
{
    (void)state;
    static const struct {
        const char *exceptions, *address;
        bool is_exception;
    } cases[] = {
        {"", "a.test:443", false},
        {"*", "[::1]:443", true},
        {",b.test, A.TEST", "a.test:443", true},
        {"a.test", "b.a.test:443", true},
        {".a.test", "a.test:443", true},
        {"*.a.test", "b.a.test:443", true},
        {"a.test,.,,", "ba.test:443", false},
        {"a.test:443", "a.test:443", true},
        {"a.test:80", "a.test:443", false},
        {"0.0.1", "10.0.0.1:443", false},
        {"10.0.0.1", "10.0.0.1:443", true},
        {"172.16.0.0/12", "172.31.0.1:443", true},
        {"172.16.0.0/12", "172.32.0.1:443", false},
        {"::1", "[0::1]:443", true},
        {"[::1]:80", "[::1]:443", false},
        {"fd00::/8", "[fd12::1]:443", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(proxy_is_exception(cases[i].exceptions, cases[i].address),
                         cases[i].is_exception);
    }
}

static void retry_after_has_seconds_or_a_date(void **state)
{
    (void)state;
    struct http_response response = {.retry_after = "7"};
    assert_int_equal(http_response_retry_after_s(&response, 0), 7);
    response = (struct http_response){.retry_after = "Thu, 01 Jan 1970 00:01:00 GMT"};
    assert_int_equal(http_response_retry_after_s(&response, 10), 50);
    assert_int_equal(http_response_retry_after_s(&response, 70), 0);
    (void)snprintf(response.date, sizeof response.date, "Thu, 01 Jan 1970 00:00:55 GMT");
    assert_int_equal(http_response_retry_after_s(&response, 70), 5);
    assert_int_equal(http_response_retry_after_s(&(struct http_response){.retry_after = "-1"}, 9),
                     0);
}

static void an_element_counts_only_with_its_end(void **state)
{
    (void)state;
    assert_true(xml_has_whole(" <A x='/'><B>1</B></A>", "A"));
    assert_true(xml_has_whole("<A x='y'/>", "A"));
    assert_false(xml_has_whole("<A x='/'><B>1</B>", "A"));
    assert_false(xml_has_whole("<AB/>", "A"));
}

/* Gives the text to the reader in pieces of this size, and then closes the connection. */
static void assert_read(const char *text, size_t step, enum http_response_state state,
                        const char *body)
{
    struct http_response response = {0};
    struct buf found = {0};
    for (size_t at = 0; at < strlen(text); at += step) {
        struct reader bytes = reader_of(slice_of(text + at, strnlen(text + at, step)));
        while (bytes.left > 0 && response.state < RESPONSE_COMPLETE) {
            buf_append_slice(&found, http_response_next(&response, &bytes));
        }
    }
    http_response_close(&response);
    buf_put_u8(&found, 0);
    assert_int_equal(response.state, state);
    assert_string_equal(found.data, body);
    buf_done(&found);
    http_response_done(&response);
}

#define OK "HTTP/1.1 200 OK\r\n"
#define CHUNKED OK "Transfer-Encoding: Chunked\r\n\r\n"

static void a_response_is_the_same_in_any_pieces(void **state)
{
    (void)state;
    for (size_t step = 1; step < 100; step++) {
        assert_read(OK "content-length:  3 \r\n\r\nabcdef", step, RESPONSE_COMPLETE, "abc");
        assert_read("HTTP/1.1 100\r\n\r\n" OK "\r\nabc", step, RESPONSE_COMPLETE, "abc");
        assert_read(CHUNKED "2;x\r\nab\r\n1\r\nc\r\n0\r\n\r\n", step, RESPONSE_COMPLETE, "abc");
        assert_read("HTTP/1.1 204 No Content\r\n\r\n", step, RESPONSE_COMPLETE, "");
    }
}

static void a_response_that_is_cut_or_malformed_is_not_complete(void **state)
{
    (void)state;
    assert_read(OK "Content-Length: 4\r\n\r\nabc", 7, RESPONSE_BODY, "abc");
    assert_read(CHUNKED "3\r\nabc\r\n", 7, RESPONSE_CHUNK_SIZE, "abc");
    assert_read(CHUNKED "2\r\nabc\r\n", 7, RESPONSE_MALFORMED, "ab");
    assert_read(CHUNKED "-1\r\n", 7, RESPONSE_MALFORMED, "");
    assert_read(OK "Content-Length: -1\r\n\r\n", 7, RESPONSE_MALFORMED, "");
    assert_read("-ERR unknown command\r\n", 7, RESPONSE_MALFORMED, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(buckets_are_where_their_servers_expect_them),
        cmocka_unit_test(what_is_no_endpoint_is_refused),
        cmocka_unit_test(a_proxy_has_an_address_and_may_have_a_login),
        cmocka_unit_test(no_proxy_has_domains_addresses_and_ranges),
        cmocka_unit_test(retry_after_has_seconds_or_a_date),
        cmocka_unit_test(an_element_counts_only_with_its_end),
        cmocka_unit_test(a_response_is_the_same_in_any_pieces),
        cmocka_unit_test(a_response_that_is_cut_or_malformed_is_not_complete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
