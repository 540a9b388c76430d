/*
 * table.sort without a comparator, for arrays of only strings or only numbers. Their order is
 * total, so the result is that of Lua's own function, which passes every value through the stack.
 */
#include "base/double_bits.h"
#include "base/sorter.h"
#include "scripts/state/lua/lua_internal.h"

#include <math.h>

enum { STRING_SIZE_MAX_SORTED = 1024 }; /* Comparing longer ones must count as more than a step. */

static struct slice text_of(const void *content)
{
    const struct string *string;
    memcpy(&string, content, sizeof string);
    return slice_of(string + 1, string->size);
}

static double number_of(const void *content)
{
    return double_from_bits(get_u64(content));
}

static int compare_strings(const void *a, const void *b, void *)
{
    return slice_compare(text_of(a), text_of(b));
}

static int compare_numbers(const void *a, const void *b, void *)
{
    return (number_of(a) > number_of(b)) - (number_of(a) < number_of(b));
}

/* The places of NaN and of -0 would depend on the algorithm. */
static bool has_plain_order(const struct tagged_value *value)
{
    const double number = number_of(&value->content);
    return value->type == LUA_TNUMBER ? !isnan(number) && (number != 0 || !signbit(number))
                                      : value->type == LUA_TSTRING &&
                                            text_of(&value->content).size <= STRING_SIZE_MAX_SORTED;
}

bool sort_plain_array(lua_State *lua)
{
    const struct table *table = lua_topointer(lua, 1);
    const size_t count = lua_objlen(lua, 1);
    if (count < 2 || count > (size_t)table->array_size) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        run_spend(lua, 1);
        if (table->array[i].type != table->array[0].type || !has_plain_order(&table->array[i])) {
            return false;
        }
    }
    /* This may raise an error, so it precedes the sorter's allocations. */
    run_spend(lua, count * (size_t)(63 - __builtin_clzll(count)));
    struct sorter sorter;
    sorter_init(&sorter, sizeof table->array->content,
                table->array[0].type == LUA_TSTRING ? compare_strings : compare_numbers, NULL,
                SIZE_MAX);
    for (size_t i = 0; i < count; i++) {
        sorter_add(&sorter, &table->array[i].content);
    }
    sorter_begin(&sorter);
    for (size_t i = 0; i < count; i++) {
        table->array[i].content = get_u64(sorter_next(&sorter));
    }
    sorter_done(&sorter);
    return true;
}
