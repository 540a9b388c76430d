#include "store/values/settings.h"

#include "base/feature_level.h"
#include "base/number.h"
#include "store/values/map.h"
#include "store/values/shared_libraries.h"

#include <inttypes.h>
#include <stdio.h>

static const struct setting_row {
    const char *name;
    const char *initial;
    struct setting_syntax syntax;
    uint32_t level;      /* the feature level that added it, if later than LEVEL_SETTINGS */
    bool stores_initial; /* It has an item once it was set, even to the initial value. */
} rows[SETTINGS] = {
    [SETTING_CHANGES_STREAM] = {"changes-stream", "", .syntax.kind = SYNTAX_TEXT},
    [SETTING_CHANGES_STREAM_LENGTH] = {"changes-stream-length", "100000",
                                       ACCEPTS_NUMBER(1, INT64_MAX)},
    [SETTING_LFU_DECAY_TIME] = {"lfu-decay-time", "1", ACCEPTS_NUMBER(0, INT32_MAX)},
    [SETTING_LFU_LOG_FACTOR] = {"lfu-log-factor", "10", ACCEPTS_NUMBER(0, INT32_MAX)},
    [SETTING_MAXMEMORY] = {"maxmemory", "0", ACCEPTS_MEMORY(0)},
    [SETTING_MAXMEMORY_POLICY] = {"maxmemory-policy", "noeviction",
                                  ACCEPTS_CHOICE("volatile-lru, volatile-lfu, volatile-random, "
                                                 "volatile-ttl, allkeys-lru, allkeys-lfu, "
                                                 "allkeys-random, noeviction")},
    [SETTING_MAXMEMORY_SAMPLES] = {"maxmemory-samples", "5", ACCEPTS_NUMBER(1, INT32_MAX)},
    [SETTING_SEARCH_DIALECT] = {"search-default-dialect", "1", ACCEPTS_NUMBER(1, 4),
                                .level = LEVEL_SEARCH_SETTINGS},
    [SETTING_SEARCH_TIMEOUT] = {"search-timeout", "5000", ACCEPTS_NUMBER(0, INT32_MAX),
                                .level = LEVEL_SEARCH_SETTINGS},
    [SETTING_REDIS_COMPATIBILITY] = {"redis-compatibility", "7.0", ACCEPTS_CHOICE("7.0, 8.4"),
                                     .level = LEVEL_REDIS_8, .stores_initial = true},
    [SETTING_JSON_EMPTY_DOCUMENTS] = {"json-empty-documents", "delete",
                                      ACCEPTS_CHOICE("delete, keep"), .level = LEVEL_REDIS_8},
    [SETTING_CHECK_SLOTS] = {"check-slots", "off", ACCEPTS_CHOICE("off, count, enforce"),
                             .level = LEVEL_REDIS_8},
    [SETTING_DIRECT_PORT_OFFSET] = {"direct-port-offset", "0", ACCEPTS_NUMBER(0, UINT16_MAX - 1),
                                    .level = LEVEL_NEWEST_SETTINGS, .stores_initial = true},
};

static const char configured_prefix[] = "configured:";

enum setting_id setting_find(struct slice name)
{
    enum setting_id id = 0;
    while (id < SETTINGS && !slice_is_word(name, rows[id].name)) {
        id++;
    }
    return id;
}

const char *setting_name(enum setting_id id)
{
    return rows[id].name;
}

const char *setting_compatibility_text(bool is_redis_8)
{
    return is_redis_8 ? "8.4" : "7.0";
}

uint32_t setting_level(struct slice name)
{
    const enum setting_id id = setting_find(name);
    return id < SETTINGS && rows[id].level != 0 ? rows[id].level : LEVEL_SETTINGS;
}

uint32_t setting_item_level(struct slice key)
{
    if (slice_has_prefix(key, slice_of_string(configured_prefix))) {
        return LEVEL_FLOOR; /* Those servers accept any name. */
    }
    /* The other items are the prefix rules and shared functions. */
    return setting_find(key) == SETTINGS ? LEVEL_PINS : setting_level(key);
}

