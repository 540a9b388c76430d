/*
 * A migration must not publish what its source protects. So it refuses to copy a source that needs
 * a password or a client certificate into a cluster that needs neither, unless the operator passes
 * --publish-data.
 */
#ifndef TOOLS_MIGRATE_EXPOSURE_H
#define TOOLS_MIGRATE_EXPOSURE_H

#include "tools/migrate/migrate.h"

/* What a client without a login may read. */
enum exposure {
    EXPOSES_NOTHING,
    EXPOSES_SOME_KEYS,
    EXPOSES_ALL_KEYS,
};

/* With --publish-data, the result is EXPOSES_NOTHING. Leaves errors in the target. */
bool exposure_of_target(struct migration *migration, enum exposure *ret_exposure);

/* Asks the Redis or kvapp server at this address. */
enum exposure exposure_of_redis(const struct migration *migration, const char *address);

/* Whether the migration presents a client certificate to its source. */
bool exposure_has_source_certificate(const struct migration *migration);

/* The refusal, with its remedy. */
extern const char exposure_sentence[];

#endif
