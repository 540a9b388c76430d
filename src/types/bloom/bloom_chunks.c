/*
 * BF.SCANDUMP and BF.LOADCHUNK, in Redis's format. The first chunk is a header, with the
 * iterator 1. Each further chunk is part of one bitmap. Its iterator is 1 plus the offset of its
 * end, as if all bitmaps were concatenated.
 *
 *     header       items u64 │ number of subfilters u32 │ flags u32 │ expansion u32 │ subfilters
 *     subfilter    bytes u64 │ bits u64 │ items u64 │ error f64 │ bits per item f64 │ hashes u32 │
 *                  capacity u64 │ 0 u8
 */
#include "base/amounts.h"
#include "base/number.h"
#include "store/large_values/large_elements.h"
#include "types/bloom/bloom_kind.h"

enum {
    /* Redis returns 16 MiB. A smaller chunk fits a log entry, so loading it needs no upload. */
    CHUNK_SIZE_MAX = LIMIT(512 * 1024, 2048),
    HEADER_ITERATOR = 1,
    WORK_BLOCK = WORK_ELEMENT + BLOOM_BLOCK_SIZE * WORK_NEW_BYTE,
};

static const char bad_data[] = "ERR received bad data";

/* Converts an offset in the concatenated bitmaps. Returns false if it is past their end. */
static bool locate(const struct bloom *bloom, uint64_t offset, struct bloom_position *ret_position)
{
    for (size_t index = 0; index < bloom->count; index++) {
        const uint64_t size = bloom_subfilter(bloom, index).size;
        if (offset < size) {
            *ret_position = (struct bloom_position){.index = index, .offset = offset};
            return true;
        }
        offset -= size;
    }
    return false;
}

/* ---- BF.SCANDUMP ---- */

static void put_header(const struct bloom *bloom, struct buf *out)
{
    buf_put_u64(out, bloom_totals(bloom).items);
    buf_put_u32(out, (uint32_t)bloom->count);
    buf_put_u32(out, bloom->options.flags);
    buf_put_u32(out, bloom->options.expansion);
    for (size_t i = 0; i < bloom->count; i++) {
        const struct subfilter subfilter = bloom_subfilter(bloom, i);
        buf_put_u64(out, subfilter.size);
        buf_put_u64(out, 8 * subfilter.size);
        buf_put_u64(out, subfilter.items);
        buf_put_u64(out, double_to_bits(subfilter.error));
        buf_put_u64(out, double_to_bits(subfilter.bits_per_item));
        buf_put_u32(out, (uint32_t)subfilter.hashes);
        buf_put_u64(out, subfilter.capacity);
        buf_put_u8(out, 0);
    }
}

void bloom_execute_scandump(struct store *store, struct reader *arguments, struct reply *)
{
    struct buf *page = &store->page;
    struct collection collection;
    struct bloom bloom;
    struct bloom_position from;
    int64_t iterator;
    if (!read_bloom(store, reader_sized(arguments), &collection, &bloom)) {
        return;
    }
    if (!number_parse(reader_sized(arguments), &iterator)) {
        (void)fail(store, "ERR Second argument must be numeric");
        return;
    }
    (void)reply_put_many(page, VALUE_ARRAY, 2);
    if (iterator == 0) {
        buf_clear(&store->value);
        put_header(&bloom, &store->value);
        reply_put_integer(page, HEADER_ITERATOR);
        reply_put_bytes(page, buf_slice(&store->value));
    } else if (locate(&bloom, (uint64_t)iterator - 1, &from)) {
        const size_t size =
            least(bloom_subfilter(&bloom, from.index).size - from.offset, CHUNK_SIZE_MAX);
        reply_put_integer(page, iterator + (int64_t)size);
        buf_put_u8(page, VALUE_BYTES);
        buf_put_u32(page, (uint32_t)size);
        bloom_read(&bloom, from, size, buf_extend(page, size));
    } else {
        reply_put_integer(page, 0);
        reply_put_bytes(page, slice_of_string(""));
    }
}

/* ---- BF.LOADCHUNK ---- */

static bool read_subfilter(struct reader *header, const struct bloom_totals *totals,
                           struct subfilter *ret_subfilter)
{
    ret_subfilter->size = reader_u64(header);
    const uint64_t bits = reader_u64(header);
    ret_subfilter->items = reader_u64(header);
    ret_subfilter->error = double_from_bits(reader_u64(header));
    ret_subfilter->bits_per_item = double_from_bits(reader_u64(header));
    ret_subfilter->hashes = reader_u32(header);
    ret_subfilter->capacity = reader_u64(header);
    return reader_u8(header) == 0 && !header->failed && bits == 8 * ret_subfilter->size &&
           subfilter_is_valid(totals, ret_subfilter);
}

