/* The names of the types of JSON values, as JSON.TYPE returns them. */
#ifndef TYPES_JSON_TYPE_NAME_H
#define TYPES_JSON_TYPE_NAME_H

#include "types/json/packed.h"

static inline const char *packed_type_name(const uint8_t *value)
{
    static const char *const names[] = {
        [IS_NULL] = "null",     [IS_BOOLEAN] = "boolean", [IS_INTEGER] = "integer",
        [IS_DOUBLE] = "number", [IS_STRING] = "string",   [IS_ARRAY] = "array",
        [IS_OBJECT] = "object",
    };
    return names[packed_type(value)];
}

#endif
