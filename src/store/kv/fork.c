/* Forks: private copies of the state machine, on which scripts run. */
#include "store/executor/fork_notes.h"
#include "store/kv/state.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/executor.h"
#include "store/feature.h"
#include "store/large_values/loans.h"
#include "store/records/follow.h"

struct kv *kv_fork(const struct kv *kv)
{
    CHECK(!kv->is_suspended);
    const struct map *map = &kv->store.map;
    struct kv *fork = memory_new(1, sizeof *fork);
    map_fork(&fork->store.map, map);
    fork->store.index = fork->forked_index = kv->store.index;
    list_init(&fork->sessions.recent);
    list_init(&fork->sessions.holders);
    fork->sessions.clock_ms = kv->sessions.clock_ms;
    fork->sessions.digest = kv->sessions.digest;
    fork->store.notes = memory_new(1, sizeof *fork->store.notes);
    fork->store.notes->room = REPLY_SIZE_MAX;
    return fork;
}

/* Counts what the store would count when it applies the entry. */
static void add_counts(struct kv *fork)
{
    const struct map_counts *counts = &fork->store.map.counts;
    struct map_counts *sum = &fork->store.notes->span.counts;
    sum->hits += counts->hits;
    sum->misses += counts->misses;
    sum->expired += counts->expired;
    sum->expired_fields += counts->expired_fields;
}

void kv_fork_begin(struct kv *fork, uint64_t time_ms)
{
    struct map *map = &fork->store.map;
    follow_end_entry(&fork->store);
    fork->store.index++;
    map->revision++;
    map->changes.is_written = false;
    map->time_ms = time_ms > map->time_ms ? time_ms : map->time_ms;
    journal_begin_entry(&map->journal);
    if (fork->store.effects != NULL) {
        features_begin_entry(fork->store.effects);
    }
    /* As the entry will: a hash whose fields have all expired is a key until it is removed. */
    map->counts = (struct map_counts){0};
    entry_purge(&fork->store, EXPIRED_PER_ENTRY);
    add_counts(fork);
    buf_clear(&fork->store.notes->batches);
    fork->store.notes->count = 0;
    fork->store.notes->all_count = 0;
    fork->store.notes->refusal = (struct reply){0};
}

void kv_fork_limit(struct kv *fork, const struct entry_budget *budget)
{
    fork->store.budget = *budget;
    fork->store.weight_before = map_weight(&fork->store.map);
    fork->store.map.keeps_old_root = true;
}

bool kv_fork_check_growth(struct kv *fork)
{
    return net_growth_fits(&fork->store, &fork->store.notes->refusal);
}

void kv_fork_refuse_memory(struct kv *fork, uint64_t size)
{
    struct store *store = &fork->store;
    if (store->notes->refusal.status == 0) {
        store->notes->refusal = (struct reply){
            .status = size <= store->budget.evictable ? KV_ERR_BUSY : KV_ERR_FULL, .count = size};
    }
}

const struct reply *kv_fork_refusal(const struct kv *fork)
{
    return fork->store.notes->refusal.status != 0 ? &fork->store.notes->refusal : NULL;
}

struct entry_budget kv_fork_effects_budget(const struct kv *fork)
{
    /* The fork has already enforced the limits. */
    const struct entry_budget unlimited = {.weight_max = UINT64_MAX / 4,
                                           .work_max = UINT64_MAX / 4,
                                           .capacity =
                                               fork->store.budget.capacity != 0 ? UINT64_MAX : 0,
                                           .replies = REPLIES_DISCARDED};
    return executor_has_work_limit(&fork->store) ? unlimited : (struct entry_budget){0};
}

static void note_status(const struct store *store, int status)
{
    if (status == KV_ERR_OUTCOME_UNKNOWN) { /* The reply has overflowed after the change. */
        fork_note_limit(store, KV_ERR_REPLY_TOO_LARGE);
    } else if (status == KV_ERR_REPLY_TOO_LARGE || status == KV_ERR_TOO_MUCH_WORK ||
               status == KV_ERR_KEY_TOO_LARGE || status == KV_ERR_KEY_EMPTY) {
        fork_note_limit(store, status);
    }
}

