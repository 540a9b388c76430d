/*
 * Brings indexes up to date with a store: the backlog of dirty keys, then expiries, then the scan
 * of existing keys. All three stop between two keys when their work is used up. The functions are
 * declared in engine.h.
 */
#include "state/search/index/engine.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "base/number.h"
#include "command/command_row.h"
#include "state/search/index/hold.h"
#include "state/search/index/record.h"
#include "state/search/vector/vector_index.h"

enum {
    PREFIX_WORK = 30,
    /* A scan takes a small part of a turn, because a read at a follower waits for several turns. */
    SCAN_PARTS = 4,
    KEPT_SIZE = 16 * 1024, /* of an empty buffer */
    /* An index may always take this much, because dropping it would gain nothing. */
    FREE_MEMORY = 64 * 1024,
    /* With more deferred keys, the next search would wait noticeably for the index to catch up. */
    DEFERRED_SIZE = LIMIT(4 * 1024, 64),
};

/* About 10 s for the paths and the FILTER of one key, and 1 s for a scan that delays a script. */
static const uint64_t KEY_WORK_MAX = UINT64_C(20000000000);
static const uint64_t FORK_SCAN_WORK = UINT64_C(2000000000);

struct catch_up {
    struct search_engine *engine;
    struct store *store;
    uint64_t work_end; /* the value of store->work.spent at which it stops */
    struct reply reply;
    struct source source;
    struct record_scratch scratch;
    /* the limits of the command, which do not apply to indexing */
    struct work_budget work;
    size_t room;
    size_t scratch_max;
};

static bool is_fork(const struct store *store)
{
    return store->notes != NULL;
}

static void begin(struct catch_up *run, struct search_engine *engine, struct store *store)
{
    *run = (struct catch_up){.engine = engine,
                             .store = store,
                             .work = store->work,
                             .room = store->room,
                             .scratch_max = store->scratch_max};
    source_init(&run->source, store, &run->reply);
    store->room = REPLY_SIZE_MAX;
    store->work.must_finish = true; /* A key that was read in part would count as invalid. */
}

static void end(struct catch_up *run)
{
    struct store *store = run->store;
    source_done(&run->source);
    record_scratch_done(&run->scratch);
    run->work.spent = store->work.spent;
    store->work = run->work;
    store->room = run->room;
    store->scratch_max = run->scratch_max;
    store->lacks_scratch = false;
}

static void allow_work(struct catch_up *run, uint64_t work)
{
    run->work_end = run->store->work.spent + work;
}

static bool may_continue(const struct catch_up *run)
{
    return run->store->work.spent < run->work_end && !pausing.is_cancelled;
}

static struct search_index *update_within_room(struct catch_up *run, struct search_index *index,
                                               struct slice key)
{
    struct search_engine *engine = run->engine;
    struct store *store = run->store;
    /* A fork indexes any number of keys in one turn, and its own writes take memory too. */
    if (is_fork(store) && engine->current_room != NULL) {
        engine->room = engine->current_room(engine->context);
    }
    const uint64_t before = index_figures(index).memory;
    const uint64_t spent = store->work.spent;
    const uint64_t room =
        larger(engine->room > 0 ? (uint64_t)engine->room : 1, minus(FREE_MEMORY, before));
    index->memory_max = index->memory + room;
    store->scratch_max = room;
    store->lacks_scratch = false;
    store->work.shared = KEY_WORK_MAX;
    run->reply.status = 0;
    const bool fits = record_update(index, &run->source, key, &run->scratch);
    const int64_t growth = (int64_t)index_figures(index).memory - (int64_t)before;
    engine->room -= growth;
    engine->scan_room -= growth;
    index->work += store->work.spent - spent;
    return fits ? index : engine_abandon(engine, index, &store->map);
}

/* Reads one key. Returns the index, or its replacement if it has failed. Without the quarantine, a
 * key that crashes the indexer would crash every server again after each restart. */
static struct search_index *update(struct catch_up *run, struct search_index *index,
                                   struct slice key)
{
    struct slice words[2];
    const struct raw_request subject = engine_subject(index, key, words);
    if (engine_suspects(run->engine, &subject)) {
        index = engine_abandon(run->engine, index, &run->store->map);
        buf_append_slice(&index->scan.next_key, key);
        index->state = INDEX_QUARANTINED;
        return index;
    }
    const struct subject request = pausing.subject;
    subject_set_command(NULL);
    subject_set_words(&subject);
    index = update_within_room(run, index, key);
    subject_set_words(request.words);
    subject_set_command(request.command);
    return index;
}

/* Call it for a key that may differ between a fork and its origin. */
static void note_borrowed(struct catch_up *run, struct slice key)
{
    if (is_fork(run->store)) {
        buf_put_sized(&run->engine->borrowed, key);
    }
}

