/*
 * The row of a value type: all that the core knows about it. Each type defines its row in its own
 * directory, and its feature.h lists it. HACKING.md has the steps for a new type.
 *
 * Digests, weights, snapshots, lazy freeing, COPY and RENAME need no function here, because every
 * value is built from `elements` trees (collection.h).
 */
#ifndef STORE_VALUES_VALUE_KIND_H
#define STORE_VALUES_VALUE_KIND_H

#include "base/server_function.h"
#include "store/values/collection.h"
#include "store/values/events.h"
#include "store/values/string_value.h"

struct value_transfer;

/* What a collection's second tree, `members`, is used for. */
enum second_tree {
    SECOND_TREE_NONE,
    SECOND_TREE_INDEX,  /* A large value derives it from its elements. */
    SECOND_TREE_STORED, /* It has data of its own, so snapshots and the digest include it. */
};

struct value_shape {
    bool is_sorted;          /* by the elements' keys; otherwise they have positions */
    bool has_values;         /* Each element has a value besides its key. */
    bool has_words;          /* Single words of values change: store/tree/elements_words.h. */
    bool has_members;        /* Elements have unique names, and a cursor can scan them. */
    bool has_large_elements; /* An element's last part may be in blocks: string_value.h. */
    bool needs_trees;        /* The value is never a run, and its key remains without elements. */
    bool is_awaited;         /* Blocked clients may wait for its elements. */
    enum second_tree second_tree;
};

/* How the console and undo's report show an element. */
struct shown_element {
    struct string_value content;
    bool has_name;
    struct slice name;
    bool has_score;
    double score;
};

struct value_kind {
    const char *name;  /* as TYPE returns it */
    const char *noun;  /* for messages: "a sorted set" */
    const char *group; /* of its commands, which determines their ACL category */
    /* The command that prints a whole value, and its arguments after the key. A user needs
     * permission for it to see the value in the console. */
    const char *read_command;
    const char *read_arguments;
    enum event_class event_class;
    struct value_shape shape;

    /* ---- storage ---- */
    uint64_t (*length)(const struct collection *collection);
    /* Optional. Whether a loaded value keeps the type's own invariants. */
    bool (*is_sound)(const struct collection *collection);
    /* For SECOND_TREE_INDEX. The first asserts that both trees agree. The second appends a loaded
     * element to both, and returns false if it is damaged. */
    void (*check_index)(const struct collection *collection);
    bool (*append)(struct collection *collection, const struct element *element);

    /* ---- the Redis module that has this type, if Redis itself does not ---- */
    const char *module;      /* the name of its RDB type */
    const char *module_name; /* in MODULE LIST */

    /* RDB, replicas and undo: types/transfer.h. Strings have theirs there, and NULL here. */
    const struct value_transfer *transfer;

    /* ---- the view. Strings and streams have none, because the console has pages for them. ---- */
    struct shown_element (*show)(const struct element *element);
};

/* src/features_store.c defines the array. */
extern const struct value_kind *const value_kinds[VALUE_TYPES];

/* Stands for a type whose feature is not in this build. No value has such a type. */
extern const struct value_kind missing_kind;

/* Takes an enum value_type, or the type of an item. */
static inline const struct value_kind *value_kind(unsigned type)
{
    return value_kinds[type & ITEM_TYPE];
}

/* "hash", "zset", as Redis's TYPE returns it. */
static inline const char *value_type_name(enum value_type type)
{
    return value_kinds[type]->name;
}

/* Returns the type with this name, in upper or lower case; or VALUE_TYPES. */
enum value_type value_type_named(struct slice name);

/* Whether the keys of the elements are their names, so that a prefix selects a range. */
static inline bool value_is_sorted_by_name(const struct value_kind *kind)
{
    return kind->shape.has_members && kind->shape.second_tree == SECOND_TREE_NONE;
}

/* ---- modules ---- */

/*
 * The Redis modules that kvapp stands in for: the rows of the table of value types that have a
 * `module`. A set of types is a mask with a bit for each enum value_type.
 */

enum { MODULE_VERSION = 80800 }; /* Redis 8.8.0, whose modules kvapp is compatible with */

/* The module and ACL category of the FT.* commands, and the group of those for indexes. */
#define SEARCH_MODULE "search"

static inline uint32_t type_bit(unsigned type)
{
    return UINT32_C(1) << type;
}

/* Returns the set of all types that have a module. */
uint32_t module_types(void);

/* Stores the names of the modules of a set of types, each once. Returns their number. */
size_t module_names(uint32_t types, const char *ret_names[VALUE_TYPES]);

/* Returns `text`, with the same names separated by commas. */
enum { MODULE_NAMES_SIZE = 16 * VALUE_TYPES };
const char *module_names_text(uint32_t types, char text[MODULE_NAMES_SIZE]);

/* Returns the type whose module has the commands of this group, or NULL. Takes NULL. */
const struct value_kind *module_kind_of_group(const char *group);

/* Returns the name of the module that has the commands of this group, or NULL. */
const char *module_of_group(const char *group);

#endif
