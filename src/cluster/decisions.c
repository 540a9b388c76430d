#include "cluster/decisions.h"

#include "base/memory.h"

#include <stdlib.h>

void decisions_done(struct decisions *decisions)
{
    free(decisions->at);
    *decisions = (struct decisions){0};
}

int decisions_add(struct decisions *decisions, uint64_t index, struct slice payload)
{
    struct logged_decision logged = {.index = index};
    const int err = decision_decode(payload, index, &logged.decision);
    if (err != 0) {
        return err;
    }
    CHECK(decisions->count == 0 || decisions->at[decisions->count - 1].index < index);
    decisions->at = memory_make_room(decisions->at, decisions->count, &decisions->capacity,
                                     sizeof *decisions->at);
    decisions->at[decisions->count++] = logged;
    return 0;
}

int decisions_restore(struct decisions *decisions, const struct storage_recovered *recovered)
{
    int err = 0;
    for (size_t i = 0; i < recovered->decision_count && err == 0; i++) {
        const struct storage_payload *found = &recovered->decisions[i];
        err = decisions_add(decisions, found->index, found->payload);
    }
    return err;
}

void decisions_truncate(struct decisions *decisions, uint64_t from)
{
    while (decisions->count > 0 && decisions->at[decisions->count - 1].index >= from) {
        decisions->count--;
    }
}

void decisions_compact(struct decisions *decisions, uint64_t index)
{
    while (decisions->count > 0 && decisions->at[0].index <= index) {
        decisions->count--;
        memmove(decisions->at, decisions->at + 1, decisions->count * sizeof *decisions->at);
    }
}

/* A leader logs no HOLD while another is open, so the next decision is the one that ends it. */
const struct logged_decision *decisions_open_hold(const struct decisions *decisions,
                                                  uint64_t applied, uint64_t limit)
{
    const struct logged_decision *open = NULL;
    for (size_t i = 0; i < decisions->count; i++) {
        const struct logged_decision *logged = &decisions->at[i];
        const bool is_ended = i + 1 < decisions->count && logged[1].index <= limit;
        if (logged->decision.kind == DECISION_HOLD && logged->index > applied && !is_ended &&
            (open == NULL || decision_subject(logged) < decision_subject(open))) {
            open = logged;
        }
    }
    return open;
}

static bool covers(const struct decision *decision, uint64_t index)
{
    for (size_t i = 0; i < decision->range_count; i++) {
        if (decision->ranges[i].first <= index && index <= decision->ranges[i].last) {
            return true;
        }
    }
    return false;
}

struct logged_decision *decisions_find_void(const struct decisions *decisions, uint64_t index,
                                            uint64_t limit)
{
    for (size_t i = 0; i < decisions->count && decisions->at[i].index <= limit; i++) {
        struct logged_decision *logged = &decisions->at[i];
        if (logged->decision.kind == DECISION_VOID && covers(&logged->decision, index)) {
            return logged;
        }
    }
    return NULL;
}

const struct logged_decision *decisions_pending_void(const struct decisions *decisions,
                                                     uint64_t applied, uint64_t limit)
{
    for (size_t i = 0; i < decisions->count && decisions->at[i].index <= limit; i++) {
        const struct logged_decision *logged = &decisions->at[i];
        if (logged->decision.kind == DECISION_VOID && decision_subject(logged) <= applied &&
            applied < logged->index) {
            return logged;
        }
    }
    return NULL;
}

uint64_t decisions_lowest_voided(const struct decisions *decisions, uint64_t first, uint64_t last)
{
    uint64_t lowest = 0;
    for (size_t i = 0; i < decisions->count && decisions->at[i].index <= last; i++) {
        const struct logged_decision *logged = &decisions->at[i];
        if (logged->decision.kind == DECISION_VOID && logged->index >= first &&
            (lowest == 0 || decision_subject(logged) < lowest)) {
            lowest = decision_subject(logged);
        }
    }
    return lowest;
}

uint64_t decisions_commit_limit(const struct decisions *decisions, uint64_t last)
{
    uint64_t limit = UINT64_MAX;
    for (size_t i = 0; i < decisions->count; i++) {
        const struct logged_decision *logged = &decisions->at[i];
        if (logged->index > last && decision_subject(logged) <= limit) {
            limit = decision_subject(logged) - 1;
        }
    }
    return limit;
}
