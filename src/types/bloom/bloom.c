#include "types/bloom/bloom.h"

#include "base/amounts.h"
#include "base/murmur.h"
#include "base/pause.h"
#include "base/portable_math.h"

/* ---- subfilters ---- */

/* Redis rounds both constants to 15 digits, and the sizes depend on that. */
static const double LN_2 = 0.693147180559945;
static const double LN_2_SQUARED = 0.480453013918201;

static const double ERROR_MAX = 0.25; /* A higher rate is lowered to this one. */

/* A subfilter's capacity and items, so that no sum overflows. */
static const uint64_t ITEMS_MAX = UINT64_C(1) << 48;

/* Returns 0 if the result would be out of range. */
static uint64_t hashes_for(double bits_per_item)
{
    const double exact = LN_2 * bits_per_item;
    if (!(exact > 0 && exact <= (double)BLOOM_HASHES_MAX)) {
        return 0;
    }
    const uint64_t whole = (uint64_t)exact;
    return (double)whole < exact ? whole + 1 : whole;
}

bool subfilter_is_valid(const struct bloom_totals *totals, const struct subfilter *subfilter)
{
    return totals->count < BLOOM_SUBFILTERS_MAX && subfilter->size > 0 &&
           subfilter->size % sizeof(uint64_t) == 0 &&
           subfilter->size <= BLOOM_SIZE_MAX - totals->size && subfilter->capacity > 0 &&
           subfilter->capacity <= ITEMS_MAX && subfilter->items <= ITEMS_MAX &&
           subfilter->error > 0 && subfilter->error < 1 && subfilter->hashes > 0 &&
           subfilter->hashes == hashes_for(subfilter->bits_per_item);
}

static bool compute(const struct bloom_totals *totals, uint64_t capacity, double error,
                    struct subfilter *ret_subfilter)
{
    const double bits_per_item = -portable_log(error) / LN_2_SQUARED;
    const double bits = (double)capacity * bits_per_item;
    if (!(bits <= 0x1p62)) {
        return false;
    }
    const struct subfilter subfilter = {
        .capacity = capacity,
        .size = ((uint64_t)bits + 63) / 64 * sizeof(uint64_t),
        .hashes = hashes_for(bits_per_item),
        .error = error,
        .bits_per_item = bits_per_item,
    };
    if (!subfilter_is_valid(totals, &subfilter)) {
        return false;
    }
    *ret_subfilter = subfilter;
    return true;
}

/* The rates of a scaling filter's subfilters add up to the requested one. */
bool subfilter_first(struct bloom_options options, uint64_t capacity, double error,
                     struct subfilter *ret_first)
{
    error = error < ERROR_MAX ? error : ERROR_MAX;
    return compute(&(struct bloom_totals){0}, capacity,
                   options.flags == BLOOM_SCALING ? error / 2 : error, ret_first);
}

bool subfilter_next(struct bloom_options options, const struct bloom_totals *totals,
                    const struct subfilter *full, struct subfilter *ret_next)
{
    return options.flags == BLOOM_SCALING && options.expansion <= ITEMS_MAX / full->capacity &&
           compute(totals, full->capacity * options.expansion, full->error / 2, ret_next);
}

/* ---- filters ---- */

enum {
    HEADER_NUMBER = 0,
    OPTIONS_SIZE = WORD_SIZE,
    INDEX_SHIFT = 32,
    PAUSE_PROBE = 50,
    BLOCK_BITS = 8 * BLOOM_BLOCK_SIZE,
    WORD_BITS = 8 * WORD_SIZE,
    BLOCK_OVERHEAD = 1 + WORD_SIZE + 5, /* the key and both sizes of an element, at most */
};

STATIC_CHECK(OPTIONS_SIZE + BLOOM_SUBFILTERS_MAX * SUBFILTER_ENCODED_SIZE <= VALUE_SIZE_MAX,
             "the header fits a chunk of a snapshot");

/* ---- the header ---- */

void subfilter_encode(const struct subfilter *subfilter, struct buf *out)
{
    buf_put_u64(out, subfilter->items);
    buf_put_u64(out, subfilter->capacity);
    buf_put_u64(out, subfilter->size);
    buf_put_u64(out, subfilter->hashes);
    buf_put_u64(out, double_to_bits(subfilter->error));
    buf_put_u64(out, double_to_bits(subfilter->bits_per_item));
}

struct subfilter subfilter_decode(const uint8_t bytes[SUBFILTER_ENCODED_SIZE])
{
    return (struct subfilter){
        .items = get_u64(bytes),
        .capacity = get_u64(bytes + 8),
        .size = get_u64(bytes + 16),
        .hashes = get_u64(bytes + 24),
        .error = double_from_bits(get_u64(bytes + 32)),
        .bits_per_item = double_from_bits(get_u64(bytes + 40)),
    };
}

