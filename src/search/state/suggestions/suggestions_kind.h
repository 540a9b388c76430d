/* The functions in the row of suggestion dictionaries. store/values/value_kind.h and
 * types/transfer.h have their contracts. */
#ifndef SEARCH_STATE_SUGGESTIONS_SUGGESTIONS_KIND_H
#define SEARCH_STATE_SUGGESTIONS_SUGGESTIONS_KIND_H

#include "search/state/suggestions/suggestions.h"
#include "types/dump/load.h"

/* The versions of the RDB format that added a field. Dumps use the older one, for older servers. */
enum { SUGGESTIONS_RDB_PAYLOADS = 1, SUGGESTIONS_RDB_COUNTS = 2 };

/* Notes the work of a write that has read this many peaks and copied this payload. */
static inline void note_suggestion_work(struct store *store, uint64_t reads, struct slice payload)
{
    note_work(store, 2 * WORK_ELEMENT + reads * WORK_ELEMENT_READ / 2 + payload.size);
}

/* ---- suggestions_rdb.c ---- */

void suggestions_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
bool suggestions_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink);
bool suggestions_load_is_valid(size_t place, struct slice string);
void suggestions_load_one(struct store *store, struct collection *dictionary,
                          struct reader *strings);

#endif
