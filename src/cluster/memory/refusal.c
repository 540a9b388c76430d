#include "cluster/memory/refusal.h"

#include "base/mutation.h"
#include "base/number.h"
#include "cluster/memory/eviction.h"
#include "cluster/node.h"
#include "store/executor/executor.h"
#include "store/large_values/uploads.h"
#include "store/strings/growth.h"
#include "store/values/victims.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CAUSE_SIZE = 120,
    ADVICE_SIZE = 100,
    LOW_PARTS = 10,    /* Memory is low when less than this part of the state's room is left. */
    SPARED_PARTS = 40, /* of a full member's limit are for uploads that may free memory, */
    SPARED_MIN = 4 * 1024 * 1024,         /* or at least so many bytes */
    REPORTED_US = 2 * MEMORY_INTERVAL_US, /* Health reports a refusal for this long. */
    RECOVERED_US = 10 * MEMORY_INTERVAL_US,
};

bool memory_is_full(const struct memory_account *account)
{
    /* Open requests will soon be part of the state. */
    const uint64_t size = kv_memory(node_kv(account->node)) + account->node->shared.waiting_bytes;
    return !MUTATION(fill_memory) && !account->makes_room && size >= account->members.room;
}

bool memory_spares(const struct memory_account *account, struct slice write)
{
    struct command command;
    CHECK(command_decode(write, &command) == 0);
    const bool may_free = (command.options & OPTION_MAY_FREE) != 0;
    if (!may_free || operation_has(command.operation, RUNS_UPLOAD)) {
        return may_free;
    }
    const struct peer_memory *nearest = &account->members.nearest.memory;
    const struct map *map = kv_map(node_kv(account->node));
    /* Only those bytes of uploads count that are above the limit. */
    const uint64_t above = minus(kv_memory(node_kv(account->node)), nearest->state_max);
    const uint64_t used = map == NULL ? 0 : least(uploads_memory(map), above);
    return account->exhausted_weight == 0 &&
           used + command.value.size <= larger(nearest->size / SPARED_PARTS, SPARED_MIN);
}

uint64_t memory_logged_capacity(const struct memory_account *account)
{
    return larger(account->members.nearest.memory.state_max, 1);
}

uint64_t memory_growth_left(const struct memory_account *account)
{
    return minus(account->members.nearest.memory.state_max, kv_memory(node_kv(account->node)));
}

uint64_t memory_entry_room(const struct memory_account *account)
{
    const uint64_t limit = least(account->limit, account->members.nearest.memory.size);
    const uint64_t reserve = memory_reserve_of(limit);
    return least(minus(account->members.room, kv_memory(node_kv(account->node))),
                 minus(memory_system_left(account), reserve - reserve / 4));
}

uint64_t memory_held_by_snapshots(const struct memory_account *account)
{
    return minus(account->members.nearest.memory.state_max, account->members.room);
}

uint64_t memory_system_left(const struct memory_account *account)
{
    return least(account->free, account->members.system_free);
}

uint64_t memory_system_room(const struct memory_account *account)
{
    return minus(memory_system_left(account), memory_critical_line(account));
}

uint64_t memory_joined_size(struct slice write)
{
    struct command join;
    if (!operation_has(write.data[0], RUNS_UPLOAD) || command_decode(write, &join) != 0) {
        return 0;
    }
    const uint64_t size = upload_decode(join.value).size;
    return size > CLIENT_MEMORY_MIN ? size : 0;
}

/* ---- explaining ---- */

void memory_advise(enum memory_consumer consumer, uint64_t bytes, char *text, size_t size)
{
    static const char *const advice[MEMORY_CONSUMERS][2] = {
        [MEMORY_KEYS] = {"keys use", "delete keys or add memory"},
        [MEMORY_ETCD_HISTORY] = {"etcd's history uses",
                                 "run `etcdctl compact`, and lower --etcd-history"},
        [MEMORY_CHANGE_STREAM] = {"the change stream uses",
                                  "XTRIM it, and lower changes-stream-length"},
        [MEMORY_INDEXES] = {"search indexes use", "drop an index, delete keys or add memory"},
        [MEMORY_CLIENTS] = {"clients use",
                            "find them with CLIENT LIST on that node, or add memory"},
    };
    char amount[SIZE_TEXT];
    (void)snprintf(text, size, "%s %s: %s", advice[consumer][0],
                   number_describe_size(bytes, amount), advice[consumer][1]);
}

const char *memory_remedy(const struct memory_account *account, const char *usual)
{
    const bool is_compacting =
        account->needs_compaction || account->members.nearest.memory.is_compacting;
    return is_compacting && !account->is_cache
               ? "freed memory is being compacted: try again in a few seconds"
               : usual;
}

/* Returns what memory a member has left now that the state has this size. */
static uint64_t left_now(const struct peer_memory *memory, uint64_t state)
{
    const uint64_t reserve =
        memory->kind == PEER_MEMORY_OPTION ? 0 : memory_reserve_of(memory->size);
    return least(reserve + minus(memory->state_max, state), memory->available);
}

