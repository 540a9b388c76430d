/* Creates the groups of clients that a run has, and calls their hooks (client_kinds.h). */
#include "sim/clients/client_kinds.h"

#include "base/memory.h"

/* Returns the first group from `at` on that the run has, or NULL. */
static struct client_group *present_from(struct client_group *at)
{
    while (at->row != NULL && at->state == NULL) {
        at++;
    }
    return at->row == NULL ? NULL : at;
}

#define EACH_GROUP(group, simulation)                                                              \
    for (struct client_group *group = present_from((simulation)->clients); group != NULL;          \
         group = present_from(group + 1))

/* ---- start and end ---- */

static bool is_drawn(struct simulation *simulation, const struct kind_row *row)
{
    const struct simulation_options *options = simulation->options;
    return row->is_pressure == options->has_pressure && !(row->skips_calm && options->calm) &&
           (row->period == 0 || options->seed % row->period == row->remainder) &&
           (row->kind->may_run == NULL || row->kind->may_run(simulation)) &&
           (row->percent == 0 || simulation_chance(simulation, row->percent));
}

static void begin(struct client_group *group)
{
    if (group->state == NULL || group->has_begun) {
        return;
    }
    group->has_begun = true;
    if (group->kind->begin != NULL) {
        group->kind->begin(group->state);
        return;
    }
    for (size_t i = 0; i < group->link_count; i++) {
        tcp_link_start(group->links[i]);
    }
}

struct client_group *clients_new(struct simulation *simulation)
{
    struct client_group *groups =
        arena_new(&simulation->arena, simulated_features.row_count + 1, sizeof *groups);
    for (size_t i = 0; i < simulated_features.row_count; i++) {
        const struct kind_row *row = &simulated_features.rows[i];
        groups[i] = (struct client_group){.simulation = simulation, .row = row, .kind = row->kind};
    }
    return groups;
}

void clients_create(struct simulation *simulation, enum client_stage stage)
{
    struct workload *workload = simulation->workload;
    for (struct client_group *group = simulation->clients; group->row != NULL; group++) {
        if (group->row->stage != stage || !is_drawn(simulation, group->row)) {
            continue;
        }
        group->state = arena_new(&simulation->arena, 1, group->kind->size);
        group->links = workload->links + workload->link_count;
        group->kind->init(group);
        if (group->row->is_mortal) {
            workload->mortal_count = workload->actor_count + workload->link_count;
        }
        if (stage != STAGE_WORKLOAD) {
            begin(group);
        }
    }
}

void clients_begin(struct simulation *simulation)
{
    for (struct client_group *group = simulation->clients; group->row != NULL; group++) {
        if (group[1].row != NULL && group[1].row->begins_early) {
            begin(group + 1);
        }
        begin(group);
    }
}

void clients_free(struct simulation *simulation)
{
    struct workload *workload = simulation->workload;
    workload->quiet = true;
    /* A client that dies may still use the other links of its group. */
    for (size_t i = 0; i < workload->link_count; i++) {
        tcp_link_die(workload->links[i]);
    }
    for (size_t i = 0; i < workload->link_count; i++) {
        tcp_link_done(workload->links[i]);
    }
    EACH_GROUP (group, simulation) {
        if (group->kind->done != NULL) {
            group->kind->done(group->state);
        }
    }
}

const struct client_group *clients_with(const struct simulation *simulation, unsigned traits)
{
    EACH_GROUP (group, simulation) {
        if ((group->kind->traits & traits) != 0) {
            return group;
        }
    }
    return NULL;
}

/* ---- entries ---- */

bool clients_intercept(struct simulation *simulation, const struct client_entry *entry)
{
    for (size_t i = simulated_features.row_count; i-- > 0;) {
        const struct client_group *group = &simulation->clients[i];
        if (group->state != NULL && group->kind->intercept != NULL &&
            group->kind->intercept(group->state, entry)) {
            return true;
        }
    }
    return false;
}

bool clients_model_call(void *context, uint64_t time_ms, const struct command *command,
                        struct slice *ret_value)
{
    const struct simulation *simulation = context;
    EACH_GROUP (group, simulation) {
        if (group->kind->model_call != NULL &&
            group->kind->model_call(group->state, time_ms, command, ret_value)) {
            return true;
        }
    }
    return false;
}

bool clients_have_expired_keys(const struct simulation *simulation)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->has_expired_keys != NULL && group->kind->has_expired_keys(group->state)) {
            return true;
        }
    }
    return clients_with(simulation, CLIENTS_UNMODELLED) != NULL;
}

void clients_check_state(struct simulation *simulation, uint64_t index)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->check_state != NULL) {
            group->kind->check_state(group->state, index);
        }
    }
}

bool clients_applied(struct simulation *simulation, const struct client_entry *entry)
{
    for (size_t i = simulated_features.row_count; i-- > 0;) {
        const struct client_kind *kind = simulation->clients[i].kind;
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
    EACH_GROUP (group, simulation) {
        if (group->kind->scripted != NULL && group->kind->scripted(command)) {
            return true;
        }
    }
    return false;
}

/* ---- after the faults ---- */

void clients_heal(struct simulation *simulation)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->heal != NULL) {
            group->kind->heal(group->state);
        }
    }
}

void clients_probe(struct simulation *simulation)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->probe != NULL) {
            group->kind->probe(group->state);
        }
    }
}

size_t clients_open(const struct simulation *simulation)
{
    size_t open = 0;
    EACH_GROUP (group, simulation) {
        open += group->kind->open == NULL ? 0 : group->kind->open(group->state);
    }
    return open;
}

const char *clients_missing(const struct simulation *simulation)
{
    const char *missing = NULL;
    EACH_GROUP (group, simulation) {
        if (missing == NULL && group->kind->missing != NULL) {
            missing = group->kind->missing(group->state);
        }
    }
    return missing;
}

void clients_check_memory(struct simulation *simulation)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->check_memory != NULL) {
            group->kind->check_memory(group->state);
        }
    }
}

const char *clients_find_defect(const struct kvapp_node *node, bool may_be_full)
{
    const char *defect = NULL;
    for (size_t i = 0; i < simulated_features.row_count && defect == NULL; i++) {
        const struct client_kind *kind = simulated_features.rows[i].kind;
        defect = kind->find_defect == NULL ? NULL : kind->find_defect(node, may_be_full);
    }
    return defect;
}

void clients_rewound(struct simulation *simulation, const struct kv *kv)
{
    EACH_GROUP (group, simulation) {
        if (group->kind->rewound != NULL) {
            group->kind->rewound(group->state, kv);
        }
    }
}
