/*
 * The table of value types. A line has the type's number, its constant, and its row
 * (store/values/value_kind.h), followed by the command rows of each of its files.
 *
 * Snapshots contain the type's number, which is below 32. Log entries contain the numbers of
 * commands, and the hundreds of those are the block in CALLS. Neither may ever change. The blocks
 * of commands that belong to no type are in store/commands/call.h; those from 50 to 654 are free.
 */
#ifndef STORE_VALUES_VALUE_TYPES_H
#define STORE_VALUES_VALUE_TYPES_H

/* clang-format off */
#define VALUE_TYPE_TABLE(TYPE, CALLS) \
    TYPE(0, TYPE_STRING, string_kind) CALLS(1, string_rows) CALLS(12, string_part_rows) \
        CALLS(13, string_number_rows) CALLS(18, string_lcs_rows) CALLS(19, string_compare_rows) \
        CALLS(20, bitmap_rows) CALLS(21, bitfield_rows) CALLS(22, hyperloglog_rows) \
    TYPE(1, TYPE_HASH, hash_kind) CALLS(3, hash_rows) CALLS(24, hash_expiry_rows) \
    TYPE(2, TYPE_SET, set_kind) CALLS(4, set_rows) \
    TYPE(3, TYPE_SORTED_SET, sorted_set_kind) CALLS(5, sorted_set_rows) \
        CALLS(7, sorted_set_range_rows) CALLS(8, sorted_set_algebra_rows) CALLS(25, geo_rows) \
    TYPE(4, TYPE_LIST, list_kind) CALLS(6, list_rows) \
    TYPE(5, TYPE_STREAM, stream_kind) CALLS(10, stream_rows) \
    TYPE(6, TYPE_JSON, json_kind) CALLS(41, json_read_rows) CALLS(42, json_write_rows) \
        CALLS(43, json_scalar_rows) CALLS(44, json_array_rows) \
    TYPE(7, TYPE_BLOOM, bloom_kind) CALLS(45, bloom_rows) \
    TYPE(8, TYPE_SUGGESTIONS, suggestions_kind) CALLS(54, suggestion_rows) \
    /* The next type goes above this line. */
/* clang-format on */

/* Pass this for the column that you do not need. */
#define TABLE_SKIP(...)

#define TABLE_CONSTANT(number, constant, kind) constant = (number),
enum value_type { VALUE_TYPE_TABLE(TABLE_CONSTANT, TABLE_SKIP) VALUE_TYPES };

/* The types that Redis 7.0 lacks. */
enum { LATER_TYPE_FIRST = TYPE_STREAM + 1, LATER_TYPES = VALUE_TYPES - LATER_TYPE_FIRST };

#endif
