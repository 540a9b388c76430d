#include "wire/peer_frames/tunnel.h"

#include "wire/native_frames/message.h"

static void round_fields(struct codec *codec, struct tunnel_round *round)
{
    codec_u64(codec, &round->id);
    codec_u32(codec, &round->context);
    codec_u64(codec, &round->waited_ms);
    codec_flags(codec, &round->is_resumed, NULL, NULL);
    if (round->is_resumed) {
        codec_u64(codec, &round->after_index);
        codec_u32(codec, &round->reply_count);
    }
    codec_require(codec, (round->context & CONTEXT_DATABASE) < DATABASES);
}

static void tunnel_message_fields(struct codec *codec, struct tunnel_message *message)
{
    codec_u64(codec, &message->tunnel);
    codec_enum(codec, &message->kind, TUNNEL_KINDS);
    codec_u32(codec, &message->grant);
    if (message->kind == TUNNEL_OPEN) {
        codec_sized(codec, &message->user);
        codec_sized(codec, &message->address);
    } else if (message->kind == TUNNEL_ROUND) {
        round_fields(codec, &message->round);
    }
    codec_rest(codec, &message->bytes);
}

DEFINE_MESSAGE(tunnel_message, FRAME_TUNNEL)

static void receipts_message_fields(struct codec *codec, struct receipts_message *message)
{
    codec_u64(codec, &message->tunnel);
    codec_u64(codec, &message->round);
    codec_u64(codec, &message->after_index);
    codec_u64(codec, &message->last_index);
    codec_flags(codec, &message->is_reply, &message->lacks_writes, &message->lacks_blocking);
    codec_sized(codec, &message->receipts);
}

DEFINE_MESSAGE(receipts_message, FRAME_RECEIPTS)
