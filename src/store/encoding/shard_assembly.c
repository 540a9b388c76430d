#include "store/encoding/shard_assembly.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/mutation.h"

#define REFUSE(plan, ...) EXPLAINED(false, (plan)->error, sizeof(plan)->error, __VA_ARGS__)

static bool is_assembled(const struct shard_candidate *candidate)
{
    const struct shard_report *report = &candidate->report;
    const struct shard_row *row =
        report->directory == NULL ? NULL : &report->directory->rows[report->number];
    return row != NULL &&
           (row->cluster_id == candidate->row.cluster_id || row->identity != report->identity);
}

/* Returns an assembled candidate, or else one with a directory, or `count`. */
static size_t find_reference(const struct shard_candidate *candidates, size_t count)
{
    size_t found = count;
    for (size_t i = 0; i < count; i++) {
        if (is_assembled(&candidates[i])) {
            return i;
        }
        found = found == count && candidates[i].report.directory != NULL ? i : found;
    }
    return found;
}

/* Checks that a candidate with a directory is that shard of this cluster, and takes what it knows.
 */
static bool take_candidate(const struct shard_candidate *candidate, size_t number, size_t reference,
                           struct shard_assembly *plan)
{
    const struct shard_directory *own = candidate->report.directory;
    struct shard_directory *directory = &plan->directory;
    if (own->origin != directory->origin || own->count > directory->count ||
        (is_assembled(candidate) && own->id != directory->id)) {
        return REFUSE(plan,
                      "shard %zu has the data of another cluster than shard %zu: check the "
                      "addresses, and restore all shards from backups of one cluster",
                      number, reference);
    }
    /* A backup from before a split has the keys of both sides. */
    if (!shard_directory_covers(own, candidate->report.number, directory, (unsigned)number) ||
        (is_assembled(candidate) && candidate->report.number != number)) {
        return REFUSE(plan,
                      "the servers of shard %zu have the data of shard %u: list the shards in "
                      "order, and restore each from its own backup",
                      number, candidate->report.number);
    }
    if (own->id == directory->id) {
        (void)shard_directory_merge(directory, own);
    }
    return true;
}

/* Returns the newest version of the users that some shard has completely. */
static uint64_t newest_users(const struct shard_candidate *candidates, size_t count)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < count; i++) {
        newest = larger(newest, candidates[i].report.users_complete);
    }
    return newest;
}

static uint64_t required_users(const struct shard_candidate *candidates, size_t number,
                               const struct shard_directory *directory)
{
    if (MUTATION(serve_without_users)) {
        return 0;
    }
    return number == 0 ? newest_users(candidates, directory->count)
                       : larger(candidates[0].report.users_complete,
                                users_version_of_epoch(directory->rows[0].epoch));
}

static void replace_row(const struct shard_candidate *candidates, size_t number,
                        struct prng *chance, struct shard_assembly *plan)
{
    const size_t count = plan->directory.count;
    struct shard_row *row = &plan->directory.rows[number];
    uint64_t epoch = row->epoch;
    for (size_t i = 0; i < count; i++) {
        const struct shard_report *report = &candidates[i].report;
        epoch =
            larger(epoch, report->directory == NULL ? 0 : report->directory->rows[number].epoch);
        epoch = larger(epoch, number == 0 ? report->users_newest >> 32 : 0);
    }
    const struct shard_row old = *row;
    *row = candidates[number].row;
    row->has_parent = old.has_parent;
    row->parent = old.parent;
    row->epoch = epoch + 1;
    row->identity = prng_next(chance);
    row->revision = 0;
    row->users_min = required_users(candidates, number, &plan->directory);
}

static bool plan_shard(const struct shard_candidate *candidates, size_t number, bool is_running,
                       struct prng *chance, struct shard_assembly *plan)
{
    const struct shard_candidate *candidate = &candidates[number];
    struct shard_row *row = &plan->directory.rows[number];
    if (is_assembled(candidate)) {
        plan->steps[number] = ASSEMBLY_KEPT;
        return row->identity == candidate->report.identity ||
               REFUSE(plan,
                      "another cluster has replaced the listed servers of shard %zu: list the "
                      "servers at %s instead",
                      number, row->members[0].address);
    }
    /* An interrupted assembly has already made a row for this cluster. Shard 0 is assigned first,
     * so it has run if another shard knows its row, even without a revision. */
    const bool has_run = row->revision > 0 || number == 0;
    const bool has_row = is_running && row->cluster_id == candidate->row.cluster_id && !has_run;
    const bool had_data =
        !has_row && (is_running ? has_run || row->epoch > 1 || row->has_parent : row->epoch > 0);
    plan->steps[number] = candidate->report.directory != NULL ? ASSEMBLY_RESTORED
                          : had_data                          ? ASSEMBLY_EMPTY
                                                              : ASSEMBLY_NEW;
    if (has_row) { /* The users may have changed since. */
        row->users_min = required_users(candidates, number, &plan->directory);
        return true;
    }
    if (is_running) {
        plan->replaced[number] = *row;
    }
    replace_row(candidates, number, chance, plan);
    /* It would never copy the users of this cluster, which have a lower version. */
    return number == 0 || candidate->report.users_newest <= row->users_min ||
           REFUSE(plan,
                  "shard %zu has the data of a later copy of this cluster: restore all shards "
                  "together",
                  number);
}

bool shard_assembly_plan(const struct shard_candidate *candidates, size_t count,
                         const uint8_t *owners, struct prng *chance, struct shard_assembly *plan)
{
    struct shard_directory *directory = &plan->directory;
    const size_t reference = find_reference(candidates, count);
    const bool is_running = reference < count && is_assembled(&candidates[reference]);
    if (reference < count) {
        *directory = *candidates[reference].report.directory;
    } else {
        directory->origin = prng_next(chance);
        directory->count = count;
        for (unsigned slot = 0; slot < SLOTS; slot++) {
            directory->owners[slot] =
                owners != NULL ? owners[slot] : (uint8_t)slot_even_owner(slot, count);
        }
    }
    for (size_t i = 0; i < count; i++) { /* The reference may not know of the last splits. */
        const struct shard_directory *other = candidates[i].report.directory;
        if (other != NULL && other->origin == directory->origin &&
            (!is_running || other->id == directory->id)) {
            shard_directory_extend(directory, other);
        }
    }
    if (directory->count != count) {
        return REFUSE(plan, "the cluster has %zu shards, but %zu are listed: %s", directory->count,
                      count,
                      directory->count > count ? "list all in --cluster"
                                               : "only `kvapp client shard split` adds a shard");
    }
    if (owners != NULL && memcmp(owners, directory->owners, SLOTS) != 0) {
        return REFUSE(plan, "the shards already have other slots, and only a split moves slots");
    }
    for (size_t i = 0; i < count; i++) {
        if (candidates[i].report.directory != NULL &&
            !take_candidate(&candidates[i], i, reference, plan)) {
            return false;
        }
    }
    directory->id = is_running ? directory->id : prng_next(chance);
    for (size_t i = 0; i < count; i++) {
        if (!plan_shard(candidates, i, is_running, chance, plan)) {
            return false;
        }
    }
    return true;
}
