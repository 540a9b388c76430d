/*
 * Detects a function call that has changed its library's variables. Each call begins with a copy of
 * the library's image (lua_image.c), and a new leader would lack the change anyway, so such a call
 * must fail.
 *
 * When the image is created, we list the upvalues, tables and C closures that the functions can
 * reach. After a call, we compare each of them with the same address in the image. So a call may
 * change a variable and then restore it. A record of the list is
 *
 *     offset of the object in the arena u32 │ offset of the variable's name u32
 *
 * Everything that the functions can reach is pinned, so an equal address means the same object. An
 * object is listed after its parent, because one that is no longer reachable may refer to garbage.
 */
#include "scripts/state/lua/lua_internal.h"

#include "base/pause.h"

enum {
    TYPE_UPVALUE = 10,
    MARK_PINNED = 1 << 5, /* The collector never frees the object. */
    RECORD_SIZE = 2 * sizeof(uint32_t),
    NAME_SIZE_MAX = 100,
};

static void *object_of(const struct tagged_value *value)
{
    return (void *)(uintptr_t)value->content;
}

static size_t field_count(const struct table *table)
{
    return (size_t)1 << table->size_log;
}

/* ---- the list ---- */

struct walk {
    uint8_t *arena;
    struct buf queue; /* records, also of Lua closures */
};

static void reach_object(struct walk *walk, struct object *object, uint32_t name)
{
    pause_point(PAUSE_COMPARE);
    if ((object->marks & MARK_PINNED) == 0 && object->type != LUA_TSTRING) {
        buf_put_u32(&walk->queue, (uint32_t)((uint8_t *)object - walk->arena));
        buf_put_u32(&walk->queue, name);
    }
    object->marks |= MARK_PINNED;
}

static void reach(struct walk *walk, const struct tagged_value *value, uint32_t name)
{
    if (value->type >= LUA_TSTRING) {
        reach_object(walk, object_of(value), name);
    }
}

static void reach_children(struct walk *walk, const struct object *object, uint32_t name)
{
    const struct table *table = (const void *)object;
    const struct closure *closure = (const void *)object;
    if (object->type == TYPE_UPVALUE) {
        reach(walk, ((const struct upvalue *)object)->value, name);
    } else if (object->type == LUA_TTABLE) {
        for (int i = 0; i < table->array_size; i++) {
            reach(walk, &table->array[i], name);
        }
        for (size_t i = 0; i < field_count(table); i++) {
            if (table->fields[i].value.type != LUA_TNIL) {
                reach(walk, &table->fields[i].key, name);
                reach(walk, &table->fields[i].value, name);
            }
        }
    } else if (object->type == LUA_TFUNCTION) {
        for (size_t i = 0; i < closure->upvalue_count; i++) {
            if (closure->is_c) {
                reach(walk, (const struct tagged_value *)(closure + 1) + i, name);
            } else {
                const uint8_t *own = (const uint8_t *)closure->prototype->upvalue_names[i];
                reach_object(walk, ((struct object *const *)(closure + 1))[i],
                             (uint32_t)(own - walk->arena));
            }
        }
    }
}

void variables_list(lua_State *lua, struct buf *records)
{
    struct walk walk = {.arena = run_of(lua)->interpreter->arena};
    reach_object(&walk, (void *)(uintptr_t)lua_topointer(lua, -1), 0);
    for (size_t at = 0; at < walk.queue.size; at += RECORD_SIZE) {
        const struct object *object = (void *)(walk.arena + get_u32(walk.queue.data + at));
        const uint32_t name = get_u32(walk.queue.data + at + sizeof(uint32_t));
        if (name != 0 &&
            (object->type != LUA_TFUNCTION || ((const struct closure *)object)->is_c)) {
            buf_append(records, walk.queue.data + at, RECORD_SIZE);
        }
        reach_children(&walk, object, name);
    }
    buf_done(&walk.queue);
}

/* ---- the comparison ---- */

static bool is_in_image(const struct run *run, const void *address)
{
    return (uintptr_t)address - (uintptr_t)run->interpreter->arena < run->loaded.size;
}

/* Returns the image's copy of an address. Empty tables share a field outside of the arena. */
static const void *loaded(const struct run *run, const void *address)
{
    return is_in_image(run, address)
               ? run->loaded.data + ((const uint8_t *)address - run->interpreter->arena)
               : address;
}

/* Whether the value is a library of Lua or one of its functions. Those are not available at load
 * time, so libraries put them into variables on first use. Doing that again is harmless. */
