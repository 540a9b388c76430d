#include "tools/transfer/missing_types.h"

#include "base/fixed_text.h"

const char *missing_types_add(struct missing_types *types, struct slice name)
{
    char text[MODULE_TEXT_SIZE];
    size_t index = 0;
    (void)rdb_describe_module_type(name, text);
    while (index < types->count && index + 1 < MISSING_TYPES_MAX &&
           strcmp(types->at[index].text, text) != 0) {
        index++;
    }
    struct missing_type *type = &types->at[index];
    if (index == types->count) {
        types->count++;
        text_copy(type->text, sizeof type->text,
                  slice_of_string(types->count < MISSING_TYPES_MAX ? text : "(other)"));
    }
    type->key_count++;
    return type->text;
}
