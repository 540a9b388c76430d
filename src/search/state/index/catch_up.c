/* Brings indexes up to date with a store: the backlog of dirty keys, then expiries, then scans. */
#include "search/state/index/catch_up.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "search/state/index/number_queue.h"
#include "search/state/index/terms.h"
#include "search/state/vector/vector_index.h"

enum {
    PREFIX_WORK = 60,
    /* A scan takes a small part of a turn, because a read at a follower waits for several turns. */
    SCAN_PARTS = 4,
    KEPT_SIZE = 16 * 1024, /* of an empty buffer */
    /* With more deferred keys, the next search would wait noticeably for the index to catch up. */
    DEFERRED_SIZE = LIMIT(4 * 1024, 64),
};

/* About 10 s for the paths and the FILTER of one key. */
static const uint64_t KEY_WORK_MAX = UINT64_C(20000000000);

void catch_up_begin(struct catch_up *run, struct search_engine *engine, struct store *store)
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

void catch_up_end(struct catch_up *run)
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

static bool load_or_read(struct catch_up *run, struct search_index *index, struct slice key,
                         const struct item *scanned)
{
    const enum load_result result =
        scanned == NULL || index->load == NULL
            ? KEY_IS_UNSAVED
            : index_load_key(index, &run->source, scanned, &run->scratch);
    run->reply.status = 0;
    return result == KEY_IS_UNSAVED ? record_update(index, &run->source, key, &run->scratch)
                                    : result != KEY_LACKS_ROOM;
}

static struct search_index *update_within_room(struct catch_up *run, struct search_index *index,
                                               struct slice key, const struct item *scanned)
{
    struct search_engine *engine = run->engine;
    struct store *store = run->store;
    /* A fork indexes any number of keys in one turn, and its own writes take memory too. */
    if (store_is_fork(store) && engine->current_room != NULL) {
        engine->room = engine->current_room(engine->context);
    }
    const uint64_t before = index_memory(index);
    const uint64_t spent = store->work.spent;
    const uint64_t room =
        larger(engine->room > 0 ? (uint64_t)engine->room : 1, minus(INDEX_FREE_MEMORY, before));
    engine_wake(engine, index);
    index->store = store;
    index->memory_max = index->memory + room;
    store->scratch_max = room;
    store->lacks_scratch = false;
    store->work.shared = KEY_WORK_MAX;
    run->reply.status = 0;
    const bool fits = load_or_read(run, index, key, scanned);
    const int64_t growth = (int64_t)index_memory(index) - (int64_t)before;
    engine->room -= growth;
    engine->scan_room -= growth;
    index->work += store->work.spent - spent;
    return fits ? index : engine_abandon(engine, index, &store->map);
}

/* Without the quarantine, a key that crashes the indexer would crash every server again after each
 * restart. */
struct search_index *catch_up_key(struct catch_up *run, struct search_index *index,
                                  struct slice key, const struct item *scanned)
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
    index = update_within_room(run, index, key, scanned);
    subject_set_words(request.words);
    subject_set_command(request.command);
    return index;
}

void catch_up_borrow(struct catch_up *run, struct slice key)
{
    if (store_is_fork(run->store)) {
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
        buf_reset(keys, KEPT_SIZE);
    }
}

void catch_up_collect(struct search_engine *engine, struct store *store)
{
    struct buf *keys = &store->map.journal.sections[JOURNAL_INDEXES];
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        if (index->deferred.size > 0 && index->freeze_count == 0) {
            move_to_backlog(engine, &index->deferred);
        }
    }
    if (!store_is_fork(store) || keys->size == 0 || engine->fork_read == 0) {
        move_to_backlog(engine, &engine->borrowed);
        engine->fork_read = 0;
    }
    move_to_backlog(
        engine, store_is_fork(store) ? &engine->origin->journal.sections[JOURNAL_INDEXES] : keys);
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
    const struct item *item =
        store_is_fork(store) ? map_find_stored(&store->map, 0, key, &room) : NULL;
    return item != NULL && map_is_past(&store->map, item_earliest(item));
}

