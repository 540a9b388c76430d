/*
 * A Bloom filter in the RDB format, and in KV.LOAD. The module's fields are:
 *
 *     filter       items │ number of subfilters │ flags │ expansion │ subfilters
 *     subfilter    capacity │ error │ hashes │ bits per item │ bits │ 0 │ bitmap │ items
 *
 * The elements of KV.LOAD are parts in the same order, so a filter can be imported as it is read.
 * Every prefix of them is a valid filter. Blocks and items belong to the newest subfilter.
 *
 *     subfilter    'S' │ index u32 │ flags u32 │ expansion u32 │ subfilter as in bloom.h
 *     block        'B' │ index u32 │ offset u64 │ the bytes of a block that is not zero
 *     items        'I' │ index u32 │ items u64
 */
#include "base/amounts.h"
#include "base/hash.h"
#include "base/pause.h"
#include "types/bloom/bloom_kind.h"
#include "types/rdb/lzf.h"
#include "types/rdb/write.h"

enum { PART_SUBFILTER = 'S', PART_BLOCK = 'B', PART_ITEMS = 'I' };

enum { CHUNK_SIZE = 256 * 1024 }; /* of a bitmap, between two pause points */

/* ---- writing the RDB format ---- */

static void put_unsigned(struct buf *out, uint64_t number)
{
    rdb_put_length(out, RDB_MODULE_UNSIGNED);
    rdb_put_length(out, number);
}

static void put_double(struct buf *out, double number)
{
    rdb_put_length(out, RDB_MODULE_DOUBLE);
    buf_put_u64(out, double_to_bits(number));
}

/* Never builds the whole bitmap. A match does not reach back before its block, so the compressed
 * blocks and gaps form one valid string. */
static void put_sparse_bitmap(const struct bloom *bloom, size_t index, uint64_t size,
                              uint64_t blocks, struct buf *out)
{
    struct buf compressed = {0};
    struct elements_place place;
    uint64_t done = 0;
    bloom_seek(bloom, (struct bloom_position){.index = index}, &place);
    for (struct element block; blocks > 0 && elements_next(bloom->elements, &place, &block);
         blocks--) {
        const uint64_t offset = bloom_block_position(&block).offset;
        lzf_compress_zeros(offset - done, &compressed);
        CHECK(lzf_compress(block.value, SIZE_MAX, &compressed));
        done = offset + block.value.size;
    }
    lzf_compress_zeros(size - done, &compressed);
    rdb_put_compressed(out, buf_slice(&compressed), size);
    buf_done(&compressed);
}

static uint64_t rank_of_subfilter(const struct bloom *bloom, size_t index)
{
    struct elements_place place;
    bloom_seek(bloom, (struct bloom_position){.index = index}, &place);
    return elements_rank(bloom->elements, &place);
}

static void put_bitmap(const struct bloom *bloom, size_t index, uint64_t size, struct buf *out)
{
    const uint64_t blocks = rank_of_subfilter(bloom, index + 1) - rank_of_subfilter(bloom, index);
    rdb_put_length(out, RDB_MODULE_STRING);
    if (2 * blocks * BLOOM_BLOCK_SIZE < size) {
        put_sparse_bitmap(bloom, index, size, blocks, out);
        return;
    }
    rdb_put_length(out, size);
    uint8_t *bytes = buf_extend(out, size);
    for (uint64_t at = 0; at < size; at += CHUNK_SIZE) {
        const size_t count = least(size - at, CHUNK_SIZE);
        bloom_read(bloom, (struct bloom_position){.index = index, .offset = at}, count, bytes + at);
        pause_point(count);
    }
}

uint64_t bloom_dump_size(const struct item *item)
{
    const struct collection collection = collection_of_item(item, 0);
    const struct bloom bloom = bloom_of(&collection.elements);
    const uint64_t size = bloom_totals(&bloom).size;
    return least(size, 2 * item_weight(item) + size / (LZF_RATIO_MAX - 1));
}

void bloom_dump(const struct item *item, uint64_t time_ms, uint8_t, struct buf *out)
{
    const struct collection collection = collection_of_item(item, time_ms);
    const struct bloom bloom = bloom_of(&collection.elements);
    put_unsigned(out, bloom_totals(&bloom).items);
    put_unsigned(out, bloom.count);
    put_unsigned(out, bloom.options.flags);
    put_unsigned(out, bloom.options.expansion);
    for (size_t i = 0; i < bloom.count; i++) {
        const struct subfilter subfilter = bloom_subfilter(&bloom, i);
        put_unsigned(out, subfilter.capacity);
        put_double(out, subfilter.error);
        put_unsigned(out, subfilter.hashes);
        put_double(out, subfilter.bits_per_item);
        put_unsigned(out, 8 * subfilter.size);
        put_unsigned(out, 0);
        put_bitmap(&bloom, i, subfilter.size, out);
        put_unsigned(out, subfilter.items);
    }
}

