#include "cluster/writes/write_phases.h"

#include "cluster/node.h"
#include "cluster/reads/reads.h"

#include <stdlib.h>

struct write_batch {
    uint64_t last_index;
    uint64_t entry_count;
    uint64_t submitted_us;
    uint64_t ended_us[WRITE_PHASES]; /* 0: the phase has not ended */
};

void write_phases_done(struct write_phases *phases)
{
    for (size_t i = 0; i < WRITE_PHASES; i++) {
        free(phases->durations[i]);
    }
    free(phases->entries);
    free(phases->writes);
    buf_done(&phases->batches);
}

static void add_several(struct histogram **histogram, uint64_t value, uint64_t count)
{
    if (*histogram == NULL) {
        *histogram = histogram_new(HISTOGRAM_COARSE);
    }
    histogram_add_several(*histogram, value, count);
}

static void add(struct histogram **histogram, uint64_t value)
{
    add_several(histogram, value, 1);
}

static void forget_batches(struct write_phases *phases)
{
    buf_clear(&phases->batches);
    memset(phases->passed, 0, sizeof phases->passed);
}

void write_phases_proposed(struct kvapp_node *node, uint64_t submitted_us, uint64_t entry_count)
{
    struct write_phases *phases = node->write_phases;
    if (phases->term != raft_term(node->core.raft)) {
        phases->term = raft_term(node->core.raft);
        forget_batches(phases);
    }
    const struct write_batch batch = {
        .last_index = raft_last_index(node->core.raft),
        .entry_count = entry_count,
        .submitted_us = submitted_us,
        .ended_us[WRITE_PHASE_QUEUE] = io_now_us(node->io),
    };
    add(&phases->durations[WRITE_PHASE_QUEUE], batch.ended_us[WRITE_PHASE_QUEUE] - submitted_us);
    add(&phases->entries, entry_count);
    memcpy(buf_extend(&phases->batches, sizeof batch), &batch, sizeof batch);
}

/* Moves the batches up to the entry `index` out of the phase. */
static void end_phase(struct write_phases *phases, enum write_phase phase, uint64_t index,
                      uint64_t now_us)
{
    const enum write_phase before =
        phase == WRITE_PHASE_APPLY ? WRITE_PHASE_REPLICATION : WRITE_PHASE_QUEUE;
    size_t *at = &phases->passed[phase];
    while (*at < phases->batches.size) {
        struct write_batch *batch = (struct write_batch *)(phases->batches.data + *at);
        if (batch->last_index > index) {
            break;
        }
        batch->ended_us[phase] = now_us;
        add(&phases->durations[phase], now_us - batch->ended_us[before]);
        if (phase == WRITE_PHASE_APPLY) {
            add_several(&phases->writes, now_us - batch->submitted_us, batch->entry_count);
        }
        *at += sizeof *batch;
    }
}

/* Removes the batches that have passed all phases. */
static void remove_finished(struct write_phases *phases)
{
    size_t finished = phases->passed[WRITE_PHASE_APPLY];
    if (phases->passed[WRITE_PHASE_DISK] < finished) {
        finished = phases->passed[WRITE_PHASE_DISK];
    }
    if (finished == 0) {
        return;
    }
    buf_consume(&phases->batches, finished);
    for (size_t i = WRITE_PHASE_DISK; i < WRITE_PHASES; i++) {
        phases->passed[i] -= finished;
    }
}

void write_phases_step(struct kvapp_node *node)
{
    struct write_phases *phases = node->write_phases;
    if (phases->batches.size == 0) {
        return;
    }
    if (node->core.role != RAFT_LEADER || node->core.effects.term != phases->term) {
        forget_batches(phases);
        return;
    }
    const uint64_t now_us = io_now_us(node->io);
    end_phase(phases, WRITE_PHASE_DISK, raft_durable_index(node->core.raft), now_us);
    end_phase(phases, WRITE_PHASE_REPLICATION, node->core.commit_index, now_us);
    const struct write_batch *first =
        (const struct write_batch *)(phases->batches.data + phases->passed[WRITE_PHASE_APPLY]);
    if (phases->passed[WRITE_PHASE_APPLY] < phases->batches.size &&
        first->last_index <= kv_applied_index(node_kv(node))) {
        /* Applying takes a part of the turn, so the time at its beginning would not do. */
        end_phase(phases, WRITE_PHASE_APPLY, kv_applied_index(node_kv(node)),
                  io_clock_us(node->io));
    }
    remove_finished(phases);
}