static struct bloom view_of(const struct elements *elements, struct slice header)
{
    if (header.size < OPTIONS_SIZE) {
        return (struct bloom){.elements = elements};
    }
    return (struct bloom){
        .elements = elements,
        .header = header,
        .options = {.flags = get_u32(header.data), .expansion = get_u32(header.data + 4)},
        .count = (header.size - OPTIONS_SIZE) / SUBFILTER_ENCODED_SIZE,
    };
}

struct bloom bloom_of(const struct elements *elements)
{
    return view_of(elements, elements_first_words(elements));
}

static size_t subfilter_offset(size_t index)
{
    return OPTIONS_SIZE + index * SUBFILTER_ENCODED_SIZE;
}

struct subfilter bloom_subfilter(const struct bloom *bloom, size_t index)
{
    CHECK(index < bloom->count);
    return subfilter_decode(bloom->header.data + subfilter_offset(index));
}

struct bloom_totals bloom_totals(const struct bloom *bloom)
{
    struct bloom_totals totals = {0};
    for (size_t i = 0; i < bloom->count; i++) {
        const struct subfilter subfilter = bloom_subfilter(bloom, i);
        bloom_totals_add(&totals, &subfilter);
    }
    return totals;
}

void bloom_append(struct elements *elements, struct bloom_options options,
                  const struct subfilter *subfilter)
{
    uint8_t key[WORD_SIZE];
    struct buf header = {0};
    buf_append_slice(&header, bloom_of(elements).header);
    if (header.size == 0) {
        buf_put_u32(&header, options.flags);
        buf_put_u32(&header, options.expansion);
    }
    subfilter_encode(subfilter, &header);
    pause_point(header.size);
    (void)elements_put(elements, words_key(HEADER_NUMBER, key), buf_slice(&header));
    buf_done(&header);
}

void bloom_set_items(struct elements *elements, size_t index, uint64_t items)
{
    elements_set_first_word(elements, subfilter_offset(index) / WORD_SIZE, items);
}

static uint64_t all_blocks(const struct bloom_totals *totals)
{
    return totals->size / BLOOM_BLOCK_SIZE + totals->count;
}

static uint64_t bytes_of_all_blocks(const struct bloom_totals *totals)
{
    return totals->size + all_blocks(totals) * BLOCK_OVERHEAD;
}

uint64_t bloom_full_weight(const struct bloom_totals *totals)
{
    return elements_weight(all_blocks(totals), bytes_of_all_blocks(totals));
}

uint64_t bloom_growth(const struct bloom *bloom, const struct bloom_totals *totals, uint64_t blocks)
{
    const struct elements *elements = bloom->elements;
    const uint64_t whole = bytes_of_all_blocks(totals);
    const uint64_t stored = minus(elements->bytes, bloom->header.size + BLOCK_OVERHEAD);
    const uint64_t bytes =
        least(blocks * (BLOOM_BLOCK_SIZE + BLOCK_OVERHEAD), minus(whole, stored));
    return elements_weight(blocks, bytes);
}

/* ---- bitmaps ---- */

static uint64_t block_number(size_t index, uint64_t block)
{
    return (uint64_t)(index + 1) << INDEX_SHIFT | block;
}

struct bloom_position bloom_block_position(const struct element *block)
{
    const uint64_t number = words_number(block);
    return (struct bloom_position){.index = (size_t)(number >> INDEX_SHIFT) - 1,
                                   .offset = (number & UINT32_MAX) * BLOOM_BLOCK_SIZE};
}

void bloom_seek(const struct bloom *bloom, struct bloom_position position,
                struct elements_place *ret_place)
{
    uint8_t key[WORD_SIZE];
    const uint64_t number = block_number(position.index, position.offset / BLOOM_BLOCK_SIZE);
    (void)elements_find(bloom->elements, words_key(number, key), ret_place);
}

void bloom_read(const struct bloom *bloom, struct bloom_position from, size_t size, uint8_t *out)
{
    const uint64_t end = from.offset + size;
    struct elements_place place;
    memset(out, 0, size);
    bloom_seek(bloom, from, &place);
    for (struct element block; elements_next(bloom->elements, &place, &block);) {
        const struct bloom_position at = bloom_block_position(&block);
        if (at.index != from.index || at.offset >= end) {
            break;
        }
        const uint64_t first = larger(at.offset, from.offset);
        memcpy(out + (first - from.offset), block.value.data + (first - at.offset),
               least(at.offset + block.value.size, end) - first);
    }
}

void bloom_write(struct elements *elements, uint64_t bitmap_size, struct bloom_position from,
                 struct slice bytes)
{
    for (struct reader rest = reader_of(bytes); rest.left > 0;) {
        const size_t skipped = from.offset % BLOOM_BLOCK_SIZE;
        const size_t size = least(BLOOM_BLOCK_SIZE, bitmap_size - (from.offset - skipped));
        const uint64_t number = block_number(from.index, from.offset / BLOOM_BLOCK_SIZE);
        CHECK(skipped < size);
        const struct slice part = reader_bytes(&rest, least(rest.left, size - skipped));
        const struct slice before = elements_get_words(elements, number);
        uint8_t block[BLOOM_BLOCK_SIZE] = {0};
        uint8_t key[WORD_SIZE];
        if (before.size > 0) {
            memcpy(block, before.data, size);
        }
        memcpy(block + skipped, part.data, part.size);
        if (slice_first_nonzero(slice_of(block, size)) < size) {
            (void)elements_put(elements, words_key(number, key), slice_of(block, size));
        } else if (before.size > 0) {
            (void)elements_delete(elements, words_key(number, key));
        }
        from.offset += part.size;
    }
}