/* ---- values ---- */

bool setting_parse_memory(struct slice text, uint64_t *ret_bytes)
{
    static const struct {
        const char *name;
        uint64_t factor;
    } units[] = {
        {"", 1},        {"b", 1},        {"k", 1000},       {"kb", 1 << 10},
        {"m", 1000000}, {"mb", 1 << 20}, {"g", 1000000000}, {"gb", 1 << 30},
    };
    size_t digits = 0;
    uint64_t number = 0;
    while (digits < text.size && text.data[digits] >= '0' && text.data[digits] <= '9') {
        digits++;
    }
    const bool is_valid = number_parse_digits(slice_of(text.data, digits), &number);
    const struct slice unit = slice_after(text, digits);
    for (size_t i = 0; i < sizeof units / sizeof units[0] && is_valid; i++) {
        if (slice_is_word(unit, units[i].name) && number <= UINT64_MAX / units[i].factor) {
            *ret_bytes = number * units[i].factor;
            return true;
        }
    }
    return false;
}

#define refuse(problem, ...) ((void)snprintf(problem, SETTING_PROBLEM_SIZE, __VA_ARGS__), false)

static bool take_number(const struct setting_syntax *syntax, int64_t number,
                        struct setting *setting, char *problem)
{
    if (number < syntax->min || number > syntax->max) {
        return refuse(problem, "argument must be between %" PRId64 " and %" PRId64 " inclusive",
                      syntax->min, syntax->max);
    }
    setting->number = number;
    (void)snprintf(setting->text, sizeof setting->text, "%" PRId64, number);
    return true;
}

static bool take_choice(const struct setting_syntax *syntax, struct slice text,
                        struct setting *setting, char *problem)
{
    setting->number = 0;
    for (const char *at = syntax->choices; *at != '\0'; setting->number++) {
        const size_t size = strcspn(at, ",");
        (void)snprintf(setting->text, sizeof setting->text, "%.*s", (int)size, at);
        if (slice_is_word(text, setting->text)) {
            return true;
        }
        at += size + strspn(at + size, ", ");
    }
    return refuse(problem, "argument(s) must be one of the following: %s", syntax->choices);
}

static bool take_text(struct slice text, struct setting *setting, char *problem)
{
    if (text.size >= SETTING_SIZE_MAX) {
        return refuse(problem, "argument must have at most %d bytes", SETTING_SIZE_MAX - 1);
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '\0') {
            return refuse(problem, "argument must not contain a zero byte");
        }
        setting->text[i] = (char)text.data[i];
    }
    setting->text[text.size] = '\0';
    setting->number = (int64_t)text.size;
    return true;
}

bool setting_parse_as(const struct setting_syntax *syntax, struct slice text,
                      struct setting *ret_setting, char ret_problem[SETTING_PROBLEM_SIZE])
{
    int64_t number = 0;
    uint64_t bytes = 0;
    switch (syntax->kind) {
    case SYNTAX_NUMBER:
        return number_parse(text, &number)
                   ? take_number(syntax, number, ret_setting, ret_problem)
                   : refuse(ret_problem, "argument couldn't be parsed into an integer");
    case SYNTAX_MEMORY:
        return setting_parse_memory(text, &bytes) && bytes <= INT64_MAX
                   ? take_number(syntax, (int64_t)bytes, ret_setting, ret_problem)
                   : refuse(ret_problem, "argument must be a memory value");
    case SYNTAX_CHOICE:
        return take_choice(syntax, text, ret_setting, ret_problem);
    default:
        return take_text(text, ret_setting, ret_problem);
    }
}

bool setting_parse(enum setting_id id, struct slice text, struct setting *ret_setting,
                   char ret_problem[SETTING_PROBLEM_SIZE])
{
    return setting_parse_as(&rows[id].syntax, text, ret_setting, ret_problem);
}

