/*
 * BITFIELD: integers of any width in a string. Bit 0 of the string is the most significant bit of
 * its first byte, and integers are stored most significant bit first.
 */
#include "base/limits.h"
#include "base/number.h"
#include "base/pause.h"
#include "store/commands/arguments.h"
#include "store/commands/operations.h"
#include "types/bitmap/bitmap.h"
#include "types/effects/verbatim.h"

/* ---- requests ---- */

enum field_verb {
    FIELD_GET,
    FIELD_SET,
    FIELD_ADD, /* INCRBY */
};

enum field_overflow {
    OVERFLOW_WRAP,
    OVERFLOW_SATURATE,
    OVERFLOW_FAIL,
};

/* A part of a request, such as "INCRBY i8 16 1". */
struct field_request {
    enum field_verb verb;
    enum field_overflow overflow;
    bool is_signed;
    unsigned width;  /* in bits */
    uint64_t offset; /* of the first bit */
    int64_t number;  /* to store or to add */
};

/* Reads a type such as u8 or i64. */
static bool parse_type(struct store *store, struct slice word, struct field_request *request)
{
    int64_t width = 0;
    const bool is_signed = word.size > 0 && word.data[0] == 'i';
    const bool is_type = word.size > 1 && (is_signed || word.data[0] == 'u') &&
                         number_parse(slice_of(word.data + 1, word.size - 1), &width);
    if (!is_type || width < 1 || width > (is_signed ? 64 : 63)) {
        return fail(store, "ERR Invalid bitfield type. Use something like i16 u8. "
                           "Note that u64 is not supported but i64 is.");
    }
    request->is_signed = is_signed;
    request->width = (unsigned)width;
    return true;
}

/* Reads the place of an integer: its first bit; or #N, as if all before it had the same width. */
static bool parse_offset(struct store *store, struct slice word, struct field_request *request)
{
    const bool is_index = word.size > 0 && word.data[0] == '#';
    const struct slice digits = is_index ? slice_after(word, 1) : word;
    const int64_t unit = is_index ? request->width : 1;
    int64_t offset = 0;
    if (!number_parse(digits, &offset) || offset < 0 ||
        offset > bitmap_size_max(store) * 8 / unit || offset * unit / 8 >= bitmap_size_max(store)) {
        return fail(store, "ERR bit offset is not an integer or out of range");
    }
    request->offset = (uint64_t)(offset * unit);
    return true;
}

static bool parse_overflow(struct store *store, struct slice word,
                           enum field_overflow *ret_overflow)
{
    static const char *const words[] = {"wrap", "sat", "fail"};
    *ret_overflow = (enum field_overflow)slice_find_word(word, words, sizeof words / sizeof *words);
    return *ret_overflow <= OVERFLOW_FAIL || fail(store, "ERR Invalid OVERFLOW type specified");
}

/*
 * Reads the next part that is no OVERFLOW, whose choice holds for all parts behind it. Returns
 * false after the last one; and also for a mistake, for which it puts an error.
 */
static bool next_request(struct store *store, struct reader *arguments,
                         struct field_request *request)
{
    pause_point(4 * PAUSE_COMPARE);
    while (arguments->left > 0) {
        static const char *const verbs[] = {"get", "set", "incrby", "overflow"};
        static const size_t counts[] = {2, 3, 3, 1};
        const struct slice word = reader_sized(arguments);
        struct slice words[3] = {0};
        const size_t verb = slice_find_word(word, verbs, 4);
        for (size_t i = 0; verb < 4 && i < counts[verb]; i++) {
            if (arguments->left == 0) {
                return fail_syntax(store);
            }
            words[i] = reader_sized(arguments);
        }
        if (verb >= 4) {
            return fail_syntax(store);
        }
        if (verb < 3) {
            request->verb = (enum field_verb)verb;
            return parse_type(store, words[0], request) && parse_offset(store, words[1], request) &&
                   (verb == FIELD_GET || parse_integer(store, words[2], &request->number));
        }
        if (!parse_overflow(store, words[0], &request->overflow)) {
            return false;
        }
    }
    return false;
}

/* Checks all parts. Returns false after it has put an error. `ret_count` is their number, and
 * `ret_size` the smallest size of a value that has room for all that are written; 0: none is. */
static bool check_requests(struct store *store, struct reader arguments, size_t *ret_count,
                           size_t *ret_size)
{
    const size_t before = store->page.size;
    struct field_request request = {0};
    size_t count = 0;
    size_t size = 0;
    for (; next_request(store, &arguments, &request); count++) {
        const size_t end = (size_t)((request.offset + request.width + 7) / 8);
        size = request.verb != FIELD_GET && end > size ? end : size;
    }
    if (store->page.size > before) {
        return false;
    }
    *ret_count = count;
    *ret_size = size;
    return true;
}

