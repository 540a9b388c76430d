/*
 * What the lua_*.c files share: the run of one script.
 */
#ifndef SCRIPTS_STATE_LUA_LUA_INTERNAL_H
#define SCRIPTS_STATE_LUA_LUA_INTERNAL_H

#include "scripts/state/lua/lua_interpreter.h"
#include "scripts/state/lua/lua_layout.h"
#include "scripts/state/lua/lua_memory.h"

#include <lua.h>

enum {
    /* bytes of a string or table, which Lua copies without a pause */
    BLOCK_SIZE_MAX = 513 * 1024 * 1024,
    COPIED_PER_STEP = 256, /* bytes that are allocated or copied for one step */
    JSON_DEPTH_MAX = 1000, /* cjson refuses deeper tables itself. */
};

/* Lua leaves C functions by longjmp, so anything that must be freed is kept here. */
struct run {
    struct lua_interpreter *interpreter;
    const struct lua_script *script;
    struct script_state *state;
    const struct resp_writer *writer;
    size_t answer_end; /* the size that the writer's buffer may reach */
    bool exceeds_size; /* The reply, or the memory of a library, is too large. */
    uint64_t random;   /* for math.random */
    unsigned version;  /* of RESP, for the replies that the script gets: redis.setresp() */
    struct lua_memory memory;
    size_t limit;     /* the memory limit, as last queried */
    bool takes_reply; /* A reply is being converted to Lua values, so none is garbage. */
    uint64_t steps;
    uint64_t looked_steps; /* `steps` when the clock was last checked */
    uint64_t steps_max;    /* of a run without a state; 0: no limit */
    struct buf *functions; /* what the library that is being loaded has registered; NULL: none is */
    size_t interval;       /* instructions between two calls of the hook */
    bool ended;            /* The run has reached a limit, so every further instruction fails. */
    struct slice loaded;   /* the arena as the run found it, if it began with an image */
    struct slice variables; /* of the function's library: see lua_variables.c */
    bool has_worked;        /* The script has made a request, or has encoded or decoded JSON. */
    bool marks_arrays;      /* cjson.decode_array_with_array_mt */
    unsigned json_changes;  /* a bit for each setting of cjson that is not at its default */
};

/* Returns the run of a Lua state, which is the context of its allocator. */
static inline struct run *run_of(lua_State *lua)
{
    return ((struct thread *)lua)->global->context;
}

/* ---- lua_image.c, lua_interpreter.c ---- */

/* Returns a Lua state with the environment of scripts, and with the script or library if it is to
 * be run. run_done must follow. */
lua_State *run_begin(struct run *run, bool is_run);
void run_done(struct run *run);

/* ---- lua_run.c ---- */

/* Begins to count instructions, before the script is called. */
void run_count_steps(lua_State *lua);

/* Adds to the steps of the run, which may pause. Beyond the limit it raises a Lua error and does
 * not return. */
void run_spend(lua_State *lua, uint64_t steps);

/* Sorts the table at stack index 1, or returns false if Lua's own function must do that. */
bool sort_plain_array(lua_State *lua);

/* As run_spend, but returns false instead of raising an error. */
bool run_continues(lua_State *lua, uint64_t steps);

/* Returns how many bytes a run may hold now: see struct lua_limit. */
size_t run_limit(const struct lua_interpreter *interpreter, size_t held, size_t wanted);

/* Returns the largest reply size that this memory limit allows, at most `most`. */
size_t run_answer_room(size_t limit, size_t most);

/* Call these around a request of the script. They limit its reply and its writes to the memory that
 * is left, and end the run if the request does not fit or has exceeded a limit. */
void run_begin_request(lua_State *lua, const struct resp_request *request);
void run_end_request(lua_State *lua);

/* Ends the run because of the limit that `text` explains. Does not return. */
void run_exceed(lua_State *lua, const char *text);

