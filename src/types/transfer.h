/*
 * How the values of a type leave and enter the cluster: in the RDB format, as commands for Redis
 * replicas, and through `kvapp undo`. This is the part of a type's row (store/values/value_kind.h)
 * that the core does not need.
 */
#ifndef TYPES_TRANSFER_H
#define TYPES_TRANSFER_H

#include "store/values/value_kind.h"
#include "types/repair/repair.h"

struct elements_diff;
struct emitter;
struct emitter_key;
struct load;
struct rdb_input;
struct rdb_sink;
struct reply;
struct store;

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
    /* Reads the strings of one element, and adds it to a collection. */
    void (*add)(struct store *store, struct collection *collection, struct reader *strings);
    /* For a form without `add`. Adds the valid elements. Returns false after it has put an error.
     */
    bool (*load)(struct store *store, struct load *load);
};

enum { LOAD_FORMS_MAX = 2 };

struct value_transfer {
    /* ---- RDB: types/dump/dump.h ---- */
    /* One of Redis's own types has `rdb_type`, and types/rdb reads it. */
    uint8_t (*rdb_type)(const struct item *item, uint64_t time_ms);
    /* A type with a `module` has the version of the module's type, and a function that reads the
     * module's data as the elements of forms[0]. */
    uint16_t module_version;
    bool (*read_module)(struct rdb_input *input, unsigned version, struct rdb_sink *sink);
    void (*dump)(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
    /* Optional. Returns what a server needs for the value besides its type: dump/needs.h. */
    uint32_t (*needs)(const struct item *item, uint64_t time_ms);
    /* Optional. Estimates the bytes that `dump` writes, if they may far exceed item_weight. */
    uint64_t (*dump_size)(const struct item *item);
    /* Optional. Hashes an element of forms[0] for `migrate --verify`, if equal values may differ in
     * their bytes. */
    uint64_t (*fingerprint)(struct slice element);
    /* The reply to OBJECT ENCODING. A type with a `module` has none, and is always "raw". */
    const char *(*encoding)(const struct item *item, uint8_t rdb_type);
    struct load_form forms[LOAD_FORMS_MAX];

    /* ---- replicas: types/effects/compare.h ---- */
    /* Optional. Emits the commands that turn `before`, or a missing key if it is NULL, into
     * `after`. If it returns false, they are dropped, and the replica gets a RESTORE. */
    bool (*emit_diff)(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after);
    /* For compare_members. Emits the element diff->after, which is new or has changed. */
    void (*emit_added)(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff);
    void (*emit_removed)(struct emitter *out, struct emitter_key key,
                         const struct collection *after, const struct element *element);

    /* ---- undo. NULL: a value is restored only as a whole. ---- */
    const struct value_repair *repair;
};

extern const struct value_transfer string_transfer;

/* Takes an enum value_type, or the type of an item. Returns NULL for the missing_kind. */
static inline const struct value_transfer *value_transfer(unsigned type)
{
    return (type & ITEM_TYPE) == TYPE_STRING ? &string_transfer : value_kind(type)->transfer;
}

#endif
