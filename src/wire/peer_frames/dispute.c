/*
 * Payload, little-endian:
 *
 *     DisputeNotice   index u64 │ kind u32
 */
#include "wire/peer_frames/dispute.h"

#include "wire/native_frames/message.h"

static void dispute_notice_fields(struct codec *codec, struct dispute_notice *notice)
{
    codec_u64(codec, &notice->index);
    codec_enum(codec, &notice->kind, DISPUTE_NOTICE_KINDS);
}

DEFINE_MESSAGE(dispute_notice, FRAME_DISPUTE_NOTICE)
