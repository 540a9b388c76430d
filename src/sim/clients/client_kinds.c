#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

/*
 * The groups of a stage are created and started from top to bottom, so moving a row changes every
 * run. Entries are offered from bottom to top, because the first two kinds report any Redis command
 * that they have not sent.
 */
static const struct kind_row {
    const struct client_kind *kind;
    unsigned network; /* The hosts are 10.0.`network`.1 and so on. */
    enum client_stage stage;
    /* Which runs have the kind. 0 means all, for both `percent` and `period`. */
    uint32_t percent;
    uint32_t period; /* seed % period must equal `remainder` */
    uint32_t remainder;
    bool skips_calm;
    bool is_mortal; /* workload_crash may kill the clients. These rows come first. */
} rows[] = {
    {&redis_kind, .network = 3, .is_mortal = true},
    {&collection_kind, .network = 4, .is_mortal = true},
    {&subscription_kind, .network = 5, .percent = 20},
    {&script_kind, .network = 6, .percent = 30},
    {&rights_kind, .network = 7, .percent = 15},
    {&change_kind, .network = 9, .percent = 10},
    {&upload_kind, .network = 17, .percent = 12},
    {&job_kind, .network = 23, .stage = STAGE_CRASH_FAULTS, .percent = 15, .skips_calm = true},
    {&generated_kind, .network = 18, .stage = STAGE_CRASH_FAULTS, .skips_calm = true},
    /* No run may have two of the next three kinds: each claims all of etcd's entries. */
    {&etcd_kind, .network = 20, .period = 13, .remainder = 12, .skips_calm = true},
    {&lock_kind, .network = 22, .period = 13, .remainder = 6, .skips_calm = true},
    {&lease_kind, .network = 29, .period = 13, .remainder = 3, .skips_calm = true},
    {&login_kind, .network = 21, .period = 7, .remainder = 6, .skips_calm = true},
    {&large_message_kind, .network = 19, .percent = 8, .skips_calm = true},
    {&cache_kind, .network = 12, .stage = STAGE_MEMORY_FAULTS},
    {&migration_kind, .network = 24, .stage = STAGE_CRASH_FAULTS, .period = 22, .remainder = 21,
     .skips_calm = true},
    {&document_kind, .network = 28, .stage = STAGE_CRASH_FAULTS, .skips_calm = true},
    /* The replica must see every entry, so kinds that intercept entries belong above it. */
    {&search_kind, .network = 30, .stage = STAGE_CRASH_FAULTS, .percent = 80, .skips_calm = true},
    {&replica_kind, .network = 25, .stage = STAGE_CRASH_FAULTS, .period = 11, .remainder = 10,
     .skips_calm = true},
    {&pressure_kind, .network = 27, .stage = STAGE_CRASH_FAULTS},
};

enum { KINDS = sizeof rows / sizeof rows[0] };

/* ---- start and end ---- */

static size_t row_of(const struct client_kind *kind)
{
    size_t i = 0;
    while (rows[i].kind != kind) {
        i++;
        CHECK(i < KINDS);
    }
    return i;
}

static bool is_drawn(struct simulation *simulation, const struct kind_row *row)
{
    const struct simulation_options *options = simulation->options;
    return (row->kind == &pressure_kind) == options->has_pressure &&
           !(row->skips_calm && options->calm) &&
           (row->period == 0 || options->seed % row->period == row->remainder) &&
           (row->kind->may_run == NULL || row->kind->may_run(simulation)) &&
           (row->percent == 0 || simulation_chance(simulation, row->percent));
}

static void begin(struct simulation *simulation, size_t row)
{
    struct client_group *group = &simulation->clients[row];
    if (group->state == NULL || group->has_begun) {
        return;
    }
    group->has_begun = true;
    if (rows[row].kind->begin != NULL) {
        rows[row].kind->begin(group->state);
        return;
    }
    for (size_t i = 0; i < group->link_count; i++) {
        redis_link_start(group->links[i]);
    }
}