/* ---- reading the RDB format ---- */

struct reading {
    struct rdb_input *input;
    struct rdb_sink *sink;
    struct bloom_options options;
    struct bloom_totals totals; /* of the complete subfilters */
    struct buf part;
};

static bool require(struct rdb_input *input, bool is_valid)
{
    if (!is_valid) {
        rdb_fail(input, "a Bloom filter is damaged");
    }
    return !input->has_error;
}

static bool refuse(struct rdb_input *input, const char *reason)
{
    rdb_cure(input, "delete that filter on the source server, and save the file again");
    rdb_fail(input, "a Bloom filter %s, which kvapp does not support", reason);
    return false;
}

static uint64_t read_unsigned(struct rdb_input *input)
{
    (void)require(input, rdb_read_length(input) == RDB_MODULE_UNSIGNED);
    return rdb_read_length(input);
}

static double read_double(struct rdb_input *input)
{
    (void)require(input, rdb_read_length(input) == RDB_MODULE_DOUBLE);
    return double_from_bits(rdb_read_u64(input));
}

static struct buf *begin_part(struct reading *reading, uint8_t kind)
{
    buf_clear(&reading->part);
    buf_put_u8(&reading->part, kind);
    buf_put_u32(&reading->part, (uint32_t)reading->totals.count);
    return &reading->part;
}

static bool end_part(struct reading *reading)
{
    const struct slice part = buf_slice(&reading->part);
    return !reading->input->has_error && reading->sink->take(reading->sink, &part, 1);
}

static bool read_bitmap(struct reading *reading, uint64_t size)
{
    struct rdb_input *input = reading->input;
    struct rdb_chunks chunks;
    (void)require(input, rdb_read_length(input) == RDB_MODULE_STRING);
    bool continues = require(input, rdb_chunks_begin(&chunks, input) == size);
    for (uint64_t at = 0; at < size && continues; at += BLOOM_BLOCK_SIZE) {
        const struct slice block = rdb_chunks_next(&chunks, least(size - at, BLOOM_BLOCK_SIZE));
        continues = !input->has_error;
        if (slice_first_nonzero(block) < block.size) {
            buf_put_u64(begin_part(reading, PART_BLOCK), at);
            buf_append_slice(&reading->part, block);
            continues = end_part(reading);
        }
    }
    rdb_chunks_done(&chunks);
    return continues;
}

static bool read_subfilter(struct reading *reading)
{
    struct rdb_input *input = reading->input;
    struct subfilter subfilter = {.capacity = read_unsigned(input)};
    subfilter.error = read_double(input);
    subfilter.hashes = read_unsigned(input);
    subfilter.bits_per_item = read_double(input);
    const uint64_t bits = read_unsigned(input);
    subfilter.size = bits / 8;
    if (subfilter.size > BLOOM_SIZE_MAX - reading->totals.size) {
        return refuse(input, "is larger than 4 GiB");
    }
    if (!require(input, read_unsigned(input) == 0 && bits % 8 == 0 &&
                            subfilter_is_valid(&reading->totals, &subfilter))) {
        return false;
    }
    buf_put_u32(begin_part(reading, PART_SUBFILTER), reading->options.flags);
    buf_put_u32(&reading->part, reading->options.expansion);
    subfilter_encode(&subfilter, &reading->part);
    if (!end_part(reading) || !read_bitmap(reading, subfilter.size)) {
        return false;
    }
    subfilter.items = read_unsigned(input);
    buf_put_u64(begin_part(reading, PART_ITEMS), subfilter.items);
    if (!require(input, subfilter_is_valid(&reading->totals, &subfilter)) || !end_part(reading)) {
        return false;
    }
    bloom_totals_add(&reading->totals, &subfilter);
    return true;
}

bool bloom_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink)
{
    if (version != BLOOM_RDB_VERSION) {
        return refuse(input, "has the encoding of another version of RedisBloom");
    }
    const uint64_t items = read_unsigned(input);
    const uint64_t count = read_unsigned(input);
    const uint64_t flags = read_unsigned(input);
    const uint64_t expansion = read_unsigned(input);
    if (!bloom_flags_are_valid(flags)) {
        return refuse(input, "has the layout of an early version of RedisBloom");
    }
    struct reading reading = {
        .input = input,
        .sink = sink,
        .options = {.flags = (uint32_t)flags, .expansion = (uint32_t)expansion},
    };
    bool continues = require(input, count > 0 && expansion <= UINT32_MAX);
    while (continues && reading.totals.count < count) {
        continues = read_subfilter(&reading);
    }
    buf_done(&reading.part);
    return continues && require(input, reading.totals.items == items);
}

