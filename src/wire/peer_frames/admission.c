/*
 *     AdmissionRequest     list_hash u64 │ address (size u32, bytes) │ flags u32 (1: only asks),
 *                          unless they are 0
 *     AdmissionResponse    state u32 │ cluster_id u64 │ id u64 │ text (size u32, bytes)
 */
#include "wire/peer_frames/admission.h"

#include "wire/native_frames/message.h"

static void admission_request_fields(struct codec *codec, struct admission_request *request)
{
    codec_u64(codec, &request->list_hash);
    codec_sized(codec, &request->address);
    if (codec_has_more(codec, request->only_asks)) {
        codec_flags(codec, &request->only_asks, NULL, NULL);
        codec_require(codec, request->only_asks);
    }
    codec_require(codec, request->list_hash != 0);
    codec_require(codec, request->address.size > 0 && request->address.size < ADDRESS_SIZE_MAX);
}

DEFINE_MESSAGE(admission_request, FRAME_ADMISSION_REQUEST)

static void admission_response_fields(struct codec *codec, struct admission_response *response)
{
    codec_enum(codec, &response->state, ADMISSION_STATE_COUNT);
    codec_u64(codec, &response->cluster_id);
    codec_u64(codec, &response->id);
    codec_sized(codec, &response->text);
    codec_require(codec, response->cluster_id != 0);
    codec_require(codec, (response->state == ADMISSION_ADMITTED) == (response->id != 0));
}

DEFINE_MESSAGE(admission_response, FRAME_ADMISSION_RESPONSE)
