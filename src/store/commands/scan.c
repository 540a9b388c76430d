/*
 * SCAN, HSCAN, SSCAN and ZSCAN. The store returns keys in their order, so a scan's position is a
 * string that sorts between two keys. The cursor encodes the position so that any server can find
 * it: store/values/scan_cursor.h.
 *
 * A page reads more keys than the client asked for, and drops some at its end. That leaves a choice
 * of positions, so the cursor can use one that survives changes to the keys.
 *
 * collection_scan.c has the operation for the elements of a collection, ranges.c that for keys.
 */
#include "base/number.h"
#include "store/commands/rendering.h"
#include "store/large_values/large_elements.h"
#include "store/values/scan_cursor.h"
#include "store/values/value_kind.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    COUNT_DEFAULT = 10,
    FORM_NO_VALUES = 1 << 0, /* a flag in reply_form: NOVALUES or NOSCORES */
};

/* ---- the request ---- */

/* Whether the request asks for the elements of a key, not for keys. */
static bool has_key(const struct command_row *row)
{
    return row->scanned != TYPE_STRING;
}

/* Reads the options, from the argument at `from` on. */
static bool read_options(struct translation *translation, size_t from, int64_t *count,
                         struct command *match)
{
    const enum value_type scanned = translation->row->scanned;
    for (size_t i = from; i < translation->count; i++) {
        const struct slice option = translation->arguments[i];
        if (slice_is_word(option, "novalues") && scanned != TYPE_HASH) {
            return translation_fail(translation, "ERR NOVALUES option can only be used in HSCAN");
        }
        if (slice_is_word(option, "novalues") ||
            (slice_is_word(option, "noscores") && scanned == TYPE_SORTED_SET)) {
            translation->form.flags |= FORM_NO_VALUES;
            continue;
        }
        if (++i == translation->count) {
            return translation_fail_syntax(translation);
        }
        const struct slice value = translation->arguments[i];
        if (slice_is_word(option, "match")) {
            match->pattern = value;
        } else if (!has_key(translation->row) && slice_is_word(option, "type")) {
            match->number = value_type_named(value) + 1 /* No key has an unknown type. */;
        } else if (!slice_is_word(option, "count")) {
            return translation_fail_syntax(translation);
        } else if (!translation_integer(translation, value, count)) {
            return false;
        } else if (*count < 1) {
            return translation_fail_syntax(translation);
        }
    }
    return true;
}

/* Adds the MATCH that begins at the cursor's position, and notes what the reply needs. */
static bool add_match(struct translation *translation, uint64_t cursor, int64_t count,
                      struct command *match)
{
    const struct scanned scanned = {.database = translation->context->database,
                                    .has_target = has_key(translation->row),
                                    .target = match->target};
    const uint32_t spare = scan_cursor_spare((uint64_t)count);
    struct buf position = {0};
    scan_cursor_find(translation->context->map, &scanned, cursor, &position);
    match->key = buf_slice(&position);
    match->limit = count > LIST_LIMIT_MAX - spare ? LIST_LIMIT_MAX : (uint32_t)count + spare;
    const bool is_added = translation_add(translation, match);
    buf_put_u8(translation->notes, scanned.database);
    buf_put_u8(translation->notes, (uint8_t)scan_cursor_shard(cursor));
    buf_put_u32(translation->notes, spare);
    buf_put_sized(translation->notes, scanned.target);
    buf_put_sized(translation->notes, buf_slice(&position));
    buf_done(&position);
    return is_added;
}

static bool translate_scan(struct translation *translation)
{
    const bool of_key = has_key(translation->row);
    const size_t cursor_at = of_key ? 2 : 1;
    int64_t cursor = 0;
    int64_t count = COUNT_DEFAULT;
    struct command match = {
        .operation = OPERATION_MATCH,
        .target = of_key ? translation->arguments[1] : slice_of(NULL, 0),
        .pattern = slice_of_string("*"),
        .number = of_key ? translation->row->scanned + 1 : 0,
    };
    if (!number_parse(translation->arguments[cursor_at], &cursor) || cursor < 0) {
        return translation_fail(translation, "ERR invalid cursor");
    }
    if (!read_options(translation, cursor_at + 1, &count, &match)) {
        return false;
    }
    match.options = of_key && match.target.size == 0 ? OPTION_EMPTY_TARGET : 0;
    return add_match(translation, (uint64_t)cursor, count, &match);
}

/* ---- the reply ---- */

static bool has_values(enum value_type scanned)
{
    return scanned == TYPE_HASH || scanned == TYPE_SORTED_SET;
}

/* Reads the value of an entry, or its loan. */
static struct slice read_value(struct reader *entries, bool *ret_is_loan)
{
    const uint32_t size = reader_u32(entries);
    *ret_is_loan = size == SCANNED_LOAN;
    return reader_bytes(entries, *ret_is_loan ? LOAN_SIZE : size);
}

/* Reads an entry, and returns its key. */
static struct slice read_entry(enum value_type scanned, struct reader *entries)
{
    const struct slice key = reader_sized(entries);
    bool is_loan;
    if (has_values(scanned)) {
        (void)read_value(entries, &is_loan);
    }
    return key;
}

