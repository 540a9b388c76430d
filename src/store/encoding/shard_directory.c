#include "store/encoding/shard_directory.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/codec.h"
#include "base/fixed_text.h"
#include "base/memory.h"

#include <stdlib.h>

/* ---- encoding ---- */

/* Addresses go into replies and lists, so they must not contain separators. */
static bool is_address(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] >= 0x7f || strchr(",=/", text.data[i]) != NULL) {
            return false;
        }
    }
    return text.size < ADDRESS_SIZE_MAX;
}

static void member_fields(struct codec *codec, struct shard_member *member, uint32_t port_offset)
{
    struct slice address = slice_of_string(member->address);
    char client_address[ADDRESS_SIZE_MAX];
    codec_u64(codec, &member->id);
    codec_flags(codec, &member->is_witness, NULL, NULL);
    codec_sized(codec, &address);
    if (codec->out == NULL) {
        text_copy(member->address, sizeof member->address, address);
        codec_require(codec, is_address(address) && address_add_port(member->address, port_offset,
                                                                     client_address) == 0);
    }
}

static void row_fields(struct codec *codec, struct shard_row *row)
{
    codec_u64(codec, &row->epoch);
    codec_u64(codec, &row->identity);
    codec_u64(codec, &row->revision);
    codec_u64(codec, &row->cluster_id);
    codec_u64(codec, &row->users_min);
    codec_flags(codec, &row->has_parent, NULL, NULL);
    codec_u32(codec, &row->parent);
    codec_u32(codec, &row->client_port_offset);
    codec_count(codec, &row->member_count, MEMBERS_MAX);
    bool has_data_member = false;
    for (size_t i = 0; i < row->member_count; i++) {
        member_fields(codec, &row->members[i], row->client_port_offset);
        codec_require(codec, row->members[i].id > (i == 0 ? 0 : row->members[i - 1].id));
        has_data_member |= !row->members[i].is_witness;
    }
    codec_require(codec, row->epoch >= 1 && row->epoch <= INT32_MAX && has_data_member);
}

void shard_directory_encode(const struct shard_directory *directory, struct buf *out)
{
    struct codec codec = codec_encoder(out);
    buf_put_u64(out, directory->origin);
    buf_put_u64(out, directory->id);
    buf_put_u32(out, (uint32_t)directory->count);
    for (size_t i = 0; i < directory->count; i++) {
        struct shard_row row = directory->rows[i];
        row_fields(&codec, &row);
    }
    for (struct slot_range range = {0}; shard_directory_next_range(directory, &range);) {
        buf_put_u16(out, (uint16_t)range.end);
        buf_put_u8(out, (uint8_t)range.shard);
    }
}

static struct shard_directory *decode(struct slice bytes, bool may_have_pins)
{
    struct shard_directory *directory = memory_new(1, sizeof *directory);
    struct codec codec = codec_decoder(bytes);
    codec_u64(&codec, &directory->origin);
    codec_u64(&codec, &directory->id);
    codec_count(&codec, &directory->count, SHARDS_MAX);
    for (size_t i = 0; i < directory->count; i++) {
        struct shard_row *row = &directory->rows[i];
        row_fields(&codec, row);
        codec_require(&codec, row->has_parent ? row->parent < i : row->parent == 0);
    }
    for (unsigned first = 0; first < SLOTS && !codec.in.failed;) {
        const unsigned end = reader_u16(&codec.in);
        const uint8_t shard = reader_u8(&codec.in);
        codec_require(&codec, end > first && end <= SLOTS && shard < directory->count);
        if (!codec.in.failed) {
            memset(directory->owners + first, shard, end - first);
        }
        first = end;
    }
    if (may_have_pins) {
        codec_require(&codec,
                      pins_decode(reader_bytes(&codec.in, codec.in.left), &directory->pins));
    }
    if (!reader_finished(&codec.in)) {
        free(directory);
        return NULL;
    }
    return directory;
}

