/*
 * Chooses the value of an argument by its name in the syntax, or else by its type. If a new command
 * never succeeds in test/fuzz/state, one of its arguments needs a rule in the table at the end.
 */
#include "sim/generated/requests.h"

#include "base/limits.h"
#include "scripts/state/functions.h"
#include "store/values/settings.h"
#include "store/values/string_value.h"
#include "types/rdb/write.h"

#include <inttypes.h>

enum { DUMP_FOOTER_SIZE = 10 };

void generate_one_of(struct generator *generator, const char *words, struct buf *out)
{
    struct slice word;
    size_t count = 0;
    for (const char *at = words; slice_next_word(&at, &word);) {
        count++;
    }
    for (size_t left = 1 + generate_below(generator, count); left > 0; left--) {
        (void)slice_next_word(&words, &word);
    }
    buf_append_slice(out, word);
}

static void put_letters(struct generator *generator, size_t size, struct buf *out)
{
    if (size > 0) {
        memset(buf_extend(out, size), 'a' + (int)generate_below(generator, 26), size);
    }
}

/* ---- keys, values and numbers ---- */

void generate_key(struct generator *generator, const char *group, struct buf *out)
{
    static const char typed[] =
        "string bitmap hyperloglog hash list set sorted-set geo stream bloom json suggestion";
    const size_t begin = out->size;
    if (group == NULL || strstr(typed, group) == NULL) {
        group = generate_one_in(generator, 2) ? NULL : generator->focus;
    }
    if (group == NULL || strstr(typed, group) == NULL || generate_one_in(generator, 24)) {
        generate_one_of(generator, typed, out);
    } else {
        buf_print(out, "%s", group);
    }
    const size_t keys = !generator->is_tame && generate_one_in(generator, 8) ? 24 : 2;
    const size_t number =
        generator->key_number != 0 ? generator->key_number - 1 : generate_below(generator, keys);
    buf_print(out, "%zu", number);
    generator->has_long_ids = number % 2 == 1;
    if (number == 2 || number == 3) {
        const size_t limit = number == 2 ? KEY_SIZE_MAX : SHORT_KEY_SIZE_MAX;
        const size_t size = limit + generate_one_in(generator, 8) - (out->size - begin);
        memset(buf_extend(out, size), 'k', size);
    } else if (number == 4 || number == 5) {
        out->size = begin; /* the empty key */
    }
}

void generate_value(struct generator *generator, struct buf *out)
{
    const size_t choice = generate_below(generator, generator->is_tame ? 44 : 64);
    if (choice < 36) {
        buf_print(out, "%zu", generate_below(generator, generator->repeats > 8 ? 400 : 8));
    } else if (choice < 44) {
        generate_one_of(generator, "a b c -1 1.5 1e300 9223372036854775807", out);
    } else if (choice < 54) {
        put_letters(generator, generate_below(generator, 80), out);
    } else if (choice < 60 || generator->repeats > 8) {
        put_letters(generator, generate_below(generator, 600), out);
    } else if (choice < 63) {
        put_letters(generator, generate_below(generator, VALUE_SIZE_MAX), out);
    } else {
        /* With real limits, large members would take too long. */
        static const size_t limits[] = {VALUE_SIZE_MAX, VALUE_SIZE_MAX, COMMAND_SIZE_MAX,
                                        LIMIT(COMMAND_SIZE_MAX, MEMBER_SIZE_MAX)};
        const size_t limit = limits[generate_below(generator, sizeof limits / sizeof limits[0])];
        put_letters(generator, limit + 1 - generate_below(generator, 4), out);
    }
}

/* Strings may be larger than elements. */
static void put_string(struct generator *generator, struct buf *out)
{
    if (!generator->is_tame && generator->repeats <= 2 && generate_one_in(generator, 16)) {
        put_letters(generator, generate_below(generator, STRING_SIZE_MAX / 2), out);
    } else {
        generate_value(generator, out);
    }
}

int64_t generate_integer(struct generator *generator)
{
    static const int64_t edges[] = {
        STRING_BLOCK_SIZE,    VALUE_SIZE_MAX,        STRING_SIZE_MAX,
        8LL * VALUE_SIZE_MAX, 8LL * STRING_SIZE_MAX, INT32_MAX,
        UINT32_MAX,           INT64_MAX / 1000,      INT64_MAX - 1,
    };
    const size_t choice = generate_below(generator, generator->is_tame ? 11 : 16);
    if (choice < 14) {
        const int64_t number = (int64_t)generate_below(generator, choice < 11 ? 5 : 400);
        return choice % 6 == 0 ? -number : number;
    }
    const int64_t edge = edges[generate_below(generator, sizeof edges / sizeof edges[0])];
    const int64_t number = edge - 2 + (int64_t)generate_below(generator, 4);
    return generate_one_in(generator, 4) ? -number - 1 : number;
}

