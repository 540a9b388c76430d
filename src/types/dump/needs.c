#include "types/dump/needs.h"

#include "types/rdb/format.h"
#include "types/transfer.h"

#include <ctype.h>

STATIC_CHECK(1 << VALUE_TYPES <= NEED_FIELD_TTLS, "each type has its own bit");

uint32_t needs_of_item(const struct item *item, uint64_t time_ms)
{
    const struct value_transfer *transfer = value_transfer(item->type);
    return (value_kind(item->type)->module != NULL ? type_bit(item->type & ITEM_TYPE) : 0) |
           (transfer->needs != NULL ? transfer->needs(item, time_ms) : 0);
}

unsigned needs_rdb_version(uint32_t needs)
{
    return (needs & NEED_PRODUCERS) != 0    ? RDB_VERSION_PRODUCERS
           : (needs & NEED_FIELD_TTLS) != 0 ? RDB_VERSION_FIELDS
                                            : RDB_VERSION_USUAL;
}

/* ---- libraries ---- */

static bool is_in_name(uint8_t byte)
{
    return isalnum(byte) || byte == '_';
}

/* Returns the end of a long bracket, such as [==[ text ]==], or `at` if none begins there. */
static size_t skip_long_bracket(struct slice text, size_t at)
{
    size_t open = at + 1;
    while (open < text.size && text.data[open] == '=') {
        open++;
    }
    if (open >= text.size || text.data[at] != '[' || text.data[open] != '[') {
        return at;
    }
    size_t close = 0; /* the last ']' that only '=' have followed */
    for (size_t i = open + 1; i < text.size; i++) {
        if (text.data[i] == ']' && close != 0 && i - close == open - at) {
            return i + 1;
        }
        close = text.data[i] == ']' ? i : text.data[i] == '=' ? close : 0;
    }
    return text.size;
}

/* Returns the size of the Lua token, comment or space that the text begins with. */
static size_t token_size(struct slice text)
{
    const uint8_t first = text.data[0];
    const bool is_comment = slice_has_prefix(text, slice_of_string("--"));
    const size_t begin = is_comment ? 2 : 0;
    size_t end = first == '[' || is_comment ? skip_long_bracket(text, begin) : 0;
    if (end > begin) {
        return end;
    }
    const bool is_quote = first == '"' || first == '\'';
    for (end = 1; end < text.size; end++) {
        const uint8_t byte = text.data[end];
        if (is_quote && byte == first) {
            return end + 1;
        }
        end += is_quote && byte == '\\';
        const bool continues = is_comment ? byte != '\n'
                               : is_in_name(first)
                                   ? is_in_name(byte)
                                   : (first == '.' || first == '=') && byte == first;
        if (!is_quote && !continues) {
            return end;
        }
    }
    return text.size;
}

/* Takes the next token that is neither a comment nor a space. It is empty at the end. */
static struct slice next_token(struct slice *text)
{
    while (text->size > 0) {
        const struct slice token = slice_of(text->data, token_size(*text));
        *text = slice_of(slice_end(token), text->size - token.size);
        if (!isspace(token.data[0]) && !slice_has_prefix(token, slice_of_string("--"))) {
            return token;
        }
    }
    return *text;
}

/* Looks for a read of the variable `server`. Scopes are not tracked, so if the library declares its
 * own variable of that name, only server.register_function and server.call count. */
uint32_t needs_of_library(struct slice text)
{
    bool is_read = false;
    bool is_declared = false;
    bool is_in_declaration = false;
    struct slice previous = {0};
    for (struct slice token; (token = next_token(&text)).size > 0; previous = token) {
        const bool is_field =
            slice_equal_string(previous, ".") || slice_equal_string(previous, ":");
        const bool is_separator = slice_is_one_of(token, ", ( . :");
        is_in_declaration =
            slice_is_one_of(token, "local for function") ||
            (is_in_declaration &&
             (is_separator || (is_in_name(token.data[0]) &&
                               slice_is_one_of(previous, "local for function , ( . :"))));
        if (!slice_equal_string(token, "server") || is_field) {
            continue;
        }
        struct slice rest = text;
        const struct slice next = next_token(&rest);
        if (slice_equal_string(next, ".") &&
            slice_is_one_of(next_token(&rest), "register_function call pcall")) {
            return NEED_SERVER_ALIAS;
        }
        is_declared |= is_in_declaration;
        is_read |= !slice_equal_string(next, "=");
    }
    return is_read && !is_declared ? NEED_SERVER_ALIAS : 0;
}

/* ---- names ---- */

static const char *name_of(unsigned bit)
{
    switch (type_bit(bit)) {
    case NEED_FIELD_TTLS:
        return "field-ttl";
    case NEED_PRODUCERS:
        return "producer-ids";
    case NEED_SERVER_ALIAS:
        return "server-alias";
    default:
        return bit < VALUE_TYPES ? value_kinds[bit]->module_name : NULL;
    }
}

uint32_t needs_parse(struct slice words)
{
    uint32_t needs = 0;
    for (size_t at = 0; at < words.size;) {
        struct slice word = slice_of(words.data + at, 0);
        while (at < words.size && words.data[at++] != ',') {
            word.size++;
        }
        for (unsigned bit = 0; type_bit(bit) < NEEDS_ALL; bit++) {
            needs |=
                name_of(bit) != NULL && slice_equal_string(word, name_of(bit)) ? type_bit(bit) : 0;
        }
    }
    return needs;
}

void needs_print(uint32_t needs, struct buf *out)
{
    const size_t begin = out->size;
    for (unsigned bit = 0; type_bit(bit) < NEEDS_ALL; bit++) {
        if ((needs & type_bit(bit)) != 0 && name_of(bit) != NULL) {
            buf_print(out, "%s%s", out->size == begin ? "" : ",", name_of(bit));
        }
    }
}
