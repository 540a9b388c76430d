/*
 * A thread that keeps the list of losses up to date while the cluster follows, because `health` and
 * a takeover rely on that list. It also copies the users of a Redis, which does not replicate them.
 * site.c does that for a standby site.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_LOSS_WATCH_H
#define TOOLS_MIGRATE_FROM_REDIS_LOSS_WATCH_H

#include "tools/migrate/from_redis/source.h"

struct loss_watch;

/* Returns NULL after printing why. */
struct loss_watch *loss_watch_start(const struct source *source);

/* Accepts NULL. */
void loss_watch_stop(struct loss_watch *watch);

#endif
