/*
 * How an item of INDEXES_DATABASE travels to another cluster. A Redis without the search module
 * would reject the module's data and commands, so the record goes where every Redis ignores it:
 *
 *     in an RDB file               an AUX field named INDEX_RECORD_NAME
 *     in the replication stream    the argument of a PING, after INDEX_RECORD_NAME
 *
 *     record    key, sized │ size of the previous value u32, or 0 │ value; empty: it was removed
 *
 * A synonym list is large and changes often. If its record has a previous size, the value has only
 * the entries that are new or have another revision. An entry is a sized name and a u64 revision.
 */
#ifndef TYPES_DUMP_INDEX_RECORD_H
#define TYPES_DUMP_INDEX_RECORD_H

#include "base/bytes.h"

#define INDEX_RECORD_NAME "kvapp-index"

enum { INDEX_RECORD_INDEX = 1, INDEX_RECORD_SYNONYMS = 3 }; /* the first byte of a key */

static inline void index_record_put(struct buf *out, struct slice key, size_t previous_size,
                                    struct slice value)
{
    buf_put_sized(out, key);
    buf_put_u32(out, (uint32_t)previous_size);
    buf_append_slice(out, value);
}

#endif
