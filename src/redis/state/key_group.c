#include "redis/state/key_group.h"

#include "base/amounts.h"
#include "base/number.h"
#include "redis/state/request_slots.h"

/* ---- stems ---- */

enum { ID_DIGITS_MIN = 4, ID_HEX_SIZE_MIN = 8 };

static bool is_separator(uint8_t byte)
{
    return byte_is_one_of(byte, ":-_./|");
}

bool stem_is_namespace(struct slice stem)
{
    return stem.size > 0 && is_separator(stem.data[stem.size - 1]);
}

/* The bytes up to the next separator. */
struct word {
    size_t size;
    size_t digits;
    bool is_id; /* It is too random for a name. */
};

static struct word word_at(struct slice text)
{
    struct word word = {0};
    bool is_hex = true;
    for (; word.size < text.size && !is_separator(text.data[word.size]); word.size++) {
        const uint8_t byte = text.data[word.size];
        const bool is_digit = byte >= '0' && byte <= '9';
        word.digits += is_digit;
        word.is_id |= byte == '{';
        is_hex &= is_digit || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'f');
    }
    word.is_id |= word.digits >= ID_DIGITS_MIN || (is_hex && word.size >= ID_HEX_SIZE_MIN);
    return word;
}

/* The stem ends after the first colon, as in "app2:" or Django's ":1:". Without one, it ends before
 * the first word that has a digit. */
struct slice key_stem(struct slice key)
{
    const struct slice text = slice_of(key.data, least(key.size, STEM_SIZE_MAX));
    size_t end = SIZE_MAX;
    for (size_t at = 0; at < text.size;) {
        const struct word word = word_at(slice_after(text, at));
        const bool is_last = at + word.size == text.size;
        const bool is_id = word.is_id || (is_last && key.size > text.size) ||
                           (at == 0 && word.size > 0 && word.digits == word.size);
        end = is_id || word.digits > 0 ? least(end, at) : end;
        if (is_id || is_last) {
            break;
        }
        at += word.size + 1;
        if (text.data[at - 1] == ':' && at > 1) {
            return slice_of(key.data, at);
        }
    }
    return slice_of(key.data, least(end, text.size));
}

/* ---- groups ---- */

static void add_stem(struct key_group *group, struct slice stem)
{
    for (size_t i = 0; i < group->stem_count; i++) {
        if (slice_equal(stem_slice(&group->stems[i]), stem)) {
            return;
        }
    }
    if (group->stem_count == GROUP_STEMS_MAX) {
        group->has_gaps = true;
        return;
    }
    group->stems[group->stem_count].size = (uint8_t)stem.size;
    slice_copy(group->stems[group->stem_count++].bytes, stem);
}

void key_group_add_key(struct key_group *group, const struct pins *pins, struct slice key)
{
    slot_span_add(&group->placed, pins_slot(pins, key));
    slot_span_add(&group->hashed, key_slot(key));
    group->has_tight_key |= !pins_is_loose(pins, key);
    add_stem(group, key_stem(key));
}

void key_group_add_first_shard(struct key_group *group)
{
    slot_span_add(&group->placed, SLOT_OF_FIRST_SHARD);
    slot_span_add(&group->hashed, SLOT_OF_FIRST_SHARD);
    group->is_strict = true;
}

/* A pattern of SORT stands for all keys that begin with the part before its star. */
static void add_pattern(struct key_group *group, const struct pins *pins, struct slice pattern)
{
    const uint8_t *star = pattern.size == 0 ? NULL : memchr(pattern.data, '*', pattern.size);
    if (star != NULL) {
        const struct slice prefix = slice_of(pattern.data, (size_t)(star - pattern.data));
        key_group_add_key(group, pins, prefix);
        group->hashed.spans |= key_hash_tag(prefix).size == 0;
    }
}

static void add_patterns(struct key_group *group, const struct pins *pins,
                         const struct resp_request *sort)
{
    struct slice by = {0}; /* Only the last one counts. */
    for (size_t at = 2; at + 1 < sort->count; at++) {
        const struct slice word = sort->arguments[at];
        if (slice_is_word(word, "by")) {
            by = sort->arguments[++at];
        } else if (slice_is_word(word, "get")) {
            add_pattern(group, pins, sort->arguments[++at]);
        } else if (slice_is_word(word, "store")) {
            at++;
        }
    }
    add_pattern(group, pins, by);
}

/* Returns the database to which MOVE or COPY writes. */
static int64_t target_database(struct slice name, const struct resp_request *request,
                               int64_t database)
{
    if (slice_equal_string(name, "move")) {
        (void)number_parse(request->arguments[2], &database);
    }
    for (size_t at = 3; slice_equal_string(name, "copy") && at + 1 < request->count; at++) {
        if (slice_is_word(request->arguments[at], "db")) {
            (void)number_parse(request->arguments[at + 1], &database);
        }
    }
    return database;
}

static bool sets_expiry(struct slice name, const struct resp_request *request)
{
    for (size_t at = 3; slice_equal_string(name, "set") && at < request->count; at++) {
        if (slice_is_one_of(request->arguments[at], "ex px exat pxat")) {
            return true;
        }
    }
    return slice_is_one_of(name, "setex psetex expire pexpire expireat pexpireat");
}

void key_group_add_request(struct key_group *group, const struct pins *pins,
                           const struct command_row *row, const struct resp_request *request,
                           uint8_t database)
{
    const struct slice name = slice_of_string(row->name);
    const bool has_target_in_0 = target_database(name, request, database) == 0;
    struct request_slots slots;
    request_slots_begin(&slots, row, request, has_target_in_0 ? 0 : database, pins);
    for (unsigned slot; !slots.has_channels && request_slots_next(&slots, &slot);) {
        key_group_add_key(group, pins, slots.key);
    }
    if (!slots.has_channels && (database != 0 || !has_target_in_0) &&
        redis_keys(row, request, &(size_t){0}, 1) > 0) {
        key_group_add_first_shard(group);
    }
    if (database == 0 && slice_is_one_of(name, "sort sort_ro")) {
        add_patterns(group, pins, request);
    }
    const bool expires = sets_expiry(name, request);
    group->has_expiry |= expires;
    group->is_strict |=
        !expires && !slice_is_one_of(name, "set mset get mget del unlink exists touch ttl pttl");
}

unsigned key_group_needs(const struct key_group *group)
{
    const unsigned tie = group->stem_count > 1 ? STEM_IS_TIED : 0;
    if (!group->hashed.spans) {
        return tie;
    }
    return group->is_strict ? STEM_NEEDS_PIN
                            : tie | STEM_MAY_DIVIDE | (group->has_expiry ? STEM_IS_CACHE : 0);
}
