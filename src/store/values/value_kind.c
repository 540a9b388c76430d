#include "store/values/value_kind.h"

#include <stdio.h>
#include <strings.h>

const struct value_kind missing_kind = {.name = "none",
                                        .noun = "nothing",
                                        .group = "none",
                                        .read_command = "get",
                                        .read_arguments = ""};

static bool has_name(enum value_type type, struct slice name)
{
    const char *own = value_type_name(type);
    return name.size == strlen(own) && strncasecmp((const char *)name.data, own, name.size) == 0;
}

enum value_type value_type_named(struct slice name)
{
    enum value_type type = 0;
    while (type < VALUE_TYPES && !has_name(type, name)) {
        type++;
    }
    return type;
}

/* ---- modules ---- */

uint32_t module_types(void)
{
    uint32_t types = 0;
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        types |= value_kinds[type]->module != NULL ? type_bit(type) : 0;
    }
    return types;
}

size_t module_names(uint32_t types, const char *ret_names[VALUE_TYPES])
{
    size_t count = 0;
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        const char *name = value_kinds[type]->module_name;
        bool is_new = name != NULL && (types & type_bit(type)) != 0;
        for (size_t i = 0; i < count && is_new; i++) {
            is_new = strcmp(ret_names[i], name) != 0;
        }
        if (is_new) {
            ret_names[count++] = name;
        }
    }
    return count;
}

const char *module_names_text(uint32_t types, char text[MODULE_NAMES_SIZE])
{
    const char *names[VALUE_TYPES] = {0};
    const size_t count = module_names(types, names);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        const size_t size = strlen(text);
        (void)snprintf(text + size, MODULE_NAMES_SIZE - size, "%s%s", i == 0 ? "" : ",", names[i]);
    }
    return text;
}

const struct value_kind *module_kind_of_group(const char *group)
{
    for (unsigned type = LATER_TYPE_FIRST; group != NULL && type < VALUE_TYPES; type++) {
        if (value_kinds[type]->module != NULL && strcmp(value_kinds[type]->group, group) == 0) {
            return value_kinds[type];
        }
    }
    return NULL;
}

const char *module_of_group(const char *group)
{
    const struct value_kind *kind = module_kind_of_group(group);
    return kind != NULL ? kind->module_name : strcmp(group, SEARCH_MODULE) == 0 ? group : NULL;
}
