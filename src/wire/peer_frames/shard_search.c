#include "wire/peer_frames/shard_search.h"

#include "wire/native_frames/message.h"

static void shard_query_fields(struct codec *codec, struct shard_query *query)
{
    codec_u64(codec, &query->tag);
    codec_sized(codec, &query->command);
    codec_require(codec, query->command.size <= COMMAND_SIZE_MAX);
}

DEFINE_MESSAGE(shard_query, FRAME_SHARD_QUERY)

static void shard_query_result_fields(struct codec *codec, struct shard_query_result *result)
{
    codec_u64(codec, &result->tag);
    codec_i32(codec, &result->status);
    codec_u32(codec, &result->size);
    codec_sized(codec, &result->sentence);
    codec_sized(codec, &result->chunk);
    codec_require(codec, result->status <= 0 && result->chunk.size <= result->size &&
                             (result->status == 0) == (result->chunk.size > 0));
}

DEFINE_MESSAGE(shard_query_result, FRAME_SHARD_QUERY_RESULT)
