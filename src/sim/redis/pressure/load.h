/*
 * Memory-intensive Redis requests for pressure runs. Sizes are in bytes of data. Every function
 * appends complete requests to `out` and counts them.
 */
#ifndef SIM_REDIS_PRESSURE_LOAD_H
#define SIM_REDIS_PRESSURE_LOAD_H

#include "base/bytes.h"
#include "sim/run.h"

struct load {
    struct simulation *simulation;
    size_t value_size;   /* of the strings, except for the large one */
    size_t element_size; /* of lists and sets */
    uint64_t key_count;  /* After this many strings, the oldest ones are overwritten. */
    uint64_t next_key;
    size_t session_size;    /* of the small strings, many of which share a leaf */
    uint64_t session_count; /* that were written */
    bool has_session_hash;  /* They are the fields of one hash. */
    uint64_t next_member;
    uint64_t added_size; /* of the set, if no SADD was refused */
    struct buf out;
    size_t request_count; /* in `out` */
};

typedef void load_fn(struct load *load, size_t size);

/* A kind of request, or a few requests that belong together. */
struct load_kind {
    const char *name;
    load_fn *put;
    bool is_sent; /* `size` bytes are in the request, rather than created by it. */
};

extern const struct load_kind load_kinds[];
extern const size_t load_kind_count;

/* Appends an inline request. */
__attribute__((format(printf, 2, 3))) void load_line(struct load *load, const char *format, ...);

/* These write the next strings using one SET each, one MSET, or a transaction, respectively. */
void load_sets(struct load *load, size_t size);
void load_mset(struct load *load, size_t size);
void load_transaction_of_sets(struct load *load, size_t size);

/* Writes `count` new sessions, with as few requests as possible. */
void load_sessions(struct load *load, uint64_t count);

/* Deletes `count` random sessions, some of which may be gone already. */
void load_session_deletes(struct load *load, uint64_t count);

/* Appends `count` values of the sessions' size to the list `jobs`, each followed by "cancelled". */
void load_jobs(struct load *load, uint64_t count);

/* Stores one value, which is passed as an argument to a script. */
void load_script_argument(struct load *load, size_t size);

/* These append to the list `events`, and to the set `seen`. */
void load_push(struct load *load, size_t size);
void load_add(struct load *load, size_t size);

/* A script that holds `size` bytes in Lua, and writes nothing. */
void load_script_holding(struct load *load, size_t size);

/* A script that holds `held` bytes in Lua, while one command allocates about `written` bytes. The
 * command asks for all of that memory in advance, and cannot be stopped afterwards. */
void load_script_holding_and_writing(struct load *load, size_t held, size_t written);

/* Adds documents and one of a few indexes on them, and may then search that index or drop it. */
void load_indexed(struct load *load, size_t size);

/* Deletes all keys but the strings. */
void load_delete_large_keys(struct load *load);

#endif
