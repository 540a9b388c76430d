/*
 *     Wait        id u64 │ term u64 │ applied u64 │ waited_ms u64 │ flags u32 (1: again, 2: over,
 *                 4: takes offers) │ command (size u32, bytes)
 *     WaitEnd     id u64 │ applied u64 │ reason u32
 *     WaitOffer   id u64 │ key u32 │ reason u32
 */
#include "wire/peer_frames/waits.h"

#include "wire/native_frames/message.h"

static void wait_message_fields(struct codec *codec, struct wait_message *message)
{
    codec_u64(codec, &message->id);
    codec_u64(codec, &message->term);
    codec_u64(codec, &message->applied);
    codec_u64(codec, &message->waited_ms);
    codec_flags(codec, &message->is_again, &message->is_over, &message->takes_offers);
    codec_sized(codec, &message->command);
    codec_require(codec, message->id != 0 && message->command.size > 0);
}

DEFINE_MESSAGE(wait_message, FRAME_WAIT)

static void wait_end_message_fields(struct codec *codec, struct wait_end_message *message)
{
    codec_u64(codec, &message->id);
    codec_u64(codec, &message->applied);
    codec_enum(codec, &message->reason, WAIT_END_REASONS);
    codec_require(codec, message->id != 0);
}

DEFINE_MESSAGE(wait_end_message, FRAME_WAIT_END)

static void wait_offer_fields(struct codec *codec, struct wait_offer *offer)
{
    codec_u64(codec, &offer->id);
    codec_u32(codec, &offer->key);
    codec_enum(codec, &offer->reason, WAIT_OFFER_REASONS);
    codec_require(codec, offer->id != 0);
}

DEFINE_MESSAGE(wait_offer, FRAME_WAIT_OFFER)
