/*
 * Payloads, little-endian; "sized" is a u32 size and that many bytes:
 *
 *     ConfigRequest   request_id u64 │ verb u32 │ setting_count u32 │ settings
 *     ConfigResponse  request_id u64 │ id u64 │ status i32 │ text sized │ setting_count u32
 *                     │ settings
 *     each setting    flags u32 │ name sized │ value sized
 */
#include "wire/native_frames/config.h"

#include "wire/native_frames/message.h"

static void config_entry_fields(struct codec *codec, struct config_entry *entry)
{
    codec_flags(codec, &entry->at_run_time, NULL, NULL);
    codec_sized(codec, &entry->name);
    codec_sized(codec, &entry->value);
}

static void config_request_fields(struct codec *codec, struct config_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_enum(codec, &request->verb, CONFIG_VERB_COUNT);
    codec_count(codec, &request->setting_count, CONFIG_SETTINGS_MAX);
    CODEC_CHECK(codec, (request->setting_count > 0) == (request->verb == CONFIG_CHANGE));
    for (size_t i = 0; i < request->setting_count; i++) {
        config_entry_fields(codec, &request->settings[i]);
        CODEC_CHECK(codec, !request->settings[i].at_run_time);
    }
}

DEFINE_MESSAGE(config_request, FRAME_CONFIG_REQUEST)

static void config_response_fields(struct codec *codec, struct config_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_u64(codec, &response->id);
    codec_i32(codec, &response->status);
    codec_sized(codec, &response->text);
    codec_count(codec, &response->setting_count, CONFIG_ALL_MAX);
    for (size_t i = 0; i < response->setting_count; i++) {
        config_entry_fields(codec, &response->settings[i]);
    }
    CODEC_CHECK(codec, response->id != 0);
    codec_require(codec, response->status <= 0);
}

DEFINE_MESSAGE(config_response, FRAME_CONFIG_RESPONSE)
