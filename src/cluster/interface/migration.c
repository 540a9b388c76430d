#include "cluster/interface/migration.h"

#include "base/amounts.h"
#include "cluster/interface/view.h"
#include "store/records/link_losses.h"

/* Turns "redis://user:password@host:6379?query" into "redis://host:6379". */
static void redact_source(char *source)
{
    char *scheme_end = source + strspn(source, "abcdefghijklmnopqrstuvwxyz+");
    char *host = strncmp(scheme_end, "://", 3) == 0 ? scheme_end + 3 : source;
    const char *at = strrchr(host, '@');
    if (at != NULL) {
        memmove(host, at + 1, strlen(at + 1) + 1);
    }
    host[strcspn(host, "?")] = '\0';
}

/* Turns "xack: NOGROUP No such key 'jobs'" into "xack: NOGROUP". */
static void redact_error(char *error)
{
    char *reason = strstr(error, ": ");
    if (reason != NULL) {
        const size_t code_size = strspn(reason + 2, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
        reason[code_size > 1 ? 2 + code_size : 0] = '\0';
    }
}

static const struct map *readable_map(const struct kvapp_node *node)
{
    return view_of(node).is_recovered ? view_map(node) : NULL;
}

static uint64_t fenced_since_ms(const struct map *map, const struct source_link *link)
{
    uint64_t time_ms = 0;
    return link_find_number(map, link->name, LINK_RECORD_FENCED, &time_ms) ? time_ms : 0;
}

bool view_next_link(const struct kvapp_node *node, struct source_link *link)
{
    const struct map *map = readable_map(node);
    if (map == NULL || !link_next(map, link)) {
        return false;
    }
    if (fenced_since_ms(map, link) != 0) {
        link_set_text(link->phase, slice_of_string(LINK_PHASE_FENCED));
    }
    redact_source(link->source);
    redact_error(link->error);
    return true;
}

bool view_migration(struct kvapp_node *node, struct migration *ret_migration)
{
    if (readable_map(node) == NULL) {
        return false;
    }
    const uint64_t now_ms = view_time_ms(node);
    struct migration migration = {0};
    for (struct source_link link = {0}; view_next_link(node, &link);) {
        const uint64_t silent_ms = now_ms > link.noted_ms ? now_ms - link.noted_ms : 0;
        const bool is_broken = link_is_broken(&link);
        const bool is_fenced = strcmp(link.phase, LINK_PHASE_FENCED) == 0;
        const bool is_oldest = silent_ms >= migration.silent_ms && migration.fenced_ms == 0;
        if (migration.broken == 0 && (is_broken || is_fenced || is_oldest)) {
            migration.worst = link;
        }
        if (is_fenced) {
            migration.fenced_ms = larger(minus(now_ms, fenced_since_ms(view_map(node), &link)), 1);
        }
        migration.links++;
        migration.broken += is_broken;
        migration.losses += link_count_losses(view_map(node), link.name, &migration.loss_kinds);
        migration.partial += link_position_is_partial(link.keyspace, link.position);
        migration.lag = link.lag > migration.lag ? link.lag : migration.lag;
        migration.silent_ms = silent_ms > migration.silent_ms ? silent_ms : migration.silent_ms;
    }
    uint64_t held_since_ms = now_ms;
    (void)link_find_number(view_map(node), "", RECORD_HELD_LEASES, &held_since_ms);
    migration.held_ms = minus(now_ms, held_since_ms);
    *ret_migration = migration;
    return true;
}