/* ---- items ---- */

struct bloom_hash bloom_hash(struct slice item)
{
    const uint64_t first = murmur_hash(item, 0xc6a4a7935bd1e995U);
    return (struct bloom_hash){.first = first, .step = murmur_hash(item, first)};
}

bool bloom_contains(const struct bloom *bloom, size_t from, struct bloom_hash hash,
                    uint64_t *probes)
{
    for (size_t index = bloom->count; index-- > from;) { /* The newest has the most items. */
        const struct subfilter subfilter = bloom_subfilter(bloom, index);
        uint64_t tested = 0;
        bool is_set = true;
        for (uint64_t at = hash.first; is_set && tested < subfilter.hashes; at += hash.step) {
            const uint64_t bit = at % (8 * subfilter.size);
            const struct slice block =
                elements_get_words(bloom->elements, block_number(index, bit / BLOCK_BITS));
            is_set = block.size > 0 && (block.data[bit % BLOCK_BITS / 8] >> bit % 8 & 1) != 0;
            tested++;
        }
        pause_point(tested * PAUSE_PROBE);
        *probes += tested;
        if (is_set) {
            return true;
        }
    }
    return false;
}

static __attribute__((noinline)) void insert_block(struct elements *elements, size_t index,
                                                   uint64_t bitmap_size, uint64_t bit)
{
    const uint64_t offset = bit / BLOCK_BITS * BLOOM_BLOCK_SIZE;
    uint8_t block[BLOOM_BLOCK_SIZE] = {0};
    uint8_t key[WORD_SIZE];
    block[bit % BLOCK_BITS / 8] = (uint8_t)(1 << bit % 8);
    (void)elements_put(elements, words_key(block_number(index, bit / BLOCK_BITS), key),
                       slice_of(block, least(BLOOM_BLOCK_SIZE, bitmap_size - offset)));
}

bool bloom_add(struct elements *elements, const struct bloom *bloom, struct bloom_hash hash)
{
    size_t index = bloom->count - 1;
    struct subfilter newest = bloom_subfilter(bloom, index);
    if (newest.items >= newest.capacity) {
        const struct bloom_totals totals = bloom_totals(bloom);
        if (!subfilter_next(bloom->options, &totals, &newest, &newest)) {
            return false;
        }
        bloom_append(elements, bloom->options, &newest);
        index++;
    }
    for (uint64_t i = 0, at = hash.first; i < newest.hashes; i++, at += hash.step) {
        const uint64_t bit = at % (8 * newest.size);
        if (!elements_set_bits(elements, block_number(index, bit / BLOCK_BITS),
                               bit % BLOCK_BITS / WORD_BITS, UINT64_C(1) << bit % WORD_BITS)) {
            insert_block(elements, index, newest.size, bit);
        }
    }
    bloom_set_items(elements, index, newest.items + 1);
    pause_point(newest.hashes * PAUSE_PROBE);
    return true;
}

/* ---- checking ---- */

static bool is_header_sound(const struct bloom *bloom)
{
    struct bloom_totals totals = {0};
    for (size_t i = 0; i < bloom->count; i++) {
        const struct subfilter subfilter = bloom_subfilter(bloom, i);
        if (!subfilter_is_valid(&totals, &subfilter)) {
            return false;
        }
        bloom_totals_add(&totals, &subfilter);
    }
    return bloom->count > 0 && bloom->header.size == subfilter_offset(bloom->count) &&
           bloom_flags_are_valid(bloom->options.flags);
}

static bool is_block_sound(const struct bloom *bloom, const struct element *block)
{
    if (block->key.size != WORD_SIZE || bloom_block_position(block).index >= bloom->count) {
        return false;
    }
    const struct bloom_position at = bloom_block_position(block);
    const uint64_t left = minus(bloom_subfilter(bloom, at.index).size, at.offset);
    return block->value.size == least(left, BLOOM_BLOCK_SIZE) &&
           slice_first_nonzero(block->value) < block->value.size;
}

/* The keys may have any size, so this must not use bloom_of. */
bool bloom_is_sound(const struct collection *collection)
{
    const struct elements *elements = &collection->elements;
    struct elements_place place;
    struct element element;
    elements_seek(elements, 0, &place);
    if (!elements_next(elements, &place, &element) || element.key.size != WORD_SIZE ||
        words_number(&element) != HEADER_NUMBER) {
        return false;
    }
    const struct bloom bloom = view_of(elements, element.value);
    bool is_sound = is_header_sound(&bloom);
    while (is_sound && elements_next(elements, &place, &element)) {
        is_sound = is_block_sound(&bloom, &element);
    }
    return is_sound;
}
