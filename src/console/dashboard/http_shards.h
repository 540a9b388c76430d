/* What the console learns about the shards. In a cluster without shards, nothing is appended. */
#ifndef CONSOLE_DASHBOARD_HTTP_SHARDS_H
#define CONSOLE_DASHBOARD_HTTP_SHARDS_H

#include "base/bytes.h"

struct front;

/* For /cluster: appends `shard`, and `shards` with the condition of each. */
void http_shards_put_overview(const struct front *front, struct buf *out);

/* For /session: appends `shard`, and `shards`. Those have their consoles and slots only if the
 * reader `may_see_addresses`. */
void http_shards_put_session(const struct front *front, bool may_see_addresses, struct buf *out);

#endif
