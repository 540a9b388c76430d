/*
 * The first line of a script can say how it is to be run: "#!lua flags=no-writes,allow-oom".
 */
#ifndef SCRIPTS_STATE_SCRIPT_HEADER_H
#define SCRIPTS_STATE_SCRIPT_HEADER_H

#include "redis/state/resp/resp_write.h"

struct script_header {
    size_t size;    /* bytes, without the line break; 0: the script has no header */
    unsigned flags; /* enum function_flag */
};

/* Returns false and appends an error if the header is invalid. `writer` may be NULL. */
bool script_header_read(struct slice text, const struct resp_writer *writer,
                        struct script_header *ret_header);

#endif