/* ---- integers in a value ---- */

enum { FIELD_BYTES_MAX = 9 };

/* Returns how many bytes have bits of the integer. */
static size_t field_bytes(const struct field_request *request)
{
    return (request->offset % 8 + request->width + 7) / 8;
}

/* Numbers have 128 bits here, which is enough for each sum, so that no overflow is missed. */
static __int128 read_field(const struct string_value *value, const struct field_request *request)
{
    uint8_t bytes[FIELD_BYTES_MAX];
    string_value_read(value, request->offset / 8, field_bytes(request), bytes);
    uint64_t bits = 0;
    for (uint64_t at = request->offset % 8; at < request->offset % 8 + request->width; at++) {
        bits = bits << 1 | ((uint64_t)bytes[at / 8] >> (7 - at % 8) & 1);
    }
    const bool is_negative = request->is_signed && (bits >> (request->width - 1) & 1) != 0;
    return is_negative ? (__int128)bits - ((__int128)1 << request->width) : (__int128)bits;
}

/* The value is an owned string in blocks, or has the bytes from string_edit_begin. */
static void write_field(struct string_value *value, const struct field_request *request,
                        __int128 number)
{
    uint8_t bytes[FIELD_BYTES_MAX] = {0};
    const size_t size = field_bytes(request);
    string_value_read(value, request->offset / 8, size, bytes);
    for (unsigned i = 0; i < request->width; i++) {
        const uint64_t at = request->offset % 8 + request->width - 1 - i;
        const uint8_t mask = (uint8_t)(0x80 >> at % 8);
        const bool bit = ((uint64_t)number >> i & 1) != 0;
        bytes[at / 8] = (uint8_t)(bit ? bytes[at / 8] | mask : bytes[at / 8] & ~mask);
    }
    if (string_value_has_blocks(value)) {
        string_value_write(value, request->offset / 8, slice_of(bytes, size));
    } else {
        memcpy((uint8_t *)(uintptr_t)value->bytes + request->offset / 8, bytes, size);
    }
}

/* Makes a number fit the type. Returns false if it does not and OVERFLOW FAIL holds. */
static bool fit_field(const struct field_request *request, __int128 *number)
{
    const __int128 values = (__int128)1 << request->width;
    const __int128 low = request->is_signed ? -values / 2 : 0;
    const __int128 high = low + values - 1;
    if (*number >= low && *number <= high) {
        return true;
    }
    if (request->overflow == OVERFLOW_SATURATE) {
        *number = *number < low ? low : high;
    } else {
        const __int128 wrapped = (*number - low) % values;
        *number = (wrapped < 0 ? wrapped + values : wrapped) + low;
    }
    return request->overflow != OVERFLOW_FAIL;
}

/* Executes a part that writes, and puts its result. Returns whether it has changed
 * something. */
static bool change_field(struct store *store, struct string_value *value,
                         const struct field_request *request)
{
    const __int128 before = read_field(value, request);
    /* An unsigned type takes the bits of a negative number, which is then too large for it. */
    const __int128 given =
        request->is_signed ? request->number : (__int128)(uint64_t)request->number;
    __int128 after = request->verb == FIELD_SET ? given : before + request->number;
    if (!fit_field(request, &after)) {
        reply_put_null(&store->page);
        return false;
    }
    write_field(value, request, after);
    reply_put_integer(&store->page, (int64_t)(request->verb == FIELD_SET ? before : after));
    return before != after;
}

/* ---- commands ---- */

/* Returns true if a large string can be changed in place: no write needs memory, and no other key
 * or snapshot shares its blocks. Otherwise the command works on a copy, which it can drop if that
 * outgrows the memory budget. */
static bool prepare_patch(struct store *store, struct item_place *place,
                          const struct string_value *value, struct reader arguments)
{
    if (!string_value_has_blocks(value)) {
        return false;
    }
    for (struct field_request request = {0}; next_request(store, &arguments, &request);) {
        if (request.verb != FIELD_GET &&
            !string_value_keeps_blocks(value, request.offset / 8, field_bytes(&request))) {
            return false;
        }
    }
    (void)items_own_value(&store->map.database->items, place, &store->map.garbage);
    return !elements_is_shared(&value->blocks);
}

/* Makes the value writable with at least this size, for write_field. Returns false, with the status
 * set, if that is too much work for so many parts. */
