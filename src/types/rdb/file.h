/*
 * Reads an RDB file of Redis 2.6 to 8.10 or Valkey, and opens the value that DUMP returns.
 */
#ifndef TYPES_RDB_FILE_H
#define TYPES_RDB_FILE_H

#include "types/rdb/value.h"

struct rdb_key {
    unsigned database;
    struct slice name;   /* borrowed */
    uint64_t expires_ms; /* since 1970; 0: never */
    uint8_t type;        /* for rdb_read_value */
    enum rdb_kind kind;
};

/* The caller embeds this struct and sets the functions. */
struct rdb_visitor {
    /* Must read the value: rdb_read_value. False ends rdb_read_file. */
    bool (*key)(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key);
    /* A function library's source code, which is empty if input->skipped is set. */
    bool (*function)(struct rdb_visitor *visitor, struct slice text);
    /* A fact about the file, such as "redis-ver" "7.0.15". */
    void (*fact)(struct rdb_visitor *visitor, struct slice name, struct slice value);
    /* Reports a module's auxiliary data, which was skipped. */
    void (*module_data)(struct rdb_visitor *visitor, const char *module);
    /* Optional. Gets RediSearch's index definitions instead, as rdb_read_module_data stores them.
     */
    void (*search_data)(struct rdb_visitor *visitor, unsigned version, struct slice fields);
};

/* Reads a whole file. Returns false if a function of the visitor did, or with input->error. */
bool rdb_read_file(struct rdb_input *input, struct rdb_visitor *visitor);

/* Whether the bytes end with a valid DUMP footer: a version and the correct checksum. If so, sets
 * up `input` to read the value, and sets *ret_type to its type. */
bool rdb_open_dump(struct rdb_input *input, struct slice bytes, uint8_t *ret_type);

#endif
