#include "config/config_text.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/number.h"
#include "base/utf8.h"
#include "config/lookalike.h"

static bool begins_comment(uint8_t byte)
{
    return byte == '#' || byte == ';';
}

static struct slice trim_plainly(struct slice text)
{
    while (text.size > 0 && ascii_is_space(text.data[0])) {
        text = slice_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && ascii_is_space(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

static struct slice trim(struct slice text, enum config_place place)
{
    return place == CONFIG_IN_OLD_FILE ? trim_plainly(text) : lookalike_trim(text);
}

/* ---- values ---- */

/* Word processors replace the quotes that people type by others. */
static bool has_typographic_quote(struct slice text)
{
    struct lookalike first = {0};
    if (text.size > 0) {
        (void)lookalike_next(text, &first);
    }
    return first.name != NULL && (first.plain == '"' || first.plain == '\'');
}

/* Returns the size of the text before a comment. */
static size_t find_comment(struct slice text, enum config_place place)
{
    bool is_behind_blank = true;
    for (size_t at = 0; at < text.size;) {
        if (begins_comment(text.data[at]) && is_behind_blank) {
            return at;
        }
        struct lookalike lookalike = {0};
        const size_t size = lookalike_next(slice_of(text.data + at, text.size - at), &lookalike);
        is_behind_blank = ascii_is_space(text.data[at]) ||
                          (place != CONFIG_IN_OLD_FILE && lookalike_is_blank(&lookalike));
        at += size;
    }
    return text.size;
}

static const char *read_quoted(struct slice text, enum config_place place, struct slice *ret_value)
{
    const uint8_t *end = memchr(text.data + 1, text.data[0], text.size - 1);
    if (end == NULL) {
        return "the value has no closing quote";
    }
    const struct slice value = slice_of(text.data + 1, (size_t)(end - text.data) - 1);
    const struct slice rest = trim(slice_of(end + 1, text.size - value.size - 2), place);
    if (rest.size > 0 && (place == CONFIG_IN_ENVIRONMENT || !begins_comment(rest.data[0]))) {
        return place != CONFIG_IN_ENVIRONMENT ? "unexpected text after the closing quote: quote "
                                                "the whole value, or start a comment with #"
                                              : "unexpected text after the closing quote: remove "
                                                "it (environment variables cannot have comments)";
    }
    *ret_value = value;
    return NULL;
}

const char *config_value_read(struct slice raw, enum config_place place, struct slice *ret_value)
{
    struct slice text = trim(raw, place);
    if (text.size > 0 && (text.data[0] == '"' || text.data[0] == '\'')) {
        return read_quoted(text, place, ret_value);
    }
    if (has_typographic_quote(text)) {
        return "the value begins with a typographic quote: use \" or ' instead, or no quotes";
    }
    if (place != CONFIG_IN_ENVIRONMENT) {
        text = trim(slice_of(text.data, find_comment(text, place)), place);
    }
    *ret_value = text;
    return NULL;
}

/* ---- lines ---- */

struct config_text config_text_of(struct slice bytes)
{
    const struct slice mark = slice_of("\xef\xbb\xbf", 3); /* the byte order mark of UTF-8 */
    if (slice_has_prefix(bytes, mark)) {
        bytes = slice_of(bytes.data + mark.size, bytes.size - mark.size);
    }
    return (struct config_text){.rest = bytes};
}

/* Takes a line off the text, with any of the three ends that lines have. */
static struct slice take_line(struct config_text *text)
{
    const struct slice rest = text->rest;
    size_t size = 0;
    while (size < rest.size && rest.data[size] != '\n' && rest.data[size] != '\r') {
        size++;
    }
    size_t end = size < rest.size ? 1 : 0;
    if (size + 1 < rest.size && rest.data[size] == '\r' && rest.data[size + 1] == '\n') {
        end = 2;
    }
    text->rest = slice_of(rest.data + size + end, rest.size - size - end);
    text->line_number++;
    return slice_of(rest.data, size);
}

static const char *read_header(struct slice text, struct config_line *line)
{
    const struct slice start = slice_of_string("[shard");
    if (!slice_has_prefix(text, start)) {
        return "sections other than [shard N] are not supported: delete this line";
    }
    text = lookalike_trim(slice_of(text.data, find_comment(text, CONFIG_IN_FILE)));
    uint64_t shard = 0;
    STATIC_CHECK(SHARDS_MAX == 16, "the message names the last shard");
    if (text.data[text.size - 1] != ']' ||
        !number_parse_digits(
            lookalike_trim(slice_of(text.data + start.size, text.size - start.size - 1)), &shard) ||
        shard >= SHARDS_MAX) {
        return "a section begins with a line from [shard 0] to [shard 15]";
    }
    line->is_header = true;
    line->shard = (unsigned)shard;
    return NULL;
}

static const char *read_setting(struct slice text, struct config_line *line)
{
    if (text.data[0] == '[') {
        return read_header(text, line);
    }
    const uint8_t *equals = memchr(text.data, '=', text.size);
    if (equals == NULL) {
        return "missing \"=\": write \"name = value\", such as \"verbose = yes\"";
    }
    const size_t name_size = (size_t)(equals - text.data);
    line->name = lookalike_trim(slice_of(text.data, name_size));
    if (line->name.size == 0) {
        return "missing option name before \"=\": write \"name = value\"";
    }
    const uint8_t *end = slice_end(line->whole);
    line->raw = slice_of(equals + 1, (size_t)(end - equals) - 1);
    const char *mistake = config_value_read(line->raw, CONFIG_IN_FILE, &line->value);
    const bool is_quoted = mistake == NULL && line->value.data > line->raw.data &&
                           (line->value.data[-1] == '"' || line->value.data[-1] == '\'');
    if (mistake == NULL && line->value.size == 0 && !is_quoted) {
        return "missing value: add one, or delete the line to use the default";
    }
    return mistake;
}

bool config_text_next(struct config_text *text, struct config_line *ret_line)
{
    if (text->rest.size == 0) {
        return false;
    }
    const struct slice whole = take_line(text);
    struct config_line line = {.whole = whole, .number = text->line_number};
    const struct slice trimmed = lookalike_trim(line.whole);
    line.is_of_block =
        text->is_in_block || slice_has_prefix(trimmed, slice_of_string("-----BEGIN "));
    if (line.is_of_block) {
        text->is_in_block = !slice_has_prefix(trimmed, slice_of_string("-----END "));
    } else if (trimmed.size > 0 && !begins_comment(trimmed.data[0])) {
        line.mistake = read_setting(trimmed, &line);
    }
    *ret_line = line;
    return true;
}