/* Notes the first limit that a command of the batch has exceeded. */
static void note_limits(const struct store *store, const struct reply *batch)
{
    uint64_t lent_size = 0;
    note_status(store, batch->status);
    for (struct reader replies = reader_of(batch->data); replies.left > 0;) {
        struct reply reply;
        struct loan loan;
        CHECK(reply_decode(reader_sized(&replies), &reply) == 0);
        note_status(store, reply.status);
        lent_size += reply.is_loan && loan_decode(reply.data, &loan) ? loan.size : 0;
    }
    /* A script gets the strings of loans all at once. */
    if (store->notes->is_for_script && lent_size + store->lent_size > store->notes->room) {
        fork_note_limit(store, KV_ERR_REPLY_TOO_LARGE);
    }
}

static bool only_reads(struct slice commands)
{
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct slice one; command_next_encoded(&iterator, &one);) {
        if (operation_is_write(one.data[0])) {
            return false;
        }
    }
    return true;
}

static void release_if_large(struct buf *buf)
{
    if (buf->capacity > VALUE_SIZE_MAX) {
        buf_done(buf);
    }
}

void kv_fork_release_reply(struct kv *fork)
{
    release_if_large(&fork->store.replies);
}

void kv_fork_execute(struct kv *fork, struct slice commands, bool is_for_script,
                     struct reply *ret_reply)
{
    const struct command batch = command_batch(commands, true);
    struct reply reply = {0};
    fork->store.map.counts = (struct map_counts){0};
    /* Below LEVEL_WORK, a write must have the room that it will have when it is applied. */
    const size_t room = fork->store.notes->room;
    const bool is_read = only_reads(commands);
    const bool may_exceed_frame = executor_has_work_limit(&fork->store) && room > REPLY_SIZE_MAX;
    fork->store.room = is_read || may_exceed_frame ? room : REPLY_SIZE_MAX;
    fork->store.scratch_max = is_read ? 2 * room : 0;
    fork->store.lent_size = 0;
    fork->store.reads_may_lend = true;
    fork->store.work.spent = 0;
    fork->store.notes->is_for_script = is_for_script;
    const uint64_t effects = fork->store.notes->all_count;
    batch_execute(&fork->store, &batch, &reply);
    if (fork->store.notes->all_count > effects) {
        add_counts(fork);
        fork->store.notes->span.work += fork->store.work.spent;
    }
    if (fork_output_size(&fork->store) > FORK_OUTPUT_SIZE_MAX) {
        fork_abandon_span(&fork->store);
    }
    note_limits(&fork->store, &reply);
    release_if_large(&fork->store.page);
    fork->applied_work = fork->store.work.spent;
    *ret_reply = reply;
}

void kv_fork_limit_replies(struct kv *fork, size_t size)
{
    fork->store.notes->room = least(size, FORK_REPLY_SIZE_MAX);
}

bool kv_fork_lacks_changes(const struct kv *fork)
{
    return fork->store.map.changes.is_written && fork->store.index > fork->forked_index + 1;
}

uint64_t kv_fork_effects_count(const struct kv *fork)
{
    return fork->store.notes->all_count;
}

void kv_fork_keep_effects(struct kv *fork, uint64_t count)
{
    struct buf *all = &fork->store.notes->batches;
    struct reader batches = reader_of(buf_slice(all));
    size_t size = 0;
    fork->store.notes->all_count = count;
    while (count > 0) {
        const size_t at = all->size - batches.left;
        const struct slice batch = reader_sized(&batches);
        struct command_iterator commands = command_iterator_of_batch(batch);
        for (struct slice one; count > 0 && command_next_encoded(&commands, &one);) {
            count--;
        }
        const size_t kept = batch.size - command_iterator_rest(&commands).size;
        put_u32(all->data + at, (uint32_t)kept);
        size = at + sizeof(uint32_t) + kept;
    }
    all->size = size;
}

struct slice kv_fork_effects(const struct kv *fork)
{
    return buf_slice(&fork->store.notes->batches);
}
