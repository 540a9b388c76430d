/* The JSON documents that the dashboard of the console shows. */
#ifndef CONSOLE_DASHBOARD_DASHBOARD_H
#define CONSOLE_DASHBOARD_DASHBOARD_H

#include "base/bytes.h"

struct client_connection;
struct front;
struct kvapp_node;
struct sample_history;

/* ---- http_cluster.c ---- */

/* Appends one JSON object: the id of this server, and `members`. A member that does not respond has
 * only its id, address, `voter` and `reachable`. Call it when reports_collect returns true. */
void http_cluster_write(struct front *front, struct buf *out);

/* ---- history.c ---- */

enum { HISTORY_PERIOD_MS = 10 * 1000, HISTORY_SAMPLES_MAX = 3600 * 1000 / HISTORY_PERIOD_MS + 1 };

/* Takes a sample if one is due. Call it once per turn. */
void history_step(struct kvapp_node *node);
/* Takes a sample now. It replaces the oldest one if the history is full. */
void history_add_sample(struct front *front);
void sample_history_free(struct sample_history *history);

/* Appends this server's element of `members`: its stored samples, oldest first, and a current
 * one. */
void history_write_own(struct front *front, struct buf *out);

/* Appends the page /history. Call it when reports_collect returns true for front->histories. */
void history_write(struct front *front, struct buf *out);

/* ---- http_activity.c ---- */

void http_activity_write(const struct client_connection *connection, struct buf *out);

/* ---- http_shards.c ---- */

/* For /cluster: appends `shard`, and `shards` with the condition of each, if there are shards. */
void http_shards_put_overview(const struct front *front, struct buf *out);

/* Appends this server's panel "split". The keys must be loaded. */
void http_shards_put_split(const struct front *front, struct buf *out);

/* For /session: appends `shard` and `shard_count`, if there are shards. */
void http_shards_put_session(const struct front *front, struct buf *out);

/* ---- panels.c ---- */

/* Appends the panels about this server to the open JSON object. */
void panels_put_own(struct front *front, struct buf *out);

/* Appends "migration", which is replicated state and therefore the same on all members. */
void panels_put_migration(struct front *front, struct buf *out);

#endif
