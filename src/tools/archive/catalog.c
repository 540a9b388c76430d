#include "tools/archive/catalog.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "tools/backup/rotation.h"

#include <stdlib.h>

/* ---- listings ---- */

static void free_objects(struct catalog *catalog)
{
    for (size_t i = 0; i < catalog->object_count; i++) {
        free(catalog->objects[i].problem);
    }
    free(catalog->objects);
}

static void free_backups(struct catalog *catalog)
{
    for (size_t i = 0; i < catalog->backup_count; i++) {
        free(catalog->backups[i].problem);
    }
    free(catalog->backups);
}

static bool list_objects(struct catalog *catalog, struct backup_place *place)
{
    struct log_objects list;
    if (!log_objects_list(place, &list)) {
        return false;
    }
    struct catalog_object *objects = memory_new(list.count + 1, sizeof *objects);
    for (size_t i = 0, old = 0; i < list.count; i++) {
        while (old < catalog->object_count &&
               log_objects_compare(&catalog->objects[old].id, &list.at[i]) < 0) {
            old++;
        }
        objects[i].id = list.at[i];
        if (old < catalog->object_count &&
            log_objects_compare(&catalog->objects[old].id, &list.at[i]) == 0 &&
            catalog->objects[old].id.size == list.at[i].size) {
            objects[i] = catalog->objects[old];
            catalog->objects[old].problem = NULL;
        }
    }
    free_objects(catalog);
    catalog->objects = objects;
    catalog->object_count = list.count;
    catalog->chain_count = 0;
    free(list.at);
    return true;
}

static int compare_backups(const void *left, const void *right)
{
    const struct placed_backup *a = left;
    const struct placed_backup *b = right;
    return a->index == b->index ? strcmp(a->name, b->name) : a->index < b->index ? -1 : 1;
}

static bool list_backups(struct catalog *catalog, struct backup_place *place)
{
    struct placed_backups list;
    if (!backup_place_list(place, &list)) {
        return false;
    }
    if (list.count > 0) {
        qsort(list.at, list.count, sizeof *list.at, compare_backups);
    }
    struct catalog_backup *backups = memory_new(list.count + 1, sizeof *backups);
    for (size_t i = 0, old = 0; i < list.count; i++) {
        while (old < catalog->backup_count &&
               compare_backups(&catalog->backups[old].file, &list.at[i]) < 0) {
            old++;
        }
        const bool is_known = old < catalog->backup_count &&
                              compare_backups(&catalog->backups[old].file, &list.at[i]) == 0;
        backups[i] = (struct catalog_backup){.file = list.at[i], .has_changed = is_known};
        if (is_known && catalog->backups[old].file.size == list.at[i].size) {
            backups[i] = catalog->backups[old];
            catalog->backups[old].problem = NULL;
        }
    }
    free_backups(catalog);
    catalog->backups = backups;
    catalog->backup_count = list.count;
    catalog->ranges = memory_grow(catalog->ranges, (list.count + 1) * sizeof *catalog->ranges);
    catalog->bases = memory_grow(catalog->bases, (list.count + 1) * sizeof *catalog->bases);
    catalog->range_count = catalog->base_count = 0;
    free(list.at);
    return true;
}

/* ---- chains ---- */

static bool add_chain(struct catalog *catalog, struct backup_place *place,
                      struct catalog_object *objects, size_t count)
{
    struct archive_chain chain = {.objects = objects, .count = count, .needed_index = UINT64_MAX};
    enum object_result result = OBJECT_MISSING;
    for (size_t i = count; i > 0 && result != OBJECT_DONE && result != OBJECT_FAILED; i--) {
        result = check_header(&objects[i - 1], place, &chain.tail);
    }
    if (result == OBJECT_DONE) {
        catalog->chains = memory_grow(catalog->chains, (catalog->chain_count + 1) * sizeof chain);
        catalog->chains[catalog->chain_count++] = chain;
    }
    return result != OBJECT_FAILED;
}

static int compare_chains(const void *left, const void *right)
{
    const struct archive_header *a = &((const struct archive_chain *)left)->tail;
    const struct archive_header *b = &((const struct archive_chain *)right)->tail;
    if (a->began_ms != b->began_ms) {
        return a->began_ms < b->began_ms ? -1 : 1;
    }
    return (a->chain > b->chain) - (a->chain < b->chain);
}

bool catalog_find_chains(struct catalog *catalog, struct backup_place *place)
{
    if (!list_objects(catalog, place)) {
        return false;
    }
    struct catalog_object *objects = catalog->objects;
    for (size_t start = 0, end = 0; start < catalog->object_count; start = end) {
        while (end < catalog->object_count && objects[end].id.chain == objects[start].id.chain) {
            end++;
        }
        if (!add_chain(catalog, place, objects + start, end - start)) {
            return false;
        }
    }
    if (catalog->chain_count > 0) {
        qsort(catalog->chains, catalog->chain_count, sizeof *catalog->chains, compare_chains);
    }
    return true;
}

struct archive_chain *catalog_find_chain(const struct catalog *catalog, uint64_t chain)
{
    for (size_t i = 0; i < catalog->chain_count; i++) {
        if (catalog->chains[i].tail.chain == chain) {
            return &catalog->chains[i];
        }
    }
    return NULL;
}

