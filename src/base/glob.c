/*
 * Matches patterns by keeping all possible states at once. A pattern is a sequence of stars and of
 * elements that match one byte each. A state is the number of elements that have been matched. The
 * text read so far may have led to several states, so each has a bit, and the next byte moves all
 * of them together:
 *
 *     states' = (states & matching) << 1 | (states & stars)
 *
 * `matching` are the states whose next element accepts the byte, and `stars` those followed by a
 * star, which accepts any byte. So every byte is read once, whatever the pattern is. The usual
 * algorithm backtracks to the last star after a mismatch, and so rereads bytes: for a text of 4 KiB
 * and a pattern of 2 KiB that takes 7 ms instead of 0.1 ms.
 */
#include "base/glob.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/memory.h"

#include <stdlib.h>

enum { BYTE_VALUES = 256, WORD_BITS = 64 };

struct glob {
    struct slice literal; /* precedes `pattern`, and is compared directly */
    struct slice pattern;
    size_t end;       /* the state after the last element */
    size_t words;     /* number of words in one row of bits, which has a bit for each state */
    uint64_t *stars;  /* the states followed by a star; the rows below are in the same allocation */
    uint64_t *states; /* the states that the text has led to so far */
    uint64_t *matching;      /* one row for each value of a byte: the states that accept it */
    bool known[BYTE_VALUES]; /* that row was computed; done when a text first has the byte */
};

/* Compares signed bytes, as Redis does. A range may be given backwards. */
static bool is_between(uint8_t byte, uint8_t from, uint8_t to)
{
    int8_t value = (int8_t)byte;
    int8_t low = (int8_t)from;
    int8_t high = (int8_t)to;
    return low <= high ? low <= value && value <= high : high <= value && value <= low;
}

/* Returns the size of the class at the start of the pattern, and whether it contains the byte. */
static size_t match_class(struct slice pattern, uint8_t byte, bool *ret_fits)
{
    bool negated = pattern.size > 1 && pattern.data[1] == '^';
    bool found = false;
    size_t at = negated ? 2 : 1;
    while (at < pattern.size && pattern.data[at] != ']') {
        const uint8_t *member = pattern.data + at;
        size_t left = pattern.size - at;
        if (member[0] == '\\' && left >= 2) {
            found = found || member[1] == byte;
            at += 2;
        } else if (left >= 3 && member[1] == '-') {
            found = found || is_between(byte, member[0], member[2]);
            at += 3;
        } else {
            found = found || member[0] == byte;
            at++;
        }
    }
    *ret_fits = found != negated;
    return at < pattern.size ? at + 1 : at;
}

/* Returns the size of the element at the start of the pattern, which is no star, and whether it
 * matches the byte. */
static size_t match_element(struct slice pattern, uint8_t byte, bool *ret_fits)
{
    CHECK(pattern.size > 0);
    switch (pattern.data[0]) {
    case '?':
        *ret_fits = true;
        return 1;
    case '[':
        return match_class(pattern, byte, ret_fits);
    case '\\':
        if (pattern.size >= 2) {
            *ret_fits = pattern.data[1] == byte;
            return 2;
        }
        break;
    default:
        break;
    }
    *ret_fits = pattern.data[0] == byte;
    return 1;
}

/* ---- sets of states ---- */

static void set_state(uint64_t *row, size_t state)
{
    row[state / WORD_BITS] |= (uint64_t)1 << (state % WORD_BITS);
}

static bool has_state(const uint64_t *row, size_t state)
{
    return (row[state / WORD_BITS] >> (state % WORD_BITS) & 1) != 0;
}

/* Marks the states followed by a star, and those whose next element matches the byte. Returns the
 * last state. */
static size_t find_states(struct slice pattern, uint8_t byte, uint64_t *stars, uint64_t *matching)
{
    size_t state = 0;
    size_t at = 0;
    while (at < pattern.size) {
        if (pattern.data[at] == '*') {
            set_state(stars, state);
            at++;
            continue;
        }
        bool matches = false;
        at += match_element(slice_after(pattern, at), byte, &matches);
        if (matches) {
            set_state(matching, state);
        }
        state++;
    }
    return state;
}

static const uint64_t *matching_row(struct glob *glob, uint8_t byte)
{
    uint64_t *row = glob->matching + byte * glob->words;
    if (!glob->known[byte]) {
        glob->known[byte] = true;
        (void)find_states(glob->pattern, byte, glob->stars, row);
    }
    return row;
}

