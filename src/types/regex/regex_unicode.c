/*
 * The tables are built in and never change, because filters select what a command writes, and all
 * servers must get the same result. Their entries are sorted by character:
 *
 *     X_RUNS    character << 11 │ value    All characters up to the next entry have this value.
 *     CASES     character << 12 │ index    The entry of its next case. These links form cycles.
 *
 * The value is the number of a general category, the number of a script, or a set of flags.
 */
#include "types/regex/regex_unicode.h"

struct unicode_name {
    const char *text; /* in lower case, without separators */
    uint32_t value;   /* a set of categories, a script or a flag */
};

#include "types/regex/unicode_tables.inc"

#define COUNT_OF(array) (sizeof(array) / sizeof(array)[0])

enum { VALUE_BITS = 11, INDEX_BITS = 12, NAME_SIZE_MAX = 64, CLASS_WORK = 30000 };
enum { FLAG_DIGIT = 1 << 0, FLAG_SPACE = 1 << 1, FLAG_WORD = 1 << 2 };

/* Returns how many entries are below the key. */
static size_t count_below(const uint32_t *entries, size_t count, uint64_t key)
{
    size_t low = 0;
    for (size_t high = count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (entries[middle] < key) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint8_t unicode_properties_of(uint32_t character)
{
    const uint64_t next = (uint64_t)(character + 1) << VALUE_BITS;
    const uint32_t flags = FLAG_RUNS[count_below(FLAG_RUNS, COUNT_OF(FLAG_RUNS), next) - 1];
    return (flags & FLAG_DIGIT ? REGEX_DIGIT : REGEX_NOT_DIGIT) |
           (flags & FLAG_SPACE ? REGEX_SPACE : REGEX_NOT_SPACE) |
           (flags & FLAG_WORD ? REGEX_WORD : REGEX_NOT_WORD);
}

/* Returns the work. */
static uint64_t add_cases(struct regex_ranges *ranges, uint32_t first, uint32_t last)
{
    const size_t begin = count_below(CASES, COUNT_OF(CASES), (uint64_t)first << INDEX_BITS);
    size_t end = begin;
    for (; end < COUNT_OF(CASES) && CASES[end] >> INDEX_BITS <= last; end++) {
        for (size_t at = end; (at = CASES[at] % (1 << INDEX_BITS)) != end;) {
            const uint32_t other = CASES[at] >> INDEX_BITS;
            if (other < first || other > last) {
                regex_ranges_add(ranges, other, other);
            }
        }
    }
    return (1 + end - begin) * 4 * UNICODE_RANGE_WORK;
}

uint64_t unicode_add_folded(struct regex_ranges *ranges, uint32_t first, uint32_t last)
{
    regex_ranges_add(ranges, first, last);
    return add_cases(ranges, first, last);
}

/* ---- classes ---- */

enum property_kind { FLAGS, CATEGORIES, SCRIPTS };

/* A name without a prefix is looked up in this order. */
static const struct property {
    const char *prefixes; /* as in \p{sc=Greek} */
    const uint32_t *runs;
    size_t run_count;
    const struct unicode_name *names;
    size_t name_count;
} properties[] = {
    [FLAGS] = {"", FLAG_RUNS, COUNT_OF(FLAG_RUNS), FLAG_NAMES, COUNT_OF(FLAG_NAMES)},
    [CATEGORIES] = {"gc generalcategory", CATEGORY_RUNS, COUNT_OF(CATEGORY_RUNS), CATEGORY_NAMES,
                    COUNT_OF(CATEGORY_NAMES)},
    [SCRIPTS] = {"sc script", SCRIPT_RUNS, COUNT_OF(SCRIPT_RUNS), SCRIPT_NAMES,
                 COUNT_OF(SCRIPT_NAMES)},
};

static void add_runs(struct regex_ranges *ranges, enum property_kind kind, uint32_t wanted)
{
    const struct property *property = &properties[kind];
    bool was_member = false;
    for (size_t i = 0; i < property->run_count; i++) {
        const uint32_t first = property->runs[i] >> VALUE_BITS;
        const uint32_t value = property->runs[i] % (1 << VALUE_BITS);
        const bool is_member = kind == SCRIPTS ? value == wanted
                               : kind == FLAGS ? (value & wanted) != 0
                                               : (wanted >> value & 1) != 0;
        if (is_member && !was_member) {
            regex_ranges_add(ranges, first, REGEX_CHARACTER_MAX);
        } else if (was_member && !is_member) {
            ranges->at[ranges->count - 1].last = first - 1;
        }
        was_member = is_member;
    }
}

/* Case, spaces, hyphens, underscores and a leading "is" do not count (Unicode's rule UAX44-LM3). */
static bool add_named(struct regex_ranges *ranges, struct slice name)
{
    uint8_t room[NAME_SIZE_MAX];
    struct slice prefix = slice_of(NULL, 0);
    struct slice value = slice_of(room, 0);
    if (name.size > sizeof room) {
        return false;
    }
    for (size_t i = 0, size = 0; i < name.size; i++) {
        const uint8_t byte = name.data[i];
        if ((byte == '=' || byte == ':') && prefix.data == NULL) {
            prefix = value;
            value = slice_of(room + size, 0);
        } else if (byte != ' ' && byte != '-' && byte != '_') {
            room[size++] = byte;
            value.size++;
        }
    }
    if (value.size > 2 && slice_is_word(slice_of(value.data, 2), "is")) {
        value = slice_after(value, 2);
    }
    if (prefix.data == NULL && slice_is_word(value, "ascii")) {
        regex_ranges_add(ranges, 0, 0x7f);
        return true;
    }
    for (enum property_kind kind = FLAGS; kind <= SCRIPTS; kind++) {
        const struct property *property = &properties[kind];
        const bool applies = prefix.data == NULL || slice_is_one_of(prefix, property->prefixes);
        for (size_t i = 0; applies && i < property->name_count; i++) {
            if (slice_is_word(value, property->names[i].text)) {
                add_runs(ranges, kind, property->names[i].value);
                return true;
            }
        }
    }
    return false;
}

uint64_t unicode_add_class(struct regex_ranges *ranges, struct slice name, bool folds)
{
    const size_t begin = ranges->count;
    if (!add_named(ranges, name)) {
        return 0;
    }
    uint64_t work = CLASS_WORK;
    for (size_t i = begin, end = ranges->count; folds && i < end; i++) {
        work += add_cases(ranges, ranges->at[i].first, ranges->at[i].last);
    }
    regex_ranges_merge(ranges, begin);
    return work;
}
