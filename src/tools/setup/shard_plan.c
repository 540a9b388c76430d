#include "tools/setup/shard_plan.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "kvapp/err.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- roles ---- */

struct machine_load {
    size_t members;
    size_t leaders;
    size_t witnesses;
};

static void place_data(struct shard_plan *plan, unsigned shard, struct machine_load *loads)
{
    const size_t data_count = plan->member_count - plan->has_witnesses;
    struct planned_member *members = plan->members[shard];
    size_t leader = 0;
    for (size_t i = 0; i < data_count; i++) {
        members[i].machine = (shard * data_count + i) % plan->machines.count;
        loads[members[i].machine].members++;
        if (loads[members[i].machine].leaders < loads[members[leader].machine].leaders) {
            leader = i;
        }
    }
    members[leader].role = PLANNED_LEADER;
    loads[members[leader].machine].leaders++;
}

static bool is_lighter(const struct machine_load *load, const struct machine_load *other)
{
    return load->members != other->members ? load->members < other->members
                                           : load->witnesses < other->witnesses;
}

/* The data members are on consecutive machines, so the candidates are those that follow them. */
static void place_witness(struct shard_plan *plan, unsigned shard, struct machine_load *loads)
{
    const size_t data_count = plan->member_count - 1;
    struct planned_member *members = plan->members[shard];
    size_t best = (members[0].machine + data_count) % plan->machines.count;
    for (size_t i = data_count; i < plan->machines.count; i++) {
        const size_t machine = (members[0].machine + i) % plan->machines.count;
        best = is_lighter(&loads[machine], &loads[best]) ? machine : best;
    }
    members[data_count] = (struct planned_member){.machine = best, .role = PLANNED_WITNESS};
    loads[best].members++;
    loads[best].witnesses++;
}

static void place_members(struct shard_plan *plan)
{
    struct machine_load loads[SHARDS_MAX * SHARD_PLAN_MEMBERS] = {{0}};
    for (unsigned shard = 0; shard < plan->shard_count; shard++) {
        place_data(plan, shard, loads);
    }
    for (unsigned shard = 0; shard < plan->shard_count && plan->has_witnesses; shard++) {
        place_witness(plan, shard, loads);
    }
}

/* ---- ports ---- */

/* A machine's first member gets the port that the user has named, and the others the next free
 * ones. */
static int choose_ports(struct shard_plan *plan, uint32_t offset, char *error, size_t error_size)
{
    struct server_list *taken = memory_new(1, sizeof *taken);
    bool has_member[SHARDS_MAX * SHARD_PLAN_MEMBERS] = {false};
    int err = 0;
    *taken = plan->machines;
    for (size_t i = 0; i < plan->shard_count * plan->member_count && err == 0; i++) {
        struct planned_member *member =
            &plan->members[i / plan->member_count][i % plan->member_count];
        const char *first = plan->machines.at[member->machine].address;
        memcpy(member->address, first, sizeof member->address);
        if (!has_member[member->machine]) {
            has_member[member->machine] = true;
        } else if (server_list_find_free_port(taken, offset, member->address)) {
            memcpy(taken->at[taken->count++].address, member->address, sizeof member->address);
        } else {
            err = EXPLAINED(KV_ERR_INVALID, error, error_size,
                            "too few ports follow %s; choose a lower one", first);
        }
    }
    free(taken);
    return err;
}

/* ---- the plan ---- */

static int parse_machines(struct shard_plan *plan, const struct slice *words, size_t count,
                          uint32_t offset, char *error, size_t error_size)
{
    struct server_list *machines = &plan->machines;
    for (size_t i = 0; i < count; i++) {
        const bool is_flag = slice_is_word(words[i], "--witness");
        if (is_flag && i + 1 == count) {
            return EXPLAINED(KV_ERR_INVALID, error, error_size, HOST_LIST_WITNESS_NEEDS_HOST);
        }
        plan->has_witnesses = plan->has_witnesses || is_flag;
        if (!is_flag && server_list_parse(machines, words[i], error, error_size) != 0) {
            return KV_ERR_INVALID;
        }
    }
    if (machines->count > (size_t)SHARDS_MAX * SHARD_PLAN_MEMBERS) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "there are too many hosts");
    }
    if (plan->has_witnesses && machines->count < SHARD_PLAN_MEMBERS) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "--witness needs at least three hosts, because each shard gets two data "
                         "members and a witness");
    }
    return host_list_check(machines->at, machines->count, offset, error, error_size);
}

int shard_plan_make(struct shard_plan *plan, unsigned shard_count, const struct slice *words,
                    size_t word_count, uint32_t offset, char *error, size_t error_size)
{
    memset(plan, 0, sizeof *plan);
    plan->shard_count = shard_count;
    const int err = parse_machines(plan, words, word_count, offset, error, error_size);
    if (err != 0) {
        return err;
    }
    plan->member_count = least(plan->machines.count, SHARD_PLAN_MEMBERS);
    place_members(plan);
    return choose_ports(plan, offset, error, error_size);
}

const struct planned_member *shard_plan_find(const struct shard_plan *plan, unsigned shard,
                                             size_t machine)
{
    for (size_t i = 0; i < plan->member_count; i++) {
        if (plan->members[shard][i].machine == machine) {
            return &plan->members[shard][i];
        }
    }
    return NULL;
}

void shard_plan_write_list(const struct shard_plan *plan, struct buf *out)
{
    for (unsigned shard = 0; shard < plan->shard_count; shard++) {
        for (size_t i = 0; i < plan->member_count; i++) {
            const struct planned_member *member = &plan->members[shard][i];
            const char *separator = i > 0 ? "," : shard > 0 ? "/" : "";
            buf_print(out, "%s%" PRIu64 "=%s", separator, plan->machines.at[member->machine].id,
                      member->address);
        }
    }
    buf_put_u8(out, 0);
}