/* Lets the indexes with a prefix of the key read it, or set it aside. Returns the work. */
static uint64_t pass_key(struct catch_up *run, struct slice key)
{
    struct search_engine *engine = run->engine;
    uint64_t work = PREFIX_WORK;
    engine->visits++;
    for (const struct prefix_node *node = directory_match(&engine->directory, key); node != NULL;
         node = node->parent) {
        struct search_index *index = engine->directory.indexes[node->position];
        work += PREFIX_WORK;
        if (index_has_failed(index) || index->last_visit == engine->visits) {
            continue;
        }
        index->last_visit = engine->visits;
        if (index->freeze_count == 0) {
            (void)catch_up_key(run, index, key, NULL);
        } else {
            engine_wake(engine, index);
            index->is_wanted |= index->deferred.size > DEFERRED_SIZE;
            buf_put_sized(&index->deferred, key);
        }
    }
    return work;
}

void catch_up_backlog(struct catch_up *run)
{
    struct search_engine *engine = run->engine;
    struct reader keys = reader_of(buf_slice(&engine->backlog));
    (void)reader_bytes(&keys, engine->backlog_read);
    for (struct slice last = {0}; keys.left > 0 && catch_up_may_continue(run);) {
        const struct slice key = reader_sized(&keys);
        const bool is_skipped = (last.data != NULL && slice_equal(key, last)) ||
                                (MUTATION(skip_dirty_key) && run->store->index % 8 == 0);
        const uint64_t work = is_skipped ? PREFIX_WORK : pass_key(run, key);
        if (has_expired_on_fork(run->store, key)) {
            catch_up_borrow(run, key);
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

/* ---- expiries ---- */

struct search_index *catch_up_expired(struct catch_up *run, struct search_index *index)
{
    struct buf key = {0};
    for (const struct key_record *record;
         catch_up_may_continue(run) && index->freeze_count == 0 &&
         (record = index_first_expired(index, &run->store->map)) != NULL;) {
        buf_set(&key, record_key(record));
        catch_up_borrow(run, buf_slice(&key));
        index = catch_up_key(run, index, buf_slice(&key), NULL);
    }
    buf_done(&key);
    return index;
}

/* ---- in the background ---- */

/* A saved record must describe its item, so a save waits for all dirty keys. */
static bool may_save(const struct search_engine *engine, const struct search_index *index)
{
    return index_save_has_work(index) && index->deferred.size == 0 && engine->backlog.size == 0;
}

static bool has_work(const struct search_engine *engine, const struct search_index *index,
                     const struct map *map)
{
    return scan_may_proceed(engine, index) || may_save(engine, index) ||
           (index->freeze_count == 0 && index_is_behind(index, map));
}

bool engine_has_work(const struct search_engine *engine, const struct map *map)
{
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        if (has_work(engine, index, map)) {
            return true;
        }
    }
    return engine_backlog(engine, map) > 0 || engine_is_outdated(engine, map) ||
           map_is_past(map, engine->asleep_expiry_ms);
}

static void advance(struct catch_up *run, struct search_index *index, uint64_t work)
{
    catch_up_allow(run, work);
    index = scan_keys(run, catch_up_expired(run, index));
    if (may_save(run->engine, index)) {
        index->store = run->store;
        index_save_step(index, &run->store->map, work);
    }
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
    catch_up_begin(&run, engine, store);
    catch_up_collect(engine, store);
    catch_up_allow(&run, engine->step_work);
    catch_up_backlog(&run);
    engine_wake_expired(engine, &store->map);
    uint64_t count = 0;
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        count += has_work(engine, index, &store->map);
    }
    /* Neither writes nor a large index may starve a scan. */
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        advance(&run, index, engine->step_work / SCAN_PARTS / larger(count, 1) + 1);
    }
    catch_up_end(&run);
    engine->is_busy = false;
}

