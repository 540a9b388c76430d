/* LCS: the longest common subsequence of two values, its length, or where the values match. */
#include "store/strings/lcs.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/encoding/command.h"

#include <stdlib.h>

enum { MATCH_SIZE = 16 }; /* bytes of an encoded struct lcs_match */

/* The options of a request, as flags in reply_form. */
enum lcs_flag {
    LCS_LENGTH = 1 << 0,      /* LEN */
    LCS_MATCHES = 1 << 1,     /* IDX */
    LCS_MATCH_SIZES = 1 << 2, /* WITHMATCHLEN */
};

/* ---- the operation ---- */

STATIC_CHECK((int)LCS_CELLS_MAX <= (int)WORK_SHARED_MAX, "a batch has room for any LCS");

/* Returns the bytes of a string in one piece, for which a large one is copied to `room`. */
static struct slice flatten(const struct string_value *string, struct buf *room)
{
    if (!string_value_has_blocks(string)) {
        return slice_of(string->bytes, string->size);
    }
    string_value_read(string, 0, string->size, buf_extend(room, string->size));
    return buf_slice(room);
}

/* A key that does not exist counts as an empty value. */
void string_lcs(struct store *store, const struct command *command, struct reply *reply)
{
    struct string_value values[2];
    const struct slice keys[2] = {command->key, command->target};
    for (size_t i = 0; i < 2; i++) {
        struct item room;
        const struct item *item = map_read(&store->map, keys[i], &room);
        if (!is_string(item, reply)) {
            return;
        }
        values[i] = string_value_of(item);
    }
    uint64_t cells = (uint64_t)(values[0].size + 1) * (values[1].size + 1);
    if (cells > LCS_CELLS_MAX || values[0].size > LCS_SIZE_MAX || values[1].size > LCS_SIZE_MAX) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    const uint64_t work = cells / 12 + 16 * (values[0].size + values[1].size);
    if (!spend_work(store, work_estimate(store, work, cells), reply)) {
        return;
    }
    bool with_matches = (command->options & OPTION_MATCHES) != 0;
    uint32_t size_min = command->number > UINT32_MAX ? UINT32_MAX : (uint32_t)command->number;
    struct buf large = {0}; /* Two large strings have too many cells. */
    const struct slice a = flatten(&values[0], &large);
    reply->count = lcs_find(a, flatten(&values[1], &large), size_min,
                            with_matches ? NULL : &store->page, with_matches ? &store->page : NULL);
    buf_done(&large);
    reply->revision = store->map.revision;
    reply->data = buf_slice(&store->page);
}

/* ---- arguments ---- */

static bool translate_lcs(struct translation *translation)
{
    uint32_t flags = 0;
    int64_t size_min = 0;
    for (size_t i = 3; i < translation->count; i++) {
        struct slice option = translation->arguments[i];
        if (slice_is_word(option, "idx")) {
            flags |= LCS_MATCHES;
        } else if (slice_is_word(option, "len")) {
            flags |= LCS_LENGTH;
        } else if (slice_is_word(option, "withmatchlen")) {
            flags |= LCS_MATCH_SIZES;
        } else if (slice_is_word(option, "minmatchlen") && i + 1 < translation->count) {
            i++;
            if (!translation_integer(translation, translation->arguments[i], &size_min)) {
                return false;
            }
        } else {
            return translation_fail_syntax(translation);
        }
    }
    if ((flags & LCS_MATCHES) != 0 && (flags & LCS_LENGTH) != 0) {
        return translation_fail(
            translation, "ERR If you want both the length and indexes, please just use IDX.");
    }

    struct command command = {
        .operation = OPERATION_LCS,
        .key = translation->arguments[1],
        .target = translation->arguments[2],
    };
    if ((flags & LCS_MATCHES) != 0) {
        command.options = OPTION_MATCHES;
        command.number = size_min > 0 ? size_min : 0;
    }
    translation->form.flags = flags;
    return translation_add(translation, &command);
}

/* ---- reply ---- */

static void put_match(const struct rendering *rendering, const struct lcs_match *match)
{
    bool has_size = (rendering->form->flags & LCS_MATCH_SIZES) != 0;
    rendering_many(rendering, VALUE_ARRAY, has_size ? 3 : 2);
    for (size_t side = 0; side < 2; side++) {
        rendering_many(rendering, VALUE_ARRAY, 2);
        rendering_integer(rendering, match->first[side]);
        rendering_integer(rendering, match->last[side]);
    }
    if (has_size) {
        rendering_integer(rendering, (int64_t)match->last[0] - match->first[0] + 1);
    }
}