static void put_integer(struct generator *generator, struct buf *out)
{
    buf_print(out, "%" PRId64, generate_integer(generator));
}

static void put_repeats(struct generator *generator, struct buf *out)
{
    buf_print(out, "%zu", generator->repeats);
}

static void put_own_key(struct generator *generator, struct buf *out)
{
    generate_key(generator, generator->row->group, out);
}

static void put_unix_seconds(struct generator *generator, struct buf *out)
{
    const uint64_t seconds = generator->now_ms / 1000 + (uint64_t)generate_integer(generator);
    buf_print(out, "%" PRId64, (int64_t)seconds);
}

static void put_unix_ms(struct generator *generator, struct buf *out)
{
    buf_print(out, "%" PRId64,
              (int64_t)(generator->now_ms + (uint64_t)generate_integer(generator)));
}

/* The name of a group, consumer or user. */
static void put_name(struct generator *generator, struct buf *out)
{
    if (generate_one_in(generator, 32)) {
        generate_value(generator, out);
    } else {
        generate_one_of(generator, "a a a a a b", out);
    }
}

/* ---- sorted sets and streams ---- */

static void put_bound(struct generator *generator, struct buf *out)
{
    const char *name = generator->row->name;
    const bool is_mixed = strcmp(name, "zrange") == 0 || strcmp(name, "zrangestore") == 0;
    if (strstr(name, "lex") != NULL || (is_mixed && !generator->uses_ranks)) {
        generate_one_of(generator, "- - + + [1 (3 [5 (a [zz", out);
    } else if (is_mixed) {
        generate_one_of(generator, "0 0 -1 -1 1 3 -5 100", out);
    } else {
        generate_one_of(generator, "-inf -inf +inf +inf 0 (1 2.5 (5 100", out);
    }
}

/* XADD gets a new ID, and other commands one of the newest. */
static void put_id(struct generator *generator, struct buf *out)
{
    const char *name = generator->row->name;
    if (strcmp(name, "xreadgroup") == 0 && !generate_one_in(generator, 4)) {
        buf_put_u8(out, '>');
        return;
    }
    if (strcmp(name, "xadd") != 0 && generate_one_in(generator, 4)) {
        generate_one_of(generator, "0 0 0 0 0-1 $ + 18446744073709551615-18446744073709551615",
                        out);
        return;
    }
    const uint64_t back = generate_below(generator, 8);
    const uint64_t number = strcmp(name, "xadd") == 0     ? ++generator->stream_id
                            : back < generator->stream_id ? generator->stream_id - back
                                                          : 1;
    const uint64_t base = generator->has_long_ids ? UINT64_C(10000000000000000000) : 0;
    buf_print(out, "%" PRIu64 "-%" PRIu64, base + number / 4, base + number % 4);
}

static void put_first_id(struct generator *generator, struct buf *out)
{
    if (generate_one_in(generator, 4)) {
        put_id(generator, out);
    } else {
        buf_put_u8(out, '-');
    }
}

static void put_last_id(struct generator *generator, struct buf *out)
{
    if (generate_one_in(generator, 4)) {
        put_id(generator, out);
    } else {
        buf_put_u8(out, '+');
    }
}

/* ---- arguments with a format of their own ---- */

static void put_library_name(struct generator *generator, struct buf *out)
{
    const size_t number = generate_below(generator, LIBRARIES_MAX + 2);
    buf_print(out, "library%0*zu", (int)(number * number), number);
}

/* A library as the log has it: scripts/state/functions.h. */
static void put_library(struct generator *generator, struct buf *out)
{
    struct buf text = {0};
    put_library_name(generator, &text);
    buf_put_sized(out, buf_slice(&text));
    buf_clear(&text);
    put_letters(generator, generate_below(generator, LIBRARY_TEXT_MAX + 16), &text);
    buf_put_sized(out, buf_slice(&text));
    for (size_t left = 1 + generate_below(generator, 3); left > 0; left--) {
        buf_clear(&text);
        buf_print(&text, "f%zu", generate_below(generator, 40));
        const struct library_function function = {
            .flags = (uint8_t)generate_below(generator, 256),
            .name = buf_slice(&text),
            .description = buf_slice(&text),
        };
        library_put_function(&function, out);
    }
    buf_done(&text);
}