/* ---- scans ---- */

/* A scan reads the keys that existed before their index, or before FT.ALTER. */

/* Returns about how many keys have the index's prefixes. */
static uint64_t count_keys(const struct schema *schema, const struct items *items)
{
    uint64_t count = 0;
    struct buf last = {0};
    for (size_t i = 0; i < schema->prefix_count; i++) {
        buf_set(&last, schema->prefixes[i]);
        buf_put_u64(&last, UINT64_MAX);
        count += items_rank(items, buf_slice(&last)) - items_rank(items, schema->prefixes[i]);
    }
    buf_done(&last);
    return count;
}

static bool lacks_room(const struct search_engine *engine, const struct search_index *index)
{
    return engine->scan_room < 0 && index_memory(index) > INDEX_FREE_MEMORY;
}

bool scan_may_proceed(const struct search_engine *engine, const struct search_index *index)
{
    const bool expects_room = engine->expects_room || !list_empty(&engine->dropped);
    return index_is_scanning(index) && index->freeze_count == 0 &&
           (index_has_all_keys(index) ||
            (!index_load_is_starved(index->load) && !(expects_room && lacks_room(engine, index))));
}

static void finish_step(struct catch_up *run, struct search_index *index)
{
    if (!posting_queues_end_step(index) || number_queues_step(index) ||
        !index_load_finish_step(index)) {
        return;
    }
    for (; index->complete_fields < index->schema->field_count; index->complete_fields++) {
        if (index->fields[index->complete_fields].vectors != NULL) {
            vector_index_end_scan(index->fields[index->complete_fields].vectors);
        }
    }
    index->state = INDEX_READY;
    run->engine->has_news = true;
    run->engine->ended_scans++;
}

static struct search_index *scan_item(struct catch_up *run, struct search_index *index,
                                      const struct item *item)
{
    run->store->work.spent += WORK_KEY;
    if (!index->is_private && map_is_past(&run->store->map, item_earliest(item))) {
        catch_up_borrow(run, item->key);
    }
    const bool has_type = (item->type & ITEM_TYPE) == index->schema->key_type;
    return has_type ? catch_up_key(run, index, item->key, item) : index;
}

static struct search_index *scan_prefix(struct catch_up *run, struct search_index *index)
{
    const struct items *items = &run->store->map.databases[0].items;
    struct index_scan *scan = &index->scan;
    const struct slice prefix = index->schema->prefixes[scan->prefix];
    if (scan->prefix == 0 && scan->done == 0) {
        scan->total = count_keys(index->schema, items);
    }
    if (index->state == INDEX_SCANNING) {
        posting_queues_begin(index);
    }
    struct elements_place place;
    struct item room;
    items_seek(items, scan->next_key.size > 0 ? buf_slice(&scan->next_key) : prefix, &place);
    for (const struct item *item;
         (item = items_next(items, &place, &room)) != NULL && slice_has_prefix(item->key, prefix);
         scan->done++) {
        const bool may_read = catch_up_may_continue(run) && !lacks_room(run->engine, index);
        index = may_read ? scan_item(run, index, item) : index;
        if (index_has_failed(index)) {
            return index;
        }
        if (!may_read || index_load_is_starved(index->load)) {
            buf_set(&scan->next_key, item->key);
            return index;
        }
    }
    buf_done(&scan->next_key);
    scan->prefix++;
    return index;
}

struct search_index *scan_keys(struct catch_up *run, struct search_index *index)
{
    while (catch_up_may_continue(run) && scan_may_proceed(run->engine, index)) {
        index->store = run->store;
        if (index_has_all_keys(index)) {
            finish_step(run, index);
        } else if (lacks_room(run->engine, index)) {
            index = engine_abandon(run->engine, index, &run->store->map);
        } else if (!number_queues_step(index)) {
            index = scan_prefix(run, index);
        }
    }
    return index;
}
