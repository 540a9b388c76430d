/*
 * Settings of the whole cluster, which CONFIG SET changes through the log (KV.CONFIG). One that
 * differs from its initial value is an item of SETTINGS_DATABASE, with its name as the key and its
 * text as the value. So digests, snapshots and backups have it. `map->settings` has all values
 * ready for use. From feature level 8 on, the database also has the values that the servers'
 * options last gave (KV.CONFIGURE), with "configured:" before the name.
 *
 * A new setting needs an id here and a row in settings.c.
 */
#ifndef STATE_VALUES_SETTINGS_H
#define STATE_VALUES_SETTINGS_H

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
    SETTINGS,
};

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

enum { SETTING_SIZE_MAX = 256, SETTING_PROBLEM_SIZE = 256 }; /* bytes, with a zero */

struct setting {
    int64_t number;              /* of a choice: its place in the list; of a text: its size */
    char text[SETTING_SIZE_MAX]; /* as CONFIG GET shows it */
};

/* Returns the setting with a name in any case of letters, or SETTINGS. */
enum setting_id setting_find(struct slice name);
const char *setting_name(enum setting_id id);

/* Reads a value as clients write it. If it is wrong, returns false with Redis's sentence. */
bool setting_parse(enum setting_id id, struct slice text, struct setting *ret_setting,
                   char ret_problem[SETTING_PROBLEM_SIZE]);

/* Parses "100mb" as Redis does: k, m and g multiply by 1000, and kb, mb and gb by 1024. */
bool setting_parse_memory(struct slice text, uint64_t *ret_bytes);

/* Stores a value that setting_parse has returned. The selected database stays selected. */
void setting_store(struct map *map, enum setting_id id, const struct setting *setting);

/* Whether the value is the one that a server's options last gave to the setting; and records it. */
bool setting_is_configured(const struct map *map, const char *name, const char *value);
void setting_note_configured(struct map *map, const char *name, const char *value);

/* Fills `map->settings` from the items, for a new map or one from a snapshot. Returns false if an
 * item is no setting. */
bool settings_load(struct map *map);

#endif
