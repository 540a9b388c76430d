/*
 * Bitmaps: strings as arrays of bits. The first bit is the highest of the first byte. Bits past the
 * end of a value are 0.
 */
#include "types/bitmap/bitmap.h"
#include "base/amounts.h"
#include "base/limits.h"
#include "store/commands/arguments.h"
#include "store/commands/call_numbers.h"
#include "store/commands/operations.h"
#include "types/bitmap/popcount.h"
#include "types/effects/verbatim.h"

/* ---- one bit ---- */

struct bit {
    size_t byte;
    uint8_t mask;
};

static struct bit bit_at(uint64_t offset)
{
    return (struct bit){.byte = (size_t)(offset / 8), .mask = (uint8_t)(0x80 >> offset % 8)};
}

/* Reads the position of a bit that a value can have. */
static bool parse_bit(struct store *store, struct slice argument, struct bit *ret_bit)
{
    static const char text[] = "ERR bit offset is not an integer or out of range";
    int64_t offset = 0;
    if (!parse_count(store, argument, 0, text, &offset)) {
        return false;
    }
    if (offset / 8 >= bitmap_size_max(store)) {
        return fail(store, text);
    }
    *ret_bit = bit_at((uint64_t)offset);
    return true;
}

static bool has_bit(struct slice value, struct bit bit)
{
    return (value.data[bit.byte] & bit.mask) != 0;
}

static uint8_t byte_of(const struct string_value *string, struct bit bit)
{
    uint8_t byte;
    string_value_read(string, bit.byte, 1, &byte);
    return byte;
}

static void execute_getbit(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct bit bit;
    if (!parse_bit(store, reader_sized(arguments), &bit)) {
        return;
    }
    struct item room;
    const struct item *item = map_read(&store->map, key, &room);
    if (fits_type(store, item == NULL || item_is_string(item))) {
        const struct string_value string = string_value_of(item);
        reply_put_integer(&store->page, (byte_of(&string, bit) & bit.mask) != 0);
    }
}

/* As in Redis, nothing is written if the value already has this bit. */
static void execute_setbit(struct store *store, struct reader *arguments, struct reply *reply)
{
    static const char text[] = "ERR bit is not an integer or out of range";
    const struct slice key = reader_sized(arguments);
    struct bit bit;
    int64_t wanted = 0;
    if (!parse_bit(store, reader_sized(arguments), &bit) ||
        !parse_count(store, reader_sized(arguments), 0, text, &wanted)) {
        return;
    }
    if (wanted > 1) {
        (void)fail(store, text);
        return;
    }
    struct item_place place;
    const struct item *item = map_locate(&store->map, key, &place);
    if (!fits_type(store, item == NULL || item_is_string(item))) {
        return;
    }
    const struct string_value before = string_value_of(item);
    const uint8_t old_byte = byte_of(&before, bit);
    const uint8_t byte = (uint8_t)(wanted == 1 ? old_byte | bit.mask : old_byte & ~bit.mask);
    const bool had_bit = (old_byte & bit.mask) != 0;
    const bool grows = bit.byte >= before.size;
    const size_t size = grows ? bit.byte + 1 : before.size;
    const bool is_large = size > VALUE_SIZE_MAX;
    const bool changes = grows || byte != old_byte;
    if (changes && !spend_work(store,
                               is_large ? blocks_write_work(store, &before, 1, 1)
                                        : string_edit_work(store, item, size, 1),
                               reply)) {
        return;
    }
    if (changes && is_large) {
        (void)string_value_write_key(&store->map, key, bit.byte, slice_of(&byte, 1));
    } else if (changes) {
        string_edit_begin(store, &place, item, size)[bit.byte] = byte;
        string_edit_end(store, key, &place, item, reply);
    }
    reply_put_integer(&store->page, had_bit);
}

/* ---- ranges of bits ---- */

/* The bits from `first` up to but not including `end`. */
struct bit_range {
    uint64_t first;
    uint64_t end;
};

/* The arguments "[start [end [BYTE | BIT]]]". */
struct range_request {
    int64_t start;
    int64_t end;
    bool has_end;
    bool is_bits;
};

/* Redis 7.0 does not look at the range for a missing key. */
static bool always_checks_range(const struct store *store)
{
    return store->is_newer && map_is_redis_8(&store->map);
}

static bool parse_range(struct store *store, struct reader *arguments, bool needs_end,
                        struct range_request *ret_request)
{
    struct range_request request = {.end = -1};
    const size_t count = reader_count_sized(*arguments);
    if (count > 3 || (count == 1 && needs_end)) {
        return fail_syntax(store);
    }
    if (arguments->left > 0 && !parse_integer(store, reader_sized(arguments), &request.start)) {
        return false;
    }
    if (arguments->left > 0) {
        request.has_end = true;
        if (!parse_integer(store, reader_sized(arguments), &request.end)) {
            return false;
        }
    }
    /* Such a range is empty whatever the value is. Redis 7.0's BITCOUNT then ignores the unit. */
    const bool is_empty = request.start < 0 && request.end < 0 && request.start > request.end;
    if (arguments->left > 0 && (!is_empty || !needs_end || always_checks_range(store))) {
        const struct slice unit = reader_sized(arguments);
        request.is_bits = slice_is_word(unit, "bit");
        if (!request.is_bits && !slice_is_word(unit, "byte")) {
            return fail_syntax(store);
        }
    }
    *ret_request = request;
    return true;
}