/* ---- KV.LOAD ---- */

/* A filter as the parts so far have left it. */
struct loading {
    struct elements *elements; /* NULL: the parts are only checked */
    struct bloom_options options;
    struct bloom_totals before; /* of all subfilters except the newest */
    struct subfilter newest;    /* Its size is 0 if there is none. */
};

static bool load_subfilter(struct loading *loading, struct reader *part)
{
    struct bloom_options options;
    options.flags = reader_u32(part);
    options.expansion = reader_u32(part);
    if (part->left != SUBFILTER_ENCODED_SIZE || !bloom_flags_are_valid(options.flags)) {
        return false;
    }
    if (loading->newest.size == 0) {
        loading->options = options;
    } else {
        bloom_totals_add(&loading->before, &loading->newest);
    }
    loading->newest = subfilter_decode(part->at);
    if (loading->elements != NULL) {
        bloom_append(loading->elements, options, &loading->newest);
    }
    return options.flags == loading->options.flags &&
           options.expansion == loading->options.expansion &&
           subfilter_is_valid(&loading->before, &loading->newest);
}

/* Only a whole block is valid, so the filter grows by no more than the call's size. */
static bool load_block(const struct loading *loading, struct reader *part)
{
    const struct bloom_position at = {.index = loading->before.count, .offset = reader_u64(part)};
    const uint64_t size = loading->newest.size;
    if (loading->elements != NULL) {
        bloom_write(loading->elements, size, at, slice_of(part->at, part->left));
    }
    return at.offset < size && at.offset % BLOOM_BLOCK_SIZE == 0 &&
           part->left == least(size - at.offset, BLOOM_BLOCK_SIZE);
}

static bool load_items(struct loading *loading, struct reader *part)
{
    loading->newest.items = reader_u64(part);
    if (loading->elements != NULL) {
        bloom_set_items(loading->elements, loading->before.count, loading->newest.items);
    }
    return part->left == 0 && subfilter_is_valid(&loading->before, &loading->newest);
}

/* Returns whether the parts are valid. With `loading.elements` they must be. */
static bool load_parts(struct loading loading, struct reader parts)
{
    bool is_valid = true;
    while (is_valid && parts.left > 0) {
        struct reader part = reader_of(reader_sized(&parts));
        const uint8_t kind = reader_u8(&part);
        const uint32_t index = reader_u32(&part);
        is_valid = kind == PART_SUBFILTER ? load_subfilter(&loading, &part)
                   : kind == PART_BLOCK   ? load_block(&loading, &part)
                                          : kind == PART_ITEMS && load_items(&loading, &part);
        is_valid = is_valid && !part.failed && index == loading.before.count;
    }
    return is_valid;
}

/* Ignores the unused expansion of a nonscaling filter, which Redis takes from its settings. */
uint64_t bloom_part_fingerprint(struct slice part)
{
    struct reader rest = reader_of(part);
    const bool is_subfilter = reader_u8(&rest) == PART_SUBFILTER;
    const uint32_t index = reader_u32(&rest);
    if (!is_subfilter || reader_u32(&rest) != BLOOM_NONSCALING) {
        return hash_bytes(part.data, part.size);
    }
    (void)reader_u32(&rest);
    return hash_bytes_seeded(rest.at, rest.left, index);
}

static bool check_parts(struct store *store, struct loading loading, struct reader parts)
{
    return load_parts(loading, parts) ||
           fail(store, "ERR the elements are not those of such a value");
}

/* A new filter is checked before it replaces the key's old value. */
bool bloom_prepare_load(struct store *store, struct load *load, struct reply *)
{
    return load->mode == LOAD_MORE || check_parts(store, (struct loading){0}, load->elements);
}

bool bloom_load(struct store *store, struct load *load)
{
    struct collection collection;
    if (!open_collection(store, load->key, TYPE_BLOOM, &collection)) {
        return false;
    }
    const struct bloom bloom = bloom_of(&collection.elements);
    struct loading loading = {.options = bloom.options};
    for (size_t i = 0; i < bloom.count; i++) {
        if (i > 0) {
            bloom_totals_add(&loading.before, &loading.newest);
        }
        loading.newest = bloom_subfilter(&bloom, i);
    }
    if (!check_parts(store, loading, load->elements)) {
        return false;
    }
    loading.elements = &collection.elements;
    CHECK(load_parts(loading, load->elements));
    collection_create(&store->map, &collection, load->expires_ms);
    return true;
}