/* Writes, for example, "node 3 has 3.9 MiB of memory left of the 40 MiB of its control group". */
static void put_cause(const struct memory_account *account, char *text, size_t size)
{
    static const char *const of[] = {
        [PEER_MEMORY_MACHINE] = "machine memory",
        [PEER_MEMORY_GROUP] = "cgroup limit",
        [PEER_MEMORY_PROCESS] = "ulimit",
        /* Outside a cache, CONFIG SET maxmemory changes this option. */
        [PEER_MEMORY_OPTION] = "--memory-max or maxmemory",
    };
    const struct memory_report *report = &account->members.nearest;
    const uint64_t state = kv_memory(node_kv(account->node));
    const bool is_of_cluster = report->memory.kind == PEER_MEMORY_OPTION &&
                               kv_setting(node_kv(account->node), SETTING_MAXMEMORY)->number != 0;
    const bool may_be_share =
        report->memory.kind == PEER_MEMORY_GROUP && account->node->options.has_shard;
    char available[SIZE_TEXT];
    char all[SIZE_TEXT];
    if (report->memory.kind == PEER_MEMORY_DISK) {
        (void)snprintf(text, size,
                       "the %s disk of node %" PRIu64 " has room for snapshots of only %s",
                       number_describe_size(report->memory.size, all), report->id,
                       number_describe_size(report->memory.state_max, available));
        return;
    }
    if (report->id == account->node->config.id && report->memory.size == account->absent_share) {
        (void)snprintf(text, size,
                       "a data member with only %s of memory is missing (start, replace or remove "
                       "it), and could not return to more data",
                       number_describe_size(report->memory.size, all));
        return;
    }
    (void)snprintf(text, size, "node %" PRIu64 " has %s of memory left out of %s (%s)", report->id,
                   number_describe_size(left_now(&report->memory, state), available),
                   number_describe_size(report->memory.size, all),
                   is_of_cluster  ? "maxmemory"
                   : may_be_share ? "cgroup limit, or share of the machine"
                                  : of[report->memory.kind]);
}

/* Returns what fills the memory of the member that has the least. */
static struct memory_usage usage_of_nearest(const struct memory_account *account)
{
    const struct peer_memory *memory = &account->members.nearest.memory;
    struct memory_usage usage = memory_usage_of_state(account);
    if (account->members.nearest.id == account->node->config.id) {
        /* Every server has a few clients, and disconnecting those would not help. */
        const uint64_t bytes = account->clients.buffers + account->clients.connections;
        usage.bytes[MEMORY_CLIENTS] = bytes > CLIENT_MEMORY_MIN ? bytes : 0;
    } else if (memory->kind == PEER_MEMORY_GROUP || memory->kind == PEER_MEMORY_OPTION) {
        /* Reports do not include the clients, but little else can use so much of such a limit. */
        const uint64_t known =
            kv_memory(node_kv(account->node)) + usage.bytes[MEMORY_INDEXES] + MEMORY_OVERHEAD;
        usage.bytes[MEMORY_CLIENTS] = minus(memory->size - memory->available, known);
    }
    return usage;
}

/* Writes the remedy for the largest consumer. Returns a sentence that says why no keys are evicted,
 * or "" if evicting would not help. */
static const char *put_advice(const struct memory_account *account, char text[ADVICE_SIZE])
{
    const struct peer_memory *memory = &account->members.nearest.memory;
    const struct memory_usage usage = usage_of_nearest(account);
    enum memory_consumer largest = MEMORY_KEYS;
    for (enum memory_consumer one = MEMORY_KEYS; one < MEMORY_CONSUMERS; one++) {
        largest = usage.bytes[one] > usage.bytes[largest] ? one : largest;
    }
    if (memory->kind == PEER_MEMORY_OPTION && memory->state_max == 0 && largest != MEMORY_CLIENTS) {
        (void)snprintf(text, ADVICE_SIZE,
                       "the server needs more than that even without keys: raise the limit");
        return "";
    }
    const char *wait = memory->kind == PEER_MEMORY_DISK ? NULL : memory_remedy(account, NULL);
    if (wait != NULL) {
        (void)snprintf(text, ADVICE_SIZE, "%s", wait);
        return "";
    }
    if (memory->kind == PEER_MEMORY_DISK && largest == MEMORY_KEYS) {
        (void)snprintf(text, ADVICE_SIZE, "delete keys or add disk space");
    } else {
        memory_advise(largest, usage.bytes[largest], text, ADVICE_SIZE);
    }
    if (largest != MEMORY_KEYS || !account->is_cache) {
        return largest == MEMORY_KEYS ? ". For a cache, set maxmemory-policy" : "";
    }
    return policy_needs_expiry(kv_policy(node_kv(account->node)))
               ? ". maxmemory-policy evicts only keys with a TTL"
               : ". maxmemory-policy could not make room";
}

