/*
 * Decodes any bytes as an HTTP request, once whole and once without their end. The result must not
 * depend on how much has arrived, unless the request is incomplete. Also decodes them as the body
 * of the write route.
 */
#include "base/assert.h"
#include "base/hash.h"
#include "console/command_route.h"
#include "kvapp/err.h"
#include "redis/state/resp/resp_client.h"
#include "wire/http/http_request.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Checks that a part of the request lies within it; "/" can stand for an empty path. */
static void check_inside(struct slice part, struct slice bytes)
{
    bool is_inside = part.data >= bytes.data && part.data + part.size <= bytes.data + bytes.size;
    CHECK(part.size == 0 || is_inside || slice_equal(part, slice_of_string("/")));
}

static void put_login(const struct http_request *request, struct buf *out)
{
    struct buf login = {0};
    struct slice user;
    struct slice password;
    if (http_request_login(request, &login, &user, &password)) {
        check_inside(user, buf_slice(&login));
        check_inside(password, buf_slice(&login));
        buf_put_sized(out, user);
        buf_put_sized(out, password);
    }
    buf_done(&login);
}

/* Writes down the result for a copy of exactly this size, so that the sanitizer notices reads
 * beyond the end. */
static int transcribe(struct slice bytes, struct buf *out)
{
    struct http_request request;
    struct http_refusal refusal;
    size_t size = 0;
    uint8_t *copy = malloc(bytes.size + 1);
    CHECK(copy != NULL);
    memcpy(copy + 1, bytes.data, bytes.size);
    struct slice head = slice_of(copy + 1, bytes.size);
    int err = http_request_decode(head, &request, &size, &refusal);
    if (err == 0) {
        const bool has_key = slice_has_prefix(bytes, slice_of_string("GET /browse/"));
        CHECK(size > 0 && size <= bytes.size);
        CHECK(size <= (size_t)HTTP_HEAD_SIZE_MAX + (has_key ? HTTP_KEY_SIZE_MAX : 0));
        check_inside(request.path, slice_of(head.data, size));
        check_inside(request.host, slice_of(head.data, size));
        check_inside(request.authorization, slice_of(head.data, size));
        check_inside(request.browse_login, slice_of(head.data, size));
        buf_put_u64(out, size);
        buf_put_u64(out, request.body_size);
        buf_put_u8(out, (uint8_t)request.method);
        buf_put_u8(out, request.is_persistent);
        buf_put_u8(out, request.expects);
        buf_put_sized(out, request.path);
        buf_put_sized(out, request.host);
        put_login(&request, out);
        const size_t before = out->size;
        (void)http_query_find(request.query, "key", out);
        CHECK(out->size - before <= request.query.size);
    } else if (err == KV_ERR_MALFORMED) {
        CHECK(refusal.status >= 400 && refusal.status < 600);
        buf_put_sized(out, slice_of_string(refusal.sentence));
    } else {
        CHECK(err == KV_ERR_INCOMPLETE);
    }
    free(copy);
    return err;
}

/* Whatever the words contain, they become whole RESP requests. */
static void check_command_list(struct slice body)
{
    struct buf requests = {0};
    if (command_list_decode(body, &requests) == NULL) {
        CHECK(requests.size > 0 && requests.size <= COMMAND_LIST_GROWTH * body.size);
        for (struct slice rest = buf_slice(&requests); rest.size > 0;) {
            struct response request;
            CHECK(response_decode(&rest, &request) == 0 && request.type == '*');
            CHECK(request.number > 0 && !slice_is_word(response_next(&request).text, "auth"));
        }
    }
    buf_done(&requests);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    check_command_list(slice_of(data, size));
    struct buf whole = {0};
    struct buf part = {0};
    int expected = transcribe(slice_of(data, size), &whole);
    int err = transcribe(slice_of(data, hash_bytes(data, size) % size), &part);
    CHECK(err == KV_ERR_INCOMPLETE ||
          (err == expected && slice_equal(buf_slice(&part), buf_slice(&whole))));
    buf_done(&whole);
    buf_done(&part);
    return 0;
}
