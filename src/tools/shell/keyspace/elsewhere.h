/* Notes for a user who has looked for keys in the wrong keyspace. */
#ifndef TOOLS_SHELL_KEYSPACE_ELSEWHERE_H
#define TOOLS_SHELL_KEYSPACE_ELSEWHERE_H

#include "tools/shell/commands.h"

/* Names the other keyspaces that have this key. If `key` is NULL and the selected keyspace is
 * empty, names those that have any keys. Prints nothing if the user lacks permission to see
 * them. */
void elsewhere_note(struct cli *cli, const struct slice *key);

/* The same after an empty result, which does not prove that the key is missing. */
void elsewhere_note_if_missing(struct cli *cli, struct slice key);

#endif
