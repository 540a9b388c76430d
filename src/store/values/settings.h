/*
 * Settings of the whole cluster, which CONFIG SET changes through the log (KV.CONFIG). A setting
 * that differs from its default is an item of SETTINGS_DATABASE, with its name as the key and its
 * text as the value. So digests, snapshots and backups include it. `map->settings` holds all values
 * in parsed form. From feature level 8 on, the database also stores the values last set by server
 * options (KV.CONFIGURE), under "configured:" plus the name, and from level 12 on the prefix rules
 * (base/pins.h).
 *
 * A new setting needs an id here and a row in settings.c. Older servers do not know it, so
 * its row names a feature level: see sets_newest_settings in store/records/settings.h.
 */
#ifndef STORE_VALUES_SETTINGS_H
#define STORE_VALUES_SETTINGS_H

#include "base/bytes.h"

struct map;

enum setting_id {
    SETTING_CHANGES_STREAM, /* changes.h; empty: there is none */
    SETTING_CHANGES_STREAM_LENGTH,
    SETTING_LFU_DECAY_TIME,
    SETTING_LFU_LOG_FACTOR,
    SETTING_MAXMEMORY, /* 0: each server has its own limit */
    SETTING_MAXMEMORY_POLICY,
    SETTING_MAXMEMORY_SAMPLES,
    SETTING_SEARCH_DIALECT,
    SETTING_SEARCH_TIMEOUT,      /* in ms; 0: none */
    SETTING_REDIS_COMPATIBILITY, /* New clusters set it: cluster/founding.h. */
    SETTING_JSON_EMPTY_DOCUMENTS,
    SETTING_CHECK_SLOTS,        /* shards/slot_check.h */
    SETTING_DIRECT_PORT_OFFSET, /* shards/direct_port.h; 0: there is no direct port */
    SETTINGS,
};

enum { DIRECT_PORT_OFFSET_DEFAULT = 3000 }; /* from the client port; new shards get it */

/* The values of SETTING_REDIS_COMPATIBILITY. */
enum redis_compatibility { COMPATIBLE_WITH_7_0, COMPATIBLE_WITH_8_4 };

/* The values of SETTING_JSON_EMPTY_DOCUMENTS. */
enum empty_documents { EMPTY_DOCUMENTS_DELETED, EMPTY_DOCUMENTS_KEPT };

/* The values of SETTING_CHECK_SLOTS. */
enum slot_check_mode { SLOT_CHECK_OFF, SLOT_CHECK_COUNT, SLOT_CHECK_ENFORCE };

/* The values of SETTING_MAXMEMORY_POLICY. */
enum eviction_policy {
    POLICY_VOLATILE_LRU,
    POLICY_VOLATILE_LFU,
    POLICY_VOLATILE_RANDOM,
    POLICY_VOLATILE_TTL,
    POLICY_ALLKEYS_LRU,
    POLICY_ALLKEYS_LFU,
    POLICY_ALLKEYS_RANDOM,
    POLICY_NOEVICTION,
};

enum { SETTING_SIZE_MAX = 256, SETTING_PROBLEM_SIZE = 256 }; /* bytes, with the NUL */

struct setting {
    int64_t number;              /* of a choice: its place in the list; of a text: its size */
    char text[SETTING_SIZE_MAX]; /* as CONFIG GET shows it */
    bool is_stored;              /* It has an item. Only valid in `map->settings`. */
};

/* The values that a setting accepts, or another parameter of CONFIG SET. */
struct setting_syntax {
    enum { SYNTAX_NUMBER, SYNTAX_MEMORY, SYNTAX_CHOICE, SYNTAX_TEXT } kind;
    int64_t min; /* of a number or a memory size */
    int64_t max;
    const char *choices; /* "a, b, c" */
};

#define ACCEPTS_NUMBER(low, high) .syntax = {SYNTAX_NUMBER, .min = (low), .max = (high)}
#define ACCEPTS_MEMORY(low) .syntax = {SYNTAX_MEMORY, .min = (low), .max = INT64_MAX}
#define ACCEPTS_CHOICE(list) .syntax = {SYNTAX_CHOICE, .choices = (list)}

/* Looks up a setting by name, ignoring case. Returns SETTINGS if there is none. */
enum setting_id setting_find(struct slice name);
const char *setting_name(enum setting_id id);
/* Returns the text of a value of SETTING_REDIS_COMPATIBILITY. */
const char *setting_compatibility_text(bool is_redis_8);
/* Returns the feature level that KV.CONFIG needs for the setting of this name. */
uint32_t setting_level(struct slice name);
/* The same for the key of an item of SETTINGS_DATABASE. */
uint32_t setting_item_level(struct slice key);

/* Parses a value from a client. If it is invalid, returns false with Redis's error text. */
bool setting_parse_as(const struct setting_syntax *syntax, struct slice text,
                      struct setting *ret_setting, char ret_problem[SETTING_PROBLEM_SIZE]);
/* The same, with the syntax of the setting `id`. */
bool setting_parse(enum setting_id id, struct slice text, struct setting *ret_setting,
                   char ret_problem[SETTING_PROBLEM_SIZE]);

/* Parses "100mb" as Redis does: k, m and g multiply by 1000, and kb, mb and gb by 1024. */
bool setting_parse_memory(struct slice text, uint64_t *ret_bytes);

/* Stores a value that setting_parse has returned. The selected database stays selected. */
void setting_store(struct map *map, enum setting_id id, const struct setting *setting);

/* Test and record the value that a server's options last gave to the setting. */
bool setting_is_configured(const struct map *map, const char *name, const char *value);
void setting_note_configured(struct map *map, const char *name, const char *value);

/* The key of the prefix rules in SETTINGS_DATABASE. */
#define PINS_KEY "pins"

/* Whether settings_load would accept this item. */
bool setting_item_is_valid(struct slice key, struct slice value);

/* Fills `map->settings` from the items, for a new map or one from a snapshot. Returns false if an
 * item is not a valid setting. */
bool settings_load(struct map *map);

#endif
