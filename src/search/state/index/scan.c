/* A scan reads the keys that existed before their index, or before FT.ALTER. See catch_up.h. */
#include "search/state/index/catch_up.h"

#include "search/state/index/terms.h"
#include "search/state/vector/vector_index.h"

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
    return engine->scan_room < 0 && index_memory(index) > INDEX_FREE_MEMORY;
}

static bool has_all_keys(const struct search_index *index)
{
    return index->scan.prefix == index->schema->prefix_count;
}

bool scan_may_proceed(const struct search_engine *engine, const struct search_index *index)
{
    const bool expects_room = engine->expects_room || !list_empty(&engine->dropped);
    return index_is_scanning(index) && index->freeze_count == 0 &&
           (has_all_keys(index) ||
            (!index_load_is_starved(index->load) && !(expects_room && lacks_room(engine, index))));
}

static void finish_step(struct catch_up *run, struct search_index *index)
{
    index->store = run->store;
    if (!posting_queues_end_step(index) || !index_load_finish_step(index)) {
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
            buf_clear(&scan->next_key);
            buf_append_slice(&scan->next_key, item->key);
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
        if (has_all_keys(index)) {
            finish_step(run, index);
        } else if (lacks_room(run->engine, index)) {
            index = engine_abandon(run->engine, index, &run->store->map);
        } else {
            index = scan_prefix(run, index);
        }
    }
    return index;
}
