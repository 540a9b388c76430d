/*
 * The functions that the rest of the server calls: they apply log entries and answer reads.
 *
 *     kv_apply ──► advance time ──► remove expired keys ──► decode, check
 *                                                                │
 *         reply ◄── stored in the session ◄── session: new? ◄────┘
 *             ▲                                     │
 *             └── store/executor/executor.h: the map ◄────┘
 *
 *     kv_query ──► check ──► operations.c, batch.c ──► reply
 *
 * The digest is the sum modulo 2^64 of the digests of all items and sessions. Its result is then
 * hashed together with the cluster time and the applied index. A sum does not depend on the order,
 * and a changed item only needs its old digest subtracted and its new one added.
 */
#include "store/kv/kv.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "store/commands/check.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/fork_notes.h"
#include "store/executor/prefetch.h"
#include "store/feature.h"
#include "store/kv/state.h"
#include "store/records/follow.h"
#include "store/slots/ownership.h"
#include "store/values/item_digest.h"
#include "store/values/usage.h"

#include <stdlib.h>

enum {
    /* Expired keys that one PURGE removes, which takes two or three milliseconds. */
    PURGE_LIMIT_MAX = LIMIT(1000, 24),
};

/* The seeds differ, so that a state and an item with the same bytes have different digests. */
static const uint64_t seed_state = 0x7374617465000000;
static const uint64_t seed_notify = 0x6e6f746966790001;

const struct kv_options kv_options_default = {
    .sessions_max = 10000,
    .replies_max = SESSION_WINDOW_MAX,
    .replies_size_max = 64 * 1024 * 1024,
    .session_ttl_ms = 60 * 60 * 1000,
};

struct kv *kv_new(const struct kv_options *options)
{
    struct kv *kv = memory_new(1, sizeof *kv);
    map_select(&kv->store.map, 0);
    CHECK(settings_load(&kv->store.map));
    sessions_init(&kv->sessions, options);
    return kv;
}

void kv_free(struct kv *kv)
{
    if (kv != NULL) {
        bool gone = kv_free_step(kv, SIZE_MAX);
        CHECK(gone);
    }
}

bool kv_free_step(struct kv *kv, size_t nodes)
{
    CHECK(kv->sessions.frozen == NULL);
    if (kv->store.effects != NULL) {
        features_effects()->stop(&kv->store);
    }
    map_drop(&kv->store.map);
    if (!map_lazy_free_step(&kv->store.map, nodes)) {
        return false;
    }
    sessions_done(&kv->sessions);
    store_free_buffers(&kv->store);
    buf_done(&kv->series);
    buf_done(&kv->adopted.outputs);
    fork_notes_free(kv->store.notes);
    free(kv);
    return true;
}

void kv_drop_content(struct kv *kv)
{
    CHECK(kv->sessions.frozen == NULL);
    for (unsigned i = 0; i < kv->store.map.database_count; i++) {
        const uint64_t items_digest = kv->store.map.databases[i].items_digest;
        map_select(&kv->store.map, i);
        (void)map_clear(&kv->store.map);
        kv->store.map.databases[i].items_digest = items_digest;
    }
    sessions_drop_content(&kv->sessions);
}

bool kv_lazy_free_step(struct kv *kv, size_t nodes)
{
    return map_lazy_free_step(&kv->store.map, nodes);
}

/* ---- entries ---- */

/* Executes a write to the map. If the write has a session, sessions_admit has accepted it
 * before. */
static void apply_to_map(struct kv *kv, const struct command *command, struct reply *reply)
{
    kv->store.room = REPLY_SIZE_MAX;
    kv->store.reads_may_lend = (command->options & OPTION_LARGE) != 0;
    kv->store.work = (struct work_budget){0};
    kv->store.budget = command->budget;
    kv->store.map.defers_digests = true;
    if ((command->options & OPTIONS_OF_SERIES) != 0) {
        series_execute(kv, command, reply);
    } else if (command->operation == OPERATION_JOIN) {
        join_execute(&kv->store, command, reply);
    } else {
        executor_run(&kv->store, command, reply);
    }
    kv->store.budget = (struct entry_budget){0};
    kv->store.map.defers_digests = false;
    if (kv->store.map.unsettled_keys.size > 0) {
        item_digests_settle(&kv->store.map);
    }
}

static void open_session(struct kv *kv, const struct command *command, struct reply *reply)
{
    const uint64_t revision = kv->store.map.revision;
    const uint64_t id = command->number != 0 ? (uint64_t)command->number : revision;
    reply->status = sessions_open(&kv->sessions, id, revision);
    reply->revision = reply->status == 0 ? id : 0;
}