struct client_group *clients_new(struct simulation *simulation)
{
    struct client_group *groups = memory_new(KINDS, sizeof *groups);
    for (size_t i = 0; i < KINDS; i++) {
        groups[i] = (struct client_group){.simulation = simulation, .network = rows[i].network};
    }
    return groups;
}

void clients_create(struct simulation *simulation, enum client_stage stage)
{
    struct workload *workload = simulation->workload;
    for (size_t i = 0; i < KINDS; i++) {
        if (rows[i].stage != stage || !is_drawn(simulation, &rows[i])) {
            continue;
        }
        struct client_group *group = &simulation->clients[i];
        group->state = memory_new(1, rows[i].kind->size);
        group->links = workload->links + workload->link_count;
        rows[i].kind->init(group);
        if (rows[i].is_mortal) {
            workload->mortal_count = workload->actor_count + workload->link_count;
        }
        if (stage != STAGE_WORKLOAD) {
            begin(simulation, i);
        }
    }
}

void clients_begin(struct simulation *simulation)
{
    for (size_t i = 0; i < KINDS; i++) {
        if (rows[i].kind == &rights_kind) {
            begin(simulation, row_of(&change_kind)); /* The recorded seeds need this order. */
        }
        begin(simulation, i);
    }
}

void clients_free(struct simulation *simulation)
{
    struct workload *workload = simulation->workload;
    workload->quiet = true;
    /* A client that dies may still use the other links of its group. */
    for (size_t i = 0; i < workload->link_count; i++) {
        redis_link_die(workload->links[i]);
    }
    for (size_t i = 0; i < workload->link_count; i++) {
        redis_link_done(workload->links[i]);
    }
    for (size_t i = 0; i < KINDS; i++) {
        void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->done != NULL) {
            rows[i].kind->done(state);
        }
        free(state);
    }
    free(simulation->clients);
}

void *clients_find(const struct simulation *simulation, const struct client_kind *kind)
{
    return simulation->clients[row_of(kind)].state;
}

/* ---- entries ---- */

bool clients_intercept(struct simulation *simulation, const struct client_entry *entry)
{
    for (size_t i = KINDS; i-- > 0;) {
        void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->intercept != NULL &&
            rows[i].kind->intercept(state, entry)) {
            return true;
        }
    }
    return false;
}

void clients_check_state(struct simulation *simulation, uint64_t index)
{
    for (size_t i = 0; i < KINDS; i++) {
        void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->check_state != NULL) {
            rows[i].kind->check_state(state, index);
        }
    }
}

bool clients_applied(struct simulation *simulation, const struct client_entry *entry)
{
    for (size_t i = KINDS; i-- > 0;) {
        const struct client_kind *kind = rows[i].kind;
        void *state = simulation->clients[i].state;
        if ((kind->wrote != NULL && kind->wrote(entry->command)) ||
            (state != NULL && kind->applied != NULL && kind->applied(state, entry))) {
            return true;
        }
    }
    return false;
}

bool clients_scripted(const struct simulation *simulation, const struct command *command)
{
    for (size_t i = 0; i < KINDS; i++) {
        if (simulation->clients[i].state != NULL && rows[i].kind->scripted != NULL &&
            rows[i].kind->scripted(command)) {
            return true;
        }
    }
    return false;
}

/* ---- after the faults ---- */

void clients_heal(struct simulation *simulation)
{
    for (size_t i = 0; i < KINDS; i++) {
        void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->heal != NULL) {
            rows[i].kind->heal(state);
        }
    }
}

size_t clients_open(const struct simulation *simulation, const struct client_kind *kind)
{
    size_t open = 0;
    for (size_t i = 0; i < KINDS; i++) {
        const void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->open != NULL && (kind == NULL || kind == rows[i].kind)) {
            open += rows[i].kind->open(state);
        }
    }
    return open;
}

const char *clients_missing(const struct simulation *simulation)
{
    const char *missing = NULL;
    for (size_t i = 0; i < KINDS && missing == NULL; i++) {
        const void *state = simulation->clients[i].state;
        if (state != NULL && rows[i].kind->missing != NULL) {
            missing = rows[i].kind->missing(state);
        }
    }
    return missing;
}
