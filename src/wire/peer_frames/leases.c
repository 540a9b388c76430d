/* docs/reference/peer-protocol.md has the layouts. */
#include "wire/peer_frames/leases.h"

#include "wire/native_frames/message.h"

static void renew_request_fields(struct codec *codec, struct renew_request *request)
{
    codec_u64(codec, &request->tag);
    codec_u64(codec, &request->asked_ms);
    codec_u64(codec, &request->lease);
    codec_sized(codec, &request->caller);
}

DEFINE_MESSAGE(renew_request, FRAME_RENEW_REQUEST)

static void renew_response_fields(struct codec *codec, struct renew_response *response)
{
    codec_u64(codec, &response->tag);
    codec_u64(codec, &response->asked_ms);
    codec_u64(codec, &response->ttl);
    codec_u64(codec, &response->revision);
    codec_require(codec, response->ttl != 0);
}

DEFINE_MESSAGE(renew_response, FRAME_RENEW_RESPONSE)

static void renewal_set_fields(struct codec *codec, struct renewal_set *set)
{
    codec_u64(codec, &set->term);
    codec_u64(codec, &set->version_term);
    codec_u64(codec, &set->version_round);
    codec_flags(codec, &set->is_reply, &set->has_all, NULL);
    codec_sized(codec, &set->leases);
    codec_require(codec, set->version_term <= set->term && set->leases.size % 8 == 0);
}

DEFINE_MESSAGE(renewal_set, FRAME_RENEWAL_SET)