static void put_matches(struct rendering *rendering, const struct reply *reply)
{
    if (reply->data.size % MATCH_SIZE != 0) {
        rendering->status = KV_ERR_MALFORMED;
        return;
    }
    rendering_many(rendering, VALUE_MAP, 2);
    rendering_bytes(rendering, slice_of_string("matches"));
    rendering_many(rendering, VALUE_ARRAY, reply->data.size / MATCH_SIZE);
    struct reader reader = reader_of(reply->data);
    struct lcs_match match;
    while (lcs_match_next(&reader, &match)) {
        put_match(rendering, &match);
    }
    rendering_bytes(rendering, slice_of_string("len"));
    rendering_integer(rendering, (int64_t)reply->count);
}

static void render_lcs(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, ACCEPT_NOT_FOUND);
    if (rendering->status == KV_ERR_REPLY_TOO_LARGE) {
        rendering->error = "ERR the values are too large for LCS";
    } else if (rendering->status == KV_ERR_WRONG_TYPE) {
        rendering->error = "ERR The specified keys must contain string values";
    }
    if (rendering->status != 0) {
        return;
    }
    if ((rendering->form->flags & LCS_MATCHES) != 0) {
        put_matches(rendering, &reply);
    } else if ((rendering->form->flags & LCS_LENGTH) != 0) {
        rendering_integer(rendering, (int64_t)reply.count);
    } else {
        rendering_bytes(rendering, reply.data);
    }
}

/* ---- row ---- */

static const struct command_row rows[] = {
    {.name = "lcs",
     .arity = -3,
     .flags = ROW_READS,
     .keys = {1, 2, 1},
     .group = "string",
     .since = "7.0.0",
     .complexity = "O(N*M), N and M bytes of the values",
     .summary = "Returns the longest common subsequence of two values",
     .syntax = "key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]",
     .translate = translate_lcs,
     .render = render_lcs},
};

const struct command_rows string_lcs_rows = COMMAND_ROWS(rows);

/* ---- finding the subsequence ---- */

/*
 * Uses the usual table: size(i, j) is the size of the longest common subsequence of the first i
 * bytes of a and the first j bytes of b.
 *
 *     size(i, j) = 0                                       if i = 0 or j = 0
 *                  size(i - 1, j - 1) + 1                  if a[i - 1] = b[j - 1]: a match
 *                  max(size(i - 1, j), size(i, j - 1))     otherwise
 *
 * To find the subsequence, go back from the end of the table: diagonally at a match, otherwise to
 * the larger neighbour, and if both are equal, to (i, j - 1).
 *
 * A number for each cell would take 512 MiB. So a cell is one bit: whether size(i, j) is one more
 * than size(i, j - 1). This is called a rise. Without a match, a rise means that size(i - 1, j) is
 * the larger neighbour. The size of the whole subsequence is the number of rises in the last row.
 *
 * A row is computed from the one before it, 64 cells at a time (L. Allison and T. I. Dix, 1986; in
 * this form H. Hyyrö, 2004). Here a set bit means "no rise", and `equal` has the matches of the
 * row:
 *
 *     flat' = (flat + (flat & equal)) | (flat & ~equal)
 *
 * Consider the cells of a row up to and including a rise. The sum moves this rise to the first
 * match among them, since the carry passes the cells without a rise.
 */

enum { BYTE_VALUES = 256, WORD_BITS = 64 };

/* For each byte value in a, a row of bits that shows where b has the same value. */
struct places {
    uint64_t *rows;
    uint16_t row_of[BYTE_VALUES]; /* number of the row, from 1 on; 0 if a does not have the value */
};

struct table {
    struct slice a;
    struct slice b;
    size_t words;   /* 64-bit words in a row */
    uint64_t *flat; /* set bits mean "no rise". Row i is for i + 1 bytes of a. Without has_all_rows,
                       only the last row */
    bool has_all_rows;
};

static void places_init(struct places *places, const struct table *table)
{
    *places = (struct places){0};
    uint16_t count = 0;
    for (size_t i = 0; i < table->a.size; i++) {
        uint16_t *row = &places->row_of[table->a.data[i]];
        if (*row == 0) {
            count++;
            *row = count;
        }
    }
    places->rows = memory_new(count, table->words * sizeof(uint64_t));
    for (size_t j = 0; j < table->b.size; j++) {
        uint16_t row = places->row_of[table->b.data[j]];
        if (row > 0) {
            uint64_t *words = places->rows + (row - 1u) * table->words;
            words[j / WORD_BITS] |= (uint64_t)1 << (j % WORD_BITS);
        }
    }
}

/* Computes a row from the one before, which may have the same memory. */
static void fill_row(const uint64_t *before, const uint64_t *equal, size_t words, uint64_t *row)
{
    uint64_t carry = 0;
    for (size_t i = 0; i < words; i++) {
        uint64_t flat = before[i];
        uint64_t matches = flat & equal[i];
        uint64_t sum = flat + carry;
        carry = sum < carry;
        sum += matches;
        carry |= sum < matches;
        row[i] = sum | (flat & ~equal[i]);
    }
}

