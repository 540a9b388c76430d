/*
 * Lua 5.1 with the environment of Redis's scripts: KEYS, ARGV and the table `redis`, and Lua's
 * libraries base, string, table and math. Every run has a new copy of a Lua state (lua_image.c), so
 * scripts cannot leave anything behind for the next one.
 */
#ifndef SCRIPTS_STATE_LUA_LUA_INTERPRETER_H
#define SCRIPTS_STATE_LUA_LUA_INTERPRETER_H

#include "base/lru_cache.h"
#include "scripts/state/script_state.h"

/* The part of the arena that still equals the image of the last run: see lua_image.c. */
struct resident_code {
    const uint8_t *image; /* NULL: none, or it is being created */
    uint32_t begin;
    uint32_t end;
    int chain_count; /* of the string table in the image */
};

/* The only limit on the memory of a run. The run asks for it whenever it grows. */
struct lua_limit {
    /* Returns how many bytes a run that holds `held` bytes, and would like to hold `wanted`, may
     * hold now. NULL: 512 MiB. */
    size_t (*get)(void *context, size_t held, size_t wanted);
    void *context;
};

enum { LUA_MEMORY_MIN = 3 * 1024 * 1024 }; /* bytes that a run may always hold */

/* Memory that successive runs reuse. May be zero-initialised. */
struct lua_interpreter {
    uint64_t (*busy_us)(void); /* CPU time; NULL in the simulator: only instructions count */
    uint64_t steps_max;        /* the limit without busy_us; 0: the default */
    struct lua_limit limit;
    size_t freed;             /* total size of ended runs that exceeded LUA_MEMORY_MIN */
    uint8_t *arena;           /* see lua_memory.h */
    struct buf image;         /* of the arena with a new state; empty: there is none */
    struct lru_cache images;  /* with a compiled script or a loaded library, by its text */
    struct lru_cache digests; /* for script_recall_sha */
    struct resident_code code;
    struct lua_State *lua; /* the state in the image */
    struct buf scratch;    /* a string that a library puts together */
    struct buf arguments;  /* arguments (struct slice) of the request that the script is making */
    struct buf reply;      /* the reply to that request */
    struct buf functions;  /* what a library registers when it is loaded for a call */
    uint64_t load_count;   /* calls of lua_interpreter_load */
    bool is_redis_8;       /* Scripts see Redis 8.4, not 7.0. */
    bool has_met_limit;    /* A script or library was refused for its size, memory or time. */
    bool stops_loading;    /* If set during a pause, loading fails with a timeout. */
};

/* Sets the limit, and reserves the address space that the first run would otherwise have to find.
 */
void lua_interpreter_reserve(struct lua_interpreter *interpreter, struct lua_limit limit);

/* Chooses the Redis version that scripts and libraries see. Call it between runs: a change drops
 * the images, which contain the version. */
void lua_interpreter_set_version(struct lua_interpreter *interpreter, bool is_redis_8);

/* Frees everything but the reserved address space. */
void lua_interpreter_reset(struct lua_interpreter *interpreter);
void lua_interpreter_done(struct lua_interpreter *interpreter);

struct lua_script {
    struct slice text;
    struct slice function; /* the function to call if `text` is a library; empty for a script */
    const struct slice *keys;
    size_t key_count;
    const struct slice *arguments;
    size_t argument_count;
    bool read_only;
    uint32_t seed; /* seed for math.random */
};

/* Checks that a script compiles, or appends the error. May pause (base/pause.h). */
bool lua_interpreter_check(struct lua_interpreter *interpreter, struct slice text,
                           const struct resp_writer *writer);

/*
 * Runs the text of a library, and appends the functions that it registers, as records
 * (scripts/state/functions.h). May pause (base/pause.h). Returns false and appends an error if the
 * text is invalid.
 */
bool lua_interpreter_load(struct lua_interpreter *interpreter, struct slice text,
                          struct buf *functions, const struct resp_writer *writer);

/* Returns how many bytes the reply to a script may have with the memory that is free. */
size_t lua_interpreter_answer_room(const struct lua_interpreter *interpreter,
                                   const struct script_state *state);

/*
 * Runs a script on the state and appends its reply or its error. What the script changed before an
 * error remains, as in Redis. Returns false if a limit ended the script. Then the
 * state must not be used any more.
 */
bool lua_interpreter_run(struct lua_interpreter *interpreter, const struct lua_script *script,
                         struct script_state *state, const struct resp_writer *writer);

#endif
