#include "base/codec.h"

void codec_require(struct codec *codec, bool condition)
{
    codec->in.failed = codec->in.failed || !condition;
}

void codec_u8(struct codec *codec, uint8_t *value)
{
    if (codec->out != NULL) {
        buf_put_u8(codec->out, *value);
    } else {
        *value = reader_u8(&codec->in);
    }
}

void codec_u16(struct codec *codec, uint16_t *value)
{
    if (codec->out != NULL) {
        buf_put_u16(codec->out, *value);
    } else {
        *value = reader_u16(&codec->in);
    }
}

void codec_u32(struct codec *codec, uint32_t *value)
{
    if (codec->out != NULL) {
        buf_put_u32(codec->out, *value);
    } else {
        *value = reader_u32(&codec->in);
    }
}

void codec_i32(struct codec *codec, int32_t *value)
{
    codec_u32(codec, (uint32_t *)value);
}

void codec_u64(struct codec *codec, uint64_t *value)
{
    if (codec->out != NULL) {
        buf_put_u64(codec->out, *value);
    } else {
        *value = reader_u64(&codec->in);
    }
}

void codec_enum(struct codec *codec, uint32_t *value, uint32_t count)
{
    codec_u32(codec, value);
    codec_require(codec, *value < count);
}

void codec_count(struct codec *codec, size_t *count, size_t max)
{
    uint32_t value = (uint32_t)*count;
    codec_u32(codec, &value);
    CODEC_CHECK(codec, value <= max);
    *count = value <= max ? value : 0;
}

void codec_flags(struct codec *codec, bool *one, bool *two, bool *four)
{
    bool *const flags[] = {one, two, four};
    codec_many_flags(codec, flags, sizeof flags / sizeof flags[0]);
}

void codec_many_flags(struct codec *codec, bool *const flags[], unsigned count)
{
    uint32_t bits = 0;
    for (unsigned i = 0; i < count; i++) {
        bits |= flags[i] != NULL && *flags[i] ? 1U << i : 0;
    }
    codec_u32(codec, &bits);
    for (unsigned i = 0; i < count; i++) {
        if (flags[i] != NULL) {
            *flags[i] = (bits & 1U << i) != 0;
            bits &= ~(1U << i);
        }
    }
    codec_require(codec, bits == 0);
}

void codec_zeros(struct codec *codec, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = 0;
        codec_u8(codec, &byte);
        codec_require(codec, byte == 0);
    }
}

void codec_sized(struct codec *codec, struct slice *bytes)
{
    if (codec->out != NULL) {
        buf_put_sized(codec->out, *bytes);
    } else {
        *bytes = reader_sized(&codec->in);
    }
}

void codec_rest(struct codec *codec, struct slice *bytes)
{
    if (codec->out != NULL) {
        buf_append_slice(codec->out, *bytes);
    } else {
        *bytes = reader_bytes(&codec->in, codec->in.left);
    }
}

bool codec_has_more(const struct codec *codec, bool is_present)
{
    return codec->out != NULL ? is_present : codec->in.left > 0;
}
