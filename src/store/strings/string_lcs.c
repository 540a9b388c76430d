/*
 * LCS: the longest common subsequence of two values, its length, or where the values match. lcs.c
 * finds it.
 */
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/strings/lcs.h"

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
