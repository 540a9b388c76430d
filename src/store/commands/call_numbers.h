/*
 * The registry of call numbers (call.h). Each table of rows has a block of 100 numbers: block 3
 * has those from 300 to 399. Log entries contain the numbers, so they must never change. The tables
 * are named in store/feature.h and in each feature's feature.h.
 */
#ifndef STORE_COMMANDS_CALL_NUMBERS_H
#define STORE_COMMANDS_CALL_NUMBERS_H

enum { CALLS_PER_BLOCK = 100 };

enum call_block {
    STRING_CALLS = 1,
    KEYSPACE_CALLS = 2,
    HASH_CALLS = 3,
    SET_CALLS = 4,
    SORTED_SET_CALLS = 5,
    LIST_CALLS = 6,
    SORTED_SET_RANGE_CALLS = 7,
    SORTED_SET_ALGEBRA_CALLS = 8,
    BLOCKING_CALLS = 9,
    STREAM_CALLS = 10,
    USER_CALLS = 11,
    STRING_PART_CALLS = 12,
    STRING_NUMBER_CALLS = 13,
    KEY_CALLS = 14,
    EXPIRY_CALLS = 15,
    SCAN_CALLS = 16,
    RANGE_CALLS = 17,
    STRING_LCS_CALLS = 18,
    STRING_COMPARE_CALLS = 19,
    BITMAP_CALLS = 20,
    BITFIELD_CALLS = 21,
    HYPERLOGLOG_CALLS = 22,
    FUNCTION_CALLS = 23,
    HASH_EXPIRY_CALLS = 24,
    GEO_CALLS = 25,
    DUMP_CALLS = 26,
    BACKUP_CALLS = 27,
    SETTING_CALLS = 28,
    FOLLOW_CALLS = 29,
    SOURCE_CALLS = 30,
    ETCD_IMPORT_CALLS = 31,
    TRUST_CALLS = 32,
    SHARD_CALLS = 33,
    MACHINE_CALLS = 34,
    INTERNAL_CALLS = 40, /* internal_call.h; they have no table */
    JSON_READ_CALLS = 41,
    JSON_WRITE_CALLS = 42,
    JSON_SCALAR_CALLS = 43,
    JSON_ARRAY_CALLS = 44,
    BLOOM_CALLS = 45,
    INDEX_DEFINITION_CALLS = 46,
    SEARCH_CALLS = 47,
    AGGREGATE_CALLS = 48,
    INDEX_INFO_CALLS = 49,
    SUGGESTION_CALLS = 54,
    CALL_BLOCKS,
};

/* The calls that the core must recognize. */
enum {
    SWAPDB_NUMBER = 201,
    SORT_NUMBER = 203,
    SORT_RO_NUMBER = 204,
    EVICT_NUMBER = 207,
    BITOP_NUMBER = 2002,
    BITOP_NEWER_NUMBER = 2007,
    LOAD_NUMBER = 2602, /* KV.LOAD */
    ETCD_IMPORT_NUMBER = 3101,
};

#endif
