#include "wire/peer_frames/assignment.h"

#include "wire/native_frames/message.h"

static void assignment_request_fields(struct codec *codec, struct assignment_request *request)
{
    address_field(codec, request->machine);
    codec_u64(codec, &request->certificate_version);
    codec_u64(codec, &request->authorities_version);
    codec_u64(codec, &request->revoked_count);
    codec_sized(codec, &request->certificate);
    codec_sized(codec, &request->options);
    codec_count(codec, &request->member_count, SHARDS_MAX);
    for (size_t i = 0; i < request->member_count; i++) {
        placement_fields(codec, &request->members[i]);
    }
    codec_u32(codec, &request->converted);
    codec_require(codec, request->machine[0] != '\0' &&
                             request->certificate.size <= DESCRIPTION_TEXT_SIZE_MAX &&
                             request->options.size <= DESCRIPTION_TEXT_SIZE_MAX);
}

DEFINE_MESSAGE(assignment_request, FRAME_ASSIGNMENT_REQUEST)

static void assignment_response_fields(struct codec *codec, struct assignment_response *response)
{
    codec_enum(codec, &response->shard, SHARDS_MAX);
    codec_enum(codec, &response->shard_count, SHARDS_MAX + 1);
    codec_u64(codec, &response->cluster_id);
    codec_u64(codec, &response->index);
    codec_u64(codec, &response->leader);
    codec_count(codec, &response->member_count, MEMBERS_MAX);
    for (size_t i = 0; i < response->member_count; i++) {
        placement_fields(codec, &response->members[i].placement);
        codec_flags(codec, &response->members[i].has_run, NULL, NULL);
    }
    codec_sized(codec, &response->lists);
    codec_u64(codec, &response->certificate_version);
    codec_sized(codec, &response->certificate);
    codec_u64(codec, &response->authorities.version);
    codec_sized(codec, &response->authorities.certificates);
    codec_sized(codec, &response->machine_keys);
    codec_sized(codec, &response->revoked);
    codec_require(codec, response->machine_keys.size % KEY_HASH_SIZE == 0 &&
                             response->revoked.size % KEY_HASH_SIZE == 0);
}

DEFINE_MESSAGE(assignment_response, FRAME_ASSIGNMENT_RESPONSE)
