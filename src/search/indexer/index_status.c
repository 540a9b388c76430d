#include "search/indexer/index_status.h"

#include "base/escape.h"
#include "cluster/node.h"
#include "search/indexer/indexer.h"
#include "search/state/aggregate/cursors.h"
#include "search/state/index/engine.h"

bool view_next_index(const struct kvapp_node *node, struct index_view *view)
{
    const struct list *all = &node_search(node)->indexes;
    struct search_index *index =
        engine_index_after(all, view->position == NULL ? all : &view->position->link);
    if (index == NULL) {
        return false;
    }
    const struct index_figures figures = index_figures(index);
    *view = (struct index_view){
        .position = index,
        .name = index->name,
        .schema = index->schema,
        .is_scanning = index_is_scanning(index),
        .is_out_of_memory = index->state == INDEX_OUT_OF_MEMORY,
        .is_quarantined = index->state == INDEX_QUARANTINED,
    };
    view->counts = (struct index_counts){
        .documents = index->document_count,
        .memory = figures.memory,
        .vector_memory = figures.vector_memory,
        .unscanned_keys = view->is_scanning ? minus(index->scan.total, index->scan.done) : 0,
        .unlinked_vectors = figures.unlinked_vectors,
        .failures = index->failures.count,
        .percent = (uint64_t)(100 * figures.progress),
    };
    if (index_invalid_key(index, &view->invalid_key, &view->invalid_reason)) {
        view->counts.invalid_keys = index->invalid_count;
    }
    return true;
}

bool view_indexes_are_current(const struct kvapp_node *node)
{
    return node_search(node)->catalog_digest == map_items_digest(view_map(node), INDEXES_DATABASE);
}

struct search_view view_search(const struct kvapp_node *node)
{
    const struct search_engine *engine = node_search(node);
    struct search_view all = {
        .counts = {.failures = engine->past_failures, .percent = 100},
        .waiting_searches = searches_queued(&node->indexer->searches),
        .cursors = cursors_count(engine->cursors, slice_of(NULL, 0)),
        .cursor_memory = cursors_memory(engine->cursors),
    };
    for (struct index_view index = {0}; view_next_index(node, &index);) {
        all.indexes++;
        all.building += index.is_scanning || index.counts.unlinked_vectors > 0;
        all.out_of_memory += index.is_out_of_memory;
        all.counts.documents += index.counts.documents;
        all.counts.memory += index.counts.memory;
        all.counts.vector_memory += index.counts.vector_memory;
        all.counts.unscanned_keys += index.counts.unscanned_keys;
        all.counts.unlinked_vectors += index.counts.unlinked_vectors;
        all.counts.invalid_keys += index.counts.invalid_keys;
        all.counts.failures += index.counts.failures;
        all.counts.percent = least(all.counts.percent, index.counts.percent);
    }
    return all;
}

void index_text_put(struct slice bytes, size_t size_max, struct buf *out)
{
    const size_t end = out->size + size_max;
    escape_text(slice_of(bytes.data, least(bytes.size, 2 * size_max)), out);
    if (out->size > end) {
        out->size = end;
        while ((out->data[out->size] & 0xc0) == 0x80) { /* within a UTF-8 character */
            out->size--;
        }
        buf_print(out, "...");
    }
}
