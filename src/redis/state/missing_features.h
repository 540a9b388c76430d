/* Features of Redis 8 that kvapp lacks. Their commands have no rows, so that a client library which
 * probes for one with COMMAND INFO, or looks for "unknown command", can fall back. */
#ifndef REDIS_STATE_MISSING_FEATURES_H
#define REDIS_STATE_MISSING_FEATURES_H

#include "base/bytes.h"

/* Returns the feature that has this command, and what to use instead; or NULL. */
const char *missing_feature_of(struct slice command);

#endif