/* The last reply to DUMP. Sometimes a byte of it is changed, and the checksum is still valid. */
static void put_dump(struct generator *generator, struct buf *out)
{
    const size_t begin = out->size;
    buf_append_slice(out, buf_slice(&generator->dump));
    if (generator->dump.size > DUMP_FOOTER_SIZE && generate_one_in(generator, 3)) {
        out->size -= DUMP_FOOTER_SIZE;
        const uint16_t version = get_u16(out->data + out->size);
        const size_t at = begin + generate_below(generator, out->size - begin);
        out->data[at] ^= (uint8_t)(1 << generate_below(generator, 8));
        rdb_put_footer(out, begin, version);
    }
}

static void put_parameter(struct generator *generator, struct buf *out)
{
    const size_t id = generate_below(generator, 2 * SETTINGS);
    buf_print(out, "%s",
              setting_name(id < SETTINGS ? (enum setting_id)id : SETTING_CHANGES_STREAM));
}

static void put_cursor(struct generator *generator, struct buf *out)
{
    buf_print(out, "%" PRId64, generator->cursor);
}

static void put_suggestion(struct generator *generator, struct buf *out)
{
    if (generate_one_in(generator, 3)) {
        generate_one_of(generator, "a A ab aB \xc3\x84 \xc3\xa4 \xff", out);
    }
    generate_value(generator, out);
}

/* ---- the rules ---- */

