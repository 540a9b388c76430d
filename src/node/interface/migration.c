#include "node/interface/migration.h"

#include "node/interface/view.h"

bool view_migration(struct kvapp_node *node, struct migration *ret_migration)
{
    const struct map *map = view_of(node).is_recovered ? view_map(node) : NULL;
    if (map == NULL) {
        return false;
    }
    const uint64_t now_ms = view_time_ms(node);
    struct migration migration = {0};
    for (struct source_link link = {0}; link_next(map, &link);) {
        const uint64_t silent_ms = now_ms > link.noted_ms ? now_ms - link.noted_ms : 0;
        const bool is_broken = link.error[0] != '\0';
        if (migration.broken == 0 && (is_broken || silent_ms >= migration.silent_ms)) {
            migration.worst = link;
        }
        migration.links++;
        migration.broken += is_broken;
        migration.lag = link.lag > migration.lag ? link.lag : migration.lag;
        migration.silent_ms = silent_ms > migration.silent_ms ? silent_ms : migration.silent_ms;
    }
    *ret_migration = migration;
    return true;
}
