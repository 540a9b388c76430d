/*
 * An index takes memory from the keys' capacity. A new index gives way to keys, while a complete
 * one may use a part of the reserve, until the leader has refused further writes. During a rebuild,
 * the memory that the indexes had before stays reserved for them.
 */
#include "search/indexer/indexer.h"

#include "base/mutation.h"
#include "base/number.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/quarantine/quarantine.h"
#include "search/indexer/cache_files.h"
#include "search/state/aggregate/cursors.h"
#include "search/state/index/engine.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    BACKLOG_MIN = LIMIT(4 * 1024, 64),
    CURSOR_SHARES = 4,
    ROOM_WAIT_MS = 10 * 1000,
    RETRY_MS = 1000,
    REPORT_MS = 5000,
    /* The indexes' size is saved when it has changed by this part, and by this many bytes. */
    SIZE_PARTS = 64,
    SIZE_CHANGE_MIN = LIMIT(64 * 1024, 256),
};

static bool is_suspect(void *context, const struct raw_request *update)
{
    const struct quarantine *quarantine = ((const struct kvapp_node *)context)->quarantine;
    return quarantine_has_suspects(quarantine) &&
           suspects_have(quarantine_suspects(quarantine), fingerprint_words(update));
}

static size_t reply_room(void *context)
{
    struct kvapp_node *node = context;
    return larger(memory_request_room(&node->memory) / REPLY_COPIES, REPLY_ROOM_MIN);
}

static int64_t current_room(void *context)
{
    struct kvapp_node *node = context;
    return memory_index_room(&node->memory).update;
}

static bool has_file(void *context, uint64_t identity)
{
    const struct cache_files *files = ((const struct kvapp_node *)context)->indexer->files;
    return files != NULL && cache_files_have(files, identity);
}

void indexer_init(struct kvapp_node *node, uint64_t seed)
{
    node->indexer = memory_new(1, sizeof *node->indexer);
    state_machine_use_search(&node->machine, engine_new(seed));
    node_search(node)->is_suspect = is_suspect;
    node_search(node)->reply_room = reply_room;
    node_search(node)->current_room = current_room;
    node_search(node)->has_file = has_file;
    node_search(node)->context = node;
}

void indexer_stop(struct kvapp_node *node)
{
    if (node->indexer != NULL && node->indexer->files != NULL) {
        cache_files_stop(node->indexer->files);
    }
}

bool indexer_is_closed(const struct kvapp_node *node)
{
    return node->indexer == NULL || node->indexer->files == NULL ||
           cache_files_are_closed(node->indexer->files);
}

void indexer_done(struct kvapp_node *node)
{
    searches_done(&node->indexer->searches);
    if (!node_search(node)->is_busy) { /* Otherwise a paused call was abandoned. */
        engine_free(node_search(node));
    }
    if (node->indexer->files != NULL) {
        cache_files_free(node->indexer->files);
    }
    free(node->indexer);
}

/* ---- memory ---- */

uint64_t indexer_cursors_memory(const struct kvapp_node *node)
{
    return node_search(node) == NULL ? 0 : cursors_memory(node_search(node)->cursors);
}

bool indexer_is_rebuilding(const struct kvapp_node *node, uint64_t id)
{
    if (id != node->config.id) {
        return memory_member_is_rebuilding(&node->memory, id);
    }
    return !node->config.is_witness && node_search(node) != NULL &&
           node_search(node)->is_rebuilding &&
           (node->facts->index_memory > 0 || !list_empty(&node_search(node)->indexes));
}

static void remember_size(struct kvapp_node *node)
{
    const struct engine_memory used = engine_memory(node_search(node));
    const uint64_t size = used.total - used.provisional;
    const uint64_t saved = node->facts->index_memory;
    if (larger(size, saved) - least(size, saved) > larger(saved / SIZE_PARTS, SIZE_CHANGE_MIN) ||
        size == 0) {
        own_facts_set_index_memory(node->facts, size);
    }
}

static void set_limits(struct kvapp_node *node)
{
    struct indexer *indexer = node->indexer;
    struct search_engine *engine = node_search(node);
    struct memory_account *memory = &node->memory;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const struct engine_memory used = engine_memory(engine);
    memory_count_indexes(memory, used.total, used.provisional,
                         engine->is_rebuilding ? node->facts->index_memory : 0);
    const struct index_room room = memory_index_room(memory);
    engine->room = room.update;
    engine->scan_room = room.scan;
    if (engine->scan_room >= 0) {
        indexer->short_since_ms = 0;
    } else if (indexer->short_since_ms == 0) {
        indexer->short_since_ms = now_ms;
        memory_refresh(memory);
    }
    /* The first second allows for a new reading, and for trimming the heap. */
    engine->expects_room =
        indexer->short_since_ms == 0 ||
        now_ms < indexer->short_since_ms + (room.may_grow ? ROOM_WAIT_MS : RETRY_MS);
    engine->now_ms = now_ms;
    engine->step_work = (uint64_t)state_machine_turn_budget(&node->machine);
}

/* ---- the log ---- */

