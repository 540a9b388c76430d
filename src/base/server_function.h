/*
 * Marks a function in a row that only servers call.
 *
 * The client library needs the rows of commands and value types, for their names, numbers and
 * arities. It compiles the files that define rows again, with KVAPP_CLIENT_LIBRARY. There the row
 * gets a placeholder that is not NULL, so the library does not contain the function.
 */
#ifndef BASE_SERVER_FUNCTION_H
#define BASE_SERVER_FUNCTION_H

#ifdef KVAPP_CLIENT_LIBRARY
#define ON_SERVER(function) ((typeof(&(function)))1)
#define SERVER_OBJECT(object) ((typeof(&(object)))NULL)
#else
#define ON_SERVER(function) (function)
#define SERVER_OBJECT(object) (&(object)) /* the same for a table of such functions */
#endif

#endif