static void table_init(struct table *table, struct slice a, struct slice b, bool has_all_rows)
{
    size_t words = (b.size + WORD_BITS - 1) / WORD_BITS;
    *table = (struct table){.a = a, .b = b, .words = words, .has_all_rows = has_all_rows};
    struct places places;
    places_init(&places, table);
    table->flat = memory_new(has_all_rows ? a.size : 1, words * sizeof(uint64_t));
    /* All sizes above the first row are 0, so there are no rises. */
    uint64_t *row = table->flat;
    memset(row, 0xff, words * sizeof(uint64_t));
    const uint64_t *before = row;
    for (size_t i = 0; i < a.size; i++) {
        pause_point(words);
        fill_row(before, places.rows + (places.row_of[a.data[i]] - 1u) * words, words, row);
        before = row;
        row += has_all_rows ? words : 0;
    }
    free(places.rows);
}

/* The table's cell for the first i bytes of a and the first j bytes of b. */
struct cell {
    size_t i;
    size_t j;
};

static bool is_match(const struct table *table, struct cell cell)
{
    return cell.i > 0 && cell.j > 0 && table->a.data[cell.i - 1] == table->b.data[cell.j - 1];
}

/* Whether the cell is a rise: see above. i and j must be at least 1, and the table must have all
 * rows. */
static bool is_rise(const struct table *table, struct cell cell)
{
    size_t row = (cell.i - 1) * table->words;
    size_t bit = cell.j - 1;
    return (table->flat[row + bit / WORD_BITS] >> (bit % WORD_BITS) & 1) == 0;
}

/* Counts the rises of the last row. The unused bits behind its end are no rises. */
static uint32_t table_size(const struct table *table)
{
    size_t last = table->has_all_rows ? table->a.size - 1 : 0;
    const uint64_t *row = table->flat + last * table->words;
    uint32_t size = 0;
    for (size_t i = 0; i < table->words; i++) {
        size += (uint32_t)__builtin_popcountll(~row[i]);
    }
    return size;
}

/* Goes back from the cell to the next range of matches, and moves the cell to the place before this
 * range. Returns false if there is no further match. */
static bool next_match(const struct table *table, struct cell *cell, struct lcs_match *ret_match)
{
    while (cell->i > 0 && cell->j > 0 && !is_match(table, *cell)) {
        size_t *smaller = is_rise(table, *cell) ? &cell->i : &cell->j;
        (*smaller)--;
    }
    if (cell->i == 0 || cell->j == 0) {
        return false;
    }
    ret_match->last[0] = (uint32_t)cell->i - 1;
    ret_match->last[1] = (uint32_t)cell->j - 1;
    while (is_match(table, *cell)) {
        cell->i--;
        cell->j--;
    }
    ret_match->first[0] = (uint32_t)cell->i;
    ret_match->first[1] = (uint32_t)cell->j;
    return true;
}

/* Goes back from the end of the table and collects the subsequence, the last byte first. */
static void trace_back(const struct table *table, uint32_t size, uint32_t match_size_min,
                       struct buf *ret_bytes, struct buf *ret_matches)
{
    uint8_t *bytes = ret_bytes == NULL ? NULL : buf_extend(ret_bytes, size);
    struct cell cell = {.i = table->a.size, .j = table->b.size};
    struct lcs_match match;
    while (next_match(table, &cell, &match)) {
        uint32_t match_size = match.last[0] + 1 - match.first[0];
        CHECK(match_size <= size);
        size -= match_size;
        if (bytes != NULL) {
            memcpy(bytes + size, table->a.data + match.first[0], match_size);
        }
        if (ret_matches != NULL && match_size >= match_size_min) {
            lcs_match_encode(&match, ret_matches);
        }
    }
    CHECK(size == 0);
}

uint32_t lcs_find(struct slice a, struct slice b, uint32_t match_size_min, struct buf *ret_bytes,
                  struct buf *ret_matches)
{
    CHECK(a.size <= LCS_SIZE_MAX);
    CHECK(b.size <= LCS_SIZE_MAX);
    CHECK((a.size + 1) * (b.size + 1) <= LCS_CELLS_MAX);
    if (a.size == 0 || b.size == 0) {
        return 0;
    }
    struct table table;
    table_init(&table, a, b, ret_bytes != NULL || ret_matches != NULL);
    uint32_t size = table_size(&table);
    if (table.has_all_rows) {
        trace_back(&table, size, match_size_min, ret_bytes, ret_matches);
    }
    free(table.flat);
    return size;
}