struct shard_directory *shard_directory_decode(struct slice bytes)
{
    return decode(bytes, false);
}

struct shard_directory *shard_directory_decode_with_pins(struct slice bytes)
{
    return decode(bytes, true);
}

/* ---- merging ---- */

bool shard_directory_is_related(const struct shard_directory *a, const struct shard_directory *b)
{
    return a->origin == b->origin && a->id == b->id;
}

/* The identity breaks the tie if two operators have replaced a shard at the same time, and
 * `users_min` if a continued assembly has raised it. */
static bool is_newer(const struct shard_row *row, const struct shard_row *other)
{
    return row->epoch != other->epoch         ? row->epoch > other->epoch
           : row->identity != other->identity ? row->identity > other->identity
           : row->revision != other->revision ? row->revision > other->revision
                                              : row->users_min > other->users_min;
}

void shard_directory_extend(struct shard_directory *directory, const struct shard_directory *other)
{
    for (unsigned slot = 0; other->count > directory->count && slot < SLOTS; slot++) {
        if (other->owners[slot] >= directory->count) {
            directory->owners[slot] = other->owners[slot];
        }
    }
    for (; directory->count < other->count; directory->count++) {
        directory->rows[directory->count] = other->rows[directory->count];
    }
}

bool shard_directory_merge(struct shard_directory *directory, const struct shard_directory *other)
{
    CHECK(shard_directory_is_related(directory, other));
    bool has_changed = other->count > directory->count;
    shard_directory_extend(directory, other);
    for (size_t i = 0; i < other->count; i++) {
        if (is_newer(&other->rows[i], &directory->rows[i])) {
            directory->rows[i] = other->rows[i];
            has_changed = true;
        }
    }
    return has_changed;
}

/* ---- looking up ---- */

bool shard_directory_next_range(const struct shard_directory *directory, struct slot_range *range)
{
    if (range->end == SLOTS) {
        return false;
    }
    range->first = range->end;
    range->shard = directory->owners[range->first];
    while (range->end < SLOTS && directory->owners[range->end] == range->shard) {
        range->end++;
    }
    return true;
}

bool shard_directory_descends(const struct shard_directory *directory, unsigned shard,
                              unsigned ancestor)
{
    const struct shard_row *row = &directory->rows[shard];
    while (row->has_parent && row->parent != ancestor) {
        row = &directory->rows[row->parent];
    }
    return row->has_parent;
}

bool shard_directory_may_have_moved(const struct shard_directory *directory,
                                    const struct pins *pins, unsigned from, unsigned to)
{
    return pins->generation > 0 || shard_directory_descends(directory, to, from);
}

bool shard_directory_covers(const struct shard_directory *data, unsigned owner,
                            const struct shard_directory *directory, unsigned shard)
{
    bool covers = data->origin == directory->origin;
    for (unsigned slot = 0; covers && slot <= SLOT_OF_FIRST_SHARD; slot++) {
        covers = directory->owners[slot] != shard || data->owners[slot] == owner;
    }
    return covers;
}

unsigned shard_directory_count_slots(const struct shard_directory *directory, unsigned shard)
{
    unsigned count = 0;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        count += directory->owners[slot] == shard;
    }
    return count;
}

const struct shard_member *shard_row_member(const struct shard_row *row, uint64_t id)
{
    for (size_t i = 0; i < row->member_count; i++) {
        if (row->members[i].id == id) {
            return &row->members[i];
        }
    }
    return NULL;
}

void shard_row_put_cluster(const struct shard_row *row, struct buf *out)
{
    struct address_list members = {0};
    for (int witnesses = 0; witnesses <= 1; witnesses++) {
        for (size_t i = 0; i < row->member_count; i++) {
            const struct shard_member *member = &row->members[i];
            if (member->is_witness == (witnesses == 1)) {
                address_list_add(&members, member->id, member->address);
            }
        }
    }
    address_list_write(&members, out);
}
