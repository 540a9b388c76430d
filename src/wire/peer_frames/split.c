#include "wire/peer_frames/split.h"

#include "wire/native_frames/message.h"

static void split_notice_fields(struct codec *codec, struct split_notice *notice)
{
    codec_enum(codec, &notice->kind, SPLIT_NOTICE_KINDS);
    codec_u64(codec, &notice->index);
    codec_u64(codec, &notice->value);
    if (codec_has_more(codec, notice->disk_capacity != 0)) {
        codec_u64(codec, &notice->disk_capacity);
        codec_require(codec, notice->disk_capacity != 0);
    }
}

DEFINE_MESSAGE(split_notice, FRAME_SPLIT_NOTICE)
