/* Runs the shards' parts in a server: the hooks that feature.h lists. */
#ifndef SHARDS_SHARDS_FRONT_H
#define SHARDS_SHARDS_FRONT_H

#include "server/feature.h"

void shards_front_init(struct kvapp_node *node);
void shards_front_done(struct kvapp_node *node);
void shards_front_close(struct kvapp_node *node);
bool shards_front_is_closed(const struct kvapp_node *node);

void shards_front_step(struct kvapp_node *node);
uint64_t shards_front_next_us(struct kvapp_node *node);
bool shards_front_is_drained(const struct kvapp_node *node);
void shards_front_stop(struct kvapp_node *node);
void shards_front_flush(struct kvapp_node *node);

bool shards_front_submit(struct client_connection *connection, const struct request *request,
                         const struct command *command, struct slice bytes);

extern statistics_rows_fn *const shards_statistics[SECTION_COUNT];

#endif
