#include "state/values/value_kind.h"

#define TABLE_ROW(number, constant, kind) [number] = &(kind),

const struct value_kind *const value_kinds[VALUE_TYPES] = {VALUE_TYPE_TABLE(TABLE_ROW, TABLE_SKIP)};

enum value_type value_type_named(struct slice name)
{
    enum value_type type = 0;
    while (type < VALUE_TYPES && !slice_is_word(name, value_type_name(type))) {
        type++;
    }
    return type;
}
