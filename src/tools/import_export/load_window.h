/*
 * Collects the KV.LOAD calls of small keys, and returns them in the order of their keys. Import,
 * undo and a migration's full sync all send keys this way: neighbors share tree nodes, so the
 * cluster stores them faster than keys in random order.
 *
 *     load_window_add ... ─► load_window_sort ─► load_window_at ... ─► load_window_clear
 */
#ifndef TOOLS_IMPORT_EXPORT_LOAD_WINDOW_H
#define TOOLS_IMPORT_EXPORT_LOAD_WINDOW_H

#include "types/rdb/file.h"

enum {
    LOAD_WINDOW_SIZE = 32 * 1024 * 1024, /* bytes of records, after which a tool should send them */
    SMALL_LOAD_SIZE_MAX = 8 * 1024,      /* of a call's arguments; a larger one gains little */
};

/* The KV.LOAD call of a key that needs only one, and its conditions: see struct import_keys. */
struct import_load {
    struct rdb_key key;
    struct slice arguments;
    uint64_t expected_revision;
    uint64_t seen_revision;
};

static inline bool import_has_conditions(const struct import_load *load)
{
    return load->expected_revision != 0 || load->seen_revision != 0;
}

/* Points the call to a copy of its arguments, which begin with the key's name. */
static inline void import_move_arguments(struct import_load *load, const uint8_t *copy)
{
    load->arguments.data = copy;
    load->key.name.data = copy + sizeof(uint32_t);
}

/* Compares the databases, and then the names. */
int import_compare_keys(const struct import_load *a, const struct import_load *b);

/* A zeroed window is empty. */
struct load_window {
    struct buf records;
    size_t count;
    struct load_place *places; /* after load_window_sort */
};

/* Adds a copy of the call. */
void load_window_add(struct load_window *window, const struct import_load *call);

/* Calls for the same key, which only a damaged file has, keep their order. */
void load_window_sort(struct load_window *window);

/* Returns a call of a sorted window. It is valid until the window is cleared. */
struct import_load load_window_at(const struct load_window *window, size_t index);

/* Keeps the memory for the next calls. */
void load_window_clear(struct load_window *window);

void load_window_done(struct load_window *window);

#endif
