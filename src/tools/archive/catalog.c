#include "tools/archive/catalog.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "tools/backup/rotation.h"
#include "tools/common/storage_blocking.h"

#include <stdlib.h>

/* ---- chains ---- */

static void note_damage(struct catalog *catalog, const struct backup_place *place)
{
    memcpy(catalog->damage, place->error, sizeof catalog->damage);
}

static bool add_chain(struct catalog *catalog, struct backup_place *place,
                      const struct log_object *objects, size_t count)
{
    struct archive_chain chain = {.objects = objects, .count = count, .needed_index = UINT64_MAX};
    for (; chain.count > 0; chain.count--) {
        const enum object_result result =
            log_object_read_header(place, objects[chain.count - 1], &chain.tail);
        if (result == OBJECT_FAILED) {
            return false;
        }
        if (result == OBJECT_DONE) {
            catalog->chains =
                memory_grow(catalog->chains, (catalog->chain_count + 1) * sizeof chain);
            catalog->chains[catalog->chain_count++] = chain;
            break;
        }
        note_damage(catalog, place);
    }
    return true;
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

bool catalog_init(struct catalog *catalog, struct backup_place *place)
{
    *catalog = (struct catalog){0};
    if (!log_objects_list(place, &catalog->objects)) {
        return false;
    }
    const struct log_objects *list = &catalog->objects;
    for (size_t start = 0, end = 0; start < list->count; start = end) {
        while (end < list->count && list->at[end].chain == list->at[start].chain) {
            end++;
        }
        if (!add_chain(catalog, place, list->at + start, end - start)) {
            return false;
        }
    }
    if (catalog->chain_count > 0) {
        qsort(catalog->chains, catalog->chain_count, sizeof *catalog->chains, compare_chains);
    }
    return true;
}

void catalog_done(struct catalog *catalog)
{
    free(catalog->objects.at);
    free(catalog->chains);
    free(catalog->backups.at);
    free(catalog->cluster_ids);
    free(catalog->bases);
}

size_t archive_chain_find(const struct archive_chain *chain, uint64_t index)
{
    size_t low = 0;
    for (size_t high = chain->count; high - low > 1;) {
        const size_t middle = low + (high - low) / 2;
        if (chain->objects[middle].first <= index) {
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

struct time_search {
    struct history_visitor visitor;
    uint64_t time_ms;
};

static bool take_time(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    (void)is_void;
    CONTAINER_OF(visitor, struct time_search, visitor)->time_ms = entry->time_ms;
    return false;
}

/* Returns the time of an entry in the object, or `bound_ms` if the object cannot be read. */
static uint64_t find_time_ms(struct backup_place *place, struct log_object object, uint64_t index,
                             uint64_t bound_ms)
{
    struct time_search search = {.visitor.on_entry = take_time, .time_ms = bound_ms};
    struct object_input input;
    if (object_input_open(&input, place, object) == OBJECT_DONE) {
        (void)archive_reader_visit(&input.reader, index, &search.visitor);
        object_input_close(&input);
    }
    return search.time_ms;
}

static bool reaches(const struct archive_chain *chain, uint64_t index)
{
    return chain->objects[0].first - 1 <= index && index <= chain->tail.last.index;
}

/* Adds the backup to the bases if it belongs to the chain. */
static bool try_chain(struct catalog *catalog, struct backup_place *place,
                      struct archive_chain *chain, const struct placed_backup *backup,
                      const struct backup_origin *origin)
{
    const uint64_t index = backup->index;
    const struct log_object object = chain->objects[archive_chain_find(chain, index + 1)];
    struct archive_header header;
    const enum object_result result = log_object_read_header(place, object, &header);
    if (result != OBJECT_DONE) {
        note_damage(catalog, place);
        chain->needed_index = least(chain->needed_index, index);
        return result != OBJECT_FAILED;
    }
    struct backup_origin own;
    archive_header_origin(&header, &own);
    /* A backup may contain an entry that was voided afterwards, with --even-if-applied. */
    const bool may_differ = archive_header_voids(&header, index);
    if (backup_origins_compare(origin, &own) <= 0 || may_differ) {
        return true;
    }
    if (header.last.index < index) {
        (void)snprintf(catalog->damage, sizeof catalog->damage,
                       "%.200s lacks the log object that follows %s", place->name, backup->name);
        chain->needed_index = least(chain->needed_index, index);
        return true;
    }
    struct archive_base base = {.backup = *backup, .chain = chain, .time_ms = header.last.time_ms};
    if (index == header.after.index) {
        base.time_ms = header.after.time_ms;
    } else if (index <= chain->needed_index) {
        base.time_ms = find_time_ms(place, object, index, base.time_ms);
    }
    chain->needed_index = least(chain->needed_index, index);
    catalog->bases[catalog->base_count++] = base;
    return true;
}

/* If several chains have the backup's revision, it goes to the newest one. */
static bool add_backup(struct catalog *catalog, struct backup_place *place, size_t position)
{
    const struct placed_backup *backup = &catalog->backups.at[position];
    struct buf start = {0};
    struct backup_facts facts;
    bool is_read = backup_place_read(place, backup->name, BACKUP_START_SIZE, &start);
    const bool is_known = backup_read_facts(buf_slice(&start), &facts);
    const size_t count = catalog->base_count;
    buf_done(&start);
    catalog->cluster_ids[position] = is_known ? facts.origin.cluster_id : 0;
    for (size_t i = catalog->chain_count; i > 0 && is_read && catalog->base_count == count; i--) {
        struct archive_chain *chain = &catalog->chains[i - 1];
        if (!reaches(chain, backup->index)) {
            continue;
        }
        if (!is_known) {
            (void)snprintf(catalog->damage, sizeof catalog->damage,
                           "%.200s/%s is damaged or cannot be read", place->name, backup->name);
            chain->needed_index = least(chain->needed_index, backup->index);
        } else if (facts.index == backup->index &&
                   facts.origin.cluster_id == chain->tail.cluster_id) {
            is_read = try_chain(catalog, place, chain, backup, &facts.origin);
        }
    }
    return is_read;
}

static int compare_backups(const void *left, const void *right)
{
    const struct placed_backup *a = left;
    const struct placed_backup *b = right;
    return (a->index > b->index) - (a->index < b->index);
}

bool catalog_find_bases(struct catalog *catalog, struct backup_place *place)
{
    struct placed_backups *list = &catalog->backups;
    if (!backup_place_list(place, list)) {
        return false;
    }
    if (list->count > 0) {
        qsort(list->at, list->count, sizeof *list->at, compare_backups);
        catalog->cluster_ids = memory_new(list->count, sizeof *catalog->cluster_ids);
        catalog->bases = memory_new(list->count, sizeof *catalog->bases);
    }
    bool is_read = true;
    for (size_t i = 0; i < list->count && is_read && catalog->chain_count > 0; i++) {
        is_read = add_backup(catalog, place, i);
    }
    return is_read;
}
