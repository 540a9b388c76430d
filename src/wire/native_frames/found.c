/*
 *     FoundRequest     request_id u64 │ cluster_id u64 │ shard_count u32
 *                      │ user (size u32, bytes) │ password (size u32, bytes)
 *     FoundResponse    request_id u64 │ state u32 │ cluster_id u64 │ text (size u32, bytes)
 */
#include "wire/native_frames/found.h"

#include "wire/native_frames/message.h"

static void found_request_fields(struct codec *codec, struct found_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_u64(codec, &request->cluster_id);
    codec_u32(codec, &request->shard_count);
    codec_sized(codec, &request->user);
    codec_sized(codec, &request->password);
}

DEFINE_MESSAGE(found_request, FRAME_FOUND_REQUEST)

static void found_response_fields(struct codec *codec, struct found_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_enum(codec, &response->state, FOUND_STATE_COUNT);
    codec_u64(codec, &response->cluster_id);
    codec_sized(codec, &response->text);
    codec_require(codec, (response->state == FOUND_PREPARED) == (response->cluster_id != 0));
}

DEFINE_MESSAGE(found_response, FRAME_FOUND_RESPONSE)
