/*
 * A two-way codec: one function lists the fields of a format, and serves as both its encoder and
 * its decoder, so the two cannot disagree.
 *
 *     static void lease_fields(struct codec *codec, struct lease *lease)
 *     {
 *         codec_u64(codec, &lease->id);
 *         codec_sized(codec, &lease->owner);
 *         codec_require(codec, lease->id != 0);
 *     }
 *
 * An encoder appends each field. A decoder stores each field into a zeroed struct, and borrows
 * slices from its input. After its first error it reads only zeros, so the function needs no error
 * handling. Numbers are little-endian. Formats on the hot path use base/bytes.h directly, which
 * takes fewer instructions.
 */
#ifndef BASE_CODEC_H
#define BASE_CODEC_H

#include "base/bytes.h"

struct codec {
    struct buf *out; /* NULL: the codec decodes */
    struct reader in;
};

static inline struct codec codec_encoder(struct buf *out)
{
    return (struct codec){.out = out};
}

/* The bytes are valid if reader_finished(&codec.in) holds after the last field. */
static inline struct codec codec_decoder(struct slice bytes)
{
    return (struct codec){.in = reader_of(bytes)};
}

/* The decoder fails unless the condition holds. The encoder ignores it. */
void codec_require(struct codec *codec, bool condition);
/* The same, but the encoder asserts the condition. */
#define CODEC_CHECK(codec, condition)                                                              \
    ((codec)->out != NULL ? CHECK(condition) : codec_require(codec, condition))

void codec_u8(struct codec *codec, uint8_t *value);
void codec_u16(struct codec *codec, uint16_t *value);
void codec_u32(struct codec *codec, uint32_t *value);
void codec_i32(struct codec *codec, int32_t *value);
void codec_u64(struct codec *codec, uint64_t *value);

/* A u32 below `count`. `value` points to an enum without negative values. */
void codec_enum(struct codec *codec, uint32_t *value, uint32_t count);
/* The number of elements that follow, as a u32 of at most `max`. After an error it is 0, so a loop
 * over the elements stays within their array. */
void codec_count(struct codec *codec, size_t *count, size_t max);
/* A u32 with the flags 1, 2 and 4. Unused flags are NULL. All other bits must be zero. */
void codec_flags(struct codec *codec, bool *one, bool *two, bool *four);
/* The same for any number of flags, from the lowest bit on. */
void codec_many_flags(struct codec *codec, bool *const flags[], unsigned count);
/* Reserved bytes, which must be zero so that a later version can give them a meaning. */
void codec_zeros(struct codec *codec, size_t size);

/* A u32 size and that many bytes. */
void codec_sized(struct codec *codec, struct slice *bytes);
/* All remaining bytes. */
void codec_rest(struct codec *codec, struct slice *bytes);

/* Returns whether optional fields follow at the end: `is_present` when encoding, and whether any
 * bytes are left when decoding. */
bool codec_has_more(const struct codec *codec, bool is_present);

#endif
