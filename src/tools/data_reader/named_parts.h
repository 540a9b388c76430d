/*
 * Finds the hash fields and JSON paths that a write names. They are the arguments that the syntax
 * in the command's row calls "field" and "path", so a new command needs no code here.
 *
 * A write of a whole key, such as DEL, names no part. Neither does the JSON text of an argument.
 */
#ifndef TOOLS_DATA_READER_NAMED_PARTS_H
#define TOOLS_DATA_READER_NAMED_PARTS_H

#include "tools/data_reader/logged_writes.h"

enum { SEARCHED_SEGMENTS_MAX = 63 }; /* of filter->path */

/* Whether the command names the filter's field, or a path at or below the filter's path, in a key
 * that the filter selects. There is no document to look at, so a wildcard or a filter expression
 * matches every name and index. */
bool named_parts_match(const struct command *command, const struct write_filter *filter);

#endif
