/* Finds out which of a source's ACL rules the cluster accepts. It changes no user. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_USER_RULES_H
#define TOOLS_MIGRATE_FROM_REDIS_USER_RULES_H

#include "tools/migrate/target.h"

/* A rule about a command or category that kvapp lacks has no effect there, so it is left out. */
struct adapted_rules {
    struct buf kept;
    struct buf denials;  /* such rules that only deny, outside of selectors; each after a space */
    struct buf dropped;  /* the other such rules, likewise */
    struct buf refusals; /* why the cluster refuses even the kept rules, each reason after "; " */
};

/* Fills a zeroed struct, which the caller must free. Leaves errors in the target's channel. */
bool user_rules_adapt(struct target *target, const char *name, struct slice rules,
                      struct adapted_rules *adapted);
void adapted_rules_done(struct adapted_rules *adapted);

#endif
