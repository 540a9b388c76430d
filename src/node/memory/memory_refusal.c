/*
 * Refuses writes for lack of memory, and explains why: which member's limit is reached, what fills
 * it, and the remedy. The functions are declared in memory_limit.h.
 */
#include "node/memory/memory_limit.h"

#include "base/amounts.h"
#include "node/node.h"
#include "values/victims.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CAUSE_SIZE = 120,
    ADVICE_SIZE = 100,
    LOW_PARTS = 10, /* Memory is low when less than this part of the state's room is left. */
};

/* Returns what memory a member has left now that the state has this size. */
static uint64_t left_now(const struct peer_memory *memory, uint64_t state)
{
    const uint64_t reserve =
        memory->kind == PEER_MEMORY_OPTION ? 0 : memory_limit_reserve(memory->size);
    const uint64_t left = reserve + minus(memory->state_max, state);
    return left < memory->available ? left : memory->available;
}

uint64_t memory_limit_system_left(const struct memory_limit *limit)
{
    uint64_t left = limit->system_available;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct peer_memory *memory = &limit->reports[i].memory;
        if (limit->reports[i].is_counted && memory->kind != PEER_MEMORY_OPTION &&
            memory->kind != PEER_MEMORY_DISK) {
            left = least(left, memory->available);
        }
    }
    return left;
}

/* Writes, for example, "node 3 has 3.9 MiB of memory left of the 40 MiB of its control group". */
static void put_cause(const struct memory_limit *limit, char *text, size_t size)
{
    static const char *const of[] = {
        [PEER_MEMORY_MACHINE] = "its machine",
        [PEER_MEMORY_GROUP] = "its control group",
        [PEER_MEMORY_PROCESS] = "its ulimit",
        /* Outside a cache, CONFIG SET maxmemory changes this option. */
        [PEER_MEMORY_OPTION] = "its --memory-max (maxmemory)",
    };
    const struct memory_report *report = &limit->nearest;
    const uint64_t state = kv_memory(limit->machine->kv);
    const bool is_of_cluster = report->memory.kind == PEER_MEMORY_OPTION &&
                               kv_setting(limit->machine->kv, SETTING_MAXMEMORY)->number != 0;
    char available[SIZE_TEXT];
    char all[SIZE_TEXT];
    if (report->memory.kind == PEER_MEMORY_DISK) {
        (void)snprintf(text, size, "the %s of node %" PRIu64 "'s disk hold snapshots of only %s",
                       memory_size_text(report->memory.size, all), report->id,
                       memory_size_text(report->memory.state_max, available));
        return;
    }
    (void)snprintf(text, size, "node %" PRIu64 " has %s of memory left of the %s of %s", report->id,
                   memory_size_text(left_now(&report->memory, state), available),
                   memory_size_text(report->memory.size, all),
                   is_of_cluster ? "maxmemory" : of[report->memory.kind]);
}

/* Returns what fills the memory of the member that has the least. */
static struct memory_usage usage_of_nearest(const struct memory_limit *limit)
{
    const struct peer_memory *memory = &limit->nearest.memory;
    struct memory_usage usage = limit->usage;
    memory_usage_measure(&usage, limit->machine->kv);
    if (limit->nearest.id == limit->shared->config->id) {
        /* Every server has a few clients, and disconnecting those would not help. */
        const uint64_t bytes = limit->clients->totals.buffers + limit->clients->totals.connections;
        usage.bytes[MEMORY_CLIENTS] = bytes > CLIENT_MEMORY_MIN ? bytes : 0;
    } else if (memory->kind == PEER_MEMORY_GROUP || memory->kind == PEER_MEMORY_OPTION) {
        /* Reports do not include the clients, but little else can use so much of such a limit. */
        const uint64_t known = kv_memory(limit->machine->kv) + MEMORY_OVERHEAD;
        usage.bytes[MEMORY_CLIENTS] = minus(memory->size - memory->available, known);
    }
    return usage;
}

/* Whether the configured limit leaves no room for any state, so that deleting would not help. */
static bool is_below_overhead(const struct memory_limit *limit, const struct memory_usage *usage)
{
    const struct peer_memory *memory = &limit->nearest.memory;
    return memory->kind == PEER_MEMORY_OPTION && memory->state_max == 0 &&
           memory_usage_largest(usage) != MEMORY_CLIENTS;
}