enum memory_left memory_look(const struct memory_account *account, uint64_t *ret_member, char *text,
                             size_t size)
{
    const struct memory_report *nearest = &account->members.nearest;
    const uint64_t state = kv_memory(node_kv(account->node));
    const bool has_refused = account->refused_us != 0 &&
                             io_now_us(account->node->io) < account->refused_us + REPORTED_US;
    /* A full cache is healthy, unless etcd's history has pushed most of its keys out. */
    const bool is_cache = memory_can_evict(account) && !has_refused &&
                          account->usage.bytes[MEMORY_ETCD_HISTORY] <= state / 2;
    if (nearest->memory.state_max == UINT64_MAX || is_cache ||
        minus(nearest->memory.state_max, state) > nearest->memory.state_max / LOW_PARTS) {
        return MEMORY_ENOUGH;
    }
    char cause[CAUSE_SIZE];
    char advice[ADVICE_SIZE];
    const bool refuses = has_refused || (memory_is_full(account) && !memory_can_evict(account));
    put_cause(account, cause, sizeof cause);
    const char *hint = put_advice(account, advice);
    (void)snprintf(text, size, "%s: writes %s; %s%s", cause,
                   refuses ? "are refused" : "will soon be refused", advice,
                   account->is_cache ? hint : "");
    *ret_member = nearest->id;
    return refuses ? MEMORY_FULL : MEMORY_LOW;
}

static void refuse(const struct request *request, const char *sentence)
{
    const struct result result = {
        .reply.status = KV_ERR_FULL, .sentence = sentence, .is_out_of_memory = true};
    request_finish(request, &result);
}

void memory_refuse(struct memory_account *account, const struct request *request)
{
    char cause[CAUSE_SIZE];
    char advice[ADVICE_SIZE];
    char sentence[CAUSE_SIZE + ADVICE_SIZE + 80];
    put_cause(account, cause, sizeof cause);
    const char *hint = put_advice(account, advice);
    if (account->refused_us == 0) {
        TRACE(&account->node->trace, TRACE_WARN,
              "%s: writes are refused, but reads and deletes still work; %s; writes then resume "
              "automatically",
              cause, advice);
    }
    account->refused_us = io_now_us(account->node->io);
    /* A server that forwards the reply keeps 255 bytes, see OUT_OF_MEMORY_SIZE. */
    (void)snprintf(sentence, sizeof sentence, "%s: writes are refused; %s%s", cause, advice, hint);
    refuse(request, sentence);
}

void memory_refuse_size(const struct memory_account *account, const struct request *request,
                        const char *what, uint64_t bytes)
{
    char cause[CAUSE_SIZE];
    char size[SIZE_TEXT];
    char sentence[255];
    const char *wait = memory_remedy(account, "");
    put_cause(account, cause, sizeof cause);
    (void)snprintf(sentence, sizeof sentence, "%s needs %s, but %s%s%s", what,
                   number_describe_size(bytes, size), cause, wait[0] == '\0' ? "" : "; ", wait);
    refuse(request, sentence);
}

bool memory_rejects_growth(const struct memory_account *account, const struct request *request,
                           uint64_t growth)
{
    if (growth == 0 || growth <= memory_growth_left(account)) {
        return false;
    }
    if (growth == UINT64_MAX) {
        request_fail(request, KV_ERR_BUSY, NULL);
    } else {
        memory_refuse_size(account, request, "the result", growth);
    }
    return true;
}

/* Returns what a JOIN needs before its budget can stop it: a copy of its upload, and its growth. */
static uint64_t needed_to_join(const struct kvapp_node *node, const struct request *request,
                               struct slice write)
{
    const uint64_t size = memory_joined_size(write);
    if (size == 0) {
        return 0;
    }
    /* This is the sender's estimate, plus half of it for a temporary copy of the new data. */
    const uint64_t estimated = result_growth(NULL, write) / 2 * 3;
    /* Light commands such as MSET ignore the budget. Their values take the upload's place, unless
     * it is kept for a retry (store/kv/multi_entry.c). */
    const bool keeps_upload = eviction_room_max(node) > 0 || !request->takes_stream;
    const bool adds_values =
        keeps_upload && write_needs_space(write) && !memory_spares(&node->memory, write);
    return size + larger(estimated, adds_values ? size : 0);
}

bool memory_rejects_large_write(const struct memory_account *account, const struct request *request,
                                struct slice write)
{
    const uint64_t joined = needed_to_join(account->node, request, write);
    if (joined <= memory_system_room(account)) {
        return false;
    }
    const struct reply reply = {.status = eviction_room_max(account->node) > 0 ? KV_ERR_BUSY
                                                                               : KV_ERR_FULL,
                                .count = joined};
    request_finish(request, &(struct result){.reply = reply});
    return true;
}

void memory_check_recovery(struct memory_account *account)
{
    if (account->node->core.role != RAFT_LEADER) {
        account->refused_us = 0;
    } else if (!memory_is_full(account) &&
               io_now_us(account->node->io) >= account->refused_us + RECOVERED_US) {
        account->refused_us = 0;
        TRACE(&account->node->trace, TRACE_INFO, "memory is available again: accepting writes");
    }
}
