#include "store/values/value_kind.h"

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
