/*
 * The second linearizability check, which uses only the history that clients observed. It ignores
 * the log, so it also finds errors that the log and the first check have in common.
 *
 * For each key, it searches for an order of the requests that respects real time and explains every
 * reply. A request without a reply may take effect at any time after it was sent, or never. This is
 * the algorithm of Wing and Gong, with Lowe's cache of visited states. Some histories would take
 * too long; the result counts them as undecided.
 */
#include "base/memory.h"
#include "sim/checks/linearizable/history_steps.h"
#include "sim/clients/workload.h"

#include <stdlib.h>

enum {
    STEPS_MAX = 60 * 1000, /* the limit for the search of one key */
    CACHE_BITS = 16,
};

struct choice { /* a step that was placed, and the key's state before it */
    size_t step;
    uint64_t state;
    size_t tried; /* how many candidates were tried at this depth */
    bool free;    /* the step is a read that fits, so no other candidate needs to be tried */
};

struct neighbours {
    size_t before;
    size_t next;
};

struct search {
    struct history_step *steps; /* sorted by `began` */
    size_t count;
    /* The steps that are not placed, as a ring that begins and ends at `count`. A placed step keeps
     * its neighbours, and steps return in the reverse order, so each finds its place again. */
    struct neighbours *ring;
    size_t answered; /* steps with a reply that are not placed yet */
    struct choice *choices;
    size_t depth;
    uint64_t state;
    uint64_t hash; /* sum of the marks of all placed steps */
    uint64_t *cache;
    size_t cached;
    uint64_t tried;
};

/* ---- the search ---- */

/* Remembers a state of the search. Returns false if it was visited before. */
static bool cache_add(struct search *search, uint64_t key)
{
    key = key == 0 ? 1 : key;
    size_t mask = ((size_t)1 << CACHE_BITS) - 1;
    size_t at = (size_t)(key * 0xff51afd7ed558ccdu >> (64 - CACHE_BITS));
    while (search->cache[at] != 0) {
        if (search->cache[at] == key) {
            return false;
        }
        at = (at + 1) & mask;
    }
    if (search->cached < mask / 2) {
        search->cache[at] = key;
        search->cached++;
    }
    return true;
}

/* Returns the next step that is not placed, if it began before the limit; otherwise search->count.
 * The first one comes after search->count. */
static size_t next_step(const struct search *search, size_t after, uint64_t limit)
{
    const size_t i = search->ring[after].next;
    return i < search->count && search->steps[i].began < limit ? i : search->count;
}

/* Returns the earliest end of all unplaced steps. The next step to place must have begun before. */
static uint64_t next_limit(const struct search *search)
{
    uint64_t limit = UINT64_MAX;
    for (size_t i = search->count; (i = next_step(search, i, limit)) < search->count;) {
        const struct history_step *step = &search->steps[i];
        if (step->ended < limit) {
            limit = step->ended;
        }
    }
    return limit;
}

/*
 * Returns the step to try next after `skip` candidates were tried, or search->count if there is
 * none. Steps without a reply come last, since they rarely help.
 */
static size_t candidate(const struct search *search, size_t skip)
{
    uint64_t limit = next_limit(search);
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = search->count; (i = next_step(search, i, limit)) < search->count;) {
            const struct history_step *step = &search->steps[i];
            if ((step->ended == UINT64_MAX) == (pass == 1) && skip-- == 0) {
                return i;
            }
        }
    }
    return search->count;
}

static uint64_t mix(uint64_t hash, uint64_t state)
{
    hash ^= state * 0xc4ceb9fe1a85ec53u;
    hash ^= hash >> 31;
    return hash * 0x9e3779b97f4a7c15u;
}

static void place(struct search *search, size_t i, bool free, size_t tried)
{
    const struct history_step *step = &search->steps[i];
    uint64_t state = history_step_result(step, search->state);
    search->choices[search->depth] =
        (struct choice){.step = i, .state = search->state, .tried = tried, .free = free};
    search->depth++;
    search->state = state;
    search->hash += step->mark;
    search->answered -= step->ended != UINT64_MAX;
    search->ring[search->ring[i].before].next = search->ring[i].next;
    search->ring[search->ring[i].next].before = search->ring[i].before;
}

