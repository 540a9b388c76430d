/*
 * The first byte chooses a path of etcd's gateway. The other bytes are taken for chunks of a body,
 * for the JSON of a request, and for a response in Protocol Buffers. A request that is accepted
 * must be a message, and whatever is written must be JSON that the gateway reads.
 */
#include "base/protobuf.h"
#include "etcd/gateway/json.h"
#include "wire/http/http_request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Writes the message in two pieces. */
static void check_writing(struct slice message, const struct schema_field *fields)
{
    struct json_object object;
    struct buf text = {0};
    struct buf again = {0};
    char error[JSON_ERROR_SIZE];
    json_object_begin(&object, fields, &text);
    const size_t used = json_object_put(&object, slice_of(message.data, message.size / 2), &text);
    (void)json_object_put(&object, slice_of(message.data + used, message.size - used), &text);
    json_object_end(&object, &text);
    CHECK(json_to_message(buf_slice(&text), fields, &again, error) ||
          strstr(error, "nested") != NULL);
    buf_done(&text);
    buf_done(&again);
}

static void check_reading(struct slice text, const struct schema_field *fields)
{
    struct buf message = {0};
    struct json_scan scan = {0};
    char error[JSON_ERROR_SIZE] = "";
    const bool has_end = json_scan_object(&scan, slice_of(text.data, text.size / 2)) ||
                         json_scan_object(&scan, text);
    CHECK(scan.at <= text.size);
    if (json_to_message(text, fields, &message, error)) {
        CHECK(has_end && protobuf_is_message(buf_slice(&message)));
        CHECK(memchr(text.data + scan.at, '}', text.size - scan.at) == NULL);
        if (message.size > 0) {
            check_writing(buf_slice(&message), fields);
        }
    } else {
        CHECK(error[0] != '\0');
    }
    buf_done(&message);
}

static void check_chunks(struct slice bytes)
{
    struct http_body body =
        http_body_of(&(struct http_request){.body_size = UINT64_MAX, .is_chunked = true});
    struct buf content = {0};
    const size_t used = http_body_take(&body, bytes, &content);
    CHECK(content.size <= used && used <= bytes.size);
    buf_done(&content);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    const struct schema_route *route = schema_routes;
    for (size_t i = 0; i < data[0]; i++) {
        route = route[1].path == NULL ? schema_routes : route + 1;
    }
    const struct slice bytes = slice_of(data + 1, size - 1);
    check_chunks(bytes);
    check_reading(bytes, route->request);
    check_writing(bytes, route->response);
    return 0;
}