/* ---- dirty keys ---- */

static void move_to_backlog(struct search_engine *engine, struct buf *keys)
{
    if (engine->backlog.size == 0) {
        const struct buf empty = engine->backlog;
        engine->backlog = *keys;
        *keys = empty;
    } else {
        buf_append_slice(&engine->backlog, buf_slice(keys));
        buf_clear(keys);
        buf_shrink(keys, KEPT_SIZE);
    }
}

/* Puts all keys into the backlog in which the indexes may differ from the store. */
static void collect_dirty_keys(struct search_engine *engine, struct store *store)
{
    struct buf *keys = &store->map.journal.sections[JOURNAL_INDEXES];
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (index->deferred.size > 0 && index->freeze_count == 0) {
            move_to_backlog(engine, &index->deferred);
        }
    }
    if (!is_fork(store) || keys->size == 0 || engine->fork_read == 0) {
        move_to_backlog(engine, &engine->borrowed);
        engine->fork_read = 0;
    }
    move_to_backlog(engine,
                    is_fork(store) ? &engine->origin->journal.sections[JOURNAL_INDEXES] : keys);
    if (keys->size > engine->fork_read) {
        const struct slice unread =
            slice_of(keys->data + engine->fork_read, keys->size - engine->fork_read);
        buf_append_slice(&engine->backlog, unread);
        buf_append_slice(&engine->borrowed, unread);
        engine->fork_read = keys->size;
    }
}

/* A fork's clock is ahead of its origin's, so an unchanged key may have expired only there. */
static bool has_expired_on_fork(const struct store *store, struct slice key)
{
    struct item room;
    const struct item *item = is_fork(store) ? map_find_stored(&store->map, 0, key, &room) : NULL;
    return item != NULL && map_is_past(&store->map, item_earliest(item));
}

static void defer(struct search_index *index, struct slice key)
{
    index->is_wanted |= index->deferred.size > DEFERRED_SIZE;
    buf_put_sized(&index->deferred, key);
}

static void read_backlog(struct catch_up *run)
{
    struct search_engine *engine = run->engine;
    struct reader keys = reader_of(buf_slice(&engine->backlog));
    (void)reader_bytes(&keys, engine->backlog_read);
    for (struct slice last = {0}; keys.left > 0 && may_continue(run);) {
        const struct slice key = reader_sized(&keys);
        const bool is_skipped = (last.data != NULL && slice_equal(key, last)) ||
                                (MUTATION(skip_dirty_key) && run->store->index % 8 == 0);
        uint64_t work = PREFIX_WORK;
        ENGINE_FOR_EACH (index, &engine->indexes) {
            work += PREFIX_WORK * index->schema->prefix_count;
            if (is_skipped || index_has_failed(index) || !schema_has_prefix(index->schema, key)) {
                continue;
            }
            if (index->freeze_count > 0) {
                defer(index, key);
            } else {
                index = update(run, index, key);
            }
        }
        if (has_expired_on_fork(run->store, key)) {
            note_borrowed(run, key);
        }
        last = key;
        run->store->work.spent += work;
        pause_point(work / 2);
    }
    engine->backlog_read = engine->backlog.size - keys.left;
    if (engine->backlog_read > keys.left) {
        buf_consume(&engine->backlog, engine->backlog_read);
        buf_shrink(&engine->backlog, KEPT_SIZE);
        engine->backlog_read = 0;
    }
}

/* ---- expiries and scans ---- */

static struct search_index *read_expired(struct catch_up *run, struct search_index *index)
{
    struct buf key = {0};
    for (const struct key_record *record;
         may_continue(run) && index->freeze_count == 0 &&
         (record = index_first_expired(index, &run->store->map)) != NULL;) {
        buf_clear(&key);
        buf_append_slice(&key, record_key(record));
        note_borrowed(run, buf_slice(&key));
        index = update(run, index, buf_slice(&key));
    }
    buf_done(&key);
    return index;
}

/* Returns about how many keys have the index's prefixes. */
static uint64_t count_keys(const struct schema *schema, const struct items *items)
{
    uint64_t count = 0;
    struct buf last = {0};
    for (size_t i = 0; i < schema->prefix_count; i++) {
        buf_clear(&last);
        buf_append_slice(&last, schema->prefixes[i]);
        buf_put_u64(&last, UINT64_MAX);
        count += items_rank(items, buf_slice(&last)) - items_rank(items, schema->prefixes[i]);
    }
    buf_done(&last);
    return count;
}

static bool lacks_room(const struct search_engine *engine, const struct search_index *index)
{
    return engine->scan_room < 0 && index_figures(index).memory > FREE_MEMORY;
}

