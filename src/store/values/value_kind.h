/*
 * The row of a value type: all that the rest of kvapp knows about it. Each type defines its row in
 * its own directory, and store/values/value_types.h lists them. HACKING.md has the steps for a new
 * type.
 *
 * Digests, weights, snapshots, lazy freeing, COPY and RENAME need no function here, because every
 * value is built from `elements` trees (collection.h).
 */
#ifndef STORE_VALUES_VALUE_KIND_H
#define STORE_VALUES_VALUE_KIND_H

#include "base/server_function.h"
#include "store/values/collection.h"
#include "store/values/events.h"
#include "store/values/repair.h"
#include "store/values/string_value.h"

struct emitter;
struct emitter_key;
struct load;
struct rdb_input;
struct rdb_sink;
struct reply;
struct store;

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
    bool has_large_elements; /* An element's last part may be in blocks: element_value.h. */
    bool needs_trees;        /* The value is never a run, and its key remains without elements. */
    bool is_awaited;         /* Blocked clients may wait for its elements. */
    enum second_tree second_tree;
};

/* The elements of a KV.LOAD call (types/dump/load.h). Each has `width` strings. */
struct load_form {
    const char *word; /* the call's argument "type"; NULL: the form is unused */
    uint8_t width;
    bool is_single; /* Each call carries one element. */
    uint8_t large;  /* a bit for each string that may have STRING_SIZE_MAX bytes */
    /* Optional. Replaces the size limits that follow from `large`. */
    bool (*fits)(struct slice string, size_t member_max);
    /* Optional. Whether the string may be at this place of an element. */
    bool (*is_valid)(size_t place, struct slice string);
    /* Optional. Checks a call before it changes anything, including whether the value fits the
     * limits. Returns false after it has put an error or set the status. */
    bool (*prepare)(struct store *store, struct load *load, struct reply *reply);
    /* Adds the valid elements. Returns false after it has put an error. */
    bool (*load)(struct store *store, struct load *load);
};

/* How the console and undo's report show an element. */
struct shown_element {
    struct string_value content;
    bool has_name;
    struct slice name;
    bool has_score;
    double score;
};

enum {
    LOAD_FORMS_MAX = 2,
};

struct value_kind {
    const char *name;  /* as TYPE returns it */
    const char *noun;  /* for messages: "a sorted set" */
    const char *group; /* of its commands, which determines their ACL category */
    /* The command that prints a whole value, and its arguments after the key. A user needs
     * permission for it to see the value in the console. */
    const char *read_command;
    const char *read_arguments;
    uint8_t level; /* the feature level at which servers know the type; 0: all do */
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

    /* ---- RDB: types/dump/dump.h ---- */
    /* One of Redis's own types has `rdb_type`, and types/rdb reads it. */
    uint8_t (*rdb_type)(const struct item *item, uint64_t time_ms);
    /* Any other type has the name and version of a module's type, and a function that reads the
     * module's data as the elements of forms[0]. */
    const char *module;
    uint16_t module_version;
    const char *module_name; /* in MODULE LIST */
    bool (*read_module)(struct rdb_input *input, unsigned version, struct rdb_sink *sink);
    void (*dump)(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
    /* Optional. Returns what a server needs for the value besides its type: dump/needs.h. */
    uint32_t (*needs)(const struct item *item, uint64_t time_ms);
    /* Optional. Estimates the bytes that `dump` writes, if they may far exceed item_weight. */
    uint64_t (*dump_size)(const struct item *item);
    /* Optional. Hashes an element of forms[0] for `migrate --verify`, if equal values may differ in
     * their bytes. */
    uint64_t (*fingerprint)(struct slice element);
    /* The reply to OBJECT ENCODING. */
    const char *(*encoding)(const struct item *item, uint8_t rdb_type);
    struct load_form forms[LOAD_FORMS_MAX];

    /* ---- replicas: types/effects/compare.h ---- */
    /* Optional. Emits the commands that turn `before`, or a missing key if it is NULL, into
     * `after`. If it returns false, they are dropped, and the replica gets a RESTORE. */
    bool (*emit_diff)(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after);

    /* ---- undo. NULL: a value is restored only as a whole. ---- */
    const struct value_repair *repair;

    /* ---- the view. Strings and streams have none, because the console has pages for them. ---- */
    struct shown_element (*show)(const struct element *element);
};

extern const struct value_kind *const value_kinds[VALUE_TYPES];

#define TABLE_DECLARATION(number, constant, kind) extern const struct value_kind kind;
VALUE_TYPE_TABLE(TABLE_DECLARATION, TABLE_SKIP)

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

#endif