static const struct rule {
    const char *names; /* of arguments, or ":type" for all arguments of a type */
    const char *scope; /* the name or group of the commands; NULL: all commands */
    const char *words; /* the value is one of these, unless there is a function */
    void (*put)(struct generator *generator, struct buf *out);
    bool is_tame; /* The rule applies only to a tame generator. */
} rules[] = {
    {"seconds milliseconds ttl", .words = "1000000000 2000000000", .is_tame = true},
    {"expiry", .words = "0 +1000000000", .is_tame = true},
    {"min-idle-time", .words = "0", .is_tame = true},
    {"idmp-duration", .words = "10000 20000", .is_tame = true},

    {"numkeys numfields numids", .put = put_repeats},
    {"unix-time-seconds", .put = put_unix_seconds},
    {"unix-time-milliseconds", .put = put_unix_ms},
    {"db destination-db index1 index2", .words = "0 0 0 1 1 15 16"},
    {"cursor", "search", .put = put_cursor},
    {"cursor", .words = "0 0 0 0 1 4503599627370497"},
    {"type", .words = "string list set zset hash expiring-hash stream rejson-rl trietype0"},
    {"expiry ttl", .words = "0 0 0 1 50 +500 9223372036854775807"},
    {"timeout", .words = "0 0.5"},

    {"value", "string", .put = put_string},
    {"value", "setbit", .words = "0 1"},
    {"bit", .words = "0 1"},
    {"encoding", .words = "u1 u8 i5 i16 u63 i64"},
    {"operation", .words = "and or xor not diff diff1 andor one"},
    {"ifdeq-digest ifdne-digest", .words = "0123456789abcdef"},

    {"path", "json", .put = generate_path},
    {"json", "json", .put = generate_json},
    {"document", "json", .put = generate_document},
    {"indent newline space", "json", .words = "_ ____"},
    {"index start stop", "json", .words = "0 0 1 1 2 5 40 -1 -1 -3 -9223372036854775808"},

    {"index", "search", .words = "i i i i i i j a"},
    {"alias", "search", .words = "a a b i"},
    {"group", "search", .words = "g g h"},
    {"term", "search", .words = "a b A 1 2"},
    {"count", "search", .put = put_repeats},
    {"prefix", "search", .words = "hash hash1 json h"},
    {"identifier", "search", .words = "0 1 2 3 $.n $.s $.a $..s"},
    {"attribute field name", "search", .words = "A B C D"},
    {"property", "search", .words = "@A @B @C @__key"},
    {"query", "search", .words = "* * * @A:{1|a*} @B>1 -@A:{2} a* %a% *a*|~1 \"1\" ("},
    {"expression filter", "search", .words = "1 @B>1 !exists(@A) strlen(@__key)>4"},
    {"dialect", "search", .words = "1 2 2 3"},
    {"language", "search", .words = "english german"},
    {"score", "search", .words = "0 0.5 1"},
    {"scorer", "search", .words = "BM25STD TFIDF"},
    {"vector-option-count", "search", .words = "6"},
    {"dimensions", "search", .words = "1"},
    {"vector-index", "search", .words = "v"},
    {"vector-field", "search", .words = "@V"},
    {"blob", "search", .words = "aaaa bbbb"},
    {"option", "search", .words = "SORTABLE INDEXMISSING NOINDEX"},

    {"string", "suggestion", .put = put_suggestion},
    {"prefix", "suggestion", .words = "0 1 1 12 a A ab ba \xc3\x84 \xc3\xa4z \xff"},
    {"max", "suggestion", .words = "0 1 2 5 100 9223372036854775807"},

    {"min max", .put = put_bound},
    {"start stop", "zrange", .put = put_bound},
    {"longitude", .words = "13.4 13.5 13.41 -179.9 180 0"},
    {"latitude", .words = "52.5 52.6 52.51 85.05 -85.05 0"},
    {"radius width height", .words = "0 1 20 5000 40000 1e9"},

    {"group groupname consumer consumername username", .put = put_name},
    {"id last-id max_deleted_entry_id", .put = put_id},
    {"start", "stream", .put = put_first_id},
    {"end", "stream", .put = put_last_id},
    {"min-idle-time", .words = "0 0 0 0 5 1000"},
    {"pid iid", .put = put_name},
    {"idmp-duration idmp-maxsize", .words = "1 1 2 3 100 0"},
    {"lowerbound upperbound", .words = "-5 0 3 100 2.5 9223372036854775807"},
    {"threshold", .words = "0 1 3 8 20 100 1000"},

    {"error_rate error", "bloom", .words = "0.01 0.01 0.001 0.5 1e-9 1e-40 0"},
    {"capacity", "bloom", .words = "1 2 2 5 30 100 1000 5000"},
    {"expansion", "bloom", .words = "0 1 1 2 2 8"},
    {"iterator", "bloom", .words = "0 1 9 9 9 17 133 1030"},
    {"data", "bloom", .words = "a 12345678 ~~~~~~~~"},

    {"library-name", .put = put_library_name},
    {"function-code", .put = put_library},
    {"serialized-value", .put = put_dump},
    {"parameter", .put = put_parameter},
    {"value", "kv.config", .words = "stream0 stream3 changes 3 40 allkeys-lru volatile-ttl"},
    {"value", "kv.configure", .words = "stream0 changes 3 40 allkeys-lru"},
    {"hash", "kv.initadmin",
     .words = "#8c6976e5b5410415bde908bd4dee15dfb167a9c873fc4bb8a81f6f2ab448a918"},
    {"hash", "kv.trust",
     .words = "#8c6976e5b5410415bde908bd4dee15dfb167a9c873fc4bb8a81f6f2ab448a918"},
    {"sha256", .words = "8c6976e5b5410415bde908bd4dee15dfb167a9c873fc4bb8a81f6f2ab448a918 "
                        "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"},
    {"text", "kv.trust", .words = "none"},
    {"classes", .words = "0 3 4095 KEA"},
    {"rule", .words = "on off nopass allkeys ~a* %R~b &c +@all -@write +get (~x) reset"},

    {":key", .put = put_own_key},
    {":integer", .put = put_integer},
    {":double", .words = "0 1 1 2 3 -1 0.5 2.5 100 1e308 -1e308 inf -inf"},
    {":pattern library-name-pattern", .words = "* * *1 s* ?*[0-3] *a*a*a*b [^a]* \\"},
    {":keys", .words = "# nosort string* string* string0 hash*->1 hash0->* *"},
};

/* Whether the list has the name, with this prefix. */
static bool lists(const char *names, const char *prefix, struct slice name)
{
    const size_t skipped = strlen(prefix);
    /* Most lists lack the name, and this finds out faster than splitting them does. */
    if (name.size == 0 || memmem(names, strlen(names), name.data, name.size) == NULL) {
        return false;
    }
    for (struct slice word; slice_next_word(&names, &word);) {
        if (word.size == skipped + name.size && memcmp(word.data, prefix, skipped) == 0 &&
            memcmp(word.data + skipped, name.data, name.size) == 0) {
            return true;
        }
    }
    return false;
}

void generate_argument(struct generator *generator, struct slice name, struct slice type,
                       struct buf *out)
{
    const struct command_row *row = generator->row;
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        const struct rule *rule = &rules[i];
        if ((rule->is_tame && !generator->is_tame) ||
            (!lists(rule->names, "", name) && !lists(rule->names, ":", type)) ||
            (rule->scope != NULL && strcmp(rule->scope, row->name) != 0 &&
             strcmp(rule->scope, row->group) != 0)) {
            continue;
        }
        if (rule->put != NULL) {
            rule->put(generator, out);
        } else {
            generate_one_of(generator, rule->words, out);
        }
        return;
    }
    generate_value(generator, out);
}