static void apply_write(struct kv *kv, const struct command *command, struct reply *reply)
{
    if (kv->store.map.shard.is_set && shard_defers_write(&kv->store.map.shard, command)) {
        reply->status = KV_ERR_BUSY;
    } else if (command->operation == OPERATION_OPEN_SESSION) {
        open_session(kv, command, reply);
    } else if (command->operation == OPERATION_CLOSE_SESSION) {
        reply->status = sessions_close(&kv->sessions, command->session);
    } else if (command->session == 0) {
        apply_to_map(kv, command, reply);
    } else if (sessions_admit(&kv->sessions, command, kv->store.map.revision, reply)) {
        apply_to_map(kv, command, reply);
        if (reply->status != KV_ERR_BUSY) { /* The client retries with the same sequence number. */
            sessions_store(&kv->sessions, command, reply);
        }
    }
}

static int decode_write(struct slice bytes, struct command *command)
{
    int err = command_decode(bytes, command);
    if (err == 0) {
        err = command_check_logged(command);
    }
    if (err == 0 && !operation_is_write(command->operation)) {
        err = KV_ERR_INVALID;
    }
    return err;
}

static void count_note(struct kv *kv)
{
    const uint64_t before = kv->store.index - 1;
    kv->before_notes = kv->last_note == before ? kv->before_notes : before;
    kv->last_note = kv->store.index;
}

void entry_purge(struct store *store, uint64_t count_max)
{
    const bool has_effects =
        store->effects != NULL && map_next_expiry(&store->map) <= store->map.time_ms;
    if (has_effects) {
        features_effects()->before_change(store);
    }
    (void)map_purge(&store->map, count_max);
    if (has_effects) {
        features_effects()->after_change(store);
    }
}

static bool append_changes(struct store *store)
{
    if (store->effects == NULL || !map_has_change_stream(&store->map)) {
        return features_append_changes(&store->map);
    }
    features_effects()->before_change(store);
    const bool has_appended = features_append_changes(&store->map);
    features_effects()->after_change(store);
    return has_appended;
}

void entry_end(struct kv *kv)
{
    /* The commands of a series must find the stream as the script has found it. */
    kv->has_new_changes = !kv_is_in_series(kv) && append_changes(&kv->store);
    if (kv->store.effects != NULL) {
        features_end_entry(&kv->store);
    }
}

/* Removes expired keys before it executes the command. A PURGE does nothing else. */
static void apply_command(struct kv *kv, struct slice bytes, struct reply *reply)
{
    struct command command;
    int err = decode_write(bytes, &command);
    if (err == 0 && command.operation == OPERATION_PURGE) {
        entry_purge(&kv->store, PURGE_LIMIT_MAX);
        reply->count = kv->store.map.counts.expired;
        reply->more = map_next_expiry(&kv->store.map) <= kv->store.map.time_ms;
        reply->revision = kv->store.map.revision;
        return;
    }
    entry_purge(&kv->store, EXPIRED_PER_ENTRY);
    if (err == 0) {
        if (backups_is_number(command.number) && command.operation == OPERATION_CALL) {
            count_note(kv);
        }
        apply_write(kv, &command, reply);
    } else {
        reply->status = err;
    }
}

void kv_apply(struct kv *kv, uint64_t index, uint64_t time_ms, struct slice command,
              struct reply *ret_reply)
{
    CHECK(index == kv->store.index + 1);
    CHECK(!kv->is_suspended);
    kv->store.index = index;
    kv->store.map.revision++;
    uint64_t elapsed_ms = time_ms > kv->store.map.time_ms ? time_ms - kv->store.map.time_ms : 0;
    kv->store.map.time_ms += elapsed_ms;
    sessions_advance(&kv->sessions, elapsed_ms);
    (void)map_lazy_free_step(&kv->store.map, 1);
    struct reply reply = {0};
    kv->store.work.spent = 0;
    kv->store.wait = 0;
    kv->store.map.counts = (struct map_counts){0};
    journal_begin_entry(&kv->store.map.journal);
    if (kv->store.effects != NULL) {
        features_begin_entry(kv->store.effects);
    }
    if (command.size > 0) {
        apply_command(kv, command, &reply);
    } else {
        entry_purge(&kv->store, EXPIRED_PER_ENTRY);
    }
    follow_end_entry(&kv->store);
    series_end(kv);
    entry_end(kv);
    if (kv->store.revision_min != 0) {
        kv->store.map.revision = larger(kv->store.map.revision, kv->store.revision_min);
        if (kv->store.ends_sessions) {
            sessions_close_all(&kv->sessions);
        }
        kv->store.revision_min = 0;
        kv->store.ends_sessions = false;
    }
    kv->applied_work = kv->store.work.spent;
    kv->total_work += kv->applied_work;
    *ret_reply = reply;
}

