/*
 * Lua rehashes a full table in one step, which takes longer than an election timeout with a million
 * fields. So the linker redirects assignments here (--wrap, as in lua_strings.c), and a large table
 * is rehashed with pauses just before Lua would do it.
 */
#include "base/pause.h"
#include "scripts/state/lua/lua_layout.h"

#include <string.h>

enum { LARGE_SIZE_LOG = 17, WORK_PER_FIELD = 200 };

extern const struct tagged_value missing_value __asm__("luaO_nilobject_");
struct table *table_new(lua_State *lua, int array_size, int field_count) __asm__("luaH_new");
const struct tagged_value *table_get(struct table *table,
                                     const struct tagged_value *key) __asm__("luaH_get");
struct tagged_value *real_assign(lua_State *lua, struct table *table,
                                 const struct tagged_value *key) __asm__("__real_luaH_set");
struct tagged_value *hook_assign(lua_State *lua, struct table *table,
                                 const struct tagged_value *key) __asm__("__wrap_luaH_set");

static bool is_full(struct table *table)
{
    while (table->free_end > table->fields && table->free_end[-1].key.type != LUA_TNIL) {
        table->free_end--;
    }
    return table->free_end <= table->fields;
}

/* Fills a new table and swaps the fields. The collector does not run meanwhile, and later frees the
 * old fields with the new table. */
static void rehash(lua_State *lua, struct table *table)
{
    const int size = 1 << table->size_log;
    int count = 0;
    for (int i = 0; i < size; i++) {
        count += table->fields[i].value.type != LUA_TNIL;
    }
    struct table *larger = table_new(lua, 0, count + 1);
    for (int i = size - 1; i >= 0; i--) {
        const struct table_field *field = &table->fields[i];
        if (field->value.type != LUA_TNIL) {
            *real_assign(lua, larger, &field->key) = field->value;
        }
        pause_point(WORK_PER_FIELD);
    }
    const struct table old = *table;
    table->size_log = larger->size_log;
    table->fields = larger->fields;
    table->free_end = larger->free_end;
    larger->size_log = old.size_log;
    larger->fields = old.fields;
}

/* Only Lua's own rehash moves such keys to the array part, where pairs() returns them in order. */
static bool may_be_array_index(const struct tagged_value *key)
{
    constexpr double ARRAY_SIZE_MAX = 1 << 26;
    double number;
    memcpy(&number, &key->content, sizeof number);
    return key->type == LUA_TNUMBER && number >= 1 && number <= ARRAY_SIZE_MAX;
}

struct tagged_value *hook_assign(lua_State *lua, struct table *table,
                                 const struct tagged_value *key)
{
    if (table->size_log >= LARGE_SIZE_LOG && !may_be_array_index(key) && is_full(table) &&
        table_get(table, key) == &missing_value) {
        rehash(lua, table);
    }
    return real_assign(lua, table, key);
}