static bool may_scan(const struct search_engine *engine, const struct search_index *index)
{
    const bool expects_room = engine->expects_room || !list_empty(&engine->dropped);
    return index->state == INDEX_SCANNING && index->freeze_count == 0 &&
           !(expects_room && lacks_room(engine, index));
}

static void end_prefix(struct search_engine *engine, struct search_index *index)
{
    buf_done(&index->scan.next_key);
    if (++index->scan.prefix < index->schema->prefix_count) {
        return;
    }
    for (size_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            vector_index_end_scan(index->fields[i].vectors);
        }
    }
    index->state = INDEX_READY;
    engine->has_news = true;
}

static struct search_index *scan_prefix(struct catch_up *run, struct search_index *index)
{
    const struct map *map = &run->store->map;
    const struct items *items = &map->databases[0].items;
    struct index_scan *scan = &index->scan;
    const struct slice prefix = index->schema->prefixes[scan->prefix];
    if (scan->prefix == 0 && scan->done == 0) {
        scan->total = count_keys(index->schema, items);
    }
    struct elements_place place;
    struct item room;
    items_seek(items, scan->next_key.size > 0 ? buf_slice(&scan->next_key) : prefix, &place);
    for (const struct item *item; (item = items_next(items, &place, &room)) != NULL &&
                                  slice_has_prefix(item->key, prefix);) {
        if (!may_continue(run) || lacks_room(run->engine, index)) {
            buf_clear(&scan->next_key);
            buf_append_slice(&scan->next_key, item->key);
            return index;
        }
        scan->done++;
        run->store->work.spent += WORK_KEY;
        if (!index->is_private && map_is_past(map, item_earliest(item))) {
            note_borrowed(run, item->key);
        }
        if ((item->type & ITEM_TYPE) == index->schema->key_type) {
            index = update(run, index, item->key);
        }
        if (index->state != INDEX_SCANNING) {
            return index;
        }
    }
    end_prefix(run->engine, index);
    return index;
}

static struct search_index *scan_keys(struct catch_up *run, struct search_index *index)
{
    while (may_continue(run) && may_scan(run->engine, index)) {
        index = lacks_room(run->engine, index)
                    ? engine_abandon(run->engine, index, &run->store->map)
                    : scan_prefix(run, index);
    }
    return index;
}

/* ---- in the background ---- */

static bool has_work(const struct search_engine *engine, const struct search_index *index,
                     const struct map *map)
{
    return may_scan(engine, index) || (index->freeze_count == 0 && index_is_behind(index, map));
}

bool engine_has_work(const struct search_engine *engine, const struct map *map)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (has_work(engine, index, map)) {
            return true;
        }
    }
    return engine_backlog(engine, map) > 0 || engine_is_outdated(engine, map);
}

void engine_step(struct search_engine *engine, struct store *store)
{
    CHECK(!engine->is_busy);
    engine->is_busy = true;
    store->work = (struct work_budget){0};
    if (engine_is_outdated(engine, &store->map)) {
        engine_open_indexes(engine, &store->map);
    }
    struct catch_up run;
    begin(&run, engine, store);
    collect_dirty_keys(engine, store);
    allow_work(&run, engine->step_work);
    read_backlog(&run);
    uint64_t count = 0;
    ENGINE_FOR_EACH (index, &engine->indexes) {
        count += has_work(engine, index, &store->map);
    }
    /* Neither writes nor a large index may starve a scan. */
    ENGINE_FOR_EACH (index, &engine->indexes) {
        allow_work(&run, engine->step_work / SCAN_PARTS / larger(count, 1) + 1);
        index = scan_keys(&run, read_expired(&run, index));
    }
    end(&run);
    engine->is_busy = false;
}

/* ---- for a script ---- */

static bool has_all_keys(const struct journal *journal)
{
    return journal_notes(journal, JOURNAL_INDEXES) && !journal_has_gap(journal, JOURNAL_INDEXES);
}

/* Whether the dirty keys explain all differences between the indexes and a fork. */
static bool can_follow(const struct search_engine *engine, const struct store *fork)
{
    return has_all_keys(&fork->map.journal) && has_all_keys(&engine->origin->journal) &&
           engine->origin->revision <= fork->map.revision;
}

static bool is_current(const struct store *store, const struct search_index *index)
{
    return index->state == INDEX_READY && (index->is_private || store->search->backlog.size == 0) &&
           !index_is_behind(index, &store->map);
}

/* A script cannot wait for a scan, so it does the rest itself, unless that would take too long. */
static struct search_index *scan_for_search(struct catch_up *run, struct search_index *index)
{
    allow_work(run, run->engine->step_work);
    index = scan_keys(run, index);
    const uint64_t work_per_key = index->work / larger(index->scan.done, 1);
    if (is_fork(run->store) &&
        minus(index->scan.total, index->scan.done) <= FORK_SCAN_WORK / larger(work_per_key, 1)) {
        allow_work(run, FORK_SCAN_WORK);
        index = scan_keys(run, index);
    }
    return index;
}