/* ---- items ---- */

void setting_store(struct map *map, enum setting_id id, const struct setting *setting)
{
    struct database *selected = map->database;
    const struct slice key = slice_of_string(rows[id].name);
    struct item_place place;
    map_select(map, SETTINGS_DATABASE);
    const struct item *item = map_locate(map, key, &place);
    const bool is_stored = rows[id].stores_initial || strcmp(setting->text, rows[id].initial) != 0;
    if (is_stored) {
        map_put(map, &place, key, slice_of_string(setting->text), 0);
    } else if (item != NULL) {
        map_delete(map, item); /* Without items, a snapshot may have an older format. */
    }
    map->database = selected;
    map->settings[id] = *setting;
    map->settings[id].is_stored = is_stored;
}

static struct slice configured_key(const char *name, char room[SETTING_SIZE_MAX])
{
    (void)snprintf(room, SETTING_SIZE_MAX, "%s%s", configured_prefix, name);
    return slice_of_string(room);
}

bool setting_is_configured(const struct map *map, const char *name, const char *value)
{
    char key[SETTING_SIZE_MAX];
    struct item room;
    const struct item *item =
        map_find_stored(map, SETTINGS_DATABASE, configured_key(name, key), &room);
    return item != NULL && slice_equal_string(item->value, value);
}

void setting_note_configured(struct map *map, const char *name, const char *value)
{
    struct database *selected = map->database;
    char room[SETTING_SIZE_MAX];
    map_put_in(map, SETTINGS_DATABASE, configured_key(name, room), slice_of_string(value));
    map->database = selected;
}

bool setting_item_is_valid(struct slice key, struct slice value)
{
    const enum setting_id id = setting_find(key);
    struct setting setting;
    char problem[SETTING_PROBLEM_SIZE];
    if (slice_has_prefix(key, slice_of_string(configured_prefix))) {
        return key.size < SETTING_SIZE_MAX && value.size < SETTING_SIZE_MAX;
    }
    if (key_is_shared_library(key)) {
        return key.size <= SHORT_KEY_SIZE_MAX && value.size >= SHARED_LIBRARY_HEADER_SIZE;
    }
    if (slice_equal_string(key, PINS_KEY)) {
        struct pins pins;
        return pins_decode(value, &pins);
    }
    return id != SETTINGS && slice_equal_string(key, rows[id].name) &&
           setting_parse(id, value, &setting, problem);
}

static uint64_t count_prefixed(const struct items *items, const char *text)
{
    const struct slice prefix = slice_of_string(text);
    struct elements_place place;
    struct item room;
    uint64_t count = 0;
    items_seek(items, prefix, &place);
    for (const struct item *item = items_next(items, &place, &room);
         item != NULL && slice_has_prefix(item->key, prefix);
         item = items_next(items, &place, &room)) {
        count++;
    }
    return count;
}

bool settings_load(struct map *map)
{
    const struct items *items =
        map->database_count > SETTINGS_DATABASE ? &map->databases[SETTINGS_DATABASE].items : NULL;
    struct item room;
    uint64_t found = 0;
    for (enum setting_id id = 0; id < SETTINGS; id++) {
        char problem[SETTING_PROBLEM_SIZE];
        const struct item *item =
            items == NULL ? NULL : items_get(items, slice_of_string(rows[id].name), &room);
        const struct slice text = item == NULL ? slice_of_string(rows[id].initial) : item->value;
        if (!setting_parse(id, text, &map->settings[id], problem)) {
            return false;
        }
        map->settings[id].is_stored = item != NULL;
        found += item != NULL;
    }
    found += items != NULL && items_get(items, slice_of_string(PINS_KEY), &room) != NULL;
    return items == NULL || found + count_prefixed(items, configured_prefix) +
                                    count_prefixed(items, SHARED_LIBRARY_PREFIX) ==
                                items_count(items);
}