/* Discards the changes of a script that has returned. The text explains why. */
void run_refuse(lua_State *lua, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The lua_Alloc of a state, whose context is the run. A new state needs run_open_collector. */
void *run_allocate(void *context, void *block, size_t old_size, size_t size);
void run_open_collector(lua_State *lua);

/* Frees all garbage now. */
void run_collect(lua_State *lua);

/* Whether the run holds more than `size` bytes of live data. May collect garbage. */
bool run_holds_more(lua_State *lua, size_t size);

/* Ends the run if the current C function cannot allocate `size` bytes. */
void run_need(lua_State *lua, uint64_t size);

/* Limits the script's reply to the memory that the script has left. */
void run_begin_answer(struct run *run);

/* Pushes interpreter->reply, and frees that buffer if it is large. */
void run_push_reply(lua_State *lua);

/* Scratch space, in which a function puts a string together. scratch_add returns bytes that the
 * caller fills. scratch_push pushes the string. */
void scratch_begin(lua_State *lua);
uint8_t *scratch_add(lua_State *lua, uint64_t size);
void scratch_put(lua_State *lua, struct slice bytes);
void scratch_push(lua_State *lua);

/* ---- lua_environment.c ---- */

/* Opens the libraries that every script gets. To be called once in a new state, by lua_cpcall. */
int open_environment(lua_State *lua);

/* Opens the optional libraries that a script with this text can reach. Each run copies them. */
void open_optional_libraries(lua_State *lua, struct slice text);

/* Compiles a script, or code that a script has made. Returns 0 and pushes a function, or returns
 * an error of Lua and pushes its text. */
int script_compile(lua_State *lua, struct slice text);

/* As luaL_loadbuffer, but counts steps. */
int compile_text(lua_State *lua, struct slice text, const char *name);

/* Replaces the table on top of the stack with a read-only proxy. */
void protect_table(lua_State *lua);

/* If the value at this absolute index is such a proxy, replaces it with its table. */
void unprotect_table(lua_State *lua, int place);

/* Makes it an error to read a field that the table on top of the stack does not have. */
void refuse_missing(lua_State *lua);

/* ---- lua_redis.c ---- */

/* Creates the global table `redis`. Valkey's scripts call it `server`. */
void open_redis(lua_State *lua);

/* Pushes the table `redis` that a library has while it is loaded. */
void push_library_functions(lua_State *lua);

/* Raises an error without a source position, as Redis does in some functions. */
int raise_text(lua_State *lua, const char *text);

/* ---- lua_library.c ---- */

/* redis.register_function() */
int register_function(lua_State *lua);

/* As script_compile, for the text of a library. */
int library_compile(lua_State *lua, struct slice text);

/* Runs the compiled library on top of the stack. Any error that it raises is a string. */
void library_register(lua_State *lua);

/* Pushes a table with the functions that the library has registered, or nil. */
void push_functions(lua_State *lua);

/* Pushes a function that the library has registered. Returns false if there is none. */
bool push_function(lua_State *lua, struct slice name);

/* These push the tables `cmsgpack` and `struct`: lua_msgpack.c, lua_struct.c. */
int open_msgpack(lua_State *lua);
int open_struct(lua_State *lua);

/* ---- lua_variables.c ---- */

/* Appends the variables of the functions in the table on top of the stack. */
void variables_list(lua_State *lua, struct buf *records);

/* Refuses the run if it has changed one of run->variables. */
void variables_check(lua_State *lua);

/* ---- lua_json_arrays.c ---- */

/* Whether the metatable of the table on top of the stack marks it as an array. */
bool json_is_marked(lua_State *lua);

/* These replace call_original in cjson.decode and cjson.encode, if there is one argument. */
int json_decode_marked(lua_State *lua);
int json_encode_marked(lua_State *lua);

/* ---- lua_reply.c ---- */

void push_slice(lua_State *lua, struct slice bytes);
/* Returns a string or a number as text. For other types its `data` is NULL. */
struct slice text_at(lua_State *lua, int place);
/* As text_at, but raises an error if the argument has another type. */
struct slice check_string(lua_State *lua, int place);

/* Pushes a table with one field, the form that statuses and errors have in Lua. */
void push_field(lua_State *lua, const char *name, struct slice text);

/* Pushes the next value of a reply. */
void push_reply(lua_State *lua, struct reader *reply);

/* Appends the value on top of the stack, which is `depth` tables deep in the reply. Returns false
 * if the reply is too large. */
bool put_value(lua_State *lua, unsigned depth, const struct resp_writer *writer);

/* Returns the field of the table on top of the stack if it is a string, else NULL. Ignores
 * metatables, whose functions would run here without a limit. */
const char *text_field(lua_State *lua, const char *name);

/* The field that marks an error from redis.pcall(), as in Redis. Such errors are already
 * counted. */
extern const char error_is_of_call[];

/* If the error table on top of the stack came from a call, counts the error for the script instead
 * of for that call. */
void count_error_once(lua_State *lua, const char *error);

/* ---- lua_limits.c, lua_json.c ---- */

/* Replaces the pattern-matching functions of the `string` library. */
void open_patterns(lua_State *lua);

/* Limits the functions of a library that could run too long, or take too much memory. */
void bound_library(lua_State *lua, const char *name);
void bound_json(lua_State *lua);

/* Refuses a run that has only changed a setting of cjson, which later runs would not see. */
void json_check_settings(lua_State *lua);

/* Replaces a function of a library by another one, which can call it by call_original. */
void replace_function(lua_State *lua, const char *library, const char *name,
                      lua_CFunction function);

/* Calls the library's own function with the same arguments, so its errors are worded as usual. */
int call_original(lua_State *lua);

#endif
