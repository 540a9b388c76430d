/*
 * Derives the encoder and the decoder of a message from the function that lists its fields
 * (base/codec.h). The messages on the hot path are written by hand instead: requests for commands
 * and their responses, forwarding, read indexes, publications, and Raft's messages.
 */
#ifndef WIRE_NATIVE_FRAMES_MESSAGE_H
#define WIRE_NATIVE_FRAMES_MESSAGE_H

#include "base/codec.h"
#include "wire/native_frames/frame.h"

/* Defines NAME_encode and NAME_decode for struct NAME, from NAME_fields. They follow the rules of
 * native.h. */
#define DEFINE_MESSAGE(name, frame_type)                                                           \
    void name##_encode(const struct name *message, struct buf *out)                                \
    {                                                                                              \
        struct name copy = *message;                                                               \
        struct codec codec = codec_encoder(out);                                                   \
        const size_t mark = frame_begin(out, frame_type);                                          \
        name##_fields(&codec, &copy);                                                              \
        frame_end(out, mark);                                                                      \
    }                                                                                              \
    DEFINE_DECODER(name)

/* The same for a part of a message, which has no frame of its own. */
#define DEFINE_MESSAGE_PART(name)                                                                  \
    void name##_encode(const struct name *message, struct buf *out)                                \
    {                                                                                              \
        struct name copy = *message;                                                               \
        struct codec codec = codec_encoder(out);                                                   \
        name##_fields(&codec, &copy);                                                              \
    }                                                                                              \
    DEFINE_DECODER(name)

#define DEFINE_DECODER(name)                                                                       \
    int name##_decode(struct slice payload, struct name *ret_message)                              \
    {                                                                                              \
        struct name message = {0};                                                                 \
        struct codec codec = codec_decoder(payload);                                               \
        name##_fields(&codec, &message);                                                           \
        if (!reader_finished(&codec.in)) {                                                         \
            return KV_ERR_MALFORMED;                                                               \
        }                                                                                          \
        *ret_message = message;                                                                    \
        return 0;                                                                                  \
    }

#endif
