/* The statistics of search indexes: server/metrics/table.c explains the rows. */
#include "server/metrics/statistics.h"
#include "search/indexer/index_status.h"
#include "server/connections/front.h"

/* Totals only: applications choose the names of indexes, and may create hundreds of them. */
static void search_index_rows(struct front *front, struct renderer *renderer)
{
    if (statistics_keys(renderer) == NULL) {
        return;
    }
    const struct search_view search = view_search(front->node);
    const struct index_counts *counts = &search.counts;
    const struct statistic rows[] = {
        {"search_number_of_indexes", "kvapp_search_indexes", GAUGE, "Search indexes.",
         .value = search.indexes},
        {"search_building_indexes", "kvapp_search_building_indexes", GAUGE,
         "Indexes that are scanning existing keys or linking vectors.", .value = search.building},
        {"search_out_of_memory_indexes", "kvapp_search_out_of_memory_indexes", GAUGE,
         "Indexes that do not fit on this server, so that their queries fail.",
         .value = search.out_of_memory},
        {"search_documents", "kvapp_search_documents", GAUGE,
         "Indexed keys. A key counts once for each of its indexes.", .value = counts->documents},
        {"search_used_memory_indexes", .value = counts->memory, .format = FORMAT_SIZE},
        {"search_used_memory_vector_index", "kvapp_search_vector_memory_bytes", GAUGE,
         "The part of the indexes' memory that vector fields use.", .value = counts->vector_memory},
        {"search_progress_percent", "kvapp_search_progress_percent", GAUGE,
         "Progress of the least complete index. It is 100 if all are complete.",
         .value = counts->percent},
        {"search_unscanned_keys", "kvapp_search_unscanned_keys", GAUGE,
         "Existing keys that indexes must scan before they can serve queries.",
         .value = counts->unscanned_keys},
        {"search_unlinked_vectors", "kvapp_search_unlinked_vectors", GAUGE,
         "Vectors that are not in their HNSW graph yet. Queries find them by a slower scan.",
         .value = counts->unlinked_vectors},
        {"search_invalid_keys", "kvapp_search_invalid_keys", GAUGE,
         "Keys that an index omits now, because a value does not fit its schema.",
         .value = counts->invalid_keys},
        {"search_errors_indexing_failures", "kvapp_search_indexing_failures_total", COUNTER,
         "Times that a key could not be indexed. Every server counts them.",
         .value = counts->failures, .is_reset = true},
        {"search_waiting_queries", "kvapp_search_waiting_queries", GAUGE,
         "Queries that are waiting for an index to be built, or for a slow query to finish.",
         .value = search.waiting_searches},
        {"search_cursors", "kvapp_search_cursors", GAUGE, "Open FT.AGGREGATE cursors.",
         .value = search.cursors},
        {"search_used_memory_cursors", "kvapp_search_cursor_memory_bytes", GAUGE,
         "Memory used by the unread rows of cursors.", .value = search.cursor_memory},
    };
    RENDER(renderer, rows);
}

statistics_rows_fn *const search_statistics[SECTION_COUNT] = {
    [SECTION_SEARCH] = search_index_rows,
};
