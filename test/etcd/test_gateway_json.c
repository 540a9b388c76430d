/* JSON to Protocol Buffers and back, for etcd's gateway: etcd/gateway/json.h. */
#include "etcd/gateway/json.h"
#include "etcd/services.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

static const struct schema_route *route(const char *path)
{
    const struct schema_route *found = schema_route_at(slice_of_string(path));
    assert_non_null(found);
    return found;
}

static void expect_message(const char *path, const char *text, struct slice wanted)
{
    struct buf message = {0};
    char error[JSON_ERROR_SIZE] = "";
    (void)json_to_message(slice_of_string(text), route(path)->request, &message, error);
    assert_string_equal(error, "");
    assert_true(slice_equal(buf_slice(&message), wanted));
    buf_done(&message);
}

static void expect_refusal(const char *path, const char *text, const char *cause)
{
    struct buf message = {0};
    char error[JSON_ERROR_SIZE] = "";
    assert_false(json_to_message(slice_of_string(text), route(path)->request, &message, error));
    if (strstr(error, cause) == NULL) {
        fail_msg("%s: %s", text, error);
    }
    buf_done(&message);
}

/* Gives the message in pieces of every size. */
static void expect_json(const char *path, struct slice message, const char *wanted)
{
    for (size_t step = 1; step <= message.size; step++) {
        struct json_object object;
        struct buf text = {0};
        size_t used = 0;
        json_object_begin(&object, route(path)->response, &text);
        for (size_t end = step; end < message.size + step; end += step) {
            const size_t there = end < message.size ? end : message.size;
            used += json_object_put(&object, slice_of(message.data + used, there - used), &text);
        }
        json_object_end(&object, &text);
        buf_put_u8(&text, '\0');
        assert_string_equal((const char *)text.data, wanted);
        buf_done(&text);
    }
}

static void every_path_but_those_of_auth_leads_to_a_method(void **state)
{
    (void)state;
    for (const struct schema_route *at = schema_routes; at->path != NULL; at++) {
        if (strncmp(at->path, "auth/", 5) != 0 &&
            etcd_method_named(slice_of_string(at->method)) == NULL) {
            fail_msg("there is no method %s", at->method);
        }
    }
    assert_ptr_equal(route("/v3beta/kv/put"), route("/v3/kv/put"));
}

static void fields_have_two_names_and_unknown_ones_are_ignored(void **state)
{
    (void)state;
    expect_message("/v3/kv/range", " {\"range_end\" : \"YQ==\"}\n", BYTES("\x12\1a"));
    expect_message("/v3/kv/range", "{\"rangeEnd\":\"YQ==\"}", BYTES("\x12\1a"));
    expect_message("/v3/kv/range", "{\"x\":[1,{\"key\":\"!\"},[]],\"key\":null,\"limit\":1}",
                   BYTES("\x18\1"));
}

static void bytes_may_have_either_alphabet_and_lack_their_padding(void **state)
{
    (void)state;
    expect_message("/v3/kv/put", "{\"key\":\"+\\/8=\",\"value\":\"-_8\"}",
                   BYTES("\x0a\2\xfb\xff\x12\2\xfb\xff"));
    expect_refusal("/v3/kv/put", "{\"key\":\"a=bc\"}", "\"key\" must be a base64 string");
    expect_refusal("/v3/kv/put", "{\"key\":\"hello\"}", "base64");
    expect_refusal("/v3/kv/put", "{\"key\":1234}", "base64");
}

static void numbers_keep_all_their_bits(void **state)
{
    (void)state;
    expect_message("/v3/lease/revoke", "{\"ID\":9223372036854775807}",
                   BYTES("\x08\xff\xff\xff\xff\xff\xff\xff\xff\x7f"));
    expect_message("/v3/lease/revoke", "{\"ID\":\"-1\"}",
                   BYTES("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"));
    expect_message("/v3/cluster/member/remove", "{\"ID\":\"18446744073709551615\"}",
                   BYTES("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"));
    expect_message("/v3/lease/grant", "{\"TTL\":1.0e+1}", BYTES("\x08\x0a"));
    expect_refusal("/v3/lease/revoke", "{\"ID\":9223372036854775808}", "an integer");
    expect_refusal("/v3/lease/revoke", "{\"ID\":7.5876e+18}", "an integer");
    expect_refusal("/v3/lease/grant", "{\"TTL\":1.5}", "an integer");
    expect_refusal("/v3/cluster/member/remove", "{\"ID\":-1}", "non-negative");
}

