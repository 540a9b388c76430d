/* Matches terms against patterns. Wildcards and edits count characters, and a byte that is not
 * UTF-8 counts as one character. */
#include "base/amounts.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "search/state/query/query.h"

static uint32_t take_character(struct slice text, size_t *at)
{
    const uint8_t byte = text.data[*at];
    uint32_t character = byte;
    const size_t size =
        byte < 0x80 ? 1 : utf8_next(slice_of(text.data + *at, text.size - *at), &character);
    *at += larger(size, 1);
    return size == 0 ? UINT32_MAX - byte : character;
}

/* After a mismatch, only the most recent star needs to take another character. */
static bool matches_wildcard(struct slice pattern, struct slice term, uint64_t *work)
{
    size_t next = 0;
    size_t after_star = 0;
    size_t retry = 0;
    for (size_t at = 0; at < term.size;) {
        *work += 4;
        pause_point(4);
        if (next < pattern.size) {
            const uint8_t special = pattern.data[next];
            if (special == '*') {
                after_star = ++next;
                retry = at;
                continue;
            }
            next += special == '\\' && next + 1 < pattern.size;
            if (take_character(pattern, &next) == take_character(term, &at) || special == '?') {
                continue;
            }
        }
        if (after_star == 0) {
            return false;
        }
        (void)take_character(term, &retry);
        at = retry;
        next = after_star;
    }
    while (next < pattern.size && pattern.data[next] == '*') {
        *work += 1;
        next++;
    }
    return next == pattern.size;
}

/* Computes the Levenshtein distance row by row, until a whole row exceeds the limit. */
static bool matches_fuzzy(struct slice word, unsigned edits, struct slice term, uint64_t *work)
{
    CHECK(word.size <= TERM_PATTERN_SIZE_MAX);
    uint32_t characters[TERM_PATTERN_SIZE_MAX];
    uint64_t row[TERM_PATTERN_SIZE_MAX + 1];
    size_t count = 0;
    row[0] = 0;
    for (size_t at = 0; at < word.size; count++) {
        characters[count] = take_character(word, &at);
        row[count + 1] = count + 1;
    }
    *work += word.size;
    if (term.size + edits < count) {
        return false;
    }
    for (size_t at = 0; at < term.size;) {
        const uint32_t character = take_character(term, &at);
        uint64_t diagonal = row[0]++;
        uint64_t best = row[0];
        for (size_t i = 0; i < count; i++) {
            const uint64_t replaced = diagonal + (characters[i] != character);
            diagonal = row[i + 1];
            row[i + 1] = least(replaced, least(row[i], diagonal) + 1);
            best = least(best, row[i + 1]);
        }
        *work += 2 * count;
        if (best > edits) {
            return false;
        }
    }
    return row[count] <= edits;
}

bool term_pattern_matches(const struct term_pattern *pattern, struct slice term, uint64_t *work)
{
    const struct slice text = pattern->text;
    *work += 10 + term.size / PAUSE_COPIED_BYTES;
    if (term.size == 0) {
        return pattern->form == TERM_EXACT
                   ? text.size == 0
                   : pattern->form == TERM_WILDCARD && matches_wildcard(text, term, work);
    }
    switch (pattern->form) {
    case TERM_PREFIX:
        return slice_has_prefix(term, text);
    case TERM_SUFFIX:
        return term.size >= text.size &&
               slice_equal(slice_of(slice_end(term) - text.size, text.size), text);
    case TERM_INFIX:
        return text.size == 0 || memmem(term.data, term.size, text.data, text.size) != NULL;
    case TERM_WILDCARD:
        return matches_wildcard(text, term, work);
    case TERM_FUZZY:
        return matches_fuzzy(text, pattern->edits, term, work);
    default:
        return slice_equal(term, text);
    }
}

struct slice term_pattern_prefix(const struct term_pattern *pattern)
{
    const struct slice text = pattern->text;
    if (pattern->form == TERM_EXACT || pattern->form == TERM_PREFIX) {
        return text;
    }
    size_t size = 0;
    while (pattern->form == TERM_WILDCARD && size < text.size &&
           strchr("?*\\", text.data[size]) == NULL) {
        size++;
    }
    return slice_of(text.data, size);
}
