/*
 * Points on the earth: the commands of Redis's group "geo". The points are members of ordinary
 * sorted sets, whose scores encode the coordinates. search.c has the commands that search an area.
 */
#include "base/number.h"
#include "base/pause.h"
#include "store/commands/call.h"
#include "types/sorted_set/geo/geo_commands.h"
#include "types/sorted_set/sorted_set_reply.h"

/* ---- arguments and results ---- */

bool parse_point(struct store *store, struct reader *arguments, struct geo_point *ret_point)
{
    pause_point(4 * PAUSE_COMPARE);
    struct geo_point point;
    if (!number_parse_double(reader_sized(arguments), &point.longitude) ||
        !number_parse_double(reader_sized(arguments), &point.latitude)) {
        return fail(store, "ERR value is not a valid float");
    }
    if (!geo_point_is_valid(&point)) {
        char longitude[FIXED_TEXT_SIZE_MAX];
        char latitude[FIXED_TEXT_SIZE_MAX];
        (void)number_format_fixed(point.longitude, 6, longitude);
        (void)number_format_fixed(point.latitude, 6, latitude);
        return fail_with(store, "ERR invalid longitude,latitude pair %s,%s", longitude, latitude);
    }
    *ret_point = point;
    return true;
}

bool parse_unit(struct store *store, struct slice argument, double *ret_metres)
{
    *ret_metres = geo_unit_metres(argument);
    return *ret_metres > 0 ||
           fail(store, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

void put_distance(struct store *store, double distance)
{
    char text[FIXED_TEXT_SIZE_MAX];
    const size_t size = number_format_fixed(distance, 4, text);
    reply_put_bytes(&store->page, slice_of(text, size));
}

void put_point(struct store *store, const struct geo_point *point)
{
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    reply_put_coordinate(&store->page, point->longitude);
    reply_put_coordinate(&store->page, point->latitude);
}

/* ---- the commands ---- */

/* Executes a ZADD with the scores of the points. */
static void execute_geoadd(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct buf added = {0};
    bool is_valid = true;
    bool has_options[2] = {false};
    buf_put_sized(&added, reader_sized(arguments));
    for (;;) {
        struct reader rest = *arguments;
        const struct slice word = reader_sized(&rest);
        const bool is_new = slice_is_word(word, "nx");
        const bool is_present = slice_is_word(word, "xx");
        if (!is_new && !is_present && !slice_is_word(word, "ch")) {
            break;
        }
        has_options[0] = has_options[0] || is_new;
        has_options[1] = has_options[1] || is_present;
        buf_put_sized(&added, word);
        *arguments = rest;
    }
    if ((has_options[0] && has_options[1]) || reader_count_sized(*arguments) % 3 != 0) {
        is_valid = fail_syntax(store);
    }
    while (is_valid && arguments->left > 0) {
        struct geo_point point;
        is_valid = parse_point(store, arguments, &point);
        if (is_valid) {
            char text[INTEGER_TEXT_SIZE_MAX];
            char *end = text + sizeof text;
            const char *score = number_write_before(end, (int64_t)geo_score_of(&point));
            buf_put_sized(&added, slice_of(score, (size_t)(end - score)));
            const struct slice member = reader_sized(arguments);
            pause_point(PAUSE_COMPARE + member.size);
            buf_put_sized(&added, member);
        }
    }
    if (is_valid) {
        struct reader reader = reader_of(buf_slice(&added));
        execute_zadd(store, &reader, reply);
    }
    buf_done(&added);
}

/* Finds the point of a member. */
static bool find_point(const struct collection *set, struct slice member,
                       struct geo_point *ret_point)
{
    double score = 0;
    const bool exists = sorted_set_score(set, member, &score);
    if (exists) {
        *ret_point = geo_point_of(score);
    }
    return exists;
}

static void execute_geodist(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    const struct slice members[2] = {reader_sized(arguments), reader_sized(arguments)};
    struct collection set;
    struct geo_point points[2];
    double unit = 1;
    if (reader_count_sized(*arguments) > 1) {
        (void)fail_syntax(store);
        return;
    }
    if (arguments->left > 0 && !parse_unit(store, reader_sized(arguments), &unit)) {
        return;
    }
    if (!read_collection(store, key, TYPE_SORTED_SET, &set)) {
        return;
    }
    if (find_point(&set, members[0], &points[0]) && find_point(&set, members[1], &points[1])) {
        put_distance(store, geo_distance(&points[0], &points[1]) / unit);
    } else {
        reply_put_null(&store->page);
    }
}

/* Puts an array with something for each member. */
static void put_members(struct store *store, struct reader *arguments,
                        void (*put)(struct store *store, const struct geo_point *point))
{
    struct collection set;
    if (!read_collection(store, reader_sized(arguments), TYPE_SORTED_SET, &set)) {
        return;
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, reader_count_sized(*arguments));
    while (arguments->left > 0 && !reply_is_too_large(store)) {
        struct geo_point point;
        const bool exists = find_point(&set, reader_sized(arguments), &point);
        put(store, exists ? &point : NULL);
    }
}

static void put_hash(struct store *store, const struct geo_point *point)
{
    char hash[GEO_HASH_SIZE];
    if (point == NULL) {
        reply_put_null(&store->page);
        return;
    }
    geo_hash_of(point, hash);
    reply_put_bytes(&store->page, slice_of(hash, sizeof hash));
}

static void put_point_or_null(struct store *store, const struct geo_point *point)
{
    if (point == NULL) {
        reply_put_null_array(&store->page);
    } else {
        put_point(store, point);
    }
}

static void execute_geohash(struct store *store, struct reader *arguments, struct reply *reply)
{
    put_members(store, arguments, put_hash);
    (void)result_fits(store, reply);
}

static void execute_geopos(struct store *store, struct reader *arguments, struct reply *reply)
{
    put_members(store, arguments, put_point_or_null);
    (void)result_fits(store, reply);
}

#define SEARCH_OPTIONS "[WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count:integer [ANY]] [ASC | DESC]"
#define SEARCH_AREA                                                                                \
    "{FROMMEMBER member | FROMLONLAT {longitude:double latitude:double}} "                         \
    "{{BYRADIUS radius:double {M | KM | FT | MI}} | "                                              \
    "{BYBOX width:double height:double {M | KM | FT | MI}}} "
#define SEARCH_COMPLEXITY "O(n + log m) for n members near the area, of a set with m members"

#define ROW_DEFAULTS .group = "geo"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("geoadd"),
     .number = 2501,
     .arity = -5,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .key_uses = {"RW update"},
     .since = "3.2.0",
     .complexity = "O(log n) for each member",
     .summary = "Adds members with their coordinates, or updates the coordinates",
     .syntax = "key [NX | XX] [CH:change] {longitude:double latitude:double member}...",
     .event = "zadd",
     .execute = ON_SERVER(execute_geoadd)},
    {.name = WITH_DEFAULTS("geodist"),
     .number = 2502,
     .arity = -4,
     .flags = ROW_READS,
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Returns the distance between two members",
     .syntax = "key member1 member2 [M | KM | FT | MI]",
     .execute = ON_SERVER(execute_geodist)},
    {.name = WITH_DEFAULTS("geohash"),
     .number = 2503,
     .arity = -2,
     .flags = ROW_READS,
     .since = "3.2.0",
     .complexity = "O(1) for each member",
     .summary = "Returns the positions of members as standard geohashes",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_geohash)},
    {.name = WITH_DEFAULTS("geopos"),
     .number = 2504,
     .arity = -2,
     .flags = ROW_READS,
     .since = "3.2.0",
     .complexity = "O(1) for each member",
     .summary = "Returns the longitudes and latitudes of members",
     .syntax = "key member...",
     .execute = ON_SERVER(execute_geopos)},
    {.name = WITH_DEFAULTS("georadius"),
     .number = 2505,
     .newer = {.number = 2511},
     .arity = -6,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MOVABLE_KEYS | ROW_STORES,
     .key_uses = {"RO access", "OW update"},
     .since = "3.2.0",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Returns or stores the members within a radius of a point",
     .syntax =
         "key longitude:double latitude:double radius:double {M | KM | FT | MI} " SEARCH_OPTIONS
         " [STORE key] [STOREDIST key]",
     .event = "georadiusstore",
     .execute = ON_SERVER(execute_georadius)},
    {.name = WITH_DEFAULTS("georadius_ro"),
     .number = 2506,
     .arity = -6,
     .flags = ROW_READS,
     .since = "3.2.10",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Returns the members within a radius of a point",
     .syntax =
         "key longitude:double latitude:double radius:double {M | KM | FT | MI} " SEARCH_OPTIONS,
     .execute = ON_SERVER(execute_georadius)},
    {.name = WITH_DEFAULTS("georadiusbymember"),
     .number = 2507,
     .newer = {.number = 2512},
     .arity = -5,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_MOVABLE_KEYS | ROW_STORES,
     .key_uses = {"RO access", "OW update"},
     .since = "3.2.0",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Returns or stores the members within a radius of another member",
     .syntax = "key member radius:double {M | KM | FT | MI} " SEARCH_OPTIONS
               " [STORE key] [STOREDIST key]",
     .event = "georadiusstore",
     .execute = ON_SERVER(execute_georadiusbymember)},
    {.name = WITH_DEFAULTS("georadiusbymember_ro"),
     .number = 2508,
     .arity = -5,
     .flags = ROW_READS,
     .since = "3.2.10",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Returns the members within a radius of another member",
     .syntax = "key member radius:double {M | KM | FT | MI} " SEARCH_OPTIONS,
     .execute = ON_SERVER(execute_georadiusbymember)},
    {.name = WITH_DEFAULTS("geosearch"),
     .number = 2509,
     .arity = -7,
     .flags = ROW_READS,
     .since = "6.2.0",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Returns the members in a circle or a box",
     .syntax = "key " SEARCH_AREA "[ASC | DESC] [COUNT count:integer [ANY]] [WITHCOORD] "
               "[WITHDIST] [WITHHASH]",
     .execute = ON_SERVER(execute_geosearch)},
    {.name = WITH_DEFAULTS("geosearchstore"),
     .number = 2510,
     .arity = -8,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .keys = {.first = 1, .last = 2, .step = 1},
     .key_uses = {"OW update", "RO access"},
     .traits = IS_COSTLY,
     .since = "6.2.0",
     .complexity = SEARCH_COMPLEXITY,
     .summary = "Stores the members in a circle or a box",
     .syntax = "destination:key source:key " SEARCH_AREA
               "[ASC | DESC] [COUNT count:integer [ANY]] [STOREDIST]",
     .execute = ON_SERVER(execute_geosearchstore)},
};

const struct command_rows geo_rows = COMMAND_ROWS(rows);
