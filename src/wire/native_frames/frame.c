#include "wire/native_frames/frame.h"

#include "base/assert.h"
#include "base/hash.h"

/* Offsets in the header. */
enum {
    AT_TYPE = 2,
    AT_ZERO = 3,
    AT_SIZE = 4,
    AT_PAYLOAD_HASH = 8,
    AT_HEADER_HASH = 16,
};

static uint64_t payload_hash(const uint8_t *header, struct slice payload)
{
    return hash_bytes_seeded(payload.data, payload.size, get_u64(header));
}

static uint64_t header_hash(const uint8_t *header)
{
    return hash_bytes(header, AT_HEADER_HASH);
}

int frame_decode(struct slice bytes, struct frame *ret_frame, size_t *ret_size)
{
    const uint8_t *header = bytes.data;
    if (bytes.size >= 1 && header[0] != FRAME_MAGIC) {
        return KV_ERR_MALFORMED;
    }
    if (bytes.size >= 2 && header[1] != FRAME_VERSION) {
        return KV_ERR_VERSION;
    }
    if (bytes.size < FRAME_HEADER_SIZE) {
        return KV_ERR_INCOMPLETE;
    }
    if (get_u64(header + AT_HEADER_HASH) != header_hash(header)) {
        return KV_ERR_CHECKSUM;
    }
    size_t size = get_u32(header + AT_SIZE);
    if (header[AT_ZERO] != 0 || size > FRAME_SIZE_MAX) {
        return KV_ERR_MALFORMED;
    }
    if (bytes.size - FRAME_HEADER_SIZE < size) {
        return KV_ERR_INCOMPLETE;
    }
    struct slice payload = slice_of(header + FRAME_HEADER_SIZE, size);
    if (get_u64(header + AT_PAYLOAD_HASH) != payload_hash(header, payload)) {
        return KV_ERR_CHECKSUM;
    }
    *ret_frame = (struct frame){.type = header[AT_TYPE], .payload = payload};
    *ret_size = FRAME_HEADER_SIZE + size;
    return 0;
}

size_t frame_begin(struct buf *out, uint8_t type)
{
    size_t position = out->size;
    uint8_t *header = buf_extend(out, FRAME_HEADER_SIZE);
    memset(header, 0, FRAME_HEADER_SIZE);
    header[0] = FRAME_MAGIC;
    header[1] = FRAME_VERSION;
    header[AT_TYPE] = type;
    return position;
}

void frame_end_before(struct buf *out, size_t position, const struct slice *rest, size_t count)
{
    CHECK(out->size >= FRAME_HEADER_SIZE && count <= FRAME_PARTS_MAX);
    CHECK(position <= out->size - FRAME_HEADER_SIZE);
    uint8_t *header = out->data + position;
    struct slice parts[1 + FRAME_PARTS_MAX];
    parts[0] = slice_of(header + FRAME_HEADER_SIZE, out->size - position - FRAME_HEADER_SIZE);
    size_t size = parts[0].size;
    for (size_t i = 0; i < count; i++) {
        parts[1 + i] = rest[i];
        size += rest[i].size;
    }
    CHECK(header[0] == FRAME_MAGIC);
    CHECK(size <= FRAME_SIZE_MAX);
    put_u32(header + AT_SIZE, (uint32_t)size);
    put_u64(header + AT_PAYLOAD_HASH, count == 0 ? payload_hash(header, parts[0])
                                                 : hash_parts(parts, 1 + count, get_u64(header)));
    put_u64(header + AT_HEADER_HASH, header_hash(header));
}

void frame_end(struct buf *out, size_t position)
{
    frame_end_before(out, position, NULL, 0);
}

void frame_encode_number(uint8_t type, uint64_t number, struct buf *out)
{
    size_t mark = frame_begin(out, type);
    buf_put_u64(out, number);
    frame_end(out, mark);
}

int frame_decode_number(struct slice payload, uint64_t *ret_number)
{
    struct reader reader = reader_of(payload);
    const uint64_t number = reader_u64(&reader);
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_number = number;
    return 0;
}