size_t kv_prefetch(const struct kv *kv, const struct slice commands[], size_t count)
{
    return prefetch_entries(&kv->store.map, commands, count);
}

/* ---- queries ---- */

static void query_outcome(struct kv *kv, const struct command *command, struct reply *reply)
{
    struct reply stored;
    int outcome = sessions_outcome(&kv->sessions, command->session, command->sequence, &stored);
    if (outcome != 0 && outcome != KV_ERR_NOT_FOUND) {
        reply->status = outcome;
        return;
    }
    reply->revision = kv->store.map.revision;
    if (outcome == 0) {
        buf_clear(&kv->store.page);
        reply_encode(&stored, &kv->store.page);
        reply->count = 1;
        reply->data = buf_slice(&kv->store.page);
    }
}

void kv_query(struct kv *kv, const struct command *command, size_t reply_size_max,
              struct reply *ret_reply)
{
    kv_query_lending(kv, command, reply_size_max, false, ret_reply);
}

void kv_query_lending(struct kv *kv, const struct command *command, size_t reply_size_max,
                      bool may_lend, struct reply *ret_reply)
{
    CHECK(reply_size_max <= LOCAL_REPLY_SIZE_MAX);
    CHECK(!kv->is_suspended);
    struct reply reply = {.status = command_check_large(command)};
    kv->store.map.counts = (struct map_counts){0};
    if (reply.status == 0 && operation_is_write(command->operation)) {
        reply.status = KV_ERR_INVALID;
    }
    if (reply.status == 0 && command->operation != OPERATION_READ_BATCH &&
        follow_refuses_read(&kv->store, command)) {
        reply.status = KV_ERR_INCOMPLETE;
    }
    if (reply.status == 0) {
        const bool streams = kv->store.budget.replies == REPLIES_STREAMED;
        kv->store.room = streams ? least(reply_size_max, REPLY_SIZE_MAX) : reply_size_max;
        kv->store.reads_may_lend = may_lend;
        kv->store.is_query = true;
        kv->store.work = (struct work_budget){0};
        switch (command->operation) {
        case OPERATION_OUTCOME:
            query_outcome(kv, command, &reply);
            break;
        case OPERATION_READ_BATCH:
            batch_execute(&kv->store, command, &reply);
            break;
        default:
            kv->store.work.shared = executor_single_work(&kv->store);
            operation_read(&kv->store, command, &reply);
            if (executor_must_continue(&kv->store, &reply)) {
                executor_continue(&kv->store, command, &reply);
            }
            break;
        }
    }
    kv->store.budget.work_max = 0;
    kv->total_work += kv->store.work.spent;
    kv->store.scratch_max = 0;
    kv->store.share_room = 0;
    kv->store.lacks_scratch = false;
    kv->store.is_query = false;
    kv->store.budget.replies = REPLIES_BOUNDED;
    *ret_reply = reply;
}

void kv_stream_reply(struct kv *kv)
{
    kv->store.budget.replies = REPLIES_STREAMED;
}

void kv_share_values(struct kv *kv, size_t size)
{
    kv->store.share_room = size;
}

void kv_limit_scratch(struct kv *kv, size_t size)
{
    kv->store.scratch_max = size;
}

void kv_limit_time(struct kv *kv, uint32_t limit_ms)
{
    kv->store.budget.work_max = work_of_time_limit(limit_ms);
}

void kv_limit_reply(struct kv *kv, size_t size)
{
    const size_t room = kv->store.page.size + size;
    kv->store.budget.replies = REPLIES_BOUNDED;
    kv->store.room = room < kv->store.room ? room : kv->store.room;
}

/* ---- the last call ---- */

void kv_skip_entries(struct kv *kv, uint64_t count)
{
    struct map *map = &kv->store.map;
    CHECK(count <= UINT64_MAX - kv->store.index && kv->store.index + count >= map->revision);
    kv->store.index += count;
    map->revision = kv->store.index;
    changes_note_gap(map);
    (void)features_append_changes(map);
}

uint64_t kv_applied_work(const struct kv *kv)
{
    return kv->applied_work;
}