static bool begin_change(struct store *store, struct item_place *place, const struct item *item,
                         struct string_value *value, size_t size, size_t count, bool patches,
                         struct reply *reply)
{
    size = size > value->size ? size : value->size;
    const bool is_large = size > VALUE_SIZE_MAX;
    if (!spend_work(store,
                    is_large ? blocks_write_work(store, value, 1 + count, 0)
                             : string_edit_work(store, item, size, count),
                    reply)) {
        return false;
    }
    if (!is_large) {
        *value = string_value_of_bytes(slice_of(string_edit_begin(store, place, item, size), size));
    } else if (!patches) {
        *value = string_value_copy(value);
        string_value_write(value, size, slice_of(NULL, 0));
    }
    return true;
}

/* Stores that value if it has changed. `item` has the old value, or is NULL. */
static void end_change(struct store *store, struct slice key, struct item_place *place,
                       const struct item *item, struct string_value *value, bool has_changed,
                       struct reply *reply)
{
    enum { PATH_NODES = 8 }; /* what a write to one block has copied, at most */
    if (!has_changed) {
        string_value_drop(value, &store->map.garbage);
    } else if (string_value_has_blocks(value)) {
        const struct string_value before = string_value_of(item);
        string_value_store(&store->map, place, key, value,
                           item == NULL ? 0 : item->facts.expires_ms);
        map_count_shared(&store->map, string_value_weight(&before));
    } else {
        string_edit_end(store, key, place, item, reply);
    }
    (void)map_lazy_free_step(&store->map, PATH_NODES);
}

static void execute_bitfield(struct store *store, struct reader *arguments, struct reply *reply)
{
    const bool may_write = (store->row->flags & ROW_WRITES) != 0; /* not BITFIELD_RO */
    const struct slice key = reader_sized(arguments);
    size_t count = 0;
    size_t size = 0;
    if (!check_requests(store, *arguments, &count, &size)) {
        return;
    }
    if (size > 0 && !may_write) {
        (void)fail(store, "ERR BITFIELD_RO only supports the GET subcommand");
        return;
    }
    struct item_place place;
    const struct item *item = map_locate(&store->map, key, &place);
    if (!fits_type(store, item == NULL || item_is_string(item)) ||
        !integers_fit(store, count, reply)) {
        return;
    }
    if ((int64_t)size > bitmap_size_max(store)) {
        reply->status = KV_ERR_VALUE_TOO_LARGE;
        return;
    }
    struct string_value value = string_value_of(item);
    bool changes = size > value.size;
    const bool patches = size > 0 && prepare_patch(store, &place, &value, *arguments);
    if (size > 0 && !begin_change(store, &place, item, &value, size, count, patches, reply)) {
        return;
    }
    struct field_request request = {0};
    (void)reply_put_many(&store->page, VALUE_ARRAY, count);
    const uint64_t weight_before = string_value_weight(&value);
    bool fits = true;
    while (fits && next_request(store, arguments, &request)) {
        if (request.verb != FIELD_GET) {
            changes = change_field(store, &value, &request) || changes;
            const uint64_t weight = string_value_weight(&value);
            fits = weight <= weight_before || growth_fits(store, weight - weight_before, reply);
        } else {
            reply_put_integer(&store->page, (int64_t)read_field(&value, &request));
        }
    }
    if (patches) {
        value = string_value_copy(&value); /* for end_change to take over */
    }
    if (size > 0) {
        end_change(store, key, &place, item, &value, changes && fits, reply);
    }
}

/* ---- rows ---- */

#define LIKE_BITFIELD                                                                              \
    .arity = -2, .group = "bitmap", .complexity = "O(1) for each operation",                       \
    .execute = ON_SERVER(execute_bitfield)

static const struct command_row rows[] = {
    {.name = "bitfield",
     .number = 2101,
     .newer = {.number = 2103},
     .flags = ROW_WRITES | ROW_DENYOOM,
     .verbatim = {.emit = ON_SERVER(verbatim_call), .number_max = 2103},
     .since = "3.2.0",
     .summary = "Reads and changes integers of any width in a value",
     .syntax = "key [{GET {encoding offset} | {[OVERFLOW {WRAP | SAT | FAIL}] "
               "{SET {encoding offset value:integer} | INCRBY {encoding offset increment}}}}...]",
     .event = "setbit",
     LIKE_BITFIELD},
    {.name = "bitfield_ro",
     .number = 2102,
     .flags = ROW_READS | ROW_FAST,
     .since = "6.2.0",
     .summary = "Returns integers of any width from a value",
     .syntax = "key [GET {encoding offset}]...",
     LIKE_BITFIELD},
};

const struct command_rows bitfield_rows = COMMAND_ROWS(rows);
