/* Binds the state machine to the features: their rows, and their hooks. */
#include "feature_list.h"
#include "store/commands/call.h"
#include "store/feature.h"
#include "store/values/value_kind.h"

/* ---- rows ---- */

#define SKIP(number, name)
#define DECLARE_KIND(number, kind) extern const struct value_kind kind;
#define DECLARE_ROWS(number, rows) extern const struct command_rows rows;
#define POINTER(number, name) [number] = &(name),

#define DECLARATIONS(name) name##_TABLES(DECLARE_KIND, DECLARE_ROWS)
#define KINDS(name) name##_TABLES(POINTER, SKIP)
#define BLOCKS(name) name##_TABLES(SKIP, POINTER)

DECLARATIONS(STORE)
FEATURES(DECLARATIONS)

const struct command_rows *const call_blocks[CALL_BLOCKS] = {BLOCKS(STORE) FEATURES(BLOCKS)};

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverride-init"
const struct value_kind *const value_kinds[VALUE_TYPES] = {[0 ... VALUE_TYPES - 1] = &missing_kind,
                                                           KINDS(STORE) FEATURES(KINDS)};
#pragma GCC diagnostic pop

/* ---- hooks ---- */

#define ADDRESS(name) &name##_store_feature,
static const struct store_feature *const features[] = {FEATURES(ADDRESS)};

void features_begin_entry(struct effects *effects)
{
    const __auto_type hook = HOOK(begin_entry);
    if (hook != NULL) {
        hook(effects);
    }
}

void features_end_entry(struct store *store)
{
    const __auto_type hook = HOOK(end_entry);
    if (hook != NULL) {
        hook(store);
    }
}

void features_before_write(struct store *store, const struct command *command)
{
    const __auto_type hook = HOOK(before_write);
    if (hook != NULL) {
        hook(store, command);
    }
}

void features_after_write(struct store *store, const struct command *command,
                          const struct reply *reply)
{
    const __auto_type hook = HOOK(after_write);
    if (hook != NULL) {
        hook(store, command, reply);
    }
}

bool features_append_changes(struct map *map)
{
    const __auto_type hook = HOOK(append_changes);
    return hook != NULL && hook(map);
}

void features_sort(struct store *store, struct reader *arguments, struct reply *reply)
{
    const __auto_type hook = HOOK(sort);
    if (hook != NULL) {
        hook(store, arguments, reply);
    } else {
        reply->status = KV_ERR_COMMAND_UNKNOWN;
    }
}

void features_match_elements(struct store *store, const struct command *command,
                             struct reply *reply)
{
    const __auto_type hook = HOOK(match_elements);
    if (hook != NULL) {
        hook(store, command, reply);
    } else {
        reply->status = KV_ERR_COMMAND_UNKNOWN;
    }
}

void features_install_library(struct map *map, struct slice key, bool was_loaded)
{
    const __auto_type hook = HOOK(install_library);
    if (hook != NULL) {
        hook(map, key, was_loaded);
    }
}

const struct command_row *internal_call_row(int64_t number)
{
    const __auto_type hook = HOOK(internal_call_row);
    return hook != NULL ? hook(number) : NULL;
}

const struct effects_hooks *features_effects(void)
{
    return HOOK(effects);
}

const struct change_stream_hooks *features_change_stream(void)
{
    return HOOK(change_stream);
}

const struct etcd_databases *features_databases(void)
{
    return HOOK(databases);
}

const struct load_hooks *features_load(void)
{
    return HOOK(load);
}

const struct wait_queries *features_waits(void)
{
    return HOOK(waits);
}

const struct catalog_hooks *features_catalog(void)
{
    return HOOK(catalog);
}