/* Builds an index for a fork that has defined it, or has replaced the whole database. */
static struct search_index *build_private(struct store *fork, const struct catalog_entry *entry)
{
    struct search_engine *engine = fork->search;
    while (!engine_free_step(engine)) { /* A script may build many of them in one turn. */
        pause_point(engine->step_work / 4);
    }
    struct search_index *index = index_new(entry, engine->vectors, engine->seed, true);
    list_push(&engine->indexes, &index->link);
    struct catch_up run;
    begin(&run, engine, fork);
    index = scan_for_search(&run, index);
    end(&run);
    return index;
}

static struct search_index *catch_up(struct store *store, const struct catalog_entry *entry)
{
    struct search_engine *engine = store->search;
    if (!is_fork(store) && engine_is_outdated(engine, &store->map)) {
        engine_open_indexes(engine, &store->map);
    }
    struct search_index *index = engine_find(engine, entry);
    if (index == NULL || (is_fork(store) && !can_follow(engine, store))) {
        return build_private(store, entry);
    }
    collect_dirty_keys(engine, store);
    if (!is_current(store, index)) {
        struct catch_up run;
        begin(&run, engine, store);
        allow_work(&run, UINT64_MAX / 4);
        read_backlog(&run);
        index = scan_for_search(&run, read_expired(&run, engine_find(engine, entry)));
        end(&run);
    }
    return index;
}

/* A fork may index any number of keys for one search, and so use up the memory from which the
 * limits of that search were derived. */
static void lower_limits(struct store *fork)
{
    const struct search_engine *engine = fork->search;
    const size_t room = engine->reply_room(engine->context);
    fork->room = least(fork->room, room);
    fork->scratch_max = least(fork->scratch_max, 2 * room);
}

static void explain_state(const struct search_index *index, struct search_error *error)
{
    char size[SIZE_TEXT];
    if (index->state == INDEX_QUARANTINED) {
        const struct buf *key = &index->scan.next_key;
        search_error_set(error,
                         "ERR indexing the key '%.*s' has crashed a server: delete that key, or "
                         "drop the index, and please report this bug",
                         (int)least(key->size, 100), key->size == 0 ? "" : (const char *)key->data);
        return;
    }
    if (index->state == INDEX_OUT_OF_MEMORY) {
        search_error_set(error,
                         "OOM the index needs more than the %s that this server has for it: add "
                         "memory or delete keys, and it is rebuilt automatically",
                         number_describe_size(index->memory_wanted, size));
        return;
    }
    search_error_set(error, "TRYAGAIN the index is still being built (%d%% of the keys are done)",
                     (int)least(100 * index->scan.done / larger(index->scan.total, 1), 99));
}

/* Makes the engine busy, and catches up. Returns NULL if the task is cancelled, which it is if it
 * holds up the log and a search has frozen the index. */
static struct search_index *acquire_alone(struct store *store, const struct catalog_entry *entry)
{
    struct search_engine *engine = store->search;
    CHECK(!engine->is_busy);
    engine->is_busy = true;
    struct search_index *index = catch_up(store, entry);
    while (!pausing.is_cancelled && !index->is_private && !index_has_failed(index) &&
           (index->state == INDEX_READY ? !is_current(store, index) : index->freeze_count > 0)) {
        const struct index_hold *hold = hold_on_index(engine, index);
        if (hold != NULL) {
            index->is_wanted = true;
            index->is_reserved = true;
            (void)pausing.pauser->wait_for(pausing.pauser, hold->pauser);
        }
        index = pausing.is_cancelled ? index : catch_up(store, entry);
    }
    if (pausing.is_cancelled) {
        engine_release(store, index);
        return NULL;
    }
    if (is_fork(store) && engine->reply_room != NULL) {
        lower_limits(store);
    }
    return index;
}

struct search_index *engine_acquire(struct store *store, const struct catalog_entry *entry,
                                    struct search_error *error)
{
    struct search_index *index = store->hold != NULL    ? hold_find(store->hold, entry)
                                 : pausing.is_cancelled ? NULL
                                                        : acquire_alone(store, entry);
    if (index == NULL) {
        search_error_set(error, "TRYAGAIN this server is busy with other searches");
        return NULL;
    }
    if (index->state != INDEX_READY && (store->row->traits & TAKES_PARTIAL_INDEX) == 0) {
        explain_state(index, error);
        engine_release(store, index);
        return NULL;
    }
    index->uses++;
    return index;
}

void engine_release(struct store *store, struct search_index *index)
{
    if (index->is_private) {
        engine_drop(store->search, index);
    }
    if (store->hold == NULL) {
        store->search->is_busy = false;
        store->search->has_news = true;
    }
}