/* Returns a sentence to append that says why no keys are evicted, or "" if that would not help. */
static const char *policy_hint(const struct memory_limit *limit)
{
    const struct memory_usage usage = usage_of_nearest(limit);
    if (memory_usage_largest(&usage) != MEMORY_KEYS || is_below_overhead(limit, &usage)) {
        return "";
    }
    if (!limit->is_cache) {
        return ". For a cache, set maxmemory-policy";
    }
    return policy_needs_expiry(kv_policy(limit->machine->kv))
               ? ". maxmemory-policy evicts only keys with a TTL"
               : ". maxmemory-policy could not make room";
}

static void put_advice(const struct memory_limit *limit, char text[ADVICE_SIZE])
{
    const struct memory_usage usage = usage_of_nearest(limit);
    if (limit->nearest.memory.kind == PEER_MEMORY_DISK &&
        memory_usage_largest(&usage) == MEMORY_KEYS) {
        (void)snprintf(text, ADVICE_SIZE, "delete keys or add disk space");
    } else if (is_below_overhead(limit, &usage)) {
        (void)snprintf(text, ADVICE_SIZE,
                       "the server needs more than that even without keys: raise the limit");
    } else {
        memory_usage_advise(&usage, text, ADVICE_SIZE);
    }
}

enum memory_left memory_limit_look(const struct memory_limit *limit, uint64_t *ret_member,
                                   char *text, size_t size)
{
    const struct memory_report *nearest = &limit->nearest;
    const uint64_t state = kv_memory(limit->machine->kv);
    /* A full cache is healthy, unless etcd's history has pushed most of its keys out. */
    const bool is_cache = memory_limit_can_evict(limit) && limit->refused_us == 0 &&
                          limit->usage.bytes[MEMORY_ETCD_HISTORY] <= state / 2;
    if (nearest->memory.state_max == UINT64_MAX || is_cache ||
        minus(nearest->memory.state_max, state) > nearest->memory.state_max / LOW_PARTS) {
        return MEMORY_ENOUGH;
    }
    char cause[CAUSE_SIZE];
    char advice[ADVICE_SIZE];
    const bool refuses = limit->refused_us != 0 ||
                         (memory_limit_is_reached(limit) && !memory_limit_can_evict(limit));
    put_cause(limit, cause, sizeof cause);
    put_advice(limit, advice);
    (void)snprintf(text, size, "%s: puts %s; %s%s", cause,
                   refuses ? "are refused" : "will soon be refused", advice,
                   limit->is_cache ? policy_hint(limit) : "");
    *ret_member = nearest->id;
    return refuses ? MEMORY_FULL : MEMORY_LOW;
}

void memory_limit_refuse(struct memory_limit *limit, const struct request *request)
{
    char cause[CAUSE_SIZE];
    char advice[ADVICE_SIZE];
    char sentence[CAUSE_SIZE + ADVICE_SIZE + 80];
    put_cause(limit, cause, sizeof cause);
    put_advice(limit, advice);
    if (limit->refused_us == 0) {
        TRACE(limit->shared->trace, TRACE_WARN,
              "%s: puts are refused, reads and deletes still work; %s; puts then resume "
              "automatically",
              cause, advice);
    }
    limit->refused_us = io_now_us(limit->shared->io);
    /* A server that forwards the reply keeps 255 bytes, see OUT_OF_MEMORY_SIZE. */
    (void)snprintf(sentence, sizeof sentence, "%s: puts are refused; %s%s", cause, advice,
                   policy_hint(limit));
    const struct result result = {
        .reply.status = KV_ERR_FULL,
        .sentence = sentence,
        .is_out_of_memory = true,
    };
    request_finish(request, &result);
}

void memory_limit_refuse_size(const struct memory_limit *limit, const struct request *request,
                              const char *what, uint64_t bytes)
{
    char cause[CAUSE_SIZE];
    char size[SIZE_TEXT];
    char sentence[220];
    put_cause(limit, cause, sizeof cause);
    (void)snprintf(sentence, sizeof sentence, "%s needs %s, and %s", what,
                   memory_size_text(bytes, size), cause);
    const struct result result = {
        .reply.status = KV_ERR_FULL, .sentence = sentence, .is_out_of_memory = true};
    request_finish(request, &result);
}

bool memory_limit_rejects_growth(const struct memory_limit *limit, const struct request *request,
                                 uint64_t growth)
{
    if (growth == 0 || growth <= memory_limit_left(limit)) {
        return false;
    }
    if (growth == UINT64_MAX) {
        request_fail(request, KV_ERR_BUSY, NULL);
    } else {
        memory_limit_refuse_size(limit, request, "the result", growth);
    }
    return true;
}
