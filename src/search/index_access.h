/* Permissions for search indexes outside of FT.* commands. Health and the console show a user no
 * key or value that those commands would refuse to show. */
#ifndef SEARCH_INDEX_ACCESS_H
#define SEARCH_INDEX_ACCESS_H

#include "search/indexer/index_status.h"

struct client_connection;

/* Whether the user may run the command with this index name, which is empty for FT._LIST. */
bool index_access_has_command(const struct client_connection *connection, const char *command,
                              struct slice name);

/* Whether the user may also read all keys that the index can cover. */
bool index_access_allows(const struct client_connection *connection, const char *command,
                         const struct index_view *index);

/* For the health finding about invalid keys, appends an example that the user may see. */
void index_access_put_example(const struct client_connection *connection, struct slice problem,
                              struct buf *out);

#endif
