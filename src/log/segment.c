#include "log/segment.h"

#include "base/hash.h"
#include "base/memory.h"
#include "kvapp/err.h"

#include <stdlib.h>

enum {
    AT_MAGIC = 8,
    AT_VERSION = 12,
    AT_NUMBER = 16,
    AT_SIZE = 24,
    AT_SALT = 32,
    AT_CLUSTER = 40,
    AT_NODE = 48,
    AT_FLAGS = 56,
    AT_SECTOR_SIZE = 60,
    FLAG_RECYCLED = 1 << 0,
};

STATIC_CHECK(SEGMENT_HEADER_SIZE == AT_SECTOR_SIZE + 4, "the sector size ends the header");

void segment_encode(const struct segment *segment, const struct identity *identity,
                    uint8_t at[SECTOR_SIZE])
{
    CHECK(segment->number > 0);
    CHECK(segment->size % segment->sector_size == 0);
    CHECK(segment->sector_layout || segment->sector_size == SECTOR_SIZE);
    memset(at, 0, SECTOR_SIZE);
    put_u32(at + AT_MAGIC, SEGMENT_MAGIC);
    put_u32(at + AT_VERSION, segment->sector_layout ? SECTOR_LAYOUT_VERSION : LAYOUT_VERSION);
    put_u64(at + AT_NUMBER, segment->number);
    put_u64(at + AT_SIZE, segment->size);
    put_u64(at + AT_SALT, segment->salt);
    put_u64(at + AT_CLUSTER, identity->cluster_id);
    put_u64(at + AT_NODE, identity->node_id);
    put_u32(at + AT_FLAGS, segment->recycled ? FLAG_RECYCLED : 0);
    put_u32(at + AT_SECTOR_SIZE, segment->sector_layout ? segment->sector_size : 0);
    put_u64(at, hash_bytes(at + AT_MAGIC, SEGMENT_HEADER_SIZE - AT_MAGIC));
}

static bool is_sector_size(uint64_t size)
{
    return size >= SECTOR_SIZE && size <= DISK_SECTOR_SIZE_MAX && (size & (size - 1)) == 0;
}

int segment_decode(const uint8_t at[SECTOR_SIZE], const struct identity *identity,
                   struct segment *ret_segment)
{
    if (get_u32(at + AT_MAGIC) != SEGMENT_MAGIC ||
        hash_bytes(at + AT_MAGIC, SEGMENT_HEADER_SIZE - AT_MAGIC) != get_u64(at)) {
        return KV_ERR_DAMAGED;
    }
    uint32_t version = get_u32(at + AT_VERSION);
    if (version != LAYOUT_VERSION && version != SECTOR_LAYOUT_VERSION) {
        return KV_ERR_VERSION;
    }
    if (identity != NULL && (get_u64(at + AT_CLUSTER) != identity->cluster_id ||
                             get_u64(at + AT_NODE) != identity->node_id)) {
        return KV_ERR_MISMATCH;
    }
    bool sector_layout = version == SECTOR_LAYOUT_VERSION;
    uint32_t sector_size = sector_layout ? get_u32(at + AT_SECTOR_SIZE) : SECTOR_SIZE;
    uint64_t size = get_u64(at + AT_SIZE);
    if (!is_sector_size(sector_size) || size % sector_size != 0 || size < SEGMENT_SIZE_MIN ||
        size > INT64_MAX) {
        return KV_ERR_DAMAGED;
    }
    *ret_segment = (struct segment){
        .number = get_u64(at + AT_NUMBER),
        .size = size,
        .salt = get_u64(at + AT_SALT),
        .sector_size = sector_size,
        .sector_layout = sector_layout,
        .recycled = (get_u32(at + AT_FLAGS) & FLAG_RECYCLED) != 0,
    };
    return 0;
}

void segments_done(struct segments *segments)
{
    free(segments->at);
    *segments = (struct segments){0};
}

void segments_push(struct segments *segments, const struct segment *segment)
{
    if (segments->count > 0) {
        CHECK(segment->number == segments->at[segments->count - 1].number + 1);
    }
    segments->at = memory_grow(segments->at, (segments->count + 1) * sizeof segments->at[0]);
    segments->at[segments->count++] = *segment;
}

const struct segment *segments_find(const struct segments *segments, uint64_t number)
{
    if (segments->count == 0 || number < segments->at[0].number) {
        return NULL;
    }
    uint64_t position = number - segments->at[0].number;
    return position < segments->count ? &segments->at[position] : NULL;
}

void segments_pop(struct segments *segments)
{
    CHECK(segments->count > 0);
    segments->count--;
}

void segments_remove_below(struct segments *segments, uint64_t number)
{
    size_t gone = 0;
    while (gone < segments->count && segments->at[gone].number < number) {
        gone++;
    }
    segments->count -= gone;
    memmove(segments->at, segments->at + gone, segments->count * sizeof segments->at[0]);
}
