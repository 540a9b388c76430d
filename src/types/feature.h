/* Collections, bitmaps, JSON, Bloom filters, and the RDB format. */
#ifndef TYPES_FEATURE_H
#define TYPES_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"
#include "types/dump/load.h"
#include "types/effects/effects.h"
#include "types/multi_type/multi_type.h"
#include "types/stream/stream.h"

#define types_TABLES(TYPE, CALLS)                                                                  \
    TYPE(TYPE_HASH, hash_kind)                                                                     \
    TYPE(TYPE_SET, set_kind)                                                                       \
    TYPE(TYPE_SORTED_SET, sorted_set_kind)                                                         \
    TYPE(TYPE_LIST, list_kind)                                                                     \
    TYPE(TYPE_STREAM, stream_kind)                                                                 \
    TYPE(TYPE_JSON, json_kind)                                                                     \
    TYPE(TYPE_BLOOM, bloom_kind)                                                                   \
    CALLS(HASH_CALLS, hash_rows)                                                                   \
    CALLS(SET_CALLS, set_rows)                                                                     \
    CALLS(SORTED_SET_CALLS, sorted_set_rows)                                                       \
    CALLS(LIST_CALLS, list_rows)                                                                   \
    CALLS(SORTED_SET_RANGE_CALLS, sorted_set_range_rows)                                           \
    CALLS(SORTED_SET_ALGEBRA_CALLS, sorted_set_algebra_rows)                                       \
    CALLS(BLOCKING_CALLS, blocking_rows)                                                           \
    CALLS(STREAM_CALLS, stream_rows)                                                               \
    CALLS(BITMAP_CALLS, bitmap_rows)                                                               \
    CALLS(BITFIELD_CALLS, bitfield_rows)                                                           \
    CALLS(HYPERLOGLOG_CALLS, hyperloglog_rows)                                                     \
    CALLS(HASH_EXPIRY_CALLS, hash_expiry_rows)                                                     \
    CALLS(GEO_CALLS, geo_rows)                                                                     \
    CALLS(DUMP_CALLS, dump_rows)                                                                   \
    CALLS(JSON_READ_CALLS, json_read_rows)                                                         \
    CALLS(JSON_WRITE_CALLS, json_write_rows)                                                       \
    CALLS(JSON_SCALAR_CALLS, json_scalar_rows)                                                     \
    CALLS(JSON_ARRAY_CALLS, json_array_rows)                                                       \
    CALLS(BLOOM_CALLS, bloom_rows)

static const struct store_feature types_store_feature = {
    .begin_entry = effects_begin_entry,
    .before_write = effects_before_write,
    .after_write = effects_after_write,
    .end_entry = effects_end_entry,
    .effects = &effects_hooks,
    .append_changes = changes_append,
    .change_stream = &change_stream_hooks,
    .load = &load_hooks,
    .sort = execute_sort,
    .match_elements = collection_match,
    .waits = &wait_queries,
};

static const struct feature types_feature = {};

#endif