static void report(struct kvapp_node *node, struct search_index *index)
{
    char size[SIZE_TEXT];
    struct search_error name = {0};
    search_error_set(&name, "%.*s", SLICE_ARGS(index->name));
    index->logged_state = index_is_scanning(index) ? INDEX_SCANNING : index->state;
    if (index_is_scanning(index)) {
        TRACE(&node->trace, TRACE_INFO, "building index %s: %" PRIu64 " of %" PRIu64 " keys",
              name.text, index->scan.done, index->scan.total);
    } else if (index->state == INDEX_READY) {
        TRACE(&node->trace, TRACE_INFO,
              "index %s is ready, and covers %" PRIu64 " of the keys (%" PRIu64 " from its file)",
              name.text, index->document_count, index->scan.loaded);
    } else if (index->state == INDEX_QUARANTINED) {
        TRACE(&node->trace, TRACE_WARN,
              "index %s is quarantined, because a key has crashed a server: its queries fail, and "
              "name the key",
              name.text);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "index %s needs more than the %s of memory that are left, so its queries fail: add "
              "memory, delete keys or drop the index",
              name.text, number_describe_size(index->memory_wanted, size));
    }
}

static void report_all(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const bool is_due = now_ms >= node->indexer->report_ms;
    bool is_scanning = false;
    ENGINE_FOR_EACH_AWAKE(index, node_search(node))
    {
        const bool has_progress = index_is_scanning(index) && index->scan.done > 0;
        is_scanning = is_scanning || has_progress;
        if (index_is_scanning(index) ? has_progress && is_due
                                     : index->state != index->logged_state) {
            report(node, index);
        }
    }
    if (is_due || !is_scanning) {
        node->indexer->report_ms = now_ms + REPORT_MS;
    }
}

/* ---- the turn ---- */

bool indexer_delays_apply(const struct kvapp_node *node)
{
    const struct search_engine *engine = node_search(node);
    const struct map *map = kv_map_unchecked(node_kv(node));
    /* A script that has the engine waits for entries to be applied. */
    if (!journal_notes(&map->journal, JOURNAL_INDEXES) || engine->is_busy) {
        return false;
    }
    /* A search needs a moment without any backlog. */
    const size_t slack = searches_await_backlog(&node->indexer->searches) ? 0 : BACKLOG_MIN;
    return engine_backlog(engine, map) > slack + node->indexer->backlog_max;
}

static void update_indexes(struct state_machine *machine)
{
    engine_step(machine->search, kv_store(machine->kv));
}

/* A thaw adds the deferred keys to the backlog. While those are read, entries may add half as many
 * keys as the backlog loses. */
static void run_slice(struct kvapp_node *node, const struct map *map)
{
    struct indexer *indexer = node->indexer;
    const struct search_engine *engine = node_search(node);
    const size_t before = engine_backlog(engine, map);
    (void)state_machine_index(&node->machine, update_indexes);
    const size_t after = engine_backlog(engine, map);
    indexer->backlog_max =
        after > before ? after : minus(least(indexer->backlog_max, before), (before - after) / 2);
    node->shared.more_work |= engine->is_busy || engine_has_work(engine, map) ||
                              kv_applied_index(node_kv(node)) < node->core.commit_index;
}

static void use_free_engine(struct kvapp_node *node, const struct map *map)
{
    struct search_engine *engine = node_search(node);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    cursors_step(engine->cursors, now_ms, CURSOR_SHARES * memory_share(&node->memory, UINT32_MAX));
    if (node->shared.has_dropped_state) {
        engine_drop_all(engine);
        return;
    }
    report_all(node);
    /* Indexing the final state is faster than following the replay of the log. */
    if (!journal_notes(&map->journal, JOURNAL_INDEXES) &&
        (!replay_is_done(node->replay) || !cache_files_are_listed(node->indexer->files) ||
         MUTATION(skip_index_rebuild))) {
        return;
    }
    const bool was_rebuilding = engine->is_rebuilding;
    engine_rest(engine, map);
    if (was_rebuilding && !engine->is_rebuilding) {
        set_limits(node); /* ends the reservation */
    }
    if (now_ms >= node->indexer->retry_ms) {
        node->indexer->retry_ms = now_ms + RETRY_MS;
        engine_retry(engine, map);
        if (!engine->is_rebuilding) {
            remember_size(node);
        }
    }
    if (engine_has_work(engine, map) || searches_await_backlog(&node->indexer->searches)) {
        run_slice(node, map);
    }
}

/* A cursor with a frozen database keeps the values that writes replace. */
static void limit_cursors(struct kvapp_node *node)
{
    if (state_machine_paused_call(&node->machine) != STATE_CALL_QUERY &&
        (node->shared.has_dropped_state || state_machine_awaits_memory(&node->machine) ||
         memory_needs_frozen_roots(&node->memory))) {
        cursors_close_frozen(node_search(node)->cursors);
    }
}

void indexer_step(struct kvapp_node *node)
{
    struct search_engine *engine = node_search(node);
    const struct map *map = kv_map_unchecked(node_kv(node));
    if (node->indexer->files == NULL) {
        node->indexer->files = cache_files_new(node, &cache_of_indexes);
    }
    node->shared.more_work |= !cursors_free_step(engine->cursors, 8 * LAZY_FREE_NODES);
    /* A busy engine may be building the first index, which so far only a script's fork has. */
    if (map->database_count <= INDEXES_DATABASE && memory_of_indexes(&node->memory) == 0 &&
        !engine->is_rebuilding && !engine->is_busy && list_empty(&engine->dropped) &&
        searches_are_idle(node)) {
        cache_files_step(node->indexer->files);
        return;
    }
    set_limits(node);
    limit_cursors(node);
    node->shared.more_work |= !engine_free_step(engine);
    if (state_machine_paused_call(&node->machine) == STATE_CALL_INDEX) {
        struct reply unused;
        (void)state_machine_go_on(&node->machine, &unused);
    } else if (state_machine_paused_call(&node->machine) == STATE_CALL_NONE && !engine->is_busy) {
        use_free_engine(node, map);
    }
    cache_files_step(node->indexer->files);
    searches_step(node);
}