uint64_t kv_total_work(const struct kv *kv)
{
    return kv->total_work;
}

uint64_t kv_explained_ms(const struct kv *kv)
{
    enum { SLOWDOWN_MAX = 8 };
    return kv->store.work.spent / WORK_PER_MS * SLOWDOWN_MAX;
}

const struct map_counts *kv_last_counts(const struct kv *kv)
{
    return &kv->store.map.counts;
}

struct slice kv_last_events(const struct kv *kv)
{
    return buf_slice(&kv->store.map.journal.sections[JOURNAL_EVENTS]);
}

void kv_note_effects(struct kv *kv, bool notes)
{
    CHECK(!kv->is_suspended);
    if (notes) {
        features_effects()->start(&kv->store);
    } else if (kv->store.effects != NULL) {
        features_effects()->stop(&kv->store);
    }
}

bool kv_has_new_changes(const struct kv *kv)
{
    return kv->has_new_changes;
}

uint64_t kv_reported_revision(const struct kv *kv)
{
    return kv_revision(kv) - kv->adopted.count;
}

uint64_t kv_served_wait(const struct kv *kv)
{
    return kv->store.wait;
}

const struct map *kv_map(const struct kv *kv)
{
    return kv->is_suspended ? NULL : &kv->store.map;
}

const struct map *kv_map_unchecked(const struct kv *kv)
{
    return &kv->store.map;
}

struct store *kv_store(struct kv *kv)
{
    CHECK(!kv->is_suspended);
    return &kv->store;
}

void kv_use_table(struct kv *kv, struct usage *usage)
{
    kv->store.map.usage = usage;
    kv->store.map.notes_usage = usage != NULL;
    journal_switch(&kv->store.map.journal, JOURNAL_USES, usage != NULL);
}

void kv_journal_switch(struct kv *kv, enum journal_section section, bool is_on)
{
    journal_switch(&kv->store.map.journal, section, is_on);
    if (!kv->is_suspended) { /* A paused entry may have a savepoint. */
        buf_clear(&kv->store.map.journal.sections[section]);
    }
}

struct slice kv_journal_take(struct kv *kv, enum journal_section section)
{
    const struct slice records = buf_slice(&kv->store.map.journal.sections[section]);
    buf_clear(&kv->store.map.journal.sections[section]);
    return records;
}

uint64_t kv_state_digest(const struct kv *kv, uint64_t databases, uint64_t sessions)
{
    uint8_t bytes[40];
    /* Without events and skipped revisions, the digest is that of released versions. */
    put_u64(bytes, databases + kv->store.map.notify * seed_notify);
    put_u64(bytes + 8, sessions + (kv->store.map.revision - kv->store.index));
    put_u64(bytes + 16, kv->store.map.time_ms);
    put_u64(bytes + 24, kv->sessions.clock_ms);
    put_u64(bytes + 32, kv->store.map.revision);
    return hash_bytes_seeded(bytes, sizeof bytes, seed_state);
}

uint64_t kv_digest_recompute(const struct kv *kv)
{
    return kv_state_digest(kv, map_digest_recompute(&kv->store.map),
                           sessions_digest(&kv->sessions));
}

void kv_check(const struct kv *kv)
{
    map_check(&kv->store.map);
    sessions_check(&kv->sessions);
    CHECK(kv_digest(kv) == kv_digest_recompute(kv));
}

/* ---- rearranging the state in memory ---- */

bool kv_pack_step(struct kv *kv, struct kv_pack_cursor *cursor)
{
    CHECK(!kv->is_suspended);
    if (cursor->database >= kv->store.map.database_count) {
        return true;
    }
    struct items *items = &kv->store.map.databases[cursor->database].items;
    items->known.is_found = false;
    cursor->rank = elements_pack(&items->elements, cursor->rank);
    if (cursor->rank == UINT64_MAX) {
        *cursor = (struct kv_pack_cursor){.database = cursor->database + 1};
    }
    return false;
}

bool kv_move_step(struct kv *kv, struct kv_move_cursor *cursor)
{
    CHECK(!kv->is_suspended);
    if (cursor->database >= kv->store.map.database_count) {
        return true;
    }
    struct items *items = &kv->store.map.databases[cursor->database].items;
    cursor->database += items_move_step(items, &cursor->items);
    return false;
}

void kv_move_cursor_reset(struct kv_move_cursor *cursor)
{
    move_cursor_reset(&cursor->items);
    cursor->database = 0;
}