static void enums_are_names_or_numbers_and_empty_messages_are_kept(void **state)
{
    (void)state;
    expect_message("/v3/watch", "{\"create_request\":{\"filters\":[\"NOPUT\",1]}}",
                   BYTES("\x0a\4\x2a\2\0\1"));
    expect_message("/v3/watch", "{\"progress_request\":{}}", BYTES("\x1a\0"));
    expect_refusal("/v3/kv/range", "{\"sort_order\":\"UP\"}", "such as ASCEND");
    expect_refusal("/v3/kv/txn", "{\"success\":{}}", "an array");
}

static void strings_have_escapes(void **state)
{
    (void)state;
    expect_message("/v3/auth/user/get", "{\"name\":\"\\\"\\n\\u00e9\\ud83d\\uDE00\"}",
                   BYTES("\x0a\x08\"\n\xc3\xa9\xf0\x9f\x98\x80"));
    expect_refusal("/v3/auth/user/get", "{\"name\":\"\\ud83d\"}", "surrogate");
    expect_refusal("/v3/auth/user/get", "{\"name\":\"\xff\"}", "UTF-8");
}

static void what_is_not_json_is_refused_with_its_place(void **state)
{
    (void)state;
    expect_refusal("/v3/kv/put", "{key:1}", "a name in double quotes at byte 2");
    expect_refusal("/v3/kv/put", "{\"lease\":1,}", "at byte 12");
    expect_refusal("/v3/kv/put", "{\"lease\" 1}", "a colon");
    expect_refusal("/v3/kv/put", "{\"x\":nul}", "a value");
    expect_refusal("/v3/kv/put", "{\"x\":\"", "the end of the string");
    expect_refusal("/v3/kv/put", "[]", "expected {");
    expect_refusal("/v3/kv/put", "{}}", "the end");
}

static void transactions_nest_as_deep_as_in_etcd_but_not_without_end(void **state)
{
    (void)state;
    for (size_t depth = 128; depth <= 12800; depth *= 100) {
        struct buf text = {0};
        struct buf message = {0};
        char error[JSON_ERROR_SIZE];
        for (size_t i = 0; i <= 2 * depth; i++) {
            buf_print(&text, "%s",
                      i < depth    ? "{\"success\":[{\"request_txn\":"
                      : i == depth ? "{}"
                                   : "}]}");
        }
        assert_int_equal(
            json_to_message(buf_slice(&text), route("/v3/kv/txn")->request, &message, error),
            depth == 128);
        buf_done(&text);
        buf_done(&message);
    }
}

static void the_end_of_an_object_is_found_however_its_text_arrives(void **state)
{
    (void)state;
    static const char object[] = "\n{\"a\":{\"b\":\"}\\\"}\\\\\"}}";
    struct json_scan scan = {0};
    for (size_t size = 0; size < strlen(object); size++) {
        assert_false(json_scan_object(&scan, slice_of(object, size)));
    }
    assert_true(json_scan_object(&scan, slice_of(object, sizeof object)));
    assert_int_equal(scan.at, strlen(object));
}

static void a_response_is_the_same_in_pieces_of_any_size(void **state)
{
    (void)state;
    expect_json("/v3/kv/range", BYTES("\x0a\2\x18\7\x12\3\x0a\1a\x12\0\x18\1\x20\2\x78\1"),
                "{\"header\":{\"revision\":\"7\"},\"kvs\":[{\"key\":\"YQ==\"},{}],\"more\":true,"
                "\"count\":\"2\"}");
    expect_json(
        "/v3/watch", BYTES("\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\x32\1\"\x5a\2\x08\1"),
        "{\"watch_id\":\"-1\",\"cancel_reason\":\"\\u0022\",\"events\":[{\"type\":\"DELETE\"}]}");
    expect_json("/v3/maintenance/hash", BYTES("\x10\5"), "{\"hash\":5}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_path_but_those_of_auth_leads_to_a_method),
        cmocka_unit_test(fields_have_two_names_and_unknown_ones_are_ignored),
        cmocka_unit_test(bytes_may_have_either_alphabet_and_lack_their_padding),
        cmocka_unit_test(numbers_keep_all_their_bits),
        cmocka_unit_test(enums_are_names_or_numbers_and_empty_messages_are_kept),
        cmocka_unit_test(strings_have_escapes),
        cmocka_unit_test(what_is_not_json_is_refused_with_its_place),
        cmocka_unit_test(transactions_nest_as_deep_as_in_etcd_but_not_without_end),
        cmocka_unit_test(the_end_of_an_object_is_found_however_its_text_arrives),
        cmocka_unit_test(a_response_is_the_same_in_pieces_of_any_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
