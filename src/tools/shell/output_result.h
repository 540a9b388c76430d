/* Prints the results of Redis commands. */
#ifndef TOOLS_SHELL_OUTPUT_RESULT_H
#define TOOLS_SHELL_OUTPUT_RESULT_H

#include "tools/shell/output.h"

/*
 * Prints the result of kvapp_call: each element on its own line. What belongs to an element, such
 * as the value of a field or the fields of an entry, follows it, separated by tabs. Returns
 * EXIT_NOT if the result is a null: the element does not exist. In JSON:
 *
 *     {"ok":true,"result":{"field":"value"},"revision":12}
 *
 * `if_empty` replaces the message "Nothing found", unless it is NULL.
 */
enum exit_status output_result(struct output *output, const struct kvapp_reply *reply,
                               const char *if_empty);

/* Whether the result is a null, or a collection without elements. */
bool output_result_is_empty(const struct kvapp_reply *reply);

#endif