static struct slice last_entry_key(enum value_type scanned, struct reader entries, uint64_t count)
{
    struct slice key = {0};
    for (uint64_t i = 0; i < count && !entries.failed; i++) {
        key = read_entry(scanned, &entries);
    }
    return key;
}

/* Returns how many of the entries, which are in order, are before the end of the page. */
static uint64_t count_before(enum value_type scanned, struct reader entries, uint64_t count,
                             struct slice end)
{
    uint64_t before = 0;
    while (before < count && slice_compare(read_entry(scanned, &entries), end) < 0) {
        before++;
    }
    return before;
}

static double read_score(struct reader *reader)
{
    const struct slice bytes = reader_sized(reader);
    double score = 0;
    if (bytes.size == sizeof score) {
        memcpy(&score, bytes.data, sizeof score);
    } else {
        reader->failed = true;
    }
    return score;
}

/* Puts keys, or elements with what belongs to them. Scores are texts, also in RESP3. */
static void put_entries(struct rendering *rendering, struct reader *reader, uint64_t count)
{
    const enum value_type scanned = rendering->form->row->scanned;
    const bool skips_values = (rendering->form->flags & FORM_NO_VALUES) != 0;
    rendering_many(rendering, VALUE_ARRAY,
                   has_values(scanned) && !skips_values ? 2 * count : count);
    for (uint64_t i = 0; i < count && !reader->failed; i++) {
        rendering_bytes(rendering, reader_sized(reader));
        bool is_loan;
        if (skips_values) {
            (void)read_value(reader, &is_loan);
        } else if (scanned == TYPE_HASH) {
            const struct slice value = read_value(reader, &is_loan);
            if (is_loan) {
                rendering_loan(rendering, value);
            } else {
                rendering_bytes(rendering, value);
            }
        } else if (scanned == TYPE_SORTED_SET) {
            char text[DOUBLE_TEXT_SIZE_MAX];
            const size_t size =
                number_format_for_redis(read_score(reader), rendering->is_redis_8, text);
            rendering_bytes(rendering, slice_of(text, size));
        }
    }
    if (reader->failed) {
        rendering->status = KV_ERR_MALFORMED;
    }
}

static void render_scan(struct rendering *rendering)
{
    const struct reply reply = rendering_next(rendering, 0);
    if (rendering->status != 0) {
        return;
    }
    struct reader notes = reader_of(rendering->context->notes);
    struct scanned scanned = {.database = reader_u8(&notes),
                              .has_target = has_key(rendering->form->row)};
    scanned.shard = reader_u8(&notes);
    const uint32_t spare = reader_u32(&notes);
    scanned.target = reader_sized(&notes);
    const struct slice from = reader_sized(&notes);
    struct reader entries = reader_of(reply.data);
    struct slice last = reader_sized(&entries);
    uint64_t cursor = 0;
    uint64_t count = reply.count;
    if (reply.more) {
        struct buf end = {0};
        last = last.size > 0 ? last : last_entry_key(rendering->form->row->scanned, entries, count);
        cursor = scan_cursor_choose(rendering->context->map, &scanned, from, last, spare, &end);
        count = count_before(rendering->form->row->scanned, entries, count, buf_slice(&end));
        buf_done(&end);
    }
    char next[24];
    (void)snprintf(next, sizeof next, "%" PRIu64, cursor);
    rendering_many(rendering, VALUE_ARRAY, 2);
    rendering_bytes(rendering, slice_of_string(next));
    put_entries(rendering, &entries, count);
}

#define LIKE_SCAN                                                                                  \
    .flags = ROW_READS | ROW_HAS_CURSOR, .operation = OPERATION_MATCH,                             \
    .translate = translate_scan, .render = render_scan

static const struct command_row rows[] = {
    {.name = "hscan",
     .arity = -3,
     .group = "hash",
     .since = "2.8.0",
     .complexity = "O(log n) for each call, O(n) for all fields",
     .summary = "Returns a batch of fields with their values, and a cursor for the next batch",
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
     .scanned = TYPE_HASH,
     LIKE_SCAN},
    {.name = "scan",
     .arity = -2,
     .group = "generic",
     .since = "2.8.0",
     .complexity = "O(1) for each call, O(N) for all N keys",
     .summary = "Returns a batch of keys and a cursor for the next batch",
     .syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type]",
     LIKE_SCAN},
    {.name = "sscan",
     .arity = -3,
     .group = "set",
     .since = "2.8.0",
     .complexity = "O(log n) for each call, O(n) for all members",
     .summary = "Returns a batch of members, and a cursor for the next batch",
     .syntax = "key cursor [MATCH pattern] [COUNT count]",
     .scanned = TYPE_SET,
     LIKE_SCAN},
    {.name = "zscan",
     .arity = -3,
     .group = "sorted-set",
     .since = "2.8.0",
     .complexity = "O(log n) for each call, O(n) for all members",
     .summary = "Returns a batch of members with their scores, and a cursor for the next batch",
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOSCORES]",
     .scanned = TYPE_SORTED_SET,
     LIKE_SCAN},
};

const struct command_rows scan_rows = COMMAND_ROWS(rows);
