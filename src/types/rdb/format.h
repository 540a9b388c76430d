/*
 * The constants of Redis's serialization format, which RDB files and DUMP payloads share.
 */
#ifndef TYPES_RDB_FORMAT_H
#define TYPES_RDB_FORMAT_H

/* The first byte of a value: what it is, and how it is packed. */
enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_SORTED_SET_TEXT = 3, /* scores are texts */
    RDB_HASH = 4,
    RDB_SORTED_SET = 5, /* scores are doubles */
    RDB_MODULE_OLD = 6, /* only the module itself knows where such a value ends */
    RDB_MODULE = 7,
    RDB_HASH_ZIPMAP = 9,
    RDB_LIST_ZIPLIST = 10,
    RDB_SET_INTSET = 11,
    RDB_SORTED_SET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13,
    RDB_LIST_ZIPLISTS = 14, /* a quicklist of ziplists */
    RDB_STREAM = 15,
    RDB_HASH_LISTPACK = 16,
    RDB_SORTED_SET_LISTPACK = 17,
    RDB_LIST_LISTPACKS = 18, /* a quicklist of listpacks and single elements */
    RDB_STREAM_2 = 19,       /* also knows how many entries were added */
    RDB_SET_LISTPACK = 20,
    RDB_STREAM_3 = 21, /* also knows when consumers were active */
    /* The next four have fields that expire. Valkey's type 22 differs from Redis's. */
    RDB_HASH_EXPIRING_EARLY = 22,
    RDB_HASH_LISTPACK_EXPIRING_EARLY = 23,
    RDB_HASH_EXPIRING = 24,
    RDB_HASH_LISTPACK_EXPIRING = 25,
    RDB_STREAM_4 = 26, /* also knows producers that may send an entry twice */
    RDB_STREAM_5 = 27, /* also knows pending entries that their consumer has given back */
    RDB_ARRAY = 28,
    /* The compact hashes of Redis 8.10: template.h. */
    RDB_HASH_TEMPLATE_LISTPACK = 29,
    RDB_HASH_SHARED_TEMPLATE_LISTPACK = 30,
    RDB_HASH_TEMPLATE = 31,
    RDB_HASH_SHARED_TEMPLATE = 32,
    RDB_TYPES,
};

/* These numbers denote different types in Valkey than in Redis. */
enum rdb_valkey_type {
    RDB_VALKEY_HASH_EXPIRING = 22,
    RDB_VALKEY_PATH_HASH = 23,
    RDB_VALKEY_SET_EXPIRING = 24,
};

/* In the data of a module, one of these precedes each number or string. */
enum rdb_module_opcode {
    RDB_MODULE_END = 0,
    RDB_MODULE_SIGNED = 1,
    RDB_MODULE_UNSIGNED = 2,
    RDB_MODULE_FLOAT = 3,
    RDB_MODULE_DOUBLE = 4,
    RDB_MODULE_STRING = 5,
};

/* In a file, one of these opcodes may appear in place of a type byte. */
enum rdb_opcode {
    RDB_NO_EVICTION = 241, /* Redis 8.12 never evicts the next key. */
    RDB_TEMPLATE = 242,    /* template.h; for Valkey 9.2, a command */
    RDB_KEY_FACTS = 243,   /* what modules of Redis 8.6 have noted of the next key */
    RDB_SLOT_INFO = 244,
    RDB_FUNCTION = 245,
    RDB_FUNCTION_EARLY = 246,
    RDB_MODULE_DATA = 247,
    RDB_IDLE = 248,
    RDB_FREQUENCY = 249,
    RDB_FACT = 250,
    RDB_SIZES = 251,
    RDB_EXPIRES_MS = 252,
    RDB_EXPIRES_SECONDS = 253,
    RDB_DATABASE = 254,
    RDB_END = 255,
};

enum {
    RDB_VERSION_USUAL = 10,     /* that of Redis 7.0 */
    RDB_VERSION_FIELDS = 12,    /* that of Redis 7.4, which knows fields that expire */
    RDB_VERSION_PRODUCERS = 13, /* that of Redis 8.6, which knows idempotent producers */
    RDB_VERSION_TEMPLATES = 15, /* that of Redis 8.10 */
    RDB_VERSION_VALKEY = 80,    /* From here on, the numbers are Valkey's. */
    RDB_VERSION_MAX = 99,
    RDB_FOOTER_SIZE = 10, /* of a DUMP: version u16, checksum u64 */
    RDB_CHECKSUM_SIZE = 8,
};

#endif
