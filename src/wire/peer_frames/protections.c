/* docs/reference/peer-protocol.md has the layout. */
#include "wire/peer_frames/protections.h"

#include "wire/native_frames/message.h"

static void peer_protections_fields(struct codec *codec, struct peer_protections *protections)
{
    codec_count(codec, &protections->count, PEER_PROTECTIONS_MAX);
    for (size_t i = 0; i < protections->count; i++) {
        codec_sized(codec, &protections->at[i].option);
        codec_sized(codec, &protections->at[i].value);
    }
}

DEFINE_MESSAGE(peer_protections, FRAME_PROTECTIONS)
