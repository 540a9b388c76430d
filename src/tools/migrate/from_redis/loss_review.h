/* Finds and reports the losses of a migration from Redis. The functions print why they fail. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_LOSS_REVIEW_H
#define TOOLS_MIGRATE_FROM_REDIS_LOSS_REVIEW_H

#include "tools/migrate/from_redis/source.h"

/* Stores --skip with all links. `resets`: see loss_list_accept. */
bool source_accept_losses(struct source *source, bool resets);

/* Opens the list of the first link, which has the losses that concern no single key. */
bool source_open_losses(struct source *source, struct loss_list *list);

/* Stores the list unless `is_complete` is false, and frees it. Returns whether it was stored. */
bool source_close_losses(struct source *source, struct loss_list *list, unsigned kinds,
                         bool is_complete);

/* Updates the losses of indexes, libraries and a site's etcd keyspace. */
bool source_compare_definitions(struct source *source);

/* Prints the losses of all links and source->unstored, and empties the latter. */
bool source_report_losses(struct source *source, size_t *ret_unaccepted_count);

/* For a cut-over: copies the users, and fails if there is a loss that nobody has accepted. */
bool source_require_whole(struct source *source);

/* The same after the source was fenced and drained. Only repeats the quick comparisons. */
bool source_require_still_whole(struct source *source);

#endif
