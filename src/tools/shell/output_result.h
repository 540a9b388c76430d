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

/* Prints a word such as "OK" as the result. Returns EXIT_DONE. */
enum exit_status output_status(struct output *output, const char *word);

/*
 * Prints the array that EXEC returns: each result as if its command had run alone, and a null as an
 * empty line. `lines` has a u64 for each command: its line in the file. Returns EXIT_NOT if a
 * command has failed. In JSON, "errors" then gives the index of each failed command in "result":
 *
 *     {"ok":false,"result":["OK","..."],"errors":[{"index":1,"message":"..."}],"revision":12}
 */
enum exit_status output_transaction(struct output *output, const struct kvapp_reply *reply,
                                    struct slice lines);

/* Whether the result is a null, or a collection without elements. */
bool output_result_is_empty(const struct kvapp_reply *reply);

#endif
