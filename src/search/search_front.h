/* Runs the search's parts in a server: the hooks that feature.h lists. */
#ifndef SEARCH_SEARCH_FRONT_H
#define SEARCH_SEARCH_FRONT_H

#include "server/feature.h"

void search_front_init(struct kvapp_node *node);
void search_front_done(struct kvapp_node *node);
void search_front_cancel(struct kvapp_node *node);
bool search_front_is_closed(const struct kvapp_node *node);

bool search_front_submit(struct client_connection *connection, const struct request *request,
                         const struct command *command, struct slice bytes);

extern statistics_rows_fn *const search_statistics[SECTION_COUNT];

#endif
