/*
 * Libraries of functions, from the text that a client loads to the record that the state has
 * (scripts/state/functions.h). The first line of a text names the library: "#!lua name=mylib".
 */
#ifndef SCRIPTS_STATE_LIBRARY_H
#define SCRIPTS_STATE_LIBRARY_H

#include "scripts/state/lua/lua_interpreter.h"

/*
 * Runs the text of a library to learn its functions. Appends its name, sized, and its record.
 * Returns false and appends redis-server's error to the writer if the text is invalid.
 */
bool library_load(struct lua_interpreter *interpreter, struct slice text, struct buf *record,
                  const struct resp_writer *writer);

/* Reads what FUNCTION DUMP has returned, and appends each library as library_load does, sized.
 * Fails if `libraries` exceeds `size_max` bytes. */
bool library_load_dump(struct lua_interpreter *interpreter, struct slice dump, size_t size_max,
                       struct buf *libraries, const struct resp_writer *writer);

#endif
