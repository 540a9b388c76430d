/*
 * What a feature adds to the state machine. It is separate from server/feature.h, so that tools can
 * replay a log without a server. src/features_store.c defines the functions below.
 *
 * Each feature.h defines NAME_store_feature, and a list NAME_TABLES like the one below. The list is
 * a macro because it initializes arrays: value_kinds and call_blocks.
 */
#ifndef STORE_FEATURE_H
#define STORE_FEATURE_H

#include "base/bytes.h"

struct command;
struct command_row;
struct effects;
struct etcd_databases;
struct item;
struct map;
struct reply;
struct store;
struct wait_queries;

/* The rows of the store's own types and commands, with their numbers in the registries. */
#define STORE_TABLES(TYPE, CALLS)                                                                  \
    TYPE(TYPE_STRING, string_kind)                                                                 \
    CALLS(STRING_CALLS, string_rows)                                                               \
    CALLS(KEYSPACE_CALLS, keyspace_rows)                                                           \
    CALLS(USER_CALLS, user_rows)                                                                   \
    CALLS(STRING_PART_CALLS, string_part_rows)                                                     \
    CALLS(STRING_NUMBER_CALLS, string_number_rows)                                                 \
    CALLS(KEY_CALLS, key_rows)                                                                     \
    CALLS(EXPIRY_CALLS, expiry_rows)                                                               \
    CALLS(SCAN_CALLS, scan_rows)                                                                   \
    CALLS(RANGE_CALLS, range_rows)                                                                 \
    CALLS(STRING_LCS_CALLS, string_lcs_rows)                                                       \
    CALLS(STRING_COMPARE_CALLS, string_compare_rows)                                               \
    CALLS(BACKUP_CALLS, backup_rows)                                                               \
    CALLS(SETTING_CALLS, setting_rows)                                                             \
    CALLS(FOLLOW_CALLS, follow_rows)                                                               \
    CALLS(SOURCE_CALLS, source_rows)                                                               \
    CALLS(MACHINE_CALLS, machine_rows)                                                             \
    CALLS(TRUST_CALLS, trust_rows)                                                                 \
    CALLS(SHARD_CALLS, shard_rows)

/* Translates entries into commands for Redis replicas. Only `start` may be called while
 * store->effects is NULL. */
struct effects_hooks {
    void (*start)(struct store *store); /* sets store->effects, unless it is set */
    void (*stop)(struct store *store);  /* frees it, between any two writes */
    /* Sets how many bytes the effects of one entry may have. Their buffer may take twice as much
     * memory, until the next entry. */
    void (*set_limit)(struct effects *effects, size_t size);
    /* Returns a size that grows with each effect of the current entry. */
    size_t (*size)(const struct effects *effects);
    /* Called around changes that no command makes, such as a purge. */
    void (*before_change)(struct store *store);
    void (*after_change)(struct store *store);
    /* Called for each guard that holds. */
    void (*note_guard)(struct effects *effects, const struct command *guard);
    /* roll_back drops the effects since begin_transaction. */
    void (*begin_transaction)(struct store *store);
    void (*roll_back)(struct store *store);
};

/* Renames the change stream: store/values/changes.h. */
struct change_stream_hooks {
    /* Returns the reason why the stream cannot use this name, or NULL. Selects database 0. */
    const char *(*refuse_name)(struct map *map, struct slice name);
    /* Called before the rename. If the name changes, appends `stop` to the current stream. */
    void (*will_rename)(struct map *map, struct slice name);
};

/* Inspects the arguments of a KV.LOAD call, whose limits depend on the type that it creates. The
 * client library contains these functions. */
struct load_hooks {
    bool (*is_string)(struct reader arguments);
    /* As large_elements_fit. */
    bool (*elements_fit)(struct reader arguments, size_t member_max);
    /* Whether a call with references to uploads gets OPTION_LARGE_MEMBERS at this feature level. In
     * a hash or stream, an upload may be just a large value. */
    bool (*may_upload_members)(struct reader arguments, uint32_t level);
};

/* The items of INDEXES_DATABASE, which all shards share: store/slots/shared_items.h. */
struct catalog_hooks {
    bool (*is_valid)(struct slice key, struct slice value); /* an item from another shard */
    size_t (*size)(const struct item *item);                /* of its value as a string */
    /* For long synonym lists, these are the functions of types/dump/synonym_tree.h. */
    struct slice (*value)(const struct item *item, struct buf *room);
    bool (*list_added)(const struct item *before, const struct item *after, size_t size_max,
                       struct buf *added);
    void (*add)(struct map *map, struct slice key, struct slice added);
};

/* Each member may be NULL, and at most one feature sets it. The hooks that every write calls are
 * members of this struct rather than of `effects`, so that they become direct calls. */
struct store_feature {
    /* Called only if store->effects is set: around each entry, and around each write that is not a
     * batch. The pairs do not nest. */
    void (*begin_entry)(struct effects *effects);
    void (*end_entry)(struct store *store);
    void (*before_write)(struct store *store, const struct command *command);
    void (*after_write)(struct store *store, const struct command *command,
                        const struct reply *reply);
    const struct effects_hooks *effects;

    /* Appends the noted changes to the change stream, and trims it. While its key holds a value of
     * another type, the notes are dropped, and a later `reset` reports the gap. Returns whether
     * anything was appended. */
    bool (*append_changes)(struct map *map);
    const struct change_stream_hooks *change_stream;

    /* Execute SORT and SORT_RO, and a MATCH with a target: a page of a collection's elements. */
    void (*sort)(struct store *store, struct reader *arguments, struct reply *reply);
    void (*match_elements)(struct store *store, const struct command *command, struct reply *reply);

    /* Returns the row of the internal call with this number, or NULL: internal_call.h. */
    const struct command_row *(*internal_call_row)(int64_t number);
    const struct etcd_databases *databases; /* store/kv/etcd_databases.h */

    const struct load_hooks *load;    /* set by the feature that has KV.LOAD */
    const struct wait_queries *waits; /* set by the one with ROW_BLOCKING: commands/waits.h */
    const struct catalog_hooks *catalog;

    /* Called after a shard has copied a change of a library's item:
     * store/values/shared_libraries.h. `was_loaded`: the old item had a record. */
    void (*install_library)(struct map *map, struct slice key, bool was_loaded);
};

/* These call the hook if a feature has it. Otherwise they do nothing, except that features_sort and
 * features_match_elements fail with KV_ERR_COMMAND_UNKNOWN. */
void features_begin_entry(struct effects *effects);
void features_end_entry(struct store *store);
void features_before_write(struct store *store, const struct command *command);
void features_after_write(struct store *store, const struct command *command,
                          const struct reply *reply);
bool features_append_changes(struct map *map);
void features_sort(struct store *store, struct reader *arguments, struct reply *reply);
void features_match_elements(struct store *store, const struct command *command,
                             struct reply *reply);
const struct command_row *internal_call_row(int64_t number);
void features_install_library(struct map *map, struct slice key, bool was_loaded);

/* These return a group of hooks, or NULL if no feature has it. */
const struct effects_hooks *features_effects(void);
const struct change_stream_hooks *features_change_stream(void);
const struct etcd_databases *features_databases(void);
const struct load_hooks *features_load(void);
const struct wait_queries *features_waits(void);
const struct catalog_hooks *features_catalog(void);

#endif
