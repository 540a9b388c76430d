#include "store/encoding/shard_split.h"

#include "base/amounts.h"
#include "base/fixed_text.h"

#include <inttypes.h>

#define REFUSE(plan, ...) EXPLAINED(false, (plan)->error, sizeof(plan)->error, __VA_ARGS__)

enum { IDS_PER_SHARD = 100 }; /* The new servers of shard 3 are nodes 301, 302 and so on. */

static void begin_directory(const struct split_wish *wish, struct prng *chance,
                            struct shard_directory *directory)
{
    /* The backups from before the first split have only this id, and can restore either side. */
    directory->origin = wish->first_row.cluster_id;
    directory->id = prng_next(chance);
    directory->count = 1;
    directory->rows[0] = wish->first_row;
    directory->rows[0].epoch = 1;
    directory->rows[0].identity = prng_next(chance);
}

static bool take_reports(const struct shard_report *reports, size_t count, struct split_plan *plan)
{
    for (size_t i = 0; i < count; i++) {
        const struct shard_report *report = &reports[i];
        if (i == 0 && report->directory != NULL) {
            plan->before = *report->directory;
        }
        if (report->directory == NULL || report->number != i ||
            !shard_directory_is_related(&plan->before, report->directory)) {
            return REFUSE(plan, "shard %zu is not assembled: run `kvapp client shard assemble`", i);
        }
        if (report->phase != SPLIT_NONE) {
            return REFUSE(plan,
                          "shard %zu is being split, and only one split can run at a time: wait "
                          "for it, or run `kvapp client shard cancel`",
                          i);
        }
        (void)shard_directory_merge(&plan->before, report->directory);
        plan->ticket = larger(plan->ticket, report->ticket);
    }
    return plan->before.count == count ||
           REFUSE(plan, "the cluster has %zu shards now, not %zu: run the command again",
                  plan->before.count, count);
}

static bool move_slots(const struct split_wish *wish, unsigned child, struct split_plan *plan)
{
    const unsigned owned = shard_directory_count_slots(&plan->before, wish->parent);
    unsigned seen = 0;
    unsigned moved = 0;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const bool is_owned = plan->before.owners[slot] == wish->parent;
        seen += is_owned;
        if (wish->slots == NULL ? !is_owned || seen <= owned - owned / 2 : !wish->slots[slot]) {
            continue;
        }
        if (!is_owned) {
            return REFUSE(plan, "slot %u belongs to shard %u, not to shard %u", slot,
                          plan->before.owners[slot], wish->parent);
        }
        plan->after.owners[slot] = (uint8_t)child;
        moved++;
    }
    return (moved > 0 && moved < owned) ||
           REFUSE(plan, "each side needs at least one of the %u slots of shard %u", owned,
                  wish->parent);
}

static bool check_address(const struct shard_directory *directory, const char *address,
                          struct split_plan *plan)
{
    for (size_t shard = 0; shard < directory->count; shard++) {
        const struct shard_row *row = &directory->rows[shard];
        for (size_t i = 0; i < row->member_count; i++) {
            if (strcmp(row->members[i].address, address) == 0) {
                return REFUSE(plan,
                              "%s is the address of node %" PRIu64
                              " of shard %zu: choose another host or port",
                              address, row->members[i].id, shard);
            }
        }
    }
    return true;
}

static bool add_members(const struct split_wish *wish, unsigned child, struct split_plan *plan)
{
    const struct shard_row *parent = &plan->before.rows[wish->parent];
    struct shard_row *row = &plan->after.rows[child];
    if (parent->member_count + wish->member_count > MEMBERS_MAX) {
        return REFUSE(plan,
                      "shard %u has %zu members, and may have at most %d with the new servers: "
                      "split with fewer servers, and add the others afterwards",
                      wish->parent, parent->member_count, MEMBERS_MAX);
    }
    size_t data_count = 0;
    uint64_t id = larger((uint64_t)child * IDS_PER_SHARD, wish->used_id);
    for (size_t i = 0; i < wish->member_count; i++) {
        if (!check_address(&plan->after, wish->members[i].address, plan)) {
            return false;
        }
        do {
            id++;
        } while (shard_row_member(parent, id) != NULL);
        row->members[row->member_count] = wish->members[i];
        row->members[row->member_count++].id = id;
        data_count += !wish->members[i].is_witness;
    }
    return data_count > wish->member_count / 2 ||
           REFUSE(plan, "a majority of the new servers must be data members");
}

bool shard_split_plan(const struct shard_report *reports, size_t count,
                      const struct split_wish *wish, struct prng *chance, struct split_plan *plan)
{
    if (count == 1 && reports[0].directory == NULL) {
        begin_directory(wish, chance, &plan->before);
    } else if (!take_reports(reports, count, plan)) {
        return false;
    }
    if (wish->parent >= count) {
        return REFUSE(plan, "there is no shard %u: the last one is shard %zu", wish->parent,
                      count - 1);
    }
    if (count == SHARDS_MAX) {
        return REFUSE(plan, "a cluster has at most %d shards: move members to larger machines",
                      SHARDS_MAX);
    }
    const struct shard_row *parent = &plan->before.rows[wish->parent];
    plan->ticket++;
    plan->after = plan->before;
    plan->after.rows[plan->after.count++] = (struct shard_row){
        .epoch = 1,
        .identity = prng_next(chance),
        .cluster_id = parent->cluster_id,
        .has_parent = true,
        .parent = wish->parent,
        .client_port_offset = parent->client_port_offset,
    };
    return move_slots(wish, (unsigned)count, plan) && add_members(wish, (unsigned)count, plan);
}
