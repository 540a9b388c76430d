/*
 * Decodes the requests of requests.txt, whole and cut after every byte. The fuzzer starts with
 * them, too.
 *
 * Usage: test_request DIRECTORY
 */
#include "../redis/state/notation.h"

#include "kvapp/err.h"
#include "wire/http/http_request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *directory;

/* A request is written with single blanks between its words. */
static void read_bytes(struct slice line, struct buf *out)
{
    struct slice words[NOTATION_WORDS_MAX];
    struct buf text = {0};
    size_t count = notation_read_words(line, &text, words);
    buf_clear(out);
    for (size_t i = 0; i < count; i++) {
        if (i > 0) {
            buf_put_u8(out, ' ');
        }
        buf_append_slice(out, words[i]);
    }
    buf_done(&text);
}

/* Decodes a copy of exactly this size, so that the sanitizer notices reads beyond the end, and
 * writes the result as in requests.txt. Returns the result. */
static int decode(struct slice bytes, struct buf *out, size_t *ret_size, uint64_t *ret_body)
{
    static const char *const methods[] = {"GET", "HEAD", "OPTIONS", "OTHER"};
    struct http_request request;
    struct http_refusal refusal;
    struct buf login = {0};
    struct slice user;
    struct slice password;
    uint8_t *copy = malloc(bytes.size + 1);
    assert_non_null(copy);
    memcpy(copy + 1, bytes.data, bytes.size);
    int err = http_request_decode(slice_of(copy + 1, bytes.size), &request, ret_size, &refusal);
    if (err == KV_ERR_MALFORMED) {
        assert_true(strlen(refusal.sentence) > 0);
        buf_print(out, "! %d\n", refusal.status);
    } else if (err == 0) {
        *ret_body = request.body_size;
        buf_print(out, "> %s %.*s", methods[request.method], (int)request.path.size,
                  (const char *)request.path.data);
        if (request.host.size > 0) {
            buf_print(out, " host=%.*s", (int)request.host.size, (const char *)request.host.data);
        }
        if (http_request_login(&request, &login, &user, &password)) {
            buf_print(out, " user=%.*s password=%.*s", (int)user.size, (const char *)user.data,
                      (int)password.size, (const char *)password.data);
        }
        if (request.body_size == UINT64_MAX) {
            buf_print(out, " body=unknown");
        } else if (request.body_size > 0) {
            buf_print(out, " body=%d", (int)request.body_size);
        }
        buf_print(out, "%s%s\n", request.expects ? " expects" : "",
                  request.is_persistent ? "" : " close");
    }
    buf_done(&login);
    free(copy);
    return err;
}

/* Decodes all requests of a stream. */
static void transcribe(struct slice stream, struct buf *out)
{
    int err = 0;
    while (err == 0 && stream.size > 0) {
        size_t size = 0;
        uint64_t body = 0;
        err = decode(stream, out, &size, &body);
        if (err == KV_ERR_INCOMPLETE) {
            buf_print(out, "~\n");
        }
        size = body > stream.size - size ? stream.size : size + (size_t)body;
        stream = slice_of(stream.data + size, stream.size - size);
    }
}

/* The first result of a stream must not depend on how much of it has arrived. */
static void check_prefixes(struct slice stream)
{
    struct buf whole = {0};
    struct buf part = {0};
    size_t whole_size = 0;
    uint64_t body = 0;
    int expected = decode(stream, &whole, &whole_size, &body);
    for (size_t size = 0; size < stream.size; size++) {
        size_t part_size = 0;
        buf_clear(&part);
        int err = decode(slice_of(stream.data, size), &part, &part_size, &body);
        if (err != KV_ERR_INCOMPLETE) {
            assert_int_equal(err, expected);
            assert_int_equal(part_size, whole_size);
            assert_true(slice_equal(buf_slice(&part), buf_slice(&whole)));
        } else {
            assert_true(expected != 0 || size < whole_size);
        }
    }
    buf_done(&whole);
    buf_done(&part);
}

static void check_case(struct slice stream, const struct buf *expected)
{
    struct buf got = {0};
    transcribe(stream, &got);
    if (!slice_equal(buf_slice(&got), buf_slice(expected))) {
        fail_msg("%.*s\nbecomes\n%.*s\nand not\n%.*s", (int)stream.size, (const char *)stream.data,
                 (int)got.size, (const char *)got.data, (int)expected->size,
                 (const char *)expected->data);
    }
    check_prefixes(stream);
    buf_done(&got);
}

static void recorded_requests_are_decoded_however_they_are_cut(void **state)
{
    (void)state;
    char path[1024];
    snprintf(path, sizeof path, "%s/requests.txt", directory);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    char *line = NULL;
    size_t capacity = 0;
    struct buf stream = {0};
    struct buf expected = {0};
    int count = 0;
    bool is_open = true;
    while (is_open) {
        ssize_t length = getline(&line, &capacity, file);
        is_open = length > 0;
        if (is_open && line[0] == '<') {
            read_bytes(slice_of(line + 2, (size_t)length - 3), &stream);
        } else if (is_open && strchr(">!~", line[0]) != NULL) {
            buf_append(&expected, line, (size_t)length);
        } else if (expected.size > 0) {
            check_case(buf_slice(&stream), &expected);
            buf_clear(&expected);
            count++;
        }
    }
    assert_true(count > 40);
    free(line);
    (void)fclose(file);
    buf_done(&stream);
    buf_done(&expected);
}

static void a_request_may_have_sixteen_kib(void **state)
{
    (void)state;
    static const char start[] = "GET / HTTP/1.0\r\nX: ";
    for (int more = 0; more < 2; more++) {
        struct buf bytes = {0};
        struct buf out = {0};
        size_t size = 0;
        uint64_t body = 0;
        buf_print(&bytes, "%s", start);
        while (bytes.size + 4 < HTTP_HEAD_SIZE_MAX + (size_t)more) {
            buf_put_u8(&bytes, 'x');
        }
        buf_print(&bytes, "\r\n\r\n");
        int err = decode(buf_slice(&bytes), &out, &size, &body);
        assert_int_equal(err, more == 0 ? 0 : KV_ERR_MALFORMED);
        buf_put_u8(&out, 0);
        assert_string_equal((const char *)out.data, more == 0 ? "> GET / close\n" : "! 431\n");
        buf_done(&bytes);
        buf_done(&out);
    }
}

int main(int argc, char **argv)
{
    assert_int_equal(argc, 2);
    directory = argv[1];
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(recorded_requests_are_decoded_however_they_are_cut),
        cmocka_unit_test(a_request_may_have_sixteen_kib),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
