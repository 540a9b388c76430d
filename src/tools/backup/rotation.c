#include "tools/backup/rotation.h"

#include "base/amounts.h"

#include <stdlib.h>

/* The newest first. A cluster's revisions only grow, while a clock may have been wrong. */
static int compare_age(const void *left, const void *right)
{
    const struct placed_backup *a = left;
    const struct placed_backup *b = right;
    if (a->index != b->index) {
        return a->index > b->index ? -1 : 1;
    }
    return (a->time < b->time) - (a->time > b->time);
}

static bool has_incarnations(const struct backup_origin *origin)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (origin->members[i].incarnation != 0) {
            return true;
        }
    }
    return false;
}

int backup_origins_compare(const struct backup_origin *left, const struct backup_origin *right)
{
    int balance = 0;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        for (size_t j = 0; j < MEMBERS_MAX; j++) {
            const struct backup_member *a = &left->members[i];
            const struct backup_member *b = &right->members[j];
            if (a->id == b->id && a->incarnation != 0 && b->incarnation != 0) {
                balance += a->incarnation == b->incarnation ? 1 : -1;
            }
        }
    }
    return balance;
}

/* Leaves the backups of the cluster in the list, the newest first, without the one named
 * `except`. */
static bool choose_own(const struct backup_rotation *rotation, const char *except,
                       struct placed_backups *list)
{
    struct backup_origin newer = rotation->origin;
    struct buf header = {0};
    bool is_read = true;
    size_t count = 0;
    rotation->place->archived_count = 0;
    rotation->place->unrelated_count = 0;
    if (list->count > 0) {
        qsort(list->at, list->count, sizeof *list->at, compare_age);
    }
    for (size_t i = 0; i < list->count && is_read; i++) {
        const struct placed_backup backup = list->at[i];
        struct backup_facts facts;
        buf_clear(&header);
        is_read = strcmp(backup.name, except) == 0 ||
                  backup_place_read(rotation->place, backup.name, BACKUP_START_SIZE, &header);
        if (!rotation->functions->read(buf_slice(&header), &facts) || facts.index != backup.index ||
            facts.origin.cluster_id != rotation->origin.cluster_id) {
            continue;
        }
        if (backup_origins_compare(&newer, &facts.origin) > 0) {
            newer = facts.origin;
            list->at[count++] = backup;
        } else if (has_incarnations(&facts.origin)) {
            rotation->place->unrelated_count++;
        } else {
            /* It was taken right after the first election, and would otherwise stay forever. */
            list->at[count++] = backup;
        }
    }
    list->count = count;
    buf_done(&header);
    return is_read;
}

/* Removes the backups that belong to an archiver from the list, if any after the first `kept` would
 * otherwise be deleted. */
static bool leave_bases(const struct backup_rotation *rotation, size_t kept,
                        struct placed_backups *list)
{
    uint64_t archived = 0;
    if (rotation->cli != NULL && list->count > kept &&
        !rotation->functions->find_archived(rotation->cli, rotation->place, &archived)) {
        return false;
    }
    rotation->place->base_count = 0;
    for (; list->count > kept && list->at[list->count - 1].index <= archived; list->count--) {
        rotation->place->base_count++;
    }
    return true;
}

/* Removes the files that a manifest needs from the list, after the first `kept`. */
static void leave_listed(const struct backup_rotation *rotation, size_t kept,
                         struct placed_backups *list)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (i < kept || !placed_backups_contain(&rotation->listed, list->at[i].name)) {
            list->at[count++] = list->at[i];
        }
    }
    list->count = count;
}

/* Deletes the backups from this position in the list on, the oldest first. If that is only done
 * `for_room`, it stops once the bucket shows that deleting frees nothing. */
static int delete_from(struct backup_place *place, const struct placed_backups *list, size_t first,
                       bool for_room)
{
    int deleted = 0;
    for (size_t i = list->count; i > first && !(for_room && place->s3.keeps_versions); i--) {
        if (!backup_place_delete(place, list->at[i - 1].name)) {
            return -1;
        }
        deleted++;
    }
    return deleted;
}

/*
 * Returns how many of the other backups stay beside the one named `own`. A newer one always stays:
 * with --keep 1, two programs that finish together would otherwise delete each other's backup.
 */
static size_t count_kept(const struct backup_rotation *rotation,
                         const struct placed_backups *others, const char *own, uint64_t keep)
{
    const time_t now = time(NULL);
    uint64_t recent = 1;
    for (size_t i = 0; i < others->count; i++) {
        const time_t taken = others->at[i].time;
        recent += taken <= now && (uint64_t)(now - taken) * 1000 < rotation->span_ms;
    }
    keep = larger(keep, recent) + rotation->spare_count;
    struct placed_backup stored;
    const bool has_newer = others->count > 0 && backup_place_read_name(own, &stored) &&
                           compare_age(&others->at[0], &stored) < 0;
    return keep == 1 && has_newer ? 1 : (size_t)keep - 1;
}

int backup_rotation_trim(const struct backup_rotation *rotation, const char *newest, uint64_t keep)
{
    struct placed_backups list;
    if (!backup_place_list(rotation->place, &list)) {
        return -1;
    }
    int deleted = 0;
    if (list.count > keep) {
        const bool is_read = choose_own(rotation, newest, &list);
        const size_t kept = count_kept(rotation, &list, newest, keep);
        leave_listed(rotation, kept, &list);
        deleted = is_read && leave_bases(rotation, kept, &list)
                      ? delete_from(rotation->place, &list, kept, false)
                      : -1;
    }
    free(list.at);
    return deleted;
}

/* Returns how many of the newest backups can stay. `room` is what the place says to have. */
static size_t count_staying(const struct placed_backups *list, uint64_t size, uint64_t room)
{
    /* A place that claims to have room has a quota, of which nobody knows how much is left. */
    const bool is_known = room < size;
    uint64_t free_bytes = is_known ? room : 0;
    size_t count = list->count;
    while (count > 1 && free_bytes < size) {
        free_bytes += list->at[--count].size;
    }
    return is_known && free_bytes < size ? list->count : count;
}

int backup_rotation_make_room(const struct backup_rotation *rotation, uint64_t size)
{
    struct backup_place *place = rotation->place;
    struct placed_backups list;
    if (!backup_place_list(place, &list)) {
        return -1;
    }
    int deleted = choose_own(rotation, "", &list) && leave_bases(rotation, 1, &list) ? 0 : -1;
    leave_listed(rotation, 1, &list);
    if (deleted == 0 && list.count > 0) {
        const uint64_t wanted = size != 0 ? size : list.at[0].size;
        deleted =
            delete_from(place, &list, count_staying(&list, wanted, backup_place_room(place)), true);
    }
    free(list.at);
    return deleted;
}