/* Adds the subfilters to a new collection. After an error, the caller must discard it. */
static bool load_header(struct store *store, struct collection *collection, struct reader header)
{
    const uint64_t items = reader_u64(&header);
    const uint32_t count = reader_u32(&header);
    struct bloom_options options;
    options.flags = reader_u32(&header);
    options.expansion = reader_u32(&header);
    struct bloom_totals totals = {0};
    while (totals.count < count && bloom_flags_are_valid(options.flags)) {
        struct subfilter subfilter;
        if (!read_subfilter(&header, &totals, &subfilter)) {
            const bool is_too_large =
                !header.failed && subfilter.size > BLOOM_SIZE_MAX - totals.size;
            return is_too_large ? fail_bloom_size(store) : fail(store, bad_data);
        }
        note_work(store, WORK_ELEMENT + totals.count * WORK_ELEMENT_READ);
        bloom_append(&collection->elements, options, &subfilter);
        bloom_totals_add(&totals, &subfilter);
    }
    return (totals.count > 0 && reader_finished(&header) && items == totals.items) ||
           fail(store, bad_data);
}

static bool load_bits(struct store *store, struct collection *collection, int64_t iterator,
                      struct element_value data, struct reply *reply)
{
    const struct bloom bloom = bloom_of(&collection->elements);
    const struct string_value bytes = element_value_string(data);
    struct bloom_position at;
    if (iterator <= 0 || (uint64_t)iterator < bytes.size) {
        return fail(store, bad_data);
    }
    if (!locate(&bloom, (uint64_t)iterator - bytes.size - 1, &at)) {
        return fail(store, "ERR invalid offset - no link found");
    }
    const uint64_t bitmap_size = bloom_subfilter(&bloom, at.index).size;
    if (bytes.size > bitmap_size - at.offset) {
        return fail(store, "ERR invalid chunk - Too big for current filter");
    }
    const struct bloom_totals totals = bloom_totals(&bloom);
    const uint64_t blocks = bytes.size / BLOOM_BLOCK_SIZE + 2;
    if (!spend_work(store, blocks * WORK_BLOCK, reply) ||
        !growth_fits(store, bloom_growth(&bloom, &totals, blocks), reply)) {
        return false;
    }
    for (size_t done = 0; done < bytes.size;) {
        const struct slice piece = string_value_piece(&bytes, done, bytes.size);
        bloom_write(&collection->elements, bitmap_size, at, piece);
        at.offset += piece.size;
        done += piece.size;
    }
    return true;
}

void bloom_execute_loadchunk(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct collection collection;
    int64_t iterator;
    if (!number_parse(reader_sized(arguments), &iterator)) {
        (void)fail(store, "ERR Second argument must be numeric");
        return;
    }
    const struct element_value data = element_argument(store, reader_sized(arguments));
    if (!open_collection(store, key, TYPE_BLOOM, &collection)) {
        return;
    }
    if (bloom_of(&collection.elements).count > 0) {
        if (!load_bits(store, &collection, iterator, data, reply)) {
            return;
        }
    } else if (iterator != HEADER_ITERATOR || data.is_large) {
        (void)fail(store, iterator != HEADER_ITERATOR ? "ERR not found" : bad_data);
        return;
    } else if (!load_header(store, &collection, reader_of(data.bytes))) {
        collection_discard(&store->map, &collection);
        return;
    }
    collection_close(&store->map, &collection);
    reply_put_ok(&store->page);
}

/* ---- replicas ---- */

static void emit_chunk(struct emitter *out, struct emitter_key key, uint64_t iterator,
                       struct slice bytes)
{
    emitter_key_command(out, "BF.LOADCHUNK", key);
    emitter_number(out, (int64_t)iterator);
    emitter_bytes(out, bytes);
}

/* Sends the blocks that differ. No command changes the header of an existing filter. */
bool bloom_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                     const struct item *after)
{
    static const uint8_t zeros[BLOOM_BLOCK_SIZE];
    const struct collection old = compared_collection(before, TYPE_BLOOM);
    const struct collection new = collection_of_item(after, 0);
    const struct bloom bloom = bloom_of(&new.elements);
    if (before != NULL && !slice_equal(bloom_of(&old.elements).header, bloom.header)) {
        return false;
    }
    struct elements_diff diff;
    elements_diff_begin(&diff, &old.elements, &new.elements);
    if (before == NULL) {
        struct buf header = {0};
        put_header(&bloom, &header);
        emit_chunk(out, key, HEADER_ITERATOR, buf_slice(&header));
        buf_done(&header);
        elements_diff_skip(&diff.after, 1);
    }
    size_t index = 0;
    uint64_t first_iterator = 1; /* of the subfilter with that index */
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        const bool is_stored = diff.after.has_element;
        const struct element *block = is_stored ? &diff.after.element : &diff.before.element;
        const struct bloom_position at = bloom_block_position(block);
        for (; index < at.index; index++) {
            first_iterator += bloom_subfilter(&bloom, index).size;
        }
        emit_chunk(out, key, first_iterator + at.offset + block->value.size,
                   is_stored ? block->value : slice_of(zeros, block->value.size));
    }
    return true;
}
