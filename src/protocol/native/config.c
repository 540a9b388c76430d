/*
 * Payloads, little-endian; "sized" is a u32 size and that many bytes:
 *
 *     ConfigRequest   request_id u64 │ verb u32 │ setting_count u32 │ settings
 *     ConfigResponse  request_id u64 │ id u64 │ status i32 │ text sized │ setting_count u32
 *                     │ settings
 *     each setting    flags u32 │ name sized │ value sized
 */
#include "protocol/native/config.h"

#include "base/assert.h"
#include "kvapp/err.h"

enum { FLAG_AT_RUN_TIME = 1 << 0 };

static void put_settings(const struct config_entry *settings, size_t count, struct buf *out)
{
    buf_put_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buf_put_u32(out, settings[i].at_run_time ? FLAG_AT_RUN_TIME : 0);
        buf_put_sized(out, settings[i].name);
        buf_put_sized(out, settings[i].value);
    }
}

/* Returns false if there are too many settings, or unknown flags. */
static bool read_settings(struct reader *reader, struct config_entry *settings, size_t count_max,
                          size_t *ret_count)
{
    const uint32_t count = reader_u32(reader);
    if (count > count_max) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const uint32_t flags = reader_u32(reader);
        settings[i].at_run_time = flags == FLAG_AT_RUN_TIME;
        settings[i].name = reader_sized(reader);
        settings[i].value = reader_sized(reader);
        if (flags > FLAG_AT_RUN_TIME) {
            return false;
        }
    }
    *ret_count = count;
    return true;
}

static bool request_is_valid(const struct config_request *request)
{
    for (size_t i = 0; i < request->setting_count; i++) {
        if (request->settings[i].at_run_time) {
            return false;
        }
    }
    return (request->setting_count > 0) == (request->verb == CONFIG_CHANGE);
}

void config_request_encode(const struct config_request *request, struct buf *out)
{
    CHECK(request_is_valid(request));
    const size_t mark = frame_begin(out, FRAME_CONFIG_REQUEST);
    buf_put_u64(out, request->request_id);
    buf_put_u32(out, (uint32_t)request->verb);
    put_settings(request->settings, request->setting_count, out);
    frame_end(out, mark);
}

int config_request_decode(struct slice payload, struct config_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct config_request request = {.request_id = reader_u64(&reader)};
    const uint32_t verb = reader_u32(&reader);
    if (!read_settings(&reader, request.settings, CONFIG_SETTINGS_MAX, &request.setting_count) ||
        !reader_finished(&reader) || verb >= CONFIG_VERB_COUNT) {
        return KV_ERR_MALFORMED;
    }
    request.verb = (enum config_verb)verb;
    if (!request_is_valid(&request)) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

void config_response_encode(const struct config_response *response, struct buf *out)
{
    CHECK(response->id != 0);
    const size_t mark = frame_begin(out, FRAME_CONFIG_RESPONSE);
    buf_put_u64(out, response->request_id);
    buf_put_u64(out, response->id);
    buf_put_u32(out, (uint32_t)response->status);
    buf_put_sized(out, response->text);
    put_settings(response->settings, response->setting_count, out);
    frame_end(out, mark);
}

int config_response_decode(struct slice payload, struct config_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct config_response response = {.request_id = reader_u64(&reader)};
    response.id = reader_u64(&reader);
    response.status = (int32_t)reader_u32(&reader);
    response.text = reader_sized(&reader);
    if (!read_settings(&reader, response.settings, CONFIG_ALL_MAX, &response.setting_count) ||
        !reader_finished(&reader) || response.id == 0 || response.status > 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}