/* Negative positions count from the end. An empty range has an `end` that is not above `first`. */
static struct bit_range range_of(const struct range_request *request, size_t value_size)
{
    const int64_t unit = request->is_bits ? 1 : 8;
    const int64_t size = (int64_t)value_size * 8 / unit;
    int64_t start = request->start < 0 ? request->start + size : request->start;
    int64_t last = request->end < 0 ? request->end + size : request->end;
    start = start < 0 ? 0 : start;
    last = last < 0 ? 0 : last;
    last = last >= size ? size - 1 : last;
    if (start > last) {
        return (struct bit_range){0};
    }
    return (struct bit_range){.first = (uint64_t)(start * unit),
                              .end = (uint64_t)((last + 1) * unit)};
}

/* Returns the byte with all bits outside the range set to 0. */
static uint8_t byte_within(struct slice value, size_t byte, const struct bit_range *range)
{
    unsigned bits = value.data[byte];
    const uint64_t first = (uint64_t)byte * 8;
    if (range->first > first) {
        bits &= 0xffU >> (range->first - first);
    }
    if (range->end < first + 8) {
        bits &= 0xffU << (first + 8 - range->end);
    }
    return (uint8_t)bits;
}

static uint64_t count_piece(struct slice value, const struct bit_range *range)
{
    const size_t first = (size_t)(range->first / 8);
    const size_t last = (size_t)((range->end - 1) / 8);
    /* Whole bytes are counted, and then the bits outside the range are subtracted. */
    const unsigned before = value.data[first] ^ byte_within(value, first, range);
    const unsigned after = last > first ? value.data[last] ^ byte_within(value, last, range) : 0;
    return popcount_bytes(slice_of(value.data + first, last + 1 - first)) -
           (uint64_t)__builtin_popcount(before << 8 | after);
}

/* Returns the position of the first bit with this value, or range->end if there is none. */
static uint64_t find_in_piece(struct slice value, const struct bit_range *range, bool wanted)
{
    const uint8_t without = wanted ? 0 : 0xff;
    uint64_t at = range->first;
    while (at < range->end) {
        if (at % 8 == 0 && at + 64 <= range->end &&
            get_u64(value.data + at / 8) == (wanted ? 0 : UINT64_MAX)) {
            at += 64;
        } else if (at % 8 == 0 && value.data[at / 8] == without) {
            at += 8;
        } else if (has_bit(value, bit_at(at)) == wanted) {
            return at;
        } else {
            at++;
        }
    }
    return range->end;
}

/* Takes the next piece of a string off a range that is not empty. `ret_bits` are those bits of the
 * piece that were in the range. */
static struct slice take_piece(const struct string_value *string, struct bit_range *range,
                               struct bit_range *ret_bits)
{
    const uint64_t begin = range->first / 8 * 8;
    const struct slice piece = string_value_piece(string, begin / 8, (range->end + 7) / 8);
    const uint64_t end = begin + piece.size * 8 < range->end ? begin + piece.size * 8 : range->end;
    *ret_bits = (struct bit_range){.first = range->first - begin, .end = end - begin};
    range->first = end;
    return piece;
}

static uint64_t count_bits(const struct string_value *string, struct bit_range range)
{
    uint64_t count = 0;
    while (range.first < range.end) {
        struct bit_range bits;
        const struct slice piece = take_piece(string, &range, &bits);
        count += string_value_is_gap(piece) ? 0 : count_piece(piece, &bits);
    }
    return count;
}

/* As find_in_piece, for a whole string. */
static uint64_t find_bit(const struct string_value *string, struct bit_range range, bool wanted)
{
    while (range.first < range.end) {
        struct bit_range bits;
        const struct slice piece = take_piece(string, &range, &bits);
        const uint64_t found =
            wanted && string_value_is_gap(piece) ? bits.end : find_in_piece(piece, &bits, wanted);
        if (found < bits.end) {
            return range.first - (bits.end - found);
        }
    }
    return range.end;
}

/* Returns how many bytes must be read for this many bits. */
static uint64_t bytes_to_read(const struct store *store, const struct string_value *string,
                              uint64_t bits)
{
    const uint64_t most = string_read_size(string, bits / 8);
    return work_estimate(store, least(bits / 8, most), most);
}

