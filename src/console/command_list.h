/*
 * The body of the console's write route: a JSON array of Redis commands, each an array of
 * percent-encoded words. Pure.
 *
 *     [["SET", "greeting", "hello%20world"], ["TTL", "greeting"]]
 */
#ifndef CONSOLE_COMMAND_LIST_H
#define CONSOLE_COMMAND_LIST_H

#include "base/bytes.h"

/* Appends the commands as RESP requests, which take at most COMMAND_LIST_GROWTH times the size of
 * the body. Returns NULL, or why the body is refused; `out` is then undefined. Commands that change
 * the connection's user or protocol are refused. */
const char *command_list_decode(struct slice body, struct buf *out);

enum { COMMAND_LIST_GROWTH = 2 };

#endif
