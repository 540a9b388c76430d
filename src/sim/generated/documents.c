/*
 * Generates the arguments of JSON commands. Documents and paths share five names, so that most
 * paths match something: a is an array, o an object, n a number, s a string and t a boolean.
 */
#include "sim/generated/requests.h"

#include "base/limits.h"

enum {
    DEPTH_MAX = 3,
    ALMOST_TOO_DEEP = 124, /* levels of nesting */
    MANY_REPEATS = 8,
};

#define PUT_ANY(generator, texts, out)                                                             \
    buf_print(out, "%s", (texts)[generate_below(generator, sizeof(texts) / sizeof((texts)[0]))])

/* ---- values ---- */

static void put_number(struct generator *generator, struct buf *out)
{
    static const char *const numbers[] = {
        "-1",       "32767", "9223372036854775807",  "1.5",
        "1e300",    "-0",    "18446744073709551615", "-2147483648",
        "0.0012345"};
    if (generate_one_in(generator, 4)) {
        PUT_ANY(generator, numbers, out);
    } else {
        buf_print(out, "%zu", generate_below(generator, 8));
    }
}

static void put_string(struct generator *generator, size_t size_max, struct buf *out)
{
    static const char *const endings[] = {"", "", "", "b", "\\n", "\\u0000", "\xc3\xa9"};
    const size_t size = generate_below(generator, size_max + 1);
    buf_put_u8(out, '"');
    memset(buf_extend(out, size), 'a', size);
    PUT_ANY(generator, endings, out);
    buf_put_u8(out, '"');
}

/* Appends a value of the type that has this name. A container gets at most `count` values in all.
 * The recursion ends at DEPTH_MAX. */
static void put_named(struct generator *generator, char name, size_t count, size_t depth,
                      struct buf *out)
{
    static const char names[] = "aonnsst?";
    if (name == 'n') {
        put_number(generator, out);
    } else if (name == 's') {
        put_string(generator, count > 2 && generate_one_in(generator, 4) ? 200 : 4, out);
    } else if (name == 't' || name == '?') {
        buf_print(out, name == '?' ? "null" : generate_one_in(generator, 2) ? "true" : "false");
    } else {
        const bool has_only_numbers = name == 'a' && generate_one_in(generator, 3);
        buf_put_u8(out, name == 'a' ? '[' : '{');
        for (size_t done = 0, left = depth < DEPTH_MAX ? count : 0; left > 0; done++) {
            const char child =
                has_only_numbers ? 'n' : names[generate_below(generator, strlen(names))];
            const size_t share = generate_below(generator, (left + 1) / 2);
            buf_append(out, ",", done > 0);
            if (name == 'o') {
                /* Names repeat, and the later ones get a number. */
                buf_print(out, "\"%c%.0zu\":", child == '?' ? 'n' : child, done / 3);
            }
            put_named(generator, child, share, depth + 1, out);
            left -= child == 'a' || child == 'o' ? 1 + share : 1;
        }
        buf_put_u8(out, name == 'a' ? ']' : '}');
    }
}

static size_t choose_count(struct generator *generator)
{
    static const size_t maxima[] = {2, 4, 4, 8, 8, 30, 30, 100};
    return generate_below(generator,
                          maxima[generate_below(generator, sizeof maxima / sizeof maxima[0])]);
}

void generate_document(struct generator *generator, struct buf *out)
{
    const bool is_one_of_many = generator->repeats > MANY_REPEATS && generator->row->keys.step > 1;
    const size_t oddity = is_one_of_many ? SIZE_MAX : generate_below(generator, 24);
    buf_put_u8(out, '{');
    for (const char *name = "aons"; *name != '\0'; name++) {
        buf_print(out, "\"%c\":", *name);
        put_named(generator, *name, is_one_of_many ? 1 : choose_count(generator), 1, out);
        buf_put_u8(out, ',');
    }
    buf_print(out, "\"t\":");
    if (oddity == 0) {
        memset(buf_extend(out, ALMOST_TOO_DEEP), '[', ALMOST_TOO_DEEP);
        memset(buf_extend(out, ALMOST_TOO_DEEP), ']', ALMOST_TOO_DEEP);
    } else if (oddity < 3) {
        put_string(generator, LIMIT(VALUE_SIZE_MAX * 2, MEMBER_SIZE_MAX + 1024), out);
    } else {
        put_named(generator, 't', 0, 1, out);
    }
    buf_put_u8(out, '}');
}

static bool row_is(const struct generator *generator, const char *names)
{
    return slice_is_one_of(slice_of_string(generator->row->name), names);
}

/* A value is small if the command stores it many times, or documents would grow exponentially. */
void generate_json(struct generator *generator, struct buf *out)
{
    static const char names[] = "aaoonst?";
    const bool is_small = generator->path == PATH_TO_MANY || generator->repeats > MANY_REPEATS;
    if (generate_one_in(generator, 32 * generator->repeats)) {
        generate_value(generator, out); /* often invalid */
    } else if (row_is(generator, "json.strappend")) {
        const bool is_long = !is_small && generate_one_in(generator, 6);
        put_string(generator, is_long ? 2 * VALUE_SIZE_MAX : 40, out);
    } else if (generator->path == PATH_TO_ROOT && !generate_one_in(generator, 8) &&
               row_is(generator, "json.set json.mset json.merge")) {
        generate_document(generator, out);
    } else {
        const char name = names[generate_below(generator, strlen(names))];
        put_named(generator, name, is_small ? 1 : choose_count(generator), 0, out);
    }
}

/* ---- paths ---- */

void generate_path(struct generator *generator, struct buf *out)
{
    /* clang-format off */
    static const char *const to_one[] = {
        ".a", ".o", ".n", ".s", ".t", ".new", ".a[0]", ".a[1]", ".a[-1]", ".a[-9]", ".o.a", ".o.o",
        ".o.n", "['o'][\"s1\"]", ".o.\xc3\xa9", ".t[0][0][0]", ".a["};
    static const char *const to_many[] = {
        ".*", ".a[*]", ".o.*", ".*.*", "..*", "..a", "..n", "..s", "..t", "..[0]", ".a[1:4]",
        ".a[::-2]", ".a[0,0,-1]", "['n','s','t']", ".a[?(@>2)]", ".*[?(@.n||!@.s)]",
        "..[?(@==$.n)]", ".a[?(@=~\"^a+$\")]", ".o[?(@ in [1,true,null])]"};
    /* clang-format on */
    const bool creates = row_is(generator, "json.set json.mset json.merge");
    const size_t choice = generate_below(generator, creates ? 14 : 9);
    const bool is_legacy = generate_one_in(generator, 3);
    const bool repeats = generator->repeats > MANY_REPEATS;
    generator->path = choice >= 8              ? PATH_TO_ROOT
                      : choice < 4 && !repeats ? PATH_TO_MANY
                                               : PATH_TO_ONE;
    buf_append(out, "$", !is_legacy);
    if (generator->path == PATH_TO_ROOT) {
        buf_append(out, ".", is_legacy);
    } else if (generator->path == PATH_TO_MANY) {
        PUT_ANY(generator, to_many, out);
    } else if (strncmp(generator->row->name, "json.arr", 8) == 0 && choice % 2 == 0) {
        buf_print(out, ".a");
    } else {
        PUT_ANY(generator, to_one, out);
    }
}