size_t archive_chain_find(const struct archive_chain *chain, uint64_t index)
{
    size_t low = 0;
    for (size_t high = chain->count; high - low > 1;) {
        const size_t middle = low + (high - low) / 2;
        if (chain->objects[middle].id.first <= index) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

void archive_header_origin(const struct archive_header *header, struct backup_origin *ret_origin)
{
    ret_origin->cluster_id = header->cluster_id;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        ret_origin->members[i] =
            (struct backup_member){header->members[i].id, header->members[i].incarnation};
    }
}

/* ---- bases ---- */

/* How a backup is related to a chain. It belongs to the newest chain with the highest value. */
enum relation {
    RELATION_NONE,
    RELATION_AFTER,  /* The log has not reached it yet, or has lost its end. */
    RELATION_BEFORE, /* The log has lost its beginning. */
    RELATION_INSIDE,
    RELATION_MATCHED,
    RELATION_VOIDED, /* It has an entry that was voided afterwards, with --even-if-applied. */
    RELATION_FAILED, /* The place has failed. */
};

static int compare_origins(const struct catalog_backup *backup, const struct archive_header *header)
{
    struct backup_origin origin;
    archive_header_origin(header, &origin);
    return backup_origins_compare(&backup->facts.origin, &origin);
}

static enum relation find_relation(const struct catalog_backup *backup,
                                   const struct archive_chain *chain, struct backup_place *place)
{
    const uint64_t index = backup->file.index;
    const struct archive_header *tail = &chain->tail;
    const bool is_before = index + 1 < chain->objects[0].id.first;
    if (!backup->has_facts) {
        return is_before || index > tail->last.index ? RELATION_NONE : RELATION_INSIDE;
    }
    if (backup->facts.origin.cluster_id != tail->cluster_id ||
        (is_before && backup->facts.time_ms < tail->began_ms)) {
        return RELATION_NONE;
    }
    if (index > tail->last.index) {
        return compare_origins(backup, tail) > 0 ? RELATION_AFTER : RELATION_NONE;
    }
    struct archive_header header = *tail;
    const enum object_result result =
        check_header(&chain->objects[archive_chain_find(chain, index + 1)], place, &header);
    if (result == OBJECT_FAILED) {
        return RELATION_FAILED;
    }
    if (result != OBJECT_DONE) { /* All members may have been replaced before the tail. */
        return compare_origins(backup, tail) >= 0 ? RELATION_INSIDE : RELATION_NONE;
    }
    if (compare_origins(backup, &header) <= 0) {
        return RELATION_NONE;
    }
    if (is_before) {
        return header.after.checksum != 0 ? RELATION_BEFORE : RELATION_NONE;
    }
    return archive_header_voids(&header, index) ? RELATION_VOIDED : RELATION_MATCHED;
}

static bool choose_chain(struct catalog *catalog, struct backup_place *place,
                         struct catalog_backup *backup)
{
    enum relation best = RELATION_NONE;
    backup->chain = 0;
    for (size_t i = catalog->chain_count; i > 0 && best < RELATION_MATCHED; i--) {
        const enum relation relation = find_relation(backup, &catalog->chains[i - 1], place);
        if (relation > best) {
            best = relation;
            backup->chain = relation <= RELATION_MATCHED ? catalog->chains[i - 1].tail.chain : 0;
        }
    }
    backup->is_matched = best == RELATION_MATCHED;
    return best != RELATION_FAILED;
}

static bool find_bases(struct catalog *catalog, struct backup_place *place)
{
    for (size_t i = 0; i < catalog->backup_count; i++) {
        struct catalog_backup *backup = &catalog->backups[i];
        const bool stays = backup->is_matched && catalog_find_chain(catalog, backup->chain) != NULL;
        if ((!backup->has_facts && catalog->object_count > 0 && !check_facts(backup, place)) ||
            (!stays && !choose_chain(catalog, place, backup))) {
            return false;
        }
        struct archive_chain *chain = catalog_find_chain(catalog, backup->chain);
        if (chain != NULL && backup->file.index <= chain->tail.last.index) {
            chain->needed_index = least(chain->needed_index, backup->file.index);
        }
    }
    return true;
}

/* ---- all of it ---- */

bool catalog_update(struct catalog *catalog, struct backup_place *place)
{
    /* Only the header of the object before a damaged one tells when their range ends. */
    bool is_read = true;
    for (size_t i = catalog->object_count; i > 1 && is_read; i--) {
        struct catalog_object *before = &catalog->objects[i - 2];
        struct archive_header header;
        is_read = before[1].problem == NULL || before->problem != NULL || before->has_header ||
                  check_header(before, place, &header) != OBJECT_FAILED;
    }
    ranges_find(catalog, place->name);
    return is_read;
}

/* The backups are listed first, so that the log has usually reached all of them. */
static bool list(struct catalog *catalog, struct backup_place *place)
{
    return list_backups(catalog, place) && catalog_find_chains(catalog, place) &&
           find_bases(catalog, place);
}

static uint64_t hash_problems(const struct catalog *catalog)
{
    return catalog->problem_count == 0 ? 0
                                       : hash_bytes(catalog->problems.data, catalog->problems.size);
}

bool catalog_confirm(struct catalog *catalog, struct backup_place *place)
{
    if (!catalog_update(catalog, place) ||
        (catalog->problem_count > 0 && hash_problems(catalog) != catalog->confirmed_problems &&
         !(list(catalog, place) && catalog_update(catalog, place)))) {
        return false;
    }
    catalog->confirmed_problems = hash_problems(catalog);
    return true;
}

bool catalog_refresh(struct catalog *catalog, struct backup_place *place)
{
    return list(catalog, place) && catalog_confirm(catalog, place);
}

void catalog_done(struct catalog *catalog)
{
    free_objects(catalog);
    free_backups(catalog);
    free(catalog->chains);
    free(catalog->ranges);
    free(catalog->bases);
    buf_done(&catalog->problems);
}
