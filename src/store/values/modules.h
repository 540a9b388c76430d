/*
 * The Redis modules that kvapp stands in for: the rows of the table of value types that have a
 * `module`. A set of types is a mask with a bit for each enum value_type.
 */
#ifndef STORE_VALUES_MODULES_H
#define STORE_VALUES_MODULES_H

#include "store/values/value_kind.h"

enum { MODULE_VERSION = 80800 }; /* Redis 8.8.0, whose modules kvapp is compatible with */

/* The module and ACL category of the FT.* commands, and the group of those for indexes. */
#define SEARCH_MODULE "search"

static inline uint32_t type_bit(unsigned type)
{
    return UINT32_C(1) << type;
}

/* Returns the set of all types that have a module. */
uint32_t module_types(void);

/* Stores the names of the modules of a set of types, each once. Returns their number. */
size_t module_names(uint32_t types, const char *ret_names[VALUE_TYPES]);

/* Returns `text`, with the same names separated by commas. */
enum { MODULE_NAMES_SIZE = 16 * VALUE_TYPES };
const char *module_names_text(uint32_t types, char text[MODULE_NAMES_SIZE]);

/* Returns the type whose module has the commands of this group, or NULL. Takes NULL. */
const struct value_kind *module_kind_of_group(const char *group);

/* Returns the name of the module that has the commands of this group, or NULL. */
const char *module_of_group(const char *group);

#endif