/* Moves the states in a range of words over one byte. Returns false if none is left. */
static bool advance(struct glob *glob, const uint64_t *matching, size_t first, size_t last)
{
    uint64_t carry = 0;
    uint64_t any = 0;
    for (size_t i = first; i <= last; i++) {
        uint64_t taken = glob->states[i] & matching[i];
        glob->states[i] = (glob->states[i] & glob->stars[i]) | taken << 1 | carry;
        carry = taken >> (WORD_BITS - 1);
        any |= glob->states[i];
    }
    return any != 0;
}

/* ---- patterns ---- */

struct glob *glob_new(struct slice pattern)
{
    struct glob *glob = memory_new(1, sizeof *glob);
    /* A long pattern is mostly a long key. Released log entries depend on the steps of shorter
     * ones. One literal byte stays in the pattern, because an empty text has rules of its own. */
    const size_t literal_size = pattern.size > PATTERN_SIZE_MAX ? glob_prefix(pattern).size : 0;
    if (literal_size > 0) {
        glob->literal = slice_of(pattern.data, literal_size - 1);
        pattern = slice_of(slice_end(glob->literal), pattern.size - glob->literal.size);
    }
    glob->pattern = pattern;
    glob->words = pattern.size / WORD_BITS + 1;
    glob->stars = memory_new(BYTE_VALUES + 2, glob->words * sizeof(uint64_t));
    glob->states = glob->stars + glob->words;
    glob->matching = glob->states + glob->words;
    glob->known[0] = true;
    glob->end = find_states(pattern, 0, glob->stars, glob->matching);
    return glob;
}

void glob_free(struct glob *glob)
{
    if (glob != NULL) {
        free(glob->stars);
        free(glob);
    }
}

/* Most patterns have one word of states, which can stay in a register. */
static bool fits_short_pattern(struct glob *glob, struct slice text)
{
    const uint64_t stars = glob->stars[0];
    const uint64_t final_star = stars & (uint64_t)1 << glob->end;
    uint64_t states = 1;
    for (size_t at = 0; at < text.size && states != 0 && (states & final_star) == 0; at++) {
        states = (states & stars) | (states & *matching_row(glob, text.data[at])) << 1;
    }
    return has_state(&states, glob->end);
}

bool glob_fits(struct glob *glob, struct slice text)
{
    const bool fits_all = glob->pattern.size == 1 && glob->pattern.data[0] == '*';
    if (fits_all || text.size == 0) {
        return fits_all || glob->pattern.size == 0;
    }
    if (text.size < glob->literal.size + glob->end || !slice_has_prefix(text, glob->literal)) {
        return false;
    }
    if (glob->words == 1) {
        return fits_short_pattern(glob, slice_after(text, glob->literal.size));
    }
    memset(glob->states, 0, glob->words * sizeof(uint64_t));
    set_state(glob->states, 0);
    /* Skip the states that the text cannot have reached yet, and those from which the rest of it
     * cannot reach the end. */
    for (size_t at = glob->literal.size; at < text.size;) {
        const size_t block_end = least(at + WORD_BITS, text.size);
        const size_t first = minus(glob->end, text.size - at) / WORD_BITS;
        const size_t last = least(block_end - glob->literal.size, glob->end) / WORD_BITS;
        for (; at < block_end; at++) {
            if (!advance(glob, matching_row(glob, text.data[at]), first, last)) {
                return false;
            }
        }
        if (has_state(glob->states, glob->end) && has_state(glob->stars, glob->end)) {
            return true; /* The final star matches the rest. */
        }
    }
    return has_state(glob->states, glob->end);
}

uint64_t glob_steps(const struct glob *glob, struct slice text)
{
    return (uint64_t)text.size * glob->words;
}

struct slice glob_prefix(struct slice pattern)
{
    static const char special[] = {'*', '?', '[', '\\'};
    size_t size = 0;
    while (size < pattern.size && memchr(special, pattern.data[size], sizeof special) == NULL) {
        size++;
    }
    return slice_of(pattern.data, size);
}

struct slice glob_take_literal(struct slice *pattern)
{
    const struct slice literal = glob_prefix(*pattern);
    const struct slice rest = slice_after(*pattern, literal.size);
    bool unused = false;
    const size_t size = rest.size == 0 ? 0 : match_element(rest, 0, &unused);
    *pattern = slice_after(rest, size);
    return literal;
}

bool glob_matches(struct slice pattern, struct slice text)
{
    const struct slice prefix = glob_prefix(pattern);
    if (prefix.size == pattern.size || !slice_has_prefix(text, prefix)) {
        return prefix.size == pattern.size && slice_equal(pattern, text);
    }
    struct glob *glob = glob_new(pattern);
    bool matches = glob_fits(glob, text);
    glob_free(glob);
    return matches;
}