static void execute_bitcount(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct item room;
    const struct item *item = map_read(&store->map, key, &room);
    if (!fits_type(store, item == NULL || item_is_string(item))) {
        return;
    }
    if (item == NULL && !always_checks_range(store)) {
        reply_put_integer(&store->page, 0);
        return;
    }
    struct range_request request;
    if (!parse_range(store, arguments, true, &request)) {
        return;
    }
    const struct string_value string = string_value_of(item);
    const struct bit_range range = range_of(&request, string.size);
    const bool is_empty =
        range.end == 0 || (request.start < 0 && request.end < 0 && request.start > request.end);
    if (spend_work(store, bytes_to_read(store, &string, range.end - range.first) / 2, reply)) {
        reply_put_integer(&store->page, is_empty ? 0 : (int64_t)count_bits(&string, range));
    }
}

static void execute_bitpos(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    int64_t bit = 0;
    if (!parse_integer(store, reader_sized(arguments), &bit)) {
        return;
    }
    if (bit != 0 && bit != 1) {
        (void)fail(store, "ERR The bit argument must be 1 or 0.");
        return;
    }
    struct item room;
    const struct item *item = map_read(&store->map, key, &room);
    struct range_request request;
    if (item == NULL) {
        if (!always_checks_range(store) || parse_range(store, arguments, false, &request)) {
            reply_put_integer(&store->page, bit == 1 ? -1 : 0);
        }
        return;
    }
    if (!fits_type(store, item_is_string(item)) ||
        !parse_range(store, arguments, false, &request)) {
        return;
    }
    const struct string_value string = string_value_of(item);
    const struct bit_range range = range_of(&request, string.size);
    if (!spend_work(store,
                    work_estimate(store, 0, bytes_to_read(store, &string, range.end - range.first)),
                    reply)) {
        return;
    }
    const uint64_t found = find_bit(&string, range, bit == 1);
    const uint64_t work = bytes_to_read(store, &string, found - range.first) / 4;
    if (!spend_work(store, work_estimate(store, work, 0), reply)) {
        return;
    }
    /* Without an end, the zeros behind the value count, too. */
    const bool is_found = range.end != 0 && (found < range.end || (bit == 0 && !request.has_end));
    reply_put_integer(&store->page, is_found ? (int64_t)found : -1);
}

/* ---- for replicas ---- */

static bool bitop_is_classic(struct reader arguments)
{
    const struct slice operation = reader_sized(&arguments);
    return slice_is_word(operation, "and") || slice_is_word(operation, "or") ||
           slice_is_word(operation, "xor") || slice_is_word(operation, "not");
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "bitmap"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("bitcount"),
     .number = 2001,
     .newer = {.number = 2008, .level = LEVEL_BIT_RANGES},
     .arity = -2,
     .flags = ROW_READS,
     .since = "2.6.0",
     .complexity = "O(N), N bytes of the range",
     .summary = "Counts the set bits in a value",
     .syntax = "key [start:integer end:integer [BYTE | BIT]]",
     .execute = ON_SERVER(execute_bitcount)},
    {.name = WITH_DEFAULTS("bitop"),
     .number = BITOP_NUMBER,
     .newer = {.number = BITOP_NEWER_NUMBER},
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 2, .last = -1, .step = 1},
     .key_uses = {"OW update", "RO access"},
     .verbatim = {.emit = ON_SERVER(verbatim_call),
                  .number_max = BITOP_NEWER_NUMBER,
                  .accepts = bitop_is_classic},
     .traits = LIMITS_OWN_WORK | IS_COSTLY,
     .since = "2.6.0",
     .complexity = "O(N), N bytes of all values",
     .summary = "Combines the bits of several values, and stores the result",
     .syntax = "operation destkey:key key...",
     .event = "set",
     .execute = ON_SERVER(execute_bitop)},
    {.name = WITH_DEFAULTS("bitpos"),
     .number = 2003,
     .newer = {.number = 2009, .level = LEVEL_BIT_RANGES},
     .arity = -3,
     .flags = ROW_READS,
     .since = "2.8.7",
     .complexity = "O(N), N bytes of the range",
     .summary = "Finds the first 0 or 1 bit in a value",
     .syntax = "key bit:integer [start:integer [end:integer [BYTE | BIT]]]",
     .execute = ON_SERVER(execute_bitpos)},
    {.name = WITH_DEFAULTS("getbit"),
     .number = 2004,
     .arity = 3,
     .flags = ROW_READS | ROW_FAST,
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Returns a bit of a value",
     .syntax = "key offset",
     .execute = ON_SERVER(execute_getbit)},
    {.name = WITH_DEFAULTS("setbit"),
     .number = 2005,
     .newer = {.number = 2006},
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .verbatim = {.emit = ON_SERVER(verbatim_call), .number_max = 2006},
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Sets or clears a bit of a value, and returns the old bit",
     .syntax = "key offset value:integer",
     .execute = ON_SERVER(execute_setbit)},
};

const struct command_rows bitmap_rows = COMMAND_ROWS(rows);
