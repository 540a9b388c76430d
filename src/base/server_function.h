/*
 * Declares a function pointer in a row that only servers call.
 *
 * The client library needs the rows of commands and value types, for their names, numbers and
 * arities. It compiles the files that define rows again, with KVAPP_CLIENT_LIBRARY. There such a
 * pointer becomes a bool that takes the same space, so the row no longer refers to the function and
 * the linker omits it.
 */
#ifndef BASE_SERVER_FUNCTION_H
#define BASE_SERVER_FUNCTION_H

#ifdef KVAPP_CLIENT_LIBRARY
#define SERVER_POINTER(function_type, name)                                                        \
    union {                                                                                        \
        _Bool name;                                                                                \
        __typeof__(function_type) *name##_space;                                                   \
    }
#else
#define SERVER_POINTER(function_type, name) __typeof__(function_type) *name
#endif

/* The same for a function whose type has no name. */
#define SERVER_FUNCTION(result, name, parameters) SERVER_POINTER(result parameters, name)

#endif
