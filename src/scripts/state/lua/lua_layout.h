/*
 * The leading fields of Lua's internal structs, for which Lua installs no header. Lua 5.1 has had
 * its last release, so they no longer change.
 */
#ifndef SCRIPTS_STATE_LUA_LUA_LAYOUT_H
#define SCRIPTS_STATE_LUA_LUA_LAYOUT_H

#include "base/assert.h"

#include <lua.h>
#include <stdint.h>

STATIC_CHECK(LUA_VERSION_NUM == 501, "the structs are those of Lua 5.1");

/* The beginning of everything that the collector manages. */
struct object {
    struct object *next;
    uint8_t type;
    uint8_t marks;
};

/* Its bytes follow, and then a zero. */
struct string {
    struct string *next; /* in its chain */
    uint8_t type;
    uint8_t marks;
    uint8_t keyword;
    uint32_t hash;
    size_t size;
};

struct global_state {
    struct string **chains;
    uint32_t string_count;
    int chain_count; /* a power of two */
    lua_Alloc allocate;
    void *context;
    uint8_t white;
    uint8_t collector_phase; /* 0 between two cycles */
};

struct thread {
    void *next;
    uint8_t type;
    uint8_t marks;
    uint8_t status;
    void *top;
    void *base;
    struct global_state *global;
};

struct tagged_value {
    uint64_t content;
    int type;
};

struct table_field {
    struct tagged_value value;
    struct tagged_value key;
    struct table_field *next;
};

STATIC_CHECK(sizeof(void *) == sizeof(uint64_t), "the fields are laid out for 64-bit systems");

struct table {
    void *next;
    uint8_t type;
    uint8_t marks;
    uint8_t flags;
    uint8_t size_log; /* the binary logarithm of the number of fields */
    struct table *metatable;
    struct tagged_value *array;
    struct table_field *fields;
    struct table_field *free_end; /* All unused fields are before this one. */
    struct object *gray;
    int array_size;
};

/* A local variable that closures share. */
struct upvalue {
    struct object header;
    struct tagged_value *value;
};

struct prototype {
    struct object header;
    void *parts[5]; /* constants, code, inner functions, lines, local variables */
    struct string **upvalue_names;
};

/* Its upvalues follow: tagged values for a C function, otherwise pointers to struct upvalue. */
struct closure {
    struct object *next;
    uint8_t type;
    uint8_t marks;
    uint8_t is_c;
    uint8_t upvalue_count;
    struct object *gray;
    struct table *environment;
    struct prototype *prototype; /* or the C function */
};

#endif