/* Places a step, unless it contradicts the state, changes nothing, or leads to a visited state. */
static bool try_step(struct search *search, size_t i, size_t tried)
{
    const struct history_step *step = &search->steps[i];
    uint64_t state = history_step_result(step, search->state);
    if (!history_step_is_possible(step, search->state) ||
        (step->ended == UINT64_MAX && state == search->state) ||
        !cache_add(search, mix(search->hash + step->mark, state))) {
        return false;
    }
    place(search, i, false, tried);
    return true;
}

/*
 * Places all reads that fit the present state. This loses no solution: if there is an order with
 * such a read later, there is also one with the read here.
 */
static void place_free(struct search *search)
{
    bool placed = true;
    while (placed) {
        placed = false;
        uint64_t limit = next_limit(search);
        for (size_t i = search->count; (i = next_step(search, i, limit)) < search->count;) {
            const struct history_step *step = &search->steps[i];
            if (history_step_is_read(step) && history_step_is_possible(step, search->state)) {
                place(search, i, true, 0);
                placed = true;
            }
        }
    }
}

static void unplace(struct search *search)
{
    search->depth--;
    const struct choice *choice = &search->choices[search->depth];
    const struct history_step *step = &search->steps[choice->step];
    search->state = choice->state;
    search->hash -= step->mark;
    search->answered += step->ended != UINT64_MAX;
    search->ring[search->ring[choice->step].before].next = choice->step;
    search->ring[search->ring[choice->step].next].before = choice->step;
}

/* Goes back to the last step that has untried alternatives. Returns false if there is none. */
static bool go_back(struct search *search, size_t *ret_tried)
{
    while (search->depth > 0) {
        unplace(search);
        if (!search->choices[search->depth].free) {
            *ret_tried = search->choices[search->depth].tried;
            return true;
        }
    }
    return false;
}

enum verdict { FITS, DOES_NOT_FIT, UNDECIDED };

static enum verdict search_run(struct search *search)
{
    size_t tried = 0;
    place_free(search);
    while (search->answered > 0) {
        if (++search->tried > STEPS_MAX) {
            return UNDECIDED;
        }
        size_t next = candidate(search, tried);
        if (next == search->count) {
            if (!go_back(search, &tried)) {
                return DOES_NOT_FIT;
            }
            continue;
        }
        tried++;
        if (try_step(search, next, tried)) {
            place_free(search);
            tried = 0;
        }
    }
    return FITS;
}

static void check_key(struct simulation *simulation, size_t key, struct search *search)
{
    struct tokens tokens;
    tokens_learn(simulation, key, &tokens);
    search->count = history_steps_collect(simulation, &tokens, key, search->steps);
    tokens_done(&tokens);
    search->answered = 0;
    for (size_t i = 0; i < search->count; i++) {
        search->answered += search->steps[i].ended != UINT64_MAX;
    }
    for (size_t i = 0; i <= search->count; i++) {
        search->ring[i] = (struct neighbours){.before = i == 0 ? search->count : i - 1,
                                              .next = i == search->count ? 0 : i + 1};
    }
    search->depth = 0;
    search->state = 0;
    search->hash = 0;
    search->tried = 0;
    search->cached = 0;
    memset(search->cache, 0, sizeof *search->cache << CACHE_BITS);
    switch (search_run(search)) {
    case DOES_NOT_FIT:
        simulation_fail(simulation, "linearizability",
                        "no order of the %zu requests for %s explains all replies", search->count,
                        simulation->workload->keys[key]);
        break;
    case UNDECIDED:
        simulation->result->undecided++;
        break;
    case FITS:
        break;
    }
}

void linearizable_history_check(struct simulation *simulation)
{
    struct search search = {0};
    const size_t steps_max = history_steps_count_max(simulation);
    search.steps = memory_new(steps_max, sizeof *search.steps);
    search.choices = memory_new(steps_max, sizeof *search.choices);
    search.ring = memory_new(steps_max + 1, sizeof *search.ring);
    search.cache = memory_new((size_t)1 << CACHE_BITS, sizeof *search.cache);
    for (size_t key = 0; key < KEYS_ALL && !simulation_failed(simulation); key++) {
        if (key < simulation->workload->key_count || key >= KEY_COUNTERS) {
            check_key(simulation, key, &search);
        }
    }
    free(search.steps);
    free(search.choices);
    free(search.ring);
    free(search.cache);
}
