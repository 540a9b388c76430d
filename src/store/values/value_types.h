/*
 * The registry of value types. Snapshots contain these numbers, so they must never change, and are
 * below 32. Each type's feature.h names its row (store/values/value_kind.h).
 */
#ifndef STORE_VALUES_VALUE_TYPES_H
#define STORE_VALUES_VALUE_TYPES_H

enum value_type {
    TYPE_STRING = 0,
    TYPE_HASH = 1,
    TYPE_SET = 2,
    TYPE_SORTED_SET = 3,
    TYPE_LIST = 4,
    TYPE_STREAM = 5,
    TYPE_JSON = 6,
    TYPE_BLOOM = 7,
    TYPE_SUGGESTIONS = 8,
    VALUE_TYPES,
};

/* The types that Redis 7.0 lacks. */
enum { LATER_TYPE_FIRST = TYPE_STREAM + 1, LATER_TYPES = VALUE_TYPES - LATER_TYPE_FIRST };

#endif