/* ---- the steps of one entry ---- */

static const struct write_batch *find_batch(const struct write_phases *phases, uint64_t index)
{
    for (size_t at = 0; at < phases->batches.size; at += sizeof(struct write_batch)) {
        const struct write_batch *batch = (const struct write_batch *)(phases->batches.data + at);
        if (batch->last_index >= index) {
            return batch;
        }
    }
    return NULL;
}

/* Steps in the order of time. */
struct sorted_steps {
    struct step at[RAFT_MEMBERS_MAX + 2];
    size_t count;
};

static void insert(struct sorted_steps *steps, enum step_kind kind, uint64_t server, uint64_t at_us)
{
    size_t place = steps->count++;
    for (; place > 0 && steps->at[place - 1].after_us > at_us; place--) {
        steps->at[place] = steps->at[place - 1];
    }
    steps->at[place] = (struct step){kind, server, at_us};
}

/* Inserts the first answer of each server that covers the entry. */
static void insert_acknowledgements(const struct write_phases *phases, uint64_t index,
                                    uint64_t proposed_us, struct sorted_steps *steps)
{
    uint64_t count = phases->acknowledged_count;
    uint64_t at = count > ACKNOWLEDGEMENTS ? count - ACKNOWLEDGEMENTS : 0;
    for (; at < count && steps->count < RAFT_MEMBERS_MAX; at++) {
        const struct acknowledgement *one = &phases->acknowledged[at % ACKNOWLEDGEMENTS];
        size_t known = 0;
        while (known < steps->count && steps->at[known].server != one->server) {
            known++;
        }
        if (one->index >= index && one->at_us >= proposed_us && known == steps->count) {
            insert(steps, STEP_ACKNOWLEDGED, one->server, one->at_us);
        }
    }
}

/* Adds the steps of the entry `index`, which is being applied. Returns false if this server does
 * not know them. */
static bool write_phases_look_up(const struct kvapp_node *node, uint64_t index,
                                 struct timeline *timeline)
{
    const struct write_batch *batch = find_batch(node->write_phases, index);
    if (batch == NULL) {
        return false;
    }
    /* What happened in this turn is not in the batch yet. */
    const uint64_t now_us = io_now_us(node->io);
    const uint64_t id = node->config.id;
    const uint64_t *ended_us = batch->ended_us;
    struct sorted_steps steps = {0};
    insert_acknowledgements(node->write_phases, index, ended_us[WRITE_PHASE_QUEUE], &steps);
    if (raft_durable_index(node->core.raft) >= index) {
        insert(&steps, STEP_STORED, id,
               ended_us[WRITE_PHASE_DISK] != 0 ? ended_us[WRITE_PHASE_DISK] : now_us);
    }
    insert(&steps, STEP_COMMITTED, id,
           ended_us[WRITE_PHASE_REPLICATION] != 0 ? ended_us[WRITE_PHASE_REPLICATION] : now_us);
    timeline_add(timeline, STEP_PROPOSED, id, ended_us[WRITE_PHASE_QUEUE]);
    for (size_t i = 0; i < steps.count; i++) {
        timeline_add(timeline, steps.at[i].kind, steps.at[i].server, steps.at[i].after_us);
    }
    return true;
}

void request_look_up(const struct request *request, uint64_t now_us, struct timeline *timeline)
{
    const struct kvapp_node *node = request->caller->node;
    if (request->is_read) {
        reads_look_up(node, timeline);
    } else if (request->index != 0 && write_phases_look_up(node, request->index, timeline)) {
        timeline_add(timeline, STEP_APPLIED, node->config.id, now_us);
    }
}

void write_phases_put_stats(const struct write_phases *phases, struct view_stats *stats)
{
    stats->write_durations = phases->writes;
    stats->batch_entries = phases->entries;
    for (size_t i = 0; i < WRITE_PHASES; i++) {
        stats->phase_durations[i] = phases->durations[i];
    }
}