static bool is_built_in(const struct run *run, const struct tagged_value *value)
{
    const struct object *object = object_of(value);
    if (value->type < LUA_TSTRING || !is_in_image(run, object)) {
        return false;
    }
    /* The block may have been garbage in the image, and have been reused. */
    const struct table *table = (const void *)object;
    const struct closure *closure = (const void *)object;
    if (value->type == LUA_TTABLE) {
        return table->metatable != NULL &&
               table->metatable == ((const struct table *)loaded(run, table))->metatable;
    }
    return value->type == LUA_TFUNCTION && closure->is_c &&
           closure->prototype == ((const struct closure *)loaded(run, closure))->prototype;
}

static bool is_unset(const struct run *run, const struct tagged_value *value)
{
    return value->type == LUA_TNIL || is_built_in(run, value);
}

static bool is_kept(const struct run *run, const struct tagged_value *old,
                    const struct tagged_value *now)
{
    if (old->type == LUA_TNIL) {
        return is_unset(run, now);
    }
    const size_t size = old->type == LUA_TBOOLEAN ? sizeof(int) : sizeof old->content;
    return old->type == now->type && memcmp(&old->content, &now->content, size) == 0;
}

static struct tagged_value *top_of(lua_State *lua)
{
    return (struct tagged_value *)((struct thread *)lua)->top - 1;
}

static void push_tagged(lua_State *lua, struct tagged_value value)
{
    lua_pushnil(lua);
    *top_of(lua) = value;
}

/* Pops a key, and returns whether the table below it still has the old value there. */
static bool has_field(lua_State *lua, const struct tagged_value *old)
{
    pause_point(PAUSE_COMPARE);
    lua_rawget(lua, -2);
    const bool has = is_kept(run_of(lua), old, top_of(lua));
    lua_pop(lua, 1);
    return has;
}

/* Compares a table that has been written to. Lua may have moved its fields. */
static bool has_same_fields(lua_State *lua, const struct table *table)
{
    const struct run *run = run_of(lua);
    const struct table *old = loaded(run, table);
    const struct tagged_value *array = loaded(run, old->array);
    const struct table_field *fields = loaded(run, old->fields);
    size_t count = 0;
    bool is_same = true;
    push_tagged(lua, (struct tagged_value){.content = (uintptr_t)table, .type = LUA_TTABLE});
    for (int i = 0; is_same && i < old->array_size; i++) {
        lua_pushinteger(lua, i + 1);
        is_same = has_field(lua, &array[i]);
        count += !is_unset(run, &array[i]);
    }
    for (size_t i = 0; is_same && i < field_count(old); i++) {
        if (fields[i].value.type != LUA_TNIL) {
            push_tagged(lua, fields[i].key);
            is_same = has_field(lua, &fields[i].value);
            count += !is_unset(run, &fields[i].value);
        }
    }
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        count -= !is_unset(run, top_of(lua));
    }
    lua_pop(lua, 1);
    return is_same && count == 0;
}

static bool is_untouched(const struct run *run, const void *block, size_t size)
{
    return size == 0 || memcmp(block, loaded(run, block), size) == 0;
}

static bool is_unchanged(lua_State *lua, const struct object *object)
{
    const struct run *run = run_of(lua);
    if (object->type == TYPE_UPVALUE) {
        const struct tagged_value *value = ((const struct upvalue *)object)->value;
        return is_kept(run, loaded(run, value), value);
    }
    if (object->type == LUA_TFUNCTION) { /* such as an iterator from gmatch */
        const struct closure *closure = (const void *)object;
        return is_untouched(run, closure + 1, closure->upvalue_count * sizeof(struct tagged_value));
    }
    const struct table *table = (const void *)object;
    const struct table *old = loaded(run, table);
    return table->metatable == old->metatable &&
           ((table->array == old->array && table->array_size == old->array_size &&
             table->fields == old->fields && table->size_log == old->size_log &&
             is_untouched(run, table->array, (size_t)table->array_size * sizeof *table->array) &&
             is_untouched(run, table->fields, field_count(table) * sizeof *table->fields)) ||
            has_same_fields(lua, table));
}

void variables_check(lua_State *lua)
{
    const struct run *run = run_of(lua);
    const uint8_t *arena = run->interpreter->arena;
    for (size_t at = 0; at < run->variables.size; at += RECORD_SIZE) {
        const uint8_t *record = run->variables.data + at;
        if (!is_unchanged(lua, (const void *)(arena + get_u32(record)))) {
            const struct string *name = loaded(run, arena + get_u32(record + sizeof(uint32_t)));
            run_refuse(lua,
                       "the function changed its library's variable '%.*s', which would not "
                       "survive a failover. Store state in keys, or declare the variable inside "
                       "the function",
                       NAME_SIZE_MAX, (const char *)(name + 1));
            return;
        }
    }
}
