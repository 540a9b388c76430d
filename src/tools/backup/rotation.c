#include "tools/backup/rotation.h"

#include "base/amounts.h"
#include "tools/backup/set.h"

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
 * `except`. Moves `newer` back to the origin of the oldest one. */
static bool choose_own(const struct backup_rotation *rotation, const char *except,
                       struct backup_origin *newer, struct placed_backups *list)
{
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
        if (backup_origins_compare(newer, &facts.origin) > 0) {
            *newer = facts.origin;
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
static void leave_listed(const struct placed_backups *listed, size_t kept,
                         struct placed_backups *list)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (i < kept || !placed_backups_contain(listed, list->at[i].name)) {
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

static uint64_t count_recent(const struct placed_backups *list, uint64_t span_ms)
{
    const time_t now = time(NULL);
    uint64_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        const time_t taken = list->at[i].time;
        count += taken <= now && (uint64_t)(now - taken) * 1000 < span_ms;
    }
    return count;
}

/*
 * Returns how many of the other backups stay beside the one named `own`. A newer one always stays:
 * with --keep 1, two programs that finish together would otherwise delete each other's backup.
 */
static size_t count_kept(const struct backup_rotation *rotation,
                         const struct placed_backups *others, const char *own, uint64_t keep)
{
    keep = larger(keep, 1 + count_recent(others, rotation->span_ms)) + rotation->spare_count;
    struct placed_backup stored;
    const bool has_newer = others->count > 0 && backup_place_read_name(own, &stored) &&
                           compare_age(&others->at[0], &stored) < 0;
    return keep == 1 && has_newer ? 1 : (size_t)keep - 1;
}

static int trim_own(const struct backup_rotation *rotation, const struct placed_backups *listed,
                    const char *newest, uint64_t keep)
{
    struct placed_backups list;
    if (!backup_place_list(rotation->place, &list)) {
        return -1;
    }
    int deleted = 0;
    if (list.count > keep) {
        struct backup_origin origin = rotation->origin;
        const bool is_read = choose_own(rotation, newest, &origin, &list);
        const size_t kept = count_kept(rotation, &list, newest, keep);
        leave_listed(listed, kept, &list);
        deleted = is_read && leave_bases(rotation, kept, &list)
                      ? delete_from(rotation->place, &list, kept, false)
                      : -1;
    }
    free(list.at);
    return deleted;
}

/* Deletes the oldest backups until `size` bytes fit, but never the first `kept`. */
static int delete_for_room(struct backup_place *place, const struct placed_backups *list,
                           size_t kept, uint64_t size)
{
    if (list->count == 0) {
        return 0;
    }
    const uint64_t wanted = size != 0 ? size : list->at[0].size;
    const uint64_t room = backup_place_room(place);
    /* A place that claims to have room has a quota, of which nobody knows how much is left. */
    const bool is_known = room < wanted;
    uint64_t free_bytes = is_known ? room : 0;
    size_t count = list->count;
    while (count > kept && free_bytes < wanted) {
        free_bytes += list->at[--count].size;
    }
    return is_known && free_bytes < wanted ? 0 : delete_from(place, list, count, true);
}

static int make_own_room(const struct backup_rotation *rotation,
                         const struct placed_backups *listed, uint64_t size)
{
    struct backup_origin origin = rotation->origin;
    struct placed_backups list;
    if (!backup_place_list(rotation->place, &list)) {
        return -1;
    }
    const bool is_read =
        choose_own(rotation, "", &origin, &list) && leave_bases(rotation, 1, &list);
    leave_listed(listed, 1, &list);
    const int deleted = is_read ? delete_for_room(rotation->place, &list, 1, size) : -1;
    free(list.at);
    return deleted;
}

/* ---- sets ---- */

/* What a shard's rotation needs from the place of its set. It is empty without a set. */
struct set_context {
    bool is_open;
    struct backup_place place;
    struct backup_rotation rotation; /* for that place */
    struct placed_backups listed;    /* the shard's files in the newest manifests */
    struct placed_backups plain;     /* shard 0: the backups from before the first split */
    uint64_t set_count;              /* with `plain`: how many backups every shard has */
};

/* The members may have changed since the split, so this compares with shard 0's oldest backup. */
static bool find_plain(const struct backup_rotation *rotation, struct set_context *set)
{
    const bool is_listed = backup_place_list(&set->place, &set->plain);
    if (!is_listed || set->plain.count == 0) {
        return is_listed;
    }
    struct backup_origin origin = rotation->origin;
    struct placed_backups own = {0};
    const bool is_read =
        backup_place_list(rotation->place, &own) && choose_own(rotation, "", &origin, &own);
    /* A backup with --shard 0 may have been stored beside the manifests. */
    const uint64_t oldest_index = own.count == 0 ? UINT64_MAX : own.at[own.count - 1].index;
    free(own.at);
    size_t count = 0;
    for (size_t i = 0; i < set->plain.count; i++) {
        set->plain.at[count] = set->plain.at[i];
        count += set->plain.at[i].index <= oldest_index;
    }
    set->plain.count = count;
    set->set_count = set->listed.count;
    return is_read && choose_own(&set->rotation, "", &origin, &set->plain) &&
           backup_set_limit_count(&set->place, &set->set_count);
}

/* A failed run leaves files that no manifest lists, which must not displace those of the `count`
 * newest sets. Call set_context_done after a failure too. */
static bool set_context_init(struct set_context *set, const struct backup_rotation *rotation,
                             uint64_t count)
{
    *set = (struct set_context){.rotation = *rotation};
    set->rotation.place = &set->place;
    if (rotation->set_place == NULL || count == BACKUPS_ALL) {
        return true;
    }
    set->is_open = backup_place_init(&set->place, rotation->set_place);
    if (!set->is_open) {
        return false;
    }
    set->place.s3.interrupted = rotation->place->s3.interrupted;
    return backup_set_find_listed(&set->place, rotation->shard, rotation->origin.cluster_id, count,
                                  &set->listed) &&
           (rotation->shard != 0 || find_plain(rotation, set));
}

/* Passes on the result, and moves the message of a failure to the shard's place. */
static int set_context_done(struct set_context *set, struct backup_place *own, int deleted)
{
    if (deleted < 0 && set->place.error[0] != '\0') {
        memcpy(own->error, set->place.error, sizeof own->error);
    }
    if (set->is_open) {
        backup_place_done(&set->place);
    }
    free(set->listed.at);
    free(set->plain.at);
    return deleted;
}

static int trim_plain(struct set_context *set, uint64_t keep)
{
    const uint64_t recent = count_recent(&set->plain, set->rotation.span_ms);
    const size_t kept = (size_t)larger(minus(keep, set->set_count), recent);
    return leave_bases(&set->rotation, kept, &set->plain)
               ? delete_from(&set->place, &set->plain, kept, false)
               : -1;
}

int backup_rotation_trim(const struct backup_rotation *rotation, const char *newest, uint64_t keep)
{
    const uint64_t with_spares = least(keep + rotation->spare_count, BACKUPS_ALL);
    struct set_context set;
    const int plain =
        set_context_init(&set, rotation, with_spares) ? trim_plain(&set, with_spares) : -1;
    const int own = plain < 0 ? -1 : trim_own(rotation, &set.listed, newest, keep);
    return set_context_done(&set, rotation->place, own < 0 ? -1 : plain + own);
}

int backup_rotation_make_room(const struct backup_rotation *rotation, uint64_t size)
{
    struct set_context set;
    int deleted = -1;
    if (set_context_init(&set, rotation, 1)) {
        const size_t kept = set.set_count == 0 ? 1 : 0;
        deleted = leave_bases(&set.rotation, kept, &set.plain)
                      ? delete_for_room(&set.place, &set.plain, kept, size)
                      : -1;
    }
    deleted = deleted != 0 ? deleted : make_own_room(rotation, &set.listed, size);
    return set_context_done(&set, rotation->place, deleted);
}
