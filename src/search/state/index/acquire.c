/* Gives a command its index. A script or transaction first brings that index up to date with its
 * own fork. The functions are declared in engine.h. */
#include "search/state/index/catch_up.h"

#include "base/amounts.h"
#include "base/number.h"
#include "search/state/index/hold.h"
#include "store/encoding/command_row.h"

/* About 1 s, for a scan that holds up the log. */
static const uint64_t FORK_SCAN_WORK = UINT64_C(2000000000);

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

static bool can_defer(const struct store *store, const struct search_index *index)
{
    return !index->is_private && store->hold == NULL && store->search->defer_script != NULL;
}

/* A script that cannot wait for a scan does the rest itself, unless that would take too long. */
static struct search_index *scan_for_search(struct catch_up *run, struct search_index *index)
{
    catch_up_allow(run, run->engine->step_work);
    index = scan_keys(run, index);
    const uint64_t work_per_key = index->work / larger(index->scan.done, 1);
    if (store_is_fork(run->store) && !can_defer(run->store, index) &&
        minus(index->scan.total, index->scan.done) <= FORK_SCAN_WORK / larger(work_per_key, 1)) {
        catch_up_allow(run, FORK_SCAN_WORK);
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
    engine_wake(engine, index);
    struct catch_up run;
    catch_up_begin(&run, engine, fork);
    index = scan_for_search(&run, index);
    catch_up_end(&run);
    return index;
}

static struct search_index *catch_up(struct store *store, const struct catalog_entry *entry)
{
    struct search_engine *engine = store->search;
    if (!store_is_fork(store) && engine_is_outdated(engine, &store->map)) {
        engine_open_indexes(engine, &store->map);
    }
    struct search_index *index = engine_find(engine, entry);
    if (index == NULL || (store_is_fork(store) && !can_follow(engine, store))) {
        return build_private(store, entry);
    }
    catch_up_collect(engine, store);
    if (!is_current(store, index) || index_is_extending(index)) {
        struct catch_up run;
        catch_up_begin(&run, engine, store);
        catch_up_allow(&run, UINT64_MAX / 4);
        catch_up_backlog(&run);
        index = scan_for_search(&run, catch_up_expired(&run, engine_find(engine, entry)));
        catch_up_end(&run);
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

void engine_fail_unscanned(const struct store *store, const struct search_index *index,
                           struct search_error *error)
{
    if (can_defer(store, index)) {
        store->search->defer_script(store->search->context);
    }
    search_error_set(error, "TRYAGAIN the index is still being built (%d%% of the keys are done)",
                     (int)least(100 * index->scan.done / larger(index->scan.total, 1), 99));
}

static void explain_state(const struct store *store, const struct search_index *index,
                          struct search_error *error)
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
    engine_fail_unscanned(store, index, error);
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
    if (store_is_fork(store) && engine->reply_room != NULL) {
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
        explain_state(store, index, error);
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
