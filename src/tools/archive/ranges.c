/*
 * A range begins at an intact base, and follows the log up to the first entry that cannot be read.
 * If the entry after a base is missing, the range has a single revision.
 *
 *     backups   ●           ✗           ●               ●
 *     log       ──────────────────  ✗  ──────────── ✗ ✗ ✗ ✗ ────
 *     ranges    ├────────────────┤      ├─────────┤     ┼
 */
#include "tools/archive/catalog.h"

#include "base/amounts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { PROBLEMS_LISTED_MAX = 100 };

bool ranges_is_foreign(const struct archive_chain *chain, size_t position)
{
    const struct catalog_object *object = &chain->objects[position];
    return position > 0 && object->has_header && object[-1].has_header &&
           object[-1].last_index + 1 == object->id.first && object->after_checksum != 0 &&
           object->after_checksum != object[-1].last_checksum;
}

/* ---- ranges ---- */

struct history_range ranges_follow_log(const struct archive_chain *chain, struct history_point base)
{
    struct history_range range = archive_header_range(&chain->tail);
    range.first = range.last = base;
    for (size_t i = archive_chain_find(chain, base.index); i < chain->count; i++) {
        const struct catalog_object *object = &chain->objects[i];
        if (object->id.first > range.last.index + 1 ||
            (object->id.first > base.index + 1 && ranges_is_foreign(chain, i))) {
            range.ends_at_gap = true;
            break;
        }
        /* The newest object of a chain is always known. */
        const bool is_known = object->has_header || object->problem != NULL;
        const struct history_point last =
            is_known ? object->readable : (struct history_point){object[1].id.first - 1, 0};
        if (last.index >= range.last.index) {
            range.last =
                (struct history_point){last.index, larger(last.time_ms, range.last.time_ms)};
        }
        range.ends_at_gap = object->problem != NULL &&
                            (!object->has_header || object->last_index > range.last.index);
    }
    return range;
}

static void add_ranges(struct catalog *catalog, const struct archive_chain *chain)
{
    const struct history_range *range = NULL;
    for (size_t i = 0; i < catalog->backup_count; i++) {
        const struct catalog_backup *backup = &catalog->backups[i];
        if (backup->chain != chain->tail.chain || backup->problem != NULL) {
            continue;
        }
        const struct history_point at = {backup->file.index, backup->facts.time_ms};
        if (range == NULL || at.index > range->last.index) {
            catalog->ranges[catalog->range_count] = ranges_follow_log(chain, at);
            range = &catalog->ranges[catalog->range_count++];
        }
        struct history_base *base = &catalog->bases[catalog->base_count++];
        *base = (struct history_base){
            .at = at, .range = catalog->range_count - 1, .level = backup->facts.level};
        (void)snprintf(base->name, sizeof base->name, "%s", backup->file.name);
    }
}

/* ---- problems ---- */

__attribute__((format(printf, 2, 3))) static void add_problem(struct catalog *catalog,
                                                              const char *format, ...)
{
    if (catalog->problem_count++ < PROBLEMS_LISTED_MAX) {
        va_list arguments;
        va_start(arguments, format);
        buf_vprint(&catalog->problems, format, arguments);
        va_end(arguments);
        buf_put_u8(&catalog->problems, '\n');
    }
}

/* A chain without a readable header may be of any cluster. */
static bool is_relevant(const struct catalog *catalog, uint64_t id)
{
    const struct archive_chain *own = catalog_find_chain(catalog, catalog->own_chain);
    const struct archive_chain *chain = catalog_find_chain(catalog, id);
    return catalog->own_chain == 0 || chain == NULL ||
           (own != NULL && own->tail.cluster_id == chain->tail.cluster_id);
}

bool ranges_cover_backup(const struct catalog *catalog, const struct catalog_backup *backup)
{
    return backup->chain == 0 ? catalog->wants_all_backups : is_relevant(catalog, backup->chain);
}

/* Entries before the oldest backup are not needed, so they cannot be missing. */
static void add_gaps(struct catalog *catalog, const struct archive_chain *chain, const char *place)
{
    char name[BACKUP_NAME_SIZE];
    for (size_t i = 0; i < chain->count; i++) {
        const struct catalog_object *object = &chain->objects[i];
        const uint64_t after = object->id.first - 1;
        if (after <= chain->needed_index) {
            continue;
        }
        if (i == 0) {
            add_problem(catalog, "%s/log lacks revisions %" PRIu64 " to %" PRIu64, place,
                        chain->needed_index + 1, after);
        } else if (object[-1].has_header && object[-1].last_index < after) {
            const struct log_object lost = {object->id.chain, object[-1].last_index + 1, 0};
            add_problem(catalog, "%s/%s is missing (revisions %" PRIu64 " to %" PRIu64 ")", place,
                        log_object_name(lost, name), lost.first, after);
        } else if (ranges_is_foreign(chain, i)) {
            add_problem(catalog, "%s/%s does not continue the object before it", place,
                        log_object_name(object->id, name));
        }
    }
}

void ranges_find(struct catalog *catalog, const char *place)
{
    catalog->range_count = catalog->base_count = catalog->problem_count = 0;
    buf_clear(&catalog->problems);
    for (size_t i = 0; i < catalog->backup_count; i++) {
        const struct catalog_backup *backup = &catalog->backups[i];
        if (backup->problem != NULL && ranges_cover_backup(catalog, backup)) {
            add_problem(catalog, "%s", backup->problem);
        }
    }
    for (size_t i = 0; i < catalog->object_count; i++) {
        const struct catalog_object *object = &catalog->objects[i];
        if (object->problem != NULL && is_relevant(catalog, object->id.chain)) {
            add_problem(catalog, "%s", object->problem);
        }
    }
    for (size_t i = 0; i < catalog->chain_count; i++) {
        add_ranges(catalog, &catalog->chains[i]);
        if (is_relevant(catalog, catalog->chains[i].tail.chain)) {
            add_gaps(catalog, &catalog->chains[i], place);
        }
    }
}
