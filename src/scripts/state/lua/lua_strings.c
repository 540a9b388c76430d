/*
 * Lua interns all strings in a hash table. Lua 5.1 hashes at most 32 of a string's bytes, so texts
 * that differ only elsewhere, such as JSON with an id in it, get into one chain. Then reading n of
 * them takes n² comparisons. Redis has changed the hash in its own copy of Lua.
 *
 * We use Debian's Lua. The linker puts find_string in the place of the function that makes strings
 * (--wrap in meson.build), which works with the static library only.
 */
#include "base/hash.h"
#include "base/pause.h"
#include "scripts/state/lua/lua_internal.h"

#include <limits.h>

enum {
    WHITES = 3, /* the two bits that mark what the collector has not reached, in turns */
    SHORT_SIZE_MAX = 64,
    /* Strings that a run may add to a full table. Otherwise each run would rehash the table of an
     * image that happens to be almost full. */
    EXTRA_STRINGS = 512,
};

/* Raises a Lua error if there is no memory. */
void *resize_block(struct thread *lua, void *block, size_t old_size,
                   size_t size) __asm__("luaM_realloc_");

struct string *find_string(struct thread *lua, const uint8_t *bytes,
                           size_t size) __asm__("__wrap_luaS_newlstr");

/* The hash decides the order of a table's fields. Names get the one that they have in Redis, so
 * that cjson.encode returns the same text. For long texts that one is too slow. */
static uint32_t hash_of(const uint8_t *bytes, size_t size)
{
    if (size > SHORT_SIZE_MAX) {
        return (uint32_t)hash_bytes(bytes, size);
    }
    uint32_t hash = (uint32_t)size;
    for (size_t i = size; i > 0; i--) {
        hash ^= (hash << 5) + (hash >> 2) + bytes[i - 1];
    }
    return hash;
}

static struct string **chain_of(const struct global_state *global, uint32_t hash)
{
    return &global->chains[hash & (uint32_t)(global->chain_count - 1)];
}

static void link_string(struct global_state *global, struct string *string)
{
    struct string **chain = chain_of(global, string->hash);
    string->next = *chain;
    *chain = string;
}

static bool must_grow(const struct global_state *global)
{
    const struct run *run = global->allocate == run_allocate ? global->context : NULL;
    const uint32_t extra = run != NULL && !run->memory.stays_inside ? EXTRA_STRINGS : 0;
    return global->string_count > (uint32_t)global->chain_count + extra &&
           global->chain_count <= INT_MAX / 2;
}

/* Doubles the number of chains. Unlike Lua's own function, it can pause. */
static void grow_table(struct thread *lua)
{
    struct global_state *global = lua->global;
    struct string **old = global->chains;
    const size_t count = (size_t)global->chain_count;
    const size_t size = count * sizeof(struct string *);
    global->chains = memset(resize_block(lua, NULL, 0, 2 * size), 0, 2 * size);
    global->chain_count *= 2;
    for (size_t i = 0; i < count; i++) {
        for (struct string *string = old[i], *next; string != NULL; string = next) {
            next = string->next;
            link_string(global, string);
        }
        pause_point(PAUSE_COMPARE);
    }
    (void)resize_block(lua, old, size, 0);
}

static struct string *add_string(struct thread *lua, struct slice text, uint32_t hash)
{
    struct global_state *global = lua->global;
    struct string *string = resize_block(lua, NULL, 0, sizeof *string + text.size + 1);
    uint8_t *bytes = (uint8_t *)(string + 1);
    *string = (struct string){
        .type = LUA_TSTRING,
        .marks = global->white & WHITES,
        .hash = hash,
        .size = text.size,
    };
    slice_copy(bytes, text);
    bytes[text.size] = 0;
    link_string(global, string);
    global->string_count++;
    if (must_grow(global)) {
        grow_table(lua);
    }
    return string;
}

/* Returns the string with these bytes, which may be new. The collector does whole cycles
 * (lua_memory.h), so no string of the table is waiting to be freed. */
struct string *find_string(struct thread *lua, const uint8_t *bytes, size_t size)
{
    const struct slice text = slice_of(bytes, size);
    pause_point(PAUSE_COMPARE + size / PAUSE_COPIED_BYTES);
    const uint32_t hash = hash_of(bytes, size);
    for (struct string *at = *chain_of(lua->global, hash); at != NULL; at = at->next) {
        if (at->hash == hash && slice_equal(slice_of(at + 1, at->size), text)) {
            return at;
        }
    }
    return add_string(lua, text, hash);
}
